/**
 * SWIM membership with Lifeguard's extensions and phi accrual, as a state machine that takes ticks and datagrams and
 * returns effects. It uses no promises, no clock and only the given random generator, so it is deterministic.
 *
 *   every interval (+-20 %)    Probe the next node of a shuffled round, and probe the most silent node early if phi is
 *                              high. Contact the suspects, and occasionally a node that is down, so that it can refute.
 *   every datagram             It carries updates (`broadcast-queue.ts`), heartbeats (the newest, and a random sample)
 *                              and any accusation against the receiver.
 *   no ack                     k other nodes try. The target then becomes suspect (`member-states.ts`), and is declared
 *                              down after the suspicion timeout, which a slow node extends (`local-health.ts`).
 *   half of that timeout       Each node asks the suspect itself. Among many updates, a refutation may not reach every
 *                              node that the suspicion has reached.
 *
 * The work for a tick or a datagram depends on the number of suspects and updates, but not on the number of members.
 *
 * Das, Gupta, Motivala: "SWIM"; Dadgar, Phillips, Currey: "Lifeguard"; Hayashibara et al.: "The phi accrual failure
 * detector".
 *
 * A gossip reply goes to the source of the datagram, and so does a repeated probe. With a cluster key, only an
 * authentic datagram that is no replay gets a reply. A node with a stale name would hear no ack, and declare all
 * members down.
 */
import { assert } from "../base/assert.ts";
import type { Prng } from "../base/prng.ts";
import { Effects } from "./effects.ts";
import { type MembershipCounters, type MembershipOptions, MemberStates } from "./member-states.ts";
import {
  generationOf,
  type Member,
  type MemberRecord,
  type NamedMember,
  type NodeId,
  SMALL_CLUSTER_MAX,
} from "./member.ts";
import type { Entry, MemberTable } from "./member-table.ts";
import { MessageBuilder } from "./message-builder.ts";
import { decodeMessage, type Message } from "./message.ts";
import { Prober } from "./prober.ts";
import { fitsRecord } from "./update.ts";

const JITTER = 0.2;
/** One node that is down is pinged after this many intervals. */
const GREETING_INTERVALS = 3;
const TELLS_MAX = 3;
/** Per interval. */
const LAST_CALLS_MAX = 64;
/** A change of this node's record goes to this many nodes at once. The others learn it from the probes. */
const NEWS_FANOUT = 3;
const NEWS_FANOUT_SMALL = 8;
/**
 * Late calls worsen the local health. Longer lateness counts as a pause, after which no node is declared down for a
 * while.
 */
const LATE_MS = 250;
const PAUSE_MS = 500;
/** A difference is reported again after this many intervals. */
const STALE_INTERVALS = 2;

/** The fields of its own record that a node may change while it runs. */
export type SelfChanges = Partial<
  Pick<MemberRecord, "phase" | "layoutVersion" | "layoutHash" | "bucketsHash" | "clientAddress">
>;

export class Membership {
  readonly #clusterId: Uint8Array;
  readonly #intervalMs: number;
  readonly #prng: Prng;
  readonly #states: MemberStates;
  readonly #table: MemberTable;
  readonly #prober: Prober;
  readonly #builder: MessageBuilder;
  #nextPeriodMs: number;
  /** The time since which all received digests have differed from the local one; -1 if they do not. */
  #differsSinceMs = -1;
  #hasHeard = false;

  constructor(options: MembershipOptions) {
    const { self, intervalMs, prng, nowMs } = options;
    assert(intervalMs > 0, "an interval is positive");
    assert(self.version >= 1, "versions count from 1");
    assert(fitsRecord(self), "names, labels and addresses fit into a datagram");
    this.#clusterId = options.clusterId;
    this.#intervalMs = intervalMs;
    this.#prng = prng;
    this.#states = new MemberStates(options);
    this.#table = this.#states.table;
    this.#builder = new MessageBuilder(this.#states, options.clusterId);
    this.#prober = new Prober(this.#states, this.#builder, prng.u32());
    // Nodes that start together do not probe together.
    this.#nextPeriodMs = nowMs + prng.float() * intervalMs;
  }

  get self(): MemberRecord {
    return this.#states.self;
  }

  /** Lifeguard's local health score, from 0 (healthy) to 8. */
  get health(): number {
    return this.#states.health.factor - 1;
  }

