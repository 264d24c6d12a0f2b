/** What owners of strong keys say and keep, and what a change makes of a plain value. */
import fc from "fast-check";
import { base64url, fromBase64url, utf8 } from "../../src/base/bytes.ts";
import { parseActor } from "../../src/causality/actor.ts";
import { decodeChange } from "../../src/causality/change.ts";
import { changedJson } from "../../src/causality/plain-change.ts";
import { shownValues } from "../../src/causality/fold.ts";
import { replaceParts } from "../../src/causality/replace-parts.ts";
import { type Payload, tombstone } from "../../src/causality/payload.ts";
import { type Mark, marked, markOf } from "../../src/causality/timeline.ts";
import { Terms } from "../../src/cluster/local/replica/terms.ts";
import * as message from "../../src/cluster/keys/strong/strong-messages.ts";
import { bytes, nodeId, u32, whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder, encoded } from "./decoder.ts";
import { storeOf } from "./own-entries-decoders.ts";
import { ARCHIVED_RETRY } from "../../src/cluster/keys/strong/retry-archive.ts";

const COUNTER = 77;
const ACTOR = parseActor("00".repeat(12));
const PAYLOAD = tombstone(1);

const promised = fc.record({ term: whole, node: nodeId });
const given = fc.array(fc.record({ group: u32, promised }), { maxLength: 3 });
const copy = fc.option(bytes, { nil: undefined });
const retry = fc.record({
  key: fc.uint8Array({ minLength: 8, maxLength: 8 }).map((digest) => digest.toHex()),
  body: u32,
  edition: whole,
  answer: fc.constantFrom("", "42", "é"),
});
const question: fc.Arbitrary<message.StrongQuestion> = fc.oneof(
  fc.record({ kind: fc.constant("promise" as const), term: whole, internalKey: bytes }),
  fc.record({
    kind: fc.constant("compare" as const),
    term: whole,
    internalKey: bytes,
    root: fc.uint8Array({ minLength: message.ROOT_BYTES, maxLength: message.ROOT_BYTES }),
  }),
  fc.record({ kind: fc.constant("accept" as const), internalKey: bytes, record: bytes }),
  fc.record({ kind: fc.constant("look" as const), internalKey: bytes, knownVersion: bytes }),
  fc.record({
    kind: fc.constant("settle" as const),
    isPassedOn: fc.boolean(),
    internalKey: bytes,
  }),
  fc.record({ kind: fc.constant("terms" as const), given }),
  fc.record({
    kind: fc.constant("archive" as const),
    internalKey: bytes,
    retries: fc.array(retry, { maxLength: 3 }),
  }),
);
const word: fc.Arbitrary<message.ReplicaReply> = fc.record({
  isYes: fc.boolean(),
  promised,
  vouches: fc.boolean(),
  isSame: fc.boolean(),
  record: copy,
});

const mark: fc.Arbitrary<Mark> = fc.record({
  edition: fc.integer({ min: 1, max: COUNTER }),
  retries: fc.array(retry, { minLength: 1, maxLength: 8 }),
});

function bytesOfMark(of: Mark): Uint8Array {
  const [pair] = marked(PAYLOAD, COUNTER, of).meta;
  return pair === undefined ? new Uint8Array([1, 0]) : fromBase64url(pair[1])!;
}

/** A table of messages under damage. */
const row = <T>(
  name: string,
  symbol: string,
  { encode, decode }: { encode(value: T): Uint8Array; decode(input: Uint8Array): T },
  valid: fc.Arbitrary<T>,
): Decoder =>
  decoder({
    name,
    covers: [`cluster/keys/strong/strong-messages.ts ${symbol}`],
    valid: valid.map(encode),
    decode,
    encode,
    refusals: ["decode"],
  });

export const STRONG_DECODERS: readonly Decoder[] = [
  row("question about a strong key", "STRONG_QUESTION", message.STRONG_QUESTION, question),
  row("word of an owner", "REPLICA_REPLY", message.REPLICA_REPLY, word),
  row(
    "promises of an owner",
    "KEPT_TERMS",
    message.KEPT_TERMS,
    fc.record({ isSilent: fc.boolean(), promises: given }),
  ),
  decoder({
    name: "archived retry",
    covers: ["cluster/keys/strong/retry-archive.ts ARCHIVED_RETRY"],
    valid: fc
      .record({ expiresAtMs: whole, isOnMajority: fc.boolean(), retry })
      .map(ARCHIVED_RETRY.encode),
    ...ARCHIVED_RETRY,
    refusals: ["decode"],
  }),
  decoder({
    name: "mark of a strong key",
    covers: ["causality/timeline.ts"],
    valid: mark.map(bytesOfMark),
    decode: (input) => {
      const payload: Payload = { ...PAYLOAD, meta: [[":", base64url(input)]] };
      return markOf({ actor: ACTOR, counter: COUNTER, payload });
    },
    encode: bytesOfMark,
    refusals: ["decode"],
  }),
  decoder({
    name: "promise of an owner, as it is kept",
    covers: ["cluster/local/replica/terms.ts"],
    valid: promised.map(({ term, node }) =>
      encoded((writer) => {
        writer.u8(1);
        writer.varint(term);
        writer.raw(Uint8Array.fromHex(node));
      }),
    ),
    decode: (input) => new Terms(storeOf(input)).of(1),
    refusals: ["data-corrupt"],
  }),
  decoder({
    name: "whole value that becomes a CRDT",
    covers: ["causality/replace-parts.ts"],
    valid: fc
      .constantFrom(5, ["b", "a"], { tea: 2, tags: ["new"], name: { first: "Ann" }, seen: [] })
      .map((replace) => utf8(JSON.stringify({ replace }))),
    decode: (input) => {
      const [step] = decodeChange(input);
      if (step?.word !== "replace") return undefined;
      const times = { hlc: 1, nowMs: 1, settledHlc: 0, newKeyExpiresAtMs: 0, extendedToMs: 0 };
      const writer = { actor: parseActor("ab".repeat(12)), counter: 1, context: undefined };
      const rules = { bytesMax: Infinity, neverExpires: false } as const;
      return shownValues(replaceParts([], step.json, { ...times, ...writer, ...rules }));
    },
    refusals: ["bad-json", "bad-request", "unknown-field"],
  }),
  decoder({
    name: "plain value that is changed",
    covers: ["causality/plain-change.ts"],
    valid: fc
      .constantFrom({ tea: 1 }, { tea: 2, tags: ["new"] }, {})
      .map((value) => utf8(JSON.stringify(value))),
    decode: (input) =>
      changedJson(input, decodeChange(utf8(`{"increment":{"tea":1},"add":{"tags":["new"]}}`))),
    refusals: ["wrong-type"],
  }),
];
