/**
 * The running nodes of a local cluster. A crashed node is reported, and restarted if that is
 * enabled. A node that was removed meanwhile is left out, or starts empty if the user has requested
 * it.
 */
import { existsSync } from "node:fs";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { ask } from "../../administration/answers.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import { EXIT } from "../console/exit-codes.ts";
import { asCalled, nodeStyle, note, styled } from "../console/terminal.ts";
import { type NodePlan, numberOf } from "./cluster-plan.ts";
import { clusterCommand, showScreen } from "./cluster-screen.ts";
import { ChildNode, Crew, type NodeEnd, setAside } from "./crew.ts";

/** Recovering a large write-ahead log is slow. After this time the user is told where to look. */
const START_MS_MAX = 60_000;
const RESTART_DELAY_MS = 1000;
const READY_LOOK_MS = 20;
/** A node that dies more often than this within the window is not restarted. */
const RESTARTS_MAX = 10;
const RESTART_WINDOW_MS = 60_000;

/** The node has left by itself, or has refused to start with its data. */
const MAY_BE_REMOVED: readonly number[] = [EXIT.ok, EXIT.refused];

/** The nodes of `hutch cluster`. */
export class LocalCluster extends Crew {
  readonly #canRestart: boolean;
  readonly #onLeftOut: (() => void) | undefined;
  readonly #idWidth: number;
  /** When each node was started again, within the window. */
  readonly #restarts = new Map<ChildNode, number[]>();
  /** Nodes that exited before all were ready. Each starts empty at most once. */
  readonly #renewed = new Set<ChildNode>();
  /** The last node while it leaves, and the callback for its exit. */
  #leaving: { readonly node: ChildNode; readonly ended: (end: NodeEnd) => void } | undefined;
  /** Nodes that were added and are not ready yet. */
  readonly #adding = new Set<ChildNode>();
  isScaling = false;
  /** All nodes were up once. */
  isShown = false;

  /** @param onLeftOut if given, a removed node is left out at startup instead of starting empty */
  constructor(plans: readonly NodePlan[], canRestart: boolean, onLeftOut?: () => void) {
    super(plans);
    this.#onLeftOut = onLeftOut;
    this.#canRestart = canRestart;
    this.#idWidth = Math.max(...plans.map(({ id }) => id.length));
  }

