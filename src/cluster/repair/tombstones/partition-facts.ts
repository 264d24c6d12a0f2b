/**
 * The per-partition metadata that keeps deleted keys from being resurrected (provenance).
 *
 *   gcFloor      no tombstone known to be garbage-collected, here or elsewhere, covered a newer dot than this
 *   ownedSince   the time since which this node has held the partition without data loss, and at the same rank
 *   rank         the position in the preference list, from 0. Replication factor n uses the ranks below n, so a node
 *                that moves up may become a replica of more keys
 *
 * Invariants:
 * - The batch that drops a tombstone also stores a floor at or above it, so the two are atomic across a crash.
 * - gcFloor never decreases. Floors merge by maximum, so nodes may exchange them in any order.
 * - An entry that is lost with a corrupt SSTable is replaced by the conservative assumption: the floor is the highest
 *   possible, and the partition is owned since now. The cost is extra verification of old data.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { attempt } from "../../../base/errors.ts";
import { unattended } from "../../../ports/logger.ts";
import { HLC_STEPS_PER_MS, hlcOfWallMs, wallMsOfHlc } from "../../../causality/hlc.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { OTHER_BUCKETS } from "../../local/buckets/bucket-floors.ts";
import { LISTED_BUCKETS_MAX } from "../../local/buckets/bucket-limits.ts";
import { OwnTable, partitionName, partitionNamed } from "../../local/keyspace/own-table.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import {
  type Message,
  type ValueOf,
  message,
  struct,
  u64,
  u8,
} from "../../../base/encoding/message-table.ts";

/** By partition. */
export const FACTS = new OwnTable("facts/", { afterDamage: "rewritten", afterRestore: "kept" });
const VERSION = 1;
const FIELDS = struct({ gcFloor: u64, ownedSince: u64, rank: u8 });
export const FACTS_ENTRY: Message<ValueOf<typeof FIELDS>> = message(FIELDS, VERSION);
const ENTRY_BYTES = 1 + FIELDS.bytesMin;
/** The highest floor that the floors of the buckets account for. Older versions raise floors and leave this entry. */
export const ACCOUNTED = new OwnTable("floors-accounted", {
  afterDamage: "rewritten",
  afterRestore: "kept",
});
const ACCOUNTED_ENTRY: Message<number> = message(u64, 1);
/** Not a replica: no bucket has so high a replication factor. */
export const NO_RANK = 255;

export class PartitionFacts {
  private readonly node: LocalNode;
  private readonly gcFloors: Float64Array;
  private readonly ownedSinces: Float64Array;
  private readonly ranks: Uint8Array;
  /** Partitions whose entry on disk may be stale. */
  private readonly dirty = new Set<number>();
  private highestFloor = 0;
  private saving: Promise<void> | undefined;

  constructor(node: LocalNode) {
    const { q } = node.identity;
    this.node = node;
    this.gcFloors = new Float64Array(q);
    this.ownedSinces = new Float64Array(q);
    this.ranks = new Uint8Array(q).fill(NO_RANK);
    this.load();
    this.accountForFloors();
  }

  /** After an upgrade or corruption, a collection that no bucket's floor accounts for may have been in any bucket. */
  private accountForFloors(): void {
    const { store, buckets, logger } = this.node;
    const { floors } = this.node.buckets;
    let accounted = 0;
    ACCOUNTED.read(store, (_, value) => {
      accounted = attempt(DecodeError, () => ACCOUNTED_ENTRY.decode(value)) ?? 0;
    });
    const ownHlc = this.gcFloors.reduce((max, floor) => Math.max(max, floor), 0);
    this.highestFloor = ownHlc;
    for (const floor of this.gcFloors) this.noteIfProven(floor);
    if (ownHlc === 0 || (ownHlc <= accounted && !floors.isIncomplete)) return;
    const names = buckets.all().map(({ name }) => name);
    if (names.length >= LISTED_BUCKETS_MAX) names.push(OTHER_BUCKETS);
    const batch = new WriteBatch().put(ACCOUNTED.start, ACCOUNTED_ENTRY.encode(ownHlc));
    for (const name of names) floors.raiseIn(batch, name, { ownHlc });
    void unattended(logger, "bucket_floors_not_saved", async () => store.apply(batch));
  }

