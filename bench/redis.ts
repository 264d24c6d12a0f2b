/**
 * A strong bucket on the Redis port beside its peers: bun bench/redis.ts [--only "top ten"] [--nodes 1,3] [--rounds 5] [--seconds 5] [--connections 48]
 *
 * One node runs beside Kvrocks, and three beside a Valkey primary with two replicas (`redis/stores.ts`). `--only` selects
 * the rows whose names contain the text. Every other round reverses the order. A ratio is the median of the rounds'
 * ratios, with the lowest and the highest.
 */
import { parseArgs } from "node:util";
import { withDirectory } from "../test/harness/node-process.ts";
import { type Call, rateOf } from "./redis/closed-loop.ts";
import {
  KEYS,
  KEY_COUNT,
  ONE_NODE_ROWS,
  type Row,
  fillBoard,
  setIn,
  threeNodeRows,
} from "./redis/rows.ts";
import {
  type HutchNodes,
  type Store,
  connectTo,
  startHutchNodes,
  startKvrocks,
  startValkey,
} from "./redis/stores.ts";
import { type RatePair, type RatioRow, medianRow, printRatios } from "./support/ratios.ts";
import { ROUND_OPTIONS, orderIn } from "./support/timed-rounds.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    nodes: { type: "string", default: "1,3" },
    ...ROUND_OPTIONS,
    connections: { type: "string", default: "48" },
  },
});
const [ROUNDS, SECONDS, CONNECTIONS] = [values.rounds, values.seconds, values.connections].map(
  Number,
) as [number, number, number];
/** For the JIT compiler. */
const WARMUP_SECONDS = 2;
const WRITERS = 4;
const EARLIER_TERM = "GET of keys from an earlier term";
/** The keys of one round of that row, each of which is read once. */
const TERM_KEYS = 30_000;

async function run(
  store: Store,
  call: Call,
  limit: Parameters<typeof rateOf>[2],
  count = CONNECTIONS,
): Promise<number> {
  const connections = await connectTo(store, count);
  const rate = await rateOf(connections, call, limit);
  for (const connection of connections) connection.close();
  return rate;
}

async function rateOfRow(
  store: Store,
  { call, isWrite, beside, weight = 1 }: Row,
  seconds: number,
): Promise<number> {
  const whole: Call =
    isWrite === true ? (count, at) => [...call(count, at), ...store.afterWrite] : call;
  const [rate] = await Promise.all([
    run(store, whole, { seconds }),
    beside && run(store, beside, { seconds }, WRITERS),
  ]);
  return weight * rate;
}

async function compare(own: Store, peer: Store, all: readonly Row[]): Promise<RatioRow[]> {
  const rows = all.filter(({ what }) => what.includes(values.only));
  for (const store of [own, peer]) {
    await run(store, setIn("key"), { countMax: KEY_COUNT });
    await run(store, fillBoard, { countMax: 1 });
    for (const row of rows) await rateOfRow(store, row, store === own ? WARMUP_SECONDS : 0.2);
  }
  const rounds = new Map(rows.map((row) => [row, [] as RatePair[]]));
  for (let round = 0; round < ROUNDS; round++)
    for (const [row, pairs] of rounds) {
      const rates = new Map<Store, number>();
      for (const store of orderIn(round, [own, peer]))
        rates.set(store, await rateOfRow(store, row, SECONDS));
      pairs.push([rates.get(own)!, rates.get(peer)!]);
    }
  return [...rounds].map(([{ what, goal }, pairs]) => medianRow(what, pairs, peer.name, goal));
}

/** A restart ends the terms. Both sets of keys are in SSTables. */
async function compareTerms(own: HutchNodes): Promise<RatioRow> {
  const countMax = (ROUNDS + 1) * TERM_KEYS;
  await run(own, setIn("earlier"), { countMax });
  await own.restart();
  await run(own, setIn("current"), { countMax });
  await own.flush();
  const pairs: RatePair[] = [];
  for (let round = 0; round <= ROUNDS; round++) {
    const rates = new Map<string, number>();
    for (const prefix of orderIn(round, ["earlier", "current"])) {
      const get: Call = (count) => [["GET", `${prefix}:${round * TERM_KEYS + count}`]];
      rates.set(prefix, await run(own, get, { countMax: TERM_KEYS }));
    }
    if (round > 0) pairs.push([rates.get("earlier")!, rates.get("current")!]);
  }
  return medianRow(EARLIER_TERM, pairs, "keys of this term", 0.9);
}

for (const count of values.nodes.split(",").map(Number))
  await withDirectory(async (directory) => {
    const own = await startHutchNodes(count, directory);
    const peer = await (count === 1 ? startKvrocks() : startValkey());
    const all = count === 1 ? ONE_NODE_ROWS : threeNodeRows(await own.keysByPort(KEYS));
    const rows = await compare(own, peer, all);
    await peer.stop();
    if (count === 1 && EARLIER_TERM.includes(values.only)) rows.push(await compareTerms(own));
    await own.stop();
    const nodes = count === 1 ? "one node" : `${count} nodes`;
    printRatios(
      `${nodes} on the Redis port, ${CONNECTIONS} connections, ${ROUNDS} rounds of ${SECONDS} s`,
      rows,
    );
  });
