/** A write that a command decides: what it makes of the value that is stored at this moment. */
import { readSent } from "../../base/byte-reader.ts";
import { EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { BucketProperties, Expiry, Sibling, WriteRequest } from "../../quorum/operation.ts";
import { type StoredEntry, decodeCall, runCall } from "../../redis/minted-call.ts";
import { kindOf } from "../../redis/typed-value.ts";
import type { KeyAnswer } from "./key-state.ts";
import { expectRoomFor, expectWhole, wholeBytesMax } from "../../quorum/whole-value.ts";

export interface CommandWrite {
  /** What is to be written; `undefined` where nothing changes. */
  readonly change: WriteRequest | undefined;
  readonly result: Uint8Array;
}

/** Of several siblings the newest counts, and the others go with it. @param seed of all that is left to chance */
export function runCommand(
  request: WriteRequest,
  current: KeyAnswer,
  properties: BucketProperties,
  nowMs: number,
  seed: string,
): CommandWrite {
  const valueBytesMax = wholeBytesMax(properties);
  const stored = current.newestLive;
  if (stored !== undefined) expectWhole(stored);
  const before: StoredEntry | undefined = stored && { ...stored, bytes: stored.value };
  const call = readSent(() => decodeCall(request.value));
  const { change: entry, result } = runCall(call, before, {
    nowMs,
    seed,
    bytesMax: valueBytesMax,
    ttlMs: properties.ttl * 1000,
  });
  if (entry === "none") return { change: undefined, result };
  if (stored?.isMerged === true)
    throw new HutchError(
      "wrong-type",
      "Cannot run the command: the key holds a value that PATCH changes, want a PATCH, or a DELETE first",
    );
  if (entry === "deleted")
    return { change: { ...request, kind: "delete", value: EMPTY_BYTES }, result };
  const { bytes, contentType, expiresAtMs } = entry;
  expectRoomFor(bytes.length, { valueBytesMax }, ", and a list, hash or set is one value");
  const expiry: Expiry = { kind: "at", wallMs: expiresAtMs };
  const kept = stored !== undefined && isSameValue(entry, stored) && descriptionOf(stored);
  return { change: { ...request, value: bytes, contentType, ...kept, expiry }, result };
}

/** A command such as `EXPIRE` has left the bytes and their Redis type as they were. */
function isSameValue({ bytes, contentType }: StoredEntry, stored: Sibling): boolean {
  return kindOf(contentType) === kindOf(stored.contentType) && equalBytes(bytes, stored.value);
}

function descriptionOf({ contentType, contentEncoding, meta }: Sibling): Partial<WriteRequest> {
  return { contentType, contentEncoding, meta };
}
