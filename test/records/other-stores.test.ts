/** The output of DynamoDB and cqlsh, and the field with the expiry. */
import { expect, test } from "bun:test";
import { EscapedRows } from "../../src/records/escaped-rows.ts";
import { JsonRows } from "../../src/records/json-rows.ts";
import { readMembers } from "../../src/records/members.ts";
import { type RowOptions, readRows } from "../../src/records/read-rows.ts";
import type { Row, RowReader } from "../../src/records/row.ts";
import { TableRows } from "../../src/records/table-rows.ts";
import { CQLSH, ITEMS, TEXTS, sample } from "./samples.ts";

/** Each row's refusal, or else its expiry, or else its value. */
async function read(text: string, options: RowOptions = {}): Promise<unknown[]> {
  const rows = await Array.fromAsync(
    readRows(new Blob([text]).stream(), { keyField: "id", ...options }),
  );
  return rows
    .flat()
    .map(
      ({ json, refusal }) =>
        refusal?.message ??
        readMembers(json).expiresAt ??
        readMembers(json).ttl ??
        readMembers(json).value,
    );
}

const through = (reader: RowReader, pieces: string[]): Row[] => [
  ...pieces.flatMap((piece) => reader.push(piece)),
  ...reader.end(),
];
const output = (name: string): string => sample(`dynamodb/${name}.out`).toString();
const saying = (text: string): unknown => expect.stringContaining(text);
const { a, b } = ITEMS;
const A = '{"id":{"S":"a"},"sizes":{"NS":["38","040"]}}';

test.each([
  ["scan", [b, a]],
  ["query", [a]],
  ["get-item", [a]],
  ["batch-get-item", [b, a]],
  ["scan-limit", [b, saying('"LastEvaluatedKey", so items may be missing')]],
  ["scan-max-items", [b, saying("NextToken")]],
  ["scan-limit query", [b, a]],
])("the output of aws dynamodb %s gives its items", async (names, expected) => {
  const text = names.split(" ").map(output).join("");
  for (const spelled of [text, text.replaceAll(/\s/g, ""), text.replaceAll("\n", "\r\n")])
    expect(await read(spelled)).toEqual(expected);
  expect(through(new JsonRows(9999, true), text.split(""))).toEqual(
    through(new JsonRows(9999, true), [text]),
  );
});

test.each([
  [`[${A}]`, [a]],
  [`{"Items":[],"Count":0}`, []],
  [`[{"Items":[${A}],"NextToken":"x"},{"Items":[]}]`, [a]],
  [`{"LastEvaluatedKey":${A},"Items":[${A}]}`, [a, saying("LastEvaluatedKey")]],
  [`{"Responses":[{"Item":${A}},{}]}`, [a]],
  [`{"Responses":{"t":[${A}]},"UnprocessedKeys":{"t":{}}}`, [a, saying("UnprocessedKeys")]],
  [`{"Responses":{"t":[${A}],"u":[${A}]}}`, [saying("select one table")]],
  [`{"Items":[${A},`, [a, saying("is the file whole?")]],
  [`{"Items":[${A},{"id":{"N":"x"}},${A}]}`, [a, saying("no key"), saying("an earlier row")]],
  [`{"Items":[${A}],"other":1}`, [saying("jq .Items")]],
  [`{"Metadata":{},"Keys":${A},"NewImage":${A}}`, [saying("make a full export")]],
  [`{"itemCount":1,"dataFileS3Key":"a"}`, [saying("give its folder")]],
])("%s is read in full, or fails", async (text, expected) => {
  expect(await read(text)).toEqual(expected);
});

const PUT = `{"PutRequest":{"Item":${A}}}`;
const TRANSACTED = `{"Put":{"TableName":"TABLE","Item":${A}}}`;

test.each([
  [`{"TABLE":[${PUT}]}`, a],
  [`{"RequestItems":{"TABLE":[${PUT}]},"ReturnConsumedCapacity":"NONE"}`, a],
  [`{"TABLE":[${PUT}],"other":[${PUT}]}`, saying(".PutRequest | values")],
  [`{"RequestItems":{"TABLE":[{"DeleteRequest":{}},${PUT}]}}`, saying(".PutRequest | values")],
  [`[${TRANSACTED}]`, saying("select(.TableName?")],
  [`{"TransactItems":[${TRANSACTED}]}`, saying("select(.TableName?")],
  [`{"TableName":"TABLE","Item":${A}}`, saying("select(.TableName?")],
])("the request %s is imported, or names its remedy", async (text, expected) => {
  const indented = JSON.stringify(JSON.parse(text), null, 2);
  for (const spelled of [text, indented]) {
    expect(await read(spelled)).toEqual([expected]);
    await expect(read(spelled, { keyField: "" })).rejects.toThrow("DynamoDB, name their key");
  }
});

test("a scan may be longer than a record, and its items have their own lines", async () => {
  const items = Array.from({ length: 100 }, (_, id) => ({ id: { N: `${id}` } }));
  const scan = JSON.stringify({ ConsumedCapacity: null, Count: 100, Items: items }, null, 1);
  expect(await read(scan, { lengthMax: 200 })).toEqual(items.map((_, id) => `{"id":${id}}`));
  expect(through(new JsonRows(200, true), [scan]).slice(0, 2)).toMatchObject([
    { line: 5 },
    { line: 10 },
  ]);
});

