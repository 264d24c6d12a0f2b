/**
 * How soon whoever watches is told, and what it costs those who write, beside etcd's watch over gRPC: bun run bench watch [--seconds 5 --rounds 5 --watchers 100]
 *
 * Three nodes each, both clusters up all the time, one of them under load; watchers and writes go to all nodes in turn. From write to event counts from the moment
 * that a PUT is sent until a watcher has read of it, at a steady rate. Then as many PUTs as 64 connections get through, without watchers, with watchers of other
 * keys, and with watchers of these keys; the three take turns, and a ratio is that of one round. The table has the median of all rounds, and their range.
 */
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { uniform } from "../src/load/key-choice.ts";
import type { Target } from "../src/load/lane.ts";
import {
  type StoreCluster,
  HAS_ETCD,
  startEtcdCluster,
  startHutchCluster,
} from "./support/clusters.ts";
import { etcdClient } from "./support/etcd-client.ts";
import { asRatio, inMs, perSecond, printTable, rangeText } from "./support/figures.ts";
import {
  type RunningLoad,
  type Throughput,
  only,
  runLoad,
  throughputOf,
} from "./support/run-load.ts";
import { discard } from "./support/stores.ts";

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

const VALUE = Buffer.alloc(VALUE_BYTES, "x");

type OnKey = (key: string) => void;
type Close = () => void;

/** How a system is asked. */
interface Client {
  writer(
    target: Target,
  ): Promise<{ put(key: string, value: Buffer): Promise<void>; close(): void }>;
  /** Each watcher has a connection of its own. Without `onKey`, its events are received but not decoded. */
  watch(target: Target, prefix: string, onKey?: OnKey): Promise<Close>;
}

const CLIENTS: Readonly<Record<StoreCluster["name"], Client>> = {
  hutch: {
    writer: (target) =>
      Promise.resolve({
        async put(key, body) {
          const { ok, status } = await fetch(`${urlOf(target)}/v1/kv/bench/${key}`, {
            method: "PUT",
            body,
          });
          if (!ok) throw new Error(`A PUT was answered with ${status}`);
        },
        close: () => undefined,
      }),
    async watch(target, prefix, onKey) {
      const end = new AbortController();
      const answer = await fetch(`${urlOf(target)}/v1/watch/bench?prefix=${prefix}`, {
        headers: { Accept: "application/x-ndjson" },
        signal: end.signal,
      });
      if (!answer.ok) throw new Error(`A watch was answered with ${answer.status}`);
      readEvents(answer.body!, onKey).catch((thrown: unknown) => {
        if (!end.signal.aborted) throw thrown;
      });
      return () => end.abort();
    },
  },
  etcd: {
    writer: etcdClient,
    async watch(target, prefix, onKey) {
      const client = await etcdClient(target);
      await client.watch(prefix, onKey);
      return () => client.close();
    },
  },
};

async function readEvents(body: ReadableStream<Uint8Array>, onKey?: OnKey): Promise<void> {
  const decoder = new TextDecoder();
  for await (const chunk of body)
    if (onKey !== undefined)
      for (const [, key] of decoder.decode(chunk, { stream: true }).matchAll(/"key":"([^"]+)"/g))
        onKey(key!);
  throw new Error("A watch of hutch has ended before the measurement");
}

/** Spreads watchers over the nodes. The result closes them. */
async function openWatchers(
  cluster: StoreCluster,
  count: number,
  prefix: string,
  onKey?: OnKey,
): Promise<() => Promise<void>> {
  const closers: Close[] = [];
  for (let i = 0; i < count; i++)
    closers.push(await CLIENTS[cluster.name].watch(cluster.targets[i % NODES]!, prefix, onKey));
  await Bun.sleep(SETTLE_MS);
  return () => {
    for (const close of closers) close();
    return Bun.sleep(SETTLE_MS);
  };
}

const urlOf = ({ hostname, port }: Target): string => `http://${hostname}:${port}`;

interface Delays {
  readonly p50: number;
  readonly p99: number;
  /** Events that no watcher has missed, of all. */
  readonly share: number;
}

let written = 0;

