/**
 * Exchanges the floors of buckets (`bucket-floors.ts`) between nodes.
 *
 * Every replica that drops a tombstone raises its own floor, so a majority of the replicas of a key knows enough. A
 * node that learns of a collection in which it took no part, such as a new replica of a partition, fetches the floors
 * of the other replicas. Until it has them, it responds as if that collection had affected every bucket.
 */
import { HutchError } from "../../../base/errors.ts";
import {
  type Message,
  list,
  message,
  struct,
  text,
  u32,
  variants,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { unattended } from "../../../ports/logger.ts";
import { firstPreferred } from "../../../ring/preference-list.ts";
import {
  FLOORS_MAX,
  FLOOR_FIELDS,
  type Floors,
  NO_FLOORS,
  joinFloors,
} from "../buckets/bucket-floors.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import { ask, hear, isExpected, survey } from "../../peers/topics.ts";
import type { NodeWith } from "./local-node.ts";
import { canReach, choiceRankOf } from "./peer-choice.ts";

type NodeParts = NodeWith<"id" | "logger" | "peers" | "cluster" | "events" | "buckets" | "view">;

const CALL_TIMEOUT_MS = 5000;
const BUCKET = text(63);
const NO_PARTITION = 0xffffffff;

export const FLOOR_QUESTION = message(
  variants(
    {
      one: [1, struct({ bucket: BUCKET, partition: u32 })],
      all: [2, struct({})],
      raise: [3, struct({ bucket: BUCKET, floors: FLOOR_FIELDS })],
    },
    "question about floors",
  ),
);
/** The response to `one` and `raise`. */
export const ONE_FLOOR: Message<Floors> = message(FLOOR_FIELDS);
export const ALL_FLOORS = message(
  list(struct({ bucket: BUCKET, floors: FLOOR_FIELDS }), FLOORS_MAX + 1),
);

export class FloorExchange {
  readonly #node: NodeParts;
  /** The floors of partitions that this node has heard of and cannot attribute to a bucket yet. */
  readonly #unexplained = new Map<number, number>();
  #fetching: Promise<void> | undefined;

  constructor(node: NodeParts) {
    this.#node = node;
    node.events.floorLearned.on(({ partition, gcFloor }) => {
      this.#unexplained.set(partition, gcFloor);
      void this.#explain();
    });
  }

  /** Handles the topic `floors`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    const { floors } = this.#node.buckets;
    const question = FLOOR_QUESTION.decode(body);
    if (question.kind === "all")
      return ALL_FLOORS.encode([...floors.all()].map(([bucket, own]) => ({ bucket, floors: own })));
    if (question.kind === "one")
      return ONE_FLOOR.encode(await this.#here(question.bucket, question.partition));
    await floors.merge([[question.bucket, question.floors]]);
    return ONE_FLOOR.encode(floors.of(question.bucket));
  }

  /** This replica's floors for a key; `undefined` while it still has to fetch them. */
  knownAt({ bucket, partition }: KeyPlace): Floors | undefined {
    return this.#unexplained.has(partition) ? undefined : this.#node.buckets.floors.of(bucket.name);
  }

  async #here(bucket: string, partition: number): Promise<Floors> {
    if (this.#unexplained.has(partition)) await this.#explain();
    const ownHlc = this.#unexplained.get(partition) ?? 0;
    return joinFloors(this.#node.buckets.floors.of(bucket), { ...NO_FLOORS, ownHlc });
  }

  /** One fetch runs at a time. A partition that it cannot explain is tried again with the next one. */
  #explain(): Promise<void> {
    this.#fetching ??= unattended(this.#node.logger, "bucket_floors_not_saved", () =>
      this.#pull(),
    ).finally(() => (this.#fetching = undefined));
    return this.#fetching;
  }

  async #pull(): Promise<void> {
    const { id, cluster } = this.#node;
    const { floors } = this.#node.buckets;
    const question = { topic: "floors", body: FLOOR_QUESTION.encode({ kind: "all" }) } as const;
    const tried = new Map<number, number>();
    // Partitions that are heard of during a round get the next one; each is tried once for each of its floors.
    for (;;) {
      const wanted = [...this.#unexplained].filter(([at, floor]) => tried.get(at) !== floor);
      if (wanted.length === 0) return;
      const { view } = this.#node;
      const othersOf = (partition: number): readonly NodeId[] =>
        view.layouts
          .flatMap((layout) => firstPreferred(layout, partition, layout.n))
          .filter((other) => other !== id && view.isUp(other));
      const others = new Set(wanted.flatMap(([partition]) => othersOf(partition)));
      const answers = await survey([...others], (other) =>
        hear(cluster.relay, other, question, ALL_FLOORS, CALL_TIMEOUT_MS, "repair"),
      );
      await floors.merge([...answers.values()].flat().map((one) => [one.bucket, one.floors]));
      for (const [partition, floor] of wanted) {
        tried.set(partition, floor);
        const asked = othersOf(partition);
        const isExplained = asked.length > 0 && asked.every((other) => answers.has(other));
        if (isExplained && this.#unexplained.get(partition) === floor)
          this.#unexplained.delete(partition);
      }
    }
  }

  /** The floors as a majority of the key's replicas knows them. Throws `unavailable`. */
  async at(place: KeyPlace): Promise<Floors> {
    const { view } = this.#node;
    const { bucket, partition } = place;
    const body = FLOOR_QUESTION.encode({ kind: "one", bucket: bucket.name, partition });
    const owners = view.ownersOf(place);
    const ranks = Map.groupBy(view.holdersOf(place), (holder) =>
      view.isChanging ? 0 : choiceRankOf(this.#node, holder),
    );
    const answers = new Map<NodeId, Floors>();
    for (const [, holders] of [...ranks].sort(([a], [b]) => a - b)) {
      for (const [holder, floors] of await this.#askEach(holders, body))
        answers.set(holder, floors);
      if (2 * owners.filter((owner) => answers.has(owner)).length > owners.length)
        return [...answers.values()].reduce(joinFloors);
    }
    throw new HutchError(
      "unavailable",
      "Cannot tell whether the key was deleted: a majority of its replicas does not respond",
    );
  }

  /** The floors as all nodes that are up know them. */
  async everywhere(bucket: string): Promise<Floors> {
    const body = FLOOR_QUESTION.encode({ kind: "one", bucket, partition: NO_PARTITION });
    const answers = await this.#askEach(this.#members, body);
    return [...answers.values()].reduce(joinFloors, NO_FLOORS);
  }

  /** Tells all nodes that are up. One replica of a key that has heard it is enough. */
  async raise(bucket: string, given: Partial<Floors>): Promise<void> {
    const floors = { ...NO_FLOORS, ...given };
    await this.#node.buckets.floors.merge([[bucket, floors]]);
    await this.#askEach(this.#members, FLOOR_QUESTION.encode({ kind: "raise", bucket, floors }));
  }

  get #members(): readonly NodeId[] {
    return [this.#node.id, ...this.#node.view.others];
  }

  /** A node that does not respond is left out. */
  #askEach(nodes: readonly NodeId[], body: Uint8Array): Promise<ReadonlyMap<NodeId, Floors>> {
    const { id, view, cluster } = this.#node;
    return survey(nodes, async (other) => {
      if (other === id) return ONE_FLOOR.decode(await this.answer(body));
      if (!view.isUp(other) || !canReach(this.#node, other)) return undefined;
      try {
        const question = { topic: "floors", body } as const;
        return ONE_FLOOR.decode(
          await ask(cluster.relay, other, question, CALL_TIMEOUT_MS, "replica"),
        );
      } catch (cause) {
        if (!isExpected(cause)) throw cause;
        return undefined;
      }
    });
  }
}
