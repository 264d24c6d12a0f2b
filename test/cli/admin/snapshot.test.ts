/** `hutch snapshot restore` into a cluster that has other buckets. */
// Needs real time.
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { start } from "../../../src/cli/dev/start.ts";
import { hutch, withDirectory } from "../../harness/node-process.ts";

test("a bucket that cannot become what was saved keeps no other one from coming back", async () => {
  await withDirectory(async (directory) => {
    await using node = await start();
    const environment = { HUTCH_URL: node.url };
    await fetch(`${node.url}/v1/kv/names/ann`, { method: "PUT", body: "1" });
    const buckets = [
      { name: "names", strong: true },
      { name: "zoo", ttl: 60 },
    ];
    const manifest = { at: "2026-12-24T03:00:00Z", cluster: "hutch", buckets };
    writeFileSync(`${directory}/snapshot.json`, JSON.stringify(manifest));
    for (const { name } of buckets) writeFileSync(`${directory}/${name}.ndjson`, "");
    const restored = await hutch(["snapshot", "restore", directory, "--yes"], { environment });
    expect(restored.exitCode).toBe(78);
    expect(restored.stderr).toContain("Cannot restore names: ");
    const zoo = await (await fetch(`${node.url}/v1/buckets/zoo`)).json();
    expect(zoo).toMatchObject({ ttl: 60 });
  });
});
