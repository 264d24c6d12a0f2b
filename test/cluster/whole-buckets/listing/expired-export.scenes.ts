/** Exports with trimmed values meet a wrong clock. */
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import type { Scenes } from "../../../planted/scenes.ts";

export const WAYS = ["import", "restore"] as const;

/** Throws unless the request succeeds. */
export function ask(cluster: SimCluster, request: string, body?: string, headers = {}): string {
  const [method = "", path = ""] = request.split(" ");
  const { status, text } = cluster.request(0, `/v1/${path}`, {
    method,
    body: body ?? null,
    headers,
  });
  if (status > 300 || /"failed":[1-9]/.test(text)) throw cluster.broken(request, text);
  return text;
}

export function load(cluster: SimCluster, way: string, bucket: string, lines: string): void {
  const nowMs = cluster.clusterOf(0).local.nowMs();
  const [query, type] =
    way === "import" ? ["", "x-ndjson"] : [`?from=${nowMs}&until=${nowMs}`, "octet-stream"];
  ask(cluster, `POST ${way}/${bucket}${query}`, lines, { "Content-Type": `application/${type}` });
}

/** What is wrong, "" for nothing. */
export function runExpiredExports(seed: number): string {
  return withWrongClock(seed);
}

/** Two nodes have no majority that could outvote a clock. */
function withWrongClock(seed: number): string {
  const cluster = new SimCluster(seed, { nodes: 2 }).form();
  ask(cluster, "PUT kv/b/k", "alive", { "X-TTL": "1h" });
  const { trusted } = cluster.clusterOf(1).local.time;
  const nowMs = trusted.nowMs.bind(trusted);
  trusted.nowMs = () => nowMs() + 2 * 3_600_000;
  if (!ask(cluster, "GET export/b").includes("alive")) return "a replica's clock hides a value";
  const early = cluster.request(1, "/v1/export/b").text;
  if (!early.includes('"deleted"')) return "the wrong clock has trimmed nothing";
  trusted.nowMs = nowMs;
  for (const way of WAYS) {
    load(cluster, way, "b", early);
    if (cluster.request(0, "/v1/kv/b/k").text !== "alive") return `the ${way} destroys a value`;
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  "expired exports": (seed) => runExpiredExports(seed),
};
