/**
 * The server side of one link: it passes a peer's requests to the handler, and sends the replies. Messages are
 * served at the end of the turn in which they arrive, and replies that are ready by then are sent in one batch.
 *
 * A request whose budget has expired is dropped before its handler runs, and so is an expired reply. Bounds: at most
 * `LINK_WORK_MAX` requests of one link and `NODE_WORK_MAX` in total are in progress. At most `LINK_REPLY_BYTES_MAX` and
 * `NODE_REPLY_BYTES_MAX` of replies wait for peers that do not read. Beyond these bounds the reply is `overloaded`, and
 * a peer that keeps sending without reading loses the link. A write that has run gets `write-indeterminate` instead.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Stage } from "../../base/concurrency/stages.ts";
import type { Waiter } from "../../base/concurrency/waiter.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Link, LinkEvents } from "../../ports/transport.ts";
import type { Compression } from "../../storage/store.ts";
import { resultLost } from "./forwarded-writes.ts";
import { LinkAge } from "./link-age.ts";
import { failedReply, failedReplyOf } from "./peer-failure.ts";
import { BACKED_UP_BYTES, BATCH_BYTES_MAX, type Flushable, type FlushTurn } from "./peer-flush.ts";
import { FrameQueue } from "./peer-frames.ts";
import type { PeerTimes } from "./peer-link.ts";
import type { PeerHandler, PeerReply, PeerRequest, Sender } from "./peer-messages.ts";
import {
  BATCH_HEAD_BYTES,
  beginBatch,
  FRAME_BYTES_MAX,
  FrameReader,
  type Hello,
  sealBatch,
  writeReplyFrame,
} from "./peer-protocol.ts";

export const LINK_WORK_MAX = 8192;
export const NODE_WORK_MAX = 65_536;
export const LINK_REPLY_BYTES_MAX = 64 * 1024 * 1024;
const NODE_REPLY_BYTES_MAX = 256 * 1024 * 1024;
/** The additional allowance for the small replies that only say `overloaded`. */
const EXCESS_BYTES_MAX = 1024 * 1024;

/**
 * Messages that are consistently old may come from a clock that has stopped, or may wait in the queue of a slow node.
 * Closing the link loses the requests in flight, so it happens only when the age reaches this fraction of a request's
 * budget.
 */
const STARVED_SHARE = 0.8;

const NOT_IMPLEMENTED = failedReply(
  "not-implemented",
  "Cannot respond: this version of hutch does not know the request",
);
const ONLY_KNOCKS = failedReply(
  "forbidden",
  "Cannot respond: a node that is not a member may only ask to join",
);
const OVERLOADED = failedReply("overloaded", "Cannot respond: too many requests are in progress");
const WRITE_UNANSWERED = failedReplyOf(resultLost(OVERLOADED.message));

/** For metrics; only grow, except the last two. */
export class ServerCounters {
  requests = 0;
  batches = 0;
  bytesIn = 0;
  bytesOut = 0;
  /** Requests and replies that were dropped after their deadline. */
  expired = 0;
  overloaded = 0;
  badFrames = 0;
  refusedLinks = 0;
  /** The current totals of all links. */
  inWork = 0;
  replyBytes = 0;
}

export interface ServerLinkContext {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly handler: PeerHandler;
  readonly compression: Compression;
  readonly counters: ServerCounters;
  /** The time from a request to its reply. */
  readonly times: PeerTimes;
  readonly turn: FlushTurn;
  readonly receiving: Stage<ServerLink>;
  /** Called before each incoming message, so that the node can first detect a pause of its process. */
  onInbound?(): void;
  onEnded(link: ServerLink): void;
}

/** A request that its handler has not finished. */
class ServedRequest implements Waiter<PeerReply> {
  readonly kind: PeerRequest["kind"];
  readonly isWrite: boolean;
  readonly id: number;
  readonly startMs: number;
  readonly deadlineMs: number;
  readonly #link: ServerLink;

  constructor(
    link: ServerLink,
    request: PeerRequest,
    id: number,
    startMs: number,
    deadlineMs: number,
  ) {
    this.kind = request.kind;
    this.isWrite = request.kind === "coordinate";
    this.id = id;
    this.startMs = startMs;
    this.deadlineMs = deadlineMs;
    this.#link = link;
  }

