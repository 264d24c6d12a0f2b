/**
 * The records and hints of this node that are worth trimming or have an expiry event, in the order of their expiry.
 *
 *   key   `expiry/` | Unix ms, 8 bytes big-endian | the key of the record or hint          the value is empty
 *
 * An entry changes in the batch of its record. It is only a reminder: a surplus one costs a read, and without one the
 * payload stays until another replica's tombstone arrives or the key is collected.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES, concatBytes } from "../../../base/bytes.ts";
import { trimmableAtMs } from "../../../causality/expired.ts";
import type { WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "./own-table.ts";

export const EXPIRIES = new OwnTable("expiry/", { afterDamage: "kept", afterRestore: "kept" });
const TIME_BYTES = 8;

export interface Reminder {
  readonly atMs: number;
  readonly key: Uint8Array;
}

/** The part of an entry's key after the name of the table. */
export function encodeReminder({ atMs, key }: Reminder): Uint8Array {
  const time = new DataView(new ArrayBuffer(TIME_BYTES));
  time.setBigUint64(0, BigInt(Math.min(Math.ceil(atMs), Number.MAX_SAFE_INTEGER)));
  return concatBytes(new Uint8Array(time.buffer), key);
}

export function decodeReminder(rest: Uint8Array): Reminder {
  if (rest.length < TIME_BYTES) throw new DecodeError("Cannot read an expiry: it has no time");
  const atMs = Number(new DataView(rest.buffer, rest.byteOffset).getBigUint64(0));
  if (!Number.isSafeInteger(atMs)) throw new DecodeError(`Cannot read an expiry: time ${atMs}`);
  return { atMs, key: rest.slice(TIME_BYTES) };
}

/** Moves the entry of `key` from one time to another. `Infinity` stands for no entry. */
export function moveReminder(
  batch: WriteBatch,
  key: Uint8Array,
  fromMs: number,
  toMs: number,
): void {
  if (fromMs === toMs) return;
  if (fromMs < Infinity) batch.delete(EXPIRIES.key(encodeReminder({ atMs: fromMs, key })));
  if (toMs < Infinity) batch.put(EXPIRIES.key(encodeReminder({ atMs: toMs, key })), EMPTY_BYTES);
}

/** Follows a change of the record that is stored under `key`. */
export function indexExpiry(
  batch: WriteBatch,
  key: Uint8Array,
  before: Uint8Array | undefined,
  after: Uint8Array | undefined,
): void {
  const fromMs = before === undefined ? Infinity : trimmableAtMs(before);
  moveReminder(batch, key, fromMs, after === undefined ? Infinity : trimmableAtMs(after));
}
