/**
 * One node's part in a change of kind (`kind-change.ts`), and the termination protocol for a proposer that has died.
 *
 * Invariants:
 * - A node votes only while it holds the fence of the same attempt. A node that says "no" no longer holds that fence,
 *   so its "no" is final. If it may have lost its vote, it first fetches the entries of all members, so that it reports
 *   a commit which any of them has seen.
 * - A node that has not voted lifts its fence after `FENCE_LEASE_MS`. A node that has voted lifts it only when it knows
 *   the outcome, and after a commit only when the new entry is on its disk.
 */
import { HutchError } from "../../../base/errors.ts";
import type { Record } from "../../../causality/record.ts";
import { isLive } from "../../../causality/restore-plan.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { unattended } from "../../../ports/logger.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import { isLater } from "../../local/buckets/bucket-entry.ts";
import { type Fence, VOTES, kindIsChanging } from "../../local/buckets/bucket-fences.ts";
import {
  type Attempt,
  type Ballot,
  FENCE_ANSWER,
  FENCE_QUESTION,
  type FenceAnswer,
  type FenceQuestion,
} from "../../local/buckets/fence-messages.ts";
import type { Caches } from "../../keys/cache/caches.ts";
import { hasHint } from "../listing/local-content.ts";
import { Inspection } from "./inspection.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { RecordObserver } from "../../local/replica/record-writer.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { ask, isExpected, survey } from "../../peers/topics.ts";
import { continuesTimeline } from "../../keys/strong/continues-timeline.ts";

const STEP_TIMEOUT_MS = 2000;
/** The first node is fenced two steps before the next message reaches it. */
const FENCE_LEASE_MS = 2 * STEP_TIMEOUT_MS + 1000;
/** A longer scan goes on in the background, and the proposer asks again. */
const SCAN_WAIT_MS = STEP_TIMEOUT_MS / 2;
/** A change waits this long for another change of the same bucket. */
const TURN_WAIT_MS = 1000;
const TURN_POLL_MS = 5;

type ContentQuestion = Extract<FenceQuestion, { kind: "inspect" | "vote" }>;
type Verdict = FenceAnswer["verdict"];
export type Outcome = "committed" | "aborted" | "in-doubt";

export class KindVoter {
  readonly #node: LocalNode;
  readonly #caches: Caches;
  readonly #inspections = new WeakMap<Fence, Inspection>();
  #isStopped = false;

