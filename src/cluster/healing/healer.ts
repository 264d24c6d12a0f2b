/**
 * Mends what a damaged disk has lost: the keys whose truth this store does not know any more are fetched from the other
 * owners, and are its own again.
 *
 *   damage found        at once, before anything else is minted: a new incarnation, and the partitions are held since
 *                       now
 *   each piece          1 fetch      every key of the piece from enough of the other owners, merged on top of what is
 *                                    lost
 *                       2 settle     older entries that were left in it are candidates: offered like a state from
 *                                    elsewhere, and deleted where they are not taken, or a collected deletion would
 *                                    come undone
 *                       3 healed     the store takes the piece out of what is lost
 *   all pieces done     the trees of the partitions are built again
 *
 * Until 3 nobody is answered from a piece, not even where a newer entry is there already: after the first of two
 * exchanges a copy may still lack a write that was acknowledged with its help. `covers` says so. What the node keeps
 * for itself is written again by its keeper (`OwnKeys`). Of buckets with one copy, and on a node alone, there is
 * nobody to ask: these keys stay lost and are answered with `data-corrupt`.
 *
 * One piece at a time, under the pace of background work; what cannot be healed now is tried again, at growing
 * intervals. A crash begins anew with what is still lost: every step may be done twice.
 */
import { CorruptionError, messageOf } from "../../base/errors.ts";
import type { MemberChange } from "../../gossip/effects.ts";
import type { Timer } from "../../ports/clock.ts";
import {
  type Damage,
  type LostRange,
  WriteBatch,
  lostRangeOf,
  type Store,
} from "../../storage/store.ts";
import { BUCKETS } from "../buckets/bucket-properties.ts";
import { partitionsLost } from "../keyspace/lost-partitions.ts";
import type { LocalNode } from "../node/local-node.ts";
import { type LostPiece, piecesOf } from "./lost-pieces.ts";
import type { Restorer } from "./restorer.ts";

const RETRY_MS = 1000;
const RETRY_MS_MAX = 60_000;
/** Left entries that are settled in one go: keys, and bytes of their values. */
const LEFT_KEYS_MAX = 128;
const LEFT_BYTES_MAX = 256 * 1024;

/** For people. Times are Unix ms, 0 for none. */
export interface HealerReport {
  /** `waiting`: some of it could not be fetched yet. `lost`: there is nobody to ask for what is left. */
  readonly state: "sound" | "healing" | "waiting" | "lost";
  readonly lostRanges: number;
  readonly partitionsLost: readonly number[];
  readonly pieces: number;
  readonly piecesDone: number;
  /** Pieces since the node started. */
  readonly healed: number;
  readonly sinceMs: number;
  readonly reason: string;
}

export class Healer {
  private readonly node: LocalNode;
  private readonly store: Store;
  private readonly restorer: Restorer;
  private timer: Timer | undefined;
  private running: Promise<void> | undefined;
  private isStopped = false;
  private retryMs = RETRY_MS;
  /** As `HealerReport` says. */
  private readonly told = { pieces: 0, piecesDone: 0, healed: 0, sinceMs: 0, reason: "" };
  /** Healed, and the tree not asked for yet. */
  private readonly touched = new Set<number>();

  constructor(node: LocalNode, restorer: Restorer) {
    const { store, replica, events } = node;
    this.node = node;
    this.store = store;
    this.restorer = restorer;
    store.onDamage((damage) => this.damaged(damage));
    replica.isLost = (internalKey) => this.covers(internalKey);
    events.viewChanged.on((changes) => {
      if (!this.isSound && changes.some(isComingBack)) this.kick();
    });
  }

  /** Begins with what an earlier life has lost; the node's composition has given it a new incarnation. */
  start(): void {
    if (this.isSound && !this.awaitsBuckets) return;
    this.told.sinceMs = this.node.clock.wallMs();
    this.kick();
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
  }

  /** Others are there again, or there are other owners: try now. */
  kick(): void {
    this.retryMs = RETRY_MS;
    this.schedule(0);
  }

  /** True for keys of buckets whose own copy counts for nothing: neither read, nor minted on, nor acknowledged. */
  covers(internalKey: Uint8Array): boolean {
    const { store } = this;
    if (store.lostRanges.length === 0 || this.isAlone) return false;
    return lostRangeOf(store.lostRanges, internalKey, -1) !== undefined;
  }

