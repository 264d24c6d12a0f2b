/** docs/operations.md: its commands in their order on one cluster. */
// Needs real time.
import { expect } from "bun:test";
import { testUnless } from "../harness/skips.ts";
import { CLUSTER, guide, script, steps, STOP_ALL, withWalk } from "../support/guide.ts";
import { WHY_NO_WALK } from "../support/walk.ts";

const BEFORE = {
  // The doctor wants a backup.
  "hutch doctor": script("hutch put demo/hello world && hutch snapshot save first"),
  "mkdir larger-disk": script("hutch cluster --kill n2"),
  "hutch leave n2": steps("$ hutch health --ready --url http://127.0.0.1:7002\n..."),
  "--replace n1": script("hutch cluster --kill n1 && rm -r .hutch/n1"),
};

testUnless(WHY_NO_WALK)("docs/operations.md: add, weigh, leave, replace, repair", () =>
  withWalk({ HUTCH_PRESET: "local" }, async (walk) => {
    const survivor = steps("$ hutch get demo/hello\nworld");
    await walk.run([...CLUSTER, ...guide("docs/operations.md", BEFORE), ...survivor, ...STOP_ALL]);
    expect(walk.count).toBeGreaterThan(12);
  }),
);
