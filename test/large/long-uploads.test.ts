/** Two uploads whose clients fall silent while something happens to the cluster. Each ends whole, or leaves nothing. */
import { describe, expect, test } from "bun:test";
import "../../src/bun/native-kernels.ts";
import { utf8 } from "../../src/base/bytes.ts";
import { levelConsistency } from "../../src/quorum/parse-consistency.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { chunksIn, writeRequest } from "./large.scenes.ts";

const KEYS = ["first", "second"];
const CHUNK_BYTES = 64;
const GC_DELAY_MS = 20_000;
/** Long enough for the sweep to delete an abandoned upload. */
const SILENCE_MS = 2 * GC_DELAY_MS;
/** Longer than the minute for which one renewal is retried. */
const OUTAGE_MS = 90_000;
const SHORT_DELAYS = { requestTimeoutMaxMs: "2s", hintTtlMs: "3s", driftMaxMs: "10s" };

const halfOf = (key) => key.repeat(CHUNK_BYTES);

function withBucket(strong, gcDelayMs = GC_DELAY_MS) {
  const flags = { ...SHORT_DELAYS, gcDelayMs: `${gcDelayMs}ms` };
  const cluster = new SimCluster("long uploads", { nodes: 3, flags }).form();
  const body = JSON.stringify({ valueBytesMax: "1GiB", strong });
  expect(cluster.request(0, "/v1/buckets/films", { method: "PUT", body }).status).toBe(200);
  return cluster;
}

/** Uploads both keys through the first node, and calls `happen` when each is half sent. */
function uploadAround(cluster, strong, happen) {
  const { clients } = cluster.clusterOf(0);
  const consistency = levelConsistency(strong ? "STRONG" : "QUORUM", 3, strong);
  const request = { ...writeRequest("put", clients), consistency };
  const resumed = Promise.withResolvers();
  const uploads = KEYS.map((key) => {
    const body = async function* () {
      yield utf8(halfOf(key));
      await resumed.promise;
      yield utf8(halfOf(key));
    };
    return clients.keys.writeLarge("films", utf8(key), request, body(), CHUNK_BYTES);
  });
  const ended = Promise.allSettled(uploads);
  cluster.world.run(1000);
  expect(chunksIn(cluster).size).toBe(KEYS.length);
  happen();
  cluster.quiesce();
  resumed.resolve();
  return cluster.world.runUntil(ended);
}

function cutOffUploader(cluster, forMs) {
  cluster.cutOff([0]);
  cluster.world.run(forMs);
  cluster.heal();
}

function expectWhole(cluster, results) {
  expect(results).toMatchObject(KEYS.map(() => ({ status: "fulfilled" })));
  for (const key of KEYS)
    expect(cluster.request(1, `/v1/kv/films/${key}`).text).toBe(halfOf(key).repeat(2));
}

function expectRefused(cluster, results) {
  const reason = { code: "unavailable", message: expect.stringContaining("upload it again") };
  for (const result of results) expect(result).toMatchObject({ reason });
  cluster.world.run(SILENCE_MS);
  for (const key of KEYS) expect(cluster.request(1, `/v1/kv/films/${key}`).status).toBe(404);
  expect(chunksIn(cluster).size).toBe(0);
}

function expectRepeatWorks(cluster, strong) {
  expectWhole(
    cluster,
    uploadAround(cluster, strong, () => cluster.world.run(1000)),
  );
}

describe.each([
  ["an ordinary bucket", false],
  ["a strong bucket", true],
])("silent uploads to %s", (_, strong) => {
  test("outlast gc-delay while a node joins", () => {
    const cluster = withBucket(strong);
    const results = uploadAround(cluster, strong, () => {
      cluster.add();
      cluster.quiesce();
      cluster.world.run(SILENCE_MS);
    });
    expectWhole(cluster, results);
  });

  test("outlast a renewal that fails", () => {
    const cluster = withBucket(strong, 2 * OUTAGE_MS);
    const results = uploadAround(cluster, strong, () => {
      cutOffUploader(cluster, OUTAGE_MS);
      expect(cluster.world.log.map(({ event }) => event)).toContain("upload_not_renewed");
      cluster.world.run(2 * OUTAGE_MS);
    });
    expectWhole(cluster, results);
  });

  test("fail if their node was cut off for gc-delay, and can then be repeated", () => {
    const cluster = withBucket(strong);
    const results = uploadAround(cluster, strong, () => cutOffUploader(cluster, SILENCE_MS));
    expectRefused(cluster, results);
    expectRepeatWorks(cluster, strong);
  });

  test("fail if their node was suspended for gc-delay, and can then be repeated", () => {
    const cluster = withBucket(strong);
    const results = uploadAround(cluster, strong, () => {
      cluster.machines[0].sleep(SILENCE_MS);
      cluster.world.run(SILENCE_MS);
    });
    expectRefused(cluster, results);
    expectRepeatWorks(cluster, strong);
  });
});
