/**
 * The counters, gauges and distributions of one node. `exposition.ts` formats them for `/metrics`.
 *
 * Recording adds to a typed array or a field, without allocation or lookup by string. Callers ask a family once for the
 * series of their labels, and keep it. A family has at most `SERIES_MAX` series. Further ones are counted together
 * under the label value `other`, so no input can make the page grow.
 *
 * A histogram is log-linear: durations in whole microseconds fall into one bucket each up to 16, then into 8 equal
 * buckets for every doubling, so a quantile is at most 1/8 too high. The page shows the doublings only.
 *
 *   us       0 1 .. 15 | 16 18 20 .. 30 | 32 36 .. 60 | 64 ..
 *   bucket   0 1 .. 15 | 16 17 18 .. 23 | 24 25 .. 31 | 32 ..
 *
 * Names carry their unit as OpenMetrics requires: `_seconds`, `_bytes` or `_ratio` at the end, before the `_total` of a
 * counter.
 */

import { assert } from "../assert.ts";

/** The maximum number of series in one family, not counting `other`. */
export const SERIES_MAX = 256;

/** A doubling has eight buckets. */
const BITS = 3;
/** Durations from 2^31 microseconds (36 minutes) on share the last bucket. */
export const MICROSECONDS_MAX = 2 ** 31 - 1;
const BUCKET_COUNT = bucketOf(MICROSECONDS_MAX, BITS) + 1;

/** Each edge in seconds, and the first bucket above it. */
const EXPOSED_EDGES = Array.from({ length: 25 }, (_, doubling) => {
  const microseconds = 64 * 2 ** doubling;
  return { text: String(microseconds / 1e6), bucket: bucketOf(microseconds, BITS) };
});

/** The bucket of a histogram that has `2 ** bits` of them for every doubling. */
export function bucketOf(microseconds: number, bits: number): number {
  const shift = Math.max(0, 31 - Math.clz32(microseconds) - bits);
  return (shift << bits) + (microseconds >>> shift);
}

/** The least duration that is above bucket `index`. */
export function upperEdgeOf(index: number, bits: number): number {
  const shift = Math.max(0, (index >> bits) - 1);
  return (index - (shift << bits) + 1) * 2 ** shift;
}

/** Only grows. */
export class Counter {
  value = 0;

  add(amount = 1): void {
    this.value += amount;
  }
}

/** A distribution of durations. */
export class Histogram {
  readonly #buckets = new Float64Array(BUCKET_COUNT);
  count = 0;
  sumMs = 0;

  record(durationMs: number): void {
    const microseconds = Math.min(Math.max(0, Math.round(durationMs * 1000)), MICROSECONDS_MAX);
    this.#buckets[bucketOf(microseconds, BITS)]!++;
    this.count++;
    this.sumMs += durationMs;
  }

  /** A duration in milliseconds that the fraction `q` of all recorded ones stays below; 0 without any. */
  quantileMs(q: number): number {
    assert(q >= 0 && q <= 1, "a quantile is between 0 and 1");
    const rank = Math.max(1, Math.ceil(q * this.count));
    let seen = 0;
    for (let index = 0; index < BUCKET_COUNT; index++) {
      seen += this.#buckets[index]!;
      if (seen >= rank) return upperEdgeOf(index, BITS) / 1000;
    }
    return 0;
  }

  /** In seconds. */
  get sum(): number {
    return this.sumMs / 1000;
  }

  /**
   * The exposed bucket edges in seconds, with their cumulative counts. They double from 64 microseconds to 18 minutes.
   */
  *cumulative(): Generator<readonly [edge: string, count: number]> {
    let seen = 0;
    let index = 0;
    for (const { text, bucket } of EXPOSED_EDGES) {
      for (; index < bucket; index++) seen += this.#buckets[index]!;
      yield [text, seen];
    }
  }

