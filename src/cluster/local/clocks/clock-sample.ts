/** The members with which a node compares its clock, and the votes that their readings yield: one for each host. */
import type { NodeId } from "../../../gossip/member.ts";
import { Voters } from "../../../gossip/voters.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import type { ClockReading } from "./clock-messages.ts";

/** In a larger cluster, this node and this many others stand for all members. */
const COMPARED_MAX = 8;
/** Of two machines, neither outvotes the other, however many nodes it has. */
const HOST_COUNT_MIN = 2;

export class ClockSample {
  /** One member of each other host, and then further ones, which stand in for a process that does not respond. */
  readonly members: readonly NodeId[];
  /** Includes this node. */
  readonly voterCount: number;
  readonly #voters: Voters;

  constructor(view: ClusterView) {
    const voters = new Voters(view.planned.values(), HOST_COUNT_MIN);
    const others = candidatesOf(view).filter((member) => voters.areIndependent(member, view.self));
    const hosts = [...Map.groupBy(others, (member) => voters.of(member)).values()];
    const chosen = hosts.slice(0, COMPARED_MAX);
    const ranks = Array.from({ length: COMPARED_MAX }, (_, rank) =>
      chosen.flatMap((members) => members[rank] ?? []),
    );
    this.members = ranks.flat().slice(0, COMPARED_MAX);
    this.voterCount = chosen.length + 1;
    this.#voters = voters;
  }

  /** Each host votes with the reading that has its highest hybrid clock. */
  votesOf(readings: ReadonlyMap<NodeId, ClockReading>): ClockReading[] {
    const votes = new Map<string, ClockReading>();
    for (const [member, reading] of readings) {
      const voter = this.#voters.of(member);
      if ((reading.hlc ?? 0) >= (votes.get(voter)?.hlc ?? 0)) votes.set(voter, reading);
    }
    return [...votes.values()];
  }
}

/**
 * The members that follow this one in the order of their ids, which are random; those that are up come first. The
 * order is stable, so that the sample needs few links.
 */
function candidatesOf(view: ClusterView): NodeId[] {
  const { following } = view;
  const up = following.filter((member) => view.isUp(member));
  return [...up, ...following.filter((member) => !view.isUp(member))];
}
