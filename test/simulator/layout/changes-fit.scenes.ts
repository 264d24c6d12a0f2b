/** One scenario for each way in which a change that cannot fit is kept from beginning. Each throws if its rule is broken. */
import { deepStrictEqual as same, doesNotMatch, match, ok } from "node:assert";
import type { Finding } from "../../../src/administration/findings.ts";
import { Prng } from "../../../src/base/prng.ts";
import { HutchError } from "../../../src/base/errors.ts";
import type { Flags } from "../../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { sendJson } from "./stop-checks.scenes.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const KIB = 1024;
const WAIT_MS_MAX = 60_000;
/** Several rounds in which a member judges the joins. */
const ROUNDS_MS = 8000;
const FLAGS = { repairIntervalMs: "90d", diskReserveBytes: "256KiB", memtableBytes: "64KiB" };
const RESERVE_BYTES = 256 * KIB;
/** Most scenarios store this much, in values of 25 KiB. */
const DATA_BYTES = 600 * KIB;

function formed(seed: number, nodes: number, flags: Flags = {}): SimCluster {
  return new SimCluster(`fit/${seed}`, { nodes, flags: { ...FLAGS, ...flags } }).form();
}

function fill(
  cluster: SimCluster,
  prefix: string,
  bytes = DATA_BYTES,
  valueBytes = 25 * KIB,
): void {
  const prng = new Prng(prefix);
  for (let at = 0; at * valueBytes < bytes; at++)
    put(cluster, `${prefix}${at}`, prng.bytes(valueBytes));
  cluster.quiesce();
}

function put(cluster: SimCluster, key: string, body: BodyInit = "x"): void {
  const { status, text } = cluster.request(cluster.present[0]!, `/v1/kv/${key}`, {
    method: "PUT",
    body,
  });
  ok(status < 300, text);
}

/** Gives each disk this much space beyond its reserve, and waits until the nodes have noticed. */
function leaveSpare(cluster: SimCluster, bytes: number, indexes = cluster.present): void {
  for (const index of indexes) {
    const { faults, image } = cluster.machines[index]!.disk;
    faults.quotaBytes = image.usedBytes() + RESERVE_BYTES + bytes;
  }
  cluster.world.run(1500);
}

/** A small disk has a reserve of half its size. */
function addWithRoom(cluster: SimCluster, bytes: number, flags: Flags = {}, name?: string): number {
  const index = cluster.add(flags, name);
  cluster.machines[index]!.disk.faults.quotaBytes = bytes + Math.min(bytes, RESERVE_BYTES);
  return index;
}

function setN(cluster: SimCluster, bucket: string, n: number, query = "") {
  return sendJson(cluster, "PATCH", `/v1/buckets/${bucket}${query}`, { n });
}

function expectSet(cluster: SimCluster, bucket: string, n: number): void {
  const { status, text } = setN(cluster, bucket, n);
  same(status, 200, text);
  cluster.quiesce();
}

function expectNoRoom({ status, text }: { status: number; text: string }): void {
  same(status, 409, text);
  match(text, /"layout-conflict"/);
  match(text, /Cannot move about \d+\.\d [KM]iB to node/);
}

function findingOf(cluster: SimCluster, code: string): Finding | undefined {
  const { findings } = cluster.json<{ findings: Finding[] }>(
    cluster.present[0]!,
    "/v1/cluster/findings",
  );
  return findings.find((finding) => finding.code === code);
}

function membersOf(cluster: SimCluster): string[] {
  return cluster
    .clusterOf(0)
    .view.layout.members.map(({ name }) => name)
    .sort();
}

function untilMembers(cluster: SimCluster, names: readonly string[]): void {
  const isSo = (): boolean =>
    `${membersOf(cluster)}` === `${names}` && !cluster.clusterOf(0).view.isChanging;
  cluster.waitFor(`the members are ${names}`, isSo, WAIT_MS_MAX);
}

