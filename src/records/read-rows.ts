/**
 * The records of a file or a body, whatever form it has: tables, JSON on lines or in arrays,
 * compressed or not.
 */
import { HutchError } from "../base/errors.ts";
import { isDump } from "../redis/dump/rdb.ts";
import { dumpRows } from "./dump-rows.ts";
import { beginsTable } from "./heading.ts";
import { EscapedRows } from "./escaped-rows.ts";
import { JsonRows } from "./json-rows.ts";
import { keyedRow } from "./keyed-rows.ts";
import { ROW_LENGTH_MAX, type Row, type RowReader } from "./row.ts";
import { SeenKeys } from "./seen-keys.ts";
import { TableRows } from "./table-rows.ts";
import { type Chunks, type Headed, openBytes, readText } from "./text.ts";

export interface RowOptions {
  /**
   * "" detects the format from the text. `csv` still accepts text that begins like JSON, since no
   * heading can.
   */
  readonly format?: "" | "csv" | "ndjson";
  /** Label of the character set of a text without a byte-order mark; "" for UTF-8. */
  readonly encoding?: string;
  /** A table escapes with backslashes. */
  readonly isEscaped?: boolean;
  /** Columns of a table to leave out. */
  readonly skipColumns?: readonly string[];
  /** Where a row has its key, such as `id` or `_id.$oid` or `user,day`; "" where it has one of its own. */
  readonly keyField?: string;
  /** Remembers the keys that `keyField` finds; `requestKeys()` unless given. */
  readonly seenKeys?: SeenKeys;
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
  const { lengthMax = ROW_LENGTH_MAX, valueBytesMax = Infinity, database } = options;
  if (isDump(bytes.head))
    return yield* dumpRows(bytes.chunks(), lengthMax, valueBytesMax, database);
  if (database !== undefined)
    throw new HutchError("bad-request", "Cannot select a database: the input is no dump of Redis");
  const { keyField = "", seenKeys = requestKeys() } = options;
  for await (const rows of textRows(bytes, options))
    yield keyField === "" ? rows : rows.map((row) => keyedRow(row, keyField, seenKeys));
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

function readerFor(
  text: string,
  {
    format = "",
    skipColumns = [],
    lengthMax = ROW_LENGTH_MAX,
    keyField = "",
    isEscaped,
  }: RowOptions,
): RowReader {
  const [line = ""] = text.trimStart().split(/[\r\n]/, 1);
  // Text without JSON on any line is a table that lacks its heading, and is refused as such.
  const isTable =
    format === "csv"
      ? !/^[{[]/.test(line)
      : format === "" && line !== "" && (beginsTable(line) || !/^[ \t,\ufeff]*[{[]/m.test(text));
  if (!isTable) return new JsonRows(lengthMax);
  const table = new TableRows(skipColumns, lengthMax, keyField !== "");
  return isEscaped === true ? new EscapedRows(table) : table;
}
