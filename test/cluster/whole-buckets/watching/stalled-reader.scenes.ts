/**
 * A reader stalls in its catch-up, when only its own node has reported. That node then receives keys in a layout change,
 * and leaves them to the other replicas to report. A lower replication factor takes the keys from those.
 *
 * Invariant: the reader gets every key when it reads on.
 */
import { NODE_PARAMETERS } from "../../../../src/cluster/local/node/node-parameters.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../../src/simulator/operator.ts";
import type { Scenes } from "../../../planted/scenes.ts";
import { listen } from "../../../support/listen.ts";

const LINES = { headers: { Accept: "application/x-ndjson" } };
const KEYS = 200;

/** Returns what is wrong, or "" for nothing. */
export function runStalledReader(seed: number, properties = {}, valueBytes = 1): string {
  const cluster = new SimCluster(`stalled reader/${seed}`, {
    nodes: 4,
    // Larger values are then shipped as tables.
    flags: { driftMaxMs: "1s", tableBytes: "16KiB" },
    ports: () => ({ parameters: { ...NODE_PARAMETERS, watchQueueKeys: 8 } }),
  }).form();
  const send = (method, path, body) => {
    const { status, text } = cluster.request(0, path, { method, body });
    if (status >= 300) throw cluster.broken(`${method} ${path}`, text);
  };
  send("PUT", "/v1/buckets/b", JSON.stringify(properties));
  cluster.quiesce();
  const keys = Array.from({ length: KEYS }, (_, at) => `k${at}`);
  for (const key of keys) send("PUT", `/v1/kv/b/${key}`, "v".repeat(valueBytes));
  cluster.world.run(10_000);

  // Two readers share the requests of their catch-ups.
  const readers = [0, 1].map(() => {
    const missing = new Set(keys);
    const pieces = listen(cluster, 0, "/v1/watch/b?since=10m", LINES);
    const take = (text) => {
      for (const line of text.trim().split("\n")) missing.delete(JSON.parse(line).key);
    };
    take(cluster.world.runUntil(pieces.next()).value);
    const readOn = async () => {
      for await (const text of pieces) take(text);
    };
    return { missing, readOn };
  });
  cluster.world.run(3000);
  if (!cluster.world.runUntil(new SimOperator(cluster).reweigh(0, 3))) return "no new weight";
  cluster.quiesce();
  send("PATCH", "/v1/buckets/b", '{"n":1}');
  cluster.quiesce();
  cluster.world.run(10_000);

  let failure = "";
  for (const { readOn } of readers) readOn().catch((thrown) => (failure = String(thrown)));
  cluster.world.run(20_000);
  const missed = Math.max(...readers.map(({ missing }) => missing.size));
  return failure || (missed === 0 ? "" : `a reader misses ${missed} of ${KEYS} keys`);
}

export const NAMED_SCENES: Scenes = {
  "stalled reader": (seed) => runStalledReader(seed),
};
