/**
 * One of three nodes is killed, misses `--seconds` of writes at full speed and comes back, beside the same with etcd:
 *
 *   bun run bench catch-up [--rounds 5] [--seconds 5] [--only hutch] [--checkout DIR]
 *
 * The stores take turns, each time with a new cluster.
 */
import { parseArgs } from "node:util";
import { CATCH_UP_ROWS, type CatchUp, measureCatchUp } from "./support/catch-up.ts";
import { discard, printRounds, storesOf } from "./support/stores.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "5" },
    only: { type: "string" },
    checkout: { type: "string" },
  },
});

const stores = storesOf(values);
const rounds = stores.map((): CatchUp[] => []);
for (let round = 0; round < Number(values.rounds); round++)
  for (const [at, store] of stores.entries()) {
    const cluster = await store.start();
    rounds[at]!.push(await measureCatchUp(cluster, Number(values.seconds)));
    await discard(cluster);
  }
printRounds(stores, CATCH_UP_ROWS, rounds);
