/** The real program as a child process: nodes on free ports with data in a directory of their own, and single commands. */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RUNTIME_SETTINGS } from "../../src/cli/serve/runtime-settings.ts";
import { hutchProgram } from "./program.ts";
import { freePort } from "./free-port.ts";
import { timeoutsFor } from "./timeouts.ts";
import { until } from "./until.ts";

/** Nothing of this machine's own configuration reaches a test. */
function cleanEnvironment(
  extra: Readonly<Record<string, string>> = {},
  checkout?: string,
  preloads?: readonly string[],
): Record<string, string | undefined> {
  // A node has to find its runtime settings by itself, as it does outside the tests.
  const isPassedOn = (name: string): boolean =>
    !name.startsWith("HUTCH_") && !(name in RUNTIME_SETTINGS);
  const own = Object.entries(process.env).filter(([name]) => isPassedOn(name));
  return {
    ...Object.fromEntries(own),
    ...hutchProgram(checkout, preloads).environment,
    NO_COLOR: "1",
    ...extra,
  };
}

export interface Finished {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CommandOptions {
  readonly environment?: Readonly<Record<string, string>>;
  readonly input?: string;
  readonly directory?: string;
  /** Whose program it is; this one without it. */
  readonly checkout?: string;
}

/** Runs `hutch ARGS` to its end. */
export async function hutch(
  args: readonly string[],
  options: CommandOptions = {},
): Promise<Finished> {
  const child = Bun.spawn([...hutchProgram(options.checkout).words, ...args], {
    env: cleanEnvironment(options.environment, options.checkout),
    stdin: options.input === undefined ? "ignore" : new TextEncoder().encode(options.input),
    stdout: "pipe",
    stderr: "pipe",
    ...(options.directory === undefined ? {} : { cwd: options.directory }),
  });
  const [stdout, stderr, exitCode] = await Promise.all([
    child.stdout.text(),
    child.stderr.text(),
    child.exited,
  ]);
  return { exitCode, stdout, stderr };
}

/** Starts `hutch ARGS`, which stays until it is told to end. */
export function startCommand(
  args: readonly string[],
  { environment, directory, checkout }: Omit<CommandOptions, "input"> = {},
) {
  const timeouts = args[0] === "serve" || args[0] === "cluster" ? timeoutsFor(args) : {};
  const child = Bun.spawn([...hutchProgram(checkout).words, ...args], {
    env: cleanEnvironment({ ...timeouts, ...environment }, checkout),
    ...(directory === undefined ? {} : { cwd: directory }),
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  const printed = new Collected(child.stdout);
  const noted = new Collected(child.stderr);
  return {
    pid: child.pid,
    exited: child.exited,
    /** What it has printed once `text` is among it; all of it where it ends before. */
    until: (text: string): Promise<string> => printed.until(text),
    /** The same of standard error. Without `text`, it waits for the end. */
    untilNoted: (text?: string): Promise<string> => noted.until(text),
    signal: (signal: NodeJS.Signals): void => child.kill(signal),
    async end(signal: NodeJS.Signals): Promise<number> {
      child.kill(signal);
      return child.exited;
    },
  };
}

/** A terminal that says nothing for so long has said all. */
const TERMINAL_QUIET_MS = 50;

/** Runs `hutch ARGS` on a terminal of its own, to its end or, where `untilText` is given, to Ctrl-C once that is shown. */
export async function runInTerminal(
  args: readonly string[],
  columns: number,
  untilText?: string,
): Promise<{ exitCode: number; output: string }> {
  let output = "";
  let isEnded = false;
  const { NO_COLOR: _, ...environment } = cleanEnvironment();
  const child = Bun.spawn([...hutchProgram().words, ...args], {
    env: { ...environment, TERM: "xterm-256color" },
    terminal: {
      cols: columns,
      rows: 24,
      data(terminal, bytes) {
        output += new TextDecoder().decode(bytes);
        if (isEnded || untilText === undefined || !output.includes(untilText)) return;
        isEnded = true;
        terminal.write("\x03");
      },
    },
  });
  const exitCode = await child.exited;
  // What it wrote last may still be on its way.
  for (let seen = -1; seen !== output.length; await Bun.sleep(TERMINAL_QUIET_MS))
    seen = output.length;
  child.terminal?.close();
  return { exitCode, output };
}

/** All that a stream has said so far. */
class Collected {
  #text = "";
  #isOver = false;
  #changed = Promise.withResolvers<void>();

  constructor(stream: ReadableStream<Uint8Array>) {
    void this.#collect(stream);
  }

  async #collect(stream: ReadableStream<Uint8Array>): Promise<void> {
    const decoder = new TextDecoder();
    for await (const chunk of stream) this.#take(decoder.decode(chunk, { stream: true }));
    this.#isOver = true;
    this.#take("");
  }

  #take(text: string): void {
    this.#text += text;
    const { resolve } = this.#changed;
    this.#changed = Promise.withResolvers();
    resolve();
  }

  /** Without `text`, it waits for the end. */
  async until(text?: string): Promise<string> {
    while (!this.#isOver && (text === undefined || !this.#text.includes(text)))
      await this.#changed.promise;
    return this.#text;
  }
}

/** A node that is stopped at birth answers nothing, and must not hold up the test. */
const READY_ANSWER_MS = 1000;
/** A node of a drill may have much to recover. */
const READY_MS_MAX = 15 * 60_000;
const READY_POLL_MS = 10;

export interface StartOptions {
  /** 127.0.0.1 without it. */
  readonly host?: string;
  readonly port?: number;
  readonly args?: readonly string[];
  /** Besides what every node gets. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The node has a certificate: it is asked by https, and believed. */
  readonly tls?: boolean;
  /** Where it runs; paths of its configuration are relative to it. */
  readonly directory?: string;
  /** Whose program it is; this one without it. */
  readonly checkout?: string;
  /** Modules that its process loads first. */
  readonly preloads?: readonly string[];
  /** Its limit of file descriptors. */
  readonly openFilesMax?: number;
  /** Called at once, before the node is ready. */
  readonly onSpawn?: (node: NodeProcess) => void;
}

export class NodeProcess {
  readonly url: string;
  readonly child: Bun.Subprocess<"ignore", "pipe", "pipe">;
  readonly #stderr: Collected;

  private constructor(url: string, child: Bun.Subprocess<"ignore", "pipe", "pipe">) {
    this.url = url;
    this.child = child;
    this.#stderr = new Collected(child.stderr);
    void child.stdout.text();
  }

  /** Starts `hutch serve` and waits until it is ready. */
  static async start(dataDir: string, options: StartOptions = {}): Promise<NodeProcess> {
    const { port = freePort(), args = [], environment, tls = false, onSpawn } = options;
    const { host = "127.0.0.1", directory = process.cwd(), checkout, preloads } = options;
    const peer = args.includes("--peer") ? [] : ["--peer", `127.0.0.1:${freePort()}`];
    const own = ["--listen", `${host}:${port}`, "--data-dir", dataDir, ...peer];
    const words = [...hutchProgram(checkout, preloads).words, "serve", ...own, ...args];
    if (options.openFilesMax !== undefined)
      words.unshift("sh", "-c", `ulimit -n ${options.openFilesMax} && exec "$@"`, "sh");
    const child = Bun.spawn(words, {
      cwd: directory,
      env: cleanEnvironment({ ...timeoutsFor(args), ...environment }, checkout, preloads),
      stdin: "ignore",
      stdout: "pipe",
      stderr: "pipe",
    });
    const node = new NodeProcess(`${tls ? "https" : "http"}://${host}:${port}`, child);
    onSpawn?.(node);
    await until(
      `${node.url} is ready`,
      () => node.#isReady(),
      Boolean,
      READY_MS_MAX,
      READY_POLL_MS,
    );
    return node;
  }

  async #isReady(): Promise<boolean> {
    const end = this.child.exitCode ?? this.child.signalCode;
    if (end !== null) throw new Error(`the node ended with ${end}: ${await this.log()}`);
    const signal = AbortSignal.timeout(READY_ANSWER_MS);
    return fetch(`${this.url}/readyz`, { signal, tls: { rejectUnauthorized: false } }).then(
      ({ ok }) => ok,
      () => false,
    );
  }

  /** Sends a signal and waits for the end. */
  async end(signal: "SIGTERM" | "SIGINT" | "SIGKILL"): Promise<number> {
    this.child.kill(signal);
    return this.child.exited;
  }

  /** The kernel's record of the peak of its memory, which misses no short spike, without the pages of mapped files. */
  peakMiB(): number {
    const status = readFileSync(`/proc/${this.child.pid}/status`, "utf8");
    const kibOf = (name: string): number =>
      Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)![1]);
    return (kibOf("VmHWM") - kibOf("RssFile")) / 1024;
  }

  /** The log, once it contains `text` or the node has ended. */
  log(text?: string): Promise<string> {
    return this.#stderr.until(text);
  }

  key(bucket: string, key: string): string {
    return `${this.url}/v1/kv/${bucket}/${key}`;
  }
}

