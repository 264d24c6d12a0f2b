/**
 * Anti-entropy: what makes replicas equal whatever happened to them (Dynamo, section 4.7). It runs all the time for all
 * pairs of owners.
 *
 *   every `intervalMs`, give or take   with each peer that is up: the roots of all trees that both own, hundreds in one
 *                                      message; those that differ are exchanged (`tree-exchange.ts`), `EXCHANGES_MAX`
 *                                      at a time
 *   on request                         the same at once (`runNow`), one tree with one peer (`exchange`), what a
 *                                      peer lacks (`push`), or own partitions from a quorum of their owners
 *                                      (`repairPartitions`)
 *
 * Both nodes of a pair do this, each in its own time, so a difference is found even where one of them never gets to it.
 * A round that is due while the last one is still at work is left out. What is equal costs 15 bytes and a comparison of
 * two numbers.
 */
import { ageSeconds, defineCounters } from "../../base/counters.ts";
import type { Mechanism } from "../node/mechanism.ts";
import type { Metrics } from "../../base/metrics.ts";
import { messageOf } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { Timer } from "../../ports/clock.ts";
import { type Topics, isExpected } from "../peers/topics.ts";
import { ExchangeCalls, type ExchangeOptions, type ExchangeResult } from "./exchange-calls.ts";
import { ROOTS, ROOTS_MAX, type TreeId, rootVerdicts } from "./exchange-codec.ts";
import { ExchangeAnswers } from "./exchange-answers.ts";
import { ExchangeSide } from "./exchange-side.ts";
import { isBeingFilled, isSharedWith, partitionsHeld, treesSharedWith } from "./held-trees.ts";
import { MerkleIndex } from "./merkle-index.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { Tombstones } from "../tombstones/tombstones.ts";
import type { KeyRange } from "../keyspace/key-scan.ts";
import { forEachConcurrently } from "../pacing/for-each-concurrently.ts";
import { RepairLog, type RepairReport, type RepairRound } from "./repair-log.ts";
import { TreeExchange } from "./tree-exchange.ts";

/** Exchanges of one round, or of one repair, at the same time: most of an exchange is waiting. */
const EXCHANGES_MAX = 8;
/** The first round of a life comes after at most this part of the interval. */
const FIRST_ROUND_SHARE = 0.1;
/** Rounds come an interval apart, give or take this part, so that nodes do not go in step. */
const JITTER = 0.25;

export interface RepairOptions {
  /**
   * This node may have been among those that acknowledged, and has lost it, so it takes one more. Default: true with
   * `heal`, else false.
   */
  readonly hasForgotten?: boolean;
  /** Lost here: only this range, by its keys, and damage counts as absent. */
  readonly heal?: KeyRange;
}

export interface PushResult {
  readonly isComplete: boolean;
  readonly bytesSent: number;
}

export class AntiEntropy implements Mechanism {
  readonly trees: MerkleIndex;
  readonly topics: Topics;
  private readonly node: LocalNode;
  readonly side: ExchangeSide;
  readonly log: RepairLog;
  private readonly ending = new AbortController();
  /** Each with the name of its pair, which may have several. */
  private readonly underWay = new Map<Promise<ExchangeResult>, string>();
  private current: RepairRound | undefined;
  /** Asked for while `current` was under way. */
  private next: { readonly round: RepairRound; readonly finished: Promise<void> } | undefined;
  private isNextScheduled = false;
  private finished: Promise<void> = Promise.resolve();
  private timer: Timer | undefined;

  constructor(node: LocalNode, tombstones: Tombstones) {
    const { clock, replica, events } = node;
    this.node = node;
    this.trees = new MerkleIndex(node);
    this.side = new ExchangeSide(node, this.trees, tombstones);
    this.topics = new ExchangeAnswers(this.side).answerers;
    this.log = new RepairLog(() => clock.wallMs());
    replica.writer.observers.push(this.trees);
    events.bucketsChanged.on(() => this.trees.bucketsChanged());
    events.layoutsChanged.on(() => {
      for (const partition of partitionsHeld(node)) this.trees.hold(partition);
      this.trees.bucketsChanged();
    });
  }

  start(): void {
    this.trees.start(partitionsHeld(this.node));
    this.schedule(this.intervalMs * FIRST_ROUND_SHARE * this.chance());
  }

  /** Calls off what is under way; nothing is asked or merged any more when this settles, and the trees are on disk. */
  async close(): Promise<void> {
    this.timer?.cancel();
    this.ending.abort();
    await this.finished;
    await Promise.allSettled(this.underWay.keys());
    await this.trees.close();
  }

  private get intervalMs(): number {
    return this.node.config.repairIntervalMs;
  }

  private chance(): number {
    return this.node.random.u32() / 2 ** 32;
  }

  private schedule(delayMs: number): void {
    this.timer = this.node.clock.after(delayMs, () => {
      this.schedule(this.intervalMs * (1 - JITTER + 2 * JITTER * this.chance()));
      if (this.current === undefined) this.runNow(true);
      else this.log.totals.roundsSkipped++;
    });
  }

