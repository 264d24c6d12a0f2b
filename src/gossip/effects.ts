/**
 * The effects that `Membership` requests. It sends nothing itself, and returns this list instead. The driver
 * (`cluster/membership/gossip-service.ts`) executes it in this order: datagrams, then the view, then everything else.
 */
import type { Member, MemberRecord, NodeId } from "./member.ts";
import type { Entry } from "./member-table.ts";

export interface Outgoing {
  /** `host:port`. */
  readonly to: string;
  readonly bytes: Uint8Array;
}

/** A member whose record or liveness has changed. */
export interface MemberChange {
  readonly id: NodeId;
  /** `undefined` for a member that the layout has just added. */
  readonly before: Member | undefined;
  /** `undefined` for a member that has left. */
  readonly after: Member | undefined;
}

/**
 * `node` holds a different state, which has to be exchanged over HTTP/2. This is repeated at intervals while the
 * difference lasts.
 */
export interface Stale {
  readonly node: NodeId;
  readonly topic: "members" | "layout" | "buckets";
}

/** A claim under a node id that gossip alone cannot verify. */
export interface Doubt {
  readonly id: NodeId;
  readonly address: string;
  readonly incarnation: number;
  /**
   * - `far-future`: its generation is more than a day ahead. Connect, and call `markAlive` with the incarnation of its
   *   handshake.
   * - `superseded`: a later generation of this node is running. Connect, and stop this process if the handshake agrees.
   * - `duplicate`: two processes announce different records under one incarnation.
   */
  readonly kind: "far-future" | "superseded" | "duplicate";
}

/** A probe has reached its member, but only by a repeated ping or through a helper. */
export interface LostPings {
  readonly member: NodeId;
  readonly lost: "first" | "all";
}

/**
 * The result of one call of `Membership`: first the effects for the driver, then the datagrams that the call still has
 * to build.
 */
export class Effects {
  readonly datagrams: Outgoing[] = [];
  readonly changes: MemberChange[] = [];
  readonly stale: Stale[] = [];
  readonly doubts: Doubt[] = [];
  /**
   * Other nodes had declared this node down and hold hints for it, so it must enter `syncing`. It has already refuted.
   */
  wasDeclaredDown = false;
  /** A single member has declared this node down, and may be the faulty one itself (`accusers.ts`). */
  accuser: NodeId | undefined = undefined;
  /** The member that has sent the current datagram, and whether it fails to open links to this node. */
  sender: { readonly id: NodeId; readonly cannotCall: boolean } | undefined = undefined;
  /** The current datagram has the id of another cluster. */
  isForeign = false;
  /** The current datagram has ended a probe that lost pings. */
  lostPings: LostPings | undefined = undefined;
  /** This node's record after a refutation. Handshakes must show it from now on. */
  refutedAs: MemberRecord | undefined = undefined;

  readonly nowMs: number;
  /** Members that have to learn of the accusations against them. */
  readonly toTell = new Set<Entry>();
  /** Members that others could not reach. */
  readonly toProbe = new Set<Entry>();
  /** This node's record has changed, and some members get it at once instead of with the next probe. */
  hasOwnNews = false;
  /** The sender of the current datagram has to get this node's record. */
  owesRecord = false;

  constructor(nowMs: number) {
    this.nowMs = nowMs;
  }
}
