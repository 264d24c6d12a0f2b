/**
 * This node's part in a layout change: it stores the layout state, takes its own steps, and informs the other nodes.
 *
 *   a newer version arrives  swap the view: writes go to its replicas as well
 *                  ack       when it is durable and all earlier writes have ended
 *   all have acknowledged    hand over the data that its new replicas lack (`handover.ts`)
 *                  sync      when the handover is complete
 *   all have synced          reads use it from now on
 *                  syncAck   when its change of a replication factor is stored
 *   all know that            older versions retire; data that this node no longer replicates is dropped
 *
 * "All" excludes the members that a version has passed over (`pass-over.ts`). Such a member takes the same steps when
 * it returns, and drops nothing before it has completed them.
 *
 * Each step is durable before it is announced, and follows from the state alone, so a node resumes after a crash at any
 * point. `layout-spread.ts` decides which nodes are told.
 */
import { assert } from "../../../base/assert.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import { OneByOne } from "../../../base/concurrency/one-by-one.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Timer } from "../../../ports/clock.ts";
import type { ChangeSummary } from "../../../administration/reports.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";
import { type CopiesChange, type Layout, layoutHash } from "../../../ring/layout.ts";
import type { LayoutChange } from "../../../ring/staged-changes.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { Signal } from "../../local/node/node-events.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import type { Handover } from "./handover.ts";
import { LayoutSpread } from "./layout-spread.ts";
import { saveLayouts } from "./layout-store.ts";
import { LayoutVotes, type Proposal, PROMISE } from "./layout-vote.ts";
import { PassOver } from "./pass-over.ts";

/** The interval between checks for a due step. Every state change also triggers a check. */
const CHECK_EVERY_MS = 500;
/** The interval at which one of the nodes that seem down is contacted. */
const ASK_EVERY_MS = 2000;
/** The minimum time from leaving to gone: two health checks of a load balancer. */
const LINGER_MS = 2000;
/** The pause after a failed step. */
const RETRY_MS = 1000;

export class LayoutManager {
  readonly votes: LayoutVotes;
  /** Fires every `ASK_EVERY_MS`, also during a long step. */
  readonly ticked = new Signal();
  private readonly node: LocalNode;
  private readonly handover: Handover;
  private readonly buckets: BucketExchange;
  private readonly spreading: LayoutSpread;
  /** The state on disk. */
  private saved: LayoutState;
  private readonly saving = new OneByOne();
  /** The version for which foreign partitions have been dropped. */
  private droppedFor = 0;
  /** The version whose handover is complete. Its report may have to wait for other nodes. */
  private pushedFor = 0;
  private leavingSinceMs = Infinity;
  private isStepping = false;
  private isGone = false;
  /** Another node knows that this one has left the cluster. */
  private isKnownGone = false;
  private isStopped = false;
  private timer: Timer | undefined;
  private readonly asking: Routine;
  private readonly passing: Routine;

  constructor(node: LocalNode, handover: Handover, buckets: BucketExchange) {
    this.node = node;
    this.handover = handover;
    this.buckets = buckets;
    this.saved = node.view.state;
    this.spreading = new LayoutSpread(node, (theirs, from) => this.learn(theirs, from));
    this.votes = new LayoutVotes(node);
    node.data.state.afterDamage(PROMISE, () => this.votes.abstain());
    node.data.state.afterRestore(PROMISE, () => this.votes.abstainUntilCurrent());
    node.events.layoutsChanged.on(() => this.votes.followLayouts());
    this.asking = new Routine(node.clock, ASK_EVERY_MS, () => {
      void this.spreading.askOneDown();
      if (this.saved === this.current) void this.spreading.reportAgain();
      this.ticked.tell();
    });
    const passOver = new PassOver(node);
    this.passing = new Routine(node.clock, CHECK_EVERY_MS, () =>
      this.passOver(passOver.proposal()),
    );
  }

