/** The estimated time that the heavy calls of each bucket take, for the metrics and for `hutch doctor`. */
import { LastMinute } from "../../base/telemetry/last-minute.ts";
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type { Clock } from "../../ports/clock.ts";

/** A further bucket replaces the one whose last heavy call is the oldest. */
const BUCKETS_MAX = 64;
/** The share of the last minute from which listings are worth a finding. */
const NOTABLE_SHARE = 0.1;

export type CallKind = "read" | "write" | "list" | "batch" | "command";

interface Times {
  readonly totalMs: Map<CallKind, number>;
  /** The time of small listings that a group would serve from one partition. */
  readonly groupableMs: LastMinute;
}

export class CallTimes {
  readonly #clock: Clock;
  readonly #buckets = new Map<string, Times>();

  constructor(clock: Clock, metrics?: Metrics) {
    this.#clock = clock;
    metrics?.counts(
      "hutch_heavy_call_seconds",
      `Estimated CPU time of expensive calls, for the ${BUCKETS_MAX} buckets that had one last`,
      ["bucket", "kind"],
      () =>
        [...this.#buckets].flatMap(([bucket, { totalMs }]) =>
          Array.from(totalMs, ([kind, ms]): [string[], number] => [[bucket, kind], ms / 1000]),
        ),
    );
  }

  add(bucket: string, kind: CallKind, costMs: number): void {
    const { totalMs } = this.#timesOf(bucket);
    totalMs.set(kind, (totalMs.get(kind) ?? 0) + costMs);
  }

  addGroupable(bucket: string, costMs: number): void {
    this.#timesOf(bucket).groupableMs.add(this.#clock.monoMs(), costMs);
  }

  /** The buckets whose listings of one owner's keys take much of the node's time. */
  groupable(): string[] {
    const nowMs = this.#clock.monoMs();
    return [...this.#buckets].flatMap(([bucket, { groupableMs }]) =>
      groupableMs.count(nowMs) >= NOTABLE_SHARE * 60_000 ? bucket : [],
    );
  }

  #timesOf(bucket: string): Times {
    const buckets = this.#buckets;
    const times = buckets.get(bucket) ?? { totalMs: new Map(), groupableMs: new LastMinute() };
    if (!buckets.delete(bucket) && buckets.size >= BUCKETS_MAX)
      buckets.delete(buckets.keys().next().value!);
    buckets.set(bucket, times);
    return times;
  }
}
