/**
 * Converts the counters of operations into the rates and latencies since the previous call, and adds
 * a sample of the process. It reuses its histograms, because an idle node calls it every second and
 * seldom collects garbage.
 */
import { Histogram } from "../../base/telemetry/metrics.ts";
import type { ProcessMeter } from "../../ports/process-meter.ts";
import type { LiveLatency, LiveRates, LiveSample } from "../api/live-api.ts";
import type { HttpCounters } from "../request/http-counters.ts";
import { ProcessSampler } from "./process-sampler.ts";

const NOTHING = new Histogram();
const NO_LATENCY: LiveLatency = { count: 0, p50: 0, p95: 0, p99: 0 };

export class RateMeter {
  readonly #counters: HttpCounters;
  readonly #readsBefore: Histogram;
  readonly #writesBefore: Histogram;
  readonly #runtime: ProcessSampler | undefined;
  #before: Totals;
  #beforeMs: number;

  constructor(counters: HttpCounters, nowMs: number, meter?: ProcessMeter) {
    this.#runtime = meter && new ProcessSampler(meter);
    this.#counters = counters;
    const { kv } = counters;
    this.#readsBefore = kv.read.ok.since(NOTHING);
    this.#writesBefore = kv.write.ok.since(NOTHING);
    this.#before = totalsOf(counters);
    this.#beforeMs = nowMs;
  }

  measure(nowMs: number): Pick<LiveSample, "rates" | "latency" | "runtime"> {
    const now = totalsOf(this.#counters);
    const before = this.#before;
    const seconds = Math.max(0.001, (nowMs - this.#beforeMs) / 1000);
    const rate = (name: keyof Totals): number =>
      Math.round((10 * (now[name] - before[name])) / seconds) / 10;
    this.#before = now;
    this.#beforeMs = nowMs;
    return {
      rates: {
        reads: rate("reads"),
        writes: rate("writes"),
        deletes: rate("deletes"),
        listings: rate("listings"),
        refused: rate("refused"),
        failed: rate("failed"),
      },
      latency: {
        read: takeLatency(this.#counters.kv.read.ok, this.#readsBefore),
        write: takeLatency(this.#counters.kv.write.ok, this.#writesBefore),
      },
      ...(this.#runtime && { runtime: this.#runtime.measure() }),
    };
  }
}

type Totals = Readonly<Record<keyof LiveRates, number>>;

function totalsOf({ kv, listingPages }: HttpCounters): Totals {
  const { read, write, delete: deletion } = kv;
  return {
    reads: read.ok.count,
    writes: write.ok.count,
    deletes: deletion.ok.count,
    listings: listingPages,
    refused: read.refused.count + write.refused.count + deletion.refused.count,
    failed: read.failed.count + write.failed.count + deletion.failed.count,
  };
}

/** Returns the latency since `before`, and makes `before` a copy of `now`. */
function takeLatency(now: Histogram, before: Histogram): LiveLatency {
  if (now.count === before.count) return NO_LATENCY;
  const times = now.since(before, before);
  const latency = {
    count: times.count,
    p50: times.quantileMs(0.5),
    p95: times.quantileMs(0.95),
    p99: times.quantileMs(0.99),
  };
  now.since(NOTHING, before);
  return latency;
}
