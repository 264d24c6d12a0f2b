/** What the application stores, through `hutch/client` and through the Redis port. Every set has a fixed number of keys. */
import type { Redis } from "ioredis";
import {
  type BucketDeclarations,
  type HutchClient,
  type WriteOptions,
  text,
} from "../../../src/client/index.ts";
import { BUCKET, VALUE_BYTES, keyOf, valueOf } from "../../depth/records.ts";
import { type KeySet, WrongAnswer } from "./key-ledger.ts";
import { VersionedText } from "./versioned-text.ts";

/** The cache holds about half of its keys, so it evicts. */
export const BUCKETS: BucketDeclarations = {
  logins: { conflicts: "lww" },
  pages: { cache: { bytesMax: "2MiB" } },
  accounts: { strong: true },
  // Otherwise the first Redis write would make it strong, under load and while the nodes are cold.
  app: { strong: true },
};

const TEXT = { codec: text() };
/** Shorter than the usual time between two writes of a session, so most sessions expire. */
const SESSION_TTL_SECONDS = 60;
const STALENESS_MS = 1000;
const HASH_FIELDS = 8;

/** Each call takes a new handle, as an application does for each request that it serves. */
export function textSet(
  client: HutchClient,
  name: string,
  keyCount: number,
  length: number,
  options: WriteOptions = {},
): KeySet {
  const texts = new VersionedText(name, length);
  return {
    name,
    keyCount,
    write: (key, version) =>
      client.bucket(name, TEXT).put(`${key}`, texts.of(key, version), options),
    read: async (key) => texts.versionIn(await client.bucket(name, TEXT).get(`${key}`), key),
  };
}

/** The keys of the built store, whose values there are version 0. */
export function documents(client: HutchClient, keyCount: number): KeySet {
  const texts = new VersionedText(BUCKET, VALUE_BYTES);
  return {
    name: BUCKET,
    keyCount,
    write: (key, version) =>
      client.bucket(BUCKET, TEXT).put(keyOf(key).toString(), texts.of(key, version)),
    async read(key) {
      const value = await client.bucket(BUCKET, TEXT).get(keyOf(key).toString());
      if (value === undefined) throw new WrongAnswer("absence", BUCKET, key);
      return value === valueOf(key).toString() ? 0 : texts.versionIn(value, key);
    },
  };
}

export function sessions(client: HutchClient): KeySet {
  const options = { ttl: SESSION_TTL_SECONDS };
  return { ...textSet(client, "logins", 10_000, 400, options), ttlMs: 1000 * SESSION_TTL_SECONDS };
}

export function cachedPages(client: HutchClient): KeySet {
  return { ...textSet(client, "pages", 10_000, 1000), mayEvict: true };
}

export function strongAccounts(client: HutchClient): KeySet {
  return textSet(client, "accounts", 2000, 200);
}

/** The version of a counter is its value, so a lost increment shows, and so does a repeated one. */
export function counters(client: HutchClient): KeySet {
  const name = "counters";
  return {
    name,
    keyCount: 2000,
    write: (key) => client.bucket<number>(name).patch(`${key}`, { increment: 1 }),
    async read(key) {
      const value = await client.bucket<number>(name).get(`${key}`);
      if (value === undefined || (Number.isInteger(value) && value > 0)) return value ?? 0;
      throw new WrongAnswer("body", name, key);
    },
  };
}

/** There are enough keys that most reads pass the client's cache and reach a node. */
export function boundedFlags(client: HutchClient): KeySet {
  const [name, length] = ["flags", 100];
  const texts = new VersionedText(name, length);
  const bucket = client.bucket(name, { ...TEXT, maxStalenessMs: STALENESS_MS });
  return {
    ...textSet(client, name, 1000, length),
    stalenessMs: STALENESS_MS,
    read: async (key) => texts.versionIn(await bucket.get(`${key}`), key),
  };
}

/** A write replaces one field, in turn, so a hash holds its last `HASH_FIELDS` versions. */
export function redisHashes(connections: readonly Redis[]): KeySet {
  const name = "hashes";
  const texts = new VersionedText(name, 100);
  let callCount = 0;
  const next = (): Redis => connections[callCount++ % connections.length]!;
  return {
    name,
    keyCount: 2000,
    write: (key, version) =>
      next().hset(`cart:${key}`, `${version % HASH_FIELDS}`, texts.of(key, version)),
    async read(key) {
      const fields = Object.values(await next().hgetall(`cart:${key}`));
      const versions = fields.map((value) => texts.versionIn(value, key));
      const newest = Math.max(0, ...versions);
      const recent = new Set(versions.filter((version) => version > newest - HASH_FIELDS));
      if (recent.size !== Math.min(newest, HASH_FIELDS)) throw new WrongAnswer("body", name, key);
      return newest;
    },
  };
}
