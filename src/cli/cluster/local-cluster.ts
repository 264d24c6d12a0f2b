/**
 * The nodes of a cluster on this machine while they run. One that dies is reported, and started again where that is
 * wanted; one that was removed meanwhile is left out, or begins anew where somebody has asked for it.
 */
import { existsSync } from "node:fs";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { ask } from "../console/answers.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import { EXIT } from "../console/exit-codes.ts";
import { nodeStyle, note, styled } from "../console/terminal.ts";
import { type NodePlan, numberOf } from "./cluster-plan.ts";
import { clusterCommand, showScreen } from "./cluster-screen.ts";
import { ChildNode, Crew, type NodeEnd, setAside } from "./crew.ts";

/** A node that recovers a large log takes its time; after this the person is told where to look. */
const START_MS_MAX = 60_000;
const RESTART_DELAY_MS = 1000;
const READY_LOOK_MS = 20;
/** A node that dies more often than this within the window stays where it is. */
const RESTARTS_MAX = 10;
const RESTART_WINDOW_MS = 60_000;

/** It has left by itself, or did not start with its data. */
const MAY_BE_REMOVED: readonly number[] = [EXIT.ok, EXIT.refused];

/** The nodes of `hutch cluster`. */
export class LocalCluster extends Crew {
  readonly #canRestart: boolean;
  readonly #onLeftOut: (() => void) | undefined;
  readonly #idWidth: number;
  /** When each node was started again, within the window. */
  readonly #restarts = new Map<ChildNode, number[]>();
  /** Nodes that have ended before all were ready: they begin anew once at most. */
  readonly #renewed = new Set<ChildNode>();
  /** The last node, which leaves, and what waits for its end. */
  #leaving: { readonly node: ChildNode; readonly ended: (end: NodeEnd) => void } | undefined;
  /** Nodes that were added and are not ready yet. */
  readonly #adding = new Set<ChildNode>();
  isScaling = false;
  /** All nodes were up once. */
  isShown = false;

  /** @param onLeftOut where it is given, a node that was removed is left out at the start, and does not begin anew */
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
    // In the place of one that was removed, so that the last one is the last that leaves.
    const after = this.nodes.findIndex((each) => numberOf(each.plan) > numberOf(plan));
    this.nodes.splice(after < 0 ? this.nodes.length : after, 0, node);
    this.#adding.add(node);
    const end = await node.start();
    this.#adding.delete(node);
    if (end === undefined) return;
    this.forget(node);
    throw new HutchError("unavailable", `Cannot add ${plan.id}: it ${end.how}`);
  }

  /** The last node is about to end by itself; settles with how it has. The caller finds out whether it has left. */
  lastEnds(): Promise<NodeEnd> {
    const { promise, resolve } = Promise.withResolvers<NodeEnd>();
    this.#leaving = { node: this.nodes.at(-1)!, ended: resolve };
    return promise;
  }

  /** It stays after all. */
  lastStays(): void {
    this.#leaving = undefined;
  }

  /** `kill -9`: the node has no chance to say goodbye. */
  kill(id: string): void {
    const { pid } = this.named(id);
    if (pid === undefined) throw new HutchError("unavailable", `Cannot kill ${id}: it is down`);
    process.kill(pid, "SIGKILL");
  }

  /** Settles when it is ready. */
  async startAgain(id: string): Promise<void> {
    const node = this.named(id);
    if (node.isRunning) throw new HutchError("unavailable", `Cannot start ${id}: it runs`);
    await this.#tryToMakeRoom(node);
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
    // What a single node advises names options that this command does not have.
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
   * What a node cannot have at its start it will not have a moment later; only one that was removed while it was down
   * is left out or begins anew.
   */
  async #endedEarly(node: ChildNode, { exitCode, how }: NodeEnd): Promise<void> {
    const isFirst = !this.#renewed.has(node);
    this.#renewed.add(node);
    if (isFirst && MAY_BE_REMOVED.includes(exitCode) && (await this.#hasReady()))
      if (await this.#tryToMakeRoom(node, this.#onLeftOut && "is left out"))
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

  /** Where the others cannot say that it was removed, it starts with the data that it has. */
  async #tryToMakeRoom({ plan }: ChildNode, outcome?: string): Promise<boolean> {
    try {
      return await this.makeRoom(plan, note, outcome);
    } catch {
      return false;
    }
  }

  /** Waits until a node can be asked; false where none will be. */
  async #hasReady(): Promise<boolean> {
    while (!this.isStopping && this.isRunning) {
      if (this.nodes.some(({ isReady, isRunning }) => isReady && isRunning)) return true;
      await Bun.sleep(READY_LOOK_MS);
    }
    return false;
  }

  /** What a node cannot have at its start it will not have a moment later. */
  #giveUp({ plan }: ChildNode, exitCode: number, how: string): void {
    const { id, listen, peer } = plan;
    note(
      `hutch: node ${id} (${listen}, peers ${peer}) ${how} before it was ready; stopping the others`,
    );
    if (exitCode === EXIT.bind) note("try: hutch cluster --base-port 8001 --peer-base-port 8101");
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

  /** What the end of a node means for the others, and what helps. */
  #outlook(plan: NodePlan): string {
    const runningCount = this.nodes.filter(({ isRunning }) => isRunning).length;
    if (runningCount === 0) return "no node is left";
    // One owner of a key may be away where it has three; of two neither may.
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

  /** Sets data of a node aside that was removed from the cluster. True where there were some. */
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

  /** Those of the layout, and those that have yet to hand over what they hold, by their names. */
  async members(): Promise<ReadonlySet<string>> {
    const client = this.client();
    const { nodes, change } = await ask(client, "/v1/cluster/layout");
    const members = new Set(nodes.map(({ id }) => id));
    if (change === null) return members;
    const known = await ask(client, "/v1/cluster/nodes");
    for (const { id, state } of known.nodes) if (state !== "left") members.add(id);
    return members;
  }

  /** Of a node that answers. */
  client(): Client {
    const node = this.nodes.find(({ isReady, isRunning }) => isReady && isRunning);
    if (node === undefined)
      throw new HutchError("unavailable", "Cannot ask the cluster: no node is up");
    const { url, credentials } = node.plan;
    return connect({ url, ...credentials }, ANSWER_TIMEOUT_MS);
  }
}
