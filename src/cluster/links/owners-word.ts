/**
 * Asks the local replicas of a batch of keys for their states, on behalf of another cluster.
 *
 * Each serving replica gets one request with its keys, and an answer counts when a quorum of the replicas gives it. One
 * replica is not enough, because the others may still reject an old state that only it has accepted (provenance).
 */
import { equalBytes } from "../../base/bytes.ts";
import { attempt, HutchError } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import { stateDigest } from "../../kernels/kernels.ts";
import { quorumOf } from "../../quorum/parse-consistency.ts";
import type { Bucket } from "../local/buckets/bucket-properties.ts";
import type { KeyPlace } from "../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import { hear } from "../peers/topics.ts";
import {
  type Message,
  type ValueOf,
  flag,
  list,
  message,
  struct,
  variants,
} from "../../base/encoding/message-table.ts";
import { type CollectItem, COLLECT_ITEM } from "../repair/tombstones/collect-messages.ts";
import type { PartitionFacts } from "../repair/tombstones/partition-facts.ts";
import { type LinkWord, type Offered, STATES_MAX, linkWords } from "./link-messages.ts";

type NodeParts = NodeWith<"id" | "store" | "peers" | "buckets" | "cluster" | "view">;

const VERSION = 1;
const QUESTION = variants(
  {
    states: [1, struct({ states: list(COLLECT_ITEM, STATES_MAX) })],
    /** Asks whether the receiver's data is free of an unconfirmed rollback (`restored.ts`). */
    intact: [2, struct({})],
  },
  "question about linked keys",
);
type Question = ValueOf<typeof QUESTION>;
export const OWNERS_QUESTION: Message<Question> = message(QUESTION, VERSION);

export const INTACT: Message<boolean> = message(flag, VERSION);
const INTACT_TIMEOUT_MS = 1000;

export class OwnersWord {
  readonly #node: NodeParts;
  readonly #facts: PartitionFacts;
  /** This node's own answer to `intact`. */
  isIntact: () => boolean = () => true;

  constructor(node: NodeParts, facts: PartitionFacts) {
    this.#node = node;
    this.#facts = facts;
  }

  /** One word for each, in order. */
  async ask(
    bucket: Bucket,
    offered: readonly Offered[],
    timeoutMs: number,
  ): Promise<readonly LinkWord[]> {
    const node = this.#node;
    const { view } = node;
    const copies = view.copiesOf(bucket);
    const byOwner = new Map<NodeId, number[]>();
    const states = offered.map(({ key, newest, digest }, at): CollectItem => {
      const { partition, internalKey } = node.buckets.placeOf(bucket, key);
      for (const owner of view.owners(partition, copies)) {
        byOwner.getOrInsert(owner, []).push(at);
      }
      return { internalKey, newest, digest };
    });
    const said = offered.map((): LinkWord[] => []);
    const questions = [...byOwner].map(async ([owner, places]) => {
      const asked = places.map((at) => states[at]!);
      const words = await this.#askOne(owner, asked, timeoutMs);
      places.forEach((at, i) => said[at]!.push(words[i]!));
    });
    await Promise.all(questions);
    const quorum = quorumOf(view.effectiveN(copies));
    return said.map((words) => agreed(words, quorum));
  }

  async #askOne(
    owner: NodeId,
    states: readonly CollectItem[],
    timeoutMs: number,
  ): Promise<readonly LinkWord[]> {
    const { id, view } = this.#node;
    const nothing = states.map((): LinkWord => "later");
    if (!view.isServing(owner)) return nothing;
    if (owner === id) return this.#wordsOn(states);
    const answer = linkWords(states.length);
    return (await this.#hear(owner, { kind: "states", states }, answer, timeoutMs)) ?? nothing;
  }

  /** Returns false unless the node confirms it. */
  async askIntact(node: NodeId): Promise<boolean> {
    return (await this.#hear(node, { kind: "intact" }, INTACT, INTACT_TIMEOUT_MS)) ?? false;
  }

  #hear<Answer>(
    node: NodeId,
    question: Question,
    answer: Message<Answer>,
    timeoutMs: number,
  ): Promise<Answer | undefined> {
    const asked = { topic: "link", body: OWNERS_QUESTION.encode(question) } as const;
    return hear(this.#node.peers, node, asked, answer, timeoutMs, "repair");
  }

  /** Handles the topic `link`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    const question = OWNERS_QUESTION.decode(body);
    if (question.kind === "intact") return INTACT.encode(this.isIntact());
    const { states } = question;
    return linkWords(states.length).encode(await this.#wordsOn(states));
  }

  /** Settles when the states on which the answers depend are on disk. */
  async #wordsOn(states: readonly CollectItem[]): Promise<readonly LinkWord[]> {
    await this.#node.store.whenAllCached(states.map(({ internalKey }) => internalKey));
    const { store, id, view } = this.#node;
    if (!view.isServing(id)) return states.map(() => "later");
    const words = states.map((state) => this.#wordOn(state));
    const durable = store.whenDurable(store.lastSequence);
    if (words.includes("gone")) await this.#facts.saved();
    await durable;
    return words;
  }

  #wordOn({ internalKey, newest, digest }: CollectItem): LinkWord {
    const place = this.#node.buckets.locate(internalKey);
    if (!this.#node.cluster.isOwner(place)) return "later";
    const word = attempt(HutchError, () => {
      const stored = this.#node.store.get(internalKey);
      if (stored === undefined) return this.#isForgotten(place, newest) ? "gone" : "other";
      return equalBytes(stateDigest(stored.value), digest) ? "same" : "other";
    });
    return word ?? "later";
  }

  #isForgotten({ partition }: KeyPlace, newest: number): boolean {
    return newest > 0 && newest <= this.#facts.gcFloorOf(partition);
  }
}

/** Some replicas may still hold a tombstone that others have garbage-collected. */
function agreed(words: readonly LinkWord[], quorum: number): LinkWord {
  const count = (...wanted: readonly LinkWord[]): number =>
    words.filter((word) => wanted.includes(word)).length;
  if (count("same") >= quorum) return "same";
  if (count("same", "gone") >= quorum) return "gone";
  return count("other") > 0 ? "other" : "later";
}
