/**
 * The scrub job for one SSTable: reads every byte of its file by `pread` and verifies every checksum, then the
 * whole-file checksum, which shows that the sections were written together. Latent sector errors show only on a read.
 * After a crash by signal, a table must pass this before it is mapped. `verify-values.ts` reads its values in blobs.
 */
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { readU32 } from "../../base/encoding/byte-reader.ts";
import { CorruptionError } from "../../base/errors.ts";
import type { JobEnvironment } from "../../ports/workers.ts";
import { type Hurry, RateLimiter } from "../compaction/rate-limiter.ts";
import {
  bloomOffset,
  directoryOffset,
  propertiesOffset,
  summariesBytes,
  summariesOffset,
  wholeFileChecksum,
} from "../table/footer.ts";
import { TableFile } from "../table/table-file.ts";
import type { TableMetadata } from "../table/table-metadata.ts";

export interface VerifyJob {
  readonly table: TableMetadata;
  /** Zero: no limit. */
  readonly bytesPerSecond: number;
  readonly hurry?: Hurry;
}

/**
 * Rejects with a `CorruptionError` at the first corruption, and with a `DiskError` only for errors that say nothing
 * about the data, such as a lack of descriptors.
 */
export async function verifyTable(
  { disk, clock }: JobEnvironment,
  { table, bytesPerSecond, hurry }: VerifyJob,
): Promise<void> {
  const limiter = new RateLimiter(clock, bytesPerSecond, hurry);
  const tableFile = TableFile.open(disk, table);
  try {
    await verifySections(tableFile, limiter);
  } finally {
    tableFile.close();
  }
}

async function verifySections(tableFile: TableFile, limiter: RateLimiter): Promise<void> {
  const checksums = new ByteWriter(4096);
  for (const [offset, length] of sectionsOf(tableFile)) {
    await limiter.spend(length);
    checksums.u32(readU32(tableFile.readSection(offset, length), length - 4));
  }
  tableFile.readProperties();
  tableFile.readDirectory();
  expectWhole(tableFile, checksums.view());
}

/** Offset and length of all sections in file order. Throws `CorruptionError` where the index is damaged. */
function sectionsOf(tableFile: TableFile): (readonly [offset: number, length: number])[] {
  const { footer, prefixFilterRange: prefixes } = tableFile;
  const index = tableFile.readIndex();
  const blocks = Array.from({ length: index.blockCount }, (_, at) => {
    const offset = index.blockOffset(at);
    return [offset, index.blockEnd(at) - offset] as const;
  });
  const others = [
    [footer.indexOffset, footer.indexBytes],
    [bloomOffset(footer), footer.bloomBytes - prefixes.length],
    [prefixes.offset, prefixes.length],
    [propertiesOffset(footer), footer.propertiesBytes],
    [summariesOffset(footer), summariesBytes(footer)],
    [directoryOffset(footer), footer.directoryBytes],
  ] as const;
  return [...blocks, ...others.filter(([, length]) => length > 0)];
}

function expectWhole(tableFile: TableFile, checksums: Uint8Array): void {
  const checksum = wholeFileChecksum(checksums, tableFile.footerBytes);
  if (checksum === tableFile.footer.checksum) return;
  throw new CorruptionError(
    `Cannot verify table "${tableFile.path}": checksum ${checksum}, expected ${tableFile.footer.checksum}`,
    tableFile.path,
    -1,
  );
}