/** Three nodes with one replica of `logs`, and room for less than the two thirds of it that each would gain. */
function withTightLogs(seed: number, bucket = "logs", prefix = "k"): SimCluster {
  const cluster = formed(seed, 3);
  expectSet(cluster, bucket, 1);
  fill(cluster, `${bucket}/${prefix}`);
  leaveSpare(cluster, DATA_BYTES / 2);
  return cluster;
}

function higherNByEveryRoute(seed: number): void {
  const cluster = withTightLogs(seed);
  const refused = setN(cluster, "logs", 3);
  expectNoRoom(refused);
  match(refused.text, /about (3[6-9]|4[0-5])\d\.\d KiB.*hutch buckets set logs --n 3 --force/);
  expectNoRoom(sendJson(cluster, "PUT", "/v1/buckets/logs", { ttl: 60 }));
  match(cluster.request(0, "/v1/buckets/logs", { method: "DELETE" }).text, /bucket-not-empty/);
  const { n, ttl } = cluster.json<{ n: number; ttl: number }>(1, "/v1/buckets/logs");
  same([n, ttl, cluster.clusterOf(0).view.layout.version], [1, 0, 1]);
  put(cluster, "other/key");
  leaveSpare(cluster, DATA_BYTES);
  expectSet(cluster, "logs", 3);
}

function restoredN(seed: number): void {
  const cluster = formed(seed, 3);
  const restore = (n: number, savedMs: number) =>
    sendJson(cluster, "PATCH", `/v1/restore/logs?until=${savedMs}`, { n });
  const nowMs = cluster.machines[0]!.clock.wallMs();
  same(restore(1, Math.floor(nowMs) - 2000).status, 200);
  fill(cluster, "logs/k");
  leaveSpare(cluster, DATA_BYTES / 2);
  expectNoRoom(restore(3, Math.floor(nowMs) - 1000));
}

function onlyTheBucketCounts(seed: number): void {
  const cluster = formed(seed, 3, { memtableBytes: "128KiB" });
  for (const bucket of ["small", "text"]) expectSet(cluster, bucket, 1);
  fill(cluster, "other/k");
  fill(cluster, "small/k", 25 * KIB);
  for (let at = 0; at < 100; at++) put(cluster, `text/k${at}`, "line of a log ".repeat(1000));
  leaveSpare(cluster, DATA_BYTES);
  // Uncompressed, each node would gain 0.9 MiB.
  expectSet(cluster, "text", 3);
  leaveSpare(cluster, DATA_BYTES / 4);
  expectSet(cluster, "small", 3);
}

function oneGroup(seed: number): void {
  const cluster = withTightLogs(seed, "logs:grouped", "one/");
  expectNoRoom(setN(cluster, "logs:grouped", 3));
}

function chunksCount(seed: number): void {
  const cluster = formed(seed, 2, { valueBytesMax: "32MiB" });
  same(sendJson(cluster, "PUT", "/v1/buckets/media", { n: 1, valueBytesMax: "32MiB" }).status, 200);
  put(cluster, "media/film", new Prng("film").bytes(2 * DATA_BYTES));
  leaveSpare(cluster, DATA_BYTES / 4);
  expectNoRoom(setN(cluster, "media", 2));
}

function uncountedIsNotEmpty(seed: number): void {
  const cluster = withTightLogs(seed);
  const withoutCount = (index: number): void => {
    cluster.clusterOf(index).local.store.sampleAll = () => {
      throw new HutchError("unavailable", "Cannot count");
    };
  };
  for (const index of cluster.present) {
    withoutCount(index);
    if (index > 0) leaveSpare(cluster, DATA_BYTES / 4);
    if (index > 0) expectNoRoom(setN(cluster, "logs", 3));
  }
}

