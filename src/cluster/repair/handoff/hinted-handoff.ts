/**
 * Hinted handoff (Dynamo, section 4.6): a returning node gets the writes that other nodes have stored for it.
 *
 *   down   -> hints are stored for it (`hint-store.ts`); keys that it had left unacknowledged become hints too
 *   up     -> after `hintReplayDelayMs`, give or take 20 %, a `HintSender` delivers until nothing is left; it starts at
 *             once if the target is syncing and asks for them
 *   gone   -> it is no longer in the layout, and its hints go to the replicas of their keys
 *
 * The stored hints are known from startup, without any request, and a check every second finds all changes.
 *
 * A returning node asks every other node whether it holds hints for it, and serves when none does. It would miss a hint
 * that is still in flight at that time, from a sender that considers its previous incarnation down. The response is
 * therefore also a promise: from then on the node rejects such a hint, and the sender gets no acknowledgement and
 * learns that the target is alive.
 */
import { ageSeconds, defineCounters } from "../../../base/telemetry/counters.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import { type Metrics, type Sample, shownOf } from "../../../base/telemetry/metrics.ts";
import { messageOf } from "../../../base/errors.ts";
import { type NodeId, generationOf } from "../../../gossip/member.ts";
import type { Timer } from "../../../ports/clock.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { HintStore } from "../../local/hints/hint-store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import type { HintsHeldReply } from "../../peers/peer-messages.ts";
import { HintSender, currentRecord, jittered } from "./hint-sender.ts";
import { BacklogRepair, type TreePusher } from "./backlog-repair.ts";
import { Deliveries } from "./deliveries.ts";
import type { UnacknowledgedKeys } from "./unacknowledged-keys.ts";
import { hintKey } from "../../local/hints/hint-format.ts";

const LOOK_MS = 1000;

/** A target that is up, so that hints may be sent to it. */
interface Appearance {
  readonly generation: number;
  readonly dueMs: number;
  readonly timer: Timer;
  sender: HintSender | undefined;
}

export class HintedHandoff implements Mechanism {
  private readonly node: LocalNode;
  private readonly hints: HintStore;
  readonly deliveries: Deliveries;
  private readonly unacknowledged: UnacknowledgedKeys;
  private readonly backlog: BacklogRepair;
  private readonly appearances = new Map<NodeId, Appearance>();
  /** The incarnations that have reported themselves alive; one entry for each node of the cluster. */
  private readonly alive = new Map<NodeId, number>();
  /** The losses of each target when it last asked. A repair that it reports began after these. */
  private readonly lossesTold = new Map<NodeId, number>();
  /** Targets that were told not to serve. They were up without getting writes, so they wait for those keys too. */
  private readonly heldBack = new Set<NodeId>();
  /** Targets with a sweep, a conversion or the repair of a backlog in progress. */
  private readonly housekeeping = new Set<NodeId>();
  private readonly looks: Routine;

  constructor(node: LocalNode, antiEntropy: TreePusher) {
    this.backlog = new BacklogRepair(node, antiEntropy);
    this.node = node;
    this.hints = node.data.hints;
    this.deliveries = new Deliveries(node);
    this.unacknowledged = this.deliveries.unacknowledged;
    this.looks = new Routine(node.clock, LOOK_MS, () => this.look());
    node.events.viewChanged.on(() => this.viewChanged());
    node.events.unacknowledged.on(({ owner, internalKey }) =>
      this.noteUnacknowledged(owner, internalKey),
    );
  }

  start(): void {
    this.looks.start();
  }

  /** It is safe to call this when nothing has changed. */
  viewChanged(): void {
    if (this.looks.isStopped) return;
    for (const target of new Set([...this.hints.targets(), ...this.unacknowledged.targets()]))
      this.consider(target);
  }

  stop(): void {
    this.looks.stop();
    for (const target of [...this.appearances.keys()]) this.disappear(target);
  }

