/** The input and the result of one run. Both cross the border of its namespace as JSON. */
export const USUAL_KINDS = [
  "get",
  "put",
  "patch",
  "delete",
  "put-if",
  "incr",
  "strong-put",
  "strong-get",
  "cache",
  "all",
  "publish",
  "client-patch",
  "client-update",
] as const;
export const KINDS = [...USUAL_KINDS, "put-keyed", "hot-incr", "few-incr"] as const;
export type KindName = (typeof KINDS)[number];

export const ZONE_COUNT = 3;
export const CLIENT_PORT = 7001;
export const PEER_PORT = 7101;

export interface Plan {
  /** The fault hits the leader of `etcd`, and a follower of `etcd-follower`. */
  readonly store: "hutch" | "etcd" | "etcd-follower";
  /** The checkout of each node by its index. A node without one runs this checkout. */
  readonly checkouts: readonly string[];
  /** Every node runs it instead of a checkout. */
  readonly executable?: string;
  readonly fault: string;
  readonly kinds: readonly KindName[];
  readonly nodeCount: number;
  readonly roundTripMs: number;
  /** Of each kind. */
  readonly ratePerSecond: number;
  readonly healthySeconds: number;
  readonly onsetSeconds: number;
  /** The nodes have to find the fault without calls. */
  readonly isOnsetIdle?: boolean;
  readonly settledSeconds: number;
  /** etcd gets TLS and a token, which hutch always has. */
  readonly isEtcdSecure?: boolean;
  /** Of all kinds together, if not the usual number. */
  readonly warmupCalls?: number;
  /** It keeps the logs of the nodes. */
  readonly logDirectory: string;
}

export type Phase = "healthy" | "onset" | "settled";

/** Latencies include the calls that failed. */
export interface Figures {
  readonly calls: number;
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly longestMs: number;
  /** By error code. */
  readonly failures: Readonly<Record<string, number>>;
}

export interface Aside {
  readonly node: string;
  readonly cause: string;
  /** From the end of the healthy phase. */
  readonly atSeconds: number;
}

export interface Result {
  readonly kinds: Readonly<Record<string, Partial<Record<Phase, Figures>>>>;
  readonly asides: readonly Aside[];
  /** Lost writes, wrong values and counts that were given twice. */
  readonly violations: readonly string[];
  /** The first message for each kind and error code, and what the fault reports. */
  readonly notes: readonly string[];
}

export const hostsUpTo = (count: number): number[] =>
  Array.from({ length: count }, (_, index) => index + 1);
export const zoneOf = (host: number): number => ((host - 1) % ZONE_COUNT) + 1;
