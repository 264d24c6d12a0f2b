/**
 * The outgoing connection to one peer. It is opened on demand, verified, and reopened after it has ended.
 *
 *   idle --poke--> connecting --hello is right--> open
 *     ^                |                           |
 *     +-- backing off -+<--------- ended ----------+        only failed attempts back off
 *
 * After failed attempt n, the next one starts on demand, no sooner than random(0, min(2 s, 50 ms x 2^n)) later (full
 * jitter). The other side must be the intended node, because addresses get reused.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { messageOf } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Random } from "../../ports/random.ts";
import {
  type Link,
  LinkRefusedError,
  type PeerAddress,
  type Transport,
} from "../../ports/transport.ts";
import {
  commonVersion,
  decodeHello,
  encodeHello,
  type Hello,
  type VersionRange,
} from "./peer-protocol.ts";
import { BAD_HELLO, objection, readRefusal, type Refusal, uncertified } from "./peer-refusal.ts";

export const CONNECT_TIMEOUT_MS = 1000;
const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 2000;
/** 50 ms x 2^6 is above the cap. */
const DOUBLINGS_MAX = 6;

const WRONG_NODE: Refusal = {
  status: 421,
  code: "wrong-node",
  message: "another node responds at this address",
};

export interface ConnectionPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly transport: Transport;
  /** This node's current hello, as a member. */
  hello(): Hello;
  /** Where the node was last seen, or `undefined`. */
  addressOf(node: NodeId): PeerAddress | undefined;
  /** The node's name in the layouts, which its certificate has to contain. */
  nameOf?(node: NodeId): string | undefined;
  /** The factor by which a slow node extends an attempt to connect, so that it need not repeat that work. */
  slowness?(): number;
}

/** The events that the owning `PeerLink` receives. */
export interface ConnectionEvents {
  opened(): void;
  /** An attempt failed. */
  failed(): void;
  message(bytes: Uint8Array): void;
  /** An open link is gone. */
  ended(reason: string): void;
}

/** The peer's wall clock showed `wallMs` between the two monotonic times. */
export interface ClockRefusal {
  readonly wallMs: number;
  readonly dialedMs: number;
  readonly refusedMs: number;
}

interface Attempt {
  readonly address: PeerAddress;
  link: Link | undefined;
}

export class PeerConnection {
  /** Whether the last attempt failed; nothing is known before the first. */
  hasFailed = false;
  /** The last attempt was refused, because no process listens at the address. */
  isRefused = false;
  /** The protocol versions that the peer announced when it last accepted a link. */
  peerVersions: VersionRange | undefined;
  /** The protocol version of the batches on the link. */
  version = 0;
  /** When the last attempt began. */
  dialedMs = 0;
  /** The last refusal because of the time, unless a link has been opened since. */
  clockRefusal: ClockRefusal | undefined;
  private readonly node: NodeId;
  private readonly ports: ConnectionPorts;
  private readonly events: ConnectionEvents;
  /** The current attempt. Superseded attempts are closed when they complete. */
  private attempt: Attempt | undefined;
  private link: Link | undefined;
  /** The reason why the peer rejected the link. */
  private refusal: Refusal | undefined;
  private failures = 0;
  private retryAtMs = -1;

  constructor(node: NodeId, ports: ConnectionPorts, events: ConnectionEvents) {
    this.node = node;
    this.ports = ports;
    this.events = events;
  }

  get isOpen(): boolean {
    return this.link !== undefined;
  }

  get isConnecting(): boolean {
    return this.attempt !== undefined && this.link === undefined;
  }

  get bufferedBytes(): number {
    return this.link?.bufferedBytes ?? 0;
  }

  /** Starts to connect if that is due. Returns false during a backoff, when no link can be expected. */
  poke(nowMs: number): boolean {
    if (this.attempt !== undefined) return true;
    if (nowMs < this.retryAtMs) return false;
    return this.connect();
  }

  /** Starts to connect even during a backoff. The last failure counts until the attempt has succeeded. */
  hurry(nowMs: number): void {
    this.retryAtMs = -1;
    this.poke(nowMs);
  }

  /** Clears the failures because the peer is reported up, and closes a link to its former address. */
  retryNow(): void {
    this.failures = 0;
    this.retryAtMs = -1;
    this.hasFailed = false;
    this.isRefused = false;
    const address = this.ports.addressOf(this.node);
    if (this.attempt !== undefined && this.attempt.address !== address) this.drop("has moved");
  }

  /** True if the link should be replaced. */
  get isWorn(): boolean {
    return this.link?.isWorn === true;
  }

