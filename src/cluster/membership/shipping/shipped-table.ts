/**
 * Collects shipped pages of one tree for one SSTable, and does the bookkeeping of `RecordWriter` for their records,
 * from the summary of a worker (`unpack-pages.ts`).
 *
 *   before the table                          the store's format, the clock, the index by expiry
 *   in the batch that gives it its sequence   bucket names, the clock's ceiling, the tree's mark
 *   in the turn in which it becomes visible   Merkle tree, collection time, watches, write stamps
 *   after it                                  the records that it has not stored are merged
 *
 * Watches and linked clusters wait for the table, so that their positions do not pass its sequence. Tombstone
 * collection waits too.
 *
 * After a crash, the partition's Merkle tree is rebuilt before shipping goes on.
 */
import { ByteReader } from "../../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { MerkleTree } from "../../../merkle/merkle-tree.ts";
import { type Installer, type PendingTable, WriteBatch } from "../../../storage/store.ts";
import type { BucketEntry } from "../../local/buckets/bucket-entry.ts";
import { moveReminder } from "../../local/keyspace/expiry-index.ts";
import { boundsIn } from "../../local/keyspace/partition-scan.ts";
import { dueByMs } from "../../local/node/expiry-events.ts";
import { admitted } from "../../local/node/take-state.ts";
import { fromTheFuture } from "../../local/replica/replica-rules.ts";
import type { ScannedEntry } from "../../peers/peer-messages.ts";
import { RecordPage, type TreeId } from "../../repair/anti-entropy/exchange-codec.ts";
import type { ExchangeSide } from "../../repair/anti-entropy/exchange-side.ts";
import { holdsTree } from "../../repair/anti-entropy/held-trees.ts";
import type { ShipPage } from "./ship-messages.ts";
import type { TableSummary, UnpackTask } from "./unpack-pages.ts";

const isLww = ({ explicit }: BucketEntry): boolean => explicit.conflicts === "lww";
const hasEvents = ({ explicit }: BucketEntry): boolean => explicit.expiryEvents === true;

export class ShippedTable implements Installer {
  /** Where its first page begins. */
  lower: Uint8Array = EMPTY_BYTES;
  #upper: Uint8Array = EMPTY_BYTES;
  readonly #side: ExchangeSide;
  readonly #tree: TreeId;
  readonly #pending: PendingTable;
  /** The layout and the replication factors by which the pages were accepted. */
  readonly #layoutVersion: number;
  readonly #copiesVersion: number;
  /** One for each page; see `ShipRequest`. */
  readonly #ownedSinces: number[] = [];
  /** `install` sets both before the store calls back. The batch before the table needs an entry, which is the note. */
  #summary!: TableSummary;
  #note!: ScannedEntry;

  /** `undefined` while the store accepts no more SSTables, or has a pending one of the partition. */
  static begin(side: ExchangeSide, tree: TreeId): ShippedTable | undefined {
    const pending = side.node.store.ingestion.begin(boundsIn(tree.partition));
    return pending && new ShippedTable(side, tree, pending);
  }

  private constructor(side: ExchangeSide, tree: TreeId, pending: PendingTable) {
    this.#side = side;
    this.#tree = tree;
    this.#pending = pending;
    this.#layoutVersion = side.node.view.layout.version;
    this.#copiesVersion = side.node.cluster.copies.version();
  }

  get isEmpty(): boolean {
    return this.#ownedSinces.length === 0;
  }

  /** What the sender vouches for in all pages. */
  get ownedSince(): number {
    return this.#ownedSinces.includes(0)
      ? 0
      : this.#ownedSinces.reduce((a, b) => Math.max(a, b), 0);
  }

