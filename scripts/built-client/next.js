// src/base/bytes.ts
var utf8Encoder = new TextEncoder;
var utf8DecoderStrict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
var EMPTY_BYTES = new Uint8Array(0);
function utf8(text) {
  return utf8Encoder.encode(text);
}
function utf8Text(bytes) {
  try {
    return utf8DecoderStrict.decode(bytes);
  } catch {
    return;
  }
}
function concatBytes(...parts) {
  return joinBytes(parts);
}
function joinBytes(parts) {
  let length = 0;
  for (const part of parts)
    length += part.length;
  const joined = new Uint8Array(length);
  let offset = 0;
  for (const part of parts) {
    joined.set(part, offset);
    offset += part.length;
  }
  return joined;
}

// src/base/errors.ts
function messageOf(thrown) {
  return thrown instanceof Error ? thrown.message : String(thrown);
}

// src/adapters/next/shared-store.ts
import {
  HutchClient,
  HutchError
} from "./client.js";

// src/base/text/repeat-advice.ts
var REPEAT_ADVICE = "; repeat the same call with { idempotencyKey: error.idempotencyKey }, " + "at most nine minutes after the first call";
function withoutAdvice(thrown) {
  if (thrown instanceof Error && thrown.message.includes(REPEAT_ADVICE))
    thrown.message = thrown.message.replace(REPEAT_ADVICE, "");
  return thrown;
}

// src/adapters/newest.ts
import { bytes } from "./client.js";
function newest(siblings) {
  return siblings.reduce((a, b) => b.hlc > a.hlc ? b : a);
}
var OVERWRITE = { context: "", replaceCrdt: true };
function plainBucket(client, name) {
  const codec = bytes();
  return client.bucket(name, { codec, resolve: (siblings) => newest(siblings).value });
}

// src/adapters/next/packed.ts
var LINE_END = 10;
function pack({ head, parts }) {
  const line = JSON.stringify({ head, lengths: parts.map(({ length }) => length) });
  return concatBytes(utf8(`${line}
`), ...parts);
}
function unpack(stored) {
  const lineBytes = stored.indexOf(LINE_END);
  const { head, lengths } = JSON.parse(utf8Text(stored.subarray(0, lineBytes)) ?? "");
  let offset = lineBytes + 1;
  const parts = lengths.map((length) => stored.subarray(offset, offset += length));
  if (offset === stored.length)
    return { head, parts };
  throw new Error(`Cannot read a cache entry: it has ${stored.length} bytes, want ${offset}`);
}

// src/adapters/next/shared-store.ts
var LIFE_SECONDS = 30 * 86400;
var PAUSE_MS = 2000;
var SILENCE_MS = 60000;
var KEY_BYTES_MAX = 256;
var HERE = "http://127.0.0.1:7001";

