/**
 * The layouts and replication factors that a member which is down may still go by (automatic removal). A host that is
 * cut off decides by those whether it needs its write lease, so each of them has to permit its removal.
 *
 * This process knows only what it has seen itself. A layout that has retired unseen blocks the removal.
 *
 * After a restart, the proposer refuses the removal if the host has missed a layout, but overlooks a missed replication
 * factor.
 */
import type { NodeId } from "../../../gossip/member.ts";
import { HISTORY_VERSIONS_MAX } from "../../../ring/layout-history.ts";
import type { Layout } from "../../../ring/layout.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { layoutObstacle } from "./removal-conditions.ts";

/** A member may have been cut off for this long before it is declared down. */
const UNNOTICED_MS = 60_000;

export class MissedChanges {
  /** The latest layouts, the oldest first. None is missing between them. */
  #layouts: readonly Layout[] = [];
  /** The monotonic time until which each replication factor was in use; `Infinity` while it is. */
  readonly #usedUntilMs = new Map<number, number>();
  #downSinceMs: ReadonlyMap<NodeId, number> = new Map();

  noteView({ layouts, down }: ClusterView, nowMs: number): void {
    const { version } = layouts[0]!;
    const hasGap = version > (this.#layouts.at(-1)?.version ?? 0) + 1;
    const retired = hasGap ? [] : this.#layouts.filter((layout) => layout.version < version);
    this.#layouts = [...retired.slice(-HISTORY_VERSIONS_MAX), ...layouts];
    this.#downSinceMs = new Map(down.map((id) => [id, this.#downSinceMs.get(id) ?? nowMs]));
  }

  noteFactors(factors: readonly number[], nowMs: number): void {
    for (const [n, untilMs] of this.#usedUntilMs)
      this.#usedUntilMs.set(n, Math.min(untilMs, nowMs));
    for (const n of factors) this.#usedUntilMs.set(n, Infinity);
  }

  /** A clause for `hutch doctor`, or "" if all members that are down need their leases. */
  obstacle(view: ClusterView): string {
    const unaware = view.down.find((id) => this.#mayWriteAlone(view, id));
    if (unaware === undefined) return "";
    return (
      `${view.nameOf(unaware)} may have missed a change of the layout or of a bucket, ` +
      "and would then still take writes if it is only cut off"
    );
  }

  #mayWriteAlone({ state, down }: ClusterView, member: NodeId): boolean {
    // A founder has the first version without acknowledging it.
    const acked = state.trackers.progress.get(member)?.ack || 1;
    if (state.absences.has(member) && acked < this.#layouts[0]!.version) return true;
    const sinceMs = (this.#downSinceMs.get(member) ?? -Infinity) - UNNOTICED_MS;
    const factors = [...this.#usedUntilMs].flatMap(([n, untilMs]) => (untilMs > sinceMs ? n : []));
    return this.#layouts
      .filter(({ version, members }) => version >= acked && members.some(({ id }) => id === member))
      .some((layout) => layoutObstacle(layout, factors, (id) => !down.includes(id)) !== "");
  }
}
