/**
 * Maps a time to the sequence number that the store had reached by then, so that every node can interpret "since ten
 * minutes ago" by its own clock.
 *
 *   sequence-clock/<hour>   version u8 | pairs: ms varint, sequence varint       in ascending order
 *
 * A pair says that everything up to its sequence number was stored by its time. If a pair is missing (nothing was
 * written, the node was down, or a version without this clock used the directory), the previous pair is used, so a scan
 * reads more than necessary but never less. There is one pair per minute. While there are watchers, the last two are a
 * few seconds apart, because changes after them are delivered again after a restart. Pairs older than gc-delay are
 * dropped.
 */
import { bisect } from "../../../base/collections/bisect.ts";
import { ByteReader } from "../../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { messageOf } from "../../../base/errors.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { unattended } from "../../../ports/logger.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import { STEP_MS_MAX } from "../../local/replica/trusted-clock.ts";

type NodeParts = NodeWith<"config" | "clock" | "logger" | "store" | "time" | "data" | "nowMs">;

/** `lost-history.ts` amends it. */
export const HOURS = new OwnTable("sequence-clock/", {
  afterDamage: "kept",
  afterRestore: "amended",
});
const VERSION = 1;
const EVERY_MS = 60_000;
/** The interval between the last pairs while there are watchers. */
const WATCHED_MS = 5000;
const HOUR_MS = 3_600_000;
/** While there are watchers, finer pairs are kept in memory: one per second, up to `FINE_MAX`. */
const FINE_MS = 1000;
const FINE_MAX = 3600;
/** A month and a half of minutes; with a longer `gc-delay` the oldest go first. */
const PAIRS_MAX = 65_536;

export interface SequencePair {
  readonly ms: number;
  readonly sequence: number;
}

export class SequenceClock {
  readonly #node: NodeParts;
  /** Both in ascending order: the stored pairs, and the per-second ones. */
  #pairs: SequencePair[] = [];
  #fine: SequencePair[] = [];
  /** Only a majority can set the time back. A wall clock that was set back, even between two starts, does not. */
  #floorMs: number;
  readonly ticks: Routine;

