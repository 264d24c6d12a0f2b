/** What people save as a file of records, and what is read of it: whole, and cut into two pieces at every byte. */
import fc from "fast-check";
import { describe, expect, test } from "bun:test";
import { ExportTable, formatCsvRecord } from "../../src/cli/keys/export-table.ts";
import type { ListedJson } from "../../src/client/wire/listing.ts";
import { HutchError } from "../../src/base/errors.ts";
import { ImportWarnings } from "../../src/records/import-warnings.ts";
import { entryTexts } from "../../src/records/member-texts.ts";
import { onOneLine, readMembers } from "../../src/records/members.ts";
import { type RowOptions, readRows } from "../../src/records/read-rows.ts";
import { SeenKeys } from "../../src/records/seen-keys.ts";

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const utf16 = (text: string): Uint8Array => Buffer.from(`\ufeff${text}`, "utf16le");

async function* pieces(...parts: Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* parts;
}

/** `line key=value` for each record, `line! code` for each refused one, or the message that ends it all. */
async function read(parts: Uint8Array[], options: RowOptions = {}): Promise<string[]> {
  const said: string[] = [];
  try {
    for await (const rows of readRows(pieces(...parts), options))
      for (const { line, json, refusal } of rows) {
        if (refusal !== undefined) said.push(`${line}! ${refusal.code}`);
        else {
          const { key, value, ...others } = readMembers(json);
          const more = Object.keys(others).length === 0 ? "" : ` ${JSON.stringify(others)}`;
          said.push(`${line} ${key}=${value}${more}`);
        }
      }
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    said.push(thrown.message.replace(/^Cannot read [^:]*: /, ""));
  }
  return said;
}

/** The same wherever the text is cut. */
async function expectRead(
  content: string | Uint8Array,
  expected: readonly string[],
  options: RowOptions = {},
): Promise<void> {
  const bytes = typeof content === "string" ? bytesOf(content) : content;
  expect(await read([bytes], options)).toEqual([...expected]);
  for (let cut = 1; cut < bytes.length; cut++) {
    const inTwo = await read([bytes.subarray(0, cut), bytes.subarray(cut)], options);
    expect([cut, inTwo]).toEqual([cut, [...expected]]);
  }
}

describe("quotes in TSV", () => {
  const titles = 'key\tvalue\na\t"Tea\nb\tMilk\nc\tSingle 12"\nd\t4\n';

  test.each([
    ["titles", titles, ["2! bad-request", "5 d=4"]],
    ["rows without their last cells", 'key\tvalue\tttl\na\t"x\nb\ty"\t60\n', ["2! bad-request"]],
    ["quotes in two columns", 'key\tvalue\n"a\t1\nb\t2"\n', ["2! bad-request"]],
    ["quotes in one line", 'key\tvalue\n"a\t1"\n', ["2! bad-request"]],
    ["a text of several lines", 'key\tvalue\tttl\na\t"x\ny"\t\n', ["2 a=x\ny"]],
    ["an indented text", 'key\tvalue\na\t"x:\n\ty"\n', ["2 a=x:\n\ty"]],
    ["a tab in a text", 'key\tvalue\na\t"x\ty"\n', ["2 a=x\ty"]],
    ["CSV", 'key,value\na,"x\nb,y"\n', ["2 a=x\nb,y"]],
  ])("%s", (_, text, expected) => expectRead(text, expected));

  test("the refusal names an option for either reading", async () => {
    const [row] = (await Array.fromAsync(readRows(pieces(bytesOf(titles))))).flat();
    expect(row!.refusal!.message).toMatch(/--quoting none .* --quoting csv /);
    await expectRead(titles, ['2 a="Tea', "3 b=Milk", '4 c=Single 12"', "5 d=4"], {
      quoting: "none",
    });
    await expectRead(titles, ["2 a=Tea\nb\tMilk\nc\tSingle 12", "5 d=4"], { quoting: "csv" });
  });

  test("a table of one column is refused too", () =>
    expectRead('title\n"Tea\nMilk\nSingle 12"\n', ["2! bad-request"], { keyField: "title" }));

  test("tabs count for more than the name of the file", () =>
    expectRead(titles, ["2! bad-request", "5 d=4"], { isNamedCsv: true }));

  test("an export is read as it was written, although a value looks like rows", () => {
    const table = new ExportTable(false, "\t");
    const value = `1${"\t".repeat(5)}\nb\t\t2`;
    return expectRead(table.heading + table.row({ key: "a", value } as ListedJson), [
      `2 a=${value}`,
    ]);
  });
});

test.each([
  ["pandas", ",id,name\n0,u1,Ann\n", "id", '2 u1={"id":"u1","name":"Ann"}'],
  ["R", '"","id","name"\n"1","u1","Ann"\n', "id", '2 u1={"id":"u1","name":"Ann"}'],
  ["R with semicolons", '"";"key";"value"\n"1";"a";1,5\n', "", "2 a=1,5"],
  ["pandas with tabs", "\tkey\tvalue\n0\ta\t1\n", "", "2 a=1"],
])("the row numbers of %s are skipped with a note", async (_, text, keyField, expected) => {
  const warnings = new ImportWarnings(0);
  const [record] = await read([bytesOf(text)], { keyField, warnings });
  expect(record).toStartWith(expected);
  expect(warnings.texts()).toEqual([expect.stringContaining("skipped the first column")]);
});

