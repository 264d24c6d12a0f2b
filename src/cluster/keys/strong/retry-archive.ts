/**
 * The `Idempotency-Key`s that have left the record of a strong key. Each replica keeps them beside the record for the
 * rest of the idempotency window, so that a retry is recognised after any number of other writes and by any leader.
 *
 * Invariants:
 *   - Only a write that a majority has accepted is archived. A write that is lost with its leader leaves no entry.
 *   - A retry leaves the record only when a majority has its entry on disk, or when its window is over.
 *
 *   key     as in `replica/idempotency.ts`, of the digest of the `Idempotency-Key`
 *   value   u8 3 | expiry u64 | a majority has it u8 | the retry (`strong-messages.ts`)
 */
import { EMPTY_BYTES, hex } from "../../../base/bytes.ts";
import {
  type Message,
  type ValueOf,
  flag,
  message,
  struct,
  u64,
} from "../../../base/encoding/message-table.ts";
import { SlotMap } from "../../../base/collections/slots.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import type { Dotted } from "../../../causality/record.ts";
import { isIdempotencyOver } from "../../../causality/retention.ts";
import { RETRIES_MIN, type Retry, markOf } from "../../../causality/timeline.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { isMajority } from "../../../quorum/agreement.ts";
import { WriteBatch } from "../../../storage/store.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { errorOfReply } from "../../peers/peer-failure.ts";
import { IDEMPOTENCY_WINDOW_MS, idempotencyKeyOf } from "../../local/replica/idempotency.ts";
import { type Lead, type LedKey, holdersOf, noMajority } from "./leader.ts";
import type { StrongOwners } from "./owners.ts";
import { RETRY, STRONG_QUESTION } from "./strong-messages.ts";

const FORMAT = 3;
/** When a record has this many retries, the older ones are archived in one message. */
const ARCHIVE_FROM = 2 * RETRIES_MIN;

/** `isOnMajority` is set by the leader that has counted the majority. */
const ENTRY = struct({ expiresAtMs: u64, isOnMajority: flag, retry: RETRY });
export const ARCHIVED_RETRY: Message<ValueOf<typeof ENTRY>> = message(ENTRY, FORMAT);

export class RetryArchive {
  readonly #node: LocalNode;
  readonly #owners: StrongOwners;
  /** By internal key; at most one for each write in flight. */
  readonly #running = new SlotMap<string, Promise<void>>();

  constructor(node: LocalNode, owners: StrongOwners) {
    this.#node = node;
    this.#owners = owners;
  }

  /** Waits for the entries that a write on top of `held` looks up; see `Store.whenCached`. */
  whenCached(place: KeyPlace, held: Dotted, digest: string | undefined): Promise<void> | undefined {
    const { retries } = markOf(held);
    if (retries.length < RETRIES_MIN) return undefined;
    const digests = retries.length < ARCHIVE_FROM ? [] : retries.map(({ key }) => key);
    if (digest !== undefined) digests.push(digest);
    return this.#node.store.whenAllCached(digests.map((each) => entryKeyOf(place, each)));
  }

  /** The retries of `held` that the next version has to keep. */
  kept(place: KeyPlace, held: Dotted): readonly Retry[] {
    const { retries } = markOf(held);
    if (retries.length < ARCHIVE_FROM) return retries;
    if (this.#isWindowOver(held.payload.hlc)) return retries.slice(-RETRIES_MIN);
    let first = 0;
    while (retries.length - first > RETRIES_MIN && this.#isOnMajority(place, retries[first]!))
      first++;
    return retries.slice(first);
  }

  /** No write up to this time can be retried any more. */
  #isWindowOver(hlc: number): boolean {
    const endMs = wallMsOfHlc(hlc) + IDEMPOTENCY_WINDOW_MS + this.#node.config.driftMaxMs;
    return endMs <= this.#node.nowMs();
  }

  #isOnMajority(place: KeyPlace, { key, edition }: Retry): boolean {
    const { store } = this.#node;
    const stored = store.get(entryKeyOf(place, key));
    if (stored === undefined || store.whenDurable(stored.sequence) !== undefined) return false;
    const { isOnMajority, retry } = ARCHIVED_RETRY.decode(stored.value);
    return isOnMajority && retry.edition === edition;
  }

