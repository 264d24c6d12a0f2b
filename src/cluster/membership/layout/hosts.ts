/**
 * The hosts of the members, and how many of them may go together (automatic removal).
 *
 * Nodes with the default label `host1` share a host only if they share an address, because unlabelled machines must not
 * be removed together. On a single machine, each node counts as a host.
 */
import { hostOfAddress } from "../../../base/machine/this-machine.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Layout, LayoutMember } from "../../../ring/layout.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";

/** The label of a node without the setting `host`. */
const DEFAULT_HOST = "host1";
const HOSTS_PER_REMOVED_HOST = 8;
/** Each node calls so many members every second for its lease. */
export const REMOVED_HOSTS_MAX = 8;

const known = new WeakMap<object, Hosts>();

export class Hosts {
  /** The members of each host. */
  readonly groups: readonly (readonly NodeId[])[];
  readonly #isOneMachine: boolean;
  readonly #byMember: ReadonlyMap<NodeId, string>;

  static inView({ planned }: ClusterView): Hosts {
    return known.getOrInsertComputed(planned, () => new Hosts([...planned.values()]));
  }

  static inLayout(layout: Layout): Hosts {
    return known.getOrInsertComputed(layout, () => new Hosts(layout.members));
  }

  private constructor(members: readonly LayoutMember[]) {
    this.#isOneMachine = new Set(members.map(machineOf)).size === 1;
    this.#byMember = new Map(members.map((member) => [member.id, this.#nameOf(member)]));
    this.groups = [...Map.groupBy(this.#byMember.keys(), (id) => this.of(id)).values()];
  }

  /** The number k: so many hosts may be removed at once, and so many other hosts give a lease. */
  get atOnceMax(): number {
    return Math.min(REMOVED_HOSTS_MAX, Math.ceil(this.groups.length / HOSTS_PER_REMOVED_HOST));
  }

  /** A name to compare; `undefined` for a node that is no member. */
  of(member: NodeId): string | undefined {
    return this.#byMember.get(member);
  }

  /** The number of hosts on which these nodes run. They need not be members. */
  countOf(nodes: readonly LayoutMember[]): number {
    return new Set(nodes.map((node) => this.of(node.id) ?? this.#nameOf(node))).size;
  }

  #nameOf(member: LayoutMember): string {
    return this.#isOneMachine ? member.id : machineOf(member);
  }
}

function machineOf({ zone: { dc, rack, host }, peerAddress }: LayoutMember): string {
  return [dc, rack, host, host === DEFAULT_HOST ? hostOfAddress(peerAddress) : ""].join("\0");
}
