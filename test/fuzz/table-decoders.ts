/** Table files: as a whole, and section by section. */
import fc from "fast-check";
import { concatBytes, utf8 } from "../../src/base/bytes.ts";
import { ByteReader } from "../../src/base/encoding/byte-reader.ts";
import { Prng } from "../../src/base/prng.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { BlockBuilder, BlockCursor, searchBlock } from "../../src/kernels/block-kernels.ts";
import { crc32 } from "../../src/kernels/kernels.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { HEAD_BYTES, decodeReference } from "../../src/storage/blobs/blob.ts";
import { fileName } from "../../src/storage/file-names.ts";
import { BlockIndex, BlockIndexWriter, joinPieces } from "../../src/storage/table/block-index.ts";
import { BlockSummaryReader, BlockSummaryWriter } from "../../src/storage/table/block-summary.ts";
import {
  encodeRunDirectory,
  indexPiecesOf,
  RunDirectory,
} from "../../src/storage/table/run-directory.ts";
import {
  LARGE_BLOCK_BYTES,
  stubOf,
  valueEndIn,
  valueStartIn,
} from "../../src/storage/table/block-stub.ts";
import { compressContent, contentBytesOf } from "../../src/storage/table/compression.ts";
import { DecodedBlock } from "../../src/storage/table/decoded-block.ts";
import { decodeFooter, encodeFooter, FOOTER_BYTES } from "../../src/storage/table/footer.ts";
import { PrefixFilter, PrefixFilterWriter } from "../../src/storage/table/prefix-filter.ts";
import {
  isSectionIntact,
  sectionChecksum,
  tableSalt,
  TRAILER_BYTES,
} from "../../src/storage/table/section.ts";
import { TableFile, unpackBlock } from "../../src/storage/table/table-file.ts";
import { decodeProperties } from "../../src/storage/table/table-properties.ts";
import { encodeAnyProperties } from "../storage/table/earlier-versions.ts";
import {
  backwards,
  find,
  forwards,
  openTable,
  randomEntries,
  writeTable,
} from "../storage/table/support.ts";
import { type Decoder, decoder, encoded, REFUSED } from "./decoder.ts";
import { diskWith, setU32 } from "./disks.ts";
import { TableIterator } from "../../src/storage/table/table-iterator.ts";

const bytes = fc.uint8Array({ maxLength: 24 });
const whole = fc.oneof(fc.nat(1000), fc.maxSafeNat());
const PATH = fileName("table", 7);
const FILE_BYTES = 4096;

const tableFile = fc
  .tuple(fc.nat(), fc.integer({ min: 1, max: 2 ** 40 }), fc.boolean(), fc.boolean())
  .map(([seed, id, isCompressible, isEarlier]) => {
    const disk = new SimDisk({ seed: 1 });
    const entries = randomEntries(new Prng(seed), { count: 1 + (seed % 40), isCompressible });
    const compression = isCompressible ? zstdCompression : undefined;
    writeTable(disk, id, entries, {
      blockBytes: 256,
      compression,
      ...(isEarlier && { version: 2 }),
    });
    return readAll(disk, fileName("table", id));
  });

function readAll(disk: SimDisk, path: string): Uint8Array {
  const file = disk.open(path, "read");
  const content = new Uint8Array(file.size());
  file.read(content, 0);
  file.close();
  return content;
}

/** All that is in the table at `PATH`, read in every way. */
function readTable(input: Uint8Array): unknown {
  const first = diskWith({ [PATH]: input });
  const opened = TableFile.openPath(first, PATH, -1);
  const { footer } = opened;
  const properties = opened.readProperties();
  const filter = opened.readBloomFilter().slice();
  if (opened.prefixFilterRange.length > 0)
    opened.readPrefixFilter().markGroups(input.subarray(0, 8), 0, 255, new Int32Array(8));
  opened.close();
  const disk = diskWith({ [fileName("table", footer.tableId)]: input });
  const metadata = { ...properties, ...footer, id: footer.tableId };
  const mapped = openTable(disk, metadata, "map");
  const read = openTable(disk, metadata, "read");
  const entries = [...forwards(new TableIterator(mapped))];
  const sameBackwards = [...backwards(new TableIterator(read))].reverse();
  if (!Bun.deepEquals(entries, sameBackwards)) throw new Error("backwards is not forwards");
  for (const entry of entries)
    if (!Bun.deepEquals(find(read, entry.key), entry)) throw new Error("a key is not found");
  mapped.close();
  read.close();
  return { properties, entries, filter: filter.length };
}

