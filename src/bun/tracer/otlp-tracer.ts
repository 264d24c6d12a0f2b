/**
 * Creates spans for a node's work and hands the ended ones to the exporter (`otlp-exporter.ts`).
 */
import {
  isSpanId,
  isTraceId,
  parseTraceParent,
  type TraceContext,
} from "../../base/telemetry/trace-context.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Attribute, Span, Tracer } from "../../ports/tracer.ts";
import { BunClock } from "../clock/clock.ts";
import { OtlpExporter, type OtlpExporterOptions } from "./otlp-exporter.ts";
import type { SpanKind } from "./otlp-json.ts";

const TRACE_ID_BYTES = 16;
const SPAN_ID_BYTES = 8;
const ATTRIBUTES_MAX = 32;
/** Less is the noise of reading two clocks one after the other. */
const APART_MS_MAX = 100;

export interface OtlpTracerOptions extends OtlpExporterOptions {
  /** The share that is sampled among requests without a sampling decision. */
  readonly ratio: number;
  readonly clock?: Clock;
}

export class OtlpTracer implements Tracer {
  readonly #ratio: number;
  readonly #clock: Clock;
  readonly #exporter: OtlpExporter;
  /** The wall clock less the monotonic one. */
  #apartMs: number;

  constructor(options: OtlpTracerOptions) {
    this.#ratio = options.ratio;
    this.#clock = options.clock ?? new BunClock();
    this.#exporter = new OtlpExporter(options, this.#clock);
    this.#apartMs = this.#clock.wallMs() - this.#clock.monoMs();
  }

  get counters(): OtlpExporter["counters"] {
    return this.#exporter.counters;
  }

  request(name: string, traceparent: string | null, tracestate: string | null): Span | undefined {
    const parent = traceparent === null ? undefined : parseTraceParent(traceparent, tracestate);
    if (parent !== undefined)
      return parent.isSampled ? this.#begin(parent, name, "server") : undefined;
    if (Math.random() >= this.#ratio) return undefined;
    return this.#begin(undefined, name, "server");
  }

  child(parent: TraceContext, name: string, kind: "client" | "server"): Span {
    return this.#begin(parent, name, kind);
  }

  #begin(parent: TraceContext | undefined, name: string, kind: SpanKind): Span {
    const context: TraceContext = {
      traceId: parent?.traceId ?? newId(TRACE_ID_BYTES, isTraceId),
      spanId: newId(SPAN_ID_BYTES, isSpanId),
      state: parent?.state ?? "",
    };
    const startMonoMs = this.#clock.monoMs();
    const startNs = this.#unixNs(startMonoMs);
    const attributes = new Map<string, Attribute>();
    let isEnded = false;
    return {
      context,
      set: (attribute, value) => {
        if (attributes.size < ATTRIBUTES_MAX) attributes.set(attribute, value);
      },
      end: (error) => {
        if (isEnded) return;
        isEnded = true;
        const parentSpanId = parent?.spanId ?? "";
        const endNs = startNs + nanoseconds(this.#clock.monoMs() - startMonoMs);
        const span = { context, parentSpanId, name, kind, startNs, endNs, attributes };
        this.#exporter.add({ ...span, error });
      },
    };
  }

  /**
   * Unix time with the resolution of the monotonic clock, which pauses while the machine sleeps and
   * does not follow a wall clock that is set.
   */
  #unixNs(monoMs: number): bigint {
    const apartMs = this.#clock.wallMs() - monoMs;
    if (Math.abs(apartMs - this.#apartMs) > APART_MS_MAX) this.#apartMs = apartMs;
    return nanoseconds(this.#apartMs + monoMs);
  }

  /** Sends the queued spans, and nothing more. */
  stop(): Promise<void> {
    return this.#exporter.stop();
  }
}

function newId(length: number, isId: (text: string) => boolean): string {
  for (;;) {
    const id = crypto.getRandomValues(new Uint8Array(length)).toHex();
    if (isId(id)) return id;
  }
}

/** To the microsecond. */
function nanoseconds(ms: number): bigint {
  return BigInt(Math.round(ms * 1000)) * 1000n;
}
