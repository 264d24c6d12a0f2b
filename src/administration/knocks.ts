/** What a node finds at the addresses of its seeds and of the members that are down. */
import type { Fact, NodeFacts } from "./node-reports.ts";

/**
 *   silent          nothing that speaks the peer protocol has responded in time
 *   starting        a node that has no cluster yet, or takes no links now
 *   member          the member that is expected there; at a seed, any other node of this cluster
 *   other-member    another node of this cluster than the expected one
 *   this-node       the address leads to the knocking node itself
 *   other-cluster   a node of another cluster with the same name, or a copy of the knocking node
 *   other-name      a node with another `cluster` setting
 *   other-key       a node with another cluster key, or only one side has a key. A key also covers the name of the
 *                   cluster and the address that was called, so those may differ instead
 *   other-clock     a node with the same cluster key, whose clock is too far from this one's
 *   other-version   a node without a common version of the peer protocol
 *   other-tls       a node without peer TLS, or one side does not accept the certificate of the other
 *   other-port      a server of another protocol, such as a node's port for clients
 *   hangs-up        something that closes the connection at once: a node that wants TLS, or a proxy without its node
 *
 * Refusals are not authenticated, so an outcome may change only advice.
 */
export type KnockOutcome =
  | "silent"
  | "starting"
  | "member"
  | "other-member"
  | "this-node"
  | "other-cluster"
  | "other-name"
  | "other-key"
  | "other-clock"
  | "other-version"
  | "other-tls"
  | "other-port"
  | "hangs-up";

/** `member` is expected at the address, and is absent for a seed. `responderId` is of a node of this cluster. */
export type KnockResult = Fact<"knocks">[number] & { readonly outcome: KnockOutcome };

export interface KnockFacts extends Pick<NodeFacts, "expectedBy"> {
  readonly knocks: KnockResult[];
  readonly seedCount: Fact<"seedCount">;
}

/** How a node that is a cluster of its own joins another one with its keys. The start, the log and a finding say it. */
export const JOIN_WITH_KEYS =
  "Clusters never merge. Keep the one of the first seed. On each node of another one, stop the " +
  "writers and run `hutch snapshot save DIRECTORY`, stop the node, move its data directory " +
  "away, start it again, and run `hutch snapshot restore DIRECTORY`.";
