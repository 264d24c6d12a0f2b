/**
 * Another client, in a process of its own so that the crowd's client does not delay it. It reads and writes small keys
 * of its own bucket in an open loop, through all nodes. A latency counts from the moment at which the call was due.
 */
import { messageOf } from "../../src/base/errors.ts";
import type { Target } from "../../src/load/lane.ts";
import { killAtExit } from "../support/cleanup.ts";
import { EtcdCaller, HutchCaller, type StoreCaller } from "./callers.ts";

const BUCKET = "bystander";
const VALUE = "v".repeat(300);
/** Reads and writes alternate, so each begins 100 times a second. */
const INTERVAL_MS = 5;
const WARMUP_CALLS = 60;
const WRITTEN_KEYS = 100;
const PATIENCE_MS = 5000;

export type Problems = Record<string, number>;

export interface BystanderCalls {
  readonly readMs: number[];
  readonly writeMs: number[];
  readonly problems: Problems;
}

export function countProblem(problems: Problems, error: unknown): void {
  const name = messageOf(error);
  problems[name] = (problems[name] ?? 0) + 1;
}

/** Settles when the bystander is warm, with the function that stops it. */
export async function startBystander(
  contestant: string,
  targets: readonly Target[],
): Promise<() => Promise<BystanderCalls>> {
  const ready = Promise.withResolvers<unknown>();
  const words = [process.execPath, import.meta.path, contestant, JSON.stringify(targets)];
  const child = Bun.spawn(words, {
    stdio: ["pipe", "pipe", "inherit"],
    env: { ...process.env, BUN_BE_BUN: "1" },
    ipc: ready.resolve,
    onExit: () => ready.reject(new Error("Cannot start the bystander: its process has ended")),
  });
  killAtExit(child);
  await ready.promise;
  return async () => {
    await child.stdin.end();
    return child.stdout.json();
  };
}

async function run(contestant: string, targets: readonly Target[]): Promise<BystanderCalls> {
  const Caller = contestant === "etcd" ? EtcdCaller : HutchCaller;
  const idle = targets.map((): StoreCaller[] => []);
  const call = async (index: number): Promise<void> => {
    const node = (index >> 1) % targets.length;
    const caller = idle[node]!.pop() ?? new Caller(targets[node]!);
    try {
      if (index % 2 === 1) await caller.put(BUCKET, `${(index >> 1) % WRITTEN_KEYS}`, VALUE);
      else if ((await caller.get(BUCKET, "read")) !== VALUE) throw new Error("wrong value");
    } finally {
      idle[node]!.push(caller);
    }
  };
  await new Caller(targets[0]!).put(BUCKET, "read", VALUE);
  for (let index = 0; index < WARMUP_CALLS; index++) await call(index);
  process.send!("ready");

  const calls: BystanderCalls = { readMs: [], writeMs: [], problems: {} };
  const timed = async (index: number, dueMs: number): Promise<void> => {
    const late = Bun.sleep(PATIENCE_MS).then(() => Promise.reject(new Error("unanswered")));
    await Promise.race([call(index), late]).catch((error) => countProblem(calls.problems, error));
    (index % 2 === 1 ? calls.writeMs : calls.readMs).push(performance.now() - dueMs);
  };
  const input = Bun.stdin.text();
  const begun: Promise<void>[] = [];
  for (let dueMs = performance.now(); Bun.peek.status(input) === "pending"; dueMs += INTERVAL_MS) {
    if (dueMs > performance.now()) await Bun.sleep(dueMs - performance.now());
    begun.push(timed(begun.length, Math.min(dueMs, performance.now())));
  }
  await Promise.all(begun);
  return calls;
}

if (import.meta.main) {
  const calls = await run(process.argv[2]!, JSON.parse(process.argv[3]!));
  await Bun.write(Bun.stdout, JSON.stringify(calls));
  process.exit();
}
