/**
 * The ETag of a state is a 64-bit hash of its whole causal context and of the dots of its values. It changes whenever
 * the siblings change, and reveals nothing about the value bytes.
 *
 *   input: for each entry: node id 8, incarnation u32 | counterMax u64 | value count u32 | counters u64 ...
 *   ETag: 16 hex digits of the first half of the key hash (MurmurHash3 x64 128)
 */
import { hex } from "../base/bytes.ts";
import { hashKey, kernelWriter } from "../kernels/kernels.ts";
import { type Actor, incarnationOf, writeNode } from "./actor.ts";
import { ValueCursor, countWithRuns } from "./member-runs.ts";
import type { Record } from "./record.ts";

const scratch = kernelWriter();
const words = new Uint32Array(4);
const hash = new Uint8Array(8);

export function etagOf(state: Record): string {
  scratch.reset();
  for (const { actor, counterMax, values } of state) {
    writeEntryHead(actor, counterMax, countWithRuns(values));
    for (const { counter, payload } of values) {
      if (payload.run !== undefined)
        for (const cursor = ValueCursor.of(payload.run); cursor.next();)
          scratch.u64(cursor.counter);
      scratch.u64(counter);
    }
  }
  return hashScratch();
}

/** `etagOf` a state with one entry and one value. */
export function etagOfSingle(actor: Actor, counter: number): string {
  scratch.reset();
  writeEntryHead(actor, counter, 1);
  scratch.u64(counter);
  return hashScratch();
}

function writeEntryHead(actor: Actor, counterMax: number, count: number): void {
  writeNode(scratch, actor);
  scratch.u32(incarnationOf(actor));
  scratch.u64(counterMax);
  scratch.u32(count);
}

function hashScratch(): string {
  hashKey(scratch.buffer, 0, scratch.length, words);
  for (let i = 0; i < 4; i++) {
    hash[i] = words[1]! >>> (24 - 8 * i);
    hash[i + 4] = words[0]! >>> (24 - 8 * i);
  }
  return hex(hash);
}
