/**
 * `hutch/unstorage`: a driver that knows several nodes. Nitro and Nuxt take it by its name:
 *
 *   storage: { cache: { driver: "hutch/unstorage", urls: ["http://10.0.0.1:7001", "http://10.0.0.2:7001"] } }
 *
 * Keys lie in the bucket as with the http driver on `/unstorage/{bucket}`, so both may be used on the same one.
 */

import {
  HutchClient,
  type HutchClientOptions,
  type ListedKey,
  RequestError,
  SiblingsError,
} from "../client/index.ts";
import { throwWithoutAdvice, withoutAdvice } from "../base/text/repeat-advice.ts";
import { KEEP_SIBLINGS, newest, OVERWRITE, plainBucket, type PlainBucket } from "./newest.ts";
import { refuseLostOptions } from "./obeyed-options.ts";

/** The nodes are named by `urls`, with the other client options, or by an existing `client`. */
export interface DriverOptions extends Partial<HutchClientOptions> {
  readonly client?: HutchClient | undefined;
  /** Default: `cache`. */
  readonly bucket?: string | undefined;
  /** The default TTL of a value in seconds; 0 as in `ItemOptions`. */
  readonly ttl?: number | undefined;
  /** Between the parts of a stored key. Default: `/`, as with the http driver. */
  readonly separator?: "/" | ":" | undefined;
}

/** The driver type that `createStorage` and `mount` accept. */
export interface HutchDriver {
  readonly name: string;
  readonly options: DriverOptions;
  getInstance(): HutchClient;
  hasItem(key: string): Promise<boolean>;
  getItem(key: string): Promise<string | null>;
  getItemRaw(key: string): Promise<Uint8Array | null>;
  setItem(key: string, value: string, options?: ItemOptions): Promise<void>;
  setItemRaw(key: string, value: unknown, options?: ItemOptions): Promise<void>;
  removeItem(key: string, options?: object): Promise<void>;
  getKeys(base?: string, options?: object): Promise<string[]>;
  clear(base?: string, options?: object): Promise<void>;
}

export interface ItemOptions {
  /** Seconds; 0 for no expiry, unless the bucket has a `ttl`. */
  readonly ttl?: number | undefined;
}

const BATCH_KEYS_MAX = 1000;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

export function hutchDriver(options: DriverOptions): HutchDriver {
  const { client: given, bucket: name = "cache", separator = "/", ...others } = options;
  // Other drivers put `base` before each key. Here that would hide the keys that are stored already.
  if (Reflect.get(others, "base"))
    throw new RequestError(
      "bad-request",
      'Cannot obey the option "base" of the driver: remove it, and give each mount its own "bucket"; ' +
        `the keys that are stored so far stay in bucket "${name}"`,
    );
  refuseLostOptions(others, ["ttl"], "handle", "the driver");
  // Nitro passes its whole mount point, with the name of the driver.
  const ofClient = { urls: [], ...others, ttl: undefined, driver: undefined };
  const client = given ?? new HutchClient(ofClient);
  const bucket = plainBucket(client, name);
  const pathOf = (key: string): string => key.replaceAll(":", separator);
  const put = async (key: string, value: unknown, item?: ItemOptions): Promise<void> => {
    refuseLostOptions(item, ["ttl"], "store", "setItem()");
    const ttl = item?.ttl ?? options.ttl;
    await bucket
      .put(pathOf(key), value, { ...OVERWRITE, ttl: ttl === 0 ? undefined : ttl })
      .catch(throwWithoutAdvice);
  };
  return {
    name: "hutch",
    options,
    getInstance: () => client,
    async hasItem(key) {
      const count = await bucket.siblingCount(pathOf(key));
      return count <= 1 ? count === 1 : hasValue(bucket, pathOf(key));
    },
    async getItem(key) {
      const value = await bucket.get(pathOf(key), KEEP_SIBLINGS);
      return value === undefined ? null : decoder.decode(value);
    },
    getItemRaw: async (key) => (await bucket.get(pathOf(key), KEEP_SIBLINGS)) ?? null,
    setItem: put,
    setItemRaw: put,
    async removeItem(key, item) {
      refuseLostOptions(item, [], "delete", "removeItem()");
      await bucket.delete(pathOf(key), { context: "" }).catch(throwWithoutAdvice);
    },
    async getKeys(base = "", range) {
      refuseLostOptions(range, [], "select", "getKeys()");
      const keys: string[] = [];
      for await (const { key, siblingCount } of listedBelow(bucket, pathOf(base)))
        if (siblingCount <= 1 || (await hasValue(bucket, key)))
          keys.push(key.replaceAll(separator, ":"));
      return keys;
    },
    async clear(base = "", range) {
      refuseLostOptions(range, [], "purge", "clear()");
      let keys: string[] = [];
      for await (const key of bucket.keys({ prefix: pathOf(base) })) {
        if (keys.push(key) < BATCH_KEYS_MAX) continue;
        await deleteAll(bucket, keys);
        keys = [];
      }
      await deleteAll(bucket, keys);
    },
  };
}

/** For a key with siblings: false if the newest is a delete or has expired. It does not load a large value. */
async function hasValue(bucket: PlainBucket, key: string): Promise<boolean> {
  try {
    const found = await bucket.download(key);
    await found?.stream.cancel();
    return found !== undefined;
  } catch (thrown) {
    if (thrown instanceof SiblingsError) return !newest(thrown.siblings).isDeleted;
    throw thrown;
  }
}

/** `keys` does not tell which keys have siblings, and `entries` loads all values. */
async function* listedBelow(bucket: PlainBucket, prefix: string): AsyncGenerator<ListedKey> {
  let cursor = "";
  do {
    const page = await bucket.list({ prefix, cursor });
    // `entries` retries an incomplete page, and throws if it stays so.
    if (page.isPartial) return yield* bucket.entries({ prefix, cursor });
    yield* page.keys;
    cursor = page.cursor;
  } while (cursor !== "");
}

async function deleteAll(bucket: PlainBucket, keys: readonly string[]): Promise<void> {
  if (keys.length === 0) return;
  const results = await bucket
    .batch(keys.map((key) => ({ op: "delete", key })))
    .catch(throwWithoutAdvice);
  for (const result of results) if (result.kind === "failed") throw withoutAdvice(result.error);
}

// Nitro imports a driver as the default export.
export default hutchDriver;
