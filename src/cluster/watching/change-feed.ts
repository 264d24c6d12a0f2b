/**
 * What has changed in this node's own store since a position: its answer to the question `changes`.
 *
 *   just now    from the notes: while somebody asks, each change of a record is written down in memory
 *   before      from the store, where every entry keeps its sequence; tables without anything newer are passed over
 *
 * An answer names keys, not values, and nothing that is not durable. It has a position, from which the next question
 * goes on: `sequence` for as long as this process lives, `ms` after that (`sequence-clock.ts`).
 *
 * States whose newest write is older than deletions are remembered are no news: a node that joins, or is rebuilt, does
 * not tell all that it receives. But what another cluster has written may have come only now, however old it is,
 * and so may the keys of a bucket that a restore or an import has recently begun to fill.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { nodeOf } from "../../causality/actor.ts";
import type { Record } from "../../causality/record.ts";
import { wallMsOfHlc } from "../../causality/hlc.ts";
import { etagOf } from "../../causality/state-hash.ts";
import type { Timer } from "../../ports/clock.ts";
import { bucketNameOf, isPrefixAt } from "../../ring/partition.ts";
import type { Store, WriteBatch } from "../../storage/store.ts";
import { ScanTurn } from "../keyspace/key-scan.ts";
import { decodeStored } from "../keyspace/replica-store.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { RecordObserver } from "../replica/record-writer.ts";
import {
  type ChangedKey,
  type Changes,
  type ChangesQuestion,
  type FeedPosition,
  CHANGES,
  CHANGES_QUESTION,
} from "./changes-message.ts";
import { ChangeScan } from "./change-scan.ts";
import { SequenceClock } from "./sequence-clock.ts";

/** Beyond them the oldest notes go, and a watcher that is that far behind is answered from the store. */
const NOTES_MAX = 16_384;
const NOTED_BYTES_MAX = 4 * 1024 * 1024;
/** Nobody has asked for so long: nothing is noted any more. */
const UNASKED_MS = 30_000;
/** Of one answer; one batch of writes is never cut. */
const KEYS_MAX = 1024;
/** A question may wait for so long, whatever it says. */
const WAIT_MS_MAX = 10_000;
/** One look at the store, before somebody gives up on the answer. */
const SCAN_MS_MAX = 500;

interface Note {
  readonly internalKey: Uint8Array;
  /** The sequence of the change is greater than this; that of every change before it is not. */
  readonly above: number;
}

interface Waiting {
  readonly prefix: Uint8Array;
  readonly changed: Promise<void>;
  readonly wake: () => void;
}

export class ChangeFeed implements RecordObserver {
  readonly clock: SequenceClock;
  readonly #node: LocalNode;
  readonly #notes = new Notes();
  /** One for each question under way; links bound them. */
  readonly #waiting = new Set<Waiting>();
  #askedMs = -Infinity;
  #idle: Timer | undefined;
  #isStopped = false;

  constructor(node: LocalNode) {
    this.#node = node;
    this.clock = new SequenceClock(node);
    node.replica.writer.observers.push(this);
  }

