/**
 * The hints of this node: states that are stored durably for nodes that are down (Dynamo, section 4.6).
 * `hint-format.ts` has the encoding, and `hinted-handoff.ts` delivers them.
 *
 *   add      merges the state into the existing hint, in the caller's batch or in its own
 *   page     copies a bounded number of hints for one target, in key order
 *   remove   deletes a hint that the target has durably; a hint that has changed meanwhile stays
 *   sweep    drops hints older than their TTL, unless they are the only copy here
 *            (docs/internals/decisions/failures.md)
 *
 * Hints live in the node's one store, so they share its group commit, its checksums and its recovery.
 *
 * Three nodes with three replicas have no fallback node, and a strict request uses none. The coordinator then stores
 * the hint in the same batch as its own replica of the write. That disk has already been counted, so the hint is no
 * acknowledgement: `X-Acks` shows `ok=2` and `hinted=1`.
 *
 * Invariants:
 * - A hint counts as held as soon as its batch is made, so no node is told "no hints" while one is being written.
 * - A hint is read, merged and written in one turn, and callers apply the batch before their next `await`.
 * - While a target has hints, the times of its account are finite, because peers and reports get them.
 * - A refused or dropped hint marks its target for repair (`hint-needs-repair.ts`).
 */
import { compareBytes } from "../../../base/bytes.ts";
import { attempt, CorruptionError, HutchError } from "../../../base/errors.ts";
import { nodeAt } from "../../../causality/actor.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import { lacksTouch } from "../../../causality/touch.ts";
import { knowsAll, merge } from "../../../causality/siblings.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import {
  type VisibleIterator,
  type StoreRead,
  VALUE_BYTES_MAX,
  WriteBatch,
  type Store,
} from "../../../storage/store.ts";
import { indexExpiry } from "../keyspace/expiry-index.ts";
import { type HintAccount, HintAccounts } from "./hint-accounts.ts";
import {
  HINTS,
  type StoredHint,
  decodeHint,
  encodeHint,
  hintKey,
  mergeHints,
  storedAtMsOf,
} from "./hint-format.ts";
import { NeedsRepair } from "./hint-needs-repair.ts";
import type { SideEntry } from "../../peers/peer-messages.ts";
import type { OwnTable } from "../keyspace/own-table.ts";
import { decodeStored } from "../keyspace/replica-store.ts";

/** The limit for all targets together. Further hints are refused. */
export const HINTS_BYTES_MAX = 2 * 1024 * 1024 * 1024;
/**
 * The longest pause between two sweeps of a target whose old hints the first sweep had to keep. A layout change waits
 * for all hints, so a shorter `hint-ttl` shortens the pause.
 */
const SWEEP_AGAIN_MS = 60_000;
const PAGE_BYTES = 1024 * 1024;

export interface HintOptions {
  /** No new hints for a target whose oldest undelivered one is older, ms. 0: no hints at all. */
  readonly hintWindowMs: number;
  /**
   * A hint older than this many ms is dropped if the local replica covers it, because its key may have been deleted and
   * garbage-collected. It is at least the window.
   */
  readonly hintTtlMs: number;
  /** The limit for one target. Further hints are refused. */
  readonly hintBytesMax: number;
}

type HintRefusal = "disabled" | "departing" | "window" | "bytes" | "total-bytes" | "too-large";

/** The state of a key according to the hints. Values are views, valid until the reader's next `await`. */
export interface HintedRecord {
  readonly record: Record;
  /** For `whenDurable`. */
  readonly sequence: number;
}

export interface HintPage {
  readonly hints: readonly StoredHint[];
  /** The key after which the next page begins; `undefined` where there is none. */
  readonly reached: Uint8Array | undefined;
}

export class HintStore {
  /** For the metrics. `dropped` counts expired hints that the local replica covers, and `removed` delivered ones. */
  readonly counters = { stored: 0, refused: 0, dropped: 0, removed: 0, takenBack: 0 };
  /** While this holds, new hints are refused, because they would leave the cluster with this node. */
  isDeparting: () => boolean = () => false;
  private readonly store: Store;
  private readonly options: HintOptions;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly sweepPageHints: number;
  private readonly accounts = new HintAccounts();
  readonly needsRepair: NeedsRepair;
  /** The functions that undo the accounting of each batch. */
  private readonly undos = new WeakMap<WriteBatch, (() => void)[]>();
  /** A page was read while a lost range hid hints, so the accounts may lack those that have survived. */
  private mayLackSurvivors = false;

