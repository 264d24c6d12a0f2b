/**
 * The items in a file for `aws dynamodb`, or in a request of that API.
 *
 *   batch-write-item       {"table":[{"PutRequest":{"Item":ITEM}}]}, also within {"RequestItems":...}
 *   transact-write-items   [{"Put":{"TableName":"table","Item":ITEM}}], also within {"TransactItems":...}
 *   put-item               {"TableName":"table","Item":ITEM}
 *
 * Only a batch of nothing but puts into one table is imported. For any other request, the advice is a command that
 * selects the puts of one table, because an import would drop its deletes and conditions, and mix its tables.
 */
import { isObject, plainItem } from "./dynamodb-item.ts";

/** The members of a batch beside `RequestItems`. */
const OPTIONS: readonly string[] = ["ReturnConsumedCapacity", "ReturnItemCollectionMetrics"];
/** The start of the member of a batch that has its writes. */
const WRITES = /^(?:\{\s*"[^"]{1,2048}"\s*:\s*)?\[\s*\{\s*"(?:Put|Delete)Request"/;

/** As plain JSON; `undefined` for a row that is no batch of puts into one table. */
export function batchItems(row: unknown): readonly string[] | undefined {
  const [writes, another] = tablesIn(row);
  if (another !== undefined || !Array.isArray(writes) || writes.length === 0) return undefined;
  const items = writes.map((write) => plainItem(Object(write).PutRequest?.Item));
  return items.every((item) => item !== undefined) ? items : undefined;
}

function tablesIn(row: unknown): readonly unknown[] {
  if (!isObject(row)) return [];
  const { RequestItems: tables, ...others } = row;
  const isWrapped = isObject(tables) && Object.keys(others).every((name) => OPTIONS.includes(name));
  return Object.values(isWrapped ? tables : row);
}

/** Whether the JSON of a row's member shows that the row is a batch. */
export function hasWrites(text: string): boolean {
  return WRITES.test(text);
}

/** The remedy for a request that cannot be imported; "" for any other row. */
export function requestAdvice(row: Readonly<Record<string, unknown>>): string {
  const isBatch = tablesIn(row).some(
    (writes) => Array.isArray(writes) && (writes[0]?.PutRequest ?? writes[0]?.DeleteRequest),
  );
  if (isBatch) return selecting(`(.RequestItems // .)["TABLE"][].PutRequest | values`);
  const namesTable = [row, ...Object.values(row)].some(
    (part) => isObject(part) && "TableName" in part,
  );
  if (!namesTable && !("TransactItems" in row)) return "";
  return selecting(`.. | select(.TableName? == "TABLE" and .Item) | {Item}`);
}

function selecting(filter: string): string {
  return `; of a request to DynamoDB, import the puts of one table, which \`jq '${filter}'\` selects`;
}
