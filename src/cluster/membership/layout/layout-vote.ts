/**
 * Ensures that each version has one layout: the members of the newest layout agree on the next one, by single-decree
 * Paxos per version number. Members that the change removes vote like all others, so the minority side of a network
 * partition cannot remove the majority.
 *
 *   prepare   a member promises to accept no lower ballot, and reports its accepted proposal
 *   accept    it accepts the proposal unless it has promised a higher ballot since
 *   chosen    a majority has accepted: nothing else can be chosen for this version any more
 *
 * A proposer that finds a proposal which may already be chosen completes that one instead of its own. A promise is
 * durable before the member responds. (Lamport, Paxos Made Simple, 2001.) The only proposal that is skipped is one that
 * would bring back a node which has left meanwhile: no node has used it, or that node would have stayed, and no node
 * can.
 *
 * A member whose promise may be lost, to corruption or with a disk that went back, abstains. It waits until all ballots
 * of that time are over, and then asks for the others' promises and accepted proposals. It regains its vote in one of
 * three cases:
 *
 *   enough remember   each majority that it was part of has a member that reports its stored vote
 *   no winner         the members of all active layouts respond, twice, and none has a newer layout. One of them uses a
 *                     winning layout at once, so the lost votes have decided nothing. Without this rule, members
 *                     that lost their promises together would wait for each other for ever
 *   a removal         the same holds for the members that are up, these are a majority, and an operator removes a
 *                     member. Without this rule, a dead member could be removed only by force
 *
 * The old ballots take 5 to 10 seconds to expire. A joining node first gives a chosen layout to the members, so the
 * case "no winner" need not ask it. A chosen revert that comes too late for a leaving node is skipped only once that
 * node has left. Until then, `--force` overrides it.
 */
import { assert } from "../../../base/assert.ts";
import { attempt, CorruptionError, HutchError } from "../../../base/errors.ts";
import { OneByOne } from "../../../base/concurrency/one-by-one.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import {
  type Layout,
  LAYOUT_MEMBERS_MAX,
  decodeLayout,
  encodeLayout,
  layoutHash,
} from "../../../ring/layout.ts";
import { type Absence, TRAILING_ABSENCES } from "../../../ring/absences.ts";
import {
  differenceOf,
  LAYOUT_DIFFERENCE,
  withDifference,
} from "../../../ring/layout-difference.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";
import type { Timer } from "../../../ports/clock.ts";
import { unattended } from "../../../ports/logger.ts";
import { WriteBatch } from "../../../storage/store.ts";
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
} from "../../../base/encoding/message-table.ts";
import { ask } from "../../peers/topics.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import { ownEntry } from "../../local/keyspace/replica-store.ts";
import { isLarge } from "./layout-exchange.ts";

type NodeParts = NodeWith<"id" | "clock" | "logger" | "store" | "peers" | "ports" | "view">;

export const PROMISE = new OwnTable("layout-promise", {
  afterDamage: "rewritten",
  afterRestore: "amended",
});
const FORMAT = 1;
const VOTE_TIMEOUT_MS = 2000;
const BALLOTS_MAX = 5;
const PAUSE_MS = 100;
/** Above every ballot. */
const ABSTAINING = Number.MAX_SAFE_INTEGER;
/** After this time no proposer still counts earlier votes. */
const RECOVER_AFTER_MS = 2.5 * VOTE_TIMEOUT_MS;

const layout: Field<Layout> = {
  bytesMin: 1,
  write: (writer, value) => writer.bytes(encodeLayout(value)),
  read: (reader) => decodeLayout(reader.view()),
};

const LOST = list(nodeId, LAYOUT_MEMBERS_MAX);
export interface Proposal {
  readonly layout: Layout;
  /** The nodes that it declares permanently lost. */
  readonly lost: readonly NodeId[];
  /** The members that it passes over. */
  readonly absent?: readonly Absence[];
}
const CHANGE = struct({ layout, lost: LOST });
/** It must be the last field of each message. */
const PROPOSAL: Field<Proposal> = {
  bytesMin: CHANGE.bytesMin,
  write(writer, proposal) {
    CHANGE.write(writer, proposal);
    TRAILING_ABSENCES.write(writer, proposal.absent ?? []);
  },
  read(reader) {
    const change = CHANGE.read(reader);
    const absent = TRAILING_ABSENCES.read(reader);
    return absent.length === 0 ? change : { ...change, absent };
  },
};

const BALLOT = struct({ round: varint, node: nodeId });
export type Ballot = ValueOf<typeof BALLOT>;

const ACCEPTED = struct({ ballot: BALLOT, proposal: PROPOSAL });
export type Accepted = ValueOf<typeof ACCEPTED>;

