/**
 * The kernels of `wasm/`: one instance, created synchronously when this module is loaded, with a linear memory that
 * never grows (its map: `wasm/assembly/memory-map.ts`). A call copies its bytes in, crosses once, and reads the result
 * from the RESULT words; nothing is kept there between calls. Only a block of very many entries
 * needs a second instance.
 */

import { assert } from "../base/assert.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import { hashKeyJs } from "./kernels-js.ts";
import { KERNELS_WASM_BASE64 } from "./kernels-wasm-bytes.generated.ts";

interface Exports {
  readonly memory: WebAssembly.Memory;
  readonly RESULT: WebAssembly.Global;
  readonly KEY: WebAssembly.Global;
  readonly INPUT: WebAssembly.Global;
  readonly INPUT_BYTES: WebAssembly.Global;
  readonly BLOCK: WebAssembly.Global;
  encodeBlock(count: number): number;
  hashKey(at: number, length: number): void;
  sipHash24(at: number, length: number, before: number, isLast: number): void;
}

const compiled = new WebAssembly.Module(Uint8Array.fromBase64(KERNELS_WASM_BASE64));

function instantiate(): Exports {
  // The exports of `wasm/assembly/index.ts`. The differential tests call every one of them.
  return new WebAssembly.Instance(compiled, {}).exports as unknown as Exports;
}

const exports = instantiate();
const { hashKey: hashInput, sipHash24: macInput } = exports;
const KEY = exports.KEY.value as number;
const INPUT = exports.INPUT.value as number;
const INPUT_BYTES = exports.INPUT_BYTES.value as number;
const BLOCK = exports.BLOCK.value as number;
const memory = new Uint8Array(exports.memory.buffer);
const result = new Uint32Array(exports.memory.buffer, exports.RESULT.value as number, 4);

const input = memory.subarray(INPUT, INPUT + INPUT_BYTES);

/**
 * A writer whose bytes lie in the kernels' memory, so that hashing them copies nothing. All such writers share that
 * memory: their content lasts until another one writes, or other bytes are hashed.
 */
export function kernelWriter(): ByteWriter {
  return new ByteWriter(input);
}

/** From this length on, one view and a bulk copy cost less than a byte loop. */
const BULK_COPY_BYTES = 64;

/** Copies `bytes[start, end)` into the memory at `target`. */
function copyIn(target: number, bytes: Uint8Array, start: number, end: number): void {
  if (bytes === input && start === 0) return;
  if (end - start >= BULK_COPY_BYTES) memory.set(bytes.subarray(start, end), target);
  else for (let at = start; at < end; at++) memory[target++] = bytes[at]!;
}

/**
 * MurmurHash3 x64 128 of `bytes[start, end)`: ring position and Bloom filter bits from one pass. Input beyond the 64
 * KiB of INPUT goes to `hashKeyJs`.
 *
 * @param target receives [h1 low, h1 high, h2 low, h2 high]; length at least 4
 */
export function hashKey(bytes: Uint8Array, start: number, end: number, target: Uint32Array): void {
  if (end - start > INPUT_BYTES) return hashKeyJs(bytes, start, end, target);
  copyIn(INPUT, bytes, start, end);
  hashInput(INPUT, end - start);
  target[0] = result[0]!;
  target[1] = result[1]!;
  target[2] = result[2]!;
  target[3] = result[3]!;
}

/**
 * SipHash-2-4 of `bytes[start, end)` under a 16-byte `key`: the MAC of tokens and of entries in Merkle trees.
 *
 * @param target receives [low, high]; length at least 2
 */
export function sipHash24(
  key: Uint8Array,
  bytes: Uint8Array,
  start: number,
  end: number,
  target: Uint32Array,
): void {
  copyIn(KEY, key, 0, 16);
  let at = start;
  for (; end - at > INPUT_BYTES; at += INPUT_BYTES) {
    copyIn(INPUT, bytes, at, at + INPUT_BYTES);
    macInput(INPUT, INPUT_BYTES, at - start, 0);
  }
  copyIn(INPUT, bytes, at, end);
  macInput(INPUT, end - at, at - start, 1);
  target[0] = result[0]!;
  target[1] = result[1]!;
}

const PAGE_BYTES = 64 * 1024;

let encode: Exports["encodeBlock"] = exports.encodeBlock;
let blockMemory: Uint8Array = memory;
let blockWords: Int32Array = new Int32Array(memory.buffer);
let blockFields: Float64Array = new Float64Array(memory.buffer, BLOCK);

/** The size of the WASM memory in which this thread encodes blocks. */
export function blockMemoryBytes(): number {
  return blockMemory.length;
}

/** Moves the encoder to a new instance, because growing the first one would invalidate the views on it. */
function enlargeBlockMemory(bytesMin: number): void {
  const larger = instantiate();
  let bytes = blockMemory.length;
  while (bytes < bytesMin) bytes *= 2;
  larger.memory.grow((bytes - memory.length) / PAGE_BYTES);
  encode = larger.encodeBlock;
  blockMemory = new Uint8Array(larger.memory.buffer);
  blockWords = new Int32Array(larger.memory.buffer);
  blockFields = new Float64Array(larger.memory.buffer, BLOCK);
}

/** The numbers for each entry in the `fields` of `encodeBlock`. */
export const ENTRY_FIELDS = 5;
const SLOT_BYTES = ENTRY_FIELDS * 8;

/**
 * Completes `block`, which has its key suffixes and values, with the headers of `count` entries and the restart list
 * (`wasm/assembly/block-encode.ts`). The copies are loops, because a view costs more than these few bytes.
 */
export function encodeBlock(
  block: Uint8Array,
  entriesEnd: number,
  fields: Float64Array,
  count: number,
): void {
  const restarts = BLOCK + count * SLOT_BYTES;
  const end = restarts + block.length - entriesEnd;
  if (end > blockMemory.length) enlargeBlockMemory(end);
  const bytes = blockMemory;
  const slots = blockFields;
  for (let at = 0; at < count * ENTRY_FIELDS; at++) slots[at] = fields[at]!;
  assert(encode(count) === block.length, "a block has its predicted length");
  for (let slot = BLOCK; slot < restarts; slot += SLOT_BYTES) {
    let target = blockWords[slot >> 2]!;
    const headerEnd = slot + 8 + bytes[slot + 4]!;
    for (let at = slot + 8; at < headerEnd; at++) block[target++] = bytes[at]!;
  }
  for (let at = restarts; at < end; at++) block[entriesEnd++] = bytes[at]!;
}
