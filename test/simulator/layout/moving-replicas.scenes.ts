/** One scenario for each rule by which a replica is filled, is dropped or catches up. Each throws if its rule is broken. */
import { deepStrictEqual as same, match, ok } from "node:assert";
import { utf8 } from "../../../src/base/bytes.ts";
import { OneByOne, SharedTurn } from "../../../src/base/concurrency/one-by-one.ts";
import { HutchError } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { ROUND_MS_MAX } from "../../../src/cluster/keys/strong/round.ts";
import { BUCKETS } from "../../../src/cluster/local/buckets/bucket-properties.ts";
import { EXPIRIES } from "../../../src/cluster/local/keyspace/expiry-index.ts";
import { boundsIn } from "../../../src/cluster/local/keyspace/partition-scan.ts";
import { TERMS } from "../../../src/cluster/local/replica/terms.ts";
import { dropRecords } from "../../../src/cluster/membership/layout/handover.ts";
import { partitionIn } from "../../../src/ring/partition.ts";
import { SimWorld } from "../../../src/simulated-world/world.ts";
import type { Flags } from "../../../src/simulator/cluster-config.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import {
  contentsOf,
  differencesIn,
  hasLosses,
  recordsAt,
} from "../../../src/simulator/contents.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { WriteBatch } from "../../../src/storage/store.ts";
import { SMALL_OPTIONS, openStore } from "../../harness/parts/open-store.ts";
import { damageOf } from "../../support/disk-damage.ts";
import { RANGE_JOBS, boundsOf } from "../../support/range-jobs.ts";
import { sendJson } from "./stop-checks.scenes.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const KEYS = 96;
const VALUE = "x".repeat(1100);
const WAIT_MS_MAX = 120_000;
const PARTITIONS = Array.from({ length: 16 }, (_, partition) => partition);
const EARLY_COLLECTION = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "10s",
};

/** Nothing but the mechanism under test repairs a replica. */
function formed(seed: number, nodes: number, flags: Flags = {}): SimCluster {
  return new SimCluster(`moving/${seed}`, {
    nodes,
    flags: { repairIntervalMs: "90d", ...flags },
  }).form();
}

function write(cluster: SimCluster, prefix: string, init: RequestInit = {}, count = KEYS): void {
  for (let i = 0; i < count; i++) {
    const { status, text } = cluster.request(0, `/v1/kv/${prefix}${i}`, {
      method: "PUT",
      body: VALUE,
      ...init,
    });
    ok(status < 400, text);
  }
}

function setBucket(cluster: SimCluster, name: string, properties: object): void {
  const { status, text } = cluster.request(0, `/v1/buckets/${name}`, {
    method: "PUT",
    body: JSON.stringify(properties),
  });
  ok(status < 300, text);
  cluster.quiesce();
}

const localOf = (cluster: SimCluster, index: number) => cluster.clusterOf(index).local;

function untilDown(cluster: SimCluster): void {
  cluster.waitFor(
    "a node is down",
    () => [0, 1].every((at) => cluster.clusterOf(at).view.down.length === 1),
    WAIT_MS_MAX,
  );
}

function replaceThird(cluster: SimCluster): number {
  cluster.destroy(2);
  untilDown(cluster);
  return cluster.add({ replace: "n3" });
}

/** The records that reach the new node otherwise than in its tables. */
function mergedCount(cluster: SimCluster, index: number): number {
  cluster.quiesce();
  same(differencesIn(cluster), []);
  ok(localOf(cluster, index).store.ingestion.counters.tables > 0);
  return localOf(cluster, index).data.replica.counters.merged;
}

/** Every value is older than a collected tombstone, and no replica can vouch for it. */
function aged(seed: number): SimCluster {
  const cluster = formed(seed, 3, EARLY_COLLECTION);
  write(cluster, "b/k");
  write(cluster, "gone/k", { body: "", headers: { "X-TTL": "1" } }, 200);
  cluster.waitFor(
    "tombstones are collected",
    () => contentsOf(cluster, 0).records.size === KEYS,
    WAIT_MS_MAX,
  );
  cluster.world.run(2000);
  for (const index of [0, 1, 2]) cluster.clusterOf(index).tombstones.facts.resetOwnedSince();
  return cluster;
}

function agedWithoutVotes(seed: number): void {
  for (const add of [replaceThird, (cluster: SimCluster) => cluster.add()]) {
    const cluster = aged(seed);
    same(mergedCount(cluster, add(cluster)), 0);
  }
}

