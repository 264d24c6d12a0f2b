/** Decoding of stored records, and the node's system keys. */
import { CorruptionError } from "../../../base/errors.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { concatBytes, utf8 } from "../../../base/bytes.ts";
import type { Message } from "../../../base/encoding/message-table.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import { SYSTEM_KEY_MARK } from "../../../causality/retention.ts";
import type { Store } from "../../../storage/store.ts";

/** The store needs it for the values that it writes straight to a blob (`StoreOptions.dueOf`). */
export { dueOfEntry, retainEntries } from "../../../causality/retention.ts";

/** Partition 0x0000, the system mark, a name: sorts before every bucket of partition 0. */
export function systemKey(name: string): Uint8Array {
  return concatBytes(new Uint8Array([0, 0, SYSTEM_KEY_MARK]), utf8(name));
}

/**
 * A stored record that has a valid checksum but cannot be decoded is corrupt: the result is `data-corrupt`, never
 * "absent".
 */
export function decodeStored(
  bytes: Uint8Array,
  decode: typeof decodeRecord = decodeRecord,
): Record {
  try {
    return decode(bytes);
  } catch (thrown) {
    throw asCorruption(thrown);
  }
}

/** A copy of the system entry under `key`, or `undefined` if there is none. Throws `CorruptionError`. */
export function ownEntry<Value>(
  store: Store,
  key: Uint8Array,
  format: Message<Value>,
): Value | undefined {
  const stored = store.get(key);
  if (stored === undefined) return undefined;
  try {
    return format.decode(stored.value.slice());
  } catch (thrown) {
    throw asCorruption(thrown);
  }
}

export function asCorruption(thrown: unknown): unknown {
  if (!(thrown instanceof DecodeError)) return thrown;
  return new CorruptionError(`Cannot read stored record: ${thrown.message}`, "", -1, thrown);
}
