/**
 * The trace context of a peer request. It follows the body of the requests that make up a client operation, and only if
 * that operation is traced. The bytes of an untraced request are unchanged.
 *
 *   trace   trace id 16 | span id 8 | tracestate text (at most 512 printable characters)
 */
import { type ByteReader, DecodeError } from "../../base/byte-reader.ts";
import type { ByteWriter } from "../../base/byte-writer.ts";
import { hex } from "../../base/bytes.ts";
import { HutchError, type RestCode } from "../../base/errors.ts";
import {
  isSpanId,
  isTraceId,
  isTraceState,
  TRACE_STATE_LENGTH_MAX,
  type TraceContext,
} from "../../base/trace-context.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { Tracer } from "../../ports/tracer.ts";
import { readText, writeText } from "../../base/message-fields.ts";
import {
  type FrequentRequest,
  PeerError,
  type PeerReply,
  type PeerRequest,
} from "./peer-messages.ts";

const TRACE_ID_BYTES = 16;
const SPAN_ID_BYTES = 8;
/** With an empty tracestate. */
export const TRACE_BYTES_MIN = TRACE_ID_BYTES + SPAN_ID_BYTES + 1;

export function traceOf(request: PeerRequest): TraceContext | undefined {
  return isTraceable(request) ? request.trace : undefined;
}

export function isTraceable(request: PeerRequest): request is FrequentRequest {
  const { kind } = request;
  return (
    kind === "read" ||
    kind === "merge" ||
    kind === "hint" ||
    kind === "coordinate" ||
    kind === "insist" ||
    kind === "first"
  );
}

export function writeTrace(writer: ByteWriter, { traceId, spanId, state }: TraceContext): void {
  writer.raw(Uint8Array.fromHex(traceId));
  writer.raw(Uint8Array.fromHex(spanId));
  writeText(writer, state);
}

export function readTrace(reader: ByteReader): TraceContext {
  const traceId = hex(reader.raw(TRACE_ID_BYTES));
  const spanId = hex(reader.raw(SPAN_ID_BYTES));
  const state = readText(reader, TRACE_STATE_LENGTH_MAX);
  if (!isTraceId(traceId) || !isSpanId(spanId) || !isTraceState(state))
    throw new DecodeError(`Cannot read trace before ${reader.offset}: it is none`);
  return { traceId, spanId, state };
}

/** Sends a request in a child span of the requester. `call` gets the request with the context of that span. */
export function callTraced(
  tracer: Tracer,
  request: FrequentRequest,
  trace: TraceContext,
  node: NodeId,
  call: (request: PeerRequest) => Promise<PeerReply>,
): Promise<PeerReply> {
  const span = tracer.child(trace, `peer ${request.kind}`, "client");
  span.set("rpc.system", "hutch");
  span.set("rpc.method", request.kind);
  span.set("hutch.peer.id", node);
  const replied = call({ ...request, trace: span.context });
  replied.then(
    (reply) => span.end(faultIn(reply)),
    (thrown: unknown) => span.end(thrown instanceof PeerError ? thrown.reason : "failed"),
  );
  return replied;
}

/** Handles a peer's request, in a child span of its call if it is traced. */
export function answerTraced(
  tracer: Tracer | undefined,
  request: PeerRequest,
  from: NodeId,
  answer: (request: PeerRequest) => PeerReply | Promise<PeerReply>,
): PeerReply | Promise<PeerReply> {
  const trace = tracer === undefined ? undefined : traceOf(request);
  if (tracer === undefined || trace === undefined) return answer(request);
  const span = tracer.child(trace, `answer ${request.kind}`, "server");
  span.set("rpc.system", "hutch");
  span.set("rpc.method", request.kind);
  span.set("hutch.peer.id", from);
  const within = { ...request, trace: span.context } as PeerRequest;
  try {
    const reply = answer(within);
    if (reply instanceof Promise)
      reply.then(
        (settled) => span.end(faultIn(settled)),
        (thrown: unknown) => span.end(faultOf(thrown)),
      );
    else span.end(faultIn(reply));
    return reply;
  } catch (thrown) {
    span.end(faultOf(thrown));
    throw thrown;
  }
}

/** These errors are caused by the client's request, and are no fault of the node that detects them. */
const REFUSALS: ReadonlySet<string> = new Set<RestCode>([
  "precondition-failed",
  "context-mismatch",
  "bad-context",
  "bad-session",
  "bad-request",
  "idempotency-mismatch",
  "too-many-siblings",
  "wrong-type",
  "value-too-large",
]);

function faultIn(reply: PeerReply): string | undefined {
  return reply.kind === "failed" && !REFUSALS.has(reply.code) ? reply.code : undefined;
}

function faultOf(thrown: unknown): string | undefined {
  if (!(thrown instanceof HutchError)) return "failed";
  return REFUSALS.has(thrown.code) ? undefined : thrown.code;
}