/** As if the first node had been rolled back unnoticed, to before the keys were deleted. */
function deletedStaysDeleted(seed: number): void {
  const cluster = aged(seed);
  for (const index of [1, 2]) {
    const records = [...recordsAt(cluster, index)].filter(([key]) => key.at(-1)! % 2 === 0);
    cluster.world.runUntil(
      dropRecords(
        localOf(cluster, index),
        records.map(([key, record]) => ({ key, record })),
      ),
    );
  }
  const alive = contentsOf(cluster, 1).records;
  const added = cluster.add({ weight: "3" });
  const isFilled = () => {
    if (!cluster.isStarted(added)) return false;
    const keys = [...contentsOf(cluster, added).records.keys()];
    same(
      keys.filter((key) => !alive.has(key)),
      [],
    );
    return keys.length > 0 && cluster.isOneLayout();
  };
  cluster.waitFor("the node is filled", isFilled, WAIT_MS_MAX);
}

function everyKindInTables(seed: number): void {
  const cluster = formed(seed, 3);
  setBucket(cluster, "events", { expiryEvents: true });
  setBucket(cluster, "strong", { strong: true });
  setBucket(cluster, "two", { n: 2 });
  const headers = { "X-TTL": "1h" };
  write(cluster, "pages/k", { headers });
  write(cluster, "events/k", { headers, body: "small" });
  write(cluster, "strong/k");
  write(cluster, "two/k");
  write(cluster, "counters/k", { method: "PATCH", body: '{"increment":1}' });
  const added = replaceThird(cluster);
  same(mergedCount(cluster, added), 0);
  let reminders = 0;
  EXPIRIES.read(localOf(cluster, added).store, () => void reminders++);
  same(reminders, 2 * KEYS);
}

function crdtsInTables(seed: number): void {
  const cluster = formed(seed, 1);
  write(cluster, "sets/k", { method: "PATCH", body: JSON.stringify({ add: ["x".repeat(250)] }) });
  const added = cluster.add();
  same(mergedCount(cluster, added), 0);
}

function siblingsOfLww(seed: number): void {
  const cluster = formed(seed, 1);
  setBucket(cluster, "b", { blindPut: "sibling" });
  for (const letter of "xy") write(cluster, "b/k", { body: letter.repeat(300) }, 8);
  setBucket(cluster, "b", { conflicts: "lww" });
  const added = cluster.add();
  cluster.quiesce();
  same(
    [...recordsAt(cluster, added)].map(([, record]) => record.length < 600),
    Array(8).fill(true),
  );
}

function shippingBeforeHints(seed: number): void {
  const cluster = formed(seed, 3, { hintReplayDelayMs: "30s" });
  cluster.destroy(2);
  untilDown(cluster);
  write(cluster, "b/k");
  const added = cluster.add({ replace: "n3" });
  const hasAll = () => cluster.isStarted(added) && contentsOf(cluster, added).records.size === KEYS;
  cluster.waitFor("the records are shipped", hasAll, 15_000);
  write(cluster, "b/later", {}, 8);
  cluster.world.run(3000);
  // The removed node gets no further hint, and the change waits for the earlier ones.
  same([cluster.hintCount(), cluster.isOneLayout()], [KEYS, false]);
  cluster.quiesce();
  same(differencesIn(cluster), []);
}

function hintsWithoutRate(seed: number): void {
  const cluster = formed(seed, 3, { memtableBytes: "1MiB", walSegmentBytes: "4MiB" });
  cluster.destroy(2);
  untilDown(cluster);
  write(cluster, "b/k", { body: "x".repeat(50_000) });
  cluster.add({ replace: "n3" });
  cluster.waitFor("the delivery begins", () => cluster.hintCount() < KEYS, WAIT_MS_MAX);
  cluster.waitFor("the hints are delivered", () => cluster.hintCount() === 0, 3000);
}

function limitWhileRunning(seed: number): void {
  const cluster = formed(seed, 1);
  write(cluster, "b/k");
  const { transfers } = localOf(cluster, 0).work;
  const { handover } = cluster.clusterOf(0).ring;
  transfers.bytesPerSecond = 2000;
  cluster.add();
  cluster.waitFor("the transfer begins", () => handover.bytesSent > 0, WAIT_MS_MAX);
  cluster.world.run(10_000);
  ok(handover.bytesSent > 15_000 && handover.bytesSent < 27_000, `${handover.bytesSent} bytes`);
  transfers.bytesPerSecond = 0;
  cluster.waitFor("the transfer ends", () => cluster.isOneLayout(), 10_000);
}

