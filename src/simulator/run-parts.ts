/**
 * The steps of a run that need only the cluster: creating buckets before it, and reading layouts, keys and histories
 * after it.
 */
import { dotText } from "../causality/actor.ts";
import type { History, Operation, Violation } from "../checkers/history.ts";
import { finalRead, propertiesOf } from "./clients.ts";
import type { SimCluster } from "./cluster.ts";
import type { PlannedBucket } from "./plan.ts";

const JSON_BODY = { "Content-Type": "application/json" };
const LINES_MAX = 20;
/** The number of keys whose whole history is printed. */
const STORIES_MAX = 3;
const SPREAD_MS_MAX = 10_000;

/** The buckets that clients use; all nodes know them afterwards. */
export function makeBuckets(cluster: SimCluster, buckets: readonly PlannedBucket[]): void {
  for (const bucket of buckets) {
    const init = { method: "PUT", body: propertiesOf(bucket), headers: JSON_BODY };
    const { status, text } = cluster.request(
      cluster.present[0]!,
      `/v1/buckets/${bucket.name}`,
      init,
    );
    if (status !== 200 && status !== 204) throw cluster.broken(`bucket ${bucket.name}`, text);
  }
  const paths = buckets.map(({ name }) => `/v1/buckets/${name}`);
  // Each node has its own estimate of a size, with its own age.
  const shownAt = (i: number, path: string): object => ({
    ...cluster.json<object>(i, path),
    size: 0,
  });
  const textOf = (i: number): string => JSON.stringify(paths.map((path) => shownAt(i, path)));
  const areKnown = (): boolean => new Set(cluster.present.map(textOf)).size === 1;
  cluster.waitFor("all know the buckets", areKnown, SPREAD_MS_MAX);
}

/** A read at ALL of every key that a client has used. */
export function readAll(cluster: SimCluster, history: History): Operation[] {
  const places = new Map(history.operations.map((own) => [`${own.bucket.name}/${own.key}`, own]));
  return [...places.values()].map(({ bucket, key }) =>
    cluster.world.runUntil(finalRead(cluster, history, bucket, key)),
  );
}

/** The layout as each node reports it. */
export function ringsOf(cluster: SimCluster): Map<string, string> {
  return new Map(
    cluster.present.map((i) => {
      const ring = cluster.json<Ring>(i, "/v1/cluster/ring");
      const owners = ring.partitions.map((own) => own.owners.join());
      return [cluster.names[i]!, `${ring.layoutVersion} ${owners.join(";")}`];
    }),
  );
}

interface Ring {
  readonly layoutVersion: number;
  readonly partitions: readonly { readonly owners: readonly string[] }[];
}

/** Violations, and all that happened to their keys. */
export function storyOf(
  violations: readonly Violation[],
  history: History,
  lastWords: string,
): string {
  const lines = violations
    .slice(0, LINES_MAX)
    .map(({ invariant, message, key }) => `${invariant} ${key}: ${message}`);
  const known = history.byKey();
  const keys = new Set(violations.map(({ key }) => key).filter((key) => known.has(key)));
  const stories = [...keys].slice(0, STORIES_MAX).map((key) => `${key}:\n${history.describe(key)}`);
  return [`${violations.length} violations`, ...lines, ...stories, "logs:", lastWords].join("\n");
}

/** The dots of the values that running nodes keep for the operator. */
export function quarantinedDots(cluster: SimCluster): ReadonlySet<string> {
  const dots = cluster.present
    .filter((i) => cluster.isStarted(i))
    .flatMap((i) => cluster.clusterOf(i).tombstones.suspects.quarantine.list(Infinity))
    .flatMap(({ record }) => record)
    .flatMap(({ actor, values }) => values.map(({ counter }) => dotText(actor, counter)));
  return new Set(dots);
}
