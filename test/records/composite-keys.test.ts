import { expect, test } from "bun:test";
import { ImportWarnings } from "../../src/records/import-warnings.ts";
import { readRows } from "../../src/records/read-rows.ts";

const items = (...versions) =>
  versions.map((N) => JSON.stringify({ Item: { doc: { S: "a" }, version: { N } } })).join("\n");
const UNSORTED = /"version" sort as text.*pad them with zeros/;

test.each([
  ["DynamoDB's numbers", items("9", "12"), [UNSORTED]],
  ["negative numbers", items("-1", "-2"), [UNSORTED]],
  ["numbers of one width", items("10", "10.5", "12"), []],
  ["JSON's numbers", '{"doc":"a","version":9}\n{"doc":"a","version":12}', [UNSORTED]],
  ["a table's numbers", "doc,version\na,9\na,12\n", [UNSORTED]],
  ["padded numbers after a numeric owner", "doc,version\n1,09\n100,12\n", []],
  [
    "empty cells",
    "doc,version,x\n,,1\na,,2\n",
    [/^2 keys have an empty part in "doc", "version".*--key/],
  ],
])("the warnings for a composite key of %s", async (_, text, wanted) => {
  const warnings = new ImportWarnings(0);
  const rows = readRows(new Blob([text]).stream(), { keyField: "doc,version", warnings });
  expect((await Array.fromAsync(rows)).flat().filter(({ refusal }) => refusal)).toEqual([]);
  expect(warnings.texts()).toEqual(wanted.map((pattern) => expect.stringMatching(pattern)));
});
