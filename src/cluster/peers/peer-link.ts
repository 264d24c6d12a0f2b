/**
 * This node's requests to one peer. They are queued by priority, sent in batches, and matched with their replies.
 *
 *   call -> queue (replica | client | repair) -> batch -> in flight -> reply
 *              |                                   |
 *              `- not-sent: the peer cannot have seen it    `- unknown: it may have
 *
 * A request is encoded at once, so its data need not outlive the call. Bounds: the queues hold `WAITING_COUNT_MAX`
 * requests and `WAITING_BYTES_MAX` bytes, and `IN_FLIGHT_MAX` requests are in flight. Lower priorities may use only a
 * part of the queues, so that quorums can always finish. At a bound, calls fail as `overloaded`.
 *
 * Invariant: `calls` has exactly the unsettled calls. A waiter is never told while the link is changing, so it may call
 * again at once.
 */
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { Histogram } from "../../base/telemetry/metrics.ts";
import type { Stage } from "../../base/concurrency/stages.ts";
import { type Waiter, rejectLater } from "../../base/concurrency/waiter.ts";
import type { NodeId } from "../../gossip/member.ts";
import { CallTable } from "./call-table.ts";
import { type Compressed, PLAIN_BYTES_MAX, compressedOf } from "./compressed-records.ts";
import { LinkDelay } from "./health/link-delay.ts";
import { Breaker } from "./health/peer-breaker.ts";
import { type ConnectionEvents, type ConnectionPorts, PeerConnection } from "./peer-connection.ts";
import { BACKED_UP_BYTES, BATCH_BYTES_MAX, type Flushable, type FlushTurn } from "./peer-flush.ts";
import { FrameQueue } from "./peer-frames.ts";
import { PeerLatency } from "./health/peer-latency.ts";
import { REQUEST_CODES } from "./peer-codec-requests.ts";
import {
  type FrequentRequest,
  PeerError,
  type PeerPriority,
  type PeerReply,
  type PeerRequest,
} from "./peer-messages.ts";
import { BYTES_PER_TIMEOUT } from "./transfer-time.ts";
import { isTraceable } from "./peer-trace.ts";
import {
  BATCH_HEAD_BYTES,
  beginBatch,
  FRAME_BYTES_MAX,
  FrameReader,
  sealBatch,
  setBudget,
  writeRequestFrame,
} from "./peer-protocol.ts";

export const WAITING_COUNT_MAX = 4096;
export const WAITING_BYTES_MAX = 4 * 1024 * 1024;
export const NODE_WAITING_BYTES_MAX = 64 * 1024 * 1024;
/** The number of concurrent requests that a server accepts from one link. */
export const IN_FLIGHT_MAX = 8192;
/** The failure of a request with a shorter timeout does not count against the peer. */
const TELLING_TIMEOUT_MS = 100;

/** The part of the bounds that a priority may fill. */
const SHARES = { replica: 1, client: 0.75, repair: 0.5 } as const satisfies Record<
  PeerPriority,
  number
>;

/** The reply to an infrequent request has the kind of the request. */
const REPLY_TO: Readonly<Record<FrequentRequest["kind"], PeerReply["kind"]>> = {
  read: "record",
  claim: "claimed",
  merge: "stored",
  hint: "stored",
  coordinate: "coordinated",
};

/** For metrics; only grow, except `waitingBytes`. */
export class PeerCounters {
  requests = 0;
  batches = 0;
  bytesOut = 0;
  bytesIn = 0;
  timeouts = 0;
  /** Requests that were in flight on a link that ended. */
  lost = 0;
  /** Requests that were rejected because a queue was full. */
  overloaded = 0;
  /** Requests that were rejected because the peer was unreachable. */
  unreachable = 0;
  /** Messages that violated the protocol. */
  badFrames = 0;
  /** The current total of all links. */
  waitingBytes = 0;
}

const LATE_MS = 20;
/** A message of this size is a transfer, which may delay the calls of the next second on a narrow link. */
const TRANSFER_BYTES = 64 * 1024;
const TRANSFER_MS = 1000;

/** The time from a request to its reply or timeout. */
export type PeerTimes = Readonly<Record<PeerRequest["kind"], Histogram>>;

export interface LinkContext extends ConnectionPorts {
  readonly counters: PeerCounters;
  readonly times: PeerTimes;
  readonly turn: FlushTurn;
  readonly replied: Stage<Call>;
  /** Called for a node whose reply to a write has taken `LATE_MS`, or has not come. */
  readonly onLate?: (node: NodeId) => void;
}

export function newPeerTimes(): PeerTimes {
  const kinds = Object.keys(REQUEST_CODES) as readonly PeerRequest["kind"][];
  return Object.fromEntries(kinds.map((kind) => [kind, new Histogram()])) as PeerTimes;
}

