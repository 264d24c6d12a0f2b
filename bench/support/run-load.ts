/** A load of `src/load` for a while, or to its end, and what came of it. */
import type { KeyChoice } from "../../src/load/key-choice.ts";
import { Load, type LoadOptions } from "../../src/load/load-generator.ts";
import { Tally } from "../../src/load/tally.ts";
import type { Workload } from "../../src/load/workload.ts";

/** A `Load`, or its counterpart for another protocol. */
export type RunningLoad = Pick<Load, "tally" | "start" | "setRate" | "finished" | "stop">;

export interface Throughput {
  readonly tally: Tally;
  /** The CPU time of all servers for one successful operation. */
  readonly cpuUs: number;
}

export interface Stretch {
  readonly seconds: number;
  readonly warmupSeconds: number;
  /** Asked every second. The load ends early once its result is certain. */
  readonly isDecided?: (tally: Tally) => boolean;
}

/** Runs a load for a while; what happened before the end of the warm-up is not in the tally. */
export async function runLoad(
  options: LoadOptions | RunningLoad,
  stretch: Stretch,
): Promise<Tally> {
  const load = "start" in options ? options : new Load(options);
  try {
    await load.start();
    await Bun.sleep(stretch.warmupSeconds * 1000);
    const tally = (load.tally = new Tally());
    const leftMs = (): number => tally.startedMs + stretch.seconds * 1000 - performance.now();
    while (leftMs() > 0 && stretch.isDecided?.(tally) !== true)
      await Bun.sleep(Math.min(1000, leftMs()));
    tally.end();
    const drained = (load.tally = new Tally());
    await load.stop();
    for (const [name, count] of drained.problems) tally.problem(name, count);
    return tally;
  } finally {
    await load.stop();
  }
}

export async function throughputOf(
  servers: { cpuSeconds(): number },
  load: LoadOptions | RunningLoad,
  seconds: number,
): Promise<Throughput> {
  const before = servers.cpuSeconds();
  const tally = await runLoad(load, { seconds, warmupSeconds: 0 });
  return { tally, cpuUs: (1e6 * (servers.cpuSeconds() - before)) / tally.succeeded };
}

/** Runs a workload that ends by itself; a problem is an error. */
export async function runThrough(options: LoadOptions | RunningLoad): Promise<Tally> {
  const load = "start" in options ? options : new Load(options);
  try {
    await load.start();
    await load.finished();
  } finally {
    await load.stop();
  }
  const { tally } = load;
  if (tally.failed > 0) throw new Error(`Cannot prepare the data${tally.problemText()}`);
  return tally.end();
}

/** One kind of operation, for as long as the load lasts. */
export function only(kind: "read" | "write", choose: KeyChoice): Workload {
  return {
    next(operation) {
      operation.kind = kind;
      operation.key = choose();
      return true;
    },
    inserted: () => undefined,
  };
}
