/**
 * Carries the question of a syncing node, "do you hold hints for me?", to one member (`syncing.ts`). In a large cluster
 * it travels as a datagram where no link is open, because a connection to every member would be most of a start's cost.
 *
 * Invariant (fresh answers): a datagram only ever stands for a response. Its silence proves nothing, so a member is
 * given up only after a link has failed too. These also go by link:
 *
 * - the first few members, so that a node which cannot call, or is a duplicate, finds that out
 * - a member that has dropped hints, because it remembers what it has told, and a datagram may arrive twice
 * - all members, if links are authenticated and datagrams are not
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import {
  type Message,
  type ValueOf,
  message,
  struct,
  u64,
} from "../../base/encoding/message-table.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { LINKS_KEPT, type PeerClient } from "../peers/peer-client.ts";
import type { HintsHeldMessage, HintsHeldReply, PeerReply } from "../peers/peer-messages.ts";
import type { DatagramCalls } from "./datagram-calls.ts";

/** So many of the members that follow this node are always asked by link. */
export const LINKED_MEMBERS = 4;
const DATAGRAMS_PER_QUESTION = 2;

const QUESTION_FIELDS = struct({ incarnation: u64 });
export const HINTS_QUESTION: Message<ValueOf<typeof QUESTION_FIELDS>> = message(QUESTION_FIELDS);
/** An empty response asks for a link instead. */
const ANSWER_FIELDS = struct({ count: u64, lastGeneration: u64 });
export const HINTS_ANSWER: Message<ValueOf<typeof ANSWER_FIELDS>> = message(ANSWER_FIELDS);

/** The questions of one attempt to catch up. */
export class HintQuestions {
  readonly #node: LocalNode;
  readonly #peers: PeerClient;
  readonly #calls: DatagramCalls;
  /** The members for which no datagram will do. */
  readonly #linked: Set<NodeId>;

  /** @param areLinksInDoubt only a link can tell whether this node may serve */
  constructor(node: LocalNode, peers: PeerClient, calls: DatagramCalls, areLinksInDoubt: boolean) {
    const { following } = node.view;
    this.#node = node;
    this.#peers = peers;
    this.#calls = calls;
    this.#linked = new Set(areLinksInDoubt ? following : following.slice(0, LINKED_MEMBERS));
  }

  opensLink(member: NodeId): boolean {
    return !this.#peers.isConnected(member) && this.#needsLink(member);
  }

  #needsLink(member: NodeId): boolean {
    const { config, view } = this.#node;
    if (view.planned.size <= LINKS_KEPT || !config.trustsDatagrams) return true;
    if (this.#linked.has(member) || !view.isUp(member)) return true;
    return this.#peers.isConnected(member) || this.#peers.cannotCall(member);
  }

  /** Returns `undefined` if the member has to be asked again. Rejects if its link has failed. */
  async ask(member: NodeId, timeoutMs: number): Promise<HintsHeldReply | undefined> {
    if (!this.#needsLink(member)) return this.#askByDatagram(member, timeoutMs);
    const reply = await this.#call(member, false, timeoutMs);
    return reply.kind === "hints-held" ? reply : undefined;
  }

  /** Tells a member that has dropped hints that it need not report them again. */
  async tellRepaired(member: NodeId, timeoutMs: number): Promise<void> {
    await this.#call(member, true, timeoutMs);
  }

  #call(member: NodeId, isRepaired: boolean, timeoutMs: number): Promise<PeerReply> {
    const { view, id } = this.#node;
    const incarnation = view.incarnationOf(id);
    const question: HintsHeldMessage = { kind: "hints-held", incarnation, isRepaired };
    return this.#peers.call(member, question, timeoutMs, "replica");
  }

  async #askByDatagram(member: NodeId, timeoutMs: number): Promise<HintsHeldReply | undefined> {
    const { view, id } = this.#node;
    const question = HINTS_QUESTION.encode({ incarnation: view.incarnationOf(id) });
    const repeatMs = timeoutMs / DATAGRAMS_PER_QUESTION;
    const answer = await this.#calls.call(member, question, timeoutMs, repeatMs, "hints");
    if (answer !== undefined && answer.length > 0)
      return { kind: "hints-held", isIncomplete: false, ...HINTS_ANSWER.decode(answer) };
    // A member that nobody has heard yet is probably still starting, and gossip marks it down otherwise.
    if (answer !== undefined || view.incarnationOf(member) > 0) this.#linked.add(member);
    return undefined;
  }
}

/** The response to a datagram. @param reply `undefined` if the member has to ask by link */
export function encodeHintsAnswer(reply: HintsHeldReply | undefined): Uint8Array {
  return reply === undefined ? EMPTY_BYTES : HINTS_ANSWER.encode(reply);
}
