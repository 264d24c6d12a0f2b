/**
 * A node's live samples, sent once a second (`live-api.ts`), as server-sent events.
 *
 *   first listener -> sample, wait a second, sample, ...   -> last listener gone: nothing
 *
 * A sample is made only while a listener waits for it, and is shared by all listeners. A slow
 * listener misses samples. A node that drains ends all streams: they would keep it from ending.
 */
import { EMPTY_BYTES, utf8 } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ProcessMeter } from "../../ports/process-meter.ts";
import type { AdminApi } from "../api/admin-api.ts";
import type { KvApi } from "../api/kv-api.ts";
import type { HotKeys } from "./hot-keys.ts";
import type { HttpCounters } from "../request/http-counters.ts";
import type { LiveRepair, LiveSample } from "../api/live-api.ts";
import { RateMeter } from "./rate-meter.ts";

/** Each costs a frame a second; people with a page open are few. */
export const LISTENERS_MAX = 32;
const SAMPLE_MS = 1000;
/** A listener that reads nothing for this long is disconnected. */
const IDLE_MS_MAX = 30_000;
/** Repair and layout are refreshed only every so many samples, because their reports walk all partitions. */
const PARTITIONS_EVERY = 5;
/**
 * The interval for a ring with more than `LARGE_Q` partitions, where such a walk takes tens of
 * milliseconds.
 */
const MANY_PARTITIONS_EVERY = 60;
const LARGE_Q = 4096;
const CHANGE_EVERY = 30;

interface WatchCounts {
  readonly openCount: number;
  readonly limit: number;
}

export class LiveFeed {
  readonly #kv: KvApi;
  readonly #admin: AdminApi;
  readonly #counters: HttpCounters;
  readonly #hotKeys: HotKeys;
  readonly #watches: WatchCounts;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #meter: ProcessMeter | undefined;
  #rates: RateMeter;
  #count = 0;
  #change: LiveSample["change"] = null;
  #repair: LiveRepair = repairOf({});
  #layoutVersion = -1;
  /** The last sample, and its time; empty if it failed. */
  #last: Uint8Array = EMPTY_BYTES;
  #lastMs = -Infinity;
  /** The next sample, while a listener waits for it. */
  #next: Promise<void> | undefined;

  constructor(
    kv: KvApi,
    admin: AdminApi,
    counters: HttpCounters,
    hotKeys: HotKeys,
    watches: WatchCounts,
    clock: Clock,
    logger: Logger,
    meter?: ProcessMeter,
  ) {
    this.#kv = kv;
    this.#admin = admin;
    this.#counters = counters;
    this.#hotKeys = hotKeys;
    this.#watches = watches;
    this.#clock = clock;
    this.#logger = logger;
    this.#meter = meter;
    this.#rates = new RateMeter(counters, clock.monoMs(), meter);
  }

  /**
   * For one listener.
   *
   * @param mayListen checked before each sample, so that the stream ends when a token is revoked or
   * expires
   * @throws HutchError `shutting-down`
   */
  events(mayListen: () => boolean): AsyncGenerator<Uint8Array, void, undefined> {
    if (this.#isDraining)
      throw new HutchError("shutting-down", "Cannot send more events: the node is draining");
    return this.#eventsFor(mayListen);
  }

  async *#eventsFor(mayListen: () => boolean): AsyncGenerator<Uint8Array, void, undefined> {
    const clock = this.#clock;
    let heardMs = clock.monoMs();
    if (this.#isTelling && this.#last.length > 0) yield this.#last;
    while (clock.monoMs() - heardMs < IDLE_MS_MAX) {
      await (this.#next ??= this.#tell());
      if (this.#isDraining || !mayListen()) return;
      heardMs = clock.monoMs();
      if (this.#last.length > 0) yield this.#last;
    }
  }

  get #isDraining(): boolean {
    return this.#admin.readiness().checks["lifecycle"] === "draining";
  }

  /** Whether a client has listened recently. */
  get #isTelling(): boolean {
    return this.#clock.monoMs() < this.#lastMs + 2 * SAMPLE_MS;
  }

  /** A second after the last sample, or now where that is longer ago. */
  async #tell(): Promise<void> {
    const clock = this.#clock;
    if (this.#isTelling) await clock.sleep(Math.max(0, this.#lastMs + SAMPLE_MS - clock.monoMs()));
    else {
      this.#rates = new RateMeter(this.#counters, clock.monoMs(), this.#meter);
      this.#count = 0;
    }
    try {
      this.#last = utf8(`event: sample\ndata: ${JSON.stringify(await this.#sample())}\n\n`);
    } catch (thrown) {
      this.#last = EMPTY_BYTES;
      this.#logger.warn("live_sample_failed", { reason: messageOf(thrown) });
    }
    this.#lastMs = clock.monoMs();
    this.#next = undefined;
  }

  /**
   * The layout is described only while it changes, or may have begun to: that takes a walk over all
   * replicas.
   */
  async #lookAtPartitions(layoutVersion: number): Promise<void> {
    this.#repair = repairOf(this.#admin.repair());
    const isSettled = this.#change === null && layoutVersion === this.#layoutVersion;
    if (isSettled && this.#count % CHANGE_EVERY !== 0) return;
    this.#change = (await this.#admin.layout.show()).change;
    this.#layoutVersion = layoutVersion;
  }

  async #sample(): Promise<LiveSample> {
    const admin = this.#admin;
    // When requested together, they share one survey of the other nodes.
    const [nodes, hints] = await Promise.all([admin.report.nodes(), admin.report.hints()]);
    const cluster = admin.report.cluster();
    const every = cluster.q > LARGE_Q ? MANY_PARTITIONS_EVERY : PARTITIONS_EVERY;
    if (this.#count % every === 0) await this.#lookAtPartitions(cluster.layoutVersion);
    this.#count++;
    const measured = this.#rates.measure(this.#clock.monoMs());
    const { usedBytes, freeBytes } = admin.storage();
    return {
      node: this.#kv.nodeId,
      atMs: this.#clock.wallMs(),
      cluster,
      nodes,
      ...measured,
      hints,
      disk: { usedBytes, freeBytes },
      repair: this.#repair,
      change: this.#change,
      hotKeys: this.#hotKeys.report(),
      watches: {
        open: this.#watches.openCount,
        late: this.#kv.listings.lateWatchCount,
        limit: this.#watches.limit,
      },
      replacedUnread: this.#kv.keys.counters.replacedUnread,
    };
  }
}

function repairOf({
  partitions = [],
  totals,
  running,
}: ReturnType<AdminApi["repair"]>): LiveRepair {
  const oldestMs = partitions.reduce((least, one) => Math.min(least, one.lastVerifiedMs), Infinity);
  return {
    verified: partitions.length,
    oldestMs: partitions.length === 0 ? 0 : oldestMs,
    progress: running === undefined || running.total === 0 ? null : running.done / running.total,
    keysMoved: totals === undefined ? 0 : totals.keysSent + totals.keysReceived,
  };
}