  resolve(reply: PeerReply): void {
    this.#link.finish(this, reply);
  }

  reject(thrown: unknown): void {
    this.#link.fail(this, thrown);
  }
}

export class ServerLink implements LinkEvents, Flushable, Sender {
  readonly node: NodeId;
  readonly version: number;
  isDirty = false;
  private readonly link: Link;
  readonly mayOnlyKnock: boolean;
  private readonly context: ServerLinkContext;
  private readonly age: LinkAge;
  /** The owner of each reply in the queue is its deadline. */
  private readonly replies = new FrameQueue<number>();
  /** The messages of this turn, which flow control bounds. */
  private inbox: Uint8Array[] = [];
  private inWork = 0;
  /** This link's part of `counters.replyBytes`. */
  private accountedBytes = 0;
  private isEnded = false;
  /** A message that seems to be sent before this time may have waited during a pause of this process. */
  private staleBeforeMs = -Infinity;

  constructor(link: Link, hello: Hello, version: number, context: ServerLinkContext) {
    this.link = link;
    this.node = hello.nodeId;
    this.mayOnlyKnock = hello.purpose === "knock";
    this.version = version;
    this.context = context;
    this.age = new LinkAge(context.clock.monoMs());
  }

  get certified(): readonly string[] | undefined {
    return this.link.certified;
  }

  message(bytes: Uint8Array): void {
    if (this.inbox.push(bytes) === 1) this.context.receiving.add(this);
  }

  /** Serves the messages that have arrived. Those of a link that this node has closed meanwhile are dropped. */
  receive(): void {
    const { inbox } = this;
    this.inbox = [];
    for (const bytes of inbox) if (!this.isEnded) this.takeBatch(bytes);
  }

  private takeBatch(bytes: Uint8Array): void {
    const { counters, clock } = this.context;
    this.context.onInbound?.();
    counters.bytesIn += bytes.length;
    const arrivedMs = clock.monoMs();
    try {
      const frames = new FrameReader(bytes, this.version);
      // The time in flight counts against the budget of a request.
      const sentMs = arrivedMs - this.age.ageOf(frames.sentAtMs, arrivedMs);
      let isStarved = false;
      while (!this.isEnded && frames.next()) {
        isStarved ||= arrivedMs - sentMs > STARVED_SHARE * frames.budgetMs;
        this.take(frames, sentMs);
      }
      if (isStarved && this.age.isOff(arrivedMs)) this.close();
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      counters.badFrames++;
      this.context.logger.warn("peer_bad_frame", { peer: this.node, reason: error.message });
      this.close();
    }
  }

  private take(frames: FrameReader, sentMs: number): void {
    if (frames.isReply) throw new DecodeError("Cannot take message: nothing was asked");
    const { id, budgetMs } = frames;
    const { counters, clock, compression } = this.context;
    const deadlineMs = sentMs + budgetMs;
    const nowMs = clock.monoMs();
    // After a pause, a full socket may hold gigabytes in expired requests, which are not decompressed.
    const request = frames.readRequest(nowMs < deadlineMs ? compression : undefined);
    counters.requests++;
    if (nowMs >= deadlineMs) counters.expired++;
    // The question for hints is about the present, and nodes that resume together send it to each other at once.
    if (sentMs < this.staleBeforeMs && request?.kind !== "hints-held") return this.close();
    if (nowMs >= deadlineMs) return;
    if (request === undefined) this.reply(id, deadlineMs, NOT_IMPLEMENTED);
    else if (this.mayOnlyKnock && request.kind !== "knock") this.reply(id, deadlineMs, ONLY_KNOCKS);
    else if (this.isFull()) this.refuse(id, deadlineMs, OVERLOADED);
    else this.serve(request, new ServedRequest(this, request, id, nowMs, deadlineMs));
  }

  private isFull(): boolean {
    const { inWork } = this.context.counters;
    return this.inWork >= LINK_WORK_MAX || inWork >= NODE_WORK_MAX || this.isCrowded();
  }

