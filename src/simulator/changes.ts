/**
 * Carries out a plan's changes, which are operator actions on a serving cluster. Each waits until it is allowed: no
 * disk is destroyed while an earlier loss is unrepaired, because no guarantee covers that.
 */
import { Prng } from "../base/prng.ts";
import type { SimCluster } from "./cluster.ts";
import { hasLosses } from "./contents.ts";
import { DiskLosses } from "./disk-losses.ts";
import { FOLLOW_MS_MAX, SimOperator } from "./operator.ts";
import { Outages } from "./outages.ts";
import { type Change, type ChangeKind, LOSING_CHANGES, type Outage } from "./plan.ts";
import type { Troubles } from "./troubles.ts";

/** The changes that take a node out of the layout. */
const DEPARTURES: readonly ChangeKind[] = ["leave", "remove", "fence", "replace", "wipe", "revert"];
/** The changes that begin a move, and then interfere with it. */
const INTERFERING: readonly ChangeKind[] = ["revert", "pass over", "lose disk"];
/** The default replication factor. No node leaves if fewer would remain. */
const N = 3;
/** No node joins a cluster of this size. A plan with outages limits its joins itself. */
const NODES_MAX = 6;
const LOOK_EVERY_MS = 100;
/** A change that cannot begin within this time is skipped. */
const BEGIN_MS_MAX = 20_000;
/** A move that has not reached any node by then is left alone. */
const MOVING_MS_MAX = 4000;
/** A move of the few keys of a run takes some hundred milliseconds, unless it meets a fault. */
const INTERFERE_MS_MAX = [20, 200, 1000];

/** The changes of buckets, which need the workloads of a run (`features/bucket-changes.ts`). */
export interface BucketActions {
  /** The highest replication factor that they may have set. */
  readonly copiesMax: number;
  changeN(prng: Prng): Promise<void>;
  changeKind(prng: Prng): Promise<void>;
}

export class Changes {
  readonly losses: DiskLosses;
  readonly departures: { fromMs: number; untilMs: number }[] = [];
  /** The changes that no node ever accepted. */
  readonly refused: string[] = [];
  /** Nodes that are leaving. Clients avoid them. */
  readonly leaving = new Set<number>();
  readonly outages: Outages;
  /** The requests that may have reverted a change. */
  revertCount = 0;
  /** Without it, the changes of buckets are skipped. */
  buckets: BucketActions | undefined;
  readonly #cluster: SimCluster;
  readonly #troubles: Troubles;
  readonly #operator: SimOperator;
  #isOver = false;
  /** Changes that have begun and not ended. */
  readonly #underWay = new Set<Change>();

