/** Nodes that all lack processor time, or resume together (bounded patience, fresh answers). */
import { expect, spyOn } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { LINKED_MEMBERS } from "../../../src/cluster/membership/hint-questions.ts";
import { LINKS_KEPT } from "../../../src/cluster/peers/peer-client.ts";
import { HintedHandoff } from "../../../src/cluster/repair/handoff/hinted-handoff.ts";
import { DIALS_PER_TURN_MAX } from "../../../src/cluster/peers/pacing/call-each.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const NODES = 8;

function formed(seed: number, nodes = NODES): SimCluster {
  return new SimCluster(`slow start/${seed}`, { nodes, flags: { preset: "lan" } }).form();
}

const peersOf = (cluster: SimCluster, index: number) => cluster.clusterOf(index).local.peers;

function verdictCount(cluster: SimCluster): number {
  const started = cluster.present.filter((index) => cluster.isStarted(index));
  const counts = started.map((i) => cluster.clusterOf(i).membership.gossip.membership.counters);
  return counts.reduce((sum, { convictions }) => sum + convictions, 0);
}

/** Every node stalls all the time, mostly for a fraction of a second and now and then for `longMs`. */
function starve(cluster: SimCluster, prng: Prng, forMs: number, longMs: number): void {
  const startMs = cluster.nowMs;
  const stall = (index: number): void => {
    const passedMs = cluster.nowMs - startMs;
    if (passedMs >= forMs || !cluster.isUp(index)) return;
    const stallMs = passedMs > 2000 && prng.chance(0.03) ? longMs : prng.between(100, 400);
    cluster.machines[index]!.pause(stallMs);
    cluster.after(stallMs + 20, () => stall(index));
  };
  for (const index of cluster.present) stall(index);
}

export function slowNodesGiveNoVerdict(seed: number): void {
  const cluster = formed(seed);
  starve(cluster, new Prng(seed), 40_000, 6000);
  cluster.world.run(50_000);
  expect(verdictCount(cluster)).toBe(0);
  cluster.quiesce();

  // A minute later, a death is found as fast as ever.
  cluster.world.run(40_000);
  cluster.crash(0);
  cluster.waitFor("the verdict", () => cluster.clusterOf(1).local.view.down.length === 1, 8000);
}

export function slowNodesFindADeath(seed: number): void {
  const cluster = formed(seed, 4);
  starve(cluster, new Prng(seed), 120_000, 1500);
  cluster.world.run(10_000);
  cluster.crash(0);
  cluster.waitFor("the verdict", () => cluster.clusterOf(1).local.view.down.length === 1, 70_000);
}

export function aPauseOfAllOpensNoLink(seed: number): void {
  const cluster = formed(seed);
  cluster.world.run(2000);
  const dials = cluster.present.map((index) =>
    spyOn(cluster.clusterOf(index).peers.options.transport, "connect"),
  );
  const sends = cluster.present.map((index) => spyOn(cluster.clusterOf(index).peers, "send"));
  for (const index of cluster.present) cluster.machines[index]!.pause(3000 + 20 * index);
  cluster.world.run(3500);
  cluster.quiesce();
  for (const index of cluster.present)
    expect(cluster.clusterOf(index).local.time.pauseCount).toBe(1);
  // Anti-entropy may be due at a node that resumes first. Its request closes one link, as the next scene demands.
  const repairs = sends.map(({ mock }) => mock.calls.some(([, { kind }]) => kind === "repair"));
  for (const [at, { mock }] of dials.entries())
    expect(mock.calls.length).toBeLessThanOrEqual(repairs[at] ? 1 : 0);
  expect(verdictCount(cluster)).toBe(0);
}

export function aRequestFromDuringAPauseIsDropped(seed: number): void {
  const cluster = formed(seed, 3);
  cluster.machines[0]!.pause(2000);
  cluster.world.run(100);
  const { id } = cluster.clusterOf(0).local;
  const call = peersOf(cluster, 1).call(id, { kind: "status" }, 10_000, "client");
  const outcome = call.then(
    ({ kind }) => kind,
    (error: { reason: string }) => error.reason,
  );
  expect(cluster.world.runUntil(outcome)).toBe("lost");
}

export function everyMemberIsAskedAfterTheLastPause(seed: number): void {
  const cluster = formed(seed, 5);
  const { local } = cluster.clusterOf(0);
  // The node has the responses of three members, and waits for the fourth when it pauses again.
  cluster.machines[0]!.pause(1200);
  cluster.machines[4]!.pause(2000);
  cluster.world.run(1500);
  expect(cluster.isServing(0)).toBe(false);
  const responded = new Set<string>();
  local.events.responded.on(({ member }) => void responded.add(member));
  cluster.machines[0]!.pause(1200);
  cluster.waitFor("the node serves", () => cluster.isServing(0), 10_000);
  expect(responded).toEqual(new Set(local.view.others));
}

