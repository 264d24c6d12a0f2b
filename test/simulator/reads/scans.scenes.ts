/** Listings and exports during which the replicas change. */
import { deepStrictEqual as same } from "node:assert";
import { EMPTY_BYTES, utf8, utf8Text } from "../../../src/base/bytes.ts";
import { FIRST_PAGE } from "../../../src/quorum/operation.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";
import { comparePages } from "../../cluster/whole-buckets/listing/joined-pages.ts";
import { LEAN_PAGE_SCENES } from "./lean-page-scenes.ts";
import { compareGroupedPages } from "../../cluster/whole-buckets/listing/grouped-pages.ts";
import { GROUPED_BUCKET_SCENES } from "./grouped-bucket-scenes.ts";
import { SLOW_SOURCE_SCENES } from "./slow-source-scenes.ts";
import type { Scenes } from "../../planted/scenes.ts";

const KEYS = Array.from({ length: 60 }, (_, i) => `${100 + (i >> 1)}/${i & 1}`);

function setProperties(cluster: SimCluster, properties: object): void {
  const init = {
    method: "PUT",
    body: JSON.stringify(properties),
    headers: { "Content-Type": "application/json" },
  };
  same(cluster.request(0, "/v1/buckets/demo", init).status < 300, true);
}

function grow(cluster: SimCluster): void {
  cluster.add();
  cluster.add();
}

/** Two exports wait in the middle of the bucket, until the former replicas have dropped their keys. */
function exportsAcross(
  seed: number,
  nodes: number,
  properties: object,
  change: (cluster: SimCluster) => void,
): void {
  const cluster = new SimCluster(`scans/${seed}`, { nodes }).form();
  const { world } = cluster;
  setProperties(cluster, properties);
  for (const key of KEYS)
    same(cluster.request(0, `/v1/kv/demo/${key}`, { method: "PUT", body: "v" }).status, 204);
  const readers = [0, 1].map((node) => {
    const { listing, listings } = cluster.clusterOf(node).clients;
    listing.pageKeysMax = 3;
    const keys = listings.export("demo", EMPTY_BYTES, node === 0)[Symbol.asyncIterator]();
    return { keys, first: world.runUntil(keys.next()).value };
  });
  change(cluster);
  cluster.quiesce();
  world.run(6000);
  for (const { keys, first } of readers) {
    const all = [first, ...world.runUntil(Array.fromAsync(keys))];
    same(
      all.map(({ key }) => utf8Text(key)),
      KEYS,
    );
  }
}

export const SCAN_SCENES: Record<string, (seed: number) => void> = {
  ...LEAN_PAGE_SCENES,
  ...GROUPED_BUCKET_SCENES,
  ...SLOW_SOURCE_SCENES,
  "an export is whole while three nodes grow to five": (seed) => exportsAcross(seed, 3, {}, grow),
  "an export of a strong bucket is whole then too": (seed) =>
    exportsAcross(seed, 3, { strong: true }, grow),
  "an export is whole while n falls from 3 to 1": (seed) =>
    exportsAcross(seed, 3, {}, (cluster) => setProperties(cluster, { n: 1 })),
  "an export is whole while the only replica leaves": (seed) =>
    exportsAcross(seed, 4, { n: 1 }, (cluster) => {
      cluster.world.runUntil(new SimOperator(cluster).leave(3));
      cluster.waitFor("the node has left", () => cluster.gone.has(3), 60_000);
    }),
  "one page goes on under the new layout, in both directions and by groups"() {
    const cluster = new ScriptedCluster(3);
    const [a] = cluster.nodes;
    for (const key of KEYS) a.put(key, "v", { level: "ALL" });
    a.clients.listing.pageKeysMax = 1;
    cluster.intercept = ({ request }) => ("keysMax" in request ? 400 : undefined);
    const list = async (isReverse: boolean, delimiter: string) => {
      const request = { ...FIRST_PAGE, isReverse, delimiter: utf8(delimiter) };
      const { keys, prefixes, isPartial } = await a.clients.listings.list("demo", request);
      const names = [...keys.map(({ key }) => key), ...prefixes].map((name) => utf8Text(name));
      const wanted = [...new Set(KEYS.map((key) => (delimiter === "" ? key : key.slice(0, -1))))];
      same(
        [isReverse ? names.reverse() : names, isPartial, a.local.view.readLayout.version],
        [wanted, false, 2],
      );
    };
    const pages = Promise.all([list(false, ""), list(true, ""), list(false, "/"), list(true, "/")]);
    cluster.pass(1000);
    setProperties(cluster.sim, { n: 1 });
    cluster.run(pages);
  },
  "only a serving replica of the partition responds"() {
    const cluster = new ScriptedCluster(4);
    const [a, b, c, outsider] = cluster.walk("k");
    const bits = 1 << cluster.address("k").partition;
    const range = {
      lower: EMPTY_BYTES,
      upper: EMPTY_BYTES,
      isReverse: false,
      keysMax: 1,
      bytesMax: 1,
    };
    const scan = {
      kind: "range",
      content: "records",
      expiredByMs: 0,
      reader: "",
      digested: new Uint8Array(0),
      bucket: "demo",
      partitions: Uint8Array.of(bits, bits >> 8),
      ...range,
    };
    c.beginSyncing();
    same(
      [c, b, outsider].map((node) => node.ask(scan, a).kind),
      ["failed", "scan", "failed"],
    );
  },
};

export async function runScans(seed: number): Promise<string> {
  await compareGroupedPages(seed, 3 + (seed % 3));
  await comparePages(seed, 3 + (seed % 3));
  for (const scene of Object.values(SCAN_SCENES)) scene(seed);
  return "";
}

export const NAMED_SCENES: Scenes = {
  scans: (seed) => runScans(seed),
};
