/** Nodes that got no processor time for a while, or whose machine slept, with requests in their queues. */
import { describe, expect, test } from "bun:test";
import {
  THRESHOLD_VARIABLE,
  thresholdFactorIn,
} from "../../../src/cli/console/threshold-factor.ts";
import { WAKING_MS } from "../../../src/cluster/interface/clients/late-writes.ts";
import { verdictOn } from "../../../src/cluster/peers/health/aside-verdict.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { LATE_WRITES } from "../writes/late-writes.scenes.ts";
import { SLOW_START } from "./slow-start.scenes.ts";

const PAUSE_MS = 2000;
const REQUESTS = 60;
const SEEDS = 3;

/** Puts, gets and deletes of one key each, sent to these nodes while they stand still. */
function answersAfterPause(cluster: SimCluster, paused: readonly number[]): Answer[] {
  for (const index of paused) cluster.machines[index]!.pause(PAUSE_MS);
  const sent = Array.from({ length: REQUESTS }, async (_, i) => {
    await cluster.sleep((i * PAUSE_MS) / REQUESTS);
    const method = ["PUT", "GET", "DELETE"][i % 3]!;
    const init = method === "PUT" ? { method, body: "x" } : { method };
    return cluster.send(paused[i % paused.length]!, `/v1/kv/b/${method}${i}`, init);
  });
  const heard = cluster.world.runUntil(Promise.all(sent));
  expect(heard.filter((answer) => typeof answer === "string")).toEqual([]);
  return heard as Answer[];
}

/** Bodies of what was refused; a key that nobody has written is a good answer. */
const refusedOf = (answers: readonly Answer[]): string[] =>
  answers.filter(({ status }) => status !== 204 && status !== 404).map(({ text }) => text);

describe("a pause of two seconds", () => {
  test("a node that is the whole cluster answers all that has waited", () => {
    for (let seed = 0; seed < SEEDS; seed++) {
      const cluster = new SimCluster(`alone ${seed}`, { nodes: 1 }).form();
      expect(refusedOf(answersAfterPause(cluster, [0]))).toEqual([]);
      expect(cluster.isServing(0)).toBe(true);
    }
  });

  test("one of three lets the others answer what has waited", () => {
    for (let seed = 0; seed < SEEDS; seed++) {
      const cluster = new SimCluster(`one of three ${seed}`, { nodes: 3 }).form();
      expect(refusedOf(answersAfterPause(cluster, [1]))).toEqual([]);
    }
  });

  test("three that stand still together lose nothing: what they refuse was not written, and may be sent again", () => {
    for (let seed = 0; seed < SEEDS; seed++) {
      const cluster = new SimCluster(`three of three ${seed}`, { nodes: 3 }).form();
      const heard = answersAfterPause(cluster, [0, 1, 2]);
      expect(refusedOf(heard).filter((text) => JSON.parse(text).status !== 503)).toEqual([]);
      cluster.quiesce();
      for (const [i, { status }] of heard.entries()) {
        if (i % 3 !== 0) continue;
        const found = cluster.request(i % 2, `/v1/kv/b/PUT${i}`);
        expect(found.status).toBe(status === 204 ? 200 : 404);
      }
    }
  });
});

test.each(SLOW_START.map((scene) => [scene.name, scene] as const))("%s", (_, scene) => scene(1));

const HOUR_MS = 3_600_000;

describe("an hour on the wall clock", () => {
  const put = (cluster: SimCluster, key: string, headers = {}): number =>
    cluster.request(0, `/v1/kv/b/${key}`, { method: "PUT", body: "x", headers }).status;
  const get = (cluster: SimCluster, key: string): number =>
    cluster.request(0, `/v1/kv/b/${key}`).status;

  for (const nodes of [1, 3])
    test(`of sleep is believed at once: writes go on, and what has expired is gone (${nodes})`, () => {
      const cluster = new SimCluster(`asleep ${nodes}`, { nodes }).form();
      expect(put(cluster, "short", { "X-TTL": "1800" })).toBe(204);
      expect(put(cluster, "long", { "X-TTL": "7200" })).toBe(204);
      for (const index of cluster.present) cluster.machines[index]!.sleep(HOUR_MS);
      cluster.world.run(HOUR_MS);
      if (nodes > 1) cluster.world.run(WAKING_MS);
      if (nodes > 1) cluster.quiesce();
      expect(["short", "long", "new"].map((key) => get(cluster, key))).toEqual([404, 200, 404]);
      expect(put(cluster, "new")).toBe(204);
    });

  test("that nobody has slept is not believed: nothing expires, and writes wait", () => {
    const cluster = new SimCluster("set forward", { nodes: 1 }).form();
    expect(put(cluster, "short", { "X-TTL": "1800" })).toBe(204);
    cluster.machines[0]!.clock.step(HOUR_MS);
    expect([get(cluster, "short"), put(cluster, "new")]).toEqual([200, 503]);
  });
});

test("a node whose machine has slept catches up before it answers from its own copy", () => {
  const cluster = new SimCluster("asleep among others", { nodes: 3 }).form();
  const write = (body: string, level: string): number =>
    cluster.request(1, "/v1/kv/b/k", { method: "PUT", body, headers: { "X-Consistency": level } })
      .status;
  expect(write("before", "ALL")).toBe(204);
  cluster.machines[0]!.sleep(60_000);
  cluster.world.run(30_000);
  expect(write("meanwhile", "QUORUM")).toBe(204);
  const asked = cluster.send(0, "/v1/kv/b/k", { headers: { "X-Consistency": "ONE" } });
  expect(cluster.world.runUntil(asked)).toMatchObject({ status: 200, text: "meanwhile" });
});

