/**
 * How soon whoever watches is told, and what it costs those who write, beside etcd's watch: bun run bench watch [--seconds 5 --rounds 5 --watchers 100]
 *
 * Three nodes each, both clusters up all the time, one of them under load; watchers and writes go to all nodes in turn. From write to event counts from the moment
 * that a PUT is sent until a watcher has read of it, at a steady rate. Then as many PUTs as 64 connections get through, without watchers, with watchers of other
 * keys, and with watchers of these keys; the three take turns, and a ratio is that of one round. The table has the median of all rounds, and their range.
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { uniform } from "../src/load/key-choice.ts";
import type { Target } from "../src/load/lane.ts";
import { type Cluster, HAS_ETCD, startEtcdCluster, startHutchCluster } from "./support/clusters.ts";
import { inMs, perSecond, printTable } from "./support/figures.ts";
import { only, runLoad } from "./support/run-load.ts";

const { values: options } = parseArgs({
  options: {
    seconds: { type: "string", default: "5" },
    rounds: { type: "string", default: "5" },
    watchers: { type: "string", default: "100" },
    rate: { type: "string", default: "50" },
  },
});
const SECONDS = Number(options.seconds);
const ROUNDS = Number(options.rounds);
const WATCHERS = Number(options.watchers);
/** PUTs a second while the way to the event is measured. */
const RATE = Number(options.rate);
const NODES = 3;
const CONNECTIONS = 64;
const KEYS = 10_000;
const VALUE_BYTES = 100;
/** Code is compiled while it runs. */
const COMPILE_SECONDS = 5;
/** For what is on its way when a load ends. */
const SETTLE_MS = 300;
const EVENT_GOAL_MS = 20;
const PUT_GOAL = 0.9;

/** How a system is asked; `prefix` begins the keys that are watched. */
interface Words {
  put(url: string, key: string): Promise<Response>;
  watch(url: string, prefix: string, signal: AbortSignal): Promise<Response>;
  /** As an event has it. */
  nameOf(key: string): string;
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const VALUE = "x".repeat(VALUE_BYTES);

const WORDS: Readonly<Record<Cluster["name"], Words>> = {
  hutch: {
    put: (url, key) => fetch(`${url}/v1/kv/bench/${key}`, { method: "PUT", body: VALUE }),
    watch: (url, prefix, signal) =>
      fetch(`${url}/v1/watch/bench?prefix=${prefix}`, {
        headers: { Accept: "application/x-ndjson" },
        signal,
      }),
    nameOf: (key) => key,
  },
  etcd: {
    put: (url, key) =>
      fetch(`${url}/v3/kv/put`, {
        method: "POST",
        body: JSON.stringify({ key: base64(key), value: base64(VALUE) }),
      }),
    watch(url, prefix, signal) {
      const end = prefix === "" ? "\0" : `${prefix}~`;
      const create_request = { key: base64(prefix || "\0"), range_end: base64(end) };
      const body = JSON.stringify({ create_request });
      return fetch(`${url}/v3/watch`, { method: "POST", body, signal });
    },
    nameOf: base64,
  },
};

/** Clients of one cluster that are told of changes until they are let go. */
class Watchers {
  readonly #end = new AbortController();
  readonly #reading: Promise<void>[] = [];

