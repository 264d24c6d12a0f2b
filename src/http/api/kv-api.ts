/**
 * The interface that the REST API needs from a node. `node.ts` hands it `ClientRequests`.
 *
 * All methods throw `HutchError` with the codes of docs/reference/rest.md. `read` returns synchronously when
 * the data is at hand (no promise on the hot path).
 */
import type { RestoreCounts } from "../../administration/restore.ts";
import type { NearlyFullCollection } from "../../administration/findings.ts";
import type { CacheReport, ExplainAnswer } from "../../administration/reports.ts";
import type { LargeValue } from "../../causality/large-value.ts";
import type {
  BoundedResult,
  BucketProperties,
  Caller,
  ExportedKey,
  InventoryBucket,
  ReadRequest,
  ReadResult,
  WatchEvents,
  WatchRequest,
  WriteRequest,
  WriteResult,
} from "../../quorum/operation.ts";
import type { PrefixDeletionApi } from "../../administration/prefix-deletion.ts";
import type { RecoveryPointApi } from "../../administration/recovery-points.ts";
import type { CommandStore } from "../../redis/bucket-commands.ts";
import type { Stalls } from "../../redis/connection/stall-watch.ts";
import type { BackupApi } from "./backup-api.ts";

export interface KvApi extends CommandStore {
  /** As `/v1/cluster/nodes` shows it and `X-Node` says it. */
  readonly nodeId: string;
  readonly keys: CommandStore["keys"] & KeyApi;
  readonly listings: CommandStore["listings"] & ListingApi;
  readonly buckets: CommandStore["buckets"] & BucketApi;
  /** The same keys for Redis clients. */
  readonly redis: CommandStore;
  readonly missing: MissingBucketApi;
  readonly automaticKind: AutomaticKindApi;
  readonly backups: BackupApi;
  readonly points: RecoveryPointApi;
  readonly deletions: PrefixDeletionApi;
  readonly lateWrites: LateWriteApi;
}

interface LateWriteApi extends Stalls {
  /** Call it just after a stall. Rejects if the caller has left. */
  expectCaller(caller: Caller): Promise<void>;
  /** Throws for some seconds after a very long pause. */
  expectAwake(): void;
}

/** Only the role `admin` creates a bucket. `keys` and `redis` obey `WriteRequest.needsBucket` by themselves. */
interface MissingBucketApi {
  /** False may be out of date. */
  existsHere(bucket: string): boolean;
  /** Asks the members that are up before it says false. */
  exists(bucket: string): Promise<boolean>;
  /** Throws `no-such-bucket`, or `unavailable` if the node cannot tell. */
  expect(bucket: string): Promise<void>;
}

/** The first Redis write makes its bucket strong, unless someone has chosen its kind. */
interface AutomaticKindApi {
  /** Whether a Redis write may go to the bucket with the kind that it has now. */
  isDecided(bucket: string): boolean;
  /** Throws `kind-not-chosen`, `too-many-buckets` or `unavailable`. */
  decide(bucket: string, deadlineMonoMs: number): Promise<void>;
  /** The buckets that this node knows to be Redis databases, and that have no chosen kind. */
  unchosenDatabases(): readonly string[];
  /** Those of the buckets whose Redis writes a cluster refuses. */
  refusedAmong(buckets: readonly string[]): Promise<readonly string[]>;
}

interface KeyApi {
  /** Since its start. */
  readonly counters: {
    /** PUTs that replaced a value here without a causal context to show that the client had read it. */
    readonly replacedUnread: number;
  };
  /**
   * Whether the response to an earlier read with that `freshness` may be reused. Never for -1, nor
   * once the node stops.
   */
  isFresh(freshness: number): boolean;
  /** Returns the result of a `read` that began at most `maxStalenessMs` ago. The request has no session. */
  readBounded(
    bucket: string,
    key: Uint8Array,
    request: ReadRequest,
    maxStalenessMs: number,
  ): BoundedResult | Promise<BoundedResult>;
  /**
   * Extends the life of a live key to `ttlMs` unless nine tenths of that are left, and returns its state.
   *
   * @param isOptional the state is returned even if the key cannot be extended
   */
  touch(
    bucket: string,
    key: Uint8Array,
    request: ReadRequest,
    ttlMs: number,
    isOptional?: boolean,
  ): Promise<ReadResult>;
  /** A streamed PUT, visible when all of it is stored. A piece is valid only until the next one is requested. */
  writeLarge(
    bucket: string,
    key: Uint8Array,
    request: WriteRequest,
    body: AsyncIterable<Uint8Array>,
  ): Promise<WriteResult>;
  /** The bytes of such a value from `start` up to `end`; throws where one is missing. */
  readLarge(
    bucket: string,
    large: LargeValue,
    start: number,
    end: number,
  ): AsyncGenerator<Uint8Array, void, undefined>;
  /** Throws `bad-context` or `context-mismatch` unless `context` is a token of this key. */
  checkContext(bucket: string, key: Uint8Array, context: string): void;
  /** Throws `bad-session` unless `session` is `new` or a token. */
  checkSession(session: string): void;
  /**
   * Merges an exported state idempotently, and assigns no version. Returns how many values an lww
   * bucket dropped, and adds the outcome of the key to `counts`.
   */
  importMerge(bucket: string, exported: ExportedKey, counts?: RestoreCounts): Promise<number>;
  /**
   * Writes the live values of an exported state over the existing ones. Returns the same as
   * `importMerge`.
   */
  importWrite(bucket: string, exported: ExportedKey, counts?: RestoreCounts): Promise<number>;
  explain(bucket: string, key: Uint8Array): Promise<ExplainAnswer>;
}

interface ListingApi {
  /**
   * All keys with `prefix` after `after` (empty: all), in byte order, deleted ones included, from one snapshot.
   * Throws at the end where some cannot be read; with `isWhole` before the first key that may follow a missing one.
   */
  export(
    bucket: string,
    after: Uint8Array,
    isWhole?: boolean,
    signal?: AbortSignal,
    prefix?: Uint8Array,
  ): AsyncIterable<ExportedKey>;
  /** Throws `too-old`. Ends with the node. */
  watch(bucket: string, request: WatchRequest): Promise<WatchEvents>;
  /** A watch that resumes from it gets all future changes, and perhaps the latest ones. */
  readonly markerOfNow: string;
  /** The watches that copy, catch up or wait for their client. */
  readonly lateWatchCount: number;
}

interface BucketApi {
  /** The usage and hit rates of the caches of all nodes. */
  cacheReport(): Promise<CacheReport>;
  /** The caches that refuse writes on this node. */
  fullCaches(): readonly string[];
  /** The buckets whose change of kind this node has lately refused, because a member is down. */
  refusedKinds(): readonly string[];
  nearlyFullCollections(): NearlyFullCollection[];

  names(): readonly string[];
  /** The buckets of this node's Redis port, which exist even if they are not listed. */
  redisDatabases(): readonly string[];
  /** Every bucket of the cluster that holds a key or has properties; throws if the list may be incomplete. */
  all(): Promise<readonly InventoryBucket[]>;
  /** Replaces (`put`) or changes (`patch`) the explicitly set properties, durably. An empty patch only creates. */
  set(
    bucket: string,
    mode: "put" | "patch",
    properties: Partial<BucketProperties>,
    options?: { readonly isForced: boolean },
  ): Promise<BucketProperties>;
  /** Forgets the properties; `bucket-not-empty` while a live key is there. */
  delete(bucket: string): Promise<void>;
}
