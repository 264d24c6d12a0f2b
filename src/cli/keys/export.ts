/**
 * `hutch export`: a bucket into a file.
 *
 * NDJSON has one line per key with its whole causal state, in byte order. An export that was
 * interrupted, or a connection that broke, resumes after the last whole line. The parts then come
 * from different moments; each key is whole. CSV has one row per key with its value and metadata,
 * without its history, and starts anew each time. The file name selects the format, the separator
 * (comma or tab) and gzip compression.
 */

import { fromBase64url, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { withRetries } from "../console/with-retries.ts";
import { checkBucket, connect } from "../console/connect.ts";
import { note } from "../console/terminal.ts";
import { subjectIn } from "./bookmark.ts";
import { wholeExport, wholeLines } from "./export-lines.ts";
import { ExportTable } from "./export-table.ts";
import { type ExportTarget, openTarget } from "./export-target.ts";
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
  const target = openTarget(file, subject, options["fresh"] === true);
  target.isPacked = isPacked;
  try {
    const count = isCsv
      ? await exportTable(
          client,
          bucket,
          target,
          new ExportTable(options["plainCells"] === true, separator),
        )
      : await exportLines(client, bucket, target);
    target.finish();
    note(`exported ${count} ${count === 1 ? "key" : "keys"}`);
  } catch (error) {
    target.breakOff();
    throw error;
  }
}

/** @returns how many keys were written now, without those of an earlier part */
async function exportLines(client: Client, bucket: string, target: ExportTarget): Promise<number> {
  let count = 0;
  let largeCount = 0;
  let { lastKey } = target;
  await withRetries(async () => {
    for await (const lines of wholeLines(await wholeExport(client, bucket, lastKey))) {
      const key = keyOfLine(lines.last);
      await target.write(lines.bytes, key);
      largeCount += largeCountOf(lines.bytes);
      lastKey = key;
      count += lines.count;
    }
  }, "going on");
  tellLeftOut(largeCount);
  return count;
}

function tellLeftOut(largeCount: number): void {
  if (largeCount === 0) return;
  note(
    `large values that are not in the file: ${largeCount}; \`hutch get\` has each, a snapshot has all`,
  );
}

/** Inside a string, these quotes would be escaped. */
const LARGE = Buffer.from(`"large":{"size":`);

function largeCountOf(lines: Uint8Array): number {
  const text = Buffer.from(lines.buffer, lines.byteOffset, lines.length);
  let count = 0;
  for (let at = text.indexOf(LARGE); at >= 0; at = text.indexOf(LARGE, text.indexOf(NEWLINE, at)))
    count++;
  return count;
}

function keyOfLine(line: Uint8Array): Uint8Array {
  const { key, keyB64 } = JSON.parse(new TextDecoder().decode(line)) as {
    key?: unknown;
    keyB64?: unknown;
  };
  if (typeof key === "string") return utf8(key);
  const bytes = typeof keyB64 === "string" ? fromBase64url(keyB64) : undefined;
  if (bytes === undefined) throw new HutchError("bad-json", "the line has no key");
  return bytes;
}

async function exportTable(
  client: Client,
  bucket: string,
  target: ExportTarget,
  table: ExportTable,
): Promise<number> {
  await target.write(utf8(table.heading));
  let count = 0;
  let largeCount = 0;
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
    largeCount += page.keys.length - whole.length;
    cursor = page.complete ? undefined : page.cursor;
  } while (cursor !== undefined);
  tellLeftOut(largeCount);
  if (table.movedCount > 0)
    note(
      `cells in base64, as a spreadsheet would run them: ${table.movedCount}; --plain-cells writes them as they are`,
    );
  return count;
}
