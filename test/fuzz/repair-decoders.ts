/** What nodes say to each other to find and mend differences, to forget deletions, and about suspects. */
import fc from "fast-check";
import { concatBytes } from "../../src/base/bytes.ts";
import * as collect from "../../src/cluster/repair/tombstones/collect-messages.ts";
import * as exchange from "../../src/cluster/repair/anti-entropy/exchange-codec.ts";
import * as held from "../../src/cluster/repair/tombstones/held-messages.ts";
import { MISSED, OUTAGE_START } from "../../src/cluster/repair/anti-entropy/missed-writes.ts";
import * as ship from "../../src/cluster/membership/shipping/ship-messages.ts";
import { arbitraryActor } from "../support/models/arbitrary-record.ts";
import * as some from "./arbitrary-cluster.ts";
import { type Decoder, decoder } from "./decoder.ts";

const { bytes, u32, whole } = some;
const flag = fc.boolean();

const PARTITION = 0x0102;
const HASHES_EACH = 4;
const copies = fc.integer({ min: 1, max: 15 });
const tree = fc.record({ partition: fc.nat(0xffff), n: copies });
const words = (count: number): fc.Arbitrary<Uint32Array> =>
  fc.array(u32, { minLength: count, maxLength: count }).map((list) => new Uint32Array(list));
const gaps = (below: number): fc.Arbitrary<number[]> =>
  fc
    .uniqueArray(fc.nat(below - 1), { maxLength: Math.min(below, 6) })
    .map((list) => list.sort((a, b) => a - b));
const progress = fc.record({
  state: fc.constantFrom("more" as const, "busy" as const, "done" as const),
  cursor: bytes,
});
const scanned = fc
  .uniqueArray(fc.uint8Array({ maxLength: 8 }), { selector: (key) => key.toHex(), maxLength: 4 })
  .map((tails) =>
    tails
      .sort((a, b) => Buffer.compare(a, b))
      .map((tail) => ({
        key: concatBytes(new Uint8Array([PARTITION >>> 8, PARTITION & 0xff]), tail),
        record: tail,
      })),
  );
const asked = {
  partition: PARTITION,
  n: 3 as const,
  wantsRecords: true,
  leaves: undefined,
  lower: new Uint8Array([1, 2]),
  upper: new Uint8Array(0),
  hashes: new Uint32Array(16),
};
const compared = fc.integer({ min: 0, max: 6 }).chain((count) =>
  fc.record({
    partition: fc.nat(0xffff),
    n: copies,
    wantsRecords: flag,
    leaves: fc.option(gaps(4096), { nil: undefined }),
    lower: bytes,
    upper: bytes,
    hashes: words(2 * count),
  }),
);
const verdict = fc.record({
  reply: fc.constantFrom(
    "equal" as const,
    "differs" as const,
    "unknown" as const,
    "not-held" as const,
  ),
  gcFloor: whole,
});
const item = fc.record({
  internalKey: fc.uint8Array({ minLength: 1, maxLength: 24 }),
  newest: whole,
  digest: fc.uint8Array({ minLength: 16, maxLength: 16 }),
});
const askedEntry = fc.record({
  actor: arbitraryActor,
  counters: fc.array(whole, { maxLength: 3 }),
});

