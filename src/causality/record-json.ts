/**
 * The whole causal state of a key as JSON, as in the lines of `export` and `import?mode=merge`. The encoding is
 * lossless: decode(encode(state)) equals the state, so importing twice changes nothing. The mark of a strong key is
 * omitted (`timeline.ts`), because a strong bucket imports plain writes and not states.
 *
 *   {"v":1,"entries":[{"actor":"<24 hex digits>","counterMax":9,"values":[
 *     {"counter":9,"value":"text"}                                 as text where the bytes are UTF-8, else "valueB64"
 *                                                                  (base64url)
 *     {"counter":8,"deleted":true}
 *     {"counter":7,"part":{"field":"tea","since":5,"total":3}}     or "memo", as drawn below
 *     {"counter":6,"large":{"size":734003200}}                     a value that lies in chunks: it is not in the export
 *     ... "hlc" (where not the counter), "expiresAtMs", "contentType", "contentEncoding", "meta":[["name","value"]]
 *   ]}]}
 *
 *   part   {"field":"tea","since":5,"total":3,"settledTo":6,"settled":1}     a part of a CRDT (`parts.ts`); no
 *          {"field":"tags","member":"new"}                                   "field" for the key itself
 *          {"field":"name","latest":"Ann"}
 *          {"field":"path","list":true}                                      the mark of a list
 *   memo   [{"field":"tea","at":7,"counts":[{"actor":"<24 hex digits>","counter":6,"amount":1}]}]
 *
 * The version is 2 if the state has a replacement that wins as a whole (`initial-parts.ts`), so that 0.13.0 refuses it.
 *
 * Unknown members are rejected, because they may carry data that this version cannot store. Strings and timestamps that
 * no client could have written are rejected too: they are returned as headers, and an invalid header would make the key
 * unreadable.
 */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import { EMPTY_BYTES, base64url, fromBase64url, utf8, utf8Text } from "../base/bytes.ts";
import { parseActor } from "./actor.ts";
import { isWholeReplacement } from "./initial-parts.ts";
import { type LargeValue, largeValueIn, manifestOf, shownMetadata } from "./large-value.ts";
import { NO_METADATA, type Payload, type PayloadMetadata } from "./payload.ts";
import {
  LIST_MARK,
  type Part,
  type SettledCount,
  type SettledField,
  WHOLE_KEY,
  decodeMemo,
  decodePart,
  encodeMemo,
  encodePart,
  isListMark,
} from "./parts.ts";
import type { Record } from "./record.ts";
import type { DottedValue, Entry } from "./siblings.ts";
import { unmarked } from "./timeline.ts";

