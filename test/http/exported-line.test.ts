import { expect, test } from "bun:test";
import { Prng } from "../../src/base/prng.ts";
import { readExportedLine } from "../../src/http/keys/exported-line.ts";
import { parseJsonText } from "../../src/http/text/json-text.ts";
import { readMembers } from "../../src/records/members.ts";
import { freshSeed } from "../support/fresh-seeds.ts";

const RECORD = {
  v: 1,
  entries: [{ values: [{ value: 'ä"\n' }, { part: { latest: { a: [1] } } }] }],
};
const LINES = [{ key: "k" }, { keyB64: "_w" }].map((key) =>
  JSON.stringify({ ...key, record: RECORD }),
);
const DEEP = `"d":${"[".repeat(40)}${"]".repeat(40)},`;
const INSERTED = [
  '"key":"x",',
  '"v":1,',
  '"__proto__":1,',
  '"ttl":1,',
  "null",
  DEEP,
  "",
  ...' \n\u00a0"\\{}[],0',
];

test.each([freshSeed()])(
  "readExportedLine() takes a line only as the strict reader does (seed %d)",
  (seed) => {
    const prng = new Prng(`exported-line/${seed}`);
    for (const line of LINES) expect(readExportedLine(`${line}\n`)?.record).toEqual(RECORD);
    for (let round = 0; round < 20_000; round++) {
      let line = prng.pick(LINES);
      for (let edits = 1 + prng.below(2); edits > 0; edits--) {
        const at = prng.below(line.length + 1);
        line = line.slice(0, at) + prng.pick(INSERTED) + line.slice(at + prng.below(2));
      }
      const read = readExportedLine(line);
      if (read === undefined) continue;
      const { record, ...members } = readMembers(line);
      expect(read).toEqual({ members, record: parseJsonText(record!) });
    }
  },
);
