/**
 * Dispatches the requests of other nodes. None is forwarded again, except that a replica of a strong key forwards to
 * the key's leader.
 */
import { HutchError } from "../base/errors.ts";
import type { Stage } from "../base/concurrency/stages.ts";
import { type Waiter, detour, settle } from "../base/concurrency/waiter.ts";
import { IDEMPOTENCY_KEY_MARK, isIdempotencyOver } from "../causality/retention.ts";
import type { NodeId } from "../gossip/member.ts";
import { EMPTY_BYTES, equalBytes } from "../base/bytes.ts";
import { stateDigest } from "../kernels/kernels.ts";
import type { WriteDraft } from "../quorum/operation.ts";
import type { NodeMembership } from "./membership/node-membership.ts";
import type { LocalNode } from "./local/node/local-node.ts";
import { admitted, recordIn, takeState } from "./local/node/take-state.ts";
import type { ClientRequests } from "./interface/clients/client-requests.ts";
import { ForwardedReply } from "./keys/request/forwarded-reply.ts";
import { needsOneCoordinator } from "./keys/request/pending-write.ts";
import type { HintedHandoff } from "./repair/handoff/hinted-handoff.ts";
import type {
  ClaimMessage,
  CoordinateMessage,
  HintMessage,
  HintsHeldMessage,
  HintsHeldReply,
  PeerReply,
  PeerRequest,
  ReadMessage,
  Sender,
  MergeMessage,
} from "./peers/peer-messages.ts";
import { HINTS_QUESTION, encodeHintsAnswer } from "./membership/hint-questions.ts";
import { partitionIn } from "../ring/partition.ts";
import { type Question, type Topics, refusalOf } from "./peers/topics.ts";
import type { KeyPlace } from "./local/buckets/bucket-properties.ts";
import { purposeOfWrite } from "./local/node/disk-reserve.ts";

const MARK_AT = 2;
/** The other nodes have heard by then that this one is leaving, and their last forwarded writes have arrived. */
const LINGER_MS = 250;
/** A node that has got no forwarded write for this long expects none. */
const FORWARDED_LATELY_MS = 5000;

interface PeerRead {
  readonly request: ReadMessage | ClaimMessage;
  readonly sender: Sender;
  readonly waiter: Waiter<PeerReply>;
}

export class NodePeerHandler {
  private readonly node: LocalNode;
  private readonly clients: ClientRequests;
  private readonly handoff: HintedHandoff;
  private readonly membership: NodeMembership;
  private readonly topics: Topics;
  /** Reads follow the merges of their turn, so they see those that were sent before them. */
  private readonly reading: Stage<PeerRead>;
  private forwardedMs = -Infinity;

  constructor(
    node: LocalNode,
    clients: ClientRequests,
    handoff: HintedHandoff,
    membership: NodeMembership,
    topics: Topics,
  ) {
    this.node = node;
    this.clients = clients;
    this.handoff = handoff;
    this.membership = membership;
    this.topics = topics;
    membership.gossip.calls.answerers.hints = (body, from) =>
      this.#hintsHeldByDatagram(body, from).then(encodeHintsAnswer);
    this.reading = node.work.stages.define("read", (reads) => this.readAll(reads));
  }

  /** As in `PeerHandler`. */
  handle(request: PeerRequest, sender: Sender, budgetMs: number, waiter: Waiter<PeerReply>): void {
    switch (request.kind) {
      case "read":
      case "claim":
        return this.reading.add({ request, sender, waiter });
      case "merge":
        return takeState(this.node, request, sender.node, waiter);
      case "coordinate":
        return this.coordinate(request, budgetMs, waiter);
      case "strong":
        this.forwardedMs = this.node.clock.monoMs();
        return this.clients.strong.answer(request, sender.node, budgetMs, waiter);
      default:
        return settle(waiter, this.handleRare(request, sender.node, budgetMs));
    }
  }

