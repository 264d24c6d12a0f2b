/**
 * The simulator's record of a failed disk, from which the checkers decide which writes may be gone. A record that shows
 * too little blames a sound cluster, and one that shows too much hides a lost write.
 */
import { deepStrictEqual as same, ok, throws } from "node:assert";
import { Prng } from "../../../src/base/prng.ts";
import { DiskError } from "../../../src/ports/disk.ts";
import { SimCrash } from "../../../src/simulated-world/crash.ts";
import { Changes } from "../../../src/simulator/changes.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { knownWithout, recordsAt } from "../../../src/simulator/contents.ts";
import { entriesOf, tablesOf } from "../../../src/simulator/damage.ts";
import { DiskLosses, type Loss } from "../../../src/simulator/disk-losses.ts";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { Troubles } from "../../../src/simulator/troubles.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import type { Scenes } from "../../planted/scenes.ts";
import { post, put } from "../../support/sim-requests.ts";

const FLAGS = { repairIntervalMs: "90d" };
const WAIT_MS = 30_000;

/** Every table is removed, a node keeps running whenever it may, and the operator does not hesitate. */
const CHOICES = Object.assign(new Prng(0), {
  chance: (probability: number) => probability > 0.5,
  pick: () => "missing",
  between: () => 0,
});

function formed(nodes: number) {
  const cluster = new SimCluster("loss records", { nodes, flags: FLAGS }).form();
  return {
    cluster,
    losses: new DiskLosses(cluster, new Troubles(cluster), new SimOperator(cluster)),
  };
}

/** Both of two nodes have "flushed" in a table and "logged" in the log. The tables of n1 are then removed. */
function withRemovedTables() {
  const { cluster, losses } = formed(2);
  same(put(cluster, 0, "flushed", "v", { "X-Consistency": "ALL" }).status, 204);
  ok(post(cluster, 0, "/v1/admin/flush").status < 300);
  cluster.waitFor("n1 has a table", () => tablesOf(cluster, 0).length > 0, WAIT_MS);
  cluster.world.run(500);
  same(put(cluster, 0, "logged", "v", { "X-Consistency": "ALL" }).status, 204);
  cluster.world.runUntil(losses.cause("damage", 0, CHOICES));
  same([tablesOf(cluster, 0), [...recordsAt(cluster, 0)].length], [[], 2]);
  return { cluster, losses };
}

const survivorsOf = ({ known }: Loss): string[] => [...known.keys()];

/** The first request goes to a member that has missed the join. */
function removeLostJoiner(isReverted: boolean): void {
  const { cluster } = formed(4);
  cluster.cutOff([0]);
  const joiner = cluster.add({ seeds: cluster.peerAddress(1) });
  const isKnownAt = (index: number): boolean =>
    cluster.clusterOf(index).view.state.newest.members.some(({ name }) => name === "n5");
  cluster.waitFor("n5 is admitted", () => isKnownAt(1) && isKnownAt(2), WAIT_MS);
  cluster.destroy(joiner);
  if (isReverted) {
    const { status, text } = cluster.request(1, "/v1/cluster/layout/revert", { method: "POST" });
    same(status, 200, text);
  }
  const send = cluster.send.bind(cluster);
  const statuses: unknown[] = [];
  cluster.send = async (index, ...request) => {
    const heard = await send(statuses.length === 0 ? 0 : index, ...request);
    statuses.push(typeof heard === "string" ? heard : heard.status);
    cluster.heal();
    return heard;
  };
  ok(cluster.world.runUntil(new SimOperator(cluster).remove(joiner)));
  same(statuses[0], 404);
  cluster.quiesce(WAIT_MS);
  same([0, 1, 2].filter(isKnownAt), []);
}