class SharedStore {
  world;
  #options;
  #buckets;
  #writes = new Map;
  #awayUntilMs = 0;
  #complaint = "";
  #silentUntilMs = 0;
  constructor(options, world) {
    this.#options = options;
    this.world = world;
  }
  get isBuilding() {
    return this.world.variable("NEXT_PHASE") === "phase-production-build";
  }
  get tags() {
    return this.#made.tags;
  }
  get #made() {
    if (this.#buckets !== undefined)
      return this.#buckets;
    const { world } = this;
    const { bucket = "next", tagBucket = bucket, ...options } = this.#options;
    const client = new HutchClient({
      urls: (world.variable("HUTCH_URL") || HERE).split(","),
      token: world.variable("HUTCH_TOKEN"),
      fetch: world.send,
      timeoutMs: 1000,
      ...options
    });
    const entries = plainBucket(client, bucket);
    return this.#buckets = { entries, tags: client.bucket(tagBucket) };
  }
  endPause() {
    this.#awayUntilMs = 0;
  }
  async ask(work, otherwise) {
    if (this.isBuilding || this.world.nowMs() < this.#awayUntilMs)
      return otherwise;
    try {
      return await this.world.outside(work);
    } catch (thrown) {
      const isUnavailable = thrown instanceof HutchError && thrown.retry !== "no";
      if (isUnavailable)
        this.#awayUntilMs = this.world.nowMs() + PAUSE_MS;
      this.#complain(messageOf(withoutAdvice(thrown)));
      return otherwise;
    }
  }
  #complain(complaint) {
    const nowMs = this.world.nowMs();
    if (complaint === this.#complaint && nowMs < this.#silentUntilMs)
      return;
    this.#complaint = complaint;
    this.#silentUntilMs = nowMs + SILENCE_MS;
    this.world.warn(`hutch/next: ${complaint}`);
  }
  async read(kind, name) {
    const stored = await this.#made.entries.get(await this.keyOf(kind, name));
    return stored === undefined ? undefined : unpack(stored);
  }
  async inOrder(id, prepare) {
    const writes = this.#writes.get(id) ?? { called: 0, sent: 0, ended: 0 };
    const own = ++writes.called;
    this.#writes.set(id, writes);
    const write = async (kind, name, entry, seconds) => {
      const ttl = Math.ceil(Math.min(Math.max(seconds, 1), LIFE_SECONDS));
      const { entries } = this.#made;
      const key = await this.keyOf(kind, name);
      if (writes.sent > own)
        return;
      writes.sent = own;
      try {
        await entries.put(key, entry, { ...OVERWRITE, ttl });
      } catch (thrown) {
        if (thrown instanceof HutchError && thrown.retry === "no" && writes.sent === own)
          await entries.delete(key, { context: "" });
        throw thrown;
      }
    };
    try {
      await prepare(write);
    } finally {
      if (++writes.ended === writes.called)
        this.#writes.delete(id);
    }
  }
  async keyOf(kind, name) {
    const key = `${kind}/${name}`;
    const written = utf8(key);
    if (written.length <= KEY_BYTES_MAX)
      return key;
    return `${kind}/sha256/${await this.world.sha256(written)}`;
  }
}

// src/adapters/next/built-pages.ts
var PAGE_KINDS = ["APP_PAGE", "APP_ROUTE", "PAGES"];
var CONFIRM_EVERY_MS = 86400000;
var DATED_MS_MIN = 1672531200000;

class BuiltPages {
  #store;
  #tags;
  #server;
  constructor(store, tags, server) {
    this.#store = store;
    this.#tags = tags;
    this.#server = server;
  }
  async read(key, context) {
    if (this.#server.fs === undefined || !PAGE_KINDS.includes(context.kind ?? ""))
      return null;
    const store = this.#store;
    const page = await store.ask(() => store.world.builtPage(this.#server, key, context), null);
    return page?.lastModified === 0 ? { ...page, lastModified: 1 } : page;
  }
  async has(key, context) {
    for (const kind of PAGE_KINDS)
      if (await this.read(key, { ...context, kind }))
        return true;
    return false;
  }
  tagOf(name) {
    return `hutch-built/${name}`;
  }
  tagsOf({ build, name }, builtMs) {
    return builtMs < DATED_MS_MIN ? [this.tagOf(name), tagOfBuild(build)] : [this.tagOf(name)];
  }
  async isKnown({ build, name }, builtMs, invalidated) {
    if (builtMs < DATED_MS_MIN && invalidated.validMs === 0) {
      await this.#tags.noteFirstUse(tagOfBuild(build));
      return true;
    }
    const ageMs = this.#store.world.nowMs() - Math.max(builtMs, invalidated.validMs);
    if (ageMs >= 1000 * LIFE_SECONDS)
      return false;
    const isValid = builtMs > Math.max(invalidated.expiredMs, invalidated.staleMs);
    if (isValid && ageMs >= CONFIRM_EVERY_MS)
      await this.#tags.confirm(this.tagOf(name));
    return true;
  }
}
function tagOfBuild(build) {
  return `hutch-build/${build}`;
}

// src/adapters/next/page-cache.ts
var TAGS_HEADER = "x-next-cache-tags";
var REVALIDATE_SECONDS_MIN = 1;

class PageCache {
  #store;
  #tags;
  #server;
  #built;
  #unread = new Set;
  constructor(store, tags, server = {}) {
    this.#store = store;
    this.#tags = tags;
    this.#server = server;
    this.#built = new BuiltPages(store, tags, server);
  }
  async get(key, context = {}) {
    const entry = await this.#store.ask(() => this.#find(key, context), undefined);
    if (entry === undefined)
      this.#unread.add(key);
    return entry ?? null;
  }
  async #find(key, context) {
    const isFetch = context.kind === "FETCH";
    const place = await this.#placeOf(key, isFetch);
    const stored = await this.#store.read(place.kind, place.name);
    const isBuilt = stored === undefined;
    const found = isBuilt ? await this.#built.read(key, context) : { ...stored.head, value: valueOf(stored) };
    if (found === null)
      return null;
    const { lastModified, value, cacheControl } = found;
    const tags = isFetch ? [...context.tags ?? [], ...context.softTags ?? []] : tagsOf(value);
    if (isBuilt)
      tags.push(...this.#built.tagsOf(place, lastModified));
    const invalidated = await this.#tags.read(tags);
    if (lastModified <= invalidated.expiredMs)
      return null;
    if (isBuilt && !await this.#built.isKnown(place, lastModified, invalidated))
      return null;
    const entry = { lastModified, value, cacheControl };
    return lastModified <= invalidated.staleMs ? this.#stale(entry, isFetch) : entry;
  }
  async set(key, value, context = {}) {
    const { fetchCache: isFetch = false, cacheControl } = context;
    const lastModified = this.#store.world.nowMs();
    const seconds = cacheControl?.expire ?? LIFE_SECONDS;
    const prepare = async (write) => {
      const entry = pack(entryOf({ lastModified, value, cacheControl }));
      const { kind, name } = await this.#placeOf(key, isFetch);
      if (!isFetch && await this.#built.has(key, context)) {
        if (this.#unread.has(key))
          return;
        await this.#tags.invalidate([this.#built.tagOf(name)]);
      }
      await write(kind, name, entry, seconds);
    };
    const id = isFetch ? `fetch/${key}` : `page/${this.#server.serverDistDir}/${key}`;
    await this.#store.ask(() => this.#store.inOrder(id, prepare), undefined);
  }
  revalidateTag(tags, durations) {
    return this.#tags.invalidate(typeof tags === "string" ? [tags] : tags, durations);
  }
  resetRequestCache() {}
  #stale(entry, isFetch) {
    if (isFetch)
      return { ...entry, lastModified: 0 };
    const beforeMs = this.#store.world.nowMs() - 1000 * REVALIDATE_SECONDS_MIN - 1;
    return {
      ...entry,
      lastModified: Math.min(entry.lastModified, beforeMs),
      cacheControl: { ...entry.cacheControl, revalidate: REVALIDATE_SECONDS_MIN }
    };
  }
  async #placeOf(key, isFetch) {
    if (isFetch)
      return { kind: "fetch", build: "", name: key };
    const build = await this.#build();
    return { kind: "page", build, name: `${build}/${key}` };
  }
  async #build() {
    const { fs, serverDistDir } = this.#server;
    const deployment = this.#store.world.variable("NEXT_DEPLOYMENT_ID");
    if (fs === undefined || serverDistDir === undefined)
      return deployment;
    return `${String(await fs.readFile(`${serverDistDir}/../BUILD_ID`, "utf8"))}${deployment}`;
  }
}
function tagsOf(value) {
  const headers = value?.["headers"];
  const tags = headers?.[TAGS_HEADER];
  return typeof tags === "string" && tags !== "" ? tags.split(",") : [];
}
function entryOf(entry) {
  const value = {};
  const bytesIn = {};
  const parts = [];
  for (const [name, field] of Object.entries(entry.value ?? {})) {
    if (field instanceof Map) {
      bytesIn[name] = [...field.keys()];
      parts.push(...field.values());
    } else if (field instanceof Uint8Array) {
      bytesIn[name] = null;
      parts.push(field);
    } else
      value[name] = field;
  }
  return { head: { ...entry, value: entry.value === null ? null : value, bytesIn }, parts };
}
function valueOf({ head: { value, bytesIn }, parts }) {
  if (value === null)
    return null;
  const rest = parts.values();
  const next = () => {
    const { buffer, byteOffset, length } = rest.next().value;
    return Buffer.from(buffer, byteOffset, length);
  };
  const fields = Object.entries(bytesIn).map(([name, keys]) => {
    return [name, keys === null ? next() : new Map(keys.map((key) => [key, next()]))];
  });
  return { ...value, ...Object.fromEntries(fields) };
}

// src/adapters/next/tags.ts
var TAGS_AT_ONCE = 1000;
var UNTOLD_MAX = 1e5;
var SEEN_SECONDS = 10 * 365 * 86400;

class Tags {
  #store;
  #untold = new Map;
  constructor(store) {
    this.#store = store;
  }
  async invalidate(tags, durations) {
    if (this.#store.isBuilding)
      return;
    const nowMs = this.#store.world.nowMs();
    const { expire } = durations ?? {};
    const end = expire === undefined ? undefined : { end: nowMs + expire * 1000 };
    const change = durations === undefined ? { expired: nowMs } : { stale: nowMs, ...end };
    await this.#change(tags, change);
  }
  confirm(tag) {
    return this.#change([tag], { valid: this.#store.world.nowMs() });
  }
  noteFirstUse(tag) {
    return this.#change([tag], { seen: this.#store.world.nowMs() });
  }
  async #change(tags, change) {
    for (const tag of tags)
      this.#untold.set(tag, { ...this.#untold.get(tag), ...change });
    for (const tag of this.#untold.keys()) {
      if (this.#untold.size <= UNTOLD_MAX)
        break;
      this.#untold.delete(tag);
    }
    this.#store.endPause();
    await this.#store.ask(() => this.#tell(), undefined);
  }
  async read(tags) {
    await this.#tell();
    const nowMs = this.#store.world.nowMs();
    let expiredMs = 0;
    let staleMs = 0;
    let validMs = 0;
    for (let start = 0;start < tags.length; start += TAGS_AT_ONCE) {
      const keys = await this.#keysOf(tags.slice(start, start + TAGS_AT_ONCE));
      for (const result of await this.#store.tags.batch(keys.map((key) => ({ op: "get", key })))) {
        const { expired = 0, stale = 0, end = Infinity, valid = 0, seen = 0 } = tagIn(result);
        expiredMs = Math.max(expiredMs, expired, end <= nowMs ? stale : 0);
        staleMs = Math.max(staleMs, stale);
        validMs = Math.max(validMs, valid, seen);
      }
    }
    return { expiredMs, staleMs, validMs };
  }
  async #tell() {
    while (this.#untold.size > 0) {
      const told = [...this.#untold].slice(0, TAGS_AT_ONCE);
      const keys = await this.#keysOf(told.map(([tag]) => tag));
      const changes = told.map(([, set], index) => {
        const ttl = set.seen === undefined ? LIFE_SECONDS : SEEN_SECONDS;
        return { op: "patch", key: keys[index], patch: { set }, ttl };
      });
      (await this.#store.tags.batch(changes)).forEach(tagIn);
      for (const [tag, change] of told)
        if (this.#untold.get(tag) === change)
          this.#untold.delete(tag);
    }
  }
  #keysOf(tags) {
    return Promise.all(tags.map((tag) => this.#store.keyOf("tag", tag)));
  }
}
function tagIn(result) {
  if (result.kind === "failed")
    throw result.error;
  return result.kind === "value" ? result.value : {};
}

// src/adapters/next/use-cache.ts
var IS_STALE = -1;

class UseCache {
  #store;
  #tags;
  #writing = new Map;
  constructor(store, tags) {
    this.#store = store;
    this.#tags = tags;
  }
  async get(key) {
    await this.#writing.get(key);
    return this.#store.ask(async () => {
      const stored = await this.#store.read("use", key);
      if (stored === undefined)
        return;
      const { tags, timestamp, stale, expire, revalidate } = stored.head;
      const { expiredMs, staleMs } = await this.#tags.read(tags);
      if (timestamp <= expiredMs)
        return;
      return {
        value: new Response(stored.parts[0]).body,
        tags,
        timestamp,
        stale: stale ?? Infinity,
        expire: expire ?? Infinity,
        revalidate: timestamp <= staleMs ? IS_STALE : revalidate ?? Infinity
      };
    }, undefined);
  }
  async set(key, pending) {
    const writing = this.#store.inOrder(`use/${key}`, (write) => this.#write(key, pending, write));
    this.#writing.set(key, writing);
    await writing;
    if (this.#writing.get(key) === writing)
      this.#writing.delete(key);
  }
  async #write(key, pending, write) {
    try {
      const { value, ...head } = await pending;
      if (head.expire <= 0)
        return void await value.cancel();
      const part = new Uint8Array(await new Response(value).arrayBuffer());
      const entry = { head, parts: [part] };
      const seconds = Math.min(head.expire, LIFE_SECONDS);
      await this.#store.ask(() => write("use", key, pack(entry), seconds), undefined);
    } catch {}
  }
  async getExpiration(tags) {
    if (this.#store.isBuilding)
      return 0;
    const nowMs = this.#store.world.nowMs();
    return this.#store.ask(async () => (await this.#tags.read(tags)).expiredMs, nowMs);
  }
}

// src/adapters/next/world.ts
var { AsyncLocalStorage, console } = globalThis;
var outside = AsyncLocalStorage?.snapshot?.() ?? ((work) => work());
var FILE_CACHE = "next/dist/server/lib/incremental-cache/file-system-cache";
function builtPage(server, key, context) {
  const { createRequire } = globalThis.process.getBuiltinModule("node:module");
  const files = createRequire(`${server.serverDistDir}/`)(FILE_CACHE);
  const readOnly = { ...server, flushToDisk: false, maxMemoryCacheSize: 0 };
  return new files.default(readOnly).get(key, context);
}
var nextProcess = {
  nowMs: () => performance.timeOrigin + performance.now(),
  variable: (name) => process.env[name] ?? "",
  warn: (line) => console.error(line),
  async sha256(bytes) {
    const hash = await crypto.subtle.digest("SHA-256", bytes);
    return Buffer.from(hash).toString("hex");
  },
  outside,
  builtPage
};

// src/adapters/next/index.ts
function nextCache(options = {}, world = nextProcess) {
  const store = new SharedStore(options, world);
  const tags = new Tags(store);
  const values = new UseCache(store, tags);
  return class extends PageCache {
    constructor(server) {
      super(store, tags, server);
    }
    static get = (key) => values.get(key);
    static set = (key, pending) => values.set(key, pending);
    static refreshTags = async () => {
      return;
    };
    static getExpiration = (of) => values.getExpiration(of);
    static updateTags = (...all) => tags.invalidate(...all);
  };
}
var cache = nextCache();
var index_default = cache;
export {
  index_default as default,
  nextCache
};
