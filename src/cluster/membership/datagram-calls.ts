/**
 * Small requests to a member over UDP, for when its link may be the problem, or would cost too much. TCP backs off for
 * seconds under packet loss, and stalls for good behind a packet that exceeds the MTU. A request is repeated until its
 * response arrives, so it must be idempotent.
 *
 *   0x80 | crc32 of all that follows u32 | cluster id 16 | kind u8 | sender 8 | receiver 8 | call id u32 | body
 *
 * The first byte tells these datagrams from those of gossip, whose socket and encryption they share.
 */
import { EMPTY_BYTES, equalBytes } from "../../base/bytes.ts";
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import {
  choice,
  message,
  node,
  raw,
  rest,
  struct,
  u32,
} from "../../base/encoding/message-table.ts";
import { attempt } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import { crc32 } from "../../kernels/kernels.ts";
import { unattended } from "../../ports/logger.ts";
import type { Datagrams } from "../../ports/transport.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { CLUSTER_ID_BYTES } from "../peers/peer-protocol.ts";

const MARK = 0x80;
/** Frozen: indexes are on the wire. A node ignores a kind that it does not know. */
export const CALL_KINDS = ["lease", "response", "hints"] as const;
type CallKind = (typeof CALL_KINDS)[number];
type Topic = Exclude<CallKind, "response">;
type Answerer = (body: Uint8Array, from: NodeId) => Promise<Uint8Array>;

export const CALL_DATAGRAM = message(struct({ crc: u32, content: rest }), MARK);
export const CALL_CONTENT = message(
  struct({
    clusterId: raw(CLUSTER_ID_BYTES),
    kind: choice(CALL_KINDS, "kind"),
    sender: node,
    receiver: node,
    id: u32,
    body: rest,
  }),
);

export class DatagramCalls {
  /** Serves the requests of members. An empty request is an echo, and does not come here. */
  readonly answerers: Partial<Record<Topic, Answerer>> = {};
  readonly #node: LocalNode;
  readonly #datagrams: Datagrams;
  /** By member and call id. The callers bound their number. */
  readonly #pending = new Map<string, (body: Uint8Array | undefined) => void>();

  constructor(local: LocalNode, datagrams: Datagrams) {
    this.#node = local;
    this.#datagrams = datagrams;
  }

  /** Returns `undefined` if no response has come in time. */
  async call(
    to: NodeId,
    body: Uint8Array,
    timeoutMs: number,
    repeatMs: number,
    topic: Topic = "lease",
  ): Promise<Uint8Array | undefined> {
    const { clock, ports } = this.#node;
    const id = ports.random.u32();
    const untilMs = clock.monoMs() + timeoutMs;
    let response: Uint8Array | undefined;
    while (response === undefined && clock.monoMs() < untilMs)
      response = await this.#callOnce(to, id, topic, body, repeatMs);
    return response;
  }

  /** One empty request, which is not repeated. */
  echo(to: NodeId, timeoutMs: number): Promise<Uint8Array | undefined> {
    return this.#callOnce(to, this.#node.ports.random.u32(), "lease", EMPTY_BYTES, timeoutMs);
  }

  #callOnce(
    to: NodeId,
    id: number,
    topic: Topic,
    body: Uint8Array,
    timeoutMs: number,
  ): Promise<Uint8Array | undefined> {
    return new Promise((resolve) => {
      const end = (response: Uint8Array | undefined): void => {
        timer.cancel();
        this.#pending.delete(`${to}/${id}`);
        resolve(response);
      };
      const timer = this.#node.clock.after(timeoutMs, () => end(undefined));
      this.#pending.set(`${to}/${id}`, end);
      this.#send(to, id, topic, body);
    });
  }

  /** Returns false for a datagram that is no intact call to this node. */
  receive(bytes: Uint8Array): boolean {
    if (bytes[0] !== MARK) return false;
    const { identity, logger, view } = this.#node;
    const call = attempt(DecodeError, () => {
      const { crc, content } = CALL_DATAGRAM.decode(bytes);
      return crc === crc32(content) ? CALL_CONTENT.decode(content.slice()) : undefined;
    });
    if (call?.receiver !== view.self || !equalBytes(call.clusterId, identity.clusterId))
      return false;
    const { kind, sender, id, body } = call;
    if (kind === "response") this.#pending.get(`${sender}/${id}`)?.(body);
    else if (view.members.has(sender))
      void unattended(logger, "datagram_not_answered", async () => {
        const response = body.length === 0 ? body : await this.answerers[kind]?.(body, sender);
        if (response !== undefined) this.#send(sender, id, "response", response);
      });
    return true;
  }

  #send(receiver: NodeId, id: number, kind: CallKind, body: Uint8Array): void {
    const { view, identity } = this.#node;
    const address = view.addressOf(receiver);
    if (address === undefined) return;
    const head = { clusterId: identity.clusterId, kind, sender: view.self, receiver, id };
    const content = CALL_CONTENT.encode({ ...head, body });
    this.#datagrams.send(address, CALL_DATAGRAM.encode({ crc: crc32(content), content }));
  }
}
