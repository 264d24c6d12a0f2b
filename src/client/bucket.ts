/**
 * A handle on one bucket: its keys as values of one type.
 *
 *   const carts = client.bucket("cart", { codec: json(Cart), resolve: union });
 *   const cart = await carts.get("7");              undefined where it is absent
 *   await carts.put("7", { ...cart, note: "!" });    replaces exactly what was read
 *   await carts.update("7", (now) => ({ ...now, count: (now?.count ?? 0) + 1 }));
 *
 * A handle remembers the causal contexts of its reads (`context-memory.ts`). It costs nothing to
 * make: take one for each unit of work where several of them may touch the same key at once, or use
 * `update`, which uses only the context of its own read.
 */

import { utf8 } from "../base/bytes.ts";
import { HutchError } from "../base/errors.ts";
import { takeBytes, takeOptions } from "./arguments.ts";
import { batchBody, batchResults } from "./batch.ts";
import type { Calls } from "./calls.ts";
import { type Codec, bytes, encodedBy, text } from "./codecs.ts";
import { encodeContent } from "./content-encoding.ts";
import { ContextMemory } from "./context-memory.ts";
import { RequestError, SiblingsError, isRefused } from "./errors.ts";
import { keeping, keptOf } from "./kept.ts";
import { Lease, type LeaseOptions } from "./lease.ts";
import { type PageJson, listedPage, listQuery, readPage } from "./listing.ts";
import {
  type RawEntry,
  absentEntry,
  bytesOfBase64url,
  copyOf,
  entryIn,
  entryOf,
  factsOf,
  readHead,
  readJson,
  readRawEntry,
  readWritten,
  unreadable,
} from "./readings.ts";
import { sleep } from "./platform.ts";
import {
  type DeletePrefixOptions,
  type DeletionPreview,
  type PrefixDeletion,
  deleteByPrefix,
} from "./prefix-deletion.ts";
import type {
  AbsentEntry,
  BatchOperation,
  BatchResult,
  CallOptions,
  Change,
  Changed,
  Download,
  DownloadOptions,
  Entry,
  FailedEntry,
  ListOptions,
  ListedKey,
  ListedPage,
  PageOptions,
  Patch,
  PatchOptions,
  ReadOptions,
  Resolve,
  SiblingsEntry,
  UpdateOptions,
  Updated,
  UploadOptions,
  ValueEntry,
  WatchOptions,
  WriteOptions,
  Written,
} from "./types.ts";
import { UPLOAD_SILENT_MS, Upload, type UploadSource } from "./upload.ts";
import type { WatchLine } from "./watching.ts";
import { type HeaderFields, type WireRequest, bucketPath, keyPath, writeHeaders } from "./wire.ts";

export const UPDATE_ATTEMPTS_MAX = 10;
const UPDATE_PAUSE_MS_MIN = 10;
const UPDATE_PAUSE_MS_MAX = 500;

export interface BucketOptions<Value, Input = Value> {
  readonly codec: Codec<Value, Input>;
  /** For every read of this handle that finds siblings. */
  readonly resolve?: Resolve<Value, Input> | undefined;
  readonly consistency?: CallOptions["consistency"];
  /** The staleness bound of `get` and `getEntry`. */
  readonly maxStalenessMs?: number | undefined;
}

export class Bucket<Value, Input = Value> {
  readonly name: string;
  readonly #calls: Calls;
  readonly #options: BucketOptions<Value, Input>;
  readonly #contexts = new ContextMemory();

  constructor(name: string, calls: Calls, options: BucketOptions<Value, Input>) {
    const { consistency } = options;
    this.name = name;
    this.#calls = consistency === undefined ? calls : calls.with({ consistency });
    this.#options = options;
  }

  /**
   * The value, or `undefined` where the key is absent.
   *
   * @throws SiblingsError where there are several values and nothing resolves them
   */
  async get(key: string, options: ReadOptions<Value, Input> = {}): Promise<Value | undefined> {
    options = takeOptions(options);
    const reading = this.#read(key, options);
    const raw = "then" in reading ? await reading : reading;
    if (raw.kind === "value") {
      // Looking through all headers for metadata is a third of what a read costs here.
      this.#contexts.set(key, raw.headers.get("X-Causal-Context") ?? "");
      return this.#options.codec.decode(raw.bytes);
    }
    const entry = await this.#entry(raw, key, options);
    if (entry.kind === "siblings") throw new SiblingsError(key, entry.siblings, entry.context);
    return entry.value;
  }