  static async open(
    cluster: Cluster,
    count: number,
    prefix: string,
    told: (text: string) => void,
  ): Promise<Watchers> {
    const watchers = new Watchers();
    for (let i = 0; i < count; i++) {
      const url = urlOf(cluster.targets[i % NODES]!);
      const answer = await WORDS[cluster.name].watch(url, prefix, watchers.#end.signal);
      if (!answer.ok) throw new Error(`A watch was answered with ${answer.status}`);
      watchers.#reading.push(watchers.#read(answer.body!, told));
    }
    await Bun.sleep(SETTLE_MS);
    return watchers;
  }

  async #read(body: ReadableStream<Uint8Array>, told: (text: string) => void): Promise<void> {
    const decoder = new TextDecoder();
    try {
      for await (const chunk of body) told(decoder.decode(chunk, { stream: true }));
    } catch (thrown) {
      if (!this.#end.signal.aborted) throw thrown;
    }
  }

  async close(): Promise<void> {
    this.#end.abort();
    await Promise.all(this.#reading);
    await Bun.sleep(SETTLE_MS);
  }
}

const urlOf = ({ hostname, port }: Target): string => `http://${hostname}:${port}`;

interface Delays {
  readonly p50: number;
  readonly p99: number;
  /** Events that no watcher has missed, of all. */
  readonly share: number;
}

let written = 0;

async function delaysWith(cluster: Cluster, count: number): Promise<Delays> {
  const { put, nameOf } = WORDS[cluster.name];
  const sentMs = new Map<string, number>();
  const delays: number[] = [];
  const watchers = await Watchers.open(cluster, count, "t", (text) => {
    const nowMs = performance.now();
    for (const [, name] of text.matchAll(/"key":"([^"]+)"/g)) {
      const sent = sentMs.get(name!);
      if (sent !== undefined) delays.push(nowMs - sent);
    }
  });
  const answers: Promise<Response>[] = [];
  const startMs = performance.now();
  for (let i = 0; i < RATE * SECONDS; i++) {
    await Bun.sleep(Math.max(0, startMs + (1000 * i) / RATE - performance.now()));
    const key = `t${String(written++).padStart(8, "0")}`;
    sentMs.set(nameOf(key), performance.now());
    answers.push(put(urlOf(cluster.targets[i % NODES]!), key));
  }
  for (const { ok, status } of await Promise.all(answers))
    if (!ok) throw new Error(`A PUT was answered with ${status}`);
  await Bun.sleep(SETTLE_MS);
  await watchers.close();
  delays.sort((a, b) => a - b);
  const at = (q: number): number => delays[Math.floor(q * (delays.length - 1))] ?? Infinity;
  return { p50: at(0.5), p99: at(0.99), share: delays.length / (count * sentMs.size) };
}

const prng = new Prng("bench/watch");

async function putRate(cluster: Cluster, seconds = SECONDS): Promise<number> {
  const tally = await runLoad(
    {
      targets: cluster.targets,
      protocol: cluster.protocol(VALUE_BYTES),
      workload: only("write", uniform(prng, KEYS)),
      connections: CONNECTIONS,
    },
    { seconds, warmupSeconds: 0.2 },
  );
  if (tally.failed > 0) throw new Error(`PUTs failed:${tally.problemText()}`);
  return tally.rate;
}

async function putRateWith(cluster: Cluster, prefix: string): Promise<number> {
  const watchers = await Watchers.open(cluster, WATCHERS, prefix, () => undefined);
  const rate = await putRate(cluster);
  await watchers.close();
  return rate;
}

interface Round {
  readonly one: Delays;
  readonly many: Delays;
  readonly alone: number;
  readonly others: number;
  readonly these: number;
}

async function roundOf(cluster: Cluster): Promise<Round> {
  const one = await delaysWith(cluster, 1);
  const many = await delaysWith(cluster, WATCHERS);
  const alone = await putRate(cluster);
  const others = await putRateWith(cluster, "other");
  const these = await putRateWith(cluster, "");
  return { one, many, alone, others, these };
}

function spread(figures: readonly number[], text: (figure: number) => string): string {
  const sorted = [...figures].sort((a, b) => a - b);
  const middle = sorted[(sorted.length - 1) >> 1]!;
  return `${text(middle)} (${text(sorted[0]!)} to ${text(sorted.at(-1)!)})`;
}

const ROWS: readonly (readonly [string, (round: Round) => number, (figure: number) => string])[] = [
  ["write to event, 1 watcher: p50 ms", ({ one }) => one.p50, inMs],
  ["write to event, 1 watcher: p99 ms", ({ one }) => one.p99, inMs],
  [`write to event, ${WATCHERS} watchers: p50 ms`, ({ many }) => many.p50, inMs],
  [`write to event, ${WATCHERS} watchers: p99 ms`, ({ many }) => many.p99, inMs],
  ["PUT/s without watchers", ({ alone }) => alone, perSecond],
  [
    `of them with ${WATCHERS} watchers of other keys`,
    ({ alone, others }) => others / alone,
    (ratio) => `${ratio.toFixed(2)}x`,
  ],
  [
    `of them with ${WATCHERS} watchers of these keys`,
    ({ alone, these }) => these / alone,
    (ratio) => `${ratio.toFixed(2)}x`,
  ],
];

const clusters: Cluster[] = [];
try {
  clusters.push(await startHutchCluster(NODES));
  if (HAS_ETCD) clusters.push(await startEtcdCluster(NODES));
  else console.log("etcd is not installed: hutch alone");
  for (const cluster of clusters) await putRate(cluster, COMPILE_SECONDS);
  const rounds = clusters.map((): Round[] => []);
  for (let round = 0; round < ROUNDS; round++)
    for (let turn = 0; turn < clusters.length; turn++) {
      const index = (turn + round) % clusters.length;
      const figures = await roundOf(clusters[index]!);
      rounds[index]!.push(figures);
      if (Math.min(figures.one.share, figures.many.share) < 1) {
        console.log(`${clusters[index]!.name}: a watcher was not told of everything`);
        process.exitCode = 1;
      }
    }
  const table = ROWS.map(([what, figureOf, text]) => ({
    what,
    ...Object.fromEntries(
      clusters.map(({ name }, index) => [name, spread(rounds[index]!.map(figureOf), text)]),
    ),
  }));
  printTable(`goals: p99 below ${EVENT_GOAL_MS} ms, PUTs at ${PUT_GOAL}x`, table);
} finally {
  for (const cluster of clusters) await cluster.stop();
}
process.exit();
