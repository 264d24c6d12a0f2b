/** A leader that is up to date asks for no key. Each scene throws where it trusts a copy that it must not trust. */
import assert from "node:assert/strict";
import { utf8 } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { RETRIES_MIN, TERM_STEPS, termOf } from "../../src/causality/timeline.ts";
import { StrongOwners } from "../../src/cluster/keys/strong/owners.ts";
import { StrongCopy, encodedSingle } from "../../src/cluster/keys/strong/strong-copy.ts";
import { YES } from "../../src/cluster/keys/strong/strong-messages.ts";
import { UpToDate } from "../../src/cluster/keys/strong/up-to-date.ts";
import { decodeStored } from "../../src/cluster/local/keyspace/replica-store.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { damageTable, tablesOf } from "../../src/simulator/damage.ts";
import { COLLECTING_KNOBS } from "../../src/simulator/draw-plan.ts";
import { TrustedCopies } from "../../src/simulator/features/trusted-copies.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { type Scenes, scenariosOf } from "../planted/scenes.ts";

const ABSENT = { "If-None-Match": "*" };
const tokenOf = ({ headers }) => Number(headers.get("x-fencing-token"));

/** Three nodes and the keys of one partition, whose leader has written the first of them. */
class Partition {
  readonly cluster: SimCluster;
  readonly trusted: TrustedCopies;
  readonly leader: number;
  readonly successor: number;
  readonly third: number;
  readonly first;
  #number = 0;

