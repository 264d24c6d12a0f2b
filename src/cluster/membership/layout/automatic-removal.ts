/**
 * Removes the members that have been down for `remove-dead-after`, all at once (automatic removal).
 *
 *   every member     counts the downtime (`outage.ts`), and reports that on request
 *   the first one    collects the reports, checks `removal-conditions.ts`, and proposes the next layout
 *   any voter        completes a removal that it has accepted, if the vote was interrupted
 *
 * `write-lease.ts` keeps the removed side from acknowledging writes, and `large-outage.ts` spares the members that it
 * could not keep from that. Without the setting, a node only responds that it lacks it.
 *
 * - The removal is never staged. An operator could apply a failed attempt unseen.
 * - The proposer checks again between the phases of the vote. It may have been paused, or the host may have returned.
 * - A member that has accepted a removal completes an interrupted vote once all remaining members serve, even if the
 *   host returns. The removal may already be chosen, and the next layout change would otherwise complete it, perhaps
 *   months later.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { PendingRemoval } from "../../../administration/findings.ts";
import { layoutHash } from "../../../ring/layout.ts";
import { nextLayout } from "../../../ring/next-layout.ts";
import { readClock } from "../../local/clocks/clock-messages.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { Mechanism } from "../../local/node/mechanism.ts";
import { Routine } from "../../peers/pacing/routine.ts";
import type { PeerClient } from "../../peers/peer-client.ts";
import { type Topics, hear, survey } from "../../peers/topics.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { LargeOutage } from "./large-outage.ts";
import type { LayoutManager } from "./layout-manager.ts";
import type { Proposal } from "./layout-vote.ts";
import { MissedChanges } from "./missed-changes.ts";
import { Outage, SETTLE_MS_MAX } from "./outage.ts";
import {
  NEVER_MS,
  OUTAGE_REPORT,
  type OutageReport,
  type OutageReports,
  SPACE_FACTOR,
  diskUseOf,
  factorsOf,
  hostObstacle,
  largeOutageObstacle,
  majorityLeftMs,
  membershipObstacle,
  remainingIn,
  replicaObstacle,
  reportObstacle,
} from "./removal-conditions.ts";
import { PAST_REMOVALS, PAST_REMOVALS_MAX, RemovalLog } from "./removal-log.ts";
import { shortagesOf } from "./space-estimate.ts";

const CHECKS_PER_DELAY = 20;
const CHECK_EVERY_MS_MIN = 500;
const CHECK_EVERY_MS_MAX = 30_000;
const REPORT_TIMEOUT_MS = 2000;
/** A call may fail before its link is refused, so the refusal must still count at the next check. */
const REFUSAL_MS_MAX = 2 * CHECK_EVERY_MS_MAX;
/** Further members wait for their turn. */
const REQUESTS_MAX = 64;

/** The result of the last check, on the member that proposes. */
interface Verdict {
  readonly outage: Outage;
  readonly obstacle: string;
  readonly dueMs: number;
}