export const REPAIR_DECODERS: readonly Decoder[] = [
  decoder({
    name: "roots",
    covers: ["cluster/repair/anti-entropy/exchange-codec.ts ROOTS"],
    valid: fc
      .array(fc.tuple(tree, fc.option(words(2), { nil: undefined }), whole), { maxLength: 4 })
      .map((entries) =>
        exchange.ROOTS.encode(entries.map(([its, root, gcFloor]) => ({ ...its, root, gcFloor }))),
      ),
    decode: exchange.ROOTS.decode,
    encode: exchange.ROOTS.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "verdicts on roots",
    covers: ["cluster/repair/anti-entropy/exchange-codec.ts rootVerdicts"],
    valid: fc.array(verdict, { minLength: 2, maxLength: 2 }).map(exchange.rootVerdicts(2).encode),
    decode: (input) => exchange.rootVerdicts(2).decode(input),
    encode: exchange.rootVerdicts(2).encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "question for hashes",
    covers: ["cluster/repair/anti-entropy/exchange-codec.ts HASHES"],
    valid: fc
      .tuple(tree, gaps(64))
      .map(([its, branches]) => exchange.HASHES.encode({ ...its, branches })),
    decode: exchange.HASHES.decode,
    encode: exchange.HASHES.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "hashes",
    covers: ["cluster/repair/anti-entropy/exchange-codec.ts decodeHashes"],
    valid: fc
      .array(words(2 * HASHES_EACH), { minLength: 3, maxLength: 3 })
      .map(exchange.encodeHashes),
    decode: (input) => exchange.decodeHashes(input, 3, HASHES_EACH),
    encode: exchange.encodeHashes,
    refusals: ["decode"],
  }),
  decoder({
    name: "compare",
    covers: ["cluster/repair/anti-entropy/exchange-codec.ts COMPARE"],
    valid: compared.map(exchange.COMPARE.encode),
    decode: exchange.COMPARE.decode,
    encode: exchange.COMPARE.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "answer to a compare",
    covers: ["cluster/repair/anti-entropy/exchange-codec.ts compareReply"],
    valid: fc
      .record({
        isIncomplete: flag,
        reached: fc.constantFrom(new Uint8Array(0), new Uint8Array([1, 2, 9])),
        ownedSince: whole,
        lacking: gaps(8),
        records: scanned,
      })
      .map(exchange.compareReply(asked).encode),
    decode: (input) => exchange.compareReply(asked).decode(input),
    encode: exchange.compareReply(asked).encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "store",
    covers: ["cluster/repair/anti-entropy/exchange-codec.ts STORE"],
    valid: fc
      .tuple(whole, scanned)
      .map(([ownedSince, records]) =>
        exchange.STORE.encode({ partition: PARTITION, ownedSince, records }),
      ),
    decode: exchange.STORE.decode,
    encode: exchange.STORE.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "shipped page",
    covers: ["cluster/membership/shipping/ship-messages.ts SHIP"],
    valid: fc
      .record({
        tree: fc.record({ partition: fc.constant(PARTITION), n: copies }),
        version: whole,
        ownedSince: whole,
        gcFloor: whole,
        page: fc.option(fc.record({ lower: bytes, upper: bytes, records: bytes }), {
          nil: undefined,
        }),
      })
      .map(ship.SHIP.encode),
    decode: ship.SHIP.decode,
    encode: ship.SHIP.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "records of a shipped page",
    covers: ["cluster/membership/shipping/ship-messages.ts pageRecords"],
    valid: scanned.map(ship.pageRecords(PARTITION).encode),
    ...ship.pageRecords(PARTITION),
    refusals: ["decode"],
  }),
  decoder({
    name: "request for missed writes",
    covers: ["cluster/repair/anti-entropy/missed-writes.ts MISSED"],
    valid: fc
      .oneof(
        fc.constant({ kind: "outage" as const }),
        fc.record({ kind: fc.constant("records" as const), sinceMs: whole, comparison: bytes }),
      )
      .map(MISSED.encode),
    ...MISSED,
    refusals: ["decode"],
  }),
  decoder({
    name: "start of an outage",
    covers: ["cluster/repair/anti-entropy/missed-writes.ts OUTAGE_START"],
    valid: whole.map(OUTAGE_START.encode),
    ...OUTAGE_START,
    refusals: ["decode"],
  }),
  decoder({
    name: "progress of a shipment",
    covers: ["cluster/membership/shipping/ship-messages.ts SHIP_PROGRESS"],
    valid: progress.map(ship.SHIP_PROGRESS.encode),
    decode: ship.SHIP_PROGRESS.decode,
    encode: ship.SHIP_PROGRESS.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "saved progress of a shipment",
    covers: ["cluster/membership/shipping/ship-messages.ts SAVED_PROGRESS"],
    valid: fc.record({ version: whole, progress }).map(ship.SAVED_PROGRESS.encode),
    decode: ship.SAVED_PROGRESS.decode,
    encode: ship.SAVED_PROGRESS.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "answer to a store",
    covers: ["cluster/repair/anti-entropy/exchange-codec.ts storeReply"],
    valid: fc.record({ unsettled: gaps(8), suspects: gaps(8) }).map(exchange.storeReply(8).encode),
    decode: (input) => exchange.storeReply(8).decode(input),
    encode: exchange.storeReply(8).encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "collect",
    covers: ["cluster/repair/tombstones/collect-messages.ts COLLECT"],
    valid: fc
      .record({
        step: fc.constantFrom("compare" as const, "drop" as const),
        layoutVersion: whole,
        partition: whole,
        items: fc.array(item, { maxLength: 3 }),
      })
      .map(collect.COLLECT.encode),
    decode: collect.COLLECT.decode,
    encode: collect.COLLECT.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "answer to a collect",
    covers: ["cluster/repair/tombstones/collect-messages.ts collectVerdicts"],
    valid: fc
      .array(
        fc.constantFrom("equal" as const, "gone" as const, "other" as const, "later" as const),
        { minLength: 3, maxLength: 3 },
      )
      .map(collect.collectVerdicts(3).encode),
    decode: (input) => collect.collectVerdicts(3).decode(input),
    encode: collect.collectVerdicts(3).encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "held",
    covers: ["cluster/repair/tombstones/held-messages.ts HELD"],
    valid: fc
      .oneof(
        fc.record({
          kind: fc.constant("ask" as const),
          internalKey: bytes,
          entries: fc.array(askedEntry, { maxLength: 3 }),
        }),
        fc.record({ kind: fc.constant("accept" as const), internalKey: bytes, record: bytes }),
      )
      .filter(
        (request) =>
          request.kind === "accept" || request.entries.every(({ counters }) => counters.length > 0),
      )
      .map(held.HELD.encode),
    decode: held.HELD.decode,
    encode: held.HELD.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "answer to a held",
    covers: ["cluster/repair/tombstones/held-messages.ts heldAnswer"],
    valid: fc
      .record({
        isServing: flag,
        ownedSince: whole,
        gcFloor: whole,
        knowledge: fc.array(
          fc.constantFrom("lists" as const, "lacks" as const, "superseded" as const),
          { minLength: 2, maxLength: 2 },
        ),
      })
      .map(held.heldAnswer(2).encode),
    decode: (input) => held.heldAnswer(2).decode(input),
    encode: held.heldAnswer(2).encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "answer to an accepted state",
    covers: ["cluster/repair/tombstones/held-messages.ts ACCEPTED"],
    valid: fc.constant(held.ACCEPTED.encode({})),
    decode: held.ACCEPTED.decode,
    encode: held.ACCEPTED.encode,
    refusals: ["decode"],
  }),
];
