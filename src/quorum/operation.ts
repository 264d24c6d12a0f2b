/**
 * The types of one client operation: the requests to a coordinator, and its results.
 *
 * The REST API (which knows headers) and the cluster (which knows replicas) share this file, and neither imports the
 * other. The callee takes ownership of the bytes that it receives. Returned bytes may be views on storage, and are
 * valid only until the receiver's next `await`, so the receiver must copy or send them at once.
 */
import { assert } from "../base/assert.ts";
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { Age } from "../base/collections/recent-reads.ts";
import type { TraceContext } from "../base/telemetry/trace-context.ts";
import { NO_METADATA } from "../causality/payload.ts";
import type { LargeValue } from "../causality/large-value.ts";
import type { Consistency } from "./consistency.ts";

/** `X-Meta-*`: names in lower case without the prefix, in the order given. */
export type Metadata = readonly (readonly [name: string, value: string])[];

/** One value or tombstone of a key. */
export interface Sibling {
  /** `actor.counter` in text form; names this value in `?dot=`. */
  readonly dot: string;
  /** Hybrid logical clock of the write (`causality/hlc.ts`). */
  readonly hlc: number;
  readonly isDeleted: boolean;
  /** True for a CRDT, which `PATCH` changes. */
  readonly isMerged?: boolean;
  /** The approximate size of `value` if its first use computes it, or else 0. */
  readonly deferredBytes?: number;
  /** Empty for a tombstone and for a `large` value. */
  readonly value: Uint8Array;
  /** The location of a value that is stored in chunks (`KeyApi.readLarge`). */
  readonly large?: LargeValue | undefined;
  /** "" when none was given. */
  readonly contentType: string;
  /** "" when none was given. */
  readonly contentEncoding: string;
  readonly meta: Metadata;
  /** Unix milliseconds; 0 for never. */
  readonly expiresAtMs: number;
}

/**
 * Out of `n` replicas: how many responded, were primary replicas, are covered by a hint, and have the write on disk.
 */
export interface ReplyCounts {
  readonly n: number;
  readonly ok: number;
  readonly primary: number;
}
export interface AckCounts extends ReplyCounts {
  readonly hinted: number;
  readonly durable: number;
}

/** The state of a key after a read or a write. */
export interface KeyState {
  /**
   * The distinct values in descending LWW order. Tombstones are included if there is also a live value, and an expired
   * value appears as a tombstone. The list is empty if nothing is stored. If all entries are tombstones, the key is
   * absent.
   */
  readonly siblings: readonly Sibling[];
  /** True when the key is absent because of a deletion or expiry. */
  readonly isTombstone: boolean;
  /** True when it is absent because its last value has expired, even beside a concurrent deletion. */
  readonly hasExpired?: boolean;
  /** The opaque causal context that covers the whole state, in base64url; "" if the key was never seen. */
  readonly context: string;
  /** Hash of the full context, without quotes; "" when the key was never seen. */
  readonly etag: string;
  readonly conflictMode: "siblings" | "lww";
  /** Concurrent values that this operation's LWW merge dropped. */
  readonly conflictDropped: number;
  /** The fencing token of a strong key, which grows with each write. It is absent or 0 for all other keys. */
  readonly fencingToken?: number;
}

/**
 * The phases in which an operation may wait: for back-pressure of the local storage, other nodes, or the local disk.
 */
export type WaitPhase = "admission" | "forward" | "replicas" | "sync" | "repair";

/** Observes the waits of a slow operation. */
export interface WaitObserver {
  /** Waits shorter than this many ms need not be reported. */
  readonly tellingMs: number;
  /** @param node the node whose response took longest; "" if the wait was not for a node */
  waited(phase: WaitPhase, durationMs: number, node: string): void;
}

/** The client of a request, at the node that holds its connection. */
export interface Caller {
  /** It has closed the connection. */
  readonly isGone: boolean;
}

export interface ReadRequest {
  /** The context of the calling span, if the operation is traced. Neither it nor `waits` affects the result. */
  trace?: TraceContext | undefined;
  waits?: WaitObserver | undefined;
  readonly consistency: Consistency;
  /** Milliseconds that the whole operation may take. */
  readonly timeoutMs: number;
  /** Raw `X-Session` ("new" or a token), or "" for none. */
  readonly session: string;
  /** The caller keeps no value of the result, so a shortage of memory does not refuse the read. */
  readonly isValueUnused?: boolean;
  /** Is called if the read waits until the process has memory again, so that its caller frees what others need. */
  readonly onShortage?: (() => void) | undefined;
}

