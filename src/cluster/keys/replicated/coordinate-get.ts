/**
 * One quorum read, as a state machine that replies drive.
 *
 *   ask r replicas (the local one first, then the fastest) -> merge their states
 *     a failure, or a reply that does not count       ask the next one
 *     the slowest peer's p95 has passed               ask one more (a hedged request)
 *   enough replies, and the session is satisfied      replies are equal: respond
 *                                                     replies differ: write the merge back until a quorum holds it
 *                                                     (read repair), then respond
 *                                                     the key is moving: do so under each active layout
 *
 * These replies count (proven absence): any state from a serving replica, including an absence, and a value, but never
 * an absence, from a fallback node whose replica is down. A value from a syncing replica does not count.
 *
 * A read compares records below 256 bytes directly, which costs less than digests.
 */
import { assert } from "../../../base/assert.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { equalBytes } from "../../../base/bytes.ts";
import { attempt, HutchError } from "../../../base/errors.ts";
import type { TraceContext } from "../../../base/telemetry/trace-context.ts";
import { type Waiter, promised } from "../../../base/concurrency/waiter.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import type { Consistency } from "../../../quorum/consistency.ts";
import type { WaitObserver } from "../../../quorum/operation.ts";
import { levelConsistency, neededOf, quorumOf } from "../../../quorum/parse-consistency.ts";
import { ReadQuorum } from "../../../quorum/read-quorum.ts";
import type { Expiring } from "../../peers/pacing/deadlines.ts";
import { repliesTimedOut, sessionUnsatisfied, unavailable } from "../request/errors.ts";
import { isDigested, knownDigestOf } from "../request/known-digest.ts";
import { timeoutForReading } from "../../peers/transfer-time.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { Coordination } from "./coordination.ts";
import { errorOfReply } from "../../peers/peer-failure.ts";
import { PeerError, type PeerReply, type RecordReply } from "../../peers/peer-messages.ts";
import type { ActingReplica, ReplicaSet } from "../../local/view/replica-set.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import { joinStates } from "../../local/replica/join-states.ts";
import { notOwner } from "../../local/replica/replica-rules.ts";
import { areHeld, majorityOf, writeBack } from "./write-back.ts";

/** No hedged request is sent earlier, because smaller differences in latency are noise. */
const HEDGE_MS_MIN = 5;
/** The fraction of all reads that may send a hedged request. */
const HEDGE_SHARE = 0.05;

export interface ReadOutcome {
  /** The encoded merged state, which the receiver may keep; `undefined` if no replica has one. */
  readonly value: Uint8Array | undefined;
  /** The node's time before it asked the first replica. The state tells nothing about a later expiry. */
  readonly readAtMs: number;
  readonly replies: ReadQuorum;
  readonly readRepair: "" | "done" | "incomplete";
}

export interface ReadOptions {
  readonly consistency: Consistency;
  readonly deadlineMonoMs: number;
  readonly timeoutMs: number;
  /** Replies are gathered until their merge satisfies it. */
  readonly isSatisfied?: ((record: Record) => boolean) | undefined;
  /** A client will see the state, so it is written back under every active layout. */
  readonly isForClient?: boolean;
  /** Asks all replicas at once, except those that stand aside, and a slow reply still counts. No busy one delays it. */
  readonly isEager?: boolean;
  readonly trace?: TraceContext | undefined;
  readonly waits?: WaitObserver | undefined;
}

interface Reply {
  readonly replica: ActingReplica;
  /** `undefined` for an absence. */
  readonly value: Uint8Array | undefined;
}

/** The request to one other replica. */
class RemoteRead implements Waiter<PeerReply> {
  readonly replica: ActingReplica;
  /** The state that the read had merged when it asked. */
  readonly known: Uint8Array | undefined;
  cancelAlarm: (() => void) | undefined = undefined;
  readonly #read: ReadOperation;

  constructor(read: ReadOperation, replica: ActingReplica, known: Uint8Array | undefined) {
    this.replica = replica;
    this.known = known;
    this.#read = read;
  }

  resolve(reply: PeerReply): void {
    this.cancelAlarm?.();
    this.#read.answered(this.replica, reply, this.known);
  }

  reject(thrown: unknown): void {
    this.cancelAlarm?.();
    this.#read.failed(this.replica, thrown);
  }
}