test("a machine for which no time passed, as where it is moved, is heard again a few seconds later", () => {
  const cluster = new SimCluster("moved", { nodes: 3 }).form();
  cluster.machines[0]!.sleep(2500);
  cluster.machines[0]!.clock.step(-2500);
  cluster.world.run(5600);
  const headers = { "X-Consistency": "ALL", "X-Timeout": "1s" };
  for (const node of [0, 1, 2]) {
    const sent = { method: "PUT", body: "x", headers };
    expect(cluster.request(node, `/v1/kv/b/k${node}`, sent).status).toBe(204);
  }
});

describe("a coordinator whose machine sleeps does not write over what was acknowledged meanwhile (seed 752000149)", () => {
  const ALL = { "X-Consistency": "ALL" };
  const PATH = "/v1/kv/b/k";

  /** Three nodes with a key that the last writer wins; the node that mints its writes, and another one. */
  function withKey() {
    const cluster = new SimCluster("minter asleep", { nodes: 3 }).form();
    const properties = { method: "PUT", body: JSON.stringify({ conflicts: "lww" }) };
    const json = { "Content-Type": "application/json" };
    expect(
      cluster.request(0, "/v1/buckets/b", { ...properties, headers: json }).status,
    ).toBeLessThan(300);
    cluster.quiesce();
    expect(cluster.request(0, PATH, { method: "PUT", body: "first", headers: ALL }).status).toBe(
      204,
    );
    const minted = (i: number): number => cluster.clusterOf(i).local.data.replica.counters.minted;
    const minter = cluster.present.find((i) => minted(i) > 0)!;
    return { cluster, minter, other: (minter + 1) % 3 };
  }

  test.each([
    ["has taken the write", 900],
    ["has taken the write", 3000],
    ["finds the write when it wakes", 900],
    ["finds the write when it wakes", 3000],
  ])("it %s, and sleeps %d ms", (when, sleepMs) => {
    const { cluster, minter, other } = withKey();
    const { store, clock } = cluster.clusterOf(minter).local;
    const { admit } = store;
    const fallAsleep = () => cluster.machines[minter]!.sleep(sleepMs);
    if (when === "finds the write when it wakes") fallAsleep();
    else
      store.admit = () => {
        store.admit = admit;
        cluster.after(1, fallAsleep);
        return clock.sleep(5);
      };
    const sleptAtMs = cluster.nowMs;
    const older = cluster.request(other, PATH, { method: "PUT", body: "older" });
    expect(older.status).toBe(204);
    // The next write must not wait for the sleeper again.
    const { id } = cluster.clusterOf(minter).local;
    const { local } = cluster.clusterOf(other);
    local.cluster.aside.set(id, { untilMs: local.clock.monoMs() + 100 });
    const context = older.headers.get("X-Causal-Context")!;
    const newer = { method: "PUT", body: "newer", headers: { "X-Causal-Context": context } };
    expect(cluster.request(other, PATH, newer).status).toBe(204);
    expect(cluster.nowMs).toBeLessThan(sleptAtMs + sleepMs);
    cluster.world.run(sleepMs);
    cluster.quiesce();
    expect(cluster.request(other, PATH, { headers: ALL }).text).toBe("newer");
  });
});

test.each(LATE_WRITES)("%s", (_title, scene) => scene());

describe("the factor by which real tests stretch the thresholds", () => {
  const formed = (thresholdFactor?: number): SimCluster => {
    const ports = () => (thresholdFactor === undefined ? {} : { parameters: { thresholdFactor } });
    const cluster = new SimCluster("stretched", { nodes: 3, ports }).form();
    cluster.world.run(2000);
    return cluster;
  };
  const isDown = (cluster: SimCluster): boolean =>
    cluster.json<{ nodes: { down: number } }>(0, "/v1/cluster").nodes.down > 0;

  test.each([
    [undefined, PAUSE_MS, true],
    [8, PAUSE_MS, false],
    [8, 8 * PAUSE_MS, true],
  ])("at %p, a gap of %d ms is a stall, a pause and a failure: %p", (factor, gapMs, isNoticed) => {
    const cluster = formed(factor);
    const { guard } = cluster.clusterOf(1).membership;
    const { local } = cluster.clusterOf(0);
    const paused = cluster.clusterOf(1).local;
    cluster.machines[1]!.pause(gapMs - 100);
    cluster.world.run(gapMs - 200);
    const wasDown = !local.view.isUp(paused.id);
    cluster.world.run(500);
    expect([guard.stallCount > 0, paused.time.pauseCount > 0, wasDown]).toEqual([
      isNoticed,
      isNoticed,
      isNoticed,
    ]);
  });

  test("does not delay the verdict on a dead node", () => {
    const cluster = formed(8);
    cluster.crash(1);
    cluster.world.run(PAUSE_MS);
    expect(isDown(cluster)).toBe(true);
  });

  test("keeps a slow or lossy node from standing aside", () => {
    const well = { ownMs: 1, network: { distanceMs: 1, tailMs: 1 }, lossPercent: 0 };
    const sick = [
      { ...well, ownMs: 100 },
      { ...well, lossPercent: 10 },
    ];
    expect(sick.map((node) => verdictOn(node, well, false)?.cause)).toEqual(["slow", "lossy"]);
    expect(sick.map((node) => verdictOn(node, well, false, 8)?.cause)).toEqual([
      undefined,
      undefined,
    ]);
  });

  test("is 1 without its variable, and never less", () => {
    expect(thresholdFactorIn({})).toBe(1);
    expect(thresholdFactorIn({ [THRESHOLD_VARIABLE]: "8" })).toBe(8);
    for (const text of ["0", "", "long"])
      expect(() => thresholdFactorIn({ [THRESHOLD_VARIABLE]: text })).toThrow(THRESHOLD_VARIABLE);
  });
});
