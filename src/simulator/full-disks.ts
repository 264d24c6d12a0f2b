/**
 * A last part of a run: disks fill with sessions, and get space only if their nodes free it.
 *
 *   expiry           the smallest disk fills and misses refreshes; all values expire, and it has to take writes again
 *   restart, pause   two disks fill with values that stay; both nodes restart or pause, and have to serve reads again
 */
import { Prng } from "../base/prng.ts";
import type { Violation } from "../checkers/history.ts";
import { BrokenRun } from "./broken-run.ts";
import type { SimCluster } from "./cluster.ts";
import { leaveFree } from "./disks.ts";
import type { FullDisks } from "./plan.ts";

const WRITES_MAX = 5000;
/** The writes that the full nodes miss. */
const MISSED_COUNT = 180;
/** The free space of the first disk, the second, and the others, in reserves. */
const FREE_RESERVES = { expiry: [2.2, 6, 6], other: [1.4, 1.7, 6] } as const;
/** A node measures its free space every second. */
const NOTICE_MS = 1100;
const PAUSE_MS = 1500;
const SERVING_MS_MAX = 15_000;
const RECOVERY_MS_MAX = 120_000;

/** The cluster must be quiescent, with a `disk-reserve` that holds a few memtables. Its disks stay small. */
export function checkFullDisks(cluster: SimCluster, fault: FullDisks): Violation[] {
  try {
    new FullDisksRun(cluster, fault).run();
    return [];
  } catch (thrown) {
    if (!(thrown instanceof BrokenRun) || cluster.isFailed) throw thrown;
    return [
      { invariant: "full disks", message: `want that ${thrown.what}: ${thrown.how}`, key: "" },
    ];
  }
}

class FullDisksRun {
  readonly #cluster: SimCluster;
  readonly #fault: FullDisks;
  readonly #prng: Prng;
  /** The smallest disk first. */
  readonly #nodes: readonly number[];

  constructor(cluster: SimCluster, fault: FullDisks) {
    const { present, seed } = cluster;
    const first = fault.node % present.length;
    this.#cluster = cluster;
    this.#fault = fault;
    this.#prng = new Prng(`full disks/${seed}`);
    this.#nodes = [...present.slice(first), ...present.slice(0, first)];
  }

  run(): void {
    const isExpiring = this.#fault.after === "expiry";
    const full = this.#nodes.slice(0, isExpiring ? 1 : 2);
    const ttl = isExpiring ? "5s" : "1h";
    this.#shrink(FREE_RESERVES[isExpiring ? "expiry" : "other"]);
    let count = 0;
    while (!full.every((index) => this.#isFull(index))) {
      if (count >= WRITES_MAX) throw this.#cluster.broken("the disks fill");
      this.#put(count++, ttl);
    }
    for (let key = 0; key < MISSED_COUNT; key++) this.#put(key, ttl);
    if (isExpiring) this.#expectWrites();
    else this.#expectReads(full);
  }

  #shrink(reserves: readonly number[]): void {
    const { machines, config, world } = this.#cluster;
    for (const [rank, index] of this.#nodes.entries()) {
      const { disk } = machines[index]!;
      // The reserve is at most half of a disk, so each has another program's file.
      const file = disk.create("other");
      file.append(new Uint8Array(2 * config.diskReserveBytes));
      file.close();
      leaveFree(disk, (reserves[rank] ?? reserves.at(-1)!) * config.diskReserveBytes);
    }
    world.run(NOTICE_MS);
  }

  #isFull(index: number): boolean {
    return !this.#cluster.node(index).inside.store.hasRoomFor("put");
  }

  /** A refusal is no failure here. */
  #put(key: number, ttl: string): void {
    const body = Uint8Array.from(this.#prng.bytes(this.#fault.valueBytes));
    const init = { method: "PUT", body, headers: { "X-TTL": ttl, "X-Consistency": "ONE" } };
    this.#cluster.request(this.#nodes.at(-1)!, `/v1/kv/sessions/k${key}`, init);
  }

  #expectWrites(): void {
    const haveRoom = (): boolean => !this.#nodes.some((index) => this.#isFull(index));
    this.#cluster.waitFor("expired values make room for writes", haveRoom, RECOVERY_MS_MAX);
  }

  #expectReads(full: readonly number[]): void {
    const cluster = this.#cluster;
    for (const index of full)
      if (this.#fault.after === "pause") cluster.machines[index]!.pause(PAUSE_MS);
      else cluster.crash(index);
    cluster.world.run(PAUSE_MS);
    if (this.#fault.after === "restart") for (const index of full) cluster.restart(index);
    cluster.world.run(NOTICE_MS);
    const isRead = (index: number): boolean =>
      cluster.isStarted(index) &&
      cluster.isServing(index) &&
      cluster.request(index, "/v1/kv/sessions/k0").status < 500;
    cluster.waitFor("full nodes serve reads", () => this.#nodes.every(isRead), SERVING_MS_MAX);
  }
}
