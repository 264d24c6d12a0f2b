/**
 * The server side of peer requests. It decides which nodes may connect, and holds the state that all links share.
 * `peer-server-link.ts` handles the requests of one link.
 *
 * A hello is checked in this order: its format (400), a common version (426), cluster name and id (421), another live
 * process with this node id (409), and the limit on links (503). The link of a knock may be used for nothing else.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { attempt } from "../../base/errors.ts";
import type { Stages } from "../../base/concurrency/stages.ts";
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

/** The limit for the links of members and of knocks together. A further one is told to retry. */
export const LINKS_MAX = 4096;

export interface PeerServerOptions extends Pick<
  ServerLinkContext,
  "clock" | "logger" | "handler" | "compression" | "onInbound"
> {
  readonly transport: Transport;
  /** This node's current hello. */
  hello(): Hello;
  /** The node's name in the layouts; undefined if they do not contain it. */
  nameOf?(node: NodeId): string | undefined;
  /** Is another process alive that has this node id? The incarnation tells them apart. */
  isDuplicate?(node: NodeId, incarnation: number): boolean;
  isRemoved?(node: NodeId): boolean;
  /** Called with the hello of each knock that is accepted. */
  onKnock?(hello: Hello): void;
  /** While this is true every link is refused with 503, so that no other node sees our hello. */
  isHidden?(): boolean;
  readonly stages: Stages;
}

export class PeerServer {
  readonly counters = new ServerCounters();
  readonly times = newPeerTimes();
  private readonly options: PeerServerOptions;
  private readonly context: ServerLinkContext;
  private readonly links = new Set<ServerLink>();
  private readonly refusals: MinuteLog;
  private isClosed = false;

  /** Starts to accept links. */
  constructor(options: PeerServerOptions) {
    const { clock, logger, transport, stages } = options;
    this.options = options;
    this.refusals = new MinuteLog(logger, "peer_refused");
    this.context = {
      ...options,
      counters: this.counters,
      times: this.times,
      turn: new FlushTurn(clock, stages),
      receiving: stages.define("receive", (links) => {
        for (const link of links) link.receive();
      }),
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
    if (hello.purpose === "knock") this.options.onKnock?.(hello);
    const ours = this.#helloFor(hello);
    return {
      kind: "accepted",
      hello: encodeHello(ours),
      open: (link) => this.open(link, ours, hello),
    };
  }

  /** The version may have risen with a member's removal. That member may only exchange layouts, to learn of it. */
  #helloFor({ nodeId }: Hello): Hello {
    const ours = this.options.hello();
    return this.options.isRemoved?.(nodeId) === true ? { ...ours, versions: VERSIONS } : ours;
  }

  private refusalFor(theirs: Hello, certified: readonly string[] | undefined): Refusal | undefined {
    if (this.isClosed || this.options.isHidden?.() === true) return NOT_NOW;
    const { nodeId, incarnation } = theirs;
    const refusal =
      objection(this.#helloFor(theirs), theirs) ??
      uncertified(certified, this.options.nameOf?.(nodeId));
    if (refusal !== undefined) return refusal;
    if (this.options.isDuplicate?.(nodeId, incarnation) === true) return DUPLICATE_NODE_ID;
    return this.links.size >= LINKS_MAX ? NOT_NOW : undefined;
  }

  private refuse(refusal: Refusal, hello: Hello | undefined, from: PeerAddress): RefusedLink {
    const { status, code } = refusal;
    this.counters.refusedLinks++;
    // A "not now" is temporary, so it is not logged.
    if (refusal !== NOT_NOW)
      this.refusals.note(this.options.clock.monoMs(), { from, peer: hello?.nodeId, status, code });
    return refusedLink(refusal, this.options.hello().versions);
  }

  private open(link: Link, ours: Hello, hello: Hello): LinkEvents {
    // Besides its knocks, a member has one link to this node. An earlier one is dead, even if it was never closed.
    if (hello.purpose === "member")
      for (const earlier of this.links)
        if (earlier.node === hello.nodeId && !earlier.mayOnlyKnock) earlier.close();
    const version = commonVersion(ours.versions, hello.versions)!; // there was no objection
    const served = new ServerLink(link, hello, version, this.context);
    this.links.add(served);
    return served;
  }

  /** After a pause of this process, the requesters may have timed out. */
  dropQueued(): void {
    for (const link of this.links) link.dropQueued();
  }

  dropLinks(isUnwanted: (node: NodeId, version: number) => boolean): void {
    for (const link of this.links) if (isUnwanted(link.node, link.version)) link.close();
  }

  dropAllLinks(): void {
    for (const link of this.links) link.close();
  }

  close(): void {
    this.isClosed = true;
    this.context.turn.close();
    this.dropAllLinks();
  }
}
