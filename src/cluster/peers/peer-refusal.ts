/**
 * The reasons for rejecting a link. A rejection is an HTTP status with a small JSON body, which both an operator with
 * `curl` and another version can read.
 */
import { equalBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import {
  HELLO_BYTES_MAX,
  LinkRefusedError,
  type PeerAddress,
  type RefusedLink,
} from "../../ports/transport.ts";
import { commonVersion, type Hello, type VersionRange, VERSIONS } from "./peer-protocol.ts";

export interface Refusal {
  /**
   * 400 bad hello, 401 not authenticated, 403 wrong certificate, 409 duplicate node id, 412 wrong clock, 421 wrong
   * cluster or node, 426 version, 503 not now.
   */
  readonly status: number;
  readonly code: string;
  readonly message: string;
  /** The wall clock of the node that has refused a link because of the time. */
  readonly wallMs?: number | undefined;
}

export const BAD_HELLO: Refusal = {
  status: 400,
  code: "bad-frame",
  message: "the hello does not follow its format",
};
export const DUPLICATE_NODE_ID: Refusal = {
  status: 409,
  code: "duplicate-node-id",
  message: "another process with this node id is alive",
};
export const NOT_NOW: Refusal = {
  status: 503,
  code: "unavailable",
  message: "this node takes no links now",
};
/** The same for every cause, so that an untrusted client learns nothing from it. */
export const NOT_AUTHENTICATED: Refusal = {
  status: 401,
  code: "not-authenticated",
  message: "this node wants to be shown the key of its cluster (cluster-key-file)",
};
/** Only for a greeting that was made with the cluster key. */
export const CLOCKS_APART: Refusal = {
  status: 412,
  code: "clock-skew",
  message: "the clocks of the two nodes are too far apart",
};
const WRONG_CLUSTER: Refusal = {
  status: 421,
  code: "wrong-cluster",
  message: "this node is of another cluster",
};
/** The two ways from a release without a common protocol to this one. */
export const UPGRADE_WAYS =
  "upgrade older releases to 0.14.0 first, or stop the whole cluster and start all nodes on the new version";
const VERSION_MISMATCH: Refusal = {
  status: 426,
  code: "version-mismatch",
  message: `no version of the peer protocol in common; ${UPGRADE_WAYS}`,
};

/** The reason to reject a link between two nodes that have sent their hellos; `undefined` if there is none. */
export function objection(ours: Hello, theirs: Hello): Refusal | undefined {
  if (commonVersion(ours.versions, theirs.versions) === undefined) return VERSION_MISMATCH;
  if (ours.clusterName !== theirs.clusterName) return WRONG_CLUSTER;
  const isKnock = theirs.purpose === "knock" || ours.purpose === "knock";
  if (isKnock && !(hasCluster(ours) && hasCluster(theirs))) return undefined;
  if (!hasCluster(ours)) return NOT_NOW;
  return equalBytes(ours.clusterId, theirs.clusterId) ? undefined : WRONG_CLUSTER;
}

/**
 * For a node that is starting, after a failed knock at `address`.
 *
 * @throws HutchError `data-refused` if the node there has no version in common with this one
 */
export function refuseOtherVersion(thrown: unknown, address: PeerAddress): void {
  if (!(thrown instanceof LinkRefusedError) || thrown.status !== VERSION_MISMATCH.status) return;
  throw new HutchError(
    "data-refused",
    `Cannot start beside the node at ${address}: ${VERSION_MISMATCH.message}`,
  );
}

const UNCERTIFIED: Refusal = {
  status: 403,
  code: "wrong-certificate",
  message: "the certificate does not name the node that shows it (node-id)",
};

/** A node's certificate must contain its name. A node whose name is not known yet is not checked. */
export function uncertified(
  certified: readonly string[] | undefined,
  name: string | undefined,
): Refusal | undefined {
  if (certified === undefined || name === undefined) return undefined;
  return certified.includes(name) ? undefined : UNCERTIFIED;
}

/** The cluster id of a node that has none yet. */
export const NO_CLUSTER: Uint8Array = new Uint8Array(16);

export function hasCluster({ clusterId }: Hello): boolean {
  return !equalBytes(clusterId, NO_CLUSTER);
}

export function refusedLink(
  { status, code, message, wallMs }: Refusal,
  supported: VersionRange = VERSIONS,
): RefusedLink {
  return {
    kind: "refused",
    status,
    body: utf8(JSON.stringify({ code, message, supported, wallMs })),
  };
}

/** Parses a rejection. A response in another format yields only its status. */
export function readRefusal(status: number, body: Uint8Array): Refusal {
  const text = body.length > HELLO_BYTES_MAX ? undefined : utf8Text(body);
  const said: unknown = attempt(SyntaxError, () => JSON.parse(text ?? ""));
  const { code, message, wallMs } = Object(said) as Record<string, unknown>; // whatever it is
  return {
    status,
    code: typeof code === "string" ? code : "unknown",
    message: typeof message === "string" ? message : "",
    ...(typeof wallMs === "number" && { wallMs }),
  };
}
