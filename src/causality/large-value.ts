/**
 * A value that is too large for one record is stored in *chunks*, and its key holds a manifest of them.
 *
 * The code that stores, merges and compares records sees an ordinary short value, with one metadata pair that no client
 * can set. Siblings, conditions, expiry and ETags therefore need no special case.
 *
 *   value           u8 1 | length varint | bytes of a chunk varint | digest 16, of all digests of chunks in order
 *   last metadata   ":chunks" -> base64url of the upload id 16
 *
 * Two uploads of the same bytes have the same value, whatever their upload ids. They count as one sibling, and the
 * second counts as a retry of the first.
 */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import { base64url, fromBase64url, hex } from "../base/bytes.ts";
import { between, message, raw, struct, varint } from "../base/encoding/message-table.ts";
import { NO_METADATA, type Payload, type PayloadMetadata } from "./payload.ts";
import type { Siblings } from "./siblings.ts";

export const UPLOAD_ID_BYTES = 16;
const MARK_NAME = ":chunks";
const FORMAT = 1;
const MANIFEST = message(
  struct({
    sizeBytes: varint,
    chunkBytes: between(varint, 1, Number.MAX_SAFE_INTEGER, "length of a chunk"),
    digest: raw(16),
  }),
  FORMAT,
);

export interface LargeValue {
  readonly sizeBytes: number;
  /** The size of each chunk except the last. */
  readonly chunkBytes: number;
  readonly digest: Uint8Array;
  /** The id of the upload, which is part of the key of each chunk. */
  readonly uploadId: Uint8Array;
}

/** The part of a payload that represents a large value. */
export type Manifest = Pick<Payload, "value" | "meta">;

/** @param meta the metadata that the client has set */
export function manifestOf(large: LargeValue, meta: PayloadMetadata): Manifest {
  const mark = [MARK_NAME, base64url(large.uploadId)] as const;
  return { value: MANIFEST.encode(large), meta: [...meta, mark] };
}

export function isManifest({ meta }: Pick<Manifest, "meta">): boolean {
  return meta.length > 0 && meta.at(-1)![0] === MARK_NAME;
}

/** Returns `undefined` for an inline value. Throws `DecodeError` for a malformed manifest. */
export function largeValueIn({ value, meta }: Manifest): LargeValue | undefined {
  if (!isManifest({ meta })) return undefined;
  const uploadId = fromBase64url(meta.at(-1)![1]);
  if (uploadId?.length !== UPLOAD_ID_BYTES)
    throw new DecodeError("Cannot read the manifest of a large value");
  const { digest, ...sizes } = MANIFEST.decode(value);
  return { ...sizes, digest: digest.slice(), uploadId };
}

/** True if any value in the state is a manifest. */
export function hasManifest(record: Siblings<Payload>): boolean {
  return record.some(({ values }) => values.some(({ payload }) => isManifest(payload)));
}

/** The metadata that the client has set. */
export function shownMetadata(meta: PayloadMetadata): PayloadMetadata {
  if (!isManifest({ meta })) return meta;
  return meta.length === 1 ? NO_METADATA : meta.slice(0, -1);
}

export const uploadName = ({ uploadId }: LargeValue): string => hex(uploadId);
