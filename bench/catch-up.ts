/**
 * One of three nodes is killed, misses four seconds of writes at full speed and comes back, beside the same with etcd:
 *
 *   bun run bench catch-up [--rounds 5] [--only hutch] [--checkout DIR]
 */
import { parseArgs } from "node:util";
import { CATCH_UP_ROWS, type CatchUp, measureCatchUp } from "./support/catch-up.ts";
import { HAS_ETCD, startEtcdCluster, startHutchCluster } from "./support/clusters.ts";
import { perSecond, rangeText } from "./support/figures.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    only: { type: "string" },
    checkout: { type: "string" },
  },
});

const textOf = (figure: number): string => (figure < 100 ? figure.toFixed(2) : perSecond(figure));

const stores = Object.entries({
  hutch: () => startHutchCluster(3, [], values.checkout),
  ...(HAS_ETCD && { etcd: () => startEtcdCluster(3) }),
}).filter(([name]) => name === (values.only ?? name));
if (!HAS_ETCD) console.log("etcd is not installed: there is nothing to measure beside");
const rounds = stores.map((): CatchUp[] => []);
for (let round = 0; round < Number(values.rounds); round++)
  for (const [at, [, start]] of stores.entries()) {
    const cluster = await start();
    try {
      rounds[at]!.push(await measureCatchUp(cluster));
    } finally {
      await cluster.stop();
    }
  }
console.log(`\n| | ${stores.map(([name]) => name).join(" | ")} | goal |`);
console.log(`|${" --- |".repeat(stores.length + 2)}`);
for (const [field, what, goal = ""] of CATCH_UP_ROWS) {
  const cells = rounds.map((own) =>
    rangeText(
      own.map((round) => round[field]),
      textOf,
    ),
  );
  console.log(`| ${what} | ${cells.join(" | ")} | ${goal} |`);
}