  /** Every question that waits is answered. */
  stop(): void {
    this.#isStopped = true;
    this.clock.ticks.stop();
    this.#idle?.cancel();
    for (const { wake } of this.#waiting) wake();
  }

  /** A change that is taken back is passed over later: the store has nothing newer. */
  changing(_batch: WriteBatch, _partition: number, _n: number, internalKey: Uint8Array): void {
    if (!this.#notes.isOn) return;
    this.#notes.add(internalKey.slice(), this.#node.store.lastSequence);
    for (const waiting of this.#waiting)
      if (isPrefixAt(internalKey, waiting.prefix)) waiting.wake();
  }

  /** The notes lack the keys of the table, so the next question is answered from the store. */
  installed(): void {
    if (!this.#notes.isOn) return;
    this.#notes.begin(this.#node.store.lastSequence);
    for (const { wake } of this.#waiting) wake();
  }

  /** For another node. Throws `DecodeError`. */
  async answerPeer(body: Uint8Array, budgetMs: number): Promise<Uint8Array> {
    const question = CHANGES_QUESTION.decode(body);
    const waitMs = Math.min(question.waitMs, budgetMs / 2);
    return CHANGES.encode(await this.answer({ ...question, waitMs }));
  }

  /** Throws `shutting-down`: an asker that was answered at once would ask again at once. */
  async answer(question: ChangesQuestion): Promise<Changes> {
    const { clock } = this.#node;
    if (this.#isStopped)
      throw new HutchError("shutting-down", "Cannot tell of changes: the node is shutting down");
    this.#asked();
    if (question.isFromNow) return { reached: await this.#here(), after: EMPTY_BYTES, keys: [] };
    const endMs = clock.monoMs() + Math.min(question.waitMs, WAIT_MS_MAX);
    let since = this.#sequenceOf(question.since);
    for (;;) {
      const leftMs = endMs - clock.monoMs();
      // From before the look: what comes meanwhile is not missed.
      const next = this.#nextChange(question.prefix, leftMs);
      try {
        const changes = await this.#look(question, since);
        const isPiece = question.after.length > 0 || changes.after.length > 0;
        const isNews = changes.keys.length > 0 || isPiece;
        if (isNews || leftMs <= 0 || this.#isStopped) return changes;
        since = changes.reached.sequence;
        await next.changed;
      } finally {
        next.wake();
      }
    }
  }

  #asked(): void {
    const { clock, store } = this.#node;
    this.#askedMs = clock.monoMs();
    if (this.#notes.isOn || this.#isStopped) return;
    this.#notes.begin(store.lastSequence);
    this.#idle = clock.after(UNASKED_MS, () => this.#rest());
  }

  #rest(): void {
    const { clock } = this.#node;
    const leftMs = this.#askedMs + UNASKED_MS - clock.monoMs();
    if (leftMs > 0) this.#idle = clock.after(leftMs, () => this.#rest());
    else this.#notes.end();
  }

  /** What is durable is never taken back: only up to there sequences mean the same for ever. */
  async #here(): Promise<FeedPosition> {
    const { store, identity } = this.#node;
    const { generation } = identity;
    const here = { ms: this.clock.nowMs(), generation, sequence: store.lastSequence };
    await store.whenComplete(here.sequence);
    this.clock.note(here.ms, here.sequence);
    return here;
  }

  #sequenceOf({ ms, generation, sequence }: FeedPosition): number {
    return generation === this.#node.identity.generation ? sequence : this.clock.sequenceAt(ms);
  }

  async #look(question: ChangesQuestion, since: number): Promise<Changes> {
    const here = await this.#here();
    // Not before: while the disk is waited for, notes may go.
    const isNoted = question.after.length === 0 && this.#notes.reachTo(since);
    return isNoted
      ? this.#lookAtNotes(question, since, here)
      : this.#lookAtStore(question, since, here);
  }

  async #lookAtNotes(
    { prefix }: ChangesQuestion,
    since: number,
    here: FeedPosition,
  ): Promise<Changes> {
    const { keys, end } = this.#notes.since(since, prefix);
    const fetching = this.#node.store.whenAllCached([...keys]);
    if (fetching !== undefined) await fetching;
    const news = new News(this.#node, this.#node.store);
    for (const internalKey of keys) {
      const stored = this.#node.store.get(internalKey);
      // Not where the disk has refused the change: the same would be named again and again.
      if (stored !== undefined && stored.sequence > since)
        news.add(internalKey, stored.value, stored.sequence);
    }
    const isPart = end !== undefined && end < here.sequence;
    const reached = isPart ? { ...here, ms: 0, sequence: end } : here;
    return { reached, after: EMPTY_BYTES, keys: await news.durable() };
  }

  async #lookAtStore(
    { prefix, after }: ChangesQuestion,
    since: number,
    reached: FeedPosition,
  ): Promise<Changes> {
    const { store, clock } = this.#node;
    const endMs = clock.monoMs() + SCAN_MS_MAX;
    const turn = new ScanTurn();
    using scan = new ChangeScan(store, since, prefix, after);
    const news = new News(this.#node, scan);
    try {
      for (; await scan.hasEntry(); scan.next()) {
        const isFull = news.count >= KEYS_MAX || clock.monoMs() >= endMs;
        if (isFull && scan.passed.length > 0) break;
        if (scan.sequence > since) news.add(scan.key, scan.value, scan.sequence);
        if (turn.add(scan.valueLength)) await clock.sleep(0);
      }
      return {
        reached,
        after: scan.isValid ? scan.passed : EMPTY_BYTES,
        keys: await news.durable(),
      };
    } catch (thrown) {
      store.reportDamage(thrown);
      throw thrown;
    }
  }

  /** `changed` settles with the next change under `prefix`, or when the time is up. */
  #nextChange(prefix: Uint8Array, waitMs: number): Waiting {
    const { promise: changed, resolve } = Promise.withResolvers<void>();
    const wake = (): void => {
      timer.cancel();
      this.#waiting.delete(waiting);
      resolve();
    };
    const timer = this.#node.clock.after(Math.max(0, waitMs), wake);
    const waiting: Waiting = { prefix, changed, wake };
    this.#waiting.add(waiting);
    return waiting;
  }
}

/** The keys of one answer. */
class News {
  readonly #node: LocalNode;
  readonly #source: Pick<Store, "whenDurable">;
  readonly #oldestMs: number;
  readonly #keys: ChangedKey[] = [];
  #sequenceMax = 0;

  /** @param source where the keys are read */
  constructor(node: LocalNode, source: Pick<Store, "whenDurable">) {
    this.#node = node;
    this.#source = source;
    this.#oldestMs = node.nowMs() - node.config.gcDelayMs;
  }

  get count(): number {
    return this.#keys.length;
  }

  /** @param key a view, as is `value` */
  add(key: Uint8Array, value: Uint8Array, sequence: number): void {
    const record = decodeStored(value);
    if (newestMs(record) < this.#oldestMs && !this.#mayHaveComeLate(key, record)) return;
    this.#sequenceMax = Math.max(this.#sequenceMax, sequence);
    this.#keys.push({ internalKey: key.slice(), etag: etagOf(record) });
  }

  /** Links may have been down for any time, and a backup may be of any age. */
  #mayHaveComeLate(key: Uint8Array, record: Record): boolean {
    const { buckets, floors, view } = this.#node;
    const bucket = bucketNameOf(key);
    if (wallMsOfHlc(floors.of(bucket).baselineHlc) >= this.#oldestMs) return true;
    const { links } = buckets.get(bucket).properties;
    return links.length > 0 && record.some(({ actor }) => !view.planned.has(nodeOf(actor)));
  }

  /** Nobody is told of what a power loss could take back. Rejects where the disk has not taken it. */
  async durable(): Promise<readonly ChangedKey[]> {
    await this.#source.whenDurable(this.#sequenceMax);
    return this.#keys;
  }
}

/** The last changes, oldest first. */
class Notes {
  isOn = false;
  #notes: Note[] = [];
  /** Those before are forgotten, and cut off when they are half of all. */
  #start = 0;
  #bytes = 0;
  /** All changes above this sequence are here. */
  #base = 0;

  begin(sequence: number): void {
    this.end();
    this.isOn = true;
    this.#base = sequence;
  }

  end(): void {
    this.isOn = false;
    this.#notes = [];
    this.#start = 0;
    this.#bytes = 0;
  }

  add(internalKey: Uint8Array, above: number): void {
    // The disk was full, and sequences begin again where it had come to.
    const last = this.#notes.at(-1);
    if (last !== undefined && above < last.above) this.begin(above);
    this.#notes.push({ internalKey, above });
    this.#bytes += internalKey.length;
    while (this.#notes.length - this.#start > NOTES_MAX || this.#bytes > NOTED_BYTES_MAX)
      this.#dropOldest();
  }

  #dropOldest(): void {
    const { internalKey, above } = this.#notes[this.#start++]!;
    this.#bytes -= internalKey.length;
    // Others of its batch may still be here.
    this.#base = above + 1;
    if (this.#start < NOTES_MAX) return;
    this.#notes = this.#notes.slice(this.#start);
    this.#start = 0;
  }

  reachTo(sequence: number): boolean {
    return this.isOn && sequence >= this.#base;
  }

  /** Each key once. @returns `end`: where there are more, the sequence up to which these are all */
  since(
    sequence: number,
    prefix: Uint8Array,
  ): { readonly keys: readonly Uint8Array[]; readonly end: number | undefined } {
    let from = this.#notes.length;
    while (from > this.#start && this.#notes[from - 1]!.above >= sequence) from--;
    const keys = new Map<string, Uint8Array>();
    for (let i = from, before = -1; i < this.#notes.length; i++) {
      const { internalKey, above } = this.#notes[i]!;
      if (keys.size >= KEYS_MAX && above !== before)
        return { keys: [...keys.values()], end: above };
      before = above;
      if (isPrefixAt(internalKey, prefix)) keys.set(internalKey.toHex(), internalKey);
    }
    return { keys: [...keys.values()], end: undefined };
  }
}

/** When something was written to it last. */
function newestMs(record: Record): number {
  return wallMsOfHlc(record.reduce((most, { counterMax }) => Math.max(most, counterMax), 0));
}