async function delaysWith(cluster: StoreCluster, count: number): Promise<Delays> {
  const writers = await Promise.all(
    cluster.targets.map((target) => CLIENTS[cluster.name].writer(target)),
  );
  const sentMs = new Map<string, number>();
  const delays: number[] = [];
  const closeWatchers = await openWatchers(cluster, count, "t", (key) => {
    const sent = sentMs.get(key);
    if (sent !== undefined) delays.push(performance.now() - sent);
  });
  const answers: Promise<void>[] = [];
  const startMs = performance.now();
  for (let i = 0; i < RATE * SECONDS; i++) {
    await Bun.sleep(Math.max(0, startMs + (1000 * i) / RATE - performance.now()));
    const key = `t${String(written++).padStart(8, "0")}`;
    sentMs.set(key, performance.now());
    answers.push(writers[i % NODES]!.put(key, VALUE));
  }
  await Promise.all(answers);
  for (const writer of writers) writer.close();
  await Bun.sleep(SETTLE_MS);
  await closeWatchers();
  delays.sort((a, b) => a - b);
  const at = (q: number): number => delays[Math.floor(q * (delays.length - 1))] ?? Infinity;
  return { p50: at(0.5), p99: at(0.99), share: delays.length / (count * sentMs.size) };
}

const prng = new Prng("bench/watch");

function putsTo(cluster: StoreCluster): RunningLoad {
  return cluster.load({
    targets: cluster.targets,
    valueBytes: VALUE_BYTES,
    workload: only("write", uniform(prng, KEYS)),
    connections: CONNECTIONS,
  });
}

async function putRate(cluster: StoreCluster): Promise<Throughput> {
  const throughput = await throughputOf(cluster, putsTo(cluster), SECONDS);
  if (throughput.tally.failed > 0) throw new Error(`PUTs failed:${throughput.tally.problemText()}`);
  return throughput;
}

async function putRateWith(cluster: StoreCluster, prefix: string): Promise<Throughput> {
  const closeWatchers = await openWatchers(cluster, WATCHERS, prefix);
  const rate = await putRate(cluster);
  await closeWatchers();
  return rate;
}

interface Round {
  readonly one: Delays;
  readonly many: Delays;
  readonly alone: Throughput;
  readonly others: Throughput;
  readonly these: Throughput;
}

async function roundOf(cluster: StoreCluster): Promise<Round> {
  const one = await delaysWith(cluster, 1);
  const many = await delaysWith(cluster, WATCHERS);
  const alone = await putRate(cluster);
  const others = await putRateWith(cluster, "other");
  const these = await putRateWith(cluster, "");
  return { one, many, alone, others, these };
}

const inUs = (us: number): string => us.toFixed(0);

const ROWS: readonly (readonly [string, (round: Round) => number, (figure: number) => string])[] = [
  ["write to event, 1 watcher: p50 ms", ({ one }) => one.p50, inMs],
  ["write to event, 1 watcher: p99 ms", ({ one }) => one.p99, inMs],
  [`write to event, ${WATCHERS} watchers: p50 ms`, ({ many }) => many.p50, inMs],
  [`write to event, ${WATCHERS} watchers: p99 ms`, ({ many }) => many.p99, inMs],
  ["PUT/s without watchers", ({ alone }) => alone.tally.rate, perSecond],
  [
    `of them with ${WATCHERS} watchers of other keys`,
    ({ alone, others }) => others.tally.rate / alone.tally.rate,
    asRatio,
  ],
  [
    `of them with ${WATCHERS} watchers of these keys`,
    ({ alone, these }) => these.tally.rate / alone.tally.rate,
    asRatio,
  ],
  ["servers' CPU for a PUT without watchers, µs", ({ alone }) => alone.cpuUs, inUs],
  ["the same with watchers of other keys", ({ others }) => others.cpuUs, inUs],
  ["the same with watchers of these keys", ({ these }) => these.cpuUs, inUs],
];

const clusters: StoreCluster[] = [];
try {
  clusters.push(await startHutchCluster(NODES));
  if (HAS_ETCD) clusters.push(await startEtcdCluster(NODES));
  else console.log("etcd is not installed: hutch alone");
  for (const cluster of clusters) {
    const warmup = await runLoad(putsTo(cluster), { seconds: COMPILE_SECONDS, warmupSeconds: 0 });
    if (warmup.failed > 0) console.log(`${cluster.name}: in the warm-up${warmup.problemText()}`);
  }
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
      clusters.map(({ name }, index) => [name, rangeText(rounds[index]!.map(figureOf), text)]),
    ),
  }));
  printTable(`goals: p99 below ${EVENT_GOAL_MS} ms, PUTs at ${PUT_GOAL}x`, table);
} finally {
  await Promise.all(clusters.map(discard));
}
process.exit();
