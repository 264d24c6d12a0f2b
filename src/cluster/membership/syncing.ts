/**
 * Decides when a node may serve again. After a start, after being declared down, and after a pause or a time on the
 * minority side of a network partition, it may have missed writes that other nodes keep as hints. It is then `syncing`,
 * and the other nodes count neither its absent keys nor its replies.
 *
 *   ask every other node: do you hold hints for me? (`hint-questions.ts`)
 *     none                       done with this one
 *     some                       they are being delivered; ask again
 *     some were dropped          fetch the local partitions from the other replicas (`anti-entropy.ts`), then done
 *     no response                the node is down, so do not wait; it delivers its hints when it returns
 *     no progress                the node is lossy, cannot be called or cannot deliver; once a majority is done,
 *                                fetch the local partitions from the other replicas instead (healthy majority)
 *   all done                     `serving`
 *
 * Invariant (fresh answers): every member is asked after the node's last pause, and no earlier response counts. The
 * links stay open during a pause and few are opened in one turn, so that asking again does not cause the next pause.
 * A slow node extends its waits for responses by the factor of `gossip/local-health.ts`.
 *
 * A node that cannot call this one reports a hint, so a node that cannot be called stays syncing.
 *
 * A node without room for puts would refuse what it waits for, and misses writes while it serves too. So it waits for
 * the responses only, unless it has to fetch its partitions for one of the reasons below.
 *
 * After the verdict of a single member, the node asks in the same way, but keeps serving. It stops serving if any other
 * host holds hints for it, because that confirms the verdict.
 *
 * A node whose clock a majority contradicts stays syncing until the clock is right (`clocks/clock-check.ts`).
 *
 * A node that a layout change has passed over always fetches its partitions, because it got no handover. So does one
 * that has lost data (`node/replica-state.ts`).
 *
 * After a restart of the whole cluster this passes at once, because no node holds hints. A single-node cluster has
 * missed nothing, so it serves without a break.
 */
import { messageOf } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { Timer } from "../../ports/clock.ts";
import { MinuteLog } from "../../ports/minute-log.ts";
import type { AntiEntropy } from "../repair/anti-entropy/anti-entropy.ts";
import { askForOutage } from "../repair/anti-entropy/missed-writes.ts";
import { askForHorizon, checkDisk } from "../repair/horizon/rollback-check.ts";
import type { ClockCheck } from "../local/clocks/clock-check.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { callEach } from "../peers/pacing/call-each.ts";
import type { PeerClient } from "../peers/peer-client.ts";
import type { HintsHeldReply } from "../peers/peer-messages.ts";
import type { GossipService } from "./gossip-service.ts";
import { HintQuestions } from "./hint-questions.ts";

const ASK_TIMEOUT_MS = 1000;
/** The pause between the first two rounds. Each further pause doubles, up to `intervalMs`. */
const FIRST_PAUSE_MS = 25;
const LONGEST_PAUSE_MS = 500;
/** The longest pause while hints are arriving: the node serves this soon after the last one. */
const ARRIVING_PAUSE_MS = 50;
/** The wait without progress for a node that cannot be called, or does not serve itself. */
const FAULTY_PATIENCE_MS = 3000;
/** The wait for any other node. Its DNS cache may hold this node's former address for 30 s. */
const PATIENCE_MS = 40_000;

/** One attempt to catch up. */
class SyncSession {
  /** Nodes that have no more hints for this one. */
  readonly done = new Set<NodeId>();
  /** The number of hints that each node reported last. */
  readonly held = new Map<NodeId, number>();
  /** For each node that is waited for, the time of the first question or of the last decrease of its hints. */
  readonly progressMs = new Map<NodeId, number>();
  /** The only member that has declared this node down. The node serves during such a session. */
  readonly accuser: NodeId | undefined;
  readonly questions: HintQuestions;
  /** The latest generation of this node that other nodes have reported. */
  lastGeneration = 0;
  /** The nodes that had to drop hints for this one. */
  readonly incomplete = new Set<NodeId>();
  /** Hints were dropped, or are not waited for. */
  wereHintsLost = false;
  /** The hints that other nodes report may only say that they cannot call this one. */
  areLinksBroken = false;
  pauseMs = FIRST_PAUSE_MS;
  timer: Timer | undefined = undefined;
  isOver = false;

