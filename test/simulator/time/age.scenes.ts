/**
 * Keys grow old. In each kind of bucket, each kind of write has one key, and writes it again and again over slow links.
 * In between, nodes restart and are replaced. Every write succeeds at once, no record grows with the number of its
 * writes, and a backup of each key restores in another cluster.
 */
import { deepStrictEqual as same, ok } from "node:assert";
import { decodeRecord } from "../../../src/causality/record.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { contentsOf } from "../../../src/simulator/contents.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import { lengthenVector } from "../../support/long-vector.ts";
import {
  AgedKey,
  BLIND_WRITES,
  LISTED_WRITES,
  PLAIN_WRITES,
  UPDATES,
  type Write,
} from "./aged-key.ts";

export const WRITES_IN_CI = 300;
const DISTANCE_MS = 25;
const READ_EVERY = 20;
/** Nodes and their incarnations account for fewer. One entry for each tenth write would exceed it. */
const ENTRIES_MAX = 24;
/** The values are small, but a record of a strong bucket remembers up to 48 retries. */
const RECORD_BYTES_MAX = 4096;
const NOTICE_MS = 8000;
const FLAGS = { partitions: "16" };

const ALL_WRITES = { ...PLAIN_WRITES, ...BLIND_WRITES, ...LISTED_WRITES, ...UPDATES };

interface Kind {
  readonly properties: object;
  readonly writes: Record<string, Write>;
  readonly isLinked?: boolean;
}

/** Each hundredth value lies in chunks. */
const putLarge: Write = (key) =>
  key.put(`${key.age}`.repeat(key.age % 100 === 99 ? 600_000 : 1), {
    ...key.ifUnchanged,
    ...key.context,
  });
const LARGE = { valueBytesMax: 64 * 1024 * 1024 };

export const KINDS: Record<string, Kind> = {
  ordinary: { properties: { strong: false, ...LARGE }, writes: { ...ALL_WRITES, large: putLarge } },
  "blind puts as siblings": {
    properties: { strong: false, blindPut: "sibling" },
    writes: { ...PLAIN_WRITES, ...UPDATES },
  },
  lww: {
    properties: { conflicts: "lww" },
    writes: { ...PLAIN_WRITES, ...BLIND_WRITES, ...LISTED_WRITES },
  },
  strong: { properties: { strong: true, ...LARGE }, writes: { ...ALL_WRITES, large: putLarge } },
  cache: {
    properties: { cache: { bytesMax: "1MiB" } },
    writes: { ...PLAIN_WRITES, ...BLIND_WRITES, ...UPDATES },
  },
  linked: { properties: { strong: false }, writes: ALL_WRITES, isLinked: true },
};

type Upset = (cluster: SimCluster) => void;

const restartEach: Upset = (cluster) => {
  for (const node of cluster.present) {
    cluster.world.runUntil(cluster.stop(node));
    cluster.restart(node);
    cluster.quiesce();
  }
};

const crashEach: Upset = (cluster) => {
  for (const node of cluster.present) {
    cluster.powerLoss(node);
    cluster.restart(node);
    cluster.quiesce();
  }
};

const replaceDisk: Upset = (cluster) => {
  cluster.crash(1);
  cluster.machines[1]!.replaceDisk();
  cluster.world.run(NOTICE_MS);
  cluster.restart(1, { replace: cluster.names[1]! });
};

const replaceNode: Upset = (cluster) => {
  cluster.add();
  cluster.quiesce();
  cluster.destroy(2);
  cluster.world.run(NOTICE_MS);
  ok(cluster.world.runUntil(new SimOperator(cluster).remove(2, { force: true })));
};

const UPSETS = [restartEach, crashEach, replaceDisk, replaceNode];

function declare(cluster: SimCluster, properties: object): SimCluster {
  const body = JSON.stringify(properties);
  same(cluster.request(0, `/v1/buckets/${SHOP}`, { method: "PUT", body }).status, 200);
  cluster.world.run(2000);
  return cluster;
}

/** The first cluster takes the writes. */
function clustersFor({ properties, isLinked }: Kind, seed: number): readonly SimCluster[] {
  if (isLinked)
    return new LinkedClusters(`age/${seed}`, ["eu", "us"], FLAGS).link(properties).sides;
  return [declare(new SimCluster(`age/${seed}`, { nodes: 3, flags: FLAGS }).form(), properties)];
}

function moveApart({ world, names }: SimCluster): void {
  world.network.distanceMs = DISTANCE_MS;
  for (const from of names)
    for (const to of names) world.network.path(from, to).oneWayMs = DISTANCE_MS / 2;
}

