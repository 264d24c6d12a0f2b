/**
 * A replica's part in tombstone garbage collection: it reports whether it holds exactly the same state, and drops the
 * state when all replicas do.
 *
 * The verdicts guarantee:
 *   equal   the state is durable, so no crash can make this replica miss the tombstone
 *   gone    the key is absent, and the durable GC floor is at or above the tombstone, so a state that the tombstone
 *           superseded is suspect here
 *
 * Every replica checks that the state precedes the horizon, and by its own clock that it has been dead for long enough,
 * so one fast clock cannot cause a collection. A hint for the key blocks collection, because it would later be merged
 * into a replica without the tombstone.
 */
import { equalBytes } from "../../../base/bytes.ts";
import { CorruptionError, HutchError } from "../../../base/errors.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { newestFirst } from "../../../causality/lww.ts";
import { mayCollect } from "../../../causality/retention.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import { type StoreRead, WriteBatch } from "../../../storage/store.ts";
import {
  type CollectItem,
  type CollectRequest,
  type CollectVerdict,
  COLLECT,
  collectVerdicts,
} from "./collect-messages.ts";
import { type Floors, NO_FLOORS, joinFloors } from "../../local/buckets/bucket-floors.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { isChunkKey } from "../../local/buckets/chunk-bucket.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { NativeActors } from "../../local/node/native-actors.ts";
import type { PartitionFacts } from "./partition-facts.ts";
import type { QuietMark } from "./quiet-mark.ts";

interface PlacedItem extends CollectItem {
  readonly place: KeyPlace;
}

/** Another cluster may still have the deleted value. */
export const isLinked = ({ bucket }: KeyPlace): boolean => bucket.properties.links.length > 0;

export class CollectAnswers {
  private readonly node: LocalNode;
  private readonly facts: PartitionFacts;
  private readonly quiet: QuietMark;
  private readonly actors: NativeActors;

  constructor(node: LocalNode, facts: PartitionFacts, quiet: QuietMark) {
    this.node = node;
    this.facts = facts;
    this.quiet = quiet;
    this.actors = new NativeActors(node);
  }

  /** Answers topic `collect`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    const request = COLLECT.decode(body);
    return collectVerdicts(request.items.length).encode(await this.verdicts(request));
  }

  /** One verdict for each item, in order. Resolves when the state behind the verdicts is durable. */
  async verdicts(request: CollectRequest): Promise<CollectVerdict[]> {
    const keys = request.items.flatMap(({ internalKey }) => [
      internalKey,
      ...this.node.data.hints.keysOf(internalKey),
    ]);
    const fetching = this.node.store.whenAllCached(keys);
    if (fetching !== undefined) await fetching;
    const { view, id } = this.node;
    const items = request.items.map((item) => this.placed(item, request.partition));
    // A collector that does not know the newest layout does not know all replicas.
    if (!view.isServing(id) || view.layout.version > request.layoutVersion)
      return items.map(() => "later");
    // An absent member may hold older values of these keys, without being one of their replicas (passed over).
    if (view.state.isHeldByAbsent(request.partition)) return items.map(() => "later");
    // A shipped record that waits for its table may be older than the tombstone, and must still meet it.
    const { ingestion } = this.node.store;
    if (items.some(({ internalKey }) => ingestion.isPending(internalKey)))
      return items.map(() => "later");
    const isAboutLinked = request.step.endsWith("-linked");
    return request.step.startsWith("compare")
      ? this.compare(items, isAboutLinked)
      : this.drop(request.partition, items, isAboutLinked);
  }

  private placed(item: CollectItem, partition: number): PlacedItem {
    const place = this.node.buckets.locate(item.internalKey);
    if (place.partition === partition) return { ...item, place };
    throw new HutchError("bad-request", `Cannot collect: a key is not of partition ${partition}`);
  }

