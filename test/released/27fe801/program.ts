/**
 * A program as somebody has written it against this release: every export, every option, and what is read of the answers. It has to pass the type
 * checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token
 */
import {
  type AbsentEntry,
  type BatchOperation,
  type BatchResult,
  Bucket,
  type BucketOptions,
  bytes,
  type BatchWrite,
  type ByteStream,
  type CallOptions,
  type Changed,
  type DeletePrefixOptions,
  type DeletionPreview,
  type DeletionStatus,
  type Download,
  type DownloadOptions,
  type FailedEntry,
  Lease,
  type LeaseOptions,
  type Member,
  type Patch,
  type PatchOf,
  type PatchOptions,
  type PrefixDeletion,
  type Progress,
  type UploadOptions,
  type UploadSource,
  type WatchOptions,
  type Change,
  type Codec,
  type ConsistencyLevel,
  CONTEXTS_MAX,
  type Entry,
  type ErrorCode,
  HutchClient,
  type HutchClientOptions,
  HutchError,
  json,
  type ListedKey,
  type ListedPage,
  type ListOptions,
  type Metadata,
  type PageOptions,
  type Platform,
  type ReadOptions,
  RequestError,
  type Resolve,
  type Retry,
  type Send,
  type Sibling,
  SiblingsError,
  type SiblingsEntry,
  type StandardSchema,
  text,
  type Updated,
  type UpdateOptions,
  type ValueEntry,
  ValueError,
  type ValueIssue,
  type WriteOptions,
  type Written,
} from "hutch/client";
import * as hutch from "hutch";
import { type DevNode, type DevOptions, start } from "hutch/dev";
import defaultCache, {
  type GetContext,
  type Lifetime,
  type NextCache,
  nextCache,
  type NextCacheOptions,
  type PageCache,
  type PageEntry,
  type PageValue,
  type ServerContext,
  type SetContext,
  type UseCacheEntry,
} from "hutch/next";
import defaultDriver, {
  type DriverOptions,
  type HutchDriver,
  hutchDriver,
  type ItemOptions,
} from "hutch/unstorage";
import kvService, * as workers from "hutch/workers";

interface Cart {
  readonly items: readonly string[];
}

const [url = "", directory = ""] = process.argv.slice(2);
const found: Record<string, unknown> = {};

const send: Send = (address, init) => fetch(address, init);
const platform: Partial<Platform> = { random: () => 0.5, nowMs: () => performance.now() };
const level: ConsistencyLevel = "QUORUM";
const options: HutchClientOptions = {
  urls: [url],
  token: () => process.env["HUTCH_TOKEN"] ?? "",
  fetch: send,
  timeoutMs: 10_000,
  retries: 3,
  consistency: level,
  session: true,
  routing: "any",
  platform,
};
const client = new HutchClient(options);

const schema: StandardSchema<Cart, Cart> = {
  "~standard": {
    version: 1,
    vendor: "test",
    validate: (value) =>
      Array.isArray((value as Partial<Cart> | null)?.items)
        ? { value: value as Cart }
        : { issues: [{ message: "want items", path: ["items"] }] },
  },
};
const union: Resolve<Cart> = (siblings: readonly Sibling<Cart>[]) => ({
  items: [...new Set(siblings.flatMap(({ value }) => value?.items ?? []))].sort(),
});
const bucketOptions: BucketOptions<Cart> = {
  codec: json(schema),
  resolve: union,
  consistency: level,
};
const carts: Bucket<Cart> = client.bucket("carts", bucketOptions);

