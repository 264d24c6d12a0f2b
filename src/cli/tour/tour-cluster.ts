/**
 * The cluster of `hutch tour`: three nodes and a later fourth on free ports, data in a directory that goes with
 * them, logs kept for the case that something fails.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { SETTING_KEYS, variableName } from "../../config.ts";
import { type NodePlan, planCluster } from "../cluster/cluster-plan.ts";
import { ChildNode, Crew } from "../cluster/crew.ts";
import { TypingMistake } from "../console/terminal.ts";

const NODES = 3;
const NODES_MAX = NODES + 1;
/** Below the ports that the system gives to outgoing connections, so that a node that restarts finds its own again. */
const PORT_MIN = 12_000;
const PORT_MAX = 32_000;
const PORT_ATTEMPTS_MAX = 100;
const START_MS_MAX = 60_000;
const LOOK_MS = 20;
/** The limit on the final log lines that are kept of a node. */
const LOG_LINES_MAX = 20;

export class TourCluster extends Crew {
  readonly #directory: string;
  readonly #fourth: NodePlan;
  readonly #lines: string[] = [];

  constructor() {
    // Removes the variables that configure another node, as in a container.
    for (const name of ["HUTCH_CONFIG", ...SETTING_KEYS.map(variableName)])
      delete process.env[name];
    const directory = mkdtempSync(join(tmpdir(), "hutch-tour-"));
    const port = freePorts(2 * NODES_MAX);
    const options = {
      nodes: `${NODES}`,
      racks: `${NODES_MAX}`,
      basePort: `${port}`,
      peerBasePort: `${port + NODES_MAX}`,
      dataDir: directory,
      partitions: "16",
    };
    super(planCluster(options, { preset: "local" }));
    this.#directory = directory;
    this.#fourth = planCluster({ ...options, nodes: `${NODES_MAX}` }, { preset: "local" })[NODES]!;
  }

  async start(): Promise<void> {
    for (const node of this.nodes) void node.start();
    await this.#until(() => this.nodes.every(({ isReady }) => isReady));
  }

  url(index: number): string {
    return this.nodes[index]!.plan.url;
  }

  pid(index: number): number {
    return this.nodes[index]!.pid ?? 0;
  }

  async kill(index: number): Promise<void> {
    const node = this.nodes[index]!;
    node.signal("SIGKILL");
    await this.#until(() => !node.isRunning);
  }

  async restart(index: number): Promise<void> {
    const node = this.nodes[index]!;
    void node.start();
    await this.#until(() => node.isReady);
  }

  async startFourth(): Promise<void> {
    this.nodes.push(new ChildNode(this.#fourth, this));
    await this.restart(NODES);
  }

  /** Ends all nodes and removes their data. */
  async remove(): Promise<void> {
    for (const node of this.nodes) node.stop();
    await this.#until(() => !this.isRunning);
    this.removeNow();
  }

  /** For a process that is about to end; the system ends its nodes with it. */
  removeNow(): void {
    for (const node of this.nodes) node.signal("SIGKILL");
    rmSync(this.#directory, { recursive: true, force: true });
  }

  logged(node: ChildNode, line: string): void {
    this.#lines.push(`${node.plan.id} | ${line}`);
    if (this.#lines.length > LOG_LINES_MAX) this.#lines.shift();
  }

  async #until(isSo: () => boolean): Promise<void> {
    const deadlineMs = performance.now() + START_MS_MAX;
    while (!isSo()) {
      if (performance.now() > deadlineMs)
        throw new HutchError("unavailable", `Cannot go on: ${this.#lines.join("\n")}`);
      await Bun.sleep(LOOK_MS);
    }
  }
}

/** The first of as many free ports in a row as there are nodes. */
function freePorts(count: number): number {
  for (let attempt = 0; attempt < PORT_ATTEMPTS_MAX; attempt++) {
    const first = PORT_MIN + Math.floor(Math.random() * (PORT_MAX - PORT_MIN));
    if (Array.from({ length: count }, (_, index) => first + index).every(isFree)) return first;
  }
  const advice = `stop a program that listens on a port from ${PORT_MIN} to ${PORT_MAX}`;
  throw new TypingMistake(`Cannot find ${count} free ports in a row`, advice, "port-in-use");
}

function isFree(port: number): boolean {
  try {
    Bun.listen({ hostname: "127.0.0.1", port, socket: { data: () => undefined } }).stop(true);
    return true;
  } catch {
    return false;
  }
}