  constructor(questions: HintQuestions, accuser?: NodeId) {
    this.questions = questions;
    this.accuser = accuser;
  }

  end(): void {
    this.isOver = true;
    this.timer?.cancel();
  }
}

export class Syncing {
  /**
   * The latest generation whose writes are all on this disk. Generations reported by others are repaired once it
   * serves.
   */
  private knownGeneration: number;
  private readonly node: LocalNode;
  private readonly peers: PeerClient;
  private readonly antiEntropy: AntiEntropy;
  private readonly gossip: GossipService;
  private readonly clocks: ClockCheck;
  private session: SyncSession | undefined;
  private wasAlone = false;
  /** The newest layout version that is known to have passed over this node. */
  private passedOverIn: number;
  private isStopped = false;

  constructor(
    node: LocalNode,
    peers: PeerClient,
    antiEntropy: AntiEntropy,
    gossip: GossipService,
    clocks: ClockCheck,
  ) {
    this.node = node;
    this.peers = peers;
    this.antiEntropy = antiEntropy;
    this.gossip = gossip;
    this.clocks = clocks;
    this.knownGeneration = node.ports.directory.previousGeneration;
    node.events.declaredDown.on(() => this.enter("declared_down"));
    node.events.accused.on((accuser) => this.accused(accuser));
    node.events.clockJudged.on(() => this.enter("clock"));
    const brokenLinks = new MinuteLog(node.logger, "links_broken");
    node.events.linksBroken.on(() => {
      brokenLinks.note(node.clock.monoMs(), { advertised: node.config.self.peerAddress });
      if (!this.isSyncing) this.enter("links_broken");
    });
    node.events.viewChanged.on(() => this.viewChanged());
    this.passedOverIn = this.absentIn;
    node.events.layoutsLearned.on(() => {
      if (this.absentIn <= this.passedOverIn) return;
      this.passedOverIn = this.absentIn;
      this.enter("passed_over");
    });
  }

  /** A loss before this call has no session to end, and the first one covers it. */
  start(): void {
    const { state } = this.node.data;
    state.mustCompare.on((cause) => this.enter(cause));
    this.enter(state.phase === "rebuilding" ? "rebuilding" : "started");
  }

  /** The version of this node's absence; 0 for none. */
  private get absentIn(): number {
    const { view, id } = this.node;
    return view.state.absences.get(id)?.version ?? 0;
  }

  get isSyncing(): boolean {
    return this.session !== undefined && this.session.accuser === undefined;
  }

  private accused(accuser: NodeId): void {
    const { session } = this;
    if (this.isStopped) return;
    if (session !== undefined && this.isSyncing) return void session.done.delete(accuser);
    session?.end();
    this.session = new SyncSession(this.newQuestions(false), accuser);
    this.askAfter(0, this.session);
  }

  /** Starts syncing, because this node may have missed writes. Starts over if it is already syncing. */
  enter(reason: string): void {
    if (this.isStopped) return;
    this.session?.end();
    if (this.node.view.others.length === 0) return this.leave(0);
    this.node.logger.info("syncing", { reason });
    this.node.data.state.fallBehind();
    // Each new record travels to every member.
    if (!this.isSyncing) this.gossip.setSelf({ phase: "syncing" });
    this.session = new SyncSession(this.newQuestions(reason === "links_broken"));
    this.session.areLinksBroken = reason === "links_broken";
    this.askAfter(0, this.session);
  }

  private newQuestions(areLinksInDoubt: boolean): HintQuestions {
    return new HintQuestions(this.node, this.peers, this.gossip.calls, areLinksInDoubt);
  }

  /** Nothing is missing any more. */
  private leave(lastGeneration: number): void {
    const silent = this.node.view.others.filter((id) => !this.session?.held.has(id));
    this.session = undefined;
    this.knownGeneration = Math.max(this.knownGeneration, lastGeneration);
    this.node.cluster.claims.missed.confirmSaved(silent);
    this.node.logger.info("serving");
    this.node.data.state.caughtUp(() => this.gossip.setSelf({ phase: "serving" }));
  }