  constructor(node: NodeParts) {
    this.#node = node;
    this.#pairs = this.#stored();
    this.#floorMs = this.#pairs.at(-1)?.ms ?? 0;
    this.#pairs.push(this.#now());
    this.ticks = new Routine(node.clock, EVERY_MS, () => this.#keep(this.#now()));
    this.ticks.start();
  }

  /** The Unix ms with which this node dates its changes. */
  nowMs(): number {
    const { replica } = this.#node.data;
    const { trusted } = this.#node.time;
    const wallMs = this.#node.nowMs();
    const ownMs = Math.max(wallMs, wallMsOfHlc(replica.clock.last));
    const limitMs = wallMs + this.#leadMsMax;
    // The hybrid clock stays ahead if the whole cluster was, and then the markers of the watchers are ahead too.
    if (trusted.isVerified && ownMs <= limitMs && this.#floorMs > limitMs) this.#setBack(ownMs);
    return (this.#floorMs = Math.max(ownMs, this.#floorMs));
  }

  /** A time that is further ahead was read from a wrong clock. */
  get #leadMsMax(): number {
    return 2 * this.#node.config.driftMaxMs + STEP_MS_MAX;
  }

  /** Drops the pairs that a wrong clock has dated, with their hours. */
  #setBack(toMs: number): void {
    const { logger, store } = this.#node;
    const gone = this.#pairs.splice(bisect(this.#pairs.length, (at) => this.#pairs[at]!.ms < toMs));
    this.#pairs.push({ ms: toMs, sequence: store.lastSequence });
    this.#fine = [];
    this.#floorMs = toMs;
    const batch = new WriteBatch();
    for (const hour of new Set(gone.map(({ ms }) => hourOf(ms)))) batch.delete(keyOf(hour));
    if (batch.count > 0)
      void unattended(logger, "sequence_clock_not_stored", async () => store.apply(batch));
  }

  /** Everything stored at or after `ms` has a greater sequence number. */
  sequenceAt(ms: number): number {
    if (ms > this.nowMs() + this.#leadMsMax) return 0;
    const first = this.#pairs[0]!; // the constructor adds one
    // The node that chose the time may not have known this one yet, and its clock may be ahead of the local one.
    if (ms <= first.ms + this.#node.config.driftMaxMs) return 0;
    return Math.max(lastBefore(this.#pairs, ms), lastBefore(this.#fine, ms));
  }

  /** As `sequenceAt`, for a reader that would rather miss the writes before the first pair than read everything. */
  sequenceAbout(ms: number): number {
    return Math.max(this.#pairs[0]!.sequence, lastBefore(this.#pairs, ms));
  }

  /** Called while there are watchers: everything up to `sequence` is durable, and was applied by `ms`. */
  note(ms: number, sequence: number): void {
    if (ms - this.#pairs.at(-1)!.ms >= WATCHED_MS) void this.#keep({ ms, sequence });
    const last = this.#fine.at(-1);
    if (last !== undefined && ms - last.ms < FINE_MS) return;
    this.#fine.push({ ms, sequence });
    if (this.#fine.length > FINE_MAX) this.#fine = this.#fine.slice(FINE_MAX / 2);
  }

  #now(): SequencePair {
    return { ms: this.nowMs(), sequence: this.#node.store.lastSequence };
  }

  async #keep(pair: SequencePair): Promise<void> {
    try {
      await this.#store(pair);
    } catch (thrown) {
      this.#node.logger.debug("sequence_clock_not_stored", { reason: messageOf(thrown) });
    }
  }

  async #store(pair: SequencePair): Promise<void> {
    const { store } = this.#node;
    if (!this.#isNews(pair)) return;
    await store.whenDurable(pair.sequence);
    // A later pair may have been stored meanwhile.
    if (!this.#isNews(pair)) return;
    this.#thin();
    this.#pairs.push(pair);
    const oldestMs = pair.ms - this.#node.config.gcDelayMs - this.#node.config.driftMaxMs - HOUR_MS;
    const batch = new WriteBatch();
    for (const hour of this.#forget(oldestMs)) batch.delete(keyOf(hour));
    const hour = hourOf(pair.ms);
    batch.put(keyOf(hour), encodePairs(this.#pairs.filter(({ ms }) => hourOf(ms) === hour)));
    await store.apply(batch);
  }

  #isNews({ ms, sequence }: SequencePair): boolean {
    const last = this.#pairs.at(-1)!;
    // The clock's own entry takes one sequence number.
    return ms >= last.ms && ms <= this.#floorMs && sequence > last.sequence + 1;
  }

  /** Before a pair is added, drops the older of the last two, unless it is a minute after its predecessor. */
  #thin(): void {
    const [kept, next] = this.#pairs.slice(-3);
    if (this.#pairs.length >= 3 && next!.ms - kept!.ms < EVERY_MS) this.#pairs.splice(-2, 1);
  }

  /**
   * Drops old pairs, and returns the hours that are now empty. The last old pair stays, to cover the time until the
   * next.
   */
  #forget(oldestMs: number): readonly number[] {
    const next = this.#pairs.findIndex(({ ms }) => ms >= oldestMs);
    const count = Math.max(next - 1, this.#pairs.length - PAIRS_MAX);
    if (count <= 0) return [];
    const gone = this.#pairs.splice(0, count);
    const first = hourOf(this.#pairs[0]!.ms);
    return [...new Set(gone.map(({ ms }) => hourOf(ms)))].filter((hour) => hour < first);
  }

  /** Pairs lost to corruption are covered by earlier ones. Without any, everything counts as new. */
  #stored(): SequencePair[] {
    const { store, logger } = this.#node;
    const pairs: SequencePair[] = [];
    const isWhole = HOURS.read(store, (_, value) => void pairs.push(...decodePairs(value)));
    if (!isWhole) logger.error("sequence_clock_lost", { reason: "part of it is damaged" });
    return pairs;
  }
}

const hourOf = (ms: number): number => Math.floor(ms / HOUR_MS);

/** Hours have six digits until the year 2084, so names sort as they do. */
const keyOf = (hour: number): Uint8Array => HOURS.key(`${hour}`);

export function encodePairs(pairs: readonly SequencePair[]): Uint8Array {
  const writer = new ByteWriter(1 + 14 * pairs.length);
  writer.u8(VERSION);
  for (const { ms, sequence } of pairs) {
    writer.varint(ms);
    writer.varint(sequence);
  }
  return writer.finish();
}

/** Throws `DecodeError`. Entries of a later version are ignored. */
export function decodePairs(bytes: Uint8Array): SequencePair[] {
  const reader = new ByteReader(bytes);
  if (reader.u8() !== VERSION) return [];
  const pairs: SequencePair[] = [];
  while (reader.remaining > 0) pairs.push({ ms: reader.varint(), sequence: reader.varint() });
  return pairs;
}

/** The sequence number of the last pair strictly before `ms`, or 0. The order within one millisecond is unknown. */
function lastBefore(pairs: readonly SequencePair[], ms: number): number {
  const count = bisect(pairs.length, (at) => pairs[at]!.ms < ms);
  return pairs[count - 1]?.sequence ?? 0;
}
