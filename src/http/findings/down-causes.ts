/**
 * The remedies of `node-down` and `node-unreachable`, by what the others have found at the addresses of such nodes.
 *
 * Invariant: while a node that is down seems to be running, the remedy names no replacement and no removal. It may hold
 * the only copy of data, and its fault may be the reason why the others seem down too.
 */
import type { KnockOutcome } from "../../administration/knocks.ts";
import { hostOfAddress, isEverywhere } from "../../base/machine/this-machine.ts";
import { type CheckedNode, SAME_TLS, listed } from "./rule-parts.ts";

/** Sentences for the case that the node with this id is lost for good; `undefined` if it is no member. */
export type LossAdvice = (id: string) => string | undefined;

/** What one node has found at the address of a member. */
interface Sighting {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly outcome: string;
  readonly observer: CheckedNode;
}

interface Cause {
  readonly fits: (sighting: Sighting) => boolean;
  /** Another node may have taken over the address of one that is lost. */
  readonly mayBeLost?: true;
  /** @param nodes their names and addresses */
  readonly advice: (nodes: string, seen: readonly Sighting[]) => string;
}

const having =
  (...outcomes: readonly KnockOutcome[]) =>
  ({ outcome }: Sighting): boolean =>
    outcomes.some((wanted) => wanted === outcome);

const SET_ADVERTISE =
  "restart it with `--advertise HOST:PORT`, the address at which the other machines reach its peer port.";

/** A node gets the first cause that fits one of its sightings. */
const CAUSES: readonly Cause[] = [
  {
    fits: ({ address }) => isEverywhere(hostOfAddress(address)),
    advice: (nodes) =>
      `No other machine can reach ${nodes}, because that address stands for the caller's own. ` +
      `For each such node, ${SET_ADVERTISE}`,
  },
  {
    // The member still accepts the observer's key, so its port responds as usual.
    fits: ({ outcome, observer }) =>
      outcome === "member" && observer.unknownClusterKey !== undefined,
    advice: (nodes, seen) =>
      `TCP reaches ${nodes}, but gossip arrives with the cluster key ` +
      `${listed(seen.map(({ observer }) => observer.unknownClusterKey!))}, which is not installed on ` +
      `${listed(seen.map(({ observer }) => observer.name))}. ` +
      "Copy the `cluster-key-file` that has this key to every node, and send SIGHUP to each.",
  },
  {
    fits: having("member"),
    advice: (nodes) =>
      `TCP reaches ${nodes}, but gossip does not. ` +
      "Let UDP through on the peer port of every node, in both directions. No restart is needed.",
  },
  {
    fits: having("other-name"),
    advice: (nodes) =>
      `The name of the cluster differs on ${nodes}. ` +
      "Give all nodes the same `cluster`, and restart those whose setting you change.",
  },
  {
    fits: having("other-key"),
    advice: (nodes) =>
      `The cluster key is refused by ${nodes}. Give all nodes the same keys in \`cluster-key-file\`, ` +
      "and restart those whose setting or file you change. " +
      "If `hutch keys list` shows the same keys, compare `cluster` and check `advertise`.",
  },
  {
    fits: having("other-tls"),
    advice: (nodes) =>
      `The TLS handshake with ${nodes} fails. ${SAME_TLS} ` +
      "`peer_handshake_refused` in the logs gives the reason. If the certificates are right, check `advertise`.",
  },
  {
    fits: having("other-clock"),
    advice: (nodes) =>
      `The clock differs too much on ${nodes}. Correct the wrong clock, and check NTP.`,
  },
  {
    fits: having("other-version"),
    advice: (nodes) =>
      `The release on ${nodes} shares no protocol version with the others. ` +
      "If it is the previous release, upgrade it: no node goes back once the cluster version has risen. " +
      "Upgrade older releases to 0.14.0 first, " +
      "or stop the whole cluster and start all nodes on the new version.",
  },
  {
    fits: having("other-cluster"),
    mayBeLost: true,
    advice: (nodes) =>
      `Another cluster responds in place of ${nodes}, as after a start on an empty data directory. ` +
      "If clients have written to it, save their keys with `hutch snapshot save DIRECTORY` there, to restore them " +
      "later. Then stop that node, and start it on the member's own data directory.",
  },
  {
    fits: having("this-node", "other-member"),
    mayBeLost: true,
    advice: (nodes) =>
      `Another node of this cluster responds in place of ${nodes}. If such a node is running, ${SET_ADVERTISE}`,
  },
  {
    fits: having("other-port"),
    mayBeLost: true,
    advice: (nodes) =>
      `A port for clients, or another program, responds in place of ${nodes}. ` +
      `If such a node is running, ${SET_ADVERTISE}`,
  },
  {
    fits: having("hangs-up"),
    mayBeLost: true,
    advice: (nodes) =>
      `Connections to ${nodes} are closed at once, as by a node that wants TLS, or by a proxy that cannot reach ` +
      `its node. If such a node is running, compare the settings. ${SAME_TLS}`,
  },
];

/** The remedy for members whose gossip arrives, but which cannot be called; `undefined` if no knock explains that. */
export function uncallableRemedy(
  names: ReadonlySet<string>,
  checked: readonly CheckedNode[],
): string | undefined {
  // A member that has responded as itself can be called by now.
  const sightings = sightingsIn(checked).filter(
    ({ name, outcome }) => names.has(name) && outcome !== "member",
  );
  const cause = CAUSES.find(({ fits }) => sightings.some(fits));
  const seen = sightings.filter((each) => cause?.fits(each));
  return cause?.advice(namesAndAddresses(seen), seen);
}

export function downRemedy(
  down: readonly { readonly id: string; readonly start?: string | undefined }[],
  checked: readonly CheckedNode[],
  lossAdvice: LossAdvice,
): string {
  const unexplained = new Set(down.map(({ id }) => id));
  const sightings = sightingsIn(checked);
  const sentences: string[] = [];
  let isAnyRunning = false;
  for (const { fits, mayBeLost, advice } of CAUSES) {
    const seen = sightings.filter((each) => unexplained.has(each.id) && fits(each));
    if (seen.length === 0) continue;
    for (const { id } of seen) unexplained.delete(id);
    sentences.push(advice(namesAndAddresses(seen), seen));
    isAnyRunning ||= mayBeLost === undefined;
  }
  const command = down.find(({ id, start }) => unexplained.has(id) && start)?.start;
  if (unexplained.size > 0)
    sentences.push(
      `Start each ${sentences.length === 0 ? "such" : "other"} node, ` +
        `${command ? `as with \`${command}\`, ` : ""}or read in its log why it cannot connect.`,
    );
  if (isAnyRunning) return sentences.join(" ");
  const ifLost = down
    .values()
    .map(({ id }) => lossAdvice(id))
    .find(Boolean);
  return [...sentences, ifLost ?? "Run `hutch remove` for one that is lost for good."].join(" ");
}

function sightingsIn(checked: readonly CheckedNode[]): Sighting[] {
  return checked.flatMap((observer) =>
    (observer.knocks ?? []).flatMap(({ member, address, outcome }) =>
      member ? { ...member, address, outcome, observer } : [],
    ),
  );
}

function namesAndAddresses(sightings: readonly Sighting[]): string {
  return listed(sightings.map(({ name, address }) => `${name} at ${address}`));
}
