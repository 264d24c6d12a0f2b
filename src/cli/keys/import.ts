/**
 * `hutch import`: the records of a file into a bucket, through `transfer/pipeline.ts`, resumable.
 *
 * A file is read twice: first to check it, so that one in another character set, or an append-only
 * file of Redis, changes nothing.
 * Then, after each page that the node has acknowledged, FILE.hutch-progress says
 * which record comes next (`import-progress.ts`).
 * A page whose response was lost is sent again; importing a record is
 * idempotent, and `increment-sender.ts` makes an increment so.
 */
import { utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { QUOTINGS } from "../../records/cells.ts";
import { isStillEscaped } from "../../records/escaped-rows.ts";
import { decodedKey, failedKey } from "../../records/failed-key.ts";
import { LeftOut } from "../../records/left-out.ts";
import { asCrdt, isConsulRecord, onOneLine, readMembers } from "../../records/members.ts";
import type { RowOptions } from "../../records/read-rows.ts";
import type { Row } from "../../records/row.ts";
import { SeenKeys } from "../../records/seen-keys.ts";
import { EPOCH_EXPIRIES } from "../../records/unset-expiry.ts";
import { checkBucket, urlsFrom } from "../console/connect.ts";
import { sendAs } from "../console/credentials.ts";
import { EXIT } from "../console/exit-codes.ts";
import { Progress } from "../console/progress.ts";
import { counted } from "../console/table.ts";
import { complain, note } from "../console/terminal.ts";
import type { Bookmark } from "../../backup/transfer/bookmark.ts";
import { Coordinators } from "../../backup/transfer/coordinators.ts";
import type { Line, Page, PageAnswer } from "../../backup/transfer/page.ts";
import { Pipeline, type Sink } from "../../backup/transfer/pipeline.ts";
import { Report, addCounts, adviceOn, countsText } from "../../backup/transfer/report.ts";
import { Witnesses } from "../../backup/transfer/witnesses.ts";
import { type Options, numberIfGiven } from "../console/option-values.ts";
import { sourceAt } from "./import-path.ts";
import { type Place, bookmarkOf, isBefore, placeOf } from "./import-progress.ts";
import { importRequest, readPageAnswer } from "./import-request.ts";
import { INCREMENT, keyBytesIn } from "./import-rows.ts";
import type { ImportSource } from "./import-source.ts";
import { IncrementSender } from "./increment-sender.ts";
import { ImportWarnings } from "../../records/import-warnings.ts";

/** The usual start of a record, which gives its key without parsing. */
const PLAIN_START = /^\{"key":"([^"\\]*)","(record|value)":/;
/** For the keys that `--key` finds: 12,582,912 of them. The command says how many came beyond that. */
const SEEN_KEYS_BYTES_MAX = 128 * 1024 * 1024;
/** Tables, compressed or not. Any other format is detected from its first line. */
const TABLE_NAME = /\.(?:csv|tsv|tab|txt)(?:\.gz)?$/i;
const CSV_NAME = /\.csv(?:\.gz)?$/i;
const DUMP_NAME = /\.rdb(?:\.gz)?$/i;
/**
 * They would meet all further records too. `forbidden` and `cache-full` are not among them: a token may cover only
 * some keys, and a full cache may take a smaller record, or one on another node.
 */
const BUCKET_REFUSALS: readonly string[] = [
  "read-only",
  "quota-exceeded",
  "disk-full",
  "kind-not-chosen",
  "too-many-buckets",
];

