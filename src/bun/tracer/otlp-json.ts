/**
 * Spans as OTLP's JSON (https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding): ids in
 * hex, 64-bit integers as strings.
 */
import { attempt } from "../../base/errors.ts";
import type { TraceContext } from "../../base/telemetry/trace-context.ts";
import type { Attribute } from "../../ports/tracer.ts";

/** OTLP's numbers. */
const KINDS = { server: 2, client: 3 } as const;
const STATUS_ERROR = 2;

export type SpanKind = keyof typeof KINDS;

/** The node that reports the spans. */
export interface TraceResource {
  readonly version: string;
  readonly nodeId: string;
  readonly cluster: string;
}

export interface EndedSpan {
  readonly context: TraceContext;
  /** "" for the first of a trace. */
  readonly parentSpanId: string;
  readonly name: string;
  readonly kind: SpanKind;
  readonly startNs: bigint;
  readonly endNs: bigint;
  readonly attributes: ReadonlyMap<string, Attribute>;
  readonly error: string | undefined;
}

/** The body of one export. */
export function exportJson(resource: TraceResource, spans: readonly EndedSpan[]): string {
  const { version, nodeId, cluster } = resource;
  const attributes = attributesJson([
    ["service.name", "hutch"],
    ["service.version", version],
    ["service.instance.id", nodeId],
    ["service.namespace", cluster],
  ]);
  const scope = { name: "hutch", version };
  const scopeSpans = [{ scope, spans: spans.map(spanJson) }];
  return JSON.stringify({ resourceSpans: [{ resource: { attributes }, scopeSpans }] });
}

function spanJson(span: EndedSpan): object {
  const { context, parentSpanId, name, kind, startNs, endNs, attributes, error } = span;
  return {
    traceId: context.traceId,
    spanId: context.spanId,
    ...(context.state !== "" && { traceState: context.state }),
    ...(parentSpanId !== "" && { parentSpanId }),
    name,
    kind: KINDS[kind],
    startTimeUnixNano: String(startNs),
    endTimeUnixNano: String(endNs),
    attributes: attributesJson(attributes),
    status: error === undefined ? {} : { code: STATUS_ERROR, message: error },
  };
}

function attributesJson(attributes: Iterable<readonly [string, Attribute]>): object[] {
  return [...attributes].map(([key, value]) => ({ key, value: valueJson(value) }));
}

function valueJson(value: Attribute): object {
  if (typeof value === "string") return { stringValue: value };
  if (typeof value === "boolean") return { boolValue: value };
  return Number.isInteger(value) ? { intValue: String(value) } : { doubleValue: value };
}

/** A collector's response to an export: an `ExportTraceServiceResponse`, or the `Status` of a refusal. */
export interface CollectorAnswer {
  /** The spans that it rejected from an otherwise accepted export. */
  readonly rejectedCount: number;
  /** "" if there is no message. */
  readonly message: string;
}

/** A response in another format holds nothing that is needed. */
export function parseCollectorAnswer(text: string): CollectorAnswer {
  const answer = membersIn(attempt(SyntaxError, (): unknown => JSON.parse(text)));
  const { rejectedSpans, errorMessage } = membersIn(answer["partialSuccess"]);
  const rejectedCount = Math.floor(Number(rejectedSpans));
  const message = errorMessage ?? answer["message"];
  return {
    rejectedCount: rejectedCount > 0 ? rejectedCount : 0,
    message: typeof message === "string" ? message : "",
  };
}

function membersIn(json: unknown): Readonly<Record<string, unknown>> {
  return typeof json === "object" && json !== null ? { ...json } : {};
}
