/**
 * Keys of strong buckets: the writes, conditions and reads of a key are linearizable, through any node
 * (docs/decisions/strong.md).
 *
 *   a write   goes to the replica that leads the key, normally the first serving one (`strong/leader.ts`)
 *   a read    asks two replicas, and the leader only if they differ (`strong/strong-reads.ts`)
 */
import { defineCounters } from "../../base/counters.ts";
import { type Waiter, settle } from "../../base/waiter.ts";
import { maxHlc } from "../../causality/lww.ts";
import type { Record } from "../../causality/record.ts";
import { attempt, CorruptionError, HutchError } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { ExplainAnswer } from "../../quorum/administration.ts";
import type { ReadRequest, ReadResult } from "../../quorum/operation.ts";
import { levelConsistency, quorumOf } from "../../quorum/parse-consistency.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  coordinatedReply,
  pendingWrite,
} from "../request/pending-write.ts";
import type { LocalNode } from "../node/local-node.ts";
import { admitted } from "../node/take-state.ts";
import { readTimeout } from "../pacing/deadlines.ts";
import { MERGING_FORMAT } from "../replica/merging-format.ts";
import { Leader } from "./leader.ts";
import { LeaderRoute, type RequestSource, notDecidedInTime } from "./leader-route.ts";
import { StrongOwners } from "./owners.ts";
import { Recall } from "./recall.ts";
import { StrongCopy, encodedSingle } from "./strong-copy.ts";
import {
  type ReplicaReply,
  type StrongQuestion,
  COORDINATED,
  KEPT_TERMS,
  REPLICA_REPLY,
  STRONG_QUESTION,
  YES,
} from "./strong-messages.ts";
import { StrongReads } from "./strong-reads.ts";
import type { Sessions } from "../request/sessions.ts";
import { StrongWrites } from "./strong-write.ts";
import { IMPORT_MS_MAX, importedWrite } from "../request/imported-write.ts";
import type { KeyProtocol } from "../request/key-protocol.ts";
import type { Topics } from "../peers/topics.ts";
import type { Metrics } from "../../base/metrics.ts";
import { explainKey } from "../request/explain.ts";
import type { RequestGate } from "../request/request-gate.ts";
import { RetryArchive } from "./retry-archive.ts";
import { digestOfKey } from "../../causality/timeline.ts";
import { purposeOfRequest, purposeOfVersion } from "../node/disk-reserve.ts";
import type { WritePurpose } from "../../storage/store.ts";

/** The timeout for finding the leader in `explain`. */
const EXPLAIN_MS = 1000;
/** A grace period after the deadline, because a late error is more informative than a timeout. */
const LAST_WORD_MS = 100;

export class StrongKeys implements KeyProtocol {
  readonly topics: Topics = { strong: (body, from, budgetMs) => this.answer(body, from, budgetMs) };
  readonly leader: Leader;
  readonly recall: Recall;
  private readonly node: LocalNode;
  private readonly copies: StrongCopy;
  private readonly owners: StrongOwners;
  private readonly reads: StrongReads;
  private readonly archive: RetryArchive;
  private readonly writes: StrongWrites;
  private readonly sessions: Sessions;
  private readonly gate: RequestGate;
  private readonly weaker: KeyProtocol;

  /** @param weaker serves reads below `STRONG` */
  constructor(node: LocalNode, gate: RequestGate, sessions: Sessions, weaker: KeyProtocol) {
    this.gate = gate;
    this.weaker = weaker;
    this.node = node;
    this.sessions = sessions;
    this.copies = new StrongCopy(node);
    this.owners = new StrongOwners(node);
    this.recall = new Recall(node, this.owners);
    this.leader = new Leader(this.copies, this.owners);
    this.reads = new StrongReads(this.copies, this.owners, this.leader);
    this.archive = new RetryArchive(node, this.owners);
    this.writes = new StrongWrites(node, sessions, this.leader, this.reads, this.archive);
  }

  start(): void {
    this.recall.start();
  }

