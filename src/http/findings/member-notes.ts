/** What may be deliberate about the members, or may come from another node's configuration. */
import type { MemberAddress, Note } from "../../administration/findings.ts";
import { hostOfAddress, isEverywhere, isLoopback } from "../../base/machine/this-machine.ts";
import { type CheckedNode, listed, namesOf } from "./rule-parts.ts";

/** The style of the default, `dc1`. */
const NUMBERED_DC = /^dc\d+$/;

export function memberNotes(
  nodes: readonly CheckedNode[],
  members: readonly MemberAddress[],
): Note[] {
  return [
    ...clientAddressNotes(members),
    ...peerPortNotes(members),
    ...replacementNotes(nodes),
    ...dcNotes(members),
  ];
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

function peerPortNotes(members: readonly MemberAddress[]): Note[] {
  const nodes = namesOf(
    members.filter(({ clientAddress, peerAddress }) => clientAddress === peerAddress),
  );
  if (nodes.length === 0) return [];
  const message = `Clients and other nodes are given the same address for ${listed(nodes)}, but they need two ports.`;
  const remedy =
    "`advertise` must lead to the port of `peer`, and `advertise-client` to that of `listen`. " +
    "Correct the wrong one, and restart the changed nodes one at a time.";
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

/**
 * Replicas are spread over data centres first, so a node that is in one of its own by mistake gets a replica of every
 * key. Only its name can betray that: another spelling of a larger one, or the default among names of another style.
 */
function dcNotes(members: readonly MemberAddress[]): Note[] {
  const [largest, ...smaller] = [...Map.groupBy(members, ({ dc = "" }) => dc)].sort(
    ([, a], [, b]) => b.length - a.length,
  );
  if (largest === undefined) return [];
  const [usual, { length: usualCount }] = largest;
  const lettersOf = (dc: string): string => dc.toLowerCase().replaceAll(/[-_.]/g, "");
  const isDoubtful = (dc: string): boolean =>
    lettersOf(dc) === lettersOf(usual) || (NUMBERED_DC.test(dc) && !NUMBERED_DC.test(usual));
  const [dc, strays = []] =
    smaller.find(([name, { length }]) => length < usualCount && isDoubtful(name)) ?? [];
  const nodes = namesOf(strays);
  if (nodes.length === 0) return [];
  const message =
    `The data centre of ${listed(nodes)} is ${dc}, beside ${usualCount} nodes in ${usual}. ` +
    "Replicas are spread over data centres first, so a small one gets far more than its share.";
  const remedy =
    `If \`dc\` was forgotten or misspelt, run \`hutch layout stage --node ${nodes[0]} --dc ${usual}\` for each such ` +
    "node and then `hutch layout apply`, and correct the setting.";
  return [{ code: "dc-doubtful", nodes, message, remedy }];
}

/** With `joins = apply` on all nodes, a join is staged only for a moment. */
export function stagedJoinNotes(checked: readonly CheckedNode[], nodes: readonly string[]): Note[] {
  if (nodes.length === 0 || !checked.some(({ settings }) => settings?.["joins"] === "stage"))
    return [];
  const message = `The join of ${listed(nodes)} is only staged, because of joins=stage, so no data is there yet.`;
  const remedy =
    "Review the staged changes with `hutch layout`, and then run `hutch layout apply`.";
  return [{ code: "join-staged", nodes: [...nodes], message, remedy }];
}