  constructor(node: LocalNode, caches: Caches) {
    this.#node = node;
    this.#caches = caches;
    node.data.state.afterDamage(VOTES, () => this.#loseVotes());
    node.data.state.afterRestore(VOTES, () => this.#loseVotes());
    node.data.replica.writer.observers.push(this.#observer());
  }

  /** Keeps the inspections up to date. The records of a shipped SSTable are not shown, so it takes another scan. */
  #observer(): RecordObserver {
    const { fences } = this.#node.buckets;
    return {
      changing: (_batch, _partition, _n, _key, _before, after, bucket) => {
        const fence = fences.on(bucket.name);
        if (fence !== undefined && after !== undefined)
          this.#inspections.get(fence)?.examine(decodeStored(after));
      },
      installed: () => {
        for (const fence of fences.all) this.#inspections.delete(fence);
      },
    };
  }

  /** After a clock step, the wall clock is ahead of the time that the node trusts. */
  async #loseVotes(): Promise<void> {
    const { clock, config, view } = this.#node;
    const { fences } = this.#node.buckets;
    const nowMs = Math.max(clock.wallMs(), this.#node.nowMs());
    if (view.others.length > 0) await fences.loseVotes(Math.ceil(nowMs + config.driftMaxMs));
  }

  /** Rejects if a member does not respond. No attempt has the number 0, so the question lifts no fence. */
  async #fetchEntries(bucket: string): Promise<void> {
    const { id, view } = this.#node;
    const question = { kind: "lift", bucket, proposer: id, attempt: 0, entry: undefined } as const;
    const { size } = await this.#survey(view.others, question);
    if (size < view.others.length) throw kindIsChanging(bucket);
  }

  /** Resolves the votes that were stored before the restart. */
  start(): void {
    for (const fence of this.#node.buckets.fences.all) this.#expireAfter(fence, 0);
  }

  stop(): void {
    this.#isStopped = true;
    for (const { timer } of this.#node.buckets.fences.all) timer?.cancel();
  }

  async answer(body: Uint8Array): Promise<Uint8Array> {
    return FENCE_ANSWER.encode(await this.#respond(FENCE_QUESTION.decode(body)));
  }

  /** Asks any member, this node included, and merges the entry that it has. Rejects if it does not respond. */
  async ask(member: NodeId, question: FenceQuestion): Promise<Verdict> {
    const { id, cluster, buckets } = this.#node;
    if (member === id) return this.#verdictOn(question);
    const request = { topic: "fence", body: FENCE_QUESTION.encode(question) } as const;
    const body = await ask(cluster.relay, member, request, STEP_TIMEOUT_MS, "client");
    const { verdict, entry } = FENCE_ANSWER.decode(body);
    if (entry !== undefined) await buckets.merge([entry]);
    return verdict;
  }

  /** The verdicts of the members that respond. */
  #survey(
    members: readonly NodeId[],
    question: FenceQuestion,
  ): Promise<ReadonlyMap<NodeId, Verdict>> {
    return survey(members, (member) =>
      this.ask(member, question).catch((thrown: unknown) => {
        if (!isExpected(thrown)) throw thrown;
        return undefined;
      }),
    );
  }

  /** Waits until `isFree` holds, for at most `TURN_WAIT_MS`. The caller has to check again. */
  async waitForTurn(isFree: () => boolean): Promise<void> {
    for (let waitedMs = 0; waitedMs < TURN_WAIT_MS && !isFree(); waitedMs += TURN_POLL_MS)
      await this.#node.clock.sleep(TURN_POLL_MS);
  }

  /** Tells the members the outcome: a commit with `entry`, an abort without. A member that misses it finds out. */
  async announce(
    members: readonly NodeId[],
    attempt: Attempt,
    entry: Ballot["entry"] | undefined,
  ): Promise<void> {
    await this.#survey(members, { ...attempt, kind: "lift", entry });
  }

  /** Finds out the outcome of a ballot for which this node has voted, and announces it. */
  async resolve(ballot: Ballot): Promise<Outcome> {
    const { proposer, voters, entry } = ballot;
    const members = [proposer, ...voters].filter((id) => this.#node.view.planned.has(id));
    const verdicts = await this.#survey(members, { ...ballot, kind: "status" });
    // The proposer voted before it asked any voter, so its silence decides nothing. A removed voter cannot be asked,
    // but the proposer may have received its "no".
    const needed = voters.every((id) => members.includes(id)) ? voters : members;
    const isRefused = verdicts.values().some((verdict) => verdict !== "yes");
    if (this.#isSuperseded(ballot)) return this.#followLater(ballot, [...verdicts.keys()]);
    const isCommitted = !isRefused && needed.every((id) => verdicts.has(id));
    if (!isCommitted && !isRefused) return "in-doubt";
    await this.announce([...verdicts.keys()], ballot, isCommitted ? entry : undefined);
    return isCommitted ? "committed" : "aborted";
  }

  /** The later entry may follow the commit, or come from a member that has refused and gone on with the old kind. */
  async #followLater(ballot: Ballot, members: readonly NodeId[]): Promise<Outcome> {
    const later = this.#node.buckets.entryOf(ballot.bucket)!; // it has superseded the ballot
    await this.announce(members, ballot, later);
    return isLater(later, ballot.entry) ? "aborted" : "committed";
  }

  /** Whether this node has the entry of the ballot, or a later one. */
  #isSuperseded({ bucket, entry }: Ballot): boolean {
    const own = this.#node.buckets.entryOf(bucket);
    return own !== undefined && !isLater(entry, own);
  }

  async #respond(question: FenceQuestion): Promise<FenceAnswer> {
    const verdict = await this.#verdictOn(question);
    return { verdict, entry: this.#node.buckets.entryOf(question.bucket) };
  }

  async #verdictOn(question: FenceQuestion): Promise<Verdict> {
    if (question.kind === "fence") return this.#raise(question);
    const { buckets } = this.#node;
    const { fences } = this.#node.buckets;
    if (question.kind === "lift" && question.entry !== undefined)
      await buckets.merge([question.entry]);
    const fence = fences.of(question);
    if (fence === undefined && question.kind === "status" && fences.mayHaveLostVote(question))
      await this.#fetchEntries(question.bucket);
    if (fence === undefined) return "no";
    if (question.kind !== "lift" && fence.vote !== undefined) {
      await fence.vote.durable;
      return "yes";
    }
    if (question.kind === "lift" || question.kind === "status") return this.#refuse(fence, "no");
    this.#expireAfter(fence, FENCE_LEASE_MS);
    if (await this.#holdsMore(fence, question)) return this.#refuse(fence, "occupied");
    if (fences.of(question) !== fence) return "no";
    return question.kind === "vote" ? this.#vote(fence, question) : "yes";
  }

  /** Says "yes" when no write that began before the fence is in flight. */
  async #raise(attempt: Attempt): Promise<Verdict> {
    const { fences } = this.#node.buckets;
    const { writes } = this.#node.work;
    await this.waitForTurn(() => fences.canRaise(attempt.bucket));
    if (!fences.canRaise(attempt.bucket) || this.#isStopped) return "no";
    this.#expireAfter(fences.raise(attempt), FENCE_LEASE_MS);
    await writes.olderEnded();
    return "yes";
  }

  async #holdsMore(fence: Fence, question: ContentQuestion): Promise<boolean> {
    const { bucket: name, allowed } = question;
    if (allowed === "anything") return false;
    if (this.#caches.counts().some(({ bucket, keys }) => bucket === name && keys > 0)) return true;
    const bucket = this.#node.buckets.get(name);
    if (await hasHint(this.#node, bucket, this.#obstacleTo(question))) return true;
    const found = await this.#inspected(fence);
    if (allowed === "nothing") return found.hasRecord;
    const n = strongNOf(question);
    return n === undefined ? found.hasLiveRecord : !found.allowsStrong(n);
  }

  /** @throws HutchError for which `isStillScanning` holds */
  async #inspected(fence: Fence): Promise<Inspection> {
    const { buckets, clock, work } = this.#node;
    const { bucket } = fence.attempt;
    const isWanted = (): boolean =>
      buckets.fences.on(bucket) === fence && this.#inspections.get(fence) === inspection;
    const inspection: Inspection = this.#inspections.getOrInsertComputed(
      fence,
      () => new Inspection(this.#node, buckets.get(bucket), isWanted),
    );
    await work.deadlines.within(inspection.scanned, clock.monoMs() + SCAN_WAIT_MS, () =>
      stillScanning(bucket),
    );
    if (this.#inspections.get(fence) !== inspection) throw stillScanning(bucket);
    return inspection;
  }

  #obstacleTo(question: ContentQuestion): (record: Record) => boolean {
    if (question.allowed === "nothing") return () => true;
    const n = strongNOf(question);
    if (n === undefined) return (record) => isLive(record, this.#node.nowMs());
    const continues = continuesTimeline(this.#node, n);
    return (record) => !continues(record);
  }

  async #vote(fence: Fence, ballot: Ballot): Promise<Verdict> {
    const { view, buckets } = this.#node;
    const { fences } = this.#node.buckets;
    const { stamps } = this.#node.data;
    const asked = new Set([ballot.proposer, ...ballot.voters]);
    const bucket = buckets.get(ballot.bucket);
    // The timeline of a strong key contains n, so n must not be about to change.
    const isMoving =
      ballot.entry.explicit.strong === true && view.wantedN(bucket) !== bucket.properties.n;
    const hasAllMembers = view.planned.keys().every((id) => asked.has(id));
    if (isMoving || !hasAllMembers || this.#isSuperseded(ballot)) return this.#refuse(fence, "no");
    try {
      stamps.allWritten();
      await fences.vote(fence, ballot);
    } catch (thrown) {
      await this.#refuse(fence, "no");
      throw thrown;
    }
    this.#expireAfter(fence, STEP_TIMEOUT_MS);
    return "yes";
  }

  async #refuse(fence: Fence, verdict: Verdict): Promise<Verdict> {
    const { logger } = this.#node;
    const { fences } = this.#node.buckets;
    await unattended(logger, "kind_vote_not_removed", () => fences.lift(fence));
    return verdict;
  }

  #expireAfter(fence: Fence, delayMs: number): void {
    const { clock, logger } = this.#node;
    const { fences } = this.#node.buckets;
    fence.timer?.cancel();
    if (this.#isStopped || fences.of(fence.attempt) !== fence) return;
    fence.timer = clock.after(delayMs, () => {
      const expiring = unattended(logger, "kind_change_not_resolved", () => this.#expire(fence));
      void expiring.then(() => this.#expireAfter(fence, STEP_TIMEOUT_MS));
    });
  }

  async #expire(fence: Fence): Promise<void> {
    const { logger } = this.#node;
    const { fences } = this.#node.buckets;
    if (fence.vote === undefined) return fences.lift(fence);
    const { ballot } = fence.vote;
    const outcome = await this.resolve(ballot);
    fence.isInDoubt = outcome === "in-doubt";
    if (fence.isInDoubt) logger.warn("kind_change_in_doubt", { bucket: ballot.bucket });
    else logger.info("kind_change_resolved", { bucket: ballot.bucket, outcome });
  }
}

/** Only the vote says whether the bucket becomes strong, which not every tombstone allows. */
function strongNOf(question: ContentQuestion): number | undefined {
  if (question.kind === "inspect" || question.entry.explicit.strong !== true) return undefined;
  return question.entry.explicit.n ?? DEFAULT_BUCKET_PROPERTIES.n;
}

function stillScanning(bucket: string): HutchError {
  return new HutchError(
    "unavailable",
    `Cannot change the kind of bucket "${bucket}": a node is still scanning its tombstones; ` +
      "retry when they are collected",
    { data: { isScanning: true } },
  );
}

/** Also recognises the response of another node. */
export function isStillScanning(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.data["isScanning"] === true;
}
