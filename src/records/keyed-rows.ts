/**
 * Rows that have their key among their fields: the row as a whole becomes the value.
 *
 *   by "_id"        {"_id":{"$oid":"507f"},"age":42}          ->   {"key":"507f","value":{"_id":...,"age":42}}
 *   by "id"         {"Item":{"id":{"S":"7"},"n":{"N":"1"}}}   ->   {"key":"7","value":{"id":"7","n":1}}, of DynamoDB
 *   by "user,day"   {"user":"ann","day":3}                    ->   {"key":"ann/3","value":{"user":"ann","day":3}}
 *
 * A field may be spelled otherwise in the row, as `User ID` for `user_id`, if only one of its fields fits.
 * A row whose key an earlier row had is refused, because it would overwrite that row.
 * So is one with a slash before the last part of its key, because the prefix `acme/` would list the rows of `acme/hr`.
 * A row without the key may still be an item of DynamoDB, or a response or a request with several.
 */
import { HutchError, attempt } from "../base/errors.ts";
import { parseInstant, rfc3339 } from "../base/text/dates.ts";
import { dynamoDbItem, isObject, plainItem } from "./dynamodb-item.ts";
import { batchItems } from "./dynamodb-request.ts";
import { dynamoDbAdvice, dynamoDbResponse } from "./dynamodb-response.ts";
import { literalAt, numberText } from "./number-text.ts";
import { type Row, refusedRow } from "./row.ts";
import type { SeenKeys } from "./seen-keys.ts";
import type { ImportWarnings } from "./import-warnings.ts";

const MONGO_WRAPPERS: readonly string[] = ["$oid", "$numberInt", "$numberLong", "$uuid"];
const SHOWN_MAX = 64;
const FIELDS_SHOWN_MAX = 8;
/** In an object with more fields, only the exact name is looked for. */
const FIELDS_COMPARED_MAX = 4096;
/** A leading one is part of the name, because MongoDB's `_id` is not `id`. */
const WORD_SEPARATOR = /(?!^)[\s_-]/g;
/** From 1973 to 5138. A shorter number is rather a duration, and a longer one has milliseconds. */
const UNIX_SECONDS = /^\d{9,11}(?:\.\d+)?$/;
const DYNAMODB_TTL_AGE_MS_MAX = 5 * 365 * 24 * 3_600_000;
/** Such a row gets the default TTL. */
const MISSING: readonly unknown[] = [undefined, null, ""];
/** The usual ways to say that a row never expires. */
const NEVER: readonly unknown[] = [0, "0", -1, "-1"];
const NEVER_MEMBER = ',"ttl":"never"';

/** A field of the key that holds neither a text nor a number. */
interface MissingKey {
  readonly field: string;
  readonly found: unknown;
}

interface KeyedOptions {
  /** "" for none. */
  readonly expiryField?: string;
  readonly allowsSlashes?: boolean;
  readonly warnings?: ImportWarnings;
}

export class KeyedRows {
  readonly #allowsSlashes: boolean;
  readonly #fields: string;
  readonly #expiryField: string;
  readonly #seenKeys: SeenKeys;
  readonly #warnings: ImportWarnings | undefined;
  /** The line of the latest record; 0 before the first. */
  #lastLine = 0;
  #hasFoundExpiry = false;
  /** The failure to report if no further response follows. */
  #unfinished: Row | undefined;

  /** @param fields one, or several with commas between them */
  constructor(fields: string, seenKeys: SeenKeys, options: KeyedOptions) {
    const { expiryField = "", allowsSlashes = false, warnings } = options;
    this.#fields = fields;
    this.#expiryField = expiryField;
    this.#allowsSlashes = allowsSlashes;
    this.#seenKeys = seenKeys;
    this.#warnings = warnings;
  }