export interface ClusterOptions {
  /** For every node, behind what the helper sets; a small `--partitions` makes views readable. */
  readonly args?: readonly string[];
  /** An address for each node, and one port for all: so that one name can stand for them. */
  readonly hosts?: readonly string[];
  /** For one node, by its index. */
  readonly argsOf?: (index: number) => readonly string[];
  /** Where the data of one node are; below the directory of the cluster without it. */
  readonly dataDirOf?: (index: number) => string;
  /** For one node, besides what every node gets. */
  readonly environmentOf?: (index: number) => Readonly<Record<string, string>>;
  /** Whose program one node runs, asked whenever it starts; this one without it. */
  readonly checkoutOf?: (index: number) => string | undefined;
  /** Modules that each process loads first. The nodes then run from the source. */
  readonly preloads?: readonly string[];
  /** With `false` the nodes share the default rack. Otherwise each has its own. */
  readonly hasRacks?: boolean;
  /** With `false` a single node runs standalone. */
  readonly hasSeeds?: boolean;
  /** `args` give the nodes a certificate, so their URLs begin with https. */
  readonly tls?: boolean;
  /** Called for each process, before it is ready. */
  readonly onSpawn?: (node: NodeProcess) => void;
}

/** Ends a process; the other signals leave it there. */
const FINAL_SIGNALS: readonly string[] = ["SIGKILL", "SIGTERM", "SIGINT"];

