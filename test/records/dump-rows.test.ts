/** Dumps that real servers wrote (`record-dumps.ts`): each key is imported, or refused alone by its name. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { readRows } from "../../src/records/read-rows.ts";
import { TEMPLATE_ENTRIES } from "./samples.ts";
import { ImportWarnings } from "../../src/records/import-warnings.ts";

const DUMPS = join(import.meta.dir, "dumps");
const dumpOf = (name: string): Promise<Uint8Array> => Bun.file(join(DUMPS, name)).bytes();

async function* piecesOf(bytes: Uint8Array, pieceBytes: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += pieceBytes) yield bytes.subarray(at, at + pieceBytes);
}

/** By key: the value, which is parsed where it is a collection, or why the key is refused. */
async function keysIn(chunks: AsyncIterable<Uint8Array>, lengthMax = 1 << 20): Promise<object> {
  const rows = (await Array.fromAsync(readRows(chunks, { lengthMax }))).flat();
  return Object.fromEntries(
    rows.map(({ json, refusal }) => {
      if (refusal !== undefined) return /"(.*?)" ([^,]*)/.exec(refusal.message)!.slice(1);
      const { key, value, contentType, expiresAt } = JSON.parse(json);
      return [key, expiresAt ?? (contentType === undefined ? value : JSON.parse(value))];
    }),
  );
}

const [SHORT, TABLE] = ["2", "x".repeat(70)].map((b) => ({ a: "1", b }));
const REDIS_6 = {
  text: "hello",
  until: "2100-01-01T00:00:00.000Z",
  forever: "expires after the year 9999",
  long: "lorem".repeat(20_000),
  list: ["1", "two"],
  set: ["a"],
  scores: { x: 1.5 },
  expiring: SHORT,
  "expiring-table": TABLE,
  persisted: SHORT,
  "persisted-table": TABLE,
  stream: "is a stream",
  edge: { a: "e".repeat(16_378), b: "2" },
};
const EXPIRING = "is a hash whose fields expire";
const REDIS_7 = { ...REDIS_6, expiring: EXPIRING, "expiring-table": EXPIRING };
const REDIS_8 = { ...REDIS_7, vectors: "belongs to a module" };
const EXPECTED: Readonly<Record<string, object>> = {
  "redis-6.2": REDIS_6,
  "redis-7.4": REDIS_7,
  "redis-8.6": REDIS_8,
  "redis-8.8": { ...REDIS_8, array: "is an array" },
  "valkey-9.1": REDIS_7,
};

test.each(readdirSync(DUMPS).sort())("%s is read to its checksum", async (name) => {
  const expected = EXPECTED[name.replace(/(-cluster)?\.rdb$/, "")]!;
  const dump = await dumpOf(name);
  for (const pieceBytes of [dump.length, 7])
    expect(await keysIn(piecesOf(dump, pieceBytes))).toEqual(expected);
  const tooLong = "is longer than 1000 characters";
  expect(await keysIn(piecesOf(dump, 7), 1000)).toEqual({
    ...expected,
    long: tooLong,
    edge: tooLong,
  });
});

/** Without a checksum; a key `z` follows the entries. */
async function* dumpWith(header: string, ...entries: string[]): AsyncGenerator<Uint8Array> {
  for (const part of [header, ...entries, "\0\x01z\x011\xff", "\0".repeat(8)])
    yield Buffer.from(part, "latin1");
}

const MODULE_FIELDS = "\x01\x07\x03FLOT\x04A DOUBLE\x05\x02hi\0";

test("a module's own entry is skipped, and a key with its metadata is refused", async () => {
  const auxiliary = `\xf7\x81MODULEID\x02\x02${MODULE_FIELDS}`;
  const withMetadata = `\xf3\x01SPEC${MODULE_FIELDS}\0\x01a\x011`;
  expect(await keysIn(dumpWith("REDIS0013", auxiliary, withMetadata))).toEqual({
    a: "has metadata of a module",
    z: "1",
  });
});

