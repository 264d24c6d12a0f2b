/**
 * Delivers to one target all hints that are held for it, and then the keys that it did not acknowledge.
 *
 *   pass     Go through the hints in key order, page by page: send, wait for the acknowledgement, remove.
 *            A target that does not respond or is full ends the pass, but a single refused hint does not.
 *   after    Stop if nothing is left. Otherwise start another pass, after a pause that doubles while passes fail.
 *
 * A `SendWindow` bounds the records in flight. It is the only limit while the target waits for its hints before it
 * serves, or this node's handover waits for them. Otherwise a serving target gets them at `BYTES_PER_SECOND`.
 *
 * A hint goes to its target as long as that is a replica of the key. Otherwise it goes to all replicas, and is removed
 * when a majority has it. A hint is removed only if it is acknowledged and unchanged, so neither a crash nor a
 * concurrent write loses data. Delivering it twice is harmless. `bypassTarget` is the exception for a full target.
 * During a layout change, a hint also has to reach a replica that stays (`outlastsChange`).
 *
 * The hints for a full target would hold up the collection that frees its space. An old one therefore goes to the other
 * replicas if it holds a tombstone, an expired value or a chunk, or if the layout is changing. It is removed when a
 * majority of all replicas has it. That holds for an expired value too, because it may replace one without an expiry.
 *
 * A hint for an outgoing replica also goes to the targets of that replica's push, which may be over.
 */
import { CorruptionError, type ErrorCode, HutchError, messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Timer } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import { isChunkKey } from "../../local/buckets/chunk-bucket.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { handoverTargets } from "../../local/view/handover-targets.ts";
import type { Deliveries } from "./deliveries.ts";
import { AWAITED_COUNT_MIN, SendWindow, WINDOW_COUNT_MIN } from "./send-window.ts";
import { Pace } from "../../peers/pacing/pace.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { StoredHint } from "../../local/hints/hint-format.ts";
import {
  type MergeMessage,
  PeerError,
  type PeerReply,
  type SideEntry,
} from "../../peers/peer-messages.ts";
import { deathOf } from "../../../causality/retention.ts";

/** The rate to one serving target, from all nodes together. */
const BYTES_PER_SECOND = 1024 * 1024;
/** The pause between pages while new hints are being stored for the target, which shows that it is in trouble. */
const SUSPEND_MS = 1000;
const PAUSE_MS = 100;
const BACKOFF_MS_MAX = 30_000;
const AWAITED_BACKOFF_MS_MAX = 1000;
/** After so many passes, which take about three seconds, a refusal counts as lasting. */
const REFUSED_PASSES_MAX = 5;

/** `busy` and `full`: nothing more should be sent now. `refused`: only this record was rejected. */
type Outcome = "stored" | "busy" | "full" | "refused";

export class HintSender {
  private readonly shared: Deliveries;
  private readonly target: NodeId;
  private readonly ended: () => void;
  private readonly pace = new Pace();
  private readonly window: SendWindow;
  /** Deliveries that have begun and not ended. They never reject. */
  private readonly flights = new Set<Promise<void>>();
  private timer: Timer | undefined;
  private resume: (() => void) | undefined;
  private senders: { readonly view: ClusterView; readonly count: number } | undefined;
  private failures = 0;
  private isStopped = false;
  /** The target has told the sender to stop for this pass. */
  private isBusy = false;
  private refusedCount = 0;
  /** The hints that the target has stored in this pass, and that stay for a layout change. */
  private keptCount = 0;
  /** The target's additions when this pass began. A later one may have changed a kept hint. */
  private passAdditions = 0;
  /** The whole passes in a row in which records were refused, and their number in the last one. */
  private refusedPasses = 0;
  private lastRefusedCount = 0;

  /** @param ended called when nothing is left to deliver */
  constructor(shared: Deliveries, target: NodeId, ended: () => void) {
    this.shared = shared;
    this.target = target;
    this.ended = ended;
    this.window = new SendWindow(shared.node.clock);
    void this.run();
  }

  /** Nothing is sent or removed after this call, but records in flight may still arrive. */
  stop(): void {
    this.isStopped = true;
    this.wake();
  }

  /** Ends the current pause. */
  wake(): void {
    this.timer?.cancel();
    this.resume?.();
  }

  private get isAwaited(): boolean {
    return this.shared.isAwaitedBy(this.target);
  }

  private get isUrgent(): boolean {
    const { view, id } = this.shared.node;
    const isHandingOver = view.isChanging && view.state.trackers.of(id).sync < view.layout.version;
    return isHandingOver || this.isAwaited;
  }

