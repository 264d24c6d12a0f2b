/**
 * The limits of the port for Redis: bun bench/redis-limits.ts [--rounds 5] [--seconds 5] [--only PART,...] [--keys 600]
 *
 * - scripts, commands: the memory of a node and the wait of other clients during inputs that ask for too much.
 *   `--keys` is the number of stored values of 1 MiB that the commands name.
 * - sorted-set: reads of one member among 100,000, on one node and on three, beside redis-server.
 *   A round repeats its commands for `--seconds`.
 * - publish: a publisher with and without a subscriber that does not read, beside redis-server.
 *
 * A figure is the median of the rounds, with the lowest and the highest. Memory is read from /proc, so this needs Linux.
 */
import { parseArgs } from "node:util";
import { measureHeavyCommands, measureHeavyScripts } from "./redis-limits/heavy-inputs.ts";
import { measurePublish } from "./redis-limits/publish.ts";
import { measureSortedSet } from "./redis-limits/sorted-set.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "5" },
    only: { type: "string" },
    keys: { type: "string", default: "600" },
  },
});

const PARTS: Readonly<Record<string, (rounds: number) => Promise<void>>> = {
  scripts: measureHeavyScripts,
  commands: (rounds) => measureHeavyCommands(rounds, Number(values.keys)),
  "sorted-set": (rounds) => measureSortedSet(rounds, Number(values.seconds)),
  publish: measurePublish,
};

const wanted = values.only?.split(",") ?? Object.keys(PARTS);
const unknown = wanted.find((name) => !Object.hasOwn(PARTS, name));
if (unknown !== undefined) {
  console.log(`No part "${unknown}": there are ${Object.keys(PARTS).join(", ")}`);
  process.exit(64);
}

for (const [name, measure] of Object.entries(PARTS)) {
  if (!wanted.includes(name)) continue;
  const startMs = performance.now();
  await measure(Number(values.rounds));
  console.log(`${name} took ${Math.round((performance.now() - startMs) / 1000)} s`);
}
