/**
 * Idempotency records: a retry with the same `Idempotency-Key` within ten minutes is the same write and gets the
 * original response. The record is stored in the write's own batch, so the two are atomic.
 *
 *   key     partition u16 | 0x02 | xxHash128 of (length u32, internal key, idempotency key)
 *   value   u8 1 | expires at u64 | body digest 16 | node id 8, incarnation varint, counter varint (the write's dot) |
 *           conflicts dropped varint | context token (string) | record after the write, with the written value left out
 *
 * The value is not stored a second time: a retry carries it, and the digest proves that it is the same. For a CRDT
 * update only the dot is kept, with 2 as the first byte, because the response to its retry is the current value. One
 * with a condition has the first form with a record without values, for `rival-writes.ts`.
 */
import { ByteReader } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { EMPTY_BYTES, equalBytes, utf8, utf8Text } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { type Actor, readActor, writeActor } from "../../../causality/actor.ts";
import { shownMetadata } from "../../../causality/large-value.ts";
import { type Payload, writeMetadata } from "../../../causality/payload.ts";
import { type Record, decodeRecord, encodeRecord } from "../../../causality/record.ts";
import { IDEMPOTENCY_KEY_MARK } from "../../../causality/retention.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import { type WriteRequest, dependsOnStored } from "../../../quorum/operation.ts";

export const IDEMPOTENCY_WINDOW_MS = 600_000;
const VERSION = 1;
const DOT_ONLY = 2;
const DIGEST_BYTES = 16;
/** A longer value gets a buffer of its own. */
const SCRATCH_BYTES = 4096;
const scratch = new ByteWriter(SCRATCH_BYTES);

/** An empty writer for about so many bytes, valid until the next call. */
function writerFor(bytes: number): ByteWriter {
  if (bytes > SCRATCH_BYTES) return new ByteWriter(bytes);
  if (scratch.buffer.length > SCRATCH_BYTES) scratch.buffer = new Uint8Array(SCRATCH_BYTES);
  scratch.reset();
  return scratch;
}

/** The original response. */
export interface RememberedWrite {
  readonly expiresAtMs: number;
  readonly actor: Actor;
  readonly counter: number;
  readonly conflictDropped: number;
  readonly context: string;
  readonly record: Record;
}

export function idempotencyKeyOf(internalKey: Uint8Array, idempotencyKey: string): Uint8Array {
  const writer = writerFor(internalKey.length + idempotencyKey.length + 8);
  writer.u32(internalKey.length);
  writer.raw(internalKey);
  writer.raw(utf8(idempotencyKey));
  const key = new Uint8Array(3 + DIGEST_BYTES);
  key[0] = internalKey[0]!;
  key[1] = internalKey[1]!;
  key[2] = IDEMPOTENCY_KEY_MARK;
  key.set(stateDigest(writer.view()), 3);
  return key;
}

/** Frozen: these codes are part of digests on disk. */
const KIND_CODES = { put: 1, delete: 2, patch: 3, touch: 4 } as const;

/** Two requests are the same if they would store the same data. */
export function bodyDigest(request: WriteRequest): Uint8Array {
  const writer = writerFor(request.value.length + 256);
  writer.u8(KIND_CODES[request.kind]);
  writer.bytes(utf8(request.contentType));
  writer.bytes(utf8(request.contentEncoding));
  // A retried large value arrives in chunks with different names.
  writeMetadata(writer, shownMetadata(request.meta));
  writer.raw(request.value);
  return stateDigest(writer.view());
}

export function encodeRemembered(request: WriteRequest, remembered: RememberedWrite): Uint8Array {
  const { actor, counter } = remembered;
  const digest = bodyDigest(request);
  const writer = writerFor(512);
  const isChange = request.kind === "patch";
  const isDotOnly = isChange && !dependsOnStored(request);
  writer.u8(isDotOnly ? DOT_ONLY : VERSION);
  writer.u64(remembered.expiresAtMs);
  writer.raw(digest);
  writeActor(writer, actor);
  writer.varint(counter);
  if (isDotOnly) return writer.finish();
  writer.varint(remembered.conflictDropped);
  writer.bytes(utf8(remembered.context));
  const record = isChange
    ? remembered.record.map((entry) => ({ ...entry, values: [] }))
    : withOwnValue(remembered.record, actor, counter, EMPTY_BYTES);
  encodeRecord(writer, record);
  return writer.finish();
}

/**
 * The response to replay, or `undefined` if the entry has expired. Throws `idempotency-mismatch` if `request` differs
 * from the original one, and `DecodeError` if the entry is malformed.
 */
export function recall(
  bytes: Uint8Array,
  request: WriteRequest,
  nowMs: number,
): RememberedWrite | undefined {
  const reader = new ByteReader(bytes);
  reader.u8();
  if (reader.u64() <= nowMs) return undefined;
  if (!equalBytes(reader.raw(DIGEST_BYTES), bodyDigest(request))) throw otherBody();
  const first = decodeRemembered(bytes);
  return {
    ...first,
    record: withOwnValue(first.record, first.actor, first.counter, request.value),
  };
}

/** The record lacks the written value. Throws `DecodeError` if the entry is malformed. */
export function decodeRemembered(bytes: Uint8Array): RememberedWrite {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  const expiresAtMs = reader.u64();
  reader.raw(DIGEST_BYTES);
  const actor = readActor(reader);
  const counter = reader.varint();
  if (version === DOT_ONLY) {
    reader.expectEnd();
    return { expiresAtMs, actor, counter, conflictDropped: 0, context: "", record: [] };
  }
  const conflictDropped = reader.varint();
  const context = utf8Text(reader.view()) ?? "";
  const record = decodeRecord(reader.raw(reader.remaining));
  return { expiresAtMs, actor, counter, conflictDropped, context, record };
}

function withOwnValue(record: Record, actor: Actor, counter: number, value: Uint8Array): Record {
  const fill = (payload: Payload): Payload =>
    payload.isTombstone ? payload : { ...payload, value };
  return record.map((entry) =>
    entry.actor !== actor
      ? entry
      : {
          ...entry,
          values: entry.values.map((own) =>
            own.counter === counter ? { counter, payload: fill(own.payload) } : own,
          ),
        },
  );
}

/** An `Idempotency-Key` names one write. */
export function otherBody(): HutchError {
  return new HutchError(
    "idempotency-mismatch",
    "Cannot repeat the write: the Idempotency-Key was used for this key with another body",
  );
}
