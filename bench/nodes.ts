/**
 * Many nodes: bun bench/nodes.ts [--sizes 10,30,100] [--only PART,...] [--partitions N] [--kinds]
 *                                [--nodes 100] [--down 2] [--seed 1] [--rounds 5] [--seconds 5]
 *
 *   idle, requests, join, restart   the cost of each in simulated clusters of whole nodes (`nodes/costs.ts`)
 *   idle-cpu                        the CPU time of an idle simulated node, in rounds of `--seconds` of real time
 *   scenario                        `--nodes` form, grow while `--down` are down, and restart
 *   view-up, view-down              one real node among 1,000 members, idle for `--rounds` of `--seconds`;
 *                                   `--profile DIRECTORY` writes its CPU profile (`nodes/real-view.ts`)
 *   view-cpu                        the CPU time of one idle real node among 10, 100 and 1,000 members
 *   real                            the drill: clusters of real nodes start, idle, and suffer faults under load
 *                                   (`nodes/drill/drill.ts` has its method and its options)
 *
 * `--kinds` also prints the requests between nodes by kind.
 *
 * The simulated clusters have one seed, and at least ten partitions for each node. Their figures are for each node, and
 * those of joins and restarts leave out gossip. Their idle CPU time grows with the size mostly because the nodes share
 * one process. `scenario` runs under load, with the checkers of `hutch sim`.
 */
import { parseArgs } from "node:util";
import { COST_PARTS, printCosts } from "./nodes/costs.ts";
import { DRILL_OPTIONS, drillOptionsOf, runDrills } from "./nodes/drill/drill.ts";
import { printIdleCpu } from "./nodes/idle-cpu.ts";
import { printRealIdleCpu } from "./nodes/real-idle-cpu.ts";
import { printLargeView } from "./nodes/real-view.ts";
import { printScenario } from "../test/harness/scale/scenario.ts";

const PARTS: readonly string[] = [
  ...COST_PARTS,
  "idle-cpu",
  "scenario",
  "view-up",
  "view-down",
  "view-cpu",
  "real",
];

const { values: options } = parseArgs({
  options: {
    ...DRILL_OPTIONS,
    sizes: { type: "string" },
    only: { type: "string", default: PARTS.join() },
    partitions: { type: "string" },
    nodes: { type: "string", default: "100" },
    down: { type: "string", default: "2" },
    seed: { type: "string", default: "1" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "5" },
    profile: { type: "string" },
    kinds: { type: "boolean", default: false },
  },
});

function refuse(reason: string): never {
  console.log(reason);
  process.exit(64);
}

function countOf(option: string, text: string, least: number): number {
  if (/^\d+$/.test(text) && Number(text) >= least) return Number(text);
  return refuse(`--${option} takes whole numbers from ${least}, not "${text}"`);
}

const sizesOr = (usual: string, least: number): number[] =>
  (options.sizes ?? usual).split(",").map((text) => countOf("sizes", text, least));
const sizes = sizesOr("10,30,100", 3);
const partitions =
  options.partitions === undefined ? undefined : countOf("partitions", options.partitions, 16);
const scenario = {
  nodes: countOf("nodes", options.nodes, 3),
  down: countOf("down", options.down, 0),
  seed: countOf("seed", options.seed, 0),
};
if (2 * scenario.down >= scenario.nodes) refuse("--down takes fewer than half of --nodes");
const rounds = countOf("rounds", options.rounds, 1);
const seconds = countOf("seconds", options.seconds, 1);
const parts = new Set(options.only.split(","));
for (const part of parts)
  if (!PARTS.includes(part)) refuse(`No part "${part}": there are ${PARTS.join(", ")}`);
const drill = parts.has("real")
  ? { ...drillOptionsOf(options), sizes: sizesOr("6,24", 6), partitions, rounds, seconds }
  : undefined;

if (COST_PARTS.some((part) => parts.has(part)))
  printCosts({ sizes, parts, partitions, showsKinds: options.kinds });
if (parts.has("idle-cpu")) printIdleCpu({ sizes, partitions, rounds, seconds });
if (parts.has("scenario")) printScenario(scenario);
for (const others of ["up", "down"] as const)
  if (parts.has(`view-${others}`))
    await printLargeView({ others, rounds, seconds, profile: options.profile });
if (parts.has("view-cpu")) await printRealIdleCpu(rounds, seconds);
if (drill !== undefined && !(await runDrills(drill))) process.exitCode = 1;
