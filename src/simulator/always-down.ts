/**
 * The last part of a run in which some member is always down. Its cluster has three racks and a k of two. All hosts
 * that fail here are of one rack, so every key keeps a majority.
 *
 *   two hosts are cut off, and removed automatically -> a node dies -> turns -> the last dead node is removed
 *   a turn:  a node joins -> rounds of the horizon -> the next node dies -> the one before is removed, or returns
 *
 * Invariants: the two hosts are removed, and lose no write (`cut-off-host.ts`). Each layout change ends beside the dead
 * member. The second of two removals takes the horizon to less than `gc-delay` before the death of the first member,
 * if the rounds have kept their leader. No acknowledged put or delete is lost.
 */
import type { Violation } from "../checkers/history.ts";
import { SETTLE_MS_MAX } from "../cluster/membership/layout/outage.ts";
import type { SimCluster } from "./cluster.ts";
import { checkCutOffHost } from "./cut-off-host.ts";
import { SimOperator } from "./operator.ts";
import type { AlwaysDown } from "./plan.ts";

const WRITE_EVERY_MS = 500;
const CHANGE_MS_MAX = 60_000;

/** A turn that has ended in a removal. */
interface Removal {
  /** The leader of the horizon's rounds. */
  readonly leader: number;
  /** The hints for the removed member have let its rounds reach this time. */
  readonly candidateMs: number;
}

export function checkAlwaysDown(cluster: SimCluster, part: AlwaysDown): Violation[] {
  return new AlwaysDownRun(cluster, part).run();
}

class AlwaysDownRun {
  readonly #cluster: SimCluster;
  readonly #part: AlwaysDown;
  readonly #rack: string;
  /** The status that a read of each key has to get. A key whose last write had no certain outcome is missing. */
  readonly #expected = new Map<string, 200 | 404>();
  #isOver = false;
  /** The time of the latest death. */
  #diedMs = 0;
  /** Only of the turn before. */
  #removal: Removal | undefined;

  constructor(cluster: SimCluster, part: AlwaysDown) {
    this.#cluster = cluster;
    this.#part = part;
    this.#rack = cluster.configs[part.node % cluster.configs.length]!.rack;
  }

  run(): Violation[] {
    const cluster = this.#cluster;
    // The faults of the run may have been a large outage, whose hosts are spared until they have settled.
    cluster.world.run(Math.min(cluster.config.removeDeadAfterMs, SETTLE_MS_MAX));
    const pair = this.#runningInRack.slice(0, 2);
    const lost = checkCutOffHost(cluster, pair);
    if (lost.length > 0) return lost;
    if (!pair.every((index) => cluster.gone.has(index)))
      throw cluster.broken("automatic removal", "two hosts that are cut off stay");
    const writing = this.#write();
    let dead = this.#runningInRack[0]!; // the rack has had three hosts
    this.#kill(dead);
    for (const fate of this.#part.turns) dead = this.#turn(dead, fate);
    this.#add();
    this.#remove(dead);
    this.#isOver = true;
    cluster.world.runUntil(writing);
    cluster.quiesce();
    return this.#lostWrites();
  }

  get #running(): readonly number[] {
    return this.#cluster.present.filter((index) => this.#cluster.isMember(index));
  }

  get #runningInRack(): readonly number[] {
    return this.#running.filter((index) => this.#cluster.configs[index]!.rack === this.#rack);
  }

  /** Returns the node that is dead afterwards. */
  #turn(dead: number, fate: AlwaysDown["turns"][number]): number {
    const cluster = this.#cluster;
    const localOf = (index: number) => cluster.clusterOf(index).local;
    const { gcDelayMs } = cluster.config;
    const earlier = this.#removal;
    const candidateMs = this.#diedMs - gcDelayMs;
    this.#removal = undefined;
    this.#add();
    cluster.world.run(gcDelayMs);
    const leader = this.#running.reduce((a, b) => (localOf(a).id < localOf(b).id ? a : b));
    const next = this.#runningInRack[0]!; // one has just joined
    this.#kill(next);
    if (fate === "returns") {
      cluster.restart(dead);
      const hasCaughtUp = (): boolean =>
        cluster.isStarted(dead) &&
        cluster.isServing(dead) &&
        this.#running.every((index) => !localOf(index).view.state.absences.has(localOf(dead).id));
      cluster.waitFor("a member returns beside a dead one", hasCaughtUp, CHANGE_MS_MAX);
      return next;
    }
    this.#remove(dead);
    this.#removal = { leader, candidateMs };
    if (earlier?.leader !== leader || leader === next) return next;
    const hasPassed = (): boolean =>
      localOf(leader).time.horizon.times.writesMs > earlier.candidateMs;
    cluster.waitFor("a removal advances the horizon", hasPassed, gcDelayMs);
    return next;
  }

  #kill(index: number): void {
    this.#diedMs = this.#cluster.clusterOf(index).local.nowMs();
    this.#cluster.powerLoss(index);
  }

  #add(): void {
    const joined = this.#cluster.add({ rack: this.#rack });
    this.#awaitChange("a node joins beside a dead one", () => this.#cluster.isMember(joined));
  }

  #remove(dead: number): void {
    const cluster = this.#cluster;
    cluster.destroy(dead);
    const isAccepted = cluster.world.runUntil(new SimOperator(cluster).remove(dead));
    this.#awaitChange("a removal ends", () => isAccepted);
  }

  #awaitChange(what: string, isSo: () => boolean): void {
    const cluster = this.#cluster;
    const isSettled = (index: number): boolean => !cluster.clusterOf(index).view.isChanging;
    cluster.waitFor(what, () => isSo() && this.#running.every(isSettled), CHANGE_MS_MAX);
  }

  /** Puts new keys, and deletes every other one, through the nodes of the other racks. */
  async #write(): Promise<void> {
    const cluster = this.#cluster;
    const steady = this.#running.filter((index) => cluster.configs[index]!.rack !== this.#rack);
    for (let count = 0; !this.#isOver; count++) {
      const isDelete = count % 3 === 2;
      const path = `/v1/kv/outlasting/${isDelete ? count - 1 : count}`;
      if (isDelete && !this.#expected.delete(path)) continue;
      const init = isDelete ? { method: "DELETE" } : { method: "PUT", body: "x" };
      const heard = await cluster.send(steady[count % steady.length]!, path, init);
      if (typeof heard !== "string" && heard.status === 204)
        this.#expected.set(path, isDelete ? 404 : 200);
      await cluster.sleep(WRITE_EVERY_MS);
    }
  }

  #lostWrites(): Violation[] {
    const cluster = this.#cluster;
    const headers = { "X-Consistency": "ALL" };
    const wrong = [...this.#expected].filter(
      ([path, status]) => cluster.request(this.#running[0]!, path, { headers }).status !== status,
    );
    return wrong.slice(0, 1).map(([path, status]) => ({
      invariant: "always down",
      message: `${wrong.length} writes are lost, the first a ${status === 200 ? "put" : "delete"} of ${path}`,
      key: "",
    }));
  }
}
