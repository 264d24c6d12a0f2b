/**
 * The closed family of errors that `hutch` throws.
 *
 * Every error has a stable `code` (those of docs/reference/rest.md, and the start-up codes below), says whether a retry
 * can help (`retry`), and carries its own data. A table in this file maps each code to an HTTP status, and one in
 * `cli/console/exit-codes.ts` maps it to an exit code.
 *
 * Messages read: attempted action, value in quotes, colon, current state, desired state; no final period.
 */

/** `safe`: nothing was done, try again. `safe-with-idempotency-key`: the outcome is unknown. `no`: it cannot work. */
export type Retry = "safe" | "safe-with-idempotency-key" | "no";

/** The codes that REST clients can see. Frozen: clients match on them. */
export const REST_CODES = [
  "bad-key",
  "bad-key-encoding",
  "bad-bucket",
  "bad-consistency",
  "bad-ttl",
  "bad-timeout",
  "bad-context",
  "context-mismatch",
  "bad-json",
  "unknown-field",
  "bad-cursor",
  "bad-session",
  "bad-property",
  "bad-request",
  "unauthenticated",
  "forbidden",
  "key-not-found",
  "no-such-route",
  "no-such-job",
  "no-such-snapshot",
  "method-not-allowed",
  "not-acceptable",
  "body-timeout",
  "too-many-siblings",
  "wrong-type",
  "too-old",
  "layout-conflict",
  "would-underreplicate",
  "duplicate-node-id",
  "node-alive",
  "no-such-bucket",
  "bucket-not-empty",
  "kind-not-chosen",
  "too-many-buckets",
  "link-conflict",
  "read-only",
  "snapshot-conflict",
  "precondition-failed",
  "value-too-large",
  "key-too-long",
  "unsupported-encoding",
  "unsupported-media-type",
  "range-not-satisfiable",
  "wrong-cluster",
  "idempotency-mismatch",
  "rate-limited",
  "metadata-too-large",
  "internal",
  "data-corrupt",
  "not-implemented",
  "unavailable",
  "absence-unproven",
  "session-unsatisfied",
  "overloaded",
  "shutting-down",
  "clock-skew",
  "write-indeterminate",
  "read-timeout",
  "disk-full",
  "cache-full",
  "quota-exceeded",
] as const;

/** The status and title of each of `REST_CODES`. This file does not read it, so the client's bundle omits it. */
export const PROBLEM_KINDS = {
  "bad-key": { status: 400, title: "Key not allowed" },
  "bad-key-encoding": { status: 400, title: "Key not decodable" },
  "bad-bucket": { status: 400, title: "Bucket name not allowed" },
  "bad-consistency": { status: 400, title: "Consistency not possible" },
  "bad-ttl": { status: 400, title: "Time to live not possible" },
  "bad-timeout": { status: 400, title: "Timeout not possible" },
  "bad-context": { status: 400, title: "Causal context not readable" },
  "context-mismatch": { status: 400, title: "Causal context of another key or cluster" },
  "bad-json": { status: 400, title: "JSON not acceptable" },
  "unknown-field": { status: 400, title: "Unknown field" },
  "bad-cursor": { status: 400, title: "Cursor not readable" },
  "bad-session": { status: 400, title: "Session not readable" },
  "bad-property": { status: 400, title: "Bucket property not possible" },
  "bad-request": { status: 400, title: "Request not possible" },
  unauthenticated: { status: 401, title: "Not authenticated" },
  forbidden: { status: 403, title: "Not allowed" },
  "key-not-found": { status: 404, title: "Key not found" },
  "no-such-route": { status: 404, title: "No such route" },
  "no-such-job": { status: 404, title: "No such job" },
  "no-such-snapshot": { status: 404, title: "No such snapshot" },
  "method-not-allowed": { status: 405, title: "Method not allowed" },
  "not-acceptable": { status: 406, title: "Not available in an acceptable form" },
  "body-timeout": { status: 408, title: "Request body too slow" },
  "too-many-siblings": { status: 409, title: "Too many siblings" },
  "wrong-type": { status: 409, title: "Value of another type" },
  "too-old": { status: 410, title: "Too long ago" },
  "layout-conflict": { status: 409, title: "Layout changed meanwhile" },
  "would-underreplicate": { status: 409, title: "Too few replicas would remain" },
  "duplicate-node-id": { status: 409, title: "Node id in use" },
  "node-alive": { status: 409, title: "Node is alive" },
  "no-such-bucket": { status: 409, title: "No such bucket" },
  "bucket-not-empty": { status: 409, title: "Bucket not empty" },
  "kind-not-chosen": { status: 409, title: "Kind of bucket not chosen" },
  "too-many-buckets": { status: 409, title: "Too many buckets" },
  "link-conflict": { status: 409, title: "Link not possible" },
  "read-only": { status: 409, title: "Bucket is read-only here" },
  "snapshot-conflict": { status: 409, title: "Snapshot not possible now" },
  "precondition-failed": { status: 412, title: "Precondition failed" },
  "value-too-large": { status: 413, title: "Body too large" },
  "key-too-long": { status: 414, title: "Key too long" },
  "unsupported-encoding": { status: 415, title: "Content encoding not supported" },
  "unsupported-media-type": { status: 415, title: "Content type not supported" },
  "range-not-satisfiable": { status: 416, title: "Range outside of the value" },
  "wrong-cluster": { status: 421, title: "Request misdirected" },
  "idempotency-mismatch": { status: 422, title: "Idempotency key used for another request" },
  "rate-limited": { status: 429, title: "Too many requests" },
  "metadata-too-large": { status: 431, title: "Metadata too large" },
  internal: { status: 500, title: "Internal error" },
  "data-corrupt": { status: 500, title: "Stored data damaged" },
  "not-implemented": { status: 501, title: "Not implemented" },
  unavailable: { status: 503, title: "Not available" },
  "absence-unproven": { status: 503, title: "Absence not proven" },
  "session-unsatisfied": { status: 503, title: "Session not satisfied" },
  overloaded: { status: 503, title: "Overloaded" },
  "shutting-down": { status: 503, title: "Shutting down" },
  "clock-skew": { status: 503, title: "Clock skew" },
  "write-indeterminate": {
    status: 504,
    title: "Write outcome unknown",
  },
  "read-timeout": { status: 504, title: "Read timed out" },
  "disk-full": { status: 507, title: "Disk full" },
  "cache-full": { status: 507, title: "Cache full" },
  "quota-exceeded": { status: 507, title: "Bucket quota exceeded" },
} as const;

