// src/adapters/workers/kv-namespace.ts
import { json, RequestError as RequestError2 } from "./client.js";

// src/base/text/repeat-advice.ts
var REPEAT_ADVICE = "; repeat the same call with { idempotencyKey: error.idempotencyKey }, " + "at most nine minutes after the first call";
function withoutAdvice(thrown) {
  if (thrown instanceof Error && thrown.message.includes(REPEAT_ADVICE))
    thrown.message = thrown.message.replace(REPEAT_ADVICE, "");
  return thrown;
}

// src/base/bytes.ts
var utf8Encoder = new TextEncoder;
var utf8DecoderStrict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
var EMPTY_BYTES = new Uint8Array(0);
function utf8(text) {
  return utf8Encoder.encode(text);
}

// src/base/text/dates.ts
var LAST_MS = 8640000000000000;
var MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
var CACHE_LENGTH = 64;
var cachedSeconds = new Float64Array(CACHE_LENGTH).fill(-1);
var cachedDates = new Array(CACHE_LENGTH).fill("");
function rfc3339(unixMs) {
  return new Date(Math.min(unixMs, LAST_MS)).toISOString().replace(/^\+0?/, "");
}
var INSTANT = new RegExp(String.raw`^\s*(\d{4})-(\d{2})-(\d{2})[T ](\d{2}):(\d{2})(?::(\d{2})(?:\.(\d{1,9}))?)?` + String.raw` ?(?:Z|UTC|GMT|([+-])(\d{2})(?::?(\d{2}))?)\s*$`, "i");
function parseInstant(text) {
  const match = INSTANT.exec(text);
  if (match === null)
    return;
  const part = (group) => Number(match[group] ?? "0");
  const [hour, minute, second] = [part(4), part(5), part(6)];
  const [offsetHour, offsetMinute] = [part(9), part(10)];
  const dayMs = dayOf(part(1), part(2), part(3));
  if (dayMs === undefined || hour > 23 || minute > 59 || second > 59)
    return;
  if (offsetHour > 23 || offsetMinute > 59)
    return;
  const milliseconds = Number((match[7] ?? "0").padEnd(3, "0").slice(0, 3));
  const offsetMs = (offsetHour * 60 + offsetMinute) * 60000 * (match[8] === "-" ? -1 : 1);
  return dayMs + ((hour * 60 + minute) * 60 + second) * 1000 + milliseconds - offsetMs;
}
function dayOf(year, month, day) {
  const date = new Date(0);
  date.setUTCFullYear(year, month - 1, day);
  return date.getUTCMonth() === month - 1 && date.getUTCDate() === day ? date.getTime() : undefined;
}
var TIME = String.raw`(?<hour>\d{2}):(?<minute>\d{2}):(?<second>\d{2})`;
var HTTP_DATES = [
  String.raw`[A-Z][a-z]{2}, (?<day>\d{2}) (?<month>[A-Z][a-z]{2}) (?<year>\d{4}) ${TIME} GMT`,
  String.raw`[A-Z][a-z]+, (?<day>\d{2})-(?<month>[A-Z][a-z]{2})-(?<year>\d{2}) ${TIME} GMT`,
  String.raw`[A-Z][a-z]{2} (?<month>[A-Z][a-z]{2}) (?<day>[ \d]\d) ${TIME} (?<year>\d{4})`
].map((form) => new RegExp(`^${form}$`));

// src/adapters/newest.ts
import { bytes } from "./client.js";
function newest(siblings) {
  return siblings.reduce((a, b) => b.hlc > a.hlc ? b : a);
}
var KEEP_SIBLINGS = { writeBack: false };
var OVERWRITE = { context: "", replaceCrdt: true };
function plainBucket(client, name) {
  const codec = bytes();
  return client.bucket(name, { codec, resolve: (siblings) => newest(siblings).value });
}

