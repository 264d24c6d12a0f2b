/** What stands for a value in chunks, and the tickets of its uploads. */
import fc from "fast-check";
import { type LargeValue, largeValueIn, manifestOf } from "../../src/causality/large-value.ts";
import { TICKET_VALUE, type Ticket } from "../../src/cluster/keys/large/chunks.ts";
import { bytes, whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder } from "./decoder.ts";

const sixteen = fc.uint8Array({ minLength: 16, maxLength: 16 });
const UPLOAD_ID = new Uint8Array(16);
const large: fc.Arbitrary<LargeValue> = fc.record({
  sizeBytes: whole,
  chunkBytes: fc.integer({ min: 1, max: 2 ** 20 }),
  digest: sixteen,
  uploadId: fc.constant(UPLOAD_ID),
});
const ticket: fc.Arbitrary<Ticket> = fc.record({ key: bytes, count: whole, freeSinceMs: whole });
const { meta } = manifestOf(
  { sizeBytes: 1, chunkBytes: 1, digest: UPLOAD_ID, uploadId: UPLOAD_ID },
  [],
);

export const LARGE_DECODERS: readonly Decoder[] = [
  decoder({
    name: "manifest of a large value",
    covers: ["causality/large-value.ts"],
    valid: large.map((value) => manifestOf(value, []).value),
    decode: (value) => largeValueIn({ value, meta })!,
    encode: (value) => manifestOf(value, []).value,
    refusals: ["decode"],
  }),
  decoder({
    name: "ticket of an upload",
    covers: ["cluster/keys/large/chunks.ts", "cluster/keys/large/tickets.ts"],
    valid: ticket.map(TICKET_VALUE.encode),
    decode: TICKET_VALUE.decode,
    encode: TICKET_VALUE.encode,
    refusals: ["decode"],
  }),
];