const HEAD = { minLength: HEAD_BYTES, maxLength: HEAD_BYTES };
const FOOTER_CRC_AT = FOOTER_BYTES - 4;
const footer = fc
  .tuple(
    fc.nat(1000),
    whole,
    fc.integer({ min: 5, max: 1000 }),
    fc.nat(1000),
    fc.nat(1000),
    fc.boolean(),
    fc.constantFrom(1, 2),
  )
  .map(([blockCount, tableId, indexBytes, bloom, properties, usesBlobs, version]) => {
    const bloomBytes = 5 + bloom;
    const propertiesBytes = 5 + properties;
    const directoryBytes = version === 1 ? 0 : 20;
    const tailBytes = FOOTER_BYTES + indexBytes + bloomBytes + propertiesBytes + 2 * directoryBytes;
    const indexOffset = FILE_BYTES - tailBytes;
    const fields = { blockCount, tableId, indexOffset, indexBytes, bloomBytes, propertiesBytes };
    return encodeFooter(
      { ...fields, version, directoryBytes, usesBlobs, fileBytes: FILE_BYTES },
      new Uint8Array(8),
    ).bytes;
  });

const index = fc
  .array(fc.tuple(bytes, fc.integer({ min: 6, max: 100_000 })), { minLength: 1, maxLength: 8 })
  .map((blocks) =>
    encoded((writer) => {
      writer.varint(blocks.length);
      writer.varint(blocks.reduce((sum, [, length]) => sum + length, 0));
      for (const [separator, length] of blocks) {
        writer.bytes(separator);
        writer.varint(length);
      }
    }),
  );

const blockFacts = fc.array(fc.tuple(fc.nat(), whole, fc.oneof(whole, fc.constant(Infinity))), {
  minLength: 1,
  maxLength: 3,
});

function summariesOf(
  blocks: readonly (readonly (readonly [number, number, number])[])[],
): Uint8Array {
  const writer = new BlockSummaryWriter();
  for (const entries of blocks) {
    for (const [hashWord, sequence, dueMs] of entries) writer.add(hashWord, sequence, dueMs);
    writer.endBlock();
  }
  return writer.content();
}

/** Of a table with two runs. */
const RUN_EXTENT = { blockCount: 70, dataBytes: 7000, indexBytes: 210, summaryBytes: 10_000 };
const runDirectory = blockFacts.map((facts) => {
  const writer = new BlockIndexWriter();
  for (let block = 0; block < RUN_EXTENT.blockCount; block++) {
    writer.beginAt(Uint8Array.of(block));
    writer.end(100);
  }
  const blocks = BlockIndex.decode(writer.content(), RUN_EXTENT.blockCount, RUN_EXTENT.dataBytes);
  return encodeRunDirectory(
    blocks,
    indexPiecesOf(blocks, false),
    summariesOf(Array.from({ length: blocks.blockCount }, () => facts)),
  );
});

const reference = fc
  .record({
    numbers: fc.tuple(whole, whole, whole, whole),
    head: fc.uint8Array(HEAD),
    due: fc.option(whole),
  })
  .map(({ numbers, head, due }) =>
    encoded((writer) => {
      for (const number of numbers) writer.varint(number);
      writer.raw(head);
      if (due !== null) writer.varint(due);
    }),
  );

const properties = fc.record({
  blobs: fc.array(fc.record({ id: whole, bytes: whole }), { maxLength: 3 }),
  origin: fc.constantFrom("flush" as const, "compaction" as const, "salvage" as const),
  id: whole,
  entryCount: whole,
  deletionCount: whole,
  smallestSequence: whole,
  largestSequence: whole,
  smallestKey: bytes,
  largestKey: bytes,
  contentBytes: whole,
  createdMs: whole,
});