  /** Settles with the exit code when no node is left. */
  override async run(): Promise<number> {
    const hurry = setTimeout(() => this.#nameTheSlow(), START_MS_MAX);
    const exitCode = await super.run();
    clearTimeout(hurry);
    return exitCode;
  }

  /** Starts one more; settles when it is ready. */
  async add(plan: NodePlan): Promise<void> {
    const node = new ChildNode(plan, this);
    // Inserts the node at the position of a removed one, so that nodes still leave in reverse
    // order.
    const after = this.nodes.findIndex((each) => numberOf(each.plan) > numberOf(plan));
    this.nodes.splice(after < 0 ? this.nodes.length : after, 0, node);
    this.#adding.add(node);
    const end = await node.start();
    this.#adding.delete(node);
    if (end === undefined) return;
    this.forget(node);
    throw new HutchError("unavailable", `Cannot add ${plan.id}: it ${end.how}`);
  }

  /**
   * Expects the last node to exit by itself, and settles with its exit. The caller finds out
   * whether it has left.
   */
  lastEnds(): Promise<NodeEnd> {
    const { promise, resolve } = Promise.withResolvers<NodeEnd>();
    this.#leaving = { node: this.nodes.at(-1)!, ended: resolve };
    return promise;
  }

  /** Cancels the expected departure of the last node. */
  lastStays(): void {
    this.#leaving = undefined;
  }

  /** `kill -9`: the node cannot shut down gracefully. */
  async kill(id: string): Promise<void> {
    const node = this.named(id);
    if (!node.isRunning) throw new HutchError("unavailable", `Cannot kill ${id}: it is down`);
    await node.kill();
  }

  /** Settles when it is ready. */
  async startAgain(id: string): Promise<void> {
    const node = this.named(id);
    if (node.isRunning) throw new HutchError("unavailable", `Cannot start ${id}: it runs`);
    await this.#tryToSetAside(node);
    if ((await node.start()) !== undefined)
      throw new HutchError("unavailable", `Cannot start ${id}: it ended`);
  }

  override ready(node: ChildNode): void {
    if (this.isStopping) return;
    if (this.#adding.has(node)) return;
    if (this.isShown) return note(`node ${node.plan.id} is ready again`);
    if (!this.nodes.every(({ isReady }) => isReady)) return;
    this.isShown = true;
    showScreen(this.nodes);
    super.ready(node);
  }

  logged(node: ChildNode, line: string): void {
    // The advice of a single node names options that this command does not have.
    if (line.startsWith("try: ")) return;
    const index = this.nodes.indexOf(node);
    const prefix = `${node.plan.id.padEnd(this.#idWidth)} |`;
    note(`${styled(nodeStyle(index), prefix, process.stderr)} ${line}`);
  }

  override ended(node: ChildNode, end: NodeEnd): void {
    const { exitCode, how } = end;
    const leaving = this.#leaving?.node === node ? this.#leaving : undefined;
    if (leaving !== undefined) this.#leaving = undefined;
    leaving?.ended(end);
    if (this.isStopping) note(`${exitCode === 0 ? "" : "hutch: "}node ${node.plan.id} ${how}`);
    else if (this.#adding.has(node) || (leaving !== undefined && exitCode === 0)) return;
    else if (!this.isShown) return void this.#endedEarly(node, end);
    else this.#report(node, how);
    this.endIfEmpty(exitCode);
  }

  /**
   * A startup failure would recur on a retry. Only a node that was removed while it was down is
   * left out or starts empty.
   */
  async #endedEarly(node: ChildNode, { exitCode, how }: NodeEnd): Promise<void> {
    const isFirst = !this.#renewed.has(node);
    this.#renewed.add(node);
    if (isFirst && MAY_BE_REMOVED.includes(exitCode) && (await this.#hasReady()))
      if (await this.#tryToSetAside(node, this.#onLeftOut && "is left out"))
        return this.#goOnAfterRemoval(node);
    if (!this.isStopping) this.#giveUp(node, exitCode, how);
    this.endIfEmpty(exitCode);
  }

  #goOnAfterRemoval(node: ChildNode): void {
    if (this.#onLeftOut === undefined) return void node.start();
    this.forget(node);
    this.#onLeftOut();
    // The others may have waited only for this one.
    if (!this.isShown) this.ready(node);
    this.endIfEmpty();
  }

  /** If the other nodes cannot confirm its removal, the node starts with its existing data. */
  async #tryToSetAside({ plan }: ChildNode, outcome?: string): Promise<boolean> {
    try {
      return await this.makeRoom(plan, note, outcome);
    } catch {
      return false;
    }
  }

  /** Waits until some node can serve requests. Returns false if none will. */
  async #hasReady(): Promise<boolean> {
    while (!this.isStopping && this.isRunning) {
      if (this.nodes.some(({ isReady, isRunning }) => isReady && isRunning)) return true;
      await Bun.sleep(READY_LOOK_MS);
    }
    return false;
  }

  /** A startup failure would recur on a retry. */
  #giveUp({ plan }: ChildNode, exitCode: number, how: string): void {
    const { id, listen, peer } = plan;
    note(
      `hutch: node ${id} (${listen}, peers ${peer}) ${how} before it was ready; stopping the others`,
    );
    if (exitCode === EXIT.bind)
      note(`try: ${asCalled("hutch cluster --base-port 8001 --peer-base-port 8101")}`);
    this.stop(exitCode);
  }

  #report(node: ChildNode, how: string): void {
    const { id } = node.plan;
    if (!this.#canRestart) return note(`hutch: node ${id} ${how}; ${this.#outlook(node.plan)}`);
    const nowMs = performance.now();
    const recent = (this.#restarts.get(node) ?? []).filter((ms) => nowMs - ms < RESTART_WINDOW_MS);
    if (recent.length >= RESTARTS_MAX)
      return note(
        `hutch: node ${id} ${how} for the ${RESTARTS_MAX + 1}th time within a minute and stays down`,
      );
    this.#restarts.set(node, [...recent, nowMs]);
    note(`hutch: node ${id} ${how}; it starts again`);
    this.startLater(node, RESTART_DELAY_MS);
  }

  /** Describes the effect of a node's exit on the cluster, and the remedy. */
  #outlook(plan: NodePlan): string {
    const runningCount = this.nodes.filter(({ isRunning }) => isRunning).length;
    if (runningCount === 0) return "no node is left";
    // A key with three replicas tolerates one down; a key with two tolerates none.
    const goesOn = runningCount >= 2 && runningCount === this.nodes.length - 1;
    return (
      (goesOn ? "reads and writes go on" : "some keys may have too few nodes left") +
      `; start it again: ${clusterCommand(`--start ${plan.id}`, plan)}`
    );
  }

  #nameTheSlow(): void {
    for (const { isReady, plan } of this.nodes)
      if (!isReady) note(`node ${plan.id} is still starting; see the lines above`);
  }

  /** Sets aside the data of a node that was removed from the cluster. Returns true if there was any. */
  async makeRoom(
    { id, dataDir }: NodePlan,
    tell: (note: string) => void,
    outcome = "begins anew",
  ): Promise<boolean> {
    if (!existsSync(dataDir) || (await this.members()).has(id)) return false;
    tell(
      `${id} was removed from the cluster and ${outcome}; its old data are in ${setAside(dataDir)}`,
    );
    return true;
  }

  /** The names of the nodes in the layout, and of those that still have data to hand over. */
  async members(): Promise<ReadonlySet<string>> {
    const client = this.client();
    const { nodes, change } = await ask(client, "/v1/cluster/layout");
    const members = new Set(nodes.map(({ id }) => id));
    if (change === null) return members;
    const known = await ask(client, "/v1/cluster/nodes");
    for (const { id, state } of known.nodes) if (state !== "left") members.add(id);
    return members;
  }

  /** Returns a client for a node that responds. */
  client(): Client {
    const node = this.nodes.find(({ isReady, isRunning }) => isReady && isRunning);
    if (node === undefined)
      throw new HutchError("unavailable", "Cannot ask the cluster: no node is up");
    const { url, credentials } = node.plan;
    return connect({ url, ...credentials }, ANSWER_TIMEOUT_MS);
  }
}
