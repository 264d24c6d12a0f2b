/**
 * The requests of clients for one key. Any node takes any request, and a single node is a cluster of one.
 *
 *   read, write   the `KeyProtocol` of the bucket's kind: `replicated/replicated-keys.ts`, `strong/strong-keys.ts` or
 *                 `cache/cache-keys.ts`; a write enters through `write-entry.ts`,
 *                 and the read of a large value waits for memory (`large-reads.ts`)
 *   readBounded   a recent result of `read` (`bounded-reads.ts`)
 *   touch         a read, and a write if it is due (`touches.ts`)
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import { type LargeValue, hasManifest, manifestOf } from "../../../causality/large-value.ts";
import type {
  BoundedResult,
  ExportedKey,
  ReadRequest,
  ReadResult,
  WriteRequest,
  WriteResult,
} from "../../../quorum/operation.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { ChunkReads } from "../../keys/large/chunk-reads.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { recordIn } from "../../local/node/take-state.ts";
import type { Replica } from "../../local/replica/replica.ts";
import type { CacheKeys } from "../../keys/cache/cache-keys.ts";
import { expectSessions } from "../../keys/request/sessions.ts";
import type { ExplainAnswer } from "../../../administration/reports.ts";
import { gatherState } from "../../keys/replicated/coordinate-get.ts";
import type { RestoreCounts } from "../../../administration/restore.ts";
import { importState } from "../../keys/replicated/import-state.ts";
import type { ReplicatedKeys } from "../../keys/replicated/replicated-keys.ts";
import { KeyImport } from "../../whole-buckets/imports/key-import.ts";
import type { KeyRestore, RestoreParts } from "../../whole-buckets/imports/key-restore.ts";
import { CHUNK_BYTES, LargeUpload } from "../../keys/large/large-values.ts";
import type { BucketKindName } from "../../../quorum/bucket-kind.ts";
import type { KeyProtocol } from "../../keys/request/key-protocol.ts";
import type { RequestGate } from "../../keys/request/request-gate.ts";
import { LargeReads } from "./large-reads.ts";
import { Touches } from "./touches.ts";
import { WriteEntry, type WriteParts } from "./write-entry.ts";

type NodeParts = NodeWith<
  "clock" | "ports" | "store" | "time" | "buckets" | "cluster" | "data" | "work" | "view"
>;

interface Parts extends RestoreParts, Omit<WriteParts, "keys"> {
  readonly caches: CacheKeys;
  readonly replicated: ReplicatedKeys;
}

export class KeyRequests {
  readonly writes: WriteEntry;
  readonly touches: Touches;
  readonly #node: NodeParts;
  readonly #gate: RequestGate;
  readonly #protocols: Readonly<Record<BucketKindName, KeyProtocol>>;
  readonly #parts: Parts;
  readonly #chunks: ChunkReads;
  readonly #imports: KeyImport;
  readonly #largeReads: LargeReads;

  constructor(parts: Parts, backups: KeyRestore) {
    const { node } = parts.shared;
    this.#node = node;
    this.#gate = parts.gate;
    this.#protocols = parts.protocols;
    this.#parts = parts;
    this.#chunks = new ChunkReads(node);
    this.#largeReads = new LargeReads(node, (bucketName, key, request, place) =>
      this.#readAt(place ?? this.#placeForRead(bucketName, key, request), key, request),
    );
    this.touches = new Touches(node, this);
    this.#imports = new KeyImport(parts, backups);
    this.writes = new WriteEntry({ ...parts, keys: this });
  }

  effectiveN(bucketName: string): number {
    const { view } = this.#node;
    const bucket = this.#node.buckets.served(bucketName);
    return bucket.kind.isDurable ? view.effectiveN(view.copiesOf(bucket)) : 1;
  }

  /** Only a hint: this node may have no copy of the key, or a stale one. */
  storedBytes(bucketName: string, key: Uint8Array): number {
    if (this.#gate.isClosed) return 0;
    return this.#node.store.sizeOf(this.#placeOf(bucketName, key).internalKey);
  }

  get counters(): Readonly<Replica["counters"]> {
    return this.#node.data.replica.counters;
  }

  read(
    bucketName: string,
    key: Uint8Array,
    request: ReadRequest,
  ): ReadResult | Promise<ReadResult> {
    const place = this.#placeForRead(bucketName, key, request);
    this.#node.work.foreground.operations++;
    return this.#largeReads.read(place, key, request) ?? this.#readAt(place, key, request);
  }

  #placeForRead(bucketName: string, key: Uint8Array, request: ReadRequest): KeyPlace {
    this.#gate.admit();
    this.#node.buckets.fences.expectReadable(bucketName);
    const place = this.#placeOf(bucketName, key);
    if (request.session !== "") expectSessions(place.bucket);
    return place;
  }

  #readAt(
    place: KeyPlace,
    key: Uint8Array,
    request: ReadRequest,
  ): ReadResult | Promise<ReadResult> {
    return this.#protocols[place.bucket.kind.name].read(place, key, request);
  }

  /** A linearizable read that finds the key absent stands for its delete. */
  needsNoDelete(bucketName: string, key: Uint8Array): boolean {
    const { buckets } = this.#node;
    if (buckets.fences.has(bucketName)) return false;
    this.#gate.admit();
    const bucket = buckets.served(bucketName);
    if (bucket.properties.readOnly) return false;
    return this.#protocols[bucket.kind.name].isKnownAbsent?.(buckets.placeOf(bucket, key)) === true;
  }

  readBounded(
    bucketName: string,
    key: Uint8Array,
    request: ReadRequest,
    maxStalenessMs: number,
  ): BoundedResult | Promise<BoundedResult> {
    assert(request.session === "", "the read of a session is not shared");
    this.#gate.admit();
    this.#node.buckets.fences.expectReadable(bucketName);
    const read = (): ReadResult | Promise<ReadResult> => this.read(bucketName, key, request);
    return this.#parts.bounded.read(this.#placeOf(bucketName, key), request, maxStalenessMs, read);
  }

  isFresh(freshness: number): boolean {
    const { store } = this.#node;
    const { stamps } = this.#node.data;
    const { trusted } = this.#node.time;
    const isOpen = !this.#gate.isClosed && store.failure === undefined && !trusted.isOutvoted;
    return stamps.isFresh(freshness) && isOpen;
  }

  write(bucketName: string, key: Uint8Array, request: WriteRequest): Promise<WriteResult> {
    return new Promise((resolve, reject) => {
      this.writes.write(bucketName, key, request, { resolve, reject });
    });
  }

  touch(
    bucketName: string,
    key: Uint8Array,
    request: ReadRequest,
    ttlMs: number,
    isOptional: boolean = false,
  ): Promise<ReadResult> {
    if (isOptional) return this.touches.read(bucketName, key, request, ttlMs);
    return this.touches.touch(bucketName, key, request, ttlMs);
  }

  /**
   * Streams a value that is too large to hold in memory. It becomes visible when all of it is stored, and the request's
   * timeout starts only then. A piece of `body` is not read after the next one was requested.
   */
  async writeLarge(
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    body: AsyncIterable<Uint8Array>,
    chunkBytes = CHUNK_BYTES,
  ): Promise<WriteResult> {
    this.#gate.admit();
    const startMs = this.#node.clock.monoMs();
    const { name } = this.#node.buckets.served(bucketName);
    await this.#parts.quota.expectRoom(this.#node.buckets.served(name));
    using upload = new LargeUpload(this.#parts.chunkWrites, name, key, chunkBytes);
    const large = await upload.store(body);
    this.#parts.late.expectCallerSince(request.caller, startMs);
    // If this fails, a replica may still have stored the manifest. The chunk sweep finds out.
    return this.write(bucketName, key, { ...request, ...manifestOf(large, request.meta) });
  }

  /** Throws if a chunk is unavailable. The bytes yielded until then are not the whole value. */
  readLarge(
    bucketName: string,
    large: LargeValue,
    start: number,
    end: number,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    return this.#chunks.bytes(bucketName, large, start, end);
  }

  /** Another node reads a key of a cache. */
  cachedRecord(place: KeyPlace): Uint8Array | undefined {
    this.#gate.admit();
    return this.#parts.caches.recordHere(place);
  }

  /** Throws unless `context` is a token of this key. */
  checkContext(bucketName: string, key: Uint8Array, context: string): void {
    this.#node.data.tokens.decode(this.#placeOf(bucketName, key).fingerprint, context);
  }

  /** Throws unless `session` is `new` or a token of this cluster. */
  checkSession(session: string): void {
    this.#parts.shared.sessions.decode(session);
  }

  async importMerge(
    bucketName: string,
    exported: ExportedKey,
    counts?: RestoreCounts,
  ): Promise<number> {
    const place = this.#placeOf(bucketName, exported.key);
    return this.#imports
      .merge(bucketName, exported, counts)
      .finally(() => this.#parts.bounded.written(place));
  }

  async importWrite(
    bucketName: string,
    exported: ExportedKey,
    counts?: RestoreCounts,
  ): Promise<number> {
    const place = this.#placeOf(bucketName, exported.key);
    return this.#imports
      .write(bucketName, exported, counts)
      .finally(() => this.#parts.bounded.written(place));
  }

  /**
   * Merges a state from a linked cluster, which is trusted like a peer. Resolves when a quorum of replicas has it.
   *
   * @param untilMs the monotonic time at which the state is too old to merge
   */
  async mergeLinked(
    bucketName: string,
    key: Uint8Array,
    record: Uint8Array,
    untilMs: number,
  ): Promise<void> {
    const state = recordIn(record);
    // The value predates the link, and its chunks are in the other cluster.
    if (hasManifest(state))
      throw new HutchError("value-too-large", "Cannot take the value: it lies in chunks");
    await this.#gate.counted(() => {
      const place = this.#gate.placeForWrite(bucketName, key, "replicated");
      return importState(this.#parts.shared, { place, record: state, linkedUntilMs: untilMs });
    });
  }

  /** The encoded record of a key from a quorum of replicas, or `undefined` if it is absent. */
  async stateOf(
    bucketName: string,
    key: Uint8Array,
    timeoutMs: number,
  ): Promise<Uint8Array | undefined> {
    this.#gate.admit();
    return gatherState(this.#parts.shared, this.#placeOf(bucketName, key), "QUORUM", timeoutMs);
  }

  async explain(bucketName: string, key: Uint8Array): Promise<ExplainAnswer> {
    this.#gate.admit();
    const place = this.#placeOf(bucketName, key);
    return this.#protocols[place.bucket.kind.name].explain(place);
  }

  #placeOf(bucketName: string, key: Uint8Array): KeyPlace {
    return this.#node.buckets.placeOf(this.#node.buckets.served(bucketName), key);
  }
}
