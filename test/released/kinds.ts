/**
 * Every kind of bucket and value that came after format 1. `data-maker.ts` writes them with a released program, and
 * `kinds.test.ts` reads and updates them with the current one.
 */
import { type Ask, type Asked, jsonBody } from "./cluster.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** The smallest value that is split into chunks. */
export const CHUNKED_BYTES = MIB + 1;
/** The smallest value that storage keeps in a blob file. */
const BLOB_BYTES = 64 * KIB;
const LARGE = { valueBytesMax: 64 * MIB };
/** The longest TTL that a request may set. */
const TTL = "3650d";

/** Updates that carry an idempotency key, so that a test can retry them. */
export const RETRIED = {
  counter: { headers: { "Idempotency-Key": "counter-1" }, body: '{"increment":5}' },
  order: { headers: { "Idempotency-Key": "order-1" }, body: '{"increment":1}' },
  name: { headers: { "Idempotency-Key": "name-1", "If-None-Match": "*" }, body: "user-17" },
} as const satisfies Record<string, Asked>;

/** The last fencing token that the release issued for each path. */
export type FencingTokens = Readonly<Record<string, number>>;

/** Returns text that compresses well. Every 64 KiB of it differ, so a misplaced chunk changes its digest. */
export function compressible(label: string, length: number): string {
  const blocks = Array.from({ length: Math.ceil(length / BLOB_BYTES) }, (_, index) =>
    "".padEnd(BLOB_BYTES, `${label} ${index}\n`),
  );
  return blocks.join("").slice(0, length);
}

export async function writeKinds(ask: Ask): Promise<FencingTokens> {
  await writeCrdts(ask, "crdts");
  await ask("PUT /v1/buckets/redis", jsonBody({ strong: false }));
  await writeRedisTypes(ask, "redis");
  // Its first write makes this bucket strong.
  await writeRedisTypes(ask, "redis-strong");
  await writeReplacements(ask, "replaced");
  await writeLargeValues(ask);
  await writeOtherBuckets(ask);
  await writeGroups(ask);
  return writeStrong(ask);
}

async function writeCrdts(ask: Ask, bucket: string): Promise<void> {
  const patch = (key: string, change: object, headers = {}): Promise<Response> =>
    ask(`PATCH /v1/kv/${bucket}/${key}`, { headers, body: JSON.stringify(change) });
  await ask(`PATCH /v1/kv/${bucket}/counter`, RETRIED.counter);
  await patch("counter", { increment: -2 });
  await patch("set", { add: ["new", "old", 7, true, null] });
  await patch("set", { add: ["sale"], remove: ["old", 7, true, null] });
  await patch("map", { set: { name: "Ann", old: 1 }, increment: { tea: 2, milk: 1 } });
  await patch("map", { add: { tags: ["a", "b"] } });
  await patch("map", { delete: ["old", "milk"], remove: { tags: ["a"] } });
  await patch("members", { add: ["text", 7, true, null] });
  await patch("expiring", { increment: 1 }, { "X-TTL": TTL });
  await patch("emptied", { add: ["only"] });
  await patch("emptied", { remove: ["only"] });
  await patch("deleted", { increment: 9 });
  await ask(`DELETE /v1/kv/${bucket}/deleted`);
}

/** CRDTs that were written as whole values. */
async function writeReplacements(ask: Ask, bucket: string): Promise<void> {
  const patch = (key: string, change: object): Promise<Response> =>
    ask(`PATCH /v1/kv/${bucket}/${key}`, jsonBody(change));
  await patch("counter", { increment: 3 });
  await patch("counter", { replace: 40 });
  await patch("set", { replace: [52, 13] });
  await patch("list", { replace: [52, 13, 52] });
  await ask(`PUT /v1/kv/${bucket}/map`, { body: "plain" });
  await patch("map", { replace: { old: 1, tags: ["a", "b"] } });
  const nested = { address: { town: "Oslo" }, lines: [{ item: "tea" }] };
  await patch("map", { replace: { name: "Ann", visits: 1, tags: ["c", "b"], ...nested } });
  await patch("map", { increment: { visits: 1 }, add: { tags: ["d"] } });
}

async function writeRedisTypes(ask: Ask, bucket: string): Promise<void> {
  const commands = [
    "SET string text",
    "INCRBY number 41",
    "SET expiring text EX 315000000",
    "HSET hash name Ann town Oslo old 1",
    "HDEL hash old",
    "RPUSH list a b c",
    "LPOP list",
    "SADD set a b c",
    "SREM set a",
    "ZADD sorted 2.5 b 1 a -inf low 9 old",
    "ZREM sorted old",
    "SET deleted text",
    "DEL deleted",
  ];
  for (const command of commands) await ask(`POST /redis/${bucket}`, jsonBody(command.split(" ")));
}

