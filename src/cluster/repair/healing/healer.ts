/**
 * Repairs data lost to disk corruption: the keys of the lost ranges are fetched from the other replicas, and then
 * served again.
 *
 *   damage found        at once, before any further write: a new incarnation, and the partitions count as held since
 *                       now
 *   each piece          1 fetch      every key of the piece from enough of the other replicas, merged over the lost
 *                                    range
 *                       2 settle     surviving older entries are merged like a remote state, and deleted if they are
 *                                    not accepted, because they could otherwise resurrect a key whose tombstone was
 *                                    garbage-collected
 *                       3 healed     the store removes the piece from its lost ranges
 *   all pieces done     the trees of the partitions are rebuilt
 *
 * Until step 3 no request is served from a piece, even if a newer entry is already there: after the first of two
 * exchanges, this replica may still lack a write that it acknowledged. `covers` enforces this. System tables are
 * amended by their mechanisms (`TableRecovery`). With replication factor 1, and on a single node, there is no other
 * replica: these keys stay lost, and requests for them fail with `data-corrupt`.
 *
 * Pieces are healed one at a time, at the pace of background work, and failures are retried with backoff. After a
 * crash, healing restarts with the ranges that are still lost. Every step is idempotent.
 *
 * A piece is fetched from as many other replicas as form a majority of N, or from all if there are fewer. Every write
 * quorum that included this replica also includes one of those.
 *
 * The replication factors of the buckets decide which partitions a node holds. So a node that starts with a damaged
 * bucket table fetches that table first. Until then, it does not heal, fetch, hand over or drop a partition. It neither
 * proposes to pass over a member nor recovers lost promises for strong keys.
 */
import { assert } from "../../../base/assert.ts";
import { CorruptionError, messageOf } from "../../../base/errors.ts";
import type { MemberChange } from "../../../gossip/effects.ts";
import type { Timer } from "../../../ports/clock.ts";
import {
  type Damage,
  type LostRange,
  WriteBatch,
  lostRangeOf,
  type Store,
} from "../../../storage/store.ts";
import { BUCKETS } from "../../local/buckets/bucket-properties.ts";
import { partitionsLost } from "../../local/keyspace/lost-partitions.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { type LostPiece, piecesOf } from "./lost-pieces.ts";
import type { Restorer } from "./restorer.ts";

const RETRY_MS = 1000;
const RETRY_MS_MAX = 60_000;
/** The limit for the bytes in one page of surviving entries. */
const SURVIVOR_BYTES_MAX = 256 * 1024;

/** For operators. Times are Unix ms, 0 for none. */
export interface HealerReport {
  /** `waiting`: some data could not be fetched yet. `lost`: no other replica exists for the remaining ranges. */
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
  /** The fields of `HealerReport`. */
  private readonly told = { pieces: 0, piecesDone: 0, healed: 0, sinceMs: 0, reason: "" };
  /** Partitions that are healed, and whose tree rebuild has not been requested yet. */
  private readonly touched = new Set<number>();

  constructor(node: LocalNode, restorer: Restorer) {
    const { store, events } = node;
    const { replica } = node.data;
    this.node = node;
    this.store = store;
    this.restorer = restorer;
    store.onDamage((damage) => this.damaged(damage));
    replica.isLost = (internalKey) => this.covers(internalKey);
    events.viewChanged.on((changes) => {
      if (this.hasWork && changes.some(isComingBack)) this.kick();
    });
    // The join of a second node waits for the bucket table, which a single node does not heal.
    events.layoutsChanged.on(() => {
      if (node.cluster.copies.isIncomplete) this.kick();
    });
  }

  /** Starts on the ranges that were lost before the restart, or that the store found when it opened. */
  start(): void {
    if (!this.hasWork) return;
    const { clock, identity } = this.node;
    const { state } = this.node.data;
    if (!this.isSound) state.lost("damage", partitionsLost(this.store.lostRanges, identity.q));
    this.told.sinceMs = clock.wallMs();
    this.kick();
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
  }

  /** Retries now, because nodes have returned or the replicas have changed. */
  kick(): void {
    this.retryMs = RETRY_MS;
    this.schedule(0);
  }

  /** True for bucket keys whose local record must be ignored: it is not read, written to or acknowledged. */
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

  private get hasWork(): boolean {
    return !this.isSound || this.awaitsBuckets;
  }

  /** An undecodable entry, or damage beside the bucket table, leaves no lost range that leads to its healing. */
  private get awaitsBuckets(): boolean {
    if (!this.node.cluster.copies.isIncomplete) return false;
    return !this.store.lostRanges.some((range) => BUCKETS.meets(range));
  }

  /** Makes one attempt to heal all lost ranges. Resolves when it is over, and `isSound` tells the outcome. */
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
    if (!this.hasWork) return this.ended();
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

  /** The pieces that are lost now. On a single node, none of them has another replica. */
  private open(): readonly LostPiece[] {
    const { store, node, restorer } = this;
    const { q } = node.identity;
    const pieces = piecesOf(store.lostRanges, q, (partition) => restorer.soleIn(partition));
    return this.isAlone ? pieces.map((piece) => ({ ...piece, kind: "sole" })) : pieces;
  }

