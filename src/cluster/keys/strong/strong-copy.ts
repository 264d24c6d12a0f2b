/**
 * The acceptor role of a replica of strong keys: it makes promises, stores versions and reports its state. Each
 * operation reads, decides and writes in one turn, and responds only when everything in the response is on disk.
 *
 * Invariant: a version that raises a promise shares no batch. The promise takes effect at once, so it is applied at
 * once, after the versions that were stored under the earlier one.
 */
import { assert } from "../../../base/assert.ts";
import { pooledBytes, pooledCopy } from "../../../base/collections/byte-pool.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { SecondChanceCache } from "../../../base/collections/second-chance.ts";
import { equalBytes, hex } from "../../../base/bytes.ts";
import { CorruptionError, HutchError, attempt } from "../../../base/errors.ts";
import { type Actor, joinActor } from "../../../causality/actor.ts";
import { type Dotted, ONE_VALUE, decodeSingle, encodeSingle } from "../../../causality/record.ts";
import { entryOf } from "../../../causality/siblings.ts";
import { clusterWideNode, groupOf, termOf } from "../../../causality/timeline.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { type StoreRead, WriteBatch, type WritePurpose } from "../../../storage/store.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { admitted, recordIn } from "../../local/node/take-state.ts";
import { notOwner } from "../../local/replica/replica-rules.ts";
import { asCorruption, decodeStored } from "../../local/keyspace/replica-store.ts";
import type { SharedBatch, SharedBatches } from "../../local/replica/shared-batch.ts";
import type { Promised } from "../../local/replica/terms.ts";
import { type DurableReply, type ReplicaReply, versionNameOf } from "./strong-messages.ts";

/** The usual size of a record without its value. */
const HEAD_BYTES = 128;
/** A shorter record costs less to copy than to look up. */
const SHARED_BYTES_MIN = 16 * 1024;
/** Of all shared copies together. */
const SHARED_BYTES_MAX = 2 * 1024 * 1024;

/** The state of a key at this replica. */
export interface Copy {
  /** 0 if the replica has no version. */
  readonly counter: number;
  /** Its value and the stored bytes are valid until the next `await`. */
  readonly single: Dotted | undefined;
  /** The stored record, even if it has no version of the key's timeline. */
  readonly stored: StoreRead | undefined;
}

/** The response to `look`, and its record in decoded form. */
export interface ShownCopy extends DurableReply {
  readonly single: Dotted | undefined;
}

/** The Merkle trees of this node (`merkle-index.ts`). */
export interface ExactRoots {
  exactRootOf(partition: number, n: number): Uint8Array | undefined;
}

export class StrongCopy {
  readonly node: LocalNode;
  readonly #roots: ExactRoots | undefined;
  private readonly timeline: string;
  /** By group, so at most one entry for each partition and replication factor. */
  private readonly actors = new Map<number, Actor>();
  readonly #shared = new SecondChanceCache<string, Uint8Array>(SHARED_BYTES_MAX);

  constructor(node: LocalNode, roots?: ExactRoots) {
    this.node = node;
    this.#roots = roots;
    this.timeline = clusterWideNode("timeline", node.data.originId);
  }

  groupOf({ bucket, partition }: KeyPlace): number {
    return groupOf(partition, bucket.properties.n);
  }

  actorOf(place: KeyPlace): Actor {
    const group = this.groupOf(place);
    let actor = this.actors.get(group);
    if (actor === undefined) this.actors.set(group, (actor = joinActor(this.timeline, group)));
    return actor;
  }

  /** Waits for the key and for the promise of its group; see `Store.whenCached`. */
  whenCached(place: KeyPlace): Promise<void> | undefined {
    const { node } = this;
    return node.data.whenCached(
      place.internalKey,
      false,
      node.data.terms.keysOf(this.groupOf(place)),
    );
  }

  /** Whether the key and the promise of its group can be read without a wait. */
  isCached(place: KeyPlace): boolean {
    const { store, data } = this.node;
    return (
      data.terms.keysOf(this.groupOf(place)) === undefined && store.isCached(place.internalKey)
    );
  }

  /** Waits until the store admits writes. Throws `overloaded` and `disk-full`. */
  whenPrepared(purpose: WritePurpose): Promise<void> | undefined {
    return admitted(this.node.store, purpose);
  }

  /** Throws `CorruptionError` if the key is lost. A record without a version of the key's timeline counts as absent. */
  read(place: KeyPlace): Copy {
    const stored = this.node.data.replica.read(place);
    const single = stored && this.versionIn(place, stored.value);
    return { counter: single?.counter ?? 0, single, stored };
  }

