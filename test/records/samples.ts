/**
 * Files of other stores, in `samples/`.
 *
 *   dynamodb/     the output of aws-cli 1.45 against dynalite, for a table with `ITEMS`
 *   NAME-aof/     `appendonlydir` of Redis 8.8 and Valkey 9.1: SET tea 1, BGREWRITEAOF, SET milk 2, DEL tea
 *   NAME-piped    `redis-cli --rdb -` of the same servers
 *   cqlsh/        `TEXTS` with Python's escapes, through its CSV writer in the dialect of cqlsh
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const samplePath = (name: string): string => join(import.meta.dir, "samples", name);
export const sample = (name: string): Buffer => readFileSync(samplePath(name));

export const ITEMS = {
  a: '{"id":"a","sizes":[38,40]}',
  b: '{"id":"b","big":12345678901234567890123456789012345678,"all":["aGk=",["aGk="],["1"],null,false,{"n":-0.5}]}',
};

export const TEXTS = [
  "10\xa0km",
  "C:\\new\\x41",
  "a\r\nb,\tc",
  'say "hi"',
  '\\"',
  "\0\x7f",
  "€😀",
  "plain",
  "end\\",
];
export const CQLSH = {
  backslash: sample("cqlsh/python-3.9.csv").toString(),
  twice: sample("cqlsh/python-3.13.csv").toString(),
};

const byte = String.fromCharCode;
const text = (content: string): string => byte(content.length) + content;
function listpack(...items: readonly (string | number)[]): string {
  const body = items
    .map((item) => (typeof item === "number" ? byte(item) : byte(0x80 + item.length) + item))
    .map((item) => item + byte(item.length))
    .join("");
  return text(`${byte(body.length + 7, 0, 0, 0, items.length, 0)}${body}\xff`);
}

const NAMES = ["n", "f".repeat(40)];
const PLAIN_NAMES = `\x02${NAMES.map(text).join("")}`;
/** One hash in each form of Redis 8.10, under the keys `a` to `e`. No server wrote these bytes. */
export const TEMPLATE_ENTRIES = [
  `\xf2\x05${PLAIN_NAMES}`,
  `\x1d\x01a\0${listpack(...NAMES)}${listpack(0, 7, "x")}`,
  `\x1e\x01b${listpack(5, 7, "x")}`,
  `\x1f\x01c\x01${PLAIN_NAMES}\xc0\x07\x01x`,
  `\x1f\x01d\0${listpack(...NAMES)}\xc0\x07\x01x`,
  "\x20\x01e\x05\xc0\x07\x01x",
].join("");
