/** A server that starts under limits and with none of its files in the page cache, and is watched from outside. */
import { dlopen } from "bun:ffi";
import { closeSync, fsyncSync, openSync, readFileSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { cpuMsOf } from "../shapes/gauges.ts";
import { spawnServer } from "../support/cleanup.ts";
import { ControlGroups, type Limit, MIB } from "./limits.ts";

const START_MS_MAX = 120_000;
const STOP_MS_MAX = 20_000;
const POLL_MS = 200;
const LOG_CHARS_SHOWN = 1000;
const POSIX_FADV_DONTNEED = 4;
/** A server that reads less than `QUIET_BYTES` in this time has ended its background work. */
const QUIET_MS = 1500;
const QUIET_BYTES = MIB / 4;

const libc = dlopen("libc.so.6", {
  posix_fadvise: { args: ["i32", "i64", "i64", "i32"], returns: "i32" },
}).symbols;

export class ServerProcess {
  readonly #groups: ControlGroups;
  readonly #child: Bun.Subprocess;
  readonly #logFile: string;

  constructor(command: readonly string[], directory: string, limits: readonly Limit[]) {
    dropFromPageCache(directory);
    this.#groups = new ControlGroups(limits, directory);
    const [refused] = this.#groups.refused;
    if (refused !== undefined) throw new Error(`Cannot limit the ${refused.join(": ")}`);
    this.#logFile = `${directory}.log`;
    this.#child = spawnServer(this.#groups.around(command), this.#logFile);
  }

  /** Bytes that the process has fetched from the disk since its start, read-ahead included. */
  get readBytes(): number {
    this.#expectAlive();
    const text = readFileSync(`/proc/${this.#child.pid}/io`, "utf8");
    return Number(/^read_bytes: (\d+)/m.exec(text)![1]);
  }

  cpuSeconds(): number {
    return cpuMsOf([this.#child.pid]) / 1000;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Returns false if `isDone` was not true within the time. Throws if the process ends. */
  async waitFor(isDone: () => Promise<boolean> | boolean, timeoutMs: number): Promise<boolean> {
    const deadlineMs = performance.now() + timeoutMs;
    while (!(await isDone())) {
      this.#expectAlive();
      if (performance.now() > deadlineMs) return false;
      await Bun.sleep(POLL_MS);
    }
    return true;
  }

  /** Like `waitFor`, for a step without which nothing can be measured. */
  async expect(what: string, isDone: () => Promise<boolean> | boolean): Promise<void> {
    if (!(await this.waitFor(isDone, START_MS_MAX)))
      throw new Error(`Cannot measure: waited ${START_MS_MAX} ms until ${what}`);
  }

  /** Takes `QUIET_MS` to answer. */
  async isQuiet(): Promise<boolean> {
    const before = this.readBytes;
    await Bun.sleep(QUIET_MS);
    return this.readBytes - before < QUIET_BYTES;
  }

  async stop(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.#child.kill(signal);
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), STOP_MS_MAX);
    const code = await this.#child.exited;
    clearTimeout(timer);
    this.#groups.remove();
    if (signal === "SIGTERM" && code !== 0) this.#expectAlive();
  }

  #expectAlive(): void {
    const ending = this.#child.signalCode ?? this.#child.exitCode;
    if (ending === null) return;
    const log = readFileSync(this.#logFile, "utf8").slice(-LOG_CHARS_SHOWN);
    throw new Error(`Cannot measure: the server ended with ${ending}\n${log}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop("SIGKILL");
  }
}

export function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

/** A file that a running server removes meanwhile counts as empty. */
export function directoryBytes(directory: string): number {
  const sizes = filesIn(directory).map((file) => statSync(file, { throwIfNoEntry: false })?.size);
  return sizes.reduce<number>((sum, bytes) => sum + (bytes ?? 0), 0);
}

/** Only these files leave the cache. The kernel keeps dirty pages, so each file is synced first. */
function dropFromPageCache(directory: string): void {
  for (const file of filesIn(directory)) {
    const descriptor = openSync(file, "r");
    fsyncSync(descriptor);
    const error = libc.posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED);
    closeSync(descriptor);
    if (error !== 0) throw new Error(`Cannot drop "${file}" from the page cache: errno ${error}`);
  }
}
