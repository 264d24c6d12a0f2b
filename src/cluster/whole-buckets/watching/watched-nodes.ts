/** The cluster as the feeds see it: the changes on each node, the current state of a key, and the node's budgets. */
import { concatBytes, hex } from "../../../base/bytes.ts";
import { clusterTagOf } from "../../../base/cluster-tag.ts";
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import { Turns } from "../../../base/concurrency/turns.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyState, ReadRequest, ReadResult, WatchEvent } from "../../../quorum/operation.ts";
import { consistencyFor } from "../../../quorum/parse-consistency.ts";
import { PARTITION_BYTES, bucketPrefix } from "../../../ring/partition.ts";
import type { Bucket, KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { listedKey } from "../listing/key-summary.ts";
import type { Listing } from "../listing/listing.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { ask } from "../../peers/topics.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import type { ChangeFeed } from "./change-feed.ts";
import {
  type Changes,
  type ChangesQuestion,
  CHANGES,
  CHANGES_QUESTION,
} from "./changes-message.ts";
import { expiredEtag } from "../../local/node/expiry-events.ts";
import { canReach } from "../../local/node/peer-choice.ts";
import { DeliveredStates, type StateName, stateName } from "./delivered-states.ts";
import type { FeedCursor } from "./feed-cursor.ts";
import { Marker } from "./marker.ts";

export type NodeParts = NodeWith<
  | "id"
  | "identity"
  | "config"
  | "parameters"
  | "clock"
  | "peers"
  | "cluster"
  | "buckets"
  | "view"
  | "nowMs"
>;
type ChangeEvent = Extract<WatchEvent, { readonly kind: "change" }>;

/** The requests of catch-ups to one node, and the pages of initial copies, that run at a time. The others wait. */
const CATCH_UPS_MAX = 2;
const COPIES_MAX = 4;

/** A changed key, prepared once for all watchers. */
export class ChangedName {
  readonly key: Uint8Array;
  /** The key in hex. */
  readonly text: string;
  /** The ETag of the state that the node holds. */
  readonly etag: string;
  #state: StateName | undefined;

  constructor(key: Uint8Array, etag: string) {
    this.key = key;
    this.text = key.toHex();
    this.etag = etag;
  }

  /** Only watched keys are hashed. */
  get state(): StateName {
    return (this.#state ??= stateName(this.key, this.etag));
  }
}

/** A node's response. */
export interface ChangeBatch extends Pick<Changes, "reached" | "after"> {
  readonly keys: readonly ChangedName[];
}

/** A key as a read shows it. All its watches deliver the same event, which is therefore encoded once. */
export interface WatchedState {
  readonly name: StateName;
  readonly event: ChangeEvent;
  /** Equals `event` unless the read was asked for values. */
  readonly withValues: ChangeEvent;
}

/** The read path of clients. */
export interface KeyReads {
  read(place: KeyPlace, request: ReadRequest): ReadResult | Promise<ReadResult>;
}

export class WatchedNodes {
  readonly node: NodeParts;
  readonly clusterTag: string;
  readonly #feed: ChangeFeed;
  readonly #reads: KeyReads;
  readonly listing: Listing;
  readonly turns: Turns;
  readonly copies = new Semaphore(COPIES_MAX);
  /** The keys in the queues of all watches. */
  pendingCount = 0;
  lastWatchId = 0;
  readonly #catchUps = new Map<NodeId, Semaphore>();
  #delivered: DeliveredStates | undefined;

  constructor(node: NodeParts, feed: ChangeFeed, reads: KeyReads, listing: Listing) {
    this.node = node;
    this.clusterTag = clusterTagOf(hex(node.identity.clusterId));
    this.#feed = feed;
    this.#reads = reads;
    this.listing = listing;
    this.turns = Turns.of(node.clock);
  }

  get delivered(): DeliveredStates {
    return (this.#delivered ??= new DeliveredStates());
  }

  get nowMs(): number {
    return this.#feed.clock.nowMs();
  }

  /** Precedes all future changes, also on a node whose clock is `drift-max` behind. */
  get markerOfNow(): Marker {
    return new Marker(this.nowMs - this.node.config.driftMaxMs, new Map());
  }

  /** For a client, which may resume in another cluster. */
  textOf({ ms, exceptions }: Marker): string {
    return new Marker(ms, exceptions, this.clusterTag).toString();
  }

  /** Tombstones older than this may be garbage-collected. */
  get oldestMs(): number {
    return this.nowMs - this.node.config.gcDelayMs;
  }

  catchUpsAt(node: NodeId): Semaphore {
    for (const other of this.#catchUps.keys())
      if (!this.node.view.planned.has(other)) this.#catchUps.delete(other);
    return this.#catchUps.getOrInsertComputed(node, () => new Semaphore(CATCH_UPS_MAX));
  }

  /** Returns `undefined` if the key cannot be read now. */
  async read(
    bucket: string,
    key: Uint8Array,
    withValues: boolean,
  ): Promise<WatchedState | undefined> {
    try {
      return await this.#read(this.node.buckets.served(bucket), key, withValues);
    } catch (thrown) {
      if (thrown instanceof HutchError) return undefined;
      throw thrown;
    }
  }

  async #read(bucket: Bucket, key: Uint8Array, withValues: boolean): Promise<WatchedState> {
    const { view, config } = this.node;
    const copies = view.effectiveN(view.copiesOf(bucket));
    const consistency = consistencyFor("QUORUM", bucket.properties, copies);
    const request = { consistency, timeoutMs: 2 * config.replicaTimeoutMs, session: "" };
    const read = await this.#reads.read(this.node.buckets.placeOf(bucket, key), request);
    if (bucket.properties.expiryEvents === true && read.hasExpired === true) {
      const expiry = { kind: "change", key, listed: undefined, hasExpired: true } as const;
      return { name: stateName(key, expiredEtag(read.etag)), event: expiry, withValues: expiry };
    }
    const event = { kind: "change", key, listed: listedKey(key, read, undefined) } as const;
    const whole = withValues ? { ...event, listed: listedKey(key, read, copyOf(read)) } : event;
    return { name: stateName(key, read.etag), event, withValues: whole };
  }

  /**
   * Returns `undefined` if the node does not respond now. Throws `too-old`.
   *
   * @param keyPrefix in hex
   */
  async changes(
    node: NodeId,
    bucket: string,
    keyPrefix: string,
    { isFromNow, since, after }: FeedCursor,
    waitMs: number,
  ): Promise<ChangeBatch | undefined> {
    const head = bucketPrefix(bucket);
    const prefix = concatBytes(head, Uint8Array.fromHex(keyPrefix));
    const changes = await this.#ask(node, { isFromNow, prefix, since, after, waitMs });
    if (changes === undefined) return undefined;
    const start = PARTITION_BYTES + head.length;
    const keys = changes.keys.map(
      ({ internalKey, etag }) => new ChangedName(internalKey.slice(start), etag),
    );
    return { reached: changes.reached, after: changes.after.slice(), keys };
  }

  async #ask(node: NodeId, question: ChangesQuestion): Promise<Changes | undefined> {
    const { id, cluster, config } = this.node;
    try {
      if (node === id) return await this.#feed.answer(question);
      if (!canReach(this.node, node)) return undefined;
      const body = CHANGES_QUESTION.encode(question);
      const timeoutMs = question.waitMs + config.replicaTimeoutMs;
      return CHANGES.decode(
        await ask(cluster.relay, node, { topic: "changes", body }, timeoutMs, "client"),
      );
    } catch (thrown) {
      if (thrown instanceof HutchError && thrown.code === "too-old") throw thrown;
      if (thrown instanceof PeerError || thrown instanceof HutchError) return undefined;
      throw thrown;
    }
  }
}

/** Copies the values, because they are views on the store and are delivered later. */
function copyOf(read: ReadResult): KeyState {
  const { isTombstone, context, etag, conflictMode, conflictDropped } = read;
  const siblings = read.siblings.map((sibling) => {
    const { dot } = sibling; // a getter, which the spread would drop
    return { ...sibling, dot, value: sibling.value.slice() };
  });
  return { siblings, isTombstone, context, etag, conflictMode, conflictDropped };
}
