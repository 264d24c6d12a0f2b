/** What nodes say of their caches. */
import fc from "fast-check";
import { CACHE_COUNTS } from "../../src/cluster/keys/cache/cache-counts.ts";
import { whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder } from "./decoder.ts";

const numbers = { keys: whole, bytes: whole, hits: whole, misses: whole, evictions: whole };
const counts = fc.record({ bucket: fc.constantFrom("a", "limits"), ...numbers });

export const CACHE_DECODERS: readonly Decoder[] = [
  decoder({
    name: "counts of caches",
    covers: ["cluster/keys/cache/cache-counts.ts"],
    valid: fc.array(counts, { maxLength: 3 }).map(CACHE_COUNTS.encode),
    decode: CACHE_COUNTS.decode,
    encode: CACHE_COUNTS.encode,
    refusals: ["decode"],
  }),
];
