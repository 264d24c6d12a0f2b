import { expect, test } from "bun:test";
import { ByteReader, DecodeError } from "../../src/base/encoding/byte-reader.ts";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { RepeatedText, writeText } from "../../src/base/encoding/message-fields.ts";

const TEXTS = ["", "a", "b", "ab", "ac", "é", "Ã©", "🐇", "x".repeat(127), "x".repeat(128)];

function encoded(...texts: string[]): Uint8Array {
  const writer = new ByteWriter(16);
  for (const text of texts) writeText(writer, text);
  return writer.finish();
}

test("any text is read correctly after any other", () => {
  const texts = TEXTS.flatMap((first) => TEXTS.flatMap((second) => [first, second]));
  const reader = new ByteReader(encoded(...texts));
  const field = new RepeatedText();
  expect(texts.map(() => field.read(reader))).toEqual(texts);
  expect(reader.remaining).toBe(0);
});

test("a repetition that crosses the end of its frame is refused", () => {
  for (const text of TEXTS) {
    const bytes = encoded(text);
    const field = new RepeatedText();
    field.read(new ByteReader(bytes));
    expect(() => field.read(new ByteReader(bytes, 0, bytes.length - 1))).toThrow(DecodeError);
  }
});

test("the Latin-1 form of the previous text is refused", () => {
  const field = new RepeatedText();
  field.read(new ByteReader(encoded("é")));
  expect(() => field.read(new ByteReader(Uint8Array.of(1, 0xe9)))).toThrow(DecodeError);
});