  /**
   * A node that saw at most half of the nodes was on the minority side, and the others may have continued without it.
   */
  private viewChanged(): void {
    const { planned, down } = this.node.view;
    const isAlone = down.length * 2 >= planned.size && planned.size > 1;
    const isBack = this.wasAlone && !isAlone;
    // Before `enter`, which changes the view and comes back here.
    this.wasAlone = isAlone;
    if (isBack && !this.isSyncing) this.enter("was_alone");
  }

  stop(): void {
    this.isStopped = true;
    this.session?.end();
  }

  private askAfter(pauseMs: number, session: SyncSession): void {
    const { clock, logger } = this.node;
    session.timer = clock.after(pauseMs, () => {
      this.round(session).catch((thrown: unknown) => {
        logger.warn("syncing_failed", { reason: messageOf(thrown) });
        this.askAgain(session);
      });
    });
  }

  private askAgain(session: SyncSession): void {
    if (session.isOver) return;
    this.askAfter(session.pauseMs, session);
    const longestMs = Math.min(this.node.config.gossipIntervalMs, LONGEST_PAUSE_MS);
    session.pauseMs = Math.min(longestMs, session.pauseMs * 2);
  }

  private async round(session: SyncSession): Promise<void> {
    if (this.node.time.horizon.isDiskInDoubt) await checkDisk(this.node);
    if (this.node.time.trusted.isOutvoted) return;
    const open = this.node.view.following.filter((id) => !session.done.has(id));
    const awaited: NodeId[] = [];
    await this.callEach(session, open, async (id) => {
      if (!session.isOver && !(await this.ask(id, session))) awaited.push(id);
    });
    if (session.isOver) return;
    if (this.isConfirmed(session)) return this.enter("declared_down");
    const isFull = this.isTooFull(session);
    const needed = awaited.filter((id) => !(isFull && session.held.has(id)));
    const isAsked = needed.length === 0 || this.givesUpOn(needed, session);
    const isChecked =
      isAsked && (await askForHorizon(this.node, isFull ? session.held.keys() : session.done));
    const isThrough =
      isChecked &&
      !session.isOver &&
      (this.isTooFull(session) || (await this.pullIfNeeded(session)));
    if (!isThrough) return this.askAgain(session);
    // This round may have reached members that the last comparison has missed. A verdict ends the session.
    if (this.clocks.isDisputed) await this.clocks.compare();
    if (session.isOver) return;
    if (session.accuser === undefined) this.leave(session.lastGeneration);
    else this.session = undefined;
  }

  private callEach(
    { questions }: SyncSession,
    nodes: readonly NodeId[],
    call: (node: NodeId) => Promise<void>,
  ): Promise<void> {
    return callEach(this.node.clock, nodes, call, (node) => !questions.opensLink(node));
  }

  private get askTimeoutMs(): number {
    return ASK_TIMEOUT_MS * this.gossip.membership.slowness;
  }

  /** True if the node cannot store the writes that it has missed, and may serve without them. */
  private isTooFull({ areLinksBroken }: SyncSession): boolean {
    const { store } = this.node;
    const { state } = this.node.data;
    const mustFetch = state.owesComparison || this.absentIn > 0;
    return !store.hasRoomFor("put") && !mustFetch && !areLinksBroken;
  }

  /** True if the responses confirm the verdict of a single member. */
  private isConfirmed({ accuser, held }: SyncSession): boolean {
    if (accuser === undefined) return false;
    const { voters } = this.node.view;
    return [...held].some(([node, count]) => voters.areIndependent(node, accuser) && count > 0);
  }

