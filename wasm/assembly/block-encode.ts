/**
 * The block encoder. The format is drawn in `src/kernels/block-kernels.ts`.
 *
 * Each entry has a slot of 40 bytes at BLOCK, where its header replaces its fields. The restart list is written behind
 * the slots. Key suffixes and values are stored as they are, so they stay outside.
 *
 *   before   | shared f64 | unshared f64 | value length f64 | kind f64 | sequence f64 |
 *   after    | offset in the block i32 | header length i32 | header |
 */

import { BLOCK } from "./memory-map";

const RESTART_INTERVAL: i32 = 16;
const SLOT_BYTES: i32 = 40;

/** Encodes the headers of `count` entries and the restart list. Returns the length of the whole block. */
export function encodeBlock(count: i32): i32 {
  const restarts = BLOCK + count * SLOT_BYTES;
  let offset = 0;
  let restartCount = 0;
  for (let index = 0; index < count; index++) {
    if (index % RESTART_INTERVAL == 0) store<i32>(restarts + 4 * restartCount++, offset);
    const slot = BLOCK + index * SLOT_BYTES;
    const shared = load<f64>(slot) as i32;
    const unshared = load<f64>(slot, 8) as i32;
    const valueLength = load<f64>(slot, 16) as i32;
    const kind = load<f64>(slot, 24) as i32;
    const sequence = load<f64>(slot, 32) as i64;
    const header = slot + 8;
    let at = writeVarint(header, shared);
    at = writeVarint(at, unshared);
    at = writeVarint(at, valueLength);
    store<u8>(at++, kind);
    at = writeVarint(at, sequence);
    store<i32>(slot, offset);
    store<i32>(slot, at - header, 4);
    offset += at - header + unshared + valueLength;
  }
  store<i32>(restarts + 4 * restartCount, restartCount);
  return offset + 4 * restartCount + 4;
}

function writeVarint(at: i32, value: i64): i32 {
  for (; value >= 128; value >>= 7) store<u8>(at++, value | 128);
  store<u8>(at, value);
  return at + 1;
}
