/**
 * `cluster.json` beside the data of a local cluster: the state that its next start needs. A corrupt
 * file counts as absent.
 */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../base/errors.ts";
import { LOCAL_NODES_MAX, type NodePlan, PORT_MAX, numberOf } from "./cluster-plan.ts";

const FILE = "cluster.json";
/** The port for data that records none. Earlier versions used it by default. */
const PEER_BASE_PORT = 7101;

export interface ClusterMemory {
  /** The number of nodes that the cluster was scaled to; absent if it never was. */
  readonly nodes?: number | undefined;
  /**
   * Numbers up to `nodes` that were removed from the cluster, and are not started unless the user
   * requests them.
   */
  readonly removed?: readonly number[];
  /** Nodes know each other by their ports. */
  readonly peerBasePort?: number;
}

export function recall(dataDir: string): ClusterMemory {
  const json: unknown = attempt(Error, () => JSON.parse(readFileSync(join(dataDir, FILE), "utf8")));
  const { nodes, removed, peerBasePort } = Object(json) as Partial<Record<string, unknown>>;
  const hasData = existsSync(join(dataDir, "n1"));
  return {
    ...(isWithin(nodes, LOCAL_NODES_MAX) && { nodes }),
    ...(Array.isArray(removed) && {
      removed: removed.filter((each) => isWithin(each, LOCAL_NODES_MAX)),
    }),
    ...(hasData && { peerBasePort: PEER_BASE_PORT }),
    ...(isWithin(peerBasePort, PORT_MAX) && { peerBasePort }),
  };
}

export function remember(dataDir: string, news: ClusterMemory): void {
  const { removed = [], ...rest } = { ...recall(dataDir), ...news };
  const text = `${JSON.stringify({ ...rest, ...(removed.length > 0 && { removed }) })}\n`;
  writeFileSync(join(dataDir, FILE), text);
}

/** The cluster has exactly these nodes now. */
export function rememberNodes(dataDir: string, plans: readonly NodePlan[]): void {
  const numbers = plans.map(numberOf);
  const nodes = Math.max(...numbers);
  const all = Array.from({ length: nodes }, (_, index) => index + 1);
  remember(dataDir, { nodes, removed: all.filter((number) => !numbers.includes(number)) });
}

export function forget(dataDir: string): void {
  rmSync(join(dataDir, FILE), { force: true });
}

function isWithin(value: unknown, max: number): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 1 && (value as number) <= max;
}