function tombstonesWaitForTables(seed: number): void {
  const cluster = formed(seed, 3, EARLY_COLLECTION);
  const { buckets, store } = localOf(cluster, 2);
  const table = store.ingestion.begin(
    boundsIn(buckets.placeOf(buckets.get("b"), utf8("k0")).partition),
  )!;
  write(cluster, "b/k", {}, 1);
  cluster.request(0, "/v1/kv/b/k0", { method: "DELETE" });
  cluster.world.run(30_000);
  same(contentsOf(cluster, 2).records.size, 1);
  table.close();
  cluster.waitFor("it is collected", () => contentsOf(cluster, 2).records.size === 0, WAIT_MS_MAX);
}

function damagedSender(seed: number): void {
  const cluster = formed(seed, 3);
  write(cluster, "b/k");
  const { store } = localOf(cluster, 0);
  cluster.world.runUntil(store.compact());
  const { index } = store.openTables.at(-1)!;
  for (const [key] of recordsAt(cluster, 0))
    if (key[1]! > 0)
      damageOf(cluster.machines[0]!.disk).flipBit(
        store.tableFiles.at(-1)!,
        8 * index.blockOffset(index.find(key)),
      );
  // The other sender must not ship all partitions first.
  localOf(cluster, 1).work.transfers.bytesPerSecond = 10_000;
  const added = replaceThird(cluster);
  cluster.quiesce();
  ok(store.stats().quarantinedTables > 0);
  same(contentsOf(cluster, added).records.size, KEYS);
}

/** The newest value of a key is destroyed, and an older one survives. */
function lostRange(seed: number): void {
  const world = new SimWorld(seed, { jobs: RANGE_JOBS });
  const machine = world.node("a");
  const { store } = world.runUntil(openStore(machine, { ...SMALL_OPTIONS, level0Trigger: 4 }));
  for (const batch of [new WriteBatch().put(utf8("z"), utf8("kept")), new WriteBatch()])
    world.runUntil(
      store.apply(batch.put(utf8("a"), utf8(`${batch.count}`))).then(() => store.flush()),
    );
  const [newest] = store.tableFiles;
  damageOf(machine.disk).flipBit(newest!, 0);
  const read = () => store.ranges.read("list", boundsOf("a", "zz"), null);
  const damage = world.runUntil(read().catch((thrown) => thrown));
  same(damage.file, newest);
  store.reportDamage(damage);
  world.run(1000);
  same(world.runUntil(read()).visible, [["z", "kept"]]);
}

function compactionBetweenTables(seed: number): void {
  const world = new SimWorld(seed);
  const { clock } = world.node("a");
  const changes = new OneByOne();
  const tables = new SharedTurn(changes);
  const order: string[] = [];
  const job = (name: string, ms: number) => () => clock.sleep(ms).then(() => order.push(name));
  const jobs = [
    tables.run(job("slow", 90)),
    tables.run(job("quick", 10)),
    changes.run(job("compaction", 50)),
  ];
  world.runUntil(Promise.all([...jobs, tables.run(job("later", 10))]));
  same(order, ["quick", "slow", "compaction", "later"]);
}

function dropByRange(seed: number): void {
  const cluster = formed(seed, 3, { tableBytes: "16KiB", blockBytes: "512" });
  const noise = cluster.machines[0]!.random.bytes(4000);
  write(cluster, "b/k", { body: noise }, 240);
  const { store, data } = localOf(cluster, 0);
  cluster.world.runUntil(store.compact());
  const before = { bytes: store.stats().tableBytes, actor: data.replica.name.actor };
  const apply = store.apply.bind(store);
  let writtenKeys = 0;
  store.apply = (batch) => (
    (writtenKeys += batch.keys.filter((key) => key[2] === 0x62).length),
    apply(batch)
  );
  cluster.add();
  cluster.quiesce();
  cluster.world.run(2000);
  same([differencesIn(cluster), writtenKeys], [[], 0]);
  ok(store.stats().tableBytes < 0.9 * before.bytes && data.replica.name.actor !== before.actor);
  const { antiEntropy, view, local } = cluster.clusterOf(0);
  same(
    PARTITIONS.filter((partition) => antiEntropy.trees.held.has(partition)),
    view.held(3),
  );
  ok(PARTITIONS.every((partition) => local.cluster.leftOver.mayStore(partition)));
}