// One key.
const call: CallOptions = {
  consistency: "ALL",
  timeoutMs: 10_000,
  signal: AbortSignal.timeout(60_000),
};
const metadata: Metadata = { owner: "Zoë" };
const write: WriteOptions = {
  ...call,
  ttl: "2h",
  metadata,
  contentType: "application/json",
  context: "",
};
const written: Written = await carts.put("7", { items: ["apple"] }, write);
found["put"] = written;
const entry: Entry<Cart> = await carts.getEntry("7", call);
if (entry.kind !== "value") throw new Error(`7 is ${entry.kind}`);
const whole: ValueEntry<Cart> = entry;
found["getEntry"] = whole;
found["get"] = await carts.get("7");
found["has"] = [await carts.has("7", call), await carts.has("8")];
const change: Change<Cart, Cart> = (now) => ({ items: [...(now?.items ?? []), "pear"] });
const update: UpdateOptions<Cart, Cart> = { ttl: 3600, metadata };
const updated: Updated<Cart, Cart> = await carts.update("7", change, update);
found["update"] = updated;
found["add"] = await carts.add({ items: [] }, { ttl: 60, idempotencyKey: "program-1" });
found["delete"] = await carts.delete("7", { ifMatch: "*" });
const absent = await carts.getEntry("7");
if (absent.kind !== "absent") throw new Error(`7 is ${absent.kind}`);
found["absent"] = absent satisfies AbsentEntry;
const tomorrow = new Date(Date.now() + 86_400_000).toISOString();
await carts.put("9", { items: ["fig"] }, { expiresAt: tomorrow, ifNoneMatch: "*" });

// Other codecs.
const texts: Codec<string> = text("text/plain");
const raw: Codec<Uint8Array> = bytes("image/png");
const notes = client.bucket("notes", { codec: texts });
await notes.put("a", "hello");
const pictures = client.bucket("pictures", { codec: raw });
await pictures.put("a", Uint8Array.of(1, 2, 3));
found["text"] = await notes.get("a");
found["bytes"] = (await pictures.get("a"))!.length;
found["CONTEXTS_MAX"] = CONTEXTS_MAX;

// Siblings.
const strict = client.bucket("siblings", { codec: texts });
const several = await strict.getEntry("cart");
if (several.kind !== "siblings") throw new Error(`cart is ${several.kind}`);
found["siblings"] = several satisfies SiblingsEntry<string>;
found["SiblingsError"] = await strict.get("cart").catch((thrown: unknown) => {
  if (!(thrown instanceof SiblingsError)) throw thrown;
  const { code, key, siblings, context } = thrown;
  return { code, key, siblings, context };
});
const newest = (siblings: readonly Sibling<string>[]) => siblings[0]!.value;
const resolving: ReadOptions<string> = { resolve: newest, writeBack: false };
found["resolve"] = await strict.get("cart", resolving);

// Many keys.
const operations: BatchOperation<Cart>[] = [
  { op: "put", key: "u/1", value: { items: [] }, ttl: 60 },
  { op: "get", key: "u/1" },
  { op: "get", key: "nobody" },
  { op: "delete", key: "u/2" },
];
const results: BatchResult<Cart>[] = await carts.batch(operations, { idempotencyKey: "program-2" });
found["batch"] = results;
const page: PageOptions = {
  prefix: "u/",
  limit: 10,
  delimiter: "/",
  start: "u",
  end: "v",
  isReverse: false,
};
const listed: ListedPage = await carts.list(page);
found["list"] = listed;
const range: ListOptions = { prefix: "u/", limit: 100 };
for await (const key of carts.keys(range)) found["keys"] = key;
for await (const each of carts.entries(range)) found["entries"] = each satisfies ListedKey;

// Sessions, and any other answer.
const mine = client.withSession();
await mine.bucket("notes").put("1", "mine", { consistency: "ONE" });
found["session"] = await client.withSession(mine.sessionToken).bucket("notes").get("1");
found["json"] = await client.json("/v1/cluster");

// CRDTs.
const members: Member[] = ["new", 7, true, null];
const patch: Patch = {
  set: { name: "Ann" },
  increment: { tea: 2 },
  add: { tags: members },
  remove: { tags: ["old"] },
  delete: ["milk"],
};
const patching: PatchOptions = { ...call, ttl: "1h", idempotencyKey: "program-3" };
const profiles = client.bucket("profiles");
const visits: BatchWrite = { key: "visits" };
found["patch"] = {
  map: await profiles.patch("ann", patch, patching),
  set: await profiles.patch("tags", { add: ["new"], remove: ["old"] }),
  counter: await profiles.patch("visits", { increment: 1 }),
  batch: await profiles.batch([{ ...visits, op: "patch", patch: { increment: 1 }, ttl: 60 }]),
};

