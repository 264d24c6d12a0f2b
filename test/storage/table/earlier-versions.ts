/**
 * Fixtures for the reader of SSTables of versions 1 and 2, which have the data blocks of today's and another tail. The worked
 * example of FORMATS.md and the golden checksum of the first release show that those of version 1 have its bytes.
 */
import { ByteWriter } from "../../../src/base/encoding/byte-writer.ts";
import { readU32 } from "../../../src/base/encoding/byte-reader.ts";
import type { Disk } from "../../../src/ports/disk.ts";
import { fileName } from "../../../src/storage/file-names.ts";
import { replaceFile } from "../../../src/storage/file-writer.ts";
import { Manifest, loadManifest } from "../../../src/storage/levels/manifest.ts";
import type { LogOwner } from "../../../src/storage/log/log-format.ts";
import { readWholeFile } from "../../../src/storage/log/log-scan.ts";
import { UNCOMPRESSED } from "../../../src/storage/table/compression.ts";
import { FOOTER_BYTES, encodeFooter } from "../../../src/storage/table/footer.ts";
import { indexPiecesOf } from "../../../src/storage/table/run-directory.ts";
import { TRAILER_BYTES, endSection } from "../../../src/storage/table/section.ts";
import { TableFile } from "../../../src/storage/table/table-file.ts";
import type { TableMetadata } from "../../../src/storage/table/table-metadata.ts";
import {
  type TableProperties,
  encodeProperties,
} from "../../../src/storage/table/table-properties.ts";

/** Without a prefix filter the properties have version 2, and version 1 also lacks the empty list of blobs. */
export function encodeAnyProperties(properties: TableProperties): Uint8Array {
  const { prefixFilterBytes, blobs } = properties;
  const current = encodeProperties({ ...properties, prefixFilterBytes: prefixFilterBytes ?? 0 });
  if (prefixFilterBytes !== undefined) return current;
  const version = blobs.length === 0 ? 1 : 2;
  return current.slice(0, version - 3).fill(version, 0, 1);
}

/** Replaces the file of a table. */
export function asVersion(version: 1 | 2, disk: Disk, table: TableMetadata): TableMetadata {
  const name = fileName("table", table.id);
  const [file, source] = [TableFile.open(disk, table), readWholeFile(disk, name)];
  const [{ footer, salt }, index] = [file, file.readIndex()];
  const [output, checksums] = [new ByteWriter(source.length), new ByteWriter(1024)];
  output.raw(source.subarray(0, footer.indexOffset));
  for (let block = 0; block < index.blockCount; block++)
    checksums.u32(readU32(source, index.blockEnd(block) - 4));
  const addSection = (...pieces: readonly Uint8Array[]): number => {
    const start = output.length;
    for (const piece of pieces) output.raw(piece);
    checksums.u32(endSection(output, start, UNCOMPRESSED, salt, start));
    return output.length - start;
  };
  const indexBytes = addSection(...indexPiecesOf(index, version === 2));
  const bloomBytes = addSection(file.readBloomFilter());
  const properties = { ...file.readProperties(), prefixFilterBytes: undefined };
  const propertiesBytes = addSection(encodeAnyProperties(properties));
  const directoryBytes = version === 1 ? 0 : footer.directoryBytes;
  if (version === 2) {
    const summaries =
      footer.indexOffset + footer.indexBytes + footer.bloomBytes + footer.propertiesBytes;
    const end = source.length - FOOTER_BYTES;
    addSection(source.subarray(summaries, end - directoryBytes - TRAILER_BYTES));
    addSection(source.subarray(end - directoryBytes, end - TRAILER_BYTES));
  }
  file.close();
  const fileBytes = output.length + FOOTER_BYTES;
  const { bytes, checksum } = encodeFooter(
    {
      ...footer,
      version,
      indexBytes,
      bloomBytes,
      propertiesBytes,
      directoryBytes,
      fileBytes,
    },
    checksums.view(),
  );
  output.raw(bytes);
  replaceFile(disk, name, output.view());
  disk.syncDirectory("");
  return { ...table, version, fileBytes, checksum };
}

/** Replaces all tables of a store that is not open. */
export function storeAsVersion(version: 1 | 2, disk: Disk, owner: LogOwner): void {
  const { state } = loadManifest(disk, owner)!;
  const tables = state.levels.tables.map((level) =>
    level.map((table) => (table.version > version ? asVersion(version, disk, table) : table)),
  );
  void new Manifest(
    disk,
    owner,
    { ...state, levels: { ...state.levels, tables } },
    () => 1,
  ).close();
}
