/** Saved siblings that are written anew read like the same siblings merged with their versions. */
import { expect, spyOn, test } from "bun:test";
import { HutchError } from "../../../../src/base/errors.ts";
import { hlcOfWallMs } from "../../../../src/causality/hlc.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";

const SIBLINGS = {
  a: { value: "a" },
  b: { value: "b" },
  deleted: { deleted: true },
  expired: { value: "a", expiresAtMs: 2 },
  trimmed: { deleted: true, expiresAtMs: 2 },
  counter: { part: { since: 1, total: 4 } },
  expiredCounter: { part: { since: 1, total: 4 }, expiresAtMs: 2 },
};
type Shape = readonly (keyof typeof SIBLINGS)[];

/** The oldest sibling comes first. */
const PLAIN: readonly Shape[] = [
  ["a"],
  ["a", "b"],
  ["a", "deleted"],
  ["a", "expired"],
  ["b", "expired"],
  ["a", "trimmed"],
  ["deleted", "a"],
  ["b", "deleted", "a"],
  ["a", "b", "deleted"],
];
const ALL: readonly Shape[] = [
  ...PLAIN,
  ["a", "counter"],
  ["counter", "a"],
  ["counter", "deleted"],
  ["counter", "expired"],
  ["counter", "expired", "deleted"],
  ["a", "expiredCounter"],
];
const KINDS = { ordinary: {}, lww: { conflicts: "lww" }, strong: { strong: true } };
const HELD = {
  deleted: (): Shape => ["deleted"],
  reversed: (saved: Shape): Shape => saved.toReversed(),
  hidden: (saved: Shape): Shape => [...saved, "deleted"],
};

const cluster = new SimCluster("restored siblings", { nodes: 3 }).form();

function send(method: string, path: string, body: string): string {
  const type = path.startsWith("/v1/restore/") ? "octet-stream" : "json";
  const headers = { "Content-Type": `application/${type}` };
  const { status, text } = cluster.request(0, path, { method, headers, body });
  expect([status, JSON.parse(text).errors ?? []]).toEqual([200, []]);
  return text;
}

function exportOf(
  shapes: readonly Shape[],
  actor: string,
  change = (saved: Shape) => saved,
): string {
  const hlc = hlcOfWallMs(Math.floor(cluster.machines[0]!.clock.wallMs()));
  cluster.world.run(100);
  const lines = shapes.map((shape) => {
    const entries = change(shape).map((name, at) => ({
      actor: `${actor}${at}`.repeat(12),
      counterMax: hlc + at,
      values: [{ counter: hlc + at, ...SIBLINGS[name] }],
    }));
    return `${JSON.stringify({ key: shape.join("-"), record: { v: 1, entries } })}\n`;
  });
  return lines.join("");
}

function seenIn(bucket: string, shape: Shape): object {
  const key = shape.join("-");
  const { status, text } = cluster.request(0, `/v1/kv/${bucket}/${key}`);
  const redis = send("POST", `/redis/${bucket}`, JSON.stringify(["GET", key]));
  if (status !== 300) return { key, redis, rest: status === 200 ? text : status };
  const siblings: Record<string, unknown>[] = JSON.parse(text).siblings;
  return { key, redis, rest: siblings.map(({ deleted, value }) => deleted ?? value) };
}

test.each([
  ["ordinary", "undelete", "deleted"],
  ["ordinary", "overwrite", "deleted"],
  ["ordinary", "overwrite", "reversed"],
  ["ordinary", "overwrite", "hidden"],
  ["ordinary", "exact", "deleted"],
  ["ordinary", "exact", "reversed"],
  ["ordinary", "write", "reversed"],
  ["lww", "undelete", "deleted"],
  ["lww", "overwrite", "deleted"],
  ["lww", "exact", "reversed"],
  ["strong", "merge", undefined],
  ["strong", "undelete", "deleted"],
  ["strong", "overwrite", "deleted"],
  ["strong", "exact", "reversed"],
] as const)("clients see the saved siblings: %s bucket, %s, keys %p", (kind, mode, held) => {
  const bucket = `${kind}-${mode}-${held}`;
  const twin = `${bucket}-twin`;
  const shapes = kind === "strong" ? PLAIN : ALL;
  for (const name of [bucket, twin])
    send("PUT", `/v1/buckets/${name}`, JSON.stringify(KINDS[kind]));
  const saved = exportOf(shapes, "a");
  send("POST", `/v1/import/${twin}`, saved);
  if (held) send("POST", `/v1/import/${bucket}`, exportOf(shapes, "b", HELD[held]));
  // A rollback renews a value that expired after the backup if an equal one is live. A saved sibling must not count.
  const savedMs = held === "deleted" ? 1 : 3;
  const route =
    mode === "write" ? `import/${bucket}?` : `restore/${bucket}?from=${savedMs}&until=${savedMs}&`;
  const restore = (): string => {
    send("POST", `/v1/${route}mode=${mode}`, saved);
    return cluster.request(0, `/v1/export/${bucket}`).text;
  };

  const versions = restore();
  for (const shape of shapes) expect(seenIn(bucket, shape)).toEqual(seenIn(twin, shape));
  expect(versions).toContain('"a-b"');
  expect(restore()).toBe(versions);
});

/** Writes the key `k` anew through the first node. */
function importing(bucket: string, value: string) {
  const entries = [{ actor: "e".repeat(24), counterMax: 1, values: [{ counter: 1, value }] }];
  const body = JSON.stringify({ key: "k", record: { v: 1, entries } });
  return cluster.send(0, `/v1/import/${bucket}?mode=write`, { method: "POST", body });
}

test("concurrent imports of a key supersede no value that they have not read", () => {
  cluster.world.runUntil(Promise.all(["a", "b"].map((value) => importing("together", value))));
  const { siblings } = JSON.parse(cluster.request(0, "/v1/kv/together/k").text);
  expect(siblings.map(({ value }) => value).sort()).toEqual(["a", "b"]);
});

test("imports share their actor until one of them fails", () => {
  const actorAfter = (value: string): string => {
    cluster.world.runUntil(importing("in-turn", value));
    const { record } = JSON.parse(cluster.request(0, "/v1/backup/in-turn?key=k").text);
    return record.entries.find(({ values }) => values[0]?.value === value).actor;
  };
  const first = actorAfter("a");
  expect(actorAfter("b")).toBe(first);
  const refusals = [1, 2].map((node) =>
    spyOn(cluster.clusterOf(node).local.data.replica, "join").mockImplementation(() => {
      throw new HutchError("disk-full", "Cannot store");
    }),
  );
  const failed = cluster.world.runUntil(importing("in-turn", "c"));
  for (const refusal of refusals) refusal.mockRestore();
  expect(JSON.parse(failed.text).failed).toBe(1);
  expect(actorAfter("d")).not.toBe(first);
});
