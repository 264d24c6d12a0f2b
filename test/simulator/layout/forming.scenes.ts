/** Nodes form a cluster from drawn lists of seeds and in drawn orders, and an operator's mistake founds no second one. */
import { expect } from "bun:test";
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { formatAddress } from "../../../src/config/setting-kinds.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { put } from "../../support/sim-requests.ts";

const KEY = new Uint8Array(32).fill(7);

function setSeeds(cluster: SimCluster, node: number, seeds: readonly number[]) {
  const { configs } = cluster;
  configs[node] = { ...configs[node]!, seeds: seeds.map((seed) => configs[seed]!.peer) };
}

function shuffled<T>(prng: Prng, items: readonly T[]): T[] {
  const left = [...items];
  return items.map(() => left.splice(prng.below(left.length), 1)[0]!);
}

const foundersOf = ({ world }: SimCluster) =>
  world.log.filter(({ event }) => event === "cluster_founded").map(({ node }) => node);

/** Starts the nodes in a drawn order, some at once and some far apart. */
function formsOneCluster(prng: Prng, lists: readonly (readonly number[])[]) {
  const cluster = new SimCluster(`forming ${prng.u32()}`, {
    nodes: lists.length,
    ...(prng.chance(0.3) && { key: KEY }),
  });
  cluster.world.network.disturb({ delayMs: prng.pick([0, 20]), jitterMs: prng.pick([0, 5, 60]) });
  for (const [node, seeds] of lists.entries()) setSeeds(cluster, node, seeds);
  for (const starting of shuffled(prng, cluster.present)) {
    cluster.start(starting);
    cluster.world.run(prng.pick([0, 0, 0, 10, 200, 1500]));
  }
  const isDecided = () => cluster.present.every((node) => cluster.isStarted(node));
  cluster.waitFor("each node has a cluster", isDecided, 30_000);
  expect(foundersOf(cluster), JSON.stringify(lists)).toHaveLength(1);
  cluster.form();
}

const indexes = (count: number) => Array.from({ length: count }, (_, at) => at);
const first = (node: number, seeds: readonly number[]) => [...new Set([node, ...seeds])];

export function oneListOfSeeds(seed: number) {
  const prng = new Prng(`one list ${seed}`);
  const nodes = indexes(prng.between(2, 5));
  const seeds = shuffled(prng, nodes).slice(prng.below(nodes.length));
  formsOneCluster(
    prng,
    nodes.map(() => seeds),
  );
}

export function eachNodeFirst(seed: number) {
  const prng = new Prng(`each first ${seed}`);
  const nodes = indexes(prng.between(3, 5));
  const lists = nodes.map((node) => first(node, shuffled(prng, nodes)));
  formsOneCluster(prng, lists);
}

/** The lists have only node 0 in common. That one is its own first seed, or names one that is. */
export function oneCommonSeed(seed: number) {
  const prng = new Prng(`common seed ${seed}`);
  const nodes = indexes(prng.between(3, 5));
  const lists = nodes.map((node) => {
    const head = node === 0 ? prng.pick([0, 1]) : node === 1 || prng.chance(0.8) ? node : 0;
    return first(head, shuffled(prng, [0, ...nodes.filter(() => prng.chance(0.2))]));
  });
  formsOneCluster(prng, lists);
}

export function eachListsTheOthers(seed: number) {
  const cluster = new SimCluster(`only others ${seed}`, { nodes: 3 });
  for (const node of cluster.present) {
    setSeeds(cluster, node, [(node + 1) % 3, (node + 2) % 3]);
    cluster.start(node);
    cluster.world.run(50);
  }
  cluster.world.run(3000);
  expect(foundersOf(cluster)).toEqual([]);
  for (const name of cluster.names) {
    const { fields } = cluster.world.log.findLast(
      ({ node, event }) => node === name && event === "waiting_for_cluster",
    )!;
    expect(fields["reason"]).toContain("give all nodes one list of seeds");
    expect(fields["reason"]).toMatch(/`hutch init DIR --found-again`.*only for that loss/);
  }
}

const lastReasonOf = ({ world }: SimCluster) =>
  world.log.findLast(({ node, event }) => node === "n1" && event === "waiting_for_cluster")?.fields[
    "reason"
  ];

