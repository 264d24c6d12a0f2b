/**
 * Many nodes: bun bench/nodes.ts [--sizes 10,30,100] [--only PART,...] [--partitions N] [--kinds]
 *
 *   idle, requests, join, restart   the cost of each in simulated clusters of whole nodes (`nodes/costs.ts`)
 *
 * `--kinds` also prints the requests between nodes by kind.
 */
import { parseArgs } from "node:util";
import { COST_PARTS, printCosts } from "./nodes/costs.ts";

const PARTS: readonly string[] = [...COST_PARTS];

const { values: options } = parseArgs({
  options: {
    sizes: { type: "string", default: "10,30,100" },
    only: { type: "string", default: PARTS.join() },
    partitions: { type: "string" },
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

const sizes = options.sizes.split(",").map((text) => countOf("sizes", text, 3));
const partitions =
  options.partitions === undefined ? undefined : countOf("partitions", options.partitions, 16);
const parts = new Set(options.only.split(","));
for (const part of parts)
  if (!PARTS.includes(part)) refuse(`No part "${part}": there are ${PARTS.join(", ")}`);

if (COST_PARTS.some((part) => parts.has(part)))
  printCosts({ sizes, parts, partitions, showsKinds: options.kinds });
