/**
 * Keeps the index by expiry, and visits each of its entries when it is `drift-max` old. The visit trims the record if
 * that is safe (`trimmer.ts`), and otherwise announces its expiry if the bucket has events (`expiry-events.ts`).
 * The other replicas get each trimmed record (`trimmed-keys.ts`).
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { CorruptionError, attempt, messageOf } from "../../../base/errors.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { Bucket, KeyPlace } from "../../local/buckets/bucket-properties.ts";
import {
  EXPIRIES,
  type Reminder,
  decodeReminder,
  encodeReminder,
  indexExpiry,
  moveReminder,
} from "../../local/keyspace/expiry-index.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { admitted } from "../../local/node/take-state.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { isExpected } from "../../peers/topics.ts";
import type { RecordObserver } from "../../local/replica/record-writer.ts";
import { announceExpiry, dueByMs, eventAtMs } from "../../local/node/expiry-events.ts";
import { ExpiredSearch } from "./expired-search.ts";
import type { QuietMark } from "./quiet-mark.ts";
import { TrimmedKeys } from "./trimmed-keys.ts";
import { Trimmer } from "./trimmer.ts";

const LOOK_MS = 1000;
/** A look continues where the last one ended. A value may arrive after its expiry, so every tenth starts over. */
const LOOKS_PER_PASS = 10;
/** One turn of the event loop reads this much, and one record more. */
const SLICE_BYTES = 1024 * 1024;
/** A search of all partitions is followed by a rest of so many times its length. */
const SEARCH_REST_FACTOR = 4;

export class ExpirySweep implements RecordObserver {
  readonly trimmer: Trimmer;
  readonly trimmed: TrimmedKeys;
  readonly looks: Routine;
  readonly #node: LocalNode;
  readonly #ages: QuietMark;
  #lookCount = 0;
  #doneMs = 0;
  /** Follows the size of the records, so that little more than one slice is fetched from the disk. */
  #sliceKeys = 1;
  #isFailing = false;
  #search: { readonly pages: ExpiredSearch; spentMs: number } | undefined;
  #searchDueMs = 0;