  /** Gossip has detected that `other` has a different layout state. */
  differs(other: NodeId): void {
    void this.spreading.differs(other);
  }

  /** A node that was passed over may serve for a moment without knowing of new members. This ends that. */
  refresh(): Promise<void> {
    return this.spreading.refresh();
  }

  /** The node has left the cluster, so its messages are ignored. */
  isRemoved(node: NodeId): boolean {
    return this.current.removed.has(node);
  }

  /** Responds to the layout state of another node. Throws `DecodeError`. */
  answer(body: Uint8Array, from: NodeId): Promise<Uint8Array> {
    return this.spreading.answer(body, from);
  }

  /** Merges the layout state that another node has sent. Throws `DecodeError`. */
  private async learn(theirs: LayoutState, from: NodeId): Promise<void> {
    if (this.isRemoved(from)) return;
    if (theirs.newest.q !== this.node.identity.q)
      throw new DecodeError("Cannot use layouts of another number of partitions");
    if (this.wouldForgetCopies(theirs)) await this.buckets.learnFrom(from);
    await this.merge(theirs);
  }

  /**
   * A layout retires without an absent member, which has then not stored its change of a replication factor. It would
   * return to the old factor, whose quorums miss writes. The bucket has to come from the sender, because the member's
   * own layout may have lost a conflict.
   */
  private wouldForgetCopies({ layouts, absences }: LayoutState): boolean {
    const isRetired = ({ version }: Layout): boolean => version < layouts[0]!.version;
    const changes = this.current.layouts.filter(({ copies }) => copies !== undefined);
    return absences.has(this.node.id) && changes.some(isRetired);
  }

  get current(): LayoutState {
    return this.node.view.state;
  }

  start(): void {
    this.look(0);
    this.asking.start();
    this.passing.start();
    this.votes.start();
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
    this.asking.stop();
    this.passing.stop();
    this.votes.stop();
    this.handover.stop();
  }

  /** Merges another node's state into the local one. Resolves when the result is durable. */
  async merge(theirs: LayoutState): Promise<void> {
    // The sender of that state knows of the removal.
    if (theirs.removed.has(this.node.id)) this.isKnownGone = true;
    const next = this.current.merge(theirs);
    if (next.hash === this.current.hash) return;
    for (const version of next.conflicts.keys())
      this.node.logger.error("layout_conflict", { version });
    await this.become(next);
  }

  /** Resolves when the changes are durable here. Other nodes learn of them asynchronously. */
  async stage(changes: readonly LayoutChange[]): Promise<void> {
    const stamp = { hlc: this.node.tick(), node: this.node.id };
    await this.become(this.current.stage(changes, stamp));
    void this.spreading.tell();
  }

  /**
   * Makes the staged changes the layout `version`, which must be the newest plus one. Rejects with `layout-conflict`
   * for another version, where nothing is staged, or where a majority of the members does not agree (unless
   * `isForced`), and with `would-underreplicate`.
   */
  async apply(version: number, options: { readonly isForced?: boolean } = {}): Promise<Layout> {
    const next = this.current.next(this.node.config.n);
    if (version !== next.version)
      throw new HutchError(
        "layout-conflict",
        `Cannot apply layout version ${version}: the next one is ${next.version}; review the ` +
          "staged changes again",
        { retry: "safe", data: { version: next.version } },
      );
    const proposal = { layout: next, lost: this.current.lost };
    return this.adopt(proposal, options.isForced === true);
  }

