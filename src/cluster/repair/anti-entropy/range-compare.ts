/**
 * The initiator's side of `compare` and `store`: compares a range of one tree key by key, page by page. Each side scans
 * the range once, however many keys differ.
 *
 *   we list the hashes of our entries from the cursor on     one page, within the bounds of `node-parameters.ts`
 *   the peer responds                                     which of them it lacks, our missing records, how far it got
 *   we send what it lacks, merge what it sent                  whole records, so siblings move together
 *   the cursor goes to where the peer got                      and is saved after the transfer, so an interrupted
 *                                                              exchange resumes from there
 *
 * While one page is transferred, the next one is compared, but no more. A key whose records differ is sent both ways,
 * and both sides merge to the same state. If the peer holds nothing, `stream` sends everything without comparing. A
 * record that cannot be read, sent or merged is counted and does not stop the rest.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES, compareBytes } from "../../../base/bytes.ts";
import { attempt, CorruptionError } from "../../../base/errors.ts";
import { decodeRecord } from "../../../causality/record.ts";
import type { Leaves } from "../../../merkle/merkle-exchange.ts";
import { isExpected } from "../../peers/topics.ts";
import type { ExchangeCalls, ExchangeOptions } from "./exchange-calls.ts";
import {
  type CompareMessage,
  type CompareReply,
  RecordPage,
  type TreeId,
  COMPARE,
  STORE,
  compareReply,
  storeReply,
} from "./exchange-codec.ts";
import type { ExchangeSide } from "./exchange-side.ts";
import type { KeyRange } from "../../local/keyspace/key-scan.ts";
import { ManyMerge } from "./merge-many.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import { Slices } from "../../peers/pacing/slices.ts";
import { TreeScan } from "./tree-scan.ts";

/** The time limit for merging the records of one response. */
const MERGE_MS_MAX = 60_000;
/** The maximum number of refused records that are reviewed concurrently. */
const REVIEWS_MAX = 16;

export interface RangeJob extends ExchangeOptions {
  readonly tree: TreeId;
  readonly leaves: Leaves;
  readonly range: KeyRange;
  /** Everything before `cursor` is done. */
  onPage(cursor: Uint8Array): void;
}

/** Our side of one comparison. */
interface OwnPage {
  readonly keys: readonly Uint8Array[];
  readonly hashes: Uint32Array;
  /** Where the next page begins; empty for the end of the partition. */
  readonly upper: Uint8Array;
  readonly isLast: boolean;
}

export class RangeCompare {
  private readonly side: ExchangeSide;
  private readonly calls: ExchangeCalls;
  private readonly job: RangeJob;
  /** The transfer of the previous page. */
  private aside: Promise<void> = Promise.resolve();

  constructor(side: ExchangeSide, calls: ExchangeCalls, job: RangeJob) {
    this.side = side;
    this.calls = calls;
    this.job = job;
  }

  /** Throws if the peer cannot be reached. Records that were already transferred stay. */
  compare(): Promise<void> {
    return this.pageByPage((cursor) => this.compareFrom(cursor));
  }

  /** Sends the whole range to a peer that holds none of it. Throws as `compare` does. */
  stream(): Promise<void> {
    return this.pageByPage((cursor) => this.streamFrom(cursor));
  }

  /** @param pageFrom returns the start of the next page, or `undefined` at the end */
  private async pageByPage(
    pageFrom: (cursor: Uint8Array) => Promise<Uint8Array | undefined>,
  ): Promise<void> {
    let cursor: Uint8Array | undefined = this.job.range.lower;
    try {
      while (cursor !== undefined) cursor = await pageFrom(cursor);
    } finally {
      await Promise.allSettled([this.aside]);
    }
    await this.aside;
  }