/** The newest layout that the proposer knows. */
const base = { baseVersion: varint, baseHash: u32, ballot: BALLOT };
const QUESTION = variants(
  {
    prepare: [1, struct(base)],
    accept: [2, struct({ ...base, proposal: PROPOSAL })],
    /** Not a ballot: asks for the member's promise and accepted proposal. */
    tell: [3, struct(base)],
    /** `accept`, with the layout as its difference from the base. */
    acceptChange: [4, struct({ ...base, difference: LAYOUT_DIFFERENCE, lost: LOST })],
    /** Not a ballot: an operator removes a member, so an abstaining one stops waiting for those that are down. */
    removal: [5, struct(base)],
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

/** A member's stored vote for one version. */
const KEPT = message(struct({ version: varint, vote: VOTE_FIELDS }), FORMAT);

const NO_BALLOT: Ballot = { round: 0, node: "00".repeat(8) };
const NO_VOTE: Vote = { isGranted: false, promised: NO_BALLOT, accepted: undefined };

/** What one round of a recovery has heard. */
interface Heard {
  readonly haveAllAnswered: boolean;
  /** All members that are up have responded, and they are a majority. */
  readonly haveLivingAnswered: boolean;
}
const NOTHING_HEARD: Heard = { haveAllAnswered: false, haveLivingAnswered: false };

export class LayoutVotes {
  private readonly node: NodeParts;
  /** Serialises the reading, deciding and writing of promises. */
  private readonly turns = new OneByOne();
  private recovering: Timer | undefined;
  /** The version of the abstention, while the lost vote may be for a later one because the layouts went back too. */
  private outdatedVersion: number | undefined;
  /** The votes to adopt at a removal. They are set while only members that are down hold up the recovery. */
  private votesOfLiving: readonly Vote[] | undefined;
  private isStopped = false;

  constructor(node: NodeParts) {
    this.node = node;
  }

  /**
   * Returns the proposal chosen for the version of `wanted`: `wanted` itself, or an earlier one of another node.
   * Rejects with `layout-conflict` if there is no majority.
   *
   * @param confirm is called before members are asked to accept `wanted`, and throws to withdraw it
   */
  async elect(wanted: Proposal, confirm?: () => void): Promise<Proposal> {
    const { clock, id: self } = this.node;
    const { random } = this.node.ports;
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
      if (attempt > 0 && wanted.lost.length > 0)
        await this.askAll(
          voters.filter((id) => id === self || this.node.view.isUp(id)),
          { kind: "removal", ...about },
        );
      const promises = await this.askAll(voters, { kind: "prepare", ...about });
      round = Math.max(round + 1, ...promises.map(({ promised }) => promised.round));
      const kept = promises.filter(({ isGranted }) => isGranted);
      granted = kept.length;
      if (granted < needed) continue;
      const earlier = highestOf(kept)?.proposal;
      const proposal = earlier === undefined || isTooLate(earlier, state) ? wanted : earlier;
      if (proposal === wanted) confirm?.();
      const accept = { kind: "accept", ...about, proposal } as const;
      const votes = await this.askAll(voters, shortened(accept, state));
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

  /** The proposal that this node has accepted for the next version, if it declares members lost. */
  async acceptedRemoval(): Promise<Proposal | undefined> {
    await this.whenCached();
    const proposal = this.promised(this.node.view.state.nextVersion).accepted?.proposal;
    return proposal !== undefined && proposal.lost.length > 0 ? proposal : undefined;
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
      // A member that does not respond has not voted.
      return NO_VOTE;
    }
  }

  /** This node's vote. Throws `DecodeError` for a malformed request. */
  answer(body: Uint8Array): Promise<Uint8Array> {
    return this.turns.run(() => this.vote(PROPOSE.decode(body))).then(VOTE.encode);
  }

  private async vote(question: Question): Promise<Vote> {
    const fetching = this.whenCached();
    if (fetching !== undefined) await fetching;
    const { baseVersion, baseHash, ballot } = question;
    const { newest, conflicts, nextVersion } = this.node.view.state;
    const isSameBase = baseVersion === newest.version && baseHash === layoutHash(newest);
    const { promised, accepted } = this.promised(nextVersion);
    if (question.kind === "tell") return { isGranted: isSameBase, promised, accepted };
    if (question.kind === "removal") {
      if (isSameBase && this.votesOfLiving) await this.adopt(nextVersion, this.votesOfLiving);
      return NO_VOTE;
    }
    // Reporting this promise, which no ballot can exceed, would block the other members.
    if (promised.round === ABSTAINING) return NO_VOTE;
    const refusal = { isGranted: false, promised, accepted };
    const isPrepared = question.kind !== "prepare" && order(ballot, promised) === 0;
    const isHigh = isPrepared || order(ballot, promised) > 0;
    if (!isSameBase || conflicts.size > 0 || !isHigh) return refusal;
    if (question.kind === "prepare") {
      await this.promise(nextVersion, ballot, accepted);
      return { isGranted: true, promised: ballot, accepted };
    }
    const proposal =
      question.kind === "accept"
        ? question.proposal
        : { layout: withDifference(newest, question.difference), lost: question.lost };
    if (proposal.layout.version !== nextVersion) return refusal;
    await this.promise(nextVersion, ballot, { ballot, proposal });
    return { isGranted: true, promised: ballot, accepted: undefined };
  }

  /** Resumes a recovery that a restart has interrupted. */
  start(): void {
    const { nextVersion } = this.node.view.state;
    if (!this.isAbstaining(nextVersion)) return;
    this.outdatedVersion = nextVersion;
    this.recoverLater(nextVersion);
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

  /** Abstains on the next version, because the promise for it is lost. Resolves when that is durable. */
  abstain(): Promise<void> {
    const highest = { round: ABSTAINING, node: NO_BALLOT.node };
    const { nextVersion } = this.node.view.state;
    this.votesOfLiving = undefined;
    this.recoverLater(nextVersion);
    return this.promise(nextVersion, highest, undefined);
  }

  /** Abstains on each version that this node learns, until a majority has the same newest layout. */
  async abstainUntilCurrent(): Promise<void> {
    const { others, state } = this.node.view;
    // A single node has promised nothing to any other node.
    if (others.length === 0) return;
    this.outdatedVersion = state.nextVersion;
    await this.abstain();
  }

  followLayouts(): void {
    const { logger, view } = this.node;
    if (view.state.nextVersion > (this.outdatedVersion ?? Infinity))
      void unattended(logger, "abstention_not_saved", () => this.abstainUntilCurrent());
  }

  private recoverLater(version: number, heard = NOTHING_HEARD): void {
    this.recovering?.cancel();
    if (this.isStopped) return;
    this.recovering = this.node.clock.after(RECOVER_AFTER_MS, () => {
      this.recover(version, heard).catch(() => this.recoverLater(version));
    });
  }

  /**
   * Adopts the votes that the other members report, or retries later.
   *
   * @param before what the previous round has heard. One round is not enough: a paused proposer may respond
   *   before it counts its votes, and a winner may pass its layout to a member that has already responded, and then
   *   crash
   */
  private async recover(version: number, before: Heard): Promise<void> {
    if (!this.isAbstaining(version)) return;
    const { id: self, view } = this.node;
    const { newest, members } = view.state;
    const voters = votersOf(view.state);
    const others = [...members.keys()].filter((id) => id !== self);
    const about = { baseVersion: newest.version, baseHash: layoutHash(newest), ballot: NO_BALLOT };
    const round = this.recovering;
    const answers = await this.askAll(others, { kind: "tell", ...about });
    const kept = answers.filter(
      ({ isGranted, promised }, at) =>
        isGranted && promised.round !== ABSTAINING && voters.includes(others[at]!),
    );
    // The voters that reported nothing, including this one, are not a majority.
    const doEnoughRemember = voters.length - kept.length <= voters.length / 2;
    const silent = others.filter((_, at) => !answers[at]!.isGranted);
    const isCurrent = silent.filter((id) => voters.includes(id)).length * 2 < voters.length;
    // A later loss has begun a recovery of its own.
    if (this.recovering !== round) return;
    if (isCurrent) this.outdatedVersion = undefined;
    const haveAllAnswered = silent.length === 0;
    const haveLivingAnswered = isCurrent && silent.every((id) => !view.isUp(id));
    if (doEnoughRemember || (before.haveAllAnswered && haveAllAnswered))
      return this.turns.run(() => this.adopt(version, kept));
    this.votesOfLiving = before.haveLivingAnswered && haveLivingAnswered ? kept : undefined;
    this.recoverLater(version, { haveAllAnswered, haveLivingAnswered });
  }

  /** Ends the abstention with the highest promise and the highest accepted proposal of these votes. */
  private async adopt(version: number, votes: readonly Vote[]): Promise<void> {
    if (!this.isAbstaining(version)) return;
    let ballot = NO_BALLOT;
    for (const { promised } of votes) if (order(promised, ballot) > 0) ballot = promised;
    this.outdatedVersion = undefined;
    await this.promise(version, ballot, highestOf(votes));
  }

  /** Waits for the stored vote; see `Store.whenCached`. */
  private whenCached(): Promise<void> | undefined {
    return this.node.store.whenCached(PROMISE.start);
  }

  /** A vote for an earlier version is ignored. */
  private promised(version: number): Vote {
    const kept = ownEntry(this.node.store, PROMISE.start, KEPT);
    return kept?.version === version ? kept.vote : NO_VOTE;
  }

  private async promise(
    version: number,
    promised: Ballot,
    accepted: Accepted | undefined,
  ): Promise<void> {
    assert(
      accepted === undefined || order(accepted.ballot, promised) <= 0,
      "a promise covers the accepted ballot",
    );
    const entry = KEPT.encode({ version, vote: { isGranted: true, promised, accepted } });
    await this.node.store.apply(new WriteBatch().put(PROMISE.start, entry));
  }
}

/** A voter accepts only on the proposer's base, so a difference from that base is enough. */
function shortened(accept: Extract<Question, { kind: "accept" }>, state: LayoutState): Question {
  // The short form has no field for absences.
  if (!isLarge(state) || accept.proposal.absent !== undefined) return accept;
  const { proposal, ...about } = accept;
  const difference = differenceOf(state.newest, proposal.layout);
  return { ...about, kind: "acceptChange", difference, lost: proposal.lost };
}

function votersOf({ newest, removed }: LayoutState): NodeId[] {
  return newest.members.map(({ id }) => id).filter((id) => !removed.has(id));
}

/** Would the proposal bring back a permanently removed node? */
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
