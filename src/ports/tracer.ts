/** Receives tracing spans. A node behaves the same without a tracer. */
import type { TraceContext } from "../base/telemetry/trace-context.ts";

export type Attribute = string | number | boolean;

export interface Span {
  /** The context for child spans. */
  readonly context: TraceContext;
  /** Names follow OpenTelemetry's semantic conventions. */
  set(name: string, value: Attribute): void;
  /** @param error a short description, if the work failed */
  end(error?: string): void;
}

/** Counts only grow. */
export interface TracerCounters {
  readonly exported: number;
  /** Spans that did not fit into the queue, or that the collector did not accept. */
  readonly dropped: number;
}

export interface Tracer {
  readonly counters: TracerCounters;
  /**
   * Starts the span of a client request. Returns `undefined` if the request is not sampled, which the flag of
   * `traceparent` decides, or else the sampling rate.
   *
   * @param traceparent the header as received, or null; a malformed header counts as none
   */
  request(name: string, traceparent: string | null, tracestate: string | null): Span | undefined;
  /** Starts a child span: "client" for a request to another node, and "server" for handling one. */
  child(parent: TraceContext, name: string, kind: "client" | "server"): Span;
}
