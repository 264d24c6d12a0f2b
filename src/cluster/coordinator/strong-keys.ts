/**
 * Keys of strong buckets: one order for all writes, conditions and reads of a key, through any node
 * (docs/decisions/strong.md).
 *
 *   a write   goes to the owner that leads the key, normally the first that serves (`strong/leader.ts`)
 *   a read    asks two owners, and the leader only where they differ (`strong/strong-reads.ts`)
 */
import type { HutchError } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { ExplainAnswer } from "../../quorum/administration.ts";
import type { ReadRequest, ReadResult } from "../../quorum/operation.ts";
import { quorumOf } from "../../quorum/parse-consistency.ts";
import type { KeyPlace } from "../buckets/bucket-properties.ts";
import type { Coordination } from "./coordination.ts";
import type { CoordinatedWrite, PendingWrite } from "./pending-write.ts";
import type { LocalNode } from "../node/local-node.ts";
import { admitted } from "../node/take-state.ts";
import { readTimeout } from "../pacing/deadlines.ts";
import { MERGING_FORMAT } from "../replica/merging-format.ts";
import { Leader } from "../strong/leader.ts";
import { LeaderRoute, type RequestSource, notDecidedInTime } from "../strong/leader-route.ts";
import { StrongOwners } from "../strong/owners.ts";
import { Recall } from "../strong/recall.ts";
import { StrongCopy, encodedSingle } from "../strong/strong-copy.ts";
import {
  type OwnersWord,
  type StrongQuestion,
  COORDINATED,
  KEPT_TERMS,
  OWNERS_WORD,
  STRONG_QUESTION,
  YES,
} from "../strong/strong-messages.ts";
import { StrongReads } from "../strong/strong-reads.ts";
import type { Sessions } from "./sessions.ts";
import { StrongWrites } from "./strong-write.ts";

/** Nobody waits longer to be told why. */
const EXPLAIN_MS = 1000;
/** What ends at the last moment says more than that the time is over. */
const LAST_WORD_MS = 100;

export class StrongKeys {
  readonly leader: Leader;
  readonly recall: Recall;
  private readonly node: LocalNode;
  private readonly copies: StrongCopy;
  private readonly owners: StrongOwners;
  private readonly reads: StrongReads;
  private readonly writes: StrongWrites;
  private readonly sessions: Sessions;

  constructor(shared: Coordination) {
    const { node } = shared;
    this.node = node;
    this.sessions = shared.sessions;
    this.copies = new StrongCopy(node);
    this.owners = new StrongOwners(node);
    this.recall = new Recall(node, this.owners);
    this.leader = new Leader(this.copies, this.owners);
    this.reads = new StrongReads(this.copies, this.owners, this.leader);
    this.writes = new StrongWrites(shared, this.leader, this.reads);
  }

  async read(place: KeyPlace, request: ReadRequest): Promise<ReadResult> {
    const { clock, answers } = this.node;
    const { timeoutMs } = request;
    const deadlineMonoMs = clock.monoMs() + timeoutMs;
    const reading = this.reads.certain(place, deadlineMonoMs);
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

  /** The node that leads a key, as its owners say. */
  async leadOf(place: KeyPlace): Promise<ExplainAnswer["lead"]> {
    const { clock, view } = this.node;
    const deadlineMonoMs = clock.monoMs() + EXPLAIN_MS;
    const { node, term } = await this.reads.promised(place, deadlineMonoMs);
    return term === 0 ? undefined : { node: view.nameOf(node), term };
  }

  async write(write: PendingWrite, source: RequestSource): Promise<CoordinatedWrite> {
    const { deadlineMonoMs, request } = write;
    const route = new LeaderRoute(this.copies, write.place, source, deadlineMonoMs, request);
    const writing = route.follow((node, timeoutMs) =>
      node === this.node.id ? this.writeHere(write) : this.forward(write, node, source, timeoutMs),
    );
    return this.inTime(writing, deadlineMonoMs, notDecidedInTime);
  }

  /** Other nodes are asked with a limit of time; our own disk, on which a leader's part rests, may hang. */
  private inTime<T>(work: Promise<T>, deadlineMonoMs: number, late: () => HutchError): Promise<T> {
    return this.node.deadlines.within(work, deadlineMonoMs + LAST_WORD_MS, late);
  }

  private async writeHere(write: PendingWrite): Promise<CoordinatedWrite> {
    await this.prepared();
    return this.writes.write({ ...write, sets: this.owners.setsOf(write.place) });
  }

  /** The disk has room, and programs that know nothing of strong keys leave it alone from now on. */
  private async prepared(): Promise<void> {
    const { store } = this.node;
    await admitted(store);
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

  /** Another node asks. */
  async answer(
    question: Exclude<StrongQuestion, { kind: "write" | "restore" }>,
    from: NodeId,
    budgetMs: number,
  ): Promise<Uint8Array> {
    if (question.kind === "terms") return KEPT_TERMS.encode(await this.recall.answer(question));
    return OWNERS_WORD.encode(await this.wordOn(question, from, budgetMs));
  }

  private async wordOn(
    question: Exclude<StrongQuestion, { kind: "terms" | "write" | "restore" }>,
    from: NodeId,
    budgetMs: number,
  ): Promise<OwnersWord> {
    const place = this.node.locate(question.internalKey);
    if (question.kind === "look") return this.copies.look(place, question.knownDigest);
    if (question.kind === "settle") {
      const source = question.isPassedOn ? "owner" : "node";
      const deadlineMonoMs = this.node.clock.monoMs() + budgetMs;
      const single = await this.reads.settle(place, source, deadlineMonoMs);
      return { ...YES, isSame: false, record: single && encodedSingle(single) };
    }
    // No `await` comes between what an owner has promised and what it stores.
    await this.prepared();
    return question.kind === "promise"
      ? this.copies.promise(place, question.term, from)
      : this.copies.accept(place, question.record, from);
  }
}
