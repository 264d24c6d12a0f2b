/**
 * Supervises nodes as child processes: tracks which ones run, schedules restarts, and determines
 * the exit code. With several clusters on one machine, each cluster is such a child.
 *
 * A node that got the Ctrl-C of the terminal *and* our SIGTERM would take the second for "stop at
 * once"; so it is in a process group of its own, as all of them are (`self.ts`).
 */
import { renameSync, rmSync } from "node:fs";
import { HutchError } from "../../base/errors.ts";
import type { NodePlan } from "./cluster-plan.ts";
import { EXIT } from "../console/exit-codes.ts";
import { eachLine } from "../console/lines.ts";
import { howItEnded, selfCommand } from "../console/self.ts";
import { READY_MARK } from "../console/terminal.ts";

/** The identity of a child, and its program arguments. */
export interface ChildPlan {
  readonly id: string;
  readonly args: readonly string[];
}

/** The suffix for the data directory of a node that is no longer a member. */
export const ASIDE = ".removed";

/**
 * A node that has left cannot restart with its data. This replaces data set aside earlier under the
 * same name.
 */
export function setAside(dataDir: string): string {
  const aside = `${dataDir}${ASIDE}`;
  rmSync(aside, { recursive: true, force: true });
  renameSync(dataDir, aside);
  return aside;
}

/** How a node ended: `exitCode` for scripts, `how` for people. */
export interface NodeEnd {
  readonly exitCode: number;
  readonly how: string;
}

type Child = Bun.Subprocess<"ignore", "pipe", "pipe">;

export class ChildNode<Plan extends ChildPlan = NodePlan> {
  readonly plan: Plan;
  readonly #crew: Crew<Plan>;
  #child: Child | undefined;
  /** Settles when the end of the current process has been reported. */
  #watched: Promise<void> = Promise.resolve();
  #isKilled = false;
  /** Whether the current process is ready. */
  isReady = false;
  /** Whether the node was asked to stop. */
  isAsked = false;

  constructor(plan: Plan, crew: Crew<Plan>) {
    this.plan = plan;
    this.#crew = crew;
  }

