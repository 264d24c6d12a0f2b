/**
 * A *knock* is a request to a node of which only the address is known, to learn its identity or to join its cluster. It
 * needs no common cluster, and uses its own link, which ends with the response. A node that wants to join sends a join
 * request (`formation.ts`).
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { Link, PeerAddress } from "../../ports/transport.ts";
import type { ConnectionPorts } from "./peer-connection.ts";
import type { FailedReply, KnockMessage, KnockReply } from "./peer-messages.ts";
import {
  beginBatch,
  commonVersion,
  decodeHello,
  encodeHello,
  FrameReader,
  type Hello,
  sealBatch,
  setBudget,
  writeRequestFrame,
} from "./peer-protocol.ts";
import { NO_CLUSTER, objection } from "./peer-refusal.ts";

const REQUEST_ID = 1;
/** Requests nothing. The returned hello identifies the node. */
export const EMPTY_KNOCK: KnockMessage = { kind: "knock", body: new Uint8Array(0) };

/** Node ids are random, so no member has this one and no member refuses it as a duplicate. */
export const ANONYMOUS: NodeId = "0000000000000000";

type KnockPorts = Pick<ConnectionPorts, "transport" | "clock" | "hello">;

export interface KnockAnswer {
  /** The hello of the responding node. */
  readonly hello: Hello;
  readonly reply: KnockReply | FailedReply;
}

/** Rejects with `LinkRefusedError`, `DecodeError` or an error that says what happened. */
export async function knock(
  ports: KnockPorts,
  address: PeerAddress,
  message: KnockMessage,
  timeoutMs: number,
): Promise<KnockAnswer> {
  const { transport, clock } = ports;
  const hello: Hello = { ...ports.hello(), purpose: "knock" };
  const deadlineMs = clock.monoMs() + timeoutMs;
  const answer = Promise.withResolvers<Uint8Array>();
  answer.promise.catch(() => undefined); // the link may end before this is awaited
  let link = undefined as Link | undefined; // set by a callback
  const welcome = await transport.connect(address, encodeHello(hello), timeoutMs, (opened) => {
    link = opened;
    return { message: answer.resolve, ended: (reason) => answer.reject(new Error(reason)) };
  });
  const late = (): void => answer.reject(new Error(`no response within ${timeoutMs} ms`));
  const timer = clock.after(Math.max(0, deadlineMs - clock.monoMs()), late);
  try {
    const theirs = decodeHello(welcome);
    const version = agree(hello, theirs);
    link?.send(questionOf(message, version, deadlineMs - clock.monoMs()));
    return { hello: theirs, reply: replyOf(await answer.promise, version) };
  } finally {
    timer.cancel();
    link?.close();
  }
}

/**
 * Knocks as a node without an id and without a cluster. A node of any cluster with this one's name responds. A knock
 * under this node's own id could end a copy of it. The hello has `mark` as its incarnation.
 */
export function knockAnonymously(
  ports: KnockPorts,
  address: PeerAddress,
  timeoutMs: number,
  { message = EMPTY_KNOCK, mark = 0 }: { message?: KnockMessage; mark?: number } = {},
): Promise<KnockAnswer> {
  const nobody = { nodeId: ANONYMOUS, incarnation: mark, clusterId: NO_CLUSTER };
  const hello = (): Hello => ({ ...ports.hello(), ...nobody });
  return knock({ ...ports, hello }, address, message, timeoutMs);
}

/** Returns the protocol version of the link. */
function agree(ours: Hello, theirs: Hello): number {
  const refusal = objection(ours, theirs);
  const version = commonVersion(ours.versions, theirs.versions);
  if (refusal !== undefined || version === undefined)
    throw new Error(`Cannot ask node "${theirs.nodeId}": ${refusal?.message}`);
  return version;
}

function questionOf(message: KnockMessage, version: number, budgetMs: number): Uint8Array {
  const batch = beginBatch(message.body.length + 32, version);
  const start = batch.length;
  writeRequestFrame(batch, REQUEST_ID, message);
  setBudget(batch, start, budgetMs);
  return sealBatch(batch);
}

function replyOf(bytes: Uint8Array, version: number): KnockReply | FailedReply {
  const frames = new FrameReader(bytes, version);
  if (!frames.next() || !frames.isReply || frames.id !== REQUEST_ID)
    throw new DecodeError("Cannot take message: it is a response to no pending request");
  const reply = frames.readReply();
  if (reply.kind === "knock" || reply.kind === "failed") return reply;
  throw new DecodeError(`Cannot take reply: want knock, got ${reply.kind}`);
}
