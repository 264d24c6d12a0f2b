import { describe, expect, test } from "bun:test";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import { runLinked } from "./linked.scenes.ts";

/** The least that the relation of gc-delay allows. */
const FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "7s",
  linkTimeoutMs: "1s",
  linkCheckMs: "1s",
};
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);

function linked(seed: string, flags: Partial<typeof FLAGS> = {}) {
  const both = new LinkedClusters(seed, ["eu", "us"], { ...FLAGS, ...flags });
  const [eu, us] = both.sides as [SimCluster, SimCluster];
  both.link();
  for (const key of KEYS) both.put(eu, key, "old");
  both.world.run(2000);
  return { both, eu, us };
}

function deleteAll(both: LinkedClusters, side: SimCluster): void {
  for (const key of KEYS)
    both.delete(side, key, both.get(side, key).headers.get("X-Causal-Context")!);
}

const imagesOf = (side: SimCluster) =>
  side.present.map((index) => side.machines[index]!.disk.image.copy());

function putBack(side: SimCluster, images: ReturnType<typeof imagesOf>): void {
  for (const index of side.present) side.crash(index);
  for (const [index, image] of images.entries()) {
    image.identity = "copied";
    side.machines[index]!.replaceDisk(image);
  }
  for (const index of side.present) side.restart(index);
  side.quiesce();
}

/** Keys of which some owner still knows something. */
const heldAt = (side: SimCluster): number =>
  KEYS.filter((key) => side.stateOf(0, SHOP, key).some((hash) => hash !== "")).length;

const statuses = (both: LinkedClusters, side: SimCluster): Set<number> =>
  new Set(KEYS.map((key) => both.get(side, key).status));

describe("deletions in a linked bucket", () => {
  test("are forgotten when both clusters have had them for long, and not before", () => {
    const { both, eu, us } = linked("forgotten");
    const heal = both.cut();
    deleteAll(both, eu);
    both.world.run(30_000);
    expect([heldAt(eu), heldAt(us)]).toEqual([KEYS.length, KEYS.length]);
    expect(both.get(us, "k1").text).toBe("old");
    heal();
    both.world.run(40_000);
    expect([heldAt(eu), heldAt(us)]).toEqual([0, 0]);
    expect([...statuses(both, eu), ...statuses(both, us)]).toEqual([404, 404]);
  });

  test("a cluster that is put back as a whole brings nothing back, until somebody says that it may", () => {
    const { both, eu, us } = linked("put back");
    const images = imagesOf(us);
    deleteAll(both, eu);
    both.world.run(40_000);
    expect([heldAt(eu), heldAt(us)]).toEqual([0, 0]);
    putBack(us, images);
    both.world.run(20_000);
    expect(both.states(us)).toEqual(["restored", "restored", "restored"]);
    expect([both.get(us, "k1").text, ...statuses(both, eu)]).toEqual(["old", 404]);
    both.patch(us, { links: [both.linkTo(eu)] });
    both.waitFor(us, ["up"]);
    both.world.run(10_000);
    expect(both.get(eu, "k1").text).toBe("old");
  });

  test("a cluster that is put back gets what came since, when the links are set again on both sides", () => {
    const { both, eu, us } = linked("put back and filled", { linkCheckMs: "100ms" });
    const images = imagesOf(us);
    both.put(eu, "late", "new");
    // All of it has been checked, and is not looked at again.
    both.world.run(20_000);
    putBack(us, images);
    both.world.run(5000);
    expect([both.get(us, "k1").status, both.get(us, "late").status]).toEqual([200, 404]);
    both.patch(us, { links: [both.linkTo(eu)] });
    both.patch(eu, { links: [both.linkTo(us)] });
    both.waitFor(us, ["up"]);
    both.world.run(10_000);
    expect(both.get(us, "late").text).toBe("new");
  });

  test("one node that is put back gets from its own cluster what it lacks, and its links go on", () => {
    const { both, eu, us } = linked("one put back");
    const image = us.machines[1]!.disk.image.copy();
    deleteAll(both, eu);
    both.world.run(40_000);
    us.crash(1);
    image.identity = "copied";
    us.machines[1]!.replaceDisk(image);
    us.restart(1);
    us.quiesce();
    both.waitFor(us, ["up"]);
    both.world.run(10_000);
    expect([...statuses(both, eu), ...statuses(both, us)]).toEqual([404, 404]);
  });
});

test("nothing is lost and nothing comes back, whatever fails", () => {
  expect(runLinked(1)).toBe("");
});
