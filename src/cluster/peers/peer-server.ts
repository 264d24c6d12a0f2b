/**
 * Answers other nodes: decides who may connect, and holds what all links share; one link's requests are
 * `peer-server-link.ts`.
 *
 * A hello is checked in this order: its format (400), a common version (426), cluster name and id (421), whether
 * another process with this node id is alive (409), room for one more link (503). A link for a knock may do nothing
 * else.
 */
import { DecodeError } from "../../base/byte-reader.ts";
import { attempt } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import { MinuteLog } from "../../ports/minute-log.ts";
import type {
  AcceptedLink,
  Link,
  LinkEvents,
  PeerAddress,
  RefusedLink,
  Transport,
} from "../../ports/transport.ts";
import { FlushTurn } from "./peer-flush.ts";
import { newPeerTimes } from "./peer-link.ts";
import { commonVersion, decodeHello, encodeHello, type Hello, VERSIONS } from "./peer-protocol.ts";
import {
  BAD_HELLO,
  DUPLICATE_NODE_ID,
  NOT_NOW,
  objection,
  refusedLink,
  type Refusal,
  uncertified,
} from "./peer-refusal.ts";
import { ServerCounters, ServerLink, type ServerLinkContext } from "./peer-server-link.ts";

/** Of members and of those that knock together; the next one is told to come back. */
export const LINKS_MAX = 4096;

export interface PeerServerOptions extends Pick<
  ServerLinkContext,
  "clock" | "logger" | "handler" | "onInbound"
> {
  readonly transport: Transport;
  /** What this node says of itself now. */
  hello(): Hello;
  /** What the layouts call the node; undefined for one that they do not name. */
  nameOf?(node: NodeId): string | undefined;
  /** Is another process alive that has this node id? The incarnation tells them apart. */
  isDuplicate?(node: NodeId, incarnation: number): boolean;
  /** While this is true every link is refused with 503, so that no other node sees our hello. */
  isHidden?(): boolean;
  /** See `FlushTurn`. */
  readonly scheduleFlush?: (run: () => void) => void;
}

export class PeerServer {
  readonly counters = new ServerCounters();
  readonly times = newPeerTimes();
  private readonly options: PeerServerOptions;
  private readonly context: ServerLinkContext;
  private readonly links = new Set<ServerLink>();
  private readonly refusals: MinuteLog;
  private isClosed = false;

  /** Answers from now on. */
  constructor(options: PeerServerOptions) {
    const { clock, logger, transport, scheduleFlush } = options;
    this.options = options;
    this.refusals = new MinuteLog(logger, "peer_refused");
    this.context = {
      ...options,
      counters: this.counters,
      times: this.times,
      turn: new FlushTurn(clock, scheduleFlush),
      onEnded: (link) => void this.links.delete(link),
    };
    transport.onConnect((hello, from, certified) => this.accept(hello, from, certified));
  }

  get linkCount(): number {
    return this.links.size;
  }

  private accept(
    bytes: Uint8Array,
    from: PeerAddress,
    certified: readonly string[] | undefined,
  ): AcceptedLink | RefusedLink {
    const hello = attempt(DecodeError, () => decodeHello(bytes));
    const refusal = hello === undefined ? BAD_HELLO : this.refusalFor(hello, certified);
    if (hello === undefined || refusal !== undefined)
      return this.refuse(refusal ?? BAD_HELLO, hello, from);
    return {
      kind: "accepted",
      hello: encodeHello(this.options.hello()),
      open: (link) => this.open(link, hello),
    };
  }

  private refusalFor(theirs: Hello, certified: readonly string[] | undefined): Refusal | undefined {
    if (this.isClosed || this.options.isHidden?.() === true) return NOT_NOW;
    const { nodeId, incarnation } = theirs;
    const refusal =
      objection(this.options.hello(), theirs) ??
      uncertified(certified, this.options.nameOf?.(nodeId));
    if (refusal !== undefined) return refusal;
    if (this.options.isDuplicate?.(nodeId, incarnation) === true) return DUPLICATE_NODE_ID;
    return this.links.size >= LINKS_MAX ? NOT_NOW : undefined;
  }

  private refuse(refusal: Refusal, hello: Hello | undefined, from: PeerAddress): RefusedLink {
    const { status, code } = refusal;
    this.counters.refusedLinks++;
    // A node that is told "not now" is welcome a moment later.
    if (refusal !== NOT_NOW)
      this.refusals.note(this.options.clock.monoMs(), { from, peer: hello?.nodeId, status, code });
    return refusedLink(refusal, this.options.hello().versions);
  }

  private open(link: Link, hello: Hello): LinkEvents {
    // A member has one link here: an earlier one is over, even where nobody has told us.
    if (hello.purpose === "member")
      for (const earlier of this.links) if (earlier.node === hello.nodeId) earlier.close();
    const version = commonVersion(VERSIONS, hello.versions)!; // there was no objection
    const served = new ServerLink(link, hello, version, this.context);
    this.links.add(served);
    return served;
  }

  /** After a pause of this process: the askers have given up. */
  dropAllLinks(): void {
    for (const link of this.links) link.close();
  }

  close(): void {
    this.isClosed = true;
    this.context.turn.close();
    this.dropAllLinks();
  }
}
