/** Three nodes of hutch, of etcd or of NATS, each under the same loads through its fastest usual interface. */
import { readFileSync } from "node:fs";
import type { Target } from "../../src/load/lane.ts";
import { KEY_BYTES, WINDOWS, hutchProtocol, noiseWindows } from "../../src/load/protocol.ts";
import { Tally } from "../../src/load/tally.ts";
import type { Operation, Workload } from "../../src/load/workload.ts";
import { HAS_ETCD, startEtcdCluster, startHutchCluster } from "../support/clusters.ts";
import { runLoad, runThrough } from "../support/run-load.ts";
import type { Caller } from "./caller.ts";
import { etcdCaller } from "./etcd-grpc.ts";
import { HAS_NATS, natsCaller, startNatsCluster } from "./nats-kv.ts";

const NODES = 3;
/** `USER_HZ`, the unit of the times in `/proc`. */
const TICKS_PER_SECOND = 100;
const DRAIN_MS = 5000;

export interface LoadShape {
  readonly workload: Workload;
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly inFlight: number;
  /** An open loop at this rate, in which a latency counts from when its operation was due. */
  readonly ratePerSecond?: number;
  /** Without it, the load runs until its workload ends. */
  readonly seconds?: number;
}

export interface System {
  run(shape: LoadShape): Promise<Tally>;
  /** Of all three servers so far. */
  cpuSeconds(): number;
  stop(): Promise<void>;
}

interface Servers {
  readonly targets: readonly Target[];
  pid(index: number): number;
  stop(): Promise<void>;
}

/** Those that are installed, by name. */
export const SYSTEMS: Readonly<Record<string, () => Promise<System>>> = {
  hutch: async () => systemOf(await startHutchCluster(NODES), runOnHutch),
  ...(HAS_ETCD && { etcd: async () => systemOf(await startEtcdCluster(NODES), runBy(etcdCaller)) }),
  ...(HAS_NATS && { NATS: async () => systemOf(await startNatsCluster(), runBy(natsCaller)) }),
};

type Run = (targets: readonly Target[], shape: LoadShape) => Promise<Tally>;

function systemOf(servers: Servers, run: Run): System {
  const ticksOf = (index: number): number => {
    const fields = readFileSync(`/proc/${servers.pid(index)}/stat`, "utf8")
      .split(") ")[1]!
      .split(" ");
    return Number(fields[11]) + Number(fields[12]);
  };
  return {
    run: (shape) => run(servers.targets, shape),
    cpuSeconds: () =>
      servers.targets.reduce((sum, _, index) => sum + ticksOf(index), 0) / TICKS_PER_SECOND,
    stop: () => servers.stop(),
  };
}

/** Pads the generator's keys to their length. */
function keyPrefix({ keyBytes }: LoadShape): string {
  return keyBytes === KEY_BYTES ? "" : `${"k".repeat(keyBytes - KEY_BYTES - 1)}/`;
}

function runOnHutch(targets: readonly Target[], shape: LoadShape): Promise<Tally> {
  const { workload, valueBytes, inFlight, ratePerSecond, seconds } = shape;
  const protocol = hutchProtocol(`bench/${keyPrefix(shape)}`.slice(0, -1), valueBytes);
  const options = {
    targets,
    protocol,
    workload,
    connections: inFlight,
    ...(ratePerSecond && { ratePerSecond }),
  };
  return seconds === undefined
    ? runThrough(options)
    : runLoad(options, { seconds, warmupSeconds: 0 });
}

function runBy(connect: (target: Target) => Promise<Caller>): Run {
  return async (targets, shape) => {
    const callers = await Promise.all(targets.map(connect));
    const tally = await runCalls(callers, shape);
    for (const caller of callers) caller.close();
    if (shape.seconds === undefined && tally.failed > 0)
      throw new Error(`Cannot prepare the data${tally.problemText()}`);
    return tally;
  };
}

/** The loop of `src/load/load-generator.ts`, for calls that share connections. */
async function runCalls(callers: readonly Caller[], shape: LoadShape): Promise<Tally> {
  const { workload, valueBytes, inFlight, ratePerSecond = Infinity, seconds = Infinity } = shape;
  const [prefix, values, tally] = [keyPrefix(shape), noiseWindows(valueBytes), new Tally()];
  const operation: Operation = { kind: "read", key: 0 };
  const endMs = tally.startedMs + 1000 * seconds;
  let [issued, running, isOver] = [0, 0, false];
  const issue = (): void => {
    while (running < inFlight && !isOver) {
      const nowMs = performance.now();
      const dueMs =
        ratePerSecond === Infinity ? nowMs : tally.startedMs + (1000 * issued) / ratePerSecond;
      if (dueMs > nowMs || (isOver = nowMs >= endMs || !workload.next(operation))) return;
      const { kind, key } = operation;
      const [name, value] = [`${prefix}user${`${key}`.padStart(8, "0")}`, values[key % WINDOWS]!];
      const done = (result: Buffer | string): void => {
        running--;
        if (typeof result === "string") tally.problem(result);
        else if (kind === "read" && !result.includes(value)) tally.problem("wrong body");
        else if (tally.endedMs === 0) tally.latencies[kind].record(performance.now() - dueMs);
        issue();
      };
      const caller = callers[issued++ % callers.length]!;
      running++;
      if (kind === "read") caller.read(name, done);
      else caller.write(name, value, done);
    }
  };
  const isBusy = (): boolean => running > 0;
  for (issue(); (!isOver || isBusy()) && performance.now() < endMs; issue()) await Bun.sleep(1);
  tally.end();
  isOver = true;
  while (isBusy() && performance.now() < tally.endedMs + DRAIN_MS) await Bun.sleep(1);
  if (isBusy()) tally.problem("unanswered", running);
  return tally;
}
