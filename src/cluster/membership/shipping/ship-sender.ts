/**
 * Sends the records of one tree to a new replica, page after page in key order, for it to write into SSTables
 * (`ship-receiver.ts`). The event loop only passes on what a worker has packed (`ship-pages.ts`).
 *
 * Shipping promises nothing. The Merkle exchange that follows finds every record that was not shipped, so a receiver
 * that refuses it gets everything by that exchange.
 */
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { CorruptionError, HutchError, messageOf } from "../../../base/errors.ts";
import type { ExchangeCalls } from "../../repair/anti-entropy/exchange-calls.ts";
import type { TreeId } from "../../repair/anti-entropy/exchange-codec.ts";
import type { ExchangeSide } from "../../repair/anti-entropy/exchange-side.ts";
import { TreeScan } from "../../repair/anti-entropy/tree-scan.ts";
import { boundsIn } from "../../local/keyspace/partition-scan.ts";
import { Slices } from "../../peers/pacing/slices.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { isExpected } from "../../peers/topics.ts";
import { SHIP_FIELDS, SHIP_PROGRESS, type ShipProgress, pageRecords } from "./ship-messages.ts";
import { ShipPages, type VouchedPage } from "./ship-pages.ts";

/** A tree that would fill less than this part of a table is not shipped: 512 KiB by default. */
const TABLE_SHARE_MIN = 1 / 64;
/** A partition whose SSTables are estimated at this part of a table is shipped without a count. */
const LARGE_SHARE = 1 / 16;
/** The pause before a busy receiver is asked again. */
const BUSY_PAUSE_MS = 100;
/** A receiver that is busy for longer gets the tree by the Merkle exchange. */
const BUSY_MS_MAX = 3_600_000;
/** A receiver abandons a shipment after 10 s of silence. */
const HEARTBEAT_MS = 2000;
/** Ten minutes. A sender that packs one page for longer lets another one take over. */
const HEARTBEATS_MAX = 300;

export class ShipSender {
  /** The receiver has the records before this key; empty at the start. */
  cursor: Uint8Array = EMPTY_BYTES;
  /** Of the one request that is under way. */
  private readonly body = new ByteWriter();
  private readonly side: ExchangeSide;
  private readonly calls: ExchangeCalls;
  private readonly tree: TreeId;
  private readonly version: number;
  private readonly mayContinue: () => boolean;

  /** @param version the layout version that makes the peer of `calls` a replica */
  constructor(
    side: ExchangeSide,
    calls: ExchangeCalls,
    tree: TreeId,
    version: number,
    mayContinue: () => boolean,
  ) {
    this.side = side;
    this.calls = calls;
    this.tree = tree;
    this.version = version;
    this.mayContinue = mayContinue;
  }

  /**
   * Returns false if a retry is worthwhile before the slower exchange begins. A failure of the peer, the network or the
   * disk never causes a rejection.
   *
   * @param spares see `ShipPages`
   */
  async run(spares: SharedArrayBuffer[]): Promise<boolean> {
    const { store, logger } = this.side.node;
    const { pace } = this.side.node.work;
    let isShipping = false;
    try {
      if (await this.isSmall()) return true;
      isShipping = true;
      pace.shipments++;
      await using pages = new ShipPages(this.side, this.tree, spares);
      await this.ship(pages);
      return true;
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      store.reportDamage(thrown);
      const { peer } = this.calls;
      logger.debug("shipping_ended", { peer, ...this.tree, reason: messageOf(thrown) });
      return !wouldStopExchange(thrown);
    } finally {
      if (isShipping) pace.shipments--;
    }
  }