  /** The factor by which stalls of this process extend its waits for other nodes, from 1 to 9. */
  get slowness(): number {
    return this.#states.health.slowness;
  }

  /** True if any other member has been heard since the start, by datagram, exchange or link. */
  get hasHeard(): boolean {
    return this.#hasHeard;
  }

  get counters(): Readonly<MembershipCounters> {
    return this.#states.counters;
  }

  /** The time at which `tick` is due. Any call may make it earlier. */
  get nextTickMs(): number {
    let dueMs = Math.min(this.#nextPeriodMs, this.#prober.dueMs);
    for (const { suspicion } of this.#table.suspects)
      if (suspicion !== undefined) dueMs = Math.min(dueMs, suspicion.deadlineMs);
    return dueMs;
  }

  /** Runs the work that is due, if any. */
  tick(nowMs: number, wallMs: number): Effects {
    this.#noticeLateness(nowMs, true);
    this.#states.wallMs = wallMs;
    const effects = new Effects(nowMs);
    this.#prober.continue(effects);
    this.#states.convictOverdue(effects);
    if (nowMs >= this.#nextPeriodMs) this.#startPeriod(effects);
    return this.#finish(effects);
  }

  /**
   * Handles a datagram, and never throws because of its content. `from` is the source address that the network reports.
   */
  receive(bytes: Uint8Array, from: string, nowMs: number): Effects {
    this.#noticeLateness(nowMs, false);
    this.#states.counters.received++;
    const effects = new Effects(nowMs);
    const message = decodeMessage(bytes, this.#clusterId);
    if (message === "malformed") this.#states.counters.malformed++;
    else if (message === "wrong-cluster") this.#states.counters.wrongCluster++;
    else this.#hear(message, from, effects);
    effects.isForeign = message === "wrong-cluster";
    return this.#finish(effects);
  }

  /** Sets the members to the nodes that the layout names. A node that it no longer names has left permanently. */
  setNamed(named: readonly NamedMember[], nowMs: number): Effects {
    const effects = new Effects(nowMs);
    this.#states.setNamed(named, effects);
    for (const { id, after } of effects.changes) if (after === undefined) this.#prober.forget(id);
    return this.#finish(effects);
  }

  /** Raises the version, and tells some members at once. */
  setSelf(changes: SelfChanges, nowMs: number): Effects {
    const effects = new Effects(nowMs);
    const { layoutVersion, layoutHash } = { ...this.#states.layout, ...changes };
    this.#states.layout = { layoutVersion, layoutHash };
    this.#renewRecord(changes, effects);
    return this.#finish(effects);
  }

  /**
   * Announces this node's layout state. A large cluster leaves the record as it is, because a new record from every
   * node to every node costs the square of its size. There, each datagram carries the hash of its sender's state.
   */
  setLayout(layout: MemberStates["layout"], nowMs: number): Effects {
    if (this.#states.nodeCount <= SMALL_CLUSTER_MAX) return this.setSelf(layout, nowMs);
    this.#states.layout = layout;
    const effects = new Effects(nowMs);
    const member = { record: this.self, liveness: "alive" } as const;
    effects.changes.push({ id: this.self.id, before: member, after: member });
    return effects;
  }

  #renewRecord(changes: SelfChanges, effects: Effects): void {
    const { self, layout } = this.#states;
    this.#states.setSelf({ ...self, ...changes, ...layout, version: self.version + 1 }, effects);
  }

  /** Records direct evidence from the transport: a handshake or response carried this incarnation. */
  markAlive(id: NodeId, incarnation: number, nowMs: number): Effects {
    const effects = new Effects(nowMs);
    const entry = this.#table.get(id);
    if (entry !== undefined) {
      this.#hasHeard = true;
      this.#states.markAlive(entry, incarnation, effects);
    }
    return this.#finish(effects);
  }

  /** Records whether this node's attempts to open a link to the member fail. The datagrams to it then say so. */
  setUncallable(id: NodeId, isUncallable: boolean): void {
    const entry = this.#table.get(id);
    if (entry !== undefined) entry.isUncallable = isUncallable;
  }

  /** The members that are up and send datagrams, but to which no link can be opened. */
  uncallable(): readonly MemberRecord[] {
    const entries = [...this.#table.entries()];
    return entries.flatMap((each) =>
      each.isUncallable && each.liveness !== "down" ? [each.record] : [],
    );
  }

  /** Sends this node's record to a member that may now be at `address`. The response shows whether it is there. */
  greet(id: NodeId, address: string, nowMs: number): Effects {
    const effects = new Effects(nowMs);
    const entry = this.#table.get(id);
    effects.owesRecord = true;
    if (entry !== undefined) {
      this.#states.expectAt(entry, address, effects);
      this.#builder.sendTo(entry, "ping", effects, 0, address);
    }
    return this.#finish(effects);
  }

  /** Merges the `snapshot` of the node `by`. It is not gossiped on, because the other nodes do their own exchanges. */
  learn(members: readonly Member[], by: NodeId, nowMs: number): Effects {
    const effects = new Effects(nowMs);
    this.#hasHeard = true;
    for (const { record, liveness } of members) {
      const wasUnheard = this.#table.get(record.id)?.incarnation === 0;
      const isNews = this.#states.hearRecord(record, false, effects);
      const entry = this.#table.get(record.id);
      // For a node that is new to this one, the sender's opinion counts as one accusation.
      if (isNews && wasUnheard && liveness !== "alive" && entry !== undefined && by !== record.id)
        this.#states.suspect(entry, by, effects);
    }
    return this.#finish(effects);
  }

  /** Every member that was heard from, including this node. This is the input of `learn`. */
  snapshot(): readonly Member[] {
    return [...this.members().values()].filter(({ record }) => record.incarnation > 0);
  }

  /** By id, this node included; a new map each time. */
  members(): ReadonlyMap<NodeId, Member> {
    const members = new Map<NodeId, Member>();
    members.set(this.self.id, { record: this.self, liveness: "alive" });
    for (const { id, member } of this.#table.entries()) members.set(id, member);
    return members;
  }

  /** One of `members()`, this node excepted. */
  member(id: NodeId): Member | undefined {
    return this.#table.get(id)?.member;
  }

  /**
   * Records a pause of this process. Silence during the pause proves nothing, so no node is declared down for one
   * window.
   */
  notePause(nowMs: number): void {
    this.#states.counters.pauses++;
    this.#states.health.worsen();
    this.#prober.abandon();
    this.#states.resumedMs = nowMs;
    for (const { suspicion } of this.#table.suspects)
      suspicion?.postpone(nowMs + this.#states.suspicionMs / 2);
    this.#nextPeriodMs = Math.max(nowMs, this.#nextPeriodMs);
  }

  /** Records a frequent timer of this process, which was set to `delayMs` and has fired `lateMs` late. */
  noteTimer(delayMs: number, lateMs: number): void {
    const before = this.slowness;
    this.#states.health.noteTimer(delayMs, lateMs);
    if (this.slowness > before) this.#states.stretchSuspicions();
  }

  /**
   * The suspicion level of a node's silence: 1 is normal, and 8 is high. It is 0 for a node that was never heard from.
   */
  phiOf(id: NodeId, nowMs: number): number {
    return this.#table.get(id)?.phi.phi(nowMs, this.#states.resumedMs) ?? 0;
  }

  /** Nodes that use this cluster's id but are not in the layout; at most 1,024. */
  candidates(): readonly MemberRecord[] {
    return this.#states.unknownNodes.candidates();
  }

  left(): readonly NodeId[] {
    return this.#states.unknownNodes.left();
  }

  // Time

  /** A late tick, or a datagram that is handled while a tick is overdue, shows that this process was delayed. */
  #noticeLateness(nowMs: number, isTick: boolean): void {
    const lateMs = nowMs - this.nextTickMs;
    if (lateMs > PAUSE_MS) this.notePause(nowMs);
    else if (isTick && lateMs > LATE_MS) this.#states.health.worsen();
  }

  #startPeriod(effects: Effects): void {
    const { nowMs } = effects;
    this.#nextPeriodMs = nowMs + this.#intervalMs * (1 - JITTER + 2 * JITTER * this.#prng.float());
    this.#builder.heartbeat++;
    this.#prober.probeNext(effects);
    this.#prober.probeSilent(effects);
    this.#remindSuspects(effects);
    this.#callSuspects(effects);
    if (this.#builder.heartbeat % GREETING_INTERVALS === 0) this.#greetDown(effects);
  }

  /** Repeats this node's accusations in each interval, so that a refutation does not depend on one datagram. */
  #remindSuspects(effects: Effects): void {
    let told = 0;
    for (const entry of this.#table.suspects) {
      if (told >= TELLS_MAX) return;
      if (entry.suspicion?.isAccusedBy(this.self.id) !== true || entry.isProbed) continue;
      effects.toTell.add(entry);
      told++;
    }
  }

  #callSuspects(effects: Effects): void {
    let called = 0;
    for (const entry of this.#table.suspects) {
      if (called >= LAST_CALLS_MAX) return;
      if (entry.isProbed || effects.toTell.has(entry)) continue;
      if (entry.suspicion?.takeLastCall(effects.nowMs) !== true) continue;
      this.#builder.sendLastCall(entry, effects);
      called++;
    }
  }

  /** Pings the nodes that are down in turn, so that a returning node learns that it was declared down. */
  #greetDown(effects: Effects): void {
    const { downs } = this.#table;
    const [entry] = downs;
    if (entry === undefined) return;
    downs.delete(entry);
    downs.add(entry);
    this.#builder.sendTo(entry, "ping", effects);
  }

  // Datagrams

  #hear(message: Message, from: string, effects: Effects): void {
    const { sender, kind } = message;
    const isRelayed = kind === "ping-request" || kind === "indirect-ack";
    if (sender === this.self.id) return this.#hearDuplicateId(message, from, effects);
    const isForUs = isRelayed || message.target === this.self.id;
    if (!isForUs || this.#states.unknownNodes.hasLeft(sender)) {
      this.#states.counters.ignored++;
      return;
    }
    const entry = this.#table.get(sender);
    if (entry === undefined) this.#hearNonMember(message, from, effects);
    else if (generationOf(message.incarnation) < entry.generation)
      this.#hearPredecessor(message, entry, from, effects);
    else this.#hearMember(message, entry, from, effects);
  }

  /** Another process uses this node's id. The transport decides which of the two continues. */
  #hearDuplicateId({ incarnation }: Message, from: string, effects: Effects): void {
    this.#states.counters.ignored++;
    const { id } = this.self;
    const isLater = generationOf(incarnation) > generationOf(this.self.incarnation);
    const kind = isLater ? "superseded" : "duplicate";
    this.#states.doubt(kind, { id, peerAddress: from, incarnation }, effects);
  }

  /**
   * The sender uses this cluster's id but is in no layout. It is remembered, and gets a response as a sign of life. It
   * may ask for this node's record, without which it could not learn of a new address.
   */
  #hearNonMember(
    { kind, sender, sequence, updates, wantsRecord }: Message,
    from: string,
    effects: Effects,
  ): void {
    this.#states.counters.ignored++;
    for (const update of updates)
      if (update.kind === "record" && update.record.id === sender)
        this.#states.hearRecord(update.record, false, effects);
    if (wantsRecord) effects.owesRecord = true;
    if (kind === "ping")
      this.#builder.send(
        { kind: "ack", to: from, target: sender, sequence, receiver: undefined },
        effects,
      );
  }

  #hearPredecessor({ kind }: Message, entry: Entry, from: string, effects: Effects): void {
    this.#states.counters.ignored++;
    if (kind === "ping") this.#builder.sendSuccessor(from, entry, effects);
  }

