/**
 * Moves one thread of this process into Linux's scheduling class `SCHED_IDLE`, and out of it again.
 *
 * Any process may enter that class, but leaving it takes `RLIMIT_NICE` or `CAP_SYS_NICE`. A thread that could not
 * leave would starve on a busy host, so without that permission there is no `ThreadPriority`.
 */
import { type Library, ptr } from "bun:ffi";
import { readlinkSync } from "node:fs";
import { availableParallelism, getPriority } from "node:os";
import { attempt } from "../../base/errors.ts";
import { cFunctions } from "../c-library.ts";
import { textOf } from "../memory/control-group.ts";

const SCHED_OTHER = 0;
const SCHED_IDLE = 5;
const CAP_SYS_NICE = 23n;
/** A limit of this much allows the nice value 0. */
const NICE_LIMIT_BASE = 20;
/** The C library has no functions for the I/O priority, and those of musl for the scheduling class always fail. */
const CALL_NUMBERS = new Map([
  ["x64", { setIo: 251, getIo: 252, setClass: 144, getClass: 145 }],
  ["arm64", { setIo: 30, getIo: 31, setClass: 119, getClass: 120 }],
]).get(process.arch);
const IOPRIO_WHO_PROCESS = 1;
const IO_CLASS_SHIFT = 13;
/** The class "best effort" at its default level. */
const IO_PRIORITY_NORMAL = (2 << IO_CLASS_SHIFT) | 4;
/** A `struct sched_param` with the priority 0. A buffer of its own never moves. */
const NO_PARAMETERS = new Int32Array(new ArrayBuffer(4));

const SYMBOLS = {
  syscall: { args: ["i64", "i64", "i64", "i64"], returns: "i32" },
} as const;

type Calls = Library<typeof SYMBOLS>["symbols"];

/** What the kernel knows of a thread's need for a core. */
export interface ThreadUse {
  /** Its CPU time so far. */
  readonly ranMs: number;
  /** It is running, or waiting for a core. */
  readonly isRunnable: boolean;
}

/** The kernel's id of the calling thread; `undefined` where there is no `/proc`. */
export function ownThreadId(): number | undefined {
  const path = attempt(Error, () => readlinkSync("/proc/thread-self"));
  return path === undefined ? undefined : Number(path.split("/").at(-1));
}

export type IsHostBusy = typeof isHostBusy;

/** True if there is a runnable thread for each core at this instant, besides the caller and its worker. */
export function isHostBusy(isWorkerRunnable: boolean): boolean {
  const runnableCount = Number.parseInt(textOf("/proc/loadavg").split(" ")[3] ?? "", 10);
  return !(runnableCount - (isWorkerRunnable ? 2 : 1) < availableParallelism());
}

export class ThreadPriority {
  readonly #calls: Calls;
  readonly #threadId: number;

  private constructor(calls: Calls, threadId: number) {
    this.#calls = calls;
    this.#threadId = threadId;
  }

  /** `undefined` if the thread could not return from `SCHED_IDLE`, or the operator has given it another class. */
  static of(threadId: number): ThreadPriority | undefined {
    // A `/proc` of another namespace has other ids than the system calls.
    if (attempt(Error, () => readlinkSync("/proc/self")) !== `${process.pid}`) return undefined;
    if (!mayLeaveIdle(textOf, getPriority())) return undefined;
    const calls = cFunctions(SYMBOLS);
    if (calls === undefined || CALL_NUMBERS === undefined) return undefined;
    if (calls.syscall(CALL_NUMBERS.getClass, threadId, 0, 0) !== SCHED_OTHER) return undefined;
    return keepIoPriority(calls, threadId) ? new ThreadPriority(calls, threadId) : undefined;
  }

  /** Returns false if the system refuses the change. */
  setIdle(isIdle: boolean): boolean {
    const policy = isIdle ? SCHED_IDLE : SCHED_OTHER;
    const { setClass } = CALL_NUMBERS!; // `of` has checked it
    return this.#calls.syscall(setClass, this.#threadId, policy, ptr(NO_PARAMETERS)) === 0;
  }

  /** `undefined` if it cannot be read just now, as when no descriptor is left. */
  use(): ThreadUse | undefined {
    const stat = textOf(`/proc/self/task/${this.#threadId}/stat`);
    if (stat === "") return undefined;
    // The fields after the name, which may contain spaces. Times are in ticks of 10 ms.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return { ranMs: (Number(fields[11]) + Number(fields[12])) * 10, isRunnable: fields[0] === "R" };
  }
}

/**
 * The kernel's rule for leaving `SCHED_IDLE`. The capability counts only in the first user namespace.
 *
 * @param read returns the text of a file, or ""
 */
export function mayLeaveIdle(read: (file: string) => string, nice: number): boolean {
  const limit = /^Max nice priority +(\w+)/m.exec(read("/proc/self/limits"))?.[1];
  if (limit === "unlimited" || Number(limit) >= NICE_LIMIT_BASE - nice) return true;
  const capabilities = /^CapEff:\s+([\da-f]+)/m.exec(read("/proc/self/status"))?.[1] ?? "0";
  const isFirstNamespace = /^\s*(?:0\s+0\s+4294967295\s*)?$/.test(read("/proc/self/uid_map"));
  return isFirstNamespace && ((BigInt(`0x${capabilities}`) >> CAP_SYS_NICE) & 1n) === 1n;
}

/**
 * A thread without an I/O class of its own would get the idle one along with `SCHED_IDLE`. Its writes could then wait
 * for seconds, and with them a sync of the log that shares their journal commit. Returns false if that may happen.
 */
function keepIoPriority(calls: Calls, threadId: number): boolean {
  const { getIo, setIo } = CALL_NUMBERS!; // the caller has checked it
  if (calls.syscall(getIo, IOPRIO_WHO_PROCESS, threadId, 0) >> IO_CLASS_SHIFT > 0) return true;
  return calls.syscall(setIo, IOPRIO_WHO_PROCESS, threadId, IO_PRIORITY_NORMAL) === 0;
}