  /**
   * A timestamp at or above every dot that any node has assigned by then, since clocks differ by at most the allowed
   * drift.
   */
  private hlcAt(afterMs: number): number {
    const { config } = this.node;
    const { trusted } = this.node.time;
    return hlcOfWallMs(trusted.wallMs() + config.driftMaxMs + afterMs) + HLC_STEPS_PER_MS - 1;
  }

  /**
   * The highest possible floor of any partition. A tombstone and its dots are older than gc-delay by every replica's
   * clock before it is collected, and precede the horizon. A new or restored node does not know the horizon.
   */
  private get floorMax(): number {
    const { config } = this.node;
    const { horizon } = this.node.time;
    const { state } = this.node.data;
    const oldest = this.hlcAt(-config.gcDelayMs);
    const { reachedMs } = horizon;
    const isKnown = reachedMs > 0 && horizon.isAwaited && state.phase !== "rebuilding";
    return isKnown ? Math.min(oldest, hlcOfWallMs(reachedMs)) : oldest;
  }

  /**
   * A floor that any node assumed by age comes from `hlcAt`, so it is the last timestamp of its millisecond. It proves
   * no collection. To skip a true floor of that form is safe.
   */
  private noteIfProven(floor: number): void {
    const { horizon } = this.node.time;
    const isAssumed = floor % HLC_STEPS_PER_MS === HLC_STEPS_PER_MS - 1;
    if (!isAssumed) horizon.provenFloor = Math.max(horizon.provenFloor, floor);
  }

  private load(): void {
    const found = new Set<number>();
    const unreadable = new Set<number>();
    const isWhole = FACTS.read(this.node.store, (rest, value) => {
      const partition = partitionNamed(rest);
      if (partition < this.ranks.length)
        (this.loadOne(partition, value) ? found : unreadable).add(partition);
    });
    // Some of the partitions that were not found may have had an entry.
    const all = [...this.gcFloors.keys()];
    const lost = isWhole ? [...unreadable] : all.filter((partition) => !found.has(partition));
    if (lost.length > 0) this.assumeTheWorst(lost);
  }

  /** Returns false for an entry that is unreadable or of a later version. The other entries are unaffected. */
  private loadOne(partition: number, value: Uint8Array): boolean {
    if (value.length !== ENTRY_BYTES || value[0] !== VERSION) return false;
    const { gcFloor, ownedSince, rank } = FACTS_ENTRY.decode(value);
    this.gcFloors[partition] = gcFloor;
    this.ownedSinces[partition] = ownedSince;
    this.ranks[partition] = rank;
    return true;
  }

  private assumeTheWorst(partitions: readonly number[]): void {
    this.node.logger.error("partition_facts_lost", { partitions: partitions.length });
    const floor = this.floorMax;
    for (const partition of partitions) {
      this.gcFloors[partition] = floor;
      this.dirty.add(partition);
    }
    void this.trySave();
  }

  gcFloorOf(partition: number): number {
    return this.gcFloors[partition]!;
  }

  /** The Unix ms since which this node has held its oldest partition; `Infinity` if it holds none. */
  get firstOwnedMs(): number {
    const first = this.ownedSinces.reduce((min, hlc) => Math.min(min, hlc || Infinity), Infinity);
    return wallMsOfHlc(first);
  }

  /** 0 if this node does not hold the partition, or is rebuilding its data. */
  ownedSinceOf(partition: number): number {
    return this.node.data.state.owesComparison ? 0 : this.ownedSinces[partition]!;
  }

