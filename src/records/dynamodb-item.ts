/**
 * A line of a DynamoDB export as plain JSON. Numbers keep their digits, of which DynamoDB allows 38.
 *
 *   {"Item":{"id":{"S":"7"},"n":{"N":"1"}}}   ->   {"id":"7","n":1}
 */
import { attempt } from "../base/errors.ts";

/** DynamoDB also takes a plus sign, leading zeros, and a point without digits on one side; JSON does not. */
const NUMBER = /^(?:\+|(-))?(?=\.?\d)(\d*)(?:\.(\d*))?([Ee][+-]?\d+)?$/;

/** @returns `undefined` for a row that is no such line */
export function dynamoDbItem(row: unknown): string | undefined {
  return isObject(row) && "Item" in row && Object.keys(row).length === 1
    ? plainItem(row["Item"])
    : undefined;
}

/** @returns `undefined` unless all members are attribute values */
export function plainItem(typed: unknown): string | undefined {
  return isObject(typed) ? attempt(TypeError, () => mapJson(typed)) : undefined;
}

export function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** @throws TypeError where a member is no attribute value */
function mapJson(typed: unknown): string {
  const members = Object.entries(typed as object).map(
    ([name, member]) => `${JSON.stringify(name)}:${attributeJson(member)}`,
  );
  return `{${members.join(",")}}`;
}

/** An attribute value has its type as the name of its one member. */
function attributeJson(typed: unknown): string {
  const [[type, value] = [], another] = Object.entries(typed as object) as [string, unknown][];
  switch (another === undefined ? type : undefined) {
    case "S":
    case "B":
      return JSON.stringify(stringOf(value));
    case "SS":
    case "BS":
      return JSON.stringify((value as unknown[]).map(stringOf));
    case "BOOL":
      if (typeof value !== "boolean") break;
      return String(value);
    case "N":
      return numberJson(stringOf(value));
    case "NS":
      return `[${(value as unknown[]).map(stringOf).map(numberJson).join(",")}]`;
    case "NULL":
      return "null";
    case "L":
      return `[${(value as unknown[]).map(attributeJson).join(",")}]`;
    case "M":
      return mapJson(value);
  }
  throw new TypeError("it is no attribute value of DynamoDB");
}

function stringOf(value: unknown): string {
  if (typeof value !== "string") throw new TypeError("it is no string");
  return value;
}

function numberJson(text: string): string {
  const parts = NUMBER.exec(text);
  if (parts === null) throw new TypeError("it is no number");
  const [, sign = "", whole = "", fraction = "", exponent = ""] = parts;
  return `${sign}${whole.replace(/^0+/, "") || "0"}${fraction === "" ? "" : `.${fraction}`}${exponent}`;
}