  /**
   * Begins a round, after the one under way where there is one; `finished` never rejects. Asked twice before that, it
   * is one.
   *
   * @param isScheduled such a round leaves trees to the handover that is filling their new replica
   */
  runNow(isScheduled = false): { readonly round: RepairRound; readonly finished: Promise<void> } {
    this.isNextScheduled = isScheduled && (this.next === undefined || this.isNextScheduled);
    if (this.next !== undefined) return this.next;
    const startedMs = this.node.clock.wallMs();
    const round = { startedMs, total: 0, done: 0, differing: 0, failed: 0, isFinished: false };
    const finished = this.finished.then(() => this.run(round));
    const run = { round, finished };
    this.finished = finished;
    this.next = run;
    return run;
  }

  private async run(round: RepairRound): Promise<void> {
    this.next = undefined;
    this.current = round;
    const isScheduled = this.isNextScheduled;
    try {
      const peers = shuffled(this.node.view.others, () => this.chance());
      for (const peer of peers)
        if (this.node.view.isUp(peer)) await this.withPeer(peer, round, isScheduled);
      this.log.roundEnded();
    } catch (thrown) {
      this.node.logger.error("repair_round_failed", { reason: messageOf(thrown) });
    } finally {
      round.isFinished = true;
      this.current = undefined;
    }
  }

  private async withPeer(peer: NodeId, round: RepairRound, isScheduled: boolean): Promise<void> {
    const trees = treesSharedWith(this.node, peer).filter(
      (tree) =>
        this.trees.isReady(tree.partition) &&
        !(isScheduled && isBeingFilled(this.node, peer, tree)),
    );
    round.total += trees.length;
    for (let i = 0; i < trees.length && !this.isStopped; i += ROOTS_MAX)
      try {
        const differing = await this.compareRoots(peer, trees.slice(i, i + ROOTS_MAX), round);
        await forEachConcurrently(EXCHANGES_MAX, differing, (tree) => this.mend(peer, tree, round));
      } catch (thrown) {
        if (!isExpected(thrown)) throw thrown;
        round.failed++;
        return;
      }
  }

  private get isStopped(): boolean {
    return this.ending.signal.aborted;
  }

  /** Requests that are called off when this node closes. */
  callsTo(peer: NodeId): ExchangeCalls {
    return new ExchangeCalls(this.node, peer, this.ending.signal);
  }

  /** Those that differ. */
  private async compareRoots(
    peer: NodeId,
    trees: readonly TreeId[],
    round: RepairRound,
  ): Promise<TreeId[]> {
    const calls = this.callsTo(peer);
    const body = ROOTS.encode(trees.map((tree) => this.side.rootEntry(tree)));
    const verdicts = rootVerdicts(trees.length).decode(await calls.ask("roots", body));
    this.log.addTraffic(calls.result);
    const differing: TreeId[] = [];
    trees.forEach((tree, i) => {
      const { reply, gcFloor } = verdicts[i]!; // as many as trees
      this.side.facts.learnFloor(tree.partition, gcFloor);
      if (reply === "differs" || reply.startsWith("empty")) return void differing.push(tree);
      round.done++;
      if (reply === "equal") this.log.verified(tree, peer);
    });
    return differing;
  }

  private async mend(peer: NodeId, tree: TreeId, round: RepairRound): Promise<void> {
    // A repair that somebody asked for is at it.
    if (![...this.underWay.values()].includes(pairName(peer, tree))) {
      const result = await this.exchange(peer, tree, { direction: "both" });
      if (result.leavesDiffering > 0) round.differing++;
      if (!result.isComplete) round.failed++;
    }
    round.done++;
  }

  /** One tree with one peer. Never rejects for what the peer does. */
  async exchange(peer: NodeId, tree: TreeId, options: ExchangeOptions): Promise<ExchangeResult> {
    const calls = this.callsTo(peer);
    const exchange = new TreeExchange(this.side, calls, tree, options).run();
    this.underWay.set(exchange, pairName(peer, tree));
    try {
      const result = await exchange;
      this.note(peer, tree, result);
      return result;
    } finally {
      this.underWay.delete(exchange);
    }
  }

  private note(peer: NodeId, tree: TreeId, result: ExchangeResult): void {
    this.log.add(tree, peer, result);
    const { failure, keysSent, keysReceived } = result;
    const { logger } = this.node;
    if (failure !== undefined) logger.debug("exchange_failed", { peer, ...tree, reason: failure });
    else if (keysSent + keysReceived > 0)
      logger.debug("exchanged", { peer, ...tree, keysSent, keysReceived });
  }