  /**
   * Resolves a conflicting version by continuing with the previous layout. Otherwise it drops the staged changes or, if
   * there are none and a change is running, returns to the previous layout as a new version.
   */
  async revert(): Promise<void> {
    const { current } = this;
    // Only force resolves two layouts with one version: both are discarded, and the previous layout continues.
    if (current.conflicts.size > 0)
      return void (await this.adopt({ layout: current.nextAs(current.newest), lost: [] }, true));
    if (current.staged.size > 0) {
      const none = [...current.staged.keys()].map((node) => ({ kind: "none", node }) as const);
      return this.stage(none);
    }
    if (current.layouts.length === 1)
      throw new HutchError(
        "layout-conflict",
        "Cannot revert: nothing is staged, and no change is under way",
      );
    const { copies } = current.newest;
    if (copies !== undefined)
      throw new HutchError(
        "layout-conflict",
        `Cannot revert: bucket "${copies.bucket}" is on its way from ${copies.before} to ` +
          `${copies.n} replicas; wait until that has finished, then change n back`,
      );
    await this.adopt({ layout: current.nextAs(current.readLayout), lost: [] }, false);
  }

  /**
   * Changes a bucket's replication factor, in a layout version that changes nothing else. Rejects with
   * `layout-conflict` while another change is staged or running, or if a majority of the members does not agree.
   */
  async changeCopies(change: CopiesChange): Promise<void> {
    const { current } = this;
    const { layouts, newest, staged, conflicts } = current;
    if (layouts.length > 1 || staged.size > 0 || conflicts.size > 0)
      throw new HutchError(
        "layout-conflict",
        `Cannot change n of bucket "${change.bucket}": another change of n or of the ring is ` +
          "staged or under way; wait until that has finished",
        { retry: "safe", data: { version: newest.version } },
      );
    await this.adopt({ layout: current.nextAs(newest, change), lost: [] }, false);
  }

  /** Puts a version to the vote without staging it. Rejects as `apply` does; see `LayoutVotes.elect` for `confirm`. */
  propose(wanted: Proposal, confirm?: () => void): Promise<Layout> {
    return this.adopt(wanted, false, confirm);
  }

  /** A failed attempt is proposed again. */
  private async passOver(proposal: Proposal | undefined): Promise<void> {
    if (proposal === undefined) return;
    const { logger, view } = this.node;
    const nodes = proposal.absent?.map(({ id }) => view.nameOf(id)).join();
    try {
      const { version } = await this.adopt(proposal, false);
      logger.warn("members_passed_over", { version, nodes });
    } catch (thrown) {
      logger.info("members_not_passed_over", { nodes, reason: messageOf(thrown) });
    }
  }

  /** Takes a vote, because two layouts with one version would split the cluster. */
  private async adopt(wanted: Proposal, isForced: boolean, confirm?: () => void): Promise<Layout> {
    // Throws for an unusable layout, which would block all other changes once it had won.
    this.current.withLayout(wanted.layout, wanted.lost, wanted.absent);
    const { layout, lost, absent } = await this.elected(wanted, isForced, confirm);
    await this.become(this.current.withLayout(layout, lost, absent));
    this.node.logger.info("layout_applied", { version: layout.version });
    await this.spreading.tell();
    if (layoutHash(layout) === layoutHash(wanted.layout)) return layout;
    throw new HutchError(
      "layout-conflict",
      `Cannot apply the layout: another change came first, as version ${layout.version}; ` +
        "stage the change again on top of it",
      { retry: "safe", data: { version: layout.version } },
    );
  }

  /**
   * Force overrides only a missing majority and an unusable winner. Otherwise two concurrent forced changes are still
   * serialised.
   */
  private async elected(
    wanted: Proposal,
    isForced: boolean,
    confirm?: () => void,
  ): Promise<Proposal> {
    try {
      const chosen = await this.votes.elect(wanted, confirm);
      const next = this.current.withLayout(chosen.layout, chosen.lost, chosen.absent);
      // Members that have lost their promises ask only members whether a vote was won.
      if (!this.node.view.isMember) await this.spreading.entrust(next);
      return chosen;
    } catch (thrown) {
      if (!isForced) throw thrown;
      this.node.logger.warn("layout_forced", { version: wanted.layout.version });
      return wanted;
    }
  }