const block = fc.tuple(fc.nat(), fc.nat(60)).map(([seed, count]) => {
  const builder = new BlockBuilder();
  for (const { key: name, kind, sequence, value } of randomEntries(new Prng(seed), { count }))
    builder.add(name, 0, name.length, kind, sequence, value, 0, value.length);
  return builder.finish().slice();
});

/** Entries forwards, the same by way of `DecodedBlock`, and searches. */
function readBlock(input: Uint8Array): unknown {
  const cursor = new BlockCursor();
  const keys: Uint8Array[] = [];
  for (let more = cursor.seekToFirst(input, 0, input.length); more; more = cursor.next()) {
    keys.push(cursor.keyBytes.slice(0, cursor.keyLength));
    if (cursor.valueEnd > input.length) throw new Error("a value reaches out of the block");
  }
  const decoded = new DecodedBlock();
  decoded.decode(input, 0, input.length, new BlockCursor());
  if (decoded.count !== keys.length) throw new Error("two ways, two counts");
  for (const wanted of [...keys.slice(0, 3), utf8("bucket/5"), new Uint8Array([255])]) {
    const isFound = searchBlock(input, 0, input.length, wanted, cursor);
    if (isFound && cursor.valueEnd > input.length) throw new Error("what is found reaches out");
  }
  return keys;
}

const section = fc.tuple(fc.nat(), fc.boolean()).map(([seed, isCompressed]) => {
  const content = new Uint8Array(200 + (seed % 2000)).fill(seed);
  const packed = isCompressed ? compressContent(zstdCompression, content)! : content;
  return resealedSection(concatBytes(packed, new Uint8Array([isCompressed ? 1 : 0, 0, 0, 0, 0])));
});
const SALT = tableSalt(7);

/** Of a block with one entry that is far longer than its compressed form. */
const largeSection = fc.tuple(bytes, whole, fc.nat(0xffff)).map(([name, sequence, more]) => {
  const builder = new BlockBuilder();
  const value = new Uint8Array(LARGE_BLOCK_BYTES + more);
  builder.add(name, 0, name.length, 0, sequence, value, 0, value.length);
  const packed = compressContent(zstdCompression, builder.finish())!;
  return concatBytes(packed, new Uint8Array([1, 0, 0, 0, 0]));
});

/** The keys of the stub, whose value is a place in the block. */
function readStub(input: Uint8Array): unknown {
  const stub = stubOf(input, zstdCompression);
  if (stub === undefined) return REFUSED;
  const cursor = new BlockCursor();
  cursor.seekToFirst(stub, 0, stub.length);
  const [start, end] = [valueStartIn, valueEndIn].map((read) => read(stub, cursor.valueStart));
  if (start! > end! || end! > contentBytesOf(input, 0, input.length))
    throw new Error("the value reaches out of the block");
  return readBlock(stub);
}

function resealedSection(damaged: Uint8Array): Uint8Array {
  const sealed = damaged.slice();
  if (sealed.length >= TRAILER_BYTES) {
    const end = sealed.length - 4;
    setU32(sealed, end, sectionChecksum(sealed.subarray(0, end), SALT, 0));
  }
  return sealed;
}