function neverBlocked(seed: number): void {
  const cluster = formed(seed, 3);
  for (const bucket of ["empty", "emptied", "deleted"]) expectSet(cluster, bucket, 1);
  fill(cluster, "other/k", 400 * KIB);
  for (const key of ["emptied/k", "deleted/k"]) {
    put(cluster, key);
    cluster.request(0, `/v1/kv/${key}`, { method: "DELETE" });
  }
  leaveSpare(cluster, -40 * KIB);
  match(findingOf(cluster, "writes-refused")!.message, /n1, n2 and n3/);
  for (const bucket of ["empty", "emptied"]) expectSet(cluster, bucket, 3);
  same(cluster.request(0, "/v1/buckets/deleted", { method: "DELETE" }).status, 204);
  cluster.quiesce();
  // Three nodes cannot have more than three replicas.
  for (const n of [5, 2]) expectSet(cluster, "other", n);
}

function forcedRemoval(seed: number): void {
  const cluster = formed(seed, 4);
  fill(cluster, "b/k");
  cluster.destroy(3);
  cluster.waitFor("n4 is down", () => cluster.clusterOf(0).view.down.length > 0, WAIT_MS_MAX);
  leaveSpare(cluster, -40 * KIB);
  expectNoRoom(sendJson(cluster, "POST", "/v1/cluster/nodes/n4/remove", {}));
  same(sendJson(cluster, "POST", "/v1/cluster/nodes/n4/remove", { force: true }).status, 202);
  match(
    findingOf(cluster, "writes-refused")!.remedy,
    /it cannot be undone, and a new node cannot join/,
  );
}

function forcedN(seed: number): void {
  const cluster = withTightLogs(seed);
  leaveSpare(cluster, -40 * KIB, [2]);
  const forced =
    seed % 2 === 0
      ? setN(cluster, "logs", 3, "?force=1")
      : sendJson(cluster, "PATCH", "/v1/buckets/logs", { n: 3, force: true });
  same(forced.status, 200, forced.text);
  cluster.world.run(ROUNDS_MS);
  const { remedy } = findingOf(cluster, "writes-refused")!;
  match(remedy, /Enlarge the disk.*Bucket logs is changing from n = 1 to 3/);
  doesNotMatch(remedy, /revert|add a node/);
  leaveSpare(cluster, 4 * DATA_BYTES);
  cluster.quiesce();
  same(findingOf(cluster, "writes-refused"), undefined);
}

function fullRacks(seed: number): void {
  const cluster = new SimCluster(`fit/${seed}`, { nodes: 3, flags: FLAGS });
  for (const [at, config] of cluster.configs.entries())
    cluster.configs[at] = { ...config, rack: `rack${at + 1}` };
  cluster.form();
  fill(cluster, "b/k");
  leaveSpare(cluster, -40 * KIB, [0, 2]);
  const { remedy } = findingOf(cluster, "writes-refused")!;
  match(
    remedy,
    /add a node in each rack that is full \(`--dc dc1 --rack rack1`, `--dc dc1 --rack rack3`\)/,
  );
  doesNotMatch(remedy, /revert/);
  for (const rack of ["rack1", "rack3"]) cluster.add({ rack });
  untilMembers(cluster, ["n1", "n2", "n3", "n4", "n5"]);
  const held = (index: number): number => cluster.clusterOf(index).view.held(3).length;
  ok(held(0) < held(1) && held(2) < held(1));
}

function joinRelieves(seed: number): void {
  const cluster = formed(seed, 3);
  // The first replica of some partitions moves from one old member to another.
  expectSet(cluster, "single", 1);
  fill(cluster, "single/k", 8 * KIB, KIB / 4);
  fill(cluster, "b/k");
  leaveSpare(cluster, -40 * KIB);
  cluster.add();
  untilMembers(cluster, ["n1", "n2", "n3", "n4"]);
}