export interface ReadResult extends KeyState {
  readonly replies: ReplyCounts;
  /** New session token, or "" when the request had none. */
  readonly session: string;
  /** "" when the replies were equal. */
  readonly readRepair: "" | "done" | "incomplete";
  /**
   * The same read gives the same result as long as `KeyApi.isFresh(freshness)` holds; -1 if the result cannot be
   * cached.
   */
  readonly freshness: number;
}

/** The result of a read with bounded staleness. Its bytes stay valid, and other requests share them. */
export interface BoundedResult {
  readonly result: ReadResult;
  /** The time since the read of the replicas began. */
  readonly age: Age;
  /** The age at which a value of the result expires; `Infinity` for never. */
  readonly expiresAtAgeMs: number;
  /**
   * For a cached result: no write of the key has ended on this node as long as `KeyApi.isFresh(freshness)` holds. It is
   * -1 if the request has waited for the replicas.
   */
  readonly freshness: number;
}

export type Expiry =
  /** The bucket's default TTL, or none. */
  | { readonly kind: "default" }
  | { readonly kind: "after"; readonly ttlMs: number }
  | { readonly kind: "at"; readonly wallMs: number }
  /** The expiry that the value being replaced has. */
  | { readonly kind: "keep" };

export const DEFAULT_EXPIRY: Expiry = { kind: "default" };
/** No expiry, whatever the bucket's TTL. Records store it as the instant 0, which every coordinator passes on. */
export const NEVER_EXPIRY: Expiry = { kind: "at", wallMs: 0 };

export function isNever(expiry: Expiry): boolean {
  return expiry.kind === "at" && expiry.wallMs === 0;
}

/** `*` or a list of ETags without quotes. The REST API rejects a request with both kinds of condition. */
export type EtagCondition =
  | { readonly kind: "if-match"; readonly etags: "*" | readonly string[] }
  | { readonly kind: "if-none-match"; readonly etags: "*" | readonly string[] };

export type Condition =
  | { readonly kind: "none" }
  | EtagCondition
  /** The value is a Redis command (`redis/minted-call.ts`), which computes the new value from the stored one. */
  | { readonly kind: "command" };

export const NO_CONDITION: Condition = { kind: "none" };

/** The stored value decides the write: it has an ETag condition, or it is a Redis command. */
export function dependsOnStored({ condition }: WriteRequest): boolean {
  return condition.kind !== "none";
}

/** A write also has all options of a read. */
export interface WriteRequest extends ReadRequest {
  /** Just after a stall of the node, the write does not begin if this client has left. */
  readonly caller?: Caller | undefined;
  /** `patch` is an update of a CRDT. `touch` only extends the expiry (`causality/touch.ts`). */
  readonly kind: "put" | "delete" | "patch" | "touch";
  /** Empty for a delete and a touch. For a patch, it is the change as JSON (`causality/change.ts`). */
  readonly value: Uint8Array;
  readonly contentType: string;
  readonly contentEncoding: string;
  readonly meta: Metadata;
  readonly expiry: Expiry;
  /** Raw `X-Causal-Context`, or "" for none. */
  readonly context: string;
  readonly condition: Condition;
  /** "" for none. Scope: bucket + key. */
  readonly idempotencyKey: string;
  /** The client has just generated `idempotencyKey`, and has not sent it before. Only a hint: a proxy may repeat it. */
  readonly isFirstAttempt?: boolean;
  /** A put may turn a live CRDT into a plain value. */
  readonly replacesCrdt?: boolean;
  /** A Redis command that has not waited, and is turned back if its value is large (`large-rewrite.ts`). */
  readonly isOnlyForSmall?: boolean;
  /** A Redis command that may not enlarge its value, because its bucket is above the quota. */
  readonly isOverQuota?: boolean;
  /** The caller ignores `WriteResult.context`, which may then be "". It is not sent with a forwarded write. */
  readonly isContextUnused?: boolean;
  /** The quota does not apply: the write cannot enlarge the bucket, or completes or undoes a move in Redis. */
  readonly isQuotaWaived?: boolean;
  /** The client may not create the bucket (`clients/missing-buckets.ts`). It is not sent with a forwarded write. */
  readonly needsBucket?: boolean;
}