export function replacementsAmongThemselves(seed: number) {
  const cluster = new SimCluster(`replacements ${seed}`, { nodes: 2 });
  const right = cluster.configs[0]!;
  cluster.configs[0] = { ...right, replace: "n1" };
  for (const node of [0, 1]) cluster.start(node);
  cluster.world.run(3000);
  expect([foundersOf(cluster), lastReasonOf(cluster)]).toEqual([
    [],
    expect.stringContaining("remove replace"),
  ]);
  cluster.crash(0);
  cluster.configs[0] = right;
  startAgain(cluster, 0);
  cluster.form();
}

export function seedsForgottenAfterWaiting(seed: number) {
  const cluster = new SimCluster(`forgotten seeds ${seed}`, { nodes: 2 });
  cluster.start(0);
  cluster.world.run(500);
  cluster.crash(0);
  setSeeds(cluster, 0, []);
  startAgain(cluster, 0);
  cluster.world.run(500);
  expect(lastReasonOf(cluster)).toContain("give them again");
}

function emptyDisk(cluster: SimCluster, node: number) {
  cluster.crash(node);
  cluster.machines[node]!.replaceDisk();
  cluster.mayEnd.add(node);
}

/** Starts the node as it is configured, also without seeds. */
function startAgain(cluster: SimCluster, node: number) {
  cluster.machines[node]!.restart();
  cluster.start(node);
}

/** Slow disks keep the members opening their stores while the first seed asks them. */
export function emptyFirstSeedAmongStartingMembers(seed: number) {
  const cluster = new SimCluster(`starting members ${seed}`, { nodes: 3 }).form();
  emptyDisk(cluster, 0);
  for (const node of [1, 2]) cluster.crash(node);
  for (const node of [1, 2]) {
    startAgain(cluster, node);
    cluster.machines[node]!.disk.faults.syncDelayMs = 500;
  }
  startAgain(cluster, 0);
  cluster.world.run(15_000);
  expect(foundersOf(cluster)).toEqual(["n1"]);
  expect(messageOf(cluster.endings.get(0))).toContain("--replace n1");
}

/** n1 has no seeds, and the others have joined it. */
function grown(seed: string) {
  const cluster = new SimCluster(seed, { nodes: 1, seeds: [], key: KEY }).form();
  cluster.add();
  cluster.add();
  cluster.quiesce();
  return cluster;
}

export function emptyDirectoryWithoutSeeds(seed: number) {
  const cluster = grown(`empty directory ${seed}`);
  if (seed % 2 === 1) {
    // The layouts keep the first address of a member.
    cluster.world.network.point("moved:7101", cluster.peerAddress(0));
    cluster.configs[0] = { ...cluster.configs[0]!, advertise: "moved:7101" };
    cluster.crash(0);
    startAgain(cluster, 0);
    cluster.quiesce();
  }
  emptyDisk(cluster, 0);
  cluster.world.run(new Prng(seed).pick([0, 20_000]));
  startAgain(cluster, 0);
  cluster.world.run(2000);
  expect(messageOf(cluster.endings.get(0))).toMatch(/`--seeds 127.0.0.1:710[23] --replace n1`/);
}

/** The other cluster keeps sending datagrams to its member's former address. */
export function strangerAtFormerAddress(seed: number) {
  const cluster = grown(`stranger ${seed}`);
  emptyDisk(cluster, 0);
  // With the name of a member that is elsewhere, or of none.
  cluster.configs[0] = { ...cluster.configs[0]!, nodeId: seed % 2 === 0 ? "n2" : "other" };
  startAgain(cluster, 0);
  cluster.world.run(60_000);
  expect(cluster.clusterOf(0).membership.gossip.membership.counters.wrongCluster).toBeGreaterThan(
    50,
  );
  expect(put(cluster, 0, "k", "1").status).toBe(204);
}

/** The layouts keep the first address of a member, and a node that has just started knows no other. */
export function emptyMovedMemberAsksRestartedOne(seed: number) {
  const cluster = new SimCluster(`moved member ${seed}`, { nodes: 2 }).form();
  cluster.world.network.point("moved:7102", cluster.peerAddress(1));
  cluster.configs[1] = { ...cluster.configs[1]!, advertise: "moved:7102" };
  emptyDisk(cluster, 1);
  cluster.crash(0);
  for (const node of [0, 1]) startAgain(cluster, node);
  cluster.world.run(2000);
  expect(messageOf(cluster.endings.get(1))).toContain("--replace n2");
}

