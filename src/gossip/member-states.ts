/**
 * This node's view of the other members, and the rules by which records, opinions and heartbeats change it.
 *
 *   a later record            replaces the earlier one; a new generation is a new process, and is alive
 *   "suspect", same inc.      alive -> suspect; the suspect is told; each further accuser shortens the timeout
 *   "down", same inc.         one more accuser; the node is declared down only if two hosts have concluded that
 *   timeout                   suspect -> down
 *   incarnation + 1           suspect -> alive; down -> alive after three further heartbeats, so that a flapping node
 *                             stays down
 *   any of it about myself    incarnation + 1, at once; `accusers.ts` decides whether a "down" is believed
 *
 * An opinion about a different incarnation is either outdated or about a state that is not known here yet, and changes
 * nothing.
 *
 * If a suspect's last member record says that it serves, only a new record clears the suspicion, and a call does not. A
 * node that can call but cannot send datagrams would stay a cache primary after it has stopped serving.
 */
import type { Doubt, Effects } from "./effects.ts";
import { Accusers } from "./accusers.ts";
import { BroadcastQueue } from "./broadcast-queue.ts";
import { LocalHealth } from "./local-health.ts";
import type { Prng } from "../base/prng.ts";
import {
  generationOf,
  isLater,
  type Liveness,
  type MemberRecord,
  type NamedMember,
  type NodeId,
  REFUTATIONS,
} from "./member.ts";
import { Entry, MemberTable } from "./member-table.ts";
import { UnknownNodes } from "./unknown-nodes.ts";
import { confirmationsNeeded, Suspicion, suspicionMaxMs } from "./suspicion.ts";
import { encodeUpdate, type Opinion } from "./update.ts";
import { Voters } from "./voters.ts";

/** A generation that is more than this many seconds ahead of the local clock is accepted only from the node itself. */
const GENERATION_AHEAD_MAX = 86_400;
/**
 * The number of heartbeats until a node that was down is up again. It doubles, at most twice, each time the node goes
 * down again within `FLAP_INTERVALS`.
 */
const RETURN_HEARTBEATS = 3;
const FLAP_INTERVALS = 50;
const FLAPS_MAX = 2;
/**
 * A node receives the heartbeats of about this many members per interval. In a larger cluster, the heartbeats of one
 * member are further apart.
 */
const HEARTBEATS_PER_INTERVAL = 40;
/** The same doubt is reported again after this many intervals. */
const DOUBT_INTERVALS = 5;
const DOUBTS_REMEMBERED_MAX = 1024;
/**
 * About this many nodes probe a suspect when they hear of it, which also informs the suspect. In a small cluster, all
 * nodes do.
 */
const CHECKERS = 8;

export interface MembershipOptions {
  /** The node's initial record: its incarnation is `generation * REFUTATIONS`, and its version is at least 1. */
  readonly self: MemberRecord;
  /** 16 bytes. */
  readonly clusterId: Uint8Array;
  readonly intervalMs: number;
  readonly prng: Prng;
  /** Ids that have left permanently. */
  readonly left: Iterable<NodeId>;
  /** Monotonic. */
  readonly nowMs: number;
  /** Unix ms; only for the guard on generations. */
  readonly wallMs: number;
  /** Multiplies the timeout of a new suspicion of this member. Default: 1. */
  readonly patienceWith?: (id: NodeId) => number;
}

/** For the metrics. */
export class MembershipCounters {
  received = 0;
  malformed = 0;
  wrongCluster = 0;
  /** Datagrams for another node id, from a node that has left or is not a member, or from an older generation. */
  ignored = 0;
  pauses = 0;
  probes = 0;
  probesFailed = 0;
  earlyProbes = 0;
  suspicions = 0;
  convictions = 0;
  refutations = 0;
  /** Candidates that were dropped at the limit, which indicates a flood. */
  candidatesDropped = 0;
}