export function eachNodeDialsAFewMembersOfItsOwnFirst(seed: number): void {
  const cluster = formed(seed);
  cluster.world.run(2000);
  const firsts = cluster.present.map((index) => {
    const { peers, membership } = cluster.clusterOf(index);
    const { transport } = peers.options;
    const connect = transport.connect.bind(transport);
    const dials: { readonly atMs: number; readonly to: string }[] = [];
    transport.connect = (to, ...rest) => {
      dials.push({ atMs: cluster.nowMs, to });
      return connect(to, ...rest);
    };
    peers.dropAllLinks();
    membership.syncing.enter("paused");
    cluster.world.run(200);
    expect(dials.length).toBe(NODES - 1);
    expect(dials.filter(({ atMs }) => atMs === dials[0]!.atMs).length).toBe(DIALS_PER_TURN_MAX);
    return dials[0]!.to;
  });
  expect(new Set(firsts).size).toBe(NODES);
}

/** A node of a large cluster that has no link, and a member that it would not ask by one. */
function withoutLinks(seed: number) {
  const cluster = formed(seed, LINKS_KEPT + 1);
  cluster.world.run(2000);
  const { local, peers, membership } = cluster.clusterOf(0);
  const far = cluster.present.find(
    (index) => cluster.clusterOf(index).local.id === local.view.following.at(-1),
  )!;
  const dials = spyOn(peers.options.transport, "connect");
  const beginSyncing = (): void => {
    peers.dropAllLinks();
    dials.mockClear();
    membership.syncing.enter("paused");
  };
  return { cluster, local, far, dials, beginSyncing };
}

export function aLargeClusterIsAskedByDatagram(seed: number): void {
  const { cluster, local, dials, beginSyncing } = withoutLinks(seed);
  const responded = new Set<string>();
  local.events.responded.on(({ member }) => void responded.add(member));
  beginSyncing();
  cluster.waitFor("the node serves", () => cluster.isServing(0), 200);
  expect(responded).toEqual(new Set(local.view.others));
  expect(dials.mock.calls.length).toBe(LINKED_MEMBERS);

  Object.assign(local.config, { trustsDatagrams: false });
  beginSyncing();
  cluster.waitFor("the node serves", () => cluster.isServing(0), 200);
  expect(dials.mock.calls.length).toBe(LINKS_KEPT);
}

export function aDatagramHidesNoHint(seed: number): void {
  const { cluster, local, far, beginSyncing } = withoutLinks(seed);
  const { mechanisms, local: holder } = cluster.clusterOf(far);
  const handoff = mechanisms.all.find((one) => one instanceof HintedHandoff)!;
  const answerHeld = handoff.answerHeld.bind(handoff);
  handoff.answerHeld = (...question) => ({ ...answerHeld(...question), count: 1 });
  beginSyncing();
  cluster.world.run(1500);
  expect(cluster.isServing(0)).toBe(false);
  handoff.answerHeld = answerHeld;
  cluster.waitFor("the node serves", () => cluster.isServing(0), 1000);

  const { needsRepair } = holder.data.hints;
  needsRepair.lose(local.id, "damaged");
  beginSyncing();
  cluster.waitFor("the node serves", () => cluster.isServing(0), 10_000);
  expect(needsRepair.has(local.id)).toBe(false);

  cluster.world.network.filter("n1", cluster.names[far]!, "datagrams");
  const asked = spyOn(handoff, "answerHeld");
  beginSyncing();
  cluster.waitFor("the node serves", () => cluster.isServing(0), 2500);
  expect(asked.mock.calls.map(([from]) => from)).toContain(local.id);
}

export function aSlowFounderWaitsForArrivingNodes(seed: number): void {
  const seeds = ["127.0.0.1:7101", "127.0.0.1:7102"];
  const cluster = new SimCluster(`slow start/${seed}`, { nodes: 6, seeds });
  cluster.world.network.disturb({ delayMs: 50 });
  for (const index of cluster.present) {
    cluster.start(index);
    cluster.world.run(2000);
  }
  cluster.form();
  const { version, members } = cluster.clusterOf(0).local.view.layout;
  expect([version, members.length]).toEqual([1, 6]);
}

export const SLOW_START = [
  aSlowFounderWaitsForArrivingNodes,
  slowNodesGiveNoVerdict,
  slowNodesFindADeath,
  aPauseOfAllOpensNoLink,
  aRequestFromDuringAPauseIsDropped,
  everyMemberIsAskedAfterTheLastPause,
  eachNodeDialsAFewMembersOfItsOwnFirst,
  aLargeClusterIsAskedByDatagram,
  aDatagramHidesNoHint,
] as const;

export const NAMED_SCENES: Scenes = { "slow start": scenariosOf(SLOW_START) };