  constructor(cluster: SimCluster, troubles: Troubles) {
    this.#cluster = cluster;
    this.#troubles = troubles;
    this.#operator = new SimOperator(cluster);
    this.losses = new DiskLosses(cluster, troubles, this.#operator);
    this.outages = new Outages(cluster, troubles);
  }

  /** Resolves when all changes have ended. */
  async run(changes: readonly Change[]): Promise<void> {
    const begun: Promise<void>[] = [];
    for (const change of changes) {
      if (!change.isAlongside) await Promise.all(begun);
      await this.#cluster.sleep(change.pauseMs);
      if (this.#isOver) break;
      begun.push(this.#carryOut(change));
    }
    await Promise.all(begun);
  }

  /** No further change begins. */
  end(): void {
    this.#isOver = true;
  }

  async #carryOut(change: Change): Promise<void> {
    const { kind, chance } = change;
    const prng = new Prng(`change/${chance}`);
    const outage = change.outage ?? (kind === "pass over" ? drawOutage(prng) : undefined);
    const index = await this.#choose(kind, outage, prng);
    if (index === undefined) return;
    this.#underWay.add(change);
    const nodesMax = change.outage === undefined ? NODES_MAX : Infinity;
    const act = (): Promise<void> =>
      kind === "join" ? this.#join(nodesMax) : this.#carryOutAt(kind, index, prng);
    if (outage === undefined) await act();
    else {
      const others = this.#cluster.present.filter((i) => i !== index);
      const first = prng.below(others.length);
      const end = first + Math.min(outage.nodes, others.length);
      await this.outages.during(outage, [...others, ...others].slice(first, end), prng, act);
    }
    this.#underWay.delete(change);
  }

  async #carryOutAt(kind: ChangeKind, index: number, prng: Prng): Promise<void> {
    const cluster = this.#cluster;
    if (kind === "change n") return this.buckets?.changeN(prng);
    if (kind === "change kind") return this.buckets?.changeKind(prng);
    const departure = { fromMs: cluster.nowMs, untilMs: Infinity };
    if (DEPARTURES.includes(kind)) this.departures.push(departure);
    if (INTERFERING.includes(kind)) await this.#interfere(kind, index, prng);
    else {
      const what = `${kind} of ${cluster.names[index]}`;
      this.#troubles.begins(kind, `of ${cluster.names[index]}`);
      if (!(await this.#doTo(kind, index, prng))) {
        this.refused.push(what);
        this.#troubles.tell(`${what} is refused`);
      }
      this.#troubles.tell(`${what} has ended`);
    }
    departure.untilMs = cluster.nowMs;
  }

  /** Returns false if no node has accepted the request. */
  #doTo(kind: ChangeKind, index: number, prng: Prng): Promise<boolean> {
    if (kind === "leave") return this.#leave(index);
    if (kind === "reweigh") return this.#operator.reweigh(index, prng.between(1, 3));
    return this.losses.cause(kind, index, prng);
  }

  /** Waits until the change is allowed and picks its node. Returns `undefined` if it is never allowed. */
  async #choose(
    kind: ChangeKind,
    outage: Outage | undefined,
    prng: Prng,
  ): Promise<number | undefined> {
    const cluster = this.#cluster;
    const endMs = cluster.nowMs + BEGIN_MS_MAX;
    while (cluster.nowMs < endMs && !this.#isOver) {
      const free = this.#free;
      const isReady = outage === undefined || this.#mayBeginOutage(outage);
      if (free.length > 0 && isReady && this.#mayBegin(kind)) return prng.pick(free);
      await cluster.sleep(LOOK_EVERY_MS);
    }
    return undefined;
  }

  /** The running nodes that no change and no fault is acting on. */
  get #free(): readonly number[] {
    const cluster = this.#cluster;
    return cluster.present.filter(
      (i) => cluster.isStarted(i) && !this.#troubles.held.has(i) && !this.leaving.has(i),
    );
  }

