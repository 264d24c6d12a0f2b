/**
 * Requests about the cluster itself. Each has a topic, and a body whose format the topic's own file defines. The
 * response is a body too. Some topics share a kind of message on the wire, which only this file needs to know.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { HutchError } from "../../base/errors.ts";
import type { Message } from "../../base/encoding/message-table.ts";
import type { NodeId } from "../../gossip/member.ts";
import { errorOfReply } from "./peer-failure.ts";
import {
  type Caller,
  EXCHANGE_TOPICS,
  PeerError,
  type PeerPriority,
  type PeerReply,
  type PeerRequest,
  REPAIR_TOPICS,
  type TOPIC_KINDS,
} from "./peer-messages.ts";

export type Topic =
  (typeof EXCHANGE_TOPICS)[number] | (typeof REPAIR_TOPICS)[number] | keyof typeof TOPIC_KINDS;

export interface Question {
  readonly topic: Topic;
  readonly body: Uint8Array;
}

/** Throws `DecodeError` for a malformed body, and `HutchError` for a request that cannot be served now. */
export type Answerer = (body: Uint8Array, from: NodeId, budgetMs: number) => Promise<Uint8Array>;
export type Topics = Readonly<Partial<Record<Topic, Answerer>>>;

/**
 * Returns the body of the response. Rejects with `PeerError` if there is none, or with the other node's `HutchError`.
 */
export async function ask(
  peers: Caller,
  node: NodeId,
  question: Question,
  timeoutMs: number,
  priority: PeerPriority,
): Promise<Uint8Array> {
  return bodyOf(await peers.call(node, requestOf(question), timeoutMs, priority), question.topic);
}

/** Throws the other node's `HutchError`. */
export function bodyOf(reply: PeerReply, topic: Topic): Uint8Array {
  if (reply.kind === "failed") throw errorOfReply(reply);
  if ("body" in reply) return reply.body;
  throw new HutchError("internal", `Cannot read the response to ${topic}: a ${reply.kind}`);
}

/** The error for the sender of a request that could not be served. */
export function refusalOf(cause: unknown): unknown {
  if (!(cause instanceof DecodeError)) return cause;
  return new HutchError("bad-request", cause.message, { cause });
}

/** Like `ask`, but returns `undefined` for a missing response, a refusal, or a malformed response. */
export async function hear<Answer>(
  peers: Caller,
  node: NodeId,
  question: Question,
  answer: Pick<Message<Answer>, "decode">,
  timeoutMs: number,
  priority: PeerPriority,
): Promise<Answer | undefined> {
  try {
    return answer.decode(await ask(peers, node, question, timeoutMs, priority));
  } catch (thrown) {
    if (isExpected(thrown)) return undefined;
    throw thrown;
  }
}

/** Asks all nodes in parallel. A node that does not respond is missing from the result. */
export async function survey<Answer>(
  nodes: readonly NodeId[],
  ask: (node: NodeId) => Promise<Answer | undefined> | Answer | undefined,
): Promise<ReadonlyMap<NodeId, Answer>> {
  const answers = new Map<NodeId, Answer>();
  const askOne = async (node: NodeId): Promise<void> => {
    const answer = await ask(node);
    if (answer !== undefined) answers.set(node, answer);
  };
  await Promise.all(nodes.map(askOne));
  return answers;
}

function requestOf({ topic, body }: Question): PeerRequest {
  if (isOneOf(EXCHANGE_TOPICS, topic)) return { kind: "exchange", topic, body };
  if (isOneOf(REPAIR_TOPICS, topic)) return { kind: "repair", topic, body };
  return { kind: topic, body } as PeerRequest; // the compiler compares only 25 kinds one by one
}

function isOneOf<One extends Topic>(topics: readonly One[], topic: Topic): topic is One {
  return (topics as readonly Topic[]).includes(topic);
}

/** True for a failure of the peer, the network, the store or a message. Any other error is a bug. */
export function isExpected(thrown: unknown): boolean {
  return (
    thrown instanceof PeerError || thrown instanceof HutchError || thrown instanceof DecodeError
  );
}
