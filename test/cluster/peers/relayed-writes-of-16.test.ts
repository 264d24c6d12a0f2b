import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { RELAYED_REQUEST } from "../../../src/cluster/peers/relay-messages.ts";
import { emptyWrite } from "../../../src/quorum/operation.ts";
import { levelConsistency } from "../../../src/quorum/parse-consistency.ts";

const EMPTY = emptyWrite("put", levelConsistency("QUORUM", 3, false), 500);
/** Each put of version 16 replaces a CRDT. */
const PUT = { ...EMPTY, value: utf8("v"), replacesCrdt: true };
const COMMAND = { ...PUT, condition: { kind: "command" } };
const FLAGLESS = {
  isForCache: false,
  isLastResort: false,
  mayBeStored: false,
  routeId: 0,
  offeredHlc: 0,
  doubted: [],
};
const PLAIN = { kind: "coordinate", bucket: "b", key: utf8("k"), request: PUT, ...FLAGLESS };
const FORWARDER = { node: "aa".repeat(8), layoutVersion: 2, digest: utf8(""), ticket: 9 };
const AT_ONE = { ...PUT, consistency: levelConsistency("ONE", 1, false) };
const STRONG = { ...PUT, consistency: levelConsistency("STRONG", 3, true) };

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

test.each(RELEASED)(
  "a relayed write with %s is read in the form of version 16",
  (_, fields, bytes) => {
    expect(RELAYED_REQUEST.decode(Uint8Array.fromBase64(bytes))).toEqual({ ...PLAIN, ...fields });
  },
);