test.each([
  ["id,name,city\n1,Ann,Oslo\n2,Bo", {}, 3],
  ['id,name,city\r\n1,"A\nnn",Oslo\r\n2', {}, 4],
  ["id\tname\tcity\n2\tBo", { escape: "backslash" }, 2],
  ["key,value,ttl\na,1", { keyField: "" }, 2],
  ["id,name,city\n1,Ann\n2,Bob\n", {}, 0],
  ["id,name,city\r2,Bob\r", {}, 0],
  ["id,name,city\n1,Ann\n2,Bob,", {}, 0],
  ["id,name,city\n1,Ann,Oslo\n ", {}, 0],
])("a table that may end inside its last row: %j", async (text, options, line) => {
  const bytes = bytesOf(text);
  for (let at = 0; at <= bytes.length; at++) {
    const warnings = new ImportWarnings(0);
    const parts = [bytes.subarray(0, at), bytes.subarray(at)];
    expect((await read(parts, { keyField: "id", ...options, warnings })).join()).not.toContain("!");
    const wanted = line === 0 ? [] : [expect.stringContaining(`the last row, at line ${line},`)];
    expect(warnings.texts()).toEqual(wanted);
  }
});

test("a title above the heading is named as the cause of its rows' failures", async () => {
  const rows = readRows(pieces(bytesOf("People,\nid,name\n")), { keyField: "id" });
  const [row] = (await Array.fromAsync(rows)).flat();
  expect(row!.refusal!.message).toContain("the first line must name all columns");
});

test("a large value in a listing is refused with its cause", () => {
  const listed = '{"key":"film","etag":"1","size":5000000,"siblings":1,"large":true}';
  expect(() => readMembers(listed)).toThrow("a listing lacks large values");
});

describe("the escapes of MySQL and PostgreSQL", () => {
  const jsonOf = async (text: string, keyField: string): Promise<unknown[]> =>
    (await Array.fromAsync(readRows(pieces(bytesOf(text)), { escape: "backslash", keyField })))
      .flat()
      .map(({ json }) => JSON.parse(json));

  test("a cell that is \\N is null, and other cells keep their letters", async () => {
    const table = "id\ta\tb\tc\td\te\n1\t\\N\t\\\\N\tx:\\N\t\\x4e\t\\0\\b\\f\\v\\Z\n";
    const value = { id: "1", a: null, b: "\\N", c: "x:N", d: "N", e: "\0\b\f\v\x1a" };
    expect(await jsonOf(table, "id")).toEqual([{ key: "1", value }]);
  });

  test.each<[string, RowOptions, number]>([
    ["id\ta\n1\tC:\\\\new\n2\tx\\ny\n", {}, 1],
    ["id\ta\n1\t\\N\n", { quoting: "none" }, 1],
    ["id\nC:\\\\new\n", {}, 1],
    ['id\ta\n1\t"Tea"\n', { escape: "backslash" }, 1],
    ["id\ta\n1\tC:\\new\n2\tC:\\Users\n3\tC:\\temp\n", {}, 0],
    ["id\ta\n1\tC:\\new\n", { quoting: "csv" }, 0],
    ['id\ta\n1\t"[""x\\ny""]"\n', {}, 0],
    ["id,a\n1,C:\\new\n", {}, 0],
    [`${new ExportTable(false, "\t").heading}a\t\tC:\\new\n`, { keyField: "" }, 0],
  ])("%j with %j gets %d warnings", async (text, options, count) => {
    const warnings = new ImportWarnings(0);
    await read([bytesOf(text)], { keyField: "id", ...options, warnings });
    expect(warnings.texts()).toHaveLength(count);
  });

  test("a null is no ttl, and no value", () =>
    expectRead(
      "key,value,ttl\na,1,\\N\nb,\\N,\n",
      ["2 a=1", '"value" is null; use "" for an empty one'],
      { escape: "backslash" },
    ));
});