export class ReadOperation implements Expiring {
  slot = -1;
  /** The time of the next alarm: first for a hedge, if a replica is left to ask, and then for the deadline. */
  deadlineMonoMs: number;
  private readonly shared: Coordination;
  private readonly node: LocalNode;
  private readonly place: KeyPlace;
  private readonly options: ReadOptions;
  private readonly set: ReplicaSet;
  private readonly candidates: readonly ActingReplica[];
  private readonly quorum: ReadQuorum;
  private readonly replies: Reply[] = [];
  private readonly waiter: Waiter<ReadOutcome>;
  private readonly startedMs: number;
  private readonly readAtMs: number;
  private nextCandidate = 0;
  private outstanding = 0;
  private merged: Uint8Array | undefined;
  private isDifferent = false;
  private hasUnprovenAbsence = false;
  private hasTimeout = false;
  private failure: HutchError | undefined;
  private isDone = false;
  /** The node whose reply came last, and for which the read waited. */
  private lastHeard = "";

  constructor(
    shared: Coordination,
    place: KeyPlace,
    options: ReadOptions,
    waiter: Waiter<ReadOutcome>,
  ) {
    this.shared = shared;
    this.node = shared.node;
    this.place = place;
    this.waiter = waiter;
    this.startedMs = shared.node.clock.monoMs();
    this.readAtMs = shared.node.nowMs();
    this.deadlineMonoMs = options.deadlineMonoMs;
    this.set = shared.node.cluster.replicaSets.of(place);
    const consistency = neededOf(options.consistency, this.set.owners.length, true);
    this.options = consistency === options.consistency ? options : { ...options, consistency };
    const acting = this.set.acting(consistency.isSloppy);
    this.candidates = shared.node.cluster.health.readOrder(acting, this.startedMs);
    let primaries = 0;
    for (const { role } of this.candidates) if (role === "primary") primaries++;
    const fallbacks = this.candidates.length - primaries;
    this.quorum = new ReadQuorum(consistency, primaries, fallbacks);
  }

  /** Fails with `unavailable`, `absence-unproven`, `session-unsatisfied`, `read-timeout` or `data-corrupt`. */
  begin(): void {
    const { r } = this.options.consistency;
    if (this.quorum.state === "unreachable")
      return this.waiter.reject(unavailable("read", this.candidates.length, r));
    this.shared.hedges.earn(HEDGE_SHARE);
    try {
      const firstCount = this.options.isEager === true ? Math.max(r, this.#promptCount()) : r;
      for (let asked = 0; asked < firstCount; asked++) this.askNext(this.startedMs);
    } catch (thrown) {
      if (this.isDone) throw thrown;
      this.reject(thrown);
    }
    if (!this.isDone) this.arm();
  }

  /** The replicas that do not stand aside. */
  #promptCount(): number {
    const { aside } = this.node.cluster;
    return this.candidates.filter(({ node }) => !aside.has(node)).length;
  }

  private askNext(nowMs = this.node.clock.monoMs()): boolean {
    const replica = this.candidates[this.nextCandidate];
    if (replica === undefined) return false;
    this.nextCandidate++;
    this.outstanding++;
    if (replica.isSelf) this.readHere(replica);
    else this.readThere(replica, nowMs);
    return true;
  }

  /** An uncached local read is awaited like a remote reply, so the read can hedge and time out. */
  private readHere(replica: ActingReplica): void {
    const { node, place } = this;
    const fetching = node.data.whenCached(place.internalKey, replica.role === "fallback");
    if (fetching === undefined) this.readCached(replica, replica.isServing);
    else this.readFetched(replica, fetching);
  }

  private readFetched(replica: ActingReplica, fetching: Promise<void>): void {
    const { node, place } = this;
    void fetching.then(() => {
      // The key may have moved to other replicas meanwhile, and been dropped here.
      if (replica.role === "primary" && !node.cluster.isOwner(place))
        this.failed(replica, notOwner(node.view, place));
      else this.readCached(replica, node.view.isServing(replica.node));
    });
  }

  private readCached(replica: ActingReplica, isServing: boolean): void {
    let durable: Promise<void> | undefined;
    let value: Uint8Array | undefined;
    try {
      const local = this.node.data.readHere(this.place, replica.role === "fallback");
      value = local.value;
      durable = local.durable;
    } catch (thrown) {
      this.failed(replica, thrown);
      return;
    }
    if (durable === undefined) this.replied(replica, value, isServing);
    else
      durable.then(
        () => this.replied(replica, value, isServing),
        (thrown: unknown) => this.failed(replica, thrown),
      );
  }

