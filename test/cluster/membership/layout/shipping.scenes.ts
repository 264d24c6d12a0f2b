/**
 * A node joins a cluster, or replaces a member, and gets its partitions by shipping. Meanwhile clients write and delete the
 * same keys, a watcher follows the new node, and either side loses power, runs out of disk space or has a bad block
 * as a page is packed or a table is filled or written.
 *
 * Checked all the time: a trusted Merkle tree of the new node is that of its records. Checked at the end: all replicas
 * agree and have every acknowledged write, the watcher has heard of every record, and expired keys are collected.
 */
import { EMPTY_BYTES } from "../../../../src/base/bytes.ts";
import { HutchError } from "../../../../src/base/errors.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { boundsIn } from "../../../../src/cluster/local/keyspace/partition-scan.ts";
import { ImportMarks } from "../../../../src/cluster/local/node/import-marks.ts";
import { ChangeFeed } from "../../../../src/cluster/whole-buckets/watching/change-feed.ts";
import type { FeedPosition } from "../../../../src/cluster/whole-buckets/watching/changes-message.ts";
import { bucketPrefix, PARTITION_BYTES } from "../../../../src/ring/partition.ts";
import { SimCrash } from "../../../../src/simulated-world/crash.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import {
  contentsOf,
  differencesIn,
  hasAnythingDead,
  hasLosses,
} from "../../../../src/simulator/contents.ts";
import { damageOf } from "../../../support/disk-damage.ts";
import type { Scenes } from "../../../planted/scenes.ts";

const KEYS = 240;
const EXPIRING_KEYS = 24;
const TTL_SECONDS = 12;
const GC_DELAY_MS = 20_000;
const LOOK_MS = 20;
const PARTITIONS = Array.from({ length: 16 }, (_, partition) => partition);
const FILL_MS_MAX = 120_000;
const FAULTS = ["none", "receiver", "sender", "full disk", "rebuild", "damage"] as const;
export type ShipFault = (typeof FAULTS)[number];

const FLAGS = {
  memtableBytes: "4KiB",
  // Nothing but the handover fills the node.
  repairIntervalMs: "1h",
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: `${GC_DELAY_MS}ms`,
};

/** What is wrong, "" for nothing. */
export function runShipping(seed: number, fault = FAULTS[seed % FAULTS.length]!): string {
  return new ShipRun(seed, fault).run();
}

export class ShipRun {
  readonly cluster: SimCluster;
  readonly #prng: Prng;
  readonly #fault: ShipFault;
  /** By key: the last value that was acknowledged, and later ones that may have been stored. */
  readonly #values = new Map<string, string[]>();
  /** The keys of which the watcher has heard in the present life of the new node. */
  #heard = new Set<string>();
  #watched: object | undefined;
  #receiver = -1;
  #tables = 0;
  #isFilled = false;

  constructor(seed: number, fault: ShipFault) {
    this.cluster = new SimCluster(`ship/${seed}`, { nodes: 3, flags: FLAGS }).form();
    this.#prng = new Prng(`ship/${seed}`);
    this.#fault = fault;
  }