  private async run(): Promise<void> {
    while (!this.isStopped) {
      await this.tryPass();
      if (this.isStopped) return;
      if (this.isDone()) return this.ended();
      await this.pause(this.pauseMs());
    }
  }

  private isDone(): boolean {
    const { node, unacknowledged } = this.shared;
    return (
      node.data.hints.heldFor(this.target).count === 0 && unacknowledged.countOf(this.target) === 0
    );
  }

  private pauseMs(): number {
    const longestMs = this.isAwaited ? AWAITED_BACKOFF_MS_MAX : BACKOFF_MS_MAX;
    const longMs = Math.min(longestMs, PAUSE_MS * 2 ** Math.min(this.failures, 20));
    return jittered(longMs, this.shared.node.ports.random);
  }

  private async tryPass(): Promise<void> {
    this.isBusy = false;
    this.refusedCount = this.keptCount = 0;
    this.passAdditions = this.shared.node.data.hints.additionsFor(this.target);
    try {
      await this.sendHints();
      await this.resendUnacknowledged();
    } catch (thrown) {
      this.fail(thrown);
    }
    await Promise.all(this.flights);
    if (this.isBusy) this.window.reset();
    if (this.isBusy || this.refusedCount + this.keptCount > 0) this.failures++;
    else this.failures = 0;
    if (!this.isBusy) this.refusedPasses = this.refusedCount === 0 ? 0 : this.refusedPasses + 1;
    if (!this.isBusy) this.lastRefusedCount = this.refusedCount;
  }

  /** The records that the target has already or keeps refusing. They stay here, but it does not wait for them. */
  get stuckCount(): number {
    const isUnchanged =
      this.passAdditions === this.shared.node.data.hints.additionsFor(this.target);
    const refused = this.refusedPasses >= REFUSED_PASSES_MAX ? this.lastRefusedCount : 0;
    return refused + (isUnchanged ? this.keptCount : 0);
  }

  private fail(thrown: unknown): void {
    this.isBusy = true;
    if (this.isStopped) return;
    const { target } = this;
    this.shared.node.logger.warn("handoff_failed", { target, reason: messageOf(thrown) });
  }

  private async sendHints(): Promise<void> {
    const { data, parameters } = this.shared.node;
    const { hints } = data;
    if (!this.maySend) return;
    for await (const page of hints.pages(this.target, parameters.handoffPageHints)) {
      await hints.whenExpiryCached(page);
      const additions = hints.additionsFor(this.target);
      for (const stored of page) {
        if (!(await this.untilTurnOf(stored.value.length))) return;
        await this.begin(() => this.deliver(stored));
      }
      if (this.isUrgent) continue;
      await Promise.all(this.flights);
      if (additions !== hints.additionsFor(this.target)) await this.pause(SUSPEND_MS);
      if (!this.maySend) return;
    }
  }

  private get maySend(): boolean {
    return !this.isStopped && !this.isBusy;
  }

  /** Waits until the rate and the window allow a hint of this size. False where the pass has ended meanwhile. */
  private async untilTurnOf(bytes: number): Promise<boolean> {
    if (!this.isUrgent) {
      const nowMs = this.shared.node.clock.monoMs();
      await this.pause(this.pace.spend(bytes, BYTES_PER_SECOND / this.senderCount(), nowMs));
    }
    const share = this.isAwaited ? Math.floor(AWAITED_COUNT_MIN / this.senderCount()) : 0;
    this.window.countMin = Math.max(WINDOW_COUNT_MIN, share);
    await this.window.untilRoomFor(bytes);
    return this.maySend;
  }

  /** Settles when the delivery has begun. Targets that serve share the node's slots. */
  private async begin(deliver: () => Promise<void>): Promise<void> {
    const slots = this.isAwaited ? undefined : this.shared.slots;
    await slots?.take();
    if (!this.maySend) return slots?.giveBack();
    const flight = deliver()
      .catch((thrown: unknown) => this.fail(thrown))
      .finally(() => {
        slots?.giveBack();
        this.flights.delete(flight);
      });
    this.flights.add(flight);
  }

  /** All nodes that may hold hints for the target send at the same time, and share its limits. */
  private senderCount(): number {
    const { view } = this.shared.node;
    if (this.senders?.view !== view) {
      const ids = [...view.planned.keys()].filter((id) => id !== this.target && view.isUp(id));
      this.senders = { view, count: Math.max(1, ids.length) };
    }
    return this.senders.count;
  }

