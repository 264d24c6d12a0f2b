/** The interfaces that client packages speak: those of other stores, and hutch's own. */
import { Redis as Upstash } from "@upstash/redis";
import { Redis } from "ioredis";
import { type Driver, createStorage } from "unstorage";
import httpDriver from "unstorage/drivers/http";
import { nextCache } from "../../../src/adapters/next/index.ts";
import { nextProcess } from "../../../src/adapters/next/world.ts";
import { hutchDriver } from "../../../src/adapters/unstorage.ts";
import { KvNamespace } from "../../../src/adapters/workers.ts";
import { HutchClient, bytes, text } from "../../../src/client/index.ts";
import { type Interface, refusal } from "./interface.ts";
import type { Place } from "./site.ts";

/** A Redis error has a message and no code. These are the codes that REST gives for the same reasons. */
const REDIS_ERRORS = {
  "read-only": /set its readOnly to false/,
  "value-too-large": /use a GET or a PUT of the key itself/,
  "bad-request": /it is a cache/,
  "wrong-type": /^WRONGTYPE|holds a CRDT|drop the siblings/,
  "no-such-bucket": /it does not exist; check the name/,
  "disk-full": /disk/,
};

function redisRefusal({ message }: Error): never {
  const [code = message] = Object.entries(REDIS_ERRORS).find(([, is]) => is.test(message)) ?? [];
  throw refusal(code, message);
}

/** @param send answers with strings as the client gives them: bytes or text */
function redisInterface(
  covers: readonly string[],
  send: (at: Place, words: string[]) => Promise<unknown>,
): Interface {
  const raw = (at: Place, ...words: string[]) => send(at, words).catch(redisRefusal);
  const asText = (reply: unknown): unknown =>
    Array.isArray(reply) ? reply.map(asText) : Buffer.isBuffer(reply) ? String(reply) : reply;
  const command = async (at: Place, ...words: string[]) => asText(await raw(at, ...words));
  return {
    covers,
    command,
    write: (at, key, value) => raw(at, "SET", key, value),
    read: async (at, key) => ((await raw(at, "GET", key)) as Buffer | string | null) ?? undefined,
    delete: (at, key) => raw(at, "DEL", key),
    async create(at, key, value) {
      if ((await raw(at, "SET", key, value, "NX")) === null) throw refusal("precondition-failed");
    },
    writeWithTtl: (at, key, value, seconds) => raw(at, "SET", key, value, "EX", `${seconds}`),
    list: (at, prefix) => command(at, "KEYS", `${prefix}*`) as Promise<string[]>,
    flush: (at) => raw(at, "FLUSHDB"),
  };
}

export const redisPort = redisInterface([], async (at, [name, ...words]) => {
  class Connector {
    connect = async () => at.site.socket(at.cluster);
    check = () => true;
    disconnect() {}
  }
  const quiet = { protocol: 2, enableReadyCheck: false, disableClientInfo: true } as const;
  const redis = new Redis({ ...quiet, Connector: Connector as never, retryStrategy: null });
  try {
    return await redis.callBuffer(name!, ...words);
  } finally {
    redis.stream.destroy();
  }
});

export const upstash = redisInterface(["/redis/"], ({ url, bucket }, [name, ...words]) => {
  const plain = { automaticDeserialization: false, enableAutoPipelining: false, retry: false };
  const redis = new Upstash({ url: `${url}/redis/${bucket}`, token: "any", ...(plain as object) });
  return redis.exec([name!, ...words]);
});

function unstorageInterface(covers: readonly string[], driverOf: (at: Place) => Driver): Interface {
  const use = <T>(at: Place, work: (storage: ReturnType<typeof createStorage>) => Promise<T>) =>
    work(createStorage({ driver: driverOf(at) })).catch((error) => {
      // The http driver hands the problem document on, as JSON or as the bytes that it asked for.
      const { data } = error;
      const problem = data instanceof ArrayBuffer ? JSON.parse(`${Buffer.from(data)}`) : data;
      throw refusal(error.code ?? problem?.code, error.message);
    });
  return {
    covers,
    write: (at, key, value) => use(at, (storage) => storage.setItem(key, value)),
    read: (at, key) =>
      use(at, async (storage) =>
        (await storage.hasItem(key)) ? new Uint8Array((await storage.getItemRaw(key))!) : undefined,
      ),
    delete: (at, key) => use(at, (storage) => storage.removeItem(key)),
    writeWithTtl: (at, key, value, ttl) => use(at, (to) => to.setItem(key, value, { ttl })),
    list: async (at, prefix) =>
      (await use(at, (storage) => storage.getKeys(prefix))).map((key) => key.replaceAll(":", "/")),
    // `storage.clear(base)` clears only what is mounted below the base.
    clear: (at, prefix) =>
      use(at, async (storage) => storage.getMount().driver.clear!(prefix.replaceAll("/", ":"), {})),
    flush: (at) => use(at, (storage) => storage.clear()),
  };
}