async function writeLargeValues(ask: Ask): Promise<void> {
  await ask("PUT /v1/buckets/media", jsonBody({ ...LARGE, blindPut: "sibling" }));
  const headers = { "Content-Type": "video/mp4", "X-Meta-Author": "Ann" };
  await ask("PUT /v1/kv/media/video", { headers, body: compressible("video", CHUNKED_BYTES) });
  await ask("PUT /v1/kv/media/blob", { body: compressible("blob", BLOB_BYTES) });
  await ask("PUT /v1/kv/media/siblings", { body: "small" });
  await ask("PUT /v1/kv/media/siblings", {
    headers: { "X-TTL": TTL },
    body: compressible("sibling", CHUNKED_BYTES),
  });
  await ask("PUT /v1/kv/media/deleted", { body: compressible("deleted", CHUNKED_BYTES) });
  await ask("DELETE /v1/kv/media/deleted");

  // This bucket ends up refusing its own value: it becomes read-only, with a lower size limit.
  await ask("PUT /v1/buckets/archive", jsonBody(LARGE));
  // The key is the bytes ff fe 00. The encoding is only a label, because nodes never decode a value.
  await ask("PUT /v1/kv64/archive/__4A", {
    headers: { "Content-Encoding": "gzip" },
    body: compressible("archive", CHUNKED_BYTES),
  });
  await ask("PUT /v1/kv/archive/small", { body: "small" });
  await ask("PATCH /v1/buckets/archive", jsonBody({ readOnly: true, valueBytesMax: KIB }));
}

async function writeOtherBuckets(ask: Ask): Promise<void> {
  const cache = { bytesMax: MIB, policy: "lfu" };
  await ask("PUT /v1/buckets/cache", jsonBody({ cache, ttl: 600 }));
  await ask("PUT /v1/buckets/single", jsonBody({ n: 1 }));
  await ask("PUT /v1/kv/single/a", { body: "one replica" });
  await ask("PUT /v1/buckets/unused", jsonBody({ siblingsMax: 5 }));
}

async function writeGroups(ask: Ask): Promise<void> {
  await ask("PUT /v1/buckets/orders:grouped", jsonBody(LARGE));
  await ask("PUT /v1/buckets/locks:grouped", jsonBody({ strong: true }));
  for (const bucket of ["orders:grouped", "locks:grouped"]) {
    for (const key of ["ann", "ann/1", "ann/2", "ann/3", "anna/1"])
      await ask(`PUT /v1/kv/${bucket}/${key}`, { body: key });
    await ask(`DELETE /v1/kv/${bucket}/ann/2`);
  }
  await ask("PUT /v1/kv/orders:grouped/bob/scan", { body: compressible("scan", CHUNKED_BYTES) });
}

async function writeStrong(ask: Ask): Promise<FencingTokens> {
  await ask("PUT /v1/buckets/strong", jsonBody({ strong: true }));
  await ask("PUT /v1/buckets/strong-media", jsonBody({ strong: true, ...LARGE }));
  await writeCrdts(ask, "strong");
  await ask("PUT /v1/buckets/strong-replaced", jsonBody({ strong: true }));
  await writeReplacements(ask, "strong-replaced");
  await ask("PUT /v1/kv/strong/name", RETRIED.name);
  await ask("PATCH /v1/kv/strong/order", RETRIED.order);
  await ask("PATCH /v1/kv/strong/order", { body: '{"increment":1}' });
  await ask("PUT /v1/kv64/strong/__4A", { body: Uint8Array.of(0, 0xff) });

  await ask("PUT /v1/buckets/strong-archive", jsonBody({ strong: true }));
  await ask("PUT /v1/kv/strong-archive/kept", { body: "kept" });
  await ask("PATCH /v1/buckets/strong-archive", jsonBody({ readOnly: true }));

  const tokens: Record<string, number> = {};
  const write = async (method: string, path: string, asked?: Asked): Promise<void> => {
    const { headers } = await ask(`${method} ${path}`, asked);
    const token = headers.get("X-Fencing-Token");
    if (token === null) throw new Error(`${method} ${path} returned no fencing token`);
    tokens[path] = Number(token);
  };
  const headers = { "X-TTL": TTL, "X-Meta-Holder": "Ann", "Content-Type": "text/plain" };
  for (const body of ["first", "second", "third"])
    await write("PUT", "/v1/kv/strong/held", { headers, body });
  await write("PUT", "/v1/kv/strong/released", { body: "holder" });
  await write("DELETE", "/v1/kv/strong/released");
  await write("PUT", "/v1/kv/strong-media/video", { body: compressible("strong", CHUNKED_BYTES) });
  return tokens;
}

/** Creates the buckets of `writeLateKinds`, which needs every node to be up. */
export async function createLateBuckets(ask: Ask): Promise<void> {
  await ask("PUT /v1/buckets/late-strong", jsonBody({ strong: true }));
  await ask("PUT /v1/buckets/late-redis", jsonBody({ strong: false }));
  await ask("PUT /v1/buckets/late-media", jsonBody(LARGE));
}

/** Runs while one node is down, so that hinted handoff has to deliver every kind of value. */
export async function writeLateKinds(ask: Ask): Promise<void> {
  await ask("PUT /v1/kv/late-media/video", { body: compressible("late", CHUNKED_BYTES) });
  await ask("PUT /v1/kv/late-strong/name", { body: "user-18" });
  await ask("PUT /v1/kv/late:grouped/ann/1", { body: "tea" });
  await writeCrdts(ask, "late-crdts");
  await writeRedisTypes(ask, "late-redis");
}