export async function importFile(bucket: string, file: string, options: Options): Promise<void> {
  checkBucket(bucket);
  const nodes = new Coordinators(urlsFrom(options), sendAs(options));
  const reading = rowOptionsOf(file, options);
  const source = await sourceAt(file, reading, options["asFiles"] === true);
  if (DUMP_NAME.test(file)) await checkDatabase(bucket, source, reading);
  await source.check?.(reading);
  const bookmark = await bookmarkOf(nodes.given, bucket, source, options);
  // A reading remembers the keys that it has seen, so another pass needs its own.
  const rows = (): AsyncIterable<readonly Row[]> => source.rows(rowOptionsOf(file, options));
  const place = await placeOf(nodes.given, bucket, bookmark, rows, options);
  if (place.line > 1 || place.record !== undefined) note(`resuming at line ${place.line}`);
  if (place.failed) note(`before the interruption: failed ${place.failed}`);
  const sink = new ImportSink(nodes.given, bucket, modeOf(options), source, bookmark, place);
  try {
    await new Pipeline(nodes, sink)
      .run(linesFrom(reading.warnings.watching(source.rows(reading)), place, options))
      .finally(() => sink.stop());
  } catch (error) {
    if (sink.hasIncrements && !bookmark.isKept)
      note("hutch: warning: the import cannot resume, so a repeat applies its increments again");
    if (!(error instanceof HutchError) || !sink.fatal.includes(error.code)) throw error;
    note(`the import has stopped, because bucket ${bucket} takes no more records`);
    complain(error);
    // Scripts know this code for any record that is refused.
    process.exitCode = EXIT.refused;
    return;
  }
  bookmark.remove();
  const { expired, otherDatabases } = sink.leftOut;
  if (expired > 0) note(`left out ${counted(expired, "key")} that had expired`);
  if (otherDatabases > 0) note(`left out ${counted(otherDatabases, "key")} of other databases`);
  for (const text of reading.warnings.texts()) note(`hutch: warning: ${text}`);
  if (sink.hasConsulRecords)
    note('read the records with "flags" as those of Consul, and decoded their values from base64');
  // cqlsh encloses cells in quotes.
  if (reading.escape === "backslash" && reading.quoting !== "none" && sink.hasEscapes)
    note(
      "hutch: warning: some texts still look escaped; cqlsh on Python 3.10 or later needs --escape-twice",
    );
  const { uncheckedCount } = reading.seenKeys;
  if (uncheckedCount > 0)
    note(
      `too many keys to remember: the last ${uncheckedCount} rows may have overwritten each other`,
    );
  if (sink.failed > 0) process.exitCode = EXIT.refused;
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
  if (named === undefined || reading.database !== undefined) return;
  if (await hasKeysOf(source, { ...reading, database: Number(named) }))
    throw new HutchError(
      "usage",
      `Cannot tell which database to import into ${bucket}: the dump has keys of database ${named}; ` +
        `add --database ${named}, or --database 0`,
    );
  note(`hutch: warning: this imports database 0; --database ${named} selects the other one`);
}

async function hasKeysOf(source: ImportSource, reading: RowOptions): Promise<boolean> {
  if (source.fingerprint === undefined) return false;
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
  const { format, encoding, escape, escapeTwice, skipColumns, key, expiryField } = options;
  const isTable = format === "csv" || (format === undefined && TABLE_NAME.test(file));
  return {
    format: isTable ? "csv" : format === "ndjson" ? "ndjson" : "",
    isNamedCsv: CSV_NAME.test(file),
    encoding: String(encoding ?? ""),
    escape: escapeTwice === true ? "twice" : escape === true ? "backslash" : undefined,
    quoting: QUOTINGS.find((quoting) => quoting === options["quoting"]),
    skipColumns: String(skipColumns ?? "").split(","),
    keyField: String(key ?? ""),
    allowsSlashes: options["allowSlashes"] === true,
    expiryField: String(expiryField ?? ""),
    epochExpiry: EPOCH_EXPIRIES.find((meaning) => meaning === options["epochExpiry"]),
    database: numberIfGiven(options, "database", undefined, 0),
    seenKeys: new SeenKeys(SEEN_KEYS_BYTES_MAX),
    warnings: new ImportWarnings(Date.now()),
  };
}

interface ImportLine extends Line {
  readonly row: Row;
  /** Its number, from 0. */
  readonly record: number;
}