  /** Replaces an idle link, without reporting that it ended. */
  renew(): void {
    const { attempt } = this;
    this.attempt = undefined;
    this.link = undefined;
    attempt?.link?.close();
    this.connect();
  }

  send(message: Uint8Array): void {
    this.link?.send(message);
  }

  /** Ends the link or the attempt; the next call opens another. */
  drop(reason: string): void {
    const { attempt, link } = this;
    this.attempt = undefined;
    this.link = undefined;
    attempt?.link?.close();
    if (link !== undefined) this.events.ended(reason);
    else if (attempt !== undefined) this.events.failed();
  }

  /** Returns false if the peer's address is unknown. */
  private connect(): boolean {
    const { transport, clock, addressOf, hello } = this.ports;
    const address = addressOf(this.node);
    if (address === undefined) return false;
    const attempt: Attempt = { address, link: undefined };
    this.attempt = attempt;
    this.dialedMs = clock.monoMs();
    const timeoutMs = CONNECT_TIMEOUT_MS * (this.ports.slowness?.() ?? 1);
    transport
      .connect(address, encodeHello(hello()), timeoutMs, (link) => {
        attempt.link = link;
        return {
          message: (bytes) => this.heard(attempt, bytes),
          ended: (reason) => this.ended(attempt, reason),
        };
      })
      .then(
        (answer) => this.answered(attempt, answer),
        (error: unknown) => this.failed(attempt, error),
      );
    return true;
  }

  private answered(attempt: Attempt, answer: Uint8Array): void {
    const { link } = attempt;
    if (this.attempt !== attempt || link === undefined) return link?.close();
    const wrong =
      this.checkAnswer(answer) ?? uncertified(link.certified, this.ports.nameOf?.(this.node));
    if (wrong !== undefined) return this.refused(attempt, wrong);
    this.hasFailed = false;
    this.isRefused = false;
    this.refusal = undefined;
    this.clockRefusal = undefined;
    this.failures = 0;
    this.link = link;
    this.events.opened();
  }

  private checkAnswer(answer: Uint8Array): Refusal | undefined {
    try {
      const [ours, theirs] = [this.ports.hello(), decodeHello(answer)];
      this.version = commonVersion(ours.versions, theirs.versions) ?? 0;
      const wrong =
        objection(ours, theirs) ?? (theirs.nodeId === this.node ? undefined : WRONG_NODE);
      if (wrong === undefined) this.peerVersions = theirs.versions;
      return wrong;
    } catch (error) {
      if (error instanceof DecodeError) return BAD_HELLO;
      throw error;
    }
  }

  private failed(attempt: Attempt, error: unknown): void {
    if (this.attempt !== attempt) return;
    if (error instanceof LinkRefusedError)
      return this.refused(attempt, readRefusal(error.status, error.body));
    this.isRefused = isConnectionRefused(error);
    this.giveUp(attempt);
  }

  private refused(attempt: Attempt, refusal: Refusal): void {
    const isNews = this.refusal?.status !== refusal.status || this.refusal.code !== refusal.code;
    this.refusal = refusal;
    this.isRefused = false;
    const { status, code, wallMs } = refusal;
    if (wallMs !== undefined)
      this.clockRefusal = { wallMs, dialedMs: this.dialedMs, refusedMs: this.ports.clock.monoMs() };
    // Peers that are still starting refuse links at every start of a cluster, which is not worth a warning.
    const level = code === "unavailable" ? "debug" : "warn";
    if (isNews) this.ports.logger[level]("peer_link_refused", { peer: this.node, status, code });
    this.giveUp(attempt);
  }

  private giveUp(attempt: Attempt): void {
    const { clock, random } = this.ports;
    const doublings = Math.min(++this.failures, DOUBLINGS_MAX);
    const capMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** doublings);
    this.retryAtMs = clock.monoMs() + (random.u32() / 2 ** 32) * capMs;
    this.hasFailed = true;
    this.attempt = undefined;
    attempt.link?.close();
    this.events.failed();
  }

  private heard(attempt: Attempt, bytes: Uint8Array): void {
    if (this.attempt === attempt) this.events.message(bytes);
  }

  private ended(attempt: Attempt, reason: string): void {
    if (this.attempt !== attempt) return;
    if (this.link === undefined) return this.failed(attempt, new Error(reason));
    this.drop(reason);
  }
}

/** Distinguishes a refused connection from a silent host, by the error code or else by the message. */
export function isConnectionRefused(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ("code" in error && error.code === "ECONNREFUSED") return true;
  return /ECONNREFUSED|connection refused/i.test(messageOf(error));
}
