/** The layout changes that would give disk space to full nodes. A running change rules out most of them. */
import { HutchError, attempt } from "../../../base/errors.ts";
import type { LayoutMember } from "../../../ring/layout.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";

const NAMES_SHOWN_MAX = 4;

/**
 * Sentences for `hutch doctor`.
 *
 * @param full the names of the nodes that refuse writes
 * @param n the replication factor of the layout
 */
export function spaceAdvice(view: ClusterView, full: readonly string[], n: number): string {
  const { layout, isChanging } = view;
  if (!isChanging) return growthAdvice(layout.members, full, n);
  const { copies } = layout;
  if (copies !== undefined)
    return (
      `Bucket ${copies.bucket} is changing from n = ${copies.before} to ${copies.n}. ` +
      "Until that has finished, it cannot be undone, and a new node cannot join."
    );
  return isRevertible(view)
    ? `If the running layout change is filling the disk, ${revertAdvice(view)}.`
    : "Until the running layout change has finished, it cannot be undone, and a new node cannot join.";
}

/** A revert discards the staged changes first, and a new node that keeps running stages its join again. */
function revertAdvice({ state: { staged } }: ClusterView): string {
  if (staged.size === 0) return "undo it with `hutch layout revert`";
  const reverts =
    "run `hutch layout revert` to discard the staged changes, and again to undo the running one";
  const joining = [...staged.values()].flatMap((change) =>
    change.kind === "join" ? change.member.name : [],
  );
  return joining.length === 0
    ? reverts
    : `stop ${shortList(joining.sort())}, which would keep asking to join. Then ${reverts}`;
}

function isRevertible({ state, layout, readLayout }: ClusterView): boolean {
  const reverted = attempt(HutchError, () => state.withLayout(state.nextAs(readLayout)));
  return readLayout !== layout && reverted !== undefined;
}

/** A rack may have a replica of every key, so only a node in the same rack is sure to take data from a full one. */
function growthAdvice(
  members: readonly LayoutMember[],
  full: readonly string[],
  n: number,
): string {
  const flagsOf = ({ zone }: LayoutMember): string => `\`--dc ${zone.dc} --rack ${zone.rack}\``;
  const racks = [...new Set(members.filter(({ name }) => full.includes(name)).map(flagsOf))].sort();
  if (racks.length === 0) return "";
  const shown = shortList(racks);
  const missing = n + 1 - members.length;
  const where = racks.length === 1 ? "the rack" : "each rack";
  return missing > racks.length
    ? `Or add ${missing} nodes, at least one in ${where} that is full (${shown}): ` +
        `in a cluster of up to ${n}, every node has all keys.`
    : `Or add a node in ${where} that is full (${shown}).`;
}

function shortList(names: readonly string[]): string {
  const hidden = names.length - NAMES_SHOWN_MAX;
  return names.slice(0, NAMES_SHOWN_MAX).join(", ") + (hidden > 0 ? `, ${hidden} more` : "");
}
