/** The parts that all rows of `bench backup` share: a command, the load of clients, and the reading of a key. */
import { readFileSync } from "node:fs";
import { attempt } from "../../src/base/errors.ts";
import type { LoadOptions } from "../../src/load/load-generator.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";
import type { Workload } from "../../src/load/workload.ts";
import type { BuiltStore } from "../depth/built-store.ts";
import { CONNECTIONS } from "../depth/depth-node.ts";
import { type Values, keyOf } from "../depth/records.ts";
import type { RecoveryCluster } from "../recovery/nodes.ts";
import { spreadKeys } from "../recovery/read-back.ts";
import { killAtExit } from "../support/cleanup.ts";

export const CLIENT_BUCKET = "clients";
export const POLL_MS = 20;
const SAMPLED_KEYS = 500;

export interface Trial {
  readonly store: BuiltStore;
  readonly values: Values;
  /** Requests a second; 0 for an idle cluster. */
  readonly rate: number;
  readonly warmupMs: number;
  readonly patienceMs: number;
  readonly periodMs: number;
  /** An empty directory. */
  readonly scratch: string;
  /** The path for a whole backup of the store, which outlasts the trial. */
  readonly backup: string;
}

/** A `hutch` command of the cluster's version. */
export class Command {
  peakMib = 0;
  /** 0 while it runs. */
  seconds = 0;
  readonly #child: Bun.Subprocess<"ignore", "ignore", "pipe">;
  readonly #ended: Promise<string>;

  constructor(
    { scratch }: Trial,
    { nodes }: RecoveryCluster,
    words: readonly string[],
    variables: object = {},
  ) {
    const { program, url } = nodes[0]!;
    this.#child = Bun.spawn([...program, ...words, "--url", url], {
      stdio: ["ignore", "ignore", "pipe"],
      env: { ...process.env, ...variables, BUN_BE_BUN: "1", XDG_STATE_HOME: scratch },
    });
    killAtExit(this.#child);
    this.#ended = this.#watch();
  }

  /** The peak of `getrusage` would include the memory of the bench, from before the `exec`. */
  async #watch(): Promise<string> {
    const startMs = performance.now();
    const gauge = setInterval(() => {
      const status = attempt(Error, () => readFileSync(`/proc/${this.#child.pid}/status`, "utf8"));
      this.peakMib = Math.max(
        this.peakMib,
        Number(/^VmHWM:\s+(\d+)/m.exec(status ?? "")?.[1] ?? 0) / 1024,
      );
    }, POLL_MS);
    const [errors] = await Promise.all([this.#child.stderr.text(), this.#child.exited]);
    clearInterval(gauge);
    this.seconds = (performance.now() - startMs) / 1000;
    return errors;
  }

  get isRunning(): boolean {
    return this.seconds === 0;
  }

  /** Requires that it has ended. */
  get cpuSeconds(): number {
    return Number(this.#child.resourceUsage()!.cpuTime.total) / 1e6;
  }

  async succeeded(): Promise<this> {
    const errors = await this.#ended;
    if (this.#child.exitCode !== 0)
      throw new Error(`Cannot measure: the command failed\n${errors}`);
    return this;
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#ended;
  }
}

/** A closed loop on the bucket of the clients. */
export function clientLoad(
  { values }: Trial,
  { nodes }: RecoveryCluster,
  workload: Workload,
): LoadOptions {
  const protocol = hutchProtocol(CLIENT_BUCKET, values.bytes, [], values.windows);
  return {
    targets: nodes.map(({ target }) => target),
    protocol,
    workload,
    connections: CONNECTIONS,
  };
}

/** Throws for anything but the key's value or its absence. */
export async function hasKey(
  { values }: Trial,
  { nodes }: RecoveryCluster,
  bucket: string,
  key: number,
): Promise<boolean> {
  const response = await fetch(
    `${nodes[key % nodes.length]!.url}/v1/kv/${bucket}/${keyOf(key).toString()}`,
  );
  const body = await response.bytes();
  if (response.status === 404) return false;
  if (response.status === 200 && values.of(key).equals(body)) return true;
  throw new Error(`Cannot read key ${key} back: HTTP ${response.status} without its value`);
}

/** Throws unless a sample of the first keys passes the check. */
export async function expectSample(
  keyCount: number,
  isRight: (key: number) => Promise<boolean>,
): Promise<void> {
  for (const key of spreadKeys(keyCount, SAMPLED_KEYS))
    if (!(await isRight(key))) throw new Error(`Cannot trust the run: it has skipped key ${key}`);
}
