/**
 * The dead members that provisional rounds go on without, and the results that wait for their removal
 * (docs/internals/decisions/tombstones.md).
 *
 * Invariant (provisional round): a result becomes the horizon only when each member that its repair or its confirming
 * survey has skipped is removed as lost, and has not been up in between.
 *
 * - A skipped member may hold the only copy of a write, or a value that has been deleted since. Its removal gives up
 *   both. Its return voids the results, because it may hand either to a single replica or put it into a hint.
 * - A later incarnation counts as a return. So does a time in which this node could have missed one: a pause, or the
 *   loss of half of the members.
 * - The other members have all writes before the result, and a layout change hands those over to the new replicas.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { HorizonTimes } from "../../local/node/horizon.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"cluster" | "events" | "view">;

/** One outage of a member. Its fate is decided once. */
export interface Skip {
  readonly member: NodeId;
  readonly incarnation: number;
  fate: "open" | "removed" | "void";
}

/** A candidate that was confirmed, and the outages on which it depends. */
export interface RoundResult {
  readonly times: HorizonTimes;
  readonly skips: readonly Skip[];
}

export const isVoid = (skips: readonly Skip[]): boolean =>
  skips.some(({ fate }) => fate === "void");

export class SkippedMembers {
  readonly #node: NodeParts;
  readonly #open = new Map<NodeId, Skip>();
  /** The oldest first. Each waits for more members than the one before, so there are fewer results than members. */
  #waiting: readonly RoundResult[] = [];

  constructor(node: NodeParts) {
    this.#node = node;
    node.events.viewChanged.on(() => this.#decide((skip) => this.#fateOf(skip)));
    node.events.paused.on(() => this.#decide(() => "void"));
  }

  /** The outages that a round skips if it begins now. */
  current(): readonly Skip[] {
    const { view, cluster } = this.#node;
    if (!this.#hasMajority) return [];
    const absent = view.down.filter((id) => view.state.absences.has(id));
    for (const member of [...cluster.downtimes.overdue, ...absent])
      this.#open.getOrInsert(member, {
        member,
        incarnation: view.incarnationOf(member),
        fate: "open",
      });
    return [...this.#open.values()];
  }

  /** Replaces the earlier results that would count no sooner. */
  add(result: RoundResult): void {
    const sooner = this.#waiting.filter((earlier) => openCountOf(earlier) < openCountOf(result));
    if (!isVoid(result.skips)) this.#waiting = [...sooner, result];
  }

  /** Returns the latest result that counts by now, once. */
  takeDue(): HorizonTimes | undefined {
    const valid = this.#waiting.filter(({ skips }) => !isVoid(skips));
    this.#waiting = valid.filter((result) => openCountOf(result) > 0);
    return valid.findLast((result) => openCountOf(result) === 0)?.times;
  }

  get #hasMajority(): boolean {
    const { down, planned } = this.#node.view;
    return down.length * 2 < planned.size;
  }

  #decide(fateOf: (skip: Skip) => Skip["fate"]): void {
    for (const skip of this.#open.values()) {
      skip.fate = fateOf(skip);
      if (skip.fate !== "open") this.#open.delete(skip.member);
    }
  }

  #fateOf({ member, incarnation }: Skip): Skip["fate"] {
    const { view } = this.#node;
    const hasReturned = view.isUp(member) || view.incarnationOf(member) > incarnation;
    if (hasReturned || !this.#hasMajority) return "void";
    if (view.planned.has(member)) return "open";
    // A member that has handed over its data is in no active layout when it counts as removed.
    const isLost = view.layouts.some(({ members }) => members.some(({ id }) => id === member));
    return isLost ? "removed" : "void";
  }
}

function openCountOf({ skips }: RoundResult): number {
  return new Set(skips.filter(({ fate }) => fate === "open")).size;
}