  /** Loads the hints that the previous process left. */
  constructor(
    store: Store,
    options: HintOptions,
    clock: Clock,
    logger: Logger,
    sweepPageHints: number,
  ) {
    this.sweepPageHints = sweepPageHints;
    this.store = store;
    this.options = options;
    this.clock = clock;
    this.logger = logger;
    this.needsRepair = new NeedsRepair(store, clock, logger, this.accounts);
    this.load();
  }

  /** Reads at most 2 GiB, once. Hints that damage hides are not counted, so all nodes are then marked for repair. */
  private load(): void {
    using snapshot = this.store.snapshot();
    try {
      if (hidesHints(snapshot)) this.needsRepair.markAnybody();
      this.needsRepair.load(snapshot.iterator());
      this.count(snapshot.iterator());
    } catch (thrown) {
      this.countFailed(thrown);
    }
  }

  private countFailed(thrown: unknown): void {
    if (!(thrown instanceof CorruptionError)) throw thrown;
    this.store.reportDamage(thrown);
    this.needsRepair.markAnybody();
  }

  private count(iterator: VisibleIterator): void {
    HINTS.visit(iterator, (rest, value) => {
      const account = this.accounts.of(nodeAt(rest, 0));
      const bytes = HINTS.start.length + rest.length + value.length;
      this.accounts.stored(account, 1, bytes, storedAtMsOf(value));
    });
  }

  /**
   * Adds the hint to `batch`, so that it becomes durable together with the rest. The caller applies the batch before
   * its next `await`, and calls `takenBack` if that fails. Throws `DecodeError` for a malformed record.
   *
   * @param record encoded
   */
  addTo(
    batch: WriteBatch,
    target: NodeId,
    internalKey: Uint8Array,
    record: Uint8Array,
    side: SideEntry | undefined,
  ): "added" | "refused" {
    decodeRecord(record);
    const nowMs = this.clock.wallMs();
    const incoming = { storedAtMs: nowMs, sides: side === undefined ? [] : [side], record };
    const account = this.accounts.of(target);
    const key = hintKey(target, internalKey);
    const stored = this.readOrLose(target, key);
    const before = stored && decodeHint(stored.value);
    const hint = before === undefined ? incoming : mergeHints(before, incoming);
    const value = encodeHint(hint);
    const count = stored === undefined ? 1 : 0;
    const bytes = value.length + (stored === undefined ? key.length : -stored.value.length);
    const refusal = this.refusalOf(account, bytes, value.length, nowMs);
    if (refusal !== undefined) return this.refuse(target, refusal);
    batch.put(key, value);
    indexExpiry(batch, key, before?.record, hint.record);
    this.counters.stored++;
    this.undoWith(batch, this.accounts.stored(account, count, bytes, hint.storedAtMs));
    return "added";
  }

  /** Gives the stored hint `value` another record with the same versions. The batch is treated as for `addTo`. */
  replaceIn(batch: WriteBatch, key: Uint8Array, value: Uint8Array, record: Uint8Array): void {
    const before = decodeHint(value);
    const after = encodeHint({ ...before, record });
    const account = this.accounts.of(nodeAt(key, HINTS.start.length));
    batch.put(key, after);
    indexExpiry(batch, key, before.record, record);
    const bytes = after.length - value.length;
    this.undoWith(batch, this.accounts.stored(account, 0, bytes, before.storedAtMs));
  }

  /**
   * Handles hints that were lost to damage: marks all members, and recounts the remaining hints. Settles when the marks
   * are on disk.
   */
  async damaged(members: readonly NodeId[]): Promise<void> {
    for (const target of members) this.needsRepair.lose(target, "damaged");
    await this.needsRepair.saved();
    this.recount();
  }

  /** Counts the hints that a lost range has hidden from a page, once that range is healed. */
  countSurvivors(): void {
    if (!this.mayLackSurvivors || hidesHints(this.store)) return;
    try {
      this.recount();
    } catch (thrown) {
      this.countFailed(thrown);
    }
  }

  private recount(): void {
    this.mayLackSurvivors = false;
    for (const target of this.accounts.targets()) this.accounts.reset(this.accounts.of(target));
    using snapshot = this.store.snapshot();
    this.count(snapshot.iteratorWithLost());
  }