  get isRunning(): boolean {
    return this.#child !== undefined;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /**
   * Settles when the node is ready, or with its exit if that comes first. @param more extra
   * arguments for this start
   */
  start(more: readonly string[] = []): Promise<NodeEnd | undefined> {
    const child = Bun.spawn({
      ...selfCommand([...this.plan.args, ...more]),
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.#child = child;
    this.isReady = false;
    this.isAsked = false;
    this.#isKilled = false;
    const { promise, resolve } = Promise.withResolvers<NodeEnd | undefined>();
    this.#watched = this.#watch(child, resolve);
    return promise;
  }

  /** Does nothing if the node is not running. */
  signal(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** Sends `kill -9` at the user's request, and settles when the node is down. */
  kill(): Promise<void> {
    this.#isKilled = true;
    this.signal("SIGKILL");
    return this.#watched;
  }

  /** Requests a graceful shutdown; a second request ends the node at once. A paused node is resumed first. */
  stop(): void {
    this.isAsked = true;
    this.#child?.kill("SIGTERM");
    this.#child?.kill("SIGCONT");
  }

  async #watch(child: Child, settle: (end?: NodeEnd) => void): Promise<void> {
    // Only the node's own ready line counts, because another program may respond on its port.
    const onPrinted = (line: string): void => {
      if (!line.includes(this.#crew.readyMark)) return this.#crew.printed(this, line);
      this.isReady = true;
      this.#crew.ready(this);
      settle();
    };
    const onLogged = (line: string): void => this.#crew.logged(this, line);
    await Promise.all([
      eachLine(child.stdout, onPrinted),
      eachLine(child.stderr, onLogged),
      child.exited,
    ]);
    const end = this.#endOf(child);
    this.#child = undefined;
    this.#crew.ended(this, end);
    settle(end);
  }

  #endOf(child: Child): NodeEnd {
    const { exitCode, signalCode } = child;
    // The node was stopped before it had installed its signal handlers, so nothing is lost.
    const isEarly = signalCode === "SIGTERM" && this.isAsked && !this.isReady;
    if (exitCode === 0 || isEarly) return { exitCode: EXIT.ok, how: "has stopped" };
    if (this.#isKilled && this.isAsked) return { exitCode: EXIT.ok, how: howItEnded(child) };
    return { exitCode: exitCode ?? EXIT.io, how: howItEnded(child) };
  }
}

/** Receives the events of its nodes. */
export abstract class Crew<Plan extends ChildPlan = NodePlan> {
  readonly nodes: ChildNode<Plan>[];
  /** In the line that a child prints when it is ready. */
  readonly readyMark: string = READY_MARK;
  readonly #timers = new Map<ChildNode<Plan>, Timer>();
  readonly #up = Promise.withResolvers<void>();
  readonly #ended = Promise.withResolvers<number>();
  #isStopping = false;
  #exitCode = 0;

  constructor(plans: readonly Plan[]) {
    this.nodes = plans.map((plan) => new ChildNode(plan, this));
  }

  ready(_node: ChildNode<Plan>): void {
    if (this.nodes.every(({ isReady }) => isReady)) this.#up.resolve();
  }

  /** Settles once every node has been ready. */
  get up(): Promise<void> {
    return this.#up.promise;
  }

  ended(_node: ChildNode<Plan>, { exitCode }: NodeEnd): void {
    this.endIfEmpty(exitCode);
  }

  /** @param line a line of the node's log */
  abstract logged(node: ChildNode<Plan>, line: string): void;
  /** @param _line any other line of the node's standard output */
  printed(_node: ChildNode<Plan>, _line: string): void {}

  get isStopping(): boolean {
    return this.#isStopping;
  }

  get isRunning(): boolean {
    return this.nodes.some(({ isRunning }) => isRunning);
  }

  /** Starts all. Settles with the exit code when no node is left, and none is about to start. */
  run(more: readonly string[] = []): Promise<number> {
    for (const node of this.nodes) void node.start(more);
    return this.#ended.promise;
  }

  /** @throws HutchError `usage` */
  named(id: string, what = "node"): ChildNode<Plan> {
    const node = this.nodes.find(({ plan }) => plan.id === id);
    if (node !== undefined) return node;
    const names = this.nodes.map(({ plan }) => plan.id).join(", ");
    throw new HutchError("usage", `Cannot find ${what} "${id}": there are ${names}`);
  }

  startLater(node: ChildNode<Plan>, delayMs: number): void {
    // A node that has died twice within its backoff restarts once, and not at all after a stop.
    clearTimeout(this.#timers.get(node));
    const timer = setTimeout(() => {
      this.#timers.delete(node);
      // The node may have been started or removed meanwhile.
      if (!node.isRunning && this.nodes.includes(node)) void node.start();
    }, delayMs);
    this.#timers.set(node, timer);
  }

  /** Removes a node that is not running from the group. */
  forget(node: ChildNode<Plan>): void {
    this.nodes.splice(this.nodes.indexOf(node), 1);
  }

  /** @param exitCode the overall exit code, if the exit of a node causes the stop */
  stop(exitCode = 0): void {
    this.startNoMore();
    for (const node of this.nodes) node.stop();
    this.endIfEmpty(exitCode);
  }

  /** Running nodes continue until they are stopped. */
  startNoMore(): void {
    this.#isStopping = true;
    for (const timer of this.#timers.values()) clearTimeout(timer);
    this.#timers.clear();
  }

  /** @param exitCode the code of the node that just exited; it becomes the result if no stop was requested */
  endIfEmpty(exitCode = 0): void {
    if (this.#isStopping) this.#exitCode ||= exitCode;
    if (this.#timers.size > 0 || this.isRunning) return;
    this.#ended.resolve(this.#isStopping ? this.#exitCode : exitCode);
  }
}
