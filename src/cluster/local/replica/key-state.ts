/**
 * The client's view of a key: the stored record at one instant, resolved by the bucket's conflict mode.
 *
 *   record -> values, newest first -> in lww only the newest -> equal ones once -> expired and deleted ones marked
 *
 * The context and the ETag are computed lazily. Values are views on the record.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Actor, dotText } from "../../../causality/actor.ts";
import { boundContext } from "../../../causality/bound-context.ts";
import { EMPTY_CONTEXT } from "../../../causality/causal-context.ts";
import type { ContextTokens } from "../../../causality/context-token.ts";
import { distinctValues, isDead } from "../../../causality/distinct.ts";
import { deferValue, shownValues } from "../../../causality/fold.ts";
import { type LargeValue, largeValueIn, shownMetadata } from "../../../causality/large-value.ts";
import { maxHlc } from "../../../causality/lww.ts";
import { NO_METADATA, type Payload, type PayloadMetadata } from "../../../causality/payload.ts";
import {
  type Dotted,
  type Record,
  decodeSingle,
  recordOf,
  singleOf,
} from "../../../causality/record.ts";
import { contextOf } from "../../../causality/siblings.ts";
import { isMarked, markOf, shownEdition } from "../../../causality/timeline.ts";
import { etagOf, etagOfSingle } from "../../../causality/state-hash.ts";
import type {
  BucketProperties,
  ReadResult,
  ReplyCounts,
  Sibling,
} from "../../../quorum/operation.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { asCorruption, decodeStored } from "../keyspace/replica-store.ts";
import type { TrustedClock } from "./trusted-clock.ts";
import { SMALL_VALUE_BYTES_MAX, ValueSizes, heldBytesOf } from "./value-sizes.ts";

export class SiblingView implements Sibling {
  readonly hlc: number;
  readonly isDeleted: boolean;
  readonly isMerged: boolean;
  readonly deferredBytes: number;
  readonly value: Uint8Array;
  readonly large: LargeValue | undefined;
  readonly contentType: string;
  readonly contentEncoding: string;
  readonly meta: PayloadMetadata;
  readonly expiresAtMs: number;
  private readonly actor: Actor;
  private readonly counter: number;

  constructor(actor: Actor, counter: number, payload: Payload, isDeleted: boolean) {
    this.hlc = payload.hlc;
    this.isDeleted = isDeleted;
    this.isMerged = payload.isMerged === true;
    this.large = !isDeleted && payload.meta.length > 0 ? largeValueIn(payload) : undefined;
    this.deferredBytes = isDeleted ? 0 : (payload.deferredBytes ?? 0);
    const isDeferred = this.deferredBytes > 0;
    this.value = isDeleted || isDeferred || this.large !== undefined ? EMPTY_BYTES : payload.value;
    this.contentType = isDeleted ? "" : payload.contentType;
    this.contentEncoding = isDeleted ? "" : payload.contentEncoding;
    const meta = isDeleted ? NO_METADATA : payload.meta;
    this.meta = this.large === undefined ? meta : shownMetadata(meta);
    this.expiresAtMs = payload.expiresAtMs;
    this.actor = actor;
    this.counter = counter;
    if (isDeferred) deferValue(this, () => payload.value);
  }

  get dot(): string {
    return dotText(this.actor, this.counter);
  }
}

const NO_REPLIES: ReplyCounts = { n: 0, ok: 0, primary: 0 };
const NO_SIBLINGS: readonly SiblingView[] = [];

/** A `KeyState` that the coordinator completes to a `ReadResult`; one class, so that callers see one shape. */
export class KeyAnswer implements ReadResult {
  readonly siblings: readonly SiblingView[];
  readonly isTombstone: boolean;
  readonly conflictMode: BucketProperties["conflicts"];
  readonly conflictDropped: number;
  replies: ReplyCounts = NO_REPLIES;
  session = "";
  readRepair: "" | "done" | "incomplete" = "";
  freshness = -1;
  fencingToken = 0;
  private readonly tokens: ContextTokens;
  private readonly fingerprint: number;
  /** Either a single value or a general record. Never both, and neither for a key that does not exist. */
  private readonly single: Dotted | undefined;
  private readonly record: Record | undefined;
  private madeContext = "";
  private madeEtag = "";

  constructor(
    tokens: ContextTokens,
    { bucket, fingerprint }: KeyPlace,
    siblings: readonly SiblingView[],
    dropped: number,
    single: Dotted | undefined,
    record: Record | undefined,
  ) {
    this.siblings = siblings;
    this.isTombstone = areAllDeleted(siblings);
    this.conflictMode = bucket.properties.conflicts;
    this.conflictDropped = dropped;
    this.tokens = tokens;
    this.fingerprint = fingerprint;
    this.single = single;
    this.record = record;
  }

  get context(): string {
    if (this.madeContext === "") this.madeContext = this.makeContext();
    return this.madeContext;
  }

