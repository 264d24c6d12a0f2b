/**
 * Sends the records of one tree to a new replica, page after page in key order, for it to write into SSTables
 * (`ship-receiver.ts`). The next page is read while one is under way.
 *
 * Shipping promises nothing. The Merkle exchange that follows finds whatever it has not brought, so a receiver that
 * refuses it, as a node of an older version does with `not-implemented`, gets everything by that exchange.
 */
import { EMPTY_BYTES, equalBytes, prefixSuccessor, startsWith } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { bucketNameOf, bucketPrefix, internalKeyOf } from "../../ring/partition.ts";
import type { ExchangeCalls } from "../anti-entropy/exchange-calls.ts";
import { RECORD_BYTES_MAX, RecordPage, type TreeId } from "../anti-entropy/exchange-codec.ts";
import type { ExchangeSide } from "../anti-entropy/exchange-side.ts";
import { PartitionScan } from "../keyspace/partition-scan.ts";
import { Slices } from "../pacing/slices.ts";
import { PeerError } from "../peers/peer-messages.ts";
import { isExpected } from "../peers/topics.ts";
import { SHIP, SHIP_PROGRESS, type ShipPage, type ShipProgress } from "./ship-messages.ts";

/** A tree that would fill less than this part of a table is not shipped: 512 KiB by default. */
const TABLE_SHARE_MIN = 1 / 64;
/** A page fills at most this part of a table. */
const PAGE_SHARE = 1 / 8;
/** The pause before a busy receiver is asked again. */
const BUSY_PAUSE_MS = 100;
/** A receiver that is busy for longer gets the tree by the Merkle exchange. */
const BUSY_MS_MAX = 3_600_000;

export class ShipSender {
  private readonly side: ExchangeSide;
  private readonly calls: ExchangeCalls;
  private readonly tree: TreeId;
  private readonly version: number;
  private readonly mayGoOn: () => boolean;
  /** What the keys of the last bucket of this tree begin with. */
  private bucketStart: Uint8Array | undefined;

  /** @param version of the layout that makes the peer of `calls` a replica */
  constructor(
    side: ExchangeSide,
    calls: ExchangeCalls,
    tree: TreeId,
    version: number,
    mayGoOn: () => boolean,
  ) {
    this.side = side;
    this.calls = calls;
    this.tree = tree;
    this.version = version;
    this.mayGoOn = mayGoOn;
  }

  /**
   * False where it is worth another attempt before the slower exchange begins. Never rejects for what the peer, the
   * network or the disk does.
   */
  async run(): Promise<boolean> {
    const { store, logger } = this.side.node;
    try {
      const { upper } = await this.read(EMPTY_BYTES, store.ingestion.tableBytes * TABLE_SHARE_MIN);
      if (upper.length > 0) await this.ship();
      return true;
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      store.reportDamage(thrown);
      const { peer } = this.calls;
      logger.debug("shipping_ended", { peer, ...this.tree, reason: messageOf(thrown) });
      return !wouldStopExchange(thrown);
    }
  }

  private async ship(): Promise<void> {
    const { clock, store } = this.side.node;
    const pageBytes = Math.min(RECORD_BYTES_MAX, store.ingestion.tableBytes * PAGE_SHARE);
    let wantedMs = clock.monoMs();
    let progress = await this.ask(undefined);
    let ahead: ShipPage | undefined;
    while (progress.state !== "done" && this.mayGoOn()) {
      if (progress.state === "busy") {
        if (clock.monoMs() - wantedMs > BUSY_MS_MAX) return;
        await this.calls.pause(BUSY_PAUSE_MS);
        progress = await this.ask(undefined);
        continue;
      }
      const { cursor } = progress;
      const page: ShipPage =
        ahead !== undefined && equalBytes(ahead.lower, cursor)
          ? ahead
          : await this.read(cursor, pageBytes);
      const answer = this.ask(page);
      const next = page.upper.length === 0 ? undefined : this.read(page.upper, pageBytes);
      await Promise.allSettled([answer, next]);
      [progress, ahead] = await Promise.all([answer, next]);
      wantedMs = clock.monoMs();
    }
  }

  private async ask(page: ShipPage | undefined): Promise<ShipProgress> {
    const { tree, version } = this;
    const { facts } = this.side;
    const ownedSince = facts.ownedSinceOf(tree.partition);
    const gcFloor = facts.gcFloorOf(tree.partition);
    const body = SHIP.encode({ tree, version, ownedSince, gcFloor, page });
    return SHIP_PROGRESS.decode(await this.calls.ask("ship", body));
  }

  /** Durable records from `lower` on: the first, and further ones until they have `bytesMax`. */
  private async read(lower: Uint8Array, bytesMax: number): Promise<ShipPage> {
    const { clock, pace, store } = this.side.node;
    const page = new RecordPage();
    using scan = new PartitionScan(
      store,
      [this.tree.partition],
      { lower, upper: undefined },
      false,
    );
    let slices = new Slices(clock, pace);
    let sequenceMax = 0;
    for (let bytes = 0; ;) {
      let hasEntry = scan.hasEntry();
      if (typeof hasEntry !== "boolean") {
        // Waiting for the disk is no work of the event loop.
        [hasEntry] = await Promise.all([hasEntry, slices.rest()]);
        slices = new Slices(clock, pace);
      }
      if (!hasEntry || bytes >= bytesMax) break;
      const { key, value } = scan;
      const behind = this.endOfOtherBucket(key);
      if (behind !== undefined) scan.skipTo(behind);
      else if (!page.hasRoomFor(key, value)) break;
      else {
        page.add(key.slice(), value.slice());
        bytes += key.length + value.length;
        sequenceMax = Math.max(sequenceMax, scan.sequence);
        scan.next();
      }
      const rest = slices.add(value.length);
      if (rest !== undefined) await rest;
    }
    const upper = scan.position ?? EMPTY_BYTES;
    await scan.whenDurable(sequenceMax);
    return { lower, upper, records: page.records };
  }

  /** `undefined` for a key of this tree; else where its bucket, which has another replication factor, ends. */
  private endOfOtherBucket(key: Uint8Array): Uint8Array | undefined {
    if (this.bucketStart !== undefined && startsWith(key, this.bucketStart)) return undefined;
    const name = bucketNameOf(key);
    const start = internalKeyOf(this.tree.partition, bucketPrefix(name), EMPTY_BYTES);
    if (this.side.node.copies.copiesOf(name) !== this.tree.n) return prefixSuccessor(start);
    this.bucketStart = start;
    return undefined;
  }
}

/** Failures that pass, and that the Merkle exchange would meet as well. */
function wouldStopExchange(thrown: unknown): boolean {
  if (thrown instanceof PeerError) return true;
  const codes = ["disk-full", "overloaded", "shutting-down", "not-owner"];
  return thrown instanceof HutchError && codes.includes(thrown.code);
}
