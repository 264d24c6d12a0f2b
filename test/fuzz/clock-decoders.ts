/** The messages by which members compare their clocks. */
import fc from "fast-check";
import { CLOCK_ANSWER, CLOCK_QUESTION } from "../../src/cluster/local/clocks/clock-messages.ts";
import { type Decoder, decoder } from "./decoder.ts";

const time = fc.maxSafeNat();

export const CLOCK_DECODERS: readonly Decoder[] = [
  decoder({
    name: "request for the clocks of a member",
    covers: ["cluster/local/clocks/clock-messages.ts"],
    valid: fc.record({ wallMs: time, adoptedHlc: time }).map(CLOCK_QUESTION.encode),
    decode: CLOCK_QUESTION.decode,
    encode: CLOCK_QUESTION.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "clocks of a member",
    covers: ["cluster/local/clocks/clock-messages.ts"],
    valid: fc.record({ wallMs: time, hlc: time }).map(CLOCK_ANSWER.encode),
    decode: CLOCK_ANSWER.decode,
    encode: CLOCK_ANSWER.encode,
    refusals: ["decode"],
  }),
];
