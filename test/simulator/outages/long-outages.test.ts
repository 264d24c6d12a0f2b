/** While the members keep their disks, no outage loses an acknowledged write or brings back a deleted value. */
import { expect, test } from "bun:test";
import { runPlan } from "../../../src/simulator/run.ts";
import { sliced } from "../../support/long-run.ts";
import { clientOf, faultOf, planOf, stepOf } from "../../support/models/arbitrary-plan.ts";
import {
  allOffForAWeek,
  deletedBehindHints,
  deletedBucket,
  freedInTime,
  linkIsCut,
  loneWriterReturns,
  manifestInHints,
  manyBytesOnFallbacks,
  newKeysOnFallbacks,
  removedCount,
  returnBesideDeadNode,
  updatesOnFallbacks,
} from "./long-outage.scenes.ts";

const VARIANTS = {
  "in a fixed layout": { seed: 1 },
  "after a layout change, without hints at replicas": {
    seed: 2,
    isReranked: true,
    areHintsRefused: true,
  },
  "beside a linked cluster": { seed: 3, isLinked: true },
  "beside a linked cluster, after a layout change": { seed: 4, isLinked: true, isReranked: true },
};
const [FIXED, RERANKED, LINKED] = Object.keys(VARIANTS);

/** The last column is the variant of the normal run. */
const SCENARIOS = [
  ["new keys and increments that only hints hold are kept", newKeysOnFallbacks, LINKED],
  ["updates and deletes that only hints hold are applied", updatesOnFallbacks, RERANKED],
  ["70 MiB of old hints are delivered, and all nodes serve", manyBytesOnFallbacks, FIXED],
  ["old hints bring no deleted value back", deletedBehindHints, FIXED],
  ["a large value whose manifest only hints hold keeps its chunks", manifestInHints, FIXED],
  ["a node keeps the writes that only it has acknowledged", loneWriterReturns, RERANKED],
  ["a node that returns beside a dead one serves", returnBesideDeadNode, FIXED],
  ["all nodes start after a week, in any order", allOffForAWeek, FIXED],
  ["a removed count does not return with a late increment", removedCount, FIXED],
  ["a deleted bucket stays deleted, and a late write to it is kept", deletedBucket, RERANKED],
  ["linked clusters converge after a long time apart", linkIsCut, LINKED],
];

for (const [title, scenario, normal] of SCENARIOS)
  test.each(sliced(Object.keys(VARIANTS), [normal]))(`${title}, %s`, (name) =>
    expect(() => scenario(VARIANTS[name])).not.toThrow(),
  );

test.each(sliced([1, 2, 3, 4, 5, 6], [2]))(
  "a healthy cluster frees deleted and expired keys in the first sweep after gc-delay: seed %d",
  (seed) => expect(() => freedInTime({ seed })).not.toThrow(),
);

test("a long outage ends on time, whatever the order of simultaneous events", () => {
  for (const chance of ["1", "2", "3"]) {
    const plan = planOf({
      chance,
      nodes: 3,
      durationMs: 5000,
      clients: [clientOf("c1", [stepOf({ level: "ALL", afterMs: 4000 })])],
      faults: [faultOf({ kind: "long outage", when: { atMs: 0 }, forMs: 500 })],
    });
    const { story, figures } = runPlan(plan, { words: 0 });
    expect([story, figures.failed]).toEqual(["", 0]);
  }
});