  private readThere(replica: ActingReplica, nowMs: number): void {
    const { node, options } = this;
    const leftMs = Math.max(1, options.deadlineMonoMs - nowMs);
    const own = this.merged;
    const message = {
      kind: "read",
      internalKey: this.place.internalKey,
      knownDigest: knownDigestOf(own),
      trace: options.trace,
    } as const;
    const { replicaTimeoutMs } = node.config;
    const attemptMs = timeoutForReading(replicaTimeoutMs, this.place.bucket.properties);
    const timeoutMs = options.isEager === true ? leftMs : Math.min(attemptMs, leftMs);
    const remote = new RemoteRead(this, replica, own);
    node.cluster.relay.send(replica.node, message, timeoutMs, "replica", remote);
    if (timeoutMs > replicaTimeoutMs) this.askNextUnless(remote, nowMs + replicaTimeoutMs);
  }

  /** A replica that has a longer timeout may also be dead, so the next one is asked too. */
  private askNextUnless(remote: RemoteRead, repliesByMs: number): void {
    remote.cancelAlarm = this.node.work.deadlines.alarm(repliesByMs, () => {
      if (!this.isDone) this.askNext();
    });
  }

  answered(replica: ActingReplica, reply: PeerReply, own: Uint8Array | undefined): void {
    if (reply.kind === "failed") this.failed(replica, errorOfReply(reply));
    else if (reply.kind === "record" && isKnown(reply, own))
      this.replied(replica, own, reply.isServing);
    else if (reply.kind !== "record" || isGarbage(reply))
      this.failed(replica, new HutchError("internal", "Cannot use a reply that is no state"));
    else
      this.replied(replica, reply.state === "absent" ? undefined : reply.record, reply.isServing);
  }

  /** `isServing` is the replica's own report, which is more current than gossip. */
  private replied(replica: ActingReplica, value: Uint8Array | undefined, isServing: boolean): void {
    this.outstanding--;
    if (this.isDone) {
      this.late(replica, value);
      return;
    }
    const isCounted = replica.role === "primary" ? isServing : value !== undefined;
    if (!isCounted) {
      this.contributed(replica, value);
      return;
    }
    this.lastHeard = replica.node;
    this.quorum.reply(replica.role);
    this.take({ replica, value });
    this.look();
  }

  /**
   * Handles a reply after the response was sent. Stale replicas, whether this one or earlier ones, are still repaired.
   */
  private late(replica: ActingReplica, value: Uint8Array | undefined): void {
    const reply = { replica, value };
    const before = this.merged;
    this.take(reply);
    const { merged } = this;
    if (merged === undefined || isSame(value, before)) return;
    this.repairLater(isSame(merged, before) ? [reply] : this.replies, merged);
  }

  private repairLater(copies: readonly Reply[], state: Uint8Array): void {
    for (const { replica, value } of copies)
      if (replica.role === "primary" && !isSame(value, state))
        this.shared.repairs.repairLater(this.place, replica, state);
  }

  /** Handles a reply that does not count towards the quorum. */
  private contributed(replica: ActingReplica, value: Uint8Array | undefined): void {
    this.quorum.fail(replica.role);
    if (value === undefined) this.hasUnprovenAbsence = true;
    else if (this.takesUncounted) this.take({ replica, value });
    if (this.quorum.state === "pending") this.askNext();
    this.look();
  }

  /**
   * A syncing replica that was restored may hold deleted values. The write-back of a majority read exposes them, but a
   * weaker read has none.
   */
  private get takesUncounted(): boolean {
    const { r, n } = this.options.consistency;
    return r >= quorumOf(n);
  }

  failed(replica: ActingReplica, thrown: unknown): void {
    this.outstanding--;
    if (this.isDone) return;
    this.quorum.fail(replica.role);
    // A full queue, and a node that is up but currently unreachable, count as timeouts too.
    if (thrown instanceof PeerError)
      this.hasTimeout ||=
        thrown.outcome === "unknown" ||
        thrown.reason === "overloaded" ||
        (thrown.reason === "unreachable" && !this.set.isDown(replica.node));
    else if (thrown instanceof HutchError) {
      this.failure ??= thrown;
      this.node.store.reportDamage(thrown);
    } else {
      this.reject(thrown);
      return;
    }
    if (this.quorum.state === "pending") this.askNext();
    this.look();
  }