  /** Returns false if the table has no room for the page. Throws `DecodeError`. */
  load({ lower, upper, records }: ShipPage, ownedSince: number): boolean {
    const count = new ByteReader(records).varint();
    if (count === 0) return true;
    if (!this.#pending.load(records, count)) return false;
    if (this.isEmpty) this.lower = lower.slice();
    this.#upper = upper.slice();
    this.#ownedSinces.push(ownedSince);
    return true;
  }

  /** Rejects, and stores no record, if the disk is full or this node no longer replicates the records. */
  async install(from: NodeId, note: ScannedEntry): Promise<void> {
    const { store, work } = this.#side.node;
    const { partition } = this.#tree;
    await work.transfers.rest();
    await admitted(store, "put");
    const bounds = boundsIn(partition, this.lower, this.#upper);
    this.#summary = await work.transfers.timed(
      this.#pending.fill<UnpackTask, TableSummary>("unpack", bounds, this.#task(from)),
    );
    this.#note = note;
    await this.#indexExpiries();
    try {
      await work.transfers.timed(this.#pending.install(this));
    } finally {
      this.#side.trees.endInstall(partition);
    }
  }

  #task(from: NodeId): UnpackTask {
    const { node, facts } = this.#side;
    const { partition, n } = this.#tree;
    const nowMs = node.nowMs();
    const gcFloor = facts.gcFloorOf(partition);
    const mayVouch = node.view.holders(partition, n).includes(from);
    return {
      partition,
      partitionCount: node.identity.q,
      clusterSecret: node.identity.clusterSecret,
      provenances: this.#ownedSinces.map((since) => ({
        gcFloor,
        nowMs,
        ownedSince: mayVouch ? since : 0,
      })),
      actor: node.data.replica.name.actor,
      hlcMax: hlcOfWallMs(nowMs + node.config.driftMaxMs) - 1,
      lwwBuckets: new Set(node.buckets.table.where(isLww).keys()),
      eventBuckets: new Set(node.buckets.table.where(hasEvents).keys()),
      dueByMs: dueByMs(node),
    };
  }

  /** Before the table, because a crash must leave no record without its entry, and a surplus entry does no harm. */
  async #indexExpiries(): Promise<void> {
    const { store, clock, parameters, work } = this.#side.node;
    const { reminders } = this.#summary;
    for (let at = 0; at < reminders.length;) {
      await admitted(store, "put");
      const startMs = clock.monoMs();
      const batch = new WriteBatch();
      for (; at < reminders.length && batch.count < parameters.shippedSliceReminders; at += 2)
        moveReminder(
          batch,
          this.#pending.entries.keyAt(reminders[at]!),
          Infinity,
          reminders[at + 1]!,
        );
      await Promise.all([store.apply(batch), work.pace.rest(clock.monoMs() - startMs, 0)]);
    }
  }

  reserve(): Promise<void> {
    const { node, trees } = this.#side;
    const { replica } = node.data;
    const tree = this.#tree;
    const { entries } = this.#pending;
    const { longestLived } = this.#summary;
    const places = longestLived.map((at) => node.buckets.locate(entries.keyAt(at)));
    const isAsBefore =
      node.view.layout.version === this.#layoutVersion &&
      node.cluster.copies.version() === this.#copiesVersion &&
      places.every(
        ({ bucket }) => node.view.copiesOf(bucket) === tree.n && holdsTree(node, tree, bucket.name),
      );
    if (!isAsBefore)
      throw new HutchError(
        "not-owner",
        "Cannot store shipped records: their replicas have changed",
      );
    if (replica.observe(this.#summary.newestHlc) === "rejected")
      throw fromTheFuture(node.config.driftMaxMs);
    const batch = new WriteBatch().put(this.#note.key, this.#note.record);
    for (const [index, at] of longestLived.entries())
      replica.writer.list(batch, places[index]!.bucket, entries.valueAt(at));
    trees.beginInstall(batch, tree.partition);
    return replica.writer.apply(batch, places);
  }

  installed(): void {
    const { node, trees } = this.#side;
    const { leaves, diedAtMs } = this.#summary;
    const hashes = new MerkleTree(trees.leafCount);
    for (let leaf = 0; leaf < trees.leafCount; leaf++)
      hashes.toggle(leaf, leaves[2 * leaf]!, leaves[2 * leaf + 1]!);
    for (const { key, value } of this.#pending.superseded())
      hashes.toggle(trees.leafOf(key), ...trees.entryHash(key, value));
    trees.addTable(this.#tree, hashes);
    node.data.replica.writer.installed(this.#tree.partition, diedAtMs);
  }

  /** After `install`: the records that it has not stored, in pages. */
  *unstored(): Generator<readonly ScannedEntry[]> {
    let page = new RecordPage();
    for (const entries of [this.#pending.leftOut(), this.#pending.superseded()])
      for (const { key, value } of entries) {
        if (!page.hasRoomFor(key, value)) {
          yield page.records;
          page = new RecordPage();
        }
        page.add(key, value);
      }
    if (page.records.length > 0) yield page.records;
  }

  close(): void {
    this.#pending.close();
  }
}
