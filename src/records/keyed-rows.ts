/**
 * Rows that have their key among their fields: the row as a whole becomes the value.
 *
 *   by "_id"        {"_id":{"$oid":"507f"},"age":42}          ->   {"key":"507f","value":{"_id":...,"age":42}}
 *   by "id"         {"Item":{"id":{"S":"7"},"n":{"N":"1"}}}   ->   {"key":"7","value":{"id":"7","n":1}}, of DynamoDB
 *   by "user,day"   {"user":"ann","day":3}                    ->   {"key":"ann/3","value":{"user":"ann","day":3}}
 *
 * A field may be spelled otherwise in the row, as `User ID` for `user_id`, if only one of its fields fits.
 * A row whose key an earlier row had is refused, because it would overwrite that row.
 */
import { HutchError, attempt } from "../base/errors.ts";
import { dynamoDbItem } from "./dynamodb-item.ts";
import { literalAt, numberText } from "./number-text.ts";
import { type Row, refusedRow } from "./row.ts";
import type { SeenKeys } from "./seen-keys.ts";

const MONGO_WRAPPERS: readonly string[] = ["$oid", "$numberInt", "$numberLong", "$uuid"];
const SHOWN_MAX = 64;
const FIELDS_SHOWN_MAX = 8;
/** In an object with more fields, only the exact name is looked for. */
const FIELDS_COMPARED_MAX = 4096;
/** A leading one is part of the name, because MongoDB's `_id` is not `id`. */
const WORD_SEPARATOR = /(?!^)[\s_-]/g;

/** @param fields one, or several with commas between them */
export function keyedRow(row: Row, fields: string, seenKeys: SeenKeys): Row {
  if (row.refusal !== undefined) return row;
  const given: unknown = attempt(Error, () => JSON.parse(row.json));
  // The reader of its members reports the error.
  if (given === undefined) return row;
  const item = dynamoDbItem(given);
  const json = item ?? row.json;
  const parsed: unknown = item === undefined ? given : JSON.parse(item);
  const parts: string[] = [];
  for (const field of namesIn(fields, ",", parsed)) {
    const path = spelledPath(parsed, namesIn(field, ".", parsed));
    const found = path.reduce(memberOf, parsed);
    const part = typeof found === "number" ? numberAt(json, path) : unwrapped(found);
    if (typeof part !== "string") return withoutKey(row, field, found, parsed);
    parts.push(part);
  }
  const key = parts.join("/");
  if (seenKeys.add(key)) return { ...row, json: `{"key":${JSON.stringify(key)},"value":${json}}` };
  return refusedRow(
    row.line,
    "bad-request",
    `an earlier row has the key ${JSON.stringify(key.slice(0, SHOWN_MAX))} too; name all fields ` +
      `that tell the rows apart, as in --key ${fields},FIELD (in a request ?key=)`,
  );
}

/** The name of a member may itself have the separator in it. */
function namesIn(text: string, separator: string, row: unknown): readonly string[] {
  return text.includes(separator) && memberOf(row, spelledName(row, text)) === undefined
    ? text.split(separator)
    : [text];
}

function spelledPath(row: unknown, path: readonly string[]): readonly string[] {
  let value = row;
  return path.map((given) => {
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
  return typeof value !== "object" || value === null || Array.isArray(value)
    ? []
    : Object.keys(value);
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

function withoutKey({ line }: Row, field: string, found: unknown, row: unknown): Row {
  const fields = fieldsOf(row);
  const shown = fields
    .slice(0, FIELDS_SHOWN_MAX)
    .map((name) => JSON.stringify(name.slice(0, SHOWN_MAX)));
  if (fields.length > shown.length) shown.push("...");
  const others = shown.length === 0 ? "" : `; its fields are ${shown.join(", ")}`;
  const why =
    found === undefined
      ? `it has none${others}`
      : `it holds ${JSON.stringify(found).slice(0, SHOWN_MAX)}`;
  return refusedRow(line, "bad-request", `no key in ${JSON.stringify(field)}: ${why}`);
}
