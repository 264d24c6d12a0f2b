/**
 * How far tombstones have been garbage-collected in each bucket. An absent key whose saved value is newer than that was
 * never deleted here, so a restore or an import may bring it back (docs/internals/decisions/backups.md#restores).
 *
 *   key     system key `floor/<bucket>`       value   u8 1 | ownHlc u64 | foreignHlc u64 | baselineHlc u64
 *
 * Invariants:
 * - The batch that drops a tombstone raises the floor of its bucket, so a crash leaves both or neither.
 * - No number ever falls. Entries merge by maximum, so nodes may exchange them in any order (`floor-exchange.ts`).
 *
 * If a quorum lacks a saved key, a restore asks a majority for the floors. It skips the key in either case:
 * - The own floor, which tombstones of this cluster or a linked one raise, is later than the saved value and than the
 *   baseline, at which an import or a restore found the bucket unused.
 * - The foreign floor, which tombstones from a backup and the start of a completely restored backup raise, is later
 *   than the saved value and than the end of its backup. A backup ends no earlier than its newest timestamp, because a
 *   node's clock may be ahead.
 *
 * So the tombstones of a backup never block its own restore, however often that is interrupted, and an earlier backup
 * restores no key that a later one lacks. A state that passes this check is not quarantined by the floor of its
 * partition. If the floors are missing or damaged, every existing bucket gets the highest floor of any partition.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { utf8Text } from "../../../base/bytes.ts";
import { attempt } from "../../../base/errors.ts";
import {
  type Field,
  type Message,
  message,
  struct,
  u64,
} from "../../../base/encoding/message-table.ts";
import { type Store, WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../keyspace/own-table.ts";

export const FLOORS = new OwnTable("floor/", { afterDamage: "rewritten", afterRestore: "kept" });
/** Further buckets share the entry `OTHER_BUCKETS`, which makes a restore into them more cautious than necessary. */
export const FLOORS_MAX = 20_000;
/** The entry that counts for every bucket without one of its own. */
export const OTHER_BUCKETS = "*";

/** Hybrid timestamps; 0 for never. */
export interface Floors {
  /** The newest collected tombstone that this cluster created. */
  readonly ownHlc: number;
  /** The newest collected tombstone that came from a backup, or the start of the newest backup that was restored. */
  readonly foreignHlc: number;
  /**
   * The time at which an import or a restore found the bucket unused. All older tombstones came with the imported data.
   */
  readonly baselineHlc: number;
}

export const NO_FLOORS: Floors = { ownHlc: 0, foreignHlc: 0, baselineHlc: 0 };
export const FLOOR_FIELDS: Field<Floors> = struct({
  ownHlc: u64,
  foreignHlc: u64,
  baselineHlc: u64,
});
export const FLOOR_ENTRY: Message<Floors> = message(FLOOR_FIELDS, 1);

export class BucketFloors {
  /** Some entries were lost to damage. */
  readonly isIncomplete: boolean;
  readonly #store: Store;
  readonly #entries = new Map<string, Floors>();

  constructor(store: Store) {
    this.#store = store;
    let isReadable = true;
    const isWhole = FLOORS.read(store, (rest, value) => {
      const floors = attempt(DecodeError, () => FLOOR_ENTRY.decode(value));
      if (floors === undefined) isReadable = false;
      else this.#entries.set(utf8Text(rest) ?? OTHER_BUCKETS, floors);
    });
    this.isIncomplete = !isWhole || !isReadable;
  }

  of(bucket: string): Floors {
    return this.#entries.get(bucket) ?? this.#entries.get(OTHER_BUCKETS) ?? NO_FLOORS;
  }

  all(): ReadonlyMap<string, Floors> {
    return this.#entries;
  }

  /** Writes the entry even if it does not rise, because the disk may still roll back the batch that raised it. */
  raiseIn(batch: WriteBatch, bucket: string, floors: Partial<Floors>): void {
    const hasRoom = this.#entries.has(bucket) || this.#entries.size < FLOORS_MAX;
    const name = hasRoom ? bucket : OTHER_BUCKETS;
    // A baseline is true of one bucket only.
    const given = { ...NO_FLOORS, ...floors, ...(name === OTHER_BUCKETS && { baselineHlc: 0 }) };
    const joined = joinFloors(this.of(name), given);
    this.#entries.set(name, joined);
    batch.put(FLOORS.key(name), FLOOR_ENTRY.encode(joined));
  }

  /** Settles when the entries that have risen are durable. */
  async merge(entries: Iterable<readonly [string, Floors]>): Promise<void> {
    const batch = new WriteBatch();
    for (const [bucket, floors] of entries)
      if (exceeds(floors, this.of(bucket))) this.raiseIn(batch, bucket, floors);
    if (batch.count > 0) await this.#store.apply(batch);
  }

  /** Writes all entries again, after damage to the table that held them. */
  async rewrite(): Promise<void> {
    const batch = new WriteBatch();
    for (const bucket of this.#entries.keys()) this.raiseIn(batch, bucket, {});
    if (batch.count > 0) await this.#store.apply(batch);
  }
}

export function joinFloors(a: Floors, b: Floors): Floors {
  return {
    ownHlc: Math.max(a.ownHlc, b.ownHlc),
    foreignHlc: Math.max(a.foreignHlc, b.foreignHlc),
    baselineHlc: Math.max(a.baselineHlc, b.baselineHlc),
  };
}

function exceeds(a: Floors, b: Floors): boolean {
  return a.ownHlc > b.ownHlc || a.foreignHlc > b.foreignHlc || a.baselineHlc > b.baselineHlc;
}

/**
 * Whether a collected tombstone may have deleted a value of the time `savedHlc`.
 *
 * @param untilHlc the end of its backup, whose own tombstones delete none of its values; absent for an import
 */
export function mayHaveDeleted(floors: Floors, savedHlc: number, untilHlc?: number): boolean {
  const { ownHlc, foreignHlc, baselineHlc } = floors;
  if (ownHlc > baselineHlc && ownHlc >= savedHlc) return true;
  return foreignHlc > (untilHlc ?? baselineHlc) && foreignHlc >= savedHlc;
}
