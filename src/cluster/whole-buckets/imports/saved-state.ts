/**
 * A state as a backup has it: a line of an export, followed by the bytes of its large values in the order of the line.
 *
 * Until a large value is uploaded, a placeholder stands for it: a manifest whose upload id is its position.
 */
import { readSent } from "../../../base/encoding/byte-reader.ts";
import { hex } from "../../../base/bytes.ts";
import { isDead } from "../../../causality/distinct.ts";
import {
  type LargeValue,
  UPLOAD_ID_BYTES,
  largeValueIn,
  manifestOf,
  shownMetadata,
} from "../../../causality/large-value.ts";
import { type Payload, tombstone } from "../../../causality/payload.ts";
import { recordFromJson } from "../../../causality/record-json.ts";
import type { Record } from "../../../causality/record.ts";
import type { LargeSource } from "../../../administration/restore.ts";
import { CHUNK_BYTES } from "../../keys/large/large-values.ts";

export class SavedState {
  readonly record: Record;
  readonly #placeholders: LargeValue[] = [];
  /** By the upload id of the placeholder, in hexadecimal digits. */
  readonly #uploaded = new Map<string, LargeValue>();

  /** Throws `bad-request` for JSON that is not an exported state. */
  constructor(json: unknown, nowMs: number) {
    const read = readSent(() =>
      recordFromJson(json, (sizeBytes, digest) => this.#placeholder(sizeBytes, digest)),
    );
    this.record = this.#placeholders.length === 0 ? read : withoutExpiredLarge(read, nowMs);
  }

  /** With its digest, the placeholder equals a stored value of the same bytes. */
  #placeholder(sizeBytes: number, digest: Uint8Array | undefined): LargeValue {
    const uploadId = new Uint8Array(UPLOAD_ID_BYTES);
    new DataView(uploadId.buffer).setUint32(0, this.#placeholders.length);
    // Different digests keep two values of one size from counting as equal siblings.
    const placeholder = {
      sizeBytes,
      chunkBytes: CHUNK_BYTES,
      digest: digest ?? uploadId,
      uploadId,
    };
    this.#placeholders.push(placeholder);
    return placeholder;
  }

  get hasLarge(): boolean {
    return this.#placeholders.length > 0;
  }

  /** Reads all large values from `source`, and stores those that `wanted` has. */
  async upload(
    wanted: Record,
    source: LargeSource,
    store: (body: AsyncIterable<Uint8Array>) => Promise<LargeValue>,
  ): Promise<void> {
    const names = new Set(largeValuesOf(wanted).map(({ uploadId }) => hex(uploadId)));
    for (const { sizeBytes, uploadId } of this.#placeholders) {
      const name = hex(uploadId);
      if (names.has(name)) this.#uploaded.set(name, await store(source(sizeBytes)));
      else for await (const _ of source(sizeBytes));
    }
  }

  /** The payload with its real manifest; `undefined` for a payload that is not a placeholder. */
  readonly uploadedAs = (payload: Payload): Payload | undefined => {
    const placeholder = largeValueIn(payload);
    const large = placeholder && this.#uploaded.get(hex(placeholder.uploadId));
    return large && { ...payload, ...manifestOf(large, shownMetadata(payload.meta)) };
  };
}

/** In the order in which `recordToJson` names them. */
export function largeValuesOf(record: Record): readonly LargeValue[] {
  return record.flatMap(({ values }) =>
    values.flatMap(({ payload }) => largeValueIn(payload) ?? []),
  );
}

/** An expired large value is always trimmed, even beside a CRDT: its chunks may be gone. */
export function withoutExpiredLarge(record: Record, nowMs: number): Record {
  return record.map((entry) => ({
    ...entry,
    values: entry.values.map((value) => {
      const { counter, payload } = value;
      const isExpired = isDead(payload, nowMs) && largeValueIn(payload) !== undefined;
      const { hlc, expiresAtMs } = payload;
      return isExpired ? { counter, payload: { ...tombstone(hlc), expiresAtMs } } : value;
    }),
  }));
}