// src/base/text/lost-options.ts
var EXPIRY = /^(?:[ep]x(?:at)?$|(?:default|keep)?ttl|expir|maxage$)/;
var WRITES = ["store", "delete", "purge"];
var RULES = [
  [EXPIRY, ["store", "handle"], 'give "ttl" to each write or to ensure(), in seconds or as "5m"'],
  [/^(?:nx|(?:allow)?overwrite)$/, WRITES, 'put() takes ifNoneMatch: "*"'],
  [/^(?:xx$|cas$|etag$|condition|if|onlyif)/, WRITES, "put() and delete() take ifMatch"],
  [/^dot$/, ["delete"], "a delete takes all siblings"],
  [/^dryrun$/, [...WRITES, "handle"], "only deletePrefix() has a dry run"],
  [
    /^(?:(?:key)?prefix|namespace|base)$/,
    ["purge", "select", "handle"],
    'put it into each key, or into the "prefix" of a listing'
  ],
  [
    /^(?:match|pattern|filter|keys?|start(?:after)?|end|after|before|from|until|[gl]te?|olderthan)$/,
    ["purge", "select"],
    "select the keys by their prefix, or in your own code"
  ]
];
function lostOptionMistake(name, options, obeyed, effect, where) {
  const [word, value] = [name.toLowerCase().replace(/[_-]/g, ""), Reflect.get(options, name)];
  if (word.endsWith("overwrite") ? value !== false : !value)
    return "";
  const expires = obeyed.some((other) => EXPIRY.test(other) && Reflect.get(options, other));
  if (expires && EXPIRY.test(word))
    return "";
  const rule = RULES.find(([names, effects]) => names.test(word) && effects.includes(effect));
  return rule ? `Cannot obey the option "${name}" of ${where}: ${rule[2]}; or leave it out` : "";
}

// src/adapters/obeyed-options.ts
import { RequestError } from "./client.js";
function refuseLostOptions(options, obeyed, effect, where) {
  if (!options)
    return;
  for (const name of Object.keys(options)) {
    if (obeyed.includes(name))
      continue;
    const mistake = lostOptionMistake(name, options, obeyed, effect, where);
    if (mistake !== "")
      throw new RequestError("bad-request", mistake);
  }
}

// src/adapters/workers/kv-namespace.ts
var KEY_BYTES_MAX = 512;
var VALUE_BYTES_MAX = 25 * 1024 * 1024;
var SECONDS_MAX = 253402300799;
var KEYS_MAX = 100;
var LIMIT_DEFAULT = 1000;
var METADATA = "kv";
var UNAVAILABLE = 503;
var READERS = {
  text: (value) => value.text(),
  json: (value) => value.json(),
  arrayBuffer: (value) => value.arrayBuffer(),
  stream: async (value) => value.body
};

