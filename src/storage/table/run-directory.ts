/**
 * The run directory: the only part of a table's index that stays in the heap. A *run* is 64 consecutive data blocks.
 * The directory says where the run's *piece* of the index and its piece of the block summaries lie, with a checksum of
 * each, so that a piece can be verified and searched without the rest of its section.
 *
 *   directory | run index bytes | one row for each run |
 *   run index | an index (`block-index.ts`) whose "blocks" are the runs
 *   row       | index piece bytes varint | CRC-32 u32 | summary piece bytes varint | CRC-32 u32 | due varint
 *             | highest sequence varint |
 *
 * A run costs 48 bytes and its separator. A table of version 2 stores its directory. For an older table it is computed
 * from the whole index when the table is opened; such a directory has no summaries, and its runs are always due.
 */
import { ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { crc32 } from "../../kernels/kernels.ts";
import { BlockIndex, BlockIndexWriter } from "./block-index.ts";
import { BlockSummaryReader, DUE, type Selection } from "./block-summary.ts";

/** Frozen. */
export const RUN_BLOCKS = 64;

/** The pieces of one section, one for each run. Offsets count from the start of the section. */
export class Pieces {
  /** For each run its end and its checksum. */
  private readonly words: Uint32Array;

  constructor(runCount: number) {
    this.words = new Uint32Array(2 * runCount);
  }

  start(run: number): number {
    return run === 0 ? 0 : this.words[2 * run - 2]!;
  }

  end(run: number): number {
    return this.words[2 * run]!;
  }

  isIntact(run: number, piece: Uint8Array): boolean {
    return crc32(piece) === this.words[2 * run + 1];
  }

  /** Reads the next run's length and checksum. Throws `DecodeError` for a piece that ends beyond `sectionBytes`. */
  read(reader: ByteReader, run: number, sectionBytes: number): void {
    const end = this.start(run) + reader.varint();
    if (end > sectionBytes)
      throw new DecodeError(`Cannot read run directory: run ${run} ends behind its section`);
    this.words[2 * run] = end;
    this.words[2 * run + 1] = reader.u32();
  }
}

/** The sizes that a directory has to agree with; section contents are counted without their trailers. */
export interface TableExtent {
  readonly blockCount: number;
  readonly dataBytes: number;
  readonly indexBytes: number;
  readonly summaryBytes: number;
}

export class RunDirectory {
  readonly runs: BlockIndex;
  readonly indexPieces: Pieces;
  readonly summaryPieces: Pieces;
  readonly hasSummaries: boolean;
  /** The earliest due time of the table. */
  readonly dueMs: number;
  /** For each run its due time and its highest sequence. */
  private readonly facts: Float64Array;

  /** Throws `DecodeError` unless `content` is the directory of a table of that extent. Keeps no view of `content`. */
  constructor(content: Uint8Array, extent: TableExtent) {
    const reader = new ByteReader(content);
    const runCount = Math.ceil(extent.blockCount / RUN_BLOCKS);
    this.runs = BlockIndex.decode(reader.view().slice(), runCount, extent.dataBytes);
    this.indexPieces = new Pieces(runCount);
    this.summaryPieces = new Pieces(runCount);
    this.hasSummaries = extent.summaryBytes > 0;
    this.facts = new Float64Array(2 * runCount);
    let dueMs = Infinity;
    for (let run = 0; run < runCount; run++) {
      this.indexPieces.read(reader, run, extent.indexBytes);
      this.summaryPieces.read(reader, run, extent.summaryBytes);
      this.facts[2 * run] = DUE.read(reader);
      this.facts[2 * run + 1] = reader.varint();
      dueMs = Math.min(dueMs, this.facts[2 * run]!);
    }
    reader.expectEnd();
    this.dueMs = dueMs;
  }

  get runCount(): number {
    return this.runs.blockCount;
  }

  /** False if the run holds nothing that `selection` wants. */
  maySelect(run: number, selection: Selection): boolean {
    return selection.wants(this.facts[2 * run]!, this.facts[2 * run + 1]!);
  }
}

/** The pieces of a whole index, as a table stores them: with prefixes from version 2 on. */
export function indexPiecesOf(index: BlockIndex, hasPrefix: boolean): Uint8Array[] {
  return Array.from({ length: Math.ceil(index.blockCount / RUN_BLOCKS) }, (_, run) => {
    const first = run * RUN_BLOCKS;
    return index.pieceOf(first, Math.min(first + RUN_BLOCKS, index.blockCount), hasPrefix);
  });
}

/**
 * The directory of a table with this index, which it stores as `pieces`.
 *
 * @param summaries the content of its summary section; empty for a table that has none
 */
export function encodeRunDirectory(
  index: BlockIndex,
  pieces: readonly Uint8Array[],
  summaries: Uint8Array,
): Uint8Array {
  const runs = new BlockIndexWriter();
  const rows = new ByteWriter(1024);
  const reader = new BlockSummaryReader(summaries);
  for (let first = 0; first < index.blockCount; first += RUN_BLOCKS) {
    const end = Math.min(first + RUN_BLOCKS, index.blockCount);
    runs.beginAt(index.separator(first));
    runs.end(index.blockOffset(end) - index.blockOffset(first));
    writePiece(rows, pieces[first / RUN_BLOCKS]!);
    const start = reader.offset;
    const facts = summaries.length === 0 ? UNKNOWN : readRun(reader, end - first);
    writePiece(rows, summaries.subarray(start, reader.offset));
    DUE.write(rows, facts.dueMs);
    rows.varint(facts.sequenceMax);
  }
  const directory = new ByteWriter(runs.bytes + rows.length + 8);
  directory.bytes(runs.content());
  directory.raw(rows.view());
  return directory.view();
}

interface RunFacts {
  readonly dueMs: number;
  readonly sequenceMax: number;
}

const UNKNOWN: RunFacts = { dueMs: 0, sequenceMax: Number.MAX_SAFE_INTEGER };

function readRun(reader: BlockSummaryReader, blockCount: number): RunFacts {
  let dueMs = Infinity;
  let sequenceMax = 0;
  for (let block = 0; block < blockCount; block++) {
    reader.next();
    dueMs = Math.min(dueMs, reader.dueMs);
    sequenceMax = Math.max(sequenceMax, reader.sequenceMax);
  }
  return { dueMs, sequenceMax };
}

function writePiece(rows: ByteWriter, piece: Uint8Array): void {
  rows.varint(piece.length);
  rows.u32(crc32(piece));
}
