/**
 * The items in the output of `aws dynamodb`, or in a response of that API.
 *
 *   scan, query, execute-statement   {"Items":[ITEM],"Count":1,"LastEvaluatedKey":{...}}
 *   get-item                         {"Item":ITEM,"ConsumedCapacity":{...}}
 *   batch-get-item                   {"Responses":{"table":[ITEM]},"UnprocessedKeys":{}}
 *   transact-get-items               {"Responses":[{"Item":ITEM},{}]}
 *
 * An object with any other member is no response. A scan may be as long as its table, so `json-rows.ts`
 * cuts it into its items and an empty page.
 */
import { attempt } from "../base/errors.ts";
import { isObject, plainItem } from "./dynamodb-item.ts";
import { requestAdvice } from "./dynamodb-request.ts";

/** Each of these members says that items are missing, unless it is empty. */
const CONTINUATIONS: readonly string[] = ["LastEvaluatedKey", "NextToken", "UnprocessedKeys"];
const METADATA: readonly string[] = [
  "Count",
  "ScannedCount",
  "ConsumedCapacity",
  "ResponseMetadata",
  "$metadata",
  ...CONTINUATIONS,
];
/** A scan up to its first item. Sorted members put some metadata in front. */
const SCAN_START =
  /^\{\s*(?:"(?:Count|ScannedCount|ConsumedCapacity|\$metadata)"\s*:\s*(?:\w+|\{[^{}]*\})\s*,\s*)*"Items"\s*:\s*\[\s*/;

export interface DynamoDbResponse {
  /** As plain JSON. */
  readonly items: readonly string[];
  /** The member that announces further items. */
  readonly continuation: string | undefined;
}

/** @returns `undefined` for a row that is no response with the items of one table */
export function dynamoDbResponse(row: unknown): DynamoDbResponse | undefined {
  if (!isObject(row)) return undefined;
  const [name = "", another] = Object.keys(row).filter((member) => !METADATA.includes(member));
  const typed = another === undefined ? itemsIn(name, row[name]) : undefined;
  const items = Array.isArray(typed) ? typed.map(plainItem) : undefined;
  if (items === undefined || !items.every((item) => item !== undefined)) return undefined;
  return { items, continuation: CONTINUATIONS.find((member) => !isEmpty(row[member])) };
}

function itemsIn(name: string, member: unknown): unknown {
  if (name === "Items") return member;
  if (name === "Item") return [member];
  if (name !== "Responses") return undefined;
  // An empty entry stands for a key that does not exist.
  if (Array.isArray(member))
    return member
      .filter((entry) => !isEmpty(entry))
      .map((entry) => isObject(entry) && entry["Item"]);
  const [table = [], another] = isObject(member) ? Object.values(member) : [member];
  return another === undefined ? table : undefined;
}

function isEmpty(value: unknown): boolean {
  return isObject(value) ? Object.keys(value).length === 0 : (value ?? "") === "";
}

/** For the text of a scan up to the end of its first item, the offset of that item; otherwise -1. */
export function firstItemOffset(text: string): number {
  const offset = SCAN_START.exec(text)?.[0].length;
  if (offset === undefined) return -1;
  const item = plainItem(attempt(SyntaxError, (): unknown => JSON.parse(text.slice(offset))));
  return item === undefined || item === "{}" ? -1 : offset;
}

export const EXPORT_IN_FULL = "make a full export in the format DYNAMODB_JSON";

/** The remedy for a row of DynamoDB that cannot be imported; "" for any other row. */
export function dynamoDbAdvice(row: unknown): string {
  if (!isObject(row)) return "";
  if ("Keys" in row && "Metadata" in row)
    return `; an incremental export of DynamoDB has only changes, so ${EXPORT_IN_FULL}`;
  if ("manifestFilesS3Key" in row || "dataFileS3Key" in row)
    return "; this is a manifest of DynamoDB, so give its folder to `hutch import`";
  if (isObject(row["Responses"])) return "; select one table, as with `jq .Responses.TABLE`";
  return Array.isArray(row["Items"])
    ? "; `jq .Items` selects the items of a scan"
    : requestAdvice(row);
}
