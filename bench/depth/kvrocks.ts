/**
 * The peer: Kvrocks, a server on RocksDB, with the same keys and values. It has its defaults, except for a block cache
 * that fits into the memory limit, and zstd in all levels as in hutch. The keys are written in order and without a log,
 * which leaves tables that do not overlap: the best shape for reads.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import type { KeyChoice } from "../../src/load/key-choice.ts";
import { Tally } from "../../src/load/tally.ts";
import { removeDirectory, spawnServer, temporaryDirectory } from "../support/cleanup.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { CONNECTIONS, HOST } from "./depth-node.ts";
import type { Limit } from "./limits.ts";
import { type ValuesName, keyOf, valueOf } from "./records.ts";
import { ServerProcess } from "./server-process.ts";

export const KVROCKS = Bun.which(process.env["KVROCKS"] ?? "kvrocks");
export const KVROCKS_ADVICE =
  'Kvrocks was not found: install it with "micromamba create -n kvrocks -c conda-forge kvrocks", ' +
  "and put it on PATH or name the program in the variable KVROCKS.";
const BLOCK_CACHE_MIB = 128;

export function kvrocksCommand(program: string, directory: string, port: number): string[] {
  return [
    ...[program, "--bind", HOST, "--port", `${port}`, "--dir", directory, "--log-dir", "stdout"],
    ...["--rocksdb.block_cache_size", `${BLOCK_CACHE_MIB}`],
    ...["--rocksdb.compression", "zstd", "--rocksdb.compression_start_level", "0"],
  ];
}

export class Kvrocks {
  readonly directory: string;
  readonly #program: string;
  readonly #parent: string;
  readonly #port = freePort();
  #clients: Redis[] = [];
  #process: ServerProcess | undefined;

  constructor(program: string, parent?: string) {
    this.#program = program;
    this.#parent = temporaryDirectory("kvrocks", parent);
    this.directory = join(this.#parent, "data");
    mkdirSync(this.directory);
  }

  get process(): ServerProcess {
    if (this.#process === undefined) throw new Error("Cannot use Kvrocks: it was not started");
    return this.#process;
  }

  /** The writer is a process of its own, so that the bench can build its store meanwhile. */
  async fill(keyCount: number, values: ValuesName = "base64"): Promise<void> {
    await this.start([], ["--rocksdb.write_options.disable_wal", "yes"]);
    const script = join(import.meta.dir, "fill-kvrocks.ts");
    const log = join(this.#parent, "fill.log");
    const writer = spawnServer(
      [process.execPath, script, `${this.#port}`, `${keyCount}`, values],
      log,
    );
    if ((await writer.exited) !== 0)
      throw new Error(`Cannot fill Kvrocks: ${await Bun.file(log).text()}`);
    await this.#stop("SIGTERM");
  }

  async start(limits: readonly Limit[], flags: readonly string[] = []): Promise<void> {
    const command = [...kvrocksCommand(this.#program, this.directory, this.#port), ...flags];
    this.#process = new ServerProcess(command, this.directory, limits);
    const options = { host: HOST, port: this.#port, retryStrategy: () => 100 };
    // One more connection reads the hot key. Until the server listens, connections fail and are tried again.
    this.#clients = Array.from({ length: CONNECTIONS + 1 }, () =>
      new Redis(options).on("error", () => undefined),
    );
    await this.process.expect("Kvrocks is ready", () =>
      this.#clients.every(({ status }) => status === "ready"),
    );
  }

  get(key: number, connection: number = CONNECTIONS): Promise<Buffer | null> {
    return this.#clients[connection]!.getBuffer(keyOf(key).toString());
  }

  /** Begins a full synchronisation. */
  async follow(primary: Kvrocks): Promise<void> {
    await this.#clients[0]!.slaveof(HOST, primary.#port);
  }

  /** A closed loop on every connection, as `runLoad` makes it for a node. */
  async read(choose: KeyChoice, seconds: number): Promise<Tally> {
    const tally = new Tally();
    const lanes = Array.from({ length: CONNECTIONS }, async (_, connection) => {
      while (tally.endedMs === 0) {
        const key = choose();
        const startMs = performance.now();
        const value = await this.get(key, connection);
        if (value?.equals(valueOf(key)) !== true) tally.problem("wrong body");
        else if (tally.endedMs === 0) tally.latencies.read.record(performance.now() - startMs);
      }
    });
    await Promise.all([...lanes, Bun.sleep(seconds * 1000).then(() => tally.end())]);
    return tally;
  }

  async #stop(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    for (const client of this.#clients) client.disconnect();
    await this.#process?.stop(signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop("SIGKILL");
    removeDirectory(this.#parent);
  }
}
