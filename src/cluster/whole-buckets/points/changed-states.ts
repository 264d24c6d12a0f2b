/**
 * One page of the keys of a bucket that have changed since the previous recovery point, each with its current state.
 *
 *   1. Every replica sends the records that it has stored since its position, in key order. All but one send digests.
 *   2. The page ends where the first of these responses does.
 *   3. A key that fewer than a quorum have sent, or whose digests differ, is read from its replicas. One of them may
 *      just have received an old version, which must not replace a later one in the backup.
 *
 * Invariant: each state is the join of a quorum's records. A key is left out only if a quorum had its state before.
 *
 * A key that a quorum seems to have had is still kept if its record is newer than the previous point, or if it is
 * moving. Those replicas may have got the record after their scan, and the next point may ask others.
 */
import { EMPTY_BYTES, compareBytes, equalBytes } from "../../../base/bytes.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { maxHlc } from "../../../causality/lww.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import { joinStates } from "../../local/replica/join-states.ts";
import { digestOf, isDigest } from "../listing/record-digest.ts";
import { type ChangedQuestion, PAGE_KEYS_MAX, RECORDS, type Records } from "./point-messages.ts";
import type { PointRound } from "./point-round.ts";

export type NodeSpan = Pick<ChangedQuestion, "since" | "point">;

export interface ChangedState {
  readonly key: Uint8Array;
  record: Uint8Array;
  readonly senders: readonly NodeId[];
  /** False if one of them has sent the digest of another record. */
  isKnown: boolean;
  /** The records of the replicas at which the key has not changed. */
  readonly unchanged: Uint8Array[];
}

export class ChangedStates {
  /** The page is complete up to this key; empty for the last page. */
  end: Uint8Array = EMPTY_BYTES;
  readonly #round: PointRound;
  readonly #bucket: Bucket;
  readonly #sinceMs: number;
  readonly #partitions = new Map<NodeId, PartitionSet>();
  readonly #copies: number;
  #heard: ReadonlyMap<NodeId, Records> = new Map();

  /** @param sinceMs when the previous point began */
  constructor(round: PointRound, bucket: Bucket, sinceMs: number) {
    const { view } = round;
    const { q } = view.layout;
    this.#round = round;
    this.#bucket = bucket;
    this.#sinceMs = sinceMs;
    this.#copies = view.effectiveN(view.copiesOf(bucket));
    for (let partition = 0; partition < q; partition++)
      for (const owner of view.owners(partition, view.copiesOf(bucket)))
        this.#partitions.getOrInsertComputed(owner, () => PartitionSet.none(q)).add(partition);
  }

  /** After `read`: whether the node is a replica that has not sent its changes. */
  lacks(node: NodeId): boolean {
    return this.#partitions.has(node) && !this.#heard.has(node);
  }

  /** @param reliable the other nodes have failed in this point, and are asked only if a quorum needs them */
  async read(
    after: Uint8Array,
    spanOf: (node: NodeId) => NodeSpan,
    reliable: ReadonlySet<NodeId>,
  ): Promise<readonly ChangedState[]> {
    await this.#askForChanges(after, spanOf, reliable);
    const states = this.#joinedChanges();
    await this.#completeQuorums(states);
    return states.filter(
      (state) => state.record.length > 0 && this.#isInPage(state.key) && !this.#wasOnQuorum(state),
    );
  }

