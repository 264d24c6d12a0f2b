/** A read tells a replica the digest of the record that it has, so that an equal record need not be sent. */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { stateDigest } from "../../../kernels/kernels.ts";

/** A shorter record is fetched and compared, which costs less than its digest on two nodes. */
export const DIGESTED_BYTES_MIN = 256;

export function isDigested(own: Uint8Array | undefined): own is Uint8Array {
  return own !== undefined && own.length >= DIGESTED_BYTES_MIN;
}

export function knownDigestOf(own: Uint8Array | undefined): Uint8Array {
  return isDigested(own) ? stateDigest(own) : EMPTY_BYTES;
}
