/**
 * The sizes of this node's replicas, by bucket. A bucket is counted only when its size is requested, one bucket at a
 * time. The result is reused for `SIZE_AGE_MS`, or for longer if counting is slow.
 *
 * A list renews at most 100 counts and reports each size's age, so that an open dashboard cannot keep the nodes
 * counting. `hutch buckets` then requests each old size by itself, for up to 30 s. One request for a fresh list would
 * lose all its results at a timeout.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { Caches } from "../../keys/cache/caches.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { SIZED_BUCKETS_MAX, type Amounts, type Share, failedShare } from "./size-messages.ts";
import { SizeSample } from "./size-sample.ts";
import { Turns } from "../../../base/concurrency/turns.ts";
import { isGroupedName } from "../../../base/bucket-name.ts";

/** A node reuses its own count for this long, and the sum of all nodes for as long again. */
export const SIZE_AGE_MS = 2000;
/** A request waits this long for counts, and then takes the previous ones. */
export const COUNT_WAIT_MS = 500;
/** The metrics show this many buckets, the largest first. */
export const METERED_BUCKETS_MAX = 200;
/** A list queues at most this many counts, the oldest first. Later requests queue the others. */
const LIST_COUNTS_MAX = 100;
/** Repeating one request keeps the node counting for at most 1/`REST` of the time. */
const REST = 20;
/** While no request waits, as after a scrape, a count sleeps this many times as long as each of its turns took. */
const UNAWAITED_SLEEP = 8;
const SLEEP_MS_MAX = 20;

interface Count {
  /** `undefined` if the count has failed. */
  readonly share: Amounts | undefined;
  readonly startMs: number;
  readonly endMs: number;
  /** The time between these, without the sleeps. */
  readonly tookMs: number;
  /** After an unexpected error. Only this bucket pauses, because the quotas of the others need their counts. */
  readonly pauseMs: number;
}

/** The bytes of a bucket in the whole cluster, as of the last survey. */
type SurveyedBytes = (bucket: string) => number | undefined;

export class LocalSizes {
  readonly #node: LocalNode;
  readonly #caches: Caches;
  readonly #counts = new Map<string, Count>();
  /** Requests for one bucket, such as those of a quota, go ahead of lists. */
  readonly #urgent = new Map<string, PromiseWithResolvers<void>>();
  readonly #queued = new Map<string, PromiseWithResolvers<void>>();
  #working: Promise<void> | undefined;
  #isStopped = false;
  #waitingCount = 0;
  #turnStartMs = 0;
  /** The time for which the current count has slept. */
  #sleptMs = 0;

  constructor(node: LocalNode, caches: Caches) {
    this.#node = node;
    this.#caches = caches;
  }