/** New writes stay with one coordinator: through two, the later record of a key could become a sibling or lose. */
async function* linesFrom(
  batches: AsyncIterable<readonly Row[]>,
  place: Place,
  options: Options,
): AsyncGenerator<readonly ImportLine[]> {
  const isMerging = modeOf(options) !== "write";
  const done = new Set(place.done);
  let count = 0;
  for await (const rows of batches)
    yield rows.flatMap((read) => {
      const record = count++;
      if (isBefore(place, read, record) || done.has(record)) return [];
      const row = onOneLine(options["crdt"] === true ? asCrdt(read) : read);
      const { json, refusal } = row;
      const [, key = keyOf(row), content] = PLAIN_START.exec(json) ?? [];
      const isIncrement = content === undefined && INCREMENT.test(json);
      const isForAnyNode = isMerging && content === "record";
      return { row, record, key, bytes: json.length, refusal, isIncrement, isForAnyNode };
    });
}

/** Both spellings of a key give the same text. */
function keyOf({ json, refusal }: Row): string | undefined {
  if (refusal !== undefined) return undefined;
  const { key, keyB64 = "" } = attempt(HutchError, () => readMembers(json)) ?? {};
  const bytes = decodedKey(keyB64);
  return key ?? (bytes && (utf8Text(bytes) ?? bytes.toHex()));
}

function keyBytesOf({ row }: ImportLine): Uint8Array | undefined {
  return keyBytesIn(attempt(HutchError, () => readMembers(row.json)) ?? {});
}

class ImportSink implements Sink<ImportLine> {
  readonly leftOut = new LeftOut();
  hasEscapes = false;
  hasConsulRecords = false;
  readonly #report = new Report();
  readonly #progress = new Progress();
  readonly #bucket: string;
  readonly #mode: string | undefined;
  readonly #source: ImportSource;
  readonly #bookmark: Bookmark;
  readonly #witnesses: Witnesses;
  readonly #increments: IncrementSender;
  /** The last position that was saved, without an unsettled page. */
  #place: Place;
  #hasIncrements: boolean;
  #done: readonly number[];
  /** Failures of an earlier run, and those that a node has only counted. */
  #unnamedCount: number;
  #imported = 0;
  #droppedCount: number;

