/**
 * Rows that have their key among their fields: the row as a whole becomes the value.
 *
 *   by "_id.$oid"   {"_id":{"$oid":"507f"},"age":42}          ->   {"key":"507f","value":{"_id":...,"age":42}}
 *   by "id"         {"Item":{"id":{"S":"7"},"n":{"N":"1"}}}   ->   {"key":"7","value":{"id":"7","n":1}}, of DynamoDB
 *   by "user,day"   {"user":"ann","day":3}                    ->   {"key":"ann/3","value":{"user":"ann","day":3}}
 *
 * A row whose key an earlier row had is refused, because it would overwrite that row.
 */
import { HutchError, attempt } from "../base/errors.ts";
import { dynamoDbItem } from "./dynamodb-item.ts";
import { literalAt, numberText } from "./number-text.ts";
import { type Row, refusedRow } from "./row.ts";
import type { SeenKeys } from "./seen-keys.ts";

const SHOWN_MAX = 64;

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
    const path = namesIn(field, ".", parsed);
    const found = path.reduce(memberOf, parsed);
    const part = typeof found === "number" ? numberAt(json, path) : found;
    if (typeof part !== "string") return withoutKey(row, field, found);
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
  return memberOf(row, text) === undefined ? text.split(separator) : [text];
}

function memberOf(value: unknown, name: string): unknown {
  if (typeof value !== "object" || value === null || !Object.hasOwn(value, name)) return undefined;
  return (value as Readonly<Record<string, unknown>>)[name];
}

function numberAt(json: string, path: readonly string[]): string | undefined {
  const literal = attempt(HutchError, () => literalAt(json, path));
  return literal === undefined ? undefined : numberText(literal);
}

function withoutKey({ line }: Row, field: string, found: unknown): Row {
  const why =
    found === undefined ? "it has none" : `it holds ${JSON.stringify(found).slice(0, SHOWN_MAX)}`;
  return refusedRow(line, "bad-request", `no key in ${JSON.stringify(field)}: ${why}`);
}
