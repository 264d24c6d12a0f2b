/**
 * A replica's part in a recovery point. It reads the positions and the stored changes of the watches' feed, but in key
 * order, with their records, and without the feed's filters for age, ETags and moved records.
 *
 * Invariant: a replica sends records only if they are durable, and if it has been intact, serving and in the
 * coordinator's read layout for the whole read.
 */
import { pooledCopy } from "../../../base/collections/byte-pool.ts";
import { EMPTY_BYTES, compareBytes, concatBytes } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { bucketPrefix } from "../../../ring/partition.ts";
import type { Store } from "../../../storage/store.ts";
import { DIGESTED_BYTES_MIN } from "../../keys/request/known-digest.ts";
import { PartitionSet } from "../../local/keyspace/partition-set.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { BucketScan } from "../listing/bucket-scan.ts";
import type { KeptScans } from "../listing/kept-scans.ts";
import { digestOf } from "../listing/record-digest.ts";
import type { ChangeFeed } from "../watching/change-feed.ts";
import {
  type ChangedQuestion,
  type HeldQuestion,
  type PointQuestion,
  type Records,
  PAGE_KEYS_MAX,
  POSITION,
  RECORDS,
} from "./point-messages.ts";
import { TombstoneHold } from "./tombstone-hold.ts";
import { Turns } from "../../../base/concurrency/turns.ts";

/** The limit of a response, whatever the request says. */
const RESPONSE_BYTES_MAX = 2 * 1024 * 1024;
/** A read ends early after this time, so that its coordinator does not time out. */
const READ_MS_MAX = 1000;
const ZERO = new Uint8Array([0]);

/** `bytes` is the length of the stored record, so that the pages of all replicas end at about the same key. */
type SentEntry = Records["entries"][number] & { readonly bytes: number };

interface SentPage {
  readonly after: Uint8Array;
  readonly entries: readonly SentEntry[];
  readonly end: Uint8Array;
}

export class PointAnswers {
  readonly #node: LocalNode;
  readonly #feed: ChangeFeed;
  readonly #kept: KeptScans;
  readonly #lastPages = new WeakMap<BucketScan, SentPage>();
  readonly #hold: TombstoneHold;

  constructor(node: LocalNode, feed: ChangeFeed, kept: KeptScans) {
    this.#kept = kept;
    this.#node = node;
    this.#feed = feed;
    this.#hold = new TombstoneHold(node, feed.clock);
  }

  async answer(question: PointQuestion): Promise<Uint8Array> {
    const { store, work } = this.#node;
    if (question.kind === "drain") return work.writes.olderEnded().then(() => EMPTY_BYTES);
    if (question.kind === "positionAfter") await this.#feed.losses.check(question.earlier);
    if (question.kind === "position" || question.kind === "positionAfter") {
      await this.#hold.renew();
      return POSITION.encode(await this.#feed.position());
    }
    try {
      this.#expectReplica(question.layoutVersion);
      const records = await (question.kind === "held"
        ? this.#held(question)
        : this.#changed(question));
      this.#expectReplica(question.layoutVersion);
      return RECORDS.encode(records);
    } catch (thrown) {
      store.reportDamage(thrown);
      throw thrown;
    }
  }

  #expectReplica(layoutVersion: number): void {
    const { view, id } = this.#node;
    if (!view.isServing(id)) throw new HutchError("unavailable", "it is syncing");
    if (view.readLayout.version !== layoutVersion)
      throw new HutchError("unavailable", "it reads by another layout");
  }

  /** The coordinator's page may end before this node's, so a kept scan comes with the records that it has passed. */
  async #changed(question: ChangedQuestion): Promise<Records> {
    const { bucket, after, layoutVersion, partitions, whole, point } = question;
    const since = await this.#feed.sequenceOf(bucket, question.since);
    const reader = [point, bucket, since, layoutVersion, partitions.toHex(), whole.toHex()].join(
      " ",
    );
    const { scan, last } = this.#continued(reader, after) ?? { scan: this.#scan(question, since) };
    using owned = new DisposableStack();
    owned.use(scan);
    if (scan.gap !== undefined) throw scan.gap;
    const page = new PageOfRecords(question.keysMax, question.bytesMax);
    for (const { key, record, bytes } of last?.entries ?? [])
      if (compareBytes(key, after) > 0) page.add(key, record, bytes);
    const end =
      last !== undefined && page.isFull
        ? last.end
        : await this.#fill(page, scan, since, new PartitionSet(whole));
    const records = { entries: page.entries, end };
    if (after.length + end.length > 0 && this.#kept.keep(reader, EMPTY_BYTES, scan)) {
      this.#lastPages.set(scan, { ...records, after });
      owned.move();
    }
    return records;
  }

