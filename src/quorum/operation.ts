/**
 * The vocabulary of one client operation: what is asked of a coordinator and what it answers.
 *
 * Shared by the REST face (which knows headers) and the cluster (which knows replicas); neither imports the other.
 * Bytes that come in belong to the callee from then on; bytes that go out may be views on storage and are valid only
 * until the receiver's next `await`: copy or send them at once.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { TraceContext } from "../base/trace-context.ts";
import { NO_METADATA } from "../causality/payload.ts";
import type { LargeValue } from "../causality/large-value.ts";
import type { Consistency } from "./consistency.ts";

/** `X-Meta-*`: names in lower case without the prefix, in the order given. */
export type Metadata = readonly (readonly [name: string, value: string])[];

/** One value of a key, or one deletion of it. */
export interface Sibling {
  /** `actor.counter` in text form; names this value in `?dot=`. */
  readonly dot: string;
  /** Hybrid logical clock of the write (`causality/hlc.ts`). */
  readonly hlc: number;
  readonly isDeleted: boolean;
  /** Many may change it, a part each (`PATCH`). */
  readonly isMerged?: boolean;
  /** Empty when deleted, and where it is `large`. */
  readonly value: Uint8Array;
  /** Where the value is, if it is not here (`KvApi.readLarge`). */
  readonly large?: LargeValue | undefined;
  /** "" when none was given. */
  readonly contentType: string;
  /** "" when none was given. */
  readonly contentEncoding: string;
  readonly meta: Metadata;
  /** Unix milliseconds; 0 for never. */
  readonly expiresAtMs: number;
}

/** `r` or `w`: how many of `n` replicas were asked for, answered, were owners, stand in, and have it on disk. */
export interface ReplyCounts {
  readonly n: number;
  readonly ok: number;
  readonly primary: number;
}
export interface AckCounts extends ReplyCounts {
  readonly hinted: number;
  readonly durable: number;
}

/** What is known of a key after a read, or of what a write left behind. */
export interface KeyState {
  /**
   * Distinct values in descending LWW order, equal ones shown once; deletions included when a live value is there too;
   * an expired value appears as deleted. Empty when nothing is stored; all deleted = the key is absent.
   */
  readonly siblings: readonly Sibling[];
  /** True when the key is absent because of a deletion or expiry. */
  readonly isTombstone: boolean;
  /** The opaque causal context covering all of it, base64url; "" when the key was never seen. */
  readonly context: string;
  /** Hash of the full context, without quotes; "" when the key was never seen. */
  readonly etag: string;
  readonly conflictMode: "siblings" | "lww";
  /** Concurrent values that this operation's LWW merge dropped. */
  readonly conflictDropped: number;
  /** Of a strong key: grows with each write. Left out, or 0, for all others. */
  readonly fencingToken?: number;
}

/** What an operation may wait for: back-pressure of the own storage, other nodes, the own disk. */
export type WaitPhase = "admission" | "forward" | "replicas" | "sync" | "repair";

/** Hears what an operation waited for, when it was slow. */
export interface WaitObserver {
  /** Shorter waits need not be told, ms. */
  readonly tellingMs: number;
  /** @param node whose answer was waited for longest, "" where that is nobody's */
  waited(phase: WaitPhase, durationMs: number, node: string): void;
}

export interface ReadRequest {
  /** Of the span that asks, where the operation is traced. It changes nothing, nor does `waits`. */
  trace?: TraceContext | undefined;
  waits?: WaitObserver | undefined;
  readonly consistency: Consistency;
  /** Milliseconds that the whole operation may take. */
  readonly timeoutMs: number;
  /** Raw `X-Session` ("new" or a token), or "" for none. */
  readonly session: string;
}

