/** One corrupt replica of three refuses no request, whichever node receives it and whichever call meets the damage. */
import { expect } from "bun:test";
import { tablesOf } from "../../../src/simulator/damage.ts";
import { damageOf } from "../../support/disk-damage.ts";
import { codeOf, formed, get, post, put } from "../../support/sim-requests.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

const KEYS = Array.from({ length: 30 }, (_, at) => `k${at + 10}`);
/** The values fill many blocks. */
const VALUE = "1".repeat(3000);
const DAMAGED = 1;
/** Only a request finds the damage. */
const FLAGS = { gcDelayMs: "1h", scrubIntervalMs: "1h", repairIntervalMs: "1m" };

const posting = (body: string, headers = {}) => ({ method: "POST", body, headers });
const putting = (headers = {}) => ({ method: "PUT", body: "2", headers });

/** Each call has its request for a key, and the value of the key afterwards. */
const CALLS = {
  get: [(key) => [`/v1/kv/b/${key}`], VALUE],
  listing: [(key) => [`/v1/kv/b?prefix=${key}`], VALUE],
  put: [(key) => [`/v1/kv/b/${key}`, putting({ "Idempotency-Key": key })], "2"],
  "conditional put": [(key) => [`/v1/kv/b/${key}`, putting({ "If-Match": "*" })], "2"],
  delete: [(key) => [`/v1/kv/b/${key}`, { method: "DELETE" }], undefined],
  touch: [(key) => [`/v1/touch/b/${key}`, posting("", { "X-TTL": "7200" })], VALUE],
  command: [(key) => ["/redis/b", posting(`["APPEND","${key}","2"]`)], `${VALUE}2`],
  "import of values": [(key) => ["/v1/import/b", posting(`key,value\n${key},2\n`)], "2"],
  "import of an export": [
    (key, lines) => ["/v1/import/b", posting(lines.find((line) => line.includes(`"${key}"`)))],
    VALUE,
  ],
};

function damagedCluster(seed: string, properties: object) {
  const cluster = formed(seed, { flags: FLAGS });
  cluster.request(0, "/v1/buckets/b", {
    method: "PUT",
    body: JSON.stringify({ strong: false, ...properties }),
  });
  cluster.world.run(1000);
  for (const key of KEYS) expect(put(cluster, 0, key, VALUE, { "X-TTL": "3600" }).status).toBe(204);
  const exported = cluster.request(0, "/v1/export/b").text.split("\n");
  post(cluster, DAMAGED, "/v1/admin/flush");
  cluster.world.run(2000);
  // A restart empties the block cache.
  cluster.crash(DAMAGED);
  cluster.restart(DAMAGED);
  cluster.waitFor(
    "it is back",
    () => cluster.isStarted(DAMAGED) && cluster.isServing(DAMAGED),
    10_000,
  );
  cluster.world.run(1000);
  const { disk } = cluster.machines[DAMAGED];
  for (const path of tablesOf(cluster, DAMAGED)) damageOf(disk).flipBits(path, 64);
  return { cluster, disk, exported };
}

const BUCKETS = [{}, { strict: true }, { strong: true }];

export const CASES = Object.keys(CALLS).flatMap((call) =>
  BUCKETS.flatMap((properties) =>
    [false, true].map((areAside) => ({ call, properties, areAside })),
  ),
);

type Case = (typeof CASES)[number];

/** For example "put", or "touch, strong, aside". */
const nameOf = ({ call, properties, areAside }: Case): string =>
  [call, ...Object.keys(properties), ...(areAside ? ["aside"] : [])].join(", ");

/** Throws at a violation. */
export function runDamagedReplica(seed: number, { call, properties, areAside }: Case): void {
  const [requestFor, valueAfter] = CALLS[call];
  const { cluster, disk, exported } = damagedCluster(`damaged ${call} ${seed}`, properties);
  for (const index of areAside ? cluster.present : []) {
    const { local } = cluster.clusterOf(index);
    local.cluster.aside.set(local.id, { untilMs: Infinity });
  }
  const sent = KEYS.map((key, at) => cluster.send(at % 3, ...requestFor(key, exported)));
  const answers = cluster.world.runUntil(Promise.all(sent));
  cluster.world.run(1000);
  expect([...disk.image.visible.keys()].join()).toContain(".corrupt");
  for (const [at, { status, text }] of answers.entries()) {
    const read = get(cluster, DAMAGED, KEYS[at]);
    const value = read.status === 404 ? undefined : read.text;
    // The damage ends the terms of that node, as a crash would, so a write in flight has an unknown outcome.
    if (status === 504 && "strong" in properties) expect([VALUE, valueAfter]).toContain(value);
    else expect([status < 300, value], text).toEqual([true, valueAfter]);
    expect(text).not.toMatch(/"failed":[1-9]|"partial":true/);
  }
  expect(answers.filter(({ status }) => status === 504).length).toBeLessThan(KEYS.length / 3);
}

/** The intact replicas are down. They will heal the corrupt one, so the client is told to retry. */
export function onlyCorruptReplicaIsUp(seed: number): void {
  const { cluster, disk } = damagedCluster(`damaged alone ${seed}`, {});
  for (const index of cluster.present)
    if (index !== DAMAGED) cluster.world.runUntil(cluster.stop(index));
  cluster.world.run(1000);
  const init = putting({ "X-Consistency": "ONE" });
  const sent = KEYS.map((key) => cluster.send(DAMAGED, `/v1/kv/b/${key}`, init));
  const refused = cluster.world.runUntil(Promise.all(sent)).filter(({ status }) => status !== 204);
  cluster.world.run(1000);
  expect([...disk.image.visible.keys()].join()).toContain(".corrupt");
  expect([...new Set(refused.map(codeOf))]).toEqual(["503 unavailable"]);
}

export const NAMED_SCENES: Scenes = {
  "only a damaged replica": (seed) => (onlyCorruptReplicaIsUp(seed), ""),
  "damaged replica": scenariosOf(
    CASES.map((each) => [nameOf(each), (seed) => runDamagedReplica(seed, each)]),
  ),
};
