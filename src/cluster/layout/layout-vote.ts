/**
 * So that a version has one content: the members of the newest layout agree on the next one, by single-decree Paxos for
 * each version number. Members that the change removes have a vote like all others, so the small side of a partition
 * cannot remove the large one.
 *
 *   prepare   a member promises to hear no lower ballot, and tells what it has accepted
 *   accept    it accepts the content unless it has promised a higher ballot since
 *   chosen    a majority has accepted: nothing else can be chosen for this version any more
 *
 * A proposer that meets a content which may have been chosen already finishes that one instead of its own. What a
 * member promises is on its disk before it answers. (Lamport, Paxos Made Simple, 2001.) Only a content that brings back
 * a node which has left meanwhile is passed over: nobody has used it, or that node would have stayed, and nobody can.
 *
 * A member whose promise was lost to damage has no vote until it has asked what the others have promised and accepted,
 * when all ballots of that time are over. Then one of two things gives it back:
 *
 *   enough remember   each majority that it was part of has a member that tells what it has kept
 *   nobody has won    the members of all active layouts answer, twice, and none has a newer one. A layout that has won
 *                     is first used by one of them, at once, so the lost votes have decided nothing. Without this,
 *                     members that have lost their promises together would wait for each other for ever
 */
import { attempt, CorruptionError, HutchError } from "../../base/errors.ts";
import { OneByOne } from "../../base/one-by-one.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { LocalNode } from "../node/local-node.ts";
import {
  type Layout,
  LAYOUT_MEMBERS_MAX,
  decodeLayout,
  encodeLayout,
  layoutHash,
} from "../../ring/layout.ts";
import type { LayoutState } from "../../ring/layout-state.ts";
import type { Timer } from "../../ports/clock.ts";
import { WriteBatch } from "../../storage/store.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  flag,
  list,
  message,
  node as nodeId,
  optional,
  struct,
  u32,
  variants,
  varint,
} from "../../base/message-table.ts";
import { ask } from "../peers/topics.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import { ownEntry } from "../keyspace/replica-store.ts";

export const PROMISE = new OwnTable("layout-promise");
const FORMAT = 1;
const VOTE_TIMEOUT_MS = 2000;
const BALLOTS_MAX = 5;
const PAUSE_MS = 100;
/** Above every ballot. */
const ABSTAINING = Number.MAX_SAFE_INTEGER;
/** By then nobody counts votes any more that were given before. */
const RECOVER_AFTER_MS = 2.5 * VOTE_TIMEOUT_MS;

const layout: Field<Layout> = {
  bytesMin: 1,
  write: (writer, value) => writer.bytes(encodeLayout(value)),
  read: (reader) => decodeLayout(reader.view()),
};

/** A layout, and who is gone for good with it. */
const PROPOSAL = struct({ layout, lost: list(nodeId, LAYOUT_MEMBERS_MAX) });
export type Proposal = ValueOf<typeof PROPOSAL>;

const BALLOT = struct({ round: varint, node: nodeId });
export type Ballot = ValueOf<typeof BALLOT>;

const ACCEPTED = struct({ ballot: BALLOT, proposal: PROPOSAL });
export type Accepted = ValueOf<typeof ACCEPTED>;

/** The newest layout as the asker knows it. */
const base = { baseVersion: varint, baseHash: u32, ballot: BALLOT };
const QUESTION = variants(
  {
    prepare: [1, struct(base)],
    accept: [2, struct({ ...base, proposal: PROPOSAL })],
    /** Not a ballot: what has been promised and accepted? */
    tell: [3, struct(base)],
  },
  "proposal",
);
export type Question = ValueOf<typeof QUESTION>;
export const PROPOSE: Message<Question> = message(QUESTION, FORMAT);

const VOTE_FIELDS = struct({
  isGranted: flag,
  promised: BALLOT,
  accepted: optional(ACCEPTED),
});
export type Vote = ValueOf<typeof VOTE_FIELDS>;
export const VOTE: Message<Vote> = message(VOTE_FIELDS);

/** What a member has promised for one version. */
const KEPT = message(struct({ version: varint, vote: VOTE_FIELDS }), FORMAT);

const NO_BALLOT: Ballot = { round: 0, node: "00".repeat(8) };
const NO_VOTE: Vote = { isGranted: false, promised: NO_BALLOT, accepted: undefined };