  /** The newest version of the key's timeline in a record. Throws `CorruptionError` for a malformed record. */
  versionIn(place: KeyPlace, record: Uint8Array): Dotted | undefined {
    if (record.length === 0) return undefined;
    const actor = this.actorOf(place);
    try {
      const single = decodeSingle(record);
      if (single !== undefined) return single.actor === actor ? single : undefined;
    } catch (thrown) {
      throw asCorruption(thrown);
    }
    const own = entryOf(decodeStored(record), actor);
    const newest = own?.values.at(-1);
    return newest && { actor, counter: newest.counter, payload: newest.payload };
  }

  /** The other node to which this replica has promised the term, if it is reachable and does not stand aside. */
  leaderElsewhere(place: KeyPlace): NodeId | undefined {
    const { view, peers, id } = this.node;
    const { aside, relay } = this.node.cluster;
    if (!this.node.cluster.isOwner(place)) return undefined;
    // A lost promise names no leader, and the request goes to the replicas in ring order.
    const node = attempt(CorruptionError, () => this.node.data.terms.of(this.groupOf(place)))?.node;
    if (node === undefined) return undefined;
    const isFit =
      view.isServing(node) && (peers.isReachable(node) || relay.hasWayTo(node)) && !aside.has(node);
    return node !== id && isFit ? node : undefined;
  }

  /** The reason why this replica may not vote now; `undefined` if it may. */
  get silence(): string | undefined {
    const { view, config } = this.node;
    if (!config.isDurable) return "it does not sync what it stores";
    if (this.node.data.terms.isSilent && view.others.length > 0)
      return "it may have lost its record of promises to leaders";
    return view.isServing(view.self) ? undefined : "it is catching up";
  }

  private expectWord(place: KeyPlace): void {
    if (!this.node.cluster.isOwner(place)) throw notOwner(this.node.view, place);
    const { silence } = this;
    if (silence === undefined) return;
    throw new HutchError("unavailable", `Cannot serve a strong key: ${silence}`);
  }

  /** The root of a tree that has all keys of the key's group; `undefined` while it may differ from the store. */
  rootOf({ partition, bucket }: KeyPlace): Uint8Array | undefined {
    return this.#roots?.exactRootOf(partition, bucket.properties.n);
  }

  /**
   * @param from the node that wants to lead, which is this node when it starts a term
   * @param root of that node, which is compared in the turn in which the promise takes effect
   */
  async promise(
    place: KeyPlace,
    term: number,
    from: NodeId,
    root?: Uint8Array,
  ): Promise<ReplicaReply> {
    this.expectWord(place);
    const group = this.groupOf(place);
    const before = this.node.data.terms.of(group);
    const isRenewed = term === before.term && from === before.node;
    const isRaised = term > before.term && !this.isAhead(term);
    const durable = isRaised ? this.keep(group, { term, node: from }) : undefined;
    const { single, stored } = this.read(place);
    const word = this.word(place, single, isRenewed || isRaised);
    const own = root && this.rootOf(place);
    const isSame = root !== undefined && own !== undefined && equalBytes(root, own);
    // The response rests on the promise and on this version, and on no other write.
    const sequence = Math.max(stored?.sequence ?? 0, this.node.data.terms.promisedBySequence);
    await Promise.all([durable, this.node.store.whenDurable(sequence)]);
    return { ...word, isSame };
  }

  /** A term that is ahead of the clocks could lock out all other leaders. */
  private isAhead(term: number): boolean {
    return term > termOf(this.node.tick());
  }

  private keep(group: number, promised: Promised): Promise<void> {
    const batch = new WriteBatch();
    this.node.data.terms.promise(batch, group, promised);
    return this.orTakenBack(group, () => this.node.store.apply(batch));
  }

  /** Withdraws the promise if the disk rejects it, whether at once or later. */
  private orTakenBack(group: number, apply: () => Promise<void>): Promise<void> {
    try {
      const durable = apply();
      durable.catch(() => this.node.data.terms.takenBack(group));
      return durable;
    } catch (thrown) {
      this.node.data.terms.takenBack(group);
      throw thrown;
    }
  }

  /** Stores a version that a leader has decided. */
  accept(place: KeyPlace, record: Uint8Array, from: NodeId, batches: SharedBatches): DurableReply {
    this.expectWord(place);
    const version = recordIn(record)[0];
    if (version === undefined || version.actor !== this.actorOf(place))
      throw new HutchError("bad-request", "Cannot accept the version: it is of another timeline");
    const group = this.groupOf(place);
    const term = termOf(version.counterMax);
    const promised = this.node.data.terms.of(group);
    const isLater = term > promised.term;
    const shared = batches.before(place, isLater ? Infinity : record.length);
    const held = this.read(place);
    const isStale = term < promised.term || term < termOf(held.counter);
    if (isStale || (term === promised.term && from !== promised.node))
      return { word: this.word(place, held.single, false), durable: undefined };
    const word = { isYes: true, promised, vouches: true, isSame: true, record: undefined };
    const { store } = this.node;
    const { replica } = this.node.data;
    if (held.counter >= version.counterMax)
      return { word, durable: store.whenDurable(store.lastSequence) };
    replica.witness([version], true);
    const raised = isLater ? { term, node: from } : undefined;
    return { word, durable: this.store(place, held, record, shared, raised) };
  }