/** Several nodes `n1`, `n2`, ... that know each other, with data and addresses that outlive restarts. Indexes count from 0. */
export class ClusterProcess {
  readonly directory: string;
  readonly #options: ClusterOptions;
  readonly #ports: readonly number[];
  readonly #peerPorts: readonly number[];
  readonly #nodes: (NodeProcess | undefined)[];

  private constructor(count: number, directory: string, options: ClusterOptions) {
    const ports = new Set<number>();
    while (ports.size < 2 * count) ports.add(freePort());
    this.directory = directory;
    this.#options = options;
    const [shared] = ports;
    this.#ports = options.hosts?.map(() => shared!) ?? [...ports].slice(0, count);
    this.#peerPorts = [...ports].slice(count);
    this.#nodes = this.#ports.map(() => undefined);
  }

  /** Starts `count` nodes at once with data in `directory`, and waits until all are ready. */
  static async start(
    count: number,
    directory: string,
    options: ClusterOptions = {},
  ): Promise<ClusterProcess> {
    const cluster = new ClusterProcess(count, directory, options);
    const starts = cluster.#ports.map((_, index) => cluster.restart(index));
    try {
      await Promise.all(starts);
    } catch (error) {
      // The others may wait for the one that failed.
      await cluster.stop();
      await Promise.allSettled(starts);
      throw error;
    }
    return cluster;
  }

  get size(): number {
    return this.#ports.length;
  }

