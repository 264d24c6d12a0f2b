/**
 * Gathers the items for each replica into pages. A replica has one page in flight, and the items that come meanwhile
 * form the next one, so pages grow with the load. The callers bound the number of items by their concurrency.
 *
 * Invariant: an item is sent within one timeout of a page, or not at all, and never after a pause of this process.
 * A state that was checked against the floors therefore cannot grow old here.
 */
import type { Stage } from "../../../base/concurrency/stages.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { isExpected } from "../../peers/topics.ts";
import { PAGED_BYTES_MAX, PAGED_KEYS_MAX } from "./page-answers.ts";

type NodeParts = NodeWith<"clock" | "time" | "work">;

export const PAGE_TIMEOUT_MS = 2000;
/** A replica whose page has failed gets none for this long, so that a stalled node does not set the pace. */
const AVOIDED_MS = 10_000;

/** Returns the responses in the order of the items, within `PAGE_TIMEOUT_MS`. */
type SendPage<Item, Answer> = (
  replica: NodeId,
  items: readonly Item[],
) => Promise<readonly (Answer | undefined)[]>;

/** One item, which waits in the queues of all its replicas. */
interface Asked<Item, Answer> {
  readonly item: Item;
  readonly bytes: number;
  readonly staleAtMs: number;
  readonly pauseCount: number;
  readonly replicaCount: number;
  readonly answers: (Answer | undefined)[];
  readonly result: PromiseWithResolvers<readonly (Answer | undefined)[]>;
}

export class PageQueues<Item, Answer> {
  readonly #node: NodeParts;
  readonly #send: SendPage<Item, Answer>;
  /** A replica has an entry for as long as its `#drain` is listed or runs. */
  readonly #queues = new Map<NodeId, Asked<Item, Answer>[]>();
  readonly #avoidedUntilMs = new Map<NodeId, number>();
  readonly #starting: Stage<NodeId>;

  constructor(node: NodeParts, send: SendPage<Item, Answer>) {
    this.#node = node;
    this.#send = send;
    this.#starting = node.work.stages.define("route", (replicas) => {
      for (const replica of replicas) void this.#drain(replica);
    });
  }

  avoids(replica: NodeId): boolean {
    const untilMs = this.#avoidedUntilMs.get(replica);
    if (untilMs === undefined) return false;
    if (this.#node.clock.monoMs() < untilMs) return true;
    this.#avoidedUntilMs.delete(replica);
    return false;
  }

  /** Settles with one response for each replica, in any order. A missing one is `undefined`. */
  ask(
    replicas: readonly NodeId[],
    item: Item,
    bytes: number,
  ): Promise<readonly (Answer | undefined)[]> {
    if (replicas.length === 0) return Promise.resolve([]);
    const asked: Asked<Item, Answer> = {
      item,
      bytes,
      staleAtMs: this.#node.clock.monoMs() + PAGE_TIMEOUT_MS,
      pauseCount: this.#node.time.pauseCount,
      replicaCount: replicas.length,
      answers: [],
      result: Promise.withResolvers(),
    };
    for (const replica of replicas) {
      const queue = this.#queues.get(replica);
      if (queue !== undefined) queue.push(asked);
      else {
        this.#queues.set(replica, [asked]);
        this.#starting.add(replica);
      }
    }
    return asked.result.promise;
  }

  /** Never rejects. It sends one page, and lists itself again if more items wait. */
  async #drain(replica: NodeId): Promise<void> {
    const queue = this.#queues.get(replica)!; // set before it was listed
    const page = queue.splice(0, pageLengthOf(queue));
    try {
      const answers = await this.#answersTo(replica, page);
      page.forEach((asked, index) => {
        if (asked.answers.push(answers[index]) === asked.replicaCount)
          asked.result.resolve(asked.answers);
      });
    } catch (thrown) {
      for (const { result } of page) result.reject(thrown);
    }
    if (queue.length > 0) this.#starting.add(replica);
    else this.#queues.delete(replica);
  }

  async #answersTo(
    replica: NodeId,
    page: readonly Asked<Item, Answer>[],
  ): Promise<readonly (Answer | undefined)[]> {
    const { clock, time } = this.#node;
    const oldest = page[0]!; // a listed queue is not empty
    const isStale = clock.monoMs() >= oldest.staleAtMs || time.pauseCount !== oldest.pauseCount;
    if (isStale || this.avoids(replica)) return [];
    const items = page.map(({ item }) => item);
    try {
      return await this.#send(replica, items);
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      this.#avoidedUntilMs.set(replica, clock.monoMs() + AVOIDED_MS);
      return [];
    }
  }
}

function pageLengthOf(queue: readonly { readonly bytes: number }[]): number {
  const lengthMax = Math.min(queue.length, PAGED_KEYS_MAX);
  let length = 0;
  for (let bytes = 0; length < lengthMax && bytes < PAGED_BYTES_MAX; length++)
    bytes += queue[length]!.bytes;
  return length;
}
