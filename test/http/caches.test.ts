/** No answer is kept by a browser or a proxy but the files of the dashboard, which say so themselves. */
import { expect, test } from "bun:test";
import { ROUTES } from "../../src/http/routes.ts";
import { fixture } from "./fixture.ts";

const kept = (answer: Response): string | null => answer.headers.get("cache-control");

test("every route says no-store and nothing for pages of other sites, whatever it answers", async () => {
  const f = await fixture();
  await f.send("PUT /v1/kv/demo/a", "x");
  const statuses = new Set<number>();
  for (const { method, path } of ROUTES) {
    if (path.startsWith("/ui")) continue;
    for (const [bucket, key, query] of [
      ["demo", "a", ""],
      ["demo", "none", ""],
      ["Demo!", "a", ""],
      ["demo", "a", "?x=%zz"],
    ]) {
      const named = path.replace("{bucket}", bucket!).replace(/\{\w+\}/, key!);
      const answer = await f.send(`${method} ${named}${query}`);
      statuses.add(answer.status);
      expect(`${method} ${named}${query}: ${kept(answer)}`).toEndWith(": no-store");
      expect(answer.headers.get("cross-origin-resource-policy")).toBe("same-site");
      await answer.body?.cancel();
    }
  }
  expect(statuses.size).toBeGreaterThan(5);
});

test("so do answers of every kind to a read, ready-made ones too", async () => {
  const f = await fixture({ hosts: ["kv.example"] });
  await f.send("PUT /v1/kv/demo/a", "x");
  const etag = (await f.send("GET /v1/kv/demo/a")).headers.get("etag")!;
  for (let times = 0; times < 5; times++)
    expect(kept(await f.send("GET /v1/kv/demo/a"))).toBe("no-store");
  await f.kv.buckets.set("demo", "put", { blindPut: "sibling" });
  await f.send("PUT /v1/kv/demo/two", "x");
  await f.send("PUT /v1/kv/demo/two", "y");
  for (const [line, headers, status] of [
    ["GET /v1/kv/demo/two", {}, 300],
    ["GET /v1/kv/demo/a", { "If-None-Match": etag }, 304],
    ["GET /v1/kv/demo/a", { "If-Match": '"x"' }, 412],
    ["GET /v1/kv/demo?values=1", { Accept: "application/x-ndjson" }, 200],
    ["GET http://evil.example/v1/kv/demo/a", {}, 421],
    ["GET /nowhere", {}, 404],
    ["POST /v1/kv/demo/a", {}, 405],
  ] as const) {
    const answer = await f.send(line, null, headers);
    expect([answer.status, kept(answer)]).toEqual([status, "no-store"]);
  }
});
