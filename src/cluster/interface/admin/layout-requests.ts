/**
 * Translates operators' requests, which use node names, into layout changes with ids, and finds objections to them.
 *
 * Force can override an objection, but an impossible request throws. The objections are that too few nodes would
 * remain, or that a live node would be declared dead.
 */
import { type RestCode, HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { ChangeRequest, Objection } from "../../../administration/reports.ts";
import type { Layout, LayoutMember } from "../../../ring/layout.ts";
import { lostBy } from "../../../ring/next-layout.ts";
import type { LayoutChange } from "../../../ring/staged-changes.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { expectNoNamesakes } from "../../membership/layout/namesakes.ts";
import { isMajorityUp, replacementAdvice } from "../../membership/layout/replacement-advice.ts";
import { byName } from "./cluster-report.ts";

/** The context in which a request is resolved. */
export interface RequestContext {
  readonly view: ClusterView;
  /** The error code for an unknown `id`: an unknown route, or a bad request. */
  readonly unknown: RestCode;
  /** The nodes that have asked to join. */
  readonly newcomers: readonly LayoutMember[];
}

/** Throws `unknown`, `bad-request` or `layout-conflict` for an impossible request. */
export function changeOf(request: ChangeRequest, context: RequestContext): LayoutChange {
  const { action } = request;
  switch (action) {
    case "none":
      return { kind: "none", node: findNode(request.id, context, "any") };
    case "leave":
      return { kind: action, node: findNode(request.id, context, "member") };
    case "remove":
      return { kind: action, node: findNode(request.id, context, "holder") };
    case "join":
      return { kind: "join", member: newcomer(request.id, context) };
    case "replace": {
      const replaces = findNode(request.id, context, "member");
      const advice = replacementAdvice(context.view, replaces);
      const member = newcomer(request.with ?? "", { ...context, unknown: "bad-request" }, advice);
      return { kind: "join", member, replaces };
    }
    case undefined:
      return updateOf(request, context);
  }
}

function updateOf({ id, weight, zone }: ChangeRequest, context: RequestContext): LayoutChange {
  const node = findNode(id, context, "any");
  const staged = context.view.state.staged.get(node);
  const member =
    staged?.kind === "join"
      ? staged.member
      : context.view.layout.members.find((each) => each.id === node);
  if (member === undefined) throw outside(id);
  const planned = (staged?.kind === "update" ? staged.zone : undefined) ?? member.zone;
  return {
    kind: "update",
    node,
    ...(weight !== undefined && { weight }),
    ...(zone !== undefined && {
      zone: {
        dc: zone.dc ?? planned.dc,
        rack: zone.rack ?? planned.rack,
        host: zone.host ?? planned.host,
      },
    }),
  };
}

/** A node outside the layout, as it describes itself. */
function newcomer(name: string, context: RequestContext, advice?: string): LayoutMember {
  const { view } = context;
  const asking = context.newcomers.find((node) => node.name === name || node.id === name);
  if (asking !== undefined && !view.isStaying(asking.id)) return asking;
  const id = findNode(name, context, "newcomer", advice);
  if (view.isStaying(id))
    throw new HutchError(
      "layout-conflict",
      `Cannot take node "${name}" in: it is in the layout${advice ? `; ${advice}` : ""}`,
    );
  const record = view.members.get(id)?.record;
  if (record === undefined || record.phase === "left")
    throw new HutchError(
      context.unknown,
      `Cannot take node "${name}" in: no running node has that name; ${advice ?? "start it with --seeds first"}`,
    );
  const { zone, weight, peerAddress } = record;
  return { id, name: record.name, zone, weight, peerAddress };
}

/** In a large cluster, a sample is enough to show how nodes are named. */
const NAMES_SHOWN_MAX = 16;

/**
 * Resolves a node name to its id. Throws `layout-conflict` for a name that several members have.
 *
 * @param wanted selects among nodes with one name (a dead one and its successor on the same machine). A `member` must
 * be in the newest layout. A `holder` may also be leaving: if it dies meanwhile, all other nodes wait for it
 */
function findNode(
  name: string,
  { view, unknown }: RequestContext,
  wanted: "member" | "holder" | "newcomer" | "any",
  advice?: string,
): NodeId {
  if (wanted !== "newcomer") expectNoNamesakes(view, name, "layout-conflict");
  const known = new Set([
    ...view.layout.members.map(({ id }) => id),
    ...view.state.members.keys(),
    ...view.members.keys(),
    ...view.state.staged.keys(),
  ]);
  const found = [...known].filter((id) => id === name || view.nameOf(id) === name);
  const isWanted = (id: NodeId): boolean => view.isStaying(id) === (wanted !== "newcomer");
  const isHolder = (id: NodeId): boolean => view.isStaying(id) || view.state.members.has(id);
  const id =
    found.find((each) => each === name) ?? found.find(isWanted) ?? found.find(isHolder) ?? found[0];
  if (id === undefined) {
    const names = [...known].slice(0, NAMES_SHOWN_MAX).map((each) => view.nameOf(each));
    throw new HutchError(
      unknown,
      `Cannot find node "${name.slice(0, 64)}": want one of ${names.sort(byName).join(", ")}` +
        (advice ? `; or ${advice}` : ""),
    );
  }
  if (wanted === "member" && !view.isStaying(id)) throw outside(name);
  if (wanted === "holder" && !isHolder(id)) throw outside(name);
  return id;
}

function outside(name: string): HutchError {
  return new HutchError(
    "layout-conflict",
    `Cannot change node "${name.slice(0, 64)}": it is not in the layout`,
  );
}

/** From one layout to the next one. */
export interface Move {
  readonly current: Layout;
  readonly next: Layout;
  /** The replication factor. */
  readonly n: number;
}

/** The objections to `changes`, which cause that move; empty if there are none. */
export function objectionsTo(
  changes: readonly LayoutChange[],
  move: Move,
  view: ClusterView,
): Objection[] {
  return [
    ...changes.flatMap((change) => objectionTo(change, view) ?? []),
    ...underreplication(move, lostBy(changes)[0], view),
  ];
}

function underreplication(
  { current, next, n }: Move,
  lost: NodeId | undefined,
  view: ClusterView,
): Objection[] {
  const [before, after] = [current.members.length, next.members.length];
  if (after >= n || after >= before) return [];
  const nodes = after === 1 ? "1 node" : `${after} nodes`;
  // No node can join without a majority.
  const remedies = [
    ...(lost === undefined || isMajorityUp(view) ? ["add a node first"] : []),
    ...(lost === undefined ? [] : [replacementAdvice(view, lost)]),
    // Force also overrides a missing majority, for which the advice above has its warning.
    ...(isMajorityUp(view) ? ["accept fewer replicas with --force"] : []),
  ];
  const detail =
    `Cannot go from ${before} to ${nodes}: ${n} replicas of each key need ${n} nodes; ` +
    remedies.join(", or ");
  return [{ code: "would-underreplicate", detail }];
}

function objectionTo(change: LayoutChange, view: ClusterView): Objection | undefined {
  const [lost] = lostBy([change]);
  if (lost !== undefined && view.isUp(lost)) {
    const name = view.nameOf(lost);
    const detail = `Cannot declare node "${name}" lost: it is up; let it leave, or stop it first`;
    return { code: "node-alive", detail };
  }
  // A node that is down cannot hand over, so all other nodes would wait for it.
  if (change.kind === "leave" && !view.isUp(change.node)) {
    const detail =
      `Cannot let node "${view.nameOf(change.node)}" leave: it is down and cannot hand over what ` +
      "it holds; start it, or remove or replace it if it is lost for good";
    return { code: "unavailable", detail };
  }
  if (change.kind !== "unknown") return undefined;
  // Applying the layout on this node would lose that change.
  const detail =
    `Cannot apply what is staged for node "${view.nameOf(change.node)}": this version does not ` +
    "know it; apply it through a node of the version that has staged it";
  return { code: "layout-conflict", detail };
}