  run(): string {
    const { cluster } = this;
    cluster.request(0, "/v1/buckets/b", { method: "PUT", body: `{"conflicts":"lww"}` });
    const keys = Array.from({ length: KEYS }, (_, i) => `k${i}`);
    for (const key of keys) cluster.world.runUntil(this.#put(key));
    for (let i = 0; i < EXPIRING_KEYS; i++)
      cluster.request(0, `/v1/kv/e/k${i}?ttl=${TTL_SECONDS}s`, { method: "PUT", body: "x" });
    const isReplaced = this.#prng.chance(0.3);
    if (isReplaced) cluster.destroy(2);
    cluster.world.run(isReplaced ? 5000 : 0);
    this.#receiver = cluster.add(isReplaced ? { replace: "n3" } : { weight: "3" });
    const writers = [0, 1, 2].map((part) => this.#write(keys.filter((_, i) => i % 3 === part)));
    const wrong = this.#fill();
    this.#isFilled = true;
    cluster.world.runUntil(Promise.all(writers));
    return wrong || this.#judge();
  }

  async #put(key: string, method = "PUT"): Promise<void> {
    const body = method === "DELETE" ? "" : this.#prng.bytes(this.#prng.between(10, 300)).toHex();
    this.#values.getOrInsert(key, []).push(body);
    const heard = await this.cluster.send(0, `/v1/kv/b/${key}`, { method, body: body || null });
    if (typeof heard !== "string" && heard.status < 300) this.#values.set(key, [body]);
  }

  /** Only while tables are pending, so that most keys reach the new node by shipping alone. */
  async #write(keys: readonly string[]): Promise<void> {
    while (!this.#isFilled) {
      if (this.#isShipping())
        await this.#put(this.#prng.pick(keys), this.#prng.chance(0.2) ? "DELETE" : "PUT");
      await this.cluster.sleep(this.#prng.between(1, 4));
    }
  }

  #isShipping(): boolean {
    if (!this.cluster.isStarted(this.#receiver)) return false;
    const { ingestion } = this.cluster.node(this.#receiver).inside.store;
    return PARTITIONS.some((partition) => ingestion.isPending(boundsIn(partition).lower));
  }

  #fill(): string {
    const { cluster } = this;
    const nth = this.#prng.between(1, 5);
    const job = this.#prng.pick(["pack", "unpack", "ingest", "ingest"]);
    for (const machine of cluster.machines)
      machine.onJob = (kind, stage) => {
        if (kind === job && stage === "begins" && ++this.#tables === nth) this.#strike();
      };
    const endMs = cluster.nowMs + FILL_MS_MAX;
    while (this.#tables === 0 || !this.#isAtRest()) {
      if (cluster.nowMs > endMs) return `the node is not filled, after ${this.#tables} tables`;
      cluster.world.run(LOOK_MS);
      if (!cluster.isStarted(this.#receiver)) continue;
      this.#watch();
      const wrong = this.#tables > 0 ? wrongTree(cluster, this.#receiver) : "";
      if (wrong !== "") return wrong;
    }
    return "";
  }

  #isAtRest(): boolean {
    const { cluster } = this;
    return cluster.present.every((i) => cluster.isStarted(i)) && cluster.isOneLayout();
  }

  /** A job is about to begin. */
  #strike(): void {
    const { cluster } = this;
    const { disk } = cluster.machines[this.#receiver]!;
    const { trees } = cluster.clusterOf(this.#receiver).antiEntropy;
    if (this.#fault === "rebuild") return trees.rebuildAll("test");
    if (this.#fault === "damage") {
      const table = this.#prng.pick(cluster.node(1).inside.store.tableFiles);
      return void damageOf(cluster.machines[1]!.disk).flipBits(table, 2);
    }
    if (this.#fault === "full disk") {
      disk.faults.quotaBytes -= disk.freeBytes() - this.#prng.between(0, 5000);
      return cluster.after(this.#prng.between(5, 2000), () => (disk.faults.quotaBytes = 2 ** 40));
    }
    void trees.save();
    if (this.#fault === "none") return;
    const victim = this.#fault === "receiver" ? this.#receiver : this.#prng.below(2);
    cluster.after(this.#prng.between(0, 30), () => {
      cluster.powerLoss(victim);
      cluster.after(1500, () => cluster.restart(victim));
    });
  }

  /** Once in each life of the new node. */
  #watch(): void {
    const { local } = this.cluster.clusterOf(this.#receiver);
    if (this.#watched === local) return;
    this.#watched = local;
    this.#pretendSwept();
    const heard = (this.#heard = new Set());
    const follow = (): void =>
      void this.#follow(new ChangeFeed(local, new ImportMarks(local)), heard).catch(
        (thrown: unknown) => {
          if (!(thrown instanceof SimCrash)) throw thrown;
        },
      );
    local.clock.after(0, follow);
  }

  /** As on a node that has held the partitions before, and has found nothing to collect in them. */
  #pretendSwept(): void {
    if (contentsOf(this.cluster, this.#receiver).records.size > 0) return;
    const { collector } = this.cluster.clusterOf(this.#receiver).tombstones;
    for (const partition of PARTITIONS) collector["due"].begin(partition);
  }

  async #follow(feed: ChangeFeed, heard: Set<string>): Promise<never> {
    const prefix = bucketPrefix("b");
    let since: FeedPosition = { ms: 0, generation: 0, sequence: 0 };
    for (;;) {
      const question = { isFromNow: false, prefix, since, after: EMPTY_BYTES, waitMs: 10_000 };
      try {
        const { keys, reached } = await feed.answer(question);
        for (const { internalKey } of keys)
          heard.add(new TextDecoder().decode(internalKey.slice(PARTITION_BYTES + prefix.length)));
        // A reader from before the move is told of all that arrives.
        since = { ...reached, ms: 0 };
      } catch (thrown) {
        if (!(thrown instanceof HutchError && thrown.code === "disk-full")) throw thrown;
      }
    }
  }

  #judge(): string {
    const { cluster } = this;
    if (this.#fault === "damage") {
      cluster.world.runUntil(cluster.node(1).inside.store.scrub());
      cluster.waitFor("the damage is healed", () => !hasLosses(cluster), FILL_MS_MAX);
    }
    cluster.quiesce();
    for (const place of contentsOf(cluster, this.#receiver).records.keys())
      if (place.startsWith("b/") && !this.#heard.has(place.slice(2)))
        return `the watcher of the new node has not heard of ${place}`;
    for (const [key, values] of this.#values) {
      const read = cluster.request(this.#receiver, `/v1/kv/b/${key}?r=all`);
      const text = read.status === 404 ? "" : read.text;
      if (!values.includes(text)) return `${key} is "${text}", want one of ${values.join()}`;
    }
    cluster.world.run(TTL_SECONDS * 1000 + GC_DELAY_MS + 5000);
    if (hasAnythingDead(cluster, GC_DELAY_MS)) return "expired keys are not collected";
    return differencesIn(cluster)[0]?.message ?? cluster.failures[0] ?? "";
  }
}

function wrongTree(cluster: SimCluster, receiver: number): string {
  const { trees } = cluster.clusterOf(receiver).antiEntropy;
  for (const [name, { root, read }] of contentsOf(cluster, receiver).trees)
    if (root !== read && trees.isTrusted(Number.parseInt(name, 10)))
      return `the tree ${name} of the new node is not that of its records`;
  return "";
}

/** The trees are saved as a table is written, and the power fails before the save that follows its installation. */
export function runSaveBesideTable(seed: number): string {
  const cluster = new SimCluster(`ship/${seed}`, { nodes: 1, flags: { repairIntervalMs: "1h" } });
  cluster.form();
  for (let i = 0; i < KEYS / 4; i++)
    cluster.request(0, `/v1/kv/b/k${i}`, { method: "PUT", body: "x".repeat(1000) });
  const receiver = cluster.add();
  const machine = cluster.machines[receiver]!;
  let isInstalled = false;
  machine.onJob = (kind, stage) => {
    if (kind !== "ingest" || stage !== "begins") return;
    const { trees } = cluster.clusterOf(receiver).antiEntropy;
    trees.endInstall = () => void (isInstalled = true);
    void trees.save();
  };
  cluster.waitFor("a table is installed", () => isInstalled, FILL_MS_MAX);
  machine.onJob = undefined;
  // The sender would repair the tree.
  cluster.crash(0);
  cluster.powerLoss(receiver);
  cluster.restart(receiver);
  cluster.waitFor("the new node starts", () => cluster.isStarted(receiver), FILL_MS_MAX);
  cluster.world.run(1000);
  if (contentsOf(cluster, receiver).records.size === 0) return "the table is lost";
  return wrongTree(cluster, receiver);
}

export const NAMED_SCENES: Scenes = {
  "save beside a table": runSaveBesideTable,
  shipping: Object.fromEntries(
    FAULTS.map((fault) => [fault, (seed: number) => runShipping(seed, fault)]),
  ),
};