describe("the output of wrangler kv bulk get", () => {
  const printed = (object: object): string => `${JSON.stringify(object, null, 2)}\n`;
  const local = printed({ key: { value: "1" }, gone: { value: null }, b: { value: "}" } });
  const remote = printed({ c: "3", gone: null });
  const SUCCESS = "\nSuccess!\n";
  const ofLocal = ["2 key=1", "5! bad-request", "8 b=}"];

  test.each([
    ["local", local + SUCCESS, ofLocal],
    ["local, without its last line", local, ofLocal],
    ["two calls", local + SUCCESS + remote + SUCCESS, [...ofLocal, "15 c=3", "16! bad-request"]],
    [
      "metadata",
      '{"a":{"metadata":{"n":1.10},"value":"1"}}',
      ['1 a=1 {"meta":{"kv":"{\\"n\\":1.10}"}}'],
    ],
    ["not one row of the user's own", remote, ["1! unknown-field"]],
    [
      "not several rows",
      '{"a":{"value":"1"}}\n{"a":{"value":"2"}}',
      ["1! unknown-field", "2! unknown-field"],
    ],
  ])("%s", (_, text, expected) => expectRead(text, expected));

  test("each call that lacks its last line is refused with that advice", async () => {
    const rows = (await Array.fromAsync(readRows(pieces(bytesOf(remote + remote))))).flat();
    expect(rows.map(({ refusal }) => refusal?.message.includes("Success!"))).toEqual([true, true]);
  });

  test("a warning names the first keys whose values may be garbled", async () => {
    const binary = Array.from({ length: 102 }, (_, at) => [`k${at}`, { value: "\ufffdPNG" }]);
    const text = printed({ "\ufffd": { value: "1" }, ...Object.fromEntries(binary) });
    const warnings = new ImportWarnings(0);
    await read([bytesOf('{"key":"own","value":"\ufffd"}')], { warnings });
    expect(await read([bytesOf(text)], { warnings })).toHaveLength(103);
    expect(warnings.texts()[1]).toMatch(/^the value of "k0", .* "k99" and 2 more may be garbled/);
  });

  test("it may have more keys than a record has members", async () => {
    const entries = Array.from({ length: 100 }, (_, at) => [`k${at}`, "v"]);
    expect(await read([bytesOf(printed(Object.fromEntries(entries)) + SUCCESS)])).toHaveLength(100);
  });
});