interface Call {
  readonly id: number;
  readonly wanted: PeerReply["kind"];
  readonly startMs: number;
  readonly deadlineMs: number;
  readonly isProbe: boolean;
  /** The peer responds without waiting for a third node or for news, so the call measures the link. */
  readonly isMeasured: boolean;
  readonly times: Histogram;
  readonly waiter: Waiter<PeerReply>;
  /** The size of its record if that is sent compressed, and otherwise 0. */
  plainBytes: number;
  isSent: boolean;
  isSettled: boolean;
  reply: PeerReply | undefined;
}

/** The stage `reply`. */
export function tellReplies(calls: readonly Call[]): void {
  for (const { waiter, reply } of calls) waiter.resolve(reply!);
}

export class PeerLink implements ConnectionEvents, Flushable {
  isDirty = false;
  /** The time of the latest call. */
  lastCallMs = 0;
  lastHeardMs = -1;
  readonly latency = new PeerLatency();
  readonly delay = new LinkDelay();
  readonly breaker = new Breaker();
  readonly connection: PeerConnection;
  private readonly node: NodeId;
  private readonly context: LinkContext;
  private readonly replica = new FrameQueue<Call>();
  private readonly client = new FrameQueue<Call>();
  private readonly repair = new FrameQueue<Call>();
  /** In order of priority. */
  private readonly queues = [this.replica, this.client, this.repair] as const;
  private readonly calls = new CallTable<Call>();
  private inFlightCount = 0;
  /** When a transfer was last sent or received. */
  private transferMs = -Infinity;
  /** A call with more than `BYTES_PER_TIMEOUT`; the next one replaces it once it is settled. */
  private largeCall: Call | undefined;
  /** This link's part of `counters.waitingBytes`. */
  private accountedBytes = 0;
  /** The sum over `calls`. */
  private plainBytes = 0;

  constructor(node: NodeId, context: LinkContext) {
    this.node = node;
    this.context = context;
    this.connection = new PeerConnection(node, context, this);
  }

  /** True if any call is queued or in flight. */
  get isBusy(): boolean {
    return this.inFlightCount > 0 || this.waitingCount > 0;
  }

  /** False if no request should wait for this peer now. Calling it keeps the connection attempts going. */
  get isReachable(): boolean {
    const { connection, breaker, context } = this;
    if (!connection.hasFailed) return breaker.isClosed || breaker.allows(context.clock.monoMs());
    connection.poke(context.clock.monoMs());
    return false;
  }

  /** Throws if the request is not queued. */
  send(
    request: PeerRequest,
    timeoutMs: number,
    priority: PeerPriority,
    waiter: Waiter<PeerReply>,
  ): void {
    const nowMs = this.context.clock.monoMs();
    this.lastCallMs = nowMs;
    if (timeoutMs <= 0) throw this.notSent("timeout");
    if (this.isFull(SHARES[priority])) throw this.refusal("overloaded");
    if (!this.breaker.allows(nowMs) || !this.connection.poke(nowMs)) {
      if (!this.connection.isRefused) this.delay.lost(nowMs);
      this.noteLate(this.context.times[request.kind]);
      throw this.refusal("unreachable");
    }
    const call: Call = {
      id: this.calls.nextId(),
      wanted: replyKindOf(request),
      startMs: nowMs,
      deadlineMs: nowMs + timeoutMs,
      isProbe: !this.breaker.isClosed,
      isMeasured: priority === "replica" && isOnKey(request),
      times: this.context.times[request.kind],
      waiter,
      plainBytes: 0,
      isSent: false,
      isSettled: false,
      reply: undefined,
    };
    this.enqueue(call, request, this[priority]);
  }

  /** @param share the part of the bounds that may be used */
  private isFull(share: number): boolean {
    return (
      this.waitingCount >= WAITING_COUNT_MAX * share ||
      this.accountedBytes >= WAITING_BYTES_MAX * share ||
      this.context.counters.waitingBytes >= NODE_WAITING_BYTES_MAX
    );
  }

  private refusal(reason: "overloaded" | "unreachable"): PeerError {
    this.context.counters[reason]++;
    return this.notSent(reason);
  }

  private notSent(reason: PeerError["reason"]): PeerError {
    return new PeerError("not-sent", reason, this.node);
  }