  private handleRare(
    request: Exclude<PeerRequest, ReadMessage | ClaimMessage | MergeMessage | CoordinateMessage>,
    from: NodeId,
    budgetMs: number,
  ): PeerReply | Promise<PeerReply> {
    switch (request.kind) {
      case "hint":
        return this.hint(request);
      case "hints-held":
        return this.hintsHeld(request, from);
      case "range":
        return this.clients.listing.answers.answer(request, budgetMs);
      case "status":
        return this.node.data.status();
      case "knock":
        throw new HutchError("internal", "Cannot handle a join request: `Formation` does that");
      default: {
        const { kind, body } = request;
        const topic = "topic" in request ? request.topic : request.kind;
        // The reply to each of these kinds is a body. They are too many for the compiler to try.
        return this.answer({ topic, body }, from, budgetMs).then(
          (answer) => ({ kind, body: answer }) as PeerReply,
        );
      }
    }
  }

  /**
   * Call this after the node has announced that it leaves, and before its links close. The sender of a forwarded write
   * that gets no response cannot know its outcome, whereas a refusal sends it to the next replica.
   */
  async linger(): Promise<void> {
    const { clock } = this.node;
    if (clock.monoMs() - this.forwardedMs < FORWARDED_LATELY_MS) await clock.sleep(LINGER_MS);
  }

  private readAll(reads: readonly PeerRead[]): void {
    for (const { request, sender, waiter } of reads) {
      try {
        if (request.kind === "read") this.read(request, waiter);
        else settle(waiter, this.claim(request, sender));
      } catch (thrown) {
        waiter.reject(thrown);
      }
    }
  }

  private read(request: ReadMessage, waiter: Waiter<PeerReply>): void {
    const { internalKey, knownDigest } = request;
    const { node } = this;
    node.work.foreground.operations++;
    if (internalKey[MARK_AT] === IDEMPOTENCY_KEY_MARK)
      return settle(waiter, this.readSide(internalKey));
    const place = node.buckets.locate(internalKey);
    const isOwner = node.cluster.isOwner(place);
    const fetching = node.data.whenCached(internalKey, !isOwner);
    if (fetching === undefined) settle(waiter, this.readPlace(place, isOwner, knownDigest));
    else this.readAfter(fetching, request, waiter);
  }

  private readAfter(
    fetching: Promise<void>,
    { internalKey, knownDigest }: ReadMessage,
    waiter: Waiter<PeerReply>,
  ): void {
    const { node } = this;
    detour(fetching, waiter, () => {
      const now = node.buckets.locate(internalKey);
      settle(waiter, this.readPlace(now, node.cluster.isOwner(now), knownDigest));
    });
  }

  private readPlace(
    place: KeyPlace,
    isOwner: boolean,
    knownDigest: Uint8Array,
  ): PeerReply | Promise<PeerReply> {
    const { node } = this;
    if (place.bucket.kind.name === "cache")
      return recordReply(this.clients.keys.cachedRecord(place), knownDigest, true);
    // A reply that need not wait is encoded at once.
    const { value, durable } = node.data.readHere(place, !isOwner, true);
    const isServing = isOwner && node.view.isServing(node.id);
    const reply = recordReply(value, knownDigest, isServing);
    return durable === undefined ? reply : durable.then(() => reply);
  }

  /** The claim is noted first, so an attempt of this node either has its entry in the store, or never gets one. */
  private async claim({ entryKey }: ClaimMessage, sender: Sender): Promise<PeerReply> {
    const { node } = this;
    const { claims } = node.cluster;
    node.work.foreground.operations++;
    const claimants = claims.hear(entryKey, sender.node);
    const entry = await this.readEntry(entryKey);
    if (entry !== undefined && !isIdempotencyOver(entry, node.nowMs()))
      claims.settle(entryKey, undefined);
    const reply = { kind: "claimed", entry: entry ?? EMPTY_BYTES, claimants } as const;
    const presumed = node.cluster.presumedClaimants(partitionIn(entryKey));
    return presumed.length > 0 ? { ...reply, presumed } : reply;
  }

  private async readSide(key: Uint8Array): Promise<PeerReply> {
    return recordReply(await this.readEntry(key), EMPTY_BYTES, true);
  }