describe("a table", () => {
  test.each([
    ["commas", "key,value\na,1\nb,2\n", ["2 a=1", "3 b=2"]],
    [
      "semicolons, CR LF, no end of line at the end",
      "key;value\r\na;1,5\r\nb;2",
      ["2 a=1,5", "3 b=2"],
    ],
    ["tabs, CR alone", "key\tvalue\ra\t1\rb\t2\r", ["2 a=1", "3 b=2"]],
    ["a separator that is named", "sep=;\nkey;value\na;1\n", ["3 a=1"]],
    [
      "a heading in other words",
      '\n"Key",CONTENT-TYPE,Value\na,text/html,1\n',
      ['3 a=1 {"contentType":"text/html"}'],
    ],
    ["columns without names and cells", "key,value,,\na,1,,\nb,2\n", ["2 a=1", "3 b=2"]],
    [
      "cells left out, and rows of nothing",
      "key,value,ttl\na\n\n,,\n  \nb,007,60\n",
      ["2 a=", '6 b=007 {"ttl":60}'],
    ],
    ["spaces behind separators", 'key, value\na, "1, 2"\n', ["2 a=1, 2"]],
    ["spaces that belong to cells", "key,value\na, 1 \n", ["2 a= 1 "]],
    ["lines inside of quotes", 'key,value\na,"1\r\n2\n""3"""\nb,2\n', ['2 a=1\r\n2\n"3"', "5 b=2"]],
    [
      "quotes inside of cells",
      'key\tvalue\na\t5" pipe\nb\t{"x":"y"}\n',
      ['2 a=5" pipe', '3 b={"x":"y"}'],
    ],
    ["metadata", 'key,value,meta\na,1,"{""by"":""ann""}"\n', ['2 a=1 {"meta":{"by":"ann"}}']],
  ])("with %s", (_, text, expected) => expectRead(text, expected));

  test.each([
    ["a comma too many", "a,Hello, world", "bad-request"],
    ["text behind a closing quote", 'a,"5" pipe"', "bad-request"],
    ["the same in the first cell", '"a"x,1', "bad-request"],
    ["the heading once more", "key,value", "bad-request"],
  ])("refuses a row with %s alone, wherever it stands", async (_, bad, code) => {
    await expectRead(`key,value\n${bad}\nb,2\nc,3\n`, [`2! ${code}`, "3 b=2", "4 c=3"]);
    await expectRead(`key,value\nb,2\n\n${bad}\nc,3\n`, ["2 b=2", `4! ${code}`, "5 c=3"]);
    await expectRead(`key,value\nb,"2\n3"\n${bad}`, ["2 b=2\n3", `4! ${code}`]);
  });

  test("stores nothing of a text whose quotes are not in order, also of its later lines", async () => {
    const text = 'key,value\na,"he said "hi"\nand left"\nb,2\n';
    await expectRead(text, ["2! bad-request", "3! bad-request", "4 b=2"]);
  });

  test("stores nothing behind a quote that is never closed, and names its line", async () => {
    await expectRead('key,value\na,1\nb,"two\nc,3\n', ["2 a=1", "3! bad-request"]);
    await expectRead('key,value\na,"1\n2","two\nc,3\n', ["3! bad-request"]);
  });

  test.each([
    ["an unknown column", "key,value,colour", '"colour": want key, '],
    ["two columns of one name", "key,value,Value", 'two columns are named "value"'],
    ["no keys", "sep=,\nname,value", 'no column is named "key"'],
    ["no values", "key,ttl", 'no column is named "value"'],
  ])("is refused for %s before any row", async (_, heading, why) => {
    const [said, ...more] = await read([bytesOf(`${heading}\na,1,2\n`)]);
    expect([said, more]).toEqual([expect.stringContaining(why), []]);
  });

  test.each([
    "Report of December,,\n\nkey,value\na,1\n",
    "# exported\nkey,value\na,1",
    "a,1\nb,2\n",
    "garbage",
  ])("wants its heading first: %j", async (text) => {
    const first = text.split("\n")[0]!;
    const why = `no column is named "key" in ${JSON.stringify(first)}; the first line must name the columns, such as key,value; `;
    expect(await read([bytesOf(text)])).toEqual([expect.stringContaining(why)]);
  });

  test("has a heading of 64 KiB at most: a longer line is not searched for names", async () => {
    const [said] = await read([bytesOf(`key,value,${"x".repeat(64 * 1024)}\na,1,\n`)]);
    expect(said).toStartWith('no column is named "key" in "key,value,xxx');
    // Not waited for, either.
    async function* endless(): AsyncGenerator<Uint8Array> {
      for (let bytes = 0; bytes < 1 << 20; bytes += 1 << 14) yield bytesOf("x".repeat(1 << 14));
      throw new Error("it was read on");
    }
    await expect(Array.fromAsync(readRows(endless()))).rejects.toThrow('no column is named "key"');
  });

  test("leaves out columns that the caller does not want", () =>
    expectRead("key,Eye Colour,value\na,red,1\n", ["2 a=1"], { skipColumns: ["eye-colour"] }));

  test("says what leaves out the columns that it does not know, as any shell takes it", async () => {
    const text = 'key,Eye Colour,"Price ($), net",#,Größe_cm,value\na,red,1,7,9,1\n';
    const [said] = await read([bytesOf(text)]);
    const typed = said!.match(/--skip-columns (\S+) leaves/)![1]!;
    expect(typed).toBe("Eye-Colour,Price-net,'#',Größe-cm");
    const skipColumns = typed.replaceAll("'", "").split(",");
    await expectRead(text, ["2 a=1"], { skipColumns });
  });

  test("refuses a row with text under a column without a name, whatever else is left out", () =>
    expectRead("key,value,\na,1,x\nb,2,\n", ["2! bad-request", "3 b=2"], { skipColumns: [""] }));

  test("names its separator for itself, and not for a table that was joined to it", () =>
    expectRead("\ufeffsep=;\nkey;value\na;1\n\ufeffkey,value\nb,2\n", ["3 a=1", "5 b=2"]));

  test("takes short rows again as soon as a text with bad quotes is over", () =>
    expectRead('key,value\na,"5" pipe"\nb,2\nc\nd,4\n', [
      "2! bad-request",
      "3 b=2",
      "4 c=",
      "5 d=4",
    ]));

  test("gives back the cells that formatCsvRecord() wrote", async () => {
    const cell = fc.string({
      unit: fc.constantFrom("a", "é", ",", ";", '"', "\n", "\r", " ", "\ufeff"),
    });
    const rows = fc.array(fc.tuple(cell, cell), { maxLength: 6 });
    await fc.assert(
      fc.asyncProperty(rows, fc.nat(), async (written, cut) => {
        const keyed = written.map(([key, value], at) => [`k${at}${key}`, value]);
        const bytes = bytesOf(
          [["key", "value"], ...keyed].map((cells) => formatCsvRecord(cells)).join(""),
        );
        const at = cut % bytes.length;
        const said = await read([bytes.subarray(0, at), bytes.subarray(at)]);
        expect(said.map((one) => one.slice(one.indexOf(" ") + 1))).toEqual(
          keyed.map(([key, value]) => `${key}=${value}`),
        );
      }),
    );
  });
});

