/**
 * Members that run under one name. A layout takes no second node of a name, but a member that restarts with another
 * `node-id` is known by that from then on. Such a name must not select a member, so commands and advice use the ids.
 *
 * Only the members of the newest layout count. A lost node and its successor may share a name.
 */
import type { Namesakes } from "../../../administration/findings.ts";
import { HutchError, type RestCode } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";

/** An error lists this many ids, and counts the rest. */
const IDS_SHOWN_MAX = 8;
/** With a dash and four digits, this is the longest `node-id`. */
const STEM_LENGTH_MAX = 58;

export function membersCalled(view: ClusterView, name: string): NodeId[] {
  return view.layout.members.map(({ id }) => id).filter((id) => view.nameOf(id) === name);
}

/** The word by which a command selects the member: its name, or its id if it shares the name. */
export function selectorOf(view: ClusterView, id: NodeId): string {
  const name = view.nameOf(id);
  return membersCalled(view, name).length > 1 ? id : name;
}

/** Throws `code` if several members have the name. */
export function expectNoNamesakes(view: ClusterView, name: string, code: RestCode): void {
  const ids = membersCalled(view, name);
  if (ids.length <= 1) return;
  const shown = ids
    .toSorted((a, b) => Number(view.isUp(a)) - Number(view.isUp(b)))
    .slice(0, IDS_SHOWN_MAX)
    .map((id) => `${id} (${view.isUp(id) ? "up" : "down"}, at ${view.addressOf(id)})`);
  const rest = ids.length > shown.length ? ` and ${ids.length - shown.length} more` : "";
  throw new HutchError(
    code,
    `Cannot tell which node "${name}" is: ${ids.length} members have that name; ` +
      `use the id in its place, one of ${shown.join(", ")}${rest}`,
  );
}

/** The member that joined under the name keeps it, and the others return to the names under which they joined. */
export function namesakesIn(view: ClusterView): Namesakes[] {
  const byName = Map.groupBy(view.layout.members, ({ id }) => view.nameOf(id));
  return [...byName]
    .filter(([, members]) => members.length > 1)
    .map(([name, members]) => {
      const keeper = members.find((member) => member.name === name) ?? members[0];
      return {
        name,
        members: members.map((member) => ({
          id: member.id,
          peerAddress: view.addressOf(member.id) ?? member.peerAddress,
          ...(member !== keeper && {
            newName: byName.has(member.name) ? unusedName(view, member.id) : member.name,
          }),
        })),
      };
    });
}

export function unusedName(view: ClusterView, id: NodeId): string {
  return `${view.nameOf(id).slice(0, STEM_LENGTH_MAX)}-${id.slice(0, 4)}`;
}
