/** One node or zone has a gray failure, or one pair is broken. `checkers/usual-service.ts` judges the clients' calls. */
import { Prng } from "../../../src/base/prng.ts";
import type { Violation } from "../../../src/checkers/history.ts";
import { checkNoFailures, checkUsualSpeed } from "../../../src/checkers/usual-service.ts";
import { SYNC_DELAY_MS } from "../../../src/simulator/disks.ts";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import {
  CALLS,
  GRAY_FAILURES,
  NETWORK_FAULTS,
  SickCluster,
  disturb,
} from "../../support/sick-cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

export const NOTICE_MS = 10_000;
const HEALTHY_MS = 4000;
/** It outlasts the first lease. */
const JUDGED_MS = 12_000;
/** A delay is remembered for ten seconds, and the last lease lasts fifteen more. */
const RETURN_MS = 28_000;

export function summaryOf(what: string, violations: readonly Violation[]): string {
  const examples = violations.slice(0, 3).map(({ message }) => message.slice(0, 300));
  return examples.length === 0 ? "" : `${what}: ${violations.length} wrong: ${examples.join("; ")}`;
}

/** The sick nodes have clients too, whose calls may fail but must not disturb the others. */
export function runBesideSick(seed: number, failure: string, nodes = 3): string {
  const cluster = new SickCluster(seed, { nodes, racks: 3 });
  const { sim, prng } = cluster;
  const zone = prng.below(3);
  const sick = sim.present.filter((index) => index % 3 === zone);
  const healthy = sim.present.filter((index) => !sick.includes(index));
  if (prng.chance(0.5)) cluster.targets = healthy;
  const usual = cluster.run(HEALTHY_MS);
  const heal = cluster.sicken(sick, failure);
  cluster.run(NOTICE_MS);
  const beside = cluster.run(JUDGED_MS);
  heal();
  cluster.callsPerSecond = 20;
  cluster.run(RETURN_MS);
  const violations = [...cluster.end(), ...cluster.checkTotals(healthy[0])];
  const judged = beside.filter(({ node }) => healthy.includes(sim.names.indexOf(node)));
  violations.push(...checkNoFailures(judged), ...checkUsualSpeed(usual, judged));
  if (sim.present.some((index) => cluster.causeOf(index) !== undefined))
    return `${failure}: a node still stands aside`;
  return summaryOf(`${failure} among ${nodes}`, violations);
}

export const PAIR_FAULTS = ["all packets", "links", "one direction"] as const;

export function runBrokenPair(seed: number, fault: string, nodes = 3): string {
  const cluster = new SickCluster(seed, { nodes });
  const { sim, prng } = cluster;
  const { network } = sim.world;
  const first = prng.below(nodes);
  const [a, b] = [sim.names[first], sim.names[(first + 1) % nodes]];
  cluster.kinds = Object.keys(CALLS);
  cluster.run(2000);
  const heals =
    fault === "links"
      ? [network.filter(a, b, "calls"), network.filter(b, a, "calls")]
      : [fault === "all packets" ? network.partition([a], [b]) : network.block(a, b)];
  cluster.run(NOTICE_MS);
  const broken = cluster.run(JUDGED_MS);
  for (const heal of heals) heal();
  const healed = cluster.run(4000);
  const violations = [...cluster.end(), ...checkNoFailures([...broken, ...healed])];
  if (cluster.verdicts.size > 0) return `${fault}: ${[...cluster.verdicts]} for one broken pair`;
  return summaryOf(`${fault} among ${nodes}`, [...violations, ...cluster.checkTotals(0)]);
}

const STALL_FAULTS = ["25 % loss", "wrong MTU", "pair"];

/** Beside a lasting fault, the disks of two nodes stall in turn, so that both stand aside for a while. */
export function runStalls(seed: number, fault = STALL_FAULTS[seed % STALL_FAULTS.length]): string {
  const cluster = new SickCluster(seed);
  const { sim, prng } = cluster;
  const end = prng.below(3);
  if (fault === "pair") sim.world.network.partition([sim.names[end]], [sim.names[(end + 1) % 3]]);
  else cluster.sicken([2], fault);
  cluster.run(NOTICE_MS);
  const fromMs = sim.nowMs;
  for (const index of [1, 0]) {
    const { faults } = sim.machines[index].disk;
    faults.syncDelayMs = { min: 25, max: 30 };
    cluster.run(3000);
    faults.syncDelayMs = SYNC_DELAY_MS;
    cluster.run(index === 0 ? RETURN_MS : NOTICE_MS);
  }
  const violations = [...cluster.end(), ...cluster.checkTotals(0)];
  const judged = cluster.calls.filter(
    ({ node, startMs }) => startMs >= fromMs && (fault === "pair" || node !== "n3"),
  );
  if (!cluster.verdicts.has("n2 slow")) return `${fault}: the stall was not noticed`;
  return summaryOf(`stalls beside ${fault}`, [...violations, ...checkNoFailures(judged)]);
}

/** Faults come and go, a second node dies, and one node may be of 0.6.0. Calls may fail, but counts stay right. */
export function runChangingFaults(seed: number): string {
  const cluster = new SickCluster(seed);
  const { sim, prng } = cluster;
  cluster.keyCount = 4;
  cluster.callsPerSecond = 50;
  changeFaults(sim, prng, (ms) => cluster.run(ms));
  const violations = cluster.end();
  sim.quiesce();
  return summaryOf("changing faults", [...violations, ...cluster.checkTotals(0)]);
}

/** The same faults, under the workloads and all checkers of `hutch sim`. */
export function runPlanBesideFaults(seed: number): string {
  const plan = drawPlan(seed, {
    nodes: 3,
    clients: 3,
    faults: [],
    changes: [],
    durationMs: 20_000,
    knobs: { partitions: "16" },
  });
  const script = (sim, troubles) => {
    troubles.cut(Infinity);
    changeFaults(sim, new Prng(`faults/${seed}`), (ms) => sim.world.run(ms), troubles);
  };
  return summaryOf("a plan beside changing faults", runPlan(plan, { script }).violations);
}

function changeFaults(sim, prng: Prng, run: (ms: number) => unknown, troubles?): void {
  for (let round = 0; round < 3; round++) {
    const sick = prng.below(3);
    const other = (sick + 1) % 3;
    if (prng.chance(0.3)) sim.world.network.partition([sim.names[sick]], [sim.names[other]]);
    else disturb(sim, [sick], prng.pick(Object.values(NETWORK_FAULTS)));
    run(prng.between(2000, 9000));
    if (prng.chance(0.4)) {
      troubles?.disturbed(other, 3000);
      sim.powerLoss(other);
      run(3000);
      sim.restart(other);
    }
    sim.heal();
    run(prng.between(100, 3000));
  }
}

export function runSickNode(seed: number): string {
  const prng = new Prng(`sick node/${seed}`);
  return (
    runBesideSick(seed, prng.pick(GRAY_FAILURES), prng.pick([3, 3, 6])) ||
    runBrokenPair(seed, prng.pick(PAIR_FAULTS), prng.pick([3, 5])) ||
    runChangingFaults(seed) ||
    runPlanBesideFaults(seed)
  );
}

export const NAMED_SCENES: Scenes = {
  "sick node": (seed) => runSickNode(seed),
  stalls: (seed) => runStalls(seed),
};