  get #hasSpareNode(): boolean {
    const staying = this.#cluster.present.length - this.leaving.size - this.#troubles.held.size;
    return staying > Math.max(N, this.buckets?.copiesMax ?? 0);
  }

  #mayBegin(kind: ChangeKind): boolean {
    // A forced change overrides any concurrent decision.
    const others = [...this.#underWay];
    if (others.some((other) => other.kind === "fence")) return false;
    if (kind === "fence" && others.length > 0) return false;
    if (["leave", "remove", "fence"].includes(kind) && !this.#hasSpareNode) return false;
    if (!LOSING_CHANGES.includes(kind)) return true;
    return this.#troubles.held.size === 0 && this.leaving.size === 0 && this.#isCalm();
  }

  #mayBeginOutage({ mustComplete }: Outage): boolean {
    const cluster = this.#cluster;
    if (cluster.present.length < 2 || this.#troubles.held.size > 0 || !this.#isCalm()) return false;
    // A member that is still catching up is a second missing replica, for which the change has to wait.
    const hasAbsences = (i: number): boolean => cluster.clusterOf(i).view.state.absences.size > 0;
    return !mustComplete || !cluster.present.some(hasAbsences);
  }

  #isCalm(): boolean {
    const cluster = this.#cluster;
    return (
      cluster.present.every((i) => cluster.isStarted(i)) &&
      cluster.isOneLayout() &&
      cluster.present.every((i) => cluster.isServing(i)) &&
      !hasLosses(cluster)
    );
  }

  /** A node whose join is reverted exits. */
  async #join(nodesMax: number): Promise<void> {
    const cluster = this.#cluster;
    if (cluster.present.length >= nodesMax) return;
    const index = cluster.add();
    this.#troubles.begins("join", `of ${cluster.names[index]}`);
    await cluster.until(() => cluster.isMember(index) || cluster.gone.has(index), FOLLOW_MS_MAX);
    this.#troubles.tell(`join of ${cluster.names[index]} has ended`);
  }

  async #leave(index: number): Promise<boolean> {
    const cluster = this.#cluster;
    const { revertCount } = this;
    this.leaving.add(index);
    const isAccepted = await this.#operator.leave(index);
    const stays = (): boolean => this.revertCount > revertCount && this.#isCalm();
    await cluster.until(() => cluster.gone.has(index) || stays(), FOLLOW_MS_MAX);
    this.leaving.delete(index);
    return isAccepted;
  }

  /** Begins any move that the size of the cluster allows. */
  async #interfere(kind: ChangeKind, index: number, prng: Prng): Promise<void> {
    const cluster = this.#cluster;
    const moves: ChangeKind[] = ["reweigh"];
    if (cluster.present.length < NODES_MAX) moves.push("join", "join");
    if (this.#hasSpareNode) moves.push("leave", "leave");
    const move = prng.pick(moves);
    const subject = move === "join" ? cluster.names.length : index;
    const lossCount = this.losses.all.length;
    const moved = move === "join" ? this.#join(NODES_MAX) : this.#carryOutAt(move, index, prng);
    await cluster.until(() => this.#isMoving, MOVING_MS_MAX);
    // Beside an absent member, the request for a move can take longer than that.
    if (kind === "pass over" && !this.#isMoving)
      await Promise.race([moved, cluster.until(() => this.#isMoving, FOLLOW_MS_MAX)]);
    if (this.#isMoving) {
      await cluster.sleep(prng.between(0, prng.pick(INTERFERE_MS_MAX)));
      if (kind === "pass over") this.#troubles.begins(kind, `during the ${move}`);
      else if (kind === "revert") await this.#revert(move);
      else if (this.losses.all.length === lossCount) await this.#loseDuring(move, subject, prng);
    }
    await moved;
  }

  get #isMoving(): boolean {
    const cluster = this.#cluster;
    return cluster.present.some(
      (i) => cluster.isStarted(i) && cluster.clusterOf(i).view.layouts.length > 1,
    );
  }

  async #revert(move: ChangeKind): Promise<void> {
    this.#troubles.begins("revert", `of the ${move}`);
    if (await this.#operator.revert()) this.revertCount++;
    else this.#troubles.tell("the revert is refused");
  }

  /** A node that still waits for its join is in no layout, so no other node can replace it. */
  #isAdmitted(index: number): boolean {
    const { view } = this.#cluster.clusterOf(index);
    return view.layout.members.some(({ id }) => id === view.self);
  }

  /** The operator removes a node that was joining or leaving, and replaces any other. */
  async #loseDuring(move: ChangeKind, subject: number, prng: Prng): Promise<void> {
    const cluster = this.#cluster;
    const areWhole = cluster.present.every((i) => cluster.isStarted(i)) && !hasLosses(cluster);
    if (this.#isOver || !areWhole || this.#troubles.held.size > 0) return;
    const isSubject = prng.chance(0.5) && cluster.present.includes(subject);
    const others = this.#free.filter((i) => i !== subject && this.#isAdmitted(i));
    if (!isSubject && others.length === 0) return;
    const victim = isSubject ? subject : prng.pick(others);
    const isMoving = isSubject && move !== "reweigh";
    const remedy = isMoving ? "remove" : prng.pick(["replace", "wipe"] as const);
    this.#troubles.begins("lose disk", `of ${cluster.names[victim]} during the ${move}`);
    await this.#carryOutAt(remedy, victim, prng);
  }
}

function drawOutage(prng: Prng): Outage {
  const how = prng.pick(["dead", "cut off"] as const);
  return { how, nodes: 1, mustComplete: false, afterMs: prng.pick([0, 500, 2000]) };
}