export function ttlOfTouch({ expiry }: WriteRequest): number {
  assert(expiry.kind === "after", "a touch has a TTL");
  return expiry.ttlMs;
}

/** A write whose value or options are still to come. */
export type WriteDraft = { -readonly [Member in keyof WriteRequest]: WriteRequest[Member] };

/**
 * An empty write with default options. All writes have the same object shape, which keeps their consumers monomorphic.
 */
export function emptyWrite(
  kind: WriteRequest["kind"],
  consistency: Consistency,
  timeoutMs: number,
): WriteDraft {
  return {
    kind,
    value: EMPTY_BYTES,
    contentType: "",
    contentEncoding: "",
    meta: NO_METADATA,
    expiry: DEFAULT_EXPIRY,
    context: "",
    condition: NO_CONDITION,
    idempotencyKey: "",
    isFirstAttempt: false,
    replacesCrdt: false,
    isOnlyForSmall: false,
    isContextUnused: false,
    needsBucket: false,
    consistency,
    timeoutMs,
    session: "",
    trace: undefined,
    waits: undefined,
    caller: undefined,
  };
}

/**
 * `state` is the coordinator's state after the write (for `Prefer: return=representation`). `context` covers only the
 * request's context plus this write, so it can be less than `state.context`.
 */
export interface WriteResult {
  readonly context: string;
  readonly state: KeyState;
  readonly acks: AckCounts;
  readonly session: string;
  /** True if an earlier request with the same `Idempotency-Key` did the write, and this is its response. */
  readonly isReplay: boolean;
  /** The result of a Redis command, whether or not it wrote; empty for every other write. */
  readonly result: Uint8Array;
  /** The size of the value that a forwarded command has worked on, which `state` lacks. */
  readonly unsentBytes?: number | undefined;
}

export interface ListRequest {
  readonly prefix: Uint8Array;
  /** Inclusive; empty for none. */
  readonly start: Uint8Array;
  /** Exclusive; empty for none. */
  readonly end: Uint8Array;
  /** 1..10,000 entries of `keys` and `prefixes` together. */
  readonly limit: number;
  /** The cursor of the previous page, or "". */
  readonly cursor: string;
  /** Empty for none. */
  readonly delimiter: Uint8Array;
  readonly isReverse: boolean;
  /** Fill `state` of each entry. */
  readonly withValues: boolean;
  /** How long the page may wait behind other listings. If omitted, it waits for its turn. */
  readonly patienceMs?: number;
  /** Ends that wait. */
  readonly signal?: AbortSignal;
  /** Is told the bytes of values while a large page grows, and throws to end it. */
  readonly expectRoomFor?: (valueBytes: number) => void;
  /** Is told each key, listed or dead, on which the replicas differ. A listing repairs nothing. */
  readonly onUnconfirmed?: (key: Uint8Array) => void;
  /** Is told the work of each page, for admission control. */
  readonly onScanned?: (
    partitions: number,
    keys: number,
    deadKeys: number,
    valueBytes: number,
  ) => void;
}

/** The first keys of a bucket. */
export const FIRST_PAGE: ListRequest = {
  prefix: EMPTY_BYTES,
  start: EMPTY_BYTES,
  end: EMPTY_BYTES,
  limit: 1000,
  cursor: "",
  delimiter: EMPTY_BYTES,
  isReverse: false,
  withValues: false,
};

export interface ListedKey {
  readonly key: Uint8Array;
  readonly etag: string;
  /** Length of the newest live value. */
  readonly sizeBytes: number;
  readonly expiresAtMs: number;
  readonly siblingCount: number;
  /** Copied, safe to keep; present only with `withValues`. */
  readonly state: KeyState | undefined;
}

export interface ListPage {
  readonly keys: readonly ListedKey[];
  readonly prefixes: readonly Uint8Array[];
  /** "" when complete. */
  readonly cursor: string;
  readonly isPartial: boolean;
}

