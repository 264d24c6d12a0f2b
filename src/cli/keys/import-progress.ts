/**
 * The position of an import, in FILE.hutch-progress. It is valid only for the same cluster, bucket and file, read in
 * the same way, and while the bucket holds the keys before it.
 *
 * For another file or way of reading, the import begins anew. It never does so by itself where that could repeat
 * increments, or where the bucket has lost keys: the user decides then, with `--from-line`.
 */
import type { RestoreCounts } from "../../administration/restore.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import type { LeftOut } from "../../records/left-out.ts";
import type { Row } from "../../records/row.ts";
import { type Options, wholeNumber } from "../console/option-values.ts";
import { TypingMistake, note } from "../console/terminal.ts";
import { Bookmark, subjectIn } from "../../backup/transfer/bookmark.ts";
import { type Witness, Witnesses } from "../../backup/transfer/witnesses.ts";
import type { ImportSource } from "./import-source.ts";
import type { UnsettledPage } from "./increment-sender.ts";
import { EarlierRows } from "./older-checkpoint.ts";

/**
 * The position at which an import resumes: the record of that number, from 0, or else the first one
 * from a line on.
 */
export interface Place {
  readonly record?: number;
  readonly line: number;
  /** Records before it that were refused. */
  readonly failed?: number;
  /** The outcomes of the exported records before it. */
  readonly counts?: RestoreCounts;
  /** Keys before it that were left out. */
  readonly leftOut?: Pick<LeftOut, "expired" | "otherDatabases">;
  /** Siblings before it that the bucket has dropped. */
  readonly dropped?: number;
  /** This and the following members are absent up to 0.8.0. */
  readonly witnesses?: readonly Witness[];
  readonly hasIncrements?: boolean;
  /** Later records that must not be sent again, from a page with increments that ended halfway. */
  readonly done?: readonly number[];
  /** The page that begins here was sent, and its outcome is unknown. */
  readonly unsettled?: UnsettledPage | undefined;
}

export async function bookmarkOf(
  client: Client,
  bucket: string,
  { fingerprint }: ImportSource,
  options: Options,
): Promise<Bookmark> {
  if (fingerprint === undefined)
    return new Bookmark(
      "",
      "a pipe cannot be read again, and the files of a folder may have changed",
    );
  const { format, mode, encoding, escape, escapeTwice, skipColumns, key } = options;
  const { expiryField, database, quoting } = options;
  const further = [
    database,
    escape && "escape",
    escapeTwice && "twice",
    expiryField,
    quoting,
    options["crdt"] && "crdt",
    options["epochExpiry"],
    options["allowSlashes"] && "slashes",
  ].filter(Boolean);
  const way = [format, mode, encoding, skipColumns, key, ...further].join(" ");
  const { path, size, ctimeMs } = fingerprint;
  const work = { import: bucket, size, ctimeMs, way };
  return new Bookmark(`${path}.hutch-progress`, await subjectIn(client, work));
}

export function isBefore(place: Place, row: Row, record: number): boolean {
  return place.record === undefined ? row.line < place.line : record < place.record;
}

/**
 * @param rows reads the source from its start
 * @throws HutchError `bad-request` where neither resuming nor starting over is safe
 */
export async function placeOf(
  client: Client,
  bucket: string,
  bookmark: Bookmark,
  rows: () => AsyncIterable<readonly Row[]>,
  options: Options,
): Promise<Place> {
  if (options["fromLine"] !== undefined) {
    const line = wholeNumber(options, "fromLine");
    bookmark.remove();
    return { line };
  }
  // Only an import saves a subject with these members.
  const place = bookmark.load(["cluster", "import"]) as Place | undefined;
  if (place === undefined) return { line: 1 };
  const earlier = place.witnesses === undefined ? await rowsBefore(place, rows()) : undefined;
  const { hasIncrements = false } = earlier ?? place;
  if (bookmark.load() === undefined) {
    if (!hasIncrements) return { line: 1 };
    throw refusal(
      place,
      hasIncrements,
      "the file or the options have changed, and it has applied increments",
    );
  }
  const isLost = await (earlier === undefined
    ? new Witnesses(client, bucket, place.witnesses).areLost()
    : earlier.areLost(client, bucket, unwrittenCountOf(place)));
  if (isLost)
    throw refusal(place, hasIncrements, `bucket "${bucket}" has lost the keys that it had written`);
  if (isLost === undefined)
    note(
      `hutch: warning: could not check that bucket "${bucket}" still has the keys before line ${place.line}, ` +
        "because an older version wrote the checkpoint; if the bucket was emptied, they are missing; " +
        "--from-line 1 starts over, and applies any increments again",
    );
  return { ...place, hasIncrements };
}

async function rowsBefore(place: Place, rows: AsyncIterable<readonly Row[]>): Promise<EarlierRows> {
  const earlier = new EarlierRows(place.record ?? place.line);
  let record = 0;
  try {
    for await (const batch of rows)
      for (const row of batch) {
        if (!isBefore(place, row, record)) return earlier;
        earlier.add(row, record++);
      }
  } catch (error) {
    // The import itself reports a damaged file, after the records that it could read.
    if (!(error instanceof HutchError)) throw error;
  }
  return earlier;
}

function unwrittenCountOf({ failed = 0, counts }: Place): number {
  return failed + (counts?.deleted ?? 0) + (counts?.maybeDeleted ?? 0);
}

function refusal({ line }: Place, hasIncrements: boolean, why: string): TypingMistake {
  const goOn = line > 1 ? `, and --from-line ${line} imports only the rest` : "";
  return new TypingMistake(
    `Cannot resume the interrupted import: ${why}`,
    `--from-line 1 starts over${hasIncrements ? " and applies all increments again" : ""}${goOn}`,
    "bad-request",
  );
}