  /**
   * The difference from an `earlier` copy of this histogram. With an empty histogram, the result is a copy.
   *
   * @param difference is overwritten and returned; it may be `earlier`
   */
  since(earlier: Histogram, difference: Histogram = new Histogram()): Histogram {
    for (let index = 0; index < BUCKET_COUNT; index++)
      difference.#buckets[index] = this.#buckets[index]! - earlier.#buckets[index]!;
    difference.count = this.count - earlier.count;
    difference.sumMs = this.sumMs - earlier.sumMs;
    return difference;
  }
}

/** A histogram of integers with explicit upper edges, such as the siblings of a read or the keys of a batch. */
export class Distribution {
  readonly edges: readonly number[];
  readonly #buckets: Float64Array;
  count = 0;
  sum = 0;

  /** @param edges ascending; values above the last edge are counted too */
  constructor(edges: readonly number[]) {
    this.edges = edges;
    this.#buckets = new Float64Array(edges.length + 1);
  }

  record(value: number): void {
    let index = 0;
    while (index < this.edges.length && value > this.edges[index]!) index++;
    this.#buckets[index]!++;
    this.count++;
    this.sum += value;
  }

  /** The edges with their cumulative counts. */
  *cumulative(): Generator<readonly [edge: string, count: number]> {
    let seen = 0;
    for (const [index, edge] of this.edges.entries())
      yield [`${edge}.0`, (seen += this.#buckets[index]!)];
  }
}

/** All series of one name. `labelNames` are in the order in which values are given. */
export class Family<Series> {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  readonly #make: () => Series;
  readonly #series = new Map<string, Series>();

  constructor(name: string, help: string, labelNames: readonly string[], make: () => Series) {
    this.name = name;
    this.help = help;
    this.labelNames = labelNames;
    this.#make = make;
  }

  /** The series of these label values; the one of `other` when there are too many. */
  of(...labelValues: readonly string[]): Series {
    const known = this.#series.get(this.#labels(labelValues));
    if (known !== undefined) return known;
    const isFull = this.#series.size >= SERIES_MAX;
    const labels = this.#labels(isFull ? labelValues.map(() => "other") : labelValues);
    const series = this.#series.get(labels) ?? this.#make();
    this.#series.set(labels, series);
    return series;
  }

  /** Exposes a series that its owner already maintains. */
  adopt(series: Series, ...labelValues: readonly string[]): void {
    assert(this.#series.size < SERIES_MAX, "there is room for an adopted series");
    this.#series.set(this.#labels(labelValues), series);
  }

  /** Labels as text (`method="GET",status="200"`) with their series. */
  entries(): IterableIterator<[string, Series]> {
    return this.#series.entries();
  }

  #labels(values: readonly string[]): string {
    return labelsText(this.labelNames, values);
  }
}

function labelsText(names: readonly string[], values: readonly string[]): string {
  assert(values.length === names.length, "every label has a value");
  return names.map((name, index) => `${name}="${escapeLabel(values[index]!)}"`).join(",");
}

function escapeLabel(value: string): string {
  return value.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n");
}

export type MetricType = "counter" | "gauge" | "histogram" | "info";

/** The metadata of a metric. */
export interface Definition {
  /** Without `_total`. */
  readonly name: string;
  readonly type: MetricType;
  readonly help: string;
  readonly labels: readonly string[];
}

/** A definition with its samples, as labels in text form and values. */
export type Metric = Definition & {
  readonly entries: () => Iterable<readonly [labels: string, counted: Counted]>;
};
export type Counted = number | Histogram | Distribution;

/** Label values, then the value. */
export type Sample = readonly [labels: readonly string[], value: number];

/**
 * The metrics of one node. Names begin with `hutch_`; `_total` is added to counters and `_seconds` to histograms.
 *
 * @example metrics.counter("hutch_requests", "Requests answered", "method").of("GET").add();
 */
export class Metrics {
  readonly #metrics: Metric[] = [];
  readonly #names = new Set<string>();

  counter(name: string, help: string, ...labelNames: readonly string[]): Family<Counter> {
    const family = new Family(name, help, labelNames, () => new Counter());
    const entries = function* (): Iterable<readonly [string, number]> {
      for (const [labels, { value }] of family.entries()) yield [labels, value];
    };
    this.#add({ name, type: "counter", help, labels: labelNames, entries });
    return family;
  }

  /** Durations; `hutch_read` is shown as `hutch_read_seconds`. */
  histogram(name: string, help: string, ...labelNames: readonly string[]): Family<Histogram> {
    return this.#histograms(`${name}_seconds`, help, labelNames, () => new Histogram());
  }

  /** Whole numbers, counted up to each of `edges`. */
  distribution(name: string, help: string, edges: readonly number[]): Distribution {
    return this.#histograms(name, help, [], () => new Distribution(edges)).of();
  }

  #histograms<Series extends Histogram | Distribution>(
    name: string,
    help: string,
    labels: readonly string[],
    make: () => Series,
  ): Family<Series> {
    const family = new Family(name, help, labels, make);
    this.#add({ name, type: "histogram", help, labels, entries: () => family.entries() });
    return family;
  }

  /** A value that is read at each scrape. */
  gauge(name: string, help: string, read: () => number): void {
    this.gauges(name, help, [], () => [[[], read()]]);
  }

  /** An existing count that is read at each scrape; `hutch_x` is shown as `hutch_x_total`. */
  count(name: string, help: string, read: () => number): void {
    this.counts(name, help, [], () => [[[], read()]]);
  }

  /** Labelled values that are read at each scrape. At most `SERIES_MAX` are shown. */
  gauges(
    name: string,
    help: string,
    labelNames: readonly string[],
    read: () => Iterable<Sample>,
  ): void {
    this.#addSamples("gauge", name, help, labelNames, read);
  }

  /** Like `gauges`, for existing counts. */
  counts(
    name: string,
    help: string,
    labelNames: readonly string[],
    read: () => Iterable<Sample>,
  ): void {
    this.#addSamples("counter", name, help, labelNames, read);
  }

  /** Facts that do not change: `hutch_build` is shown as `hutch_build_info{version="1.0.0"} 1`. */
  info(name: string, help: string, facts: Readonly<Record<string, string>>): void {
    this.#addSamples("info", name, help, Object.keys(facts), () => [[Object.values(facts), 1]]);
  }

  #addSamples(
    type: MetricType,
    name: string,
    help: string,
    labels: readonly string[],
    read: () => Iterable<Sample>,
  ): void {
    const entries = (): [string, number][] =>
      [...read()]
        .slice(0, SERIES_MAX)
        .map(([values, value]) => [labelsText(labels, values), value]);
    this.#add({ name, type, help, labels, entries });
  }

  /** The metrics in order of definition, for `exposition.ts`. */
  list(): readonly Metric[] {
    return this.#metrics;
  }

  #add(metric: Metric): void {
    const { name, help } = metric;
    assert(
      /^hutch_[a-z][a-z0-9_]*$/.test(name),
      `"${name}" is a metric name that begins with hutch_`,
    );
    assert(
      !/_(total|created|count|sum|bucket|info)$/.test(name),
      `"${name}" has no suffix of a sample`,
    );
    assert(!this.#names.has(name), `metric "${name}" is defined once`);
    assert(!/["\\\n]/.test(help), "a help text is one plain line");
    this.#names.add(name);
    this.#metrics.push(metric);
  }
}

/** The items that get a series: all of them, or the `SERIES_MAX` with the highest rank. */
export function shownOf<Item>(
  items: readonly Item[],
  rank: (item: Item) => number,
): readonly Item[] {
  if (items.length <= SERIES_MAX) return items;
  const ranked = items.map((item) => ({ item, rank: rank(item) })).sort((a, b) => b.rank - a.rank);
  return ranked.slice(0, SERIES_MAX).map(({ item }) => item);
}
