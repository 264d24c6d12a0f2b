/**
 * One `WriteBatch` for the writes and merges of a turn, which share its log record and its Merkle journal entry.
 *
 * Reads do not see a batch before it is applied, so these rules keep the key lock of `replica.ts`:
 * - A batch is open only within `decideTogether`, where nothing else changes or serves a record.
 * - It is applied before a decision reads a key that it contains.
 * - A decision adds to it last, when nothing can refuse it any more. A write that the store might refuse for its own
 *   sake has a batch of its own.
 * - It is refused if the store rolls back while it is open, because its records may rest on states that are gone.
 * - Nothing is sent before it is applied.
 */
import { HutchError } from "../../../base/errors.ts";
import type { Stages } from "../../../base/concurrency/stages.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { RecordWriter } from "./record-writer.ts";
import type { StoredSide } from "./rival-writes.ts";

/** A batch is applied when it has reached one of these, and the next one is opened. */
export const SHARED_RECORDS_MAX = 64;
const SHARED_BYTES_MAX = 32 * 1024;
/** A longer value has a batch of its own. */
export const SHARING_BYTES_MAX = 4 * 1024;
/** Each check for a pause is a sign of life, so many slow decisions do not add up to one. */
const DECISIONS_PER_CHECK = 8;

/** A write or a merge in the stage "decide". Neither method throws. */
export interface Decision {
  /** Reads the key and changes it, after one call of `batches.before`. */
  decide(batches: SharedBatches): void;
  /** Runs when the changes of all decisions are applied or refused. */
  send?(): void;
}

export function decideTogether(
  writer: RecordWriter,
  stages: Stages,
  decisions: readonly Decision[],
): void {
  const batches = new SharedBatches(writer, decisions.length > 1 && !writer.store.syncsEachBatch);
  for (let at = 0; at < decisions.length; at++) {
    if (at % DECISIONS_PER_CHECK === 0) stages.checkPause();
    decisions[at]!.decide(batches);
  }
  batches.apply();
  for (const decision of decisions) decision.send?.();
}

export class SharedBatches {
  readonly #writer: RecordWriter;
  readonly #isSharing: boolean;
  #open: SharedBatch | undefined = undefined;

  constructor(writer: RecordWriter, isSharing: boolean) {
    this.#writer = writer;
    this.#isSharing = isSharing;
  }

  /**
   * Makes the key readable. Returns the batch for its change, or `undefined` if the change needs one of its own.
   *
   * @param bytes of the new value
   */
  before(place: KeyPlace, bytes: number): SharedBatch | undefined {
    const isAlone = !this.#isSharing || bytes > SHARING_BYTES_MAX || !place.bucket.isListed;
    if (isAlone || this.#open?.takes(place) === false) this.apply();
    return isAlone ? undefined : (this.#open ??= new SharedBatch(this.#writer));
  }

  apply(): void {
    this.#open?.apply();
    this.#open = undefined;
  }
}

/** The metrics of writes, which count only once they are applied. */
export interface WriteCounts {
  minted: number;
  conflictsDropped: number;
  replacedUnread: number;
}

export class SharedBatch {
  /** The error with which the store has refused the batch. Nothing of it was written then. */
  refusal: unknown = undefined;
  /** True until the batch is applied or refused. */
  isOpen = true;
  readonly #writer: RecordWriter;
  readonly #rollbacksBefore: number;
  readonly #batch = new WriteBatch();
  readonly #places: KeyPlace[] = [];
  readonly #durable = Promise.withResolvers<void>();
  readonly #counts: WriteCounts = { minted: 0, conflictsDropped: 0, replacedUnread: 0 };
  #totals: WriteCounts | undefined = undefined;
  #bytes = 0;
  #hasOwnDot = false;

  constructor(writer: RecordWriter) {
    this.#writer = writer;
    this.#rollbacksBefore = writer.rollbackCount;
  }

  takes({ fingerprint }: KeyPlace): boolean {
    for (const place of this.#places) if (place.fingerprint === fingerprint) return false;
    return this.#places.length < SHARED_RECORDS_MAX && this.#bytes < SHARED_BYTES_MAX;
  }

  /** As `RecordWriter.write`, except that `after` and `side` must stay unchanged until the batch is applied. */
  add(
    place: KeyPlace,
    before: Uint8Array | undefined,
    after: Uint8Array,
    side: StoredSide | undefined,
    hasOwnDot: boolean,
  ): Promise<void> {
    // The side entry comes first, because one from a peer may be invalid.
    if (side !== undefined) this.#batch.put(side.key, side.value);
    this.#writer.put(this.#batch, place, before, after);
    if (side?.receipt !== undefined) this.#batch.put(side.receipt.key, side.receipt.value);
    this.#places.push(place);
    this.#bytes += after.length + (side?.value.length ?? 0);
    this.#hasOwnDot ||= hasOwnDot;
    return this.#durable.promise;
  }

  /** Counts that are added to `totals` when the batch is applied. */
  countsFor(totals: WriteCounts): WriteCounts {
    this.#totals = totals;
    return this.#counts;
  }

  #count(totals: WriteCounts): void {
    totals.minted += this.#counts.minted;
    totals.conflictsDropped += this.#counts.conflictsDropped;
    totals.replacedUnread += this.#counts.replacedUnread;
  }

  apply(): void {
    this.isOpen = false;
    if (this.#places.length === 0) return;
    const { promise, resolve, reject } = this.#durable;
    try {
      if (this.#writer.rollbackCount !== this.#rollbacksBefore)
        throw new HutchError("disk-full", "Cannot write to the log: no space left on the disk");
      this.#writer.apply(this.#batch, this.#places, this.#hasOwnDot).then(resolve, reject);
      if (this.#totals !== undefined) this.#count(this.#totals);
    } catch (thrown) {
      this.refusal = thrown;
      // Coordinators read `refusal` instead of waiting.
      promise.catch(() => undefined);
      reject(thrown);
    }
  }
}