  private take(reply: Reply): void {
    const { value } = reply;
    if (this.replies.length > 0 && !isSame(this.merged, value)) this.isDifferent = true;
    this.replies.push(reply);
    if (value === undefined || isSame(this.merged, value)) return;
    this.merged =
      this.merged === undefined
        ? value
        : joinStates(this.place.bucket.properties.conflicts, this.merged, value);
  }

  private look(): void {
    if (this.isDone) return;
    const { state } = this.quorum;
    if (state === "reached") this.lookAtSession();
    else if (state === "unreachable" && this.outstanding === 0) this.reject(this.whyNot());
  }

  private lookAtSession(): void {
    const { isSatisfied } = this.options;
    if (isSatisfied !== undefined && !isSatisfied(this.record())) {
      if (!this.askNext() && this.outstanding === 0) this.reject(sessionUnsatisfied());
      return;
    }
    this.stopWaiting();
    const { merged, isDifferent } = this;
    const moving = this.movingSet();
    if (merged === undefined || (!isDifferent && moving === undefined)) this.resolve("");
    else this.repair(merged, moving);
  }

  private record(): Record {
    return this.merged === undefined ? [] : decodeStored(this.merged);
  }

  private whyNot(): HutchError {
    const { r } = this.options.consistency;
    // With one replica, corruption is final. With several, the damaged ones are being healed.
    if (this.failure?.code === "data-corrupt" && this.set.owners.length === 1) return this.failure;
    if (this.hasUnprovenAbsence && this.merged === undefined)
      return new HutchError(
        "absence-unproven",
        "Cannot tell whether the key is absent: too few replicas that have all of the partition responded",
      );
    if (this.hasTimeout) return this.timedOut();
    return unavailable("read", this.quorum.ok, r);
  }

  private timedOut(): HutchError {
    const { consistency, timeoutMs, deadlineMonoMs } = this.options;
    const leftMs = Math.max(0, deadlineMonoMs - this.node.clock.monoMs());
    return repliesTimedOut(this.quorum, consistency.r, timeoutMs - leftMs);
  }

  /** For a client's read of a key that is moving: its replicas as of now, which other nodes may read. */
  private movingSet(): ReplicaSet | undefined {
    const { node, set, options } = this;
    if (options.isForClient !== true || options.consistency.level === "ONE") return undefined;
    const now = node.view === set.view ? set : node.cluster.replicaSets.of(this.place);
    return now.ownerSets.length > 1 || now.view.readLayout !== set.view.readLayout
      ? now
      : undefined;
  }

  /** Read repair: no client sees a state that the next read might not find. */
  private repair(value: Uint8Array, moving: ReplicaSet | undefined): void {
    const { node, place, options, candidates, quorum } = this;
    const { owners } = this.set;
    const { n, r, isSloppy, level } = options.consistency;
    const holders = this.replies
      .filter((reply) => isSame(reply.value, value))
      .map(({ replica }) => replica.node);
    const stale = candidates.filter((replica) => !holders.includes(replica.node));
    const acting = { nodes: candidates.map((replica) => replica.node), needed: quorumOf(n) };
    const ofReplicas = [{ ...acting, nodes: owners }, ...(moving?.ownerSets ?? []).map(majorityOf)];
    // A read that has counted a fallback node says so in its reply counts, and promises nothing.
    const wanted = quorum.primary === quorum.ok ? ofReplicas : [acting];
    const done = this.isDifferent ? "done" : "";
    const isHeld = areHeld(wanted, holders);
    if (isHeld || r < quorumOf(n)) {
      const copies = stale.map((replica) => ({ replica, value: undefined }));
      if (this.isDifferent) this.repairLater(copies, value);
      return this.resolve(isHeld ? done : "");
    }
    const others = moving?.primaries.filter(
      (replica) => !owners.includes(replica.node) && !moving.isReplicaDown(replica),
    );
    const recipients = [...stale, ...(others ?? [])];
    const required = isSloppy ? [acting] : wanted;
    const { deadlineMonoMs } = options;
    const plan = { place, value, owners, holders, recipients, wanted, required, deadlineMonoMs };
    const startedMonoMs = node.clock.monoMs();
    writeBack(this.shared, plan, (outcome) => {
      options.waits?.waited("repair", node.clock.monoMs() - startedMonoMs, "");
      if (outcome === "failed" && level !== "") this.waiter.reject(incomplete());
      else this.resolve(outcome === "done" ? done : "incomplete", value);
    });
  }

