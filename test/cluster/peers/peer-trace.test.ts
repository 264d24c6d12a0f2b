/** A trace over several nodes: what a client may not do is refused, which is no error of the node that refuses. */
import { expect, test } from "bun:test";
import { HutchError } from "../../../src/base/errors.ts";
import { promised, settle } from "../../../src/base/concurrency/waiter.ts";
import { failedReplyOf } from "../../../src/cluster/peers/peer-failure.ts";
import { traceAnswer, traceCall } from "../../../src/cluster/peers/peer-trace.ts";
import { SpanBook } from "../../support/span-book.ts";

const TRACE = { traceId: "1".repeat(32), spanId: "1".repeat(16), state: "" };
const REQUEST = { kind: "coordinate", trace: TRACE };

test.each([
  ["precondition-failed", "no error"],
  ["context-mismatch", "no error"],
  ["too-many-siblings", "no error"],
  ["unavailable", "an error"],
  ["data-corrupt", "an error"],
])("%s, however it is answered, is %s", async (code, verdict) => {
  const error = verdict === "an error" ? code : undefined;
  const tracer = new SpanBook();
  const thrown = new HutchError(code, "it failed");
  const fail = () => {
    throw thrown;
  };
  const answers = [
    () => failedReplyOf(thrown),
    async () => failedReplyOf(thrown),
    fail,
    async () => fail(),
  ];
  for (const answer of answers)
    await promised((waiter) =>
      settle(traceAnswer(tracer, REQUEST, "n1", waiter), Promise.try(answer)),
    ).catch(() => undefined);
  await promised((waiter) =>
    traceCall(tracer, REQUEST, "n2", waiter).resolve(failedReplyOf(thrown)),
  );
  await Promise.resolve();
  expect(tracer.spans.map((span) => span.error)).toEqual(answers.concat("call").map(() => error));
});
