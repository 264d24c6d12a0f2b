/** An export with siblings, imported into the kinds of bucket that have one value for each key. */
import { expect, test } from "bun:test";
import { hlcOfWallMs } from "../../../../src/causality/hlc.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";

const COUNTER = { part: { since: 1, total: 4 } };
/** The older sibling, the newer one, and the value that Redis clients see. */
const KEYS: Readonly<Record<string, readonly [object, object, string | null]>> = {
  replaced: [{ value: "old" }, { value: "new" }, "new"],
  deleted: [{ value: "old" }, { deleted: true }, null],
  expired: [{ value: "old" }, { value: "new", expiresAtMs: 1 }, null],
  trimmed: [{ value: "old" }, { deleted: true, expiresAtMs: 1 }, null],
  recreated: [{ deleted: true }, { value: "new" }, "new"],
  "counter-beside-delete": [COUNTER, { deleted: true }, "4"],
  "counter-after-value": [{ value: "old" }, COUNTER, "4"],
  "value-after-counter": [COUNTER, { value: "new" }, "new"],
};

function exportAt(hlc: number): string {
  const lines = Object.entries(KEYS).map(([key, [older, newer]]) => {
    const entries = [older, newer].map((sibling, at) => ({
      actor: `a${at}`.repeat(12),
      counterMax: hlc + at,
      values: [{ counter: hlc + at, ...sibling }],
    }));
    return JSON.stringify({ key, record: { v: 1, entries } });
  });
  return lines.join("\n");
}

test.each([
  ["ordinary", "merge", {}, null],
  ["strong", "merge", { strong: true }, "6"],
  ["strong", "write", { strong: true }, "6"],
  ["cache", "merge", { cache: { bytesMax: "1MiB" } }, "6"],
  ["lww", "write", { conflicts: "lww" }, "6"],
])("an import brings back no hidden sibling: %s, mode %s", (bucket, mode, properties, dropped) => {
  const cluster = new SimCluster("imported siblings", { nodes: 3 }).form();
  const send = (method: string, path: string, body: string) =>
    cluster.request(0, path, { method, headers: { "Content-Type": "application/json" }, body });
  expect(send("PUT", `/v1/buckets/${bucket}`, JSON.stringify(properties)).status).toBe(200);
  const lines = exportAt(hlcOfWallMs(Math.floor(cluster.machines[0]!.clock.wallMs())));
  cluster.world.run(1000);

  const answer = send("POST", `/v1/import/${bucket}?mode=${mode}`, lines);
  expect(JSON.parse(answer.text)).toEqual({ imported: 8, failed: 0, errors: [] });
  const read = send("POST", `/redis/${bucket}`, JSON.stringify(["MGET", ...Object.keys(KEYS)]));
  expect(JSON.parse(read.text).result).toEqual(Object.values(KEYS).map(([, , seen]) => seen));
  expect(answer.headers.get("X-Conflict-Dropped")).toBe(dropped);
});
