/** Merges two encoded states into one. A coordinator uses this on replies that differ. */
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { withoutDuplicates } from "../../../causality/duplicates.ts";
import { collapse } from "../../../causality/lww.ts";
import { type Record, encodeRecord } from "../../../causality/record.ts";
import { merge } from "../../../causality/siblings.ts";
import type { BucketProperties } from "../../../quorum/operation.ts";
import { decodeStored } from "../keyspace/replica-store.ts";

export function joinStates(
  mode: BucketProperties["conflicts"],
  a: Uint8Array,
  b: Uint8Array,
): Uint8Array {
  const joined = withoutDuplicates(merge(decodeStored(a), decodeStored(b)));
  return encodeState(mode === "lww" ? collapse(joined) : joined);
}

/** A longer state outgrows it, and gets a buffer of its own. */
const SCRATCH = new Uint8Array(16 * 1024);

export function encodeState(record: Record): Uint8Array {
  const writer = new ByteWriter(SCRATCH);
  encodeRecord(writer, record);
  return writer.finish();
}
