/**
 * A bucket as the KV namespace of a Worker, for code that was written for one.
 *
 * Unlike in Workers KV, a read sees every write before it, nothing is cached unless the
 * namespace has the option `cacheTtl`, and a key takes more than one write a second. Keys and
 * values may be as large as in Workers KV once nodes and bucket allow it; a refusal says how to
 * raise the limit.
 */

import { type HutchClient, json, type Metadata, RequestError } from "../../client/index.ts";
import { withoutAdvice } from "../../base/text/repeat-advice.ts";
import { utf8 } from "../../base/bytes.ts";
import { parseInstant, rfc3339 } from "../../base/text/dates.ts";
import { KEEP_SIBLINGS, newest, OVERWRITE, plainBucket, type PlainBucket } from "../newest.ts";
import { refuseLostOptions } from "../obeyed-options.ts";

export const KEY_BYTES_MAX: number = 512;
export const VALUE_BYTES_MAX: number = 25 * 1024 * 1024;
/** The end of the year 9999, as far as instants can be written. */
const SECONDS_MAX = 253_402_300_799;
/** The most keys in one `get`. */
const KEYS_MAX = 100;
/** The default page size of `list`. */
const LIMIT_DEFAULT = 1000;
/**
 * Metadata is JSON in Workers KV and strings here, so it is stored as one string under this name,
 * also by `hutch import`.
 */
const METADATA = "kv";
/** The status that a Worker gets if the store is unreachable. */
const UNAVAILABLE = 503;

/** How a value is given back, by the name of its type. */
const READERS: Readonly<Record<ValueType, (value: Response) => Promise<unknown>>> = {
  text: (value) => value.text(),
  json: (value) => value.json(),
  arrayBuffer: (value) => value.arrayBuffer(),
  stream: async (value) => value.body,
};

export type ValueType = "text" | "json" | "arrayBuffer" | "stream";
/** A stream of whichever runtime: each has a type of its own for them. */
export type PutValue = string | ArrayBuffer | ArrayBufferView | { readonly locked: boolean };

/** The name of a type, alone or among options. */
export type Wanted<Type extends ValueType = ValueType> =
  Type | { readonly type?: Type | undefined; readonly cacheTtl?: number | undefined };

export interface PutOptions {
  /** Seconds. */
  readonly expirationTtl?: number | undefined;
  /** Seconds since 1970. */
  readonly expiration?: number | undefined;
  readonly metadata?: unknown;
}

export interface ValueWithMetadata<Value = unknown, Meta = unknown> {
  readonly value: Value | null;
  readonly metadata: Meta | null;
  readonly cacheStatus: null;
}

export interface ListOptions {
  readonly prefix?: string | null | undefined;
  readonly limit?: number | undefined;
  readonly cursor?: string | null | undefined;
}

export interface ListedKey<Meta = unknown> {
  readonly name: string;
  /** Seconds since 1970. */
  readonly expiration?: number;
  readonly metadata?: Meta;
}

export type ListedKeys<Meta = unknown> =
  | { keys: ListedKey<Meta>[]; list_complete: true; cacheStatus: null }
  | { keys: ListedKey<Meta>[]; list_complete: false; cursor: string; cacheStatus: null };

export interface KvNamespaceOptions {
  /** Whether the `cacheTtl` of a read is its staleness bound, in seconds. By default every read is fresh. */
  readonly cacheTtl?: boolean | undefined;
}

export class KvNamespace {
  readonly #bucket: PlainBucket;
  readonly #usesCacheTtl: boolean;

  constructor(client: HutchClient, bucket: string, options: KvNamespaceOptions = {}) {
    refuseLostOptions(options, [], "handle", "the KV namespace");
    this.#usesCacheTtl = options.cacheTtl === true;
    this.#bucket = plainBucket(client, bucket);
  }

  /** Returns the value, or `null`. For a list of keys it returns a `Map` of these. */
  get(key: string, wanted?: Wanted<"text">): Promise<string | null>;
  get<Json = unknown>(key: string, wanted?: Wanted<"json">): Promise<Json | null>;
  get(key: string, wanted?: Wanted<"arrayBuffer">): Promise<ArrayBuffer | null>;
  get<Stream = ReadableStream>(key: string, wanted?: Wanted<"stream">): Promise<Stream | null>;
  get(keys: readonly string[], wanted?: Wanted<"text">): Promise<Map<string, string | null>>;
  get<Json = unknown>(
    keys: readonly string[],
    wanted?: Wanted<"json">,
  ): Promise<Map<string, Json | null>>;
  async get(key: string | readonly string[], wanted: Wanted = "text"): Promise<unknown> {
    const found = await this.#read(key, wanted);
    if (!(found instanceof Map)) return found.value;
    return new Map([...found].map(([name, { value }]) => [name, value]));
  }