export const TABLE_DECODERS: readonly Decoder[] = [
  decoder({
    name: "table",
    covers: ["storage/table/table-file.ts openPath", "storage/table/table.ts open"],
    valid: tableFile,
    decode: readTable,
    refusals: ["data-corrupt"],
    sealed: "whole",
    // A cache and readers of two tables.
    allocationBytes: 4 * 1024 * 1024,
  }),
  decoder({
    name: "table footer",
    covers: ["storage/table/footer.ts decodeFooter"],
    valid: footer,
    decode: (input) => decodeFooter(input, PATH, FILE_BYTES),
    refusals: ["data-corrupt", "data-refused", "decode"],
    sealed: "whole",
    reseal: (damaged) => {
      const sealed = damaged.slice(0, FOOTER_BYTES);
      if (sealed.length === FOOTER_BYTES)
        setU32(sealed, FOOTER_CRC_AT, crc32(sealed.subarray(0, FOOTER_CRC_AT)));
      return sealed;
    },
  }),
  decoder({
    name: "table index",
    covers: ["storage/table/block-index.ts decode"],
    valid: index,
    decode: (input) => {
      const reader = new ByteReader(input);
      const [count, dataEnd] = [reader.varint(), reader.varint()];
      const found = BlockIndex.decode(reader.raw(reader.remaining), count, dataEnd);
      const end = found.blockEnd(found.blockCount - 1);
      if (end !== dataEnd) throw new Error(`the blocks end at ${end}, not ${dataEnd}`);
      return found.find(input);
    },
    refusals: ["decode"],
  }),
  decoder({
    name: "pieces of a table index",
    covers: ["storage/table/block-index.ts joinPieces"],
    valid: fc
      .tuple(bytes, bytes, fc.integer({ min: 6, max: 100_000 }))
      .map(([prefix, rest, length]) =>
        encoded((writer) => {
          writer.bytes(prefix);
          writer.bytes(rest);
          writer.varint(length);
        }),
      ),
    decode: (input) => joinPieces(input, 2),
    refusals: ["decode"],
  }),
  decoder({
    name: "run directory",
    covers: ["storage/table/run-directory.ts RunDirectory"],
    valid: runDirectory,
    decode: (input) => new RunDirectory(input, RUN_EXTENT).runs.find(input),
    refusals: ["decode"],
  }),
  decoder({
    name: "block summaries",
    covers: ["storage/table/block-summary.ts BlockSummaryReader"],
    valid: fc.array(blockFacts, { minLength: 1, maxLength: 4 }).map(summariesOf),
    decode: (input) => {
      const reader = new BlockSummaryReader(input);
      const selected: boolean[] = [];
      while (reader.offset < input.length) {
        reader.next();
        selected.push(reader.isSelected({ wants: () => true, wantsTag: (tag) => tag % 2 === 0 }));
      }
      return selected;
    },
    refusals: ["decode"],
  }),
  decoder({
    name: "reference to a blob",
    covers: ["storage/blobs/blob.ts decodeReference"],
    valid: reference,
    decode: (input) => decodeReference(input, 0, input.length),
    refusals: ["decode"],
  }),
  decoder({
    name: "table properties",
    covers: ["storage/table/table-properties.ts decodeProperties"],
    valid: fc
      .tuple(properties, fc.option(whole, { nil: undefined }))
      .map(([fields, prefixFilterBytes]) => encodeAnyProperties({ ...fields, prefixFilterBytes })),
    decode: decodeProperties,
    encode: encodeAnyProperties,
    refusals: ["decode"],
  }),
  decoder({
    name: "prefix filter",
    covers: ["storage/table/prefix-filter.ts decode"],
    valid: fc.array(bytes, { maxLength: 8 }).map((keys) => {
      const writer = new PrefixFilterWriter();
      for (const key of keys) writer.add(key, 0, key.length, 0);
      return writer.content();
    }),
    decode: (input) => {
      const groups = new Int32Array(8);
      PrefixFilter.decode(input).markGroups(input, 0, 255, groups);
      return [...groups];
    },
    refusals: ["decode"],
  }),
  decoder({
    name: "table block",
    covers: ["kernels/block-kernels.ts BlockCursor", "storage/table/decoded-block.ts DecodedBlock"],
    valid: block,
    decode: readBlock,
    refusals: ["decode"],
  }),
  decoder({
    name: "stub of a table block",
    covers: ["storage/table/block-stub.ts stubOf", "storage/table/compression.ts startOfContent"],
    valid: largeSection,
    decode: readStub,
    refusals: [],
    // What the first block of a frame unpacks to, and the stub.
    allocationBytes: 256 * 1024,
  }),
  decoder({
    name: "table section",
    covers: ["storage/table/section.ts isSectionIntact", "storage/table/table-file.ts unpackBlock"],
    valid: section,
    decode: (input) =>
      isSectionIntact(input, 0, input.length, SALT, 0)
        ? unpackBlock(input, zstdCompression, PATH, 0)
        : REFUSED,
    refusals: ["data-corrupt"],
    sealed: "whole",
    reseal: resealedSection,
  }),
];