export class MemberStates {
  self: MemberRecord;
  /** The encoding of `self`. */
  ownUpdate: Uint8Array;
  /** This node's current layout state. In a large cluster, `self` may describe an earlier one. */
  layout: Pick<MemberRecord, "layoutVersion" | "layoutHash">;
  readonly table: MemberTable;
  readonly unknownNodes: UnknownNodes;
  readonly queue = new BroadcastQueue();
  readonly counters = new MembershipCounters();
  readonly health: LocalHealth;
  readonly intervalMs: number;
  readonly #prng: Prng;
  readonly #patienceWith: (id: NodeId) => number;
  /** Unix ms, as of the last tick. */
  wallMs: number;
  /** The time at which the last pause of this process ended. */
  resumedMs = -1;
  readonly #accusers: Accusers;
  /**
   * Until this process has served, it has taken no member's place, and tells its verdicts as suspicions. Earlier
   * releases believe a single verdict, even that of a restarted node that hears no ack.
   */
  #hasServed: boolean;
  readonly #doubtsMs = new Map<string, number>();

  constructor({ self, prng, intervalMs, left, wallMs, patienceWith }: MembershipOptions) {
    this.#patienceWith = patienceWith ?? (() => 1);
    this.self = self;
    this.layout = { layoutVersion: self.layoutVersion, layoutHash: self.layoutHash };
    this.table = new MemberTable(prng);
    this.unknownNodes = new UnknownNodes(left);
    this.#prng = prng;
    this.intervalMs = intervalMs;
    this.health = new LocalHealth(intervalMs);
    this.wallMs = wallMs;
    this.#accusers = new Accusers(self.id, self.incarnation, this.table, intervalMs);
    this.#hasServed = self.phase === "serving";
    this.ownUpdate = encodeUpdate({ kind: "record", record: self });
    this.table.noteSelf(undefined, self);
    this.queue.push(self.id, this.ownUpdate);
  }

  /** Includes this node. */
  get nodeCount(): number {
    return this.table.size + 1;
  }

  /** The expected time between two advances of one member's heartbeat. */
  get heartbeatMs(): number {
    return this.intervalMs * Math.max(1, this.nodeCount / HEARTBEATS_PER_INTERVAL);
  }

  get suspicionMs(): number {
    return suspicionMaxMs(this.nodeCount, this.intervalMs);
  }

  setNamed(named: readonly NamedMember[], effects: Effects): void {
    this.table.voters = new Voters(named);
    const ids = new Set(named.map(({ id }) => id));
    for (const entry of [...this.table.entries()])
      if (!ids.has(entry.id)) this.#markLeft(entry, effects);
    for (const member of named) this.#name(member, effects);
  }

  /** Replaces this node's own record. No other node raises its incarnation or version. */
  setSelf(record: MemberRecord, effects: Effects): void {
    const [before, after] = [this.self, record].map(
      (of) => ({ record: of, liveness: "alive" }) as const,
    );
    effects.changes.push({ id: record.id, before, after });
    this.table.noteSelf(this.self, record);
    this.self = record;
    this.#hasServed ||= record.phase === "serving";
    this.ownUpdate = encodeUpdate({ kind: "record", record });
    this.queue.push(record.id, this.ownUpdate);
    effects.hasOwnNews = true;
  }

  /** Returns true if the record is new. With `isSpread`, it is gossiped on. */
  hearRecord(record: MemberRecord, isSpread: boolean, effects: Effects): boolean {
    if (record.id === this.self.id) return this.#hearOfSelf(record, effects);
    if (this.unknownNodes.hasLeft(record.id)) return false;
    const entry = this.table.get(record.id);
    if (entry === undefined) {
      if (!this.unknownNodes.hear(record, effects.nowMs)) this.counters.candidatesDropped++;
      return false;
    }
    if (!isLater(record, entry.record)) {
      if (isContradiction(record, entry.record)) this.doubt("duplicate", record, effects);
      return false;
    }
    if (this.#isFarFuture(record, entry)) {
      this.doubt("far-future", record, effects);
      return false;
    }
    this.#accept(entry, record, effects);
    if (isSpread) this.queue.push(record.id, encodeUpdate({ kind: "record", record }));
    return true;
  }