// Strong buckets.
const locks = client.bucket<string>("strong");
const leasing: LeaseOptions = { ttl: "30s", timeoutMs: 10_000 };
const lease = await locks.lease("report", leasing);
if (!(lease instanceof Lease)) throw new Error("the lease is taken");
found["lease"] = { key: lease.key, token: lease.fencingToken, isLost: lease.signal.aborted };
await lease.release();
found["fencingToken"] = (await locks.put("a", "x", { consistency: "STRONG" })).fencingToken;

// Large values and compression.
const media = client.bucket("media");
const onProgress: Progress = (done, total) => void (found["progress"] = { done, total });
const uploading: UploadOptions = { contentType: "video/webm", metadata, ttl: "1h", onProgress };
const video = new Blob([new Uint8Array(1024 * 1024 + 1)]);
const source: UploadSource = (): ByteStream => video.stream();
found["upload"] = await media.upload("program", source, uploading);
const downloading: DownloadOptions = { range: [2, 5], onProgress };
const download: Download | undefined = await media.download("program", downloading);
if (download === undefined) throw new Error("the upload is absent");
const { stream, ...facts } = download;
found["download"] = { ...facts, length: (await new Response(stream).bytes()).length };
await notes.put("packed", "hello", { contentEncoding: "gzip" });
found["contentEncoding"] = await notes.getEntry("packed");

// Watches.
const watching: WatchOptions = { prefix: "u/1", since: "0", onReady: () => undefined };
for await (const changed of carts.watch(watching)) {
  const state: Entry<Cart> | FailedEntry = changed.entry;
  if (state.kind === "failed") throw state.error;
  found["watch"] = changed satisfies Changed<Cart>;
  break;
}

// The adapter for Workers KV.
const kv = new workers.KvNamespace(client, "kv");
const putting: workers.PutOptions = { expirationTtl: 3600, metadata: { by: "me" } };
await kv.put("user/1", '{"name":"Ann"}' satisfies workers.PutValue, putting);
const wanted: workers.Wanted<"json"> = { type: "json" satisfies workers.ValueType, cacheTtl: 60 };
const described: workers.ValueWithMetadata = await kv.getWithMetadata("user/1", wanted);
const listing: workers.ListOptions = { prefix: "user/", limit: 10 };
const names: workers.ListedKeys = await kv.list(listing);
const environment: workers.KvServiceEnvironment = {
  HUTCH_URL: url,
  HUTCH_TOKEN: process.env["HUTCH_TOKEN"],
  HUTCH_BUCKET: "kv",
};
found["workers"] = {
  get: await kv.get("user/1"),
  many: [...(await kv.get(["user/1"], "json")).values()],
  described,
  names,
  first: names.keys[0] satisfies workers.ListedKey | undefined,
  service: await (await kvService.fetch(new Request("http://kv/user%2F1"), environment)).json(),
};
await kv.delete("user/1");

// The driver for unstorage.
const driving: DriverOptions = { client, bucket: "storage", ttl: 60, separator: ":" };
const driver: HutchDriver = hutchDriver(driving);
await driver.setItem("pages:home", "page", { ttl: 60 } satisfies ItemOptions);
await driver.setItemRaw("pages:raw", Uint8Array.of(1));
found["unstorage"] = {
  name: defaultDriver({ urls: [url] }).name,
  has: await driver.hasItem("pages:home"),
  item: await driver.getItem("pages:home"),
  raw: (await driver.getItemRaw("pages:raw"))?.length,
  first: (await driver.getKeys("pages"))[0],
};
await driver.removeItem("pages:home");
await driver.clear("pages");

// The cache handlers for Next.js.
const caching: NextCacheOptions = {
  urls: [url],
  token: options.token,
  bucket: "cache",
  tagBucket: "next",
};
const Handler: NextCache = nextCache(caching);
const pages: PageCache = new Handler({} satisfies ServerContext);
const lifetime: Lifetime = { revalidate: 60, expire: 3600 };
const rendered: PageValue = { kind: "APP_PAGE", html: "<h1>Hi</h1>" };
await pages.set("/home", rendered, { cacheControl: lifetime } satisfies SetContext);
const cached: PageEntry | null = await pages.get("/home", {
  kind: "APP_PAGE",
} satisfies GetContext);
if (cached === null) throw new Error("the page is not cached");
await pages.revalidateTag("posts");
pages.resetRequestCache();
const computed: UseCacheEntry = {
  value: new Blob(["result"]).stream(),
  tags: ["users"],
  stale: 60,
  timestamp: Date.now(),
  expire: 3600,
  revalidate: 60,
};
await defaultCache.set("call", Promise.resolve(computed));
await defaultCache.refreshTags();
const reused = await defaultCache.get("call");
await Handler.updateTags(["users"]);
found["next"] = {
  cached,
  reused: { ...reused, value: await new Response(reused?.value).text() },
  expiration: await Handler.getExpiration(["users"]),
};

