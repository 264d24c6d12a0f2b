/**
 * PUTs as `hutch/client` sends them, with a token, a content type and a TTL, on keys that have had two coordinators.
 *
 * Each key is first written while its first replica is down, and again after that node is back. The causal contexts of
 * a sample of keys must name two nodes, before the measurement.
 */
import { join } from "node:path";
import { ByteReader } from "../../src/base/encoding/byte-reader.ts";
import { KEY_BYTES, KEY_TEXT, type Protocol } from "../../src/load/protocol.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { type Cluster, complaintAboutAcks, urlOf } from "../support/clusters.ts";
import { idempotentProtocol } from "../support/idempotent-protocol.ts";
import { type Comparison, type Pair, SIDES, SIDE_NAMES } from "./comparison.ts";
import { VALUE_BYTES, closedLoop, fill, writeEachKey } from "./loads.ts";
import { until } from "../../test/harness/until.ts";

/** Those of `put` for a key that the handle has not read, with those that `fetch` adds. */
const CLIENT_HEADERS = [
  "X-Attempt: first",
  "X-TTL: 3600",
  "Content-Type: image/png",
  "Connection: keep-alive",
  `User-Agent: Bun/${Bun.version}`,
  "Accept: */*",
  "Accept-Encoding: gzip, deflate, br, zstd",
];
const IDEMPOTENCY_KEY_LENGTH = 32;
const SAMPLE_COUNT = 200;
/** A node that has just returned may leave a few writes to the same second coordinator. */
const TWO_NODES_SHARE_MIN = 0.95;
const RETURN_MS_MAX = 45_000;
/** The version and two fingerprints, as in `src/causality/context-token.ts`. */
const CONTEXT_HEAD_BYTES = 9;

type Credentials = { Authorization: string };

export async function clientPuts(comparison: Comparison): Promise<void> {
  const { plan } = comparison;
  const directory = temporaryDirectory("tokens");
  const [file, out] = [join(directory, "tokens.json"), join(directory, "app.token")];
  const main = join(plan.checkouts[1], "src", "cli", "main.ts");
  const flags = ["--id", "app", "--role", "read,write", "--file", file, "--out", out];
  await Bun.$`${process.execPath} ${main} token create ${flags}`.quiet();
  const headers = { Authorization: `Bearer ${(await Bun.file(out).text()).trim()}` };
  const lines = [`Authorization: ${headers.Authorization}`, ...CLIENT_HEADERS];
  const protocol = idempotentProtocol("bench", VALUE_BYTES, lines, IDEMPOTENCY_KEY_LENGTH);
  const clusters = await comparison.startBoth(3, ["--auth-tokens", file], headers);
  await Promise.all(clusters.map((cluster) => failOver(cluster, headers, protocol, plan.keyCount)));
  const isPrepared = (): Promise<boolean> => haveTwoCoordinators(clusters, headers, plan.keyCount);
  // A node that has just returned may not coordinate its keys yet.
  const deadlineMs = performance.now() + RETURN_MS_MAX;
  do await fill(plan, clusters, protocol);
  while (!(await isPrepared()) && performance.now() < deadlineMs);
  const puts = closedLoop(plan, "write", { protocol });
  await comparison.warmUp("client", clusters, puts);
  if (!(await isPrepared()))
    throw new Error("Cannot measure: too few keys have had two coordinators");
  const slices = await comparison.alternate("client", clusters, puts);
  comparison.addRates("client", "1.5x", slices);
}

async function failOver(
  cluster: Cluster,
  headers: Credentials,
  protocol: Protocol,
  keyCount: number,
): Promise<void> {
  for (const [index, keys] of (await keysByFirstReplica(cluster, headers, keyCount)).entries()) {
    await cluster.kill(index);
    const write = (at: number): Buffer => protocol.write(keys[at]!);
    await writeEachKey(cluster.targets.toSpliced(index, 1), { ...protocol, write }, keys.length);
    cluster.restart(index);
    const complaint = async (): Promise<string | undefined> =>
      (await cluster.isReady(index)) ? complaintAboutAcks(cluster.targets, headers) : "not ready";
    await until(`n${index + 1} is back`, complaint, (why) => why === undefined, RETURN_MS_MAX);
  }
}

async function keysByFirstReplica(
  cluster: Cluster,
  headers: Credentials,
  keyCount: number,
): Promise<number[][]> {
  const keys = cluster.targets.map((): number[] => []);
  let next = 0;
  const lookUp = async (): Promise<void> => {
    for (let key = next++; key < keyCount; key = next++) {
      const text = await (await get(cluster, headers, "cluster/ring?key=", key)).text();
      // The nodes are named n1, n2 and n3, and listed in their order of preference.
      keys[Number(/"n(\d)"/.exec(text)?.[1]) - 1]!.push(key);
    }
  };
  await Promise.all(Array.from({ length: 16 }, lookUp));
  return keys;
}

async function get(
  { targets }: Cluster,
  headers: Credentials,
  route: string,
  key: number,
): Promise<Response> {
  const url = `${urlOf(targets[0]!)}/v1/${route}bench/${`${key}`.padStart(KEY_BYTES, KEY_TEXT)}`;
  const response = await fetch(url, { headers });
  if (response.status >= 400) throw new Error(`Cannot get "${url}": ${await response.text()}`);
  return response;
}

async function haveTwoCoordinators(
  clusters: Pair<Cluster>,
  headers: Credentials,
  keyCount: number,
): Promise<boolean> {
  for (const side of SIDES) {
    let [twoCount, moreCount] = [0, 0];
    for (let i = 0; i < SAMPLE_COUNT; i++) {
      const response = await get(
        clusters[side],
        headers,
        "kv/",
        Math.floor((i * keyCount) / SAMPLE_COUNT),
      );
      await response.bytes();
      const nodeCount = nodeCountIn(response.headers.get("X-Causal-Context") ?? "");
      if (nodeCount === 2) twoCount++;
      if (nodeCount > 2) moreCount++;
    }
    const finding = `${twoCount} of ${SAMPLE_COUNT} keys have had two coordinators, and ${moreCount} more than two`;
    console.log(`${SIDE_NAMES[side]}: ${finding}`);
    if (twoCount + moreCount < TWO_NODES_SHARE_MIN * SAMPLE_COUNT) return false;
  }
  return true;
}

/** The number of nodes in the version vector, which follows the greatest timestamp. */
function nodeCountIn(context: string): number {
  const reader = new ByteReader(Buffer.from(context, "base64url"), CONTEXT_HEAD_BYTES);
  reader.varint();
  return reader.varint();
}
