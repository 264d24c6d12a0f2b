/**
 * The encoding of a hint: the state of a key that this node keeps for `target` until the target has it (Dynamo, section
 * 4.6).
 *
 *   key     +---------------+--------+----------+------------------------------+
 *           | partition 0 2 | 0x03 1 | target 8 | internal key of the record   |
 *           +---------------+--------+----------+------------------------------+
 *   value   +-----+----------------------+----------+----------------------------+---------------------+
 *           | 1 1 | stored at, Unix ms 8 | sides v  | { key, value } oldest first| record, up to the end|
 *           +-----+----------------------+----------+----------------------------+---------------------+
 *                                          v = varint, key and value = varint length and bytes
 *
 * All hints of a node are one range of its store, and the hints for one target are one range within it, in key order.
 * Targets are node ids, never addresses. `stored at` is the time of the oldest state that was merged into the hint,
 * because that state determines when the hint expires. A side is the entry of an `Idempotency-Key`, and there is one
 * for each such write.
 */
import { readU32 } from "../../../base/encoding/byte-reader.ts";
import { equalBytes } from "../../../base/bytes.ts";
import {
  type ValueOf,
  bytes,
  list,
  message,
  rest,
  struct,
  u64,
} from "../../../base/encoding/message-table.ts";
import { NODE_ID_BYTES } from "../../../causality/actor.ts";
import { decodeRecord } from "../../../causality/record.ts";
import { HINT_KEY_MARK } from "../../../causality/retention.ts";
import { merge } from "../../../causality/siblings.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { SideEntry } from "../../peers/peer-messages.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { asCorruption } from "../keyspace/replica-store.ts";
import { encodeState } from "../replica/join-states.ts";

const VERSION = 1;
const STORED_AT_AT = 1;
const MARK_AT = 2;
const TARGET_AT = 3;
const INTERNAL_KEY_AT = TARGET_AT + NODE_ID_BYTES;
/**
 * The limit for one key within one outage. An older entry is dropped, and a retry of its write is then not recognised.
 */
export const SIDES_MAX = 16;

const HINT = struct({
  storedAtMs: u64,
  sides: list(struct<SideEntry>({ key: bytes, value: bytes }), SIDES_MAX),
  /** Encoded, as in messages. */
  record: rest,
});
/** Views on the value it was decoded from. */
export type Hint = ValueOf<typeof HINT>;
const FORMAT = message(HINT, VERSION);

/** A hint as it is stored. It owns its bytes. */
export interface StoredHint {
  readonly internalKey: Uint8Array;
  /** `remove` compares this value with the stored one. */
  readonly value: Uint8Array;
  /** Views on `value`. */
  readonly hint: Hint;
}

/** By target and internal key. */
export const HINTS = new OwnTable(
  "hints/",
  { afterDamage: "amended", afterRestore: "kept" },
  new Uint8Array([0, 0, HINT_KEY_MARK]),
);

export function hintKey(target: NodeId, internalKey: Uint8Array): Uint8Array {
  const key = new Uint8Array(INTERNAL_KEY_AT + internalKey.length);
  key[MARK_AT] = HINT_KEY_MARK;
  key.subarray(TARGET_AT, INTERNAL_KEY_AT).setFromHex(target);
  key.set(internalKey, INTERNAL_KEY_AT);
  return key;
}

/** The internal key inside the key of a hint; `undefined` for any other key. */
export function hintedKeyIn(key: Uint8Array): Uint8Array | undefined {
  return key[MARK_AT] === HINT_KEY_MARK ? key.subarray(INTERNAL_KEY_AT) : undefined;
}

/** The `stored at` of an encoded hint, without decoding the rest. */
export function storedAtMsOf(value: Uint8Array): number {
  return readU32(value, STORED_AT_AT + 4) * 4294967296 + readU32(value, STORED_AT_AT);
}

export const encodeHint = (hint: Hint): Uint8Array => FORMAT.encode(hint);

/** Throws `CorruptionError`, because hints come only from the local store. */
export function decodeHint(value: Uint8Array): Hint {
  try {
    return FORMAT.decode(value);
  } catch (thrown) {
    throw asCorruption(thrown);
  }
}

/** Merges two hints. Nothing is dropped here; the receiver applies last-writer-wins if its bucket asks for that. */
export function mergeHints(before: Hint, after: Hint): Hint {
  return {
    storedAtMs: Math.min(before.storedAtMs, after.storedAtMs),
    sides: mergeSides(before.sides, after.sides),
    record: encodeState(merge(decodeRecord(before.record), decodeRecord(after.record))),
  };
}

function mergeSides(before: readonly SideEntry[], after: readonly SideEntry[]): SideEntry[] {
  const kept = before.filter(({ key }) => !after.some((side) => equalBytes(side.key, key)));
  return [...kept, ...after].slice(-SIDES_MAX);
}