  async #askForChanges(
    after: Uint8Array,
    spanOf: (node: NodeId) => NodeSpan,
    reliable: ReadonlySet<NodeId>,
  ): Promise<void> {
    const round = this.#round;
    const whole = this.#wholeRecordsFrom(reliable);
    const keysMax = this.#shareOf(round.node.parameters.pointPageKeys);
    const question = { ...this.#question, kind: "changed", after, keysMax } as const;
    for (const isReliable of [true, false]) {
      const heard = await round.ask(
        this.#partitions.keys().filter((node) => reliable.has(node) === isReliable),
        (node) => ({
          ...question,
          ...spanOf(node),
          partitions: this.#partitions.get(node)!.bytes,
          whole: whole.get(node)?.bytes ?? EMPTY_BYTES,
        }),
        RECORDS.decode,
      );
      this.#heard = new Map([...this.#heard, ...heard]);
      if (round.hasQuorums(this.#heard, round.view.copiesOf(this.#bucket))) return;
    }
    throw round.unavailable();
  }

  /** One replica of each partition sends its records, this node if it can. */
  #wholeRecordsFrom(reliable: ReadonlySet<NodeId>): ReadonlyMap<NodeId, PartitionSet> {
    const { view } = this.#round;
    const { q } = view.layout;
    const whole = new Map<NodeId, PartitionSet>();
    for (let partition = 0; partition < q; partition++) {
      const owners = view
        .owners(partition, view.copiesOf(this.#bucket))
        .filter((one) => reliable.has(one));
      const chosen = owners.includes(view.self) ? view.self : owners[0];
      if (chosen !== undefined)
        whole.getOrInsertComputed(chosen, () => PartitionSet.none(q)).add(partition);
    }
    return whole;
  }

  #joinedChanges(): ChangedState[] {
    for (const { end } of this.#heard.values()) this.#endAt(end);
    const runs = [...this.#heard].map(([node, { entries }]) => ({ node, entries, at: 0 }));
    const states: ChangedState[] = [];
    for (let next = leastOf(runs); next.length > 0; next = leastOf(runs)) {
      const { key } = next[0]!.entries[next[0]!.at]!;
      if (!this.#isInPage(key)) break;
      const records = next.map((run) => run.entries[run.at++]!.record);
      const senders = next.map(({ node }) => node);
      const state: ChangedState = {
        key,
        record: EMPTY_BYTES,
        senders,
        isKnown: true,
        unchanged: [],
      };
      for (const record of records) if (!isDigest(record)) this.#join(state, record);
      let digest: Uint8Array | undefined;
      for (const record of records)
        if (isDigest(record))
          state.isKnown &&= equalBytes(record, (digest ??= digestOf(state.record)));
      if (states.push(state) === PAGE_KEYS_MAX) this.#endAt(key);
    }
    return states;
  }

  async #completeQuorums(states: readonly ChangedState[]): Promise<void> {
    const round = this.#round;
    const quorum = quorumOf(this.#copies);
    const short = states.filter(({ senders, isKnown }) => !isKnown || senders.length < quorum);
    const wanted = new Map<NodeId, Uint8Array[]>();
    for (const { key, senders, isKnown } of short)
      for (const owner of round.view.ownersOf(round.node.buckets.placeOf(this.#bucket, key)))
        if (this.#heard.has(owner) && !(isKnown && senders.includes(owner)))
          wanted.getOrInsert(owner, []).push(key);
    const held = await round.ask(
      wanted.keys(),
      (node) => ({ ...this.#question, kind: "held", keys: wanted.get(node)! }),
      RECORDS.decode,
    );
    if (held.size < wanted.size) throw round.unavailable();
    const byKey = new Map(short.map((state) => [state.key.toHex(), state]));
    for (const [node, { entries, end }] of held) {
      this.#endAt(end);
      for (const { key, record } of entries) {
        const state = byKey.get(key.toHex())!; // a replica sends only the keys that it was asked for
        if (!state.senders.includes(node)) state.unchanged.push(record);
        this.#join(state, record);
      }
    }
  }

  /**
   * A replica that has joined or caught up sends much that the backup already has. But one that seems unchanged may
   * have got the record after its scan, and be no replica at the next point. So a new or moving record is kept.
   */
  #wasOnQuorum({ key, record, unchanged }: ChangedState): boolean {
    const count = unchanged.filter((other) => equalBytes(other, record)).length;
    return count >= quorumOf(this.#copies) && !this.#isNew(record) && !this.#isMoving(key);
  }

  #isNew(record: Uint8Array): boolean {
    return wallMsOfHlc(maxHlc(decodeStored(record))) > this.#sinceMs;
  }

  #isMoving(key: Uint8Array): boolean {
    const { view, node } = this.#round;
    if (view.readLayout === view.layout) return false;
    const { partition } = node.buckets.placeOf(this.#bucket, key);
    return view.ownerSets(partition, view.copiesOf(this.#bucket)).length > 1;
  }

  #join(state: ChangedState, record: Uint8Array): void {
    if (state.record.length === 0) state.record = record;
    else if (!equalBytes(state.record, record))
      state.record = joinStates(this.#bucket.properties.conflicts, state.record, record);
  }

  get #question(): { bucket: string; layoutVersion: number; bytesMax: number } {
    const layoutVersion = this.#round.view.readLayout.version;
    const bytesMax = this.#shareOf(this.#round.node.parameters.pointPageBytes);
    return { bucket: this.#bucket.name, layoutVersion, bytesMax };
  }

  #shareOf(total: number): number {
    return Math.ceil((total * this.#copies) / this.#partitions.size);
  }

  #endAt(key: Uint8Array): void {
    if (key.length > 0 && this.#isInPage(key)) this.end = key;
  }

  #isInPage(key: Uint8Array): boolean {
    return this.end.length === 0 || compareBytes(key, this.end) <= 0;
  }
}

interface Run {
  readonly node: NodeId;
  readonly entries: Records["entries"];
  at: number;
}

/** The runs whose next key is the smallest. */
function leastOf(runs: readonly Run[]): readonly Run[] {
  let least: Run[] = [];
  let leastKey: Uint8Array = EMPTY_BYTES;
  for (const run of runs) {
    const key = run.entries[run.at]?.key;
    if (key === undefined) continue;
    const order = least.length === 0 ? -1 : compareBytes(key, leastKey);
    if (order < 0) [least, leastKey] = [[run], key];
    else if (order === 0) least.push(run);
  }
  return least;
}
