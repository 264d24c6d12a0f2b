/** The command that replaces a lost member. With the defaults, its successor would be called n1, and be in rack1. */
import type { NodeId } from "../../../gossip/member.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";

const SEEDS_SHOWN_MAX = 2;

/** A clause for an error or a finding. A node cannot tell whether `hutch init` made it, so both ways are named. */
export function replacementAdvice(view: ClusterView, lost: NodeId): string {
  const name = view.nameOf(lost);
  const record = view.members.get(lost)?.record;
  const member = view.planned.get(lost) ?? record;
  const seeds = view.layout.members
    .filter(({ id }) => id !== lost && view.isUp(id))
    .slice(0, SEEDS_SHOWN_MAX)
    .flatMap(({ id }) => view.addressOf(id) ?? []);
  const flags = {
    "node-id": name,
    listen: record?.clientAddress,
    peer: view.addressOf(lost),
    ...member?.zone,
    weight: member?.weight === 1 ? undefined : member?.weight,
    seeds: seeds.sort().join(),
    replace: name,
  };
  const words = Object.entries(flags).flatMap(([flag, value]) =>
    value ? `--${flag} ${value}` : [],
  );
  return (
    `run \`hutch serve ${words.join(" ")}\` with an empty data directory and the other settings of ${name} ` +
    "(on another machine, with its own --listen and --peer); if `hutch init` made the cluster, " +
    `run \`hutch init DIR --replace ${name} --add NEW-NAME=ADDRESS\` instead, and install the folders that it names`
  );
}