  private async compare(
    items: readonly PlacedItem[],
    isAboutLinked: boolean,
  ): Promise<CollectVerdict[]> {
    const { facts } = this;
    const { store } = this.node;
    let sequence = 0;
    const verdicts = items.map((item) => {
      const stored = this.read(item);
      const verdict = stored === "damaged" ? "later" : this.compareOne(item, stored, isAboutLinked);
      if (verdict === "equal" && typeof stored === "object")
        sequence = Math.max(sequence, stored.sequence);
      return verdict;
    });
    const durable = store.whenDurable(sequence);
    if (verdicts.includes("gone")) await facts.saved();
    await durable;
    return verdicts;
  }

  private compareOne(
    item: PlacedItem,
    stored: StoreRead | undefined,
    isAboutLinked: boolean,
  ): CollectVerdict {
    const { node, facts } = this;
    // The collector may not know yet that the bucket was linked or unlinked.
    if (isLinked(item.place) !== isAboutLinked) return "later";
    if (!node.cluster.isOwner(item.place) || node.data.hints.read(item.internalKey) !== undefined)
      return "later";
    if (stored === undefined) {
      const { partition } = item.place;
      return item.newest <= facts.gcFloorOf(partition) ? "gone" : "other";
    }
    if (!equalBytes(stateDigest(stored.value), item.digest)) return "other";
    if (isAboutLinked && !this.quiet.isQuiet(stored.sequence)) return "later";
    if (wallMsOfHlc(item.newest) >= node.time.horizon.reachedMs) return "later";
    const isHeld = node.time.horizon.hold?.keeps(stored.sequence) === true;
    if (isHeld && !isChunkKey(item.internalKey)) return "later";
    return mayCollect(stored.value, node.nowMs() - node.config.gcDelayMs) ? "equal" : "later";
  }

  /** Drops the records and raises the floor in one batch, with no `await` between reading and dropping. */
  private async drop(
    partition: number,
    items: readonly PlacedItem[],
    isAboutLinked: boolean,
  ): Promise<CollectVerdict[]> {
    const batch = new WriteBatch();
    const { writer } = this.node.data.replica;
    let newest = 0;
    const floors = new Map<string, Floors>();
    const verdicts = items.map((item): CollectVerdict => {
      const stored = this.read(item);
      if (stored === "damaged" || isLinked(item.place) !== isAboutLinked) return "later";
      if (stored === undefined) return "gone";
      if (!equalBytes(stateDigest(stored.value), item.digest)) return "other";
      this.noteFloor(floors, item, stored.value);
      writer.drop(batch, item.place, stored.value);
      newest = Math.max(newest, item.newest);
      return "gone";
    });
    if (batch.count > 0) {
      this.facts.raiseIn(batch, partition, newest);
      for (const [bucket, floor] of floors) this.node.buckets.floors.raiseIn(batch, bucket, floor);
      await writer.apply(
        batch,
        items.map(({ place }) => place),
      );
    }
    return verdicts;
  }

  /** Tombstones from linked clusters count as this cluster's own, because they were written to the same live bucket. */
  private noteFloor(floors: Map<string, Floors>, item: PlacedItem, stored: Uint8Array): void {
    if (isChunkKey(item.internalKey)) return;
    const [last] = newestFirst(decodeStored(stored));
    const hlc = last?.payload.hlc ?? item.newest;
    const isOwn = last === undefined || isLinked(item.place) || this.actors.has(last.actor);
    const floor = { ...NO_FLOORS, ...(isOwn ? { ownHlc: hlc } : { foreignHlc: hlc }) };
    const { name } = item.place.bucket;
    floors.set(name, joinFloors(floors.get(name) ?? NO_FLOORS, floor));
  }

  private read({ internalKey }: CollectItem): StoreRead | undefined | "damaged" {
    try {
      return this.node.store.get(internalKey);
    } catch (thrown) {
      if (thrown instanceof CorruptionError) return "damaged";
      throw thrown;
    }
  }
}