  /** Returns the value with its metadata, its siblings if nothing resolves them, or an absent entry. */
  async getEntry(key: string, options: ReadOptions<Value, Input> = {}): Promise<Entry<Value>> {
    options = takeOptions(options);
    return this.#entry(await this.#read(key, options), key, options);
  }

  #read(key: string, options: ReadOptions<Value, Input>): RawEntry | Promise<RawEntry> {
    const { maxStalenessMs = this.#options.maxStalenessMs ?? 0 } = options;
    if (!(Number.isFinite(maxStalenessMs) && maxStalenessMs >= 0))
      throw new RequestError(
        "bad-request",
        `Cannot use maxStalenessMs ${maxStalenessMs}: want a number from 0`,
      );
    const raw = this.#calls.read(this.name, key, options, maxStalenessMs);
    if (maxStalenessMs === 0) return raw;
    return "then" in raw ? raw.then(copyOf) : copyOf(raw);
  }

  async #entry(
    raw: RawEntry,
    key: string,
    options: ReadOptions<Value, Input>,
  ): Promise<Entry<Value>> {
    const entry = await entryOf(raw, key, this.#options.codec);
    this.#contexts.set(key, entry.context);
    const resolve = options.resolve ?? this.#options.resolve;
    return entry.kind === "siblings" && resolve !== undefined
      ? this.#resolve(entry, resolve, options)
      : entry;
  }

  async has(key: string, options: CallOptions = {}): Promise<boolean> {
    const request = { method: "HEAD", path: keyPath(this.name, key) } as const;
    return this.#calls.key(this.name, key, request, options, readHead);
  }

  /** Writes a value that replaces the versions which this handle has read, or those that `context` covers. */
  async put(key: string, value: Input, options: WriteOptions = {}): Promise<Written> {
    options = takeOptions(options);
    const encoded = await encodedBy(this.#options.codec, value);
    return this.#write("PUT", key, options, await encodeContent(encoded, options.contentEncoding));
  }

  /**
   * Writes a value of any size, read while it is sent: a `File` or `Blob`, bytes, a stream, or a
   * function that opens one. All but a bare stream are retried if a node fails. The value is
   * invisible until it is complete.
   *
   *   await media.upload("video.mp4", file, { onProgress: (done, total) => show(done, total) });
   */
  async upload(key: string, source: UploadSource, options: UploadOptions = {}): Promise<Written> {
    const { onProgress, timeoutMs = UPLOAD_SILENT_MS, ...write } = options;
    const body = new Upload(takeBytes(source) ?? source, this.#calls.platform, onProgress);
    const contentType = options.contentType ?? (source instanceof Blob ? source.type : "");
    try {
      return await this.#write("PUT", key, { ...write, timeoutMs, contentType }, body);
    } catch (thrown) {
      throw body.reasonFor(thrown, "a Blob, or a function that opens the stream again");
    }
  }

  /**
   * Returns a value or a byte range as a stream; `undefined` where the key is absent. If its node
   * fails, the stream resumes on another one. It fails if the value has been replaced meanwhile.
   *
   *   const video = await media.download("video.mp4", { range: [0, 999] });
   *   if (video !== undefined) for await (const piece of video.stream) show(piece);
   *
   * @throws SiblingsError where there are several values; `dot` names one of them
   */
  async download(key: string, options: DownloadOptions = {}): Promise<Download | undefined> {
    const begun = await this.#calls.download(this.name, key, takeOptions(options));
    if (begun instanceof Response) {
      const entry = await entryOf(await readRawEntry(begun), key, bytes());
      this.#contexts.set(key, entry.context);
      if (entry.kind === "siblings") throw new SiblingsError(key, entry.siblings, entry.context);
      return undefined;
    }
    const { headers, stream, sizeBytes } = begun;
    const facts = factsOf(headers);
    this.#contexts.set(key, facts.context);
    return { key, stream, sizeBytes, ...facts };
  }

  /** Deletes a key. An absent key is no error. */
  delete(key: string, options: WriteOptions = {}): Promise<Written> {
    return this.#write("DELETE", key, options);
  }

  /**
   * Begins a job on a node that deletes all keys with the prefix, except those that are written
   * later. With `dryRun` it only counts them, up to a bound.
   *
   *   const job = await sessions.deletePrefix("tenant-7/");
   *   const { deleted } = await job.done();
   */
  deletePrefix(
    prefix: string,
    options: DeletePrefixOptions & { readonly dryRun: true },
  ): Promise<DeletionPreview>;
  deletePrefix(prefix: string, options?: DeletePrefixOptions): Promise<PrefixDeletion>;
  deletePrefix(
    prefix: string,
    options: DeletePrefixOptions = {},
  ): Promise<PrefixDeletion | DeletionPreview> {
    return deleteByPrefix(this.#calls, this.name, prefix, options);
  }

  /**
   * Updates a CRDT (a counter, set or map), which many clients can change concurrently without
   * siblings. Returns the new value, or `undefined` if nothing is left. A patch may name fields
   * outside of the bucket's type; `PatchOf` checks that it does not.
   *
   *   await hits.patch("home", { increment: 1 });
   *   await carts.patch("7", { increment: { tea: 2 }, delete: ["milk"] });
   */
  async patch<Given extends Patch = Patch>(
    key: string,
    change: Patch | NoInfer<Given>,
    options: PatchOptions = {},
  ): Promise<Value | undefined> {
    const idempotencyKey = this.#calls.idempotencyKey(options.idempotencyKey);
    const headers = writeHeaders({ ...options, contentType: "application/json", idempotencyKey });
    const body = JSON.stringify(change);
    const request = { method: "PATCH", path: keyPath(this.name, key), headers, body } as const;
    const raw = await this.#calls.key(this.name, key, request, options, readRawEntry);
    const entry = await entryOf(raw, key, this.#options.codec);
    this.#contexts.set(key, entry.context);
    if (entry.kind === "siblings") throw new SiblingsError(key, entry.siblings, entry.context);
    return entry.value;
  }

  /** Writes a value under a new key, which sorts by time. */
  async add(value: Input, options: WriteOptions = {}): Promise<Written> {
    options = takeOptions(options);
    const encoded = await encodedBy(this.#options.codec, value);
    const body = await encodeContent(encoded, options.contentEncoding);
    const headers = this.#writeHeaders(options, "");
    const path = bucketPath("kv", this.name);
    const request = { method: "POST", path, headers, body } as const;
    return this.#calls.any(request, true, options, (response) => {
      const location = response.headers.get("Location") ?? "";
      return readWritten(response, decodeURIComponent(location.slice(`${path}/`.length)));
    });
  }

  /**
   * Runs a read-modify-write until no other write intervenes, so `change` may run several times. If
   * it returns `undefined`, nothing is written. A write that another node accepted concurrently
   * becomes a sibling, never lost; `resolve` merges it at the next read.
   *
   *   read -> change(value) -> PUT with the context that was read, `If-Match` the etag, or `If-None-Match: *`
   *                            412: another client has written; back off and start over
   *
   * The context alone makes sure that nothing is lost. The condition, which is advisory, makes
   * siblings rare. An unknown outcome is thrown, never taken for a refusal: the change may have
   * been made already.
   */
  async update(
    key: string,
    change: Change<Value, Input>,
    options: UpdateOptions<Value, Input> = {},
  ): Promise<Updated<Value, Input>> {
    options = takeOptions(options);
    const { resolve: _, writeBack: __, ...write } = options;
    const { platform } = this.#calls;
    for (let attempt = 0; ; attempt++) {
      const entry = await this.getEntry(key, { ...options, maxStalenessMs: 0 });
      if (entry.kind === "siblings") throw new SiblingsError(key, entry.siblings, entry.context);
      const value = await change(entry.value);
      if (value === undefined) return { value: entry.value, written: undefined };
      const { context = entry.context } = options;
      try {
        const written =
          entry.kind === "value"
            ? this.put(key, value, { ...keeping(entry, write), context, ifMatch: entry.etag })
            : this.put(key, value, { ...write, context, ifNoneMatch: "*" });
        return { value, written: await written };
      } catch (thrown) {
        if (!isRefused(thrown) || attempt + 1 >= UPDATE_ATTEMPTS_MAX) throw thrown;
      }
      const pauseMsMax = Math.min(UPDATE_PAUSE_MS_MIN * 2 ** attempt, UPDATE_PAUSE_MS_MAX);
      await sleep(platform, platform.random() * pauseMsMax, options.signal);
    }
  }

  /**
   * Acquires a lease on the key, until it is released or lost. Returns `undefined` if another
   * process holds it. The bucket has to be strong.
   */
  lease(key: string, options: LeaseOptions = {}): Promise<Lease | undefined> {
    // A renewal does not wait behind a burst of other writes.
    const texts = new Bucket(this.name, this.#calls.with({ kind: "lease" }), { codec: text() });
    return Lease.take(texts, this.#calls.platform, key, options);
  }

  /** One page of keys in byte order. */
  async list(options: PageOptions = {}): Promise<ListedPage> {
    return listedPage(await this.#page(options, false, false));
  }

  /** All keys in byte order. A key that is not UTF-8 comes as base64url: `entries` and `list` tell which those are. */
  keys(options: ListOptions = {}): AsyncGenerator<string, void, undefined> {
    return this.#keys(takeOptions(options));
  }

  async *#keys(options: ListOptions): AsyncGenerator<string, void, undefined> {
    for await (const page of this.#pages(options, false))
      for (const { key } of listedPage(page).keys) yield key;
  }

  /**
   * All keys in byte order with their values. Siblings come as such, and a value that cannot be read as `{ kind:
   * "failed", error }`.
   */
  entries(
    options: ListOptions = {},
  ): AsyncGenerator<ListedKey & { readonly entry: Entry<Value> | FailedEntry }, void, undefined> {
    return this.#entries(takeOptions(options));
  }

  async *#entries(
    options: ListOptions,
  ): AsyncGenerator<ListedKey & { readonly entry: Entry<Value> | FailedEntry }, void, undefined> {
    for await (const page of this.#pages(options, true)) {
      const { keys } = listedPage(page);
      for (const [index, listed] of keys.entries()) {
        const entry = await entryIn(page.keys[index]!, listed.key, this.#options.codec);
        yield { ...listed, entry };
      }
    }
  }

  /**
   * Yields the bucket's changes while it is iterated. Each change arrives at least once, and
   * several in quick succession may be merged. It fails over to another node automatically.
   *
   * @throws RequestError `too-old` if `since` is older than the retention of tombstones
   */
  watch(options: WatchOptions = {}): AsyncGenerator<Changed<Value>, void, undefined> {
    return this.#watch(takeOptions(options));
  }

  async *#watch(options: WatchOptions): AsyncGenerator<Changed<Value>, void, undefined> {
    const { since = "", onReady } = options;
    let marker = since;
    for await (const line of this.#calls.watch(this.name, { ...options, withValues: true })) {
      if (line.id !== undefined) marker = line.id;
      else if (line.ready === true) onReady?.();
      else yield { ...(await changedOf(line, this.#options.codec)), marker };
    }
  }

  /**
   * Up to 1,000 operations in one request; not atomic, in order for each key. Results have the
   * indexes of their operations; one that failed is `{ kind: "failed", error }`. Outside of
   * sessions, and it neither uses nor keeps contexts.
   */
  async batch(
    operations: readonly BatchOperation<Input>[],
    options: CallOptions & { readonly idempotencyKey?: string } = {},
  ): Promise<BatchResult<Value>[]> {
    options = takeOptions(options);
    operations = operations.map(takeOptions);
    const { codec } = this.#options;
    const isWrite = operations.some(({ op }) => op !== "get");
    const key = isWrite ? this.#calls.idempotencyKey(options.idempotencyKey) : "";
    const request = {
      method: "POST",
      path: "/v1/batch",
      headers: { "Content-Type": "application/json", "Idempotency-Key": key },
      body: await batchBody(this.name, operations, codec),
    } as const;
    const answer = await this.#calls.any(request, isWrite, options, readJson).finally(() => {
      for (const { op, key: written } of operations)
        if (op !== "get") this.#calls.written(`${this.name}/${written}`);
    });
    return batchResults(answer, operations, codec);
  }

  async #write(
    method: "PUT" | "DELETE",
    key: string,
    options: WriteOptions,
    body?: WireRequest["body"],
  ): Promise<Written> {
    const context = options.context ?? this.#contexts.get(key);
    const headers = this.#writeHeaders(options, context, method === "PUT");
    const path = keyPath(this.name, key);
    const hasNewKey = !options.idempotencyKey;
    const request = { method, path, headers, hasNewKey, ...(body === undefined ? {} : { body }) };
    const written = await this.#calls.key(this.name, key, request, options, (response) =>
      readWritten(response, key),
    );
    this.#contexts.set(key, context === "" ? "" : written.context);
    return written;
  }

  #writeHeaders(options: WriteOptions, context: string, hasValue = true): HeaderFields {
    const { ifMatch, ifNoneMatch, contentType = this.#options.codec.contentType } = options;
    const idempotencyKey = this.#calls.idempotencyKey(options.idempotencyKey);
    return writeHeaders(
      hasValue
        ? { ...options, context, contentType, idempotencyKey }
        : { context, ifMatch, ifNoneMatch, idempotencyKey },
    );
  }

  /**
   * Resolves the siblings with the caller's function, and writes the result back over all of them
   * if that is enabled.
   */
  async #resolve(
    { key, siblings, context, etag }: SiblingsEntry<Value>,
    resolve: Resolve<Value, Input>,
    options: ReadOptions<Value, Input>,
  ): Promise<ValueEntry<Value> | AbsentEntry> {
    const { codec } = this.#options;
    // To `resolve`, a sibling whose value was omitted would look like a tombstone.
    if (siblings.some(({ sizeBytes }) => sizeBytes !== undefined))
      throw new SiblingsError(key, siblings, context);
    const writeBack = async (write: () => Promise<Written>) => {
      try {
        if (options.writeBack !== false) return await write();
      } catch (thrown) {
        // A follower and a full bucket serve reads; the siblings are resolved where or when a write is taken.
        if (!(thrown instanceof HutchError && /^(?:read-only|quota-exceeded)$/.test(thrown.code)))
          throw thrown;
      }
      return { context, etag };
    };
    const input = await resolve(siblings, key);
    if (input === undefined) {
      const deleted = await writeBack(() => this.delete(key, { ...options, context }));
      return absentEntry(key, deleted.context);
    }
    const write = keeping(keptOf(siblings), { ...options, context });
    const encoded = await encodedBy(codec, input);
    const written = await writeBack(async () =>
      this.#write("PUT", key, write, await encodeContent(encoded, write.contentEncoding)),
    );
    return {
      kind: "value",
      key,
      value: await codec.decode(typeof encoded === "string" ? utf8(encoded) : encoded),
      context: written.context,
      etag: written.etag,
      expiresAt: siblings.find(({ isDeleted }) => !isDeleted)?.expiresAt,
      metadata: write.metadata ?? {},
      contentType: write.contentType ?? codec.contentType,
      contentEncoding: write.contentEncoding,
    };
  }

  async #page(options: PageOptions, withValues: boolean, isWhole: boolean): Promise<PageJson> {
    const query = listQuery(options, withValues);
    const request = { method: "GET", path: bucketPath("kv", this.name), query } as const;
    const read = (response: Response): Promise<PageJson> => readPage(response, isWhole);
    return this.#calls.any(request, false, options, read);
  }

  /** Yields complete pages, one after the other. */
  async *#pages(
    options: ListOptions,
    withValues: boolean,
  ): AsyncGenerator<PageJson, void, undefined> {
    let cursor = "";
    do {
      const page = await this.#page({ ...options, cursor }, withValues, true);
      yield page;
      if (cursor !== "" && page.cursor === cursor) throw unreadable("a page leads to itself");
      cursor = page.cursor ?? "";
    } while (cursor !== "");
  }
}

async function changedOf<Value, Input>(
  line: WatchLine,
  codec: Codec<Value, Input>,
): Promise<Omit<Changed<Value>, "marker">> {
  const { keyB64, deleted } = line;
  const key = line.key ?? keyB64 ?? "";
  const keyBytes = keyB64 === undefined ? undefined : bytesOfBase64url(keyB64);
  const entry = deleted === true ? absentEntry(key, "") : await entryIn(line, key, codec);
  return { key, keyBytes, entry };
}
