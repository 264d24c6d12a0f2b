/**
 * Pauses of the event loop above 5 ms, and what the node did meanwhile: bun bench/pauses.ts [--rounds 5 --seconds 5 --rate 3000]
 *
 * One node in a process of its own, with the runtime's profiler, under an open load of half puts of 1,000 bytes; a small memtable makes it flush every few
 * seconds, and compact. A timer that is due every millisecond shows when the loop stood still; the profile's samples of that time show why. Where there are
 * none the process itself did not run: a collection of garbage, or somebody else's turn.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { startHttpServer } from "../src/bun/socket/http-server.ts";
import { createBunPorts } from "../src/cli/serve/bun-ports.ts";
import { RUNTIME_SETTINGS } from "../src/cli/serve/runtime-settings.ts";
import { loadConfig } from "../src/config/load-config.ts";
import { uniform } from "../src/load/key-choice.ts";
import { Load, type LoadOptions } from "../src/load/load-generator.ts";
import { hutchProtocol } from "../src/load/protocol.ts";
import { Tally } from "../src/load/tally.ts";
import { KeySpace, eachKeyOnce, mixed } from "../src/load/workload.ts";
import { startNode } from "../src/node.ts";
import { silentLogger as logger } from "../src/ports/logger.ts";
import { Prng } from "../src/base/prng.ts";
import { temporaryDirectory } from "./support/cleanup.ts";
import { inMs, latencyCells, printTable, rangeText } from "./support/figures.ts";
import { runThrough } from "./support/run-load.ts";
import { ROUND_OPTIONS } from "./support/timed-rounds.ts";

const { values: options } = parseArgs({
  options: {
    ...ROUND_OPTIONS,
    rate: { type: "string", default: "3000" },
    node: { type: "string" },
  },
});
const ROUNDS = Number(options.rounds);
const SECONDS = Number(options.seconds);
const PAUSE_MS = 5;
const KEYS = 50_000;
const VALUE_BYTES = 1000;
/** The compilers are busy for so long. */
const WARMUP_SECONDS = Math.min(10, SECONDS * 2);

/** In unix milliseconds, as in the profile. */
interface Pause {
  readonly fromMs: number;
  readonly toMs: number;
}

interface Profile {
  /** Unix time in microseconds; each sample follows the one before by its delta. */
  readonly startTime: number;
  readonly timeDeltas: readonly number[];
  readonly samples: readonly number[];
  readonly nodes: readonly {
    readonly id: number;
    readonly callFrame: { readonly functionName: string; readonly url: string };
    readonly children?: readonly number[];
  }[];
}

/** The child: a node that notes its pauses until its input ends, and prints them. */
async function serve(dataDir: string): Promise<void> {
  const flags = { nodeId: "n1", memtableBytes: "8MiB" };
  const { config } = loadConfig({ flags, environment: {} });
  const node = await startNode(config, () => createBunPorts({ dataDir, logger }));
  const server = startHttpServer({ app: node.app, hostname: "127.0.0.1", port: 0, logger });
  const pauses: Pause[] = [];
  const unixMs = (): number => performance.timeOrigin + performance.now();
  let lastMs = unixMs();
  const timer = setInterval(() => {
    const nowMs = unixMs();
    if (nowMs - lastMs > PAUSE_MS) pauses.push({ fromMs: lastMs, toMs: nowMs });
    lastMs = nowMs;
  }, 1);
  console.log(server.port);
  await Bun.stdin.text();
  clearInterval(timer);
  console.log(JSON.stringify(pauses));
  await server.stop(100);
  await node.drain();
  await node.close();
  process.exit(0);
}

/** For each sample when it was taken, and the functions of the product that were running, innermost first. */
function samplesOf(profile: Profile): { readonly atMs: number; readonly own: readonly string[] }[] {
  const frames = new Map(profile.nodes.map(({ id, callFrame }) => [id, callFrame]));
  const callers = new Map(
    profile.nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id] as const)),
  );
  let atUs = profile.startTime;
  return profile.samples.map((sample, index) => {
    atUs += profile.timeDeltas[index]!;
    const own: string[] = [];
    for (let at: number | undefined = sample; at !== undefined; at = callers.get(at)) {
      const { functionName, url } = frames.get(at)!;
      const [, file] = /\/src\/(.+)\.ts$/.exec(url) ?? [];
      if (file !== undefined) own.push(`${file} ${functionName}`);
    }
    return { atMs: atUs / 1000, own };
  });
}