function fewerNodesThanReplicas(seed: number): void {
  const cluster = formed(seed, 2);
  fill(cluster, "b/k", 400 * KIB);
  leaveSpare(cluster, -40 * KIB, [0]);
  match(findingOf(cluster, "writes-refused")!.remedy, /delete keys.*add 2 nodes/);
  leaveSpare(cluster, -200 * KIB, [0]);
  doesNotMatch(findingOf(cluster, "writes-refused")!.remedy, /delete keys/);
}

function withWaitingNode(seed: number, nodes: number): [SimCluster, number] {
  const cluster = formed(seed, nodes);
  fill(cluster, "b/k");
  const small = addWithRoom(cluster, DATA_BYTES / 4);
  cluster.world.run(ROUNDS_MS);
  same(membersOf(cluster).length, nodes);
  return [cluster, small];
}

function joinWaitsForRoom(seed: number): void {
  const [cluster, small] = withWaitingNode(seed, 1);
  put(cluster, "b/key");
  const reason =
    /Cannot move about (5[7-9]|6[0-5])\d\.\d KiB to node .?"n2.*hutch layout apply --force/;
  const { message, remedy } = findingOf(cluster, "join-waits")!;
  match(`${message} ${remedy}`, reason);
  const warnings = cluster.world.log.filter(
    ({ level, event }) => level === "warn" && event === "join_waits",
  );
  same(
    warnings.map(({ node }) => node),
    ["n2"],
  );
  match(JSON.stringify(warnings[0]!.fields), reason);
  leaveSpare(cluster, 2 * DATA_BYTES, [small]);
  untilMembers(cluster, ["n1", "n2"]);
  same(findingOf(cluster, "join-waits"), undefined);
}

function forcedJoin(seed: number): void {
  const [cluster, small] = withWaitingNode(seed, 3);
  const changes = [{ id: "n4", action: "join" }];
  cluster.world.run(2 * ROUNDS_MS);
  // By now, only one member remembers the node.
  for (const index of [0, 1, 2]) {
    const init = {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ changes }),
    };
    match(cluster.request(index, "/v1/cluster/layout/preview", init).text, /Cannot move about/);
  }
  same(sendJson(cluster, "POST", "/v1/cluster/layout/stage", { changes }).status, 200);
  cluster.world.run(ROUNDS_MS);
  expectNoRoom(sendJson(cluster, "POST", "/v1/cluster/layout/apply", { version: 2 }));
  same(
    sendJson(cluster, "POST", "/v1/cluster/layout/apply", { version: 2, force: true }).status,
    202,
  );
  cluster.world.run(ROUNDS_MS);
  match(findingOf(cluster, "writes-refused")!.remedy, /hutch layout revert/);
  cluster.mayEnd.add(small);
  same(sendJson(cluster, "POST", "/v1/cluster/layout/revert", {}).status, 200);
  untilMembers(cluster, ["n1", "n2", "n3"]);
}

function holdsUpNothing(seed: number): void {
  const [cluster] = withWaitingNode(seed, 3);
  same(setN(cluster, "b", 2).status, 200);
  cluster.add();
  untilMembers(cluster, ["n1", "n2", "n3", "n5"]);
  cluster.destroy(1);
  cluster.add({ replace: "n2" });
  untilMembers(cluster, ["n1", "n3", "n5", "n6"]);
}

function replacementWaits(seed: number): void {
  const cluster = formed(seed, 3);
  fill(cluster, "b/k");
  cluster.destroy(2);
  addWithRoom(cluster, DATA_BYTES / 2, { replace: "n3" });
  cluster.waitFor("the finding", () => findingOf(cluster, "join-waits") !== undefined, WAIT_MS_MAX);
  match(findingOf(cluster, "join-waits")!.remedy, /`hutch replace n3 --with n4 --force`/);
  const path = "/v1/cluster/nodes/n3/replace";
  expectNoRoom(sendJson(cluster, "POST", path, { with: "n4" }));
  same(sendJson(cluster, "POST", path, { with: "n4", force: true }).status, 202);
}

