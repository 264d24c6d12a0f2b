/**
 * Sends the records that this node has trimmed to the other replicas, which merge them
 * (docs/internals/decisions/tombstones.md#trimming). Each replica could prove a value's lifetime at another time, and
 * the Merkle trees would differ until the last one has.
 *
 * Invariant: a replica gets only this node's current, durable record, as it would from anti-entropy, and checks it like
 * any other state. No clock decides anything here, so no replica loses a value before `trimmer.ts` allows it on one.
 *
 * Only keys wait, and only in memory. A record that is not delivered counts as `unsent`. That replica then trims the
 * value by itself, or gets the tombstone from anti-entropy.
 */
import { CorruptionError, attempt } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import {
  PAGED_RECORD_BYTES_MAX,
  PAGE_MERGED,
  PAGE_QUESTION,
  type PagedMerge,
} from "../../keys/replicated/page-answers.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalState } from "../../local/node/local-data.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { hear } from "../../peers/topics.ts";

/** The memory of a waiting key, beside its bytes. */
const KEY_OVERHEAD_BYTES = 112;
/** A page ends with the record that reaches this size. */
const PAGE_BYTES = 64 * 1024;
/** For each replica. */
const PAGES_AT_ONCE_MAX = 4;
const TIMEOUT_MS = 2000;
/** A replica that has not responded is left alone for this long, because trimming waits for each page. */
const REST_MS = 5000;

interface Backlog {
  readonly keys: Uint8Array[];
  restsUntilMs: number;
}

export class TrimmedKeys {
  /** For the metrics. A record counts once for each replica. */
  readonly counters = { sent: 0, unsent: 0 };
  readonly #node: LocalNode;
  readonly #isStopped: () => boolean;
  readonly #backlogs = new Map<NodeId, Backlog>();
  #waitingBytes = 0;

  constructor(node: LocalNode, isStopped: () => boolean) {
    this.#node = node;
    this.#isStopped = isStopped;
  }

  /** The caller waits for `send` after each page of its work, which bounds the keys for replicas that respond. */
  add(place: KeyPlace): void {
    const { id, parameters, view } = this.#node;
    for (const replica of view.holdersOf(place)) {
      if (replica === id) continue;
      const backlog = this.#backlogs.get(replica) ?? { keys: [], restsUntilMs: 0 };
      this.#backlogs.set(replica, backlog);
      if (this.#waitingBytes < parameters.trimmedWaitingBytes || this.#maySend(replica, backlog))
        this.#keep(backlog, place.internalKey.slice());
      else this.counters.unsent++;
    }
  }

  /** Resolves when each replica has its records, or is away. */
  async send(): Promise<void> {
    const sends = [...this.#backlogs].map((entry) => this.#sendTo(...entry));
    // After a failure too, no send is left running beside the next call.
    await Promise.allSettled(sends);
    await Promise.all(sends);
  }

  async #sendTo(replica: NodeId, backlog: Backlog): Promise<void> {
    const { parameters, store, view } = this.#node;
    const { keys } = backlog;
    if (!view.planned.has(replica)) this.counters.unsent += this.#take(backlog, keys.length).length;
    // A key that returns to the backlog waits for the next call.
    for (let left = keys.length; left > 0 && this.#maySend(replica, backlog);) {
      const taken = this.#take(
        backlog,
        Math.min(left, PAGES_AT_ONCE_MAX * parameters.trimmedPageKeys),
      );
      left -= taken.length;
      await store.whenAllCached(taken);
      const pages = this.#pagesOf(taken, backlog);
      await Promise.all(pages.map((page) => this.#sendPage(replica, backlog, page)));
    }
    if (keys.length === 0) this.#backlogs.delete(replica);
  }

  /** A node that does not serve may have been restored, and hold values that were deleted since. */
  #maySend(replica: NodeId, { restsUntilMs }: Backlog): boolean {
    const { clock, id, peers, view } = this.#node;
    if (this.#isStopped() || !view.isServing(id) || clock.monoMs() < restsUntilMs) return false;
    return view.isUp(replica) && peers.isReachable(replica);
  }

  /** No `await` lies between reading a record and sending it, so it is never older than its message. */
  #pagesOf(keys: readonly Uint8Array[], backlog: Backlog): PagedMerge[][] {
    const { trimmedPageKeys } = this.#node.parameters;
    const pages: PagedMerge[][] = [];
    let pageBytes = Infinity;
    for (const internalKey of keys) {
      const { value: record, durable } = this.#read(internalKey) ?? {};
      if (record === undefined || record.length > PAGED_RECORD_BYTES_MAX) this.counters.unsent++;
      else if (durable !== undefined) this.#keep(backlog, internalKey);
      else {
        if (pageBytes >= PAGE_BYTES || pages.at(-1)?.length === trimmedPageKeys) {
          pages.push([]);
          pageBytes = 0;
        }
        pages.at(-1)!.push({ internalKey, record, isVerified: false, isConditional: false });
        pageBytes += internalKey.length + record.length;
      }
    }
    return pages;
  }

  /** The scrub reports a damaged record, which must not hold up the others. */
  #read(internalKey: Uint8Array): LocalState | undefined {
    const { buckets, cluster, data } = this.#node;
    const place = buckets.locate(internalKey);
    if (!cluster.isOwner(place)) return undefined;
    return attempt(CorruptionError, () => data.readHere(place, false));
  }

  async #sendPage(replica: NodeId, backlog: Backlog, merges: readonly PagedMerge[]): Promise<void> {
    const { clock, peers } = this.#node;
    const body = PAGE_QUESTION.encode({ kind: "merge", merges });
    const question = { topic: "page", body } as const;
    const stored = await hear(peers, replica, question, PAGE_MERGED, TIMEOUT_MS, "repair");
    if (stored === undefined) {
      backlog.restsUntilMs = clock.monoMs() + REST_MS;
      for (const { internalKey } of merges) this.#keep(backlog, internalKey);
      return;
    }
    const sentCount = stored.filter(Boolean).length;
    this.counters.sent += sentCount;
    this.counters.unsent += merges.length - sentCount;
  }

  #keep({ keys }: Backlog, key: Uint8Array): void {
    keys.push(key);
    this.#waitingBytes += key.length + KEY_OVERHEAD_BYTES;
  }

  #take({ keys }: Backlog, count: number): Uint8Array[] {
    const taken = keys.splice(0, count);
    for (const key of taken) this.#waitingBytes -= key.length + KEY_OVERHEAD_BYTES;
    return taken;
  }
}
