/**
 * Keys of strong buckets: the writes, conditions and reads of a key are linearizable, through any node
 * (docs/internals/decisions/buckets.md#strong-keys).
 *
 *   a write   goes to the replica that leads the key, normally the first serving one (`strong/leader.ts`)
 *   a read    asks two replicas, and the leader only if they differ (`strong/strong-reads.ts`)
 */
import { defineCounters } from "../../../base/telemetry/counters.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { Stage } from "../../../base/concurrency/stages.ts";
import { type Waiter, detour, promised, settle } from "../../../base/concurrency/waiter.ts";
import { maxHlc } from "../../../causality/lww.ts";
import type { Dotted, Record } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { ExplainAnswer } from "../../../administration/reports.ts";
import type { ReadRequest, ReadResult } from "../../../quorum/operation.ts";
import { levelConsistency, quorumOf } from "../../../quorum/parse-consistency.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { PeerReply, StrongMessage } from "../../peers/peer-messages.ts";
import { refusalOf } from "../../peers/topics.ts";
import { explainKey } from "../request/explain.ts";
import { IMPORT_MS_MAX, importedWrite } from "../request/imported-write.ts";
import type { KeyProtocol } from "../request/key-protocol.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  pendingWrite,
} from "../request/pending-write.ts";
import { AdmittedPeerRequest, type RequestGate } from "../request/request-gate.ts";
import type { Sessions } from "../request/sessions.ts";
import { SharedReads } from "../request/shared-reads.ts";
import { Acceptance } from "./acceptance.ts";
import { Leader } from "./leader.ts";
import { LinearizableRead } from "./linearizable-read.ts";
import { StrongOwners } from "./owners.ts";
import { Recall } from "./recall.ts";
import { RetryArchive } from "./retry-archive.ts";
import { type ExactRoots, StrongCopy, encodedSingle } from "./strong-copy.ts";
import {
  type ReplicaReply,
  type StrongQuestion,
  KEPT_TERMS,
  REPLICA_REPLY,
  STRONG_QUESTION,
  YES,
} from "./strong-messages.ts";
import { StrongReads } from "./strong-reads.ts";
import { StrongRoute } from "./strong-route.ts";
import { StrongWrites } from "./strong-write.ts";

/** The timeout for finding the leader in `explain`. */
const EXPLAIN_MS = 1000;

interface PeerLook {
  readonly question: Extract<StrongQuestion, { kind: "look" }>;
  readonly waiter: Waiter<ReplicaReply>;
}

export class StrongKeys implements KeyProtocol {
  readonly leader: Leader;
  readonly recall: Recall;
  readonly reads: StrongReads;
  readonly gate: RequestGate;
  private readonly node: LocalNode;
  private readonly copies: StrongCopy;
  private readonly owners: StrongOwners;
  private readonly archive: RetryArchive;
  private readonly writes: StrongWrites;
  private readonly sessions: Sessions;
  private readonly weaker: KeyProtocol;
  readonly #reading: Stage<LinearizableRead>;
  /** Looks follow the accepts of their turn, so they see the versions that were sent before them. */
  readonly #looking: Stage<PeerLook>;