export function correctedAddress(seed: number) {
  const flags = { advertise: "0.0.0.0:7999" };
  const cluster = new SimCluster(`corrected address ${seed}`, { nodes: 1, seeds: [] });
  const right = cluster.configs[0]!;
  cluster.configs[0] = { ...right, ...flags };
  cluster.form();
  cluster.add();
  cluster.world.run(20_000);
  expect(cluster.isMember(1)).toBe(false);
  cluster.crash(0);
  cluster.configs[0] = right;
  startAgain(cluster, 0);
  cluster.quiesce(60_000);
  expect(cluster.isMember(1)).toBe(true);
}

/** The third node asks before the founding or after it, is a seed or not, and advertises a closed port or a member's. */
export function uncallableAmongFounders(seed: number) {
  const prng = new Prng(`uncallable ${seed}`);
  for (const isSeed of [false, true]) {
    const cluster = new SimCluster(`uncallable ${prng.u32()}`, { nodes: 3 });
    for (const node of cluster.present) setSeeds(cluster, node, isSeed ? [0, 1, 2] : [0, 1]);
    const right = cluster.configs[2]!;
    const wrong = isSeed ? [] : [formatAddress(cluster.configs[1]!.peer)];
    const { host } = right.peer;
    cluster.configs[2] = { ...right, advertise: prng.pick([`${host}:7999`, ...wrong]) };
    for (const node of shuffled(prng, cluster.present)) {
      cluster.start(node);
      cluster.world.run(prng.pick([0, 0, 200, 1500]));
    }
    cluster.world.run(20_000);
    expectThirdWaits(cluster);
    cluster.crash(2);
    cluster.configs[2] = right;
    startAgain(cluster, 2);
    cluster.quiesce(60_000);
    expect(cluster.isMember(2)).toBe(true);
  }
}

/** The third node learns of its staged join before a member has tried to call it. */
export function uncallableAfterFounding(seed: number) {
  for (let round = 0; round < 4; round++) {
    const cluster = new SimCluster(`uncallable later ${seed} ${round}`, { nodes: 3 });
    for (const node of cluster.present) setSeeds(cluster, node, [0, 1]);
    const right = cluster.configs[2]!;
    cluster.configs[2] = { ...right, advertise: `${right.peer.host}:7999` };
    for (const node of [0, 1]) cluster.start(node);
    cluster.world.run(3000);
    cluster.start(2);
    cluster.world.run(20_000);
    expectThirdWaits(cluster);
  }
}

function expectThirdWaits(cluster: SimCluster) {
  for (const node of [0, 1]) {
    const names = cluster.clusterOf(node).view.state.newest.members.map(({ name }) => name);
    expect(names.sort()).toEqual(["n1", "n2"]);
  }
  const waits = cluster.world.log.filter(({ event }) => event === "join_waits");
  expect(JSON.stringify(waits)).toContain("check its `advertise`");
}

/** A node that has asked and then stopped for good would be a member that is down from the start. */
export function goneBeforeFounding(seed: number) {
  const cluster = new SimCluster(`gone before ${seed}`, { nodes: 4 });
  for (const node of cluster.present) setSeeds(cluster, node, [0, 1]);
  for (const node of [0, 2, 3]) cluster.start(node);
  cluster.world.run(1000);
  cluster.crash(3);
  cluster.start(1);
  cluster.waitFor("the founder has started", () => cluster.isStarted(0), 30_000);
  const { version, members } = cluster.node(0).inside.cluster.view.layout;
  expect([version, ...members.map(({ name }) => name).sort()]).toEqual([1, "n1", "n2", "n3"]);
}

export const SCENARIOS = [
  oneListOfSeeds,
  eachNodeFirst,
  oneCommonSeed,
  eachListsTheOthers,
  replacementsAmongThemselves,
  seedsForgottenAfterWaiting,
  emptyFirstSeedAmongStartingMembers,
  emptyDirectoryWithoutSeeds,
  strangerAtFormerAddress,
  emptyMovedMemberAsksRestartedOne,
  correctedAddress,
  uncallableAmongFounders,
  uncallableAfterFounding,
  goneBeforeFounding,
];

export const NAMED_SCENES: Scenes = { forming: scenariosOf(SCENARIOS) };
