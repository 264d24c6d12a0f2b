/** Destroys disks or their contents, acts as the operator who repairs that, and records what each loss has taken. */
import type { Prng } from "../base/prng.ts";
import type { LostCopies } from "../checkers/acknowledged.ts";
import type { DiskLoss } from "../checkers/amnesty.ts";
import type { SimCluster } from "./cluster.ts";
import { heldAt, knownWithout } from "./contents.ts";
import { TABLE_DAMAGES, damageTable, entriesOf, tablesOf } from "./damage.ts";
import { FOLLOW_MS_MAX, type SimOperator } from "./operator.ts";
import type { ChangeKind } from "./plan.ts";
import type { Troubles } from "./troubles.ts";

const LIFE_MS_MIN = 1000;

export interface Loss extends DiskLoss, LostCopies {
  readonly node: number;
  readonly held: LostCopies["held"];
  untilMs: number;
  removedMs?: number;
  /** The disk stays in use after damage or a rollback, so the next loss may come before this one is repaired. */
  readonly isPartial: boolean;
  /** The earlier partial losses of other nodes that were not healed when this one came. */
  readonly unhealed: readonly Loss[];
}

export class DiskLosses {
  /** In order of time. */
  readonly all: Loss[] = [];
  /** Indexes of nodes whose tables were damaged. */
  readonly damaged = new Set<number>();
  readonly #cluster: SimCluster;
  readonly #troubles: Troubles;
  readonly #operator: SimOperator;
  /** The entries of the destroyed tables that nodes have not given up yet. */
  readonly #destroyed = new Map<number, Set<string>>();

  constructor(cluster: SimCluster, troubles: Troubles, operator: SimOperator) {
    this.#cluster = cluster;
    this.#troubles = troubles;
    this.#operator = operator;
  }

  /** May both copies of a quorum write of that time be gone? One loss, or several that were each repaired, take one. */
  mayHaveTakenQuorum(sinceMs: number): boolean {
    return this.all.some(({ unhealed }) => unhealed.some(({ atMs }) => atMs >= sinceMs));
  }

  /** The time from which a quorum may miss an earlier write; `Infinity` if there is none. */
  get quorumsBrokenMs(): number {
    const breaks = ({ isSilent, unhealed }: Loss): boolean =>
      isSilent === true || unhealed.length > 0;
    return this.all.find(breaks)?.atMs ?? Infinity;
  }

  /** May a quorum read miss a quorum write of that time? A disk that was rolled back unnoticed still counts for it. */
  mayHideQuorum(sinceMs: number): boolean {
    const isHiding = ({ isSilent, atMs }: Loss): boolean => isSilent === true && atMs >= sinceMs;
    return this.all.some(isHiding) || this.mayHaveTakenQuorum(sinceMs);
  }

  /**
   * The node is held until it, or its replacement, has recovered the data. Returns false if no node has accepted the
   * operator's request.
   */
  async cause(kind: ChangeKind, index: number, prng: Prng): Promise<boolean> {
    if (kind === "damage") return this.#damage(index, prng).then(() => true);
    const troubles = this.#troubles;
    troubles.held.add(index);
    const disturbance = troubles.disturbed(index, Infinity);
    const isAccepted = await this.#lose(kind, index, prng);
    disturbance.untilMs = this.#cluster.nowMs;
    troubles.held.delete(index);
    return isAccepted;
  }

  async #lose(kind: ChangeKind, index: number, prng: Prng): Promise<boolean> {
    const [cluster, operator] = [this.#cluster, this.#operator];
    const replace = cluster.names[index]!;
    const pauseMs = prng.between(0, 3000);
    if (kind === "fence") return this.#fence(index, prng);
    if (kind === "restore") return this.#rollBack(index, prng).then(() => true);
    this.#note(index);
    if (kind === "wipe") {
      cluster.powerLoss(index);
      cluster.machines[index]!.replaceDisk();
    } else cluster.destroy(index);
    await cluster.sleep(pauseMs);
    if (kind === "remove") return this.#remove(index);
    if (kind === "wipe") cluster.restart(index, { replace });
    const heir = kind === "wipe" ? index : cluster.add({ replace });
    await operator.follow(() => cluster.isMember(heir), FOLLOW_MS_MAX);
    return true;
  }