  hearOpinion(opinion: Opinion, effects: Effects): void {
    const { id, by, incarnation } = opinion;
    if (id === this.self.id) return this.#hearAccusation(opinion, effects);
    const entry = this.table.get(id);
    if (entry === undefined || this.table.get(by) === undefined || by === id) return;
    if (incarnation === 0 || incarnation !== entry.incarnation) return;
    if (entry.liveness === "alive") this.suspect(entry, by, effects);
    else if (entry.suspicion?.confirm(by) === true) this.#spread(opinion);
    const confirms = (accuser: NodeId): boolean => this.table.voters.areIndependent(accuser, by);
    if (opinion.kind === "down" && entry.suspicion?.accusers.some(confirms) === true)
      this.#convict(entry, effects);
  }

  hearHeartbeat(entry: Entry, generation: number, heartbeat: number, effects: Effects): void {
    if (generation !== entry.generation || heartbeat <= entry.heartbeat) return;
    entry.heartbeat = heartbeat;
    entry.phi.advance(effects.nowMs, this.resumedMs);
    if (entry.liveness !== "down") this.table.touch(entry);
    else if (entry.returnsAtHeartbeat >= 0 && heartbeat >= entry.returnsAtHeartbeat) {
      entry.returnedMs = effects.nowMs;
      this.#setLiveness(entry, "alive", effects);
    }
  }

