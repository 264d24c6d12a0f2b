/**
 * A handle on one bucket: its keys as values of one type.
 *
 *   const carts = client.bucket("cart", { codec: json(Cart), resolve: union });
 *   const cart = await carts.get("7");              undefined where it is absent
 *   await carts.put("7", { ...cart, note: "!" });    replaces what this handle has read
 *   await carts.update("7", (now) => ({ ...now, count: (now?.count ?? 0) + 1 }));
 *
 * The writes of one client to a key take effect in the order of their calls (`write-order.ts`).
 *
 * A handle remembers the causal contexts of its reads (`context-memory.ts`). It costs nothing to
 * make: take one for each unit of work where several of them may touch the same key at once, or use
 * `update`, which uses only the context of its own read.
 */

import { utf8 } from "../base/bytes.ts";
import { HutchError } from "../base/errors.ts";
import { encodeContent } from "./values/content-encoding.ts";
import { batchBody } from "./wire/batch.ts";
import { sendBatch } from "./operations/send-batch.ts";
import type { Calls } from "./operations/calls.ts";
import {
  type Codec,
  bytes,
  encodeJson,
  encodedBy,
  isOpaqueBytes,
  text,
  naming,
} from "./values/codecs.ts";
import { keeping, keptOf } from "./values/kept.ts";
import { ContextMemory } from "./operations/context-memory.ts";
import { type CachedKey, GetOrSet } from "./operations/get-or-set.ts";
import { sentKey, takeBytes, takeOptions, takeBody } from "./values/arguments.ts";
import { type Method, checkOptions } from "./values/known-options.ts";
import { KeyWrites, commutes } from "./operations/key-writes.ts";
import { RequestError, SiblingsError, isRefused, throwWithKey } from "./values/errors.ts";
import { Lease, type LeaseOptions, type LeaseTarget } from "./operations/lease.ts";
import {
  type RawEntry,
  absentEntry,
  copyOf,
  entryIn,
  entryOf,
  factsOf,
  readPresence,
  readSiblingCount,
  valueBytesOf,
  readRawEntry,
} from "./wire/readings.ts";
import { UPLOAD_SILENT_MS, Upload, type UploadSource } from "./operations/upload.ts";
import { type PageJson, listedPage, pagesOf, listQuery, readPage } from "./wire/listing.ts";
import { sleep } from "./platform/platform.ts";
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
  GetOrSetOptions,
  TouchOptions,
  AddOptions,
  ListOptions,
  ListedEntry,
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
} from "./values/types.ts";
import {
  type DeletePrefixOptions,
  type DeletionPreview,
  type PrefixDeletion,
  deleteByPrefix,
} from "./operations/prefix-deletion.ts";
import { changedOf } from "./operations/watched-change.ts";
import { isCache } from "./operations/bucket-kind.ts";
import { ifVersion } from "./wire/etags.ts";
import { bucketPath, keyPath, writeHeaders } from "./wire/wire.ts";
import type { Turn } from "./transport/write-order.ts";
import { throwWithoutAdvice } from "../base/text/repeat-advice.ts";

export const UPDATE_ATTEMPTS_MAX = 10;
const UPDATE_PAUSE_MS_MIN = 10;
const UPDATE_PAUSE_MS_MAX = 500;

/**
 * `undefined` if a computation may return that. Wrappers cannot implement overloads, and with a constraint in place of
 * this condition, `ReturnType` and `bind` would always see `undefined`. The inner one keeps `any` out of the result.
 */
type Missing<Result> = Result extends undefined ? (unknown extends Result ? never : Result) : never;

export interface BucketOptions<Value, Input = Value> {
  readonly codec: Codec<Value, Input>;
  /** For every read of this handle that finds siblings. */
  readonly resolve?: Resolve<Value, Input> | undefined;
  readonly consistency?: CallOptions["consistency"];
  /** The staleness bound of `get` and `getEntry`. */
  readonly maxStalenessMs?: number | undefined;
}

export class Bucket<Value, Input = Value> {
  declare readonly name: string;
  readonly #calls: Calls;
  readonly #options: BucketOptions<Value, Input>;
  readonly #contexts = new ContextMemory();
  readonly #writes: KeyWrites;