export const LOSS_RECORD_SCENES: Readonly<Record<string, () => void>> = {
  "a removed table is lost only when its node stops using the map"() {
    const { cluster, losses } = withRemovedTables();
    const loss = losses.all[0]!;
    cluster.world.run(1000);
    same(loss.untilMs, Infinity);
    cluster.crash(0);
    cluster.restart(0);
    cluster.world.run(1000);
    ok(loss.untilMs <= cluster.nowMs, "the loss outlasts the map");
  },

  "a destroyed table is no surviving copy, and the log beside it is one"() {
    const { losses } = withRemovedTables();
    void losses.cause("wipe", 1, CHOICES);
    same(survivorsOf(losses.all[1]!), ["b/logged"]);
  },

  "a former replica's copy survives a disk only if it was not handed over"() {
    const { cluster, losses } = formed(2);
    const init = { method: "PUT", body: '{"n":1}' };
    ok(cluster.request(0, "/v1/buckets/b", init).status < 300);
    cluster.quiesce();
    const keys = Array.from({ length: 32 }, (_, at) => `k${at}`);
    const [handedOver, stranded] = keys.filter((key) => cluster.ownersOf("b", key)[0] === 1);
    for (const key of [handedOver!, stranded!]) same(put(cluster, 1, key, "v").status, 204);
    const [former, owner] = [0, 1].map((index) => cluster.node(index).inside.store);
    for (const [key, record] of [...recordsAt(cluster, 1)]) {
      cluster.world.runUntil(former!.apply(new WriteBatch().put(key, record)));
      if (Buffer.from(key).toString().endsWith(stranded!))
        cluster.world.runUntil(owner!.apply(new WriteBatch().delete(key)));
    }
    void losses.cause("wipe", 1, CHOICES);
    same(survivorsOf(losses.all[0]!), [`b/${stranded}`]);
  },

  "a handed-over copy is no survivor once reads have moved, although its layout is not retired"() {
    const { cluster, losses } = formed(4);
    ok(cluster.request(0, "/v1/buckets/b", { method: "PUT", body: '{"n":1}' }).status < 300);
    cluster.quiesce();
    const keys = Array.from({ length: 32 }, (_, at) => `k${at}`);
    const keysOf = (index: number) => keys.filter((key) => cluster.ownersOf("b", key)[0] === index);
    const written = keysOf(0);
    for (const key of written) same(put(cluster, 0, key, "v").status, 204);
    // A node that leaves lingers for two seconds before its last acknowledgement.
    void new SimOperator(cluster).leave(0);
    const haveReadsMoved = (): boolean => {
      const { view } = cluster.clusterOf(0);
      return view.isChanging && view.readLayout === view.layout;
    };
    cluster.waitFor("reads have moved", haveReadsMoved, WAIT_MS);
    const moved = keysOf(1).filter((key) => written.includes(key));
    ok(haveReadsMoved() && moved.length > 0, "no key is between two layouts");
    void losses.cause("wipe", 1, CHOICES);
    const others = written.filter((key) => !moved.includes(key)).map((key) => `b/${key}`);
    same(survivorsOf(losses.all[0]!).sort(), others.sort());
  },

  "the disk of a running node is given up when its removal is forced"() {
    const { cluster, losses } = formed(3);
    const askedMs = cluster.nowMs;
    cluster.world.runUntil(losses.cause("fence", 2, CHOICES));
    const { removedMs, atMs } = losses.all[0]!;
    same([removedMs, atMs > askedMs], [askedMs, true]);
  },

  "a checker's reads meet no fault that waits for a call of the node"() {
    const flags = { ...FLAGS, blobValueBytes: "1KiB" };
    const cluster = new SimCluster("inspected", { nodes: 3, flags }).form();
    cluster.crash(2);
    same(put(cluster, 0, "large", new Prng(1).bytes(4096).toHex()).status, 204);
    cluster.waitFor("n1 has a hint", () => cluster.hintCount() > 0, WAIT_MS);
    ok(post(cluster, 0, "/v1/admin/flush").status < 300);
    cluster.waitFor("n1 has a table", () => tablesOf(cluster, 0).length > 0, WAIT_MS);
    const { disk } = cluster.machines[0]!;
    const { bytesRead } = disk;
    disk.crashAtCall(1);
    disk.faults.failNth("read", 1, "io");
    same([...knownWithout(cluster, 1).keys()], ["b/large"]);
    ok(entriesOf(cluster, 0, tablesOf(cluster, 0)).size > 0);
    ok(disk.bytesRead > bytesRead && cluster.isUp(0));
    throws(() => disk.create("next"), SimCrash);
  },

  "a change that throws is reported with its error"() {
    const changes = [{ kind: "reweigh", pauseMs: 0, chance: "1" }] as const;
    const { violations } = runPlan(
      { ...drawPlan(1, { nodes: 3 }), faults: [], features: [], scans: [], clients: [], changes },
      {
        script(cluster, troubles) {
          troubles.begins = () => {
            throw new Error("no such change");
          };
          cluster.world.run(1000);
        },
      },
    );
    same(violations, [{ invariant: "no surprises", message: "no such change", key: "" }]);
  },

  "a removal is repeated if the asked node has missed the join"() {
    removeLostJoiner(false);
  },

  "so is that of a node whose join was reverted, because the layout still waits for it"() {
    removeLostJoiner(true);
  },

  "a node that waits for its join is not replaced"() {
    const { cluster } = formed(3);
    const changes = new Changes(cluster, new Troubles(cluster));
    void changes.run([{ kind: "lose disk", pauseMs: 0, chance: "a" }]);
    const isMoving = (): boolean => cluster.clusterOf(0).view.isChanging;
    cluster.waitFor("a move has begun", isMoving, WAIT_MS);
    const waiting = [cluster.add(), cluster.add()];
    cluster.waitFor("a disk is lost", () => changes.losses.all.length > 0, WAIT_MS);
    ok(!waiting.includes(changes.losses.all[0]!.node), "a node outside the layout lost its disk");
    ok(waiting.every((index) => cluster.isStarted(index)));
  },

  "a disk error in the shutdown of a node that has left is a failure only without a fault"() {
    const { cluster } = formed(5);
    cluster.mayFail.add(2);
    for (const index of [2, 3]) {
      cluster.node(index).close = () => Promise.reject(new DiskError("io", "log", "sync failed"));
      ok(cluster.world.runUntil(new SimOperator(cluster).leave(index)));
      ok(cluster.world.runUntil(cluster.until(() => !cluster.isUp(index), WAIT_MS)));
    }
    same(cluster.failures, ["n4: sync failed"]);
  },
};

export const NAMED_SCENES: Scenes = {
  "loss records": () => {
    for (const scene of Object.values(LOSS_RECORD_SCENES)) scene();
    return "";
  },
};
