/**
 * Sends the records of one tree to a new replica, page after page in key order, for it to write into SSTables
 * (`ship-receiver.ts`). The next page is read while one is under way.
 *
 * Shipping promises nothing. The Merkle exchange that follows finds every record that was not shipped, so a receiver
 * that refuses it, as a node of an older version does with `not-implemented`, gets everything by that exchange.
 */
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { ExchangeCalls } from "../../repair/anti-entropy/exchange-calls.ts";
import type { TreeId } from "../../repair/anti-entropy/exchange-codec.ts";
import type { ExchangeSide } from "../../repair/anti-entropy/exchange-side.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { isExpected } from "../../peers/topics.ts";
import { SHIP, SHIP_PROGRESS, type ShipPage, type ShipProgress } from "./ship-messages.ts";
import { ShipPages } from "./ship-pages.ts";

/** A tree that would fill less than this part of a table is not shipped: 512 KiB by default. */
const TABLE_SHARE_MIN = 1 / 64;
/** A page that has waited longer for the receiver is read again. */
const PAGE_AGE_MS_MAX = 1000;
/** The pause before a busy receiver is asked again. */
const BUSY_PAUSE_MS = 100;
/** A receiver that is busy for longer gets the tree by the Merkle exchange. */
const BUSY_MS_MAX = 3_600_000;

export class ShipSender {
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
   */
  async run(): Promise<boolean> {
    const { store, logger } = this.side.node;
    const { pace } = this.side.node.work;
    let isShipping = false;
    try {
      using pages = new ShipPages(this.side.node, this.tree);
      const first = await pages.read(EMPTY_BYTES);
      const bytes = first.records.reduce(
        (sum, { key, record }) => sum + key.length + record.length,
        0,
      );
      const isSmall =
        first.upper.length === 0 && bytes < store.ingestion.tableBytes * TABLE_SHARE_MIN;
      if (isSmall) return true;
      isShipping = true;
      pace.shipments++;
      await this.ship(pages, first);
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

  private async ship(pages: ShipPages, first: ShipPage): Promise<void> {
    const { clock } = this.side.node;
    let wantedMs = clock.monoMs();
    let progress = await this.ask(undefined);
    let ahead: ShipPage | undefined = first;
    while (progress.state !== "done" && this.mayContinue()) {
      if (progress.state === "busy") {
        const waitedMs = clock.monoMs() - wantedMs;
        if (waitedMs > BUSY_MS_MAX) return;
        pages.release();
        if (waitedMs > PAGE_AGE_MS_MAX) ahead = undefined;
        await this.calls.pause(BUSY_PAUSE_MS);
        progress = await this.ask(undefined);
        continue;
      }
      const { cursor } = progress;
      const page: ShipPage =
        ahead !== undefined && equalBytes(ahead.lower, cursor) ? ahead : await pages.read(cursor);
      const answer = this.ask(page);
      const next = page.upper.length === 0 ? undefined : pages.read(page.upper);
      await Promise.allSettled([answer, next]);
      [progress, ahead] = await Promise.all([answer, next]);
      wantedMs = clock.monoMs();
    }
  }

  private async ask(page: ShipPage | undefined): Promise<ShipProgress> {
    const { tree, version } = this;
    const { facts } = this.side;
    const ownedSince = facts.vouchedSinceOf(tree.partition);
    const gcFloor = facts.gcFloorOf(tree.partition);
    const body = SHIP.encode({ tree, version, ownedSince, gcFloor, page });
    return SHIP_PROGRESS.decode(await this.calls.ask("ship", body));
  }
}

/** Transient failures that would also stop the Merkle exchange. */
function wouldStopExchange(thrown: unknown): boolean {
  if (thrown instanceof PeerError) return true;
  const codes = ["disk-full", "overloaded", "shutting-down", "not-owner"];
  return thrown instanceof HutchError && codes.includes(thrown.code);
}
