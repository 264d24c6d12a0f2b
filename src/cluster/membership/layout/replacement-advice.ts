/**
 * The commands that replace a lost member. With the defaults, its successor would be called n1, and be in rack1.
 *
 * A replacement needs the votes of a majority of the members. Without one, as after the loss of one of two nodes, only
 * a forced removal helps. That splits the cluster if the others are merely cut off, so the warning comes first.
 */
import type { NodeId } from "../../../gossip/member.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { selectorOf, unusedName } from "./namesakes.ts";

const SEEDS_SHOWN_MAX = 2;

export function isMajorityUp(view: ClusterView): boolean {
  const { members } = view.layout;
  return 2 * members.filter(({ id }) => view.isUp(id)).length > members.length;
}

/** A clause that has to precede each `--force` which overrides a missing majority. */
export const PARTITION_WARNING =
  "rule out a network partition first: make sure that each member that is down has stopped for good, " +
  "or the cluster splits in two";

/** Sentences for a finding. @param n the number of nodes that a removal has to leave */
export function lossAdvice(view: ClusterView, lost: NodeId, n: number): string {
  const selector = selectorOf(view, lost);
  const mayRemove = isMajorityUp(view) && view.layout.members.length > n;
  return (
    `If ${selector} is lost for good, ${replacementAdvice(view, lost)}.` +
    (mayRemove ? ` Or run \`hutch remove ${selector}\`.` : "")
  );
}

/** A node cannot tell whether `hutch init` made it, so each advice for a lost member has this clause too. */
export function initAdvice(name: string, option: "replace" | "remove" = "replace"): string {
  return (
    `if \`hutch init\` made the cluster, run \`hutch init DIR --${option} ${name} --add NEW-NAME=ADDRESS\` ` +
    "and `DIR/apply.sh EXECUTABLE` instead, where ADDRESS may be the old one"
  );
}

/** A clause for an error or a finding, with the one way of each kind of set-up. */
export function replacementAdvice(view: ClusterView, lost: NodeId): string {
  const selector = selectorOf(view, lost);
  // The files of `hutch init` have the name under which the node joined.
  const joinedAs = view.planned.get(lost)?.name ?? selector;
  const start = (replace?: string): string =>
    `run \`${serveCommand(view, lost, replace)}\` with an empty data directory and the other settings of ` +
    `${selector} (on another machine, with its own --listen and --peer); ` +
    `${initAdvice(joinedAs, replace === undefined ? "remove" : "replace")}; ` +
    'on Kubernetes, follow "A lost volume" in ops/kubernetes/README.md';
  if (isMajorityUp(view)) return start(selector);
  // A removal does not finish while a further member is down.
  const removal =
    view.layout.members.filter(({ id }) => !view.isUp(id)).length > 1
      ? `\`hutch remove ${selector} --force --no-wait\`, and the same for each other lost member`
      : `\`hutch remove ${selector} --force\``;
  return (
    `${PARTITION_WARNING}; only then run ${removal}, which does without a majority, ` +
    `and gives up the writes that no remaining node has; afterwards ${start()}`
  );
}

function serveCommand(view: ClusterView, lost: NodeId, replace: string | undefined): string {
  const name = view.nameOf(lost);
  const record = view.members.get(lost)?.record;
  const member = view.planned.get(lost) ?? record;
  const seeds = view.layout.members
    .filter(({ id }) => id !== lost && view.isUp(id))
    .slice(0, SEEDS_SHOWN_MAX)
    .flatMap(({ id }) => view.addressOf(id) ?? []);
  const flags = {
    "node-id": selectorOf(view, lost) === name ? name : unusedName(view, lost),
    listen: record?.clientAddress,
    peer: view.addressOf(lost),
    ...member?.zone,
    weight: member?.weight === 1 ? undefined : member?.weight,
    seeds: seeds.sort().join(),
    replace,
  };
  const words = Object.entries(flags).flatMap(([flag, value]) =>
    value ? `--${flag} ${value}` : [],
  );
  return `hutch serve ${words.join(" ")}`;
}