describe("JSON", () => {
  const a = '{"key":"a","value":"1"}';
  const b = '{"key":"b","value":"2"}';

  test.each([
    ["lines", `${a}\r\n\r\n${b}`, ["1 a=1", "3 b=2"]],
    ["lines with commas", `${a},\n${b},\n`, ["1 a=1", "2 b=2"]],
    ["an array on one line", `[${a},${b}]`, ["1 a=1", "1 b=2"]],
    [
      "an array on many",
      `[\n  {\n    "key": "a",\n    "value": "1"\n  },\n  ${b}\n]\n`,
      ["2 a=1", "6 b=2"],
    ],
    [
      "a page of a listing",
      `{"keys":[${a},${b}],"prefixes":["}"],"cursor":"","partial":false}\n`,
      ["1 a=1", "1 b=2"],
    ],
    [
      "lines of a listing",
      `{"key":"a","etag":"x","size":1,"siblings":1,"context":"","value":"1","expiresAt":null}\n{"cursor":"","complete":true,"partial":false}\n`,
      ["1 a=1"],
    ],
  ])("as %s", (_, text, expected) => expectRead(text, expected));

  test("a value that is no text is kept as it stands, digit for digit", async () => {
    for (const value of [
      "12345678901234567890",
      "1.10",
      "true",
      '{"constructor": [1.0,\n {}]}',
      "[]",
    ])
      await expectRead(`{"key":"a","value":${value}}\n${b}`, [
        `1 a=${value} {"contentType":"application/json"}`,
        `${1 + value.split("\n").length} b=2`,
      ]);
  });

  test("a record has so many members, and what stands behind them is not read", () => {
    const names = Array.from({ length: 64 }, (_, i) => `"${i}":1,`);
    const codeOf = (text: string): unknown => {
      try {
        return readMembers(text);
      } catch (thrown) {
        return (thrown as HutchError).code;
      }
    };
    expect(codeOf(`{${names.join("")}no JSON`)).toBe("unknown-field");
    expect(codeOf(`{${names.slice(1).join("")}no JSON`)).toBe("bad-json");
  });

  test("null is what was not given", () =>
    expectRead('{"key":"a","value":"1","ttl":null,"contentType":null,"meta":null}', ["1 a=1"]));

  test("refuses a record that is cut short alone, wherever it stands and is cut", async () => {
    for (let length = 1; length < a.length; length++) {
      const cut = a.slice(0, length);
      const isRefused = expect.stringMatching(/^\d! bad-json$/);
      expect(await read([bytesOf(`${cut}\n${b}\n${b}`)])).toEqual([isRefused, "2 b=2", "3 b=2"]);
      expect(await read([bytesOf(`${b}\n${cut}\n${b}`)])).toEqual(["1 b=2", isRefused, "3 b=2"]);
      expect(await read([bytesOf(`${b}\n${b}\n${cut}`)])).toEqual(["1 b=2", "2 b=2", isRefused]);
    }
  });

  test("refuses what is no record alone", async () => {
    for (const bad of ["nonsense", `${a} x`, `${a}}`, "7", '"text"'])
      await expectRead(`${b}\n${bad}\n${b}`, ["1 b=2", "2! bad-json", "3 b=2"]);
    const spread = `[\n  {\n    "key": "a,\n    "value": "1"\n  },\n  ${b}\n]`;
    await expectRead(spread, ["2! bad-json", "6 b=2"]);
  });

  test("says so where a list was cut short, or a listing has gaps", async () => {
    await expectRead(`\n[${a},\n${b}`, ["2 a=1", "3 b=2", "2! bad-json"]);
    await expectRead(`${a}\n{"cursor":"","complete":true,"partial":true}`, [
      "1 a=1",
      "2! bad-request",
    ]);
  });

  test("keeps nothing of a record that is too long but its line", async () => {
    const long = `{"key":"long","value":"${"x".repeat(100)}"}`;
    await expectRead(`${a}\n${long}\n${b}`, ["1 a=1", "2! value-too-large", "3 b=2"], {
      lengthMax: 50,
    });
    const cell = `key,value\na,1\nb,"${"x".repeat(100)}`;
    await expectRead(cell, ["2 a=1", "3! value-too-large"], { lengthMax: 50 });
  });
});

describe("text", () => {
  const table = "key,value\na,Müller\nb,5 €\n";
  const expected = ["2 a=Müller", "3 b=5 €"];

  test.each([
    ["UTF-8 with a mark", bytesOf(`\ufeff${table}`)],
    ["UTF-16 with a mark", utf16(table)],
    ["UTF-16 with a mark, the other way round", Buffer.from(utf16(table)).swap16()],
  ])("in %s", (_, bytes) => expectRead(bytes, expected));

  test("in UTF-16 without a mark gives records only with its encoding", async () => {
    for (const text of ["key,value\na,1\n", '{"key":"a","value":"1"}\n']) {
      const bytes = Buffer.from(text, "utf16le");
      for (const encoding of ["", "windows-1252"])
        await expectRead(bytes, [expect.stringContaining("--encoding utf-16le")], { encoding });
      expect(await read([bytes], { encoding: "utf-16le" })).toEqual([
        expect.stringMatching(/^\d a=1$/),
      ]);
    }
  });

  test("packed by gzip, in one part or several", async () => {
    const [first, second] = [table.slice(0, 9), table.slice(9)].map((part) =>
      Bun.gzipSync(bytesOf(part)),
    );
    expect(await read([Bun.gzipSync(bytesOf(table))])).toEqual(expected);
    expect(await read([Buffer.concat([first!, second!])])).toEqual(expected);
    expect((await read([first!.subarray(0, 12)])).join()).toContain("truncated");
  });

  test("of two files that were joined: marks are no part of it, and the second has a heading of its own", async () => {
    await expectRead("\ufeffkey,value\na,1\n\ufeffvalue,key\n2,b\n", ["2 a=1", "4 b=2"]);
    await expectRead('\ufeffkey,value\na,1\n\ufeff"b",2\n', ["2 a=1", "3 b=2"]);
    await expectRead('\ufeff{"key":"a","value":"\ufeff1"}\n\ufeff{"key":"b","value":"2"}', [
      "1 a=\ufeff1",
      "2 b=2",
    ]);
  });

  test("in another character set ends before any record, with the option that reads it", async () => {
    const bytes = Buffer.from("key,value\na,1\nb,M\xfcller\nc,caf\xe9\n", "latin1");
    const why = expect.stringMatching(/^the input is not UTF-8.* --encoding windows-1252 /);
    await expectRead(bytes, [why]);
    await expectRead(bytes, ["2 a=1", "3 b=Müller", "4 c=café"], { encoding: "windows-1252" });
  });

  test("a replacement character of its own stays, and a letter that is cut at the end is refused", async () => {
    await expectRead("key,value\na,\ufffd\n", ["2 a=\ufffd"]);
    await expectRead(bytesOf("key,value\na,\ufffd\nb,é").subarray(0, -1), [
      expect.stringContaining("the input is not UTF-8"),
    ]);
  });

  test.each([
    ["PK\x03\x04\x14\0\xa7", "save it as CSV"],
    ["REDIS0011\xfa", "is the file whole?"],
    ["\x89PNG\r\n\x1a\n\0\0\0", "save it as CSV"],
    ["\xff\xfek\0\0\xd8e\0", "is not UTF-16LE"],
  ])("%j is refused with advice", async (content, what) => {
    expect(await read([Buffer.from(content, "latin1")])).toEqual([expect.stringContaining(what)]);
  });
});

