/**
 * The load generator of `src/load/load-generator.ts` for calls that share one connection to each node. It has the same
 * keys, values, loops and deadlines. `connections` is the number of calls in flight, each of which stays with its node.
 */
import type { Target } from "../../src/load/lane.ts";
import type { LoadOptions } from "../../src/load/load-generator.ts";
import { KEY_BYTES, KEY_TEXT, WINDOWS, noiseWindows } from "../../src/load/protocol.ts";
import { Tally } from "../../src/load/tally.ts";
import type { Operation } from "../../src/load/workload.ts";
import type { Caller } from "./caller.ts";
import type { RunningLoad } from "./run-load.ts";

const WAKE_MS = 1;
const DRAIN_MS = 5000;

/** A load of reads and writes that any store can take. */
export interface StoreLoad extends Omit<LoadOptions, "protocol"> {
  readonly valueBytes: number;
  /** Ends with a slash. */
  readonly keyPrefix?: string;
  /** The ends of the values; by default they do not compress. */
  readonly windows?: readonly Buffer[];
}

export class CallLoad implements RunningLoad {
  tally = new Tally();
  readonly #connect: (target: Target) => Promise<Caller>;
  readonly #options: StoreLoad;
  readonly #windows: readonly Buffer[];
  #callers: Caller[] = [];
  /** One entry for each call that may begin, in the order in which they came free. */
  readonly #idle: Caller[] = [];
  #intervalMs = 0;
  #wake: ReturnType<typeof setInterval> | undefined;
  #startedMs = 0;
  #issued = 0;
  #running = 0;
  #isOver = false;

  constructor(connect: (target: Target) => Promise<Caller>, options: StoreLoad) {
    this.#connect = connect;
    this.#options = options;
    this.#windows = options.windows ?? noiseWindows(options.valueBytes - KEY_BYTES);
  }

  async start(): Promise<void> {
    const { targets, connections, ratePerSecond = Infinity } = this.#options;
    this.#callers = await Promise.all(targets.map(this.#connect));
    for (let i = 0; i < connections; i++) this.#idle.push(this.#callers[i % targets.length]!);
    this.tally = new Tally();
    this.setRate(ratePerSecond);
    if (this.#intervalMs > 0) this.#wake = setInterval(() => this.#onWake(), WAKE_MS);
    this.#issueDue();
  }

  setRate(ratePerSecond: number): void {
    this.#intervalMs = 1000 / ratePerSecond;
    this.#startedMs = performance.now();
    this.#issued = 0;
  }

  async finished(): Promise<void> {
    while (!this.#isOver || this.#running > 0) await Bun.sleep(5);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    clearInterval(this.#wake);
    const deadlineMs = performance.now() + DRAIN_MS;
    while (this.#running > 0 && performance.now() < deadlineMs) await Bun.sleep(1);
    if (this.#running > 0) this.tally.problem("unanswered", this.#running);
    this.#running = 0;
    for (const caller of this.#callers.splice(0)) caller.close();
  }

  #onWake(): void {
    const due = Math.floor((performance.now() - this.#startedMs) / this.#intervalMs) + 1;
    this.#issueDue();
    if (this.#options.patienceMs === undefined || this.#isOver || due <= this.#issued) return;
    this.tally.problem("not sent", due - this.#issued);
    this.#issued = due;
  }

  #issueDue(): void {
    const nowMs = performance.now();
    while (this.#idle.length > 0 && !this.#isOver) {
      const dueMs =
        this.#intervalMs === 0 ? nowMs : this.#startedMs + this.#issued * this.#intervalMs;
      if (dueMs > nowMs) return;
      const operation: Operation = { kind: "read", key: 0 };
      if (this.#options.workload.next(operation))
        this.#issue(this.#idle.shift()!, operation, dueMs);
      else this.#isOver = true;
    }
  }

  #issue(caller: Caller, { kind, key }: Operation, dueMs: number): void {
    const { keyPrefix = "", patienceMs = Infinity } = this.#options;
    const name = `${key}`.padStart(KEY_BYTES, KEY_TEXT);
    const value = Buffer.concat([Buffer.from(name), this.#windows[key % WINDOWS]!]);
    const done = (result: Buffer | string): void => {
      const ms = performance.now() - dueMs;
      if (ms > patienceMs) this.tally.problem("given up");
      else if (typeof result === "string") this.tally.problem(result);
      else if (kind === "read" && !result.includes(value)) this.tally.problem("wrong body");
      else this.tally.latencies[kind].record(ms);
      this.#running--;
      this.#idle.push(caller);
      this.#issueDue();
    };
    this.#issued++;
    this.#running++;
    this.tally.requests++;
    if (kind === "read") caller.read(keyPrefix + name, done);
    else caller.write(keyPrefix + name, value, done);
  }
}