/** @returns the leaves that the Merkle exchanges still had to compare */
function caughtUp(cluster: SimCluster, meanwhile: () => void): number {
  write(cluster, "b/k");
  cluster.world.run(120_000);
  cluster.crash(2);
  untilDown(cluster);
  write(cluster, "b/k", { body: "new" }, KEYS / 2);
  write(cluster, "b/k", { method: "DELETE", body: null }, 8);
  meanwhile();
  cluster.restart(2);
  cluster.quiesce();
  same(differencesIn(cluster), []);
  return cluster.clusterOf(2).antiEntropy.log.totals.leavesDiffering;
}

/** The hints expire long after the writes, so their loss is later than the start of the outage. */
function missedWrites(seed: number): void {
  const cluster = formed(seed, 3, { hintTtlMs: "3m", hintWindowMs: "3m", gossipIntervalMs: "1s" });
  const untilExpired = () =>
    cluster.waitFor("the hints expire", () => cluster.hintCount() === 0, 900_000);
  same(caughtUp(cluster, untilExpired), 0);
}

function exchangeDecides(seed: number): void {
  const cluster = formed(seed, 3, { hintBytesMax: "0", gossipIntervalMs: "1s" });
  const misdate = () => {
    for (const at of [0, 1]) cluster.clusterOf(at).clients.feed.clock.sequenceAbout = () => 2 ** 40;
  };
  ok(caughtUp(cluster, misdate) > 0);
}

function pauseAfterLargeValue(seed: number): void {
  for (const isReceiverLimited of [false, true]) {
    const cluster = formed(seed, 1, { tableBytes: "64KiB" });
    write(cluster, "b/k", {}, 2 * KEYS);
    write(cluster, "a/large", { body: "x".repeat(45_000) }, 2);
    // At this rate, each large value takes 15 s.
    const bytesPerSecond = 3000;
    localOf(cluster, 0).work.transfers.bytesPerSecond = bytesPerSecond;
    const added = cluster.add();
    cluster.waitFor("the node starts", () => cluster.isStarted(added), WAIT_MS_MAX);
    if (isReceiverLimited) localOf(cluster, added).work.transfers.bytesPerSecond = bytesPerSecond;
    cluster.waitFor("the change", () => cluster.clusterOf(0).view.isChanging, WAIT_MS_MAX);
    const [startMs, leastMs] = [
      cluster.nowMs,
      ((2 * KEYS * VALUE.length + 90_000) * 1000) / bytesPerSecond,
    ];
    cluster.waitFor("the transfer ends", () => cluster.isOneLayout(), 1.5 * leastMs);
    ok(cluster.nowMs - startMs > leastMs);
    same(differencesIn(cluster), []);
  }
}

function dataMustFit(seed: number): void {
  const cluster = formed(seed, 4);
  write(cluster, "b/k", { body: new Prng(`${seed}`).bytes(50_000) }, 32);
  cluster.quiesce();
  const { faults, image } = cluster.machines[1]!.disk;
  const leaveRoom = (bytes: number): void => {
    faults.quotaBytes = image.usedBytes() + bytes;
    cluster.world.run(6000);
  };
  const post = (path: string, body: object = {}) =>
    sendJson(cluster, "POST", `/v1/cluster/${path}`, body);
  const changes = [{ id: "n4", action: "leave" }];
  const objection = /Cannot move about \d{3}\.\d KiB to node ..n2/;
  leaveRoom(200_000);
  match(post("nodes/n4/leave").text, objection);
  match(post("layout/stage", { changes }).text, objection);
  match(post("layout/apply", { version: 2 }).text, objection);
  leaveRoom(2_000_000);
  same(JSON.parse(post("layout/preview", { changes }).text).preview.objections, []);
  leaveRoom(200_000);
  same(post("layout/apply", { version: 2, force: true }).status, 202);
  leaveRoom(0);
  match(cluster.request(0, "/v1/cluster/findings").text, /hutch layout revert/);
  const reverted = post("layout/revert");
  same(reverted.status, 200, reverted.text);
}

/** The third node holds some partitions only for the bucket "wide". */
function withFourReplicas(seed: number, keyCount = KEYS): SimCluster {
  const cluster = formed(seed, 4, {
    blockBytes: "512",
    hintBytesMax: "0",
    readMode: "read",
    blockCacheBytes: "0",
  });
  setBucket(cluster, "wide", { n: 4 });
  write(cluster, "wide/k", {}, keyCount);
  cluster.quiesce();
  cluster.world.runUntil(localOf(cluster, 2).store.compact());
  return cluster;
}

