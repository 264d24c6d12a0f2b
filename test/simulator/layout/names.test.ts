/**
 * The name under which a node writes (its id and its incarnation) tells what it remembers. So nothing that a client can bring about by what it writes may
 * change it, and everything that may have taken something from the node's disk does.
 */
import { describe, expect, test } from "bun:test";
import { HLC_STEPS_PER_MS, hlcOfWallMs } from "../../../src/causality/hlc.ts";
import type { DiskImage } from "../../../src/simulated-world/disk-image.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { expectAll, expectWhole, fill, formed } from "../../support/sim-requests.ts";

const nameOf = (cluster: SimCluster, node: number): string =>
  cluster.clusterOf(node).local.data.replica.name.actor;
const namesOf = (cluster: SimCluster): string[] => cluster.present.map((i) => nameOf(cluster, i));

const importInto = (cluster: SimCluster, node: number, bucket: string, lines: string): void => {
  const headers = { "Content-Type": "application/x-ndjson" };
  const path = `/v1/import/${bucket}`;
  const { text } = cluster.request(node, path, { method: "POST", headers, body: lines });
  expect(text).toContain('"failed":0');
};

describe("what clients import changes no node's name", () => {
  test("a copy of one bucket in another, and what reads and repairs make of it", () => {
    const cluster = formed("copied bucket");
    fill(cluster, 30);
    const names = namesOf(cluster);
    importInto(cluster, 1, "copy", cluster.request(0, "/v1/export/b").text);
    cluster.quiesce();
    expect(namesOf(cluster)).toEqual(names);
  });

  test("states that no node has ever written, of any time up to now", () => {
    const cluster = formed("made by hand");
    fill(cluster, 3);
    cluster.world.run(2000);
    const names = namesOf(cluster);
    const now = hlcOfWallMs(cluster.clusterOf(0).local.nowMs());
    for (const agoMs of [0, 1, 1000, 60_000])
      for (const [i, actor] of names.entries()) {
        const counter = now - agoMs * HLC_STEPS_PER_MS;
        const entry = { actor, counterMax: counter, values: [{ counter, value: "v" }] };
        const line = { key: `${i}/${agoMs}`, record: { v: 1, entries: [entry] } };
        importInto(cluster, (i + 1) % names.length, "b", JSON.stringify(line));
      }
    cluster.quiesce();
    expect(namesOf(cluster)).toEqual(names);
    expectWhole(cluster);
  });
});

describe("a disk that was put back to an earlier state gives another name", () => {
  /** Starts are told apart by the second. */
  const stopAll = (cluster: SimCluster): void => {
    for (const i of cluster.present) cluster.world.runUntil(cluster.stop(i));
    cluster.world.run(2000);
  };
  const startAll = (cluster: SimCluster): void => {
    for (const i of cluster.present) cluster.restart(i);
    cluster.quiesce();
  };

  test("also when all who saw its last life were restarted since", () => {
    const cluster = formed("put back while all were down", { flags: { repairIntervalMs: "1h" } });
    stopAll(cluster);
    const image = cluster.machines[2]!.disk.image.copy();
    startAll(cluster);
    const names = namesOf(cluster);
    const written = fill(cluster, 30);
    stopAll(cluster);
    cluster.machines[2]!.replaceDisk(image);
    startAll(cluster);
    const [first, second, third] = namesOf(cluster);
    expect([first, second]).toEqual(names.slice(0, 2));
    expect(third).not.toBe(names[2]!);
    expectAll(cluster, written);
    expectWhole(cluster);
  });

  /** As `cp` or the snapshot of a volume does: other files under the same names, whatever is open. */
  const putBack = (cluster: SimCluster, node: number, earlier: DiskImage): void => {
    const { image } = cluster.machines[node]!.disk;
    for (const names of [image.visible, image.durable]) {
      names.clear();
      for (const [path, entry] of earlier.durable) names.set(path, entry);
    }
  };

  test.each(["goes on", "is stopped"])("under a running node, which then %s", (then) => {
    const cluster = formed(`put back while it ${then}`, { flags: { repairIntervalMs: "1h" } });
    cluster.world.run(2000);
    const image = cluster.machines[2]!.disk.image.copy();
    const [name] = namesOf(cluster).slice(2);
    const written = fill(cluster, 30);
    cluster.world.run(2000);
    cluster.mayEnd.add(2);
    putBack(cluster, 2, image);
    if (then === "is stopped") cluster.world.runUntil(cluster.stop(2).catch(() => undefined));
    else cluster.world.run(2000);
    expect(String(cluster.endings.get(2))).toContain("rolled back to an earlier state");
    expect(cluster.isUp(2)).toBe(false);
    cluster.restart(2);
    for (let ms = 0; ms < 5000 && !cluster.isStarted(2); ms++) cluster.world.run(1);
    expect(cluster.isServing(2)).toBe(false);
    cluster.quiesce();
    expect(nameOf(cluster, 2)).not.toBe(name!);
    expectAll(cluster, written);
    expectWhole(cluster);
  });

  test("with the memory of its machine, which shows by a clock that is set right and by nothing else", () => {
    const cluster = formed("machine put back");
    const [first, second, third] = namesOf(cluster);
    cluster.machines[2]!.clock.step(60_000);
    cluster.world.run(1000);
    // As before each write.
    for (const i of cluster.present) cluster.clusterOf(i).local.data.replica.name.settle();
    expect(namesOf(cluster)).toEqual([first!, second!, expect.not.stringMatching(third!)]);
  });
});
