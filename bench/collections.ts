/**
 * Redis commands on large collections: bun bench/collections.ts [--base COMMIT] [--only LPUSH] [--rounds 5] [--seconds 5]
 *
 * One node gets calls from one connection, one after the other. The bucket is strong, and takes
 * values of 16 MiB. A figure is the node's CPU time for one call, of all its threads, as the median of the rounds. Each
 * round starts from a freshly filled key, and ends after `--seconds`, or before the collection has grown by a fifth.
 * One round before them warms the compiler up. With `--base` a node of that version runs in turns with this one, and
 * a share is the median of the rounds' shares. `--only` selects the rows whose names contain the text.
 */
import { parseArgs } from "node:util";
import { untilAllUp } from "../test/harness/cluster-eyes.ts";
import { freePort } from "../test/harness/free-port.ts";
import { ClusterProcess } from "../test/harness/node-process.ts";
import { type Call, Connection, rateOf } from "./redis/closed-loop.ts";
import { directoryOf } from "./support/checkouts.ts";
import { killAtExit, temporaryDirectory } from "./support/cleanup.ts";
import { asRatio, inMs, median, printTable, rangeText } from "./support/figures.ts";
import { positive } from "./support/options.ts";
import { cpuSecondsOfProcess } from "./support/process-costs.ts";
import { ROUND_OPTIONS, orderIn } from "./support/timed-rounds.ts";

const { values } = parseArgs({
  options: { base: { type: "string" }, only: { type: "string", default: "" }, ...ROUND_OPTIONS },
});
const [ROUNDS, SECONDS] = [positive("rounds", values.rounds), positive("seconds", values.seconds)];
/** The port limits the words of one command. */
const FILLED_AT_ONCE = 100_000;
const BUCKET = { strong: true, valueBytesMax: 16 * 1024 * 1024 };

interface Row {
  readonly what: string;
  /** The command that adds members, their words, and their number. */
  readonly fill: readonly [name: string, wordsOf: Words, count: number];
  readonly call: Call;
  readonly countMax?: number;
}

type Words = (at: number) => string[];
const address: Words = (at) => [`user${at}@example.com`];
const field: Words = (at) => [...address(at), "1"];
const scored: Words = (at) => [`${at % 977}`, `player:${at}`];
const player: Words = (at) => [`player:${at}`];
const item: Words = (at) => [`${at}`];

/** A command with the words of `count` members. */
function command(name: string, wordsOf: Words, count: number, first = 0): string[] {
  return [name, "key", ...Array.from({ length: count }, (_, at) => wordsOf(first + at)).flat()];
}

function adding(name: string, wordsOf: Words): Row {
  return {
    what: `${name} of 100 to 28,000`,
    fill: [name, wordsOf, 28_000],
    call: (count) => [command(name, wordsOf, 100, 28_000 + 100 * count)],
    countMax: 56,
  };
}

function reading(name: string, wordsOf: Words, count: number, fill: Row["fill"]): Row {
  const call: Call = (at) => [command(name, wordsOf, count, (at * 7919) % 290_000)];
  return { what: `${name} of ${count} among 300,000`, fill, call };
}

const ROWS: readonly Row[] = [
  adding("SADD", address),
  adding("HSET", field),
  adding("ZADD", scored),
  {
    what: "SREM of 100 from 28,000",
    fill: ["SADD", address, 28_000],
    call: (count) => [command("SREM", address, 100, 200 * count)],
    countMax: 56,
  },
  {
    what: "ZADD of 1 among 10,000",
    fill: ["ZADD", scored, 10_000],
    call: (count) => [["ZADD", "key", `${1000 + count}`, ...player((count * 7919) % 10_000)]],
  },
  {
    what: "RPUSH to 100,000",
    fill: ["RPUSH", item, 100_000],
    call: (count) => [command("RPUSH", item, 1, count)],
    countMax: 20_000,
  },
  {
    what: "LPUSH or RPOP, in turns, on 10,000",
    fill: ["RPUSH", item, 10_000],
    call: (count) => [count % 2 === 0 ? command("LPUSH", item, 1, count) : ["RPOP", "key"]],
  },
  {
    what: "DEL and 10,000 LPUSH in one pipeline",
    fill: ["RPUSH", item, 1],
    call: () => [
      ["DEL", "key"],
      ...Array.from({ length: 10_000 }, (_, at) => command("LPUSH", item, 1, at)),
    ],
  },
  reading("ZSCORE", player, 1, ["ZADD", scored, 300_000]),
  reading("HMGET", address, 100, ["HSET", field, 300_000]),
  reading("SISMEMBER", address, 1, ["SADD", address, 300_000]),
];

interface Contestant {
  readonly cluster: ClusterProcess;
  readonly connection: Connection;
}

async function start(checkout?: string): Promise<Contestant> {
  const port = freePort();
  const cluster = await ClusterProcess.start(1, temporaryDirectory("collections"), {
    // Filling the largest keys takes seconds on busy cores.
    args: ["--redis-port", `${port}`, "--request-timeout", "30s", "--replica-timeout", "10s"],
    checkoutOf: () => checkout,
    onSpawn: ({ child }) => killAtExit(child),
  });
  await untilAllUp(cluster);
  const request = { method: "PUT", body: JSON.stringify(BUCKET) };
  const response = await fetch(`${cluster.url(0)}/v1/buckets/app`, request);
  if (!response.ok) throw new Error(`Cannot make the bucket: ${await response.text()}`);
  return { cluster, connection: await Connection.open(port) };
}

async function cpuMsOf({ cluster, connection }: Contestant, row: Row): Promise<number> {
  const send = (words: string[]): Promise<number> =>
    rateOf([connection], () => [words], { countMax: 1 });
  const [name, wordsOf, size] = row.fill;
  await send(["DEL", "key"]);
  for (let at = 0; at < size; at += FILLED_AT_ONCE)
    await send(command(name, wordsOf, Math.min(FILLED_AT_ONCE, size - at), at));
  const { pid } = cluster.node(0).child;
  const before = cpuSecondsOfProcess(pid);
  let count = 0;
  const limit = { seconds: SECONDS, countMax: row.countMax ?? Infinity };
  await rateOf([connection], () => row.call(count++), limit);
  return (1000 * (cpuSecondsOfProcess(pid) - before)) / count;
}

async function compare(contestants: readonly Contestant[], row: Row): Promise<object> {
  const times = new Map(contestants.map((contestant) => [contestant, [] as number[]]));
  for (const contestant of contestants) await cpuMsOf(contestant, row);
  for (let round = 0; round < ROUNDS; round++)
    for (const contestant of orderIn(round, contestants))
      times.get(contestant)!.push(await cpuMsOf(contestant, row));
  const [own = [], base] = times.values();
  const cells = { what: row.what, ms: rangeText(own, inMs) };
  if (base === undefined) return cells;
  const shares = own.map((ms, round) => ms / base[round]!);
  return { ...cells, "base ms": inMs(median(base)), share: rangeText(shares, asRatio) };
}

const contestants = [await start()];
if (values.base !== undefined) contestants.push(await start(await directoryOf(values.base)));
const table: object[] = [];
for (const row of ROWS)
  if (row.what.includes(values.only)) table.push(await compare(contestants, row));
for (const { cluster, connection } of contestants) {
  connection.close();
  await cluster.stop();
}
printTable(`CPU time of one node for a call, ${ROUNDS} rounds of up to ${SECONDS} s`, table);
