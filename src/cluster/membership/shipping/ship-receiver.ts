/**
 * The new replica's side of shipping (docs/internals/decisions/layout.md#shipping): it merges pages of sorted records
 * as an exchange would, except that records of keys which it lacks go straight into SSTables (`shipped-table.ts`).
 *
 * One sender at a time ships a partition, and the others are told to wait. After each table the receiver stores how far
 * the tree has come, so that any sender goes on from there, also after a restart of either side. That cursor only
 * saves work: a response promises nothing, and the Merkle exchange afterwards decides whether the handover is complete.
 */
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import { attempt, CorruptionError, HutchError, messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Timer } from "../../../ports/clock.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { TreeId } from "../../repair/anti-entropy/exchange-codec.ts";
import type { ExchangeSide } from "../../repair/anti-entropy/exchange-side.ts";
import { holdsTree } from "../../repair/anti-entropy/held-trees.ts";
import { ManyMerge } from "../../repair/anti-entropy/merge-many.ts";
import { OwnTable, partitionName } from "../../local/keyspace/own-table.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";
import type { ScannedEntry } from "../../peers/peer-messages.ts";
import {
  SAVED_PROGRESS,
  SHIP,
  SHIP_PROGRESS,
  type ShipPage,
  type ShipProgress,
  type ShipRequest,
  pageRecords,
} from "./ship-messages.ts";
import { ShippedTable } from "./shipped-table.ts";

/** By partition and replication factor. If an entry is corrupt, its shipment starts over. */
const SHIPPED = new OwnTable("shipped/", { afterDamage: "kept", afterRestore: "kept" });
/** A shipment whose sender is silent for this long is abandoned, with the records that are not in an SSTable yet. */
const SILENCE_MS_MAX = 10_000;
/** How long the merge of one page may take; the rest of it is left to the Merkle exchange. */
const MERGE_MS_MAX = 60_000;
/** The fraction of the sender's timeout after which it is told to retry, while the work continues. */
const BUDGET_SHARE = 0.5;

const BUSY: ShipProgress = { state: "busy", cursor: EMPTY_BYTES };
const DONE: ShipProgress = { state: "done", cursor: EMPTY_BYTES };
const moreFrom = (cursor: Uint8Array): ShipProgress => ({ state: "more", cursor });

/** One tree that one node is sending. */
interface Shipment {
  readonly from: NodeId;
  readonly tree: TreeId;
  readonly version: number;
  table: ShippedTable;
  /** Where the next page begins. */
  cursor: Uint8Array;
  isWorking: boolean;
  /** The error of work that failed after its sender was told to retry. */
  failure: unknown;
  silence: Timer | undefined;
}

export class ShipReceiver {
  private readonly side: ExchangeSide;
  /** By partition. Each has a pending table of the store, which bounds their number. */
  private readonly shipments = new Map<number, Shipment>();
  private isStopped = false;

  constructor(side: ExchangeSide) {
    this.side = side;
  }

  stop(): void {
    this.isStopped = true;
    for (const shipment of this.shipments.values()) if (!shipment.isWorking) this.end(shipment);
  }

  /** Answers topic `ship`. */
  async answer(body: Uint8Array, from: NodeId, budgetMs: number): Promise<Uint8Array> {
    const request = SHIP.decode(body);
    // A shipment begins at its saved progress.
    const isNew = !this.shipments.has(request.tree.partition);
    const fetching = isNew ? this.side.node.store.whenCached(keyOf(request.tree)) : undefined;
    if (fetching !== undefined) await fetching;
    return SHIP_PROGRESS.encode(await this.progress(request, from, budgetMs));
  }

  private progress(
    request: ShipRequest,
    from: NodeId,
    budgetMs: number,
  ): ShipProgress | Promise<ShipProgress> {
    const { tree, version, page } = request;
    this.checkWanted(request);
    this.side.facts.learnFloor(tree.partition, request.gcFloor);
    const shipment = this.shipments.get(tree.partition);
    if (shipment === undefined) return this.begin(request, from);
    const isSame =
      shipment.from === from && shipment.tree.n === tree.n && shipment.version === version;
    if (!isSame || shipment.isWorking) return BUSY;
    if (shipment.failure !== undefined) {
      this.end(shipment);
      throw shipment.failure;
    }
    this.awaitSender(shipment);
    if (page === undefined || !equalBytes(page.lower, shipment.cursor))
      return moreFrom(shipment.cursor);
    return this.within(budgetMs * BUDGET_SHARE, shipment, this.work(shipment, request, page));
  }

  private checkWanted({ tree, version }: ShipRequest): void {
    const { node } = this.side;
    if (this.isStopped)
      throw new HutchError("shutting-down", "Cannot take shipped records: the node is stopping");
    if (node.view.layout.version === version && holdsTree(node, tree)) return;
    throw new HutchError(
      "not-owner",
      `Cannot take partition ${tree.partition} for layout ${version}: this node is no replica of ` +
        "it, or has another layout",
    );
  }

