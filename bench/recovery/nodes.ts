/** Nodes with default settings on copies of a built store, without the permission to yield their cores. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Target } from "../../src/load/lane.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { until } from "../../test/harness/until.ts";
import type { BuiltStore } from "../depth/built-store.ts";
import { HOST } from "../depth/depth-node.ts";
import { warmPageCache } from "../soak/page-cache.ts";
import { removeDirectory, spawnServer } from "../support/cleanup.ts";

const START_MS_MAX = 120_000;
const TICKS_PER_SECOND = 100;
const LOG_CHARS_SHOWN = 1000;
const WITHOUT_YIELDING = process.getuid?.() === 0 ? ["setpriv", "--bounding-set=-sys_nice"] : [];

export class RecoveryNode {
  readonly name: string;
  readonly directory: string;
  readonly target: Target = { hostname: HOST, port: freePort() };
  readonly url: string = `http://${HOST}:${this.target.port}`;
  readonly peer: string = `${HOST}:${freePort()}`;
  readonly program: readonly string[];
  #flags: readonly string[] = [];
  #child: Bun.Subprocess | undefined;
  #startCount = 0;

  constructor(name: string, directory: string, checkout: string) {
    this.name = name;
    this.directory = directory;
    this.program = [process.execPath, join(checkout, "src/cli/main.ts")];
  }

  /** @param flags those of the last start if omitted */
  spawn(flags: readonly string[] = this.#flags): void {
    this.#flags = flags;
    this.#startCount++;
    const places = [
      "--data-dir",
      this.directory,
      "--listen",
      `${HOST}:${this.target.port}`,
      "--peer",
      this.peer,
    ];
    const serve = [
      ...this.program,
      "serve",
      "--node-id",
      this.name,
      "--host",
      this.name,
      ...places,
      ...flags,
    ];
    this.#child = spawnServer([...WITHOUT_YIELDING, ...serve], this.#logFile);
  }

  get #logFile(): string {
    return `${this.directory}.${this.#startCount}.log`;
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    child?.kill("SIGKILL");
    await child?.exited;
  }

  /** "" while the node does not listen, or responds with an error. Throws if it has ended by itself. */
  async text(path: string): Promise<string> {
    const ending = this.#child?.signalCode ?? this.#child?.exitCode ?? null;
    if (ending !== null) {
      const log = readFileSync(this.#logFile, "utf8").slice(-LOG_CHARS_SHOWN);
      throw new Error(`Cannot measure: ${this.name} ended with ${ending}\n${log}`);
    }
    const response = await fetch(this.url + path).catch(() => undefined);
    return response?.ok === true ? response.text() : "";
  }

  async isReady(): Promise<boolean> {
    return (await this.text("/readyz")) !== "";
  }

  async ready(): Promise<void> {
    await until(`${this.name} is ready`, () => this.isReady(), Boolean, START_MS_MAX);
  }

  /** The sum over all labels; 0 for a node that does not listen yet. */
  async metric(name: string): Promise<number> {
    const samples = (await this.text("/metrics")).matchAll(
      new RegExp(`^${name}(?:\\{.*\\})? (\\S+)`, "gm"),
    );
    return samples.reduce((sum, [, value]) => sum + Number(value), 0);
  }

  /** The CPU seconds so far of the event loop, and of all threads. */
  cpuSeconds(): readonly [loop: number, all: number] {
    const of = (file: string): number => {
      const fields = this.#proc(file).split(") ")[1]?.split(" ") ?? [];
      return (Number(fields[11] ?? 0) + Number(fields[12] ?? 0)) / TICKS_PER_SECOND;
    };
    return [of(`task/${this.#child?.pid}/stat`), of("stat")];
  }

  anonymousMib(): number {
    const sizes = this.#proc("status").matchAll(/^Rss(?:Anon|Shmem):\s+(\d+)/gm);
    return sizes.reduce((sum, [, kib]) => sum + Number(kib) / 1024, 0);
  }

  #proc(file: string): string {
    return this.#child === undefined
      ? ""
      : readFileSync(`/proc/${this.#child.pid}/${file}`, "utf8");
  }
}

export class RecoveryCluster {
  readonly nodes: RecoveryNode[];
  readonly #store: BuiltStore;

  private constructor(store: BuiltStore, length: number, directory: () => string) {
    this.#store = store;
    this.nodes = Array.from(
      { length },
      (_, at) => new RecoveryNode(`n${at + 1}`, directory(), store.checkout),
    );
  }

  static async start(
    store: BuiltStore,
    count: number,
    flags: readonly string[] = [],
  ): Promise<RecoveryCluster> {
    const cluster = new RecoveryCluster(store, count, () => store.copy());
    await warmPageCache([cluster.nodes[0]!.directory]);
    return cluster.#spawn(flags);
  }

  /** A new cluster of the store's version, without its keys. */
  static startEmpty(store: BuiltStore, count: number): Promise<RecoveryCluster> {
    return new RecoveryCluster(store, count, () => store.emptyDirectory()).#spawn([]);
  }

  async #spawn(flags: readonly string[]): Promise<this> {
    const { nodes } = this;
    for (const node of nodes) node.spawn([...this.#seeds(nodes.length), ...flags]);
    await Promise.all(nodes.map((node) => node.ready()));
    return this;
  }

  #seeds(count: number): string[] {
    return count === 1
      ? []
      : [
          "--seeds",
          this.nodes
            .slice(0, count)
            .map(({ peer }) => peer)
            .join(),
        ];
  }

  /** Starts an empty node. */
  add(flags: readonly string[], checkout: string = this.#store.checkout): RecoveryNode {
    const node = new RecoveryNode(
      `n${this.nodes.length + 1}`,
      this.#store.emptyDirectory(),
      checkout,
    );
    node.spawn([...this.#seeds(2), ...flags]);
    this.nodes.push(node);
    return node;
  }

  /** Settles when the first two nodes see the third one down. */
  async killThird(): Promise<void> {
    await this.nodes[2]!.kill();
    for (const node of this.nodes.slice(0, 2))
      await until(
        "n3 is down",
        () => node.text("/v1/cluster"),
        (text) => /"down":\s*1/.test(text),
        START_MS_MAX,
      );
  }

  /** The layout has the last node, and no change is under way. */
  async isChanged(): Promise<boolean> {
    const { version, change } = JSON.parse(await this.nodes[0]!.text("/v1/cluster/layout"));
    return version > 1 && change === null;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    for (const { directory } of this.nodes) removeDirectory(directory);
  }
}
