/**
 * The changes in the local store since a position: this node's response to the request `changes`.
 *
 *   recent      from the notes: while there are watchers, each record change is logged in memory
 *   older       from the store, where every entry keeps its sequence number; SSTables without newer entries are skipped
 *
 * A response names keys, not values, and only durable changes. It has a position at which the next request resumes:
 * `sequence` within this process, and `ms` after a restart (`sequence-clock.ts`).
 *
 * A state whose newest write is older than gc-delay and preceded the horizon at the watcher's position is not reported,
 * so a node that joins or is rebuilt does not report everything that it receives. There are two exceptions, which may
 * arrive at any age: writes of another cluster, and the keys of a bucket that a restore or an import may have written
 * since then (`import-marks.ts`). An expiry event counts as a write. A new replica leaves out what the others report
 * (`moved-records.ts`).
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { nodeOf } from "../../../causality/actor.ts";
import type { Record } from "../../../causality/record.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { etagOf } from "../../../causality/state-hash.ts";
import type { Timer } from "../../../ports/clock.ts";
import { bucketNameOf, internalKeyOf, isPrefixAt } from "../../../ring/partition.ts";
import type { Store, WriteBatch } from "../../../storage/store.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { ImportMarks } from "../../local/node/import-marks.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { RecordObserver } from "../../local/replica/record-writer.ts";
import {
  type ChangedKey,
  type Changes,
  type ChangesQuestion,
  type FeedPosition,
  CHANGES,
  CHANGES_QUESTION,
  exposedSinceMs,
  positionAt,
} from "./changes-message.ts";
import { ChangeNotes } from "./change-notes.ts";
import { ChangeScan } from "./change-scan.ts";
import { expectUncollected, isCollectable } from "./collected-history.ts";
import { dueByMs, eventAtMs, expiredEtag } from "../../local/node/expiry-events.ts";
import { type IsMoved, MovedRecords } from "./moved-records.ts";
import { LostHistory } from "./lost-history.ts";
import { SequenceClock } from "./sequence-clock.ts";
import { Turns } from "../../../base/concurrency/turns.ts";

/** After this long without a request, changes are no longer noted. */
const IDLE_MS = 30_000;
/** Keys per response. A batch of writes is never split. */
const KEYS_MAX = 1024;
/** The longest wait of a long poll, whatever the request says. */
const WAIT_MS_MAX = 10_000;
/** The time limit of one scan of the store, so that the caller does not time out. */
const SCAN_MS_MAX = 500;

interface Waiting {
  readonly prefix: Uint8Array;
  readonly changed: Promise<void>;
  readonly wake: () => void;
}

export class ChangeFeed implements RecordObserver {
  readonly clock: SequenceClock;
  readonly losses: LostHistory;
  readonly #node: LocalNode;
  readonly #marks: ImportMarks;
  readonly #moved: MovedRecords;
  readonly #notes = new ChangeNotes();
  /** One entry per pending request. The peer connections bound their number. */
  readonly #waiting = new Set<Waiting>();
  #askedMs = -Infinity;
  #idle: Timer | undefined;
  #isStopped = false;

  constructor(node: LocalNode, marks: ImportMarks) {
    this.#node = node;
    this.#marks = marks;
    this.clock = new SequenceClock(node);
    this.losses = new LostHistory(node, this.clock);
    this.#moved = new MovedRecords(node, this.clock);
    node.data.replica.writer.observers.push(this);
  }

