/**
 * What this node has promised as an owner of strong keys: for each group the highest term, and to whom.
 *
 *   system key `term/<group, 8 hex digits>`   u8 1 | term varint | node 8
 *   system key `term/silent`                  u8 1       it may have forgotten promises
 *
 * A promise never goes down, and nobody hears of one before it is on disk. A node that may have forgotten some is
 * silent until nobody counts any more what it said before, and has taken over what the other owners have promised since
 * (`strong/recall.ts`). What is asked for is kept in memory: what a full disk takes back was more than is on it, and is
 * read again.
 */
import { assert } from "../../base/assert.ts";
import { attempt, CorruptionError } from "../../base/errors.ts";
import { WriteBatch, type Store } from "../../storage/store.ts";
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
} from "../../base/message-table.ts";

export const TERMS = new OwnTable("term/");
const FORMAT = 1;
const SILENT = TERMS.key("silent");
const SILENCE = new Uint8Array([FORMAT]);

/** To whom, and up to which term. */
export const PROMISED = struct({ term: varint, node });
export type Promised = ValueOf<typeof PROMISED>;
export const NO_PROMISE: Promised = { term: 0, node: "00".repeat(8) };
const KEPT: Message<Promised> = message(PROMISED, FORMAT);

export const GIVEN_PROMISE = struct({ group: u32, promised: PROMISED });
type GivenPromise = ValueOf<typeof GIVEN_PROMISE>;

export class Terms {
  /** One for each group of which this node is an owner. */
  private readonly known = new Map<number, Promised>();
  private readonly store: Store;
  /** May have forgotten promises, and so says nothing. */
  isSilent: boolean;

  constructor(store: Store) {
    this.store = store;
    // What cannot be read may have been there.
    this.isSilent = attempt(CorruptionError, () => store.get(SILENT) !== undefined) ?? true;
  }

  /** Throws `CorruptionError` where it is lost. */
  of(group: number): Promised {
    let promised = this.known.get(group);
    if (promised !== undefined) return promised;
    promised = ownEntry(this.store, keyOf(group), KEPT) ?? NO_PROMISE;
    this.known.set(group, promised);
    return promised;
  }

  /** Waits for what `of` will look up; see `Store.whenCached`. */
  whenCached(groups: readonly number[]): Promise<void> | undefined {
    return this.store.whenAllCached(groups.flatMap((group) => this.keysOf(group) ?? []));
  }

  /** What `of` will look up in the store. */
  keysOf(group: number): Uint8Array[] | undefined {
    return this.known.has(group) ? undefined : [keyOf(group)];
  }

  /** Counts from now on. `durable` is that of the batch. */
  promise(batch: WriteBatch, group: number, promised: Promised): void {
    assert(promised.term > this.of(group).term, "a promised term only increases");
    batch.put(keyOf(group), KEPT.encode(promised));
    this.known.set(group, promised);
  }

  /** The disk has taken back what was promised last. */
  takenBack(group: number): void {
    this.known.delete(group);
  }

  /** What others have promised for groups that this node owns now, too. Settles when it is on disk. */
  async takeOver(given: readonly GivenPromise[]): Promise<void> {
    const batch = new WriteBatch();
    for (const { group, promised } of given)
      if (promised.term > this.of(group).term) this.promise(batch, group, promised);
    await this.write(batch);
  }

  /** Settles when that is on disk. */
  async fallSilent(): Promise<void> {
    this.isSilent = true;
    await this.store.apply(new WriteBatch().put(SILENT, SILENCE));
  }

  /** With all that others have promised meanwhile; settles when it is on disk. */
  async speakAgain(promises: ReadonlyMap<number, Promised>): Promise<void> {
    this.known.clear();
    const batch = new WriteBatch().delete(SILENT);
    for (const [group, promised] of promises)
      if (promised.term > this.of(group).term) this.promise(batch, group, promised);
    await this.write(batch);
    this.isSilent = false;
  }

  /** With what is known already and may still be on its way. What the disk refuses was not promised. */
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