  private makeContext(): string {
    const { tokens, fingerprint, single, record } = this;
    if (single !== undefined)
      return tokens.encodeSingle(fingerprint, single.actor, single.counter, single.payload.hlc);
    // A write with a context that covers nothing spares the values that were stored since.
    if (record === undefined) return tokens.encode(fingerprint, EMPTY_CONTEXT, 0);
    return tokens.encode(fingerprint, boundContext(contextOf(record), record), maxHlc(record));
  }

  get etag(): string {
    if (this.madeEtag === "") this.madeEtag = this.makeEtag();
    return this.madeEtag;
  }

  private makeEtag(): string {
    if (this.single !== undefined) return etagOfSingle(this.single.actor, this.single.counter);
    return this.record === undefined ? "" : etagOf(this.record);
  }

  /** Is there a value that a GET would return? */
  get isLive(): boolean {
    return this.siblings.length > 0 && !this.isTombstone;
  }

  get hasExpired(): boolean {
    if (!this.isTombstone) return false;
    // `siblings` has only the newest dead value, which decides under last-write-wins.
    if (this.record === undefined || this.conflictMode === "lww")
      return this.siblings[0]!.expiresAtMs !== 0;
    return shownValues(this.record).some(({ payload }) => payload.expiresAtMs !== 0);
  }

  /** The newest value that is not deleted. */
  get newestLive(): SiblingView | undefined {
    return this.siblings.find((sibling) => !sibling.isDeleted);
  }
}

function areAllDeleted(siblings: readonly SiblingView[]): boolean {
  for (const sibling of siblings) if (!sibling.isDeleted) return false;
  return siblings.length > 0;
}

/** Builds `KeyAnswer`s from stored records. */
export class KeyAnswers {
  readonly tokens: ContextTokens;
  readonly trusted: TrustedClock;
  readonly sizes = new ValueSizes();

  constructor(tokens: ContextTokens, trusted: TrustedClock) {
    this.tokens = tokens;
    this.trusted = trusted;
  }

  /**
   * The current view of the stored bytes, which are `undefined` for an absent key. Throws `CorruptionError`, and
   * `clock-skew` if the view depends on a clock that awaits its verdict.
   *
   * @param readAtMs when the bytes were asked for. A later expiry does not count, because a touch or a write may have
   * extended the life of the key since.
   */
  stored(place: KeyPlace, value: Uint8Array | undefined, readAtMs = Infinity): KeyAnswer {
    if (value === undefined) return this.single(place, undefined, 0);
    try {
      const single = decodeSingle(value);
      if (single !== undefined) {
        const nowMs = single.payload.expiresAtMs === 0 ? 0 : this.trusted.nowMsForRead();
        return this.single(place, single, Math.min(readAtMs, nowMs));
      }
    } catch (thrown) {
      throw asCorruption(thrown);
    }
    return this.record(place, decodeStored(value), Math.min(readAtMs, this.trusted.nowMsForRead()));
  }

  /** @param nowMs 0 if the value is known not to have expired */
  single(place: KeyPlace, single: Dotted | undefined, nowMs: number): KeyAnswer {
    const { tokens } = this;
    if (single === undefined)
      return new KeyAnswer(tokens, place, NO_SIBLINGS, 0, undefined, undefined);
    const seen = isMarked(single.payload) ? shownEdition(single) : single;
    const { actor, counter, payload } = seen;
    const shown = payload.piece === undefined ? payload : shownValues(recordOf(seen))[0]!.payload;
    const sibling = new SiblingView(actor, counter, shown, isDead(shown, nowMs));
    this.#noteSize(place, sibling.deferredBytes || sibling.value.length);
    return new KeyAnswer(tokens, place, [sibling], 0, seen, undefined);
  }

  /** For a key of a strong bucket. */
  strong(place: KeyPlace, single: Dotted | undefined, nowMs: number): KeyAnswer {
    const answer = this.single(place, single, nowMs);
    if (single !== undefined) answer.fencingToken = markOf(single).edition;
    return answer;
  }

  record(place: KeyPlace, record: Record, nowMs: number, droppedBefore = 0): KeyAnswer {
    const single = droppedBefore === 0 ? singleOf(record) : undefined;
    if (single !== undefined || record.length === 0) return this.single(place, single, nowMs);
    const distinct = distinctValues(shownValues(record), nowMs);
    const shown = place.bucket.properties.conflicts === "lww" ? distinct.slice(0, 1) : distinct;
    const siblings = shown.map(
      ({ actor, counter, payload }) =>
        new SiblingView(actor, counter, payload, isDead(payload, nowMs)),
    );
    this.#noteSize(place, heldBytesOf(siblings));
    const dropped = droppedBefore + distinct.length - shown.length;
    return new KeyAnswer(this.tokens, place, siblings, dropped, undefined, record);
  }

  #noteSize({ bucket }: KeyPlace, bytes: number): void {
    if (bytes > SMALL_VALUE_BYTES_MAX) this.sizes.note(bucket.name, bytes);
  }
}
