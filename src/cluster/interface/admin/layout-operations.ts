/**
 * Layout changes as operators make them: staged, previewed, applied as the next version, and tracked to their end.
 *
 *   in one step (leave, remove, replace)    check -> stage -> apply; refused if other changes are staged, which
 *                                           would be applied unseen
 *   in several                              stage .. stage -> show -> apply {version} or revert
 *
 * Applying resolves when the nodes have agreed. Its job ends when all nodes have adopted the layout, or when the change
 * is reverted. `LayoutManager` carries out the change itself.
 */
import { type RestCode, HutchError } from "../../../base/errors.ts";
import type {
  ChangeSummary,
  ChangeOptions,
  ChangeRequest,
  Job,
  LayoutSummary,
  NodeChange,
  Objection,
  PreviewSummary,
} from "../../../administration/reports.ts";
import type { Layout, LayoutMember } from "../../../ring/layout.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";
import { withoutNamesakes } from "../../../ring/next-layout.ts";
import { type LayoutChange, changedNode } from "../../../ring/staged-changes.ts";
import type { AdminJobs, OnProgress } from "./admin-jobs.ts";
import type { JoinAdmission } from "../../membership/layout/join-admission.ts";
import type { LayoutManager } from "../../membership/layout/layout-manager.ts";
import { RecentCount } from "../../membership/layout/space-estimate.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { ClusterReport } from "./cluster-report.ts";
import { previewOf } from "./layout-plan.ts";
import { describeLayout } from "./layout-report.ts";
import { changeOf, objectionsTo } from "./layout-requests.ts";
import { spaceObjections } from "./space-objection.ts";

type NodeParts = NodeWith<
  "buckets" | "id" | "config" | "clock" | "view" | "store" | "cluster" | "logger"
>;

const FOLLOWED_NO_MORE =
  "Cannot follow the change any more: the node stops; the change goes on without it";
/** How often a job polls the progress of its change. */
const FOLLOW_INTERVAL_MS = 200;

/** The layout that would be applied, and the objections to it. */
interface Plan {
  readonly next: Layout;
  readonly objections: readonly Objection[];
}

export class LayoutOperations {
  readonly #node: NodeParts;
  readonly #report: ClusterReport;
  readonly #jobs: AdminJobs;
  readonly #layouts: LayoutManager | undefined;
  readonly #joins: JoinAdmission | undefined;
  /** The dashboard polls `show`. A check before a change counts anew. */
  readonly #shownCount = new RecentCount();
  #isClosed = false;

  /** @param layouts undefined on a node that stays alone, whose layout cannot change */
  constructor(
    node: NodeParts,
    report: ClusterReport,
    jobs: AdminJobs,
    layouts: LayoutManager | undefined,
    joins?: JoinAdmission,
  ) {
    this.#node = node;
    this.#report = report;
    this.#jobs = jobs;
    this.#layouts = layouts;
    this.#joins = joins;
  }

  /** Ends the jobs. The changes that they tracked continue. */
  close(): void {
    this.#isClosed = true;
  }

  show(): Promise<LayoutSummary> {
    return this.#describe(this.#node.view.state);
  }

  /** The layout as it would be shown with `requests` staged too; nothing is staged. */
  async preview(requests: readonly ChangeRequest[]): Promise<LayoutSummary> {
    const newcomers = await this.#newcomersFor(requests);
    return this.#describe(this.#stateWith(this.#changesOf(requests, "bad-request", newcomers)));
  }

  async stage(requests: readonly ChangeRequest[]): Promise<LayoutSummary> {
    const layouts = this.#changeable();
    const changes = this.#changesOf(requests, "bad-request", await this.#newcomersFor(requests));
    // Changes that would give no valid layout are refused before they are staged.
    this.#plan(this.#stateWith(changes));
    await layouts.stage(changes);
    return this.show();
  }

  async apply(version: number, { isForced }: ChangeOptions): Promise<Job> {
    this.#changeable();
    if (!isForced) await this.#checkSpace(this.#node.view.state);
    const plan = this.#plan(this.#node.view.state);
    if (plan === undefined) throw conflict(`to version ${version}`, "nothing is staged");
    if (plan.next.version !== version)
      throw conflict(`to version ${version}`, `the next one is version ${plan.next.version}`);
    return this.#apply("layout", plan, isForced);
  }

