import { expect, test } from "bun:test";
import { EMPTY_BYTES, equalBytes, utf8 } from "../../src/base/bytes.ts";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { Prng } from "../../src/base/prng.ts";
import { BlockBuilder } from "../../src/kernels/block-kernels.ts";
import { blockMemoryBytes } from "../../src/kernels/kernels-wasm.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { type Entry, put, randomEntries, writeTable } from "../storage/table/support.ts";

const MIB = 1024 * 1024;

/** A builder beside the format in plain TypeScript. Their sizes, which end a block, agree after every entry. */
class Twins {
  readonly builder: BlockBuilder = new BlockBuilder();
  readonly #writer: ByteWriter = new ByteWriter();
  readonly #restarts: number[] = [];
  #previous: Uint8Array = EMPTY_BYTES;

  add({ key, kind, sequence, value }: Entry): void {
    const writer = this.#writer;
    let shared = 0;
    if (this.builder.count % 16 === 0) this.#restarts.push(writer.length);
    else while (shared < key.length && key[shared] === this.#previous[shared]) shared++;
    for (const length of [shared, key.length - shared, value.length]) writer.varint(length);
    writer.u8(kind);
    writer.varint(sequence);
    writer.raw(key.subarray(shared));
    writer.raw(value);
    this.#previous = key;
    this.builder.add(key, 0, key.length, kind, sequence, value, 0, value.length);
    expect(this.builder.sizeBytes).toBe(writer.length + 4 * this.#restarts.length + 4);
  }

  endBlock(): void {
    for (const word of [...this.#restarts, this.#restarts.length]) this.#writer.u32(word);
    expect(equalBytes(this.builder.finish(), this.#writer.view())).toBe(true);
    this.builder.reset();
    this.#writer.reset();
    this.#restarts.length = 0;
  }
}

test("builders that take turns write the bytes of the format", () => {
  const prng = new Prng("twins");
  const all = [new Twins(), new Twins()];
  for (const entry of randomEntries(prng, { count: 5000, valueBytesMax: 300 })) {
    prng.pick(all).add(entry);
    if (prng.chance(0.03)) prng.pick(all).endBlock();
  }
});

test("each varint of an entry is right on both sides of a power of 128", () => {
  const twins = new Twins();
  for (const length of [0, 127, 128, 16_383, 16_384]) {
    const text = "k".repeat(length);
    for (let power = 1; power < 2 ** 53; power *= 128)
      for (const sequence of [power - 1, power]) twins.add(put(text, sequence, text));
    twins.endBlock();
  }
});

test("a value of 64 MiB does not grow the memory of WASM", () => {
  const bytesBefore = blockMemoryBytes();
  const value = Buffer.alloc(64 * MIB, utf8("pattern"));
  const twins = new Twins();
  twins.add(put("a", 1, "small"));
  twins.add({ ...put("b", Number.MAX_SAFE_INTEGER, ""), value });
  twins.endBlock();
  expect(blockMemoryBytes()).toBe(bytesBefore);
});

test("a block of the largest size may consist of the shortest entries", () => {
  const twins = new Twins();
  const shortest = put("", 0, "");
  while (twins.builder.sizeBytes <= MIB) twins.add(shortest);
  twins.endBlock();
});

/** Written by the TypeScript encoder of b97b9b14. The checksum covers each block and its offset. */
const GOLDEN_TABLES: [blockBytes: number, fileBytes: number, checksum: number][] = [
  [512, 3417387, 3037540845],
  [2048, 3344625, 1795169067],
  [65536, 3325747, 2826014746],
  [1048576, 3325062, 1112773798],
];

test.each(GOLDEN_TABLES)(
  "a table with blocks of %d bytes is unchanged",
  (blockBytes, fileBytes, checksum) => {
    const entries = randomEntries(new Prng("golden"), { count: 5000, valueBytesMax: 600 });
    entries[100] = { ...put("", 1, "v".repeat(2 * MIB)), key: entries[100]!.key };
    expect(writeTable(new SimDisk(), 1, entries, { blockBytes, version: 2 })).toMatchObject({
      fileBytes,
      checksum,
    });
  },
);
