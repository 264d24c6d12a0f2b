/** Every cause of loss against every feature that keeps state on a node (`recovery/matrix.scenes.ts`). */
import { expect, test } from "bun:test";
import { OwnTable } from "../../../src/cluster/local/keyspace/own-table.ts";
import { LOSSES } from "../../../src/cluster/local/node/replica-state.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";
import { CAUSES } from "./causes.ts";
import { FEATURES, nameOf, rowsOf, runRow } from "./matrix.scenes.ts";
import { OWN_CLUSTERS } from "./own-clusters.scenes.ts";

const SEED = freshSeed();
const ROWS = rowsOf(SEED);
/** The normal run has each cause once, and these behind a network partition. The rolled-back write has a test below. */
const PARTITIONED = ["restored", "clock-step"];
const ONE_PER_CAUSE = ROWS.filter(
  ({ cause, isWitnessAway }) =>
    cause !== "rolled-back-write" && isWitnessAway === PARTITIONED.includes(cause),
);

test("every cause of loss has its row", () => {
  expect(Object.keys(CAUSES).sort()).toEqual(Object.keys(LOSSES).sort());
});

test("every system table belongs to one feature", () => {
  const claimed = Object.values(FEATURES).flatMap(({ tables }) => tables);
  expect(claimed.sort()).toEqual(OwnTable.all.map(({ name }) => name));
});

for (const row of sliced(ROWS, ONE_PER_CAUSE))
  test(`${nameOf(row)}: all features recover (seed ${SEED})`, () => {
    expect(runRow(row)).toEqual([]);
  });

for (const scenario of OWN_CLUSTERS)
  test(`in a cluster of its own: ${scenario.name} (seed ${SEED})`, () => {
    expect(() => scenario(SEED)).not.toThrow();
  });

test("a write is rolled back although the victim is the first replica of few keys (seed 47459136)", () => {
  expect(runRow({ cause: "rolled-back-write", seed: 47459136, isWitnessAway: false })).toEqual([]);
});

test("a snapshot has a stalled deletion as running (seed 478674184)", () => {
  for (const scenario of OWN_CLUSTERS.slice(0, 2)) expect(() => scenario(478674184)).not.toThrow();
});