  /**
   * Responds to `from`, which is alive in this incarnation and asks whether hints are held for it.
   *
   * @param mayServe if false, the count is at least 1, which keeps a node of any release syncing
   */
  answerHeld(
    from: NodeId,
    incarnation: number,
    lastGeneration = 0,
    mayServe = true,
  ): HintsHeldReply {
    if (incarnation > (this.alive.get(from) ?? -1)) this.alive.set(from, incarnation);
    const { needsRepair } = this.hints;
    this.lossesTold.set(from, needsRepair.lossesOf(from));
    const held = this.hints.heldFor(from).count;
    const unacknowledged = this.unacknowledged.countOf(from);
    if (held + unacknowledged > 0) this.hurry(from);
    if (!mayServe) this.heldBack.add(from);
    else if (unacknowledged === 0) this.heldBack.delete(from);
    if (!this.looks.isStopped && this.isUp(from)) this.appear(from);
    const count = Math.max(0, held - (this.appearances.get(from)?.sender?.stuckCount ?? 0));
    return {
      kind: "hints-held",
      count: this.heldBack.has(from) ? Math.max(1, count + unacknowledged) : count,
      isIncomplete: needsRepair.has(from),
      lastGeneration,
    };
  }

  /** The sender may be in a long pause from the time before the target began to wait. */
  private hurry(target: NodeId): void {
    if (!this.deliveries.isAwaitedBy(target)) this.appearances.get(target)?.sender?.wake();
    this.deliveries.noteAsked(target);
  }

  /** Records that `from` has repaired the losses from before its last request. Later losses keep the mark. */
  async repaired(from: NodeId): Promise<void> {
    const { needsRepair } = this.hints;
    await needsRepair.clear(from, this.lossesTold.get(from) ?? needsRepair.lossesOf(from));
  }

  /** True if a hint may be accepted from a sender whose last known incarnation of `target` is `targetIncarnation`. */
  admits(target: NodeId, targetIncarnation: number): boolean {
    if ((this.alive.get(target) ?? -1) > targetIncarnation) return false;
    const view = this.node.view;
    return !view.isUp(target) || view.incarnationOf(target) <= targetIncarnation;
  }

  /** `target` is up and did not acknowledge this key, so the key gets another attempt instead of a hint. */
  private noteUnacknowledged(target: NodeId, internalKey: Uint8Array): void {
    if (this.looks.isStopped) return;
    this.deliveries.counters.unacknowledged++;
    if (this.unacknowledged.note(target, internalKey)) return;
    this.deliveries.counters.forgotten++;
    if (!this.backlog.note(target, internalKey))
      this.hints.needsRepair.mark(target, "unacknowledged");
  }

  defineMetrics(metrics: Metrics): void {
    const { hints, node, deliveries } = this;
    defineCounters(metrics, "hints", "Hints", () => hints.counters);
    defineCounters(metrics, "handoff", "Hinted handoff", () => deliveries.counters);
    const perTarget = (read: (target: NodeId) => number) => (): Sample[] =>
      shownOf(hints.targets(), (target) => hints.heldFor(target).count).map((target) => [
        [node.view.nameOf(target)],
        read(target),
      ]);
    metrics.gauges(
      "hutch_hints_held",
      "Hints kept here, by the node that they are for",
      ["target"],
      perTarget((target) => hints.heldFor(target).count),
    );
    metrics.gauges(
      "hutch_hints_held_bytes",
      "Keys and values of the hints kept here, by the node that they are for",
      ["target"],
      perTarget((target) => hints.heldFor(target).bytes),
    );
    metrics.gauge(
      "hutch_hints_oldest_age_seconds",
      "Age of the oldest hint kept here, 0 without any",
      () => {
        const oldest = hints.targets().map((target) => hints.heldFor(target).oldestMs);
        return oldest.length === 0 ? 0 : ageSeconds(Math.min(...oldest), node.clock.wallMs());
      },
    );
  }

  private look(): void {
    this.hints.countSurvivors();
    this.viewChanged();
    for (const target of this.hints.targets())
      if (this.hints.isSweepDue(target))
        this.runHousekeeping(target, () => this.hints.sweep(target));
    const { view } = this.node;
    for (const target of this.backlog.targets())
      if (!view.planned.has(target)) this.backlog.forget(target);
      else if (view.isServing(target) && this.unacknowledged.countOf(target) === 0)
        this.repairBacklog(target);
  }

