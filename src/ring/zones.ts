/**
 * Failure domains: a dc holds racks, a rack holds hosts, and a host holds nodes. The name of a rack is scoped to its
 * dc, and the name of a host to its rack.
 *
 *   level    0 everything   1 dc   2 rack   3 host   4 node         each level divides the one above it
 *
 * The widest spread of k nodes has min(k, number of groups) distinct groups at every level. It can be reached on all
 * levels at once, by taking each node from a new dc, else from a new rack, else from a new host.
 */
import type { LayoutMember } from "./layout.ts";

/** One level: which group each member is in, by member index; groups are numbered as they appear. */
export interface Grouping {
  readonly groupOf: Uint16Array;
  readonly count: number;
}

const KEY_OF_LEVEL: readonly ((member: LayoutMember) => string)[] = [
  () => "",
  ({ zone }) => zone.dc,
  ({ zone }) => `${zone.dc}\0${zone.rack}`,
  ({ zone }) => `${zone.dc}\0${zone.rack}\0${zone.host}`,
  ({ id }) => id,
];
const DC_LEVEL = 1;
const HOST_LEVEL = 3;

/** The groupings of all levels, the coarsest first. */
export function zoneLevels(members: readonly LayoutMember[]): readonly Grouping[] {
  return KEY_OF_LEVEL.map((keyOf) => {
    const groups = new Map<string, number>();
    const groupOf = Uint16Array.from(members, (member) =>
      groups.getOrInsertComputed(keyOf(member), () => groups.size),
    );
    return { groupOf, count: groups.size };
  });
}

/** The failure domains that a list of members covers, and the gain from adding another member. */
export class ZoneCover {
  private readonly groupings: readonly Grouping[];
  /** For each level and group, the round in which the group was covered. */
  private readonly metIn: readonly Uint32Array[];
  /** For each level, the number of covered groups. */
  private readonly metCounts: Uint16Array;
  private round = 1;

  constructor(levels: readonly Grouping[]) {
    this.groupings = levels.slice(DC_LEVEL, HOST_LEVEL + 1);
    this.metIn = this.groupings.map(({ count }) => new Uint32Array(count));
    this.metCounts = new Uint16Array(this.groupings.length);
  }

  clear(): void {
    this.round++;
    this.metCounts.fill(0);
  }

  add(member: number): void {
    const { groupings, metCounts, metIn, round } = this;
    for (let at = 0; at < groupings.length; at++) {
      const group = groupings[at]!.groupOf[member]!;
      if (metIn[at]![group] !== round) metCounts[at]!++;
      metIn[at]![group] = round;
    }
  }

  /** The greatest `gain` of any member. */
  get bestGain(): number {
    const { groupings, metCounts } = this;
    for (let at = 0; at < groupings.length; at++)
      if (metCounts[at]! < groupings[at]!.count) return groupings.length - at;
    return 0;
  }

  /** 3 for a member of a new dc, 2 for a new rack, 1 for a new host, 0 for none of them. */
  gain(member: number): number {
    const { groupings, metIn, round } = this;
    for (let at = 0; at < groupings.length; at++)
      if (metIn[at]![groupings[at]!.groupOf[member]!] !== round) return groupings.length - at;
    return 0;
  }

  /** Index of the first of `members[from, end)` that gains most. */
  widest(members: ArrayLike<number>, from: number, end: number): number {
    let best = from;
    let bestGain = -1;
    for (let at = from; at < end && bestGain < this.groupings.length; at++) {
      const gain = this.gain(members[at]!);
      if (gain <= bestGain) continue;
      best = at;
      bestGain = gain;
    }
    return best;
  }
}
