/**
 * Forwards a write to its coordinator, the node that assigns its version.
 *
 * The coordinator gets a time budget, and assigns no version after it has expired. The forwarding node waits at least
 * that long before it offers the write to another node. A first coordinator thus never applies a write after a second
 * one has had it, when newer writes may have been acknowledged. At worst, the write gets two versions before that
 * (docs/internals/decisions/writes.md#forwarded-writes).
 *
 * The monotonic clock stops in a suspended machine, so the budget also runs by the wall clock, and a node that was
 * suspended drops its queued messages. A forwarder that wakes after the request's deadline does not offer the write
 * again. Only a pause of both clocks goes undetected.
 */
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import {
  type CoordinateMessage,
  type Forwarder,
  PeerError,
  type PeerReply,
} from "../../peers/peer-messages.ts";
import { isStrongWrite } from "../../peers/forwarded-writes.ts";
import type { EarlyResponses } from "./early-responses.ts";
import { writtenOf } from "./forwarded-reply.ts";
import type { CoordinatedWrite, PendingWrite } from "./pending-write.ts";

type NodeParts = NodeWith<"clock" | "peers" | "cluster" | "data" | "view">;

/** The coordinator's budget ends this long before the wait does, to allow for clock drift and message delay. */
export const MINT_MARGIN_MS = 50;
export const LOOK_MS = 20;
const GONE_TIMEOUT_MS = 100;

/**
 * One offer of a write to one coordinator. The waiter gets a `PeerError` if there is no response, and the coordinator
 * assigns no version to the write from that moment on. A strong write needs no such promise, because its leader
 * recognises a repeat.
 */
export class ForwardedWrite implements Waiter<PeerReply> {
  readonly #node: NodeParts;
  readonly #write: PendingWrite;
  readonly #target: NodeId;
  readonly #waiter: Waiter<CoordinatedWrite>;
  #message: CoordinateMessage | undefined = undefined;
  #forwarder: Forwarder | undefined = undefined;
  #early: EarlyResponses | undefined = undefined;
  /** The reply that follows an early one is dropped. */
  #isAnswered = false;
  #startedMs = 0;
  #untilMs = 0;

  constructor(
    node: NodeParts,
    write: PendingWrite,
    target: NodeId,
    waiter: Waiter<CoordinatedWrite>,
  ) {
    this.#node = node;
    this.#write = write;
    this.#target = target;
    this.#waiter = waiter;
  }

  /** Offers this node as a replica that counts. Call it before `begin`. */
  countHere(early: EarlyResponses, digest: Uint8Array): void {
    const { self: node, layout } = this.#node.view;
    const ticket = this.#write.request.consistency.w === 2 ? early.open(this.#target, this) : 0;
    if (ticket !== 0) this.#early = early;
    if (ticket !== 0 || digest.length > 0)
      this.#forwarder = { node, layoutVersion: layout.version, digest, ticket };
  }

  /**
   * @param leftMs the timeout of the write at its coordinator
   * @param waitMs the coordinator's budget
   */
  begin(leftMs: number, waitMs: number): void {
    const { request, place, key, savedHlc } = this.#write;
    const timeoutMs = Math.ceil(leftMs);
    this.#message = {
      kind: "coordinate",
      bucket: place.bucket.name,
      key,
      request: timeoutMs === request.timeoutMs ? request : { ...request, timeoutMs },
      forwarder: this.#forwarder,
      isForCache: place.bucket.kind.name === "cache",
      isLastResort: this.#write.isLastResort === true,
      mayBeStored: this.#write.mayBeStored === true,
      savedHlc,
      routeId: this.#write.routeId,
      offeredHlc: this.#write.offeredHlc,
      doubted: this.#write.doubted,
      trace: request.trace,
    };
    this.#startedMs = this.#node.clock.monoMs();
    this.#untilMs = this.#startedMs + waitMs;
    this.#send(this.#startedMs);
  }

  #send(nowMs: number): void {
    const timeoutMs = Math.max(1, this.#untilMs - nowMs);
    this.#node.cluster.relay.send(this.#target, this.#message!, timeoutMs, "client", this);
  }

  #closeTicket(): void {
    this.#early?.close(this.#forwarder!.ticket); // both were set together
  }

  resolve(reply: PeerReply): void {
    if (this.#isAnswered) return;
    this.#isAnswered = true;
    this.#closeTicket();
    this.#noteWait();
    let written: CoordinatedWrite;
    try {
      written = writtenOf(reply, this.#write, this.#node.data.answers);
    } catch (thrown) {
      return this.#waiter.reject(thrown);
    }
    this.#waiter.resolve(written);
  }

  /** A full queue is waited out. Otherwise there is only one attempt. */
  reject(thrown: unknown): void {
    if (this.#isAnswered) return;
    this.#closeTicket();
    const { clock } = this.#node;
    if (!(thrown instanceof PeerError)) this.#fail(thrown);
    else if (thrown.outcome === "unknown" && !isStrongWrite(this.#write.request))
      detour(this.#untilTooLate(), this.#waiter, () => this.#fail(thrown));
    else if (thrown.reason === "overloaded" && this.#untilMs - clock.monoMs() > LOOK_MS)
      clock.after(LOOK_MS, () => this.#send(clock.monoMs()));
    else this.#fail(thrown);
  }

  #fail(thrown: unknown): void {
    this.#noteWait();
    this.#waiter.reject(thrown);
  }

  #noteWait(): void {
    const { waits } = this.#write.request;
    if (waits === undefined) return;
    const waitedMs = this.#node.clock.monoMs() - this.#startedMs;
    if (waitedMs >= waits.tellingMs)
      waits.waited("forward", waitedMs, this.#node.view.nameOf(this.#target));
  }

  /** Settles when the budget has expired, or the process that had it is gone. */
  async #untilTooLate(): Promise<void> {
    const { clock } = this.#node;
    while (clock.monoMs() < this.#untilMs) {
      if (await this.#isGone()) return;
      await clock.sleep(LOOK_MS);
    }
  }

  /** Only a refused new connection proves that the process is gone. */
  async #isGone(): Promise<boolean> {
    const { peers } = this.#node;
    try {
      await peers.call(this.#target, { kind: "status" }, GONE_TIMEOUT_MS, "client");
      return false;
    } catch (thrown) {
      if (!(thrown instanceof PeerError)) throw thrown;
      return peers.isConnectionRefused(this.#target);
    }
  }
}
