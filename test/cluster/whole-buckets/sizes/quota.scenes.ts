/** Sizes and quotas of each kind of bucket, on four nodes in virtual time. A run throws where one is wrong. */
import { SIZE_AGE_MS } from "../../../../src/cluster/whole-buckets/sizes/local-sizes.ts";
import { ROOM_SHARE } from "../../../../src/cluster/whole-buckets/sizes/quota-account.ts";
import type { BucketSize } from "../../../../src/administration/reports.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import type { Scenes } from "../../../planted/scenes.ts";

export const KINDS = {
  plain: {},
  single: { n: 1, conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: "1MiB" } },
} as const;
const NODES = 4;
const KEYS = 20;
/** With its key, a value has 1,000 bytes. */
const VALUE = "v".repeat(997);
const keyOf = (index: number): string => `k${10 + index}`;

export function expectStatus(
  cluster: SimCluster,
  node: number,
  request: string,
  status: number,
  body?: string,
): void {
  const [method = "", path = ""] = request.split(" ");
  const got = cluster.request(node, `/v1/${path}`, { method, body: body ?? null }).status;
  if (status === 200 ? got >= 300 : got !== status)
    throw cluster.broken(`${request} at node ${node} is ${got}, want ${status}`);
}

/** Waits until all estimates are too old, and asks for a new one. Returns it without its age. */
export function freshSize(cluster: SimCluster, bucket: string, node = 0): BucketSize {
  cluster.world.runUntil(cluster.sleep(2 * SIZE_AGE_MS + 100));
  const answer = cluster.json<{ size: BucketSize }>(node, `/v1/buckets/${bucket}`);
  const { ageMs = 0, ...size } = answer.size;
  if (ageMs > SIZE_AGE_MS) throw cluster.broken(`the size of ${bucket} is ${ageMs} ms old`);
  return size;
}

function expectKeys(cluster: SimCluster, bucket: string, keys: number): void {
  const size = freshSize(cluster, bucket);
  // The size of a cache is its memory.
  const hasBytes = bucket === "cache" ? size.bytes >= keys * 1000 : size.bytes === keys * 1000;
  if (size.keys !== keys || !hasBytes || size.uncounted !== undefined)
    throw cluster.broken(`bucket ${bucket} has ${JSON.stringify(size)}, want ${keys} keys`);
}

export function runQuotas(seed: number | string): void {
  const cluster = new SimCluster(seed, { nodes: NODES }).form();
  for (const [bucket, properties] of Object.entries(KINDS)) {
    const send = (method: string, index: number, status: number): void => {
      const body = method === "PUT" ? VALUE : undefined;
      expectStatus(cluster, index % NODES, `${method} kv/${bucket}/${keyOf(index)}`, status, body);
    };
    expectStatus(cluster, 0, `PUT buckets/${bucket}`, 200, JSON.stringify(properties));
    cluster.world.runUntil(cluster.sleep(1000));
    for (let index = 0; index < 2 * KEYS; index++) send("PUT", index % KEYS, 200);
    expectKeys(cluster, bucket, KEYS);
    expectStatus(cluster, 1, `PATCH buckets/${bucket}`, 200, '{"quotaBytes":15000}');
    for (let index = 0; index < NODES; index++) send("PUT", KEYS + index, 507);
    for (let index = 5; index < KEYS; index++) send("DELETE", index, 200);
    expectKeys(cluster, bucket, 5);
    for (let index = 0; index < NODES; index++) send("PUT", KEYS + index, 200);
    expectAge(cluster, bucket);
  }
  overshoot(cluster);
}

/** The worst case: all nodes have seen the bucket empty, and then one after the other writes until it is refused. */
function overshoot(cluster: SimCluster): void {
  const quotaBytes = 32_000;
  expectStatus(cluster, 0, "PUT buckets/filling", 200, JSON.stringify({ quotaBytes }));
  cluster.world.runUntil(cluster.sleep(1000));
  let bytes = 0;
  const put = (node: number): boolean => {
    const init = { method: "PUT", body: VALUE };
    const isStored =
      cluster.request(node, `/v1/kv/filling/${100 + bytes / 1000}`, init).status < 300;
    if (isStored) bytes += 1000;
    // The write that starts a count passes. Because of the pause, no other one arrives before its end.
    if (bytes > quotaBytes * (1 + ROOM_SHARE) + NODES * 1000)
      throw cluster.broken(`a bucket with a quota of ${quotaBytes} bytes has taken ${bytes}`);
    cluster.world.runUntil(cluster.sleep(SIZE_AGE_MS + 100));
    return isStored;
  };
  for (let node = 0; node < NODES; node++) put(node);
  for (let node = 0; node < NODES; node++) while (put(node));
  if (bytes <= quotaBytes)
    throw cluster.broken(`a bucket is refused at ${bytes} bytes, below its quota`);
}

/** A second node's survey gets the counts that the first one has caused, and must show their age. */
function expectAge(cluster: SimCluster, bucket: string): void {
  freshSize(cluster, bucket, 0);
  cluster.world.runUntil(cluster.sleep(1000));
  const { ageMs = 0 } = cluster.json<{ size: BucketSize }>(1, `/v1/buckets/${bucket}`).size;
  if (ageMs < 1000) throw cluster.broken(`bucket ${bucket} has a size of age ${ageMs}, want 1000`);
}

export const NAMED_SCENES: Scenes = {
  quotas: (seed) => (runQuotas(seed), ""),
};
