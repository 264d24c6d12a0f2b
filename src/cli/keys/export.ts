/**
 * `hutch export`: a bucket into a file.
 *
 * NDJSON has one line per key with its whole causal state, in byte order. An export that was
 * interrupted, or a connection that broke, resumes after the last whole line. The parts then come
 * from different moments; each key is whole. CSV has one row per key with its value and metadata,
 * without its history, and starts anew each time. The file name selects the format, the separator
 * (comma or tab) and gzip compression.
 */

import { utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { withRetries } from "../../backup/transfer/with-retries.ts";
import { checkBucket, connect } from "../console/connect.ts";
import type { ListedBucket } from "../../administration/answers.ts";
import { Progress } from "../console/progress.ts";
import { counted } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";
import { type Subject, subjectIn } from "../../backup/transfer/bookmark.ts";
import { Witnesses, fateOf } from "../../backup/transfer/witnesses.ts";
import { exportedLines, keyOfLine, linesIn } from "../../backup/transfer/export-lines.ts";
import { expectBucket } from "./existing-bucket.ts";
import { ExportTable } from "./export-table.ts";
import { type ExportTarget, isStandardOutput, openTarget } from "./export-target.ts";
import type { Options } from "../console/option-values.ts";

const NEWLINE = 0x0a;
const PAGE_KEYS = 1000;
const TABLE_NAME = /\.(?:csv|tsv|tab)(?:\.gz)?$/i;
const TABBED_NAME = /\.(?:tsv|tab)(?:\.gz)?$/i;

/** The lines contain only the sizes of large values. */
export async function exportFile(bucket: string, file: string, options: Options): Promise<void> {
  checkBucket(bucket);
  const client = connect(options);
  const isCsv = (options["format"] ?? (TABLE_NAME.test(file) ? "csv" : "ndjson")) === "csv";
  const isPacked = /\.gz$/i.test(file);
  const separator = TABBED_NAME.test(file) ? "\t" : ",";
  const subject = isCsv
    ? "the export of a table cannot be resumed"
    : await subjectIn(client, { export: bucket, ...(isPacked && { packed: "gzip" }) });
  const table = new ExportTable(options["plainCells"] === true, separator);
  await withRetries(() => expectBucket("export", bucket, options));
  const isWatched = process.stderr.isTTY && !isStandardOutput(file);
  const total = isWatched ? await estimatedKeys(client, bucket) : NaN;
  const progress = new Progress();
  const show = (keys: number): void => progress.counted(Math.min(1, keys / total), keys, "keys");
  const target = await openExport(client, bucket, file, subject, options["fresh"] === true);
  target.isPacked = isPacked;
  try {
    const { keys, tombstones } = isCsv
      ? await exportTable(client, bucket, target, table, show)
      : await exportLines(client, bucket, target, show);
    target.finish();
    const dead = tombstones === 0 ? "" : ` and ${counted(tombstones, "tombstone")}`;
    note(`exported ${keys} ${keys === 1 ? "key" : "keys"}${dead}`);
  } catch (error) {
    target.breakOff();
    throw error;
  } finally {
    progress.stop();
  }
}

/** A part is resumed only while the bucket still has its keys. */
async function openExport(
  client: Client,
  bucket: string,
  file: string,
  subject: Subject | string,
  isFresh: boolean,
): Promise<ExportTarget> {
  const target = openTarget(file, subject, isFresh);
  if (target.resumedFrom === undefined) return target;
  const { witnesses } = target;
  if (witnesses === undefined || (await fateOf(client, bucket, witnesses)) !== "kept") {
    note(
      witnesses === undefined
        ? "starting over, because the interrupted export is of an older version, and cannot be checked"
        : `starting over, because the exported keys of ${bucket} were deleted or replaced since the interruption`,
    );
    target.breakOff();
    return openTarget(file, subject, true);
  }
  note(`resuming the export of ${visible(target.resumedFrom)}; --fresh starts over`);
  return target;
}

/** `NaN` where the node gives no size. The export itself reports a node that fails. */
async function estimatedKeys(client: Client, bucket: string): Promise<number> {
  const shown = await client.json(`/v1/buckets/${bucket}`).catch(() => ({}));
  return (shown as Partial<ListedBucket>).size?.keys ?? NaN; // by the OpenAPI document
}

/** The counts of this run, without those of an earlier part. */
interface Exported {
  readonly keys: number;
  readonly tombstones: number;
}

/** Inside a string, these quotes would be escaped. */
const LARGE = '"large":{"size":';
const DELETED = '"deleted":true';
const MEMO = '"memo":[';
const LIVE = /"(?:value|valueB64|part|large)":/;

async function exportLines(
  client: Client,
  bucket: string,
  target: ExportTarget,
  show: (keys: number) => void,
): Promise<Exported> {
  let [lineCount, tombstones, largeCount] = [0, 0, 0];
  const witnesses = target.witnesses && new Witnesses(client, bucket, target.witnesses);
  target.witnesses = witnesses?.all;
  for await (const { bytes, last, count } of exportedLines(client, bucket, target.lastKey)) {
    await witnesses?.sample(() => linesIn(bytes), keyOfLine);
    await target.write(bytes, keyOfLine(last));
    const marked = new Set([...linesWith(bytes, DELETED), ...linesWith(bytes, MEMO)]);
    for (const line of marked) if (!LIVE.test(line)) tombstones++;
    largeCount += linesWith(bytes, LARGE).length;
    lineCount += count;
    show(lineCount - tombstones);
  }
  tellLeftOut(largeCount);
  return { keys: lineCount - tombstones, tombstones };
}

function linesWith(lines: Uint8Array, mark: string): readonly string[] {
  const text = Buffer.from(lines.buffer, lines.byteOffset, lines.length);
  const found: string[] = [];
  for (let at = text.indexOf(mark); at >= 0;) {
    const end = text.indexOf(NEWLINE, at);
    found.push(text.toString("latin1", text.lastIndexOf(NEWLINE, at) + 1, end));
    at = text.indexOf(mark, end);
  }
  return found;
}

function tellLeftOut(largeCount: number): void {
  if (largeCount === 0) return;
  note(
    `large values that are not in the file: ${largeCount}; \`hutch get\` has each, a snapshot has all`,
  );
}

async function exportTable(
  client: Client,
  bucket: string,
  target: ExportTarget,
  table: ExportTable,
  show: (keys: number) => void,
): Promise<Exported> {
  await target.write(utf8(table.heading));
  let count = 0;
  let largeCount = 0;
  let crdtCount = 0;
  let cursor: string | undefined;
  do {
    const page = await withRetries(() =>
      client.list(bucket, { cursor, withValues: true, limit: PAGE_KEYS }),
    );
    if (page.partial)
      throw new HutchError("unavailable", "Cannot export: a partition could not be read");
    const whole = page.keys.filter(({ large }) => large !== true);
    await target.write(utf8(whole.map((listed) => table.row(listed)).join("")));
    count += whole.length;
    crdtCount += whole.filter(({ crdt }) => crdt === true).length;
    largeCount += page.keys.length - whole.length;
    show(count + largeCount);
    cursor = page.complete ? undefined : page.cursor;
  } while (cursor !== undefined);
  tellLeftOut(largeCount);
  if (crdtCount > 0)
    note(
      `hutch: warning: the table has ${counted(crdtCount, "CRDT")} as plain JSON; ` +
        `${crdtCount === count ? "import it with --crdt, or " : ""}export NDJSON, which keeps them`,
    );
  if (table.movedCount > 0)
    note(
      `cells in base64, as a spreadsheet would run them: ${table.movedCount}; --plain-cells writes them as they are`,
    );
  return { keys: count, tombstones: 0 };
}