  /** @param value the state that was written back, without later replies */
  private resolve(readRepair: "" | "done" | "incomplete", value = this.merged): void {
    assert(this.quorum.state === "reached", "a read responds only with its quorum");
    this.waiter.resolve({ value, readAtMs: this.readAtMs, replies: this.quorum, readRepair });
  }

  private reject(thrown: unknown): void {
    this.stopWaiting();
    this.waiter.reject(thrown);
  }

  private stopWaiting(): void {
    this.isDone = true;
    this.node.work.deadlines.remove(this);
    const { waits, timeoutMs, deadlineMonoMs } = this.options;
    const waitedMs = timeoutMs - (deadlineMonoMs - this.node.clock.monoMs());
    if (waits === undefined || waitedMs < waits.tellingMs) return;
    const { view } = this.set;
    const node = this.quorum.state === "reached" ? this.lastHeard : this.silentNode();
    waits.waited(node === view.self ? "sync" : "replicas", waitedMs, view.nameOf(node));
  }

  private silentNode(): string {
    const heard = this.replies.map(({ replica }) => replica.node);
    return this.candidates.find(({ node }) => !heard.includes(node))?.node ?? this.lastHeard;
  }

  private arm(): void {
    if (this.nextCandidate < this.candidates.length && this.outstanding > 0)
      this.deadlineMonoMs = Math.min(this.deadlineMonoMs, this.startedMs + HEDGE_MS_MIN);
    this.node.work.deadlines.add(this);
  }

  /** A hedge is due when the replicas that were asked have exceeded their p95 latency. */
  private hedgeAfterMs(): number {
    let slowestMs = HEDGE_MS_MIN;
    for (let i = 0; i < this.nextCandidate; i++) {
      const { node, isSelf } = this.candidates[i]!;
      if (isSelf) continue;
      slowestMs = Math.max(slowestMs, this.node.peers.latencyP95Ms(node) ?? 0);
    }
    return slowestMs;
  }

  expire(): void {
    const { deadlineMonoMs } = this.options;
    if (this.deadlineMonoMs === deadlineMonoMs) return this.reject(this.timedOut());
    // Few reads last until the first alarm, so only they compute the time of their hedge.
    const hedgeMs = this.startedMs + this.hedgeAfterMs();
    const isDue = this.node.clock.monoMs() >= hedgeMs;
    this.deadlineMonoMs = isDue ? deadlineMonoMs : Math.min(hedgeMs, deadlineMonoMs);
    this.node.work.deadlines.add(this);
    if (isDue && this.shared.hedges.take()) this.askNext();
  }
}

/** One `ReadOperation` that begins at once, for callers that use promises. */
export function gatherQuorum(
  shared: Coordination,
  place: KeyPlace,
  options: ReadOptions,
): Promise<ReadOutcome> {
  return promised((waiter) => new ReadOperation(shared, place, options, waiter).begin());
}

/**
 * Reads the merged stored state of a key from its primary replicas at `level`, without fallback nodes; `undefined` if
 * there is none. Rejects if they do not respond in time.
 */
export async function gatherState(
  shared: Coordination,
  place: KeyPlace,
  level: "QUORUM" | "ALL",
  timeoutMs: number,
): Promise<Uint8Array | undefined> {
  const { clock, view } = shared.node;
  const n = view.effectiveN(view.copiesOf(place.bucket));
  const consistency = levelConsistency(level, n, true);
  const options = { consistency, deadlineMonoMs: clock.monoMs() + timeoutMs, timeoutMs };
  return (await gatherQuorum(shared, place, options)).value;
}

/** True if the replica has the state that the read had when it asked. */
function isKnown({ state, record }: RecordReply, own: Uint8Array | undefined): boolean {
  return state === "same" ? isDigested(own) : state === "present" && isSame(record, own);
}

/** True for a reply with another state that no correct replica sends. */
function isGarbage({ state, record }: RecordReply): boolean {
  if (state !== "present") return state === "same";
  const read = attempt(DecodeError, () => decodeRecord(record));
  return read === undefined || read.length === 0;
}

function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  if (a === b) return true;
  return a !== undefined && b !== undefined && equalBytes(a, b);
}

function incomplete(): HutchError {
  return new HutchError(
    "unavailable",
    "Cannot respond: replicas differ or are moving, and the value could not be written back to a quorum in time",
  );
}
