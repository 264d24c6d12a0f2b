/**
 * Carries out a plan's changes, which are operator actions on a serving cluster. Each waits until it is allowed: no
 * disk is destroyed while an earlier loss is unrepaired, because no guarantee covers that.
 */
import { Prng } from "../base/prng.ts";
import type { LostCopies } from "../checkers/acknowledged.ts";
import type { DiskLoss } from "../checkers/amnesty.ts";
import { TABLE_DAMAGES, damageTable, entriesOf, tablesOf } from "./damage.ts";
import { hasLosses, heldAt, knownWithout } from "./contents.ts";
import type { SimCluster } from "./cluster.ts";
import { SimOperator } from "./operator.ts";
import { Outages } from "./outages.ts";
import type { Change, ChangeKind, Outage } from "./plan.ts";
import type { Troubles } from "./troubles.ts";

/** The changes that lose the data of a disk. */
const LOSSES: readonly ChangeKind[] = ["remove", "fence", "replace", "wipe", "damage", "restore"];
/** The changes that take a node out of the layout. */
const DEPARTURES: readonly ChangeKind[] = ["leave", "remove", "fence", "replace", "wipe"];
/** The replication factor. No node leaves if fewer would remain. */
const N = 3;
/** No node joins a cluster of this size. A plan with outages limits its joins itself. */
const NODES_MAX = 6;
const LOOK_EVERY_MS = 100;
const LIFE_MS_MIN = 1000;
/** A change that cannot begin within the first limit is skipped. The second limits the wait for one that has begun. */
const BEGIN_MS_MAX = 20_000;
const FOLLOW_MS_MAX = 60_000;

type Loss = DiskLoss &
  Omit<LostCopies, "untilMs"> & { node: number; untilMs: number; removedMs?: number };

export class Changes {
  readonly losses: Loss[] = [];
  readonly departures: { fromMs: number; untilMs: number }[] = [];
  /** Indexes of nodes whose tables were damaged. */
  readonly damaged = new Set<number>();
  /** The changes that no node ever accepted. */
  readonly refused: string[] = [];
  /** Nodes that are leaving. Clients avoid them. */
  readonly leaving = new Set<number>();
  readonly outages: Outages;
  private readonly cluster: SimCluster;
  private readonly troubles: Troubles;
  private readonly operator: SimOperator;
  private isOver = false;
  /** The entries of the destroyed tables that nodes have not given up yet. */
  private readonly destroyed = new Map<number, Set<string>>();
  /** Changes that have begun and not ended. */
  private readonly underWay = new Set<Change>();

  constructor(cluster: SimCluster, troubles: Troubles) {
    this.cluster = cluster;
    this.troubles = troubles;
    this.operator = new SimOperator(cluster);
    this.outages = new Outages(cluster, troubles);
  }

  /** Resolves when all changes have ended. */
  async run(changes: readonly Change[]): Promise<void> {
    const begun: Promise<void>[] = [];
    for (const change of changes) {
      if (!change.isAlongside) await Promise.all(begun);
      await this.cluster.sleep(change.pauseMs);
      if (this.isOver) break;
      begun.push(this.carryOut(change));
    }
    await Promise.all(begun);
  }

  /** No further change begins. */
  end(): void {
    this.isOver = true;
  }

  private async carryOut(change: Change): Promise<void> {
    const { kind, chance, outage } = change;
    const prng = new Prng(`change/${chance}`);
    const index = await this.choose(change, prng);
    if (index === undefined) return;
    this.underWay.add(change);
    const act = (): Promise<void> =>
      kind === "join"
        ? this.join(outage === undefined ? NODES_MAX : Infinity)
        : this.carryOutAt(kind, index, prng);
    if (outage === undefined) await act();
    else {
      const others = this.cluster.present.filter((i) => i !== index);
      const first = prng.below(others.length);
      const away = [...others, ...others].slice(
        first,
        first + Math.min(outage.nodes, others.length),
      );
      await this.outages.during(outage, away, prng, act);
    }
    this.underWay.delete(change);
  }

  private async carryOutAt(kind: ChangeKind, index: number, prng: Prng): Promise<void> {
    this.troubles.begins(kind, `of ${this.cluster.names[index]}`);
    const departure = { fromMs: this.cluster.nowMs, untilMs: Infinity };
    if (DEPARTURES.includes(kind)) this.departures.push(departure);
    await this.doTo(kind, index, prng);
    departure.untilMs = this.cluster.nowMs;
    this.troubles.tell(`${kind} of ${this.cluster.names[index]} has ended`);
  }

  private async doTo(kind: ChangeKind, index: number, prng: Prng): Promise<void> {
    switch (kind) {
      case "leave":
        return this.leave(index);
      case "reweigh":
        return this.asked(kind, index, await this.operator.reweigh(index, prng.between(1, 3)));
      case "damage":
        return this.damage(index, prng);
      default:
        return this.lose(kind, index, prng);
    }
  }

