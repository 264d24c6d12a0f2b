/** Expired values in everything that exports, lists or counts keys, on whole nodes in virtual time. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { decodeRecord } from "../../../../src/causality/record.ts";
import { SCANNED_KEYS_MAX } from "../../../../src/cluster/whole-buckets/listing/live-scan.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { LinkedClusters, SHOP } from "../../../support/linked-clusters.ts";
import { listen } from "../../../support/listen.ts";
import { WAYS, ask, load, runExpiredExports } from "./expired-export.scenes.ts";
import { freshSize } from "../sizes/quota.scenes.ts";
import { SimRedis } from "../../../support/sim-redis.ts";
import { expectWhole } from "../../../support/sim-requests.ts";

const ROOMY = { memtableBytes: "32MiB", walSegmentBytes: "32MiB", memtableAgeMs: "1h" };
const BRIEF = { "X-TTL": "2", "X-Meta-Owner": "secret", "Content-Type": "text/secret" };
const KINDS = {
  plain: {},
  lww: { conflicts: "lww" },
  strong: { strong: true },
  large: { valueBytesMax: "1GiB" },
};
const CASES = Object.keys(KINDS).flatMap((kind) => [1, 3].map((nodes) => [kind, nodes] as const));

function formed(nodes: number, properties: object): SimCluster {
  const cluster = new SimCluster("expired", { nodes, flags: ROOMY }).form();
  for (const bucket of ["app", ...WAYS])
    ask(cluster, `PUT buckets/${bucket}`, JSON.stringify(properties));
  cluster.quiesce();
  return cluster;
}

function expectOnlyLiveKey(cluster: SimCluster): void {
  const replies = new SimRedis(cluster, 0).ask("DBSIZE", "SCAN 0");
  expect(replies).toEqual([1, ["0", ["live"]]]);
  const preview = JSON.parse(ask(cluster, "POST deletions/app?all=1&dry-run=1"));
  expect(preview).toMatchObject({ count: 1, exact: true });
  expect(cluster.request(0, "/v1/buckets/app", { method: "DELETE" }).status).toBe(409);
}

const keysInStatus = (cluster: SimCluster): number =>
  cluster.world.runUntil(cluster.clusterOf(0).local.data.status()).keys;

test.each(CASES)("an expired value is a tombstone to all readers: %s, %d nodes", (kind, nodes) => {
  const cluster = formed(nodes, KINDS[kind]);
  ask(cluster, "PUT kv/app/live", "shown", { "X-TTL": "1h" });
  ask(cluster, "PUT kv/app/gone", "older");
  const earlier = ask(cluster, "GET export/app");
  ask(cluster, "PUT kv/app/gone", "secret".repeat(kind === "large" ? 200_000 : 30), BRIEF);
  cluster.world.run(3000);

  const later = ask(cluster, "GET export/app");
  let watched = "";
  void (async () => {
    for await (const text of listen(cluster, 0, "/v1/watch/app?values=1&since=0")) watched += text;
  })();
  cluster.world.run(1000);
  for (const text of [later, watched, ask(cluster, "GET kv/app?values=1")])
    expect([text.includes("shown"), text.includes("secret")]).toEqual([true, false]);
  expect(later).toStartWith(ask(cluster, "GET backup/app?key=gone"));
  expect([keysInStatus(cluster), freshSize(cluster, "app").keys]).toEqual([1, 1]);
  expectOnlyLiveKey(cluster);

  for (const way of WAYS)
    for (const bucket of [way, "app"]) {
      for (const lines of [earlier, later, earlier]) load(cluster, way, bucket, lines);
      expect(cluster.request(0, `/v1/kv/${bucket}/gone`).status).toBe(404);
      expect(ask(cluster, `GET kv/${bucket}/live`)).toBe("shown");
    }
  expectWhole(cluster);
});

test("a listing sends no expired payload between nodes", () => {
  const cluster = formed(3, {});
  ask(cluster, "PUT kv/app/gone", "secret", BRIEF);
  cluster.world.run(3000);
  const { peers } = cluster.clusterOf(0).local;
  const call = peers.call.bind(peers);
  const sent: unknown[] = [];
  peers.call = async (...request) => {
    const reply = await call(...request);
    if (reply.kind === "scan")
      sent.push(...reply.entries.map(({ record }) => decodeRecord(record)));
    return reply;
  };
  ask(cluster, "GET kv/app");
  ask(cluster, "GET kv/app?values=1");
  expect(sent).toEqual([]);
  ask(cluster, "GET export/app");
  expect(sent).toMatchObject([[{ values: [{ payload: { isTombstone: true, meta: [] } }] }]]);
});

test("an expired sibling shows neither its content nor its metadata", () => {
  const cluster = formed(3, { blindPut: "sibling" });
  ask(cluster, "PUT kv/app/k", "shown");
  ask(cluster, "PUT kv/app/k", "secret", BRIEF);
  cluster.world.run(3000);
  const texts = ["kv/app/k", "kv/app?values=1", "export/app", "backup/app?key=k"].map((path) =>
    ask(cluster, `GET ${path}`),
  );
  texts.push(ask(cluster, "GET kv/app/k", undefined, { Accept: "multipart/mixed" }));
  for (const text of texts) {
    expect(text).toContain("shown");
    expect(text).not.toContain("secret");
  }
});

test("a set whose TTL was extended is counted and exported with its older members", () => {
  const cluster = formed(3, {});
  ask(cluster, "PATCH kv/app/gone", '{"add":["a"]}', { "X-TTL": "2" });
  ask(cluster, "PATCH kv/app/live", '{"add":["a","b"]}', { "X-TTL": "2" });
  ask(cluster, "PATCH kv/app/live", '{"remove":["b"]}', { "X-TTL": "1h" });
  cluster.world.run(3000);
  expect(keysInStatus(cluster)).toBe(1);
  expectOnlyLiveKey(cluster);
  load(cluster, "import", "import", ask(cluster, "GET export/app"));
  expect(JSON.parse(ask(cluster, "GET kv/import/live"))).toEqual(["a"]);
});

test("a cache whose entries have expired is empty", () => {
  const cluster = formed(3, { cache: { bytesMax: "4MiB" } });
  for (const bucket of ["app", "import"])
    for (let i = 0; i < 12; i++) ask(cluster, `PUT kv/${bucket}/k${i}`, "secret", BRIEF);
  expect(freshSize(cluster, "app")).toEqual({ keys: 0, bytes: 0 });
  expect(JSON.parse(ask(cluster, "PATCH buckets/import", '{"cache":null}')).cache).toBeNull();
});

test("a live key is found behind more expired ones than a page scans", () => {
  const cluster = formed(1, {});
  ask(cluster, "PUT kv/app/live", "shown");
  ask(cluster, "PUT kv/app/gone", "x", { "X-TTL": "1" });
  cluster.world.run(2000);
  const { local } = cluster.clusterOf(0);
  const keyOf = (key: string) =>
    local.buckets.placeOf(local.buckets.served("app"), utf8(key)).internalKey;
  const record = local.store.get(keyOf("gone"))!.value.slice();
  const batch = new WriteBatch();
  for (let i = 0; i < SCANNED_KEYS_MAX; i++) batch.put(keyOf(`gone${i}`), record);
  cluster.world.runUntil(local.store.apply(batch));
  expectOnlyLiveKey(cluster);
  expect(keysInStatus(cluster)).toBeLessThan(20);
});

test("trimmed exports are safe beside a wrong clock and an older member", () => {
  expect(runExpiredExports(1)).toBe("");
});

test("a linked bucket exports no expired value, and an import trims none of its replicas", () => {
  const { world, sides } = new LinkedClusters("expired").link();
  const here = sides[0]!;
  ask(here, `PUT kv/${SHOP}/k`, "secret", BRIEF);
  world.run(3000);
  const { local } = here.clusterOf(0);
  const stored = () =>
    local.data.replica
      .read(local.buckets.placeOf(local.buckets.served(SHOP), utf8("k")))!
      .value.toHex();
  const [before, lines] = [stored(), ask(here, `GET export/${SHOP}`)];
  expect(lines).not.toContain("secret");
  for (const way of WAYS) load(here, way, SHOP, lines);
  expect(stored()).toBe(before);
});
