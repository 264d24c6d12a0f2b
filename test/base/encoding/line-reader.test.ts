import { expect, test } from "bun:test";
import fc from "fast-check";
import { LineReader } from "../../../src/base/encoding/line-reader.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";

async function* cut(text, size) {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}
const textOf = (bytes) => Buffer.from(bytes).toString();

test("LineReader gives back lines and the bytes between them, wherever the chunks end", async () => {
  const pairs = fc.array(fc.tuple(fc.stringMatching(/^[a-z ]*$/), fc.stringMatching(/^[a\n]*$/)));
  const property = fc.asyncProperty(pairs, fc.integer({ min: 1, max: 20 }), async (all, size) => {
    const reader = new LineReader(cut(all.map((pair) => pair.join("\n")).join(""), size), 1000);
    for (const [line, run] of all) {
      expect(textOf(await reader.line())).toBe(`${line}\n`);
      expect(textOf(Buffer.concat(await Array.fromAsync(reader.bytes(run.length))))).toBe(run);
    }
    expect(await reader.line()).toBeUndefined();
  });
  await fc.assert(property, { seed: freshSeed() });
});

test("LineReader refuses a line without an end, a long line, and missing bytes", async () => {
  await expect(new LineReader(cut("abc", 2), 9).line()).rejects.toMatchObject({
    code: "bad-request",
  });
  expect(await new LineReader(cut("abc\n", 2), 4).line()).toHaveLength(4);
  await expect(new LineReader(cut("abcd\n", 2), 4).line()).rejects.toMatchObject({
    code: "value-too-large",
  });
  await expect(Array.fromAsync(new LineReader(cut("abc", 2), 9).bytes(4))).rejects.toThrow(
    "1 bytes",
  );
});
