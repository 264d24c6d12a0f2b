/**
 * The trace context of a peer request. It follows the body of the requests that make up a client operation, and only if
 * that operation is traced. The bytes of an untraced request are unchanged.
 *
 *   trace   trace id 16 | span id 8 | tracestate text (at most 512 printable characters)
 */
import { type ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { hex } from "../../base/bytes.ts";
import { HutchError, type RestCode } from "../../base/errors.ts";
import {
  isSpanId,
  isTraceId,
  isTraceState,
  TRACE_STATE_LENGTH_MAX,
  type TraceContext,
} from "../../base/telemetry/trace-context.ts";
import type { Waiter } from "../../base/concurrency/waiter.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { Tracer, Span } from "../../ports/tracer.ts";
import { readText, writeText } from "../../base/encoding/message-fields.ts";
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
    kind === "claim" ||
    kind === "merge" ||
    kind === "hint" ||
    kind === "coordinate"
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

/** The span of an outgoing request; `undefined` if the request is not traced. */
export function traceCall(
  tracer: Tracer | undefined,
  request: PeerRequest,
  node: NodeId,
  waiter: Waiter<PeerReply>,
): TracedRequest | undefined {
  if (tracer === undefined || !isTraceable(request) || request.trace === undefined)
    return undefined;
  const span = tracer.child(request.trace, `peer ${request.kind}`, "client");
  return new TracedRequest(span, request, node, waiter);
}

/** The span in which a peer's request is handled; `undefined` if the request is not traced. */
export function traceAnswer(
  tracer: Tracer | undefined,
  request: PeerRequest,
  from: NodeId,
  waiter: Waiter<PeerReply>,
): TracedRequest | undefined {
  if (tracer === undefined || !isTraceable(request) || request.trace === undefined)
    return undefined;
  const span = tracer.child(request.trace, `answer ${request.kind}`, "server");
  return new TracedRequest(span, request, from, waiter);
}

/** Ends a span with the outcome of its request, and passes the outcome on. */
export class TracedRequest implements Waiter<PeerReply> {
  /** The request with the context of the span. */
  readonly request: FrequentRequest;
  readonly #span: Span;
  readonly #waiter: Waiter<PeerReply>;

  constructor(span: Span, request: FrequentRequest, peer: NodeId, waiter: Waiter<PeerReply>) {
    span.set("rpc.system", "hutch");
    span.set("rpc.method", request.kind);
    span.set("hutch.peer.id", peer);
    this.request = { ...request, trace: span.context };
    this.#span = span;
    this.#waiter = waiter;
  }

  resolve(reply: PeerReply): void {
    this.#span.end(faultIn(reply));
    this.#waiter.resolve(reply);
  }

  reject(thrown: unknown): void {
    this.#span.end(faultOf(thrown));
    this.#waiter.reject(thrown);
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
  if (thrown instanceof PeerError) return thrown.reason;
  if (!(thrown instanceof HutchError)) return "failed";
  return REFUSALS.has(thrown.code) ? undefined : thrown.code;
}
