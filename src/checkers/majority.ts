/** One faulty node never takes a healthy majority out of service (healthy majority). */
import type { Violation } from "./history.ts";

/** One response of a healthy node, to a readiness probe or to a request that a majority can serve. */
export interface Probe {
  readonly node: string;
  /** The method and the path. */
  readonly request: string;
  readonly atMs: number;
  /** 0 if there was no response. */
  readonly status: number;
  /** The request may depend on the faulty node, and the cluster has not had the time to notice the fault. */
  readonly isExcused: boolean;
}

/** Reports the first failure of each node, and the number of its failures. */
export function checkMajorityServes(probes: readonly Probe[]): Violation[] {
  const failed = probes.filter(
    ({ status, isExcused }) => !isExcused && (status === 0 || status >= 500),
  );
  return [...Map.groupBy(failed, ({ node }) => node)].map(([node, own]) => {
    const { request, status, atMs } = own[0]!;
    const first = `${request} with ${status} at ${Math.round(atMs)} ms`;
    const message = `the healthy node ${node} failed ${own.length} requests, first ${first}`;
    return { invariant: "healthy majority", message, key: "" };
  });
}
