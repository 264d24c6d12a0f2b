/** The rows of the recovery matrix: each cause of loss, brought about as it happens on a real machine. */
import type { LossCause } from "../../../src/cluster/local/node/replica-state.ts";
import type { DiskImage } from "../../../src/simulated-world/disk-image.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { damageTable, tablesOf } from "../../../src/simulator/damage.ts";
import { ROOMY_BYTES } from "../../../src/simulator/disks.ts";
import { expectStatus } from "../../support/outage-cluster.ts";
import { copyOfSnapshot } from "../../support/snapshot-copy.ts";
import { GENERATION_LEAD, RevertedMachine, changeGeneration } from "./reverted-machine.ts";
import { LIMIT_MS, type Stage, VICTIM, demand } from "./stage.ts";

export interface Loss {
  /** Runs before any feature. */
  prepare?(): void;
  /** Marks the state to which the victim returns. */
  mark?(): void;
  /** Lets time pass, if the loss has a fixed time. It runs before the steps of the last seconds. */
  approach?(): void;
  strike(): void;
}

export interface Cause {
  readonly nodes: number;
  /** Why the row cannot have the witness cut off. */
  readonly needsWitness?: string;
  loss(stage: Stage): Loss;
}

/** Nothing is flushed unless a step asks for it. */
export const UNFLUSHED = { memtableBytes: "16MiB", walSegmentBytes: "32MiB", memtableAgeMs: "1h" };
/** The steps of the last seconds take less than this. */
const LAST_STEPS_MS = 12_000;
const DETECTION_MS_MAX = 500;

export function takeSnapshot(cluster: SimCluster, node: number): DiskImage {
  const init = { method: "POST", body: `{"name":"then"}` };
  expectStatus(cluster.request(node, "/v1/admin/snapshot", init), 202, "the snapshot");
  const isTaken = () =>
    cluster.json<{ snapshots: object[] }>(node, "/v1/admin/snapshots").snapshots.length > 0;
  cluster.waitFor("the snapshot is taken", isTaken, LIMIT_MS);
  return copyOfSnapshot(cluster.machines[node]!.disk.image, "then");
}

export function startFrom(cluster: SimCluster, node: number, image: DiskImage): void {
  if (cluster.isUp(node)) cluster.powerLoss(node);
  cluster.machines[node]!.replaceDisk(image);
  cluster.restart(node);
}

function restored({ cluster }: Stage): Loss {
  let image: DiskImage;
  return {
    mark: () => (image = takeSnapshot(cluster, VICTIM)),
    strike: () => startFrom(cluster, VICTIM, image),
  };
}

/** The volume of the stopped node is copied, and later put back with the same files. */
function rolledBackInPlace(stage: Stage): Loss {
  const { cluster } = stage;
  let image: DiskImage;
  const copy = () => (image = cluster.machines[VICTIM]!.disk.image.copy());
  return {
    mark: () => stage.restartVictim(undefined, copy),
    strike: () => startFrom(cluster, VICTIM, image),
  };
}

function powerLoss(stage: Stage): Loss {
  const { cluster } = stage;
  return {
    mark: () => stage.restartVictim({ ...UNFLUSHED, fsync: "os" }),
    strike() {
      cluster.powerLoss(VICTIM);
      cluster.restart(VICTIM);
    },
  };
}

function revertedWithMemory(stage: Stage): Loss {
  const { cluster } = stage;
  let machine: RevertedMachine;
  const lead = () => changeGeneration(cluster.machines[VICTIM]!.disk.image, GENERATION_LEAD);
  return {
    prepare: () => stage.restartVictim(undefined, lead),
    mark() {
      machine = new RevertedMachine(cluster, VICTIM);
      cluster.quiesce(LIMIT_MS);
    },
    approach: () =>
      cluster.world.run(Math.max(0, machine.revertMs - LAST_STEPS_MS - cluster.nowMs)),
    strike() {
      machine.revert(cluster);
      stage.reconnect();
      // The node responds with its old state until it first reads its clock.
      const isServing = () => stage.victim.local.data.state.phase === "serving";
      for (let ms = 0; ms < DETECTION_MS_MAX && isServing(); ms++) cluster.world.run(1);
    },
  };
}

/** The SSTable with all later state is destroyed. The second restart reads what the healing has left. */
function damagedTable(stage: Stage): Loss {
  const { cluster, prng } = stage;
  const flush = () => cluster.world.runUntil(stage.victim.local.store.flush());
  let older: string[];
  return {
    prepare: () => stage.restartVictim(UNFLUSHED),
    mark() {
      flush();
      older = tablesOf(cluster, VICTIM);
    },
    strike() {
      flush();
      const newer = tablesOf(cluster, VICTIM).filter((path) => !older.includes(path));
      demand(newer.length > 0, "the later state is in no SSTable");
      const how = prng.pick(["footer", "index", "missing", "cut short"] as const);
      for (const path of newer) damageTable(cluster, VICTIM, path, how, prng);
      stage.reconnect();
      for (const runsMs of [prng.pick([0, 20, 2000]), 0]) {
        cluster.crash(VICTIM);
        cluster.restart(VICTIM);
        stage.awaitStart();
        cluster.world.run(runsMs);
      }
    },
  };
}

/**
 * Only a write that the victim coordinates has its actor, and the coordinator is the key's first replica. That write
 * comes first, because a store that knows its disk to be full refuses a write before it has a version.
 */
function fullDisk(stage: Stage): Loss {
  const { cluster } = stage;
  const coordinated = stage.place("plain", ([first]) => first === VICTIM);
  const places = [coordinated, ...stage.places("plain", 3)];
  return {
    strike() {
      const { faults } = cluster.machines[VICTIM]!.disk;
      faults.quotaBytes = 0;
      for (const place of places) stage.request(VICTIM, "PUT", place, {}, "perhaps");
      faults.quotaBytes = ROOMY_BYTES;
    },
  };
}

/** The bucket of most features gets a fourth replica. */
function moreCopies(stage: Stage): Loss {
  return {
    strike() {
      stage.reconnect();
      stage.cluster.world.run(3000);
      stage.setBucket("plain", { n: 4 });
    },
  };
}

export const CAUSES: Record<LossCause, Cause> = {
  restored: { nodes: 3, loss: restored },
  "reported-rollback": { nodes: 3, loss: rolledBackInPlace },
  "unsynced-crash": { nodes: 3, loss: powerLoss },
  "clock-step": { nodes: 3, loss: revertedWithMemory },
  damage: { nodes: 3, loss: damagedTable },
  "rolled-back-write": { nodes: 3, loss: fullDisk },
  "copies-changed": {
    nodes: 4,
    needsWitness: "A layout change waits for all members.",
    loss: moreCopies,
  },
};