export class LayoutVotes {
  private readonly node: LocalNode;
  /** What is promised is read, decided and written in turn. */
  private readonly turns = new OneByOne();
  private recovering: Timer | undefined;
  private isStopped = false;

  constructor(node: LocalNode) {
    this.node = node;
  }

  /**
   * What has been chosen for the version of `wanted`: `wanted` itself, or what somebody else has proposed before.
   * Rejects with `layout-conflict` where no majority can be had.
   */
  async elect(wanted: Proposal): Promise<Proposal> {
    const { clock, random, id: self } = this.node;
    const { state } = this.node.view;
    const base = state.newest;
    const voters = votersOf(state);
    const needed = Math.floor(voters.length / 2) + 1;
    let round = 0;
    let granted = 0;
    for (let attempt = 0; attempt < BALLOTS_MAX; attempt++) {
      if (attempt > 0) await clock.sleep(PAUSE_MS * attempt * (1 + (random.u32() % 1000) / 250));
      if (this.node.view.state.newest.version !== base.version) break;
      const ballot = { round: round + 1, node: self };
      const about = { baseVersion: base.version, baseHash: layoutHash(base), ballot };
      const promises = await this.askAll(voters, { kind: "prepare", ...about });
      round = Math.max(round + 1, ...promises.map(({ promised }) => promised.round));
      const kept = promises.filter(({ isGranted }) => isGranted);
      granted = kept.length;
      if (granted < needed) continue;
      const earlier = highestOf(kept)?.proposal;
      const proposal = earlier === undefined || isTooLate(earlier, state) ? wanted : earlier;
      const votes = await this.askAll(voters, { kind: "accept", ...about, proposal });
      granted = votes.filter(({ isGranted }) => isGranted).length;
      if (granted >= needed) return proposal;
    }
    throw new HutchError(
      "layout-conflict",
      `Cannot apply the layout: ${granted} of ${voters.length} members agree, want ` +
        `${needed}; another change may be under way, or too few members are up`,
      { retry: "safe", data: { granted, needed } },
    );
  }

  private askAll(voters: readonly NodeId[], question: Question): Promise<Vote[]> {
    const body = PROPOSE.encode(question);
    return Promise.all(voters.map((node) => this.ask(node, body)));
  }

  private async ask(node: NodeId, body: Uint8Array): Promise<Vote> {
    const { id: self, peers } = this.node;
    try {
      if (node === self) return VOTE.decode(await this.answer(body));
      const question = { topic: "propose", body } as const;
      return VOTE.decode(await ask(peers, node, question, VOTE_TIMEOUT_MS, "client"));
    } catch {
      // A member that does not answer has not voted.
      return NO_VOTE;
    }
  }

  /** This node's vote. Throws `DecodeError` for a body that is no question. */
  answer(body: Uint8Array): Promise<Uint8Array> {
    return this.turns.run(() => this.vote(PROPOSE.decode(body))).then(VOTE.encode);
  }

  private async vote(question: Question): Promise<Vote> {
    const { baseVersion, baseHash, ballot } = question;
    const { newest, conflicts, nextVersion } = this.node.view.state;
    const isSameBase = baseVersion === newest.version && baseHash === layoutHash(newest);
    const { promised, accepted } = this.promised(nextVersion);
    if (question.kind === "tell") return { isGranted: isSameBase, promised, accepted };
    // A promise that nobody can keep up with would stop the others.
    if (promised.round === ABSTAINING) return NO_VOTE;
    const refusal = { isGranted: false, promised, accepted };
    const isPrepared = question.kind === "accept" && order(ballot, promised) === 0;
    const isHigh = isPrepared || order(ballot, promised) > 0;
    if (!isSameBase || conflicts.size > 0 || !isHigh) return refusal;
    if (question.kind === "prepare") {
      await this.promise(nextVersion, ballot, accepted);
      return { isGranted: true, promised: ballot, accepted };
    }
    const { proposal } = question;
    if (proposal.layout.version !== nextVersion) return refusal;
    await this.promise(nextVersion, ballot, { ballot, proposal });
    return { isGranted: true, promised: ballot, accepted: undefined };
  }