describe("rows with their key among their fields", () => {
  test("of DynamoDB lose the types around their values", async () => {
    const item = { id: { S: "7" }, tags: { L: [{ N: "1" }, { NULL: true }] }, at: { M: {} } };
    const value = JSON.stringify({ id: "7", tags: [1, null], at: {} });
    expect(await read([bytesOf(JSON.stringify({ Item: item }))], { keyField: "id" })).toEqual([
      `1 7=${value} {"contentType":"application/json"}`,
    ]);
  });

  test.each([
    { id: 7, note: null },
    { id: 7, price: { usd: 5, eur: 4 } },
    { id: 7, price: { L: 5 } },
  ])("are as they stand where %j only looks like it", async (item) => {
    const row = JSON.stringify({ Item: item });
    expect(await read([bytesOf(row)], { keyField: "Item.id" })).toEqual([
      `1 7=${row} {"contentType":"application/json"}`,
    ]);
    expect(await read([bytesOf(`{"Item":null}\n${row}`)], { keyField: "id" })).toEqual([
      "1! bad-request",
      "2! bad-request",
    ]);
  });
});

describe("no row, digit or member is lost in silence", () => {
  const keysOf = async (text: string, keyField: string): Promise<string[]> =>
    (await read([bytesOf(text)], { keyField })).map((said) => said.split("=")[0]!);
  const refusalOf = async (text: string): Promise<string> => (await read([bytesOf(text)])).join();

  test.each([
    ["9007199254740993", "9007199254740993"],
    ["12345678901234567.89", "12345678901234567.89"],
    ["1.00000000000000000001", "1.00000000000000000001"],
    ["1e400", "1e400"],
    ["7.0", "7"],
  ])("the number %s is the key %s, and stays in the value", async (number, key) => {
    for (const [row, keyField, value] of [
      [`{"a":{"id":1},"id":${number},"b":[2]}`, "id"],
      [`{"a":[0,{"id":${number}}],"id":2}`, "a.1.id"],
      [`{"Item":{"id":{"N":"${number}"}}}`, "id", `{"id":${number}}`],
    ] as const)
      expect(await read([bytesOf(row)], { keyField })).toEqual([
        `1 ${key}=${value ?? row} {"contentType":"application/json"}`,
      ]);
  });

  test("numbers of DynamoDB become numbers of JSON, and other text is refused", async () => {
    const item = (number: string): string => `{"Item":{"id":{"N":"${number}"}}}\n`;
    const rows = ["+.5", "-007", "3.", "many", ""].map(item).join("");
    expect((await keysOf(rows, "id")).join()).toBe("1 0.5,2 -7,3 3,4! bad-request,5! bad-request");
  });

  test("a repeated key is refused, and several fields tell the rows apart", async () => {
    for (const text of [
      '\n{"pk":"a","sk":1}\n{"pk":"a","sk":2}\n{"pk":"b","sk":1}',
      "pk,sk\na,1\na,2\nb,1",
    ]) {
      expect(await keysOf(text, "pk")).toEqual(["2 a", "3! bad-request", "4 b"]);
      expect(await keysOf(text, "pk,sk")).toEqual(["2 a/1", "3 a/2", "4 b/1"]);
    }
    expect(await keysOf('{"a,b":"x"}\n{"a":"y"}', "a,b")).toEqual(["1 x", "2! bad-request"]);
  });

  test("the memory for keys grows to its maximum, and counts the keys beyond it", () => {
    const seen = new SeenKeys(32 * 1024);
    const newOnes = (): number =>
      Array.from({ length: 4000 }, (_, at) => seen.add(`k${at}`)).filter(Boolean).length;
    expect([newOnes(), seen.uncheckedCount, newOnes()]).toEqual([4000, 928, 928]);
  });

  test("two columns of one name are refused", async () => {
    expect(await keysOf("id,a,a\n1,2,3", "id")).toEqual(['two columns are named "a"']);
  });

  test("a row that begins like the end of a listing is a row", async () => {
    const text = '{"cursor":"x","id":"a"}\n{"keys":2,"id":"b"}\n{"keys":[],"id":"c"}';
    expect(await keysOf(text, "id")).toEqual(["1 a", "2 b", "3! unknown-field"]);
  });

  test("the last page of a listing must not announce more", async () => {
    const page = (rest: string): string => `{"header":{},"kvs":[{"key":"a","value":"1"}]${rest}}\n`;
    const [first, last] = [page(',"more":true,"count":2'), page(',"count":1')];
    await expectRead(first, ["1 a=1", "1! bad-request"]);
    await expectRead('{"keys":[],"cursor":"x","complete":false}', ["1! bad-request"]);
    await expectRead(first + last, ["1 a=1", "2 a=1"]);
  });

  test.each([
    ['{"key":"L2xvY2s=","create_revision":2,"lease":7587862072907194379}', '"/lock" has a lease'],
    ['{"key":"f","value":"on","flags":0}', "padded base64"],
    ['{"key":"a","flags":0}', 'no "value"'],
    ['{"key":"a","metadata":{}}', 'no "value"'],
    ['{"key":"a","value":"MQ==","base64":"true"}', "want true or false"],
    ['{"key":"a","record":{},"ttl":60}', '"ttl" cannot change'],
  ])("%s is refused", async (row, why) => {
    expect(await refusalOf(row)).toContain(why);
  });

  test("a record with members of two stores is refused", async () => {
    const marks = ['"create_revision":2', '"flags":0', '"metadata":{}'];
    const own = ['"ttl":60', '"valueB64":"MQ=="', '"patch":{}', '"meta":{}', '"other":1'];
    for (const mark of marks)
      for (const other of [...own, ...marks.filter((one) => one !== mark)])
        expect(await refusalOf(`{"key":"YQ==","value":"MQ==",${mark},${other}}`)).toContain(
          "remove one of them",
        );
  });

  test("flags of Consul become metadata, and a member that is null marks no mixed record", () => {
    expect(readMembers('{"key":"a","flags":18446744073709551615,"value":"MQ=="}')).toEqual({
      key: "a",
      valueB64: "MQ==",
      meta: { flags: "18446744073709551615" },
    });
    expect(readMembers('{"key":"a","value":"1","ttl":60,"metadata":null}').ttl).toBe(60);
  });
});