  private async compareFrom(cursor: Uint8Array): Promise<Uint8Array | undefined> {
    const page = await this.ownPage(cursor);
    const reply = await this.comparePage(cursor, page);
    const isLast = reply.reached.length === 0 && page.isLast;
    const next = reply.reached.length === 0 ? page.upper : reply.reached;
    await this.startTransfer(async () => {
      await this.sendLacking(page, reply);
      await this.mergeReceived(reply);
      if (!isLast) this.job.onPage(next);
    });
    return isLast ? undefined : next;
  }

  /** Overlaps the transfer of one page with the scan of the next: one side's disk works while the other scans. */
  private async startTransfer(work: () => Promise<void>): Promise<void> {
    await this.aside;
    this.aside = work();
    // The next `await` of it reports the failure.
    this.aside.catch(() => undefined);
  }

  /** Our entries from `cursor` on. */
  private ownPage(cursor: Uint8Array): Promise<OwnPage> {
    return this.scan(cursor, async (scan, slices) => {
      const keys: Uint8Array[] = [];
      const words: number[] = [];
      const { comparePageEntries, comparePageHashes } = this.side.node.parameters;
      for (let visits = 0; await scan.hasEntry(); scan.next(), visits++) {
        if (visits >= comparePageEntries || keys.length >= comparePageHashes) break;
        const rest = slices.add(scan.valueLength);
        if (rest !== undefined) await rest;
        if (!scan.isWanted) continue;
        keys.push(scan.key.slice());
        words.push(...this.side.trees.entryHash(scan.key, scan.value));
      }
      const isLast = !scan.isValid;
      const upper = isLast ? (this.job.range.upper ?? EMPTY_BYTES) : scan.key.slice();
      return { keys, hashes: new Uint32Array(words), upper, isLast };
    });
  }

  /** Scans the range from `lower` on. Corruption is reported. */
  private async scan<Found>(
    lower: Uint8Array,
    read: (scan: TreeScan, slices: Slices) => Promise<Found>,
  ): Promise<Found> {
    const { tree, leaves, range, heal } = this.job;
    const slices = new Slices(this.side.node);
    try {
      using scan = new TreeScan(this.side, tree, leaves, { lower, upper: range.upper });
      // A healing exchange expects the range to have holes.
      if (scan.isIncomplete && heal === undefined) this.calls.result.hasLosses = true;
      return await read(scan, slices);
    } catch (thrown) {
      this.side.node.store.reportDamage(thrown);
      throw thrown;
    } finally {
      await slices.rest();
    }
  }

  private async comparePage(lower: Uint8Array, page: OwnPage): Promise<CompareReply> {
    const { tree, leaves, direction } = this.job;
    const { upper, hashes } = page;
    const wantsRecords = direction === "both";
    const message: CompareMessage = { ...tree, wantsRecords, leaves, lower, upper, hashes };
    const answer = await this.calls.ask("compare", COMPARE.encode(message));
    const reply = compareReply(message).decode(answer);
    if (reply.isIncomplete && wantsRecords) this.calls.result.hasLosses = true;
    return reply;
  }

  /** Covers only the keys that the peer has scanned. */
  private async sendLacking({ keys }: OwnPage, { lacking, reached }: CompareReply): Promise<void> {
    const slices = new Slices(this.side.node);
    let page = new RecordPage(this.side.node.parameters.exchangePageRecords);
    for (const position of lacking) {
      const key = keys[position]!; // the codec holds positions below the count of hashes
      if (reached.length > 0 && compareBytes(key, reached) >= 0) break;
      const record = await this.readOwn(key, slices);
      if (record === undefined) continue;
      if (!page.hasRoomFor(key, record)) {
        await slices.waitFor(this.sendPage(page));
        page = new RecordPage(this.side.node.parameters.exchangePageRecords);
      }
      page.add(key, record);
      const rest = slices.add(record.length);
      if (rest !== undefined) await rest;
    }
    await this.sendPage(page);
  }