  constructor(seed, flags = {}, options = {}) {
    const all = { repairIntervalMs: "1h", ...flags };
    this.cluster = new SimCluster(seed, { nodes: 3, flags: all, ...options }).form();
    this.trusted = new TrustedCopies(this.cluster);
    this.cluster.request(0, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` });
    this.cluster.world.run(1000);
    [this.leader, this.successor, this.third] = this.cluster.ownersOf("s", "first");
    this.first = this.put(this.leader, "first", "1");
    this.cluster.world.run(100);
  }

  placeOf(key, node = this.third) {
    const { buckets } = this.cluster.clusterOf(node).local;
    return buckets.placeOf(buckets.served("s"), utf8(key));
  }

  newKey(): string {
    for (;;) {
      const key = `k${this.#number++}`;
      if (this.placeOf(key).partition === this.placeOf("first").partition) return key;
    }
  }

  send(node, method, key, headers = {}, body?) {
    const init = { method, body, headers: { "X-Timeout": "5s", ...headers } };
    return this.cluster.request(node, `/v1/kv/s/${key}`, init);
  }

  put(node, key, body, headers = {}) {
    return this.send(node, "PUT", key, headers, body);
  }

  /** The number of promise phases that a successful write takes at this node. */
  asksFor(node, key = this.newKey()): number {
    const { counters } = this.cluster.clusterOf(node).clients.strong.leader;
    const before = counters.promisePhases;
    assert.equal(this.put(node, key, "new").status, 204);
    this.cluster.world.run(100);
    return counters.promisePhases - before;
  }

  /** The leader commits a new key without its successor, and dies before it can send it again. */
  writeMissedBySuccessor(): string {
    const { cluster, leader, successor } = this;
    const key = this.newKey();
    const { names, world } = cluster;
    const heal = world.network.partition([names[leader]], [names[successor]]);
    assert.equal(this.put(leader, key, "kept").status, 204);
    cluster.powerLoss(leader);
    heal();
    return key;
  }

  /** Stores a version of a later term, which the leader does not notice. With `promises`, the nodes have voted. */
  storeOfLaterTerm(key, nodes, promises: boolean): number {
    const term = termOf(tokenOf(this.first)) + 5;
    const promised = { term, node: this.cluster.clusterOf(this.successor).local.id };
    for (const node of nodes) {
      const copies = this.copiesAt(node);
      const place = this.placeOf(key, node);
      const model = copies.read(this.placeOf("first", node)).single;
      const record = encodedSingle({ ...model, counter: term * TERM_STEPS + 1 });
      const raised = promises ? promised : undefined;
      this.cluster.world.runUntil(
        copies.store(place, copies.read(place), record, undefined, raised),
      );
    }
    return term * TERM_STEPS + 1;
  }

  copiesAt(node): StrongCopy {
    const { local, antiEntropy } = this.cluster.clusterOf(node);
    return new StrongCopy(local, antiEntropy.trees);
  }

  rootAt(node) {
    return this.copiesAt(node).rootOf(this.placeOf("first", node));
  }

  /** Flushes the node's records, and corrupts them on its disk. */
  damage(node): void {
    const { cluster } = this;
    cluster.waitFor("a flush", () => tablesOf(cluster, node).length > 0, 60_000);
    cluster.world.run(10_000);
    cluster.mayFail.add(node);
    for (const path of tablesOf(cluster, node))
      damageTable(cluster, node, path, "zeroed block", new Prng("damage"));
  }

  expectKept(node, key): void {
    assert.equal(this.put(node, key, "again", ABSENT).status, 412, "the key is created twice");
    assert.deepEqual(this.trusted.violations(), []);
  }
}

function aNewKeyTakesOneRound(seed) {
  const scene = new Partition(seed);
  for (let count = 0; count < 20; count++) assert.equal(scene.asksFor(scene.leader), 0);
  assert.equal(scene.trusted.checkedCount, 20);
}

function aSuccessorHasMissedAWrite(seed) {
  const scene = new Partition(seed);
  const key = scene.writeMissedBySuccessor();
  scene.cluster.world.run(3000);
  scene.asksFor(scene.successor);
  scene.expectKept(scene.successor, key);
  // The refusal has committed the key again, so the next comparison succeeds.
  scene.cluster.world.run(100);
  assert.deepEqual([scene.asksFor(scene.successor), scene.asksFor(scene.successor)], [1, 0]);
}

function aReplicaCrashesBeforeItsTreesAreSaved(seed) {
  const scene = new Partition(seed);
  const { cluster, successor, third } = scene;
  cluster.world.runUntil(cluster.clusterOf(third).antiEntropy.trees.save());
  const key = scene.writeMissedBySuccessor();
  cluster.powerLoss(third);
  cluster.restart(third);
  cluster.waitFor("it serves", () => cluster.isStarted(third) && cluster.isServing(third), 120_000);
  cluster.world.run(3000);
  scene.asksFor(successor);
  scene.expectKept(successor, key);
}

function allNodesRestart(seed) {
  const scene = new Partition(seed);
  const { cluster, leader } = scene;
  const keys = [scene.newKey(), scene.newKey(), scene.newKey()];
  for (const key of keys) scene.asksFor(leader, key);
  for (const node of cluster.present) cluster.powerLoss(node);
  for (const node of cluster.present) cluster.restart(node);
  cluster.quiesce();
  const asks = keys.map((key) => scene.asksFor(leader, key));
  assert.deepEqual(asks, [1, 0, 0]);
  scene.expectKept(leader, "first");
}

function aDeposedLeaderChecksAnAbsentKey(seed) {
  const command = (scene, ...words) =>
    scene.cluster.request(scene.leader, "/redis/s", {
      method: "POST",
      body: JSON.stringify(words),
    });
  const calls = [
    (scene, key) => command(scene, "DEL", key),
    (scene, key) => command(scene, "SET", key, "2", "XX"),
    (scene, key) => command(scene, "EXPIRE", key, "60"),
    (scene, key) =>
      scene.cluster.request(scene.leader, `/v1/touch/s/${key}`, {
        method: "POST",
        headers: { "X-TTL": "1h" },
      }),
    (scene, key) => scene.put(scene.leader, key, "2", { "If-Match": "*" }),
  ];
  for (const call of calls) {
    const scene = new Partition(seed);
    const key = scene.newKey();
    scene.storeOfLaterTerm(key, [scene.successor, scene.third], true);
    const { status, text } = call(scene, key);
    assert.ok(status < 300 && !/"result":(0|null)/.test(text), `HTTP ${status}: ${text}`);
  }
}

/** Its version has an edition of its old term, and wins only if the key has no later version. */
function aDeposedLeadersTokensGrow(seed) {
  for (const isRewritten of [false, true]) {
    const scene = new Partition(seed);
    const { leader, successor, third } = scene;
    const key = scene.newKey();
    const token = scene.storeOfLaterTerm(key, [successor, third], true);
    const written = isRewritten ? key : scene.newKey();
    const deposed = scene.put(leader, written, "deposed", ABSENT);
    assert.equal(deposed.status, isRewritten ? 504 : 204);
    const read = scene.send(third, "GET", written);
    assert.equal(read.text, isRewritten ? "1" : "deposed");
    assert.equal(tokenOf(read), isRewritten ? token : tokenOf(deposed));
    assert.ok(tokenOf(scene.put(third, written, "next")) > Math.max(token, tokenOf(read)));
  }
}

function aLeaderIsCutOff(seed) {
  const scene = new Partition(seed);
  scene.cluster.cutOff([scene.leader]);
  const write = () => scene.put(scene.leader, scene.newKey(), "new", { "X-Timeout": "100ms" });
  assert.equal(write().status, 504);
  scene.cluster.world.run(10);
  assert.equal(write().status, 503);
}

function aRepairDeliversALaterTerm(seed) {
  const scene = new Partition(seed);
  const key = scene.newKey();
  const token = scene.storeOfLaterTerm(key, [scene.leader], false);
  const next = scene.put(scene.leader, key, "2");
  assert.equal(next.status, 204);
  assert.ok(tokenOf(next) > token);
}

function aRetryWasArchivedWithoutTheLeader(seed) {
  const scene = new Partition(seed);
  const { cluster, leader, successor } = scene;
  const key = scene.newKey();
  const write = (node, number) =>
    scene.put(node, key, `${number}`, { "Idempotency-Key": `${number}` });
  cluster.crash(leader);
  const last = 3 * RETRIES_MIN;
  for (let number = 0; number <= last; number++) assert.equal(write(successor, number).status, 204);
  cluster.restart(leader);
  cluster.quiesce();
  cluster.crash(successor);
  cluster.world.run(3000);
  assert.deepEqual([scene.asksFor(leader), scene.asksFor(leader)], [1, 0]);
  assert.equal(write(leader, 0).status, 204);
  assert.equal(scene.send(leader, "GET", key).text, `${last}`);
}

function theLeadersDirectoryIsRestored(seed) {
  const scene = new Partition(seed);
  const { cluster, leader } = scene;
  const image = cluster.machines[leader].disk.image.copy();
  cluster.crash(leader);
  cluster.restart(leader);
  cluster.quiesce();
  const key = scene.newKey();
  scene.asksFor(leader, key);
  cluster.powerLoss(leader);
  cluster.machines[leader].replaceDisk(image);
  cluster.restart(leader);
  cluster.waitFor("it starts", () => cluster.isStarted(leader), 60_000);
  for (let second = 0; second < 15; second++) {
    scene.put(leader, scene.newKey(), "new");
    assert.notEqual(scene.put(leader, key, "again", ABSENT).status, 204);
    cluster.world.run(1000);
  }
  scene.expectKept(leader, key);
}

function theLeaderHasNotNoticedItsDamage(seed) {
  const scene = new Partition(seed, { readMode: "read" });
  const { cluster, leader, successor } = scene;
  const key = scene.newKey();
  scene.asksFor(leader, key);
  // A new term, in which the key is an old one.
  scene.storeOfLaterTerm(scene.newKey(), cluster.present, true);
  cluster.crash(successor);
  cluster.world.run(3000);
  assert.deepEqual([scene.asksFor(leader), scene.asksFor(leader)], [1, 0]);
  cluster.restart(successor);
  cluster.quiesce();
  scene.damage(leader);
  cluster.node(leader).inside.store.releaseMemory();
  assert.notEqual(scene.put(leader, key, "again", ABSENT).status, 204);
  cluster.world.run(30_000);
  assert.ok(cluster.foundDamaged.has(leader), "the damage is found");
  scene.expectKept(leader, key);
}

function aReplicaWithLostRecordsOffersNoRoot(seed) {
  const scene = new Partition(seed);
  const { cluster, leader, third } = scene;
  scene.damage(third);
  // Healing needs both other replicas.
  for (const node of [leader, third]) cluster.crash(node);
  cluster.restart(third);
  cluster.waitFor("it starts", () => cluster.isStarted(third), 60_000);
  const { healer, antiEntropy } = cluster.clusterOf(third);
  cluster.world.runUntil(cluster.send(third, "/v1/admin/scrub", { method: "POST" }));
  cluster.world.run(60_000);
  const partition = healer.report().partitionsLost[0];
  assert.ok(antiEntropy.trees.isTrusted(partition), "its tree has the remaining records");
  assert.equal(antiEntropy.trees.exactRootOf(partition, 3), undefined);
}

function aTreeIsRebuilt(seed) {
  const scene = new Partition(seed);
  const { cluster, leader, third } = scene;
  const built = cluster
    .clusterOf(third)
    .antiEntropy.trees.rebuild(scene.placeOf("first").partition, "test");
  assert.equal(scene.rootAt(third), undefined);
  cluster.world.runUntil(built);
  assert.deepEqual(scene.rootAt(third), scene.rootAt(leader));
}

/** Until both know the factor, one of them may keep a bucket's records in another tree. */
function theReplicationFactorsDiffer(seed) {
  const scene = new Partition(seed);
  const { cluster, third } = scene;
  const before = scene.rootAt(third);
  cluster.request(0, "/v1/buckets/two", { method: "PUT", body: `{"n":2}` });
  cluster.quiesce();
  assert.ok(scene.rootAt(third));
  assert.notDeepEqual(scene.rootAt(third), before);
}

function tombstonesAreCollected(seed) {
  const scene = new Partition(seed, {
    ...COLLECTING_KNOBS,
    gcDelayMs: "12s",
    repairIntervalMs: "2s",
  });
  const { cluster, leader } = scene;
  const token = tokenOf(scene.send(leader, "DELETE", "first"));
  const isGone = (node) =>
    scene.copiesAt(node).read(scene.placeOf("first", node)).stored === undefined;
  cluster.waitFor("the collection", () => cluster.present.every(isGone), 120_000);
  assert.deepEqual([scene.asksFor(leader), scene.asksFor(leader)], [1, 0]);
  const again = scene.put(leader, "first", "again", ABSENT);
  assert.equal(again.status, 204);
  assert.ok(tokenOf(again) > token);
  assert.deepEqual(scene.trusted.violations(), []);
}

/** The checker accepts an absent key after a delete that only repair has spread, and rejects a value that is lost. */
function theCheckerKnowsCollectedKeys(seed) {
  const scene = new Partition(seed, {
    ...COLLECTING_KNOBS,
    gcDelayMs: "12s",
    repairIntervalMs: "2s",
  });
  const { cluster, leader } = scene;
  const [deleted, lost] = [scene.newKey(), scene.newKey()];
  for (const key of [deleted, lost]) scene.asksFor(leader, key);
  const heal = cluster.cutOff([leader]);
  assert.equal(scene.send(leader, "DELETE", deleted, { "X-Timeout": "100ms" }).status, 504);
  cluster.world.run(200);
  heal();
  const isGone = (node) =>
    scene.copiesAt(node).read(scene.placeOf(deleted, node)).stored === undefined;
  cluster.waitFor("the collection", () => cluster.present.every(isGone), 120_000);
  scene.asksFor(leader);
  assert.equal(scene.asksFor(leader, deleted), 0);
  assert.deepEqual(scene.trusted.violations(), []);
  const { internalKey } = scene.placeOf(lost, leader);
  cluster.world.runUntil(
    cluster.node(leader).inside.store.apply(new WriteBatch().delete(internalKey)),
  );
  scene.asksFor(leader, lost);
  const messages = scene.trusted.violations().map(({ message }) => message);
  assert.match(messages.join(), /trusts version 0.*offers a root/);
}

function aMemberRunsThePreviousRelease(seed) {
  const ports = ({ name }) => (name === "n3" ? { parameters: { announcedVersion: 18 } } : {});
  const scene = new Partition(seed, {}, { ports });
  assert.deepEqual([scene.asksFor(scene.leader), scene.asksFor(scene.leader)], [1, 1]);
}

/** Whether the leader is up to date if `meanwhile` happens between its question and the responses. */
function isUpToDateAfter(seed, meanwhile: (scene: Partition) => unknown, reply = YES): boolean {
  const scene = new Partition(seed);
  const { local } = scene.cluster.clusterOf(scene.leader);
  const upToDate = new UpToDate(scene.copiesAt(scene.leader), new StrongOwners(local));
  const lead = {};
  const comparison = upToDate.compare(lead, scene.placeOf("first", scene.leader));
  const { id } = scene.cluster.clusterOf(scene.third).local;
  meanwhile(scene);
  comparison.count(new Map([[id, reply]]));
  return upToDate.holdsFor(lead);
}

function onlyAPromiseCounts(seed) {
  assert.ok(isUpToDateAfter(seed, () => {}));
  assert.ok(!isUpToDateAfter(seed, () => {}, { ...YES, isYes: false }));
}

const endsComparison = (meanwhile) => (seed) => assert.ok(!isUpToDateAfter(seed, meanwhile));

function fillDisk(scene: Partition) {
  const { faults } = scene.cluster.machines[scene.leader].disk;
  faults.failNth("append", 1, "no-space");
  scene.put(scene.leader, "first", "2");
  faults.clearPlanned();
}

function withdrawValue(scene: Partition) {
  const { local, tombstones } = scene.cluster.clusterOf(scene.leader);
  const place = scene.placeOf("first", scene.leader);
  const record = decodeStored(local.store.get(place.internalKey).value.slice());
  scene.cluster.world.runUntil(tombstones.suspects["keeper"].withdraw(place, record, false));
}

/** The handover never ends. */
function beginJoin({ cluster }: Partition) {
  for (const node of cluster.present) cluster.clusterOf(node).ring.handover.run = async () => false;
  cluster.add();
  const isChanging = (node) => cluster.isStarted(node) && cluster.clusterOf(node).view.isChanging;
  cluster.waitFor("the join begins", () => cluster.present.every(isChanging), 60_000);
}

function nothingIsComparedDuringALayoutChange(seed) {
  const scene = new Partition(seed);
  beginJoin(scene);
  const { local } = scene.cluster.clusterOf(scene.leader);
  const upToDate = new UpToDate(scene.copiesAt(scene.leader), new StrongOwners(local));
  assert.equal(upToDate.compare({}, scene.placeOf("first", scene.leader)), undefined);
}

export const UP_TO_DATE = scenariosOf([
  ["a new key takes one round", aNewKeyTakesOneRound],
  ["a successor has missed a write", aSuccessorHasMissedAWrite],
  ["a replica crashes before its trees are saved", aReplicaCrashesBeforeItsTreesAreSaved],
  ["all nodes restart", allNodesRestart],
  ["a deposed leader checks an absent key", aDeposedLeaderChecksAnAbsentKey],
  ["the fencing tokens of a deposed leader grow", aDeposedLeadersTokensGrow],
  ["a leader that is cut off leaves one outcome open", aLeaderIsCutOff],
  ["a repair delivers a later term", aRepairDeliversALaterTerm],
  ["a retry was archived without the leader", aRetryWasArchivedWithoutTheLeader],
  ["the leader's directory is restored", theLeadersDirectoryIsRestored],
  ["the leader has not noticed its damage", theLeaderHasNotNoticedItsDamage],
  ["a replica with lost records offers no root", aReplicaWithLostRecordsOffersNoRoot],
  ["a tree is rebuilt", aTreeIsRebuilt],
  ["the replication factors differ", theReplicationFactorsDiffer],
  ["tombstones are collected", tombstonesAreCollected],
  ["the checker tells a collected key from a lost one", theCheckerKnowsCollectedKeys],
  ["a member runs the previous release", aMemberRunsThePreviousRelease],
  ["only a promise counts", onlyAPromiseCounts],
  ["nothing is compared during a layout change", nothingIsComparedDuringALayoutChange],
  ["a full disk ends a comparison", endsComparison(fillDisk)],
  ["a withdrawn value ends a comparison", endsComparison(withdrawValue)],
  [
    "a pause ends a comparison",
    endsComparison(({ cluster, leader }) => {
      cluster.machines[leader].pause(8000);
      cluster.world.run(9000);
    }),
  ],
  ["a layout change ends a comparison", endsComparison(beginJoin)],
  [
    "damage ends a comparison",
    endsComparison(({ cluster, leader }) =>
      cluster.clusterOf(leader).local.data.state.lost("damage"),
    ),
  ],
  [
    "a changed bucket ends a comparison",
    endsComparison(({ cluster, leader }) =>
      cluster.request(leader, "/v1/buckets/t", { method: "PUT", body: `{"strong":true}` }),
    ),
  ],
]);

export const NAMED_SCENES: Scenes = { "up-to-date leader": UP_TO_DATE };
