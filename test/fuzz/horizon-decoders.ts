/** The messages of the horizon's rounds. */
import fc from "fast-check";
import {
  HORIZON_QUESTION,
  REPAIR_ANSWER,
  SURVEY_ANSWER,
  TELL_ANSWER,
} from "../../src/cluster/repair/horizon/horizon-messages.ts";
import { type Decoder, decoder } from "./decoder.ts";

const covers = ["cluster/repair/horizon/horizon-messages.ts"];
const timeMs = fc.integer({ min: 0, max: 2 ** 42 });
const node = fc.stringMatching(/^[0-9a-f]{16}$/);
const horizon = fc.record({ writesMs: timeMs, earlierMs: timeMs });
const skipped = fc.array(node, { maxLength: 3 });
const maybe = <Value>(value: fc.Arbitrary<Value>) => fc.option(value, { nil: undefined });

export const HORIZON_DECODERS: readonly Decoder[] = [
  decoder({
    name: "question about the horizon",
    covers,
    valid: fc
      .oneof(
        fc.record({ kind: fc.constant("survey" as const), horizon, skipped }),
        fc.record({ kind: fc.constant("tell" as const) }),
        fc.record({
          kind: fc.constant("repair" as const),
          horizon,
          layoutVersion: fc.nat(),
          candidateMs: timeMs,
          surveyedMs: timeMs,
          skipped,
        }),
      )
      .map(HORIZON_QUESTION.encode),
    decode: HORIZON_QUESTION.decode,
    encode: HORIZON_QUESTION.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "response to a survey of the horizon",
    covers,
    valid: fc
      .record({
        layoutVersion: fc.nat(),
        nowMs: timeMs,
        oldestHint: maybe(fc.record({ storedAtMs: timeMs, target: node })),
      })
      .map(SURVEY_ANSWER.encode),
    decode: SURVEY_ANSWER.decode,
    encode: SURVEY_ANSWER.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "horizon of a member",
    covers,
    valid: horizon.map(TELL_ANSWER.encode),
    decode: TELL_ANSWER.decode,
    encode: TELL_ANSWER.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "response to a repair of the horizon",
    covers,
    valid: fc.record({ isDone: fc.boolean(), lagging: maybe(node) }).map(REPAIR_ANSWER.encode),
    decode: REPAIR_ANSWER.decode,
    encode: REPAIR_ANSWER.encode,
    refusals: ["decode"],
  }),
];