class KvNamespace {
  #bucket;
  #usesCacheTtl;
  constructor(client, bucket, options = {}) {
    refuseLostOptions(options, [], "handle", "the KV namespace");
    this.#usesCacheTtl = options.cacheTtl === true;
    this.#bucket = plainBucket(client, bucket);
  }
  async get(key, wanted = "text") {
    const found = await this.#read(key, wanted);
    if (!(found instanceof Map))
      return found.value;
    return new Map([...found].map(([name, { value }]) => [name, value]));
  }
  async getWithMetadata(key, wanted = "text") {
    return this.#read(key, wanted);
  }
  async put(key, value, options = {}) {
    const { expirationTtl: ttl, expiration, metadata } = options;
    checkKey("PUT", key);
    refuseLostOptions(options, ["expirationTtl", "expiration"], "store", "KV put()");
    const storedMetadata = metadata === undefined || metadata === null ? undefined : { [METADATA]: json().encode(metadata) };
    const expiresAt = expiration === undefined || ttl !== undefined ? undefined : instantOf(expiration);
    await asKv("PUT", () => this.#bucket.put(key, bytesOf(value), {
      ...OVERWRITE,
      ttl,
      expiresAt,
      metadata: storedMetadata
    }));
  }
  async delete(key) {
    checkKey("DELETE", key);
    await asKv("DELETE", () => this.#bucket.delete(key, { context: "" }));
  }
  async list(options = {}) {
    refuseLostOptions(options, ["prefix"], "select", "KV list()");
    const limit = options.limit ?? LIMIT_DEFAULT;
    if (!(limit >= 1))
      throw refusal("LIST", "bad-request", 400, `Invalid limit of ${limit}: want at least 1`);
    return await asKv("LIST", () => this.#list(options, limit));
  }
  async #list({ prefix, cursor }, limit) {
    const keys = [];
    const range = { prefix: prefix ?? "", start: cursor ?? "", limit: limit + 1 };
    for await (const { key: name, entry } of this.#bucket.entries(range)) {
      const shown = entry.kind === "siblings" ? newest(entry.siblings) : entry;
      if ("isDeleted" in shown) {
        if (shown.isDeleted)
          continue;
      } else if (shown.kind === "absent")
        continue;
      if (keys.length === limit)
        return { keys, list_complete: false, cursor: name, cacheStatus: null };
      const { expiresAt } = shown;
      const metadata = metadataOf(shown);
      keys.push({
        name,
        ...expiresAt !== undefined && { expiration: Math.floor(parseInstant(expiresAt) / 1000) },
        ...metadata !== null && { metadata }
      });
    }
    return { keys, list_complete: true, cacheStatus: null };
  }
  async #read(key, wanted) {
    const { type = "text", cacheTtl = 0 } = typeof wanted === "string" ? { type: wanted } : wanted;
    const maxStalenessMs = this.#usesCacheTtl ? 1000 * cacheTtl : 0;
    if (!Object.hasOwn(READERS, type))
      throw new TypeError(`Cannot get a value as "${type}": want ${Object.keys(READERS).join()}`);
    if (!isList(key))
      return this.#readOne(key, type, maxStalenessMs);
    if (key.length > KEYS_MAX)
      throw new TypeError(`Cannot get ${key.length} keys at once: want at most ${KEYS_MAX}`);
    const read = async (name) => [name, await this.#readOne(name, type, maxStalenessMs)];
    return new Map(await Promise.all(key.map(read)));
  }
  async #readOne(key, type, maxStalenessMs) {
    checkKey("GET", key);
    const entry = await asKv("GET", () => this.#bucket.getEntry(key, { ...KEEP_SIBLINGS, maxStalenessMs }));
    if (entry.kind !== "value")
      return { value: null, metadata: null, cacheStatus: null };
    const value = new Response(entry.value);
    return {
      value: await READERS[type](value),
      metadata: metadataOf(entry),
      cacheStatus: null
    };
  }
}
function isList(key) {
  return Array.isArray(key);
}
function refusal(method, code, status, detail, cause) {
  return new RequestError2(code, `KV ${method} failed: ${status} ${detail}`, {
    ...cause,
    status,
    cause
  });
}
async function asKv(method, work) {
  try {
    return await work();
  } catch (thrown) {
    if (!(thrown instanceof RequestError2))
      throw thrown;
    const { code, status, message } = withoutAdvice(thrown);
    throw refusal(method, code, status || UNAVAILABLE, message, thrown);
  }
}
function checkKey(method, key) {
  if (typeof key !== "string" || key === "")
    throw new TypeError(`Cannot ${method} the key ${JSON.stringify(key)}: want a text`);
  const { length } = utf8(key);
  if (length > KEY_BYTES_MAX)
    throw refusal(method, "key-too-long", 414, `UTF-8 encoded length of ${length} exceeds key length limit of ${KEY_BYTES_MAX}.`);
}
function instantOf(seconds) {
  if (seconds >= 0 && seconds <= SECONDS_MAX)
    return rfc3339(seconds * 1000);
  throw refusal("PUT", "bad-ttl", 400, `Invalid expiration of ${seconds}: want seconds since 1970`);
}
function metadataOf({ metadata }) {
  const text = metadata[METADATA];
  if (text === undefined)
    return Object.keys(metadata).length === 0 ? null : { ...metadata };
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
async function bytesOf(value) {
  if (typeof value === "string") {
    checkLength(utf8(value).length);
    return value;
  }
  const isStream = value instanceof ReadableStream;
  if (!isStream && !(value instanceof ArrayBuffer) && !ArrayBuffer.isView(value))
    throw new TypeError(`Cannot put a value of type ${typeof value}: want a string, an ArrayBuffer, a view of one, or a ReadableStream`);
  const body = isStream ? value.pipeThrough(limited()) : value;
  const stored = await new Response(body).arrayBuffer();
  checkLength(stored.byteLength);
  return new Uint8Array(stored);
}
function limited() {
  let length = 0;
  return new TransformStream({
    transform(chunk, controller) {
      length += chunk.byteLength;
      checkLength(length);
      controller.enqueue(chunk);
    }
  });
}
function checkLength(length) {
  if (length > VALUE_BYTES_MAX)
    throw new RequestError2("value-too-large", `Value length of ${length} exceeds limit of ${VALUE_BYTES_MAX}.`, { status: 413 });
}
// src/adapters/workers/kv-service.ts
import { HutchClient, RequestError as RequestError3 } from "./client.js";
var METADATA2 = "CF-KV-Metadata";
var BAD_REQUEST = 400;
var MISCONFIGURED = 500;
var namespaces = new WeakMap;
var kvService = {
  fetch: async (request, environment) => {
    try {
      return await answerTo(request, namespaceOf(environment));
    } catch (thrown) {
      return refusal2(thrown);
    }
  }
};
function namespaceOf(environment) {
  const known = namespaces.get(environment);
  if (known !== undefined)
    return known;
  const urls = (environment.HUTCH_URL ?? "").split(",");
  const client = new HutchClient({ urls, token: environment.HUTCH_TOKEN ?? undefined });
  const namespace = new KvNamespace(client, environment.HUTCH_BUCKET ?? "kv");
  namespaces.set(environment, namespace);
  return namespace;
}
async function answerTo(request, kv) {
  const { pathname, searchParams } = new URL(request.url);
  const key = decodeURIComponent(pathname.slice(1));
  switch (request.method) {
    case "GET":
      return key === "" ? listed(kv, searchParams) : valueOf(kv, key);
    case "PUT":
      await put(kv, key, searchParams, request);
      return new Response;
    case "DELETE":
      await kv.delete(key);
      return new Response;
    default:
      return valuesOf(kv, await request.json());
  }
}
async function valueOf(kv, key) {
  const { value, metadata } = await kv.getWithMetadata(key, "arrayBuffer");
  if (value === null)
    return new Response(null, { status: 404 });
  const headers = metadata === null ? {} : { [METADATA2]: asciiJson(metadata) };
  return new Response(value, { headers });
}
async function put(kv, key, query, { headers, body }) {
  const metadata = headers.get(METADATA2);
  await kv.put(key, body ?? "", {
    expiration: numberIn(query, "expiration"),
    expirationTtl: numberIn(query, "expiration_ttl"),
    metadata: metadata === null ? undefined : JSON.parse(metadata)
  });
}
async function listed(kv, query) {
  const page = await kv.list({
    prefix: query.get("prefix"),
    cursor: query.get("cursor"),
    limit: numberIn(query, "key_count_limit")
  });
  const keys = page.keys.map((key) => ({ ...key, metadata: JSON.stringify(key.metadata) }));
  return Response.json({ ...page, keys });
}
async function valuesOf(kv, { keys, type, withMetadata }) {
  const wanted = { type };
  const found = withMetadata ? await kv.getWithMetadata(keys, wanted) : await kv.get(keys, wanted);
  return Response.json(Object.fromEntries(found));
}
function numberIn(query, name) {
  const text = query.get(name);
  return text === null ? undefined : Number(text);
}
function asciiJson(value) {
  return JSON.stringify(value).replaceAll(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
function refusal2(thrown) {
  const status = thrown instanceof RequestError3 ? thrown.status || MISCONFIGURED : BAD_REQUEST;
  const reason = String(thrown.message).replace(/^KV \w+ failed: \d+ /, "");
  return new Response(reason, { status, statusText: reason.replaceAll(/[^ -~]/g, "?") });
}
export {
  KvNamespace,
  kvService as default
};