test.each([
  ['{"Items":[{"id":"x","stock":{"S":3}}],"id":1}', "id"],
  ['{"Items":[{"sizes":{"S":"2"}}],"id":"o1"}', "id"],
  [`{"Count":2,"Items":[${A}, ${A},3],"more":[${A}],"id":1}`, "id"],
  ['{"Items":[{}],"Count":1}', "Count"],
  [`{"Items":[${A}]}`, "Items.0.id.S"],
  [A, "id.S"],
])("%s stays one value under the key %s", async (row, keyField) => {
  expect(await read(row, { keyField })).toEqual([row]);
});

test("rows that begin like a scan stay whole beside a scan, however the text is cut, unless they are too long", async () => {
  const own = `{"Items":[${A}],"id":1}`;
  const text = `${own}\n{"Items":[${A}]}\n${own}`;
  for (let at = 0; at <= text.length; at++) {
    const rows = through(new JsonRows(9999, true), [text.slice(0, at), text.slice(at)]);
    expect(rows.map(({ json }) => json)).toEqual([own, `{"Item":${A}}`, '{"Items":[]}', own]);
  }
  expect(await read(own, { lengthMax: own.length - 1 })).toEqual([a, saying("not how a scan")]);
});

test("a scan without a key, and Ion, name their remedies", async () => {
  await expect(read(output("scan"), { keyField: "" })).rejects.toThrow("--key id");
  await expect(read('$ion_1_0 {Item:{id:"a"}}')).rejects.toThrow("DYNAMODB_JSON");
});

test("the field with the expiry holds a time, or says never", async () => {
  const time = "2030-03-17T17:46:40.000Z";
  const withTtl = (ttl: unknown) => read(JSON.stringify({ id: 1, ttl }), { expiryField: "TTL" });
  for (const ttl of [1.9e9, "1900000000", time, { $date: time }])
    expect(await withTtl(ttl)).toEqual([time]);
  for (const ttl of [0, "0", -1]) expect(await withTtl(ttl)).toEqual(["never"]);
  for (const ttl of [null, ""])
    expect(await withTtl(ttl)).toEqual([JSON.stringify({ id: 1, ttl })]);
  for (const ttl of [3600, 1.9e12, "soon", [1.9e9]])
    expect(await withTtl(ttl)).toEqual([saying("Unix seconds")]);
  expect(await withTtl(undefined)).toEqual(['{"id":1}', saying('no row has the field "TTL"')]);
  await expect(read("{}", { keyField: "", expiryField: "ttl" })).rejects.toThrow("--key");
});

test.each([
  ["0001-01-01T00:00:00Z", false],
  ["0001-01-01T00:00:00+09:00", false],
  [{ $date: { $numberLong: "-62135596800000" } }, false],
  ["1970-01-01T00:00:00Z", true],
  ["1970-01-01 00:00:00-05", true],
  ["1753-01-01T00:00:00Z", true],
  [{ $date: { $numberLong: "0" } }, true],
])("the expiry %j is an unset time, and ambiguous: %j", async (end, isAmbiguous) => {
  const inputs: [string, RowOptions][] = [
    [JSON.stringify({ id: "k", end }), { keyField: "id", expiryField: "end" }],
  ];
  if (typeof end === "string")
    inputs.push(
      [JSON.stringify({ key: "k", value: 1, expiresAt: end }), {}],
      [`key,value,expiresAt\nk,1,${end}\n`, {}],
    );
  for (const [text, options] of inputs) {
    const meanings = [undefined, "never", "expired"] as const;
    const outcomes = await Array.fromAsync(meanings, async (epochExpiry) => {
      const rows = readRows(new Blob([text]).stream(), { ...options, epochExpiry });
      const { json, refusal } = (await Array.fromAsync(rows)).flat()[0]!;
      return refusal?.message ?? readMembers(json).ttl ?? readMembers(json).expiresAt;
    });
    expect(outcomes).toEqual(
      isAmbiguous
        ? [saying("--epoch-expiry never or"), "never", saying("1970")]
        : ["never", "never", "never"],
    );
  }
});

test.each(["backslash", "twice"] as const)(
  "the escapes %j are decoded wherever the text is cut",
  (escape) => {
    const text = CQLSH[escape];
    for (let cut = 0; cut <= text.length; cut++) {
      const reader = new EscapedRows(new TableRows([], 999, false), escape);
      const rows = through(reader, [text.slice(0, cut), text.slice(cut)]);
      expect(rows.map(({ json }) => readMembers(json).value)).toEqual(TEXTS);
    }
  },
);

test("an incomplete code stays a letter, and one layer is not read as two", async () => {
  expect(
    await read("key,value\na,\\xg\\U00110000\\😀", { keyField: "", escape: "backslash" }),
  ).toEqual(["xgU00110000😀"]);
  await expect(read(CQLSH.backslash, { escape: "twice" })).rejects.toThrow("escaped only once");
});