  private repairBacklog(target: NodeId): void {
    const { needsRepair } = this.hints;
    this.runHousekeeping(target, async () => {
      await this.backlog.push(target);
      if (this.backlog.has(target) || !needsRepair.isOnlyBacklog(target)) return;
      // The count of losses restarts, so a repair that the target reports later covers none of them.
      this.lossesTold.set(target, 0);
      await needsRepair.clear(target, needsRepair.lossesOf(target));
    });
  }

  private consider(target: NodeId): void {
    if (this.isUp(target)) return this.appear(target);
    if (!this.node.view.isStaying(target)) {
      this.unacknowledged.forget(target);
      return this.appear(target);
    }
    this.disappear(target);
    if (this.unacknowledged.countOf(target) > 0)
      this.runHousekeeping(target, () => this.hintUnacknowledged(target));
  }

  private isUp(target: NodeId): boolean {
    const view = this.node.view;
    return view.isUp(target) || (this.alive.get(target) ?? -1) > view.incarnationOf(target);
  }

  /** A syncing target does not serve until it has its hints, so the delivery starts without the delay. */
  private appear(target: NodeId): void {
    const known = this.appearanceOf(target);
    if (known.sender !== undefined) return;
    if (!this.deliveries.isAwaitedBy(target) && this.node.clock.monoMs() < known.dueMs) return;
    if (this.hints.heldFor(target).count === 0 && this.unacknowledged.countOf(target) === 0) return;
    known.sender = new HintSender(this.deliveries, target, () => (known.sender = undefined));
  }

  /** A new generation of the target starts afresh, without the backoff of the previous one. */
  private appearanceOf(target: NodeId): Appearance {
    const incarnation = this.node.view.incarnationOf(target);
    const generation = generationOf(Math.max(this.alive.get(target) ?? 0, incarnation));
    const known = this.appearances.get(target);
    if (known !== undefined && known.generation >= generation) return known;
    this.disappear(target);
    const { clock, config } = this.node;
    const { random } = this.node.ports;
    const delayMs = jittered(config.hintReplayDelayMs, random);
    const dueMs = clock.monoMs() + delayMs;
    const timer = clock.after(delayMs, () => this.viewChanged());
    const appearance: Appearance = { generation, dueMs, timer, sender: undefined };
    this.appearances.set(target, appearance);
    return appearance;
  }

  private disappear(target: NodeId): void {
    const known = this.appearances.get(target);
    known?.timer.cancel();
    known?.sender?.stop();
    this.appearances.delete(target);
  }

  /** Converts the unacknowledged keys of a target that has gone down into hints. */
  private async hintUnacknowledged(target: NodeId): Promise<void> {
    for (;;) {
      const keys = this.unacknowledged.first(target, this.node.parameters.hintingPageKeys);
      if (keys.length === 0 || this.looks.isStopped || this.isUp(target)) return;
      const adding = keys.map(async (internalKey) => {
        await this.node.data.whenCached(internalKey, true, [hintKey(target, internalKey)]);
        const record = currentRecord(this.node, target, internalKey);
        const batch = new WriteBatch();
        if (record !== undefined) this.hints.addTo(batch, target, internalKey, record, undefined);
        // The batch is empty if the hint was refused, and the target is then marked instead.
        if (batch.count > 0) await this.hints.apply(batch);
        this.unacknowledged.settle(target, internalKey);
      });
      await Promise.all(adding);
    }
  }

  /** Runs one task at a time for each target. A failed task is retried at the next check. */
  private runHousekeeping(target: NodeId, work: () => Promise<void>): void {
    if (this.looks.isStopped || this.housekeeping.has(target)) return;
    this.housekeeping.add(target);
    work()
      .catch((thrown: unknown) => {
        if (this.looks.isStopped) return;
        this.node.logger.warn("hints_not_kept_up", { target, reason: messageOf(thrown) });
      })
      .finally(() => this.housekeeping.delete(target));
  }
}
