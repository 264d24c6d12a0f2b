/**
 * When a node may speak with authority again: after every start, after the others had given it up, after a pause or a
 * time alone on its side of a partition it may have missed writes that are kept for it as hints. It is `syncing` then,
 * and the others count neither its absences nor its replies.
 *
 *   ask every other node: do you hold hints for me?
 *     none                       done with this one
 *     some                       they are on their way; ask again
 *     some were dropped          fetch all that the other owners have of our partitions (`anti-entropy.ts`), then done
 *     nobody there               not up, so nothing to wait for; once it is there, its hints come by themselves
 *   all done                     `serving`
 *
 * A whole-cluster restart passes at once: nobody holds anything. A node that is the whole cluster has nobody to ask and
 * missed nothing, so it serves without a break.
 */
import { messageOf } from "../../base/errors.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { Timer } from "../../ports/clock.ts";
import type { AntiEntropy } from "../anti-entropy/anti-entropy.ts";
import type { LocalNode } from "../node/local-node.ts";
import type { HintsHeldMessage, HintsHeldReply } from "../peers/peer-messages.ts";
import type { GossipService } from "./gossip-service.ts";

const ASK_TIMEOUT_MS = 1000;
/** Between the first two rounds of questions; each further pause is twice as long, up to `intervalMs`. */
const FIRST_PAUSE_MS = 25;
const LONGEST_PAUSE_MS = 500;
/** The longest pause while hints are arriving: the node serves this soon after the last one. */
const ARRIVING_PAUSE_MS = 50;

/** One time of catching up. */
class SyncSession {
  /** Nodes from which nothing more is to come. */
  readonly done = new Set<NodeId>();
  /** How many hints each node held when it answered last. */
  readonly held = new Map<NodeId, number>();
  /** The last of this node's that others have told of. */
  lastGeneration = 0;
  /** Somebody had to drop hints for this node. */
  wereHintsLost = false;
  pauseMs = FIRST_PAUSE_MS;
  timer: Timer | undefined = undefined;
  isOver = false;

  end(): void {
    this.isOver = true;
    this.timer?.cancel();
  }
}

export class Syncing {
  /** What this node has is not all that it had, and it has not served since. */
  private hasForgotten = false;
  /**
   * The last life of this node of which its disk has everything: those that others told of are repaired when it serves.
   */
  private knownGeneration: number;
  private readonly node: LocalNode;
  private readonly antiEntropy: AntiEntropy;
  private readonly gossip: GossipService;
  /** `undefined` while serving. */
  private session: SyncSession | undefined;
  private wasAlone = false;
  private isStopped = false;

  constructor(node: LocalNode, antiEntropy: AntiEntropy, gossip: GossipService) {
    this.node = node;
    this.antiEntropy = antiEntropy;
    this.gossip = gossip;
    this.knownGeneration = node.directory.previousGeneration;
    node.events.declaredDown.on(() => this.enter("declared_down"));
    node.events.viewChanged.on(() => this.viewChanged());
  }

  get isSyncing(): boolean {
    return this.session !== undefined;
  }

  /**
   * From now on this node may have missed something. Begins anew where it is syncing already.
   *
   * @param hasForgotten what it has is not all that it had: whatever the others hold for it, it serves only after it
   * has fetched what it lacks
   */
  enter(reason: string, hasForgotten = false): void {
    if (this.isStopped) return;
    this.session?.end();
    if (this.node.view.others.length === 0) return this.leave(0);
    this.hasForgotten ||= hasForgotten;
    if (hasForgotten) this.node.events.rolledBack.tell();
    this.node.logger.info("syncing", { reason });
    this.node.amnesia.hasCaughtUp = false;
    this.gossip.setSelf({ phase: "syncing" });
    this.session = new SyncSession();
    this.askAfter(0, this.session);
  }

  /** Nothing is missing any more. */
  private leave(lastGeneration: number): void {
    this.session = undefined;
    this.hasForgotten = false;
    this.knownGeneration = Math.max(this.knownGeneration, lastGeneration);
    const { logger, amnesia, events } = this.node;
    logger.info("serving");
    amnesia.hasCaughtUp = true;
    this.gossip.setSelf({ phase: "serving" });
    events.serving.tell();
    // Last: the disk may refuse it, and then the next start compares everything once more.
    amnesia.settle();
  }

  /**
   * A node that has seen fewer than half of the nodes was on the small side; when the others are back they may have
   * gone on without it.
   */
  private viewChanged(): void {
    const { view } = this.node;
    const members = [...view.planned.keys()];
    const upCount = members.filter((id) => view.isUp(id)).length;
    const isAlone = upCount * 2 <= members.length && members.length > 1;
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
    const open = this.node.view.others.filter((id) => !session.done.has(id));
    const outcomes = await Promise.all(open.map((id) => this.ask(id, session)));
    if (session.isOver) return;
    const isThrough = outcomes.every((isDone) => isDone) && (await this.pullIfNeeded(session));
    if (!isThrough) this.askAgain(session);
    else if (!session.isOver) this.leave(session.lastGeneration);
  }

  /** True where there is nothing to wait for from this node. */
  private async ask(node: NodeId, session: SyncSession): Promise<boolean> {
    const { peers } = this.node;
    try {
      const reply = await peers.call(node, this.question(false), ASK_TIMEOUT_MS, "replica");
      return reply.kind === "hints-held" && this.heard(node, reply, session);
    } catch {
      // No answer: either nobody is there, or the next round finds it.
      return !this.node.view.isUp(node) || peers.isConnectionRefused(node);
    }
  }

  private question(isRepaired: boolean): HintsHeldMessage {
    const { view, id } = this.node;
    return { kind: "hints-held", incarnation: view.incarnationOf(id), isRepaired };
  }

  private heard(
    node: NodeId,
    { count, isIncomplete, lastGeneration }: HintsHeldReply,
    session: SyncSession,
  ): boolean {
    session.lastGeneration = Math.max(session.lastGeneration, lastGeneration);
    if (lastGeneration > this.knownGeneration && !this.hasForgotten)
      this.rolledBack(node, lastGeneration);
    if (isIncomplete) session.wereHintsLost = true;
    if (count === 0) session.done.add(node);
    else if (count < (session.held.get(node) ?? Infinity))
      session.pauseMs = Math.min(session.pauseMs, ARRIVING_PAUSE_MS);
    session.held.set(node, count);
    return count === 0;
  }

  /**
   * Others have seen a life that this disk does not know: what was minted then is forgotten. Where it throws they are
   * asked again.
   */
  private rolledBack(toldBy: NodeId, generation: number): void {
    const { directory, replica, logger } = this.node;
    logger.error("rolled_back", { toldBy, generation });
    directory.forget();
    this.node.forget();
    replica.name.renew();
    // Also where the node that told is not there any more when it begins anew.
    this.hasForgotten = true;
  }

  private async pullIfNeeded(session: SyncSession): Promise<boolean> {
    if (!this.hasForgotten && !session.wereHintsLost) return true;
    try {
      if (!(await this.antiEntropy.catchUp(this.hasForgotten))) return false;
      await this.tellRepaired(session);
      return true;
    } catch (thrown) {
      this.node.logger.warn("pull_failed", { reason: messageOf(thrown) });
      return false;
    }
  }

  /** Those that had to drop hints for us need not tell us again. */
  private async tellRepaired({ done }: SyncSession): Promise<void> {
    const { peers } = this.node;
    const message = this.question(true);
    const told = [...done].map((node) => peers.call(node, message, ASK_TIMEOUT_MS, "replica"));
    await Promise.allSettled(told);
  }
}