function fitTogether(seed: number): void {
  const cluster = formed(seed, 3);
  fill(cluster, "b/k");
  // A fourth node gets three quarters of the data, and each of five nodes three fifths.
  for (let count = 0; count < 2; count++) {
    same(membersOf(cluster).length, 3);
    addWithRoom(cluster, 0.69 * DATA_BYTES);
    cluster.world.run(ROUNDS_MS);
  }
  same(membersOf(cluster).length, 5);
}

function shareOfALowN(seed: number): void {
  const cluster = formed(seed, 1);
  expectSet(cluster, "logs", 1);
  fill(cluster, "logs/k");
  addWithRoom(cluster, 0.8 * DATA_BYTES);
  cluster.waitFor("n2 joins", () => membersOf(cluster).length === 2, WAIT_MS_MAX);
}

function shareOfAHighN(seed: number): void {
  const cluster = formed(seed, 4);
  expectSet(cluster, "wide", 5);
  fill(cluster, "wide/k");
  addWithRoom(cluster, 0.95 * DATA_BYTES);
  cluster.world.run(ROUNDS_MS);
  match(findingOf(cluster, "join-waits")!.message, /about (5[7-9]|6[0-5])\d\.\d KiB/);
}

function untilStaged(cluster: SimCluster): void {
  const isStaged = (index: number): boolean => cluster.clusterOf(index).view.state.staged.size > 0;
  while (![0, 1, 2].some(isStaged)) cluster.world.run(10);
}

function deadNewcomer(seed: number): void {
  const cluster = formed(seed, 3);
  const dead = cluster.add();
  untilStaged(cluster);
  cluster.destroy(dead);
  cluster.add();
  untilMembers(cluster, ["n1", "n2", "n3", "n5"]);
}

function uncallableNewcomer(seed: number): void {
  const cluster = formed(seed, 3);
  const silent = cluster.add();
  untilStaged(cluster);
  cluster.crash(silent);
  cluster.waitFor("the finding", () => findingOf(cluster, "join-waits") !== undefined, WAIT_MS_MAX);
  const { remedy } = findingOf(cluster, "join-waits")!;
  const changes = [{ id: "n4", action: "join" }];
  const { text } = sendJson(cluster, "POST", "/v1/cluster/layout/preview", { changes });
  for (const advice of [remedy, text]) {
    match(advice, /start n4 if it has stopped/);
    doesNotMatch(advice, /force/);
  }
  cluster.restart(silent);
  untilMembers(cluster, ["n1", "n2", "n3", "n4"]);
}

/** Waits until one of the twins has exited, and the other is a member. */
function expectOneTwin(
  cluster: SimCluster,
  twins: readonly number[],
  names: readonly string[],
): void {
  for (const twin of twins) cluster.mayEnd.add(twin);
  cluster.waitFor("a twin exits", () => cluster.endings.size > 0, WAIT_MS_MAX);
  const [[ended, error]] = [...cluster.endings] as [[number, HutchError]];
  ok(twins.includes(ended));
  same(error.code, "duplicate-node-id");
  cluster.goes(ended);
  cluster.quiesce();
  same(cluster.endings.size, 1);
  const { members } = cluster.clusterOf(cluster.present[0]!).view.layout;
  same(members.map(({ name }) => name).sort(), names);
}

function addTwins(cluster: SimCluster, flags: Flags): number[] {
  return ["a", "b"].map((machine) => cluster.add(flags, machine));
}

function twinsJoin(seed: number): void {
  const cluster = formed(seed, 3);
  const twins = addTwins(cluster, { nodeId: "n4" });
  expectOneTwin(cluster, twins, ["n1", "n2", "n3", "n4"]);
}

