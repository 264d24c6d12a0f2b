/** What may be deliberate about the members, or may come from another node's configuration. */
import type { MemberAddress, Note } from "../../administration/findings.ts";
import { hostOfAddress, isEverywhere, isLoopback } from "../../base/machine/this-machine.ts";
import { type CheckedNode, listed, namesOf } from "./rule-parts.ts";

export function memberNotes(
  nodes: readonly CheckedNode[],
  members: readonly MemberAddress[],
): Note[] {
  return [...clientAddressNotes(members), ...replacementNotes(nodes)];
}

function clientAddressNotes(members: readonly MemberAddress[]): Note[] {
  const groups = Map.groupBy(members, reachOf);
  const sharing = groups.entries().find(([reach, { length }]) => reach !== "" && length > 1)?.[1];
  if (sharing === undefined) return [];
  const nodes = namesOf(sharing);
  const message =
    `${listed(nodes)} give clients the same address, ${sharing[0]?.clientAddress}, ` +
    "so clients cannot call each of them directly.";
  const remedy =
    "Unless that is a load balancer, set `advertise-client` of each node to its own address, or remove the setting, " +
    "and restart the changed ones one at a time.";
  return [{ code: "client-address-shared", nodes, message, remedy }];
}

/** Equal for members whose client addresses lead to one place; "" if that is unknown. */
function reachOf({ clientAddress = "", peerAddress }: MemberAddress): string {
  const host = hostOfAddress(clientAddress);
  if (clientAddress === "" || isEverywhere(host)) return "";
  return isLoopback(host) ? `${clientAddress} on ${hostOfAddress(peerAddress)}` : clientAddress;
}

function replacementNotes(checked: readonly CheckedNode[]): Note[] {
  const waiting = checked.flatMap(({ earlyReplacements = [] }) => earlyReplacements);
  if (waiting.length === 0) return [];
  const pairs = listed(waiting.map(({ name, replaces }) => `${replaces} by ${name}`));
  const message =
    `A member that is up is to be replaced: ${pairs}. ` +
    "That happens as soon as the member is down, even for a restart.";
  const remedy =
    "If `--replace` names the wrong member, stop the waiting node, and start it with the right name, or without " +
    "`--replace` to add it.";
  return [{ code: "replacement-waits", nodes: namesOf(waiting), message, remedy }];
}
