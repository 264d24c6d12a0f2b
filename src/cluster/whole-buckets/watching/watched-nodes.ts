/**
 * The cluster as a watch sees it: the changes on each node, and the current state of a key.
 *
 * The watchers of a bucket share their long polls (`shared-polls.ts`), and identical requests are sent once, so a
 * hundred watchers cost other nodes as much as one.
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyState, ListedKey, ReadRequest, ReadResult } from "../../../quorum/operation.ts";
import { consistencyFor } from "../../../quorum/parse-consistency.ts";
import { PARTITION_BYTES } from "../../../ring/partition.ts";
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
import { SharedPolls } from "./shared-polls.ts";
import { type StateName, stateName } from "./told-states.ts";

type NodeParts = NodeWith<"id" | "config" | "clock" | "peers" | "buckets" | "view" | "nowMs">;

const BUCKET_END = 0;

/** A changed key, prepared once for all watchers. */
export interface ChangedName {
  readonly key: Uint8Array;
  readonly text: string;
  /** The ETag of the state that the node holds. */
  readonly etag: string;
  readonly state: StateName;
}

/** A node's response. */
export interface Told extends Pick<Changes, "reached" | "after"> {
  readonly keys: readonly ChangedName[];
}

/** A key as a read shows it. */
export interface WatchedState {
  readonly etag: string;
  /** Undefined if the key has no value. */
  readonly listed: ListedKey | undefined;
  /** Set only in a bucket with `expiryEvents`. `etag` is then that of the expired state. */
  readonly hasExpired?: true;
}

/** The read path of clients. */
export interface KeyReads {
  read(place: KeyPlace, request: ReadRequest): ReadResult | Promise<ReadResult>;
}

export class WatchedNodes {
  readonly node: NodeParts;
  readonly #feed: ChangeFeed;
  readonly #reads: KeyReads;
  readonly listing: Listing;
  readonly polls: SharedPolls<Told>;
  readonly #nextReads = new Map<string, Promise<WatchedState>>();
  /** Requests in flight. */
  readonly #asked = new Map<string, Promise<Told | undefined>>();

  constructor(node: NodeParts, feed: ChangeFeed, reads: KeyReads, listing: Listing) {
    this.node = node;
    this.#feed = feed;
    this.#reads = reads;
    this.listing = listing;
    this.polls = new SharedPolls(node.clock, (other, question) => this.#askOnce(other, question));
  }

  get nowMs(): number {
    return this.#feed.clock.nowMs();
  }

  /** Tombstones older than this may be garbage-collected. */
  get oldestMs(): number {
    return this.nowMs - this.node.config.gcDelayMs;
  }

  /**
   * All callers that arrive before the read starts share it. All watchers of a key learn of a change in the same turn.
   */
  read(bucket: Bucket, key: Uint8Array, withValues: boolean): Promise<WatchedState> {
    const name = `${bucket.name}/${key.toHex()}/${withValues}`;
    return this.#nextReads.getOrInsertComputed(name, () =>
      this.#readNext(name, bucket, key, withValues),
    );
  }

  async #readNext(
    name: string,
    bucket: Bucket,
    key: Uint8Array,
    withValues: boolean,
  ): Promise<WatchedState> {
    await this.node.clock.sleep(0);
    this.#nextReads.delete(name);
    const { view, config } = this.node;
    const copies = view.effectiveN(view.copiesOf(bucket));
    const consistency = consistencyFor("QUORUM", bucket.properties, copies);
    const request = { consistency, timeoutMs: 2 * config.replicaTimeoutMs, session: "" };
    const read = await this.#reads.read(this.node.buckets.placeOf(bucket, key), request);
    if (bucket.properties.expiryEvents === true && read.hasExpired === true)
      return { etag: expiredEtag(read.etag), listed: undefined, hasExpired: true };
    return { etag: read.etag, listed: listedKey(key, read, withValues ? copyOf(read) : undefined) };
  }

  /** Returns `undefined` if the node does not respond now. Throws `not-implemented` and `too-old`. */
  #askOnce(node: NodeId, question: ChangesQuestion): Promise<Told | undefined> {
    const body = CHANGES_QUESTION.encode(question);
    const name = `${node} ${body.toHex()}`;
    return this.#asked.getOrInsertComputed(name, () => {
      const asked = this.#told(node, question, body);
      const forget = (): void => void this.#asked.delete(name);
      asked.then(forget, forget);
      return asked;
    });
  }

  async #told(
    node: NodeId,
    question: ChangesQuestion,
    body: Uint8Array,
  ): Promise<Told | undefined> {
    const changes = await this.#ask(node, question, body);
    if (changes === undefined) return undefined;
    const start = PARTITION_BYTES + question.prefix.indexOf(BUCKET_END) + 1;
    const keys = changes.keys.map(({ internalKey, etag }) => {
      const key = internalKey.slice(start);
      return { key, text: key.toHex(), etag, state: stateName(key, etag) };
    });
    return { ...changes, keys };
  }

  async #ask(
    node: NodeId,
    question: ChangesQuestion,
    body: Uint8Array,
  ): Promise<Changes | undefined> {
    const { id, peers, config, view } = this.node;
    try {
      if (node === id) return await this.#feed.answer(question);
      if (!peers.isReachable(node)) return undefined;
      const timeoutMs = question.waitMs + config.replicaTimeoutMs;
      return CHANGES.decode(
        await ask(peers, node, { topic: "changes", body }, timeoutMs, "client"),
      );
    } catch (thrown) {
      if (thrown instanceof HutchError && thrown.code === "not-implemented")
        throw new HutchError(
          "not-implemented",
          `Cannot watch yet: node "${view.nameOf(node)}" runs a version without watches; ` +
            "upgrade it first",
        );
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
