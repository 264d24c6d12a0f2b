/** The manual has a row for every cause of loss and every system table, and agrees with their declarations. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { OwnTable } from "../../../../src/cluster/local/keyspace/own-table.ts";
import { LOSSES, type LossCause } from "../../../../src/cluster/local/node/replica-state.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { makeLocalNode } from "../../../harness/parts/local-node.ts";
import { ROOT } from "../../../harness/pages.ts";

const rowsOf = (page: string): string[][] =>
  readFileSync(join(ROOT, page), "utf8")
    .split("\n")
    .filter((line) => line.startsWith("| `"))
    .map((line) =>
      line
        .split("|")
        .slice(1, -1)
        .map((cell) => cell.trim().replaceAll("`", "")),
    );
const CAUSES = Object.keys(LOSSES) as LossCause[];
const RESPONDS = {
  yes: "yes",
  "after-healing": "except for the lost ranges, until they are healed",
  "after-comparison": "after a comparison",
  "after-rebuild": "after a rebuild",
};

test("the page says of each cause what the table says", () => {
  const told = rowsOf("docs/internals/decisions/failures.md")
    .filter((row) => row.length === 6)
    .map(([cause, , responds, vouches, actor, tables]) => [
      cause,
      responds,
      vouches === "yes",
      actor === "yes",
      tables === "went back",
    ]);
  const rows = Object.entries(LOSSES).map(([cause, { responds, vouches, actor, wentBack }]) => [
    cause,
    RESPONDS[responds],
    vouches,
    actor !== "kept",
    wentBack,
  ]);
  expect(told).toEqual(rows);
});

test("the page says of each system table what it declares", () => {
  const firstWord = (cell = ""): string => cell.split(/\W/)[0]!;
  const told = rowsOf("src/storage/FORMATS.md")
    .filter((row) => row.length === 4)
    .map(([name, , damage, restore]) => [
      name,
      { afterDamage: firstWord(damage), afterRestore: firstWord(restore) },
    ]);
  expect(told).toEqual(OwnTable.all.map(({ name, recovery }) => [name, recovery]));
});

test("a node that lacks the amendment of a table does not start", () => {
  expect(() => makeLocalNode({}).data.state.expectAllAmendments()).toThrow("has its amendments");
});

test.each(CAUSES)("%s: the node does what the table says, and serves again", (cause) => {
  const cluster = new SimCluster(`loss/${cause}`, { nodes: 3 }).form();
  const { view } = cluster.clusterOf(0).local;
  const { state, replica, hints } = cluster.clusterOf(0).local.data;
  const { actor, responds, vouches, wentBack } = LOSSES[cause];
  const before = replica.name.actor;
  let hasStoppedVouching = false;
  state.stopsVouching.on(() => (hasStoppedVouching = true));
  state.lost(cause);
  const phases = { "after-comparison": "behind", "after-rebuild": "rebuilding" };
  expect(state.phase).toBe(phases[responds] ?? "serving");
  expect(cluster.isServing(0)).toBe(state.phase === "serving");
  expect(replica.name.isRetired(before)).toBe(actor !== "kept");
  expect(hasStoppedVouching).toBe(!vouches);
  expect(hints.needsRepair.has(view.others[0]!)).toBe(wentBack);
  cluster.quiesce();
  expect([state.phase, state.owesComparison]).toEqual(["serving", false]);
});

test("a replication factor costs a node its word only where it makes the node a new replica", () => {
  const cluster = new SimCluster("loss/copies", { nodes: 4 }).form();
  const { tombstones, view, local } = cluster.clusterOf(0);
  const partitions = Array.from({ length: local.identity.q }, (_, partition) => partition);
  const resetBy = (n: number): number[] => {
    const before = partitions.map((partition) => tombstones.facts.ownedSinceOf(partition));
    cluster.world.run(1000);
    const init = { method: "PUT", body: JSON.stringify({ n }) };
    expect(cluster.request(1, "/v1/buckets/b", init).status).toBeLessThan(300);
    cluster.quiesce();
    return partitions.filter((at) => tombstones.facts.ownedSinceOf(at) !== before[at]);
  };
  expect(resetBy(2)).toEqual([]);
  const third = partitions.filter((partition) => view.preferredAt(partition, 2) === view.self);
  expect(third).not.toBeEmpty();
  expect(resetBy(3)).toEqual(third);
});
