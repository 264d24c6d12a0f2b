/** Takes the witnesses of a backup from its files, so that a checkpoint needs none, whichever version wrote it. */

import { WITNESSES_MAX, type Witness, witnessOfRecord } from "../transfer/witnesses.ts";
import type { Place } from "../places/place.ts";
import type { BucketContents } from "./manifest.ts";
import { type SavedFile, readSavedFile } from "./saved-file.ts";
import { linesIn } from "./saved-keys.ts";
import { parseSavedLine } from "./saved-line.ts";

/** Returns `undefined` for a key that is deleted, or is about to expire. */
export function witnessOfLine(line: Uint8Array): Witness | undefined {
  const { key, exported } = parseSavedLine(line, Date.now());
  return witnessOfRecord(key, Object(exported).record);
}

/** Evenly spaced keys of a bucket. The files are read only as far as the caller asks. */
export async function* witnessesIn(
  place: Place,
  { file, largeIndex }: BucketContents,
): AsyncGenerator<Witness> {
  const files = [file, largeIndex ?? []].flat().filter(({ bytes }) => bytes > 0);
  for (const one of files) yield* sampleOf(place, one, WITNESSES_MAX / files.length);
}

async function* sampleOf(place: Place, file: SavedFile, count: number): AsyncGenerator<Witness> {
  let [offset, dueOffset] = [0, 0];
  for await (const line of linesIn(readSavedFile(place, file), file.name)) {
    const witness = offset >= dueOffset ? witnessOfLine(line) : undefined;
    if (witness !== undefined) {
      yield witness;
      dueOffset = offset + file.bytes / count;
    }
    offset += line.length;
    // The file of an interrupted bucket goes on after its checkpoint.
    if (offset >= file.bytes) return;
  }
}
