/** Commands, as clients send them and as they travel to where they run; and what they answer. */
import { deepStrictEqual } from "node:assert";
import fc from "fast-check";
import { DecodeError } from "../../src/base/encoding/byte-reader.ts";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { byteText } from "../../src/redis/byte-text.ts";
import { ASKS_FOR_BASIS, decodeCall, encodeCall } from "../../src/redis/call-message.ts";
import { decodeOutcome, runCall } from "../../src/redis/minted-call.ts";
import { Pairs, type Reply, Rows, Score, Status, encodeReply } from "../../src/redis/reply.ts";
import { FORMS } from "../../src/redis/limits/room.ts";
import { IndexedText } from "../../src/redis/values/indexed-text.ts";
import { decodeValue, encodeValue } from "../../src/redis/values/typed-value.ts";
import { CommandReader, ProtocolError, writeResp } from "../../src/redis/connection/resp.ts";
import { bytes, whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder } from "./decoder.ts";

const text = bytes.map(byteText);
const contentType = fc.constantFrom("", "application/json");
const traits = fc.record({
  contentEncoding: fc.constantFrom("", "gzip"),
  meta: fc.array(fc.tuple(fc.string(), fc.string()), { maxLength: 2 }),
  form: fc.constantFrom(...FORMS),
});
const entry = fc.record({
  contentType,
  expiresAtMs: whole,
  bytes,
  traits: fc.option(traits, { nil: undefined, freq: 2 }),
});

const leaf: fc.Arbitrary<Reply> = fc.oneof(
  fc.constant(null),
  fc.integer(),
  text,
  text.map((word) => new Status(word)),
  fc.constantFrom(0, 1.5, Infinity, -Infinity).map((value) => new Score(value)),
);
const list = fc.array(leaf, { maxLength: 4 });
const reply = fc.oneof(
  leaf,
  list,
  list.map((items) => new Pairs(items)),
  fc.array(list, { maxLength: 3 }).map((rows) => new Rows(rows)),
);

const HASH = encodeValue({ kind: "hash", items: new Map() }).contentType;
const storedHash = fc
  .array(fc.tuple(text, text), { maxLength: 4 })
  .map((fields) => encodeValue({ kind: "hash", items: new Map(fields) }).bytes);

function outcomeOf(value: Reply): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(0);
  writer.u32(1);
  encodeReply(writer, value);
  return writer.finish();
}

function outcomeWithBasis([seed, held]: [string, string]): Uint8Array {
  const call = { key: "k", commands: [["DEL", "k"]], others: [ASKS_FOR_BASIS] };
  const current = { ...encodeValue({ kind: "string", text: held }), expiresAtMs: 0 };
  return runCall(call, current, { nowMs: 1, seed, bytesMax: 1024, ttlMs: 0 }).result;
}

/** Of a text that the index accepts, it finds the same fields as the decoder of the whole value. */
function hashByIndex(input: Uint8Array): unknown {
  const indexed = IndexedText.of("hash", input);
  if (indexed === undefined) throw new DecodeError("The text has another form");
  const value = decodeValue({ bytes: input, contentType: HASH });
  const indexes = indexed.indexesOf(new Set(value.kind === "hash" ? value.items.keys() : []));
  deepStrictEqual(decodeValue({ bytes: indexed.jsonOf(indexes), contentType: HASH }), value);
  return value;
}

function readCommands(input: Uint8Array): (readonly string[])[] {
  try {
    const reader = new CommandReader({ words: 1024, bytes: 64 * 1024 });
    reader.add(input.slice());
    const commands = [];
    for (let words = reader.next(); words !== undefined; words = reader.next())
      commands.push(words);
    return commands;
  } catch (thrown) {
    if (thrown instanceof ProtocolError) throw new DecodeError(thrown.message);
    throw thrown;
  }
}

export const COMMAND_DECODERS: readonly Decoder[] = [
  decoder({
    name: "command on its way to its key",
    covers: ["redis/call-message.ts", "redis/call-message.ts decodeCall"],
    valid: fc
      .record({
        key: text,
        commands: fc.array(fc.array(text, { maxLength: 4 }), { maxLength: 3 }),
        others: fc.array(fc.record({ key: text, entry: fc.option(entry, { nil: undefined }) }), {
          maxLength: 3,
        }),
      })
      .map(encodeCall),
    decode: decodeCall,
    encode: encodeCall,
    refusals: ["decode"],
  }),
  decoder({
    name: "answer of a command",
    covers: [
      "redis/minted-call.ts",
      "redis/minted-call.ts decodeOutcome",
      "redis/reply.ts decodeReply",
    ],
    valid: fc.oneof(reply.map(outcomeOf), fc.tuple(text, text).map(outcomeWithBasis)),
    decode: decodeOutcome,
    refusals: ["decode"],
  }),
  decoder({
    name: "hash of a command",
    covers: ["redis/values/typed-value.ts", "redis/values/typed-value.ts decodeValue"],
    valid: storedHash,
    decode: (input) => decodeValue({ bytes: input, contentType: HASH }),
    refusals: [],
  }),
  decoder({
    name: "index of a hash of a command",
    covers: ["redis/values/indexed-text.ts"],
    valid: storedHash.filter(({ length }) => length > "{}".length),
    decode: hashByIndex,
    refusals: ["decode"],
  }),
  decoder({
    name: "RESP",
    covers: ["redis/connection/resp.ts CommandReader"],
    valid: fc.array(text, { minLength: 1, maxLength: 4 }).map((words) => {
      const writer = new ByteWriter();
      writeResp(writer, words, 2);
      return writer.finish();
    }),
    decode: readCommands,
    refusals: ["decode"],
  }),
];
