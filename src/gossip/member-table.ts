/**
 * The other members of the cluster, with the state that this node keeps for each.
 *
 *   by id        a Map
 *   by recency   a linked list, ordered by the last advance of the heartbeat: its head is worth gossiping, and its tail
 *                has been silent for longest
 *   digest       the XOR of hash(id, incarnation, version) over all members: equal tables have equal digests, and a
 *                change costs one operation
 */
import { assert } from "../base/assert.ts";
import type { Prng } from "../base/prng.ts";
import {
  generationOf,
  type Liveness,
  type Member,
  type MemberRecord,
  type NodeId,
} from "./member.ts";
import { PhiAccrual } from "./phi-accrual.ts";
import { ProbeSchedule } from "./probe-schedule.ts";
import type { Suspicion } from "./suspicion.ts";
import { Voters } from "./voters.ts";

/** One other node. Its `member` is written by `member-states.ts` only. */
export class Entry {
  readonly id: NodeId;
  /**
   * Immutable, and replaced as a whole. Incarnation 0 means that the layout names the node, but it was never heard
   * from.
   */
  member: Member;
  readonly phi: PhiAccrual;
  /** Set while `suspect`. */
  suspicion: Suspicion | undefined = undefined;
  /** The greatest heartbeat received in its current generation; -1 for none. */
  heartbeat = -1;
  /** A node that was down and has refuted is up again from this heartbeat on; -1 otherwise. */
  returnsAtHeartbeat = -1;
  /** The time of its last return, and how often it went down soon after one. A new process resets both. */
  returnedMs = -Infinity;
  flapCount = 0;
  /** Its incarnation when it was last declared down. */
  downIncarnation = 0;
  /** The transport has seen a process of this generation. */
  confirmedGeneration = 0;
  /** Its datagrams mention a later record than the one in this table. */
  isBehind = false;
  /** The source address of its latest datagram. */
  heardFrom: string | undefined = undefined;
  /** When its latest datagram arrived, this node's attempts to open a link to it were failing. */
  isUncallable = false;
  /** A probe is in flight. */
  isProbed = false;
  probedMs = -Infinity;
  staleMs = -Infinity;
  askedMs = -Infinity;
  defendedMs = -Infinity;
  newer: Entry | undefined = undefined;
  older: Entry | undefined = undefined;

  constructor(member: Member, intervalMs: number) {
    this.id = member.record.id;
    this.member = member;
    this.phi = new PhiAccrual(intervalMs);
  }

  get record(): MemberRecord {
    return this.member.record;
  }

  get liveness(): Liveness {
    return this.member.liveness;
  }

  get incarnation(): number {
    return this.member.record.incarnation;
  }

  get generation(): number {
    return generationOf(this.member.record.incarnation);
  }
}

/** Only this class writes its fields. */
export class MemberTable {
  readonly #byId = new Map<NodeId, Entry>();
  readonly schedule: ProbeSchedule<Entry>;
  readonly suspects = new Set<Entry>();
  readonly downs = new Set<Entry>();
  /** The member whose heartbeat advanced last. */
  newest: Entry | undefined = undefined;
  /** The member that has been silent for longest. */
  oldest: Entry | undefined = undefined;
  digest = 0;
  /** The number of members that were never heard from. */
  unheardCount = 0;
  voters: Voters = new Voters([]);

  constructor(prng: Prng) {
    this.schedule = new ProbeSchedule<Entry>(prng);
  }

  /** Excludes this node. */
  get size(): number {
    return this.#byId.size;
  }

  get(id: NodeId): Entry | undefined {
    return this.#byId.get(id);
  }

  entries(): IterableIterator<Entry> {
    return this.#byId.values();
  }

  add(entry: Entry): void {
    assert(!this.#byId.has(entry.id), "a member is added once");
    this.#byId.set(entry.id, entry);
    this.schedule.add(entry);
    this.#enter(entry);
  }

  remove(entry: Entry): void {
    this.#leave(entry);
    this.unlink(entry);
    this.schedule.remove(entry);
    this.#byId.delete(entry.id);
  }

  replace(entry: Entry, member: Member): void {
    this.#leave(entry);
    entry.member = member;
    this.#enter(entry);
  }

  /** Updates the digest for a change of this node's own record. */
  noteSelf(before: MemberRecord | undefined, after: MemberRecord): void {
    if (before !== undefined) this.digest = (this.digest ^ recordHash(before)) >>> 0;
    this.digest = (this.digest ^ recordHash(after)) >>> 0;
  }

  /** Records that the heartbeat of `entry` has just advanced. */
  touch(entry: Entry): void {
    if (this.newest === entry) return;
    this.unlink(entry);
    entry.older = this.newest;
    if (this.newest !== undefined) this.newest.newer = entry;
    this.newest = entry;
    this.oldest ??= entry;
  }

  /** Removes `entry` from the recency list, if it is there. */
  unlink(entry: Entry): void {
    const { newer, older } = entry;
    if (newer !== undefined) newer.older = older;
    else if (this.newest === entry) this.newest = older;
    if (older !== undefined) older.newer = newer;
    else if (this.oldest === entry) this.oldest = newer;
    entry.newer = entry.older = undefined;
  }

  #enter(entry: Entry): void {
    this.digest = (this.digest ^ recordHash(entry.record)) >>> 0;
    if (entry.incarnation === 0) this.unheardCount++;
    if (entry.liveness === "suspect") this.suspects.add(entry);
    if (entry.liveness === "down") this.downs.add(entry);
  }

  #leave(entry: Entry): void {
    this.digest = (this.digest ^ recordHash(entry.record)) >>> 0;
    if (entry.incarnation === 0) this.unheardCount--;
    if (entry.liveness === "suspect") this.suspects.delete(entry);
    if (entry.liveness === "down") this.downs.delete(entry);
  }
}

/** 0 for a node that was never heard from, so that it does not affect the digest. */
function recordHash({ id, incarnation, version }: MemberRecord): number {
  if (incarnation === 0) return 0;
  let hash = 0x811c9dc5;
  for (let i = 0; i < id.length; i++) hash = Math.imul(hash ^ id.charCodeAt(i), 0x01000193);
  hash = Math.imul(hash ^ (incarnation % 0x100000000), 0x2c1b3c6d);
  hash = Math.imul(hash ^ (hash >>> 15) ^ Math.floor(incarnation / 0x100000000), 0x297a2d39);
  hash = Math.imul(hash ^ (hash >>> 13) ^ version, 0x85ebca6b);
  return (hash ^ (hash >>> 16)) >>> 0;
}