  #hearMember(message: Message, entry: Entry, from: string, effects: Effects): void {
    this.#hasHeard = true;
    for (const update of message.updates)
      if (update.kind === "record") this.#states.hearRecord(update.record, true, effects);
      else if (update.kind !== "layout") this.#states.hearOpinion(update, effects);
    for (const { id, generation, heartbeat } of message.heartbeats) {
      const subject = this.#table.get(id);
      if (subject !== undefined)
        this.#states.hearHeartbeat(subject, generation, heartbeat, effects);
    }
    this.#hearHead(message, entry, effects);
    entry.heardFrom = from;
    effects.sender = { id: entry.id, cannotCall: message.cannotCall === true };
    if (message.wantsRecord) effects.owesRecord = true;
    this.#reply(message, entry, from, effects);
  }

  #hearHead(
    { incarnation, version, heartbeat, digest, updates }: Message,
    entry: Entry,
    effects: Effects,
  ): void {
    const { record } = entry;
    this.#states.hearHeartbeat(entry, generationOf(incarnation), heartbeat, effects);
    entry.isBehind =
      incarnation > record.incarnation ||
      (incarnation === record.incarnation && version > record.version);
    this.#compareTables(entry, digest, effects);
    const layoutHash = updates.find((update) => update.kind === "layout")?.hash;
    // A sender that takes the cluster for a small one compares only records.
    if (layoutHash === undefined && this.self.layoutHash !== this.#states.layout.layoutHash)
      this.#renewRecord({}, effects);
    this.#compareTopics(entry, layoutHash, effects);
  }

  /**
   * Replies go to the source of the datagram, because the member's advertised name may resolve to its former address.
   * In a cluster with a key, only an authenticated datagram that is no replay gets here.
   */
  #reply(message: Message, entry: Entry, to: string, effects: Effects): void {
    const { kind, sequence, target } = message;
    if (kind === "ping") return this.#builder.sendTo(entry, "ack", effects, sequence, to);
    if (kind === "ping-request") this.#prober.help(entry, target, sequence, effects);
    else if (kind === "ack") this.#prober.hearAck(entry, sequence, effects);
    else if (kind === "indirect-ack") this.#prober.hearIndirectAck(message, effects);
    const asks = entry.isBehind && effects.nowMs - entry.askedMs >= this.#intervalMs;
    if (asks) entry.askedMs = effects.nowMs;
    const owes = effects.owesRecord && this.#mayDefend(entry, effects);
    if (asks || owes) this.#builder.sendTo(entry, "news", effects, 0, to);
  }

  /**
   * Allows one refutation per interval, unless there is a new record. Two nodes that each consider the other down would
   * otherwise exchange accusations endlessly, and each duplicated datagram would start another such chain.
   */
  #mayDefend(entry: Entry, { nowMs, refutedAs }: Effects): boolean {
    if (refutedAs === undefined && nowMs - entry.defendedMs < this.#intervalMs) return false;
    entry.defendedMs = nowMs;
    return true;
  }

  /** Differences are normal while updates spread. A longer difference triggers a full exchange. */
  #compareTables(entry: Entry, digest: number, effects: Effects): void {
    if (digest === this.#table.digest) this.#differsSinceMs = -1;
    else if (this.#differsSinceMs < 0) this.#differsSinceMs = effects.nowMs;
    else if (effects.nowMs - this.#differsSinceMs >= this.#patienceMs()) {
      this.#differsSinceMs = effects.nowMs;
      effects.stale.push({ node: entry.id, topic: "members" });
    }
  }

  #patienceMs(): number {
    if (this.#table.unheardCount > 0) return this.#intervalMs;
    return this.#intervalMs * (4 + 4 * Math.log10(this.#states.nodeCount));
  }

  /** Only direct contacts are compared, so a new layout spreads epidemically and not all nodes ask its author. */
  #compareTopics(entry: Entry, layoutHash: number | undefined, effects: Effects): void {
    const { self } = this;
    const { record } = entry;
    if (record.incarnation === 0) return;
    const isLayoutStale =
      layoutHash !== undefined
        ? layoutHash !== this.#states.layout.layoutHash
        : record.layoutVersion > self.layoutVersion ||
          (record.layoutVersion === self.layoutVersion && record.layoutHash !== self.layoutHash);
    const areBucketsStale = record.bucketsHash !== self.bucketsHash;
    if (!isLayoutStale && !areBucketsStale) return;
    if (effects.nowMs - entry.staleMs < STALE_INTERVALS * this.#intervalMs) return;
    entry.staleMs = effects.nowMs;
    if (isLayoutStale) effects.stale.push({ node: entry.id, topic: "layout" });
    if (areBucketsStale) effects.stale.push({ node: entry.id, topic: "buckets" });
  }

  #finish(effects: Effects): Effects {
    if (effects.hasOwnNews) {
      const isSmall = this.#table.size <= NEWS_FANOUT_SMALL;
      const fanout = isSmall ? NEWS_FANOUT_SMALL : NEWS_FANOUT;
      const isUp = ({ liveness }: Entry): boolean => liveness !== "down";
      for (const entry of this.#table.schedule.sample(fanout, isUp)) effects.toTell.add(entry);
    }
    for (const entry of effects.toProbe) if (!entry.isProbed) this.#prober.probe(entry, effects);
    for (const entry of effects.toTell) this.#builder.sendTo(entry, "news", effects);
    return effects;
  }
}
