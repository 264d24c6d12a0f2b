/** Scans beside a replica that is slow, but responds. */
import { deepStrictEqual as same, ok } from "node:assert";
import { EMPTY_BYTES, utf8Text } from "../../../src/base/bytes.ts";
import { checkPages } from "../../../src/checkers/scans.ts";
import { FIRST_PAGE } from "../../../src/quorum/operation.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { pageOrFailure } from "../../../src/simulator/scanning.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";
import { store } from "./lean-page-scenes.ts";

const KEYS = Array.from({ length: 60 }, (_, i) => `g/${100 + i}`);
const BUCKETS = ["plain", "strong", "plain:grouped"];

/** Each node is slow in turn, while its neighbour lists each bucket twenty times at once. */
function listBesideColdDisk(seed: number, nodes: number): void {
  const flags = { readMode: "read", blockCacheBytes: "0", blockBytes: "512" };
  const cluster = new SimCluster(`slow source/${seed}`, { nodes, flags }).form();
  const { world } = cluster;
  const headers = { "Content-Type": "application/json" };
  cluster.request(0, "/v1/buckets/strong", { method: "PUT", headers, body: '{"strong":true}' });
  for (const bucket of BUCKETS)
    for (const key of KEYS)
      cluster.request(0, `/v1/kv/${bucket}/${key}`, { method: "PUT", body: key.repeat(60) });
  world.runUntil(Promise.all(cluster.present.map((i) => cluster.node(i).inside.store.flush())));
  const list = async (node: number, bucket: string) => {
    const startMs = cluster.nowMs;
    const page = pageOrFailure(await cluster.send(node, `/v1/kv/${bucket}?prefix=g/&values=1`));
    const failure = typeof page === "string" ? page : "";
    if (failure === "")
      same(
        page.keys.map(({ key }) => key),
        KEYS,
      );
    return { bucket, startMs, endMs: cluster.nowMs, failure };
  };
  for (const slow of cluster.present) {
    const { disk } = cluster.machines[slow]!;
    disk.faults.cold = { fetchMs: { min: 300, max: 300 } };
    for (const bucket of BUCKETS) {
      disk.pageCache!.evictAll();
      const pages = Array.from({ length: 20 }, () => list((slow + 1) % nodes, bucket));
      same(checkPages(world.runUntil(Promise.all(pages), 120_000)), []);
    }
    world.run(5000);
    disk.faults.cold = undefined;
  }
}

function threeNodes() {
  const cluster = new ScriptedCluster(3);
  const [a] = cluster.nodes;
  const keys = KEYS.slice(0, 12);
  // The listing node has missed all writes.
  cluster.run(store(cluster.nodes.slice(1), keys, "v"));
  a.clients.listing.pageKeysMax = 2;
  return { cluster, a, keys };
}

export const SLOW_SOURCE_SCENES = {
  "a spare replaces a replica whose cold reads take 300 ms"(seed: number) {
    for (const nodes of [3, 4]) listBesideColdDisk(seed, nodes);
  },
  "a slow replica is read again when its spare dies"() {
    const { cluster, a, keys } = threeNodes();
    const asked = [];
    cluster.intercept = ({ request, to }) => {
      if (!("keysMax" in request)) return undefined;
      asked.push(to);
      if (to === asked[0]) return 400;
      return asked.length > 3 ? 60_000 : undefined;
    };
    const exported = cluster.run(Array.fromAsync(a.clients.listings.export("demo", EMPTY_BYTES)));
    same(
      exported.map(({ key }) => utf8Text(key)),
      keys,
    );
    ok(asked[1] !== asked[0] && asked.lastIndexOf(asked[0]) > 3);
  },
  "a slow replica stays if its spare has lost keys"() {
    const { cluster, a, keys } = threeNodes();
    let slow;
    cluster.intercept = ({ request, to }) =>
      "keysMax" in request && to === (slow ??= to) ? 400 : undefined;
    const damaged = { kind: "scan", entries: [], hasMore: false, isIncomplete: true };
    cluster.tamper = (reply, { to }) => (reply.kind === "scan" && to !== slow ? damaged : reply);
    const page = cluster.run(a.clients.listings.list("demo", FIRST_PAGE));
    same([page.keys.map(({ key }) => utf8Text(key)), page.isPartial], [keys, false]);
  },
};
