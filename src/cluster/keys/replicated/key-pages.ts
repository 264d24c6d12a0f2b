/**
 * Reads and merges for work on many keys: the concurrent calls share one message to each replica
 * (docs/internals/decisions/backups.md#pages-of-keys).
 *
 * Invariant: a page decides a key only unanimously. Every replica that is not down has shown the same state, or has
 * stored the new one, and these are a majority in every active layout. That is a strict quorum, and leaves nothing for
 * read repair. In any other case the caller repeats the step on the path for single keys, which is safe because reads
 * and merges are idempotent.
 *
 * The caller is inside the request gate, as for any read or write.
 */
import { equalBytes } from "../../../base/bytes.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { joinFloors } from "../../local/buckets/bucket-floors.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { FloorExchange } from "../../local/node/floor-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { ask } from "../../peers/topics.ts";
import {
  PAGED_RECORD_BYTES_MAX,
  PAGE_MERGED,
  PAGE_READ,
  PageAnswers,
  type PagedMerge,
  type PagedRead,
  questionView,
} from "./page-answers.ts";
import { PAGE_TIMEOUT_MS, PageQueues } from "./page-queues.ts";

/** The replicas of a key in all active layouts, each list in the order of preference. */
export interface PagedReplicas {
  readonly up: readonly NodeId[];
  readonly down: readonly NodeId[];
}

export class KeyPages {
  readonly answers: PageAnswers;
  readonly #node: LocalNode;
  readonly #reads: PageQueues<Uint8Array, PagedRead>;
  readonly #merges: PageQueues<PagedMerge, boolean>;

  constructor(node: LocalNode, floors: FloorExchange) {
    this.answers = new PageAnswers(node, floors);
    this.#node = node;
    this.#reads = new PageQueues(node, (replica, keys) => this.#readAt(replica, keys));
    this.#merges = new PageQueues(node, (replica, merges) => this.#mergeAt(replica, merges));
  }

  /** `undefined` unless each replica that is not down can take a page now, and these are a majority in each layout. */
  replicasOf(place: KeyPlace): PagedReplicas | undefined {
    if (!place.bucket.kind.mergesVersions) return undefined;
    const { cluster, peers, view } = this.#node;
    const set = cluster.replicaSets.of(place);
    const down: NodeId[] = [];
    for (const replica of set.primaries) {
      const { node, isSelf, isServing } = replica;
      if (set.isReplicaDown(replica) && view.planned.has(node)) {
        down.push(node);
        continue;
      }
      const isSlow =
        cluster.aside.has(node) || this.#reads.avoids(node) || this.#merges.avoids(node);
      if (!isServing || isSlow) return undefined;
      if (!isSelf && !peers.isReachable(node)) return undefined;
    }
    if (down.length === 0) return { up: set.holders, down };
    const upOf = (nodes: readonly NodeId[]) => nodes.filter((node) => !down.includes(node));
    const hasQuorums = set.ownerSets.every((owners) => 2 * upOf(owners).length > owners.length);
    return hasQuorums ? { up: upOf(set.holders), down } : undefined;
  }

  /** The state on which the replicas agree, with the join of their floors; `undefined` in any other case. */
  async read(place: KeyPlace): Promise<PagedRead | undefined> {
    const replicas = this.replicasOf(place)?.up;
    if (replicas === undefined) return undefined;
    const { internalKey } = place;
    return (await this.#reads.ask(replicas, internalKey, internalKey.length)).reduce(agreed);
  }

  /** Returns whether all `replicas` have stored the state. Otherwise any of them may have. */
  async merge(replicas: readonly NodeId[], merge: PagedMerge): Promise<boolean> {
    const { internalKey, record } = merge;
    if (record.length > PAGED_RECORD_BYTES_MAX) return false;
    const stored = await this.#merges.ask(replicas, merge, internalKey.length + record.length);
    return stored.every(Boolean);
  }

  async #readAt(
    replica: NodeId,
    keys: readonly Uint8Array[],
  ): Promise<readonly (PagedRead | undefined)[]> {
    const { id, work } = this.#node;
    if (replica === id) return work.inTime(this.answers.read(keys), PAGE_TIMEOUT_MS);
    return PAGE_READ.decode(await this.#ask(replica, questionView({ kind: "read", keys })));
  }

  async #mergeAt(replica: NodeId, merges: readonly PagedMerge[]): Promise<readonly boolean[]> {
    const { id, work } = this.#node;
    if (replica === id) return work.inTime(this.answers.merge(merges, id), PAGE_TIMEOUT_MS);
    const body = questionView({ kind: "merge", merges });
    return PAGE_MERGED.decode(await this.#ask(replica, body));
  }

  #ask(replica: NodeId, body: Uint8Array): Promise<Uint8Array> {
    return ask(this.#node.peers, replica, { topic: "page", body }, PAGE_TIMEOUT_MS, "client");
  }
}

function agreed(a: PagedRead | undefined, b: PagedRead | undefined): PagedRead | undefined {
  if (a === undefined || b === undefined || !equalBytes(a.record, b.record)) return undefined;
  return { record: a.record, floors: joinFloors(a.floors, b.floors) };
}