  stop(): void {
    this.recall.stop();
  }

  defineMetrics(metrics: Metrics): void {
    defineCounters(metrics, "strong", "Keys of strong buckets", () => this.leader.counters);
  }

  read(place: KeyPlace, key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult> {
    if (request.consistency.level !== "STRONG") return this.weaker.read(place, key, request);
    // A linearizable read may write, so a layout change waits for it.
    return this.gate.counted(() => this.readLinearizable(place, request));
  }

  private async readLinearizable(place: KeyPlace, request: ReadRequest): Promise<ReadResult> {
    const { clock, answers } = this.node;
    const { timeoutMs } = request;
    const deadlineMonoMs = clock.monoMs() + timeoutMs;
    const reading = this.withCached(place, () => this.reads.certain(place, deadlineMonoMs));
    const single = await this.inTime(reading, deadlineMonoMs, () => readTimeout(timeoutMs));
    const answer = answers.strong(place, single, 0);
    const n = this.owners.setsOf(place)[0]!.length;
    const ok = quorumOf(n);
    answer.replies = { n, ok, primary: ok };
    if (request.session !== "") {
      const record = single && encodedSingle(single);
      answer.session = this.sessions.afterRead(request.session, place, record);
    }
    return answer;
  }

  /** The replicas of the key, and the leader that they name. */
  async explain(place: KeyPlace): Promise<ExplainAnswer> {
    const { clock, view } = this.node;
    const explained = await explainKey(this.node, place);
    const { node, term } = await this.reads.promised(place, clock.monoMs() + EXPLAIN_MS);
    return term === 0 ? explained : { ...explained, lead: { node: view.nameOf(node), term } };
  }

  write(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void {
    settle(waiter, this.writeFrom(write, "client"));
  }

  writeForwarded(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void {
    settle(waiter, this.writeFrom(write, "node"));
  }

  /** The write keeps the time of the record, and is refused where the key holds a later one. */
  async import(place: KeyPlace, key: Uint8Array, record: Record): Promise<boolean> {
    const { view, clock } = this.node;
    const n = view.effectiveN(view.copiesOf(place.bucket));
    const request = importedWrite(record, levelConsistency("STRONG", n, true), this.node.nowMs());
    const write = pendingWrite(clock, place, key, request, IMPORT_MS_MAX);
    try {
      await this.writeFrom({ ...write, savedHlc: maxHlc(record) }, "client");
      return true;
    } catch (thrown) {
      if (thrown instanceof HutchError && thrown.code === "precondition-failed") return false;
      throw thrown;
    }
  }

  private async writeFrom(write: PendingWrite, source: RequestSource): Promise<CoordinatedWrite> {
    const { deadlineMonoMs, request } = write;
    const writing = this.withCached(write.place, () =>
      new LeaderRoute(this.copies, write.place, source, deadlineMonoMs, request).follow(
        (node, timeoutMs) =>
          node === this.node.id
            ? this.writeHere(write)
            : this.forward(write, node, source, timeoutMs),
      ),
    );
    return this.inTime(writing, deadlineMonoMs, notDecidedInTime);
  }

  private withCached<T>(place: KeyPlace, work: () => Promise<T>): Promise<T> {
    return this.copies.whenCached(place)?.then(work) ?? work();
  }

  /** Requests to other nodes have their own timeouts, but the local disk, on which a leader depends, may hang. */
  private inTime<T>(work: Promise<T>, deadlineMonoMs: number, late: () => HutchError): Promise<T> {
    return this.node.deadlines.within(work, deadlineMonoMs + LAST_WORD_MS, late);
  }

  private async writeHere(write: PendingWrite): Promise<CoordinatedWrite> {
    const fetching = this.whenRetriesCached(write);
    if (fetching !== undefined) await fetching;
    await this.prepared(purposeOfRequest(write.request));
    return this.writes.write({ ...write, sets: this.owners.setsOf(write.place) });
  }

  /**
   * The record determines which archive entries a write looks up. Corruption is left for the write itself to report.
   */
  private whenRetriesCached({ place, request }: PendingWrite): Promise<void> | undefined {
    const held = attempt(CorruptionError, () => this.copies.read(place).single);
    const digest = request.idempotencyKey === "" ? undefined : digestOfKey(request.idempotencyKey);
    return held && this.archive.whenCached(place, held, digest);
  }

  /** Waits until the store admits writes, and raises its format so that versions without strong keys refuse it. */
  private async prepared(purpose: WritePurpose): Promise<void> {
    const { store } = this.node;
    await admitted(store, purpose);
    if (store.format < MERGING_FORMAT) await store.raiseFormat(MERGING_FORMAT);
  }

  private async forward(
    { place, key, request, savedHlc }: PendingWrite,
    node: NodeId,
    source: RequestSource,
    leftMs: number,
  ): Promise<CoordinatedWrite> {
    const question = STRONG_QUESTION.encode({
      ...(savedHlc === undefined ? { kind: "write" } : { kind: "restore", savedHlc }),
      isPassedOn: source !== "client",
      bucket: place.bucket.name,
      key,
      request: { ...request, timeoutMs: Math.ceil(leftMs) },
    });
    const reply = COORDINATED.decode(await this.owners.call(node, question, leftMs));
    const single = this.copies.versionIn(place, reply.record);
    return { ...reply, state: this.node.answers.strong(place, single, reply.nowMs) };
  }

  /** Another node asks about a key, or forwards a write that is to be decided here. */
  private answer(body: Uint8Array, from: NodeId, budgetMs: number): Promise<Uint8Array> {
    const question = STRONG_QUESTION.decode(body);
    return this.gate.counted(async () => {
      if (question.kind === "terms") return KEPT_TERMS.encode(await this.recall.answer(question));
      if (question.kind !== "write" && question.kind !== "restore")
        return REPLICA_REPLY.encode(await this.replyTo(question, from, budgetMs));
      const write = this.pendingOf(question, budgetMs);
      const written = await this.writeFrom(write, question.isPassedOn ? "owner" : "node");
      return COORDINATED.encode(coordinatedReply(written));
    });
  }

  /** The limits of the bucket do not apply to a restore. */
  private pendingOf(
    question: Extract<StrongQuestion, { kind: "write" | "restore" }>,
    budgetMs: number,
  ): PendingWrite {
    const { node } = this;
    const { bucket, key, request } = question;
    if (question.kind === "write") return this.gate.pending(bucket, key, request, budgetMs);
    const place = this.gate.placeForWrite(bucket, key, "strong");
    return {
      ...pendingWrite(node.clock, place, key, request, budgetMs),
      savedHlc: question.savedHlc,
    };
  }

  private async replyTo(
    question: Exclude<StrongQuestion, { kind: "terms" | "write" | "restore" }>,
    from: NodeId,
    budgetMs: number,
  ): Promise<ReplicaReply> {
    const place = this.node.locate(question.internalKey);
    const fetching = this.copies.whenCached(place);
    if (fetching !== undefined) await fetching;
    if (question.kind === "look") return this.copies.look(place, question.knownDigest);
    if (question.kind === "settle") {
      const source = question.isPassedOn ? "owner" : "node";
      const deadlineMonoMs = this.node.clock.monoMs() + budgetMs;
      const single = await this.reads.settle(place, source, deadlineMonoMs);
      return { ...YES, isSame: false, record: single && encodedSingle(single) };
    }
    // A delete may need a promise, and room among the retries of its key.
    const purpose =
      question.kind === "accept"
        ? purposeOfVersion(this.node, place.internalKey, question.record)
        : "delete";
    // There must be no `await` between checking the promise and storing, so this wait comes first.
    await this.prepared(purpose);
    if (question.kind === "archive")
      return this.archive.store(place, question.retries, false).then(() => YES);
    return question.kind === "promise"
      ? this.copies.promise(place, question.term, from)
      : this.copies.accept(place, question.record, from);
  }
}
