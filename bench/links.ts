/**
 * Two linked clusters of three nodes, 80 ms apart, on one machine: bun bench/links.ts [--seconds 5]
 *
 * How late a write is at the other side, what waiting for it costs, and how many writes a link takes. Both clusters share the cores here, so the last one is what the
 * other side does with the same writes, too.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { inMs, perSecond, printTable, rangeText } from "./support/figures.ts";

const { values } = parseArgs({ options: { seconds: { type: "string", default: "5" } } });
const RUN_MS = Number(values.seconds) * 1000;
const ROUNDS = 5;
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
  { stdout: "pipe", stderr: "inherit", env: { ...process.env, BUN_BE_BUN: "1" } },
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
  while ((await fetch(`${us}/${path}`)).status !== 200) await Bun.sleep(LOOK_MS);
  return performance.now() - startMs;
}

function quantile(times: readonly number[], share: number): string {
  return inMs(times.toSorted((a, b) => a - b)[Math.floor((times.length - 1) * share)]!);
}

async function lags(): Promise<readonly number[]> {
  const found: Promise<number>[] = [];
  const endMs = performance.now() + RUN_MS;
  for (let count = 0; performance.now() < endMs; count++) {
    found.push(lagOf(`demo/lag${count}`));
    await Bun.sleep(1000 / WRITES_PER_SECOND);
  }
  return Promise.all(found);
}

async function putsIn(bucket: string, round: number): Promise<number> {
  let count = 0;
  const endMs = performance.now() + RUN_MS;
  const client = async (_: unknown, index: number): Promise<void> => {
    for (; performance.now() < endMs; count++) await put(`${bucket}/${round}-${index}-${count}`);
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, client));
  return count / (RUN_MS / 1000);
}

async function timesAt(level: string): Promise<readonly number[]> {
  const times: number[] = [];
  for (let count = 0; count < 100; count++) times.push(await put(`demo/${level}${count}`, level));
  return times;
}

const lag = await lags();
const quorum = await timesAt("QUORUM");
const each = await timesAt("EACH_QUORUM");
const rates = { alone: [] as number[], demo: [] as number[] };
// Round 0 lets the runtime compile the code.
for (let round = 0; round <= ROUNDS; round++)
  for (const bucket of ["alone", "demo"] as const) {
    const rate = await putsIn(bucket, round);
    if (round > 0) rates[bucket].push(rate);
  }
clusters.kill("SIGINT");
await clusters.exited;
rmSync(directory, { recursive: true, force: true });

printTable(`two clusters, a round trip of ${LINE_MS} ms`, [
  {
    what: "late at the other side, p50 / p99 ms",
    figure: `${quantile(lag, 0.5)} / ${quantile(lag, 0.99)}`,
    goal: `p99 below ${LINE_MS + 100}`,
  },
  {
    what: "PUT at EACH_QUORUM, p50 ms; at QUORUM",
    figure: `${quantile(each, 0.5)}; ${quantile(quorum, 0.5)}`,
    goal: `a round trip and 5 more`,
  },
  {
    what: "PUTs a second with a link; without",
    figure: `${rangeText(rates.demo, perSecond)}; ${rangeText(rates.alone, perSecond)}`,
    goal: "",
  },
]);
