/**
 * This checkout beside another one, in one run: bun bench/versions.ts ../other [--seconds 3] [--rounds 5] [--nodes 1,3] [--rate 3000]
 *   [--connections 64] [--patch]
 *
 * `--patch` measures increments with an `Idempotency-Key` instead of GET and PUT.
 *
 * Both run all the time and are loaded in turn; the ratio is the median of the rounds' ratios, with the lowest and the highest. Connections go to all nodes;
 * 100,000 keys of 100 bytes. `cpu` is what an operation costs all nodes together: steadier than a rate on a machine that others use too.
 */
import { parseArgs } from "node:util";
import { printTable } from "./support/figures.ts";
import { compareVersions } from "./support/two-versions.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: "string", default: "3" },
    rounds: { type: "string", default: "5" },
    nodes: { type: "string", default: "1,3" },
    rate: { type: "string", default: "3000" },
    connections: { type: "string", default: "64" },
    patch: { type: "boolean", default: false },
  },
});
const other = positionals[0];
if (other === undefined) {
  console.log("Which version beside this one? bun bench/versions.ts ../OTHER-CHECKOUT");
  process.exit(64);
}

const loads = [
  ["GET", "read", 0],
  ["PUT", "write", 0],
  [`PUT, ${values.rate}/s`, "write", Number(values.rate)],
] as const;

for (const nodeCount of values.nodes.split(",").map(Number)) {
  const rows = await compareVersions({
    other,
    nodeCount,
    loads: values.patch ? [["PATCH", "patch", 0]] : loads,
    connections: Number(values.connections),
    seconds: Number(values.seconds),
    rounds: Number(values.rounds),
  });
  printTable(
    `${nodeCount === 1 ? "One node" : `${nodeCount} nodes`}, this checkout beside ${other}`,
    rows.map((row) => ({ nodes: nodeCount, ...row })),
  );
}
