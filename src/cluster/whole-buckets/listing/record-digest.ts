/**
 * In a long scan, one replica of a partition sends its records, and the others send digests in place of the longer
 * ones. No record begins with a zero.
 *
 *   u8 0 | `stateDigest` of the record, 16 bytes
 */
import { concatBytes, equalBytes } from "../../../base/bytes.ts";
import { stateDigest } from "../../../kernels/kernels.ts";

const MARK = new Uint8Array([0]);

export function digestOf(record: Uint8Array): Uint8Array {
  return concatBytes(MARK, stateDigest(record));
}

export function isDigest(sent: Uint8Array): boolean {
  return sent[0] === MARK[0];
}

export function isDigestOf(sent: Uint8Array, record: Uint8Array): boolean {
  return equalBytes(sent, digestOf(record));
}
