/**
 * The signature of tokens that clients send back: eight trailing bytes of SipHash-2-4 (Aumasson and Bernstein, 2012)
 * under the cluster's secret. A token that fails the check was not issued by this cluster, or was modified.
 */
import { readU32 } from "../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../base/encoding/byte-writer.ts";
import { assert } from "../base/assert.ts";
import { sipHash24 } from "../kernels/kernels.ts";

export const MAC_BYTES = 8;
export const SECRET_BYTES = 16;

const words = new Uint32Array(2);

/** Appends the MAC of everything in `writer`. */
export function seal(writer: ByteWriter, secret: Uint8Array): void {
  assert(secret.length === SECRET_BYTES, "a cluster secret has 16 bytes");
  sipHash24(secret, writer.buffer, 0, writer.length, words);
  writer.u32(words[0]!);
  writer.u32(words[1]!);
}

/**
 * Verifies the MAC in the last eight bytes. The comparison takes constant time, so it does not reveal where the bytes
 * differ.
 */
export function isSealed(bytes: Uint8Array, secret: Uint8Array): boolean {
  const end = bytes.length - MAC_BYTES;
  if (end < 0) return false;
  sipHash24(secret, bytes, 0, end, words);
  const difference = (words[0]! ^ readU32(bytes, end)) | (words[1]! ^ readU32(bytes, end + 4));
  return difference === 0;
}
