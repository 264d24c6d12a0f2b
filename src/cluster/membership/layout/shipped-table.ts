/**
 * Collects shipped records of one tree into one SSTable, and does the bookkeeping of `RecordWriter` for them.
 *
 *   before the table, in the batch that gives it its sequence   bucket names, the clock's ceiling, the tree's mark
 *   in the turn in which it becomes visible                     Merkle tree, collection time, watches, write stamps
 *   after it                                                    records whose keys were written meanwhile are merged
 *
 * Every record has passed `Replica.join` before it is taken, as on the way into a batch.
 */
import { EMPTY_BYTES, prefixSuccessor } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { deathOf } from "../../../causality/retention.ts";
import { MerkleTree } from "../../../merkle/merkle-tree.ts";
import { internalKeyOf } from "../../../ring/partition.ts";
import { type Installer, type PendingTable, WriteBatch } from "../../../storage/store.ts";
import { RecordPage, type TreeId } from "../../repair/anti-entropy/exchange-codec.ts";
import type { ExchangeSide } from "../../repair/anti-entropy/exchange-side.ts";
import { holdsTree } from "../../repair/anti-entropy/held-trees.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { ScannedEntry } from "../../peers/peer-messages.ts";
import { eventAtMs } from "../../local/node/expiry-events.ts";

export class ShippedTable implements Installer {
  private readonly side: ExchangeSide;
  private readonly tree: TreeId;
  private readonly pending: PendingTable;
  /** The layout and the replication factors by which the records were accepted. */
  private readonly layoutVersion: number;
  private readonly copiesVersion: number;
  /** The records' contribution to their Merkle tree. */
  private readonly hashes: MerkleTree;
  /** One key of each bucket. */
  private readonly places: KeyPlace[] = [];
  /** The earliest time at which a record has no live value left. */
  private diedAtMs = Infinity;
  /** Goes into the batch before the table, which needs an entry. */
  private note: ScannedEntry | undefined;

  /** `undefined` while the store accepts no more SSTables, or has a pending one of the partition. */
  static begin(side: ExchangeSide, tree: TreeId): ShippedTable | undefined {
    const lower = internalKeyOf(tree.partition, EMPTY_BYTES, EMPTY_BYTES);
    const upper = prefixSuccessor(lower) ?? new Uint8Array([0xff, 0xff, 0xff]);
    const pending = side.node.store.ingestion.begin(lower, upper);
    return pending && new ShippedTable(side, tree, pending);
  }

  private constructor(side: ExchangeSide, tree: TreeId, pending: PendingTable) {
    this.side = side;
    this.tree = tree;
    this.pending = pending;
    this.layoutVersion = side.node.view.layout.version;
    this.copiesVersion = side.node.cluster.copies.version();
    this.hashes = new MerkleTree(side.trees.leafCount);
  }

  get isEmpty(): boolean {
    return this.pending.entries.count === 0;
  }

  /** Requires a record. */
  get firstKey(): Uint8Array {
    return this.pending.entries.keyAt(0);
  }

  hasRoomFor(records: readonly ScannedEntry[]): boolean {
    const bytes = records.reduce((sum, { key, record }) => sum + key.length + record.length, 0);
    return this.pending.entries.hasRoomFor(records.length, bytes);
  }

  /** Returns false if the record has to go into a batch. */
  take(place: KeyPlace, record: Uint8Array): boolean {
    if (this.side.node.view.copiesOf(place.bucket) !== this.tree.n) return false;
    // A table adds nothing to the index by expiry.
    if (eventAtMs(place.bucket, record) < Infinity) return false;
    if (!this.pending.add(place.internalKey, record)) return false;
    this.toggle(place.internalKey, record);
    this.diedAtMs = Math.min(this.diedAtMs, deathOf(record));
    if (this.places.at(-1)?.bucket.name !== place.bucket.name) this.places.push(place);
    return true;
  }

  private toggle(key: Uint8Array, record: Uint8Array): void {
    const { trees } = this.side;
    const [low, high] = trees.entryHash(key, record);
    this.hashes.toggle(trees.leafOf(key), low, high);
  }

  /** Rejects, and stores nothing, if the disk is full or this node no longer replicates the records. */
  async install(note: ScannedEntry): Promise<void> {
    this.note = note;
    try {
      await this.pending.install(this);
    } finally {
      this.side.trees.endInstall(this.tree.partition);
    }
  }

  reserve(): Promise<void> {
    const { node, trees } = this.side;
    const isAsBefore =
      node.view.layout.version === this.layoutVersion &&
      node.cluster.copies.version() === this.copiesVersion &&
      this.places.every(({ bucket }) => holdsTree(node, this.tree, bucket.name));
    if (!isAsBefore)
      throw new HutchError(
        "not-owner",
        "Cannot store shipped records: their replicas have changed",
      );
    const batch = new WriteBatch().put(this.note!.key, this.note!.record); // `install` has set it
    const { writer } = node.data.replica;
    // A bucket may have been listed, or have got other properties, since its first record came.
    const places = this.places.map(({ internalKey }) => node.buckets.locate(internalKey));
    for (const { bucket } of places) writer.list(batch, bucket);
    trees.beginInstall(batch, this.tree.partition);
    return writer.apply(batch, places);
  }

  installed(): void {
    const { node, trees } = this.side;
    for (const { key, value } of this.pending.superseded()) this.toggle(key, value);
    trees.addTable(this.tree, this.hashes);
    node.data.replica.writer.installed(this.tree.partition, this.diedAtMs);
  }

  /** After `install`: the records that it has not stored, in pages. */
  *superseded(): Generator<readonly ScannedEntry[]> {
    let page = new RecordPage();
    for (const { key, value } of this.pending.superseded()) {
      if (!page.hasRoomFor(key, value)) {
        yield page.records;
        page = new RecordPage();
      }
      page.add(key, value);
    }
    if (page.records.length > 0) yield page.records;
  }

  close(): void {
    this.pending.close();
  }
}