  constructor(name: string, calls: Calls, options: BucketOptions<Value, Input>) {
    const { consistency } = options;
    // JavaScript callers may pass a number.
    this.name = String(name);
    this.#calls = consistency === undefined ? calls : calls.with({ consistency });
    this.#options = options;
    this.#writes = new KeyWrites(this.name, this.#calls, this.#contexts, options.codec.contentType);
  }

  /**
   * The value, or `undefined` where the key is absent.
   *
   * @throws SiblingsError where there are several values and nothing resolves them
   */
  async get(key: string, options: ReadOptions<Value, Input> = {}): Promise<Value | undefined> {
    options = this.#callOptions(options, "get");
    const reading = this.#read(key, options);
    const raw = "then" in reading ? await reading : reading;
    // Looking through all headers for metadata is a third of what a read costs here.
    if (raw.kind === "value") return this.#codecOf(key).decode(valueBytesOf(raw));
    const entry = await this.#entry(raw, key, options);
    if (entry.kind === "siblings") throw new SiblingsError(key, entry.siblings, entry.context);
    return entry.value;
  }

  /** Returns the value with its metadata, its siblings if nothing resolves them, or an absent entry. */
  async getEntry(key: string, options: ReadOptions<Value, Input> = {}): Promise<Entry<Value>> {
    options = this.#callOptions(options, "getEntry");
    return this.#entry(await this.#read(key, options), key, options);
  }

  #codecOf(key: string): Codec<Value, Input> {
    return naming(this.#options.codec, this.name, key);
  }

