import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { FLAGS } from "../../../src/cluster/peers/peer-codec-coordinate.ts";
import { RELAYED_REQUEST } from "../../../src/cluster/peers/relay-messages.ts";
import { writeAs16 } from "../../../src/cluster/peers/writes-of-version-16.ts";
import { emptyWrite } from "../../../src/quorum/operation.ts";
import { levelConsistency } from "../../../src/quorum/parse-consistency.ts";
import { PeerPair, answer, read } from "../../support/peer-pair.ts";

const EMPTY = emptyWrite("put", levelConsistency("QUORUM", 3, false), 500);
/** Each put of version 16 replaces a CRDT. */
const PUT = { ...EMPTY, value: utf8("v"), replacesCrdt: true };
const COMMAND = { ...PUT, condition: { kind: "command" } };
const FLAGLESS = { isForCache: false, isLastResort: false, mayBeStored: false, routeId: 0 };
const PLAIN = { kind: "coordinate", bucket: "b", key: utf8("k"), request: PUT, ...FLAGLESS };
const FORWARDER = { node: "aa".repeat(8), layoutVersion: 2, digest: utf8(""), ticket: 9 };
const AT_ONE = { ...PUT, consistency: levelConsistency("ONE", 1, false) };
const STRONG = { ...PUT, consistency: levelConsistency("STRONG", 3, true) };
const TRACE = { traceId: "ab".repeat(16), spanId: "cd".repeat(8), state: "" };

/** The bytes are those of the release 0.12.0. */
const RELEASED = [
  ["no flag", {}, "BAFiAWsCAgMCAgAAAPQDAXYAAAAAAAA="],
  [
    "isFirstAttempt",
    { request: { ...PUT, isFirstAttempt: true } },
    "GwFiAWsCAgMCAgAAAPQDAXYAAAAAAAA=",
  ],
  ["isLastResort", { isLastResort: true }, "GQFiAWsCAgMCAgAAAPQDAXYAAAAAAAA="],
  ["forwarder", { forwarder: FORWARDER }, "BACqqqqqqqqqqgIACQFiAWsCAgMCAgAAAPQDAXYAAAAAAAA="],
  [
    "isOnlyForSmall",
    { request: { ...COMMAND, isOnlyForSmall: true } },
    "BAFiAWsyAgMCAgAAAPQDAXYcYXBwbGljYXRpb24veC5odXRjaC1pZi1zbWFsbAAAAAAA",
  ],
  [
    "isOverQuota",
    { request: { ...COMMAND, isOverQuota: true } },
    "BAFiAWsyAgMCAgAAAPQDAXYeYXBwbGljYXRpb24veC5odXRjaC1vdmVyLXF1b3RhAAAAAAA=",
  ],
  ["isForCache", { isForCache: true, request: AT_ONE }, "BAFiAWsAAP8BAf8BAAAA9AMBdgAAAAAAAA=="],
  ["a strong key", { request: STRONG, isLastResort: true }, "DBkBBAEBYgFrAAQDAgICAgD0AwF2AAAAAAAA"],
  ["savedHlc", { request: STRONG, savedHlc: 77 }, "DBoBBwABYgFrAAQDAgICAgD0AwF2AAAAAAAATQ=="],
];

test.each(RELEASED)("a write with %s has the bytes of version 16", (_, fields, bytes) => {
  expect(writeAs16({ ...PLAIN, ...fields }).toBase64()).toBe(bytes);
  expect(RELAYED_REQUEST.decode(Uint8Array.fromBase64(bytes))).toEqual({ ...PLAIN, ...fields });
});

function pairOf(version: number) {
  const pair = new PeerPair();
  const served = [];
  pair.serverHello = { ...pair.serverHello, versions: { min: 16, max: version } };
  pair.clientHello = { ...pair.clientHello, versions: pair.serverHello.versions };
  pair.handle = (request) => (served.push(request), answer(request));
  return { pair, served };
}

test.each([16, 17])(
  "writes that wait for a link of version %d leave in its form",
  async (version) => {
    const { pair, served } = pairOf(version);
    const doubted = { ...PLAIN, mayBeStored: true, trace: TRACE };
    await Promise.all([read, doubted, read, PLAIN].map((request) => pair.call(request)));
    expect(served).toEqual([read, { ...doubted, mayBeStored: version > 16 }, read, PLAIN]);
  },
);

test("a write with a flag that version 16 lacks is refused, and the rest of its batch is sent", async () => {
  const { pair, served } = pairOf(16);
  const { mayBeStored } = FLAGS;
  try {
    const calls = [{ ...PLAIN, mayBeStored: true }, read].map((request) => pair.call(request));
    // Before the link opens, the field gets a bit that is not declared as advisory.
    FLAGS.mayBeStored |= 1 << 20;
    const [refused, sent] = await Promise.allSettled(calls);
    expect([refused.reason.code, sent.status]).toEqual(["not-implemented", "fulfilled"]);
    expect(served).toEqual([read]);
  } finally {
    FLAGS.mayBeStored = mayBeStored;
  }
});