  /** The progress of the running layout change, or `undefined` if there is none. */
  progress(): ChangeSummary | undefined {
    const { layouts, newest, readLayout, trackers } = this.current;
    if (layouts.length === 1) return undefined;
    const { version } = newest;
    const nodes = trackers.nodes.size;
    const { view } = this.node;
    const { done, total, bytesSent } = this.handover;
    return {
      version,
      readVersion: readLayout.version,
      nodes,
      acknowledged: nodes - trackers.behind("ack", version).length,
      synced: nodes - trackers.behind("sync", version).length,
      transfers: { done, total },
      bytesSent,
      waitingFor: trackers
        .behind("syncAck", version)
        .filter((node) => !view.isUp(node))
        .map((node) => view.nameOf(node)),
    };
  }

  /** The state takes effect at once. Resolves when it is durable. */
  private async become(next: LayoutState): Promise<void> {
    if (next.hash === this.current.hash) return;
    this.node.events.layoutsLearned.tell(next);
    this.look(0);
    await this.save();
  }

  private save(): Promise<void> {
    return this.saving.run(async () => {
      const state = this.current;
      if (state === this.saved) return;
      await saveLayouts(this.node.store, state);
      this.saved = state;
    });
  }

  private look(afterMs: number): void {
    this.timer?.cancel();
    if (this.isStopped) return;
    this.timer = this.node.clock.after(afterMs, () => void this.step());
  }

  /** Takes the due steps in order. Only one such loop runs at a time. */
  private async step(): Promise<void> {
    if (this.isStepping || this.isStopped) return;
    this.isStepping = true;
    let pauseMs = CHECK_EVERY_MS;
    try {
      await this.save();
      while (!this.isStopped && (await this.stepOnce()));
    } catch (thrown) {
      pauseMs = RETRY_MS;
      this.node.store.reportDamage(thrown);
      this.node.logger.warn("layout_step_failed", { reason: messageOf(thrown) });
    }
    this.isStepping = false;
    this.look(pauseMs);
  }

  /** Returns false if there is nothing to do now. */
  private async stepOnce(): Promise<boolean> {
    const { id: self } = this.node;
    const { current } = this;
    if (current.removed.has(self)) return this.gone();
    const retired = current.retired();
    // A node whose disk says that it was removed never starts again, so another node needs its last report first.
    if (retired.removed.has(self) && !(await this.isStateKnown())) return false;
    if (retired.hash !== current.hash) return this.reach(retired);
    // A drop would delete the replicas of an unknown replication factor, and a handover would leave them out.
    if (this.node.cluster.copies.isIncomplete) return false;
    if (current.layouts.length === 1) await this.dropForeign();
    if (!current.trackers.nodes.has(self)) return false;
    const { version } = current.newest;
    const { ack, sync, syncAck } = current.trackers.of(self);
    if (ack < version) return this.acknowledge(version, ack);
    const known = current.trackers.syncedByAll();
    // The others refuse the handover of an absent member until they know that it reads from their layout. That is the
    // first one even while a founding member has not synced it.
    if (current.isStale(self)) return this.confirm(Math.max(known, current.readLayout.version));
    if (sync < version && current.trackers.ackedByAll() >= version) return this.handOver(version);
    if (known <= syncAck || this.isLingering()) return false;
    if (sync < version && this.mayHoldLastCopies) return false;
    if (this.node.view.isDeparting && !(await this.handover.giveUpHints())) return false;
    return this.confirm(known);
  }

  private get isAbsent(): boolean {
    return this.current.absences.has(this.node.id);
  }

  /**
   * Reads have moved to a layout with a removed member, so the former replicas may have the last copy of a key. They
   * push only the partitions of active layouts, so theirs must not retire before the handover to the newest one.
   */
  private get mayHoldLastCopies(): boolean {
    const { layouts, readLayout, removed } = this.current;
    return readLayout !== layouts[0] && readLayout.members.some(({ id }) => removed.has(id));
  }