  private asked(what: string, index: number, isTaken: boolean): void {
    if (isTaken) return;
    this.refused.push(`${what} of ${this.cluster.names[index]}`);
    this.troubles.tell(`${what} of ${this.cluster.names[index]} is refused`);
  }

  /** Waits until the change is allowed and picks its node. Returns `undefined` if it is never allowed. */
  private async choose({ kind, outage }: Change, prng: Prng): Promise<number | undefined> {
    const { cluster, troubles } = this;
    const endMs = cluster.nowMs + BEGIN_MS_MAX;
    while (cluster.nowMs < endMs && !this.isOver) {
      const free = cluster.present.filter(
        (i) => cluster.isStarted(i) && !troubles.held.has(i) && !this.leaving.has(i),
      );
      const isReady = outage === undefined || this.mayBeginOutage(outage);
      if (free.length > 0 && isReady && this.mayBegin(kind)) return prng.pick(free);
      await cluster.sleep(LOOK_EVERY_MS);
    }
    return undefined;
  }

  private mayBegin(kind: ChangeKind): boolean {
    const { cluster, troubles } = this;
    const staying = cluster.present.length - this.leaving.size - troubles.held.size;
    // A forced change overrides any concurrent decision.
    const others = [...this.underWay];
    if (others.some((other) => other.kind === "fence")) return false;
    if (kind === "fence" && others.length > 0) return false;
    if (["leave", "remove", "fence"].includes(kind) && staying <= N) return false;
    if (!LOSSES.includes(kind)) return true;
    return troubles.held.size === 0 && this.leaving.size === 0 && this.isCalm();
  }

  private mayBeginOutage({ mustComplete }: Outage): boolean {
    const { cluster } = this;
    if (this.troubles.held.size > 0 || !this.isCalm()) return false;
    // A member that is still catching up is a second missing replica, for which the change has to wait.
    const hasAbsences = (i: number): boolean => cluster.clusterOf(i).view.state.absences.size > 0;
    return !mustComplete || !cluster.present.some(hasAbsences);
  }

  private isCalm(): boolean {
    const { cluster } = this;
    return (
      cluster.present.every((i) => cluster.isStarted(i)) &&
      cluster.isOneLayout() &&
      cluster.present.every((i) => cluster.isServing(i)) &&
      !hasLosses(cluster)
    );
  }

  private async join(nodesMax: number): Promise<void> {
    const { cluster } = this;
    if (cluster.present.length >= nodesMax) return;
    const index = this.cluster.add();
    this.troubles.begins("join", `of ${cluster.names[index]}`);
    await this.until(() => this.isMember(index));
    this.troubles.tell(`join of ${cluster.names[index]} has ended`);
  }

  private isMember(index: number): boolean {
    const { cluster } = this;
    if (!cluster.isStarted(index)) return false;
    const { view } = cluster.clusterOf(index);
    return view.readLayout.members.some(({ id }) => id === view.self);
  }

  private async leave(index: number): Promise<void> {
    this.leaving.add(index);
    this.asked("leave", index, await this.operator.leave(index));
    await this.until(() => this.cluster.gone.has(index));
    this.leaving.delete(index);
  }

  /** Found by a read or by the scrub; or at the next start, which comes at once in half of the cases. */
  private async damage(index: number, prng: Prng): Promise<void> {
    const { cluster, troubles } = this;
    const hit = tablesOf(cluster, index).filter(() => prng.chance(0.7));
    if (hit.length === 0) return;
    void this.followDamage(this.noteLoss(index), index, hit);
    this.damaged.add(index);
    for (const path of hit) damageTable(cluster, index, path, prng.pick(TABLE_DAMAGES), prng);
    if (prng.chance(0.5)) {
      cluster.crash(index);
      troubles.disturbed(index, 0);
      cluster.restart(index);
    }
    await cluster.sleep(prng.between(0, 4000));
  }

  /** The loss lasts until the node has given up the corrupt tables. It still reads a missing one that is mapped. */
  private async followDamage(loss: Loss, index: number, hit: readonly string[]): Promise<void> {
    const { cluster } = this;
    loss.untilMs = Infinity;
    const entries = entriesOf(cluster, index, hit).union(
      this.destroyed.get(index) ?? new Set<string>(),
    );
    this.destroyed.set(index, entries);
    const inUse = (): readonly string[] =>
      cluster.isStarted(index) ? cluster.node(index).inside.store.tableFiles : [];
    const isHit = (path: string): boolean => hit.includes(path);
    await this.until(() => ![...tablesOf(cluster, index), ...inUse()].some(isHit));
    loss.untilMs = cluster.nowMs;
    if (this.destroyed.get(index) === entries) this.destroyed.delete(index);
  }