  /** No other node to ask, in any active layout. */
  private get isAlone(): boolean {
    return this.node.view.planned.size <= 1;
  }

  get isSound(): boolean {
    return this.store.lostRanges.length === 0;
  }

  /** Damage beside the bucket table can stop its reading, too. No lost range leads to its healing then. */
  private get awaitsBuckets(): boolean {
    const { buckets } = this.node;
    if (!buckets.isPartlyRead || this.isAlone) return false;
    return !this.store.lostRanges.some((range) => BUCKETS.meets(range));
  }

  /** One attempt at all that is lost. Settles when it is over; `isSound` says how it ended. */
  async healNow(): Promise<void> {
    await this.running;
    await this.run();
  }

  report(): HealerReport {
    const { store, node } = this;
    return {
      state: this.state,
      lostRanges: store.lostRanges.length,
      partitionsLost: partitionsLost(store.lostRanges, node.identity.q),
      ...this.told,
    };
  }

  private get state(): HealerReport["state"] {
    if (this.isSound) return "sound";
    if (this.running !== undefined) return "healing";
    return this.open().every(({ kind }) => kind === "sole") ? "lost" : "waiting";
  }

  private damaged({ file, lostRanges }: Damage): void {
    if (lostRanges.length === 0 || this.isStopped) return;
    const { clock, logger, identity } = this.node;
    const partitions = partitionsLost(lostRanges, identity.q);
    logger.error("data_lost", {
      file,
      ranges: lostRanges.length,
      partitions: partitions.length,
    });
    if (this.told.sinceMs === 0) this.told.sinceMs = clock.wallMs();
    this.restorer.lost(partitions, this.store.lostRanges);
    this.kick();
  }

  private schedule(delayMs: number): void {
    this.timer?.cancel();
    if (this.isStopped) return;
    this.timer = this.node.clock.after(delayMs, () => void this.run());
  }

  private run(): Promise<void> {
    this.running ??= this.runOnce().finally(() => (this.running = undefined));
    return this.running;
  }

  private async runOnce(): Promise<void> {
    const before = this.store.lostRanges;
    try {
      await this.healAll();
    } catch (thrown) {
      this.failed("all", thrown);
    }
    await this.rebuildTrees();
    if (this.isSound && !this.awaitsBuckets) return this.ended();
    const hasChanged = this.store.lostRanges !== before;
    this.schedule(hasChanged ? RETRY_MS : this.retryMs);
    this.retryMs = hasChanged ? RETRY_MS : Math.min(this.retryMs * 2, RETRY_MS_MAX);
  }

  private ended(): void {
    if (this.told.sinceMs > 0)
      this.node.logger.info("data_healed", { pieces: this.told.piecesDone });
    this.told.sinceMs = 0;
    this.told.reason = "";
    this.retryMs = RETRY_MS;
  }

  /** What is lost now; on a node alone nobody can be asked about anything. */
  private open(): readonly LostPiece[] {
    const { store, node, restorer } = this;
    const { q } = node.identity;
    const pieces = piecesOf(store.lostRanges, q, (partition) => restorer.soleIn(partition));
    return this.isAlone ? pieces.map((piece) => ({ ...piece, kind: "sole" })) : pieces;
  }

  /**
   * In key order, so that what is still lost stays in one place; settings, which say where keys belong, are at the very
   * start.
   */
  private async healAll(): Promise<void> {
    const pieces = this.open();
    this.told.pieces = pieces.length;
    this.told.piecesDone = 0;
    for (const piece of pieces) {
      if (this.isStopped) return;
      if (piece.kind !== "sole") await this.tryPiece(piece);
    }
    if (this.awaitsBuckets)
      await this.restorer.ownKeys.find(({ table }) => table === BUCKETS)?.restore?.();
  }

  private async tryPiece(piece: LostPiece): Promise<void> {
    const { clock, pace } = this.node;
    const startMs = clock.monoMs();
    try {
      if (!(await this.heal(piece))) return;
      this.told.piecesDone++;
      this.told.healed++;
      this.touched.add(piece.partition);
    } catch (thrown) {
      if (thrown instanceof CorruptionError) this.store.reportDamage(thrown);
      this.failed(piece.kind, thrown);
    }
    // Most of the time was waiting for others, who keep to paces of their own.
    await pace.rest(Math.min(1, clock.monoMs() - startMs), 0);
  }

  private failed(what: string, thrown: unknown): void {
    this.told.reason = messageOf(thrown);
    this.node.logger.warn("not_healed_yet", { what, reason: this.told.reason });
  }