  private begin({ tree, version }: ShipRequest, from: NodeId): ShipProgress {
    const { store } = this.side.node;
    const saved = attempt(CorruptionError, () => ownEntry(store, keyOf(tree), SAVED_PROGRESS));
    const progress = saved?.version === version ? saved.progress : moreFrom(EMPTY_BYTES);
    if (progress.state === "done") return DONE;
    store.expectRoomFor("put");
    // Each table would make the rebuild of the tree start over, and read all tables before it.
    if (this.side.trees.rebuilder.isRequested(tree.partition)) return BUSY;
    const table = ShippedTable.begin(this.side, tree);
    if (table === undefined) return BUSY;
    const { cursor } = progress;
    const idle = { isWorking: false, failure: undefined, silence: undefined };
    const shipment: Shipment = { from, tree, version, table, cursor, ...idle };
    this.shipments.set(tree.partition, shipment);
    this.awaitSender(shipment);
    return progress;
  }

  /** A table waits for the compaction in progress, which may take longer than a request. */
  private async within(
    waitMs: number,
    shipment: Shipment,
    work: Promise<ShipProgress>,
  ): Promise<ShipProgress> {
    const late = Promise.withResolvers<ShipProgress>();
    const timer = this.side.node.clock.after(waitMs, () => late.resolve(BUSY));
    try {
      return await Promise.race([work, late.promise]);
    } catch (thrown) {
      this.end(shipment);
      throw thrown;
    } finally {
      timer.cancel();
    }
  }

  private async work(
    shipment: Shipment,
    request: ShipRequest,
    page: ShipPage,
  ): Promise<ShipProgress> {
    shipment.isWorking = true;
    this.side.node.work.pace.shipments++;
    shipment.silence?.cancel();
    let progress: ShipProgress | undefined;
    try {
      progress = await this.take(shipment, request, page);
      return progress;
    } catch (thrown) {
      const fields = { from: shipment.from, ...shipment.tree, reason: messageOf(thrown) };
      this.side.node.logger.info("shipment_failed", fields);
      this.side.node.store.reportDamage(thrown);
      shipment.failure = thrown;
      throw thrown;
    } finally {
      shipment.isWorking = false;
      this.side.node.work.pace.shipments--;
      if (progress === DONE || this.isStopped) this.end(shipment);
      else this.awaitSender(shipment);
    }
  }

  private async take(
    shipment: Shipment,
    { ownedSince }: ShipRequest,
    page: ShipPage,
  ): Promise<ShipProgress> {
    const { tree } = shipment;
    if (!shipment.table.load(page, ownedSince)) {
      await this.install(shipment, moreFrom(page.lower));
      shipment.table.close();
      shipment.table = ShippedTable.begin(this.side, tree)!; // replaces the closed one
      if (!shipment.table.load(page, ownedSince))
        await this.merge(shipment, ownedSince, pageRecords(tree.partition).decode(page.records));
    }
    shipment.cursor = page.upper.slice();
    await this.side.node.work.transfers.carry(page.records.length);
    if (page.upper.length > 0) return moreFrom(shipment.cursor);
    await this.install(shipment, DONE);
    return DONE;
  }

  /** @param reached how far the tree has come with this table */
  private async install(shipment: Shipment, reached: ShipProgress): Promise<void> {
    const { store } = this.side.node;
    const { table, tree, version, from } = shipment;
    const key = keyOf(tree);
    if (!table.isEmpty) {
      const record = SAVED_PROGRESS.encode({ version, progress: moreFrom(table.lower) });
      await table.install(from, { key, record });
      for (const records of table.unstored()) await this.merge(shipment, table.ownedSince, records);
    }
    const saved = SAVED_PROGRESS.encode({ version, progress: reached });
    await store.apply(new WriteBatch().put(key, saved));
  }

  /** The Merkle exchange will find the records that stay unsettled. */
  private async merge(
    { from }: Shipment,
    ownedSince: number,
    records: readonly ScannedEntry[],
  ): Promise<void> {
    const { node, suspects } = this.side;
    const deadlineMs = node.clock.monoMs() + MERGE_MS_MAX;
    await new ManyMerge(node, records, { from, ownedSince, deadlineMs, shipping: suspects }).run();
  }

  private awaitSender(shipment: Shipment): void {
    shipment.silence?.cancel();
    shipment.silence = this.side.node.clock.after(SILENCE_MS_MAX, () => this.end(shipment));
  }

  private end(shipment: Shipment): void {
    const { partition } = shipment.tree;
    shipment.silence?.cancel();
    shipment.table.close();
    if (this.shipments.get(partition) === shipment) this.shipments.delete(partition);
  }
}

function keyOf({ partition, n }: TreeId): Uint8Array {
  return SHIPPED.key(`${partitionName(partition)}/${n}`);
}
