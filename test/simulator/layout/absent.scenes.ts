/**
 * Layout changes while members are dead or cut off. `runAbsent` draws plans for the general simulator and its checkers.
 * The scenarios bring about the moments that such plans seldom meet. Each returns what is wrong, "" for nothing.
 */
import { HutchError, messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import type { Flags } from "../../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { drawPlan, possibleKind } from "../../../src/simulator/draw-plan.ts";
import type { Change, Plan } from "../../../src/simulator/plan.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { withoutHorizon } from "../../support/without-horizon.ts";
import type { Scenes } from "../../planted/scenes.ts";

const FLAGS = {
  passOverAfterMs: "1s",
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "7s",
  // Hints and anti-entropy would hide a record that the handover has lost.
  hintWindowMs: "0",
  repairIntervalMs: "1h",
};
const CLOCKS = Array.from({ length: 8 }, () => ({ offsetMs: 0, driftPpm: 0 }));
const KEYS = Array.from({ length: 32 }, (_, i) => `k${i}`);
const NAMES = Array.from({ length: 8 }, (_, i) => `n${i + 1}`);
const CHANGE_MS_MAX = 40_000;

/**
 * A plan whose layout changes run while nodes are dead or cut off. Every second seed has no other faults, and there
 * each change that keeps its majorities has to complete before the nodes return.
 */
export function drawOutagePlan(seed: number): Plan {
  const prng = new Prng(`outages/${seed}`);
  const hasFaults = seed % 2 === 1;
  const small = prng.pick([3, 4, 5, 5]);
  // Above eight nodes, progress is spread through an aggregator.
  const nodes = seed % 10 >= 8 ? 10 : small;
  const plan = drawPlan(seed, {
    nodes,
    durationMs: 25_000,
    changes: ["join", "join", "leave", "reweigh", ...(nodes > 3 ? (["replace"] as const) : [])],
    knobs: { partitions: "16", passOverAfterMs: prng.pick(["200ms", "1s", "2s"]) },
    ...(!hasFaults && { faults: [] }),
  });
  const hasMajorities = plan.buckets.every(({ n = 3 }) => n >= 3);
  let size = nodes;
  const changes = plan.changes.map((change): Change => {
    const kind = possibleKind(change.kind, size, Math.max(6, nodes + 1));
    const away = size >= 5 && prng.chance(0.2) ? 2 : 1;
    size += Number(kind === "join") - Number(kind === "leave");
    // A replaced node is a second missing replica of some partitions.
    const mustComplete = !hasFaults && hasMajorities && away === 1 && kind !== "replace";
    const how = prng.pick(["dead", "cut off"] as const);
    const outage = { how, nodes: away, mustComplete, afterMs: prng.pick([0, 500, 2000, 9000]) };
    return { ...change, kind, isAlongside: false, outage };
  });
  return { ...plan, changes };
}

export function runAbsent(seed: number, words = 0): string {
  const { violations, told, story } = runPlan(drawOutagePlan(seed), { words });
  const [first] = violations;
  if (first === undefined) return "";
  if (words > 0) process.stderr.write(`${told.join("\n")}\n${story}\n`);
  return `${first.invariant}: ${first.message}`;
}

export function runAbsentScenarios(seed: number): string {
  try {
    cutOffMember(seed, true);
    cutOffMember(seed, false);
    staleCoordinator(seed);
    missingMajority(seed);
    onlyReplica(seed);
    missedReplicationFactor(seed);
    unconfirmedReplicationFactor(seed);
    return "";
  } catch (thrown) {
    return messageOf(thrown);
  }
}

/** A member is cut off, accepts writes, and misses a join and deletes. */
function cutOffMember(seed: number, hasHorizon: boolean): void {
  const cluster = formed(`cut off/${seed}`, 3);
  const [away, near] = [seed % 3, (seed + 1) % 3];
  for (const key of KEYS) expectStatus(write(cluster, near, `old-${key}`, "ALL"), 204, key);
  cut(cluster, [away]);
  cluster.world.run(4000);
  for (const key of KEYS) expectStatus(write(cluster, away, `own-${key}`, "ONE"), 204, key);
  joinWithout(cluster, away);
  if (!hasHorizon) withoutHorizon(cluster);
  const { passedOver } = cluster.json<{ passedOver?: string[] }>(near, "/v1/cluster/layout");
  if (passedOver?.join() !== NAMES[away]) throw new Error(`the layout reports ${passedOver}`);
  for (const key of KEYS) {
    const { status } = cluster.request(near, `/v1/kv/b/old-${key}`, { method: "DELETE" });
    expectStatus(status, 204, `the delete of old-${key}`);
  }
  // Longer than gc-delay.
  cluster.world.run(11_000);
  // The layout arrives first, because an exchange under the old one would hide a missing push.
  const { layouts } = cluster.clusterOf(away);
  const { current } = cluster.clusterOf(near).layouts;
  cluster.machines[away]!.clock.after(0, () => void layouts.merge(current));
  cluster.world.run(500);
  cluster.heal();
  cluster.quiesce();
  const hasEnded = (): boolean => layouts.current.absences.size === 0;
  cluster.waitFor("the absence ends", hasEnded, CHANGE_MS_MAX);
  for (const key of KEYS) {
    expectStatus(read(cluster, near, `own-${key}`, "ALL"), 200, `own-${key}`);
    expectStatus(read(cluster, near, `old-${key}`, "ALL"), 404, `old-${key}`);
  }
}

/** A member returns with hints for one that has died meanwhile, and that no change passes over. */
export function returnBesideDead(seed: number): void {
  const flags = { passOverAfterMs: "1s", repairIntervalMs: "1h" };
  const cluster = new SimCluster(`return beside dead/${seed}`, { nodes: 4, flags }).form();
  const [away, near, dead] = [0, 1, 2];
  cut(cluster, [away]);
  cluster.world.run(4000);
  for (const key of KEYS) expectStatus(write(cluster, away, key, "ONE"), 204, key);
  joinWithout(cluster, away);
  cluster.crash(dead);
  cluster.world.run(4000);
  cluster.heal();
  const hasEnded = (): boolean => cluster.clusterOf(near).layouts.current.absences.size === 0;
  cluster.waitFor("the absence ends", hasEnded, CHANGE_MS_MAX);
  cluster.restart(dead);
  cluster.quiesce();
  for (const key of KEYS) expectStatus(read(cluster, near, key, "ALL"), 200, key);
}

/** Adds one node for each of `joining`, and waits until the change has completed on all nodes but `away`. */
export function joinWithout(
  cluster: SimCluster,
  away: number,
  joining: readonly Flags[] = [{}],
): void {
  for (const flags of joining) cluster.add(flags);
  const hasJoined = (i: number): boolean => {
    if (!cluster.isStarted(i)) return false;
    const { view } = cluster.clusterOf(i);
    return !view.isChanging && view.planned.size === cluster.present.length;
  };
  const others = cluster.present.filter((i) => i !== away);
  cluster.waitFor("the join completes", () => others.every(hasJoined), CHANGE_MS_MAX);
}

/** A member that was passed over reaches one other node, and every layout state on its way to it is lost. */
function staleCoordinator(seed: number): void {
  const cluster = formed(`stale/${seed}`, 3);
  const [away, near, far] = [seed % 3, (seed + 1) % 3, (seed + 2) % 3];
  cut(cluster, [away]);
  joinWithout(cluster, away);
  const { layouts } = cluster.clusterOf(away);
  layouts.merge = () => Promise.resolve();
  cluster.heal();
  cluster.world.run(3000);
  cut(cluster, [away], [near]);
  const sent = KEYS.map((key) => cluster.send(away, `/v1/kv/b/stale-${key}`, putOf("QUORUM")));
  const answers = cluster.world.runUntil(Promise.all(sent));
  cut(cluster, [away, near]);
  const acknowledged = KEYS.filter((_, i) => {
    const answer = answers[i]!;
    return typeof answer !== "string" && answer.status === 204;
  });
  for (const key of acknowledged) expectNotMissing(cluster, far, `stale-${key}`);
}

/**
 * A member that was passed over accepts a deletion by prefix before the others have told it of a new member. Its clock
 * is a little ahead, and the new member coordinates writes right after the response.
 */
export function runStaleDeletion(seed: number): string {
  const cluster = formed(`stale deletion/${seed}`, 3);
  const [away, joined] = [seed % 3, 3];
  cut(cluster, [away]);
  joinWithout(cluster, away);
  const { layouts, local } = cluster.clusterOf(away);
  const { merge } = layouts;
  layouts.merge = () => Promise.resolve();
  cluster.heal();
  cluster.world.run(3000);
  const keys = KEYS.filter((key) => !cluster.ownersOf("b", key, joined).includes(away));
  if (local.view.planned.size !== 3) return "the member has learned the layout too early";
  layouts.merge = merge;
  cluster.machines[away]!.clock.step(300);
  const begun = cluster.request(away, "/v1/deletions/b?prefix=k", { method: "POST" });
  if (begun.status !== 202) return `the deletion is refused: ${begun.text}`;
  const sent = keys.map((key) => cluster.send(joined, `/v1/kv/b/${key}`, putOf("QUORUM")));
  for (const answer of cluster.world.runUntil(Promise.all(sent)))
    if (typeof answer === "string" || answer.status !== 204) return "a later write has failed";
  const stateOf = (): string =>
    cluster.json<{ state: string }>(away, begun.headers.get("Location")!).state;
  cluster.waitFor("the deletion ends", () => stateOf() === "done", CHANGE_MS_MAX);
  const lost = keys.filter((key) => read(cluster, joined, key, "QUORUM") !== 200);
  return lost.length === 0 ? "" : `the deletion took the later writes of ${lost.join(", ")}`;
}

/** Two members are the only ones that have some quorum writes, and die. A join has to wait for them. */
function missingMajority(seed: number): void {
  const cluster = formed(`minority/${seed}`, 5);
  const away = [seed % 5, (seed + 1) % 5];
  const other = (seed + 2) % 5;
  const keys = KEYS.filter((key) => away.every((i) => cluster.ownersOf("b", key).includes(i)));
  cut(cluster, away);
  cluster.world.run(4000);
  const written = keys.filter((key) => write(cluster, away[0]!, key, "QUORUM") === 204);
  for (const i of away) cluster.crash(i);
  cluster.heal();
  cluster.add();
  cluster.add();
  cluster.world.run(10_000);
  for (const key of written) expectNotMissing(cluster, other, key);
  for (const i of away) cluster.restart(i);
  cluster.quiesce();
  for (const key of written) expectStatus(read(cluster, other, key, "QUORUM"), 200, key);
}

/** A member that is down has the only replica of some keys, which must never look absent. */
function onlyReplica(seed: number): void {
  const cluster = formed(`only replica/${seed}`, 3, { n: 1 });
  const [away, near] = [seed % 3, (seed + 1) % 3];
  for (const key of KEYS) expectStatus(write(cluster, near, key, "QUORUM"), 204, key);
  cluster.crash(away);
  cluster.add();
  const isChanging = (): boolean => cluster.clusterOf(near).view.isChanging;
  cluster.waitFor("the join begins", isChanging, CHANGE_MS_MAX);
  cluster.world.run(6000);
  if (!isChanging()) throw new Error("the join has not waited");
  for (const key of KEYS) expectNotMissing(cluster, near, key);
  cluster.restart(away);
  cluster.quiesce();
  for (const key of KEYS) expectStatus(read(cluster, near, key, "QUORUM"), 200, key);
}

/** A member is cut off, accepts writes, and misses that the bucket goes from four replicas to three. */
function missedReplicationFactor(seed: number): void {
  const cluster = formed(`missed n/${seed}`, 4, { n: 4 });
  const [away, near] = [seed % 4, (seed + 1) % 4];
  cut(cluster, [away]);
  cluster.world.run(4000);
  for (const key of KEYS) expectStatus(write(cluster, away, key, "ONE"), 204, key);
  const { status, text } = cluster.request(near, "/v1/buckets/b", {
    method: "PATCH",
    body: `{"n":3}`,
  });
  if (status >= 300) throw new Error(`the change of n is refused: ${text}`);
  const isChanging = (): boolean => cluster.clusterOf(near).view.isChanging;
  cluster.waitFor("n changes", () => !isChanging(), CHANGE_MS_MAX);
  cluster.heal();
  cluster.quiesce();
  const hasEnded = (): boolean => cluster.clusterOf(near).layouts.current.absences.size === 0;
  cluster.waitFor("the absence ends", hasEnded, CHANGE_MS_MAX);
  const { n } = cluster.json<{ n: number }>(away, "/v1/buckets/b");
  if (n !== 3) throw new Error(`the member that has returned uses n = ${n}`);
  // The absence waits for the keys that the member has given up. Repair brings the others, which one replica wrote.
  const givenUp = KEYS.filter((key) => !cluster.ownersOf("b", key).includes(away));
  for (const key of givenUp) expectStatus(read(cluster, near, key, "QUORUM"), 200, key);
  const kept = KEYS.filter((key) => !givenUp.includes(key));
  const isEqual = (key: string): boolean => new Set(cluster.stateOf(near, "b", key)).size === 1;
  cluster.waitFor("all replicas have the writes", () => kept.every(isEqual), CHANGE_MS_MAX);
  for (const key of KEYS) expectStatus(read(cluster, near, key, "QUORUM"), 200, key);
}

/**
 * A member is cut off in the middle of a change of n. It learns of the end before gossip brings it the bucket, and its
 * first requests for the bucket fail.
 */
function unconfirmedReplicationFactor(seed: number): void {
  const cluster = formed(`unconfirmed n/${seed}`, 5, { n: 3 });
  const [away, near] = [seed % 5, (seed + 1) % 5];
  for (const index of cluster.present)
    cluster.clusterOf(index).layouts["buckets"].differs = () => {};
  const { local, layouts } = cluster.clusterOf(away);
  const buckets = layouts["buckets"];
  const learnFrom = buckets.learnFrom.bind(buckets);
  let failuresLeft = 3;
  buckets.learnFrom = (other) =>
    failuresLeft-- > 0 ? Promise.reject(new HutchError("unavailable", "lost")) : learnFrom(other);
  const factors: number[] = [];
  local.events.layoutsLearned.on(() => {
    if (factors.length === 0) cut(cluster, [away]);
    factors.push(local.view.wantedN(local.buckets.get("b")));
  });
  cluster.request(near, "/v1/buckets/b", { method: "PATCH", body: `{"n":5}` });
  cluster.waitFor("n changes", () => !cluster.clusterOf(near).view.isChanging, CHANGE_MS_MAX);
  if (!local.view.isChanging) throw new Error("the member was not cut off during the change");
  cluster.heal();
  const hasEnded = (): boolean => cluster.clusterOf(near).layouts.current.absences.size === 0;
  cluster.waitFor("the absence ends", hasEnded, CHANGE_MS_MAX);
  if (factors.some((n) => n !== 5)) throw new Error(`the member has used n = ${factors.join()}`);
  if (failuresLeft >= 0) throw new Error("the member has not asked again for the bucket");
}

export function formed(seed: string, nodes: number, properties = {}, own: Flags = {}): SimCluster {
  const flags = { ...FLAGS, ...own };
  const cluster = new SimCluster(seed, { nodes, flags, clocks: CLOCKS }).form();
  const headers = { "Content-Type": "application/json" };
  const init = { method: "PUT", headers, body: JSON.stringify({ strict: true, ...properties }) };
  const { status, text } = cluster.request(0, "/v1/buckets/b", init);
  if (status >= 300) throw new Error(`the bucket is refused: ${text}`);
  cluster.world.run(1000);
  return cluster;
}

/** Cuts `nodes` off from all others but `spared`, also from those that join later. */
export function cut(
  cluster: SimCluster,
  nodes: readonly number[],
  spared: readonly number[] = [],
): void {
  const others = NAMES.filter((_, i) => !nodes.includes(i) && !spared.includes(i));
  cluster.world.network.partition(
    nodes.map((i) => NAMES[i]!),
    others,
  );
}

function putOf(level: string): RequestInit {
  return { method: "PUT", body: "value", headers: { "X-Consistency": level } };
}

function write(cluster: SimCluster, at: number, key: string, level: string): number {
  return cluster.request(at, `/v1/kv/b/${key}`, putOf(level)).status;
}

function read(cluster: SimCluster, at: number, key: string, level: string): number {
  return cluster.request(at, `/v1/kv/b/${key}`, { headers: { "X-Consistency": level } }).status;
}

function expectStatus(status: number, wanted: number, what: string): void {
  if (status !== wanted) throw new Error(`${what}: HTTP ${status}, want ${wanted}`);
}

function expectNotMissing(cluster: SimCluster, at: number, key: string): void {
  if (read(cluster, at, key, "QUORUM") === 404)
    throw new Error(`a quorum read misses the quorum write of ${key}`);
}

export const NAMED_SCENES: Scenes = {
  absent: (seed, words) => runAbsent(seed, words),
  "absent scenarios": (seed) => runAbsentScenarios(seed),
  "stale deletion": (seed) => runStaleDeletion(seed),
};
