/** `clear()` of unstorage's `http` driver, on more keys than a listing may have. */
// Needs real time.
import { expect, test } from "bun:test";
import { withNode } from "../../harness/node-process.ts";

test("clear deletes more than 100,000 keys, and none beside its base", async () => {
  await withNode(async ({ url }) => {
    const keys = [...Array.from({ length: 100_001 }, (_, at) => `a/${at}`), "ab"];
    const body = keys.map((key) => `{"key":"${key}","value":"1"}`).join("\n");
    const imported = await fetch(`${url}/v1/import/b`, { method: "POST", body });
    expect(await imported.json()).toMatchObject({ imported: keys.length });
    expect((await fetch(`${url}/unstorage/b/a/:`, { method: "DELETE" })).status).toBe(204);
    expect(await (await fetch(`${url}/unstorage/b/:`)).json()).toEqual(["ab"]);
  });
}, 180_000);