/** The codes whose default `retry` is `safe`. */
const SAFE_CODES: readonly ErrorCode[] = [
  "body-timeout",
  "rate-limited",
  "unavailable",
  "absence-unproven",
  "session-unsatisfied",
  "overloaded",
  "shutting-down",
  "clock-skew",
  "read-timeout",
  "disk-full",
  "cache-full",
];

/** Codes that end a start or stop a running process; each has an exit code. */
export const PROCESS_CODES = [
  "usage",
  "bad-config",
  "node-unreachable",
  "port-in-use",
  "data-dir-in-use",
  "data-dir-unusable",
  "permission-denied",
  "data-refused",
  "io-error",
  "disk-stuck",
] as const;

/** Codes that only the client library throws. */
export const CLIENT_CODES = ["siblings", "bad-value", "lease-lost"] as const;

/** Codes that only nodes send to each other. Clients see them as `internal`. */
export const PEER_CODES = ["not-owner", "bad-dot", "suspect-state"] as const;

export type RestCode = (typeof REST_CODES)[number];
export type ProcessCode = (typeof PROCESS_CODES)[number];
export type ClientCode = (typeof CLIENT_CODES)[number];
export type PeerCode = (typeof PEER_CODES)[number];
export type ErrorCode = RestCode | ProcessCode | ClientCode | PeerCode;

/** The default `retry` of a code; `no` for codes that REST clients never see. */
export function retryOf(code: ErrorCode): Retry {
  if (code === "write-indeterminate") return "safe-with-idempotency-key";
  return SAFE_CODES.includes(code) ? "safe" : "no";
}

export interface HutchErrorOptions {
  /** Overrides the default of the code. */
  readonly retry?: Retry;
  /** Machine-readable facts, shown to the client as members of the problem document. */
  readonly data?: Readonly<Record<string, unknown>>;
  readonly cause?: unknown;
}

/** The base and, for most codes, the only class; a subclass exists only where a caller handles it differently. */
export class HutchError extends Error {
  override readonly name: string = "HutchError";
  declare readonly code: ErrorCode;
  declare readonly retry: Retry;
  declare readonly data: Readonly<Record<string, unknown>>;

  constructor(code: ErrorCode, message: string, options: HutchErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retry = options.retry ?? retryOf(code);
    this.data = options.data ?? {};
  }
}

/** Stored bytes fail their checksum. Such a key is never reported as absent, and the bytes are never returned. */
export class CorruptionError extends HutchError {
  override readonly name = "CorruptionError";
  /** File name inside the data directory. */
  readonly file: string;
  /** Byte offset of the damage, or -1 where the file as a whole is wrong. */
  readonly offset: number;

  constructor(message: string, file: string, offset: number, cause?: unknown) {
    super("data-corrupt", message, { data: { file, offset }, cause });
    this.file = file;
    this.offset = offset;
  }
}

/** Returns the result of `work`, or `undefined` if it throws an error of this kind. */
export function attempt<Result>(
  kind: abstract new (...parts: never[]) => Error,
  work: () => Result,
): Result | undefined {
  try {
    return work();
  } catch (thrown) {
    if (thrown instanceof kind) return undefined;
    throw thrown;
  }
}

/** The message of anything that was thrown. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? thrown.message : String(thrown);
}
