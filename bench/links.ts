/**
 * Two linked clusters of three nodes, 80 ms apart, on one machine: bun bench/links.ts [--rounds 5] [--seconds 5]
 *
 * How late a write is at the other side, what waiting for it costs, and how many writes a link takes. Both clusters share the cores here, so the last one is what the
 * other side does with the same writes, too.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { asRatio, inMs, perSecond, printTable, quantile, rangeText } from "./support/figures.ts";
import { ROUND_OPTIONS, orderIn, repeatFor } from "./support/timed-rounds.ts";

const { values } = parseArgs({ options: ROUND_OPTIONS });
const SECONDS = Number(values.seconds);
const ROUNDS = Number(values.rounds);
/** The JIT compiler needs so much load. Linked writes warm up both clusters. */
const WARMUP_SECONDS = Math.min(7, SECONDS * 2);
const LAG_MS_MAX = 60_000;
const LINE_MS = 80;
const BASE_PORT = 7401;
const WRITES_PER_SECOND = 50;
const LOOK_MS = 5;
const CONNECTIONS = 32;

const directory = mkdtempSync(join(tmpdir(), "hutch-bench-links-"));
const main = join(import.meta.dir, "..", "src", "cli", "main.ts");
const clusters = Bun.spawn(
  [
    ...[process.execPath, main, "cluster", "--clusters", "eu,us"],
    ...["--base-port", String(BASE_PORT), "--data-dir", directory],
  ],
  {
    stdout: "pipe",
    stderr: "inherit",
    env: { ...process.env, BUN_BE_BUN: "1", HUTCH_LOG_LEVEL: "warn" },
  },
);
const reader = clusters.stdout.getReader();
for (let said = ""; !said.includes("are running");) {
  const { done, value } = await reader.read();
  if (done) throw new Error(`the clusters did not start: ${said}`);
  said += new TextDecoder().decode(value);
}
void reader.releaseLock();

const eu = `http://127.0.0.1:${BASE_PORT}/v1/kv`;
const us = `http://127.0.0.1:${BASE_PORT + 3}/v1/kv`;

async function put(path: string, level = "QUORUM"): Promise<number> {
  const startMs = performance.now();
  const headers = { "X-Consistency": level };
  const answer = await fetch(`${eu}/${path}`, { method: "PUT", headers, body: "x".repeat(100) });
  if (!answer.ok) throw new Error(`${answer.status} ${await answer.text()}`);
  return performance.now() - startMs;
}

/** From the acknowledgement on. */
async function lagOf(path: string): Promise<number> {
  await put(path);
  const startMs = performance.now();
  while ((await fetch(`${us}/${path}`)).status !== 200) {
    if (performance.now() - startMs > LAG_MS_MAX)
      throw new Error(`"${path}" has not reached the other cluster after ${LAG_MS_MAX} ms`);
    await Bun.sleep(LOOK_MS);
  }
  return performance.now() - startMs;
}

let written = 0;
const newKey = (bucket: string): string => `${bucket}/k${written++}`;

async function lags(): Promise<readonly number[]> {
  const found: Promise<number>[] = [];
  await repeatFor(SECONDS, async () => {
    found.push(lagOf(newKey("demo")));
    await Bun.sleep(1000 / WRITES_PER_SECOND);
    return 1;
  });
  return Promise.all(found);
}

async function putsIn(bucket: "alone" | "demo", seconds: number): Promise<number> {
  const client = (): Promise<number> => repeatFor(seconds, () => put(newKey(bucket)).then(() => 1));
  const rates = await Promise.all(Array.from({ length: CONNECTIONS }, client));
  // The next measurement begins when the link has delivered its backlog.
  if (bucket === "demo") await Promise.all(rates.map(() => lagOf(newKey(bucket))));
  return rates.reduce((sum, rate) => sum + rate, 0);
}

interface Round {
  readonly lag: readonly number[];
  readonly quorum: readonly number[];
  readonly each: readonly number[];
  readonly alone: number;
  readonly demo: number;
}

async function roundOf(round: number): Promise<Round> {
  const lag = await lags();
  const quorum: number[] = [];
  const each: number[] = [];
  await repeatFor(SECONDS, async () => {
    each.push(await put(newKey("demo"), "EACH_QUORUM"));
    quorum.push(await put(newKey("demo")));
    return 1;
  });
  const rates = { alone: 0, demo: 0 };
  for (const bucket of orderIn(round, ["alone", "demo"] as const))
    rates[bucket] = await putsIn(bucket, SECONDS);
  return { lag, quorum, each, ...rates };
}

const rounds: Round[] = [];
try {
  await putsIn("alone", WARMUP_SECONDS / 10);
  await putsIn("demo", WARMUP_SECONDS);
  for (let round = 0; round < ROUNDS; round++) rounds.push(await roundOf(round));
} finally {
  clusters.kill("SIGINT");
  await clusters.exited;
  rmSync(directory, { recursive: true, force: true });
}

function row(what: string, figureOf: (round: Round) => number, text = inMs, goal = ""): object {
  return { what, figure: rangeText(rounds.map(figureOf), text), goal };
}

printTable(`two clusters, a round trip of ${LINE_MS} ms, ${ROUNDS} rounds of ${SECONDS} s`, [
  row("replication lag, p50 ms", ({ lag }) => quantile(lag, 0.5)),
  row("replication lag, p99 ms", ({ lag }) => quantile(lag, 0.99), inMs, `${LINE_MS + 100}`),
  row("PUT at EACH_QUORUM, p50 ms", ({ each }) => quantile(each, 0.5), inMs, `${LINE_MS + 5}`),
  row("PUT at QUORUM, p50 ms", ({ quorum }) => quantile(quorum, 0.5)),
  row("PUTs a second with a link", ({ demo }) => demo, perSecond),
  row("the same clients without a link", ({ alone }) => alone, perSecond),
  row("ratio", ({ demo, alone }) => demo / alone, asRatio),
]);
