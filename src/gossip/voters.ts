/**
 * Says whose vote a member casts. The nodes of one machine share its clock and its network, so they make the same
 * mistakes, and together have one vote (healthy majority).
 *
 * If all members have the same `host`, they run on one machine or the setting is not used. Each then has its own vote.
 */
import type { NamedMember, NodeId } from "./member.ts";

/** With fewer hosts, no third one could confirm a verdict. */
const HOST_COUNT_MIN = 3;

export class Voters {
  /** Empty if each member has its own vote. */
  readonly #hosts = new Map<NodeId, string>();

  /** @param hostCountMin with fewer hosts, each member has its own vote */
  constructor(members: Iterable<NamedMember>, hostCountMin: number = HOST_COUNT_MIN) {
    const names = new Set<string>();
    for (const { id, zone } of members) {
      names.add(zone.host);
      this.#hosts.set(id, `${zone.dc}\0${zone.rack}\0${zone.host}`);
    }
    if (names.size === 1 || new Set(this.#hosts.values()).size < hostCountMin) this.#hosts.clear();
  }

  of(member: NodeId): string {
    return this.#hosts.get(member) ?? member;
  }

  areIndependent(one: NodeId, other: NodeId): boolean {
    return this.of(one) !== this.of(other);
  }
}
