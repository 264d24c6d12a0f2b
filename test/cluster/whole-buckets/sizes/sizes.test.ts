/** The sizes and quotas of buckets, on whole nodes in virtual time. */
import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { metricsText } from "../../../../src/base/telemetry/exposition.ts";
import { Metrics } from "../../../../src/base/telemetry/metrics.ts";
import { LocalSizes } from "../../../../src/cluster/whole-buckets/sizes/local-sizes.ts";
import { SizeSample } from "../../../../src/cluster/whole-buckets/sizes/size-sample.ts";
import { addressOf, bucketPrefix, internalKeyOf } from "../../../../src/ring/partition.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";
import { expectStatus, freshSize, runQuotas } from "./quota.scenes.ts";
import { SimRedis } from "../../../support/sim-redis.ts";
import { Turns } from "../../../../src/base/concurrency/turns.ts";
import { StillClock } from "../../../harness/fakes/still-clock.ts";

const MIB = 1024 * 1024;
const ROOMY = { memtableBytes: "8MiB", walSegmentBytes: "8MiB", memtableAgeMs: "1h" };

test("each kind of bucket counts a key once, and refuses writes only above its quota", () => {
  expect(() => runQuotas(1)).not.toThrow();
});

test("a large value counts with its chunks, an expired one does not, and a node that is down is named", () => {
  const cluster = new SimCluster("sizes", { nodes: 3, flags: ROOMY }).form();
  expectStatus(cluster, 0, "PUT buckets/media", 200, '{"valueBytesMax":"1GiB","size":{"keys":1}}');
  expectStatus(cluster, 0, "PUT kv/media/film", 200, "x".repeat(2 * MIB));
  expectStatus(cluster, 0, "PUT buckets/brief", 200, '{"ttl":1}');
  expectStatus(cluster, 0, "PUT kv/brief/a", 200, "x");
  expect(freshSize(cluster, "brief")).toEqual({ keys: 0, bytes: 0 });
  const size = { keys: 1, bytes: 2 * MIB + 4 };
  expect(cluster.json<object>(1, "/v1/buckets")).toMatchObject({ buckets: [{}, { size }] });
  expect(cluster.request(1, "/metrics").text).toContain('hutch_bucket_keys{bucket="media"} 1');
  expectStatus(cluster, 0, "PATCH buckets/media", 200, '{"quotaBytes":"1MiB"}');
  expectStatus(cluster, 0, "PUT kv/media/sequel", 507, "x".repeat(2 * MIB));
  cluster.crash(2);
  expect(freshSize(cluster, "media")).toEqual({ ...size, uncounted: ["n3"] });
});

test("above the quota, imports are refused and hints are delivered", () => {
  const cluster = new SimCluster("imports", { nodes: 3 }).form();
  expectStatus(cluster, 0, "PUT buckets/full", 200, '{"quotaBytes":10}');
  cluster.crash(2);
  expectStatus(cluster, 0, "PUT kv/full/a", 200, "more than ten bytes");
  cluster.restart(2);
  cluster.quiesce();
  expect(freshSize(cluster, "full")).toEqual({ keys: 1, bytes: 20 });
  expectStatus(cluster, 0, "PUT kv/source/b", 200, "b");
  const body = cluster.request(0, "/v1/export/source").text;
  const headers = { "content-type": "application/x-ndjson" };
  for (const query of ["", "?mode=merge"]) {
    const answer = cluster.request(0, `/v1/import/full${query}`, { method: "POST", body, headers });
    expect(answer.text).toContain("quota-exceeded");
  }
  expectStatus(cluster, 0, "GET kv/full/b", 404);
});