  /** A node that does not serve may lack keys, so it reports nothing. */
  async sharesOf(names: readonly string[]): Promise<readonly Share[]> {
    const { clock, view, id } = this.#node;
    if (!view.isServing(id)) return [];
    const late = Promise.withResolvers<void>();
    const timer = clock.after(COUNT_WAIT_MS, late.resolve);
    this.#waitingCount++;
    try {
      await Promise.race([Promise.all(this.#request(names)), late.promise]);
    } finally {
      this.#waitingCount--;
    }
    timer.cancel();
    const failures = names.flatMap((name, index) =>
      this.#hasFailed(name) ? failedShare(index) : [],
    );
    return [...this.#known(names), ...failures];
  }

  /** A scrape shows the previous counts, and requests new ones. */
  defineMetrics(metrics: Metrics, surveyedBytes: SurveyedBytes): void {
    const samples = (of: "keys" | "bytes") => () => {
      const names = this.#node.buckets.names();
      if (of === "bytes") void Promise.all(this.#request(names));
      return this.#known(names)
        .sort((a, b) => b.bytes - a.bytes)
        .slice(0, METERED_BUCKETS_MAX)
        .map((share): [string[], number] => [[share.bucket], share[of]]);
    };
    const where = `on this node, estimated, for the ${METERED_BUCKETS_MAX} largest buckets`;
    metrics.gauges("hutch_bucket_keys", `Live keys ${where}`, ["bucket"], samples("keys"));
    metrics.gauges(
      "hutch_bucket_bytes",
      `Bytes of live keys and values ${where}`,
      ["bucket"],
      samples("bytes"),
    );
    metrics.gauges(
      "hutch_bucket_quota_used_ratio",
      `Bytes of a bucket over its quota, extrapolated from this node, for the ${METERED_BUCKETS_MAX} fullest buckets`,
      ["bucket"],
      () => this.#quotaRatios(surveyedBytes),
    );
  }

  /** A survey of all nodes in each scrape of each node would cost the square of their number. */
  #quotaRatios(surveyedBytes: SurveyedBytes): [string[], number][] {
    const { buckets, identity, view, id } = this.#node;
    if (!view.isServing(id)) return [];
    return this.#known(buckets.names())
      .flatMap(({ bucket, bytes, partitions }): [string[], number][] => {
        const { quotaBytes = 0, cache } = buckets.get(bucket).properties;
        if (quotaBytes === 0) return [];
        if (isGroupedName(bucket)) {
          // No node can extrapolate its own share, so one of them asks all.
          const all = this.#isFirstServing(buckets.get(bucket), 0)
            ? surveyedBytes(bucket)
            : undefined;
          return all === undefined ? [] : [[[bucket], all / quotaBytes]];
        }
        if (partitions === 0 && !cache) return [];
        const scale = cache ? view.others.length + 1 : identity.q / partitions;
        return [[[bucket], (bytes * scale) / quotaBytes]];
      })
      .sort(([, a], [, b]) => b - a)
      .slice(0, METERED_BUCKETS_MAX);
  }

  /** Settles when no count reads the store any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#working;
  }

  #hasFailed(name: string): boolean {
    const count = this.#counts.get(name);
    return count !== undefined && count.share === undefined;
  }

  #known(names: readonly string[]): Share[] {
    const nowMs = this.#node.clock.monoMs();
    return names.flatMap((name) => {
      const count = this.#counts.get(name);
      return count?.share === undefined ? [] : { ...count.share, ageMs: nowMs - count.startMs };
    });
  }

  /** Queues the buckets whose counts are too old. A full queue takes no more, and these keep their old counts. */
  #request(names: readonly string[]): readonly Promise<void>[] {
    const nowMs = this.#node.clock.monoMs();
    const queue = names.length === 1 ? this.#urgent : this.#queued;
    const waits: Promise<void>[] = [];
    const queueMax = queue === this.#urgent ? SIZED_BUCKETS_MAX : LIST_COUNTS_MAX;
    const countedAt = (name: string): number => this.#counts.get(name)?.endMs ?? -1;
    const oldestFirst = names.toSorted((a, b) => countedAt(a) - countedAt(b));
    for (const name of this.#isStopped ? [] : oldestFirst) {
      const { endMs = -Infinity, tookMs = 0, pauseMs = 0 } = this.#counts.get(name) ?? {};
      if (nowMs - endMs < Math.max(SIZE_AGE_MS, pauseMs, tookMs * REST * names.length)) continue;
      if (queue.size < queueMax || queue.has(name))
        waits.push(queue.getOrInsertComputed(name, () => Promise.withResolvers()).promise);
    }
    if (waits.length > 0) this.#working ??= this.#work();
    return waits;
  }

  async #work(): Promise<void> {
    // A list gets every other turn, so that quotas cannot starve it.
    while (this.#urgent.size + this.#queued.size > 0)
      for (const queue of [this.#urgent, this.#queued]) {
        const name = queue.keys().next().value;
        if (name === undefined) continue;
        await this.#count(name);
        queue.get(name)?.resolve();
        queue.delete(name);
      }
    this.#working = undefined;
  }

  async #count(name: string): Promise<void> {
    const { clock, store, logger, buckets } = this.#node;
    const startMs = clock.monoMs();
    [this.#turnStartMs, this.#sleptMs] = [startMs, 0];
    let share: Amounts | undefined;
    let pauseMs = 0;
    try {
      await this.#pause();
      share = await this.#measure(buckets.get(name));
    } catch (thrown) {
      if (!(thrown instanceof HutchError || thrown instanceof DecodeError))
        pauseMs = store.readingJobs.report("bucket-sizes", thrown);
      if (this.#isStopped) return;
      store.reportDamage(thrown);
      logger.debug("bucket_not_counted", { bucket: name, reason: messageOf(thrown) });
    }
    const endMs = clock.monoMs();
    if (this.#counts.size >= SIZED_BUCKETS_MAX) this.#counts.clear();
    const tookMs = endMs - startMs - this.#sleptMs;
    this.#counts.set(name, { share, startMs, endMs, tookMs, pauseMs });
  }

  async #measure(bucket: Bucket): Promise<Amounts> {
    const node = this.#node;
    const { name, prefix, kind } = bucket;
    if (!kind.isDurable) {
      await this.#caches.sweep(name);
      const { keys = 0, bytes = 0 } = this.#caches.counts().find((of) => of.bucket === name) ?? {};
      return { bucket: name, keys, bytes, partitions: 0 };
    }
    const partitions = this.#partitionsOf(bucket);
    const sample = new SizeSample(
      node.store,
      prefix,
      node.nowMs(),
      Turns.of(node.clock).begin(),
      () => this.#pause(),
    );
    if (isGroupedName(name)) {
      const counted = partitions.filter((partition) => this.#isFirstServing(bucket, partition));
      return { bucket: name, ...(await sample.ofUneven(counted)), partitions: 0 };
    }
    return { bucket: name, ...(await sample.of(partitions)), partitions: partitions.length };
  }

  #isFirstServing(bucket: Bucket, partition: number): boolean {
    const { view, id } = this.#node;
    return (
      view.owners(partition, view.copiesOf(bucket)).find((owner) => view.isServing(owner)) === id
    );
  }

  /** Each node begins at another partition, so that the replicas take different samples. */
  #partitionsOf(bucket: Bucket): readonly number[] {
    const { view, id, identity } = this.#node;
    const copies = view.copiesOf(bucket);
    const first = Number.parseInt(id.slice(0, 4), 16) % identity.q;
    const owned = view
      .held(copies)
      .filter((partition) => view.owners(partition, copies).includes(id));
    return [...owned.filter((each) => each >= first), ...owned.filter((each) => each < first)];
  }

  async #pause(): Promise<void> {
    const { clock } = this.#node;
    const turnMs = this.#waitingCount > 0 ? 0 : clock.monoMs() - this.#turnStartMs;
    const sleepMs = Math.min(Math.floor(turnMs * UNAWAITED_SLEEP), SLEEP_MS_MAX);
    if (!this.#isStopped) await (sleepMs > 0 ? clock.sleep(sleepMs) : Turns.of(clock).next());
    this.#sleptMs += sleepMs;
    this.#turnStartMs = clock.monoMs();
    if (this.#isStopped)
      throw new HutchError("shutting-down", "Cannot count the keys: the node is shutting down");
  }
}
