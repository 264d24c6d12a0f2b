/** Situations that random runs hardly ever reach, or that another mechanism covers up there. Each throws what is wrong. */
import { utf8 } from "../../../src/base/bytes.ts";
import { hlcOfWallMs } from "../../../src/causality/hlc.ts";
import { plainValue } from "../../../src/causality/payload.ts";
import { recordOf } from "../../../src/causality/record.ts";
import { PROPOSE, VOTE } from "../../../src/cluster/membership/layout/layout-vote.ts";
import type { LocalNode } from "../../../src/cluster/local/node/local-node.ts";
import { NativeActors } from "../../../src/cluster/local/node/native-actors.ts";
import { encodeState } from "../../../src/cluster/local/replica/join-states.ts";
import { layoutHash } from "../../../src/ring/layout.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { countAt, get, post, put } from "../../support/sim-requests.ts";
import { firstFailure } from "../../support/first-failure.ts";
import type { Scenes } from "../../planted/scenes.ts";

const FLAGS = { repairIntervalMs: "90d" };
const WAIT_MS = 20_000;

const formed = (name: string, nodes: number): SimCluster =>
  new SimCluster(name, { nodes, flags: FLAGS }).form();

const placeOf = (local: LocalNode, key: string) =>
  local.buckets.placeOf(local.buckets.get("b"), utf8(key));

function newValue(local: LocalNode) {
  const counter = hlcOfWallMs(local.nowMs());
  const actor = new NativeActors(local).newRewriter();
  return recordOf({ actor, counter, payload: plainValue(counter, utf8("value")) });
}

const keysWhere = (isWanted: (key: string) => boolean, count: number): string[] =>
  Array.from({ length: 5000 }, (_, i) => `k${i}`)
    .filter(isWanted)
    .slice(0, count);

/** The page cache cannot be trusted after a failed sync, even if the cause is only a full disk. */
function syncFailsOnFullDisk(seed: number): void {
  const cluster = formed(`full sync/${seed}`, 4);
  for (let count = 0; count < 12; count++) put(cluster, 0, `k${count}`, "value");
  cluster.world.run(100);
  // Each node meets the fault at another step of a flush.
  for (const index of cluster.present) {
    const { clock, disk } = cluster.machines[index]!;
    const { store } = cluster.clusterOf(index).local;
    cluster.mayFail.add(index);
    disk.faults.failNth("sync", index + 1, "no-space");
    clock.after(0, () => void Promise.allSettled([store.flush()]));
  }
  cluster.waitFor("every node exits", () => cluster.endings.size === 4, WAIT_MS);
}

/** Two replicas each have keys of one partition that no other node has. One round of anti-entropy evens them out. */
function oneRoundRepairsAll(seed: number): void {
  const cluster = formed(`one round/${seed}`, 2);
  const { local, antiEntropy } = cluster.clusterOf(0);
  const { partition } = placeOf(local, `seed${seed}`);
  const keys = keysWhere((key) => placeOf(local, key).partition === partition, 12);
  for (const [at, key] of keys.entries()) {
    const holder = cluster.clusterOf(at % 2).local;
    cluster.world.runUntil(holder.data.replica.merge(placeOf(holder, key), newValue(holder), {}));
  }
  cluster.world.runUntil(antiEntropy.runNow().finished);
  const counts = cluster.present.map((index) => countAt(cluster, index));
  if (counts.some((count) => count !== keys.length))
    throw new Error(`the replicas have ${counts.join(" and ")} of ${keys.length} keys`);
}

/** A hint from a retired layout names a node that is now leaving. The replicas of its key get it. */
function hintForLeavingNode(seed: number): void {
  const cluster = formed(`hint for leaver/${seed}`, 5);
  const [leaving, holder] = [seed % 5, (seed + 1) % 5];
  const { local } = cluster.clusterOf(holder);
  const { id } = cluster.clusterOf(leaving).local;
  for (const index of cluster.present)
    cluster.clusterOf(index).ring.handover.run = async () => false;
  post(cluster, holder, `/v1/cluster/nodes/${cluster.names[leaving]}/leave`);
  cluster.waitFor("the leave begins", () => !local.view.isStaying(id), WAIT_MS);
  const key = keysWhere((one) => !local.view.holdersOf(placeOf(local, one)).includes(id), 1)[0]!;
  const { internalKey } = placeOf(local, key);
  cluster.world.runUntil(
    local.data.hints.add(id, internalKey, encodeState(newValue(local)), undefined),
  );
  cluster.waitFor("the hint is delivered", () => local.data.hints.heldFor(id).count === 0, WAIT_MS);
  if (get(cluster, holder, key).text !== "value") throw new Error("the hinted write is lost");
}

