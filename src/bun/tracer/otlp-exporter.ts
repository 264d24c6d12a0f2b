/**
 * Brings spans to an OpenTelemetry collector: OTLP over HTTP
 * (https://opentelemetry.io/docs/specs/otlp/), one POST at a time.
 *
 *   span -> queue (at most `QUEUE_MAX`) -> after `GATHER_MS`, or when `BATCH_MAX` wait: a batch
 *
 *   200                        accepted, except for spans that `partialSuccess` rejects
 *   429, 502, 503, 504, none   the same batch again, after `Retry-After` or after a pause that doubles; too old at
 *                              last, and dropped
 *   anything else              dropped: it would be refused again
 *
 * Tracing never slows down or refuses anything: spans that do not fit into the queue while a batch
 * waits are dropped too. All dropped spans are counted.
 */
import { messageOf } from "../../base/errors.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import {
  type EndedSpan,
  exportJson,
  parseCollectorAnswer,
  type TraceResource,
} from "./otlp-json.ts";

const QUEUE_MAX = 4096;
const BATCH_MAX = 512;
/** The time for which the first span waits for others. */
const GATHER_MS = 1000;
const EXPORT_TIMEOUT_MS = 5000;
/** A batch that no attempt has brought to the collector within this time is given up: newer spans say more. */
const KEEP_MS = 5 * 60_000;
const PAUSE_MS_MIN = 1000;
const PAUSE_MS_MAX = 30_000;
/** The longest delay that a collector may request. */
const RETRY_AFTER_MS_MAX = 60 * 60_000;
const RETRYABLE: readonly number[] = [429, 502, 503, 504];
/** The minimum interval between warnings about an unreachable collector. */
const WARN_EVERY_MS = 60_000;
/** The limit on a response, which holds little information. */
const ANSWER_BYTES_MAX = 64 * 1024;
const REASON_LENGTH_MAX = 200;

export interface OtlpExporterOptions {
  readonly url: string;
  /** Besides those of OTLP: the key of a hosted collector. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly resource: TraceResource;
  readonly logger: Logger;
}

/** `pauseMs` is the minimum delay that the collector requests; 0 if it gives none. */
type Outcome =
  | { readonly kind: "taken"; readonly rejected: number; readonly reason: string }
  | { readonly kind: "again"; readonly pauseMs: number; readonly reason: string }
  | { readonly kind: "refused"; readonly reason: string };

export class OtlpExporter {
  readonly counters = { exported: 0, dropped: 0 };
  readonly #options: OtlpExporterOptions;
  readonly #clock: Clock;
  readonly #queue: EndedSpan[] = [];
  #gathering: Timer | undefined;
  #sending: Promise<void> | undefined;
  #isStopping = false;
  /** Ends the pause before the next attempt. */
  #wake: () => void = () => undefined;
  #warnedMs = -Infinity;

  constructor(options: OtlpExporterOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
  }

  add(span: EndedSpan): void {
    if (this.#queue.length >= QUEUE_MAX) {
      this.counters.dropped++;
      return;
    }
    this.#queue.push(span);
    // The running export will pick it up.
    if (this.#sending === undefined) this.#gather();
  }

  #gather(): void {
    if (this.#queue.length >= BATCH_MAX) void this.#flush();
    else if (this.#queue.length > 0)
      this.#gathering ??= this.#clock.after(GATHER_MS, () => void this.#flush());
  }

  #flush(): Promise<void> {
    this.#gathering?.cancel();
    this.#gathering = undefined;
    this.#sending ??= this.#sendAll().finally(() => {
      this.#sending = undefined;
      this.#gather();
    });
    return this.#sending;
  }

  /** Tries the queued spans once more, and drops them if the collector does not accept them. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#wake();
    await this.#flush();
  }

  async #sendAll(): Promise<void> {
    while (this.#queue.length > 0) await this.#deliver(this.#queue.splice(0, BATCH_MAX));
  }

  async #deliver(spans: readonly EndedSpan[]): Promise<void> {
    const untilMs = this.#clock.monoMs() + KEEP_MS;
    for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const outcome = await this.#post(spans);
      if (outcome.kind === "taken") {
        this.counters.exported += spans.length - outcome.rejected;
        // Without spans that were rejected it is a warning.
        if (outcome.rejected > 0 || outcome.reason !== "")
          this.#drop(outcome.rejected, outcome.reason);
        return;
      }
      if (outcome.kind === "refused") return this.#drop(spans.length, outcome.reason);
      this.#warn(0, outcome.reason);
      // Jitter keeps nodes that lost their collector together from retrying together.
      await this.#pause(outcome.pauseMs || pauseMs * (1 + Math.random()) * 0.5);
      if (this.#isStopping)
        return this.#drop(spans.length + this.#queue.splice(0).length, outcome.reason);
      if (this.#clock.monoMs() >= untilMs) return this.#drop(spans.length, outcome.reason);
    }
  }

  #pause(ms: number): Promise<void> {
    if (this.#isStopping) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = this.#clock.after(ms, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  async #post(spans: readonly EndedSpan[]): Promise<Outcome> {
    const { url, headers, resource } = this.#options;
    try {
      const response = await fetch(url, {
        method: "POST",
        headers: { ...headers, "Content-Type": "application/json" },
        body: exportJson(resource, spans),
        redirect: "manual",
        signal: AbortSignal.timeout(EXPORT_TIMEOUT_MS),
      });
      const { rejectedCount, message } = parseCollectorAnswer(await startOf(response));
      if (response.ok)
        return { kind: "taken", rejected: Math.min(rejectedCount, spans.length), reason: message };
      const reason = `status ${response.status} ${message}`.trim();
      if (!RETRYABLE.includes(response.status)) return { kind: "refused", reason };
      const pauseMs = retryAfterMs(response.headers.get("Retry-After"), this.#clock.wallMs());
      return { kind: "again", pauseMs, reason };
    } catch (thrown) {
      return { kind: "again", pauseMs: 0, reason: messageOf(thrown) };
    }
  }

  #drop(count: number, reason: string): void {
    this.counters.dropped += count;
    this.#warn(count, reason);
  }

  #warn(dropped: number, reason: string): void {
    const nowMs = this.#clock.monoMs();
    if (nowMs - this.#warnedMs < WARN_EVERY_MS) return;
    this.#warnedMs = nowMs;
    const fields = { dropped, waiting: this.#queue.length };
    this.#options.logger.warn("traces_not_taken", {
      ...fields,
      reason: reason.slice(0, REASON_LENGTH_MAX),
    });
  }
}

async function startOf({ body }: Response): Promise<string> {
  if (body === null) return "";
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of body) {
    text += decoder.decode(chunk, { stream: true });
    // Leaving the loop cancels the rest.
    if (text.length > ANSWER_BYTES_MAX) break;
  }
  return text;
}

/** Seconds, or a date; 0 for neither. */
function retryAfterMs(value: string | null, nowMs: number): number {
  if (value === null) return 0;
  const ms = /^\d+$/.test(value) ? Number(value) * 1000 : Date.parse(value) - nowMs;
  return Math.min(Math.max(ms, 0), RETRY_AFTER_MS_MAX) || 0;
}
