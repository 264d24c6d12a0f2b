/**
 * The public kernels, each in the implementation that the bench found fastest (`bench/kernels.ts`; its table is in
 * README.md of this folder). Workers and the simulation load this same module. Blocks are in `block-kernels.ts`.
 */

import { createXXHash128 } from "hash-wasm";
import { crc32Js } from "./kernels-js.ts";

export { bloomAdd, bloomBytesFor, bloomMayContain } from "./bloom-filter.ts";
export { hashKey, kernelWriter, sipHash24 } from "./kernels-wasm.ts";

/** Made once, while modules load, because its creation does not settle by microtasks alone (simulation). */
const hasher = await createXXHash128(0, 0);

/**
 * The digest of a state: xxHash128 (XXH3, seed 0; github.com/Cyan4973/xxHash) of `bytes`, 16 bytes in the canonical
 * (big-endian) order; a new array. Not for secrets.
 */
export function stateDigest(bytes: Uint8Array): Uint8Array {
  return hasher.init().update(bytes).digest("binary");
}

let crc32Fastest: (bytes: Uint8Array) => number = crc32Js;

/** Replaces the portable checksum with the runtime's, which only `src/bun` may import. The results are the same. */
export function useNativeCrc32(native: (bytes: Uint8Array) => number): void {
  crc32Fastest = native;
}

/** CRC-32 (IEEE) of `bytes`, unsigned: the checksum of logs and blocks. */
export function crc32(bytes: Uint8Array): number {
  return crc32Fastest(bytes);
}
