/**
 * Computes the next layout from the newest one and the staged changes.
 *
 * A replacing node first takes the place of the replaced id in the old assignment, which is then the starting point. If
 * zones and weights are unchanged, the assignment is unchanged too, so replacing a node only swaps one id.
 */
import { HutchError } from "../base/errors.ts";
import { assignLayout } from "./assignment.ts";
import { type Layout, LAYOUT_MEMBERS_MAX, type LayoutMember } from "./layout.ts";
import { changedNode, type LayoutChange, updatedMember } from "./staged-changes.ts";
import { zoneLevels } from "./zones.ts";

export interface NextLayoutRequest {
  readonly newest: Layout;
  readonly version: number;
  /** The replication factor. */
  readonly n: number;
  readonly changes: readonly LayoutChange[];
  /** Permanently removed ids. They never become members, whatever is staged. */
  readonly removed: { has(node: string): boolean };
}

/** Throws `layout-conflict` where no member, or more than `LAYOUT_MEMBERS_MAX`, would be left. */
export function nextLayout(request: NextLayoutRequest): Layout {
  const { newest, version, n, removed } = request;
  const possible = request.changes.filter((change) => !removed.has(changedNode(change)));
  const changes = withoutNamesakes(newest, possible);
  const members = membersAfter(newest, changes).filter(({ id }) => !removed.has(id));
  if (members.length < 1 || members.length > LAYOUT_MEMBERS_MAX)
    throw new HutchError(
      "layout-conflict",
      `Cannot make layout version ${version}: it would have ${members.length} members, ` +
        `1..${LAYOUT_MEMBERS_MAX} are possible`,
    );
  // A change of a replication factor belongs to one version, and is not inherited.
  const { copies: _, ...assignment } = newest;
  const previous = renamed(assignment, replacements(newest, changes));
  return isAlike(previous, members, n)
    ? { ...previous, version, members }
    : assignLayout({ version, q: newest.q, n, members, previous });
}

/**
 * Leaves out each join whose name a remaining member or an earlier join has. Members stage joins without knowing of
 * each other's, so only the layout can keep names unique. Members that share a name already keep it.
 */
export function withoutNamesakes(newest: Layout, changes: readonly LayoutChange[]): LayoutChange[] {
  const nameOf = new Map(newest.members.map(({ id, name }) => [id, name]));
  const going = new Set(
    changes.flatMap((change) =>
      change.kind === "leave" || change.kind === "remove" ? change.node : [],
    ),
  );
  const held = new Set(newest.members.filter(({ id }) => !going.has(id)).map(({ name }) => name));
  const claimed = new Set<string>();
  return changes.filter((change) => {
    if (change.kind !== "join" || nameOf.has(change.member.id)) return true;
    const { name } = change.member;
    const isInherited = change.replaces !== undefined && nameOf.get(change.replaces) === name;
    if (claimed.has(name) || (held.has(name) && !isInherited)) return false;
    claimed.add(name);
    return true;
  });
}

/** In order of id. */
function membersAfter(newest: Layout, changes: readonly LayoutChange[]): LayoutMember[] {
  const members = new Map(newest.members.map((member) => [member.id, member]));
  for (const change of changes) {
    const member = members.get(changedNode(change));
    if (change.kind === "join") {
      members.set(change.member.id, change.member);
      if (change.replaces !== undefined) members.delete(change.replaces);
    } else if (change.kind === "leave" || change.kind === "remove") members.delete(change.node);
    else if (change.kind === "update" && member !== undefined)
      members.set(change.node, updatedMember(member, change));
  }
  return [...members.values()].sort(byId);
}

const byId = (a: LayoutMember, b: LayoutMember): number => (a.id < b.id ? -1 : 1);

/**
 * Maps each replaced id to its replacement. If two nodes replace the same id, the first does so and the other simply
 * joins.
 */
function replacements(newest: Layout, changes: readonly LayoutChange[]): Map<string, string> {
  const known = new Set(newest.members.map(({ id }) => id));
  const heirs = new Map<string, string>();
  for (const change of changes) {
    if (change.kind !== "join" || change.replaces === undefined) continue;
    const { member, replaces } = change;
    if (!known.has(member.id) && known.has(replaces) && !heirs.has(replaces))
      heirs.set(replaces, member.id);
  }
  return heirs;
}

function renamed(layout: Layout, heirs: ReadonlyMap<string, string>): Layout {
  if (heirs.size === 0) return layout;
  const unsorted = layout.members.map((member) => ({
    ...member,
    id: heirs.get(member.id) ?? member.id,
  }));
  const members = [...unsorted].sort(byId);
  const newIndex = new Map(members.map((member, at) => [member, at]));
  const owners = layout.owners.map((owner) => newIndex.get(unsorted[owner]!)!);
  return { ...layout, members, owners };
}

/** Whether the assignment of `previous` was made for the same ids, weights and zones. */
function isAlike(previous: Layout, members: readonly LayoutMember[], n: number): boolean {
  if (members.length !== previous.members.length) return false;
  if (previous.n !== Math.min(n, members.length)) return false;
  const isSame = previous.members.every(
    ({ id, weight }, at) => id === members[at]!.id && weight === members[at]!.weight,
  );
  if (!isSame) return false;
  // Groups are numbered in order of appearance, so equal numbers mean the same zones, whatever their names.
  const before = zoneLevels(previous.members);
  return zoneLevels(members).every(({ groupOf }, level) =>
    groupOf.every((group, at) => group === before[level]!.groupOf[at]),
  );
}

/** The nodes that these changes declare lost: removed nodes, and replaced nodes that do not leave by themselves. */
export function lostBy(changes: readonly LayoutChange[]): string[] {
  const leaving = new Set(changes.filter(({ kind }) => kind === "leave").map(changedNode));
  return changes.flatMap((change) => {
    if (change.kind === "remove") return [change.node];
    if (change.kind !== "join" || change.replaces === undefined) return [];
    return leaving.has(change.replaces) ? [] : [change.replaces];
  });
}