  /** Suspects `entry`, because `by` could not reach it. */
  suspect(entry: Entry, by: NodeId, effects: Effects): void {
    if (entry.liveness === "down") return;
    if (entry.suspicion === undefined) {
      if (entry.incarnation > 0) this.counters.suspicions++;
      entry.suspicion = this.#newSuspicion(entry, by, effects.nowMs);
      this.#setLiveness(entry, "suspect", effects);
    } else if (!entry.suspicion.confirm(by)) return;
    this.#spread({ kind: "suspect", id: entry.id, incarnation: entry.incarnation, by });
    if (by === this.self.id) effects.toTell.add(entry);
    else if (this.#prng.chance(CHECKERS / this.nodeCount)) effects.toProbe.add(entry);
  }

  /** The accusation that every datagram to `entry` carries, so that it can refute it. */
  accusationOf(entry: Entry): Uint8Array | undefined {
    if (entry.liveness === "alive" || entry.incarnation === 0) return undefined;
    const isDown = entry.liveness === "down";
    const incarnation = isDown ? entry.downIncarnation : entry.incarnation;
    const kind = isDown && this.#hasServed ? "down" : "suspect";
    return encodeUpdate({ kind, id: entry.id, incarnation, by: this.self.id });
  }

  /** A suspicion that began before this node became slow gets the longer timeout too. */
  stretchSuspicions(): void {
    const maxMs = this.suspicionMs * this.health.slowness;
    for (const { suspicion, record } of this.table.suspects)
      if (!isLeaving(record)) suspicion?.stretch(maxMs);
  }

  /** Declares the suspects down whose timeout has expired. */
  convictOverdue(effects: Effects): void {
    for (const entry of this.table.suspects)
      if (entry.suspicion !== undefined && entry.suspicion.deadlineMs <= effects.nowMs)
        this.#convict(entry, effects);
  }

  /**
   * Records that the transport is connected to a process with this incarnation of `entry`. A call does not show the
   * caller's phase, so it never keeps a member up as serving: that member may be syncing, and unable to say so.
   */
  markAlive(entry: Entry, incarnation: number, effects: Effects): void {
    entry.confirmedGeneration = Math.max(entry.confirmedGeneration, generationOf(incarnation));
    const isNew = generationOf(incarnation) !== entry.generation;
    if (!isNew && entry.record.phase === "serving") {
      if (entry.liveness !== "alive") effects.toTell.add(entry); // it must refute with its record
    } else if (incarnation > entry.incarnation) {
      // Its record follows by gossip. A process that has just started is still catching up.
      const phase = isNew ? "syncing" : entry.record.phase;
      this.#accept(entry, { ...entry.record, phase, incarnation, version: 0 }, effects);
      entry.isBehind = true;
    } else if (incarnation === entry.incarnation && entry.liveness === "suspect") {
      this.#setLiveness(entry, "alive", effects);
    } else if (incarnation === entry.incarnation && entry.liveness === "down") {
      effects.toTell.add(entry); // it must refute: hints were stored for it
    }
  }

  /** Reports a doubt, with a rate limit. */
  doubt(
    kind: Doubt["kind"],
    about: Pick<MemberRecord, "id" | "peerAddress" | "incarnation">,
    effects: Effects,
  ): void {
    const { id, peerAddress: address, incarnation } = about;
    const key = `${kind} ${id}`;
    const saidMs = this.#doubtsMs.get(key) ?? -Infinity;
    if (effects.nowMs - saidMs < DOUBT_INTERVALS * this.intervalMs) return;
    if (this.#doubtsMs.size >= DOUBTS_REMEMBERED_MAX) this.#doubtsMs.clear();
    this.#doubtsMs.set(key, effects.nowMs);
    effects.doubts.push({ kind, id, address, incarnation });
  }

  /** Sets the address of a member that has not been heard from. The member's own record takes precedence. */
  expectAt(entry: Entry, peerAddress: string, effects: Effects): void {
    const { member: before, record, liveness } = entry;
    if (record.incarnation > 0 || record.peerAddress === peerAddress) return;
    this.table.replace(entry, { record: { ...record, peerAddress }, liveness });
    effects.changes.push({ id: entry.id, before, after: entry.member });
  }

  #name({ id, name, zone, weight, peerAddress }: NamedMember, effects: Effects): void {
    const isKnown = id === this.self.id || this.table.get(id) !== undefined;
    if (isKnown || this.unknownNodes.hasLeft(id)) return;
    const { layoutVersion, layoutHash, bucketsHash } = this.self;
    const expected = { layoutVersion, layoutHash, bucketsHash, phase: "syncing" } as const;
    const unheard = { id, name, zone, weight, peerAddress, clientAddress: "", ...expected };
    const record = { ...unheard, incarnation: 0, version: 0 };
    const entry = new Entry({ record, liveness: "suspect" }, this.heartbeatMs);
    entry.suspicion = this.#newSuspicion(entry, this.self.id, effects.nowMs);
    this.table.add(entry);
    effects.changes.push({ id, before: undefined, after: entry.member });
    const heard = this.unknownNodes.take(id);
    if (heard !== undefined) this.hearRecord(heard, true, effects);
  }

  #markLeft(entry: Entry, effects: Effects): void {
    this.table.remove(entry);
    this.unknownNodes.markLeft(entry.id);
    this.queue.forget(entry.id);
    effects.changes.push({ id: entry.id, before: entry.member, after: undefined });
  }

