/**
 * The records of a file or a body, whatever form it has: tables, JSON on lines or in arrays,
 * compressed or not.
 */
import { HutchError } from "../base/errors.ts";
import { manifestEntries } from "../redis/dump/append-only.ts";
import { isDump } from "../redis/dump/rdb.ts";
import { BulkGetRows } from "./bulk-get-rows.ts";
import type { Quoting } from "./cells.ts";
import { checkDumpEnd, dumpRows } from "./dump-rows.ts";
import { EXPORT_IN_FULL } from "./dynamodb-response.ts";
import { beginsTable } from "./heading.ts";
import { type Escape, EscapedRows } from "./escaped-rows.ts";
import { JsonRows } from "./json-rows.ts";
import { KeyedRows } from "./keyed-rows.ts";
import { ROW_LENGTH_MAX, type Row, type RowReader } from "./row.ts";
import { SeenKeys } from "./seen-keys.ts";
import { TableRows } from "./table-rows.ts";
import { type Chunks, type Headed, appendOnlyRefusal, openBytes, readText } from "./text.ts";
import { type EpochExpiry, withUnsetExpiryRead } from "./unset-expiry.ts";
import type { ImportWarnings } from "./import-warnings.ts";

export interface RowOptions {
  /**
   * "" detects the format from the text. `csv` still accepts text that begins like JSON, since no
   * heading can.
   */
  readonly format?: "" | "csv" | "ndjson";
  /** The name of the file, or the media type, says CSV and not TSV. A table of one column does not show which it is. */
  readonly isNamedCsv?: boolean;
  /** Label of the character set of a text without a byte-order mark; "" for UTF-8. */
  readonly encoding?: string;
  /** A table escapes with backslashes, in one layer or in two. */
  readonly escape?: Escape | undefined;
  /** What quotes mean in a table. */
  readonly quoting?: Quoting | undefined;
  /** Columns of a table to leave out. */
  readonly skipColumns?: readonly string[];
  /** Where a row has its key, such as `id` or `_id.$oid` or `user,day`; "" where it has one of its own. */
  readonly keyField?: string;
  /** Every part of such a key may have a slash, and not only the last. */
  readonly allowsSlashes?: boolean;
  /** Where such a row has the time of its expiry; "" for none. */
  readonly expiryField?: string;
  /** What an expiry on or before 1970-01-01 means. Without it, such a row is refused. */
  readonly epochExpiry?: EpochExpiry | undefined;
  /** Remembers the keys that `keyField` finds; `requestKeys()` unless given. */
  readonly seenKeys?: SeenKeys;
  /** Collects what the user should be told. */
  readonly warnings?: ImportWarnings;
  /** Characters of one record; above: it is refused. */
  readonly lengthMax?: number;
  /** The bucket's limit, if it is known. A value in a dump that is far larger is not even decoded. */
  readonly valueBytesMax?: number;
  /** The database of a Redis dump to take. Any other input is refused if this is given. */
  readonly database?: number | undefined;
}

/** 8 MiB, which hold 786,432 keys: a node may run many imports at once. */
export function requestKeys(): SeenKeys {
  return new SeenKeys(8 * 1024 * 1024);
}

/**
 * In the order of the text, as many at a time as one piece of it completes.
 *
 * @throws HutchError `bad-request` where the whole cannot be read, before any record where the text is short
 */
export async function* readRows(
  chunks: Chunks,
  options: RowOptions = {},
): AsyncGenerator<readonly Row[]> {
  const bytes = await openBytes(chunks);
  const { lengthMax = ROW_LENGTH_MAX, valueBytesMax = Infinity, database, warnings } = options;
  if (options.expiryField && (!options.keyField || isDump(bytes.head)))
    throw new HutchError(
      "bad-request",
      "Cannot take the expiry from a field: that needs JSON or CSV, and --key (in a request ?key=)",
    );
  if (isDump(bytes.head))
    yield* dumpRows(bytes.chunks(), lengthMax, valueBytesMax, database, warnings);
  else yield* withKeys(textRows(bytes, options), options);
}

/** Makes records of the rows of a text. The options may name the field with their key. */
export async function* withKeys(
  batches: AsyncIterable<readonly Row[]>,
  options: RowOptions,
): AsyncGenerator<readonly Row[]> {
  const { keyField = "", seenKeys = requestKeys(), database } = options;
  if (database !== undefined)
    throw new HutchError("bad-request", "Cannot select a database: the input is no dump of Redis");
  const keyed = keyField === "" ? undefined : new KeyedRows(keyField, seenKeys, options);
  for await (const rows of batches) {
    const records = keyed === undefined ? rows : rows.flatMap((row) => keyed.recordsOf(row));
    yield records.map((row) => withUnsetExpiryRead(row, options.epochExpiry));
  }
  if (keyed !== undefined) yield keyed.end();
}

/** Reads all of the input, and throws where `readRows` would find only late that it is of another kind. */
export async function checkInput(chunks: Chunks, options: RowOptions): Promise<void> {
  const bytes = await openBytes(chunks);
  if (isDump(bytes.head)) return checkDumpEnd(bytes.chunks());
  const pieces =
    options.escape === "twice" ? textRows(bytes, options) : readText(bytes, options.encoding ?? "");
  while ((await pieces.next()).done !== true);
}

async function* textRows(bytes: Headed, options: RowOptions): AsyncGenerator<readonly Row[]> {
  let reader: RowReader | undefined;
  for await (const text of readText(bytes, options.encoding ?? "")) {
    // The first piece is long enough to tell, or it is all there is.
    reader ??= readerFor(text, options);
    yield reader.push(text);
  }
  yield reader?.end() ?? [];
}

function readerFor(text: string, options: RowOptions): RowReader {
  const {
    format = "",
    skipColumns = [],
    lengthMax = ROW_LENGTH_MAX,
    keyField = "",
    escape,
  } = options;
  const [line = ""] = text.trimStart().split(/[\r\n]/, 1);
  if (manifestEntries(line).length > 0) throw appendOnlyRefusal();
  // Its first item would pass for the heading of a table.
  if (line.startsWith("$ion_1_0"))
    throw new HutchError("bad-request", `Cannot read Amazon Ion; ${EXPORT_IN_FULL}`);
  // Text without JSON on any line is a table that lacks its heading, and is refused as such.
  const isTable =
    format === "csv"
      ? !/^[{[]/.test(line)
      : format === "" && line !== "" && (beginsTable(line) || !/^[ \t,\ufeff]*[{[]/m.test(text));
  if (!isTable && keyField === "")
    return new BulkGetRows(new JsonRows(lengthMax), options.warnings);
  // A key such as `Items.0.id.S` asks for each page of DynamoDB as one value.
  if (!isTable) return new JsonRows(lengthMax, !/^items\./i.test(keyField));
  const table = new TableRows(skipColumns, lengthMax, keyField !== "", options);
  return escape === undefined ? table : new EscapedRows(table, escape);
}
