/**
 * A child process that generates its share of the load of `hutch bench`, so that drawing the
 * display cannot delay requests. It receives commands over its IPC channel (its share, then
 * phases), and reports its counters twice a second. It exits with its parent.
 */

import { messageOf } from "../../base/errors.ts";
import { Prng } from "../../base/prng.ts";
import { type KeyChoice, latest, scrambledZipfian, uniform } from "../../load/key-choice.ts";
import { Load, type LoadOptions } from "../../load/load-generator.ts";
import { hutchProtocol } from "../../load/protocol.ts";
import { Tally } from "../../load/tally.ts";
import {
  KeySpace,
  type Operation,
  type Workload,
  eachKeyOnce,
  mixed,
} from "../../load/workload.ts";
import { type BenchNews, type BenchPhase, figuresOf } from "./bench-figures.ts";
import type { BenchShare } from "./bench-plan.ts";
import { serveOrders } from "../console/self.ts";

export const STRETCH_MS = 500;

export type BenchOrder =
  | { readonly type: "phase"; readonly phase: BenchPhase; readonly share: BenchShare }
  | { readonly type: "stop" };

export function serveBench(): void {
  const stop = Promise.withResolvers<void>();
  serveOrders<BenchOrder, BenchNews>((order, tell) => {
    if (order.type === "stop") return stop.resolve();
    runPhase(order.phase, order.share, tell, stop.promise).catch((error) =>
      tell({ type: "failed", detail: messageOf(error) }),
    );
  });
}

async function runPhase(
  phase: BenchPhase,
  share: BenchShare,
  tell: (news: BenchNews) => void,
  stopped: Promise<void>,
): Promise<void> {
  const options = loadOptions(phase, share);
  const workload = new KeyRange(options.workload);
  const load = new Load({ ...options, workload });
  const { plan } = share;
  await load.start();
  try {
    const end = phase === "load" ? Promise.race([stopped, load.finished()]) : stopped;
    let isOver = false;
    void end.then(() => (isOver = true));
    if (phase === "run") await Promise.race([Bun.sleep(plan.warmupMs), end]);
    load.tally = new Tally();
    const untilMs = performance.now() + (phase === "load" ? Infinity : plan.durationMs);
    while (!isOver && performance.now() < untilMs) {
      const pauseMs = Math.min(STRETCH_MS, untilMs - performance.now());
      await Promise.race([Bun.sleep(pauseMs), end]);
      tell({ type: "figures", figures: figuresOf(turnOver(load)) });
    }
    const overdue = load.overdue(performance.now());
    await load.stop();
    const late = load.tally.end();
    // Responses after the end belong to no measured interval, but their failures are reported.
    if (late.failed > 0)
      tell({ type: "figures", figures: { ...figuresOf(withoutAnswers(late)), ms: 0, cores: 0 } });
    tell({ type: "over", overdue, keyMax: workload.keyMax });
  } finally {
    await load.stop();
  }
}

/** Notes the highest key of a workload, for the command that removes its keys. */
class KeyRange implements Workload {
  keyMax = 0;
  readonly #inner: Workload;

  constructor(inner: Workload) {
    this.#inner = inner;
  }

  next(operation: Operation): boolean {
    if (!this.#inner.next(operation)) return false;
    this.keyMax = Math.max(this.keyMax, operation.key);
    return true;
  }

  inserted(key: number): void {
    this.#inner.inserted(key);
  }
}

function turnOver(load: Load): Tally {
  const tally = load.tally.end();
  load.tally = new Tally();
  return tally;
}

function withoutAnswers({ problems }: Tally): Tally {
  const tally = new Tally().end();
  for (const [name, count] of problems) tally.problem(name, count);
  return tally;
}

function loadOptions(
  phase: BenchPhase,
  { plan, targets, headers, index }: BenchShare,
): LoadOptions {
  const { processes, connections, rate } = plan;
  const own = Math.floor(connections / processes) + (index < connections % processes ? 1 : 0);
  return {
    targets: targets.map((_, at) => targets[(at + index) % targets.length]!),
    protocol: hutchProtocol(plan.bucket, plan.valueBytes, headers),
    connections: own,
    workload: phase === "load" ? ownKeysOnce(plan, index) : benchWorkload(plan, index),
    ...(phase === "run" && rate !== undefined ? { ratePerSecond: rate / processes } : {}),
  };
}

function ownKeysOnce({ keyCount, processes }: BenchShare["plan"], index: number): Workload {
  const edge = (at: number): number => Math.floor((keyCount * at) / processes);
  return eachKeyOnce("write", edge(index + 1), edge(index));
}

/**
 * Inserted keys are assigned round-robin, so no two processes insert the same key. Each knows only
 * its own.
 */
export function benchWorkload(plan: BenchShare["plan"], index: number): Workload {
  const { keyCount, processes, distribution, shares, seed } = plan;
  const prng = new Prng(`hutch bench/${seed}/${index}`);
  const keys = new KeySpace(keyCount);
  const inner = mixed(prng, shares, chooser(distribution, prng, keys), keys);
  return {
    next(operation) {
      if (!inner.next(operation)) return false;
      const { key } = operation;
      if (key >= keyCount) operation.key = keyCount + (key - keyCount) * processes + index;
      return true;
    },
    inserted: (key) => inner.inserted(keyCount + (key - keyCount - index) / processes),
  };
}

function chooser(
  distribution: BenchShare["plan"]["distribution"],
  prng: Prng,
  keys: KeySpace,
): KeyChoice {
  switch (distribution) {
    case "uniform":
      return uniform(prng.fork("keys"), keys.count);
    case "zipfian":
      return scrambledZipfian(prng.fork("keys"), keys.count);
    case "latest":
      return latest(prng.fork("keys"), () => keys.count);
  }
}
