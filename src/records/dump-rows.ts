/** Records out of a dump of Redis. A key counts as a line, so that messages can name it. */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import { utf8Text } from "../base/bytes.ts";
import { rfc3339 } from "../base/text/dates.ts";
import { HutchError } from "../base/errors.ts";
import { bytesOfText } from "../redis/byte-text.ts";
import { type DumpedKey, TrailingDataError, dumpedKeys } from "../redis/dump/rdb.ts";
import { encodeValue } from "../redis/values/typed-value.ts";
import { type Row, refusedRow } from "./row.ts";
import type { Chunks } from "./text.ts";
import type { ImportWarnings } from "./import-warnings.ts";

/** Rows are emitted when their number or their total length reaches these limits. */
const ROWS_TOGETHER = 256;
const LENGTH_TOGETHER = 1024 * 1024;
/** A packed collection of Redis takes less than so many times the bytes of its JSON. */
const PACKED_RATIO_MAX = 4;
/** More than the longest key. */
const KEY_ROOM_BYTES = 4096;
/** The end of the year 9999, the last that RFC 3339 can write. */
const EXPIRY_MS_MAX = 253_402_300_799_999;

/**
 * @param lengthMax characters of one record; a larger key is skipped while it is read, and refused alone
 * @param valueBytesMax of the bucket; a decoded collection takes many times its size in memory
 * @param selected the database to take; without it, the keys of any database but 0 are failures
 * @throws HutchError `bad-request` where the dump cannot be read on
 */
export async function* dumpRows(
  chunks: Chunks,
  lengthMax: number,
  valueBytesMax: number,
  selected: number | undefined,
  warnings?: ImportWarnings,
): AsyncGenerator<readonly Row[]> {
  const keptMax = Math.min(lengthMax, PACKED_RATIO_MAX * valueBytesMax + KEY_ROOM_BYTES);
  let rows: Row[] = [];
  let length = 0;
  let line = 0;
  const onLaterVersion = (version: number): void => {
    if (warnings !== undefined) warnings.laterVersion = version;
  };
  try {
    for await (const dumped of dumpedKeys(chunks, keptMax, onLaterVersion)) {
      line++;
      const row =
        dumped.database === (selected ?? 0)
          ? rowOf(dumped, line, lengthMax, keptMax)
          : otherDatabaseRow(dumped, line, selected !== undefined);
      rows.push(
        row.refusal === undefined
          ? row
          : { ...row, refusedKey: member("key", bytesOfText(dumped.key)) },
      );
      length += row.json.length;
      if (rows.length < ROWS_TOGETHER && length < LENGTH_TOGETHER) continue;
      yield rows;
      rows = [];
      length = 0;
    }
  } catch (cause) {
    if (!(cause instanceof DecodeError)) throw cause;
    if (!(cause instanceof TrailingDataError)) yield rows;
    throw new HutchError("bad-request", cause.message, { cause });
  }
  yield rows;
}

/**
 * Skips through a dump. Damage passes, because an import saves the keys before it and then reports it.
 *
 * @throws HutchError `bad-request` if data follows the dump
 */
export async function checkDumpEnd(chunks: Chunks): Promise<void> {
  try {
    const keys = dumpedKeys(chunks, 0);
    while ((await keys.next()).done !== true);
  } catch (cause) {
    if (cause instanceof TrailingDataError)
      throw new HutchError("bad-request", cause.message, { cause });
    if (!(cause instanceof DecodeError || cause instanceof HutchError)) throw cause;
  }
}

function otherDatabaseRow({ key, database }: DumpedKey, line: number, isUnselected: boolean): Row {
  const why = `${nameOf(key)} is in database ${database}, want 0; --database ${database} imports that one`;
  return { ...refusedRow(line, "bad-request", why), dumped: { expiresAtMs: 0, isUnselected } };
}

function nameOf(key: string): string {
  return JSON.stringify(textOf(key).slice(0, 64));
}

function rowOf(
  { key, value, expiresAtMs }: DumpedKey,
  line: number,
  lengthMax: number,
  keptMax: number,
): Row {
  const name = nameOf(key);
  const tooLarge = (max: number): Row =>
    refusedRow(line, "value-too-large", `${name} is longer than ${max} characters`);
  if (value === undefined) return tooLarge(keptMax);
  if (value.kind === "unsupported") return refusedRow(line, "bad-request", `${name} ${value.why}`);
  if (expiresAtMs > EXPIRY_MS_MAX)
    return refusedRow(line, "bad-ttl", `${name} expires after the year 9999`);
  const { bytes, contentType } = encodeValue(value);
  const record = {
    ...member("key", bytesOfText(key)),
    ...member("value", bytes),
    ...(contentType !== "" && { contentType }),
    ...(expiresAtMs !== 0 && { expiresAt: rfc3339(expiresAtMs) }),
  };
  const json = JSON.stringify(record);
  if (json.length > lengthMax) return tooLarge(lengthMax);
  const row = { line, json, refusal: undefined };
  return { ...row, dumped: { expiresAtMs, isUnselected: false } };
}

function textOf(text: string): string {
  return utf8Text(bytesOfText(text)) ?? text;
}

/** Encodes the bytes as a string if they are text, otherwise in base64. */
function member(name: string, bytes: Uint8Array): Readonly<Record<string, string>> {
  const text = utf8Text(bytes);
  return text === undefined ? { [`${name}B64`]: bytes.toBase64() } : { [name]: text };
}
