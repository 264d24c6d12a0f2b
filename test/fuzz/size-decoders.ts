/** The messages about the sizes of buckets. */
import fc from "fast-check";
import {
  SIZES_ANSWER,
  SIZES_QUESTION,
} from "../../src/cluster/whole-buckets/sizes/size-messages.ts";
import { type Decoder, decoder } from "./decoder.ts";
import { LARGE_PARTITIONS } from "../../src/cluster/local/node/large-partitions.ts";

const bucket = fc.constantFrom("a", "orders");
const amounts = { bucket, keys: fc.nat(), bytes: fc.nat(), partitions: fc.nat(65_536) };
const share = fc.record({ ...amounts, ageMs: fc.nat() });

export const SIZE_DECODERS: readonly Decoder[] = [
  decoder({
    name: "question for the sizes of buckets",
    covers: ["cluster/whole-buckets/sizes/size-messages.ts"],
    valid: fc
      .record({
        names: fc.array(bucket, { maxLength: 3 }),
      })
      .map(SIZES_QUESTION.encode),
    decode: SIZES_QUESTION.decode,
    encode: SIZES_QUESTION.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "sizes of buckets",
    covers: ["cluster/whole-buckets/sizes/size-messages.ts"],
    valid: fc.array(share, { maxLength: 3 }).map(SIZES_ANSWER.encode),
    decode: SIZES_ANSWER.decode,
    encode: SIZES_ANSWER.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "large partitions",
    covers: ["cluster/local/node/large-partitions.ts"],
    valid: fc
      .array(
        fc.record({ partition: fc.nat(), excessBytes: fc.nat(), bucket, group: fc.uint8Array() }),
        { maxLength: 3 },
      )
      .map(LARGE_PARTITIONS.encode),
    ...LARGE_PARTITIONS,
    refusals: ["decode"],
  }),
];