/** A hint has the only copy of a write, and its target crashes while the hint is on its way. */
function targetCrashesUnderHint(seed: number): void {
  const cluster = formed(`hint in flight/${seed}`, 4);
  const owners = cluster.ownersOf("b", "key");
  const [target, holder] = [
    owners[seed % 3]!,
    cluster.present.find((one) => !owners.includes(one))!,
  ];
  const { local } = cluster.clusterOf(holder);
  const { id } = cluster.clusterOf(target).local;
  const call = local.peers.call.bind(local.peers);
  local.peers.call = (to, message, ...rest) => {
    if (message.kind !== "merge") return call(to, message, ...rest);
    local.peers.call = call;
    cluster.after(0, () => cluster.crash(target));
    return call(to, message, ...rest);
  };
  const { internalKey } = placeOf(local, "key");
  cluster.world.runUntil(
    local.data.hints.add(id, internalKey, encodeState(newValue(local)), undefined),
  );
  cluster.waitFor("the hint is sent", () => !cluster.isUp(target), WAIT_MS);
  cluster.restart(target);
  cluster.quiesce();
  if (countAt(cluster, target) !== 1) throw new Error("the hinted write is lost");
}

/** All members accept the revert of a leave, but its proposer never finishes it. The node leaves, and stays out. */
function revertComesTooLate(seed: number): void {
  const cluster = formed(`late revert/${seed}`, 4);
  const leaving = 1 + (seed % 3);
  const { local } = cluster.clusterOf(0);
  const { id } = cluster.clusterOf(leaving).local;
  const before = local.view.state.newest;
  post(cluster, 0, `/v1/cluster/nodes/${cluster.names[leaving]}/leave`);
  cluster.waitFor("the node has left", () => local.view.state.removed.has(id), WAIT_MS);
  cluster.world.run(2000);
  const { newest } = local.view.state;
  const body = PROPOSE.encode({
    kind: "accept",
    ...{ baseVersion: newest.version, baseHash: layoutHash(newest) },
    ballot: { round: 1, node: id },
    proposal: { layout: local.view.state.nextAs(before), lost: [] },
  });
  for (const index of [0, 1, 2, 3].filter((one) => one !== leaving)) {
    const vote = cluster.world.runUntil(cluster.clusterOf(index).layouts.votes.answer(body));
    if (!VOTE.decode(vote).isGranted) throw new Error("the revert is not accepted");
  }
  if (!cluster.world.runUntil(new SimOperator(cluster).reweigh(0, 2)))
    throw new Error("the ring cannot change any more");
  if (local.view.state.newest.members.some((member) => member.id === id))
    throw new Error("the node that has left is back");
}

/** Hints have the only copies of keys whose only replica is removed. They reach its successors before those are ready. */
function hintsBeforeAcknowledgement(seed: number): void {
  const cluster = formed(`early hints/${seed}`, 4);
  const [lost, holder] = [seed % 4, (seed + 1) % 4];
  const headers = { "Content-Type": "application/json" };
  cluster.request(holder, "/v1/buckets/b", { method: "PUT", headers, body: '{"n":1}' });
  cluster.quiesce();
  const { local } = cluster.clusterOf(holder);
  const { id } = cluster.clusterOf(lost).local;
  const keys = keysWhere((key) => local.view.holdersOf(placeOf(local, key)).join() === id, 12);
  if (keys.length === 0) throw new Error("no key has a single replica");
  cluster.crash(lost);
  for (const key of keys) {
    const { internalKey } = placeOf(local, key);
    const state = encodeState(newValue(local));
    cluster.world.runUntil(local.data.hints.add(id, internalKey, state, undefined));
  }
  // The sender keeps its hints too, so the final reads alone would not show that a successor has taken them.
  let droppedCount = 0;
  for (const index of [0, 1, 2, 3].filter((one) => one !== lost && one !== holder)) {
    const { handover } = cluster.clusterOf(index).ring;
    const drop = handover.dropLeftOver.bind(handover);
    handover.dropLeftOver = async (version) => {
      await cluster.sleep(WAIT_MS);
      droppedCount += countAt(cluster, index);
      return drop(version);
    };
  }
  cluster.world.runUntil(new SimOperator(cluster).remove(lost, { force: true }));
  const isOver = () => !local.view.isChanging && local.data.hints.heldFor(id).count === 0;
  cluster.waitFor("the removal is over", isOver, 6 * WAIT_MS);
  if (keys.some((key) => get(cluster, holder, key).text !== "value"))
    throw new Error("a hinted write is lost");
  if (droppedCount > 0)
    throw new Error(`successors store ${droppedCount} hints and then drop them`);
}

export const RARE_SCENARIOS = [
  syncFailsOnFullDisk,
  oneRoundRepairsAll,
  hintForLeavingNode,
  targetCrashesUnderHint,
  revertComesTooLate,
  hintsBeforeAcknowledgement,
];

/** Returns what is wrong, "" for nothing. */
export const runRareSituations = (seed: number): string => firstFailure(RARE_SCENARIOS, seed);

export const NAMED_SCENES: Scenes = {
  "rare situations": (seed) => runRareSituations(seed),
};
