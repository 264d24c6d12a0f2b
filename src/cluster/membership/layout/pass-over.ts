/**
 * Decides when a layout change passes over the members that are down (passed over). All of these must hold:
 *
 *   time         a member that is down delays the change, and all that are down have been so for `pass-over-after`
 *   staying      none of them is leaving
 *   versions     every member is known to run a version that supports absences
 *   buckets      this node knows the replication factors of all buckets
 *   majorities   each moving partition of theirs keeps a majority of its replicas in every active layout
 *
 * The members take turns to propose, in the order of the layout, so that their ballots rarely compete.
 *
 * Invariant (passed over): a write that a majority of the old replicas has acknowledged is on a majority of the new
 * replicas before reads move. Any other acknowledged write stays on its disk until a majority of the current replicas
 * has it.
 *
 * - Each moving partition keeps a majority in every active layout, for every replication factor. Each further change or
 *   removal checks that again. Every old quorum includes a replica that hands over.
 * - The old replicas push records and the terms of strong keys to all new replicas that are present. Every new quorum
 *   includes a replica that has them.
 * - Hints for an absent member are copied to a majority of the replicas if their key moves. The hint may be the only
 *   copy.
 * - Members refuse an absent member's reads and writes until it has acknowledged the version and uses their read layout
 *   (fencing). It may be alive behind a network partition. A member starts its handover only when it knows of the
 *   absence, so it acknowledges no stale write afterwards.
 * - A returning member stays absent until it has fetched its partitions, and pushed its hints and the records that it
 *   no longer replicates. It drops nothing before that. It may hold the only copy of a write.
 * - Its partitions keep their tombstones and unused chunks. Its old records would resurrect deleted keys, and its own
 *   writes would look like such records.
 * - A watch holds its marker while most members are unreachable, and follows a new member from there. New nodes may be
 *   the only replicas of a write.
 * - A member that is leaving is never passed over. Its leave promises a handover.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { Absence } from "../../../ring/absences.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import type { Proposal } from "./layout-vote.ts";

type NodeParts = NodeWith<"config" | "clock" | "logger" | "cluster" | "view">;

/** The delay between the turns of two members, and before a member proposes again. */
const TURN_MS = 1000;

/** The members that are down in one view, if any of them delays the change. */
interface Delay {
  readonly view: ClusterView;
  readonly down: readonly NodeId[];
  readonly dueMs: number;
}

export class PassOver {
  private readonly node: NodeParts;
  private delay: Delay | undefined;
  private newest = { version: 0, sinceMs: 0 };
  /** The circumstances under which the majorities were last found missing. */
  private refusedFor = "";
  private notBeforeMs = 0;

  constructor(node: NodeParts) {
    this.node = node;
  }

  /** The version that this node should propose now, if any. */
  proposal(): Proposal | undefined {
    const { view, clock, config } = this.node;
    const { copies } = this.node.cluster;
    if (!view.isChanging || config.passOverAfterMs === 0) return undefined;
    if (copies.isIncomplete) return undefined;
    if (this.delay?.view !== view) this.delay = this.delayIn(view);
    const { down, dueMs } = this.delay;
    if (clock.monoMs() < Math.max(dueMs, this.notBeforeMs)) return undefined;
    this.notBeforeMs = clock.monoMs() + TURN_MS;
    if (!this.keepsMajorities(down)) return undefined;
    const { state } = view;
    const layout = state.nextAs(state.newest);
    return { layout, lost: [], absent: absencesOf(this.node, down, layout.version) };
  }

  private delayIn(view: ClusterView): Delay {
    const { clock, cluster } = this.node;
    const { trackers, newest, conflicts } = view.state;
    const nowMs = clock.monoMs();
    if (this.newest.version !== newest.version)
      this.newest = { version: newest.version, sinceMs: nowMs };
    const down = view.others.filter((id) => !view.isUp(id));
    const up = newest.members.filter(({ id }) => view.isUp(id));
    const turn = up.findIndex(({ id }) => id === view.self);
    const isPossible =
      turn >= 0 &&
      conflicts.size === 0 &&
      up.length * 2 > newest.members.length &&
      down.every((id) => view.isStaying(id)) &&
      trackers.behind("syncAck", newest.version).some((id) => !view.isUp(id));
    if (!isPossible) return { view, down, dueMs: Infinity };
    const overdueMs = down.map((id) => cluster.downtimes.passOverMs(id));
    const fromMs = Math.max(...overdueMs, this.newest.sinceMs);
    return { view, down, dueMs: fromMs + turn * TURN_MS };
  }

  private keepsMajorities(down: readonly NodeId[]): boolean {
    const { view, logger } = this.node;
    const { copies } = this.node.cluster;
    const { absences, removed, trackers } = view.state;
    // A member that is back still counts as handed over, although it may not have done so yet.
    const returning = [...absences.values()]
      .filter(({ id, version }) => trackers.of(id).sync < version)
      .map(({ id }) => id);
    const absent = new Set([...down, ...returning]);
    const versions = view.layouts.map(({ version }) => version);
    const circumstances = `${versions.join()}/${copies.version()}/${[...absent].join()}`;
    if (circumstances === this.refusedFor) return false;
    const isPresent = (id: NodeId): boolean => !absent.has(id) && !removed.has(id);
    for (const n of copies.all())
      for (let partition = 0; partition < view.layout.q; partition++) {
        const sets = view.ownerSets(partition, n);
        if (sets.length === 1 || !view.holders(partition, n).some((id) => absent.has(id))) continue;
        if (sets.every((set) => set.filter(isPresent).length * 2 > set.length)) continue;
        this.refusedFor = circumstances;
        const nodes = [...absent].map((id) => view.nameOf(id)).join();
        logger.warn("layout_waits_for_majority", { partition, nodes });
        return false;
      }
    return true;
  }
}

function absencesOf(
  { view, cluster }: NodeParts,
  down: readonly NodeId[],
  version: number,
): Absence[] {
  const held = new Map(down.map((id) => [id, new Set(view.state.absences.get(id)?.partitions)]));
  for (const n of cluster.copies.all())
    for (let partition = 0; partition < view.layout.q; partition++)
      for (const id of view.holders(partition, n)) held.get(id)?.add(partition);
  return [...held].map(([id, own]) => ({
    id,
    version,
    partitions: [...own].sort((a, b) => a - b),
  }));
}