function keysOfFourthReplica(cluster: SimCluster): Uint8Array[] {
  const usual = localOf(cluster, 2).view.held(3);
  const keys = Array.from(recordsAt(cluster, 2), ([key]) => key);
  return keys.filter((key) => !usual.includes(partitionIn(key)));
}

/** Damages the blocks with these keys on the third node, whose store is compacted. */
function damageBlocks(cluster: SimCluster, keys: readonly Uint8Array[]): void {
  const { store } = localOf(cluster, 2);
  const { index } = store.openTables.at(-1)!;
  for (const offset of new Set(keys.map((key) => index.blockOffset(index.find(key)))))
    damageOf(cluster.machines[2]!.disk).flipBit(store.tableFiles.at(-1)!, 8 * offset);
}

/** The third node loses the entry of "wide" while it is down. No peer sends it the bucket table before this returns. */
function restartWithoutBuckets(
  cluster: SimCluster,
  whileDown?: () => void,
  whileUp?: () => void,
): void {
  damageBlocks(cluster, [BUCKETS.key("wide")]);
  cluster.crash(2);
  whileDown?.();
  const tables = [0, 1, 3].map((at) => localOf(cluster, at).buckets.table);
  for (const table of tables)
    table.branchHashes = () => {
      throw new HutchError("unavailable", "Cannot compare the buckets: the scene delays it");
    };
  cluster.restart(2);
  cluster.world.run(5000);
  whileUp?.();
  same(localOf(cluster, 2).cluster.copies.all(), [3]);
  for (const table of tables) Reflect.deleteProperty(table, "branchHashes");
}

function expectHealed(cluster: SimCluster): void {
  cluster.waitFor("the damage is healed", () => !hasLosses(cluster), WAIT_MS_MAX);
  cluster.quiesce();
  same(differencesIn(cluster), []);
}

function dropWaitsForBuckets(seed: number): void {
  const cluster = withFourReplicas(seed);
  restartWithoutBuckets(cluster);
  expectHealed(cluster);
}

function healingWaitsForBuckets(seed: number): void {
  const cluster = withFourReplicas(seed);
  damageBlocks(cluster, keysOfFourthReplica(cluster));
  restartWithoutBuckets(cluster);
  expectHealed(cluster);
}

/** The bucket starts empty, because a stored key of an unknown bucket would fail the comparison by itself. */
function catchUpWaitsForBuckets(seed: number): void {
  const cluster = withFourReplicas(seed, 0);
  restartWithoutBuckets(cluster, () => {
    untilDown(cluster);
    write(cluster, "wide/missed");
  });
  cluster.waitFor("the node serves", () => cluster.isServing(2), WAIT_MS_MAX);
  same(contentsOf(cluster, 2).records.size, KEYS);
  expectHealed(cluster);
}

/** The node knows one strong bucket. A lost entry may be that of another, with other groups of keys. */
function recallWaitsForBuckets(seed: number): void {
  const cluster = withFourReplicas(seed);
  setBucket(cluster, "locks", { strong: true });
  const isSilent = (): boolean => localOf(cluster, 2).data.terms.isSilent;
  restartWithoutBuckets(cluster, undefined, () => {
    const { buckets, data } = localOf(cluster, 2);
    cluster.world.runUntil(buckets.merge([localOf(cluster, 0).buckets.entryOf("locks")!]));
    const losePromises = data.state.amendmentAfterDamage(TERMS)!;
    cluster.world.runUntil(losePromises());
    cluster.world.run(3 * ROUND_MS_MAX);
  });
  ok(isSilent());
  cluster.waitFor("the promises are recalled", () => !isSilent(), WAIT_MS_MAX);
}

/** Damage takes the keys of a bucket as their drop begins, so the retry does not find the bucket. */
function failedDropEnds(seed: number): void {
  const cluster = withFourReplicas(seed);
  setBucket(cluster, "other", { n: 4 });
  const { store, cluster: known } = localOf(cluster, 2);
  const keys = keysOfFourthReplica(cluster);
  const { leftOver } = known;
  const begin = leftOver.begin.bind(leftOver);
  leftOver.begin = (partition, bucket) => {
    leftOver.begin = begin;
    begin(partition, bucket);
    damageBlocks(cluster, keys);
  };
  setBucket(cluster, "wide", { n: 3 });
  cluster.world.run(5000);
  ok(store.stats().quarantinedTables > 0);
  setBucket(cluster, "wide", { n: 4 });
  same(differencesIn(cluster), []);
}

