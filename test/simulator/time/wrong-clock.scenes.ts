/**
 * A minority of the nodes reboots with clocks that are hours or days off, or has them stepped, while clients write
 * sessions of every kind through all nodes. A node with a right clock takes every write, each acknowledged value is
 * readable, and in the end no hybrid clock is ahead and the sessions expire on time.
 */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import {
  ClockedCluster,
  DAY_MS,
  HOUR_MS,
  type Kind,
  SESSION,
  SMALL_KINDS,
  ensure,
} from "../../support/clocked-cluster.ts";
import { CLUSTER_KEY, WRONG_CLOCK_SCENARIOS } from "./wrong-clock-scenarios.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const ROUNDS = 4;
const WRITES = 24;
/** With a cluster key, the others have to find a node down before they route around it. */
const SETTLE_MS = 10_000;
const OFFSETS_MS = [HOUR_MS, 5 * HOUR_MS, 2 * DAY_MS, 400 * DAY_MS];

/** What is wrong, "" for nothing. */
export function runWrongClocks(seed: number): string {
  return problemOf(() => drawWrongClocks(seed));
}

function problemOf(run: () => void): string {
  try {
    run();
    return "";
  } catch (thrown) {
    return messageOf(thrown);
  }
}

/** Throws what it finds. */
export function drawWrongClocks(seed: number): void {
  const prng = new Prng(`wrong clocks/${seed}`);
  const below = (count: number): number => prng.u32() % count;
  const nodes = below(2) === 0 ? 3 : 5;
  const cluster = new ClockedCluster(`${seed}`, {
    nodes,
    ...(below(3) === 0 && { key: CLUSTER_KEY }),
  });
  const { sim } = cluster;
  const expectRefusal = (via: number, kind: Kind, key: string): void =>
    ensure(
      cluster.attempt(via, kind, key).text.includes("clock-skew"),
      "a wrong node takes a write",
    );
  const move = (index: number, offsetMs: number): void => {
    const how = below(4);
    if (how === 0) return cluster.setClock(index, offsetMs);
    if (how === 1) sim.world.runUntil(sim.stop(index));
    else if (how === 2) sim.crash(index);
    else sim.powerLoss(index);
    cluster.boot([index], offsetMs);
    if (offsetMs !== 0) expectRefusal(index, "plain", "first");
  };
  for (let round = 0; round < ROUNDS; round++) {
    // One wrong node leaves each key a majority of its replicas.
    const wrong = below(nodes);
    move(wrong, OFFSETS_MS[below(OFFSETS_MS.length)]! * (below(2) === 0 ? 1 : -1));
    cluster.run(SETTLE_MS + below(70_000));
    for (let i = 0; i < WRITES; i++) {
      const [via, kind, key] = [below(nodes), SMALL_KINDS[below(4)]!, `k${below(8)}`];
      if (via !== wrong) cluster.write(via, kind, key, SESSION);
      else expectRefusal(via, kind, key);
    }
    cluster.expectValues((wrong + 1) % nodes);
    move(wrong, 0);
    cluster.rest();
    cluster.expectValues(wrong);
    ensure(!cluster.logged(wrong, "hybrid_clock_set_back"), "a wrong clock has given a timestamp");
  }
  for (const index of sim.present)
    ensure(cluster.leadMs(index) < 30_000, `the hybrid clock of n${index + 1} is ahead`);
  for (const index of sim.present) cluster.setClock(index, HOUR_MS * 0.6);
  cluster.run(SETTLE_MS);
  cluster.rest();
  for (const path of cluster.values.keys())
    ensure(cluster.read(0, path).status === 404, `${path} outlives its TTL`);
  ensure(!sim.isFailed, sim.failures.join("\n"));
}

export const NAMED_SCENES: Scenes = {
  "wrong clocks": (seed) => runWrongClocks(seed),
  "clock scenarios": scenariosOf(Object.entries(WRONG_CLOCK_SCENARIOS)),
};
