/**
 * The promises of this node as a replica of strong keys: for each group, the highest term and the node it was promised
 * to.
 *
 *   system key `term/<group, 8 hex digits>`   u8 1 | term varint | node 8
 *   system key `term/silent`                  u8 1       the node may have lost promises
 *   system key `term/floor`                   like a promise, to no node: the term of the clock at the latest loss
 *
 * A promised term never decreases, and is durable before any other node learns of it. A node that may have lost
 * promises stays silent until its earlier votes no longer count and it has adopted the promises of the other replicas
 * (`strong/recall.ts`). Promises are cached in memory. After a rollback by a full disk the cached term is too high, so
 * it is read again.
 */
import { assert } from "../../../base/assert.ts";
import { attempt, CorruptionError } from "../../../base/errors.ts";
import { WriteBatch, type Store } from "../../../storage/store.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { ownEntry } from "../keyspace/replica-store.ts";
import {
  type Message,
  type ValueOf,
  message,
  node,
  struct,
  u32,
  varint,
} from "../../../base/encoding/message-table.ts";

export const TERMS = new OwnTable("term/", { afterDamage: "rewritten", afterRestore: "amended" });
const FORMAT = 1;
const SILENT = TERMS.key("silent");
const FLOOR = TERMS.key("floor");
const SILENCE = new Uint8Array([FORMAT]);

/** The highest promised term, and the node it was promised to. */
export const PROMISED = struct({ term: varint, node });
export type Promised = ValueOf<typeof PROMISED>;
export const NO_PROMISE: Promised = { term: 0, node: "00".repeat(8) };
const KEPT: Message<Promised> = message(PROMISED, FORMAT);

export const GIVEN_PROMISE = struct({ group: u32, promised: PROMISED });
type GivenPromise = ValueOf<typeof GIVEN_PROMISE>;

export class Terms {
  /** One entry for each group of which this node is a replica. */
  private readonly known = new Map<number, Promised>();
  private readonly store: Store;
  /** The node may have lost promises, so it does not vote. */
  isSilent: boolean;
  /** The terms that this node has forgotten are at most this one, so the terms that it begins are later. */
  floor: number;
  /** Grows with each possible loss. A lead or a recall that began in an earlier epoch is void. */
  epoch = 0;

  #promisedBySequence: number | undefined;

  constructor(store: Store) {
    this.store = store;
    // If the marker is unreadable, assume that it is set.
    this.isSilent = attempt(CorruptionError, () => store.get(SILENT) !== undefined) ?? true;
    // The damage of this table sets a new floor.
    this.floor = attempt(CorruptionError, () => ownEntry(store, FLOOR, KEPT))?.term ?? 0;
  }

  /** Throws `CorruptionError` if the promise is lost. */
  of(group: number): Promised {
    let promised = this.known.get(group);
    if (promised !== undefined) return promised;
    promised = ownEntry(this.store, keyOf(group), KEPT) ?? NO_PROMISE;
    this.known.set(group, promised);
    return promised;
  }

  /** Prefetches the entries that `of` will read; see `Store.whenCached`. */
  whenCached(groups: readonly number[]): Promise<void> | undefined {
    return this.store.whenAllCached(groups.flatMap((group) => this.keysOf(group) ?? []));
  }

  /** The keys that `of` will read from the store. */
  keysOf(group: number): Uint8Array[] | undefined {
    return this.known.has(group) ? undefined : [keyOf(group)];
  }

  /** The promise takes effect at once, and is durable when the batch is. */
  promise(batch: WriteBatch, group: number, promised: Promised): void {
    assert(promised.term > this.of(group).term, "a promised term only increases");
    batch.put(keyOf(group), KEPT.encode(promised));
    this.known.set(group, promised);
    this.#promisedBySequence = undefined;
  }

  /** All promises are durable once the store is up to here. Each is applied in the turn in which it is made. */
  get promisedBySequence(): number {
    const { lastSequence } = this.store;
    // A rollback lowers the last sequence.
    return (this.#promisedBySequence = Math.min(
      this.#promisedBySequence ?? Infinity,
      lastSequence,
    ));
  }

  /** The latest promise was rolled back. */
  takenBack(group: number): void {
    this.known.delete(group);
  }

  /** Adopts the promises of other replicas for groups that this node now replicates. Resolves when they are durable. */
  async takeOver(given: readonly GivenPromise[]): Promise<void> {
    const batch = new WriteBatch();
    for (const { group, promised } of given)
      if (promised.term > this.of(group).term) this.promise(batch, group, promised);
    await this.write(batch);
  }

  /** Ends all terms that this node leads. */
  endLeads(): void {
    this.epoch++;
  }

  /** Takes effect at once, and resolves when the marker and the floor are durable. */
  async fallSilent(floor: number): Promise<void> {
    this.endLeads();
    this.isSilent = true;
    this.floor = floor;
    const entry = KEPT.encode({ ...NO_PROMISE, term: floor });
    await this.store.apply(new WriteBatch().put(SILENT, SILENCE).put(FLOOR, entry));
  }

  /** Ends the silence and adopts the promises that the other replicas made meanwhile. Resolves when that is durable. */
  async speakAgain(promises: ReadonlyMap<number, Promised>): Promise<void> {
    const { epoch } = this;
    this.known.clear();
    const batch = new WriteBatch().delete(SILENT);
    for (const [group, promised] of promises)
      if (promised.term > this.of(group).term) this.promise(batch, group, promised);
    await this.write(batch);
    if (epoch === this.epoch) this.isSilent = false;
  }

  /** Also waits for cached promises that are not durable yet. A promise that the disk refuses is void. */
  private async write(batch: WriteBatch): Promise<void> {
    const { store } = this;
    try {
      if (batch.count > 0) await store.apply(batch);
      await store.whenDurable(store.lastSequence);
    } catch (thrown) {
      this.known.clear();
      throw thrown;
    }
  }
}

function keyOf(group: number): Uint8Array {
  return TERMS.key(group.toString(16).padStart(8, "0"));
}