  /** Responds to every pending request. */
  stop(): void {
    this.#isStopped = true;
    this.clock.ticks.stop();
    this.losses.stop();
    this.#idle?.cancel();
    for (const { wake } of this.#waiting) wake();
  }

  /** A rolled-back change is skipped later, because the store has nothing newer for its key. */
  changing(_batch: WriteBatch, _partition: number, _n: number, internalKey: Uint8Array): void {
    if (!this.#notes.isOn) return;
    this.#notes.add(internalKey, this.#node.store.lastSequence);
    for (const waiting of this.#waiting)
      if (isPrefixAt(internalKey, waiting.prefix)) waiting.wake();
  }

  /** The notes lack the keys of the SSTable, so the next request is served from the store. */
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

  /**
   * Throws `too-old` after a loss or a collection, and `shutting-down`, because a caller that got an immediate response
   * would poll again immediately.
   */
  async answer(question: ChangesQuestion): Promise<Changes> {
    const { clock } = this.#node;
    if (this.#isStopped)
      throw new HutchError("shutting-down", "Cannot report changes: the node is shutting down");
    this.#asked();
    if (question.isFromNow) return { reached: await this.position(), after: EMPTY_BYTES, keys: [] };
    const endMs = clock.monoMs() + Math.min(question.waitMs, WAIT_MS_MAX);
    let position = question.since;
    let since = this.#sequenceOf(position);
    for (;;) {
      if (this.losses.follows(position)) await this.#expectNothingLost(question);
      const leftMs = endMs - clock.monoMs();
      // Registered before the lookup, so that no change in between is missed.
      const next = this.#nextChange(question.prefix, leftMs);
      try {
        const changes = await this.#look(question, since);
        // Checked after the lookup, during which a tombstone may go.
        this.#expectUncollected(question);
        const isPiece = question.after.length > 0 || changes.after.length > 0;
        const isNews = changes.keys.length > 0 || isPiece;
        if (isNews || leftMs <= 0 || this.#isStopped) return changes;
        position = changes.reached;
        since = position.sequence;
        await next.changed;
      } finally {
        next.wake();
      }
    }
  }

  /** For a recovery point, which reads the changes from the store. Throws `too-old` after a loss. */
  async sequenceOf(bucket: string, since: FeedPosition): Promise<number> {
    const byTime = positionAt(since.ms, 0);
    const isLost = (await this.losses.check(since)) || this.losses.follows(since);
    if (!isLost && !this.losses.follows(byTime)) return this.#sequenceOf(since);
    await this.losses.expectHeldElsewhere(bucket, since.ms);
    return this.#sequenceOf(byTime);
  }

  #expectNothingLost({ prefix, since }: ChangesQuestion): Promise<void> {
    return this.losses.expectHeldElsewhere(bucketOf(prefix), exposedSinceMs(since));
  }

  #expectUncollected({ prefix, since }: ChangesQuestion): void {
    const sinceMs = exposedSinceMs(since);
    // A position without a time has no age.
    if (sinceMs > 0 && isCollectable(this.#node, sinceMs))
      expectUncollected(this.#node, bucketOf(prefix), sinceMs);
  }

  #asked(): void {
    const { clock, store } = this.#node;
    this.#askedMs = clock.monoMs();
    if (this.#notes.isOn || this.#isStopped) return;
    this.#notes.begin(store.lastSequence);
    this.#idle = clock.after(IDLE_MS, () => this.#rest());
  }

  #rest(): void {
    const { clock } = this.#node;
    const leftMs = this.#askedMs + IDLE_MS - clock.monoMs();
    if (leftMs > 0) this.#idle = clock.after(leftMs, () => this.#rest());
    else this.#notes.end();
  }

  /** Durable entries are never rolled back, so only their sequence numbers are stable. */
  async position(): Promise<FeedPosition> {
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
    const here = await this.position();
    // Checked only now, because notes may be dropped during the wait for the disk.
    const isNoted = question.after.length === 0 && this.#notes.reachTo(since);
    return isNoted
      ? this.#lookAtNotes(question, since, here)
      : this.#lookAtStore(question, since, here);
  }

  async #lookAtNotes(
    { prefix, since: position }: ChangesQuestion,
    since: number,
    here: FeedPosition,
  ): Promise<Changes> {
    const { keys, end } = this.#notes.since(since, prefix, KEYS_MAX);
    const fetching = this.#node.store.whenAllCached([...keys]);
    if (fetching !== undefined) await fetching;
    const news = new ChangedKeys(
      this.#node,
      this.#marks,
      this.#node.store,
      since,
      this.#moved.filterAt(position),
    );
    for (const internalKey of keys) {
      const stored = this.#node.store.get(internalKey);
      // Skip a change that the disk has refused, or the key would be reported again and again.
      if (stored === undefined || stored.sequence <= since) continue;
      const asking = news.add(internalKey, stored.value, stored.sequence);
      if (asking !== undefined) await asking;
    }
    const isPart = end !== undefined && end < here.sequence;
    const reached = isPart ? { ...here, ms: 0, sequence: end } : here;
    return { reached, after: EMPTY_BYTES, keys: await news.durable() };
  }

  async #lookAtStore(
    { prefix, after, since: position }: ChangesQuestion,
    since: number,
    reached: FeedPosition,
  ): Promise<Changes> {
    const { store, clock } = this.#node;
    const endMs = clock.monoMs() + SCAN_MS_MAX;
    const slice = Turns.of(clock).begin();
    using scan = new ChangeScan(store, since, prefix, after);
    const news = new ChangedKeys(
      this.#node,
      this.#marks,
      scan,
      since,
      this.#moved.filterAt(position),
    );
    try {
      for (; await scan.hasEntry(); scan.next()) {
        const isFull = news.count >= KEYS_MAX || clock.monoMs() >= endMs;
        if (isFull && scan.passed.length > 0) break;
        const asking = scan.sequence > since && news.add(scan.key, scan.value, scan.sequence);
        if (asking) await asking;
        if (slice.add(scan.valueLength)) await slice.next();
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

  /** `changed` resolves at the next change under `prefix`, or at the timeout. */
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

/** The keys of one response. */
class ChangedKeys {
  readonly #node: LocalNode;
  readonly #marks: ImportMarks;
  readonly #source: Pick<Store, "whenDurable">;
  readonly #oldestMs: number;
  readonly #isMoved: IsMoved | undefined;
  readonly #keys: ChangedKey[] = [];
  /** All keys are of one bucket. */
  #bucket: Bucket | undefined;
  /** Unknown until the first old key. */
  #mayBeImported: boolean | undefined;
  #sequenceMax = 0;

  /** @param source where the keys are read */
  constructor(
    node: LocalNode,
    marks: ImportMarks,
    source: Pick<Store, "whenDurable">,
    since: number,
    isMoved: IsMoved | undefined,
  ) {
    this.#isMoved = isMoved;
    this.#node = node;
    this.#marks = marks;
    this.#source = source;
    this.#oldestMs = Math.min(
      node.nowMs() - node.config.gcDelayMs,
      node.time.horizon.reachedMsAt(since),
    );
  }

  get count(): number {
    return this.#keys.length;
  }

  /**
   * Returns a promise for the first old key, which has to be awaited.
   *
   * @param key a view, as is `value`
   */
  add(key: Uint8Array, value: Uint8Array, sequence: number): Promise<void> | undefined {
    const record = decodeStored(value);
    const eventMs = eventAtMs((this.#bucket ??= this.#node.buckets.get(bucketNameOf(key))), value);
    const hasExpired = eventMs <= dueByMs(this.#node);
    const changedMs = Math.max(newestMs(record), hasExpired ? eventMs : 0);
    if (this.#isMoved?.(key, sequence, changedMs) === true) return undefined;
    // A node that was stopped or asleep announces an expiry late, however old it is.
    if (!hasExpired && changedMs < this.#oldestMs && !this.#mayHaveArrivedLate(key, record)) {
      if (this.#mayBeImported === undefined)
        return this.#askAndAdd(key.slice(), value.slice(), sequence);
      if (!this.#mayBeImported) return undefined;
    }
    this.#sequenceMax = Math.max(this.#sequenceMax, sequence);
    const etag = etagOf(record);
    this.#keys.push({ internalKey: key.slice(), etag: hasExpired ? expiredEtag(etag) : etag });
    return undefined;
  }

  async #askAndAdd(key: Uint8Array, value: Uint8Array, sequence: number): Promise<void> {
    this.#mayBeImported = await this.#marks.mayHaveImported(bucketNameOf(key), this.#oldestMs);
    return this.add(key, value, sequence);
  }

  /** Links may have been down for any time, and a backup may be of any age. */
  #mayHaveArrivedLate(key: Uint8Array, record: Record): boolean {
    const { buckets, view } = this.#node;
    const { floors } = this.#node.buckets;
    const bucket = bucketNameOf(key);
    if (wallMsOfHlc(floors.of(bucket).baselineHlc) >= this.#oldestMs) return true;
    const { links } = buckets.get(bucket).properties;
    return links.length > 0 && record.some(({ actor }) => !view.planned.has(nodeOf(actor)));
  }

  /** No change is reported that a power loss could undo. Rejects if the changes fail to become durable. */
  async durable(): Promise<readonly ChangedKey[]> {
    await this.#source.whenDurable(this.#sequenceMax);
    return this.#keys;
  }
}

function bucketOf(prefix: Uint8Array): string {
  return bucketNameOf(internalKeyOf(0, prefix, EMPTY_BYTES));
}

/** The time of the record's latest write. */
function newestMs(record: Record): number {
  return wallMsOfHlc(record.reduce((most, { counterMax }) => Math.max(most, counterMax), 0));
}
