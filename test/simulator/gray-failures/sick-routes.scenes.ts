/** The routes and jobs that involve many keys or all nodes, beside a far or lossy node and at a broken pair. */
import { deepStrictEqual, doesNotMatch, equal, match, ok } from "node:assert/strict";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SickCluster } from "../../support/sick-cluster.ts";
import { NOTICE_MS } from "./sick-node.scenes.ts";
import type { Scenes } from "../../planted/scenes.ts";

const KEYS = Array.from({ length: 12 }, (_, at) => `k${at}`);
const RECORDS = KEYS.map((key) => ({ key, value: "v".repeat(200) }));
const LARGE = "v".repeat(1_100_000);
/** Less than one round trip to the far node. */
const EXTRA_MS_MAX = 50;

/** A client of one node. Each of its requests must be served in full. */
class Visit {
  readonly sim;
  readonly node;
  /** A name that no other visit uses. */
  readonly name;
  saved = "";

  constructor(sim, node: number) {
    this.sim = sim;
    this.node = node;
    this.name = `b${Math.round(sim.nowMs)}`;
  }

  ask(line: string, content?: unknown, type = "application/json"): string {
    const [method, path] = line.split(" ");
    const body = typeof content === "object" ? JSON.stringify(content) : content;
    const { status, text } = this.sim.request(this.node, path, {
      method,
      body,
      headers: { "Content-Type": type },
    });
    ok(status < 300, `${status} ${text}`);
    doesNotMatch(text, /"partial":true|"error":|"status":5|"failed":[1-9]/);
    return text;
  }

  json(line: string, content?: unknown) {
    return JSON.parse(this.ask(line, content));
  }

  redis(...command: string[]) {
    return this.json("POST /redis/plain", command).result;
  }

  restore(bucket: string, query: string): string {
    const nowMs = Math.floor(this.sim.clusterOf(this.node).local.nowMs());
    return this.ask(
      `POST /v1/restore/${bucket}?from=${nowMs}&until=${nowMs}${query}`,
      this.saved,
      "application/octet-stream",
    );
  }

  deletePrefix(): void {
    const path = `/v1/deletions/${this.name}`;
    const { id } = this.json(`POST ${path}?prefix=k`);
    for (let look = 0; look < 200 && this.ask(`GET ${path}/${id}`).includes('"running"'); look++)
      this.sim.world.run(50);
    deepStrictEqual(this.json(`GET /v1/kv/${this.name}`).keys, []);
  }
}

/** It asks every node, once for a bucket. */
const BASELINE = "first import of a state";

type Routes = Record<string, (visit: Visit) => unknown>;

/** A quorum is enough for these, so they keep their speed. */
const QUORUM_ROUTES: Routes = {
  import: (v) => v.ask(`POST /v1/import/${v.name}`, RECORDS),
  listing: (v) => equal(v.json(`GET /v1/kv/${v.name}?values=true`).keys.length, KEYS.length),
  "strong listing": (v) => v.ask("GET /v1/kv/strong"),
  export: (v) => match((v.saved = v.ask(`GET /v1/export/${v.name}`)), /k11/),
  [BASELINE]: (v) =>
    v.ask(
      `POST /v1/import/${v.name}m?mode=merge`,
      v.saved.match(/.*"k0".*/)[0],
      "application/x-ndjson",
    ),
  restore: (v) => match(v.restore(`${v.name}m`, ""), /"restored":11/),
  "import of states": (v) =>
    v.ask(`POST /v1/import/${v.name}m?mode=merge`, v.saved, "application/x-ndjson"),
  "backup of a key": (v) => v.ask(`GET /v1/backup/${v.name}?key=k1`),
  touch: (v) => KEYS.slice(0, 4).map((key) => v.ask(`POST /v1/touch/${v.name}/${key}?ttl=1h`)),
  batch: (v) =>
    v.ask("POST /v1/batch", {
      ops: RECORDS.map((each) => ({ op: "put", bucket: "plain", ...each })),
    }),
  "large PUT": (v) => v.ask("PUT /v1/kv/large/k", LARGE, "text/plain"),
  "large GET": (v) => equal(v.ask("GET /v1/kv/large/k").length, LARGE.length),
  "PUT with a quota": (v) => v.ask("PUT /v1/kv/quota/k", "1"),
  MSET: (v) => v.redis("MSET", ...KEYS.flatMap((key) => [`m${key}`, "1"])),
  MGET: (v) => deepStrictEqual(v.redis("MGET", "mk1", "mk2", "mk3"), ["1", "1", "1"]),
  KEYS: (v) => equal(v.redis("KEYS", "mk*").length, KEYS.length),
  SCAN: (v) => v.redis("SCAN", "0"),
  DEL: (v) => equal(v.redis("DEL", ...KEYS.map((key) => `m${key}`)), KEYS.length),
  EVAL: (v) => equal(v.redis("EVAL", "return redis.call('INCR', KEYS[1])", "1", v.name), 1),
  PUBLISH: (v) => v.redis("PUBLISH", "news", "text"),
};