export class AutomaticRemoval implements Mechanism {
  readonly topics: Topics = { outage: (body) => this.#answer(body) };
  readonly log: RemovalLog;
  readonly #node: LocalNode;
  readonly #peers: PeerClient;
  readonly #layouts: LayoutManager;
  readonly #afterMs: number;
  readonly #checking: Routine;
  readonly #large: LargeOutage;
  readonly #missed = new MissedChanges();
  #outage = new Outage([], 0);
  #verdict: Verdict | undefined;
  /** Since when this node has called the members of this outage at every check. */
  #calling: { readonly outage: Outage; readonly sinceMs: number } | undefined;
  /** When a member that seemed down last responded. */
  #respondedMs = -Infinity;
  /** The version of the removal that this node had accepted at the last check. */
  #acceptedVersion: number | undefined;

  constructor(node: LocalNode, peers: PeerClient, layouts: LayoutManager) {
    this.#node = node;
    this.log = new RemovalLog(node);
    this.#large = new LargeOutage(node);
    this.#peers = peers;
    this.#layouts = layouts;
    this.#afterMs = node.config.removeDeadAfterMs;
    const everyMs = Math.max(CHECK_EVERY_MS_MIN, this.#afterMs / CHECKS_PER_DELAY);
    this.#checking = new Routine(node.clock, Math.min(CHECK_EVERY_MS_MAX, everyMs), () =>
      this.#check(),
    );
  }

  start(): void {
    if (this.#afterMs === 0) return;
    const { events } = this.#node;
    this.#countAgain();
    events.paused.on(() => this.#countAgain());
    events.viewChanged.on(() => {
      const { view, clock } = this.#node;
      this.#outage = this.#outage.next(view.down, view.planned.size, clock.monoMs());
      this.#missed.noteView(view, clock.monoMs());
    });
    this.#missed.noteView(this.#node.view, this.#node.clock.monoMs());
    this.#large.start();
    this.#checking.start();
  }

  stop(): void {
    this.#large.stop();
    this.#checking.stop();
  }

  /** The removal that this node is waiting to propose, if any. */
  pending(): PendingRemoval | undefined {
    if (!this.#isProposer()) return undefined;
    const { view, clock } = this.#node;
    const outage = this.#outage;
    const verdict = this.#verdict?.outage === outage ? this.#verdict : undefined;
    const dueMs = verdict?.dueMs ?? outage.dueMs(this.#afterMs);
    return {
      nodes: outage.down.map((id) => view.nameOf(id)).sort(),
      leftMs: Math.max(0, Math.ceil(dueMs - clock.monoMs())),
      obstacle: verdict?.obstacle ?? this.#localObstacle(),
    };
  }

  #countAgain(): void {
    const { view, clock } = this.#node;
    this.#outage = new Outage(view.down, clock.monoMs());
  }

  #isProposer(): boolean {
    const { view } = this.#node;
    return this.#outage.down.length > 0 && remainingIn(view)[0] === view.self;
  }

  async #answer(body: Uint8Array): Promise<Uint8Array> {
    if (body.length > 0) await this.log.add(PAST_REMOVALS.decode(body));
    return OUTAGE_REPORT.encode(this.#report());
  }

  #report(): OutageReport {
    const { view, clock, store } = this.#node;
    const { copies } = this.#node.cluster;
    const { down } = this.#outage;
    const leftMs = down.some((id) => this.#large.has(id))
      ? NEVER_MS
      : Math.max(0, this.#outage.dueMs(this.#afterMs) - clock.monoMs());
    return {
      leftMs: this.#afterMs === 0 ? undefined : leftMs,
      down,
      layoutHash: layoutHash(view.layout),
      copiesVersion: copies.version(),
      ...diskUseOf(store),
    };
  }

  /** The next check repeats an attempt that has failed. */
  async #check(): Promise<void> {
    const outage = this.#outage;
    try {
      this.#missed.noteFactors(factorsOf(this.#node), this.#node.clock.monoMs());
      await this.#completeInterrupted();
      if (this.#isProposer()) await this.#removeIfDue(outage);
    } catch (thrown) {
      this.#node.store.reportDamage(thrown);
      this.#node.logger.warn("removal_failed", { reason: messageOf(thrown) });
      const obstacle = `the last attempt has failed (${messageOf(thrown)})`;
      this.#verdict = { outage, obstacle, dueMs: 0 };
    }
  }

  /** A vote counts as interrupted if two checks in a row find it open. */
  async #completeInterrupted(): Promise<void> {
    const accepted = await this.#layouts.votes.acceptedRemoval();
    const seenVersion = this.#acceptedVersion;
    this.#acceptedVersion = accepted?.layout.version;
    if (accepted === undefined || accepted.layout.version !== seenVersion) return;
    const { view } = this.#node;
    const doAllServe = accepted.layout.members.every(({ id }) => view.isServing(id));
    if (doAllServe && !accepted.lost.includes(view.self)) await this.#remove(accepted);
  }

  async #removeIfDue(outage: Outage): Promise<void> {
    const { view } = this.#node;
    const known = this.#localObstacle();
    if (known !== "") {
      this.#calling = undefined;
      return this.#note(outage, known);
    }
    const sign = await this.#signOfLife(view);
    if (sign !== "") return this.#note(outage, sign);
    const silenceLeftMs = this.#silenceLeftMs(outage);
    const own = this.#report();
    const reports = await this.#survey(view, own);
    const proposal = this.#removalOf(view);
    const obstacle =
      reportObstacle(view, own, reports) ||
      largeOutageObstacle(view, reports) ||
      (await this.#spaceObstacle(proposal, reports));
    if (obstacle !== "") return this.#note(outage, obstacle);
    const leftMs = Math.max(silenceLeftMs, majorityLeftMs(view, reports));
    if (leftMs === Infinity) return this.#note(outage, "no majority of the hosts is up");
    this.#note(outage, "", leftMs);
    if (leftMs > 0 || this.#checking.isStopped) return;
    await this.#remove(proposal, () => {
      if (this.#outage === outage && this.#localObstacle() === "") return;
      throw new HutchError("layout-conflict", "Cannot remove the nodes: the cluster has changed");
    });
  }

  async #spaceObstacle({ layout }: Proposal, disks: OutageReports): Promise<string> {
    const [shortage] = await shortagesOf(this.#node, layout, { margin: SPACE_FACTOR, disks });
    return shortage ? `${shortage.name} lacks the disk space for its new replicas` : "";
  }

  #localObstacle(): string {
    const { view, config } = this.#node;
    const passesOver = config.passOverAfterMs > 0;
    return (
      membershipObstacle(view, passesOver) ||
      hostObstacle(view) ||
      replicaObstacle(view, factorsOf(this.#node)) ||
      this.#missed.obstacle(view)
    );
  }

  /** With a cluster key, a member with a wrong clock seems down, but it shows its clock when it refuses a link. */
  async #signOfLife(view: ClusterView): Promise<string> {
    const readings = await survey(view.down, (id) => readClock(this.#node, id));
    const sinceMs = this.#node.clock.monoMs() - REFUSAL_MS_MAX;
    const running = view.down.find(
      (id) =>
        readings.has(id) || (this.#peers.clockRefusalOf(id)?.refusedMs ?? -Infinity) > sinceMs,
    );
    if (running === undefined) return "";
    this.#respondedMs = this.#node.clock.monoMs();
    return `${view.nameOf(running)} still responds, so check its clock and its firewall`;
  }

  /** One call without a response proves nothing, because the member may be restarting. */
  #silenceLeftMs(outage: Outage): number {
    const nowMs = this.#node.clock.monoMs();
    if (this.#calling?.outage !== outage) this.#calling = { outage, sinceMs: nowMs };
    const calledMs = this.#calling.sinceMs + Math.min(this.#afterMs, SETTLE_MS_MAX);
    return Math.max(calledMs, this.#respondedMs + this.#afterMs) - nowMs;
  }

  #survey(
    view: ClusterView,
    own: OutageReport,
    body: Uint8Array = EMPTY_BYTES,
  ): Promise<OutageReports> {
    const question = { topic: "outage", body } as const;
    const turns = new Semaphore(REQUESTS_MAX);
    const askOne = (id: NodeId): Promise<OutageReport | undefined> =>
      hear(this.#node.peers, id, question, OUTAGE_REPORT, REPORT_TIMEOUT_MS, "client");
    return survey(remainingIn(view), (id) =>
      id === view.self ? own : turns.run(() => askOne(id)),
    );
  }

  #removalOf({ state, down }: ClusterView): Proposal {
    const { newest, nextVersion: version, removed } = state;
    const changes = down.map((node) => ({ kind: "remove", node }) as const);
    const layout = nextLayout({ newest, version, n: this.#node.config.n, changes, removed });
    return { layout, lost: down };
  }

  #note(outage: Outage, obstacle: string, leftMs = 0): void {
    const { view, clock, logger } = this.#node;
    const isNews = this.#verdict?.outage !== outage || this.#verdict.obstacle !== obstacle;
    this.#verdict = { outage, obstacle, dueMs: clock.monoMs() + leftMs };
    if (!isNews) return;
    const nodes = outage.down.map((id) => view.nameOf(id)).join();
    if (obstacle === "") logger.warn("removal_pending", { nodes, leftMs: Math.ceil(leftMs) });
    else logger.warn("removal_blocked", { nodes, reason: obstacle });
  }

  async #remove(proposal: Proposal, confirm?: () => void): Promise<void> {
    const { view, logger, events } = this.#node;
    const nodes = proposal.lost.map((id) => view.nameOf(id)).sort();
    const { version } = await this.#layouts.propose(proposal, confirm);
    logger.warn("dead_members_removed", { version, nodes: nodes.join() });
    events.deadRemoved.tell(nodes);
    const atMs = this.#node.nowMs();
    const removals = nodes.slice(0, PAST_REMOVALS_MAX).map((name) => ({ name, atMs }));
    await this.log.add(removals);
    await this.#survey(this.#node.view, this.#report(), PAST_REMOVALS.encode(removals));
  }
}