  private enqueue(call: Call, request: PeerRequest, queue: FrameQueue<Call>): void {
    const { writer } = queue;
    const start = writer.length;
    const compressed = this.compressed(request);
    try {
      writeRequestFrame(writer, call.id, compressed?.bare ?? request, compressed?.content);
      if (!this.fits(writer.length - start)) throw this.refusal("overloaded");
    } catch (error) {
      writer.length = start;
      throw error;
    }
    this.calls.add(call);
    call.plainBytes = compressed?.plainBytes ?? 0;
    this.plainBytes += call.plainBytes;
    if (
      Math.max(writer.length - start, call.plainBytes) > BYTES_PER_TIMEOUT &&
      this.largeCall?.isSettled !== false
    )
      this.largeCall = call;
    queue.push(call, start);
    this.breaker.begin();
    this.account(this.accountedBytes + writer.length - start);
    this.context.counters.requests++;
    this.context.turn.add(this);
  }

  private compressed(request: PeerRequest): Compressed | undefined {
    const compressed = compressedOf(request);
    const fits = compressed && this.plainBytes + compressed.plainBytes <= PLAIN_BYTES_MAX;
    return fits ? compressed : undefined;
  }

  /** A message that exceeds the bound is accepted if nothing else waits. */
  private fits(bytes: number): boolean {
    if (bytes > FRAME_BYTES_MAX) return false;
    const { waitingBytes } = this.context.counters;
    return (
      (this.waitingCount === 0 || this.accountedBytes + bytes <= WAITING_BYTES_MAX) &&
      (waitingBytes === 0 || waitingBytes + bytes <= NODE_WAITING_BYTES_MAX)
    );
  }

  private get waitingCount(): number {
    return this.replica.count + this.client.count + this.repair.count;
  }

  private get waitingBytes(): number {
    return this.replica.bytes + this.client.bytes + this.repair.bytes;
  }

  private account(bytes = this.waitingBytes): void {
    this.context.counters.waitingBytes += bytes - this.accountedBytes;
    this.accountedBytes = bytes;
  }

  /** Sends the waiting requests, as far as the link accepts them. */
  flush(): void {
    const nowMs = this.context.clock.monoMs();
    // The waiting requests go out on the new link, once it is open.
    if (this.inFlightCount === 0 && this.connection.isWorn) this.connection.renew();
    while (this.connection.isOpen && this.waitingCount > 0 && this.inFlightCount < IN_FLIGHT_MAX) {
      if (this.connection.bufferedBytes > BACKED_UP_BYTES) {
        this.context.turn.addLater(this);
        break;
      }
      this.sendBatch(nowMs);
    }
    this.account();
  }

  private sendBatch(nowMs: number): void {
    const { counters } = this.context;
    const { version } = this.connection;
    const batch = beginBatch(Math.min(this.waitingBytes, BATCH_BYTES_MAX), version);
    for (const queue of this.queues) {
      if (queue.count === 0) continue;
      const room = IN_FLIGHT_MAX - this.inFlightCount;
      queue.moveInto(batch, BATCH_BYTES_MAX, room, (call, writer, start) => {
        if (call.isSettled) return false;
        setBudget(writer, start, call.deadlineMs - nowMs);
        call.isSent = true;
        this.inFlightCount++;
        return true;
      });
    }
    if (batch.length === BATCH_HEAD_BYTES) return;
    counters.batches++;
    counters.bytesOut += batch.length;
    if (batch.length >= TRANSFER_BYTES) this.transferMs = nowMs;
    this.connection.send(sealBatch(batch, nowMs - this.connection.dialedMs));
  }

  message(bytes: Uint8Array): void {
    const nowMs = this.context.clock.monoMs();
    this.lastHeardMs = nowMs;
    this.context.counters.bytesIn += bytes.length;
    if (bytes.length >= TRANSFER_BYTES) this.transferMs = nowMs;
    try {
      const frames = new FrameReader(bytes, this.connection.version);
      while (frames.next()) this.match(frames, nowMs);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      this.garbled(error);
    }
    if (this.waitingCount > 0) this.context.turn.add(this);
  }

  /** A reply to a call that has timed out is ignored. A reply to an id that was never used is a protocol error. */
  private match(frames: FrameReader, nowMs: number): void {
    if (!frames.isReply || frames.id > this.calls.lastId)
      throw new DecodeError("Cannot take message: it is a response to no pending request");
    const call = this.calls.get(frames.id);
    if (call === undefined || !call.isSent) return;
    const reply = frames.readReply();
    if (reply.kind !== call.wanted && reply.kind !== "failed")
      throw new DecodeError(`Cannot take reply: want ${call.wanted}, got ${reply.kind}`);
    this.remove(call);
    this.breaker.succeeded();
    call.times.record(nowMs - call.startMs);
    this.noteIfLate(call, nowMs);
    if (reply.kind === "record") this.latency.record(nowMs - call.startMs, nowMs);
    if (call.isMeasured)
      this.delay.replied(nowMs - call.startMs, nowMs, call.startMs < this.transferMs + TRANSFER_MS);
    call.reply = reply;
    this.context.replied.add(call);
  }