  private async deliver(stored: StoredHint): Promise<void> {
    const { node, counters } = this.shared;
    const { hints } = node.data;
    // The sweep drops it.
    if (hints.isExpired(stored)) return;
    const recipients = this.recipientsOf(stored.internalKey);
    const outcomes = await this.sendToAll(recipients, stored);
    const holders = recipients.filter((_, at) => outcomes[at] === "stored");
    if (this.isStopped) return;
    if (holders.length >= Math.floor(recipients.length / 2) + 1) {
      if (!(await this.outlastsChange(stored, holders))) return this.keep(holders);
      if (recipients.length === 1 && recipients[0] === this.target) counters.delivered++;
      else counters.rerouted++;
      await hints.remove(this.target, stored);
      return;
    }
    const isForTarget = recipients.includes(this.target);
    if (
      isForTarget &&
      outcomes.includes("full") &&
      hints.isTooOld(stored.hint.storedAtMs) &&
      !this.mustStay(stored)
    )
      return this.bypassTarget(stored);
    counters.failed++;
    if (isForTarget && outcomes.some(endsPass)) this.isBusy = true;
    else this.refusedCount++;
  }

  /**
   * The hint of a live value may be an acknowledged copy, and collection waits for the target to store it in any case.
   * A layout change cannot wait, because its handover follows the hints and is what frees the target's disk.
   */
  private mustStay({ internalKey, hint }: StoredHint): boolean {
    const { node } = this.shared;
    return !node.view.isChanging && !isChunkKey(internalKey) && deathOf(hint.record) > node.nowMs();
  }

  /**
   * Gives an old hint to the other replicas, from which anti-entropy delivers it. It would otherwise hold up the
   * collection that frees the target's disk. A value that has expired needs its majority too, because it may replace
   * one that has not.
   */
  private async bypassTarget(stored: StoredHint): Promise<void> {
    const { node, counters } = this.shared;
    const owners = this.shared.ownersOf(stored.internalKey);
    const others = owners.filter((owner) => owner !== this.target);
    const outcomes = await this.sendToAll(others, stored);
    const holders = others.filter((_, at) => outcomes[at] === "stored");
    if (this.isStopped) return;
    const needed = Math.floor(owners.length / 2) + 1;
    if (holders.length < needed) {
      counters.failed++;
      this.isBusy = true;
      return;
    }
    if (!(await this.outlastsChange(stored, holders))) return this.keep(holders);
    counters.rerouted++;
    node.data.hints.needsRepair.mark(this.target, "too-old");
    await node.data.hints.remove(this.target, stored);
  }

  /**
   * An old replica may have pushed the partition before it got the hint, and will drop it. The hint therefore follows
   * that push. The view after the acknowledgements decides, because no push begins before this node has its layout.
   *
   * @param holders the replicas that have acknowledged the hint
   */
  private async outlastsChange(stored: StoredHint, holders: readonly NodeId[]): Promise<boolean> {
    const { node } = this.shared;
    const { view } = node;
    if (!view.isChanging) return true;
    const { partition, bucket } = node.buckets.locate(stored.internalKey);
    const n = view.copiesOf(bucket);
    const staying = view.nextOwners(partition, n);
    const reading = view.owners(partition, n);
    const isInPlace = holders.includes(this.target) && staying.includes(this.target);
    if (isInPlace && staying.length <= reading.length) return true;
    const targets = handoverTargets(view, partition, n);
    if (targets.length === 0) return true;
    // A syncing target must not wait for other nodes.
    if (this.isAwaited && holders.includes(this.target)) return false;
    // A new replica empties the partition before it acknowledges the layout, and the pushes begin only then.
    const isOnOldReplica = reading.some((id) => holders.includes(id));
    const mayEmpty = (id: NodeId): boolean => view.state.trackers.of(id).ack < view.layout.version;
    if (targets.some((id) => !view.isUp(id) || (!isOnOldReplica && mayEmpty(id)))) return false;
    const outcomes = await this.sendToAll(targets, stored);
    // For a layout that has come meanwhile, the holders push again.
    return !this.isStopped && outcomes.every((outcome) => outcome === "stored");
  }

  /** A later pass tries the hint again. */
  private keep(holders: readonly NodeId[]): void {
    this.shared.counters.failed++;
    if (holders.includes(this.target)) this.keptCount++;
    else this.refusedCount++;
  }

  private sendToAll(nodes: readonly NodeId[], stored: StoredHint): Promise<Outcome[]> {
    return this.window.carry(stored.value.length, () =>
      Promise.all(nodes.map((node) => this.sendHint(node, stored))),
    );
  }