test.each([{}, { strong: true }, { cache: { bytesMax: "1MiB" } }])(
  "above the quota, Redis commands may only remove: %j",
  (properties) => {
    const cluster = new SimCluster("redis", { nodes: 4, flags: { redisMultiKey: "split" } }).form();
    expectStatus(cluster, 0, "PUT buckets/app", 200, JSON.stringify(properties));
    cluster.quiesce();
    const clients = [0, 1, 2, 3].map((node) => new SimRedis(cluster, node));
    clients[0]!.ask("RPUSH list a b c d e f g h i j k l m", "HSET hash a 1 b 2", "SET text 1");
    expectStatus(cluster, 0, "PATCH buckets/app", 200, '{"quotaBytes":1}');
    expect(freshSize(cluster, "app").keys).toBe(3);
    for (const client of clients) {
      for (const command of ["SET new 1", "RPUSH list z", "INCR counter", "APPEND text 1"])
        expect(String(client.ask(command)[0])).toContain("quota");
      expect(client.ask("LPOP list")[0]).toBeString();
    }
    const client = clients[0]!;
    expect(String(client.ask("LMOVE list other LEFT LEFT")[0])).toContain("quota");
    expect(String(client.ask("RENAME list other")[0])).toContain("quota");
    expect(client.ask("LLEN list")).toEqual([9]);
    const [popped, pushed] = client.ask("LPOP list", "RPUSH list much-longer-than-before");
    expect([popped, String(pushed)]).toEqual(["e", expect.stringContaining("quota")]);
    expect(client.ask("HDEL hash a", "EXPIRE list 100", "DEL text")).toEqual([1, 1, 1]);
  },
);

test("a large partition is estimated within 15 % from a part of its records", () => {
  const cluster = new SimCluster("sample", { nodes: 1, flags: ROOMY }).form();
  const { world } = cluster;
  const { store } = cluster.node(0).inside;
  const prefix = bucketPrefix("b");
  const recordOf = (method: string, body?: string): Uint8Array => {
    expectStatus(cluster, 0, `${method} kv/b/model`, 200, body);
    const { internalKey } = addressOf(
      { prefix },
      utf8("model"),
      Math.log2(cluster.config.partitions),
    );
    return store.get(internalKey)!.value.slice();
  };
  const records = [recordOf("PUT", "x".repeat(993)), recordOf("DELETE")] as const;
  const write = (record: Uint8Array, first: number, end: number, step: number): void => {
    for (let from = first; from < end; from += 1000 * step) {
      const batch = new WriteBatch();
      for (let index = from; index < Math.min(end, from + 1000 * step); index += step)
        batch.put(internalKeyOf(0, prefix, utf8(`k${100_000 + index}`)), record);
      world.runUntil(store.apply(batch));
    }
    world.runUntil(store.flush());
  };
  const expectAbout = (keys: number): void => {
    const sample = new SizeSample(store, prefix, 0, Turns.of(new StillClock()).begin(), () =>
      Promise.resolve(),
    );
    const size = world.runUntil(sample.of([0]));
    expect(Math.abs(size.keys / keys - 1)).toBeLessThan(0.15);
    expect(Math.abs(size.bytes / (1000 * keys) - 1)).toBeLessThan(0.15);
    expect(sample.records).toBeLessThan(12_000);
  };
  write(records[0], 0, 40_000, 1);
  expectAbout(40_000);
  write(records[0], 0, 40_000, 4);
  expectAbout(40_000);
  write(records[1], 0, 20_000, 1);
  expectAbout(20_000);
});

test("a count sleeps between its turns after a scrape, but not while a request waits for it", () => {
  const cluster = new SimCluster("paced", { nodes: 3, flags: ROOMY }).form();
  const body = Array.from({ length: 2000 }, (_, key) => `{"key":"${key}","value":"v"}`).join("\n");
  const headers = { "content-type": "application/x-ndjson" };
  expect(cluster.request(0, "/v1/import/b", { method: "POST", body, headers }).status).toBe(200);
  const { local } = cluster.clusterOf(0);
  const sleepsOf = (count: (sizes: LocalSizes) => void) => {
    const clock = new ManualClock();
    const sleeps = spyOn(clock, "sleep").mockImplementation(() => local.clock.sleep(0));
    // Work takes no virtual time, so each partition is charged a millisecond.
    const sample = (...range) => (clock.advance(1), local.store.sample(...range));
    const store = new Proxy(local.store, { get: (of, name) => ({ sample })[name] ?? of[name] });
    count(
      new LocalSizes(Object.create(local, { clock: { value: clock }, store: { value: store } })),
    );
    cluster.world.run(1000);
    return sleeps.mock.calls.flat();
  };
  expect(new Set(sleepsOf((sizes) => void sizes.sharesOf(["b"])))).toEqual(new Set([0]));
  const scrape = (sizes: LocalSizes) => {
    const metrics = new Metrics();
    sizes.defineMetrics(metrics);
    metricsText(metrics);
  };
  expect(Math.max(...sleepsOf(scrape))).toBeWithin(8, 21);
});
