/**
 * The layouts and replication factors that a member which is down may still go by (automatic removal). A host that is
 * cut off decides by those whether it needs its write lease, and from how many hosts, so each of them has to permit its
 * removal. A member that was removed as lost may still run, and renews the lease of those that have missed its removal.
 *
 * This process knows only what it has seen itself. A layout that has retired unseen blocks the removal.
 *
 * After a restart, the proposer refuses the removal if the host has missed a layout, but overlooks a missed replication
 * factor.
 */
import type { NodeId } from "../../../gossip/member.ts";
import { HISTORY_VERSIONS_MAX } from "../../../ring/layout-history.ts";
import type { Layout, LayoutMember } from "../../../ring/layout.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { Hosts } from "./hosts.ts";
import { downIn, layoutObstacle } from "./removal-conditions.ts";

/** A member may have been cut off for this long before it is declared down. */
const UNNOTICED_MS = 60_000;

export class MissedChanges {
  /** The latest layouts, the oldest first. None is missing between them. */
  #layouts: readonly Layout[] = [];
  /** The monotonic time until which each replication factor was in use; `Infinity` while it is. */
  readonly #usedUntilMs = new Map<number, number>();
  /** The members that were removed without a handover, each with the version that did so. */
  readonly #lost = new Map<NodeId, { readonly member: LayoutMember; readonly version: number }>();
  #downSinceMs: ReadonlyMap<NodeId, number> = new Map();

  noteView(view: ClusterView, nowMs: number): void {
    const { layouts, down } = view;
    const { version } = layouts[0]!;
    const hasGap = version > (this.#layouts.at(-1)?.version ?? 0) + 1;
    const retired = hasGap ? [] : this.#layouts.filter((layout) => layout.version < version);
    this.#layouts = [...retired.slice(-HISTORY_VERSIONS_MAX), ...layouts];
    this.#downSinceMs = new Map(down.map((id) => [id, this.#downSinceMs.get(id) ?? nowMs]));
    this.#noteLost(view);
  }

  /** A member that leaves in order counts as removed only when no active layout has it. */
  #noteLost({ layouts, state }: ClusterView): void {
    for (const member of layouts.slice(0, -1).flatMap(({ members }) => members)) {
      const version = state.removed.get(member.id);
      if (version !== undefined) this.#lost.set(member.id, { member, version });
    }
    for (const [id, { version }] of this.#lost)
      if (version <= this.#layouts[0]!.version) this.#lost.delete(id);
  }

  noteFactors(factors: readonly number[], nowMs: number): void {
    for (const [n, untilMs] of this.#usedUntilMs)
      this.#usedUntilMs.set(n, Math.min(untilMs, nowMs));
    for (const n of factors) this.#usedUntilMs.set(n, Infinity);
  }

  /** A clause for `hutch doctor`, or "" if all members that are down need their leases and cannot renew them. */
  obstacle(view: ClusterView): string {
    const unaware = view.down.find(
      (id) => this.#mayWriteAlone(view, id) || this.#mayRenewLease(view, id),
    );
    if (unaware === undefined) return "";
    return (
      `${view.nameOf(unaware)} may have missed a change of the layout or of a bucket, ` +
      "and would then still take writes if it is only cut off"
    );
  }

  #mayWriteAlone({ state, down }: ClusterView, member: NodeId): boolean {
    const acked = ackedBy(state, member);
    if (state.absences.has(member) && acked < this.#layouts[0]!.version) return true;
    const sinceMs = (this.#downSinceMs.get(member) ?? -Infinity) - UNNOTICED_MS;
    const factors = [...this.#usedUntilMs].flatMap(([n, untilMs]) => (untilMs > sinceMs ? n : []));
    return this.#layouts
      .filter(({ version, members }) => version >= acked && members.some(({ id }) => id === member))
      .some((layout) => layoutObstacle(layout, factors, (id) => !down.includes(id)) !== "");
  }

  #mayRenewLease(view: ClusterView, member: NodeId): boolean {
    const joined = this.#layouts.find(({ members }) => members.some(({ id }) => id === member));
    const oldest = Math.max(ackedBy(view.state, member), joined?.version ?? 0);
    const lost = [...this.#lost.values()].filter(({ version }) => version > oldest);
    const silent = [...downIn(view), ...lost.map((one) => one.member)];
    return this.#layouts
      .filter(({ version }) => version >= oldest)
      .map((layout) => Hosts.inLayout(layout))
      .some((hosts) => hosts.countOf(silent) > hosts.atOnceMax);
  }
}

/** A founder has the first version without acknowledging it. */
function ackedBy({ trackers }: ClusterView["state"], member: NodeId): number {
  return trackers.progress.get(member)?.ack || 1;
}