  private undoWith(batch: WriteBatch, undo: () => void): void {
    this.undos.getOrInsert(batch, []).push(undo);
  }

  /**
   * Records that the batch was not applied, or was rolled back on a full disk. Without this call, the count stays too
   * high until all hints of the target are delivered.
   */
  takenBack(batch: WriteBatch): void {
    const undos = this.undos.get(batch) ?? [];
    for (const undo of undos) undo();
    this.counters.takenBack += undos.length;
    this.undos.delete(batch);
  }

  /** An unreadable hint is replaced, and its content is lost. */
  private readOrLose(target: NodeId, key: Uint8Array): StoreRead | undefined {
    try {
      const stored = this.store.get(key);
      if (stored !== undefined) decodeStored(decodeHint(stored.value).record);
      return stored;
    } catch (thrown) {
      if (!(thrown instanceof CorruptionError)) throw thrown;
      this.needsRepair.mark(target, "damaged");
      return undefined;
    }
  }

  private refusalOf(
    account: HintAccount,
    addedBytes: number,
    valueBytes: number,
    nowMs: number,
  ): HintRefusal | undefined {
    const { hintWindowMs, hintTtlMs, hintBytesMax } = this.options;
    if (hintWindowMs === 0) return "disabled";
    if (this.isDeparting()) return "departing";
    if (nowMs - account.oldestMs > Math.min(hintWindowMs, hintTtlMs)) return "window";
    if (valueBytes > VALUE_BYTES_MAX) return "too-large";
    if (account.bytes + addedBytes > hintBytesMax) return "bytes";
    if (this.accounts.totalBytes + addedBytes > HINTS_BYTES_MAX) return "total-bytes";
    return undefined;
  }

  private refuse(target: NodeId, reason: HintRefusal): "refused" {
    this.counters.refused++;
    this.needsRepair.mark(target, reason);
    return "refused";
  }

  /**
   * Stores the hint in its own batch. Settles when it is durable, and only then may it count as an acknowledgement.
   * Rejects with `unavailable` if the hint is refused, or with the error of the storage.
   */
  async add(
    target: NodeId,
    internalKey: Uint8Array,
    record: Uint8Array,
    side: SideEntry | undefined,
  ): Promise<void> {
    const fetching = this.store.whenCached(hintKey(target, internalKey));
    if (fetching !== undefined) await fetching;
    const batch = new WriteBatch();
    if (this.addTo(batch, target, internalKey, record, side) === "added") return this.apply(batch);
    const cause = this.isDeparting() ? "this node is leaving" : "a limit is reached";
    throw new HutchError(
      "unavailable",
      `Cannot keep a hint for node "${target}": ${cause}; use a node with space for hints`,
    );
  }

  /** A batch with nothing but hints. Settles when it is durable. */
  async apply(batch: WriteBatch): Promise<void> {
    try {
      await this.store.apply(batch);
    } catch (thrown) {
      this.takenBack(batch);
      throw thrown;
    }
  }

  /**
   * The merge of all hints for this key, whatever their target, which is a fallback node's state of the key. It costs
   * nothing without hints.
   */
  read(internalKey: Uint8Array): HintedRecord | undefined {
    if (this.accounts.totalCount === 0) return undefined;
    let found: HintedRecord | undefined;
    for (const target of this.accounts.targets()) {
      const stored = this.store.get(hintKey(target, internalKey));
      if (stored !== undefined) found = joined(found, stored);
    }
    return found;
  }

  /** The keys that `read` looks up for this key. */
  keysOf(internalKey: Uint8Array): Uint8Array[] {
    return this.accounts.targets().map((target) => hintKey(target, internalKey));
  }

  targets(): readonly NodeId[] {
    return this.accounts.targets();
  }

  /**
   * `oldestMs` is the Unix ms at which the oldest hint was stored, or 0. After deliveries it may be too early, but
   * never too late.
   */
  heldFor(target: NodeId): Pick<HintAccount, "count" | "bytes" | "oldestMs"> {
    const { count, bytes, oldestMs } = this.accounts.of(target);
    return { count, bytes, oldestMs: count === 0 ? 0 : oldestMs };
  }