  recordsOf(row: Row): Row[] {
    const { line, json, refusal } = row;
    if (refusal !== undefined) return [row];
    const given: unknown = attempt(Error, () => JSON.parse(json));
    // The reader of its members reports the error.
    if (given === undefined) return [row];
    const item = dynamoDbItem(given);
    if (item !== undefined) return [this.#ofItem(line, item)];
    const key = keyIn(json, given, this.#fields);
    if (Array.isArray(key)) return [this.#record(line, key, json, given)];
    const items = this.#itemsIn(line, given);
    return items?.map((each) => this.#ofItem(line, each)) ?? [withoutKey(line, key, given)];
  }

  /** The failures that only the end of the input shows. */
  end(): Row[] {
    const rows = this.#unfinished === undefined ? [] : [this.#unfinished];
    if (this.#expiryField === "" || this.#hasFoundExpiry || this.#lastLine === 0) return rows;
    const why = `no row has the field ${shown(this.#expiryField)}, so none got an expiry; check its name`;
    return [...rows, refusedRow(this.#lastLine, "bad-request", why)];
  }

  #itemsIn(line: number, given: unknown): readonly string[] | undefined {
    const response = dynamoDbResponse(given);
    if (response === undefined) {
      const item = plainItem(given);
      return item === undefined ? batchItems(given) : [item];
    }
    const { items, continuation } = response;
    this.#unfinished = continuation === undefined ? undefined : unfinished(line, continuation);
    return items;
  }

  #ofItem(line: number, json: string): Row {
    const item: unknown = JSON.parse(json);
    const key = keyIn(json, item, this.#fields);
    return Array.isArray(key)
      ? this.#record(line, key, json, item, true)
      : withoutKey(line, key, item);
  }

  #record(
    line: number,
    parts: readonly string[],
    value: string,
    parsed: unknown,
    isItem = false,
  ): Row {
    const key = parts.join("/");
    const slashed = parts.slice(0, -1).find((part) => part.includes("/"));
    if (slashed !== undefined && !this.#allowsSlashes)
      return { ...withSlash(line, slashed), refusedKey: { key } };
    if (!this.#seenKeys.add(key))
      return { ...repeated(line, key, this.#fields), refusedKey: { key } };
    if (parts.length > 1) this.#warnings?.seeCompositeKey(parts, this.#fields);
    const field = this.#expiryField;
    const expiry = field === "" ? undefined : expiryIn(parsed, field);
    this.#lastLine = line;
    this.#hasFoundExpiry ||= expiry !== undefined;
    const member =
      isItem && this.#isIgnoredTtl(expiry)
        ? NEVER_MEMBER
        : expiryMember(unwrapped(memberOf(expiry, "$date") ?? expiry));
    if (member === undefined) {
      const why = `${shown(field)} holds ${shown(expiry)}: want a time in Unix seconds or RFC 3339`;
      return { ...refusedRow(line, "bad-ttl", why), refusedKey: { key } };
    }
    return {
      line,
      json: `{"key":${JSON.stringify(key)},"value":${value}${member}}`,
      refusal: undefined,
    };
  }

  /** Counts a past TTL whose item DynamoDB has kept. */
  #isIgnoredTtl(expiry: unknown): boolean {
    const warnings = this.#warnings;
    if (warnings === undefined || MISSING.includes(expiry) || NEVER.includes(expiry)) return false;
    const isIgnored =
      typeof expiry === "number"
        ? expiry * 1000 < warnings.nowMs - DYNAMODB_TTL_AGE_MS_MAX
        : (instantOf(expiry) ?? Infinity) < warnings.nowMs;
    if (isIgnored) warnings.ignoredTtlCount++;
    return isIgnored;
  }
}

/** MongoDB writes a date up to 1970 as milliseconds, whose 0 is a date and does not say never. */
function expiryIn(row: unknown, field: string): unknown {
  const expiry = pathOf(field, row).reduce(memberOf, row);
  const date = JSON.stringify(unwrapped(memberOf(expiry, "$date"))) ?? "";
  const [, ms] = /^"?(0|-\d{1,14})"?$/.exec(date) ?? [];
  return ms === undefined ? expiry : rfc3339(Number(ms));
}

function keyIn(json: string, row: unknown, fields: string): string[] | MissingKey {
  const parts: string[] = [];
  for (const field of namesIn(fields, ",", row)) {
    const path = pathOf(field, row);
    const found = path.reduce(memberOf, row);
    const part = typeof found === "number" ? numberAt(json, path) : unwrapped(found);
    if (typeof part !== "string") return { field, found };
    parts.push(part);
  }
  return parts;
}

/** The JSON to append to a record; `undefined` if `expiry` is no time. */
function expiryMember(expiry: unknown): string | undefined {
  if (MISSING.includes(expiry)) return "";
  if (NEVER.includes(expiry)) return NEVER_MEMBER;
  const atMs = instantOf(expiry);
  return atMs === undefined ? undefined : `,"expiresAt":"${rfc3339(atMs)}"`;
}

function instantOf(expiry: unknown): number | undefined {
  const text = typeof expiry === "string" ? expiry.trim() : JSON.stringify(expiry);
  return UNIX_SECONDS.test(text) ? Math.round(Number(text) * 1000) : parseInstant(text);
}

/** The name of a member may itself have the separator in it. */
function namesIn(text: string, separator: string, row: unknown): readonly string[] {
  return text.includes(separator) && memberOf(row, spelledName(row, text)) === undefined
    ? text.split(separator)
    : [text];
}

function pathOf(field: string, row: unknown): readonly string[] {
  let value = row;
  return namesIn(field, ".", row).map((given) => {
    const name = spelledName(value, given);
    value = memberOf(value, name);
    return name;
  });
}

/** The name as `value` spells it; unchanged if no field fits, or several do. */
function spelledName(value: unknown, name: string): string {
  if (memberOf(value, name) !== undefined) return name;
  const fields = fieldsOf(value);
  if (fields.length > FIELDS_COMPARED_MAX) return name;
  const wanted = folded(name);
  const fitting = fields.filter((field) => folded(field) === wanted);
  return fitting.length === 1 ? fitting[0]! : name;
}

function folded(name: string): string {
  return name.trim().toLowerCase().replaceAll(WORD_SEPARATOR, "");
}

function fieldsOf(value: unknown): readonly string[] {
  return isObject(value) ? Object.keys(value) : [];
}

function memberOf(value: unknown, name: string): unknown {
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, name)) return undefined;
  return (value as Readonly<Record<string, unknown>>)[name];
}

/** The text inside a wrapper of MongoDB's extended JSON, or else the value itself. */
function unwrapped(value: unknown): unknown {
  const [name = "", ...others] = fieldsOf(value);
  return others.length === 0 && MONGO_WRAPPERS.includes(name) ? memberOf(value, name) : value;
}

function numberAt(json: string, path: readonly string[]): string | undefined {
  const literal = attempt(HutchError, () => literalAt(json, path));
  return literal === undefined ? undefined : numberText(literal);
}

function withoutKey(line: number, { field, found }: MissingKey, row: unknown): Row {
  const fields = fieldsOf(row);
  const names = fields
    .slice(0, FIELDS_SHOWN_MAX)
    .map((name) => JSON.stringify(name.slice(0, SHOWN_MAX)));
  if (fields.length > names.length) names.push("...");
  const others = names.length === 0 ? "" : `; its fields are ${names.join(", ")}`;
  const why = found === undefined ? `it has none${others}` : `it holds ${shown(found)}`;
  return refusedRow(
    line,
    "bad-request",
    `no key in ${JSON.stringify(field)}: ${why}${dynamoDbAdvice(row)}`,
  );
}

function repeated(line: number, key: string, fields: string): Row {
  return refusedRow(
    line,
    "bad-request",
    `an earlier row has the key ${JSON.stringify(key.slice(0, SHOWN_MAX))} too; name all fields ` +
      `that tell the rows apart, as in --key ${fields},FIELD (in a request ?key=)`,
  );
}

function withSlash(line: number, part: string): Row {
  return refusedRow(
    line,
    "bad-request",
    `the part ${shown(part)} of its key has the separator "/", so the prefix of another row could list it; ` +
      "replace the slash, or keep it with --allow-slashes (in a request ?allow-slashes=1)",
  );
}

function unfinished(line: number, continuation: string): Row {
  return refusedRow(
    line,
    "bad-request",
    `the last page has "${continuation}", so items may be missing; append the further pages, ` +
      "or scan without a limit",
  );
}

function shown(value: unknown): string {
  return JSON.stringify(value).slice(0, SHOWN_MAX);
}
