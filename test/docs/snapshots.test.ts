/** docs/reference/node-snapshots.md: its commands in their order, on one cluster that is lost and restored. */
// Needs real time.
import { expect } from "bun:test";
import { testUnless } from "../harness/skips.ts";
import { CLUSTER, guide, STOP_ALL, withWalk } from "../support/guide.ts";
import { WHY_NO_WALK } from "../support/walk.ts";

testUnless(WHY_NO_WALK)("take node snapshots, restore one node, restore a whole cluster", () =>
  withWalk({ HUTCH_PRESET: "local", HUTCH_PARTITIONS: "16" }, async (walk) => {
    const page = guide("docs/reference/node-snapshots.md", { "rm -r .hutch/n1": STOP_ALL });
    await walk.run([...CLUSTER, ...page, ...STOP_ALL]);
    expect(walk.count).toBeGreaterThan(10);
  }),
);
