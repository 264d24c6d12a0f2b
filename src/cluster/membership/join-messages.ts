/**
 * The bodies of the knocks by which a cluster forms (`formation.ts`).
 *
 * A request of version 2 adds the claim to found a cluster (`founding-claim.ts`). A node sends it if it is its own
 * first seed, or wants the current address of a namesake (`lost-directory-guard.ts`).
 */
import { readSent } from "../../base/encoding/byte-reader.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  flag,
  list,
  message,
  node,
  raw,
  struct,
  text,
  variants,
} from "../../base/encoding/message-table.ts";
import { HutchError } from "../../base/errors.ts";
import { MEMBER_TEXT_BYTES_MAX } from "../../ring/layout.ts";
import type { ClusterIds } from "../../storage/store.ts";
import type { KnockAnswer } from "../peers/peer-knock.ts";
import type { FailedReply, KnockMessage } from "../peers/peer-messages.ts";
import type { Hello } from "../peers/peer-protocol.ts";
import { RIVALS_MAX } from "./founding-claim.ts";
import { newcomer } from "./layout/layout-join.ts";
import { layouts } from "./layout/layout-store.ts";

const VERSION = 1;
const CLAIM_VERSION = 2;
const ID_BYTES = 16;
const FORK_NAME_BYTES_MAX = 63;

const REQUEST = struct(newcomer);
export const JOIN_REQUEST: Message<ValueOf<typeof REQUEST>> = message(REQUEST, VERSION);
const REQUEST_WITH_CLAIM = struct({ ...newcomer, isClaiming: flag });
export const CLAIM_REQUEST: Message<ValueOf<typeof REQUEST_WITH_CLAIM>> = message(
  REQUEST_WITH_CLAIM,
  CLAIM_VERSION,
);
/** `isClaiming` is absent in version 1, which a node sends unless it is its own first seed. */
export type JoinRequest = ValueOf<typeof REQUEST> & { readonly isClaiming?: boolean };

/** Copied, because it outlives its message. */
const secret: Field<Uint8Array> = {
  ...raw(ID_BYTES),
  read: (reader) => reader.raw(ID_BYTES).slice(),
};
const FORMED = struct({ clusterId: secret, clusterSecret: secret, layouts });
/** A version without forks cannot read this response, so it never joins a fork. */
const FORKED = struct({
  fork: struct({ name: text(FORK_NAME_BYTES_MAX), originId: secret }),
  clusterId: secret,
  clusterSecret: secret,
  layouts,
});
export type FormedCluster = ValueOf<typeof FORMED> & ClusterIds;

const of = variants(
  { fresh: [0, struct({ member: newcomer.member })], formed: [1, FORMED], forked: [2, FORKED] },
  "answer",
);

const address = text(MEMBER_TEXT_BYTES_MAX);
const ANSWER_WITH_CLAIM = struct({
  isClaiming: flag,
  rivals: list(struct({ id: node, peerAddress: address }), RIVALS_MAX),
  /** Where gossip has last seen the member with the name of the request; "" for none. */
  namesakeAddress: address,
  /** Last, because the layouts take the rest of a message. */
  of,
});
export type ClaimAnswer = ValueOf<typeof ANSWER_WITH_CLAIM>;
export const CLAIM_ANSWER: Message<ClaimAnswer> = message(ANSWER_WITH_CLAIM, CLAIM_VERSION);

export const NO_CLAIM = { isClaiming: false, rivals: [], namesakeAddress: "" } as const;

/** Throws `bad-request`. */
export function readRequest(body: Uint8Array): JoinRequest {
  const table = body[0] === CLAIM_VERSION ? CLAIM_REQUEST : JOIN_REQUEST;
  return readSent(() => table.decode(body), "Cannot read the join request: ");
}

/** @throws HutchError `duplicate-node-id`; anything else says why there is no response */
export async function askToJoin(
  knock: (message: KnockMessage) => Promise<KnockAnswer>,
  { isClaiming, ...request }: JoinRequest,
): Promise<ClaimAnswer & { readonly hello: Hello }> {
  const body =
    isClaiming === undefined
      ? JOIN_REQUEST.encode(request)
      : CLAIM_REQUEST.encode({ ...request, isClaiming });
  const { hello, reply } = await knock({ kind: "knock", body });
  if (reply.kind !== "knock") throw errorOf(reply);
  return { ...CLAIM_ANSWER.decode(reply.body), hello };
}

function errorOf({ code, message: reason }: FailedReply): Error {
  return code === "duplicate-node-id" ? new HutchError(code, reason) : new Error(reason);
}
