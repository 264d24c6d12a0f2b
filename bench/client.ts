/**
 * What `hutch/client` costs over a bare `fetch`, and what going straight to an owner gains: bun bench/client.ts [--nodes 3 --rounds 5 --seconds 5] [--routing]
 *
 * One request at a time, as a page or a worker sees it; the ways take turns key by key, so that what else the machine does hits all alike.
 * A bare `fetch` sends the same headers and reads the body, each time to the node that the client would ask. Goal: at most 1.10x.
 * `--routing` adds the comparison of requests to a replica with requests to each node in turn.
 */
import { parseArgs } from "node:util";
import { HutchClient, bytes } from "../src/client/index.ts";
import { startHutchCluster } from "./support/clusters.ts";
import { asRatio, printTable, quantile, rangeText } from "./support/figures.ts";
import { ROUND_OPTIONS, orderIn, repeatFor } from "./support/timed-rounds.ts";

const { values: options } = parseArgs({
  options: {
    nodes: { type: "string", default: "3" },
    ...ROUND_OPTIONS,
    routing: { type: "boolean", default: false },
  },
});
const NODES = Number(options.nodes);
const ROUNDS = Number(options.rounds);
const SECONDS = Number(options.seconds);
/** For each row of a table. */
const WARMUP_SECONDS = Math.min(2.7, SECONDS);
const KEYS = 1000;
const GOAL = 1.1;
const value = crypto.getRandomValues(new Uint8Array(100));

type Way = (key: string) => Promise<unknown>;

interface Comparison {
  readonly what: string;
  readonly base: Way;
  readonly other: Way;
}

/** The latencies in ms of one round. */
type Latencies = Readonly<Record<"base" | "other", number[]>>;

async function measure(comparison: Comparison, seconds: number): Promise<Latencies> {
  const latencies: Latencies = { base: [], other: [] };
  let count = 0;
  await repeatFor(seconds, async () => {
    const key = `key-${(count * 7919) % KEYS}`;
    for (const way of orderIn(count++, ["base", "other"] as const)) {
      const startMs = performance.now();
      await comparison[way](key);
      latencies[way].push(performance.now() - startMs);
    }
    return 1;
  });
  return latencies;
}

function rowOf(what: string, rounds: readonly Latencies[]): object {
  const cell = (way: keyof Latencies, share: number): string => {
    const figures = rounds.map((round) => quantile(round[way], share));
    return rangeText(figures, (ms) => ms.toFixed(3));
  };
  const ratios = rounds.map(({ base, other }) => quantile(other, 0.5) / quantile(base, 0.5));
  return {
    what,
    "base p50 ms": cell("base", 0.5),
    "p50 ms": cell("other", 0.5),
    "p50 ratio": rangeText(ratios, asRatio),
    "base p99 ms": cell("base", 0.99),
    "p99 ms": cell("other", 0.99),
  };
}

async function compare(title: string, comparisons: readonly Comparison[]): Promise<void> {
  for (const comparison of comparisons) await measure(comparison, WARMUP_SECONDS);
  const results = new Map(comparisons.map((comparison) => [comparison, [] as Latencies[]]));
  for (let round = 0; round < ROUNDS; round++)
    for (const [comparison, rounds] of results) rounds.push(await measure(comparison, SECONDS));
  printTable(
    `${title}, ${ROUNDS} rounds of ${SECONDS} s`,
    [...results].map(([{ what }, rounds]) => rowOf(what, rounds)),
  );
}

const cluster = await startHutchCluster(NODES);
const urls = cluster.targets.map(({ hostname, port }) => `http://${hostname}:${port}`);
const one = new HutchClient({ urls: [urls[0]!] }).bucket("bench", { codec: bytes() });
const inTurn = new HutchClient({ urls, routing: "any" }).bucket("bench", { codec: bytes() });
const toOwner = new HutchClient({ urls, routing: "owner" }).bucket("bench", { codec: bytes() });

async function bareGet(key: string, consistency: string | undefined): Promise<void> {
  const headers: Record<string, string> =
    consistency === undefined ? {} : { "X-Consistency": consistency };
  const answer = await fetch(`${urls[0]}/v1/kv/bench/${key}`, { headers });
  if (answer.status !== 200) throw new Error(`GET was answered with ${answer.status}`);
  await answer.arrayBuffer();
}

async function barePut(key: string): Promise<void> {
  const headers = {
    "Content-Type": "application/octet-stream",
    "Idempotency-Key": crypto.randomUUID(),
  };
  const answer = await fetch(`${urls[0]}/v1/kv/bench/${key}`, {
    method: "PUT",
    body: value,
    headers,
  });
  if (answer.status !== 204) throw new Error(`PUT was answered with ${answer.status}`);
}

const COSTS: readonly Comparison[] = [
  { what: "GET", base: (key) => bareGet(key, undefined), other: (key) => one.get(key) },
  {
    what: "GET at ONE",
    base: (key) => bareGet(key, "ONE"),
    other: (key) => one.get(key, { consistency: "ONE" }),
  },
  { what: "PUT", base: barePut, other: (key) => one.put(key, value, { context: "" }) },
];
const GAINS: readonly Comparison[] = [
  ...["ONE", "QUORUM"].map((consistency): Comparison => ({
    what: `GET at ${consistency}`,
    base: (key) => inTurn.get(key, { consistency }),
    other: (key) => toOwner.get(key, { consistency }),
  })),
  {
    what: "PUT at QUORUM",
    base: (key) => inTurn.put(key, value, { context: "" }),
    other: (key) => toOwner.put(key, value, { context: "" }),
  },
];

try {
  for (let i = 0; i < KEYS; i++) await one.put(`key-${i}`, value);
  await compare(`the client against a bare fetch (base) to the same node, goal ${GOAL}x`, COSTS);
  if (options.routing)
    await compare(`to a replica against each of ${NODES} nodes in turn (base)`, GAINS);
} finally {
  await cluster.stop();
}
process.exit(0);
