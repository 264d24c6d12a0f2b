/** The jobs of storage, with two that read a range and fill a table without knowing records. */
import { concatBytes, utf8, utf8Text } from "../../src/base/bytes.ts";
import { zstdCompression } from "../../src/bun/compression.ts";
import { type TableFiller, fillingTable } from "../../src/storage/ingest/table-filler.ts";
import { TRANSFER_LANE, createStorageJobs, keepEverything } from "../../src/storage/jobs.ts";
import { type RangeEntries, readingRange } from "../../src/storage/range/range-entries.ts";

const textOf = (bytes: Uint8Array): string => utf8Text(bytes.slice())!;

export const boundsOf = (lower: string, upper: string) => ({
  lower: utf8(lower),
  upper: utf8(upper),
});

/** One entry, for `PendingTable.load`. */
export const pieceOf = (key: string, value: string) =>
  concatBytes(Uint8Array.of(key.length), utf8(key + value));

/** Returns the keys that it has taken. */
function fill(filler: TableFiller): string[] {
  const taken: string[] = [];
  for (const piece of filler.pieces) {
    const [key, value] = [piece.subarray(1, 1 + piece[0]!), piece.subarray(1 + piece[0]!)];
    if (!filler.isNext(key)) continue;
    if (filler.isFree(key)) {
      taken.push(textOf(key));
      filler.take(key, value);
    } else filler.leaveOut(key, value);
  }
  return taken;
}

function list(entries: RangeEntries) {
  const visible: [string, string][] = [];
  for (; entries.isValid; entries.next())
    if (entries.isVisible) visible.push([textOf(entries.key), textOf(entries.value)]);
  return { visible, upper: textOf(entries.upper) };
}

export const RANGE_JOBS = {
  ...createStorageJobs(zstdCompression, keepEverything),
  fill: { ...TRANSFER_LANE, run: fillingTable(zstdCompression, fill) },
  list: { ...TRANSFER_LANE, run: readingRange(zstdCompression, list) },
};