  /**
   * This process is the authority on its own record. A later record is refuted, unless it comes from a later
   * generation.
   */
  #hearOfSelf(record: MemberRecord, effects: Effects): boolean {
    const { self } = this;
    if (generationOf(record.incarnation) > generationOf(self.incarnation))
      this.doubt("superseded", record, effects);
    else if (isLater(record, self)) this.#refute(record.incarnation, effects);
    else if (isContradiction(record, self)) this.doubt("duplicate", record, effects);
    return false;
  }

  #hearAccusation({ kind, incarnation, by }: Opinion, effects: Effects): void {
    const { self } = this;
    if (generationOf(incarnation) !== generationOf(self.incarnation)) return;
    const verdict = kind === "down" && this.#accusers.hear(by, incarnation, effects.nowMs);
    if (verdict === "confirmed") effects.wasDeclaredDown = true;
    else if (verdict === "alleged") effects.accuser = by;
    effects.owesRecord = true;
    if (incarnation >= self.incarnation) this.#refute(incarnation, effects);
  }

  #refute(incarnation: number, effects: Effects): void {
    // Refuting a claim at the very end of the generation would overflow into the next one. Only a forged claim gets
    // there.
    if ((incarnation + 1) % REFUTATIONS === 0) return;
    this.counters.refutations++;
    this.setSelf({ ...this.self, incarnation: incarnation + 1 }, effects);
    effects.refutedAs = this.self;
  }

  #isFarFuture({ incarnation }: MemberRecord, entry: Entry): boolean {
    const generation = generationOf(incarnation);
    if (generation === entry.generation || generation <= entry.confirmedGeneration) return false;
    return generation > this.wallMs / 1000 + GENERATION_AHEAD_MAX;
  }

  #accept(entry: Entry, record: MemberRecord, effects: Effects): void {
    const before = entry.member;
    const isNewProcess = generationOf(record.incarnation) !== entry.generation;
    const hasRefuted = !isNewProcess && record.incarnation > before.record.incarnation;
    this.table.replace(entry, { record, liveness: before.liveness });
    entry.isBehind = false;
    if (isNewProcess) this.#restart(entry);
    else if (hasRefuted && before.liveness === "down") {
      entry.returnsAtHeartbeat =
        Math.max(0, entry.heartbeat) + RETURN_HEARTBEATS * 2 ** entry.flapCount;
      effects.toTell.add(entry); // it may have refuted only a suspicion, and must learn of its hints
    }
    const isUp = isNewProcess || (hasRefuted && before.liveness === "suspect");
    if (isUp) this.#enterLiveness(entry, "alive");
    effects.changes.push({ id: entry.id, before, after: entry.member });
  }

  #restart(entry: Entry): void {
    entry.heartbeat = -1;
    entry.heardFrom = undefined;
    entry.isUncallable = false;
    entry.returnedMs = -Infinity;
    entry.flapCount = 0;
    entry.phi.reset(this.heartbeatMs);
    this.table.unlink(entry);
  }

  #convict(entry: Entry, effects: Effects): void {
    if (entry.incarnation > 0) this.counters.convictions++;
    entry.downIncarnation = entry.incarnation;
    const isFlap = effects.nowMs - entry.returnedMs < FLAP_INTERVALS * this.intervalMs;
    entry.flapCount = isFlap ? Math.min(FLAPS_MAX, entry.flapCount + 1) : 0;
    this.#setLiveness(entry, "down", effects);
    const kind = this.#hasServed ? "down" : "suspect";
    this.#spread({ kind, id: entry.id, incarnation: entry.incarnation, by: this.self.id });
  }

  #setLiveness(entry: Entry, liveness: Liveness, effects: Effects): void {
    const before = entry.member;
    this.#enterLiveness(entry, liveness);
    effects.changes.push({ id: entry.id, before, after: entry.member });
  }

  #enterLiveness(entry: Entry, liveness: Liveness): void {
    const wasDown = entry.liveness === "down";
    this.table.replace(entry, { record: entry.record, liveness });
    entry.returnsAtHeartbeat = -1;
    if (liveness !== "suspect") entry.suspicion = undefined;
    if (liveness === "down") this.table.unlink(entry);
    else if (wasDown && entry.heartbeat >= 0) this.table.touch(entry);
  }

  /** A node that has announced its leave and then falls silent gets a short timeout. */
  #newSuspicion(entry: Entry, by: NodeId, nowMs: number): Suspicion {
    const factor = Math.max(this.health.factor, this.#patienceWith(entry.id));
    const maxMs = isLeaving(entry.record) ? this.intervalMs : this.suspicionMs * factor;
    return new Suspicion(nowMs, maxMs, confirmationsNeeded(this.nodeCount), by);
  }

  /** An opinion about a node that has never been heard from is not gossiped. */
  #spread(opinion: Opinion): void {
    if (opinion.incarnation > 0) this.queue.push(opinion.id, encodeUpdate(opinion));
  }
}

function isLeaving({ phase }: MemberRecord): boolean {
  return phase === "leaving" || phase === "left";
}

/** True if two processes use the same incarnation. */
function isContradiction(a: MemberRecord, b: MemberRecord): boolean {
  const isSame = a.incarnation === b.incarnation && a.version === b.version;
  return isSame && a.peerAddress !== b.peerAddress && a.version > 0;
}
