/**
 * What one killed node of three costs, second by second: bun bench/cluster-kill.ts [--quick] [--rounds 5 --seconds 10 --rate N --svg FILE]
 *
 *   1. the highest rate of half QUORUM reads, half durable QUORUM writes, in a closed loop over all nodes
 *   2. half of it as an open loop; latency counts from the moment an operation was due
 *   3. kill -9 of the last node; its connections go to the other two, as a load balancer would send them
 *   4. start it again; its connections return when it says that it is ready
 *
 * A round is one cycle on the same cluster: all up, one down and ready again last `--seconds` each, and the restart takes as long as it takes. The summary has the
 * median of the cycles. The cycle with the median p99 after the restart is printed second by second, and `--svg FILE` draws it.
 */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { Prng } from "../src/base/prng.ts";
import { startHutchCluster } from "./support/clusters.ts";
import {
  inMs,
  latencyCells,
  medianBy,
  perSecond,
  printTable,
  rangeText,
} from "./support/figures.ts";
import { uniform } from "../src/load/key-choice.ts";
import { LatencyHistogram } from "../src/load/latency-histogram.ts";
import { Load, type LoadOptions } from "../src/load/load-generator.ts";
import { plotSvg, sparkline } from "./support/plot.ts";
import { Tally } from "../src/load/tally.ts";
import { eachKeyOnce, KeySpace, mixed } from "../src/load/workload.ts";
import { runLoad, runThrough } from "./support/run-load.ts";

const { values: options } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    seconds: { type: "string" },
    rounds: { type: "string" },
    rate: { type: "string" },
    connections: { type: "string", default: "64" },
    keys: { type: "string", default: "10000" },
    svg: { type: "string" },
  },
});
/** Of one phase, in whole seconds. */
const SECONDS = Math.ceil(Number(options.seconds ?? (options.quick ? 4 : 10)));
const ROUNDS = Number(options.rounds ?? (options.quick ? 1 : 5));
const KILL_AT = SECONDS;
const RESTART_AT = 2 * SECONDS;
const RESTART_SECONDS_MAX = 60;
const KEYS = Number(options.keys);
const NODES = 3;
const VICTIM = NODES - 1;
const VALUE_BYTES = 100;
const P99_GOAL_MS = 10;
/** A second with a higher p99 counts as slow. */
const SLOW_MS = 100;
const READY_POLL_MS = 100;
/** Siblings are an answer, not an error, while replicas disagree about which of them assigns versions. */
const SIBLINGS = "300";

const cluster = await startHutchCluster(NODES);
const prng = new Prng("bench/kill");
const base: LoadOptions = {
  targets: cluster.targets,
  protocol: cluster.protocol(VALUE_BYTES),
  workload: mixed(prng, { read: 0.5, write: 0.5 }, uniform(prng, KEYS), new KeySpace(KEYS)),
  connections: Number(options.connections),
};

async function halfOfHighest(): Promise<number> {
  if (options.rate !== undefined) return Number(options.rate);
  const tally = await runLoad(base, {
    seconds: Math.min(3, SECONDS),
    warmupSeconds: Math.min(4, SECONDS),
  });
  console.log(`highest rate: ${perSecond(tally.rate)}/s${tally.problemText()}`);
  return Math.floor(tally.rate / 2);
}

/** What happened when, in seconds since the start of the cycle. */
interface Events {
  killed: number;
  restarted: number;
  /** Infinity as long as the node is not ready. */
  ready: number;
}

interface Cycle {
  /** One tally for every second. */
  readonly seconds: readonly Tally[];
  readonly events: Events;
}

async function record(load: Load): Promise<Cycle> {
  const events: Events = { killed: Infinity, restarted: Infinity, ready: Infinity };
  const startMs = performance.now();
  const now = (): number => (performance.now() - startMs) / 1000;
  const seconds: Tally[] = [];
  for (let second = 0; second < Math.ceil(events.ready) + SECONDS; second++) {
    if (events.ready === Infinity && second > RESTART_AT + RESTART_SECONDS_MAX)
      throw new Error(`The node is not ready ${RESTART_SECONDS_MAX} s after its restart`);
    if (second === KILL_AT) {
      events.killed = Math.max(second, now());
      await cluster.kill(VICTIM);
    }
    if (second === RESTART_AT) {
      events.restarted = Math.max(second, now());
      cluster.restart(VICTIM);
      void becomesReady(load, events, now);
    }
    await Bun.sleep(Math.max(0, startMs + (second + 1) * 1000 - performance.now()));
    seconds.push(load.tally.end());
    load.tally = new Tally();
  }
  return { seconds, events };
}

async function becomesReady(load: Load, events: Events, now: () => number): Promise<void> {
  while (!(await cluster.isReady(VICTIM))) await Bun.sleep(READY_POLL_MS);
  events.ready = now();
  load.sendHome();
}

const siblingsOf = (tally: Tally): number => tally.problems.get(SIBLINGS) ?? 0;
const errorsOf = (tally: Tally): number => tally.failed - siblingsOf(tally);

function eventIn(second: number, events: Events): string {
  const names: [number, string][] = [
    [events.killed, "kill -9"],
    [events.restarted, "started again"],
    [events.ready, "ready"],
  ];
  return names
    .filter(([at]) => Math.floor(at) === second)
    .map(([, name]) => name)
    .join(", ");
}

