/** A node of the bench: `hutch serve` on a data directory, under the limits, with a cold page cache at every start. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { LoadOptions } from "../../src/load/load-generator.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";
import type { Workload } from "../../src/load/workload.ts";
import { freePort } from "../../test/harness/free-port.ts";
import type { BuiltStore } from "./built-store.ts";
import type { Limit } from "./limits.ts";
import { BUCKET, VALUE_BYTES, VALUE_WINDOWS } from "./records.ts";
import { ServerProcess } from "./server-process.ts";

export const HOST = "127.0.0.1";
export const CONNECTIONS = 64;

/** What all measurements of one run share. */
export interface Setting {
  readonly limits: readonly Limit[];
  readonly rounds: number;
  /** The length of a round of load. */
  readonly seconds: number;
  /** Cold reads before the first round, during which code is compiled and filters and indexes are read. */
  readonly warmupSeconds: number;
  /** Background work that takes longer is not awaited, and its figure is marked as unfinished. */
  readonly patienceMs: number;
}

export class DepthNode {
  readonly directory: string;
  readonly peerAddress = `${HOST}:${freePort()}`;
  readonly #port = freePort();
  readonly #checkout: string;
  readonly #limits: readonly Limit[];
  #process: ServerProcess | undefined;

  constructor(
    store: BuiltStore,
    { limits }: Pick<Setting, "limits">,
    directory: string = store.copy(),
  ) {
    this.directory = directory;
    this.#checkout = store.checkout;
    this.#limits = limits;
  }

  get process(): ServerProcess {
    if (this.#process === undefined) throw new Error("Cannot use the node: it was not started");
    return this.#process;
  }

  /** Settles when the node is ready. */
  async start(flags: readonly string[] = []): Promise<void> {
    this.spawn(flags);
    await this.process.expect("the node is ready", () => this.isReady());
  }

  spawn(flags: readonly string[]): void {
    const command = [
      ...[process.execPath, "--preload", join(import.meta.dir, "report-heap.ts")],
      ...[join(this.#checkout, "src", "cli", "main.ts"), "serve", "--data-dir", this.directory],
      ...["--listen", `${HOST}:${this.#port}`, "--peer", this.peerAddress],
      ...["--node-id", `n${this.#port}`, "--log-level", "warn", ...flags],
    ];
    this.#process = new ServerProcess(command, this.directory, this.#limits);
  }

  fetch(path: string, init?: RequestInit): Promise<Response> {
    return fetch(`http://${HOST}:${this.#port}${path}`, init);
  }

  /** A node that does not listen yet is not ready. */
  isReady(): Promise<boolean> {
    return this.fetch("/readyz").then(
      ({ ok }) => ok,
      () => false,
    );
  }

  async metric(name: string): Promise<number> {
    const page = await (await this.fetch("/metrics")).text();
    const value = new RegExp(`^${name} (\\S+)`, "m").exec(page)?.[1];
    if (value === undefined) throw new Error(`Cannot read the metric "${name}": it is missing`);
    return Number(value);
  }

  /** The heap after a full garbage collection, with the buffers that it refers to. */
  async heapBytes(): Promise<number> {
    const file = `${this.directory}.heap`;
    rmSync(file, { force: true });
    this.process.signal("SIGUSR2");
    await this.process.expect("the node reports its heap", () => existsSync(file));
    return Number(readFileSync(file, "utf8"));
  }

  load(workload: Workload, headers: readonly string[] = []): LoadOptions {
    const targets = [{ hostname: HOST, port: this.#port }];
    const protocol = hutchProtocol(BUCKET, VALUE_BYTES, headers, VALUE_WINDOWS);
    return { targets, protocol, workload, connections: CONNECTIONS };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process?.stop("SIGKILL");
    rmSync(this.directory, { recursive: true });
  }
}