  /** True if too many reply bytes wait for peers that do not read. */
  private isCrowded(): boolean {
    const { replyBytes } = this.context.counters;
    return this.accountedBytes >= LINK_REPLY_BYTES_MAX || replyBytes >= NODE_REPLY_BYTES_MAX;
  }

  private refuse(id: number, deadlineMs: number, refusal: PeerReply): void {
    this.context.counters.overloaded++;
    this.reply(id, deadlineMs, refusal);
    if (this.replies.bytes > LINK_REPLY_BYTES_MAX + EXCESS_BYTES_MAX) this.close();
  }

  private serve(request: PeerRequest, served: ServedRequest): void {
    this.inWork++;
    this.context.counters.inWork++;
    try {
      this.context.handler.handle(request, this, served.deadlineMs - served.startMs, served);
    } catch (error) {
      this.fail(served, error);
    }
  }

  fail(served: ServedRequest, error: unknown): void {
    const { kind } = served;
    if (!(error instanceof HutchError))
      this.context.logger.error("peer_request_failed", { kind, reason: messageOf(error) });
    this.finish(served, failedReplyOf(error));
  }

  finish({ kind, isWrite, id, startMs, deadlineMs }: ServedRequest, reply: PeerReply): void {
    this.context.times[kind].record(this.context.clock.monoMs() - startMs);
    this.inWork--;
    this.context.counters.inWork--;
    if (this.isEnded) return;
    // An earlier reply may have filled the queue since this request was accepted.
    if (this.isCrowded()) this.refuse(id, deadlineMs, isWrite ? WRITE_UNANSWERED : OVERLOADED);
    else this.reply(id, deadlineMs, reply, isWrite);
  }

  private reply(id: number, deadlineMs: number, reply: PeerReply, isWrite = false): void {
    const { writer } = this.replies;
    const start = writer.length;
    try {
      writeReplyFrame(writer, id, reply);
      if (writer.length - start > FRAME_BYTES_MAX)
        throw new HutchError("value-too-large", "Cannot respond: the reply is too long to send");
    } catch (error) {
      writer.length = start;
      this.context.logger.error("peer_reply_failed", {
        kind: reply.kind,
        reason: messageOf(error),
      });
      writeReplyFrame(writer, id, failedReplyOf(isWrite ? resultLost(error) : error));
    }
    this.replies.push(deadlineMs, start);
    this.account();
    this.context.turn.add(this);
  }

  private account(): void {
    const { bytes } = this.replies;
    this.context.counters.replyBytes += bytes - this.accountedBytes;
    this.accountedBytes = bytes;
  }

  /** Sends the waiting replies, as far as the link accepts them. */
  flush(): void {
    const nowMs = this.context.clock.monoMs();
    while (!this.isEnded && this.replies.count > 0) {
      if (this.link.bufferedBytes > BACKED_UP_BYTES) {
        this.context.turn.addLater(this);
        break;
      }
      this.sendBatch(nowMs);
    }
    this.account();
  }

  private sendBatch(nowMs: number): void {
    const { counters } = this.context;
    const batch = beginBatch(Math.min(this.replies.bytes, BATCH_BYTES_MAX), this.version);
    this.replies.moveInto(batch, BATCH_BYTES_MAX, this.replies.count, (deadlineMs) => {
      if (deadlineMs > nowMs) return true;
      counters.expired++;
      return false;
    });
    if (batch.length === BATCH_HEAD_BYTES) return;
    counters.batches++;
    counters.bytesOut += batch.length;
    this.link.send(sealBatch(batch));
  }

  /** After a pause of this process, closes the link now or later if it has a request from before the pause ended. */
  dropQueued(): void {
    const nowMs = this.context.clock.monoMs();
    this.staleBeforeMs = nowMs + this.age.errorMs(nowMs);
    if (this.inWork > 0 || this.replies.count > 0 || this.staleBeforeMs === Infinity) this.close();
  }

  /** The last messages of a peer that has closed the link are still served. */
  ended(): void {
    this.receive();
    if (this.isEnded) return;
    this.isEnded = true;
    this.replies.clear();
    this.account();
    this.context.onEnded(this);
  }

  close(): void {
    this.inbox = [];
    this.link.close();
    this.ended();
  }
}