  private async isSmall(): Promise<boolean> {
    const { store } = this.side.node;
    const { tableBytes } = store.ingestion;
    const isOnlyTree = this.side.node.cluster.copies.all().length === 1;
    if (
      isOnlyTree &&
      store.ranges.bytesIn(boundsIn(this.tree.partition)) >= tableBytes * LARGE_SHARE
    )
      return false;
    const slices = new Slices(this.side.node);
    using scan = new TreeScan(this.side, this.tree, undefined, {
      lower: EMPTY_BYTES,
      upper: undefined,
    });
    for (let bytes = 0; await scan.hasEntry(); scan.next()) {
      bytes += scan.key.length + scan.valueLength;
      if (bytes >= tableBytes * TABLE_SHARE_MIN) return false;
      await slices.add(scan.valueLength);
    }
    return true;
  }

  private async ship(pages: ShipPages): Promise<void> {
    const { clock } = this.side.node;
    let wantedMs = clock.monoMs();
    let progress = await this.ask(undefined);
    while (progress.state !== "done" && this.mayContinue()) {
      if (progress.state === "busy") {
        if (clock.monoMs() - wantedMs > BUSY_MS_MAX) return;
        await this.calls.pause(BUSY_PAUSE_MS);
        progress = await this.ask(undefined);
        continue;
      }
      this.cursor = progress.cursor.slice();
      const page = await this.awaitPage(pages.read(this.cursor));
      progress = await this.awaitLimit(await this.ask(page));
      wantedMs = clock.monoMs();
    }
  }

  /** Keeps the shipment alive while a slow disk or a slow witness holds up the page. */
  private async awaitPage(reading: Promise<VouchedPage>): Promise<VouchedPage> {
    const { clock } = this.side.node;
    const settled = Promise.allSettled([reading]);
    try {
      for (let beats = 0; beats < HEARTBEATS_MAX && this.mayContinue(); beats++) {
        const due = Promise.withResolvers<"due">();
        const timer = clock.after(HEARTBEAT_MS, () => due.resolve("due"));
        const first = await Promise.race([settled, due.promise]);
        timer.cancel();
        if (first !== "due") break;
        await this.ask(this.emptyPageAt(this.cursor));
      }
    } finally {
      // The worker still writes to memory that the next shipment reuses.
      await settled;
    }
    return reading;
  }

  /** Waits until the limit allows more than the last request. One large value can take it minutes. */
  private async awaitLimit(progress: ShipProgress): Promise<ShipProgress> {
    const { clock, work } = this.side.node;
    const untilMs = clock.monoMs() + work.transfers.spend(this.body.view().length);
    while (work.transfers.bytesPerSecond > 0 && this.mayContinue()) {
      const leftMs = untilMs - clock.monoMs();
      if (leftMs > 0) await this.calls.pause(Math.min(leftMs, HEARTBEAT_MS));
      if (leftMs <= HEARTBEAT_MS) break;
      if (progress.state !== "done") progress = await this.ask(this.emptyPageAt(progress.cursor));
    }
    return progress;
  }

  /** Keeps a shipment alive. A page with an empty cursor would be the last one. */
  private emptyPageAt(cursor: Uint8Array): VouchedPage | undefined {
    if (cursor.length === 0) return undefined;
    const records = pageRecords(this.tree.partition).encode([]);
    return { lower: cursor, upper: cursor, records, ownedSince: 0, readMs: 0 };
  }

  private async ask(page: VouchedPage | undefined): Promise<ShipProgress> {
    const { tree, version } = this;
    const { facts } = this.side;
    // A node that has noticed a loss since it packed the page takes its word back.
    const ownedSince = facts.vouchedSinceOf(tree.partition) > 0 ? (page?.ownedSince ?? 0) : 0;
    const gcFloor = facts.gcFloorOf(tree.partition);
    this.body.reset();
    SHIP_FIELDS.write(this.body, { tree, version, ownedSince, gcFloor, page });
    return SHIP_PROGRESS.decode(await this.calls.ask("ship", this.body.view()));
  }
}

/** Transient failures that would also stop the Merkle exchange. */
function wouldStopExchange(thrown: unknown): boolean {
  if (thrown instanceof PeerError || thrown instanceof CorruptionError) return true;
  const codes = ["disk-full", "overloaded", "shutting-down", "not-owner"];
  return thrown instanceof HutchError && codes.includes(thrown.code);
}