export interface ReadResult extends KeyState {
  readonly replies: ReplyCounts;
  /** New session token, or "" when the request had none. */
  readonly session: string;
  /** "" when the replies were equal. */
  readonly readRepair: "" | "done" | "incomplete";
  /** While `KvApi.isFresh(freshness)`, the same read gives the same answer; -1 for an answer that holds only once. */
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

/** `*` or a list of ETags without quotes. Never both (the REST face refuses that). */
export type EtagCondition =
  | { readonly kind: "if-match"; readonly etags: "*" | readonly string[] }
  | { readonly kind: "if-none-match"; readonly etags: "*" | readonly string[] };

export type Condition =
  | { readonly kind: "none" }
  | EtagCondition
  /** The value is a command (`redis/minted-call.ts`): it sees what is stored, and makes of it what is written. */
  | { readonly kind: "command" };

export const NO_CONDITION: Condition = { kind: "none" };

/** The stored value decides the write: it has an ETag condition, or it is a Redis command. */
export function dependsOnStored({ condition }: WriteRequest): boolean {
  return condition.kind !== "none";
}

/** With what a read says, too. */
export interface WriteRequest extends ReadRequest {
  /** `patch`: a change of a value that merges by itself. */
  readonly kind: "put" | "delete" | "patch";
  /** Empty for a delete; of a patch the change as JSON (`causality/change.ts`). */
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
}

/** A write whose value or options are still to come. */
export type WriteDraft = { -readonly [Member in keyof WriteRequest]: WriteRequest[Member] };

/** A write of nothing, without options. All have one shape, which is quickest for those who take them. */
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
    consistency,
    timeoutMs,
    session: "",
  };
}

/**
 * `state` is what the minter holds after the write (for `Prefer: return=representation`); `context` covers what the
 * request's context covered plus this write and nothing else, so it can be less than `state.context`.
 */
export interface WriteResult {
  readonly context: string;
  readonly state: KeyState;
  readonly acks: AckCounts;
  readonly session: string;
  /** True when an earlier request with the same `Idempotency-Key` did the write and this is its answer. */
  readonly isReplay: boolean;
  /** What a command came to, whether it wrote something or not; empty for every other write. */
  readonly result: Uint8Array;
}

export interface ListRequest {
  readonly prefix: Uint8Array;
  /** Inclusive; empty for none. */
  readonly start: Uint8Array;
  /** Exclusive; empty for none. */
  readonly end: Uint8Array;
  /** 1..10,000 entries of `keys` and `prefixes` together. */
  readonly limit: number;
  /** From the page before, or "". */
  readonly cursor: string;
  /** Empty for none. */
  readonly delimiter: Uint8Array;
  readonly isReverse: boolean;
  /** Fill `state` of each entry. */
  readonly withValues: boolean;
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
  /** Only keys that start with it. */
  readonly prefix: Uint8Array;
  /** A marker, or the Unix ms of a time; "0" for all that is there, "" for what comes from now on. */
  readonly since: string;
  /** Fill `state` of each key. */
  readonly withValues: boolean;
}

export type WatchEvent =
  /** What the key is now; `listed` is left out where it is deleted. */
  | { readonly kind: "change"; readonly key: Uint8Array; readonly listed: ListedKey | undefined }
  /** What had changed before is told. */
  | { readonly kind: "ready" }
  /** A watcher that goes on with it, at any node, misses nothing; it covers what was told before. */
  | { readonly kind: "marker"; readonly marker: string };

/**
 * What there is to tell at a time comes together, for as long as somebody listens. `return` ends it at once, also where
 * nothing was read yet.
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

/** Whose turn it is to go when a cache needs room. */
export const CACHE_POLICIES = ["lru", "lfu", "fifo", "volatile-ttl", "no-eviction"] as const;
export type CachePolicy = (typeof CACHE_POLICIES)[number];

/** Of a bucket that is a cache: one copy of each key, in memory. */
export interface CacheProperties {
  /** On each node, all that it takes included. */
  readonly bytesMax: number;
  readonly policy: CachePolicy;
  /** Hybrid clock of its beginning, for nodes: what was in an earlier one of this name is not in this one. */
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
  /** All writes, conditions and reads of a key have one order. */
  readonly strong: boolean;
  /** `null` for a bucket that keeps what it is given. */
  readonly cache: CacheProperties | null;
  /** Default TTL in seconds; 0 for none. */
  readonly ttl: number;
  readonly siblingsMax: number;
  readonly valueBytesMax: number;
  /** Other clusters that have the bucket too; of each the addresses of some nodes, with commas between them. */
  readonly links: readonly string[];
  /** Only linked clusters write to it, no client does. */
  readonly readOnly: boolean;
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

/** A bucket in the complete list. `problem` replaces properties that the answering node cannot interpret. */
export type InventoryBucket = { readonly name: string } & (
  BucketProperties | { readonly problem: string }
);
