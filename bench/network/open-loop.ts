/** Calls that begin on a schedule, whether or not earlier ones have ended. The schedule bounds their number. */
import { messageOf } from "../../src/base/errors.ts";
import { quantile } from "../support/figures.ts";
import type { Kind } from "./ledgers.ts";
import type { Figures } from "./plan.ts";

/** A later call counts as failed. It is longer than the deadline of `hutch/client`, whose own error says more. */
const CALL_MS_MAX = 11_000;
/** A timer may be this late by itself. Any further wait of a due call counts into its latency. */
const TIMER_SLACK_MS = 2;

export class CallFailure extends Error {
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

export interface Sample {
  readonly kind: string;
  /** From the start of the loop. */
  readonly dueMs: number;
  readonly tookMs: number;
  readonly failure: CallFailure | undefined;
}

export interface Schedule {
  readonly firstIndex: number;
  /** Of each kind. */
  readonly callCount: number;
  readonly ratePerSecond: number;
  /** No call begins at these times. */
  readonly isIdleAt?: (dueMs: number) => boolean;
}

export async function openLoop(
  kinds: readonly (readonly [string, Kind])[],
  { firstIndex, callCount, ratePerSecond, isIdleAt }: Schedule,
): Promise<Sample[]> {
  const samples: Promise<Sample>[] = [];
  const startMs = performance.now();
  const nowMs = (): number => performance.now() - startMs;
  for (let index = 0; index < callCount; index++)
    for (const [place, [kind, calls]] of kinds.entries()) {
      const dueMs = (1000 * (index + place / kinds.length)) / ratePerSecond;
      if (isIdleAt?.(dueMs)) continue;
      if (dueMs > nowMs()) await Bun.sleep(Math.ceil(dueMs - nowMs()));
      const sinceMs = Math.min(nowMs(), dueMs + TIMER_SLACK_MS);
      const ended = failureOf(calls.call(firstIndex + index));
      samples.push(ended.then((failure) => ({ kind, dueMs, tookMs: nowMs() - sinceMs, failure })));
    }
  return Promise.all(samples);
}

export async function failureOf(call: Promise<unknown>): Promise<CallFailure | undefined> {
  const late = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => late.reject(new CallFailure("no-response", `none within ${CALL_MS_MAX} ms`)),
    CALL_MS_MAX,
  );
  try {
    await Promise.race([call, late.promise]);
    return undefined;
  } catch (thrown) {
    const hasCode = thrown instanceof Error && "code" in thrown;
    return new CallFailure(hasCode ? String(thrown.code) : "error", messageOf(thrown));
  } finally {
    clearTimeout(timer);
  }
}

export function figuresOf(samples: readonly Sample[]): Figures {
  const latencies = samples.map(({ tookMs }) => tookMs);
  const failures: Record<string, number> = {};
  for (const { failure } of samples)
    if (failure) failures[failure.code] = (failures[failure.code] ?? 0) + 1;
  return {
    calls: samples.length,
    medianMs: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99),
    longestMs: quantile(latencies, 1),
    failures,
  };
}