  /** Reads the key, and remembers its context. */
  #read(
    key: string,
    options: ReadOptions<Value, Input>,
    turn?: Turn,
  ): RawEntry | Promise<RawEntry> {
    // A cached result needs no request, which would check the key.
    sentKey(key);
    const { maxStalenessMs = this.#options.maxStalenessMs ?? 0 } = options;
    if (!(Number.isFinite(maxStalenessMs) && maxStalenessMs >= 0))
      throw new RequestError(
        "bad-request",
        `Cannot use maxStalenessMs ${maxStalenessMs}: want a number from 0`,
      );
    const contexts = this.#contexts;
    const { touch = false } = options;
    const isBounded = maxStalenessMs > 0 && this.#calls.allowsStaleness && touch === false;
    const remember = (raw: RawEntry): RawEntry => {
      const context = raw.headers.get("X-Causal-Context") ?? "";
      this.#writes.isStrong ||= raw.headers.has("X-Fencing-Token");
      // A write with a stale context would become a sibling, except in a strong bucket, which refuses it.
      const isUsable =
        !isBounded || context === contexts.get(key) || raw.headers.has("X-Fencing-Token");
      // Only `update` reads in a turn, and it writes with the context of its own read.
      if (turn === undefined) contexts.read(key, isUsable ? context : "", raw);
      else contexts.set(key, context);
      return isBounded ? copyOf(raw) : raw;
    };
    const raw =
      touch === false
        ? this.#calls.read(this.name, key, options, maxStalenessMs, turn)
        : this.#calls.touch(
            this.name,
            key,
            touch === true ? undefined : touch,
            options,
            readRawEntry,
          );
    return "then" in raw ? raw.then(remember) : remember(raw);
  }

  async #entry(
    raw: RawEntry,
    key: string,
    options: ReadOptions<Value, Input>,
    turn?: Turn,
  ): Promise<Entry<Value>> {
    const entry = await entryOf(raw, key, this.#codecOf(key));
    const resolve = options.resolve ?? this.#options.resolve;
    return entry.kind === "siblings" && resolve !== undefined
      ? this.#resolve(entry, resolve, options, turn)
      : entry;
  }

  async has(key: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.siblingCount(key, options)) > 0;
  }

  /** 0 for an absent key, and more than 1 for one with siblings. It transfers no value. */
  async siblingCount(key: string, options: CallOptions = {}): Promise<number> {
    // Node closes its connection after each HEAD.
    const headers = { "If-None-Match": "*" };
    const request = { method: "GET", path: keyPath(this.name, key), headers } as const;
    return this.#calls.key(
      this.name,
      key,
      request,
      this.#callOptions(options, "has"),
      readSiblingCount,
    );
  }

  /**
   * Extends the life of a key to `ttl`, and returns whether the key is there. It never creates a key, changes its value
   * or version, or shortens its life. It writes nothing while nine tenths of `ttl` are left.
   */
  async touch(key: string, options: TouchOptions = {}): Promise<boolean> {
    // `keys.map(bucket.touch, bucket)` passes an index as the options.
    options = arguments.length > 2 ? takeOptions(options) : this.#callOptions(options, "touch");
    return this.#calls.touch(this.name, key, options.ttl, options, readPresence);
  }

  /**
   * Returns the stored value, or computes one and stores it if the key is still absent. Simultaneous calls of one
   * client compute it once. `undefined` is not stored. If the store fails, the computed value is returned all the same.
   *
   *   const html = await pages.getOrSet(path, () => render(path), { ttl: "5m" });
   */
  getOrSet<Result = never>(
    key: string,
    compute: () => Input | Missing<Result> | Promise<Input | Missing<Result>>,
    options?: GetOrSetOptions,
  ): Promise<Value | Missing<Result>>;
  async getOrSet(
    key: string,
    compute: () => Input | undefined | Promise<Input | undefined>,
    options: GetOrSetOptions = {},
  ): Promise<Value | undefined> {
    options = this.#callOptions(options, "getOrSet");
    // The handle's own contexts stay as they are.
    const own = new Bucket(this.name, this.#calls, this.#options);
    const target: CachedKey<Value, Input> = {
      bucket: this.name,
      key,
      codec: this.#codecOf(key),
      writes: own.#writes,
      read: (read) => own.#read(key, read),
      entryOf: (raw) => own.#entry(raw, key, options),
    };
    return new GetOrSet(this.#calls, target, options).run(compute);
  }

  /** JavaScript callers pass a prefix as it is. */
  #rangeOptions<Options extends object>(
    options: Options,
    method: Method,
  ): Options | { readonly prefix: string } {
    return typeof options === "string" ? { prefix: options } : this.#callOptions(options, method);
  }

  #callOptions<Options extends object>(options: Options, method: Method): Options {
    checkOptions(options, method, this.#calls.platform, !!this.#options.resolve);
    return takeOptions(options);
  }

  /** Writes a value that replaces the versions which this handle has read, or those that `context` covers. */
  async put(key: string, value: Input, options: WriteOptions = {}): Promise<Written> {
    options = this.#callOptions(options, "put");
    const [body, write] = this.#contentOf(value, options);
    return this.#inTurn(key, (turn) => this.#writes.send(key, write, body, turn));
  }

  /** The body and the options of a write that does not read its value back, and so may bypass the codec. */
  #contentOf(value: Input, options: WriteOptions): [Promise<Uint8Array | string>, WriteOptions] {
    if (!isOpaqueBytes(this.#options.codec, value)) return [this.#bodyOf(value, options), options];
    const { contentType = Object(value).type || bytes().contentType, contentEncoding } = options;
    const body = takeBody(value).then((taken) => encodeContent(taken, contentEncoding));
    return [body, { ...options, contentType }];
  }

  async #bodyOf(value: Input, { contentEncoding }: WriteOptions): Promise<Uint8Array | string> {
    return encodeContent(await encodedBy(this.#options.codec, value), contentEncoding);
  }

  #inTurn<Result>(
    key: string,
    write: (turn: Turn) => Promise<Result>,
    isCommuting = false,
  ): Promise<Result> {
    return this.#calls.order.run([`${this.name}/${key}`], isCommuting, write);
  }

  /**
   * Writes a value of any size, read while it is sent: a `File` or `Blob`, bytes, a stream, or a
   * function that opens one. All but a bare stream are retried if a node fails. The value is
   * invisible until it is complete.
   *
   *   await media.upload("video.mp4", file, { onProgress: (done, total) => show(done, total) });
   */
  async upload(key: string, source: UploadSource, options: UploadOptions = {}): Promise<Written> {
    const {
      onProgress,
      timeoutMs = UPLOAD_SILENT_MS,
      ...others
    } = this.#callOptions(options, "upload");
    const body = new Upload(takeBytes(source) ?? source, this.#calls.platform, onProgress);
    const contentType = options.contentType ?? (source instanceof Blob ? source.type : "");
    const write = { ...others, timeoutMs, contentType };
    try {
      return await this.#inTurn(key, (turn) => this.#writes.send(key, write, body, turn));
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
    const begun = await this.#calls.download(
      this.name,
      key,
      this.#callOptions(options, "download"),
    );
    this.#writes.isStrong ||= begun.headers.has("X-Fencing-Token");
    if (begun instanceof Response) {
      const raw = await readRawEntry(begun);
      const entry = await entryOf(raw, key, bytes());
      this.#contexts.read(key, entry.context, raw);
      if (entry.kind === "siblings") throw new SiblingsError(key, entry.siblings, entry.context);
      return undefined;
    }
    const { headers, stream, sizeBytes } = begun;
    const facts = factsOf(headers);
    this.#contexts.read(key, facts.context);
    return { key, stream, sizeBytes, ...facts };
  }

  /**
   * Deletes a key, whoever has written it last. An absent key is no error. In a strong bucket it fails if the key has
   * changed since this handle read it.
   */
  delete(key: string, options: WriteOptions = {}): Promise<Written> {
    return this.#inTurn(key, (turn) =>
      this.#writes.send(key, this.#callOptions(options, "delete"), undefined, turn),
    );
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
  async deletePrefix(
    prefix: string,
    options: DeletePrefixOptions = {},
  ): Promise<PrefixDeletion | DeletionPreview> {
    return deleteByPrefix(
      this.#calls,
      this.name,
      prefix,
      this.#callOptions(options, "deletePrefix"),
    );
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
    options = this.#callOptions(options, "patch");
    const idempotencyKey = this.#calls.idempotencyKey(options.idempotencyKey);
    const headers = writeHeaders({ ...options, contentType: "application/json", idempotencyKey });
    const body = encodeJson(change);
    const [path, hasNewKey] = [keyPath(this.name, key), !options.idempotencyKey];
    const request = { method: "PATCH", path, headers, body, hasNewKey } as const;
    const send = async (turn: Turn): Promise<RawEntry> => {
      const chain = this.#contexts.chainOf(key);
      await this.#calls.reached(turn, options);
      const since = this.#contexts.writeCount;
      const raw = await this.#calls.key(this.name, key, request, options, readRawEntry, turn);
      this.#contexts.written(key, raw.headers.get("X-Causal-Context") ?? "", true, chain, since);
      return raw;
    };
    const fail = throwWithKey(idempotencyKey, options.signal);
    const raw = await this.#inTurn(key, send, commutes(change, options)).catch(fail);
    const entry = await entryOf(raw, key, this.#codecOf(key));
    if (entry.kind === "siblings") throw new SiblingsError(key, entry.siblings, entry.context);
    return entry.value;
  }

  /** Writes a value under a new key, which sorts by time. An own `idempotencyKey` determines the key instead. */
  async add(value: Input, options: AddOptions = {}): Promise<Written> {
    // `values.map(bucket.add, bucket)` passes an index as the options.
    options = arguments.length > 2 ? takeOptions(options) : this.#callOptions(options, "add");
    const [content, write] = this.#contentOf(value, options);
    return this.#writes.add(write, content);
  }

  /**
   * Runs a read-modify-write until no other write intervenes, so `change` may run several times. If
   * it returns `undefined`, nothing is written. A write that another node accepted during a failover
   * becomes a sibling, never lost; `resolve` merges it at the next read.
   *
   *   read -> change(value) -> PUT with the context that was read, `If-Match` the etag, or `If-None-Match: *`
   *                            412: another client has written; back off and start over
   *
   * The first replica of the key decides the condition. An unknown outcome is thrown, never taken
   * for a refusal: the change may have been made already.
   */
  update(
    key: string,
    change: Change<Value, Input>,
    options: UpdateOptions<Value, Input> = {},
  ): Promise<Updated<Value, Input>> {
    return this.#inTurn(key, (turn) =>
      this.#update(key, change, this.#callOptions(options, "update"), turn),
    );
  }

  async #update(
    key: string,
    change: Change<Value, Input>,
    options: UpdateOptions<Value, Input>,
    turn: Turn,
  ): Promise<Updated<Value, Input>> {
    const { resolve: _, writeBack: __, ...write } = options;
    const { platform } = this.#calls;
    const chain = this.#contexts.join(key, true);
    for (let attempt = 0; ; attempt++) {
      await this.#calls.reached(turn, options);
      const raw = await this.#read(key, { ...options, maxStalenessMs: 0 }, turn);
      const entry = await this.#entry(raw, key, options, turn);
      if (entry.kind === "siblings") throw new SiblingsError(key, entry.siblings, entry.context);
      const value = await turn.calling(() => change(entry.value));
      if (value === undefined) return { value: entry.value, written: undefined };
      const { context = entry.context } = options;
      const lacksEtag = entry.kind === "value" && entry.etag === "" && entry.context !== "";
      const isExact =
        this.#writes.isStrong || (lacksEtag && (await isCache(this.#calls, this.name, options)));
      const conditional =
        entry.kind === "value"
          ? { ...keeping(entry, write), context, ...ifVersion(entry, isExact) }
          : { ...write, context, ifNoneMatch: "*" };
      try {
        const body = this.#bodyOf(value, conditional);
        return { value, written: await this.#writes.send(key, conditional, body, turn, chain) };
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
  async lease(key: string, options: LeaseOptions = {}): Promise<Lease | undefined> {
    // A renewal waits neither behind a burst of other writes, nor behind the calls that compete for its key.
    const texts = new Bucket(this.name, this.#calls.with({ kind: "lease" }), { codec: text() });
    const target: LeaseTarget = {
      put: (_, value, write) =>
        (write.ifMatch
          ? texts.#writes.send(key, write, value)
          : texts.#inTurn(key, (turn) => texts.#writes.send(key, write, value, turn))
        ).catch(throwWithoutAdvice),
      delete: (_, write) => texts.delete(key, write).catch(throwWithoutAdvice),
    };
    return Lease.take(target, this.#calls.platform, key, this.#callOptions(options, "lease"));
  }

  /** One page of keys in byte order. With `values`, each key has its `entry`, as in `entries`. */
  async list(
    options: PageOptions = {},
  ): Promise<ListedPage<ListedKey & Partial<ListedEntry<Value>>>> {
    options = this.#rangeOptions(options, "list");
    const page = await this.#page(options, !!options.values, false);
    if (!options.values) return listedPage(page);
    const keys: ListedEntry<Value>[] = [];
    for await (const listed of this.#entries([page])) keys.push(listed);
    return { ...listedPage(page), keys };
  }

  /** All keys in byte order. A key that is not UTF-8 comes as base64url: `entries` and `list` tell which those are. */
  keys(options: ListOptions = {}): AsyncGenerator<string, void, undefined> {
    return this.#keys(this.#rangeOptions(options, "keys"));
  }

  async *#keys(options: ListOptions): AsyncGenerator<string, void, undefined> {
    for await (const page of this.#pages(options, false))
      for (const { key } of listedPage(page).keys) yield key;
  }

  /**
   * All keys in byte order with their values. Siblings come as such, and a value that cannot be read as `{ kind:
   * "failed", error }`.
   */
  entries(options: ListOptions = {}): AsyncGenerator<ListedEntry<Value>, void, undefined> {
    return this.#entries(this.#pages(this.#rangeOptions(options, "entries"), true));
  }

  async *#entries(
    pages: AsyncIterable<PageJson> | Iterable<PageJson>,
  ): AsyncGenerator<ListedEntry<Value>, void, undefined> {
    for await (const page of pages) {
      const { keys } = listedPage(page);
      for (const [index, listed] of keys.entries()) {
        const entry = await entryIn(page.keys[index]!, listed.key, this.#codecOf(listed.key));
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
    return this.#watch(this.#rangeOptions(options, "watch"));
  }

  async *#watch(options: WatchOptions): AsyncGenerator<Changed<Value>, void, undefined> {
    const { since = "", onReady, onMarker } = options;
    let marker = since;
    for await (const line of this.#calls.watch(this.name, { ...options, withValues: true })) {
      if (line.id !== undefined) {
        marker = line.id;
        onMarker?.(marker);
      } else if (line.ready === true) onReady?.(marker);
      else yield { ...(await changedOf(line, (key) => this.#codecOf(key))), marker };
    }
  }

  /**
   * Up to 1,000 operations in one request; not atomic, in order for each key. Results have the
   * indexes of their operations; one that failed is `{ kind: "failed", error }`. Outside of
   * sessions, and it does not use the handle's contexts.
   */
  async batch(
    operations: readonly BatchOperation<Input>[],
    options: CallOptions & Pick<WriteOptions, "idempotencyKey"> = {},
  ): Promise<BatchResult<Value>[]> {
    options = this.#callOptions(options, "batch");
    operations = operations.map(takeOptions);
    const calls = this.#calls;
    const writes = operations.filter(({ op }) => op !== "get");
    const places = new Set(writes.map(({ key }) => `${this.name}/${key}`));
    const idempotencyKey = writes.length > 0 ? calls.idempotencyKey(options.idempotencyKey) : "";
    const allCommute = writes.every(
      (write) => write.op === "patch" && commutes(write.patch, write),
    );
    const running = calls.order.run(places, allCommute, async (turn) => {
      const chains = operations.map(({ key }) => this.#contexts.chainOf(key));
      const body = await batchBody(this.name, operations, this.#options.codec);
      await calls.reached(turn, options);
      const since = this.#contexts.writeCount;
      const batch = { bucket: this.name, operations, body, idempotencyKey, options, turn };
      const results = await sendBatch(calls, batch, (key) => this.#codecOf(key), places);
      for (const [index, result] of results.entries())
        if (operations[index]!.op !== "get" && result.kind !== "failed")
          this.#contexts.written(
            result.key,
            result.context,
            this.#contexts.get(result.key) !== "",
            chains[index]!,
            since,
          );
      return results;
    });
    return running.catch(throwWithKey(idempotencyKey, options.signal));
  }

  /**
   * Resolves the siblings with the caller's function, and writes the result back over all of them
   * if that is enabled. That write replaces only those siblings, so it needs no turn of its own.
   */
  async #resolve(
    { key, siblings, context, etag }: SiblingsEntry<Value>,
    resolve: Resolve<Value, Input>,
    options: ReadOptions<Value, Input>,
    turn: Turn | undefined,
  ): Promise<ValueEntry<Value> | AbsentEntry> {
    const { codec } = this.#options;
    // To `resolve`, a sibling whose value was omitted would look like a tombstone.
    if (siblings.some(({ sizeBytes }) => sizeBytes !== undefined))
      throw new SiblingsError(key, siblings, context);
    const writeBack = async (write: () => Promise<Written>) => {
      try {
        if (options.writeBack !== false) return await write();
      } catch (thrown) {
        // A follower and a full bucket serve reads; the siblings are resolved where or when a write is taken. Siblings
        // that expire within a second are left to that. A CRDT among them is not turned into a plain value.
        if (!(
          thrown instanceof HutchError &&
          /^(?:read-only|quota-exceeded|bad-ttl|wrong-type)$/.test(thrown.code)
        ))
          throw thrown;
      }
      return { context, etag };
    };
    const resolving = (): ReturnType<typeof resolve> => resolve(siblings, key);
    const input = await (turn === undefined ? resolving() : turn.calling(resolving));
    if (input === undefined) {
      const deleted = await writeBack(() =>
        this.#writes.writeBack(key, { ...options, context }, undefined),
      );
      return absentEntry(key, deleted.context);
    }
    // With `keep`, a write that arrives after the siblings have expired would live for ever.
    const { expiresAt } = siblings.find(({ isDeleted }) => !isDeleted) ?? {};
    const end = "ttl" in options || "expiresAt" in options ? {} : { expiresAt };
    const write = keeping(keptOf(siblings), { ...options, ...end, context });
    const encoded = await encodedBy(codec, input);
    const written = await writeBack(() =>
      this.#writes.writeBack(key, write, encodeContent(encoded, write.contentEncoding)),
    );
    return {
      kind: "value",
      key,
      value: await codec.decode(typeof encoded === "string" ? utf8(encoded) : encoded),
      context: written.context,
      etag: written.etag,
      expiresAt,
      metadata: write.metadata ?? {},
      contentType: write.contentType ?? codec.contentType,
      contentEncoding: write.contentEncoding,
    };
  }

  async #page(options: PageOptions, withValues: boolean, isWhole: boolean): Promise<PageJson> {
    const query = listQuery(options, withValues);
    const request = { method: "GET", path: bucketPath("kv", this.name), query } as const;
    const read = (response: Response): Promise<PageJson> => readPage(response, isWhole);
    const owners = this.#calls.ownersOfPrefix(this.name, options.prefix);
    return this.#calls.any(request, false, options, read, undefined, owners);
  }

  #pages(options: ListOptions, withValues: boolean): AsyncGenerator<PageJson, void, undefined> {
    return pagesOf(options, (page) => this.#page(page, withValues, true));
  }
}
