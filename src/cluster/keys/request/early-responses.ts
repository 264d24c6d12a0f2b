/**
 * A replica that forwards a write is also its second acknowledgement, and need not wait for the coordinator to hear
 * that (docs/internals/decisions/writes.md#one-round-trip).
 *
 *   forwarder --- write, ticket ------------> coordinator
 *             <-- the ordinary merge, ticket --
 *             <-- notice, ticket ------------- after the coordinator's own sync
 *
 * Invariant: the forwarder responds on a notice only if it has answered `stored` to the merge with the same ticket.
 * Both disks then have the write with its idempotency entry, and the coordinator would respond with the same result.
 * Nothing is stored from a notice, because that would bypass the refusal of a rival coordinator's merge.
 *
 * A notice is used only if the level needs two replicas. A link below 1 ms or a saturated node gets none, because it
 * would cost more than it saves. A node is saturated when its writes in flight exceed three plus its distance from the
 * coordinator in milliseconds.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { SlotMap } from "../../../base/collections/slots.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import { message, struct, varint } from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { CoordinatedReply, PeerReply } from "../../peers/peer-messages.ts";
import { anyReply } from "../../peers/relay-messages.ts";
import type { Topics } from "../../peers/topics.ts";

const FORMAT = 1;
export const NOTICE = message(struct({ ticket: varint, reply: anyReply }), FORMAT);

/** On a shorter link, a notice costs more than it saves. */
const DISTANCE_MS_MIN = 1;
/** The distance that is assumed of a link that has carried only forwarded writes lately. */
const UNKNOWN_DISTANCE_MS = 2;
/** With more writes in flight than this, and one for each ms of distance, they mostly wait for a processor. */
const IN_FLIGHT_MAX = 3;
/** A longer record is not sent once more. */
const NOTICE_BYTES_MAX = 16 * 1024;
/** The coordinator's reply follows in any case, so a lost notice costs only time. */
const UNHEEDED: Waiter<PeerReply> = { resolve: () => undefined, reject: () => undefined };

interface Ticket {
  readonly coordinator: NodeId;
  readonly waiter: Waiter<PeerReply>;
  isStored: boolean;
  notice: PeerReply | undefined;
}

type NodeParts = NodeWith<"config" | "peers" | "ports" | "work">;

export class EarlyResponses {
  readonly topics: Topics = { notice: async (body, from) => this.#noticed(body, from) };
  /** The writes that this node has answered on a notice. */
  count = 0;
  readonly #node: NodeParts;
  /** At most one for each admitted write. */
  readonly #tickets = new SlotMap<number, Ticket>();
  /** It starts at random, so that a message for an earlier process of this node matches no ticket. */
  #lastTicket: number | undefined;

  constructor(node: NodeParts) {
    this.#node = node;
  }

  /** Returns 0 where a notice does not pay. The waiter may get the coordinator's reply early, until `close`. */
  open(coordinator: NodeId, waiter: Waiter<PeerReply>): number {
    const { config, peers, ports, work } = this.#node;
    const distanceMs = peers.delayOf(coordinator)?.possible.distanceMs ?? UNKNOWN_DISTANCE_MS;
    const isBusy = work.foreground.inFlight > IN_FLIGHT_MAX + distanceMs;
    if (distanceMs < DISTANCE_MS_MIN || isBusy || !config.isDurable) return 0;
    this.#lastTicket = (this.#lastTicket ?? ports.random.u32() * 2 ** 20) + 1;
    this.#tickets.set(this.#lastTicket, {
      coordinator,
      waiter,
      isStored: false,
      notice: undefined,
    });
    return this.#lastTicket;
  }

  close(ticket: number): void {
    this.#tickets.delete(ticket);
  }

  /** Stands before the waiter of a merge, to see this node's answer exactly as the coordinator gets it. */
  beforeAnswer(number: number, from: NodeId, waiter: Waiter<PeerReply>): Waiter<PeerReply> {
    return {
      resolve: (answer) => {
        waiter.resolve(answer);
        // The coordinator may need a second round (`replicated/second-round.ts`).
        const isStored = answer.kind === "stored" && answer.holdsUnseen !== true;
        this.#advance(number, from, { isStored });
      },
      reject: (thrown) => waiter.reject(thrown),
    };
  }

  #noticed(body: Uint8Array, from: NodeId): Uint8Array {
    const { ticket, reply } = NOTICE.decode(body);
    this.#advance(ticket, from, { notice: reply });
    return EMPTY_BYTES;
  }

  #advance(number: number, from: NodeId, news: Partial<Ticket>): void {
    const ticket = this.#tickets.get(number);
    if (ticket?.coordinator !== from) return;
    const { isStored, notice, waiter } = Object.assign(ticket, news);
    if (!isStored || notice === undefined) return;
    this.count++;
    waiter.resolve(notice);
  }

  /** The coordinator's side. `reply` counts the forwarder's acknowledgement already. */
  notify(forwarder: NodeId, ticket: number, reply: CoordinatedReply): void {
    if (reply.record.length + reply.result.length > NOTICE_BYTES_MAX) return;
    const { config, peers } = this.#node;
    const body = NOTICE.encode({ ticket, reply });
    peers.send(forwarder, { kind: "notice", body }, config.replicaTimeoutMs, "client", UNHEEDED);
  }
}