  /** The target with the oldest hint. As in `heldFor`, the time may be too early. */
  oldest(): { readonly storedAtMs: number; readonly target: NodeId } | undefined {
    const all = this.targets().map((target) => ({
      target,
      storedAtMs: this.accounts.of(target).oldestMs,
    }));
    return all.sort((a, b) => a.storedAtMs - b.storedAtMs)[0];
  }

  /** When the newest hint was stored, Unix ms, or a little later; 0 without any. */
  get newestMs(): number {
    return this.accounts.newestMs;
  }

  /** True if any hint was stored up to this time. If the accounts cannot tell, the hints are scanned. */
  async holdsUpTo(ms: number, excepted?: { has(target: NodeId): boolean }): Promise<boolean> {
    for (const target of this.accounts.targets()) {
      if (this.accounts.of(target).oldestMs > ms || excepted?.has(target) === true) continue;
      for await (const page of this.pages(target, this.sweepPageHints))
        if (page.some(({ hint }) => hint.storedAtMs <= ms)) return true;
    }
    return false;
  }

  /** Grows with every hint stored for `target`. */
  additionsFor(target: NodeId): number {
    return this.accounts.of(target).additions;
  }

  /** All hints for `target`, in pages that are read on demand. */
  async *pages(target: NodeId, countMax: number): AsyncGenerator<readonly StoredHint[]> {
    const account = this.accounts.of(target);
    const { additions, count } = account;
    let isEmpty = true;
    let after: Uint8Array | undefined;
    do {
      await hintsOf(target).whenCached(this.store, countMax, PAGE_BYTES, after);
      const { hints, reached } = this.page(target, after, countMax, PAGE_BYTES);
      after = reached;
      isEmpty &&= hints.length === 0;
      if (hints.length > 0) yield hints;
      else if (after !== undefined) await this.clock.sleep(0);
    } while (after !== undefined);
    if (isEmpty && account.additions === additions && account.count === count)
      this.expectNone(target);
  }

  /**
   * Copies the first hints after the key `after`, up to `countMax` hints or `bytesMax` bytes. A long run of delivered
   * hints also ends a page.
   */
  page(
    target: NodeId,
    after: Uint8Array | undefined,
    countMax: number,
    bytesMax: number,
  ): HintPage {
    using snapshot = this.store.snapshot();
    this.mayLackSurvivors ||= hidesHints(snapshot);
    try {
      const hints: StoredHint[] = [];
      let bytes = 0;
      // An unreadable hint stays in the store, and does not block the following ones.
      const take = (internalKey: Uint8Array, stored: Uint8Array): boolean => {
        const value = stored.slice();
        const hint = attempt(CorruptionError, () => decodeHint(value));
        if (hint === undefined) return true;
        hints.push({ internalKey, value, hint });
        bytes += value.length;
        return hints.length < countMax && bytes < bytesMax;
      };
      const reached =
        hintsOf(target).visitPage(snapshot.scan(), take, after) ?? hints.at(-1)?.internalKey;
      if (reached === undefined && after === undefined) this.expectNone(target);
      return { hints, reached };
    } catch (thrown) {
      this.store.reportDamage(thrown);
      if (thrown instanceof CorruptionError) this.needsRepair.mark(target, "damaged");
      throw thrown;
    }
  }

  /**
   * The store has no readable hint for `target`. Hints that are still counted were lost with a damaged SSTable, or have
   * a later format.
   */
  private expectNone(target: NodeId): void {
    const account = this.accounts.of(target);
    if (account.count === 0) return;
    this.accounts.reset(account);
    this.needsRepair.mark(target, "damaged");
  }

  /** Removes a hint that `target` has stored durably. Does nothing if the hint has changed since. */
  async remove(target: NodeId, { internalKey, value, hint }: StoredHint): Promise<void> {
    const key = hintKey(target, internalKey);
    const fetching = this.store.whenCached(key);
    if (fetching !== undefined) await fetching;
    if (!this.isUnchanged(key, value)) return;
    const batch = new WriteBatch().delete(key);
    indexExpiry(batch, key, hint.record, undefined);
    const account = this.accounts.of(target);
    this.undoWith(batch, this.accounts.removed(account, key.length + value.length));
    this.counters.removed++;
    await this.apply(batch);
  }

  private isUnchanged(key: Uint8Array, value: Uint8Array): boolean {
    const stored = this.store.get(key);
    return stored !== undefined && compareBytes(stored.value, value) === 0;
  }