  /** Takes up where the last life of the node was. */
  start(): void {
    const { nextVersion } = this.node.view.state;
    if (this.isAbstaining(nextVersion)) this.recoverLater(nextVersion);
  }

  stop(): void {
    this.isStopped = true;
    this.recovering?.cancel();
  }

  /** False for a version that has been decided, and while the entry is unreadable: healing calls `abstain` then. */
  private isAbstaining(version: number): boolean {
    if (version !== this.node.view.state.nextVersion) return false;
    const known = attempt(CorruptionError, () => this.promised(version));
    return known?.promised.round === ABSTAINING;
  }

  /** What was promised for the next version is lost: this node has no vote on it. Settles when that is on disk. */
  abstain(): Promise<void> {
    const highest = { round: ABSTAINING, node: NO_BALLOT.node };
    const { nextVersion } = this.node.view.state;
    this.recoverLater(nextVersion);
    return this.promise(nextVersion, highest, undefined);
  }

  private recoverLater(version: number, haveAllAnswered = false): void {
    this.recovering?.cancel();
    if (this.isStopped) return;
    this.recovering = this.node.clock.after(RECOVER_AFTER_MS, () => {
      this.recover(version, haveAllAnswered).catch(() => this.recoverLater(version));
    });
  }

  /**
   * Takes over what the others tell, or asks again later.
   *
   * @param hadAllAnswered in the round before. One round is too few: a proposer that stood still may answer before it
   *   counts its votes, and a winner may pass its layout on to a member that has answered already, and die
   */
  private async recover(version: number, hadAllAnswered: boolean): Promise<void> {
    if (!this.isAbstaining(version)) return;
    const { id: self, view } = this.node;
    const { newest, members } = view.state;
    const voters = votersOf(view.state);
    const others = [...members.keys()].filter((id) => id !== self);
    const about = { baseVersion: newest.version, baseHash: layoutHash(newest), ballot: NO_BALLOT };
    const answers = await this.askAll(others, { kind: "tell", ...about });
    const kept = answers.filter(
      ({ isGranted, promised }, at) =>
        isGranted && promised.round !== ABSTAINING && voters.includes(others[at]!),
    );
    // The voters that have told nothing, this one among them, are no majority.
    const doEnoughRemember = voters.length - kept.length <= voters.length / 2;
    const haveAllAnswered = answers.every(({ isGranted }) => isGranted);
    const hasNobodyWon = hadAllAnswered && haveAllAnswered;
    if (!doEnoughRemember && !hasNobodyWon) return this.recoverLater(version, haveAllAnswered);
    let ballot = NO_BALLOT;
    for (const { promised } of kept) if (order(promised, ballot) > 0) ballot = promised;
    await this.turns.run(async () => {
      if (this.isAbstaining(version)) await this.promise(version, ballot, highestOf(kept));
    });
  }

  /** Of an earlier version is of no interest any more. */
  private promised(version: number): Vote {
    const kept = ownEntry(this.node.store, PROMISE.start, KEPT);
    return kept?.version === version ? kept.vote : NO_VOTE;
  }

  private async promise(
    version: number,
    promised: Ballot,
    accepted: Accepted | undefined,
  ): Promise<void> {
    const entry = KEPT.encode({ version, vote: { isGranted: true, promised, accepted } });
    await this.node.store.apply(new WriteBatch().put(PROMISE.start, entry));
  }
}

function votersOf({ newest, removed }: LayoutState): NodeId[] {
  return newest.members.map(({ id }) => id).filter((id) => !removed.has(id));
}

/** Does it bring back a node that is gone for ever? */
function isTooLate({ layout }: Proposal, { newest, removed }: LayoutState): boolean {
  const isMember = (node: NodeId): boolean => newest.members.some(({ id }) => id === node);
  return layout.members.some(({ id }) => removed.has(id) && !isMember(id));
}

function highestOf(votes: readonly Vote[]): Accepted | undefined {
  let highest: Accepted | undefined;
  for (const { accepted } of votes)
    if (accepted !== undefined)
      if (highest === undefined || order(accepted.ballot, highest.ballot) > 0) highest = accepted;
  return highest;
}

function order(a: Ballot, b: Ballot): number {
  return a.round - b.round || (a.node === b.node ? 0 : a.node < b.node ? -1 : 1);
}