  /** The target, or else all replicas of the key. A target that is up but in no known layout is in a later one. */
  private recipientsOf(internalKey: Uint8Array): readonly NodeId[] {
    const { view } = this.shared.node;
    if (!view.planned.has(this.target) && view.isUp(this.target)) return [this.target];
    const owners = this.shared.ownersOf(internalKey);
    return owners.includes(this.target) ? [this.target] : owners;
  }

  private async sendHint(node: NodeId, { internalKey, hint }: StoredHint): Promise<Outcome> {
    const sides = hint.sides.length === 0 ? [undefined] : hint.sides;
    for (const side of sides) {
      const outcome = await this.send(node, internalKey, hint.record, "handoff", side);
      if (outcome !== "stored") return outcome;
    }
    return "stored";
  }

  private async send(
    node: NodeId,
    internalKey: Uint8Array,
    record: Uint8Array,
    purpose: MergeMessage["purpose"],
    side: SideEntry | undefined,
  ): Promise<Outcome> {
    const kind = "merge";
    const message = { kind, internalKey, record, purpose, isConditional: false, side } as const;
    try {
      return outcomeOf(await this.shared.send(node, message));
    } catch (thrown) {
      if (thrown instanceof PeerError) return "busy";
      if (thrown instanceof HutchError) return outcomeOfError(thrown.code);
      throw thrown;
    }
  }

  /** Only the window limits these keys, because the target is serving and is stale until it has them. */
  private async resendUnacknowledged(): Promise<void> {
    const { node, unacknowledged } = this.shared;
    await Promise.all(this.flights);
    for (const internalKey of unacknowledged.first(this.target, node.parameters.resendPassKeys)) {
      await node.data.whenCached(internalKey, true);
      if (!this.maySend) return;
      const record = currentRecord(node, this.target, internalKey);
      await this.window.untilRoomFor(record?.length ?? 0);
      await this.begin(() => this.resend(internalKey, record));
    }
  }

  private async resend(internalKey: Uint8Array, record: Uint8Array | undefined): Promise<void> {
    const { counters } = this.shared;
    if (record !== undefined) {
      const outcome = await this.window.carry(record.length, () =>
        this.send(this.target, internalKey, record, "repair", undefined),
      );
      if (endsPass(outcome)) this.isBusy = true;
      if (outcome === "refused") this.refusedCount++;
      if (outcome !== "stored") return void counters.failed++;
      counters.resent++;
    }
    this.shared.unacknowledged.settle(this.target, internalKey);
  }

  /** Ends early when the sender stops. */
  private async pause(durationMs: number): Promise<void> {
    if (durationMs <= 0 || this.isStopped) return;
    await new Promise<void>((resolve) => {
      this.resume = resolve;
      this.timer = this.shared.node.clock.after(durationMs, resolve);
    });
  }
}

/** `stored` means that the record is as durable as the target's fsync mode allows, which is all that any write gets. */
function outcomeOf(reply: PeerReply): Outcome {
  if (reply.kind === "stored") return "stored";
  return reply.kind === "failed" ? outcomeOfError(reply.code) : "refused";
}

function outcomeOfError(code: ErrorCode): Outcome {
  if (code === "disk-full") return "full";
  return BUSY_CODES.has(code) ? "busy" : "refused";
}

const endsPass = (outcome: Outcome): boolean => outcome === "busy" || outcome === "full";

/** The next hint would fare no better. */
const BUSY_CODES: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "overloaded",
  "unavailable",
  "shutting-down",
]);

/**
 * A copy of this node's current record of the key, from its replica or, on a fallback node, from its hints. If that is
 * damaged, it returns `undefined` and marks the target for repair.
 */
export function currentRecord(
  { store, data }: NodeWith<"store" | "data">,
  target: NodeId,
  internalKey: Uint8Array,
): Uint8Array | undefined {
  try {
    const stored = store.get(internalKey);
    if (stored !== undefined) return stored.value.slice();
    const hinted = data.hints.read(internalKey);
    return hinted && encodeState(hinted.record);
  } catch (thrown) {
    if (!(thrown instanceof CorruptionError)) throw thrown;
    data.hints.needsRepair.mark(target, "damaged");
    return undefined;
  }
}

/** 80 to 120 %, so that many nodes do not do the same at once. */
export function jittered(durationMs: number, random: Random): number {
  return durationMs * (0.8 + (0.4 * random.u32()) / 2 ** 32);
}