  constructor(
    client: Client,
    bucket: string,
    mode: string | undefined,
    source: ImportSource,
    bookmark: Bookmark,
    from: Place,
  ) {
    this.#bucket = bucket;
    this.#mode = mode;
    this.#source = source;
    this.#bookmark = bookmark;
    this.#witnesses = new Witnesses(client, bucket, from.witnesses);
    this.#increments = new IncrementSender(bucket, mode, from.unsettled);
    this.#place = { ...from, witnesses: this.#witnesses.all, unsettled: undefined };
    this.#hasIncrements = from.hasIncrements === true;
    this.#done = from.done ?? [];
    this.#unnamedCount = from.failed ?? 0;
    this.#droppedCount = from.dropped ?? 0;
    Object.assign(this.leftOut, from.leftOut);
    Object.assign(this.#report.counts, from.counts);
  }

  /** An import with increments cannot be repeated once it has ended, so it stops at a full cache, and can resume. */
  get fatal(): readonly string[] {
    return this.#hasIncrements ? [...BUCKET_REFUSALS, "cache-full"] : BUCKET_REFUSALS;
  }

  get hasIncrements(): boolean {
    return this.#hasIncrements;
  }

  get failed(): number {
    return this.#report.failed + this.#unnamedCount;
  }

  async post(client: Client, lines: readonly ImportLine[]): Promise<PageAnswer> {
    if (!lines.some(({ isIncrement }) => isIncrement)) {
      const texts = lines.map(({ row }) => row.json);
      const isFromRedis = lines.some(({ row }) => row.dumped !== undefined);
      const request = importRequest(this.#bucket, this.#mode, texts, { isFromRedis });
      return client.exchange(request, readPageAnswer);
    }
    this.#hasIncrements = true;
    return this.#increments.post(client, lines, (unsettled) => {
      if (this.#bookmark.isKept)
        this.#bookmark.save({ ...this.#place, hasIncrements: true, unsettled } satisfies Place);
    });
  }

  nameOf({ row }: ImportLine): string {
    return this.#source.nameOf(row.line);
  }

  report(page: Page<ImportLine>): void {
    const { lines, open, failures, unlistedCount, expiredCount = 0 } = page;
    for (const [line, { code, detail }] of [...failures].sort(([a], [b]) => a.record - b.record))
      if (!this.leftOut.takes(line.row, code, Date.now()))
        this.#report.fail(this.nameOf(line), `${code}: ${detail}${this.#keyText(line)}`);
    addCounts(this.#report.counts, page.counts);
    this.#imported += lines.length - open.length - failures.size - unlistedCount - expiredCount;
    this.#unnamedCount += unlistedCount;
    this.#droppedCount += page.droppedCount;
    this.leftOut.expired += expiredCount;
    this.hasEscapes ||= lines.some((line) => !line.isForAnyNode && isStillEscaped(line.row));
    this.hasConsulRecords ||= lines.some((line) => !line.isForAnyNode && isConsulRecord(line.row));
    if (open.length === 0) this.#increments.settle();
    if (page.hasIncrement && this.#bookmark.isKept) this.#saveIncrements(page);
  }

  /** Such a page is in flight alone, so all earlier ones are done. The source may fail before the next checkpoint. */
  #saveIncrements(page: Page<ImportLine>): void {
    const { lines, open } = page;
    const { record, row } = lines.at(-1)!;
    if (open.length === 0) return this.#save(record + 1, row.line + 1);
    if (open.length < lines.length) return this.#saveWithin(page);
    if (this.#increments.unsettled !== undefined) return;
    // The page was refused as a whole.
    if (this.#place.record === undefined && this.#place.line === 1) this.#bookmark.remove();
    else this.#bookmark.save(this.#place);
  }

  /** It ends the line of a failure, whose start is what scripts read. The name of a file is its key already. */
  #keyText(line: ImportLine): string {
    const { key, keyB64 } = failedKey(
      line.row,
      attempt(HutchError, () => readMembers(line.row.json)),
    );
    if (keyB64 !== undefined) return ` (key base64:${keyB64})`;
    return key === undefined || key === this.nameOf(line) ? "" : ` (key ${JSON.stringify(key)})`;
  }

  /** A quota may end the import in the middle of a page, whose increments the next run must not repeat. */
  #saveWithin({ lines, open }: Page<ImportLine>): void {
    const done = new Set(lines).difference(new Set(open));
    this.#done = [...this.#done, ...Array.from(done, ({ record }) => record)];
    this.#save(lines[0]!.record, lines[0]!.row.line);
  }

  async checkpoint(next: ImportLine, done: Page<ImportLine>): Promise<void> {
    if (this.#bookmark.isKept) await this.#witnesses.sample(() => done.taken, keyBytesOf);
    this.#save(next.record, next.row.line);
    this.#progress.counted(this.#source.share, next.row.line, "lines");
  }

  #save(record: number, line: number): void {
    this.#done = this.#done.filter((later) => later >= record);
    const { failed, leftOut } = this;
    const { counts } = this.#report;
    const moved = {
      witnesses: this.#witnesses.all,
      hasIncrements: this.#hasIncrements,
      done: this.#done,
      dropped: this.#droppedCount,
    };
    this.#place = structuredClone({ record, line, failed, leftOut, counts, ...moved });
    this.#bookmark.save({ ...this.#place, unsettled: this.#increments.unsettled } satisfies Place);
  }

  /** An imported record may have changed nothing, so any other outcome than `restored` is shown. */
  stop(): void {
    this.#progress.stop(`imported ${this.#imported}, failed ${this.failed}`);
    const { counts } = this.#report;
    if (Object.values({ ...counts, restored: 0 }).some(Boolean)) note(countsText(counts, false));
    for (const advice of adviceOn(counts, "--mode write", "--mode write")) note(advice);
    if (this.#droppedCount > 0)
      note(
        `hutch: warning: dropped ${counted(this.#droppedCount, "sibling")}, ` +
          "and kept only the latest write or delete of each key",
      );
  }
}