async function writeUntil(key: AgedKey, write: Write, age: number): Promise<void> {
  const { present } = key.cluster;
  while (key.age < age) {
    key.node = present[key.age % present.length]!;
    await write(key);
    if (++key.age % READ_EVERY === 0) await key.expectValue();
  }
}

function expectSmallRecords(cluster: SimCluster): void {
  for (const node of cluster.present)
    for (const { place, bytes } of contentsOf(cluster, node).records.values()) {
      if (!place.startsWith(`${SHOP}/`)) continue;
      const record = Uint8Array.fromHex(bytes);
      const { length } = decodeRecord(record);
      ok(length <= ENTRIES_MAX, `${place} has ${length} entries`);
      ok(record.length <= RECORD_BYTES_MAX, `${place} has ${record.length} bytes`);
    }
}

function expectValuesAt(cluster: SimCluster, keys: readonly AgedKey[]): void {
  for (const { name, value, age } of keys) {
    const copy = Object.assign(new AgedKey(cluster, SHOP, name), { value, age });
    cluster.world.runUntil(copy.expectValue());
  }
}

/** Saves the keys, and restores them in a new cluster. */
function expectRestorable(keys: readonly AgedKey[], properties: object): void {
  const { cluster } = keys[0]!;
  const lines = keys.map(({ name }) => cluster.request(0, `/v1/backup/${SHOP}?key=${name}`));
  const body = lines.flatMap(({ status, text }) => (status === 404 ? [] : text)).join("");
  const savedMs = Math.floor(cluster.machines[0]!.clock.wallMs());
  const other = new SimCluster(`${cluster.seed}/restored`, { nodes: 1, flags: FLAGS }).form();
  other.world.run(cluster.nowMs);
  const headers = { "Content-Type": "application/octet-stream" };
  const path = `/v1/restore/${SHOP}?from=${savedMs}&until=${savedMs}`;
  const { text } = declare(other, properties).request(0, path, { method: "POST", headers, body });
  same(JSON.parse(text).errors, []);
  expectValuesAt(other, keys);
}

export function growOld(kind: Kind, seed: number, count: number): void {
  const clusters = clustersFor(kind, seed);
  const [cluster, far] = clusters as [SimCluster, SimCluster?];
  const { world } = cluster;
  const isCache = "cache" in kind.properties;
  moveApart(cluster);
  const keys = Object.keys(kind.writes).map((name) => new AgedKey(cluster, SHOP, name));
  const forAll = (act: Write) => world.runUntil(Promise.all(keys.map(act)), count * 1000);
  for (let stage = 0; stage <= UPSETS.length; stage++) {
    const age = ((stage + 1) * count) / (UPSETS.length + 1);
    forAll((key) => writeUntil(key, kind.writes[key.name]!, age));
    expectSmallRecords(cluster);
    UPSETS[stage]?.(cluster);
    cluster.quiesce();
    for (const key of keys) key.node = 0;
    // A cache forgets the keys of a node that restarts.
    if (isCache) forAll(async (key) => (await key.read()) ?? (key.value = undefined));
    forAll((key) => key.expectValue());
  }
  if (far !== undefined) {
    expectValuesAt(far, keys);
    expectSmallRecords(far);
  }
  if (!isCache) expectRestorable(keys, kind.properties);
  same(
    clusters.flatMap(({ failures }) => failures),
    [],
  );
}

/** Keys whose version vectors are long already take every write, with contexts that fit, and can be restored. */
export function continueOldKeys(seed: number): void {
  for (const kind of [KINDS["ordinary"]!, KINDS["lww"]!]) {
    const [cluster] = clustersFor(kind, seed) as [SimCluster];
    const keys = Object.keys(kind.writes).map((name) => new AgedKey(cluster, SHOP, name));
    const forAll = (act: Write) => cluster.world.runUntil(Promise.all(keys.map(act)));
    forAll((key) => writeUntil(key, kind.writes[key.name]!, 1));
    for (const { name } of keys) lengthenVector(cluster, SHOP, name);
    forAll((key) => key.expectValue());
    forAll((key) => writeUntil(key, kind.writes[key.name]!, 10));
    forAll((key) => key.expectValue());
    expectRestorable(keys, kind.properties);
  }
}

export const NAMED_SCENES: Scenes = {
  "old keys": (seed) => (continueOldKeys(seed), ""),
  age: scenariosOf(
    Object.entries(KINDS).map(([name, kind]) => [
      name,
      (seed) => growOld(kind, seed, WRITES_IN_CI),
    ]),
  ),
};