/** All others have pushed to the gaining node, whose own report is missing when its disk is lost. */
function newReplicaIsLost(seed: number): void {
  const [gaining, others] = [5, [0, 1, 2, 3, 4]];
  const kinds = { plain: {}, latest: { conflicts: "lww" }, strong: { strong: true } };
  for (const repair of ["remove", "replace"]) {
    const cluster = formed(seed, 6, { partitions: "64" });
    const operator = new SimOperator(cluster);
    const kept = Object.entries(kinds).flatMap(([name, properties]) => {
      setBucket(cluster, name, { ...properties, n: 1 });
      write(cluster, `${name}/k`);
      return Array.from({ length: KEYS }, (_, at) => `k${at}`)
        .filter((key) => cluster.ownersOf(name, key)[0] !== gaining)
        .map((key) => `${name}/${key}`);
    });
    cluster.clusterOf(gaining).layouts.handover.run = async () => false;
    ok(cluster.world.runUntil(operator.reweigh(gaining, 3)));
    const isAloneBehind = (at) =>
      localOf(cluster, at).view.state.trackers.behind("sync", 2).length === 1;
    cluster.waitFor("the others have pushed", () => others.every(isAloneBehind), WAIT_MS_MAX);
    cluster.destroy(gaining);
    untilDown(cluster);
    // The acknowledgements of the next layout cross, and its handover waits for hints.
    cluster.world.network.disturb({ delayMs: 50 });
    const [ackMs, deliveredMs] = [cluster.nowMs + 8000, cluster.nowMs + 15_000];
    for (const { work, data } of others.map((at) => localOf(cluster, at))) {
      work.writes.olderEnded = () => cluster.sleep(Math.max(0, ackMs - cluster.nowMs));
      data.hints.holdsUpTo = async () => cluster.nowMs < deliveredMs;
    }
    if (repair === "remove") ok(cluster.world.runUntil(operator.remove(gaining)));
    else cluster.add({ replace: cluster.names[gaining] });
    const hasEnded = (at) => localOf(cluster, at).view.layouts[0].version > 2;
    cluster.waitFor("the change has ended", () => others.every(hasEnded), WAIT_MS_MAX);
    cluster.quiesce();
    same(
      kept.filter((place) => cluster.request(0, `/v1/kv/${place}`).text !== VALUE),
      [],
    );
  }
}

export const MOVING_SCENARIOS = {
  "old values that no sender vouches for are shipped without a vote on each": agedWithoutVotes,
  "an old value that only its sender has is not shipped past the vote": deletedStaysDeleted,
  "TTLs, expiry events, strong keys, counters and another n all go into tables": everyKindInTables,
  "CRDTs are shipped in tables": crdtsInTables,
  "siblings in a last-write-wins bucket take the ordinary merge": siblingsOfLww,
  "shipping does not wait for hints, and the handover does": shippingBeforeHints,
  "hints that hold up a handover have no rate": hintsWithoutRate,
  "a limit holds, and can be lifted while the transfer runs": limitWhileRunning,
  "a tombstone is not collected while a table of its partition is pending": tombstonesWaitForTables,
  "a sender reports its bad blocks, and the new replica gets every key": damagedSender,
  "a worker names a damaged table, and hides what survives in a lost range": lostRange,
  "tables are written side by side, and a compaction waits for no later one":
    compactionBetweenTables,
  "a former replica frees its space without a delete entry": dropByRange,
  "a returning member fetches what it has missed, and compares no leaf": missedWrites,
  "the Merkle exchange finds what that pass has left out": exchangeDecides,
  "a shipment ends although the limit pauses it for longer than a receiver waits":
    pauseAfterLargeValue,
  "a change is refused if its data cannot fit": dataMustFit,
  "a node with a damaged bucket table drops no replica": dropWaitsForBuckets,
  "a node with a damaged bucket table heals the keys of every factor": healingWaitsForBuckets,
  "a node with a damaged bucket table catches up on every factor": catchUpWaitsForBuckets,
  "a node with a damaged bucket table recalls no promises yet": recallWaitsForBuckets,
  "a bucket can return to a node on which its drop has failed": failedDropEnds,
  "a former replica hands over again if the only new one is lost": newReplicaIsLost,
};

export const NAMED_SCENES: Scenes = {
  "moving replicas": scenariosOf(Object.entries(MOVING_SCENARIOS)),
};