  /**
   * A copy of the record, or `undefined` if the key is gone or unreadable. Rejects if the record fails to become
   * durable.
   */
  private async readOwn(key: Uint8Array, slices: Slices): Promise<Uint8Array | undefined> {
    const { store } = this.side.node;
    try {
      await store.whenCached(key);
      const stored = store.get(key);
      if (stored === undefined) return undefined;
      const record = stored.value.slice();
      await slices.waitFor(store.whenDurable(stored.sequence));
      return record;
    } catch (thrown) {
      if (!(thrown instanceof CorruptionError)) throw thrown;
      this.side.node.store.reportDamage(thrown);
      this.calls.result.unsettled++;
      return undefined;
    }
  }

  private async sendPage({ records }: RecordPage): Promise<void> {
    if (records.length === 0) return;
    const { partition } = this.job.tree;
    const ownedSince = this.side.facts.vouchedSinceOf(partition);
    const body = STORE.encode({ partition, ownedSince, records });
    const reply = storeReply(records.length).decode(await this.calls.ask("store", body));
    const { result } = this.calls;
    result.keysSent += records.length - reply.unsettled.length;
    result.unsettled += reply.unsettled.length;
    result.unconfirmed += reply.unsettled.filter((at) => this.isOld(records[at]!.record)).length;
    const refused = reply.suspects.map((at) => records[at]!.key); // below their count
    await forEachConcurrently(REVIEWS_MAX, refused, (key) => this.refused(key));
  }

  /** Would a replica that lacks this record have to ask the others about it? */
  private isOld(encoded: Uint8Array): boolean {
    const record = attempt(DecodeError, () => decodeRecord(encoded)) ?? [];
    return this.side.suspects.isSuspect(this.job.tree.partition, [], record);
  }

  /** The peer has rejected the record as suspect, so this node may have to withdraw it too. */
  private async refused(internalKey: Uint8Array): Promise<void> {
    try {
      await this.side.suspects.review(internalKey);
    } catch (thrown) {
      // Undecided for now. The next exchange will find the record again.
      if (!isExpected(thrown)) throw thrown;
    }
  }

  private async mergeReceived({ records, ownedSince }: CompareReply): Promise<void> {
    if (records.length === 0) return;
    const { heal } = this.job;
    // A peer that is rebuilding may hold keys that were deleted after its snapshot.
    const isVerified = this.job.isVerified === true && ownedSince > 0;
    const deadlineMs = this.side.node.clock.monoMs() + MERGE_MS_MAX;
    const options = {
      from: this.calls.peer,
      ownedSince,
      deadlineMs,
      isVerified,
      isHealing: heal !== undefined,
    };
    const { changed, unsettled } = await new ManyMerge(this.side.node, records, options).run();
    this.calls.result.keysReceived += changed;
    this.calls.result.unsettled += unsettled.length;
  }

  private async streamFrom(cursor: Uint8Array): Promise<Uint8Array | undefined> {
    const page = new RecordPage(this.side.node.parameters.exchangePageRecords);
    const next = await this.fill(page, cursor);
    await this.startTransfer(async () => {
      await this.sendPage(page);
      if (next !== undefined) this.job.onPage(next);
    });
    return next;
  }

  /** @returns where the next page begins, `undefined` for the end */
  private fill(page: RecordPage, cursor: Uint8Array): Promise<Uint8Array | undefined> {
    return this.scan(cursor, async (scan, slices) => {
      let sequenceMax = 0;
      for (; await scan.hasEntry(); scan.next()) {
        if (scan.isWanted) {
          const { key, value } = scan;
          if (!page.hasRoomFor(key, value)) break;
          page.add(key.slice(), value.slice());
          sequenceMax = Math.max(sequenceMax, scan.sequence);
        }
        const rest = slices.add(scan.valueLength);
        if (rest !== undefined) await rest;
      }
      const next = scan.isValid ? scan.key.slice() : undefined;
      await slices.waitFor(scan.whenDurable(sequenceMax));
      return next;
    });
  }
}
