/**
 * One publisher that waits for each reply, and one subscriber that reads. A second subscriber does not read. Its run
 * ends when it is cut off, so that every measured message was queued for it; the run without it has as many messages.
 */
import { LatencyHistogram } from "../../src/load/latency-histogram.ts";
import { inMs, perSecond, printTable, rangeText } from "../support/figures.ts";
import { RespClient } from "./resp-client.ts";
import { oneNode, redisServer, rowsOf, type Target } from "./targets.ts";

const MESSAGE_KIB = 2;
const PUBLISH = ["PUBLISH", "news", "m".repeat(MESSAGE_KIB * 1024)];
/** A subscriber that is still there after 128 MiB counts as not cut off. */
const MESSAGES_MAX = (128 * 1024) / MESSAGE_KIB;
const WARMUP_MESSAGES = 5000;

interface Run {
  readonly latencies: LatencyHistogram;
  readonly rate: number;
}

async function subscriber(port: number): Promise<RespClient> {
  const client = new RespClient(port);
  await client.ask(["SUBSCRIBE", "news"]);
  return client;
}

/** Ends early when a message reaches fewer than `receiverCount`. */
async function publish(client: RespClient, countMax: number, receiverCount: number): Promise<Run> {
  const latencies = new LatencyHistogram();
  const firstMs = performance.now();
  for (let isHeard = true; isHeard && latencies.count < countMax;) {
    const startMs = performance.now();
    isHeard = (await client.ask(PUBLISH)) === `:${receiverCount}`;
    latencies.record(performance.now() - startMs);
  }
  return { latencies, rate: (1000 * latencies.count) / (performance.now() - firstMs) };
}

async function measure({ name, port }: Target, rounds: number): Promise<object[]> {
  const [publisher, reader] = [new RespClient(port), await subscriber(port)];
  await publish(publisher, WARMUP_MESSAGES, 1);
  const [withStalled, without]: [Run[], Run[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    const stalled = await subscriber(port);
    stalled.socket.pause();
    const run = await publish(publisher, MESSAGES_MAX, 2);
    await stalled.close();
    withStalled.push(run);
    without.push(await publish(publisher, run.latencies.count, 1));
  }
  const receivers = await publisher.ask(PUBLISH);
  if (receivers !== ":1")
    throw new Error(`Cannot measure: ${receivers} hear, want the reader alone`);
  await Promise.all([publisher.close(), reader.close()]);
  const counts = withStalled.map(({ latencies }) => latencies.count);
  const inMiB = (count: number): string => ((count * MESSAGE_KIB) / 1024).toFixed(1);
  const cutOff = Math.max(...counts) < MESSAGES_MAX ? rangeText(counts, inMiB) : "NEVER";
  return [
    { server: name, stalled: "no", ...figuresOf(without), "cut off after MiB": "" },
    { server: name, stalled: "yes", ...figuresOf(withStalled), "cut off after MiB": cutOff },
  ];
}

function figuresOf(runs: readonly Run[]): object {
  const rates = runs.map(({ rate }) => rate);
  const quantiles = (q: number): number[] => runs.map(({ latencies }) => latencies.quantileMs(q));
  return {
    "a second": rangeText(rates, perSecond),
    "p50 ms": rangeText(quantiles(0.5), inMs),
    "p99 ms": rangeText(quantiles(0.99), inMs),
    "longest ms": rangeText(quantiles(1), inMs),
  };
}

export async function measurePublish(rounds: number): Promise<void> {
  const rows: object[] = [];
  for (const start of [oneNode, redisServer])
    rows.push(...(await rowsOf(await start(), (target) => measure(target, rounds))));
  printTable(`PUBLISH of ${MESSAGE_KIB} KiB, with and without a stalled subscriber`, rows);
}