function twinsAreStaged(seed: number): void {
  const cluster = formed(seed, 3, { joins: "stage" });
  const twins = addTwins(cluster, { nodeId: "n4" });
  cluster.world.run(ROUNDS_MS);
  match(
    cluster.request(0, "/v1/cluster/layout").text,
    /will not join, because another one is called n4/,
  );
  same(sendJson(cluster, "POST", "/v1/cluster/layout/apply", { version: 2 }).status, 202);
  expectOneTwin(cluster, twins, ["n1", "n2", "n3", "n4"]);
}

function twinsReplace(seed: number): void {
  const cluster = formed(seed, 3);
  cluster.destroy(2);
  const twins = addTwins(cluster, { nodeId: "n3", replace: "n3" });
  expectOneTwin(cluster, twins, ["n1", "n2", "n3"]);
}

function twinsFound(seed: number): void {
  for (const twin of [0, 1]) {
    const cluster = new SimCluster(`fit/${seed}`, { nodes: 3 });
    const name = cluster.names[twin]!;
    cluster.configs[2] = { ...cluster.configs[2]!, nodeId: name };
    for (const index of cluster.present) cluster.start(index);
    expectOneTwin(cluster, [twin, 2], ["n1", "n2"]);
  }
}

function twinsAreMembers(seed: number): void {
  const cluster = formed(seed, 3);
  const { layouts } = cluster.clusterOf(0);
  const { newest } = layouts.current;
  const members = newest.members.map((one) => (one.name === "n3" ? { ...one, name: "n2" } : one));
  cluster.world.runUntil(
    layouts.propose({ layout: layouts.current.nextAs({ ...newest, members }), lost: [] }),
  );
  cluster.quiesce();
  for (const index of [1, 2]) cluster.crash(index);
  for (const index of [1, 2]) cluster.restart(index, { nodeId: "n2" });
  cluster.quiesce();
  cluster.add();
  untilMembers(cluster, ["n1", "n2", "n2", "n4"]);
  same(cluster.endings.size, 0);
}

export const FIT_SCENARIOS = {
  "a new node that cannot be called is not to be forced in, and joins once it can":
    uncallableNewcomer,
  "a higher n that cannot fit is refused by PATCH, PUT and DELETE, and changes nothing":
    higherNByEveryRoute,
  "a restore raises n only if that fits": restoredN,
  "only the bucket counts for a higher n, and as it is compressed": onlyTheBucketCounts,
  "a bucket in one group counts": oneGroup,
  "the chunks of large values count": chunksCount,
  "a bucket that nodes cannot count is not empty": uncountedIsNotEmpty,
  "full disks block no empty bucket, and no n that adds no replica": neverBlocked,
  "a removal that cannot fit can be forced, and doctor advises no revert of it": forcedRemoval,
  "a higher n can be forced, and doctor then advises neither a revert nor a node": forcedN,
  "doctor advises a node for each full rack": fullRacks,
  "doctor advises enough nodes, and no deletes that are refused": fewerNodesThanReplicas,
  "a join waits until its node has room, and says why": joinWaitsForRoom,
  "a join that waits can be forced, and reverted": forcedJoin,
  "a join that waits holds up no change of n, other join or replacement": holdsUpNothing,
  "a replacement waits for room, and can be forced": replacementWaits,
  "nodes that fit only together join together": fitTogether,
  "a new node needs room only for its share of a bucket with a low n": shareOfALowN,
  "a new node needs room for all of a bucket with a high n": shareOfAHighN,
  "a node that dies after asking does not join": deadNewcomer,
  "of two new nodes with one name, one exits": twinsJoin,
  "of two staged nodes with one name, one exits": twinsAreStaged,
  "of two replacements with one name, one exits": twinsReplace,
  "of two seeds with one name, one exits": twinsFound,
  "two members with one name still start, and let others join": twinsAreMembers,
  "full members do not prevent the join that relieves them": joinRelieves,
};

export const NAMED_SCENES: Scenes = {
  "changes that fit": scenariosOf(Object.entries(FIT_SCENARIOS)),
};