  /** Reports that this node knows that all have synced the version `known`. */
  private async confirm(known: number): Promise<boolean> {
    const { current } = this;
    const { id: self } = this.node;
    if (known <= current.trackers.of(self).syncAck) return false;
    await this.adoptCopies(known);
    return this.reach(current.report(self, { syncAck: known }));
  }

  /**
   * A leaving node reports that it is not ready, and gives clients time to notice, because its final acknowledgement
   * removes it.
   */
  private isLingering(): boolean {
    const { clock, view } = this.node;
    if (!view.isLeaving) {
      this.leavingSinceMs = Infinity;
      return false;
    }
    this.leavingSinceMs = Math.min(this.leavingSinceMs, clock.monoMs());
    return clock.monoMs() < this.leavingSinceMs + LINGER_MS;
  }

  /**
   * A replication factor must outlive the layout that set it, so a version retires only when all nodes have stored it.
   */
  private async adoptCopies(version: number): Promise<void> {
    for (const { copies, version: since } of this.current.layouts)
      if (copies !== undefined && since <= version)
        await this.node.buckets.adoptCopies(copies.bucket, copies.n, since);
  }

  private async reach(next: LayoutState): Promise<boolean> {
    await this.become(this.current.merge(next));
    void this.spreading.report();
    return true;
  }

  /** Once for each layout, and at the start. */
  private async dropForeign(): Promise<void> {
    const { version } = this.current.newest;
    if (this.droppedFor === version) return;
    // A write that began under a retired layout still treats this node as a replica, and would be stored after the
    // drop.
    await this.node.work.writes.olderEnded();
    if (this.isAbsent) return;
    await this.handover.dropForeign();
    await this.save();
    this.droppedFor = version;
  }

  private async acknowledge(version: number, before: number): Promise<boolean> {
    if (!this.isAbsent) await this.handover.dropLeftOver(before);
    // The stop has interrupted the drop, which is repeated only for a version that is not acknowledged.
    if (this.isStopped) return false;
    // A node that has just joined knows no buckets yet. A new cluster has none. An absent member may have missed
    // the change of a replication factor.
    if (this.current.layouts.length > 1 || this.isAbsent) await this.buckets.learnFromOne();
    await this.node.work.writes.olderEnded();
    if (this.current.newest.version !== version) return true;
    return this.reach(this.current.report(this.node.id, { ack: version }));
  }

  /** Returns false if the handover must be retried later. */
  private async handOver(version: number): Promise<boolean> {
    const { handover } = this;
    const { id: self } = this.node;
    const isNewest = (): boolean => this.current.newest.version === version;
    if (this.pushedFor !== version && !(await handover.run(version, isNewest))) return false;
    // A leave may have ended meanwhile, and this node's progress is then forgotten.
    if (!isNewest() || this.current.removed.has(self)) return true;
    this.pushedFor = version;
    if (!this.current.trackers.maySync(self)) return false;
    if (this.node.cluster.owedPartitions.size > 0) return handover.pushOwed(isNewest);
    assert(
      this.current.trackers.of(self).ack >= version,
      "a handover follows the acknowledgement of its layout",
    );
    return this.reach(this.current.report(self, { sync: version }));
  }

  /** Sends the state of a node that leaves. The others may already ignore it, and it then considers them down. */
  private async isStateKnown(): Promise<boolean> {
    return this.isKnownGone || (await this.spreading.tell()) || this.spreading.askOneDown();
  }

  /** Another node must have this node's state before it shuts down for good. */
  private async gone(): Promise<boolean> {
    if (this.isGone) return false;
    await this.save();
    if (!(await this.isStateKnown())) return false;
    this.isGone = true;
    this.node.logger.warn("gone_from_the_cluster", { version: this.current.newest.version });
    this.node.events.gone.tell();
    return false;
  }
}