function mostCommon(names: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0] ?? "";
}

/** The rounds follow each other without a break in the load. */
async function roundsOf(loadOptions: LoadOptions): Promise<Tally[]> {
  const load = new Load(loadOptions);
  await load.start();
  await Bun.sleep(WARMUP_SECONDS * 1000);
  const rounds: Tally[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    load.tally = new Tally();
    await Bun.sleep(SECONDS * 1000);
    rounds.push(load.tally.end());
  }
  await load.stop();
  return rounds;
}

function beganIn({ startedMs, endedMs }: Tally, { fromMs }: Pause): boolean {
  const atMs = fromMs - performance.timeOrigin;
  return atMs >= startedMs && atMs < endedMs;
}

function printRounds(rounds: readonly Tally[], pauses: readonly Pause[]): void {
  const lengths = rounds.map((round) =>
    pauses.filter((pause) => beganIn(round, pause)).map(({ fromMs, toMs }) => toMs - fromMs),
  );
  const counts = lengths.map(({ length }) => length);
  const longest = lengths.map((each) => Math.max(0, ...each));
  printTable(`pauses above ${PAUSE_MS} ms, ${ROUNDS} rounds of ${SECONDS} s`, [
    { "in a round": rangeText(counts, String), "the longest, ms": rangeText(longest, inMs) },
  ]);
  printTable(
    "latency",
    (["read", "write"] as const).map((kind) => ({
      kind,
      ...latencyCells(rounds.map(({ latencies }) => latencies[kind])),
    })),
  );
}

async function measure(): Promise<void> {
  const directory = temporaryDirectory("pauses");
  const profiler = ["--cpu-prof", "--cpu-prof-dir", directory];
  const child = Bun.spawn(
    [process.execPath, ...profiler, import.meta.path, "--node", join(directory, "data")],
    {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "inherit",
      env: { ...process.env, ...RUNTIME_SETTINGS },
    },
  );
  const output = child.stdout.getReader();
  const port = Number(new TextDecoder().decode((await output.read()).value));
  const targets = [{ hostname: "127.0.0.1", port }];
  const protocol = hutchProtocol("bench", VALUE_BYTES);
  await runThrough({ targets, protocol, workload: eachKeyOnce("write", KEYS), connections: 64 });
  const prng = new Prng("bench/pauses");
  const keys = new KeySpace(KEYS);
  const workload = mixed(prng, { read: 0.5, write: 0.5 }, uniform(prng, KEYS), keys);
  const ratePerSecond = Number(options.rate);
  const load = { targets, protocol, workload, connections: 64, ratePerSecond };
  const rounds = await roundsOf(load);
  child.stdin.end();
  let text = "";
  for (let read = await output.read(); !read.done; read = await output.read())
    text += new TextDecoder().decode(read.value);
  await child.exited;
  const profile = readdirSync(directory).find((name) => name.endsWith(".cpuprofile"))!;
  const samples = samplesOf(await Bun.file(join(directory, profile)).json());
  const pauses = (JSON.parse(text) as Pause[]).filter((pause) =>
    rounds.some((round) => beganIn(round, pause)),
  );
  const rows = pauses.map(({ fromMs, toMs }) => {
    const within = samples.filter(({ atMs }) => atMs >= fromMs && atMs <= toMs);
    const began = mostCommon(within.map(({ own }) => own.at(-1) ?? "the runtime"));
    const running = mostCommon(within.map(({ own }) => own[0] ?? "the runtime"));
    const ms = inMs(toMs - fromMs);
    return { ms, samples: within.length, began: began || "did not run", running };
  });
  rows.sort((a, b) => Number(b.ms) - Number(a.ms));
  for (const tally of rounds)
    if (tally.failed > 0) throw new Error(`The load met problems${tally.problemText()}`);
  printRounds(rounds, pauses);
  printTable(`the longest of all ${rows.length} pauses`, rows.slice(0, 30));
}

if (options.node === undefined) await measure();
else await serve(options.node);
