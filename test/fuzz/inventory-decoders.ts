/** The messages with which nodes put together the complete list of buckets. */
import fc from "fast-check";
import { FIRST_STAMP } from "../../src/cluster/local/buckets/bucket-entry.ts";
import {
  INVENTORY_PAGE,
  INVENTORY_PHASES,
  INVENTORY_QUESTION,
} from "../../src/cluster/whole-buckets/listing/inventory-messages.ts";
import { type Decoder, decoder } from "./decoder.ts";

const name = fc.constantFrom("a", "orders");
const cursor = fc.uint8Array({ maxLength: 12 });
const entry = name.map((name) => ({
  ...FIRST_STAMP,
  name,
  explicit: {},
  isDeleted: false,
  copiesSince: 0,
}));
const evidence = fc.record({
  name,
  hasChunks: fc.boolean(),
  strongCopies: fc.nat(5),
  hasPlainRecord: fc.boolean(),
});
const page = fc.record({
  entries: fc.array(entry, { maxLength: 2 }),
  found: fc.array(evidence, { maxLength: 3 }),
  next: cursor,
  isServing: fc.boolean(),
  isTableDamaged: fc.boolean(),
  lostPartitions: fc.array(fc.nat(65_535), { maxLength: 3 }),
});

export const INVENTORY_DECODERS: readonly Decoder[] = [
  decoder({
    name: "question for a page of the bucket inventory",
    covers: ["cluster/whole-buckets/listing/inventory-messages.ts"],
    valid: fc
      .record({ phase: fc.constantFrom(...INVENTORY_PHASES), from: cursor })
      .map(INVENTORY_QUESTION.encode),
    decode: INVENTORY_QUESTION.decode,
    encode: INVENTORY_QUESTION.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "page of the bucket inventory",
    covers: ["cluster/whole-buckets/listing/inventory-messages.ts"],
    valid: page.map(INVENTORY_PAGE.encode),
    decode: INVENTORY_PAGE.decode,
    encode: INVENTORY_PAGE.encode,
    refusals: ["decode"],
  }),
];