  getWithMetadata<Meta = unknown>(
    key: string,
    wanted?: Wanted<"text">,
  ): Promise<ValueWithMetadata<string, Meta>>;
  getWithMetadata<Json = unknown, Meta = unknown>(
    key: string,
    wanted?: Wanted<"json">,
  ): Promise<ValueWithMetadata<Json, Meta>>;
  getWithMetadata<Meta = unknown>(
    key: string,
    wanted?: Wanted<"arrayBuffer">,
  ): Promise<ValueWithMetadata<ArrayBuffer, Meta>>;
  getWithMetadata<Meta = unknown, Stream = ReadableStream>(
    key: string,
    wanted?: Wanted<"stream">,
  ): Promise<ValueWithMetadata<Stream, Meta>>;
  getWithMetadata<Meta = unknown>(
    keys: readonly string[],
    wanted?: Wanted<"text">,
  ): Promise<Map<string, ValueWithMetadata<string, Meta>>>;
  getWithMetadata<Json = unknown, Meta = unknown>(
    keys: readonly string[],
    wanted?: Wanted<"json">,
  ): Promise<Map<string, ValueWithMetadata<Json, Meta>>>;
  async getWithMetadata(
    key: string | readonly string[],
    wanted: Wanted = "text",
  ): Promise<unknown> {
    return this.#read(key, wanted);
  }

  async put(key: string, value: PutValue, options: PutOptions = {}): Promise<void> {
    const { expirationTtl: ttl, expiration, metadata } = options;
    checkKey("PUT", key);
    refuseLostOptions(options, ["expirationTtl", "expiration"], "store", "KV put()");
    const storedMetadata =
      metadata === undefined || metadata === null
        ? undefined
        : { [METADATA]: json().encode(metadata) as string }; // it has no schema
    // KV ignores `expiration` beside a TTL, where a node would refuse the pair.
    const expiresAt =
      expiration === undefined || ttl !== undefined ? undefined : instantOf(expiration);
    await asKv("PUT", () =>
      this.#bucket.put(key, bytesOf(value), {
        ...OVERWRITE,
        ttl,
        expiresAt,
        metadata: storedMetadata,
      }),
    );
  }

  async delete(key: string): Promise<void> {
    checkKey("DELETE", key);
    await asKv("DELETE", () => this.#bucket.delete(key, { context: "" }));
  }

  /**
   * Reads the values too, because metadata comes with them. The cursor is the key at which the next
   * page continues.
   */
  async list<Meta = unknown>(options: ListOptions = {}): Promise<ListedKeys<Meta>> {
    refuseLostOptions(options, ["prefix"], "select", "KV list()");
    const limit = options.limit ?? LIMIT_DEFAULT;
    if (!(limit >= 1))
      throw refusal("LIST", "bad-request", 400, `Invalid limit of ${limit}: want at least 1`);
    // Metadata are taken on trust to be of the caller's type.
    return (await asKv("LIST", () => this.#list(options, limit))) as ListedKeys<Meta>;
  }

  async #list({ prefix, cursor }: ListOptions, limit: number): Promise<ListedKeys> {
    const keys: ListedKey[] = [];
    const range = { prefix: prefix ?? "", start: cursor ?? "", limit: limit + 1 };
    for await (const { key: name, entry } of this.#bucket.entries(range)) {
      // An entry whose value is omitted for its size still has its metadata.
      const shown = entry.kind === "siblings" ? newest(entry.siblings) : entry;
      if ("isDeleted" in shown) {
        if (shown.isDeleted) continue;
      } else if (shown.kind === "absent") continue;
      if (keys.length === limit)
        return { keys, list_complete: false, cursor: name, cacheStatus: null };
      const { expiresAt } = shown;
      const metadata = metadataOf(shown);
      keys.push({
        name,
        ...(expiresAt !== undefined && { expiration: Math.floor(parseInstant(expiresAt)! / 1000) }),
        ...(metadata !== null && { metadata }),
      });
    }
    return { keys, list_complete: true, cacheStatus: null };
  }

  async #read(
    key: string | readonly string[],
    wanted: Wanted,
  ): Promise<ValueWithMetadata | Map<string, ValueWithMetadata>> {
    const { type = "text", cacheTtl = 0 } = typeof wanted === "string" ? { type: wanted } : wanted;
    const maxStalenessMs = this.#usesCacheTtl ? 1000 * cacheTtl : 0;
    if (!Object.hasOwn(READERS, type))
      throw new TypeError(`Cannot get a value as "${type}": want ${Object.keys(READERS).join()}`);
    if (!isList(key)) return this.#readOne(key, type, maxStalenessMs);
    if (key.length > KEYS_MAX)
      throw new TypeError(`Cannot get ${key.length} keys at once: want at most ${KEYS_MAX}`);
    const read = async (name: string) =>
      [name, await this.#readOne(name, type, maxStalenessMs)] as const;
    return new Map(await Promise.all(key.map(read)));
  }

  async #readOne(key: string, type: ValueType, maxStalenessMs: number): Promise<ValueWithMetadata> {
    checkKey("GET", key);
    const entry = await asKv("GET", () =>
      this.#bucket.getEntry(key, { ...KEEP_SIBLINGS, maxStalenessMs }),
    );
    if (entry.kind !== "value") return { value: null, metadata: null, cacheStatus: null };
    // A view of a plain buffer; TypeScript also thinks of shared memory here.
    const value = new Response(entry.value as Uint8Array<ArrayBuffer>);
    return {
      value: await READERS[type](value),
      metadata: metadataOf(entry),
      cacheStatus: null,
    };
  }
}

