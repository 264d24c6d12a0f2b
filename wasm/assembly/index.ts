/** What the module exports: numbers in, numbers out; bytes travel through the map of `memory-map.ts`. */

export { RESULT, KEY, INPUT, INPUT_BYTES, BLOCK } from "./memory-map";
export { encodeBlock } from "./block-encode";
export { hashKey } from "./murmur3";
export { sipHash24 } from "./siphash";