// Typed patches, and deletion by prefix.
const visitors = client.bucket<{ visits: number }>("visitors");
const visit: PatchOf<{ visits: number }, { increment: { visits: 1 } }> = {
  increment: { visits: 1 },
};
found["typed patch"] = await visitors.patch("old/ann", visit);
const preview: DeletionPreview = await visitors.deletePrefix("old/", { dryRun: true });
const everything: DeletePrefixOptions = { all: true, timeoutMs: 10_000 };
const deletion: PrefixDeletion = await visitors.deletePrefix("", everything);
const deleted: DeletionStatus = await deletion.done();
found["deletePrefix"] = { preview, id: deletion.id, deleted, status: await deletion.status() };

// A node for development.
const developing: DevOptions = { dataDir: `${directory}-dev` };
const dev: DevNode = await start(developing);
found["dev"] = await new HutchClient({ urls: [dev.url] }).bucket("drafts").put("1", "hello");
await dev.stop();

// What fails.
found["RequestError"] = await carts
  .put("7", { items: [] }, { ttl: "soon" })
  .catch((thrown: unknown) => {
    if (!(thrown instanceof RequestError && thrown instanceof HutchError)) throw thrown;
    const code: ErrorCode = thrown.code;
    const retry: Retry = thrown.retry;
    const { status, requestId, retryAfterMs, context, etag, detail, data } = thrown;
    return { code, retry, status, requestId, retryAfterMs, context, etag, detail, data };
  });
found["ValueError"] = await carts.put("7", {} as Cart).catch((thrown: unknown) => {
  if (!(thrown instanceof ValueError)) throw thrown;
  const issues: readonly ValueIssue[] = thrown.issues;
  return { code: thrown.code, issues };
});

// A node within the program.
const sources: hutch.ConfigSources = { environment: {}, flags: { nodeId: "inner", fsync: "os" } };
const loaded: hutch.LoadedConfig = hutch.loadConfig(sources);
const config: hutch.Config = loaded.config;
const logger: hutch.Logger = hutch.silentLogger;
const ports: hutch.NodePorts = hutch.createBunPorts({ dataDir: directory, logger });
const node: hutch.Node = await hutch.startNode(config, () => ports);
node.onFailure((error: hutch.HutchError) => console.log(error));
node.onGone(() => console.log("gone"));
const clientOptions: hutch.ClientOptions = {
  urls: ["http://localhost:7001"],
  send: async (address, init) => node.app.fetch(new Request(address, init)),
  newIdempotencyKey: () => crypto.randomUUID(),
};
const plain = new hutch.Client(clientOptions);
const how: hutch.WriteOptions = { consistency: "ONE", ttl: "60s", contentType: "text/plain" };
const put: hutch.Written = await plain.put("b", "k", new TextEncoder().encode("v"), how);
const reading: hutch.Reading = await plain.get("b", "k", "ONE");
const asked: hutch.ListOptions = { prefix: "k", limit: 10, withValues: true };
const keys: hutch.ListAnswer = await plain.list("b", asked);
const lines = await new Response(await plain.export("b")).text();
found["Client"] = { put, reading, keys };
found["Client, more"] = {
  importLines: await plain.importLines("b", lines, "merge"),
  json: await plain.json("/v1/cluster"),
  post: await plain.post("/v1/admin/flush"),
  ask: await plain.ask("PATCH", "/v1/buckets/b", { ttl: 60 }),
  nodeName: await plain.nodeName(),
  delete: await plain.delete("b", "k", { context: put.context }),
};
found["node"] = { id: node.id, origins: loaded.origins, warnings: loaded.warnings };
await node.drain();
await node.close();

console.log(JSON.stringify(found));
process.exit();