function isList(key: string | readonly string[]): key is readonly string[] {
  return Array.isArray(key);
}

type Method = "GET" | "PUT" | "DELETE" | "LIST";

/** Code that was written for KV looks into the message for the status. */
function refusal(
  method: Method,
  code: RequestError["code"],
  status: number,
  detail: string,
  cause?: RequestError,
): RequestError {
  return new RequestError(code, `KV ${method} failed: ${status} ${detail}`, {
    ...cause,
    status,
    cause,
  });
}

async function asKv<Result>(method: Method, work: () => Promise<Result>): Promise<Result> {
  try {
    return await work();
  } catch (thrown) {
    if (!(thrown instanceof RequestError)) throw thrown;
    const { code, status, message } = withoutAdvice(thrown);
    throw refusal(method, code, status || UNAVAILABLE, message, thrown);
  }
}

function checkKey(method: Method, key: string): void {
  if (typeof key !== "string" || key === "")
    throw new TypeError(`Cannot ${method} the key ${JSON.stringify(key)}: want a text`);
  const { length } = utf8(key);
  if (length > KEY_BYTES_MAX)
    throw refusal(
      method,
      "key-too-long",
      414,
      `UTF-8 encoded length of ${length} exceeds key length limit of ${KEY_BYTES_MAX}.`,
    );
}

function instantOf(seconds: number): string {
  if (seconds >= 0 && seconds <= SECONDS_MAX) return rfc3339(seconds * 1000);
  throw refusal("PUT", "bad-ttl", 400, `Invalid expiration of ${seconds}: want seconds since 1970`);
}

/** Metadata that was written by other means is an object of strings, or a string that is not JSON. */
function metadataOf({ metadata }: { readonly metadata: Metadata }): unknown {
  const text = metadata[METADATA];
  if (text === undefined) return Object.keys(metadata).length === 0 ? null : { ...metadata };
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

async function bytesOf(value: PutValue): Promise<Uint8Array | string> {
  if (typeof value === "string") {
    checkLength(utf8(value).length);
    // The client refuses a text that UTF-8 cannot hold.
    return value;
  }
  const isStream = value instanceof ReadableStream;
  // `Response` would convert any other value to a string.
  if (!isStream && !(value instanceof ArrayBuffer) && !ArrayBuffer.isView(value))
    throw new TypeError(
      `Cannot put a value of type ${typeof value}: want a string, an ArrayBuffer, a view of one, or a ReadableStream`,
    );
  const body = isStream ? value.pipeThrough(limited()) : value;
  const stored = await new Response(body as Uint8Array<ArrayBuffer>).arrayBuffer();
  checkLength(stored.byteLength);
  return new Uint8Array(stored);
}

/** A stream may have no end. */
function limited(): TransformStream<Uint8Array, Uint8Array> {
  let length = 0;
  return new TransformStream({
    transform(chunk, controller) {
      length += chunk.byteLength;
      checkLength(length);
      controller.enqueue(chunk);
    },
  });
}

function checkLength(length: number): void {
  if (length > VALUE_BYTES_MAX)
    throw new RequestError(
      "value-too-large",
      `Value length of ${length} exceeds limit of ${VALUE_BYTES_MAX}.`,
      { status: 413 },
    );
}