  /** @param weaker serves reads below `STRONG` */
  constructor(
    node: LocalNode,
    gate: RequestGate,
    sessions: Sessions,
    weaker: KeyProtocol,
    roots?: ExactRoots,
  ) {
    this.gate = gate;
    this.weaker = weaker;
    this.node = node;
    this.sessions = sessions;
    this.copies = new StrongCopy(node, roots);
    this.owners = new StrongOwners(node);
    this.recall = new Recall(node, this.owners);
    this.leader = new Leader(this.copies, this.owners);
    this.reads = new StrongReads(this.copies, this.owners, this.leader);
    this.archive = new RetryArchive(node, this.owners);
    this.writes = new StrongWrites(
      this.copies,
      this.owners,
      sessions,
      this.leader,
      this.reads,
      this.archive,
    );
    const hot = new SharedReads<Dotted | undefined>(node.clock);
    this.#reading = node.work.stages.define("read", (reads) => {
      for (const read of reads) hot.run(read);
    });
    this.#looking = node.work.stages.define("read", (looks) => {
      for (const look of looks) this.#look(look);
    });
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
    if (request.consistency.level === "STRONG") {
      const shown = this.reads.atOnce(place);
      if (shown !== undefined) return this.resultOf(place, request.session, shown.single);
      return promised((waiter) =>
        this.#reading.add(new LinearizableRead(this, place, request, waiter)),
      );
    }
    return this.weaker.read(place, key, request);
  }

  isKnownAbsent(place: KeyPlace): boolean {
    const shown = this.reads.atOnce(place);
    return shown !== undefined && (shown.single?.payload.isTombstone ?? true);
  }

  /** The response to a linearizable read. Throws if the session has seen more. */
  resultOf(place: KeyPlace, session: string, single: Dotted | undefined): ReadResult {
    const answer = this.node.data.answers.strong(place, single, 0);
    const n = this.owners.setsOf(place)[0]!.length;
    const ok = quorumOf(n);
    answer.replies = { n, ok, primary: ok };
    if (session !== "") {
      const record = single && encodedSingle(single);
      answer.session = this.sessions.afterRead(session, place, record);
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
    new StrongRoute(this.writes, write, "client", waiter).begin();
  }

  writeForwarded(write: PendingWrite, waiter: Waiter<CoordinatedWrite>): void {
    new StrongRoute(this.writes, write, write.isLastResort ? "owner" : "node", waiter).begin();
  }

  /** The write keeps the time of the record, and is refused where the key holds a later one. */
  async import(place: KeyPlace, key: Uint8Array, record: Record): Promise<boolean> {
    const { view, clock } = this.node;
    const n = view.effectiveN(view.copiesOf(place.bucket));
    const request = importedWrite(record, levelConsistency("STRONG", n, true), this.node.nowMs());
    const write = pendingWrite(clock, place, key, request, IMPORT_MS_MAX);
    try {
      await promised<CoordinatedWrite>((waiter) =>
        this.write({ ...write, savedHlc: maxHlc(record) }, waiter),
      );
      return true;
    } catch (thrown) {
      if (thrown instanceof HutchError && thrown.code === "precondition-failed") return false;
      throw thrown;
    }
  }

  /** Another node asks about a key. */
  answer(
    { body, record }: StrongMessage,
    from: NodeId,
    budgetMs: number,
    waiter: Waiter<PeerReply>,
  ): void {
    let served = waiter;
    try {
      const sent = STRONG_QUESTION.decode(body);
      const question = record !== undefined && sent.kind === "accept" ? { ...sent, record } : sent;
      served = new AdmittedPeerRequest(this.gate, waiter);
      this.serve(question, from, budgetMs, served);
    } catch (thrown) {
      served.reject(refusalOf(thrown));
    }
  }

  private serve(
    question: StrongQuestion,
    from: NodeId,
    budgetMs: number,
    waiter: Waiter<PeerReply>,
  ): void {
    switch (question.kind) {
      case "accept": {
        const place = this.node.buckets.locate(question.internalKey);
        const reply = new EncodedReply(REPLICA_REPLY, waiter);
        return this.node.work.deciding.add(
          new Acceptance(this.copies, place, question.record, from, reply),
        );
      }
      case "look":
        return this.#looking.add({ question, waiter: new EncodedReply(REPLICA_REPLY, waiter) });
      case "terms":
        return settle(new EncodedReply(KEPT_TERMS, waiter), this.recall.answer(question));
      default:
        return settle(
          new EncodedReply(REPLICA_REPLY, waiter),
          this.replyTo(question, from, budgetMs),
        );
    }
  }

  #look({ question: { internalKey, knownVersion }, waiter }: PeerLook): void {
    const { copies } = this;
    try {
      const place = this.node.buckets.locate(internalKey);
      const fetching = copies.whenCached(place);
      if (fetching === undefined) settle(waiter, copies.look(place, knownVersion));
      else detour(fetching, waiter, () => settle(waiter, copies.look(place, knownVersion)));
    } catch (thrown) {
      waiter.reject(thrown);
    }
  }

  private async replyTo(
    question: Extract<StrongQuestion, { kind: "settle" | "archive" | "promise" | "compare" }>,
    from: NodeId,
    budgetMs: number,
  ): Promise<ReplicaReply> {
    const place = this.node.buckets.locate(question.internalKey);
    const fetching = this.copies.whenCached(place);
    if (fetching !== undefined) await fetching;
    if (question.kind === "settle") {
      const source = question.isPassedOn ? "owner" : "node";
      const deadlineMonoMs = this.node.clock.monoMs() + budgetMs;
      const single = await this.reads.settle(place, source, deadlineMonoMs);
      return { ...YES, isSame: false, record: single && encodedSingle(single) };
    }
    // A delete may need a promise, and room among the retries of its key.
    await this.copies.whenPrepared("delete");
    if (question.kind === "promise") return this.copies.promise(place, question.term, from);
    if (question.kind === "compare")
      return this.copies.promise(place, question.term, from, question.root);
    await this.archive.store(place, question.retries, false);
    return YES;
  }
}

interface Encoder<Value> {
  encode(value: Value): Uint8Array;
}

/** Passes the result of a peer's request on as the body of its reply. */
class EncodedReply<Value> implements Waiter<Value> {
  readonly #encoder: Encoder<Value>;
  readonly #waiter: Waiter<PeerReply>;

  constructor(encoder: Encoder<Value>, waiter: Waiter<PeerReply>) {
    this.#encoder = encoder;
    this.#waiter = waiter;
  }

  resolve(value: Value): void {
    let body: Uint8Array;
    try {
      body = this.#encoder.encode(value);
    } catch (thrown) {
      return this.reject(thrown);
    }
    this.#waiter.resolve({ kind: "strong", body });
  }

  reject(thrown: unknown): void {
    this.#waiter.reject(refusalOf(thrown));
  }
}