test("a value that is too long is skipped, not unpacked or collected", async () => {
  // It claims a terabyte, which no buffer could hold.
  const packed = "\0\x01a\xc3\x02\x81\0\0\x01\0\0\0\0\0\0x";
  const plain = `\0\x01b\x80\0\x01\0\0${"x".repeat(65_536)}`;
  const set = `\x02\x01c\x50\0${"\x01x".repeat(4096)}`;
  const tooLong = "is longer than 100 characters";
  expect(await keysIn(dumpWith("REDIS0012", packed, plain, set), 100)).toEqual({
    a: tooLong,
    b: tooLong,
    c: tooLong,
    z: "1",
  });
});

const WITHOUT_CHECKSUM = `\0\x01z\x011\xff${"\0".repeat(8)}`;

test.each([
  ["REDIS0017", ["version 17"]],
  ["VALKEY081", ["version 81"]],
  ["REDIS0012\x6b\x40\x80\x79\x05", []],
])(
  "a later version has a warning, and the hints of Redis Enterprise pass: %j",
  async (start, told) => {
    const warnings = new ImportWarnings(0);
    const dump = piecesOf(Buffer.from(start + WITHOUT_CHECKSUM, "latin1"), 3);
    const rows = (await Array.fromAsync(readRows(dump, { warnings }))).flat();
    expect(rows.map(({ json }) => JSON.parse(json))).toMatchObject([{ key: "z", value: "1" }]);
    expect(warnings.texts()).toEqual(told.map((text) => expect.stringContaining(text)));
  },
);

test("an unknown code, and a type that only the other server has, end the dump", async () => {
  await expect(keysIn(dumpWith("REDIS0017", "\x50\x01a"))).rejects.toThrow('"a" is of type 80');
  await expect(keysIn(dumpWith("VALKEY080", "\x18\x01a"))).rejects.toThrow('"a" is of type 24');
});

test("a table whose heading begins with the name of a server is no dump", async () => {
  const table = piecesOf(Buffer.from("REDIS_URL,id\nx,1\n"), 100);
  const rows = (await Array.fromAsync(readRows(table, { keyField: "id" }))).flat();
  expect(rows.map(({ json }) => JSON.parse(json).key)).toEqual(["1"]);
});

test("hashes with templates are read in all four forms, or skipped if their names are too long", async () => {
  const dump = () => dumpWith("REDIS0015", TEMPLATE_ENTRIES);
  const each = (value: unknown) => ({ a: value, b: value, c: value, d: value, e: value, z: "1" });
  expect(await keysIn(dump())).toEqual(each({ n: "7", ["f".repeat(40)]: "x" }));
  expect(await keysIn(dump(), 40)).toEqual(each("is longer than 40 characters"));
});

test.each([
  ["\x21\x01a", '"a" is of type 33'],
  ["\x20\x01a\x09", "template 9 is missing"],
  ["\x1f\x01a\x02", "field names of form 2"],
  ["\xf2\0\x01\x01n\x1e\x01a\x09\x09\0\0\0\x01\0\0\x01\xff", "0 values for 1 fields"],
  ["\xf2\0\x01\xc3\x01\x80\x10\0\0\0x", "templates take more than"],
])("the entry %j of version 15 ends the dump", async (entry, why) => {
  await expect(keysIn(dumpWith("REDIS0015", entry))).rejects.toThrow(why);
});

test("only the mark of a transfer and padding may follow a dump", async () => {
  const [dump, mark] = ["REDIS0004\0\x01z\x011\xff", "0a".repeat(20)];
  for (const pieceBytes of [1, 1000]) {
    const read = (rest: string) => keysIn(piecesOf(Buffer.from(dump + rest, "latin1"), pieceBytes));
    for (const rest of [mark, `${mark}\n`, "\0".repeat(200)])
      expect(await read(rest)).toEqual({ z: "1" });
    for (const [rest, why] of [
      ["*2\r\n$3\r\nDEL\r\n$20\r\n" + "k".repeat(20) + "\r\n", "append-only"], // as long as a mark
      ["*2", "redis-cli --rdb"],
      [mark + dump, "another dump"],
      [`${"\0".repeat(200)}x`, "unknown data"],
    ])
      await expect(read(rest)).rejects.toThrow(why);
  }
});