/** The same limits as for writes. */
const CONTENT_TYPE_LENGTH_MAX = 256;
const CONTENT_ENCODING_LENGTH_MAX = 64;
const METADATA_BYTES_MAX = 4096;
const PRINTABLE = /^[\x20-\x7e]*$/;
const HEADER_NAME = /^[a-z0-9!#$%&'*+\-.^_`|~]+$/;
const CONTROL = /[\x00-\x08\x0a-\x1f\x7f]/;
/** The end of the year 9999, the last that RFC 3339 can write. */
const EXPIRES_AT_MS_MAX = 253_402_300_799_999;
/** The latest expiry that a Redis command stores; a restore takes whatever a cluster can hold. */
const SAVED_EXPIRES_AT_MS_MAX = 8.64e15;

export function recordToJson(record: Record): Members {
  return { v: versionOf(record), entries: record.map(entryToJson) };
}

function versionOf(record: Record): number {
  return record.some(isWholeReplacement) ? 2 : 1;
}

function entryToJson(entry: Entry<Payload>): Members {
  const values = entry.values.map(({ counter, payload }) => payloadToJson(counter, payload));
  return { actor: entry.actor, counterMax: entry.counterMax, values };
}

function payloadToJson(counter: number, payload: Payload): Members {
  const meta = shownMetadata(unmarked(payload).meta);
  const json: { [name: string]: unknown } = { counter };
  if (payload.hlc !== counter) json["hlc"] = payload.hlc;
  if (payload.expiresAtMs !== 0) json["expiresAtMs"] = payload.expiresAtMs;
  if (payload.contentType !== "") json["contentType"] = payload.contentType;
  if (payload.contentEncoding !== "") json["contentEncoding"] = payload.contentEncoding;
  if (meta.length > 0) json["meta"] = meta;
  return Object.assign(json, contentToJson(payload));
}

function contentToJson({ piece, isTombstone, value, meta }: Payload): Members {
  if (piece === "part") return { part: partToJson(value) };
  if (piece === "memo") return { memo: decodeMemo(value) };
  if (isTombstone) return { deleted: true };
  const large = largeValueIn({ value, meta });
  if (large !== undefined) return { large: { size: large.sizeBytes } };
  const text = utf8Text(value);
  return text === undefined ? { valueB64: base64url(value) } : { value: text };
}

/** Returns the large value for a JSON entry, which has its size. A restore may add its digest, in base64url. */
type LargeOf = (sizeBytes: number, digest: Uint8Array | undefined) => LargeValue;

/**
 * Throws `DecodeError` for anything that `recordToJson` does not make.
 *
 * @param largeOf given for a backup, and called for each large value in order; without it a large value is refused
 */
export function recordFromJson(json: unknown, largeOf?: LargeOf): Record {
  const { v, entries } = members(json, ["v", "entries"]);
  if (v !== 1 && v !== 2) throw new DecodeError(`Cannot read exported key: version ${String(v)}`);
  // A restore takes whatever a cluster can hold, so only the length of a line limits the entries.
  const record = list(entries, "entries", Infinity).map((entry) => entryFromJson(entry, largeOf));
  if (record.length === 0) throw new DecodeError("Cannot read exported key: no entries");
  for (let i = 1; i < record.length; i++)
    if (record[i - 1]!.actor >= record[i]!.actor) throw wrong("entries", "sorted by actor");
  if (v !== versionOf(record)) throw wrong("v", String(versionOf(record)));
  for (const entry of record)
    if (!isWholeReplacement(entry) && entry.values.some(({ payload }) => marksList(payload)))
      throw wrong("list", "in the entry of a replacement");
  return record;
}

function marksList({ piece, value }: Payload): boolean {
  return piece === "part" && isListMark(decodePart(value));
}

function entryFromJson(json: unknown, largeOf?: LargeOf): Entry<Payload> {
  const { actor, counterMax, values } = members(json, ["actor", "counterMax", "values"]);
  const max = positiveInteger(counterMax, "counterMax");
  const decoded = list(values, "values", Infinity).map((value) => valueFromJson(value, largeOf));
  decoded.forEach((value, i) => {
    const before = i === 0 ? 0 : decoded[i - 1]!.counter;
    if (value.counter <= before || value.counter > max)
      throw wrong("counters", "ascending and at most counterMax");
  });
  return { actor: parseActor(text(actor, "actor")), counterMax: max, values: decoded };
}

const CONTENTS = ["deleted", "value", "valueB64", "part", "memo", "large"];
const PROPERTIES = ["hlc", "expiresAtMs", "contentType", "contentEncoding", "meta"];
const VALUE_MEMBERS = ["counter", ...PROPERTIES, ...CONTENTS];

function valueFromJson(json: unknown, largeOf?: LargeOf): DottedValue<Payload> {
  const found = members(json, VALUE_MEMBERS);
  const { hlc, expiresAtMs, contentType, contentEncoding, meta, deleted, part, memo } = found;
  const { large } = found;
  if (large !== undefined && largeOf === undefined)
    throw new DecodeError(
      "Cannot read exported key: exports have no values that lie in chunks; write the value with its own PUT",
    );
  const counter = positiveInteger(found["counter"], "counter");
  const payload: Payload = {
    isTombstone: deleted === true || memo !== undefined,
    ...(part !== undefined && { piece: "part" }),
    ...(memo !== undefined && { piece: "memo" }),
    hlc: hlc === undefined ? counter : positiveInteger(hlc, "hlc"),
    expiresAtMs: expiresAtMs === undefined ? 0 : expiryFromJson(expiresAtMs, largeOf !== undefined),
    contentType: headerFromJson(contentType, "contentType", CONTENT_TYPE_LENGTH_MAX),
    contentEncoding: headerFromJson(
      contentEncoding,
      "contentEncoding",
      CONTENT_ENCODING_LENGTH_MAX,
    ),
    meta: meta === undefined ? NO_METADATA : metadataFromJson(meta),
    value: bytesFromJson(found),
  };
  if (large === undefined || largeOf === undefined) return { counter, payload };
  const { size, digest } = members(large, ["size", "digest"]);
  const value = largeOf(positiveInteger(size, "size"), digestFromJson(digest));
  return { counter, payload: { ...payload, ...manifestOf(value, payload.meta) } };
}

function digestFromJson(json: unknown): Uint8Array | undefined {
  if (json === undefined) return undefined;
  const digest = fromBase64url(text(json, "digest"));
  if (digest?.length !== 16) throw wrong("digest", "16 bytes in base64url");
  return digest;
}

function bytesFromJson(found: Members): Uint8Array {
  const { deleted, value, valueB64, part, memo, large } = found;
  if (CONTENTS.filter((name) => found[name] !== undefined).length !== 1)
    throw wrong("value", `exactly one of ${CONTENTS.join(", ")}`);
  if (part !== undefined) return partFromJson(part);
  if (memo !== undefined) return memoFromJson(memo);
  if (deleted === true || large !== undefined) return EMPTY_BYTES;
  if (value !== undefined) return utf8(text(value, "value"));
  const bytes = fromBase64url(text(valueB64, "valueB64"));
  if (bytes === undefined) throw wrong("valueB64", "base64url");
  return bytes;
}

function expiryFromJson(json: unknown, isSaved: boolean): number {
  const expiresAtMs = positiveInteger(json, "expiresAtMs");
  if (expiresAtMs > (isSaved ? SAVED_EXPIRES_AT_MS_MAX : EXPIRES_AT_MS_MAX))
    throw wrong("expiresAtMs", "before the year 10000");
  return expiresAtMs;
}

/** Returns "" if the member is absent. */
function headerFromJson(json: unknown, name: string, lengthMax: number): string {
  const value = json === undefined ? "" : text(json, name);
  if (value.length > lengthMax || !PRINTABLE.test(value))
    throw wrong(name, `at most ${lengthMax} printable ASCII characters`);
  return value;
}

function metadataFromJson(json: unknown): PayloadMetadata {
  const meta = list(json, "meta", 4096).map(pairFromJson);
  const bytes = meta.reduce((sum, [name, value]) => sum + name.length + utf8(value).length, 0);
  if (bytes > METADATA_BYTES_MAX) throw wrong("meta", `at most ${METADATA_BYTES_MAX} bytes`);
  return meta;
}

function pairFromJson(pair: unknown): readonly [string, string] {
  const [name, value, ...rest] = list(pair, "meta pair", 2);
  if (rest.length > 0) throw wrong("meta pair", "a name and a value");
  const [nameText, valueText] = [text(name, "meta name"), text(value, "meta value")];
  if (!HEADER_NAME.test(nameText)) throw wrong("meta name", "a header name");
  if (CONTROL.test(valueText) || valueText !== valueText.trim())
    throw wrong("meta value", "without control characters and space around it");
  return [nameText, valueText];
}

// CRDT parts and memos.

const COUNTS_MAX = 10_000;

function partToJson(bytes: Uint8Array): Members {
  const part = decodePart(bytes);
  const field = part.field === WHOLE_KEY ? {} : { field: part.field };
  if (isListMark(part)) return { ...field, list: true };
  if (part.type !== "count") return { ...field, [part.type]: JSON.parse(part.json) as unknown };
  const { since, total, settledTo, settled } = part;
  return { ...field, since, total, ...(settledTo === 0 ? {} : { settledTo, settled }) };
}

/** Throws `DecodeError` for anything that `partToJson` does not make. */
function partFromJson(json: unknown): Uint8Array {
  const part = encodePart(readPart(json));
  decodePart(part);
  return part;
}

function readPart(json: unknown): Part {
  const found = members(json, PART_MEMBERS);
  const { field: name = WHOLE_KEY, since, total, settledTo, settled } = found;
  const field = text(name, "field");
  const type = TEXT_TYPES.find((one) => found[one] !== undefined);
  if (type !== undefined) {
    if (Object.keys(found).length > (field === WHOLE_KEY ? 1 : 2))
      throw wrong("part", "of one kind");
    if (type !== "list") return { type, field, json: JSON.stringify(found[type]) };
    if (found[type] !== true) throw wrong("list", "true");
    return { type: "member", field, json: LIST_MARK };
  }
  return {
    type: "count",
    field,
    since: positiveInteger(since, "since"),
    total: whole(total, "total"),
    settledTo: settledTo === undefined ? 0 : positiveInteger(settledTo, "settledTo"),
    settled: settledTo === undefined ? 0 : whole(settled, "settled"),
  };
}

const TEXT_TYPES = ["member", "latest", "list"] as const;
const PART_MEMBERS = ["field", "since", "total", "settledTo", "settled", ...TEXT_TYPES];

/** Throws `DecodeError` for anything that is not a memo. */
function memoFromJson(json: unknown): Uint8Array {
  const memo = encodeMemo(list(json, "memo", COUNTS_MAX).map(settledFieldFromJson));
  decodeMemo(memo);
  return memo;
}

function settledFieldFromJson(json: unknown): SettledField {
  const found = members(json, ["field", "at", "counts"]);
  const counts = list(found["counts"], "counts", COUNTS_MAX).map(settledCountFromJson);
  return { field: text(found["field"], "field"), at: positiveInteger(found["at"], "at"), counts };
}

function settledCountFromJson(json: unknown): SettledCount {
  const found = members(json, ["actor", "counter", "amount"]);
  return {
    actor: parseActor(text(found["actor"], "actor")),
    counter: positiveInteger(found["counter"], "counter"),
    amount: whole(found["amount"], "amount"),
  };
}

function whole(json: unknown, name: string): number {
  if (!Number.isSafeInteger(json)) throw wrong(name, "a whole number");
  return json as number; // just checked
}

// Primitive readers. Each throws `DecodeError` for a value of the wrong type.

type Members = { readonly [name: string]: unknown };

function members(json: unknown, allowed: readonly string[]): Members {
  if (typeof json !== "object" || json === null || Array.isArray(json))
    throw wrong("exported key", "an object");
  for (const name of Object.keys(json))
    if (!allowed.includes(name))
      throw new DecodeError(`Cannot read exported key: unknown member "${name}"`);
  return json as Members; // an object, as checked
}

function list(json: unknown, name: string, countMax: number): readonly unknown[] {
  if (!Array.isArray(json) || json.length > countMax) throw wrong(name, "a list within bounds");
  return json;
}

function text(json: unknown, name: string): string {
  if (typeof json !== "string") throw wrong(name, "a string");
  return json;
}

function positiveInteger(json: unknown, name: string): number {
  if (!Number.isSafeInteger(json) || (json as number) <= 0) throw wrong(name, "a positive integer");
  return json as number; // just checked
}

function wrong(name: string, expected: string): DecodeError {
  return new DecodeError(`Cannot read exported key: "${name}" must be ${expected}`);
}
