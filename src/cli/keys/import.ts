/**
 * `hutch import`: the records of a file into a bucket, in chunks, resumable.
 *
 * A file is read twice: first to see that all of it is text, so that one in another character set
 * changes nothing. Then, after each chunk that the node has acknowledged, FILE.hutch-progress says
 * which record comes next. A chunk whose response was lost is sent again; importing a record is
 * idempotent, unless it increments a counter.
 * That position is valid only for the same cluster, bucket and file, read in this way;
 * for any other the import begins anew.
 */
import { type Stats, readFileSync, readdirSync, statSync } from "node:fs";
import { join, sep } from "node:path";
import { utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import type { Client, ImportAnswer } from "../../client/client.ts";
import { LeftOut } from "../../records/left-out.ts";
import { isConsulRecord, onOneLine } from "../../records/members.ts";
import { type RowOptions, readRows } from "../../records/read-rows.ts";
import { type Row, refusedRow } from "../../records/row.ts";
import { SeenKeys } from "../../records/seen-keys.ts";
import { checkText } from "../../records/text.ts";
import { checkBucket, connect } from "../console/connect.ts";
import { EXIT } from "../console/exit-codes.ts";
import { Progress } from "../console/progress.ts";
import { counted } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import { Bookmark, subjectIn } from "./bookmark.ts";
import { sendChunk } from "./import-chunk.ts";
import { type Options, numberIfGiven, wholeNumber } from "../console/option-values.ts";
import { systemReason } from "../../base/system-reason.ts";

/**
 * The size of one request. It is cheap to retry, fills group commits, and the node lists this many
 * bad records.
 */
const CHUNK_RECORDS_MAX = 1000;
const CHUNK_LENGTH_MAX = 4 * 1024 * 1024;
/** Bad records shown one by one; the rest is counted. */
const ERRORS_SHOWN_MAX = 20;
/** For the keys that `--key` finds: 12,582,912 of them. The command says how many came beyond that. */
const SEEN_KEYS_BYTES_MAX = 128 * 1024 * 1024;
/** Tables, compressed or not. Any other format is detected from its first line. */
const TABLE_NAME = /\.(?:csv|tsv|tab|txt)(?:\.gz)?$/i;
const DUMP_NAME = /\.rdb(?:\.gz)?$/i;

/**
 * The position at which an import resumes: the record of that number, from 0, or else the first one
 * from a line on.
 */
interface Place {
  readonly record?: number;
  readonly line: number;
  /** Records before it that were refused. */
  readonly failed?: number;
  /** Keys before it that were left out. */
  readonly leftOut?: Pick<LeftOut, "expired" | "otherDatabases">;
}

export async function importFile(bucket: string, file: string, options: Options): Promise<void> {
  checkBucket(bucket);
  const client = connect(options);
  const source = new ImportSource(file);
  const reading = rowOptionsOf(file, options);
  await checkDatabase(bucket, source, reading);
  if (source.stats !== undefined) await checkText(source.chunks(), reading.encoding);
  const bookmark = await bookmarkOf(client, bucket, source, options);
  const place = placeOf(bookmark, options);
  if (place.line > 1) note(`resuming at line ${place.line}`);
  const report = new Report(source);
  Object.assign(report.leftOut, place.leftOut);
  const failedBefore = place.failed ?? 0;
  if (failedBefore > 0) note(`before the interruption: failed ${failedBefore}`);
  const size = source.stats?.size ?? NaN;
  const progress = new Progress();
  try {
    let isFirst = true;
    for await (const chunk of chunksOf(source.rows(reading), place)) {
      const { line } = chunk.rows[0]!;
      const failed = failedBefore + report.failed;
      const { leftOut } = report;
      if (!isFirst)
        bookmark.save({
          record: chunk.record,
          line,
          ...(failed > 0 && { failed }),
          ...(leftOut.expired + leftOut.otherDatabases > 0 && { leftOut }),
        } satisfies Place);
      isFirst = false;
      const sent = chunk.rows.filter(({ refusal }) => refusal === undefined);
      report.add(chunk.rows, sent, await sendChunk(client, bucket, sent, modeOf(options)));
      progress.counted(source.bytesRead / size, line + chunk.rows.length, "lines");
    }
  } finally {
    progress.stop(`imported ${report.imported}, failed ${failedBefore + report.failed}`);
  }
  bookmark.remove();
  const { expired, otherDatabases } = report.leftOut;
  if (expired > 0) note(`left out ${counted(expired, "key")} that had expired`);
  if (otherDatabases > 0) note(`left out ${counted(otherDatabases, "key")} of other databases`);
  if (report.hasConsulRecords)
    note('read the records with "flags" as those of Consul, and decoded their values from base64');
  const { uncheckedCount } = reading.seenKeys;
  if (uncheckedCount > 0)
    note(
      `too many keys to remember: the last ${uncheckedCount} rows may have overwritten each other`,
    );
  if (failedBefore + report.failed > 0) process.exitCode = EXIT.refused;
}

/**
 * Without `--database`, an import takes database 0. That is a mistake if the bucket is named after another database
 * of which the dump has keys, so nothing is written then. Otherwise the user may be moving database 0 on purpose.
 */
async function checkDatabase(
  bucket: string,
  source: ImportSource,
  reading: RowOptions,
): Promise<void> {
  const [, named] = /\.db([1-9]\d*)$/.exec(bucket) ?? [];
  if (named === undefined || reading.database !== undefined || !DUMP_NAME.test(source.path)) return;
  if (await hasKeysOf(source, { ...reading, database: Number(named) }))
    throw new HutchError(
      "usage",
      `Cannot tell which database to import into ${bucket}: the dump has keys of database ${named}; ` +
        `add --database ${named}, or --database 0`,
    );
  note(`hutch: warning: this imports database 0; --database ${named} selects the other one`);
}

async function hasKeysOf(source: ImportSource, reading: RowOptions): Promise<boolean> {
  if (source.stats === undefined) return false;
  try {
    for await (const rows of source.rows(reading))
      if (rows.some(({ dumped }) => dumped?.isUnselected !== true)) return true;
  } catch (error) {
    // The import itself reports a damaged file, after the records that it could read.
    if (!(error instanceof HutchError)) throw error;
  }
  return false;
}

function modeOf({ mode }: Options): "merge" | "write" | undefined {
  return mode === "merge" || mode === "write" ? mode : undefined;
}

function rowOptionsOf(
  file: string,
  options: Options,
): Required<Omit<RowOptions, "lengthMax" | "valueBytesMax">> {
  const { format, encoding, escape, skipColumns, key } = options;
  const isTable = format === "csv" || (format === undefined && TABLE_NAME.test(file));
  return {
    format: isTable ? "csv" : format === "ndjson" ? "ndjson" : "",
    encoding: String(encoding ?? ""),
    isEscaped: escape === true,
    skipColumns: String(skipColumns ?? "").split(","),
    keyField: String(key ?? ""),
    database: numberIfGiven(options, "database", undefined, 0),
    seenKeys: new SeenKeys(SEEN_KEYS_BYTES_MAX),
  };
}

/** The progress of an import, in a file beside the input. */
async function bookmarkOf(
  client: Client,
  bucket: string,
  { path, stats }: ImportSource,
  { format, mode, encoding, escape, skipColumns, key, database }: Options,
): Promise<Bookmark> {
  if (stats === undefined)
    return new Bookmark(
      "",
      "a pipe cannot be read again, and the files of a folder may have changed",
    );
  const further = [database, escape && "escape"].filter(Boolean);
  const way = [format, mode, encoding, skipColumns, key, ...further].join(" ");
  // The ctime also changes with the content, and cannot be set by a user.
  const work = { import: bucket, size: stats.size, ctimeMs: stats.ctimeMs, way };
  return new Bookmark(`${path}.hutch-progress`, await subjectIn(client, work));
}

function placeOf(bookmark: Bookmark, options: Options): Place {
  if (options["fromLine"] !== undefined) return { line: wholeNumber(options, "fromLine") };
  // Saved here for this very subject.
  return (bookmark.load() as Place | undefined) ?? { line: 1 };
}

/** Records that are sent together. */
class Chunk {
  /** The number of the first one, from 0. */
  readonly record: number;
  readonly rows: Row[] = [];
  length = 0;

  constructor(record: number) {
    this.record = record;
  }

  get isFull(): boolean {
    return this.rows.length >= CHUNK_RECORDS_MAX || this.length >= CHUNK_LENGTH_MAX;
  }

  add(row: Row): void {
    this.rows.push(onOneLine(row));
    this.length += row.json.length;
  }
}

/** Where the file cannot be read on, the records before that place still go out, and then the error. */
async function* chunksOf(
  batches: AsyncIterable<readonly Row[]>,
  place: Place,
): AsyncGenerator<Chunk> {
  let record = 0;
  let chunk: Chunk | undefined;
  try {
    for await (const rows of batches) {
      for (const row of rows) {
        const isBefore = place.record === undefined ? row.line < place.line : record < place.record;
        if (!isBefore) (chunk ??= new Chunk(record)).add(row);
        record++;
        if (chunk?.isFull !== true) continue;
        yield chunk;
        chunk = undefined;
      }
    }
  } catch (error) {
    if (chunk !== undefined) yield chunk;
    throw error;
  }
  if (chunk !== undefined) yield chunk;
}

/** Counts, and the first bad records in the order of the file. */
class Report {
  imported = 0;
  failed = 0;
  hasConsulRecords = false;
  readonly leftOut = new LeftOut();
  readonly #source: ImportSource;

  constructor(source: ImportSource) {
    this.#source = source;
  }

  /** @param sent those of `rows` that the node has responded to, one on each line */
  add(rows: readonly Row[], sent: readonly Row[], answer: ImportAnswer): void {
    const refused = rows.flatMap((row) =>
      row.refusal === undefined ? [] : { row, code: row.refusal.code, detail: row.refusal.message },
    );
    const answered = answer.errors.map(({ line, ...why }) => ({ row: sent[line - 1]!, ...why }));
    const errors = [...refused, ...answered]
      .filter(({ row, code }) => !this.leftOut.takes(row, code, Date.now()))
      .map(({ row: { line }, ...why }) => ({ line, ...why }))
      .sort((a, b) => a.line - b.line);
    const room = Math.max(0, ERRORS_SHOWN_MAX - this.failed);
    for (const { line, code, detail } of errors.slice(0, room))
      note(`${visible(this.#source.nameOf(line))}: ${code}: ${visible(detail)}`);
    if (room > 0 && errors.length > room) note("more bad records are counted, not shown");
    this.imported += answer.imported;
    this.leftOut.expired += answer.expired ?? 0;
    this.hasConsulRecords ||= sent.some(isConsulRecord);
    this.failed += errors.length + answer.failed - answered.length;
  }
}

/** The source of an import: a file or a folder, which can be read twice, or a pipe, which cannot. */
class ImportSource {
  /** Set for a plain file, otherwise `undefined`. */
  readonly stats: Stats | undefined;
  readonly path: string;
  readonly isFolder: boolean = false;
  bytesRead = 0;
  readonly #file: Bun.BunFile;
  /** For a folder, the paths below it, in order. Each stands for a line. */
  #paths: readonly string[] = [];

  /** @param path `-` for standard input */
  constructor(path: string) {
    this.path = path;
    const isInput = path === "-" || path === "/dev/stdin";
    this.#file = isInput ? Bun.stdin : Bun.file(path);
    if (isInput) return;
    const stats = withReason("usage", `Cannot read "${visible(path)}"`, () => statSync(path));
    this.isFolder = stats.isDirectory();
    if (stats.isFile()) this.stats = stats;
  }

  rows(options: RowOptions): AsyncIterable<readonly Row[]> {
    return this.isFolder ? this.#folderRows() : readRows(this.chunks(), options);
  }

  /** Where a person finds the record that begins at `line`. */
  nameOf(line: number): string {
    return this.#paths[line - 1] ?? `line ${line}`;
  }

  /**
   * The files below a folder as records, linked ones too; those that begin with a dot are left out, and so are linked
   * folders, which may lead back. A note names them.
   */
  async *#folderRows(): AsyncGenerator<readonly Row[]> {
    const { files, leftOut } = filesBelow(this.path);
    this.#paths = files;
    if (leftOut.length > 0) {
      const shown = visible(leftOut.slice(0, ERRORS_SHOWN_MAX).join(", "));
      note(`left out ${leftOut.length} (hidden, linked folders or special files): ${shown}`);
    }
    for (const [at, path] of this.#paths.entries()) yield [rowOf(this.path, path, at + 1)];
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    this.bytesRead = 0;
    for await (const chunk of this.#file.stream()) {
      this.bytesRead += chunk.length;
      yield chunk;
    }
  }
}

/** Paths from `folder`, in order. */
function filesBelow(folder: string): { files: string[]; leftOut: string[] } {
  const files: string[] = [];
  const leftOut: string[] = [];
  const folders = [""];
  for (const parent of folders) {
    const entries = withReason("usage", `Cannot read "${visible(join(folder, parent))}"`, () =>
      readdirSync(join(folder, parent), { withFileTypes: true }),
    );
    for (const entry of entries) {
      const path = join(parent, entry.name);
      if (entry.name.startsWith(".")) leftOut.push(path);
      else if (entry.isDirectory()) folders.push(path);
      else (isFileOrLost(join(folder, path)) ? files : leftOut).push(path);
    }
  }
  return { files: files.sort(), leftOut: leftOut.sort() };
}

/** A dangling or circular link is reported by name, like an unreadable file. */
function isFileOrLost(path: string): boolean {
  return attempt(Error, () => statSync(path))?.isFile() !== false;
}

/** No record has a longer value. */
export const FILE_BYTES_MAX = 16 * 1024 * 1024;
/** The type that the runtime gives a file with an unknown extension. */
const UNKNOWN_TYPE = "application/octet-stream";

/** A file as a record. One that is gone by now, or that may not be read, is refused alone. */
function rowOf(folder: string, path: string, line: number): Row {
  const whole = join(folder, path);
  try {
    const { size } = statSync(whole);
    if (size > FILE_BYTES_MAX)
      return refusedRow(line, "value-too-large", `it has ${size} bytes; use \`hutch put --file\``);
    return recordOf(whole, path, line);
  } catch (error) {
    return refusedRow(line, "bad-request", systemReason(error));
  }
}

/** The path is the key, with slashes on every system. */
function recordOf(whole: string, path: string, line: number): Row {
  const key = path.split(sep).join("/");
  const bytes = readFileSync(whole);
  const text = utf8Text(bytes);
  const value = text === undefined ? { valueB64: bytes.toString("base64") } : { value: text };
  const { type } = Bun.file(whole);
  const record = { key, ...value, ...(type !== UNKNOWN_TYPE && { contentType: type }) };
  return { line, json: JSON.stringify(record), refusal: undefined };
}
