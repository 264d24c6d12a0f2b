/** A node whose disk has lost something knows it, at every start until it has compared everything with the others: its absences count for nothing before. */
import { describe, expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { SimDisk } from "../../../src/simulated-world/disk.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { repair } from "../../harness/parts/open-store.ts";
import { SMALL, expectWhole, formed, get, put } from "../../support/sim-requests.ts";
import { StillClock } from "../../harness/fakes/still-clock.ts";
import { damageOf } from "../../support/disk-damage.ts";

/** `hutch repair --accept-loss` on the disk of a node that is down, whose log is damaged. */
async function repairWithLoss(cluster: SimCluster, node: number, share = 0.3): Promise<void> {
  const disk = new SimDisk({ seed: "damaged", image: cluster.machines[node]!.disk.image.copy() });
  for (const name of disk.list("").filter((file) => file.endsWith(".wal")))
    damageOf(disk).truncate(name, Math.floor(disk.sizeOf(name) * share));
  const prng = new Prng("repair");
  const random = { u32: () => prng.u32(), bytes: (length: number) => prng.bytes(length) };
  const { losses } = await repair({ disk, clock: new StillClock(), random }, true);
  expect(losses).not.toEqual([]);
  cluster.machines[node]!.replaceDisk(disk.image);
}

function fillAll(cluster: SimCluster, count: number): string[] {
  const keys = Array.from({ length: count }, (_, i) => `k${i}`);
  for (const key of keys)
    expect(put(cluster, 0, key, key, { "X-Consistency": "ALL" }).status).toBe(204);
  return keys;
}

function waitStarted(cluster: SimCluster, node: number): void {
  for (let ms = 0; ms < 5000 && !cluster.isStarted(node); ms++) cluster.world.run(1);
  expect(cluster.isStarted(node)).toBe(true);
}

/** Each key is its value. */
function expectAtOne(cluster: SimCluster, node: number, keys: readonly string[]): void {
  for (const key of keys)
    expect([key, get(cluster, node, key, { "X-Consistency": "ONE" }).text]).toEqual([key, key]);
}

const isServing = (cluster: SimCluster, node: number): boolean =>
  cluster.isStarted(node) && cluster.isServing(node);

/** To the millisecond: soon after it the copies become equal anyway. */
function waitServing(cluster: SimCluster, node: number): void {
  for (let ms = 0; ms < 30_000 && !isServing(cluster, node); ms++) cluster.world.run(1);
  expect(isServing(cluster, node)).toBe(true);
}

describe("after `hutch repair --accept-loss`", () => {
  test("a node among others tells no absence before it has what the others have", async () => {
    const cluster = formed("repaired");
    const keys = fillAll(cluster, 60);
    cluster.crash(2);
    await repairWithLoss(cluster, 2);
    cluster.restart(2);
    waitStarted(cluster, 2);
    expect(cluster.isServing(2)).toBe(false);
    expect(cluster.request(2, "/readyz").status).toBe(503);
    expectAtOne(cluster, 2, keys);
    waitServing(cluster, 2);
    expectAtOne(cluster, 2, keys);
    expectWhole(cluster);
  });

  test("killed before it has caught up, it begins anew", async () => {
    const cluster = formed("repaired twice");
    const keys = fillAll(cluster, 60);
    cluster.crash(2);
    await repairWithLoss(cluster, 2);
    for (let life = 0; life < 3; life++) {
      cluster.restart(2);
      waitStarted(cluster, 2);
      expect(cluster.isServing(2)).toBe(false);
      expectAtOne(cluster, 2, keys.slice(0, 6));
      cluster.crash(2);
    }
    cluster.restart(2);
    waitServing(cluster, 2);
    expectAtOne(cluster, 2, keys);
    cluster.crash(2);
    cluster.restart(2);
    waitServing(cluster, 2);
  });

  test("a node alone has nobody to ask, and serves", async () => {
    const cluster = formed("repaired alone", { nodes: 1 });
    fillAll(cluster, 20);
    cluster.crash(0);
    await repairWithLoss(cluster, 0);
    for (let life = 0; life < 2; life++) {
      cluster.restart(0);
      waitStarted(cluster, 0);
      expect(cluster.request(0, "/readyz").status).toBe(200);
      expect(put(cluster, 0, "after", "1").status).toBe(204);
      expect(get(cluster, 0, "after").text).toBe("1");
      cluster.crash(0);
    }
  });
});

describe("a node that was the first, without seeds, and has lost whom it knew", () => {
  /** What is older than the last few seconds is in tables, and not in the log any more. */
  const founded = (aloneMs: number): SimCluster => {
    // A memtable that became full would save the layout, which is to be lost with the log.
    const flags = { ...SMALL, memtableBytes: "1MiB", walSegmentBytes: "1MiB" };
    const cluster = new SimCluster("founder", { nodes: 1, seeds: [], flags }).form();
    cluster.world.run(aloneMs);
    for (let i = 0; i < 2; i++) cluster.add();
    cluster.quiesce();
    return cluster;
  };

  test.each([
    ["lost", 0],
    ["of a time when it was alone", 7000],
  ])("its layout is %s: it wants seeds, and with them it has everything", async (_, aloneMs) => {
    const cluster = founded(aloneMs);
    const keys = fillAll(cluster, 60);
    cluster.crash(0);
    await repairWithLoss(cluster, 0, 0);
    cluster.mayEnd.add(0);
    cluster.restart(0, { seeds: "" });
    cluster.world.run(1000);
    expect(String(cluster.endings.get(0))).toContain("pass --seeds");
    cluster.restart(0, {});
    waitStarted(cluster, 0);
    expectAtOne(cluster, 0, keys);
    waitServing(cluster, 0);
    expectAtOne(cluster, 0, keys);
    expectWhole(cluster);
  });
});

describe("what a node has forgotten", () => {
  test("is known to it at the next start as well, when it is killed before it has caught up", () => {
    const cluster = formed("put back in place", { flags: { repairIntervalMs: "1h" } });
    const image = cluster.machines[2]!.disk.image.copy();
    cluster.crash(2);
    // Starts are told apart by the second.
    cluster.world.run(2000);
    cluster.restart(2);
    waitServing(cluster, 2);
    const keys = fillAll(cluster, 60);
    cluster.crash(2);
    cluster.world.run(2000);
    cluster.machines[2]!.replaceDisk(image);
    cluster.restart(2);
    const hasNoticed = (): boolean =>
      cluster.world.log.some(({ event }) => event === "rolled_back");
    for (let ms = 0; ms < 5000 && !hasNoticed(); ms++) cluster.world.run(1);
    expect([hasNoticed(), isServing(cluster, 2)]).toEqual([true, false]);
    cluster.crash(2);
    cluster.restart(2);
    waitStarted(cluster, 2);
    expect(cluster.isServing(2)).toBe(false);
    waitServing(cluster, 2);
    expectAtOne(cluster, 2, keys);
  });

  test("may be what it kept for others: they do not take its word that there is nothing", async () => {
    const cluster = formed("hints lost", { flags: { repairIntervalMs: "1h" } });
    cluster.crash(2);
    cluster.world.run(2000);
    const keys = Array.from({ length: 60 }, (_, i) => `k${i}`);
    for (const key of keys) expect(put(cluster, 0, key, key).status).toBe(204);
    cluster.crash(0);
    await repairWithLoss(cluster, 0);
    cluster.restart(0);
    waitStarted(cluster, 0);
    cluster.restart(2);
    waitServing(cluster, 2);
    expectAtOne(cluster, 2, keys);
  });

  test("is known at the next start as well where the disk did not take that it has", () => {
    const flags = { repairIntervalMs: "1h", fsync: "os" };
    const cluster = formed("hints lost, and not written down", { flags });
    cluster.crash(2);
    cluster.world.run(2000);
    const keys = Array.from({ length: 60 }, (_, i) => `k${i}`);
    for (const key of keys) expect(put(cluster, 0, key, key).status).toBe(204);
    cluster.powerLoss(0);
    // What it writes down first once it has found out.
    let next: "to be found out" | "refused" | "taken" = "to be found out";
    cluster.onHappening = ({ index, event }) => {
      if (index !== 0) return;
      if (event === "log hints_lost" && next === "to be found out") next = "refused";
      if (event !== "disk append log" || next !== "refused") return;
      cluster.machines[0]!.disk.faults.failNth("append", 1, "no-space");
      next = "taken";
    };
    cluster.restart(0);
    waitServing(cluster, 0);
    expect(next).toBe("taken");
    cluster.world.runUntil(cluster.stop(0));
    cluster.restart(0);
    waitServing(cluster, 0);
    cluster.restart(2);
    waitServing(cluster, 2);
    expectAtOne(cluster, 2, keys);
  });
});