function secondRow(second: number, tally: Tally, events: Events): object {
  const latency = tally.latency();
  return {
    second,
    "answers/s": perSecond(tally.rate),
    "p50 ms": inMs(latency.quantileMs(0.5)),
    "p99 ms": inMs(latency.quantileMs(0.99)),
    "max ms": inMs(latency.maxMs),
    errors: errorsOf(tally),
    siblings: siblingsOf(tally),
    event: eventIn(second, events),
  };
}

function latencyOf(seconds: readonly Tally[]): LatencyHistogram {
  const latency = new LatencyHistogram();
  for (const tally of seconds) latency.add(tally.latency());
  return latency;
}

/** @param parts the seconds of the phase in each cycle */
function phaseRow(phase: string, parts: readonly (readonly Tally[])[]): object {
  const sums = (of: (tally: Tally) => number): number[] =>
    parts.map((part) => part.reduce((sum, tally) => sum + of(tally), 0));
  const lengths = parts.map(({ length }) => length);
  const rates = sums(({ rate }) => rate).map((sum, cycle) => sum / lengths[cycle]!);
  return {
    phase,
    seconds: rangeText(lengths, String),
    "answers/s": rangeText(rates, perSecond),
    ...latencyCells(parts.map(latencyOf)),
    errors: rangeText(sums(errorsOf), String),
    siblings: rangeText(sums(siblingsOf), String),
  };
}

function summarize(cycles: readonly Cycle[]): void {
  const parts = (bounds: (ready: number) => [from: number, to: number]): Tally[][] =>
    cycles.map(({ seconds, events }) => seconds.slice(...bounds(Math.ceil(events.ready))));
  const phases = {
    "all up": parts(() => [0, KILL_AT]),
    "one down": parts(() => [KILL_AT, RESTART_AT]),
    restarting: parts((ready) => [RESTART_AT, ready]),
    "ready again": parts((ready) => [ready, Infinity]),
  };
  printTable(
    `median of ${cycles.length} cycles`,
    Object.entries(phases).map(([phase, each]) => phaseRow(phase, each)),
  );
  const untilReady = cycles.map(({ events }) => events.ready - events.restarted);
  const slow = phases["ready again"].map(
    (part) => part.filter((tally) => tally.latency().quantileMs(0.99) > SLOW_MS).length,
  );
  console.log(`seconds until the node is ready: ${rangeText(untilReady, (s) => s.toFixed(2))}`);
  console.log(`seconds after that with a p99 above ${SLOW_MS} ms: ${rangeText(slow, String)}`);
  console.log(`in all cycles: ${allProblems(cycles.flatMap(({ seconds }) => seconds))}`);
}

function allProblems(seconds: readonly Tally[]): string {
  const all = new Tally();
  for (const { problems } of seconds)
    for (const [name, count] of problems) all.problem(name, count);
  return all.failed === 0 ? "no errors" : all.problemText().slice(" · ".length);
}

const seriesOf = (seconds: readonly Tally[]) => ({
  rates: seconds.map(({ rate }) => Math.round(rate)),
  p99s: seconds.map((tally) => tally.latency().quantileMs(0.99)),
  errors: seconds.map(errorsOf),
});

function report({ seconds, events }: Cycle, rate: number): void {
  printTable(
    `one of three nodes killed, ${perSecond(rate)} operations due a second`,
    seconds.map((tally, second) => secondRow(second, tally, events)),
  );
  const { rates, p99s, errors } = seriesOf(seconds);
  console.log(`answers/s  ${sparkline(rates)}  up to ${perSecond(Math.max(...rates))}`);
  console.log(`p99        ${sparkline(p99s)}  up to ${inMs(Math.max(...p99s))} ms`);
  console.log(`errors     ${sparkline(errors)}  up to ${Math.max(...errors)} in a second`);
}

function draw({ seconds, events }: Cycle, rate: number, file: string): void {
  const { rates, p99s, errors } = seriesOf(seconds);
  const marks = [
    { second: events.killed, label: "kill -9" },
    { second: events.restarted, label: "started again" },
    { second: events.ready, label: "ready" },
  ];
  const svg = plotSvg({
    title: `One of three nodes killed under ${perSecond(rate)} QUORUM reads and writes a second`,
    panels: [
      { title: "answers a second", values: rates },
      { title: "p99, milliseconds (dotted: 10 ms)", values: p99s, limit: P99_GOAL_MS },
      { title: "errors in the second", values: errors, isBars: true },
    ],
    marks,
  });
  writeFileSync(file, svg);
  console.log(`drawn: ${file}`);
}

await runThrough({ ...base, workload: eachKeyOnce("write", KEYS) });
const rate = await halfOfHighest();
const load = new Load({ ...base, ratePerSecond: rate });
await load.start();
const cycles: Cycle[] = [];
for (let round = 0; round < ROUNDS; round++) cycles.push(await record(load));
await load.stop();
const lastSecond = cycles.at(-1)!.seconds.at(-1)!;
for (const [name, count] of load.tally.problems) lastSecond.problem(name, count);

const typical = medianBy(cycles, ({ seconds }) =>
  latencyOf(seconds.slice(RESTART_AT)).quantileMs(0.99),
);
report(typical, rate);
summarize(cycles);
if (options.svg !== undefined) draw(typical, rate, options.svg);
await cluster.stop();
process.exit();