describe("exports of other stores", () => {
  const membersOf = async (text: string): Promise<unknown[]> =>
    (await Array.fromAsync(readRows(pieces(bytesOf(text)))))
      .flat()
      .map(onOneLine)
      .map(({ json, refusal }) => refusal ?? readMembers(json));
  const header = { cluster_id: 1, member_id: 2, revision: 4, raft_term: 2 };
  const kvs = [{ key: "YQ==", create_revision: 2, mod_revision: 2, version: 1, value: "MQ==" }];
  const ofApi = { LockIndex: 0, Key: "a", Flags: 0, Value: null, CreateIndex: 9, ModifyIndex: 9 };
  const metadata = { "b y": 'x " y\\', all: [1, {}] };
  const ofEtcd = [{ keyB64: "YQ==", valueB64: "MQ==" }];

  test.each<[string, unknown, unknown[]]>([
    [
      "Workers KV",
      [{ key: "a", value: "1", metadata }],
      [{ key: "a", value: "1", meta: { kv: JSON.stringify(metadata) } }],
    ],
    [
      "Consul without flags",
      [{ key: "a", flags: null, value: "MQ==" }],
      [{ key: "a", valueB64: "MQ==" }],
    ],
    [
      "Consul's HTTP API",
      [ofApi, { ...ofApi, Flags: 42, Value: "MQ==", Session: "s" }],
      [
        { key: "a", valueB64: "" },
        { key: "a", valueB64: "MQ==", meta: { flags: "42", session: "s" } },
      ],
    ],
    ["etcd with sorted members", { count: 1, header, kvs }, ofEtcd],
    ["etcd without revisions", [{ key: "YQ==", create_revision: null, value: "MQ==" }], ofEtcd],
    ["an empty etcd", { header }, []],
  ])("%s is read alike with any indentation", async (_, file, expected) => {
    for (const indent of ["", "  ", "\t"])
      for (const lineEnd of ["\n", "\r\n"])
        expect(
          await membersOf(JSON.stringify(file, null, indent).replaceAll("\n", lineEnd)),
        ).toEqual(expected);
  });

  test.each([
    ['"flags":', "0"],
    ['"flags":', "42"],
    ['"expiration":', "1900000000"],
    ['"create_revision":2,"lease":', "0"],
  ])("%s%s may have quotes or a point", (member, number) => {
    const of = (text: string) => readMembers(`{"key":"YQ==","value":"MQ==",${member}${text}}`);
    for (const text of [`"${number}"`, `${number}.0`]) expect(of(text)).toEqual(of(number));
  });

  test("indented metadata keeps its digits", () => {
    const { meta } = readMembers('{"key":"a","value":"1","metadata":[\n 9007199254740993\n]}');
    expect(meta).toEqual({ kv: "[9007199254740993]" });
  });

  test.each([
    ["ID,Name\n7,a", "id", '{"key":"7","value":{"ID":"7","Name":"a"}}'],
    ["User ID;Day\nann;3", "user_id, day", '"key":"ann/3"'],
    ['{"User":{"Id":9007199254740993}}', "user.id", '"key":"9007199254740993"'],
    ['{"ID":1,"id":2}', "id", '"key":"2"'],
    ['{"ID":1,"Id":2}', "id", 'its fields are "ID", "Id"'],
    ['{"_id":1}', "id", 'its fields are "_id"'],
  ])("%j by the key %j gives %s", async (text, keyField, expected) => {
    const [row] = (await Array.fromAsync(readRows(pieces(bytesOf(text)), { keyField }))).flat();
    expect(row!.refusal?.message ?? row!.json).toContain(expected);
  });
});