/** These ask every node, and go on without one that is silent. */
const SURVEY_ROUTES: Routes = {
  "whole restore": (v) => match(v.restore(`${v.name}r`, "&last=true"), /"restored":12/),
  "recovery point"(v) {
    const previous = v.json("POST /v1/backup", {}).marker;
    v.ask(`PUT /v1/kv/${v.name}/k-late`, "1");
    const { marker } = v.json("POST /v1/backup", { previous });
    match(v.ask(`POST /v1/backup/${v.name}`, { marker }), /k-late/);
  },
  "deletion by prefix": (v) => v.deletePrefix(),
  "all buckets": (v) => v.ask("GET /v1/buckets?complete=true"),
  "bucket change": (v) => v.ask(`PATCH /v1/buckets/${v.name}m`, { readOnly: true }),
  "SCRIPT LOAD": (v) => v.redis("SCRIPT", "LOAD", `return '${v.name}'`),
  status: (v) => v.ask("GET /v1/cluster/nodes"),
};

/** These need a response of one certain node, or of each. */
const UNANIMOUS_ROUTES: Routes = {
  "listing with n=1": (v) => equal(v.json("GET /v1/kv/single").keys.length, KEYS.length),
  "new strong bucket": (v) => v.ask(`PUT /v1/buckets/${v.name}s`, { strong: true }),
  "new cache": (v) => v.ask(`PUT /v1/buckets/${v.name}c`, { cache: { bytesMax: 1048576 } }),
  FLUSHDB: (v) => v.ask(`POST /redis/${v.name}c`, ["FLUSHDB"]),
  "deletion of a cache": (v) => v.ask(`DELETE /v1/buckets/${v.name}c`),
  "another node": (v) => v.sim.names.map((name) => v.ask(`GET /v1/admin/storage?node=${name}`)),
  "script everywhere"(v) {
    const hash = v.redis("SCRIPT", "LOAD", `return 'all ${v.name}'`);
    for (const node of v.sim.present) new Visit(v.sim, node).redis("EVALSHA", hash, "0");
  },
  reports(v) {
    for (const path of [
      "cluster/nodes",
      "cluster/findings",
      "cluster/scale",
      "admin/hints",
      "buckets/quota",
      "caches",
    ])
      doesNotMatch(
        v.ask(`GET /v1/${path}`),
        /"uncounted":(true|\[")|"silent":\["|node-not-checked/,
      );
  },
  "messages everywhere": (v) => match(v.ask("GET /metrics"), /^hutch_channels_dropped_total 0$/m),
};

function prepared(seed: number, nodes: number): SickCluster {
  const cluster = new SickCluster(seed, { nodes });
  cluster.kinds = ["PUT", "PUT of 2 KB", "GET"];
  cluster.callsPerSecond = 40;
  const visit = new Visit(cluster.sim, 0);
  const buckets = {
    large: { valueBytesMax: 2 ** 30 },
    quota: { quotaBytes: 2 ** 30 },
    single: { n: 1 },
  };
  for (const [name, properties] of Object.entries(buckets))
    visit.ask(`PUT /v1/buckets/${name}`, properties);
  cluster.run(4000);
  visit.ask("POST /v1/import/single", RECORDS);
  return cluster;
}

/** Returns the duration of each route, and adds the failures to `wrong`. */
function tour(
  cluster: SickCluster,
  node: number,
  routes: Routes,
  wrong: string[],
): Map<string, number> {
  const { sim } = cluster;
  const visit = new Visit(sim, node);
  const durations = new Map<string, number>();
  for (const [name, route] of Object.entries(routes)) {
    const startMs = sim.nowMs;
    try {
      route(visit);
    } catch (thrown) {
      wrong.push(`${name} on ${sim.names[node]}: ${String(thrown).slice(0, 400)}`);
    }
    const ms = Math.round(sim.nowMs - startMs);
    durations.set(name, ms);
    // Links are measured by their traffic.
    cluster.run(Math.min(ms, 3000));
  }
  return durations;
}

function networkReport({ sim }: SickCluster, node: number): string {
  const visit = new Visit(sim, node);
  const { findings, farNodes = [] } = visit.json("GET /v1/cluster/findings");
  return [
    ...findings
      .filter(({ code }) => /lossy|pair|unreachable/.test(code))
      .map(({ code, nodes }) => `${code} ${nodes}`),
    ...farNodes.map((name) => `far ${name}`),
    ...visit
      .json("GET /v1/cluster/nodes")
      .nodes.flatMap(({ id, slow }) => (slow ? `slow ${id}` : [])),
  ].join(", ");
}

export function runRoutesBesideSick(seed: number, failure: string, nodes = 3): string {
  const cluster = prepared(seed, nodes);
  const { sim } = cluster;
  const wrong: string[] = [];
  const usual = tour(cluster, 0, QUORUM_ROUTES, wrong);
  // Listings prefer this node while all are healthy.
  const [firstId] = cluster.local(0).view.owners(0, 3);
  const sick = sim.present.find((index) => cluster.local(index).id === firstId);
  const [name, client] = [sim.names[sick], (sick + 1) % nodes];
  cluster.sicken([sick], failure);
  cluster.run(NOTICE_MS);
  const report = networkReport(cluster, client);
  if (report !== (failure === "far" ? `far ${name}` : `node-lossy ${name}, slow ${name}`))
    wrong.push(`the operator sees "${report}"`);
  const routes = { ...QUORUM_ROUTES, ...SURVEY_ROUTES, ...(failure === "far" && UNANIMOUS_ROUTES) };
  const beside = tour(cluster, client, routes, wrong);
  for (const [route, usualMs] of usual)
    if (route !== BASELINE && beside.get(route) > usualMs + EXTRA_MS_MAX)
      wrong.push(`${route} takes ${beside.get(route)} ms instead of ${usualMs}`);
  return wrong.join("\n");
}

export function runRoutesAtBrokenPair(seed: number, nodes = 3): string {
  const cluster = prepared(seed, nodes);
  const wrong: string[] = [];
  cluster.sim.world.network.partition(["n1"], ["n2"]);
  cluster.run(NOTICE_MS);
  const report = networkReport(cluster, 0);
  if (report !== "pair-broken n1,n2") wrong.push(`the operator sees "${report}"`);
  for (const node of [0, 1])
    tour(cluster, node, { ...QUORUM_ROUTES, ...SURVEY_ROUTES, ...UNANIMOUS_ROUTES }, wrong);
  if (!/^hutch_peer_relayed_total [1-9]/m.test(cluster.sim.request(0, "/metrics").text))
    wrong.push("no metric counts the relayed requests");
  return wrong.join("\n");
}

/** Each job that packs pages outlasts the silence after which a receiver abandons a shipment. */
export function runSlowPacking(seed: number): string {
  const sim = new SimCluster(`packing/${seed}`, {
    nodes: 1,
    flags: { repairIntervalMs: "1h" },
  }).form();
  sim.request(0, "/v1/kv/b/k", { method: "PUT", body: "x".repeat(4000) });
  const { transfers } = sim.clusterOf(0).local.work;
  const timed = transfers.timed.bind(transfers);
  transfers.timed = (work) => timed(work).finally(() => sim.sleep(12_000));
  const added = sim.add();
  sim.world.run(40_000);
  return sim.node(added).inside.store.ingestion.counters.tables > 0 ? "" : "no page was taken";
}

export function runSickRoutes(seed: number): string {
  return (
    runSlowPacking(seed) ||
    runRoutesBesideSick(seed, "far") ||
    runRoutesAtBrokenPair(seed, seed % 2 === 0 ? 5 : 3) ||
    runRoutesBesideSick(seed, "wrong MTU")
  );
}

export const NAMED_SCENES: Scenes = {
  "sick routes": (seed) => runSickRoutes(seed),
};