  /** The retry that this node has archived under the digest of an `Idempotency-Key`. */
  here(place: KeyPlace, digest: string): Retry | undefined {
    return this.#retryIn(this.#node.store.get(entryKeyOf(place, digest))?.value);
  }

  /** An earlier leader may have archived retries that this node has missed. */
  mayLack({ sets }: LedKey, lead: Lead, held: Dotted): boolean {
    if (this.#isWindowOver(lead.inheritedHlc) || holdersOf(sets).length === 1) return false;
    return markOf(held).retries.length >= RETRIES_MIN;
  }

  /** Looks the retry up at a majority. Throws `unavailable` if no majority responds. */
  async elsewhere(key: LedKey, digest: string): Promise<Retry | undefined> {
    const internalKey = entryKeyOf(key.place, digest);
    const read = { kind: "read", internalKey, knownDigest: EMPTY_BYTES } as const;
    let found: Retry | undefined;
    await this.#atMajority(key, async (owner, timeoutMs) => {
      const reply = await this.#node.cluster.relay.call(owner, read, timeoutMs, "replica");
      if (reply.kind === "failed") throw errorOfReply(reply);
      if (reply.kind === "record" && reply.state === "present")
        found ??= this.#retryIn(reply.record);
    });
    return found;
  }

  #retryIn(entry: Uint8Array | undefined): Retry | undefined {
    if (entry === undefined || isIdempotencyOver(entry, this.#node.nowMs())) return undefined;
    return ARCHIVED_RETRY.decode(entry).retry;
  }

  isDue(accepted: Dotted): boolean {
    return markOf(accepted).retries.length >= ARCHIVE_FROM;
  }

  /**
   * Archives the older retries of a version that a majority has accepted. A call joins the one that is running for its
   * key. Throws `unavailable` where no majority stores them.
   */
  archive(key: LedKey, accepted: () => Promise<Dotted | undefined>): Promise<void> {
    const name = hex(key.place.internalKey);
    let running = this.#running.get(name);
    if (running !== undefined) return running;
    running = accepted()
      .then((version) => version && this.#spread(key, this.kept(key.place, version)))
      .finally(() => this.#running.delete(name));
    this.#running.set(name, running);
    return running;
  }

  async #spread(key: LedKey, kept: readonly Retry[]): Promise<void> {
    if (kept.length < ARCHIVE_FROM) return;
    const retries = kept.slice(0, -RETRIES_MIN);
    const { internalKey } = key.place;
    const question = STRONG_QUESTION.encode({ kind: "archive", internalKey, retries });
    await this.#atMajority(key, async (owner, timeoutMs) => {
      await this.#owners.call(owner, question, timeoutMs);
    });
    await this.store(key.place, retries, true);
  }

  /** Settles when the entries are on disk. */
  async store(place: KeyPlace, retries: readonly Retry[], isOnMajority: boolean): Promise<void> {
    const expiresAtMs = this.#node.nowMs() + IDEMPOTENCY_WINDOW_MS;
    const batch = new WriteBatch();
    for (const retry of retries)
      batch.put(
        entryKeyOf(place, retry.key),
        ARCHIVED_RETRY.encode({ expiresAtMs, isOnMajority, retry }),
      );
    await this.#node.store.apply(batch);
  }

  /** Settles when `ask` has succeeded at enough other replicas to form a majority with this node. */
  #atMajority(
    { sets, deadlineMonoMs }: LedKey,
    ask: (owner: NodeId, timeoutMs: number) => Promise<void>,
  ): Promise<void> {
    const { id, clock, config } = this.#node;
    const timeoutMs = Math.max(
      1,
      Math.min(config.replicaTimeoutMs, deadlineMonoMs - clock.monoMs()),
    );
    const done = new Set<NodeId>();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const count = (owner: NodeId): void => {
      done.add(owner);
      if (isMajority(sets, (each) => done.has(each))) resolve();
    };
    const others = holdersOf(sets).filter((owner) => owner !== id);
    count(id);
    const asking = others.map((owner) => ask(owner, timeoutMs).then(() => count(owner)));
    void Promise.allSettled(asking).then(() => reject(noMajority(this.#node, sets)));
    return promise;
  }
}

/** No header can have the first character, so no `Idempotency-Key` of an ordinary bucket has the same entry. */
function entryKeyOf({ internalKey }: KeyPlace, digest: string): Uint8Array {
  return idempotencyKeyOf(internalKey, `\n${digest}`);
}