test("a record over several lines is sent on one, also with a patch that is none", () => {
  const sent = (patch: string) =>
    onOneLine({ line: 1, json: `{"key":"a",\n"patch":${patch}}`, refusal: undefined });
  for (const patch of ['{"increment":1}', '"x"', '""'])
    expect(readMembers(sent(patch).json)).toEqual(readMembers(`{"key":"a","patch":${patch}}`));
});

test("a dump of Redis is whole by its checksum, unless it was written without one", async () => {
  const dump = await Bun.file(`${import.meta.dir}/../redis/dump.rdb`).bytes();
  const rows = await read([dump]);
  const isWrong = "its checksum is wrong; is the file whole?";
  expect(rows.length).toBeGreaterThan(10);
  expect(await read([dump.subarray(0, 100), dump.subarray(100)])).toEqual(rows);
  expect(await read([dump.with(-1, dump.at(-1)! ^ 1)])).toEqual([...rows, isWrong]);
  expect(await read([dump.slice().fill(0, -8)])).toEqual(rows);
});

test("entries of a list that are short by themselves are read in steps, each in its own", () => {
  const entry = JSON.stringify("\n".repeat(16 * 1024));
  const steps = entryTexts(`{"ops":[${Array.from({ length: 9 }, () => entry).join()}]}`, "ops", 9);
  for (let count = 0; ; count++) {
    const step = steps.next();
    if (step.done !== true) continue;
    expect([count, step.value.every((text) => text === entry)]).toEqual([9, true]);
    break;
  }
});

test("a long text in small pieces takes time that grows with it, not with its square", async () => {
  // Were each piece looked at with all before it, this would be a hundred thousand million characters.
  const long = "x, \n".repeat(4 * 1024 * 1024);
  const json = JSON.stringify(long);
  for (const [text, expected] of [
    [`key,value\na,"${long}"\nb,2\n`, long],
    [`{"key":"a","value":[${json}]}\n{"key":"b","value":"2"}`, `[${json}]`],
    [`${" \n".repeat(2 * 1024 * 1024)}{"key":"a","value":"1"}\n{"key":"b","value":"2"}`, "1"],
  ] as const) {
    const bytes = bytesOf(text);
    const parts = Array.from({ length: Math.ceil(bytes.length / 1024) }, (_, at) =>
      bytes.subarray(at * 1024, (at + 1) * 1024),
    );
    const [first, second] = await read(parts);
    expect(first!.includes(`a=${expected}`)).toBe(true);
    expect(second).toEndWith("b=2");
  }
});

describe("a table that escapes with backslashes", () => {
  const table = String.raw`key,value
a,"say \"hi\", twice"
b,C:\\dir\\0041
c,5\" pipe\, bent
d,"end\\"
e,one\ntwo \"
f,last\ `.trimEnd();

  test("is read with the option", async () => {
    const expected = [
      '2 a=say "hi", twice',
      "3 b=C:\\dir\\0041",
      '4 c=5" pipe, bent',
      "5 d=end\\",
      '6 e=one\ntwo "',
      "7 f=last\\",
    ];
    await expectRead(table, expected, { escape: "backslash" });
  });

  test("is refused without it, and the refusal names it", async () => {
    const [first] = (await Array.fromAsync(readRows(pieces(bytesOf(table))))).flat();
    expect(first.refusal.message).toContain("--escape");
  });
});

test("the ids of a MongoDB export may be of several types", async () => {
  const ids = [
    "7",
    '"x"',
    '{"$oid":"507f"}',
    '{"$numberLong":"9007199254740993"}',
    '{"$oid":"a","b":1}',
  ];
  const said = await read([bytesOf(ids.map((id) => `{"_id":${id}}`).join("\n"))], {
    keyField: "_id",
  });
  expect(said.map((one) => one.split("=")[0])).toEqual([
    "1 7",
    "2 x",
    "3 507f",
    "4 9007199254740993",
    "5! bad-request",
  ]);
});