  url(index: number): string {
    return `${this.#options.tls ? "https" : "http"}://${this.#hostOf(index)}:${this.#ports[index]}`;
  }

  #hostOf(index: number): string {
    return this.#options.hosts?.[index] ?? "127.0.0.1";
  }

  get urls(): readonly string[] {
    return this.#ports.map((_, index) => this.url(index));
  }

  peerAddress(index: number): string {
    return `127.0.0.1:${this.#peerPorts[index]}`;
  }

  dataDir(index: number): string {
    return this.#options.dataDirOf?.(index) ?? join(this.directory, `n${index + 1}`);
  }

  key(index: number, bucket: string, key: string): string {
    return `${this.url(index)}/v1/kv/${bucket}/${key}`;
  }

  /** The process of a node that runs. */
  node(index: number): NodeProcess {
    const node = this.#nodes[index];
    if (node === undefined) throw new Error(`n${index + 1} does not run`);
    return node;
  }

  /** Sends a signal and, where it ends the process, waits for the end. */
  async kill(index: number, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const node = this.node(index);
    node.child.kill(signal);
    if (!FINAL_SIGNALS.includes(signal)) return;
    await node.child.exited;
    this.#nodes[index] = undefined;
  }

  /** Starts a node that does not run on its own data, with `args` besides its usual ones, and waits until it is ready. */
  async restart(index: number, args: readonly string[] = []): Promise<NodeProcess> {
    const seeds = this.#ports.map((_, each) => this.peerAddress(each)).join(",");
    const identity = ["--node-id", `n${index + 1}`, "--peer", this.peerAddress(index)];
    const { hasRacks = true, hasSeeds = true, tls = false, onSpawn } = this.#options;
    const rack = hasRacks ? ["--rack", `rack${index + 1}`] : [];
    const place = [...(hasSeeds ? ["--seeds", seeds] : []), ...rack, "--preset", "local"];
    const own = [...(this.#options.args ?? []), ...(this.#options.argsOf?.(index) ?? [])];
    const checkout = this.#options.checkoutOf?.(index);
    return NodeProcess.start(this.dataDir(index), {
      host: this.#hostOf(index),
      port: this.#ports[index]!,
      args: [...identity, ...place, ...own, ...args],
      environment: this.#options.environmentOf?.(index) ?? {},
      ...(checkout === undefined ? {} : { checkout }),
      preloads: this.#options.preloads ?? [],
      tls,
      onSpawn: (spawned) => {
        this.#nodes[index] = spawned;
        onSpawn?.(spawned);
      },
    });
  }

  /** Kills whatever still runs. */
  async stop(): Promise<void> {
    await Promise.all(
      this.#nodes.map((node, index) => (node === undefined ? undefined : this.kill(index))),
    );
  }
}

/** Runs `body` with `count` nodes of one cluster, which are killed afterwards; their data go, too. */
export async function withCluster(
  count: number,
  body: (cluster: ClusterProcess) => Promise<void>,
  options: ClusterOptions = {},
): Promise<void> {
  await withDirectory(async (directory) => {
    const cluster = await ClusterProcess.start(count, directory, options);
    try {
      await body(cluster);
    } finally {
      await cluster.stop();
    }
  });
}

/** Runs `body` with a directory that is gone afterwards. */
export async function withDirectory(
  body: (directory: string) => Promise<void>,
  parent: string = tmpdir(),
): Promise<void> {
  const directory = mkdtempSync(join(parent, "hutch-e2e-"));
  try {
    await body(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Runs `body` with a node of its own, which is killed afterwards if it still runs. */
export async function withNode(
  body: (node: NodeProcess, dataDir: string) => Promise<void>,
  args: readonly string[] = [],
): Promise<void> {
  await withDirectory(async (directory) => {
    const dataDir = join(directory, "n1");
    const node = await NodeProcess.start(dataDir, { args });
    try {
      await body(node, dataDir);
    } finally {
      await node.end("SIGKILL");
    }
  });
}
