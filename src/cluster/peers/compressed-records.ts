/**
 * A link sends a large record as the sender's blob has compressed it
 * (docs/internals/decisions/interfaces.md#compressed-records).
 *
 * Invariant: the unanswered compressed records of a link have at most `PLAIN_BYTES_MAX` when they are decompressed.
 * Further ones are sent plain, so the queues and the flow control of the link bound them. A batch with more is refused.
 *
 * No record is compressed only for a link. So a record travels plain if it does not shrink by an eighth, exceeds 2 MiB,
 * belongs to a hot key, or is not part of a stream of large values. So do forwarded and relayed requests, imports,
 * chunks and repairs.
 *
 * The bound is needed because 2 MiB of zeros shrink to 100 bytes. The receiver checks each announced size, and the sum
 * of a batch, before it decompresses. Timeouts go by the plain size.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { DecodeError, readU32 } from "../../base/encoding/byte-reader.ts";
import type { HintMessage, MergeMessage, PeerRequest, StrongMessage } from "./peer-messages.ts";

export const PLAIN_BYTES_MAX = 8 * 1024 * 1024;

/** A request in two parts. */
export interface Compressed {
  /** It has an empty record. */
  readonly bare: PeerRequest;
  readonly content: Uint8Array;
  readonly plainBytes: number;
}

function hasRecord(request: PeerRequest): request is MergeMessage | HintMessage | StrongMessage {
  return request.kind === "merge" || request.kind === "hint" || request.kind === "strong";
}

/** Returns `undefined` for a request that has no compressed form. */
export function compressedOf(request: PeerRequest): Compressed | undefined {
  if (!hasRecord(request) || request.content === undefined) return undefined;
  const { content } = request;
  const bare =
    request.kind === "strong"
      ? { kind: request.kind, body: request.bareBody! } // it comes with `content`
      : { ...request, record: EMPTY_BYTES };
  return { bare, content, plainBytes: readU32(content, 0) };
}

/** @throws DecodeError */
export function withRecord(bare: PeerRequest, record: Uint8Array): PeerRequest {
  if (hasRecord(bare) && (bare.record?.length ?? 0) === 0) return { ...bare, record };
  throw new DecodeError(`Cannot read compressed request: this ${bare.kind} takes no record`);
}