  private async heal({ kind, partition, range }: LostPiece): Promise<boolean> {
    const { store, restorer } = this;
    if (kind === "own") await this.restoreOwn(range);
    else if (!(await this.fetchPiece(partition, range))) return false;
    const isOffered = kind === "data" && restorer.holds(partition);
    await this.settleLeft(range, isOffered);
    if (this.isStopped) return false;
    await store.healed([range]);
    return true;
  }

  /** Of a partition that this node does not hold nobody asks it. */
  private async fetchPiece(partition: number, { start, end }: LostRange): Promise<boolean> {
    const { restorer } = this;
    if (!restorer.holds(partition)) return true;
    if (await restorer.fetchRange(partition, { lower: start, upper: end })) return true;
    this.told.reason = `not enough of the other owners of partition ${partition} could be asked`;
    return false;
  }

  private async restoreOwn(range: LostRange): Promise<void> {
    for (const { table, restore } of this.restorer.ownKeys)
      if (table.meets(range)) await restore?.();
  }

  /** True where the key must not come back. */
  private async settleOne(
    key: Uint8Array,
    value: Uint8Array,
    isOffered: boolean,
  ): Promise<boolean> {
    const { restorer } = this;
    if (isOffered) await restorer.offer(key, value);
    if (isBucketKey(key)) return true;
    const own = restorer.ownKeys.find(({ table }) => table.has(key));
    return own !== undefined && own.keepsOld !== true;
  }

  /** Visits what was left in the range and is still the newest of its key, and deletes what must not come back. */
  private async settleLeft(range: LostRange, isOffered: boolean): Promise<void> {
    for (let from: Uint8Array | undefined = range.start; from !== undefined && !this.isStopped;) {
      const extent = { lower: from, upper: range.end };
      await this.store.whenPageCached({
        ...extent,
        entriesMax: LEFT_KEYS_MAX,
        bytesMax: LEFT_BYTES_MAX,
      });
      if (this.isStopped) return;
      const page = this.leftIn({ ...range, start: from });
      for (const { key, value } of page.entries)
        if (await this.settleOne(key, value, isOffered)) await this.deleteLeft(key);
      from = page.next;
      await this.node.pace.rest(1, page.bytes);
    }
  }

  /** Looked at in the turn in which it is deleted: what was merged meanwhile is newer. */
  private async deleteLeft(key: Uint8Array): Promise<void> {
    const { store } = this;
    if (store.getOrLost(key) === "lost") await store.apply(new WriteBatch().delete(key));
  }

  private leftIn(range: LostRange): LeftPage {
    using snapshot = this.store.snapshot();
    const iterator = snapshot.scan({ withLost: true });
    iterator.limit = range.end;
    const entries: { key: Uint8Array; value: Uint8Array }[] = [];
    let bytes = 0;
    iterator.seek(range.start);
    for (let seen = 0; iterator.isInPage; iterator.next(), seen++) {
      const key = iterator.keyBytes.slice(iterator.keyStart, iterator.keyEnd);
      if (seen >= LEFT_KEYS_MAX || bytes >= LEFT_BYTES_MAX) return { entries, bytes, next: key };
      if (iterator.sequence > range.sequenceMax) continue;
      const value = iterator.valueBytes.slice(iterator.valueStart, iterator.valueEnd);
      entries.push({ key, value });
      bytes += key.length + value.length;
    }
    return { entries, bytes, next: iterator.position };
  }

  private async rebuildTrees(): Promise<void> {
    const partitions = [...this.touched];
    this.touched.clear();
    for (const partition of partitions)
      try {
        await this.restorer.rebuildTree(partition);
      } catch (thrown) {
        // The index itself tries again, or the node is about to stop.
        this.node.logger.warn("tree_not_rebuilt", { partition, reason: messageOf(thrown) });
      }
  }
}

function isComingBack({ before, after }: MemberChange): boolean {
  return after?.liveness === "alive" && (before === undefined || before.liveness === "down");
}

interface LeftPage {
  readonly entries: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[];
  readonly bytes: number;
  /** Where to go on; `undefined` at the end of the range. */
  readonly next: Uint8Array | undefined;
}

/** Bucket names begin with a letter or a digit, behind the two bytes of the partition. */
function isBucketKey(key: Uint8Array): boolean {
  return (key[2] ?? 0) >= 0x30;
}