  /** Waits until the keys that `isExpired` reads are cached. */
  whenExpiryCached(page: readonly StoredHint[]): Promise<void> | undefined {
    const old = page.filter(({ hint }) => this.isTooOld(hint.storedAtMs));
    return this.store.whenAllCached(old.map(({ internalKey }) => internalKey));
  }

  /**
   * True if the hint is too old and the local replica covers it. A fallback node has no other copy of a hint, which
   * counted as an acknowledgement, so dropping it would lose an acknowledged write. A node that receives such an old
   * state asks the other replicas first.
   */
  isExpired({ internalKey, hint }: StoredHint): boolean {
    return this.isTooOld(hint.storedAtMs) && this.isKnownHere(internalKey, hint.record);
  }

  private isKnownHere(internalKey: Uint8Array, record: Uint8Array): boolean {
    const isKnown = attempt(CorruptionError, () => {
      const own = this.store.get(internalKey);
      if (own === undefined) return false;
      const [held, hinted] = [decodeStored(own.value), decodeStored(record)];
      return knowsAll(held, hinted) && !lacksTouch(held, hinted);
    });
    return isKnown === true;
  }

  isTooOld(storedAtMs: number): boolean {
    return this.clock.wallMs() - storedAtMs > this.options.hintTtlMs;
  }

  /** True if a hint may have expired, or if a hint that no longer exists may be keeping the window closed. */
  isSweepDue(target: NodeId): boolean {
    const { oldestMs, isOldestExact, sweptMonoMs } = this.accounts.of(target);
    const againMs = Math.min(SWEEP_AGAIN_MS, this.options.hintTtlMs);
    if (this.isTooOld(oldestMs)) return this.clock.monoMs() - sweptMonoMs >= againMs;
    return !isOldestExact && this.clock.wallMs() - oldestMs > this.options.hintWindowMs;
  }

  /** Drops the expired hints, and determines the oldest remaining one. */
  async sweep(target: NodeId): Promise<void> {
    const account = this.accounts.of(target);
    account.sweptMonoMs = this.clock.monoMs();
    const { additions, rollbacks } = account;
    let oldestMs = Infinity;
    let count = 0;
    for await (const page of this.pages(target, this.sweepPageHints)) {
      await this.whenExpiryCached(page);
      const old: StoredHint[] = [];
      for (const stored of page)
        if (
          this.isExpired(stored) &&
          this.isUnchanged(hintKey(target, stored.internalKey), stored.value)
        )
          old.push(stored);
        else oldestMs = Math.min(oldestMs, stored.hint.storedAtMs);
      if (old.length > 0) await this.drop(target, old);
      count += old.length;
    }
    if (count > 0) this.logger.warn("hints_too_old", { target, count });
    // The scan may have missed a hint that was stored or rolled back meanwhile, so the old bound stays.
    if (additions !== account.additions || rollbacks !== account.rollbacks) return;
    // Damage may hide all the hints that are still counted.
    if (account.count === 0 || oldestMs === Infinity) return;
    account.oldestMs = oldestMs;
    account.isOldestExact = true;
  }

  /** Call it in the turn in which `hints` were read. */
  private drop(target: NodeId, hints: readonly StoredHint[]): Promise<void> {
    const account = this.accounts.of(target);
    const batch = new WriteBatch();
    this.undoWith(batch, this.needsRepair.markIn(batch, target, "too-old"));
    for (const { internalKey, value, hint } of hints) {
      const key = hintKey(target, internalKey);
      batch.delete(key);
      indexExpiry(batch, key, hint.record, undefined);
      this.undoWith(batch, this.accounts.removed(account, key.length + value.length));
    }
    this.counters.dropped += hints.length;
    return this.apply(batch);
  }
}

function hidesHints({ lostRanges }: Pick<Store, "lostRanges">): boolean {
  return lostRanges.some((range) => HINTS.meets(range));
}

function hintsOf(target: NodeId): OwnTable {
  return HINTS.under(Uint8Array.fromHex(target));
}

function joined(found: HintedRecord | undefined, { value, sequence }: StoreRead): HintedRecord {
  const record = decodeStored(decodeHint(value).record);
  if (found === undefined) return { record, sequence };
  return { record: merge(found.record, record), sequence: Math.max(found.sequence, sequence) };
}
