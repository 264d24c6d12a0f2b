/** A write to a bucket with a quota starts a count only when one is due. */
import { afterAll, expect, spyOn, test } from "bun:test";
import { SIZE_AGE_MS } from "../../../../src/cluster/whole-buckets/sizes/local-sizes.ts";
import {
  QuotaAccount,
  RECOUNT_MS,
} from "../../../../src/cluster/whole-buckets/sizes/quota-account.ts";
import { SizeSample } from "../../../../src/cluster/whole-buckets/sizes/size-sample.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { expectStatus } from "./quota.scenes.ts";
import { SimRedis } from "../../../support/sim-redis.ts";

const NODES = 3;
const PAUSE_MS = SIZE_AGE_MS + 100;
const counting = spyOn(SizeSample.prototype, "of");
afterAll(() => counting.mockRestore());
let shared: SimCluster | undefined;
const cluster = (): SimCluster =>
  (shared ??= new SimCluster("quota counts", { nodes: NODES, flags: { partitions: "16" } }).form());

function put(bucket: string, body = "value", status = 200, node = 0): void {
  expectStatus(cluster(), node, `PUT kv/${bucket}/key`, status, body);
}

function create(bucket: string, properties: object): void {
  expectStatus(cluster(), 0, `PUT buckets/${bucket}`, 200, JSON.stringify(properties));
}

/** The counts that `act` starts on each node, after a pause in which the earlier ones have expired. */
function countsOf(act: () => void): number {
  cluster().world.run(PAUSE_MS);
  counting.mockClear();
  act();
  cluster().world.run(100);
  return counting.mock.calls.length / NODES;
}

test("100 tenants with room are counted at their first write, and then once in five minutes", () => {
  const tenants = Array.from({ length: 100 }, (_, i) => `tenant-${i}`);
  for (const tenant of tenants) create(tenant, { quotaBytes: "1GiB" });
  const round = (): number => countsOf(() => tenants.forEach((tenant) => put(tenant)));
  expect([round(), round(), round(), round()]).toEqual([100, 0, 0, 0]);
  counting.mockClear();
  cluster().world.run(RECOUNT_MS);
  expect(counting).not.toHaveBeenCalled();
  expect([round(), round()]).toEqual([100, 0]);
});

test("a node counts when it has admitted its share of the room, and after a new quota", () => {
  create("share", { quotaBytes: 12_000 });
  const write = (): number => countsOf(() => put("share", "v".repeat(397)));
  // A share is 1,000 bytes at first, and 900 after three writes of 400.
  expect(Array.from({ length: 7 }, write)).toEqual([1, 0, 0, 1, 0, 0, 1]);
  create("share", { quotaBytes: "1GiB" });
  expect([write(), write()]).toEqual([1, 0]);
});

test("above the quota, each write waits for an estimate of the last two seconds", () => {
  create("full", { quotaBytes: 10 });
  put("full", "more than ten bytes");
  countsOf(() => void cluster().request(0, "/v1/buckets/full"));
  const refused = (): void => put("full", "value", 507);
  expect([countsOf(refused), countsOf(() => [1, 2, 3].forEach(refused))]).toEqual([1, 1]);
});

const LARGE = "x".repeat(1100 * 1024);
const redis = (bucket: string, ...command: string[]): void => {
  const replies = new SimRedis(cluster(), 0).ask(
    ["SELECT", bucket.slice("app.db".length)],
    command,
  );
  expect(replies.filter((reply) => reply instanceof Error)).toEqual([]);
};
const WAYS: Record<string, (bucket: string) => void> = {
  upload: (bucket) => put(bucket, LARGE),
  patch: (bucket) => {
    const change = JSON.stringify({ set: { name: "x".repeat(60_000) } });
    expectStatus(cluster(), 0, `PATCH kv/${bucket}/map`, 200, change);
  },
  import: (bucket) => {
    const body = JSON.stringify({ key: "row", value: "x".repeat(60_000) });
    const headers = { "Content-Type": "application/x-ndjson" };
    expect(
      cluster().request(0, `/v1/import/${bucket}`, { method: "POST", headers, body }).status,
    ).toBe(200);
  },
  set: (bucket) => redis(bucket, "SET", "text", "x".repeat(60_000)),
  setrange: (bucket) => redis(bucket, "SETRANGE", "text", "60000", "x"),
  setbit: (bucket) => redis(bucket, "setbit", "text", "480000", "1"),
  script: (bucket) =>
    redis(bucket, "EVAL", "redis.call('SETRANGE', KEYS[1], 60000, 'x')", "1", "text"),
};

test.each(Object.keys(WAYS))("the bytes of a write count for the share: %s", (way) => {
  const bucket = `app.db${1 + Object.keys(WAYS).indexOf(way)}`;
  create(bucket, { strong: false, quotaBytes: 50_000, valueBytesMax: "32MiB" });
  expect([countsOf(() => put(bucket)), countsOf(() => WAYS[way]!(bucket))]).toEqual([1, 0]);
  // The write that starts the count may be judged before or after its end.
  const init = { method: "PUT", body: "value" };
  expect(countsOf(() => void cluster().request(0, `/v1/kv/${bucket}/key`, init))).toBe(1);
  put(bucket, "value", 507);
});

test("a count that began before the question, or is not complete, does not answer it", () => {
  const account = new QuotaAccount(10_000);
  const needsCount = (countedAtMs: number | undefined, atMs: number, more = {}): boolean => {
    const estimate = {
      size: { keys: 0, bytes: 0, ...more },
      countedAtMs,
      atMs,
      renewal: undefined,
    };
    return account.needsCount(estimate, 12_000, NODES, atMs);
  };
  expect(needsCount(9000, 10_500)).toBe(true);
  expect(needsCount(10_000, 10_500, { counting: true })).toBe(true);
  expect(needsCount(10_000, 10_500)).toBe(false);
  account.admittedBytes += 1000;
  // An older node does not date its count.
  expect([20_000, 22_000, 24_000].map((atMs) => needsCount(undefined, atMs))).toEqual([
    true,
    true,
    false,
  ]);
  expect(account.admittedBytes).toBe(0);
});

test("a command that was turned back gets its bytes back, unless a count will take them", () => {
  const account = new QuotaAccount(10_000);
  account.admittedBytes = 3000;
  account.takeBack(1000, 9000);
  expect(account.admittedBytes).toBe(3000);
  account.takeBack(1000, 11_000);
  expect(account.admittedBytes).toBe(2000);
});