  /** Heals in key order, so that the lost ranges stay contiguous. The settings that place keys come first. */
  private async healAll(): Promise<void> {
    const { copies } = this.node.cluster;
    // Without all replication factors, a piece may seem foreign, or include keys that have no other replica.
    const knewFactors = !copies.isIncomplete;
    const pieces = this.open();
    this.told.pieces = pieces.length;
    this.told.piecesDone = 0;
    for (const piece of pieces) {
      if (this.isStopped) return;
      if (piece.kind === "own" || (piece.kind === "data" && knewFactors))
        await this.tryPiece(piece);
    }
    if (this.awaitsBuckets) await this.node.data.state.amendmentAfterDamage(BUCKETS)?.();
    if (!knewFactors && !copies.isIncomplete) await this.healAll();
  }

  private async tryPiece(piece: LostPiece): Promise<void> {
    const { clock } = this.node;
    const { pace } = this.node.work;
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
    // Most of the time was spent waiting for other nodes, which pace themselves.
    await pace.rest(Math.min(1, clock.monoMs() - startMs), 0);
  }

  private failed(what: string, thrown: unknown): void {
    this.told.reason = messageOf(thrown);
    this.node.warnings.warn("not_healed_yet", { what, reason: this.told.reason });
  }

  private async heal({ kind, partition, range }: LostPiece): Promise<boolean> {
    const { store, restorer } = this;
    assert(kind !== "sole", "a range without another replica stays lost");
    if (kind === "own") await this.restoreOwn(range);
    else if (!(await this.fetchPiece(partition, range))) return false;
    const isOffered = kind === "data" && restorer.holds(partition);
    await this.settleSurvivors(range, isOffered);
    if (this.isStopped) return false;
    await store.healed([range]);
    return true;
  }

  /** A partition that this node does not hold is never read here, so it needs no fetch. */
  private async fetchPiece(partition: number, { start, end }: LostRange): Promise<boolean> {
    const { restorer } = this;
    if (!restorer.holds(partition)) return true;
    if (await restorer.fetchRange(partition, { lower: start, upper: end })) return true;
    this.told.reason = `not enough of the other replicas of partition ${partition} could be asked`;
    return false;
  }

  private async restoreOwn(range: LostRange): Promise<void> {
    // The bucket table goes last, because it has to wait for other nodes.
    const tables = OwnTable.all.toSorted((a, b) => Number(a === BUCKETS) - Number(b === BUCKETS));
    for (const table of tables)
      if (table.meets(range)) await this.node.data.state.amendmentAfterDamage(table)?.();
  }

  /** Returns true if the entry must be deleted. */
  private async settleOne(
    key: Uint8Array,
    value: Uint8Array,
    isOffered: boolean,
  ): Promise<boolean> {
    const { restorer } = this;
    if (isOffered) await restorer.offer(key, value);
    if (isBucketKey(key)) return true;
    return OwnTable.all.find((table) => table.has(key))?.keepsSurvivors === false;
  }

  /**
   * Visits the surviving entries of the range that are still the newest of their keys, and deletes those that must not
   * return.
   */
  private async settleSurvivors(range: LostRange, isOffered: boolean): Promise<void> {
    for (let from: Uint8Array | undefined = range.start; from !== undefined && !this.isStopped;) {
      const extent = { lower: from, upper: range.end };
      await this.store.whenPageCached({
        ...extent,
        entriesMax: this.node.parameters.healPageKeys,
        bytesMax: SURVIVOR_BYTES_MAX,
      });
      if (this.isStopped) return;
      const page = this.survivorsIn({ ...range, start: from });
      for (const { key, value } of page.entries)
        if (await this.settleOne(key, value, isOffered)) await this.deleteSurvivor(key);
      from = page.next;
      await this.node.work.pace.rest(1, page.bytes);
    }
  }

  /** Checks again in the turn of the delete, because an entry merged meanwhile is newer. */
  private async deleteSurvivor(key: Uint8Array): Promise<void> {
    const { store } = this;
    if (store.getOrLost(key) === "lost") await store.apply(new WriteBatch().delete(key));
  }

  private survivorsIn(range: LostRange): SurvivorPage {
    using snapshot = this.store.snapshot();
    const iterator = snapshot.scan({ withLost: true });
    iterator.limit = range.end;
    const entries: { key: Uint8Array; value: Uint8Array }[] = [];
    let bytes = 0;
    iterator.seek(range.start);
    for (let seen = 0; iterator.isInPage; iterator.next(), seen++) {
      const key = iterator.keyBytes.slice(iterator.keyStart, iterator.keyEnd);
      if (seen >= this.node.parameters.healPageKeys || bytes >= SURVIVOR_BYTES_MAX)
        return { entries, bytes, next: key };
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
        // The index retries by itself, or the node is about to stop.
        this.node.warnings.warn("tree_not_rebuilt", { partition, reason: messageOf(thrown) });
      }
  }
}

function isComingBack({ before, after }: MemberChange): boolean {
  return after?.liveness === "alive" && (before === undefined || before.liveness === "down");
}

interface SurvivorPage {
  readonly entries: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[];
  readonly bytes: number;
  /** The key at which to resume, or `undefined` at the end of the range. */
  readonly next: Uint8Array | undefined;
}

/** Bucket names begin with a letter or a digit, after the two bytes of the partition. */
function isBucketKey(key: Uint8Array): boolean {
  return (key[2] ?? 0) >= 0x30;
}