  /** Without a majority that is done, this node may be the faulty one, and keeps waiting. */
  private givesUpOn(awaited: readonly NodeId[], session: SyncSession): boolean {
    const { view, clock, logger } = this.node;
    const isStuck = (node: NodeId): boolean => {
      if (this.node.cluster.aside.isLossy(node)) return true;
      const isFaulty = !view.isServing(node) || this.peers.cannotCall(node);
      const waitedMs = clock.monoMs() - session.progressMs.get(node)!; // `ask` has set it
      const { slowness } = this.gossip.membership;
      return waitedMs >= (isFaulty ? FAULTY_PATIENCE_MS * slowness : PATIENCE_MS);
    };
    if ((session.done.size + 1) * 2 <= view.planned.size || !awaited.every(isStuck)) return false;
    const nodes = awaited.map((node) => view.nameOf(node)).join();
    if (!session.wereHintsLost) logger.warn("hints_not_awaited", { nodes });
    session.wereHintsLost ||= session.accuser === undefined;
    return true;
  }

  /** Returns true if there is nothing to wait for from this node. */
  private async ask(node: NodeId, session: SyncSession): Promise<boolean> {
    const { peers, clock, events } = this.node;
    const askedMs = clock.monoMs();
    const waitedMs = askedMs - session.progressMs.getOrInsert(node, askedMs);
    // A node that does not serve may send no write that would be late, and so learn of no lease.
    // If this node is slow itself, the silence says little.
    if (waitedMs >= ASK_TIMEOUT_MS && this.gossip.membership.slowness === 1)
      this.peers.onLate(node);
    try {
      const reply = await session.questions.ask(node, this.askTimeoutMs);
      if (reply === undefined) return false;
      events.responded.tell({ member: node, askedMs });
      return this.heard(node, reply, session);
    } catch {
      // No response: either the node is down, or the next round reaches it.
      return !this.node.view.isUp(node) || peers.isConnectionRefused(node);
    }
  }

  private heard(
    node: NodeId,
    { count, isIncomplete, lastGeneration }: HintsHeldReply,
    session: SyncSession,
  ): boolean {
    session.lastGeneration = Math.max(session.lastGeneration, lastGeneration);
    // The claims that a lost generation has heard are gone, whatever an earlier one has saved.
    if (lastGeneration > this.knownGeneration) this.node.cluster.claims.missed.noteAll();
    if (lastGeneration > this.knownGeneration && this.node.data.state.phase !== "rebuilding")
      this.rolledBack(node, lastGeneration);
    if (isIncomplete) session.incomplete.add(node);
    session.wereHintsLost ||= isIncomplete;
    if (count === 0) session.done.add(node);
    else if (count < (session.held.get(node) ?? Infinity)) {
      session.pauseMs = Math.min(session.pauseMs, ARRIVING_PAUSE_MS);
      session.progressMs.set(node, this.node.clock.monoMs());
    }
    session.held.set(node, count);
    return count === 0;
  }

  /** Other nodes have seen a generation that this disk does not know, so the writes coordinated then are lost. */
  private rolledBack(toldBy: NodeId, generation: number): void {
    this.node.logger.error("rolled_back", { toldBy, generation });
    this.node.data.state.lost("reported-rollback");
  }

  private async pullIfNeeded(session: SyncSession): Promise<boolean> {
    const { phase, owesComparison } = this.node.data.state;
    if (!owesComparison && !session.wereHintsLost && this.absentIn === 0) return true;
    // The node knows all its partitions and buckets only when it has acknowledged that version.
    if (this.node.view.state.trackers.of(this.node.id).ack < this.absentIn) return false;
    if (this.node.cluster.copies.isIncomplete) return false;
    try {
      const sinceMs = await askForOutage(this.node, [...session.incomplete]);
      if (!(await this.antiEntropy.catchUp(phase === "rebuilding", sinceMs))) return false;
      await this.tellRepaired(session);
      return true;
    } catch (thrown) {
      this.node.logger.warn("pull_failed", { reason: messageOf(thrown) });
      return false;
    }
  }

  /** Tells the nodes that dropped hints for this one that they need not report it again. */
  private async tellRepaired(session: SyncSession): Promise<void> {
    const told = [...session.done.intersection(session.incomplete)];
    // A node that is not told reports its dropped hints again, which costs only another comparison.
    await this.callEach(session, told, async (node) => {
      await Promise.allSettled([session.questions.tellRepaired(node, this.askTimeoutMs)]);
    });
  }
}
