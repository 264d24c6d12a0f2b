/** Real nodes in three racks, the faults that they can suffer, and the waits for what follows. */
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ClusterSummary, LayoutSummary } from "../../../src/administration/reports.ts";
import { forEachConcurrently } from "../../../src/cluster/peers/pacing/for-each-concurrently.ts";
import { type Ports, freePorts } from "../../../test/harness/free-port.ts";
import { removeDirectory, temporaryDirectory } from "../../support/cleanup.ts";
import { asHutch } from "../../support/executables.ts";
import { availableMib } from "../../support/process-costs.ts";
import { HOST, RealNode, expectNoExit } from "../real-process.ts";
import { NodeLogs } from "./node-logs.ts";

const RACKS = 3;
const SEEDS = 3;
/** It is no seed, and in the rack that only the restart of all nodes kills. */
const PROFILED_INDEX = 5;
const PROFILE_WRITE_MS_MAX = 60_000;
const AVAILABLE_MIB_MIN = 4096;
const POLL_MS = 250;
const POLLS_AT_ONCE = 4;

export interface RackedOptions {
  readonly size: number;
  readonly partitions: number;
  readonly executable: string;
  /** The longest wait for one condition. */
  readonly patienceMs: number;
  readonly logs: string | undefined;
  readonly profile: string | undefined;
}

export class RackedCluster {
  readonly nodes: RealNode[] = [];
  readonly logs = new NodeLogs();
  readonly #options: RackedOptions;
  readonly #directory = temporaryDirectory("drill");
  /** The last ones are for the node that joins. */
  readonly #ports: readonly Ports[];

  constructor(options: RackedOptions) {
    this.#options = options;
    this.#ports = freePorts(options.size + 1);
  }

  get running(): RealNode[] {
    return this.nodes.filter((node) => node.isRunning);
  }

  rack(number: number): RealNode[] {
    return this.nodes.filter((_, index) => rackOf(index) === number);
  }

  /** Starts one more node. */
  add(): void {
    expectMemory();
    const { size, partitions, executable, logs, profile } = this.#options;
    const index = this.nodes.length;
    const isProfiled = profile !== undefined && index === PROFILED_INDEX;
    const profiler = isProfiled ? ["env", profilerVariable(resolve(profile), size)] : [];
    const kept = logs === undefined ? this.#directory : join(logs, `among-${size}`);
    mkdirSync(kept, { recursive: true });
    this.nodes.push(
      new RealNode({
        name: `n${index + 1}`,
        directory: this.#directory,
        ports: this.#ports[index]!,
        seeds: this.#ports.slice(0, SEEDS).map(({ peer }) => `${HOST}:${peer}`),
        program: [...profiler, ...asHutch(executable)],
        args: ["--rack", `rack${rackOf(index)}`, "--partitions", `${partitions}`],
        logs: kept,
      }),
    );
    if (isProfiled) console.log(`  the profiled node has process id ${this.nodes[index]!.pid}`);
  }

  async kill(nodes: readonly RealNode[]): Promise<void> {
    for (const node of nodes) this.logs.noteKill(node);
    await Promise.all(nodes.map((node) => node.kill()));
  }

  restart(nodes: readonly RealNode[]): void {
    for (const node of nodes) {
      expectMemory();
      node.restart();
    }
  }

  /** Throws if memory is short or a node has exited. */
  look(): void {
    expectMemory();
    expectNoExit();
  }

  /** Lets time pass, while it looks and follows the logs. */
  async watch(forMs: number): Promise<void> {
    const endMs = performance.now() + forMs;
    do {
      await Bun.sleep(Math.min(POLL_MS, endMs - performance.now()));
      this.look();
      for (const node of this.running) this.logs.follow(node);
    } while (performance.now() < endMs);
  }

  /** Returns the moments at which the running nodes marked each of `dead` down, in Unix ms. */
  async untilDetected(dead: readonly RealNode[]): Promise<number[]> {
    const moments = (): (number | undefined)[] =>
      this.running.flatMap((node) => dead.map((member) => this.logs.downSinceMs(node, member)));
    await this.#until(async () => {
      const missing = moments().filter((atMs) => atMs === undefined).length;
      return missing === 0 ? undefined : `${missing} pairs of nodes lack the verdict`;
    });
    return moments().filter((atMs) => atMs !== undefined);
  }

  /**
   * Waits until every running node is ready, sees all the others up, and reads from a layout of all nodes. A node that
   * has said so is asked again only if its log shows that it syncs.
   */
  async untilAllServe(): Promise<void> {
    const waiting = new Set(this.running);
    await this.#until(async () => {
      for (const node of this.running) if (this.logs.isSyncing(node)) waiting.add(node);
      if (waiting.size === 0) return undefined;
      let complaint: string | undefined;
      await forEachConcurrently(POLLS_AT_ONCE, [...waiting], async (node) => {
        if (complaint !== undefined) return;
        this.look();
        const own = await this.#complaintAbout(node);
        if (own === undefined) waiting.delete(node);
        else complaint = `${node.name} ${own}`;
      });
      const syncing = this.running.filter((node) => this.logs.isSyncing(node)).length;
      return `${waiting.size} nodes are not confirmed, ${syncing} sync, and ${complaint ?? "none complains"}`;
    });
  }

  /** The profiled node gets SIGTERM, at which it writes its profile. */
  async close(): Promise<void> {
    const profiled = this.#options.profile === undefined ? undefined : this.nodes[PROFILED_INDEX];
    await this.kill(this.running.filter((node) => node !== profiled));
    if (profiled?.isRunning === true) {
      const timer = setTimeout(() => void profiled.kill(), PROFILE_WRITE_MS_MAX);
      await profiled.kill("SIGTERM");
      clearTimeout(timer);
    }
    removeDirectory(this.#directory);
  }

  async #complaintAbout(node: RealNode): Promise<string | undefined> {
    if (this.logs.isSyncing(node)) return "syncs";
    if ((await node.get("/readyz")) === undefined) return "is not ready";
    const { up = 0 } = (await node.get<ClusterSummary>("/v1/cluster"))?.nodes ?? {};
    if (up !== this.running.length) return `sees ${up} nodes up`;
    const layout = await node.get<LayoutSummary>("/v1/cluster/layout");
    if (layout === undefined) return "does not report its layout";
    const members = layout.nodes.filter(({ partitions }) => partitions > 0).length;
    if (members !== this.nodes.length) return `has a layout of ${members} nodes`;
    const { change } = layout;
    const isRead = change === null || change.readVersion === change.version;
    const isDone = this.running.length < this.nodes.length ? isRead : change === null;
    return isDone ? undefined : `is in a layout change: ${JSON.stringify(change)}`;
  }

  async #until(complaint: () => Promise<string | undefined>): Promise<void> {
    const { patienceMs } = this.#options;
    const deadlineMs = performance.now() + patienceMs;
    for (;;) {
      await this.watch(POLL_MS);
      const why = await complaint();
      if (why === undefined) return;
      if (performance.now() > deadlineMs) throw new Error(`After ${patienceMs / 1000} s, ${why}`);
    }
  }
}

const rackOf = (index: number): number => (index % RACKS) + 1;

function profilerVariable(directory: string, size: number): string {
  return `BUN_OPTIONS=--cpu-prof --cpu-prof-md --cpu-prof-dir=${join(directory, `among-${size}`)}`;
}

function expectMemory(): void {
  const mib = Math.round(availableMib());
  if (mib < AVAILABLE_MIB_MIN)
    throw new Error(`Only ${mib} MiB of memory are free: the drill keeps ${AVAILABLE_MIB_MIN}`);
}
