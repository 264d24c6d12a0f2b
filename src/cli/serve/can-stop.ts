/** `hutch health --can-stop`: whether every partition keeps its quorums without a node. */
import type { StopVerdict } from "../../administration/reports.ts";
import { HutchError } from "../../base/errors.ts";
import { fewNames } from "../../base/text/uncounted.ts";
import { ANSWER_TIMEOUT_MS, connect, urlsFrom } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { counted } from "../console/table.ts";
import { print, visible } from "../console/terminal.ts";

/** Throws `unavailable` if the node has to keep running. */
export async function canStop(options: Options): Promise<void> {
  // A failover to a further address would check another node.
  const client = connect({ ...options, url: urlsFrom(options)[0] }, ANSWER_TIMEOUT_MS);
  const named = options["node"] === undefined ? undefined : String(options["node"]);
  const query = named === undefined ? "" : `?nodes=${encodeURIComponent(named)}`;
  // The OpenAPI document defines the response.
  const verdict = (await client.json(`/v1/cluster/can-stop${query}`)) as StopVerdict;
  const { partitions, bucketsWithoutSpare } = verdict;
  const names = fewNames(verdict.nodes);
  if (!verdict.canStop)
    throw new HutchError(
      "unavailable",
      `Cannot spare ${names} now: ${counted(partitions, "partition")} would lack a quorum; ` +
        `${remedyOf(verdict)} (see \`hutch status\`)`,
    );
  print(`${visible(names)} can stop`);
  if (bucketsWithoutSpare.length > 0)
    print(`these buckets can never spare a replica: ${visible(bucketsWithoutSpare.join(", "))}`);
}

function remedyOf({ waitingFor, disconnected, neverVoting }: StopVerdict): string {
  if (neverVoting !== undefined)
    return (
      `${fewNames(neverVoting)} cannot vote on strong keys with fsync=os, so first ` +
      `restart ${neverVoting[0]} with \`--fsync group\``
    );
  if (disconnected !== undefined)
    return `${fewNames(disconnected)} cannot reach each other, so check the network between them`;
  return waitingFor.length > 0
    ? `wait until the replicas of ${fewNames(waitingFor)} serve again`
    : "stop fewer nodes at once, or let the layout change finish";
}
