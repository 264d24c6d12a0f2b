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
/** The normal run has each cause once, and these behind a network partition. */
const PARTITIONED = ["restored", "clock-step"];
const ONE_PER_CAUSE = ROWS.filter((row) => row.isWitnessAway === PARTITIONED.includes(row.cause));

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