  async revert(): Promise<LayoutSummary> {
    await this.#changeable().revert();
    return this.show();
  }

  /** Stages one change and applies it; where that fails nothing stays staged. */
  async changeNode(request: NodeChange, { isForced }: ChangeOptions): Promise<Job> {
    const layouts = this.#changeable();
    const newcomers = await this.#newcomersFor([request]);
    if (!isForced)
      await this.#checkSpace(this.#stateWith(this.#stepFor(request, newcomers).changes));
    const { wanted, changes } = this.#stepFor(request, newcomers);
    const plan = this.#plan(this.#stateWith(changes))!; // a change is staged there
    refuse(plan.objections, isForced);
    await layouts.stage(changes);
    try {
      return await this.#apply(request.action, plan, isForced);
    } catch (error) {
      const taken = wanted.map((change) => ({ kind: "none", node: changedNode(change) }) as const);
      // The first error is the one to report. A change that stays staged is visible and can be reverted.
      await layouts.stage(taken).catch(() => undefined);
      throw error;
    }
  }

  #stepFor(
    request: NodeChange,
    newcomers: readonly LayoutMember[],
  ): Record<"wanted" | "changes", readonly LayoutChange[]> {
    const wanted = this.#changesOf([request], "no-such-route", newcomers);
    return { wanted, changes: [...this.#postponedJoins(wanted, request.id), ...wanted] };
  }

  /** The layout may change while the nodes are asked, so the caller makes its plan afterwards. */
  async #checkSpace(state: LayoutState): Promise<void> {
    const plan = this.#plan(state);
    if (plan?.objections.length === 0) refuse(await spaceObjections(this.#node, plan.next), false);
  }

  /**
   * Unstages pending joins, because they may be waiting for a change that waits for the very node that is to be
   * removed. Joining nodes retry until they are in. Throws `layout-conflict` if anything else is staged.
   */
  #postponedJoins(changes: readonly LayoutChange[], name: string): LayoutChange[] {
    const own = new Set(changes.map(changedNode));
    const staged = [...this.#node.view.state.staged].filter(([node]) => !own.has(node));
    const others = staged.filter(([, { kind }]) => kind !== "join");
    if (others.length === 0) return staged.map(([node]) => ({ kind: "none", node }));
    const names = others.map(([node]) => this.#node.view.nameOf(node)).join(", ");
    throw conflict(
      `for node "${name}"`,
      `something is staged for ${names} and would go along; apply or revert that first`,
    );
  }

  async #apply(kind: Job["kind"], { next, objections }: Plan, isForced: boolean) {
    refuse(objections, isForced);
    const before = this.#node.view.state.newest;
    const applied = await this.#changeable().apply(next.version, { isForced });
    return this.#jobs.begin(kind, (onProgress) => this.#follow(applied, before, onProgress));
  }

  /** Waits until all nodes have adopted the layout. Rejects if a later version has reverted it. */
  async #follow(applied: Layout, before: Layout, onProgress: OnProgress): Promise<string> {
    for (;;) {
      const progress = this.#layouts?.progress();
      if (progress === undefined) break;
      if (this.#isClosed) throw new HutchError("shutting-down", FOLLOWED_NO_MORE);
      onProgress(shareOf(progress), this.#wordsFor(progress));
      await this.#node.clock.sleep(FOLLOW_INTERVAL_MS);
    }
    const { layout } = this.#node.view;
    // A change may move no partition, and a version that passes over members repeats the applied one.
    const isReverted = isSameAssignment(layout, before) && !isSameContent(layout, applied);
    if (layout.version > applied.version && isReverted)
      throw conflict(`to version ${applied.version}`, `version ${layout.version} took it back`);
    return `all nodes have followed to version ${layout.version}`;
  }

  #wordsFor(progress: ChangeSummary): string {
    const { version, nodes, acknowledged, synced, transfers, waitingFor } = progress;
    const held = waitingFor.length === 0 ? "" : `; waiting for ${waitingFor.join(", ")}`;
    return (
      `version ${version}: ${acknowledged} of ${nodes} nodes have acknowledged, ${synced} have ` +
      `handed over, this one ${transfers.done} of ${transfers.total} replicas${held}`
    );
  }

  /** Throws `layout-conflict` on a node that stays alone. */
  #changeable(): LayoutManager {
    if (this.#layouts !== undefined) return this.#layouts;
    throw conflict("", "the node is a cluster of one; start others with --seeds");
  }

  /** The layout state with `changes` staged on top of the existing ones. */
  #stateWith(changes: readonly LayoutChange[]): LayoutState {
    this.#changeable();
    const stamp = { hlc: Number.MAX_SAFE_INTEGER, node: this.#node.id };
    return this.#node.view.state.stage(changes, stamp);
  }

  async #newcomersFor(requests: readonly ChangeRequest[]): Promise<readonly LayoutMember[]> {
    const namesOne = requests.some(({ action }) => action === "join" || action === "replace");
    return namesOne && this.#joins !== undefined ? this.#joins.survey() : [];
  }

  #changesOf(
    requests: readonly ChangeRequest[],
    unknown: RestCode,
    newcomers: readonly LayoutMember[],
  ): LayoutChange[] {
    const context = { view: this.#node.view, unknown, newcomers };
    return requests.map((request) => changeOf(request, context));
  }

  /** The layout that `apply` would produce, or `undefined` if nothing is staged. */
  #plan(state: LayoutState): Plan | undefined {
    const { config, view } = this.#node;
    if (state.staged.size === 0) return undefined;
    const changes = [...state.staged.values()];
    const next = state.next(config.n);
    const moved = { current: state.newest, next, n: config.n };
    return { next, objections: objectionsTo(changes, moved, view) };
  }

  async #previewOf(state: LayoutState, { next, objections }: Plan): Promise<PreviewSummary> {
    const preview = previewOf(state.newest, next, await this.#report.copyBytes());
    // A preview has another state, and so has a `show` that a change has overtaken.
    const recent = state === this.#node.view.state ? this.#shownCount : undefined;
    const warnings = [...(preview.warnings ?? []), ...namesakeWarnings(state)];
    return {
      ...preview,
      ...(warnings.length > 0 && { warnings }),
      objections: [...objections, ...(await spaceObjections(this.#node, next, recent))],
    };
  }

  async #describe(state: LayoutState): Promise<LayoutSummary> {
    const plan = state.conflicts.size > 0 ? undefined : this.#plan(state);
    const preview = plan && (await this.#previewOf(state, plan));
    return describeLayout(this.#node.view, state, this.#layouts?.progress(), preview);
  }
}

/**
 * Acknowledging is quick, and the handover is the work. This node's progress is known per replica, the others' per
 * node.
 */
function shareOf(progress: ChangeSummary): number {
  const { nodes, acknowledged, synced, transfers } = progress;
  const own = transfers.total === 0 ? synced / nodes : transfers.done / transfers.total;
  return ACK_PART * (acknowledged / nodes) + (1 - ACK_PART) * ((own + synced / nodes) / 2);
}

const ACK_PART = 0.1;

function namesakeWarnings({ newest, staged }: LayoutState): string[] {
  const changes = [...staged.values()];
  const kept = new Set(withoutNamesakes(newest, changes));
  return changes.flatMap((change) =>
    change.kind === "join" && !kept.has(change)
      ? `The node at ${change.member.peerAddress} will not join, because another one is called ${change.member.name}.`
      : [],
  );
}

function isSameAssignment(a: Layout, b: Layout): boolean {
  const ids = ({ members }: Layout): string => members.map(({ id }) => id).join();
  return ids(a) === ids(b) && a.owners.every((owner, at) => owner === b.owners[at]);
}

function isSameContent(a: Layout, b: Layout): boolean {
  const members = (layout: Layout): string =>
    layout.members.map(({ weight, zone }) => [weight, zone.dc, zone.rack, zone.host]).join();
  return isSameAssignment(a, b) && members(a) === members(b);
}

function refuse([first]: readonly Objection[], isForced: boolean): void {
  if (first !== undefined && !isForced) throw new HutchError(first.code, first.detail);
}

/** @param what "", or the target of the change */
function conflict(what: string, why: string): HutchError {
  const change = what === "" ? "the layout" : `the layout ${what}`;
  return new HutchError("layout-conflict", `Cannot change ${change}: ${why}`);
}