  /** Brings `target` to at least what is here of the partition. What a tree has not seen yet it could not tell. */
  async push(partition: number, target: NodeId): Promise<PushResult> {
    this.trees.hold(partition);
    let isComplete = this.trees.isTrusted(partition);
    let bytesSent = 0;
    for (const n of this.node.copies.all()) {
      const tree = { partition, n };
      if (!isComplete || !isSharedWith(this.node, target, tree)) continue;
      const result = await this.exchange(target, tree, { direction: "push", isBulk: true });
      bytesSent += result.bytesSent;
      isComplete &&= result.isComplete;
    }
    return { isComplete: isComplete && this.trees.isTrusted(partition), bytesSent };
  }

  /**
   * Fetches what this node may lack of its partitions from a quorum of their owners; false where that has to be tried
   * again.
   */
  catchUp(hasForgotten: boolean): Promise<boolean> {
    return this.repairPartitions(partitionsHeld(this.node), { hasForgotten });
  }

  /**
   * Brings own partitions up to what their other owners have: all of them that are up.
   *
   * @returns true when for each tree so many of them answered to the end that one has every acknowledged write; the
   * caller asks again otherwise, which goes on where this ended
   */
  async repairPartitions(partitions: readonly number[], options: RepairOptions): Promise<boolean> {
    const owners = this.otherOwners(new Set(partitions));
    let isComplete = true;
    await forEachConcurrently(EXCHANGES_MAX, owners, async (tree) => {
      if (!(await this.repairTree(tree, options))) isComplete = false;
    });
    return isComplete && !this.isStopped;
  }

  private async repairTree({ tree, others }: SharedTree, options: RepairOptions): Promise<boolean> {
    const { heal } = options;
    // What comes in needs no proof of its own: several owners are compared with.
    const how = { direction: "both", isBulk: true, isVerified: true, heal } as const;
    let complete = 0;
    let heard = 0;
    for (const peer of others) {
      if (!this.node.view.isUp(peer)) continue;
      const result = await this.exchange(peer, tree, how);
      if (result.isComplete) complete++;
      if (result.isSettled) heard++;
    }
    // Where several copies have lost the same, nobody has more than what all of them have told.
    if (heal !== undefined && others.length > 0 && heard === others.length) return true;
    return complete >= witnessesNeeded(others.length, options);
  }

  /** The trees of these partitions with their other owners, down or not. */
  private otherOwners(partitions: ReadonlySet<number>): SharedTree[] {
    const byName = new Map<string, SharedTree>();
    for (const peer of this.node.view.others)
      for (const tree of treesSharedWith(this.node, peer)) {
        if (!partitions.has(tree.partition)) continue;
        const name = `${tree.partition}/${tree.n}`;
        byName.getOrInsertComputed(name, () => ({ tree, others: [] })).others.push(peer);
      }
    return [...byName.values()];
  }

  defineMetrics(metrics: Metrics): void {
    const { log, trees } = this;
    const { clock } = this.node;
    defineCounters(metrics, "anti_entropy", "Anti-entropy", () => log.totals);
    defineCounters(metrics, "merkle", "Merkle trees", () => trees.counters);
    metrics.gauge("hutch_merkle_bytes", "Memory of the Merkle trees", () => trees.memoryBytes);
    metrics.gauge(
      "hutch_merkle_pending_rebuilds",
      "Partitions whose trees wait to be built",
      () => trees.rebuilder.pendingCount,
    );
    metrics.gauge(
      "hutch_anti_entropy_last_round_age_seconds",
      "Time since this node last ended a round of comparing all that it holds with the other " +
        "owners, or since its start",
      () => ageSeconds(log.lastRoundMs, clock.wallMs()),
    );
    metrics.gauge(
      "hutch_anti_entropy_oldest_partition_age_seconds",
      "Time since the partition that was compared longest ago was found or made equal; 0 before " +
        "the first",
      () => (log.oldestVerifiedMs === 0 ? 0 : ageSeconds(log.oldestVerifiedMs, clock.wallMs())),
    );
  }

  report(): RepairReport {
    const running = this.current && { ...this.current };
    return this.log.report(running);
  }
}

/**
 * Of n owners a write has reached n/2 + 1. One that this node missed was acknowledged by that many others, so n/2 of
 * the others meet it; of one that it had and lost only n/2 others tell, so it takes n/2 + 1 to meet it, or all of
 * them where there are fewer.
 */
function witnessesNeeded(
  otherCount: number,
  { heal, hasForgotten = heal !== undefined }: RepairOptions,
): number {
  const half = Math.floor((otherCount + 1) / 2);
  return Math.min(otherCount, hasForgotten ? half + 1 : half);
}

interface SharedTree {
  readonly tree: TreeId;
  readonly others: NodeId[];
}

function pairName(peer: NodeId, { partition, n }: TreeId): string {
  return `${peer}/${partition}/${n}`;
}

function shuffled(nodes: readonly NodeId[], chance: () => number): NodeId[] {
  const order = [...nodes];
  for (let i = order.length - 1; i > 0; i--) {
    const j = Math.floor(chance() * (i + 1));
    [order[i], order[j]] = [order[j]!, order[i]!];
  }
  return order;
}
