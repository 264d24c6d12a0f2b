/** Asks the replicas of a key about some of its values, and responds for this node (`held-messages.ts`). */
import { attempt, CorruptionError } from "../../../base/errors.ts";
import type { Message } from "../../../base/encoding/message-table.ts";
import type { Record } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import {
  type AskedEntry,
  type HeldAnswer,
  HELD,
  heldAnswer,
  knowledgeOf,
} from "./held-messages.ts";
import type { PartitionFacts } from "./partition-facts.ts";
import { hear, survey } from "../../peers/topics.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";

type NodeParts = NodeWith<"id" | "store" | "peers" | "view">;

const CALL_TIMEOUT_MS = 2000;

export class KeyEvidence {
  private readonly node: NodeParts;
  private readonly facts: PartitionFacts;

  constructor(node: NodeParts, facts: PartitionFacts) {
    this.node = node;
    this.facts = facts;
  }

  /**
   * The responses of the replicas that are up, which may include this node. Also learns their GC floors.
   *
   * @param areSalvaged the entries have survived disk damage here, so this node has them as a rebuilding replica does
   */
  async ask(
    place: KeyPlace,
    entries: readonly AskedEntry[],
    areSalvaged: boolean,
  ): Promise<readonly HeldAnswer[]> {
    const { id, view } = this.node;
    const { internalKey, partition } = place;
    const body = HELD.encode({ kind: "ask", internalKey, entries });
    const isAsked = (node: NodeId): boolean => node === id || view.isUp(node);
    const heard = await survey(view.ownersOf(place).filter(isAsked), (node) =>
      this.askOne(node, place, entries, body),
    );
    for (const { gcFloor } of heard.values()) this.facts.learnFloor(partition, gcFloor);
    const knowledge = entries.map(() => "lists" as const);
    const salvaged = { isServing: false, ownedSince: 0, gcFloor: 0, knowledge };
    return [...heard].map(([node, answer]) => (areSalvaged && node === id ? salvaged : answer));
  }

  private async askOne(
    node: NodeId,
    place: KeyPlace,
    entries: readonly AskedEntry[],
    body: Uint8Array,
  ): Promise<HeldAnswer | undefined> {
    if (node === this.node.id) return this.here(place, entries);
    return this.hear(node, body, heldAnswer(entries.length));
  }

  /** Sends one request of topic `held`. */
  hear<Answer>(
    node: NodeId,
    body: Uint8Array,
    answer: Message<Answer>,
  ): Promise<Answer | undefined> {
    const { peers } = this.node;
    return hear(peers, node, { topic: "held", body }, answer, CALL_TIMEOUT_MS, "repair");
  }

  /**
   * This node's response. It counts as rebuilding where its lack of the entries proves nothing: if its record is
   * corrupt, or if it was passed over and has not fetched its partitions yet.
   */
  here(place: KeyPlace, entries: readonly AskedEntry[]): HeldAnswer {
    const { facts } = this;
    const { id, view } = this.node;
    const { partition } = place;
    const record = attempt(CorruptionError, () => this.recordOf(place));
    const knowledge = entries.map((entry) => knowledgeOf(record ?? [], entry));
    const isUnfilled =
      view.state.absences.has(id) &&
      !view.isServing(id) &&
      knowledge.every((word) => word === "lacks");
    const isIntact = record !== undefined && !isUnfilled;
    const isServing = isIntact && view.isServing(id) && view.ownersOf(place).includes(id);
    // Only a serving replica vouches. On any other, 0 would say that it is rebuilding.
    const since = isServing ? facts.vouchedSinceOf(partition) : facts.ownedSinceOf(partition);
    return {
      isServing,
      ownedSince: isIntact ? since : 0,
      gcFloor: facts.gcFloorOf(partition),
      knowledge,
    };
  }

  /**
   * The record's values are views that are valid until the next `await`.
   *
   * @param isHealing a corrupt local record counts as absent
   */
  recordOf({ internalKey }: KeyPlace, isHealing = false): Record {
    const read = (): Record => {
      const stored = this.node.store.get(internalKey);
      return stored === undefined ? [] : decodeStored(stored.value);
    };
    return isHealing ? (attempt(CorruptionError, read) ?? []) : read();
  }
}