  private noteLoss(index: number, isSilent = false, atMs = this.cluster.nowMs): Loss {
    const { cluster } = this;
    const held = heldAt(cluster, index);
    const known = knownWithout(cluster, index, this.destroyed, held);
    const loss = { node: index, atMs, untilMs: cluster.nowMs, known, held, isSilent };
    this.losses.push(loss);
    return loss;
  }

  /** Destroys a disk or its contents. The node is held until it, or its replacement, has recovered the data. */
  private async lose(kind: ChangeKind, index: number, prng: Prng): Promise<void> {
    const { troubles } = this;
    troubles.held.add(index);
    const disturbance = troubles.disturbed(index, Infinity);
    await this.loseOne(kind, index, prng);
    disturbance.untilMs = this.cluster.nowMs;
    troubles.held.delete(index);
  }

  private async loseOne(kind: ChangeKind, index: number, prng: Prng): Promise<void> {
    const { cluster, operator } = this;
    const name = cluster.names[index]!;
    const pauseMs = prng.between(0, 3000);
    switch (kind) {
      case "remove":
        this.noteLoss(index);
        cluster.destroy(index);
        await cluster.sleep(pauseMs);
        this.asked(kind, index, await operator.remove(index));
        return this.until(() => this.isOut(index));
      case "fence":
        return this.fence(index, prng);
      case "replace": {
        this.noteLoss(index);
        cluster.destroy(index);
        await cluster.sleep(pauseMs);
        const heir = cluster.add({ replace: name });
        return this.operator.follow(() => this.isMember(heir), FOLLOW_MS_MAX);
      }
      case "wipe":
        this.noteLoss(index);
        cluster.powerLoss(index);
        cluster.machines[index]!.replaceDisk();
        await cluster.sleep(pauseMs);
        cluster.restart(index, { replace: name });
        return this.operator.follow(() => this.isMember(index), FOLLOW_MS_MAX);
      default:
        return this.restore(index, prng);
    }
  }

  /**
   * Removes a node that is not dead: it is only down, or even running. It must not rejoin. Until it exits, it may
   * acknowledge writes that only it has.
   */
  private async fence(index: number, prng: Prng): Promise<void> {
    const { cluster, operator } = this;
    const isAway = prng.chance(0.5);
    if (isAway) cluster.crash(index);
    cluster.mayEnd.add(index);
    await cluster.sleep(prng.between(0, 2000));
    const askedMs = cluster.nowMs;
    this.asked("fence", index, await operator.remove(index, { force: !isAway }));
    await this.until(() => this.isOut(index));
    if (isAway) cluster.restart(index);
    await this.until(() => !cluster.isUp(index));
    cluster.goes(index);
    // The node may have exited long before all others have adopted the layout (seeds 70496 and 70805).
    const loss = this.noteLoss(index, false, cluster.goneMs.get(index));
    loss.removedMs = Math.min(askedMs, loss.atMs);
  }

  /**
   * Rolls the disk back to an earlier state. Either the node has restarted since then, and its peers know that, or it
   * has not, and nothing tells it that it has lost writes.
   */
  private async restore(index: number, prng: Prng): Promise<void> {
    const { cluster } = this;
    const image = cluster.machines[index]!.disk.image.copy();
    await cluster.sleep(prng.between(100, 1500));
    const isNoticed = prng.chance(0.5);
    const noticedMs = isNoticed ? cluster.nowMs : -Infinity;
    if (isNoticed) {
      cluster.crash(index);
      cluster.restart(index);
      await cluster.sleep(prng.between(100, 2500));
    }
    if (!cluster.isUp(index)) return;
    this.noteLoss(index, !isNoticed);
    cluster.powerLoss(index);
    cluster.machines[index]!.replaceDisk(image);
    await cluster.sleep(prng.between(0, 500));
    // Generations are distinguished by their start second, and no real disk is rolled back faster than that.
    const tooSoonMs = noticedMs + LIFE_MS_MIN - cluster.nowMs;
    if (tooSoonMs > 0) await cluster.sleep(tooSoonMs);
    cluster.restart(index);
    await this.until(() => this.isMember(index));
  }

  /** No active layout includes the node, so no other node waits for it. */
  private isOut(index: number): boolean {
    const { cluster } = this;
    const name = cluster.names[index]!;
    return cluster.present
      .filter((i) => i !== index && cluster.isStarted(i))
      .every((i) =>
        cluster
          .clusterOf(i)
          .view.layouts.every(({ members }) => members.every((member) => member.name !== name)),
      );
  }

  private async until(isSo: () => boolean): Promise<void> {
    const endMs = this.cluster.nowMs + FOLLOW_MS_MAX;
    while (!isSo() && this.cluster.nowMs < endMs) await this.cluster.sleep(LOOK_EVERY_MS);
  }
}