export interface WatchRequest {
  /** Only keys with this prefix are watched. */
  readonly prefix: Uint8Array;
  /** A marker or a time in Unix ms; "0" includes all existing keys, and "" only future changes. */
  readonly since: string;
  /** `since` was given as a duration, so the watcher resumes nothing and has seen no earlier change. */
  readonly isDuration?: boolean;
  /** Fill `state` of each key. */
  readonly withValues: boolean;
}

export type WatchEvent =
  /** The current state of the key; `listed` is `undefined` if the key is deleted or has expired. */
  | {
      readonly kind: "change";
      readonly key: Uint8Array;
      readonly listed: ListedKey | undefined;
      /** Set only in a bucket with `expiryEvents`. */
      readonly hasExpired?: boolean;
    }
  /** All changes from before the start of the watch have been reported. */
  | { readonly kind: "ready" }
  /** Covers all events reported so far. A watcher that resumes from it, at any node, misses nothing. */
  | { readonly kind: "marker"; readonly marker: string };

/**
 * Yields the pending events in batches, for as long as the consumer listens. `return` ends the watch at once, even
 * before the first read.
 */
export interface WatchEvents extends AsyncIterableIterator<readonly WatchEvent[], void> {
  return(): Promise<IteratorResult<readonly WatchEvent[], void>>;
}

/** One key with its whole causal state, in JSON, as `export` prints it and `import?mode=merge` takes it. */
export interface ExportedKey {
  readonly key: Uint8Array;
  /** JSON value made by `causality/record-json.ts`; carries entries, dots, HLC, payloads. */
  readonly record: unknown;
}

/** The eviction policies of a cache. */
export const CACHE_POLICIES = ["lru", "lfu", "fifo", "volatile-ttl", "no-eviction"] as const;
export type CachePolicy = (typeof CACHE_POLICIES)[number];

/** The properties of a cache, which has one replica of each key, in memory. */
export interface CacheProperties {
  /** The memory limit on each node, including all overhead. */
  readonly bytesMax: number;
  readonly policy: CachePolicy;
  /**
   * Internal: the HLC at which the cache was created. Entries of an earlier cache with the same name are not part of
   * it.
   */
  readonly since?: number;
}

/** Properties of a bucket, effective values (defaults filled in). */
export interface BucketProperties {
  readonly n: number;
  readonly conflicts: "siblings" | "lww";
  readonly blindPut: "supersede" | "sibling";
  /** Default `X-Consistency`, in its text form. */
  readonly consistency: string;
  readonly strict: boolean;
  /** All reads, writes and conditional writes of a key are linearizable. */
  readonly strong: boolean;
  /** False where the first Redis write decides the kind, or has decided it. Backups before 0.12.0 omit it. */
  readonly kindChosen?: boolean;
  /** `null` for a durable bucket. */
  readonly cache: CacheProperties | null;
  /** Default TTL in seconds; 0 for none. */
  readonly ttl: number;
  readonly siblingsMax: number;
  readonly valueBytesMax: number;
  /** The linked clusters. Each entry is a comma-separated list of node addresses of one cluster. */
  readonly links: readonly string[];
  /** For `hutch unlink`: by its first address, each link that `hutch link` has added for another one, and that one. */
  readonly impliedLinks?: Readonly<Record<string, string>>;
  /** Only linked clusters may write to the bucket, and clients may not. */
  readonly readOnly: boolean;
  /** Writes are refused while the estimated size of the bucket is above this. Absent or 0 for no quota. */
  readonly quotaBytes?: number;
  /** Watches report each key that expires. Absent for false. */
  readonly expiryEvents?: boolean;
}

export const DEFAULT_BUCKET_PROPERTIES: BucketProperties = {
  n: 3,
  conflicts: "siblings",
  blindPut: "supersede",
  consistency: "QUORUM",
  strict: false,
  strong: false,
  cache: null,
  ttl: 0,
  siblingsMax: 50,
  valueBytesMax: 1024 * 1024,
  links: [],
  readOnly: false,
};

/** A bucket in the complete list. `problem` replaces properties that the responding node cannot interpret. */
export type InventoryBucket = { readonly name: string } & (
  BucketProperties | { readonly problem: string }
);