  /** Reads the record of an `Idempotency-Key`, as raw bytes. */
  private async readEntry(key: Uint8Array): Promise<Uint8Array | undefined> {
    const { store } = this.node;
    const fetching = store.whenCached(key);
    if (fetching !== undefined) await fetching;
    const stored = store.get(key);
    if (stored === undefined) return undefined;
    const value = stored.value.slice();
    await store.whenDurable(stored.sequence);
    return value;
  }

  private async hint(message: HintMessage): Promise<PeerReply> {
    const { node, handoff } = this;
    const { target, targetIncarnation, internalKey, record, side } = message;
    node.buckets.locate(internalKey);
    node.data.replica.witness(recordIn(record), true);
    await admitted(node.store, purposeOfWrite(node, internalKey, record));
    if (!handoff.admits(target, targetIncarnation))
      throw new HutchError(
        "unavailable",
        `Cannot keep a hint for node "${target}": it is alive again; send the write to it`,
      );
    await node.data.hints.add(target, internalKey, record, side);
    // A fallback node never stores the entry, and the claims of an outage would fill its table.
    if (side !== undefined) node.cluster.claims.settle(side.key, undefined);
    return node.work.storedReply;
  }

  private coordinate(
    message: CoordinateMessage,
    budgetMs: number,
    waiter: Waiter<PeerReply>,
  ): void {
    const { trace } = message;
    this.forwardedMs = this.node.clock.monoMs();
    const request: WriteDraft = message.request;
    // The refusal sends the write to the next replica.
    const { stopping } = this.node.work.restart;
    if (stopping !== undefined && needsOneCoordinator(request))
      return detour(stopping, waiter, () => this.coordinate(message, budgetMs, waiter));
    if (trace !== undefined) request.trace = trace;
    this.clients.keys.writes.coordinate(
      message,
      budgetMs,
      new ForwardedReply(request.value, waiter),
    );
  }

  private async hintsHeld(message: HintsHeldMessage, from: NodeId): Promise<PeerReply> {
    const { gossip, lives } = this.membership;
    gossip.markAlive(from, message.incarnation);
    if (message.isRepaired) await this.handoff.repaired(from);
    const mayServe = await this.membership.mayServe(from);
    return this.handoff.answerHeld(from, message.incarnation, lives.beforeLastOf(from), mayServe);
  }

  /** Returns `undefined` if the member has to ask by link (`membership/hint-questions.ts`). */
  async #hintsHeldByDatagram(body: Uint8Array, from: NodeId): Promise<HintsHeldReply | undefined> {
    const { config, data, view } = this.node;
    const { gossip, lives } = this.membership;
    if (!config.trustsDatagrams || !view.planned.has(from) || view.state.isStale(from))
      return undefined;
    const { incarnation } = HINTS_QUESTION.decode(body);
    gossip.markAlive(from, incarnation);
    const mayServe = await this.membership.mayServe(from);
    if (data.hints.needsRepair.has(from)) return undefined;
    return this.handoff.answerHeld(from, incarnation, lives.beforeLastOf(from), mayServe);
  }

  /** Returns the body of a reply of the same kind. */
  private async answer(
    { topic, body }: Question,
    from: NodeId,
    budgetMs: number,
  ): Promise<Uint8Array> {
    const answerer = this.topics[topic];
    if (answerer === undefined)
      throw new HutchError("not-implemented", `Cannot respond to ${topic}; upgrade this node`);
    try {
      return await answerer(body, from, budgetMs);
    } catch (thrown) {
      throw refusalOf(thrown);
    }
  }
}

function recordReply(
  value: Uint8Array | undefined,
  knownDigest: Uint8Array,
  isServing: boolean,
): PeerReply {
  if (value === undefined)
    return { kind: "record", isServing, state: "absent", record: EMPTY_BYTES };
  const isKnown = knownDigest.length > 0 && equalBytes(stateDigest(value), knownDigest);
  return isKnown
    ? { kind: "record", isServing, state: "same", record: EMPTY_BYTES }
    : { kind: "record", isServing, state: "present", record: value };
}