  constructor(node: LocalNode, ages: QuietMark) {
    this.#node = node;
    this.#ages = ages;
    this.trimmer = new Trimmer(node, ages);
    this.trimmed = new TrimmedKeys(node, () => this.looks.isStopped);
    this.looks = new Routine(node.clock, LOOK_MS, () => this.#look());
  }

  changing(
    batch: WriteBatch,
    _partition: number,
    _n: number,
    internalKey: Uint8Array,
    before: Uint8Array | undefined,
    after: Uint8Array | undefined,
    bucket: Bucket,
  ): void {
    if (bucket.properties.expiryEvents !== true)
      return indexExpiry(batch, internalKey, before, after);
    // The entry of the event may be that of the trimming too, so it goes first and is written last.
    moveReminder(batch, internalKey, eventAtMs(bucket, before), Infinity);
    indexExpiry(batch, internalKey, before, after);
    const eventMs = eventAtMs(bucket, after);
    if (eventMs > dueByMs(this.#node)) moveReminder(batch, internalKey, Infinity, eventMs);
  }

  async #look(): Promise<void> {
    const { store, logger } = this.#node;
    if (this.#lookCount++ % LOOKS_PER_PASS === 0) this.#doneMs = 0;
    this.#ages.note().catch((thrown: unknown) => store.reportDamage(thrown));
    try {
      await this.trimmed.send();
      await this.#sweep();
      await this.#searchWhileFull();
      this.#isFailing = false;
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      store.reportDamage(thrown);
      this.trimmer.counters.failedSweeps++;
      if (!this.#isFailing && !this.looks.isStopped)
        logger.warn("trimming_failed", { reason: messageOf(thrown) });
      this.#isFailing = true;
    }
  }

  /** It is not paced, because each entry stands for one write that the node has accepted. */
  async #sweep(): Promise<void> {
    const { store, clock, config, parameters } = this.#node;
    const expiredByMs = this.#node.nowMs() - config.driftMaxMs;
    let after: Uint8Array | undefined = encodeReminder({ atMs: this.#doneMs, key: EMPTY_BYTES });
    while (after !== undefined && !this.looks.isStopped) {
      await EXPIRIES.whenCached(store, parameters.expiryPageKeys, SLICE_BYTES, after);
      const due: Reminder[] = [];
      after = this.#readPage(after, expiredByMs, due);
      if (due.length > 0 && !this.#mayTrim) return;
      await this.#visitAll(due, expiredByMs);
      if (after !== undefined) await clock.sleep(0);
    }
    this.#doneMs = Math.max(0, expiredByMs);
  }

  get #mayTrim(): boolean {
    return !this.#node.time.trusted.isWrong;
  }

  /**
   * Collection may wait for this node to store what it has missed, so a node that refuses puts trims small values too.
   * A search takes a part of each look.
   */
  async #searchWhileFull(): Promise<void> {
    const { store, clock, config } = this.#node;
    if (store.hasRoomFor("put") || !this.#mayTrim || clock.monoMs() < this.#searchDueMs) return;
    const search = (this.#search ??= { pages: new ExpiredSearch(this.#node), spentMs: 0 });
    const startMs = clock.monoMs();
    while (!search.pages.isOver && !this.looks.isStopped) {
      if (clock.monoMs() - startMs >= LOOK_MS) return void (search.spentMs += LOOK_MS);
      const expiredByMs = this.#node.nowMs() - config.driftMaxMs;
      await this.#visitAll(await search.pages.next(expiredByMs), expiredByMs);
      await clock.sleep(0);
    }
    this.#searchDueMs = clock.monoMs() + SEARCH_REST_FACTOR * Math.max(LOOK_MS, search.spentMs);
    this.#search = undefined;
  }

  async #visitAll(due: Reminder[], expiredByMs: number): Promise<void> {
    const { store } = this.#node;
    while (due.length > 0 && !this.looks.isStopped) {
      await admitted(store, "delete");
      const slice = due.slice(0, this.#sliceKeys);
      await store.whenAllCached(slice.map(({ key }) => key));
      const doneCount = await this.#visitSlice(slice, expiredByMs);
      due.splice(0, doneCount);
      this.#sliceKeys = 2 * doneCount;
    }
    await this.trimmed.send();
  }

  /** Fills `due`, and returns the position of the next page. */
  #readPage(after: Uint8Array, expiredByMs: number, due: Reminder[]): Uint8Array | undefined {
    const { expiryPageKeys } = this.#node.parameters;
    using snapshot = this.#node.store.snapshot();
    const take = (rest: Uint8Array): boolean => {
      const reminder = decodeReminder(rest);
      return reminder.atMs <= expiredByMs && due.push(reminder) < expiryPageKeys;
    };
    const reached = EXPIRIES.visitPage(snapshot.scan(), take, after);
    if (due.length === expiryPageKeys) return encodeReminder(due.at(-1)!);
    return reached && decodeReminder(reached).atMs <= expiredByMs ? reached : undefined;
  }

  /** Returns the number of entries that are done. No `await` lies between reading a record and replacing it. */
  async #visitSlice(due: readonly Reminder[], expiredByMs: number): Promise<number> {
    const { hints, replica } = this.#node.data;
    const batch = new WriteBatch();
    const changed: KeyPlace[] = [];
    // A key may have two entries, and the store does not show this batch yet.
    const seen = new Set<string>();
    let doneCount = 0;
    for (let bytes = 0; doneCount < due.length && bytes < SLICE_BYTES;) {
      const { atMs, key } = due[doneCount]!;
      if (seen.has(key.toHex())) break;
      seen.add(key.toHex());
      doneCount++;
      moveReminder(batch, key, atMs, Infinity);
      // The scrub reports a damaged record, which must not hold up the others.
      bytes +=
        attempt(CorruptionError, () => this.#visit(batch, { atMs, key }, expiredByMs, changed)) ??
        0;
    }
    try {
      await replica.writer.apply(batch, changed);
      return doneCount;
    } catch (thrown) {
      hints.takenBack(batch);
      throw thrown;
    }
  }

  /** Returns the bytes that it has read. */
  #visit(batch: WriteBatch, due: Reminder, expiredByMs: number, changed: KeyPlace[]): number {
    const changedCount = changed.length;
    const bytes = this.trimmer.trim(batch, due.key, expiredByMs, changed);
    const isStoredAgain = changed.length > changedCount;
    if (!isStoredAgain) return bytes + announceExpiry(this.#node, batch, due, changed);
    this.trimmed.add(changed[changedCount]!);
    return bytes;
  }
}