  private remove(call: Call): void {
    call.isSettled = true;
    this.calls.delete(call);
    this.plainBytes -= call.plainBytes;
    if (call.isSent) this.inFlightCount--;
  }

  /** A peer that violates the protocol counts as failed, and none of its frames counts as a reply. */
  private garbled(error: DecodeError): void {
    this.context.counters.badFrames++;
    this.context.logger.warn("peer_bad_frame", { peer: this.node, reason: error.message });
    this.connection.drop("sent a bad frame");
  }

  /** Fails the calls whose deadline has passed. */
  expire(nowMs: number): void {
    let isSilent = false;
    for (const call of this.calls.where(({ deadlineMs }) => deadlineMs <= nowMs)) {
      if (call.isSettled) continue;
      if (call.isSent && call.wanted === "record") this.latency.record(nowMs - call.startMs, nowMs);
      this.timedOut(call, nowMs);
      isSilent ||= call.isSent && this.lastHeardMs < call.startMs;
    }
    // A link that was silent for a whole call may be dead while TCP still waits, so the probe gets a new link.
    if (isSilent && !this.breaker.isClosed) this.connection.drop("silent");
    if (this.waitingCount > 0) this.context.turn.add(this);
  }

  private timedOut(call: Call, nowMs: number): void {
    const isTelling =
      call.deadlineMs - call.startMs >= TELLING_TIMEOUT_MS &&
      this.connection.isOpen &&
      !this.isBehindLarge(call);
    if (isTelling) this.breaker.failed(nowMs);
    else if (call.isProbe) this.breaker.probeAbandoned();
    if (this.isLost(call)) this.delay.lost(nowMs);
    this.context.counters.timeouts++;
    this.noteIfLate(call, nowMs);
    call.times.record(nowMs - call.startMs);
    this.fail(call, "timeout");
  }

  /** Any other call may have waited at the peer, unless the link was silent all the time. */
  private isLost(call: Call): boolean {
    const { startMs, deadlineMs, isMeasured } = call;
    if (deadlineMs - startMs < TELLING_TIMEOUT_MS || this.isBehindLarge(call)) return false;
    return isMeasured || this.lastHeardMs < startMs;
  }

  /**
   * The timeout of a call behind a large record does not count against the peer, and must not close that record's link.
   */
  private isBehindLarge(call: Call): boolean {
    const { largeCall } = this;
    return largeCall !== undefined && largeCall !== call && !largeCall.isSettled;
  }

  private noteIfLate({ startMs, times }: Call, nowMs: number): void {
    if (nowMs - startMs >= LATE_MS) this.noteLate(times);
  }

  private noteLate(times: Histogram): void {
    const { merge, coordinate, strong } = this.context.times;
    if (times === merge || times === coordinate || times === strong)
      this.context.onLate?.(this.node);
  }

  private fail(call: Call, reason: PeerError["reason"]): void {
    this.remove(call);
    rejectLater(
      call.waiter,
      new PeerError(call.isSent ? "unknown" : "not-sent", reason, this.node),
    );
  }

  opened(): void {
    this.flush();
  }

  failed(): void {
    this.rejectAll("unreachable");
  }

  /** A lost link counts as one failure, however many calls were on it. */
  ended(): void {
    if (this.inFlightCount > 0) this.breaker.failed(this.context.clock.monoMs());
    this.rejectAll("unreachable");
  }

  /** @param reason the reason for the calls that were not sent */
  private rejectAll(reason: "unreachable" | "closed"): void {
    this.context.counters.lost += this.inFlightCount;
    for (const queue of this.queues) queue.clear();
    this.account();
    for (const call of this.calls.where(() => true)) {
      if (call.isProbe) this.breaker.probeAbandoned();
      this.fail(call, call.isSent && reason !== "closed" ? "lost" : reason);
    }
  }

  /** Fails all calls and an attempt to connect, without blaming the peer. An open link stays, and ignores replies. */
  abandonCalls(): void {
    if (this.connection.isConnecting) this.connection.drop("this node was paused");
    else if (this.isBusy) this.rejectAll("unreachable");
    this.breaker.reset();
    this.delay.reset();
  }

  /** Clears all failures, because the node has come up. */
  retryNow(): void {
    this.connection.retryNow();
    this.breaker.reset();
    this.delay.reset();
  }

  /** Fails all calls and closes the link. */
  close(): void {
    this.rejectAll("closed");
    this.connection.drop("closed");
  }
}

function isOnKey({ kind }: PeerRequest): boolean {
  return kind === "merge" || kind === "read" || kind === "claim" || kind === "strong";
}

function replyKindOf(request: PeerRequest): PeerReply["kind"] {
  if (isTraceable(request)) return REPLY_TO[request.kind];
  const { kind } = request;
  return kind === "range" ? "scan" : kind;
}