  #continued(reader: string, after: Uint8Array): { scan: BucketScan; last?: SentPage } | undefined {
    const scan = this.#kept.take(reader, EMPTY_BYTES);
    if (scan === undefined) return undefined;
    const last = this.#lastPages.get(scan)!; // it is set with each `keep`
    const isPassed = last.end.length === 0 || compareBytes(after, last.end) <= 0;
    if (isPassed && compareBytes(after, last.after) >= 0) return { scan, last };
    scan[Symbol.dispose]();
    return undefined;
  }

  /** Returns the last key that the scan has passed, or no bytes at its end. */
  async #fill(
    page: PageOfRecords,
    scan: BucketScan,
    since: number,
    whole: PartitionSet,
  ): Promise<Uint8Array> {
    const { clock } = this.#node;
    const slice = Turns.of(clock).begin();
    await scan.settle();
    const endMs = clock.monoMs() + READ_MS_MAX;
    let end: Uint8Array = EMPTY_BYTES;
    let sequenceMax = 0;
    for (; end.length === 0; scan.next()) {
      const hasEntry = scan.hasEntry();
      if (hasEntry !== true && !(await hasEntry)) break;
      if (scan.sequence > since) {
        const { value } = scan;
        const isWhole = value.length < DIGESTED_BYTES_MIN || whole.has(scan.partition);
        page.add(pooledCopy(scan.key), isWhole ? pooledCopy(value) : digestOf(value), value.length);
      }
      sequenceMax = Math.max(sequenceMax, scan.sequence);
      const isTurnOver = slice.add(scan.valueLength);
      if (page.isFull || (isTurnOver && clock.monoMs() >= endMs)) end = scan.key.slice();
      if (isTurnOver) await slice.next();
    }
    await scan.whenDurable(sequenceMax);
    return end;
  }

  /** Skips the SSTables and blocks that have no later entry, so its cost follows the changes. */
  #scan({ bucket, partitions, after }: ChangedQuestion, since: number): BucketScan {
    const { store, clock, identity } = this.#node;
    // The scan takes only a snapshot from its store.
    const recent = { snapshot: () => store.snapshot().onlySince(since) } as Store;
    const range = { lower: concatBytes(after, ZERO), upper: undefined };
    const set = new PartitionSet(partitions);
    return new BucketScan(recent, clock, bucketPrefix(bucket), identity.q, range, false, set);
  }

  async #held({ bucket: name, keys, bytesMax }: HeldQuestion): Promise<Records> {
    const { buckets, data, clock } = this.#node;
    const bucket = buckets.get(name);
    const page = new PageOfRecords(PAGE_KEYS_MAX, bytesMax);
    const slice = Turns.of(clock).begin();
    const endMs = clock.monoMs() + READ_MS_MAX;
    for (const key of keys) {
      const place = buckets.placeOf(bucket, key);
      await data.whenCached(place.internalKey, false);
      const { value, durable } = data.readHere(place, false);
      if (value !== undefined) page.add(key, value);
      await durable;
      if (page.isFull || clock.monoMs() >= endMs) return { entries: page.entries, end: key };
      if (slice.add(value?.length ?? 0)) await slice.next();
    }
    return { entries: page.entries, end: EMPTY_BYTES };
  }
}

class PageOfRecords {
  readonly entries: SentEntry[] = [];
  readonly #keysMax: number;
  #leftBytes: number;

  constructor(keysMax: number, bytesMax: number) {
    this.#keysMax = Math.min(keysMax, PAGE_KEYS_MAX);
    this.#leftBytes = Math.min(bytesMax, RESPONSE_BYTES_MAX);
  }

  get isFull(): boolean {
    return this.entries.length >= this.#keysMax || this.#leftBytes <= 0;
  }

  add(key: Uint8Array, record: Uint8Array, bytes = record.length): void {
    this.entries.push({ key, record, bytes });
    this.#leftBytes -= key.length + bytes;
  }
}