const optionsOf = ({ url, site }: Place) => ({
  urls: [url],
  fetch: site.fetch,
  platform: site.platform,
  coalesce: true,
  retries: 0,
});
const clientOf = (at: Place) => new HutchClient({ ...optionsOf(at), timeoutMs: 0 });

export const unstorageHttp = unstorageInterface(["/unstorage/"], ({ url, bucket }) =>
  httpDriver({ base: `${url}/unstorage/${bucket}` }),
);

export const unstorageDriver = unstorageInterface(["./unstorage"], (at) =>
  hutchDriver({ client: clientOf(at), bucket: at.bucket }),
);

const texts = (at: Place) => clientOf(at).bucket(at.bucket, { codec: text() });

/** Numbers keep their digits, as with an application that holds them as `bigint`. */
const exactly = (json: string) =>
  JSON.parse(json, (_, value, context?: { source?: string }) =>
    typeof value === "number" ? (JSON as any).rawJSON(context!.source) : value,
  );

export const client: Interface = {
  covers: ["./client"],
  write: (at, key, value) => texts(at).put(key, value),
  async read(at, key) {
    const entry = await clientOf(at).bucket(at.bucket, { codec: bytes() }).getEntry(key);
    return entry.kind === "siblings" ? [...entry.siblings] : entry.value;
  },
  delete: (at, key) => texts(at).delete(key),
  create: (at, key, value) => texts(at).put(key, value, { ifNoneMatch: "*" }),
  swap: (at, key, value, ifMatch) => texts(at).put(key, value, { ifMatch }),
  readRange: async (at, key) =>
    new Response((await texts(at).download(key, { range: [1, 2] }))!.stream).bytes(),
  writeWithTtl: (at, key, value, ttl) => texts(at).put(key, value, { ttl }),
  writeWithOwner: (at, key, value, owner) => texts(at).put(key, value, { metadata: { owner } }),
  async readOwner(at, key) {
    const entry = await texts(at).getEntry(key);
    return entry.kind === "value" && entry.metadata["owner"];
  },
  patch: (at, key, change) => texts(at).patch(key, exactly(change)),
  incrementOnce: (at, key, idempotencyKey) =>
    texts(at).patch(key, { increment: 1 }, { idempotencyKey }),
  list: (at, prefix) => Array.fromAsync(texts(at).keys({ prefix })),
  async *watch(at, prefix) {
    for await (const { key, entry } of texts(at).watch({ prefix, since: "0" }))
      yield { key, isDeleted: entry.kind === "absent" };
  },
};

const kvOf = (at: Place) => new KvNamespace(clientOf(at), at.bucket);

export const workers: Interface = {
  covers: ["./workers"],
  write: (at, key, value) => kvOf(at).put(key, value),
  async read(at, key) {
    const value = await kvOf(at).get(key, "arrayBuffer");
    return value === null ? undefined : new Uint8Array(value);
  },
  delete: (at, key) => kvOf(at).delete(key),
  writeWithTtl: (at, key, value, expirationTtl) => kvOf(at).put(key, value, { expirationTtl }),
  writeWithOwner: (at, key, value, owner) => kvOf(at).put(key, value, { metadata: { owner } }),
  readOwner: async (at, key) =>
    (await kvOf(at).getWithMetadata<{ owner: string }>(key)).metadata?.owner,
  list: async (at, prefix) => (await kvOf(at).list({ prefix })).keys.map(({ name }) => name),
};

export const next: Interface = {
  covers: ["./next"],
  async cachePage(at, key, html) {
    // The handler never throws: it logs, and Next.js renders the page again.
    const world = { ...nextProcess, warn: (line: string) => redisRefusal(new Error(line)) };
    const cache = new (nextCache({ ...optionsOf(at), timeoutMs: 0, bucket: at.bucket }, world))();
    await cache.set(key, { html }, { fetchCache: true });
    return (await cache.get(key, { kind: "FETCH" }))?.value?.["html"];
  },
};