  /**
   * The only way to store a version: together with the promise that it implies. Settles when both are on disk. If
   * nothing is stored, it throws, or `shared` gets a refusal.
   *
   * @param shared from the call of `SharedBatches.before` that preceded the read of `held`
   */
  store(
    place: KeyPlace,
    held: Copy,
    record: Uint8Array,
    shared: SharedBatch | undefined,
    raised?: Promised,
  ): Promise<void> {
    assert(shared === undefined || raised === undefined, "a promise has a batch of its own");
    if (shared !== undefined) return shared.add(place, held.stored?.value, record, undefined, true);
    const { writer } = this.node.data.replica;
    const group = this.groupOf(place);
    const addTo = (batch: WriteBatch): void => {
      if (raised !== undefined) this.node.data.terms.promise(batch, group, raised);
    };
    return this.orTakenBack(group, () =>
      writer.write(place, held.stored?.value, record, undefined, {
        before: undefined,
        addTo,
      }),
    );
  }

  /**
   * Throws if this node may not vote, or has lost the key.
   *
   * @param takesView the result may be a view on storage, which is valid until the next `await`
   */
  show(place: KeyPlace, takesView: boolean = false): ShownCopy {
    this.expectWord(place);
    const stored = this.node.data.replica.read(place);
    const value = stored && (takesView ? stored.value : this.#lasting(place, stored));
    const single = value && this.versionIn(place, value);
    const encoded = value?.[0] === ONE_VALUE ? value : undefined;
    const word = this.word(place, single, true, encoded);
    return { word, durable: stored && this.node.store.whenDurable(stored.sequence), single };
  }

  /** A long record that changes often lies in the memtable. Its readers share one copy of each version. */
  #lasting(place: KeyPlace, { value, sequence, isLasting }: StoreRead): Uint8Array {
    if (isLasting) return value;
    if (value.length < SHARED_BYTES_MIN || value.length > SHARED_BYTES_MAX)
      return pooledCopy(value);
    const name = `${sequence}/${this.versionIn(place, value)?.counter}/${hex(place.internalKey)}`;
    const shared = this.#shared.get(name);
    if (shared !== undefined) return shared;
    const copy = value.slice();
    this.#shared.set(name, copy, copy.length);
    return copy;
  }

  /** `show` for another node. A version that is on disk is returned as a view, which must be encoded at once. */
  look(place: KeyPlace, knownVersion: Uint8Array): ReplicaReply | Promise<ReplicaReply> {
    const { word, durable, single } = this.show(place, true);
    const isSame =
      single !== undefined &&
      knownVersion.length > 0 &&
      equalBytes(knownVersion, versionNameOf(single));
    const reply = isSame ? { ...word, isSame, record: undefined } : word;
    if (durable === undefined) return reply;
    const kept = { ...reply, record: reply.record && pooledCopy(reply.record) };
    return durable.then(() => kept);
  }

  private word(
    place: KeyPlace,
    single: Dotted | undefined,
    isYes: boolean,
    encoded?: Uint8Array,
  ): ReplicaReply {
    const promised = this.node.data.terms.of(this.groupOf(place));
    const vouches =
      single === undefined || promised.term <= termOf(single.counter) || this.#hasMadeAllVersions;
    const record = single && (encoded ?? encodedSingle(single));
    return { isYes, promised, vouches, isSame: false, record };
  }

  /**
   * Invariant: in a cluster that has never had another member, no version exists outside this store. The leader of any
   * later term therefore finds the one that is on this disk, so that version is committed.
   */
  get #hasMadeAllVersions(): boolean {
    const { members, removed } = this.node.view.state;
    return members.size === 1 && removed.size === 0;
  }
}

export function encodedSingle(single: Dotted): Uint8Array {
  return written(new ByteWriter(single.payload.value.length + HEAD_BYTES), single).finish();
}

/** As `encodedSingle`, for bytes that end with their request. */
export function pooledSingle(single: Dotted): Uint8Array {
  const room = pooledBytes(single.payload.value.length + HEAD_BYTES);
  return written(new ByteWriter(room), single).view();
}

function written(writer: ByteWriter, { actor, counter, payload }: Dotted): ByteWriter {
  encodeSingle(writer, actor, counter, payload);
  return writer;
}