  async #remove(index: number, options: { readonly force?: boolean } = {}): Promise<boolean> {
    const isAccepted = await this.#operator.remove(index, options);
    await this.#cluster.until(() => this.#isOut(index), FOLLOW_MS_MAX);
    return isAccepted;
  }

  /**
   * Removes a node that is not dead: it is only down, or even running. It must not rejoin. Until it exits, it may
   * acknowledge writes that only it has.
   */
  async #fence(index: number, prng: Prng): Promise<boolean> {
    const cluster = this.#cluster;
    const isAway = prng.chance(0.5);
    const heldAtCrash = isAway ? heldAt(cluster, index) : undefined;
    if (isAway) cluster.crash(index);
    await cluster.sleep(prng.between(0, 2000));
    const askedMs = cluster.nowMs;
    const held = heldAtCrash ?? heldAt(cluster, index);
    const atRemoval = held && { held, known: knownWithout(cluster, index, this.#destroyed, held) };
    if (!isAway) this.#troubles.forcedOutMs.set(index, askedMs);
    const isAccepted = await this.#remove(index, { force: !isAway });
    if (isAway) cluster.restart(index);
    await cluster.until(() => !cluster.isUp(index), FOLLOW_MS_MAX);
    cluster.goes(index);
    // The node may have exited long before all others have adopted the layout (seeds 70496 and 70805).
    const loss = this.#note(index, { atMs: cluster.goneMs.get(index)!, atRemoval });
    loss.removedMs = Math.min(askedMs, loss.atMs);
    return isAccepted;
  }

  /**
   * Rolls the disk back to an earlier state. Either the node has restarted since then, and its peers know that, or it
   * has not, and nothing tells it that it has lost writes.
   */
  async #rollBack(index: number, prng: Prng): Promise<void> {
    const cluster = this.#cluster;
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
    this.#note(index, { isSilent: !isNoticed, isPartial: true });
    cluster.powerLoss(index);
    cluster.machines[index]!.replaceDisk(image);
    await cluster.sleep(prng.between(0, 500));
    // Generations are distinguished by their start second, and no real disk is rolled back faster than that.
    const tooSoonMs = noticedMs + LIFE_MS_MIN - cluster.nowMs;
    if (tooSoonMs > 0) await cluster.sleep(tooSoonMs);
    cluster.restart(index);
    await cluster.until(() => cluster.isMember(index), FOLLOW_MS_MAX);
  }

  /** Found by a read or by the scrub; or at the next start, which comes at once in half of the cases. */
  async #damage(index: number, prng: Prng): Promise<void> {
    const cluster = this.#cluster;
    const hit = tablesOf(cluster, index).filter(() => prng.chance(0.7));
    if (hit.length === 0) return;
    void this.#followDamage(this.#note(index, { isPartial: true }), index, hit);
    this.damaged.add(index);
    for (const path of hit) damageTable(cluster, index, path, prng.pick(TABLE_DAMAGES), prng);
    if (prng.chance(0.5)) {
      cluster.crash(index);
      this.#troubles.disturbed(index, 0);
      cluster.restart(index);
    }
    await cluster.sleep(prng.between(0, 4000));
  }

  /** The loss lasts until the node has given up the corrupt tables. It still reads a missing one that is mapped. */
  async #followDamage(loss: Loss, index: number, hit: readonly string[]): Promise<void> {
    const cluster = this.#cluster;
    loss.untilMs = Infinity;
    const earlier = this.#destroyed.get(index) ?? new Set<string>();
    const entries = entriesOf(cluster, index, hit).union(earlier);
    this.#destroyed.set(index, entries);
    const inUse = (): readonly string[] =>
      cluster.isStarted(index) ? cluster.node(index).inside.store.tableFiles : [];
    const isHit = (path: string): boolean => hit.includes(path);
    const isGivenUp = (): boolean => ![...tablesOf(cluster, index), ...inUse()].some(isHit);
    await cluster.until(isGivenUp, FOLLOW_MS_MAX);
    loss.untilMs = cluster.nowMs;
    if (this.#destroyed.get(index) === entries) this.#destroyed.delete(index);
  }

  #note(
    node: number,
    how: Partial<Pick<Loss, "atMs" | "atRemoval" | "isSilent" | "isPartial">> = {},
  ): Loss {
    const cluster = this.#cluster;
    const { nowMs } = cluster;
    const held = heldAt(cluster, node);
    const known = knownWithout(cluster, node, this.#destroyed, held);
    const unhealed = this.all.filter(
      (first) => first.isPartial && first.node !== node && !this.#isHealed(first, { node, held }),
    );
    const loss = {
      node,
      atMs: nowMs,
      untilMs: nowMs,
      known,
      held,
      unhealed,
      isPartial: false,
      ...how,
    };
    this.all.push(loss);
    return loss;
  }

  /**
   * The first node serves without a lost range, and has again all versions that it shared with the second disk. A
   * version that it has passed on, as a hint or in a move, has to be on two other nodes instead.
   */
  #isHealed(first: Loss, second: Pick<Loss, "node" | "held">): boolean {
    const cluster = this.#cluster;
    const others = cluster.present.filter((index) => index !== second.node);
    if (first.untilMs > cluster.nowMs) return false;
    if (others.includes(first.node) && !this.#isWhole(first.node)) return false;
    const [before, beside] = [first.held ?? second.held, second.held ?? first.held];
    if (before === undefined || beside === undefined) return false;
    const disks = new Map(others.map((index) => [index, heldAt(cluster, index)]));
    return [...before].every(([place, { vector }]) =>
      [...vector].every(([actor, counter]) => {
        const counterIn = (disk: Loss["held"]): number => disk?.get(place)?.vector.get(actor) ?? 0;
        const shared = Math.min(counter, counterIn(beside));
        const holders = others.filter((index) => counterIn(disks.get(index)) >= shared);
        return holders.includes(first.node) || holders.length >= 2;
      }),
    );
  }

  #isWhole(index: number): boolean {
    const cluster = this.#cluster;
    if (!cluster.isStarted(index) || !cluster.isServing(index)) return false;
    return cluster.node(index).inside.store.stats().lostRanges === 0;
  }

  /** No active layout includes the node, so no other node waits for it. */
  #isOut(index: number): boolean {
    const cluster = this.#cluster;
    const name = cluster.names[index]!;
    return cluster.present
      .filter((i) => i !== index && cluster.isStarted(i))
      .flatMap((i) => cluster.clusterOf(i).view.layouts)
      .every(({ members }) => members.every((member) => member.name !== name));
  }
}