  /** The `ownedSince` with which this node vouches for its values: 0 while its disk may have been rolled back. */
  vouchedSinceOf(partition: number): number {
    return this.node.time.horizon.isDiskInDoubt ? 0 : this.ownedSinceOf(partition);
  }

  /**
   * Adds the floor to a batch that drops tombstones whose newest dot is `newest`. The entry is written even if the
   * floor was already higher, because the batch that raised it may still be rolled back.
   */
  raiseIn(batch: WriteBatch, partition: number, newest: number): void {
    this.gcFloors[partition] = Math.max(this.gcFloors[partition]!, newest);
    this.put(batch, partition);
  }

  /**
   * Adopts another node's floor, capped at `floorMax`: a higher one cannot be true, and would make new writes suspect.
   */
  learnFloor(partition: number, gcFloor: number): void {
    const known = this.gcFloors[partition];
    const floor = Math.min(gcFloor, this.floorMax);
    if (known === undefined || floor <= known) return;
    this.gcFloors[partition] = floor;
    this.dirty.add(partition);
    void this.trySave();
    this.node.events.floorLearned.tell({ partition, gcFloor: floor });
  }

  /**
   * Call this after every layout change. `rankOf` is this node's best rank in any active layout, or `NO_RANK`. Resolves
   * when the ranks are durable.
   */
  setRanks(rankOf: (partition: number) => number): Promise<void> {
    const now = this.hlcAt(0);
    for (let partition = 0; partition < this.ranks.length; partition++) {
      const rank = rankOf(partition);
      if (rank === this.ranks[partition]) continue;
      this.ranks[partition] = rank;
      this.setSince(partition, rank === NO_RANK ? 0 : now);
    }
    return this.saved();
  }

  /**
   * Records that this node may have lost data of these partitions, or of all its partitions if none are given. `saved`
   * makes it durable.
   */
  resetOwnedSince(partitions?: Iterable<number>): void {
    const now = this.hlcAt(0);
    for (const partition of partitions ?? this.ownedSinces.keys())
      if (this.ranks[partition] !== NO_RANK) this.setSince(partition, now);
  }

  /** Rewrites all entries after they were lost with a corrupt SSTable. */
  rewrite(): Promise<void> {
    for (let partition = 0; partition < this.ranks.length; partition++)
      if (this.gcFloors[partition] !== 0 || this.ranks[partition] !== NO_RANK)
        this.dirty.add(partition);
    return this.saved();
  }

  private setSince(partition: number, since: number): void {
    this.ownedSinces[partition] = since;
    this.dirty.add(partition);
  }

  /** Resolves when all facts are durable. Rejects if the write fails, and the next call retries it. */
  async saved(): Promise<void> {
    while (this.saving !== undefined || this.dirty.size > 0) {
      this.saving ??= this.save().finally(() => (this.saving = undefined));
      await this.saving;
    }
  }

  private async save(): Promise<void> {
    const partitions = [...this.dirty];
    this.dirty.clear();
    const batch = new WriteBatch();
    for (const partition of partitions) this.put(batch, partition);
    try {
      await this.node.store.apply(batch);
    } catch (thrown) {
      for (const partition of partitions) this.dirty.add(partition);
      throw thrown;
    }
  }

  private trySave(): Promise<void> {
    return unattended(this.node.logger, "partition_facts_not_saved", () => this.saved());
  }

  private put(batch: WriteBatch, partition: number): void {
    const gcFloor = this.gcFloors[partition]!;
    const ownedSince = this.ownedSinces[partition]!;
    const entry = FACTS_ENTRY.encode({ gcFloor, ownedSince, rank: this.ranks[partition]! });
    batch.put(FACTS.key(partitionName(partition)), entry);
    this.noteIfProven(gcFloor);
    if (gcFloor === 0 || gcFloor < this.highestFloor) return;
    this.highestFloor = gcFloor;
    batch.put(ACCOUNTED.start, ACCOUNTED_ENTRY.encode(gcFloor));
  }
}
