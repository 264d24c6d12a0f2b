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
var SAFE_CODES = [
  "body-timeout",
  "rate-limited",
  "unavailable",
  "absence-unproven",
  "session-unsatisfied",
  "overloaded",
  "shutting-down",
  "clock-skew",
  "read-timeout",
  "disk-full",
  "cache-full"
];
function retryOf(code) {
  if (code === "write-indeterminate")
    return "safe-with-idempotency-key";
  return SAFE_CODES.includes(code) ? "safe" : "no";
}

class HutchError extends Error {
  name = "HutchError";
  constructor(code, message, options = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retry = options.retry ?? retryOf(code);
    this.data = options.data ?? {};
  }
}
function attempt(kind, work) {
  try {
    return work();
  } catch (thrown) {
    if (thrown instanceof kind)
      return;
    throw thrown;
  }
}
function messageOf(thrown) {
  return thrown instanceof Error ? thrown.message : String(thrown);
}

// src/base/text/repeat-advice.ts
var REPEAT_ADVICE = "; repeat the same call with { idempotencyKey: error.idempotencyKey }, " + "at most nine minutes after the first call";
function withoutAdvice(thrown) {
  if (thrown instanceof Error && thrown.message.includes(REPEAT_ADVICE))
    thrown.message = thrown.message.replace(REPEAT_ADVICE, "");
  return thrown;
}
function throwWithoutAdvice(thrown) {
  throw withoutAdvice(thrown);
}

// src/client/values/errors.ts
class RequestError extends HutchError {
  name = "RequestError";
  constructor(code, detail, options = {}) {
    const { status = 0, retry = "no", data = {}, cause } = options;
    super(code, detail, { retry, data: { status, ...data }, cause });
    this.status = status;
    this.requestId = options.requestId ?? "";
    this.retryAfterMs = options.retryAfterMs ?? 0;
    this.context = options.context ?? "";
    this.etag = options.etag ?? "";
    this.idempotencyKey = options.idempotencyKey ?? "";
  }
  get detail() {
    return this.message;
  }
}
function withKey(error, idempotencyKey) {
  const { code, retry, message, cause } = error;
  if (retry === "no" && code !== "write-indeterminate" && code !== "internal")
    return error;
  const advice = retry === "safe-with-idempotency-key" ? REPEAT_ADVICE : "";
  return new RequestError(code, message + advice, { ...error, cause, idempotencyKey });
}
function throwWithKey(idempotencyKey, signal) {
  return (thrown) => {
    const isOwn = thrown instanceof RequestError && thrown !== signal?.reason;
    throw isOwn && idempotencyKey !== "" ? withKey(thrown, idempotencyKey) : thrown;
  };
}
function isRefused(thrown) {
  return thrown instanceof RequestError && thrown.code === "precondition-failed";
}

class SiblingsError extends HutchError {
  name = "SiblingsError";
  constructor(key, siblings, context) {
    super("siblings", `Cannot read "${key}" as one value: it has ${siblings.length} concurrent values; pass ` + `"resolve", write one with their context, or give the bucket conflicts: "lww"`);
    this.key = key;
    this.siblings = siblings;
    this.context = context;
  }
}

class ValueError extends HutchError {
  name = "ValueError";
  constructor(message, issues = [], cause) {
    super("bad-value", message, { cause });
    this.issues = issues;
  }
}

// src/client/values/content-encoding.ts
var FORMATS = {
  gzip: "gzip",
  "x-gzip": "gzip",
  deflate: "deflate",
  br: "brotli",
  zstd: "zstd"
};
var DECODED_BYTES_MAX = 256 * 1024 * 1024;
function canEncode(contentEncoding = "") {
  const format = formatOf(contentEncoding);
  return format === undefined || streamOf("CompressionStream", format) !== undefined;
}
async function encodeContent(value, contentEncoding = "") {
  const format = formatOf(contentEncoding);
  if (format === undefined)
    return value;
  const stream = streamOf("CompressionStream", format);
  if (stream !== undefined)
    return collected(streamed(value).pipeThrough(stream));
  throw new ValueError(`Cannot write the value as "${contentEncoding}": this runtime does not compress so; use gzip or deflate`);
}
async function decodeContent(value, contentEncoding = "") {
  const format = formatOf(contentEncoding);
  if (format === undefined)
    return value;
  const stream = streamOf("DecompressionStream", format);
  if (stream === undefined)
    throw new ValueError(`Cannot read the value among others: it is stored as "${contentEncoding}", which this ` + "runtime does not decode; use get()");
  try {
    return await collected(streamed(value).pipeThrough(stream).pipeThrough(bounded()));
  } catch (cause) {
    if (cause instanceof ValueError)
      throw cause;
    throw new ValueError(`Cannot read the value: it is stored as "${contentEncoding}", and its bytes are not that`, [], cause);
  }
}
function expectDecoded(start, contentEncoding) {
  if (contentEncoding === null)
    return;
  const isLeft = "WebSocketPair" in globalThis ? hasCompression(contentEncoding) && !/^(?:gzip|br)$/.test(contentEncoding) : formatOf(contentEncoding) === "zstd" && isZstdFrame(start) && !canEncode("zstd");
  if (isLeft)
    throw new ValueError(`Cannot read the value: it is stored as "${contentEncoding}", which this runtime does not decode; store it ` + "as gzip, or use Node 24 or Bun");
}
function isZstdFrame(start) {
  const magic = start.subarray(0, 4).reduceRight((sum, byte) => 256 * sum + byte, 0);
  return magic === 4247762216 || magic >>> 4 === 25481893;
}
function hasCompression(contentEncoding) {
  return contentEncoding.split(",").some((name) => formatOf(name.trim()) !== undefined);
}
function formatOf(contentEncoding) {
  const name = contentEncoding.toLowerCase();
  return Object.hasOwn(FORMATS, name) ? FORMATS[name] : undefined;
}
function streamOf(name, format) {
  try {
    return new globalThis[name](format);
  } catch {
    return;
  }
}
function bounded() {
  let length = 0;
  return new TransformStream({
    transform(part, controller) {
      length += part.length;
      if (length > DECODED_BYTES_MAX)
        throw new ValueError(`Cannot read the value: it has more than ${DECODED_BYTES_MAX} bytes without its content encoding`);
      controller.enqueue(part);
    }
  });
}
function streamed(value) {
  return new Blob([value]).stream();
}
async function collected(stream) {
  return new Uint8Array(await new Response(stream).arrayBuffer());
}

// src/client/values/any-value.ts
function classOf(value) {
  return Object.prototype.toString.call(value).slice(8, -1);
}
function lacksText(value) {
  return typeof value !== "string" && (!value?.toString || String(value).includes("[object "));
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

// src/client/values/known-options.ts
var CALL = ["signal", "timeoutMs", "consistency"];
var READ = [...CALL, "maxStalenessMs", "resolve", "writeBack", "touch"];
var CHANGE = [...CALL, "context", "ifMatch", "ifNoneMatch", "idempotencyKey"];
var STORED = ["expiresAt", "metadata", "contentType", "contentEncoding"];
var VALUE = [...STORED, "ttl"];
var RANGE_OPTIONS = [
  "start",
  "end",
  "cursor",
  "limit",
  "take",
  "delimiter"
];
var LIST = [...CALL, ...RANGE_OPTIONS, "prefix", "isReverse"];
var ENTRY = [...STORED, "kind", "key", "value", "etag", "context"];
var OF_METHODS = {
  get: READ,
  getEntry: READ,
  has: CALL,
  touch: [...CALL, "ttl"],
  getOrSet: [...READ, ...VALUE, "idempotencyKey", "onError"],
  put: [...CHANGE, ...VALUE, "replaceCrdt"],
  add: [...CHANGE, ...VALUE, "prefix"],
  upload: [...CHANGE, ...VALUE, "replaceCrdt", "onProgress"],
  download: [...CALL, "range", "dot", "onProgress"],
  delete: CHANGE,
  deletePrefix: [...CALL, "all", "dryRun", ...RANGE_OPTIONS, "prefix"],
  patch: [...CHANGE, "ttl", "expiresAt"],
  update: [...READ, ...VALUE, "context", "idempotencyKey", "replaceCrdt"],
  lease: [...CALL, "ttl", "wait"],
  list: [...LIST, "values"],
  keys: LIST,
  entries: LIST,
  watch: ["signal", "prefix", "since", "onReady", "onMarker"],
  batch: [...CALL, "idempotencyKey"],
  ensure: [...CALL, "resizeCaches"],
  json: CALL
};
var CALL_OPTIONS = new Set([
  ...Object.values(OF_METHODS).flat(),
  ...ENTRY
]);
var KNOWN_OPTIONS = {
  ...OF_METHODS,
  client: [
    ...["urls", "token", "ca", "fetch", "timeoutMs", "retries", "concurrency", "coalesce"],
    ...["consistency", "session", "routing", "platform"]
  ],
  bucket: ["codec", "resolve", "consistency", "maxStalenessMs"]
};
var EFFECTS = {
  touch: "store",
  getOrSet: "store",
  put: "store",
  add: "store",
  upload: "store",
  patch: "store",
  update: "store",
  lease: "store",
  batch: "store",
  ensure: "store",
  delete: "delete",
  deletePrefix: "purge",
  list: "select",
  keys: "select",
  entries: "select",
  watch: "select",
  client: "handle",
  bucket: "handle"
};
function checkOptions(options, owner, platform, hasResolver = false) {
  const [known, effect] = [KNOWN_OPTIONS[owner], EFFECTS[owner]];
  const where = owner === "client" ? "the client" : `${owner}()`;
  const hasNullPrefix = Object(options).prefix === null && owner !== "deletePrefix";
  if (hasNullPrefix && known.includes("prefix") || effect === "select" && Object(options) !== options)
    refuse(`Cannot use the prefix of ${where}: want a string; leave it out if you mean none`);
  if (effect === "store" && /string|number/.test(typeof options))
    refuse(`Cannot use a ${typeof options} as the options of ${where}: pass a TTL as { ttl: "5m" }`);
  if (typeof options !== "object")
    return;
  for (const name in options) {
    if (name === "metadata")
      checkMetadata(Reflect.get(options, name), platform);
    if (known.includes(name) || Reflect.get(options, name) === undefined)
      continue;
    if ("kind" in options && ENTRY.includes(name))
      continue;
    if (known === READ && VALUE.includes(name) && (hasResolver || ("resolve" in options)))
      continue;
    const isOfResult = name === "etag" && "context" in options;
    if (effect && !isOfResult)
      refuse(lostOptionMistake(name, options, known, effect, where));
    platform.warn?.(`the option "${name}" of ${where} has no effect`);
  }
}
function refuse(mistake) {
  if (mistake !== "")
    throw new RequestError("bad-request", mistake);
}
function checkMetadata(metadata, platform) {
  if (!metadata)
    return;
  if (Symbol.iterator in Object(metadata))
    refuse(`Cannot use this ${classOf(metadata)} as metadata: want a plain object`);
  for (const [name, value] of Object.entries(metadata)) {
    if (/[A-Z]/.test(name))
      platform.warn?.(`the metadata "${name}" is read back in lower case`);
    if (lacksText(value))
      platform.warn?.(`the metadata "${name}" is no string, and will not be read back as it is; use JSON.stringify, or omit it`);
  }
}

// src/client/values/arguments.ts
var NULLABLE = [...RANGE_OPTIONS, "prefix", "since", "dot", "contentType"];
function takeOptions(options) {
  const taken = { ...options };
  if (options === Object(options) && Object.getPrototypeOf(options) !== Object.prototype) {
    for (const name of CALL_OPTIONS)
      if (name in options)
        taken[name] = Reflect.get(options, name);
  }
  for (const name in taken)
    if (taken[name] === null && NULLABLE.includes(name))
      delete taken[name];
  const { metadata, range } = taken;
  if (metadata)
    taken["metadata"] = { ...metadata };
  if (Array.isArray(range))
    taken["range"] = [...range];
  return taken;
}
function takeBytes(value) {
  if (ArrayBuffer.isView(value))
    return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
  const isBuffer = classOf(value).endsWith("ArrayBuffer");
  return isBuffer ? new Uint8Array(value).slice() : undefined;
}
async function takeBody(body) {
  const isRead = ArrayBuffer.isView(body) || /(?:Buffer|Blob|File|FormData|ReadableStream)$/.test(classOf(body)) || Symbol.asyncIterator in Object(body);
  if (!isRead && (Array.isArray(body) || lacksText(body ?? "")))
    throw new ValueError(`Cannot write this ${classOf(body)} as bytes: its contents would be lost; write it as JSON`);
  try {
    return takeBytes(body) ?? new Uint8Array(await new Response(body).arrayBuffer());
  } catch (cause) {
    throw new ValueError("Cannot read the bytes of the value", [], cause);
  }
}
function sentKey(key) {
  if (typeof key === "string")
    return key;
  if (typeof key === "number" || key instanceof String)
    return String(key);
  if (Array.isArray(key) || ArrayBuffer.isView(key) && Symbol.iterator in key) {
    const parts = Array.from(key, String);
    if (parts.every((part) => /^\d+$/.test(part) && Number(part) <= 255))
      return Uint8Array.from(parts, Number);
  }
  const text = key?.toString?.() ?? "";
  if (/^[\w-]+$/.test(text))
    return text;
  throw noString(key);
}
function batchKey(key) {
  const sent = sentKey(typeof key === "string" ? key : Object(key).toJSON?.() ?? key);
  if (typeof sent !== "string")
    throw noString(key);
  return wellFormed(sent);
}
function noString(key) {
  const type = Array.isArray(key) ? "array" : key === null ? "null" : typeof key;
  return new RequestError("bad-key", `Cannot use a key of type ${type}: want a string, such as "user/7"`);
}
function wellFormed(text) {
  if (text.isWellFormed())
    return text;
  throw new ValueError(`Cannot send the text ${JSON.stringify(text.slice(0, 64))}: it has half of a surrogate pair, want whole characters`);
}

// src/client/values/codecs.ts
async function encodedBy(codec, value) {
  const result = codec.encode(value);
  const isPending = typeof result?.then === "function";
  const encoded = isPending ? await result : result;
  return typeof encoded === "string" ? wellFormed(encoded) : takeBody(encoded);
}
function naming(codec, bucket, key) {
  const fail = (thrown) => {
    if (thrown instanceof ValueError)
      thrown.message += ` (key "${key}" of bucket "${bucket}")`;
    throw thrown;
  };
  const decode = (stored) => {
    try {
      const value = codec.decode(stored);
      return value instanceof Promise ? value.catch(fail) : value;
    } catch (thrown) {
      return fail(thrown);
    }
  };
  return { contentType: codec.contentType, encode: (value) => codec.encode(value), decode };
}
function bytes(contentType = "application/octet-stream") {
  return { contentType, encode: (value) => value, decode: (value) => value };
}
function text(contentType = "text/plain; charset=utf-8") {
  return {
    contentType,
    encode: (value) => value,
    decode: (value) => textIn(value, "text")
  };
}
function textIn(value, what) {
  const decoded = utf8Text(value);
  if (decoded !== undefined)
    return decoded;
  throw new ValueError(`Cannot read the value as ${what}: it is not UTF-8`);
}
function json(schema) {
  const contentType = "application/json";
  if (schema === undefined)
    return { contentType, encode: encodeJson, decode: decodeJson };
  return {
    contentType,
    async encode(value) {
      const checking = checked(schema, value, "write");
      try {
        return encodeJson(value);
      } finally {
        await checking;
      }
    },
    decode: (value) => checked(schema, decodeJson(value), "read")
  };
}
function isOpaqueBytes(codec, value) {
  return codec.encode === encodeJson && OPAQUE_BYTES.test(classOf(value));
}
var OPAQUE_BYTES = /^(?:Blob|File|DataView|(?:Shared)?ArrayBuffer)$/;
function lossRemedy(value) {
  if (typeof value !== "object" || value === null)
    return "";
  if ("then" in value && typeof value.then === "function")
    return "await it first";
  if (Symbol.asyncIterator in value && (("pipe" in value) || JSON.stringify(value) === "{}"))
    return "use upload() for a stream";
  if (hasOnlyHiddenState(value))
    return "give its class a toJSON(), or convert it to a plain object";
  if (/^(?:Object|Array)$/.test(classOf(value)) || JSON.stringify(value) !== "{}")
    return "";
  return OPAQUE_BYTES.test(classOf(value)) ? "use the codec bytes()" : "convert it to an object or an array";
}
function hasOnlyHiddenState(value) {
  if (classOf(value) !== "Object" || Object.keys(value).length > 0)
    return false;
  let prototype = Object.getPrototypeOf(value);
  for (;prototype && Object.getPrototypeOf(prototype); prototype = Object.getPrototypeOf(prototype))
    if (Reflect.ownKeys(prototype).some((name) => name !== "constructor"))
      return true;
  return false;
}
function expectKept(name, value) {
  const place = name && ` in "${name}"`;
  const given = value === null ? Object(this)[name] : value;
  if ((typeof given === "number" || classOf(given) === "Date") && !Number.isFinite(Number(given)))
    throw new ValueError(`Cannot write ${String(given)}${place} as JSON: it would become null; write null or a text instead`);
  const remedy = lossRemedy(value);
  if (remedy === "")
    return value;
  throw new ValueError(`Cannot write this ${classOf(value)}${place} as JSON: its contents would be lost; ${remedy}`);
}
function encodeJson(value) {
  let encoded;
  try {
    encoded = JSON.stringify(value);
  } catch (cause) {
    throw new ValueError("Cannot write the value as JSON", [], cause);
  }
  if (encoded === undefined)
    throw new ValueError(`Cannot write the value as JSON: JSON has no ${typeof value}`);
  if (encoded.includes("{}") || encoded.includes("null"))
    JSON.stringify(value, expectKept);
  else if (!Object(value).toJSON)
    expectKept("", value);
  return encoded;
}
function decodeJson(value) {
  const encoded = textIn(value, "JSON").replace(/^\ufeff/, "");
  try {
    return JSON.parse(encoded);
  } catch (cause) {
    throw new ValueError(`Cannot read the value as JSON: it begins with "${encoded.slice(0, 32)}"; pass the codec it was written with`, [], cause);
  }
}
async function checked(schema, value, what) {
  const result = await schema["~standard"].validate(value);
  if (result.issues === undefined)
    return result.value;
  const issues = result.issues.map(issueOf);
  const first = issues[0];
  const at = first === undefined || first.path === "" ? "" : `${first.path}: `;
  throw new ValueError(`Cannot ${what} the value: it is not what the schema wants: ${at}${first?.message ?? "no reason given"}`, issues);
}
function issueOf({ message, path = [] }) {
  const parts = path.map((part) => String(typeof part === "object" ? part.key : part));
  return { message, path: parts.join(".") };
}

// src/client/values/base64.ts
function toBase64url(bytes) {
  let text = "";
  for (const byte of bytes)
    text += String.fromCharCode(byte);
  return btoa(text).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}
function fromBase64url(text) {
  const decoded = atob(text.replaceAll("-", "+").replaceAll("_", "/"));
  return Uint8Array.from(decoded, (character) => character.charCodeAt(0));
}

// src/client/wire/etags.ts
function etagIn(headers) {
  return (headers.get("ETag") ?? "").replace(/^W\/|-(?:gzip|deflate|br|zstd)(?="$)/g, "");
}
function ifVersion({ key, etag, context }, isExact = false) {
  if (etag !== "")
    return { ifMatch: etag };
  if (isExact && context !== "")
    return { ifMatch: "*", context };
  throw new RequestError("bad-config", `Cannot write "${key}" with a condition: the response has no ETag; let your proxy pass that header`);
}

// src/client/wire/long-body.ts
var SHORT_BODY_BYTES = 8 * 1024;
var listeners = new WeakMap;
function watchBody(response, onProgress) {
  const isShort = Number(response.headers.get("Content-Length") ?? Infinity) <= SHORT_BODY_BYTES;
  if (isShort || !response.body?.getReader)
    return false;
  listeners.set(response, onProgress);
  return true;
}
async function readPieces(response, onPiece, shortBytes = SHORT_BODY_BYTES) {
  const reader = response.body.getReader();
  for (let bytes = 0;; ) {
    const { done, value } = await reader.read();
    if (done)
      return;
    if ((bytes += value.length) > shortBytes)
      listeners.get(response)?.();
    onPiece(value);
  }
}
async function readBytes(response) {
  if (!listeners.has(response))
    return new Uint8Array(await response.arrayBuffer());
  const pieces = [];
  await readPieces(response, (piece) => pieces.push(piece));
  return joinBytes(pieces);
}
async function readText(response) {
  return listeners.has(response) ? new TextDecoder().decode(await readBytes(response)) : response.text();
}

// src/base/bucket-name.ts
var GROUPED_SUFFIX = ":grouped";
var BUCKET_NAME = /^[a-z0-9](?:[a-z0-9._-]{0,62}|[a-z0-9._-]{0,54}:grouped)$/;
function bucketNameMistake(name) {
  return BUCKET_NAME.test(name) ? "" : `Cannot use bucket "${name.slice(0, 64)}": want 1 to 63 of a-z, 0-9, ".", "_" and "-", ` + "the first a letter or a digit" + (name.includes(":") ? `; only the suffix "${GROUPED_SUFFIX}" has a colon` : "");
}

// src/base/text/key-in-path.ts
var REWRITTEN_SEGMENT = /(?:^|\/)(?:\/|\.\.?(?:\/|$))/;
function isRewrittenInPath(key) {
  return REWRITTEN_SEGMENT.test(key);
}
function keyInPath(key) {
  return encodeURIComponent(key).replaceAll("%2F", "/");
}

// src/client/wire/node-url.ts
function nodeUrl(text) {
  const trimmed = text.trim();
  if (/^\d+$/.test(trimmed))
    return;
  const socket = /^unix:(?!\d+(?:\/|$))(?:\/\/)?(.*)$/is.exec(trimmed)?.[1];
  if (socket !== undefined)
    return socketUrl(socket);
  const whole = /^[a-z][a-z0-9+.-]*:\/\//i.test(trimmed) ? trimmed : `http://${trimmed}`;
  if (!URL.canParse(whole))
    return;
  const { protocol, host, username, password, pathname } = new URL(whole);
  if (!/^https?:$/.test(protocol) || username !== "" || password !== "")
    return;
  return `${protocol}//${host}${pathname.replace(/\/(?:(?:ui|v1)(?:\/.*)?)?$/, "")}`;
}
function socketOf(url) {
  const [, path, target] = /^unix:([^/]*)(.*)$/s.exec(url) ?? [];
  return path ? { path: decodeURIComponent(path), target: target || "/" } : undefined;
}
function shownUrl(url) {
  return url.replace(/^unix:[^/]*/, decodeURIComponent);
}
function socketUrl(path) {
  if (path === "")
    return;
  try {
    return `unix:${encodeURIComponent(path.includes("/") ? path : decodeURIComponent(path))}`;
  } catch {
    return;
  }
}

// src/client/wire/wire.ts
var CONTROL = /[\x00-\x08\n-\x1f\x7f]/;
var CODE_OF_STATUS = {
  401: "unauthenticated",
  403: "forbidden",
  404: "key-not-found",
  408: "body-timeout",
  412: "precondition-failed",
  413: "value-too-large",
  429: "rate-limited",
  502: "unavailable",
  503: "unavailable",
  504: "write-indeterminate"
};
function bucketPath(route, bucket) {
  const mistake = bucketNameMistake(bucket);
  if (mistake === "")
    return `/v1/${route}/${bucket}`;
  throw new RequestError("bad-bucket", mistake);
}
function keyPath(bucket, given) {
  const key = sentKey(given);
  if (typeof key !== "string")
    return `${bucketPath("kv64", bucket)}/${toBase64url(key)}`;
  if (isRewrittenInPath(wellFormed(key)))
    return keyPath(bucket, utf8(key));
  return `${bucketPath("kv", bucket)}/${keyInPath(key)}`;
}
function touchRequest(bucket, key, ttl) {
  const path = `/v1/touch${keyPath(bucket, key).slice("/v1/kv".length)}`;
  return { method: "POST", path, headers: { "X-TTL": ttl?.toString() } };
}
function writeHeaders(options) {
  const { ttl, metadata } = options;
  const headers = {
    "X-Consistency": options.consistency,
    "X-Causal-Context": options.context,
    "If-Match": options.ifMatch,
    "If-None-Match": options.ifNoneMatch,
    "X-TTL": ttl === undefined ? undefined : String(ttl),
    "X-Expires-At": options.expiresAt,
    "Content-Type": options.contentType,
    "Content-Encoding": options.contentEncoding,
    "Idempotency-Key": options.idempotencyKey,
    "X-Replace-Crdt": options.replaceCrdt ? "true" : undefined
  };
  for (const [name, given] of Object.entries(metadata ?? {})) {
    const value = String(given).replace(/^[\t\n\r ]+/, "").replace(/(?<![\t\n\r ])[\t\n\r ]+$/, "");
    if (/[^\w!#$%&'*+.^`|~-]/.test(name))
      throw unsendable(`metadata name ${JSON.stringify(name)}`, "letters, digits and hyphens");
    if (CONTROL.test(value))
      throw unsendable(`metadata "${name}"`, "no line break or other control character");
    headers[`X-Meta-${name.toLowerCase()}`] = headerOfText(value);
  }
  return headers;
}
function unsendable(what, wanted) {
  return new RequestError("bad-request", `Cannot send the ${what}: want ${wanted}`);
}
function addressOf(url, { path, query }) {
  if (query === undefined)
    return url + path;
  const parameters = Object.entries(query).filter(([, value]) => (value ?? "") !== "").map(([name, value]) => `${name}=${escaped(value)}`);
  return url + path + (parameters.length === 0 ? "" : `?${parameters.join("&")}`);
}
function escaped(value) {
  if (!(value instanceof Uint8Array))
    return encodeURIComponent(wellFormed(String(value)));
  return Array.from(value, (byte) => `%${byte.toString(16).padStart(2, "0")}`).join("");
}
function requestInit({ method, headers, body, onInit }, more) {
  const given = {};
  addHeaders(given, more);
  addHeaders(given, headers);
  const request = { method, headers: given, redirect: "manual" };
  onInit?.(request);
  if (body !== undefined && !isOutgoing(body))
    request.body = body;
  return request;
}
function isOutgoing(body) {
  return typeof body === "object" && "send" in body;
}
function addHeaders(target, headers) {
  for (const name in headers) {
    const value = headers[name];
    if (value !== undefined && value !== "")
      target[name] = checkedHeader(name, String(value));
  }
}
function checkedHeader(name, value) {
  if (!/[^ -~]/.test(value) || name.startsWith("X-Meta-"))
    return value;
  const trimmed = value.trim();
  if (!(name === "Content-Type" ? /[^\t -\xff]/ : /[^\t -~]/).test(trimmed))
    return trimmed;
  throw unsendable(name === "Authorization" ? "token" : name, "ASCII without line breaks");
}
var FOREIGN_STATUSES = [400, 408, 413, 429, 431, 502, 503, 504];
function standardStatus(status) {
  if (status < 520 || status > 530)
    return status;
  return status === 524 ? 504 : 502;
}
function checkedAnswer(response, url) {
  const { status, headers } = response;
  if (headers.has("X-Node") || FOREIGN_STATUSES.includes(standardStatus(status)))
    return response;
  const retry = status >= 500 && status !== 501 ? "safe-with-idempotency-key" : "no";
  throw new RequestError("node-unreachable", `Cannot talk to ${shownUrl(url)}: a server responds there (status ${status}), but it is not a hutch node`, { status, retry });
}
async function problemOf(response) {
  const text = await response.text();
  const problem = attempt(Error, () => JSON.parse(text)) ?? {};
  const { status, headers } = response;
  const { code, retry, detail } = problem;
  const assumed = CODE_OF_STATUS[standardStatus(status)] ?? "internal";
  const assumedRetry = retryOf(assumed === "unavailable" ? "write-indeterminate" : assumed);
  const isNode = headers.has("X-Node");
  const isProblem = typeof code === "string" && (isNode || isRetry(retry));
  const isAssumed = isNode ? text === "" : status === 503 || status === 429 || status === 408;
  const isOfProxy = !isNode && status >= 502;
  const [at = "a proxy"] = /^\w+:\/\/[^/]+/.exec(response.url) ?? [];
  const silence = isOfProxy ? `Cannot reach a node: ${at} responds in its place, with ` : "";
  const message = typeof detail === "string" ? detail : `${silence}status ${status}`;
  return new RequestError(isProblem ? code : isAssumed ? assumed : "internal", message, {
    status,
    retry: isRetry(retry) ? retry : assumedRetry,
    requestId: headers.get("X-Request-Id") ?? "",
    retryAfterMs: 1000 * (Number(headers.get("Retry-After")) || 0),
    context: headers.get("X-Causal-Context") ?? "",
    etag: etagIn(headers),
    data: problem
  });
}
function isRetry(value) {
  return value === "safe" || value === "safe-with-idempotency-key" || value === "no";
}
function headerOfText(text) {
  if (!/[^\x00-\x7f]/.test(wellFormed(text)) || hasTextHeaders())
    return text;
  return Array.from(utf8(text), (byte) => String.fromCharCode(byte)).join("");
}
function textOfHeader(value) {
  if (!/[^\x00-\x7f]/.test(value))
    return value;
  const text = /[^\x00-\xff]/.test(value) ? undefined : utf8Text(Uint8Array.from(value, (character) => character.charCodeAt(0)));
  if (text !== undefined)
    return text;
  if (hasTextHeaders())
    return value;
  throw new ValueError(`Cannot read the metadata "${value}": it is not UTF-8`);
}
function hasTextHeaders() {
  try {
    return new globalThis.Headers({ "X-Meta": "Ā" }).has("X-Meta");
  } catch {
    return false;
  }
}

// src/client/wire/readings.ts
var META_PREFIX = "x-meta-";
var NO_METADATA = {};
async function readRawEntry(response) {
  const { headers } = response;
  if (response.status === 200)
    return { kind: "value", bytes: await readBytes(response), headers };
  if (response.status === 300) {
    const text = await readText(response);
    const json = attempt(SyntaxError, () => JSON.parse(text));
    return { kind: "siblings", siblings: listIn(json, "siblings", 300), headers };
  }
  if (response.status === 204)
    return { kind: "absent", context: headers.get("X-Causal-Context") ?? "", headers };
  const problem = await problemOf(response);
  if (problem.code !== "key-not-found")
    throw problem;
  return { kind: "absent", context: problem.context, headers };
}
function copyOf(raw) {
  if (raw.kind === "value")
    return { kind: "value", bytes: raw.bytes.slice(), headers: raw.headers };
  return raw.kind === "absent" ? raw : { ...raw, siblings: structuredClone(raw.siblings) };
}
async function entryOf(raw, key, codec) {
  if (raw.kind === "absent")
    return absentEntry(key, raw.context);
  const facts = factsOf(raw.headers);
  if (raw.kind === "value")
    return { kind: "value", key, value: await codec.decode(valueBytesOf(raw)), ...facts };
  const siblings = await siblingsOf(raw.siblings, codec);
  return { kind: "siblings", key, siblings, context: facts.context, etag: facts.etag };
}
function valueBytesOf({
  bytes,
  headers
}) {
  expectDecoded(bytes, headers.get("Content-Encoding"));
  return bytes;
}
function factsOf(headers) {
  return {
    context: headers.get("X-Causal-Context") ?? "",
    etag: etagIn(headers),
    expiresAt: headers.get("X-Expires-At") ?? undefined,
    metadata: metadataOf(headers),
    contentType: headers.get("Content-Type") ?? "",
    contentEncoding: headers.get("X-Stored-Encoding") ?? undefined
  };
}
function hasVersion({ kind, headers }) {
  return kind !== "absent" || headers.has("X-Tombstone");
}
function absentEntry(key, context) {
  return { kind: "absent", key, value: undefined, context };
}
function metadataOf(headers) {
  let metadata;
  headers.forEach((value, name) => {
    if (!name.startsWith(META_PREFIX))
      return;
    metadata ??= Object.create(null);
    metadata[name.slice(META_PREFIX.length)] = textOfHeader(value);
  });
  return metadata ?? NO_METADATA;
}
async function siblingsOf(siblings, codec, status = 300) {
  return Promise.all(siblings.map(async (sibling) => ({
    value: sibling.deleted === true || sibling.large === true ? undefined : await valueIn(sibling, codec, status),
    sizeBytes: sibling.large === true ? sibling.size : undefined,
    isDeleted: sibling.deleted === true,
    dot: sibling.dot ?? "",
    hlc: sibling.hlc ?? "",
    contentType: sibling.contentType ?? "",
    metadata: sibling.meta ?? NO_METADATA,
    expiresAt: sibling.expiresAt ?? undefined,
    contentEncoding: sibling.contentEncoding
  })));
}
async function entryIn(json, key, codec) {
  const { context = "", etag = "", siblings = 1 } = json;
  try {
    if (typeof siblings !== "number") {
      if (!isList(siblings))
        throw unreadable("siblings are no list");
      const all = await siblingsOf(siblings, codec, 200);
      return { kind: "siblings", key, context, etag, siblings: all };
    }
    return {
      kind: "value",
      key,
      value: await valueIn(json, codec, 200),
      context,
      etag,
      expiresAt: json.expiresAt ?? undefined,
      metadata: json.meta ?? NO_METADATA,
      contentType: json.contentType ?? "",
      contentEncoding: json.contentEncoding
    };
  } catch (thrown) {
    if (thrown instanceof RequestError)
      throw thrown;
    return new UnreadableEntry(key, json, thrown);
  }
}

class UnreadableEntry {
  kind = "failed";
  constructor(key, json, thrown) {
    this.key = key;
    this.context = json.context ?? "";
    this.etag = json.etag ?? "";
    this.metadata = json.meta ?? NO_METADATA;
    this.expiresAt = json.expiresAt ?? undefined;
    this.error = thrown instanceof HutchError ? thrown : new ValueError(`Cannot read the value: ${messageOf(thrown)}`, [], thrown);
  }
  get value() {
    throw this.error;
  }
  get siblings() {
    throw this.error;
  }
}
async function valueIn(json, codec, status) {
  if (json.large === true)
    throw new ValueError(`Cannot read the value among others: it has ${json.size} bytes; use download()`);
  return codec.decode(await decodeContent(bytesOf(json, status), json.contentEncoding));
}
function bytesOf({ value = "", valueB64 }, status) {
  if (valueB64 !== undefined)
    return bytesOfBase64url(valueB64, status);
  if (typeof value === "string")
    return utf8(value);
  throw unreadable("a value is no text", status);
}
function bytesOfBase64url(text, status = 200) {
  try {
    return fromBase64url(text);
  } catch (cause) {
    throw unreadable("something is not base64url", status, cause);
  }
}
function listIn(json, name, status = 200) {
  const list = json?.[name];
  if (isList(list))
    return list;
  throw unreadable(`it has no list of ${name}`, status);
}
function isList(json) {
  return Array.isArray(json) && json.every((item) => typeof item === "object" && item !== null);
}
function unreadable(why, status = 200, cause) {
  return new RequestError("internal", `Cannot read the node's response: ${why}`, { status, cause });
}
async function readWritten(response, key) {
  if (!response.ok)
    throw await problemOf(response);
  const { headers } = response;
  return {
    key,
    context: headers.get("X-Causal-Context") ?? "",
    etag: etagIn(headers),
    acks: headers.get("X-Acks") ?? "",
    siblingCount: Number(headers.get("X-Siblings") ?? 1),
    fencingToken: Number(headers.get("X-Fencing-Token") ?? 0)
  };
}
async function readAdded(response) {
  const location = response.headers.get("Location") ?? "";
  const [, base64, sent = ""] = /\/v1\/kv(64)?\/[^/]+\/(.*)/.exec(location) ?? [];
  const key = base64 ? utf8Text(bytesOfBase64url(sent)) : decodeURIComponent(sent);
  return readWritten(response, key ?? sent);
}
async function readJson(response) {
  if (!response.ok)
    throw await problemOf(response);
  return JSON.parse(await readText(response));
}
async function readStream(response) {
  if (response.ok && response.body !== null)
    return response.body;
  throw await problemOf(response);
}
var KEY_STATUSES = [200, 206, 300, 404, 416];
async function readBegun(response) {
  if (KEY_STATUSES.includes(response.status))
    return response;
  throw await problemOf(response);
}
async function readPresence(response) {
  if (response.ok || response.status === 300 || response.status === 304) {
    await response.body?.cancel();
    return true;
  }
  const problem = await problemOf(response);
  if (problem.code === "key-not-found")
    return false;
  throw problem;
}
async function readSiblingCount(response) {
  return await readPresence(response) ? Number(response.headers.get("X-Siblings")) || 1 : 0;
}
function problemIn(problem, status) {
  const { code, detail, retry, requestId } = problem;
  const isText = typeof code === "string" && typeof detail === "string";
  return new RequestError(isText ? code : "internal", String(detail), {
    status,
    retry: isRetry(retry) ? retry : "no",
    requestId: String(requestId ?? ""),
    context: String(problem["context"] ?? ""),
    data: problem
  });
}

// src/client/wire/batch.ts
async function batchBody(bucket, operations, codec) {
  const encoding = operations.map(async (given) => {
    const operation = { ...given, key: batchKey(given.key) };
    if (operation.op !== "put")
      return encodeJson({ bucket, ...operation });
    const { value, ...others } = operation;
    const encoded = await encodedBy(codec, value);
    const content = typeof encoded === "string" ? { value: encoded } : { valueB64: toBase64url(encoded) };
    return encodeJson({ contentType: codec.contentType, bucket, ...others, ...content });
  });
  return `{"ops":[${(await Promise.all(encoding)).join()}]}`;
}
function batchResults(answer, operations, codecOf, writeError) {
  const results = listIn(answer, "results");
  if (results.length !== operations.length)
    throw unreadable(`${results.length} results of ${operations.length} operations`);
  return Promise.all(operations.map((operation, index) => resultOf(results[index], operation, codecOf(operation.key), writeError)));
}
async function resultOf(result, { op, key }, codec, writeError) {
  const { problem, context = "", etag = "", status } = result;
  if (problem !== undefined && problem !== null) {
    const error = problemIn(problem, status);
    return error.code === "key-not-found" ? absentEntry(key, error.context) : { kind: "failed", key, error: op === "get" ? error : writeError(error) };
  }
  const isShown = op === "get" || op === "patch" && status === 200;
  if (!isShown)
    return { kind: "written", key, context, etag };
  if (typeof result.siblings === "number")
    throw unreadable("siblings are no list");
  return entryIn(result, key, codec);
}

// src/client/platform/certificate-errors.ts
var UNTRUSTED = /^UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED|^CERT_(?:SIGNATURE|UNTRUSTED)/;
var REMEDIES = {
  CERT_HAS_EXPIRED: "renew the node's certificate or its authority",
  CERT_NOT_YET_VALID: "compare the clocks of both machines",
  ERR_TLS_CERT_ALTNAME_INVALID: "use a name that is in the node's certificate"
};
var TRUST_REMEDY = "name the file of the authority that signed the node's certificate in HUTCH_CA or in the option " + "ca; with a fetch of your own or before Node 20.16, start the process with NODE_EXTRA_CA_CERTS";
function codeOf(thrown) {
  const { code, cause } = thrown;
  return String(code ?? cause?.code);
}
function certificateRemedy(thrown) {
  const code = codeOf(thrown);
  return UNTRUSTED.test(code) ? TRUST_REMEDY : REMEDIES[code] ?? "";
}

// src/base/machine/this-machine.ts
function isLoopback(host) {
  return /^(?:(?:.+\.)?localhost|::1|\[::1\]|127\.\d{1,3}\.\d{1,3}\.\d{1,3})$/i.test(host);
}
function isEverywhere(host) {
  return /^(?:0\.0\.0\.0|::|\[::\])$/.test(host);
}
function pastProxy(url) {
  const host = /^https?:\/\/(\[[^\]]*\]|[^:/?#]*)/i.exec(url)?.[1] ?? "";
  return isLoopback(host) || isEverywhere(host) ? HERE : ELSEWHERE;
}
var HERE = { proxy: false };
var ELSEWHERE = {};

// src/base/collections/recent-reads.ts
var RECENT_BYTES_MAX = 16 * 1024 * 1024;
var RECENT_RESULT_BYTES_MAX = 1024 * 1024;
var REFRESH_SHARE = 0.75;
var ENTRY_BYTES = 1024;
var RECENT_BYTES_MIN = ENTRY_BYTES + RECENT_RESULT_BYTES_MAX;

class Age {
  #clock;
  #monoMs;
  #wallMs;
  constructor(clock) {
    this.#clock = clock;
    this.#monoMs = clock.monoMs();
    this.#wallMs = clock.wallMs();
  }
  get ms() {
    return Math.max(this.#clock.monoMs() - this.#monoMs, this.#clock.wallMs() - this.#wallMs);
  }
  add(ms) {
    this.#monoMs -= ms;
    this.#wallMs -= ms;
  }
}

class RecentReads {
  #clock;
  #sourceShare;
  #newMap;
  #entries;
  #madeCount = 0;
  #writtenMs = -Infinity;
  constructor(clock, sourceShare, newMap) {
    this.#newMap = newMap;
    this.#clock = clock;
    this.#sourceShare = sourceShare;
    this.#reset();
  }
  get isUsed() {
    return this.#madeCount > 0;
  }
  read(key, level, boundMs, timeoutMs, load) {
    const first = this.#entryAt(` ${key}`, level);
    const entry = first.level === level ? first : this.#entryAt(`${first.number} ${level}`, level);
    const { recent, loading } = entry;
    const loadAnew = () => this.#load(entry, boundMs, timeoutMs, load);
    const ageMs = recent?.age.ms ?? Infinity;
    if (recent !== undefined && ageMs <= boundMs && ageMs < recent.expiresAtAgeMs) {
      if (ageMs >= REFRESH_SHARE * boundMs && !recent.isRefreshed) {
        recent.isRefreshed = true;
        loadAnew();
      }
      return recent;
    }
    if (loading === undefined || loading.timeoutMs !== timeoutMs || loading.age.ms > boundMs)
      return loadAnew();
    return loading.recent.then((joined) => joined.age.ms < joined.expiresAtAgeMs ? joined : loadAnew());
  }
  last(key, level) {
    const first = this.#entries.get(` ${key}`);
    const isOther = first !== undefined && first.level !== level;
    return (isOther ? this.#entries.get(`${first.number} ${level}`) : first)?.recent;
  }
  async readAlone(boundMs, load) {
    return (await load(this.#allowedMs(boundMs, this.#writtenMs))).result;
  }
  #allowedMs(boundMs, writtenMs) {
    const sinceWriteMs = this.#clock.monoMs() - writtenMs;
    return Math.floor(Math.min(this.#sourceShare * boundMs, sinceWriteMs));
  }
  written(key) {
    this.#writtenMs = this.#clock.monoMs();
    if (key === undefined)
      this.#reset();
    else
      this.#entries.delete(` ${key}`);
  }
  #reset() {
    this.#entries = this.#newMap();
    this.#madeCount = 0;
  }
  #entryAt(name, level) {
    const known = this.#entries.get(name);
    if (known !== undefined)
      return known;
    const bytes = Math.max(ENTRY_BYTES, 2 * (name.length + level.length));
    const entry = { number: this.#madeCount++, name, level, bytes, notBeforeMs: this.#writtenMs };
    this.#entries.set(name, entry, Math.min(bytes, RECENT_BYTES_MIN));
    return entry;
  }
  #load(entry, boundMs, timeoutMs, load) {
    const { name } = entry;
    const allowedMs = this.#allowedMs(boundMs, entry.notBeforeMs);
    const age = new Age(this.#clock);
    age.add(allowedMs);
    const recent = load(allowedMs).then(({ result, bytes, ageMs, lifeMs }) => {
      const addedMs = Math.min(ageMs, allowedMs);
      age.add(addedMs - allowedMs);
      const loaded = { result, age, expiresAtAgeMs: addedMs + lifeMs, isRefreshed: false };
      const isNewest = age.ms <= (entry.recent?.age.ms ?? Infinity);
      if (isNewest && entry.bytes + bytes <= RECENT_BYTES_MIN && this.#entries.get(name) === entry) {
        entry.recent = loaded;
        this.#entries.set(name, entry, entry.bytes + bytes);
      }
      return loaded;
    });
    const loading = entry.loading = { age, timeoutMs, recent };
    const end = () => {
      if (entry.loading === loading)
        entry.loading = undefined;
    };
    recent.then(end, end);
    return recent;
  }
}

// src/client/platform/next-render.ts
function isEdgeRuntime() {
  return "EdgeRuntime" in globalThis;
}
function renders() {
  const world = globalThis;
  return world.fetch?.__nextGetStaticStore?.();
}
function isDynamicByFetch() {
  const render = renders()?.getStore();
  return !!render?.cacheComponentsEnabled || !!render?.fetchCache?.endsWith("no-store");
}
function pastNextCache({ headers }, newId) {
  if (renders()?.getStore() === undefined)
    return;
  return { headers: { ...headers, "X-Nonce": newId() }, next: { internal: !isDynamicByFetch() } };
}
function outsideRender(work) {
  const storage = renders();
  return storage?.getStore() === undefined ? work() : storage.run(undefined, work);
}
function endsPrerender(thrown) {
  const { digest } = Object(thrown);
  return digest === "DYNAMIC_SERVER_USAGE" || digest === "HANGING_PROMISE_REJECTION";
}

class RenderAwareReads extends RecentReads {
  read(key, level, boundMs, timeoutMs, load) {
    if (isDynamicByFetch())
      return super.read(key, level, 0, NaN, load);
    return super.read(key, level, boundMs, timeoutMs, load);
  }
}

// src/client/platform/web-platform.ts
var KEY_WORDS = 4;
var WARNINGS_MAX = 16;
var IS_WORKERD = "WebSocketPair" in globalThis;
var IS_BUN = globalThis.process?.versions?.bun !== undefined;
var webPlatform = {
  send: (url, request) => fetch(url, { ...request, ...pastProxy(url), ...pastNextCache(request, newIdempotencyKey) }),
  sendWhole: isBrowser() ? sendAndTell : undefined,
  mayResend,
  preventResend: IS_BUN ? streamBody : undefined,
  fetchLimit: fetchLimitOf(),
  atEndOfTurn: IS_WORKERD ? undefined : endOfTurn(),
  warn,
  nowMs: () => performance.now(),
  wallMs: () => outsideRender(Date.now),
  random: () => outsideRender(Math.random),
  randomBytes: (count) => outsideRender(() => crypto.getRandomValues(new Uint8Array(count))),
  alarm: (ms, ring) => {
    const timer = setTimeout(ring, ms);
    return () => clearTimeout(timer);
  },
  newIdempotencyKey
};
function mayResend({ method, keepalive, body }) {
  if ("Deno" in globalThis)
    return true;
  const isIdempotent = method === "PUT" || method === "DELETE";
  return IS_BUN && isIdempotent && keepalive !== false && !(body instanceof ReadableStream);
}
function streamBody(request) {
  const headers = request.headers;
  const given = request.body;
  if (typeof given === "string")
    headers["Content-Type"] ??= "text/plain;charset=utf-8";
  const body = given?.length ? given : request.method === "DELETE" ? "{}" : "";
  const bytes = typeof body === "string" ? utf8(body) : body;
  if (bytes.length > 0)
    headers["Content-Length"] = `${bytes.length}`;
  const source = {
    type: "direct",
    pull(sink) {
      sink.write(bytes);
      sink.end();
    }
  };
  Object.assign(request, { body: new ReadableStream(source), duplex: "half" });
}
function fetchLimitOf() {
  if (isBrowser())
    return { count: 6, name: "HTTP/1.1", isPerNode: true };
  if (!IS_BUN)
    return;
  const runtime = globalThis.process;
  const name = "BUN_CONFIG_MAX_HTTP_REQUESTS";
  return { count: Number(runtime.env[name]) || 256, name, isPerNode: false };
}
function endOfTurn() {
  const { setImmediate: schedule = queueMicrotask } = globalThis;
  return (run) => void (isEdgeRuntime() ? queueMicrotask : schedule)(run);
}
var warnings = new Set;
function warn(message) {
  if (warnings.has(message) || warnings.size >= WARNINGS_MAX)
    return;
  warnings.add(message);
  console.warn(`hutch: ${message}`);
}
function isBrowser() {
  const { navigator, XMLHttpRequest } = globalThis;
  return XMLHttpRequest !== undefined && navigator?.userAgent.startsWith("Mozilla") === true;
}
function sendAndTell(url, { method = "PUT", headers, body, signal }, onSent) {
  const request = new globalThis.XMLHttpRequest;
  onSent(0);
  const answered = new Promise((resolve, reject) => {
    request.open(method, url);
    for (const [name, value] of Object.entries(headers))
      request.setRequestHeader(name, value);
    request.upload.onprogress = ({ loaded }) => onSent(loaded);
    request.onload = resolve;
    request.onerror = () => reject(new TypeError("the connection failed"));
    signal?.addEventListener("abort", () => {
      request.abort();
      reject(signal.reason);
    });
    request.send(body);
  });
  return answered.then(() => answerOf(request));
}
function answerOf(request) {
  const { status, response } = request;
  const headers = new Headers;
  for (const [, name, value] of request.getAllResponseHeaders().matchAll(/^([\w-]+): *(.*)$/gm))
    headers.append(name, value);
  return new Response(status === 204 ? null : response, { status, headers });
}
function newIdempotencyKey() {
  return outsideRender(() => crypto.getRandomValues(new Uint32Array(KEY_WORDS))).join("_");
}

// src/client/transport/running-call.ts
var NO_DESCRIPTOR = ["EMFILE", "ENFILE"];
var NOT_LISTENING = [
  ...["ECONNREFUSED", "ENOENT", "ConnectionRefused", "FailedToOpenSocket"],
  ...["ENOTFOUND", "EAI_AGAIN", "getaddrinfo"],
  /client error \(Connect\): (?:tcp connect|dns) error/
];
var NEVER_SENT = [
  ...NO_DESCRIPTOR,
  ...NOT_LISTENING,
  ...["EACCES", "connect", "bad port", /client error \(Connect\)/],
  ...["UND_ERR_CONNECT_TIMEOUT", "UND_ERR_INVALID_ARG", "ERR_INVALID_CHAR"],
  ...["ERR_SSL_WRONG_VERSION_NUMBER", "EPROTO"]
];
var AWAY = [
  ...NOT_LISTENING,
  ...["EHOSTUNREACH", "ENETUNREACH", /^Network connection (?:lost|failed)|^internal error/]
];
function notSentError(running, node) {
  const { method, path } = running.request;
  const error = new RequestError(node?.health.state === "down" ? "node-unreachable" : "overloaded", `Cannot ${method} ${path}: it was not sent, because the calls ahead of it did not end in time${running.refusal}`, { retry: "safe" });
  return finalError(running, error);
}
function tooLateError({ request }) {
  return new RequestError("write-indeterminate", `Cannot tell whether ${request.method} ${request.path} was done: an attempt got no response, ` + "and it is too late for the nodes to recognise a retry", { retry: "no" });
}
function timeoutError({ request, call }, budgetMs) {
  const detail = `Cannot ${request.method} ${request.path}: no response within ${Math.round(budgetMs)} ms`;
  return call.isWrite ? new RequestError("write-indeterminate", detail, { retry: "safe-with-idempotency-key" }) : new RequestError("read-timeout", detail, { retry: "safe" });
}
function withRefusal(running, error) {
  const { code, message, cause } = error;
  if (code === "read-timeout" || code === "write-indeterminate")
    return running.refusal ? new RequestError(code, message + running.refusal, { ...error, cause }) : error;
  running.refusal = `; an earlier attempt got: ${message}`;
  return error;
}
function asRequestError(thrown, running, url) {
  if (thrown instanceof RequestError)
    return thrown;
  if (thrown instanceof HutchError)
    return new RequestError(thrown.code, thrown.message, { status: -1, cause: thrown });
  const failure = `${shownUrl(url)} (${reasonOf(thrown)})`;
  if (!("advice" in Object(thrown)))
    running.remedy ||= certificateRemedy(thrown);
  if (!running.failures.includes(failure))
    running.failures.push(failure);
  const { call, isUncertain, mayBeResent } = running;
  const isSafe = !call.isWrite || !isUncertain && !mayBeResent && wasNeverSent(thrown);
  return new RequestError("node-unreachable", `Cannot reach a node: no response from ${running.failures.join(", ")}` + (running.remedy && `; ${running.remedy}`), { retry: isSafe ? "safe" : "safe-with-idempotency-key", cause: thrown });
}
function reasonOf(thrown) {
  const { cause, code } = thrown;
  return cause instanceof Error && cause.message || messageOf(thrown) || String(code);
}
function wasNeverSent(thrown) {
  return certificateRemedy(Object(thrown)) !== "" || hasSign(thrown, NEVER_SENT);
}
function hasSign(thrown, signs) {
  const { cause } = Object(thrown);
  return [thrown, cause, cause?.errors?.[0]].flatMap((error) => [error?.code, error?.syscall, error?.message]).some((text) => signs.some((sign) => typeof sign === "string" ? sign === text : sign.test(text)));
}
function failureOf(error, isWrite) {
  const { retry, retryAfterMs, status, requestId } = error;
  const isOfProxy = status >= 500 && requestId === "" && error.data["retry"] === undefined;
  return {
    kind: kindOf(error, isWrite),
    retry,
    retryAfterMs,
    hasResponse: status !== 0 && !isOfProxy,
    isCostly: isOfProxy || IS_WORKERD
  };
}
function kindOf(error, isWrite) {
  const { code, status, retry, cause, requestId } = error;
  if (status === 0 && cause !== undefined) {
    if (hasSign(cause, NO_DESCRIPTOR))
      return "no-descriptor";
    if (hasSign(cause, AWAY))
      return "away";
    return wasNeverSent(cause) ? "other" : "closed";
  }
  if (status === 408)
    return "closed";
  if (retry === "safe" && code === "overloaded")
    return "overloaded";
  if (retry === "safe" && (code === "shutting-down" || code === "unavailable"))
    return "away";
  return !isWrite && requestId === "" && [502, 503].includes(standardStatus(status)) ? "away" : "other";
}
function finalError({ isUncertain, request }, error) {
  if (!isUncertain || error.retry === "safe-with-idempotency-key")
    return error;
  return new RequestError("write-indeterminate", `Cannot tell whether ${request.method} ${request.path} was done: an earlier attempt got ` + `no response, and the last one got: ${error.message}`, {
    status: error.status,
    requestId: error.requestId,
    retry: "safe-with-idempotency-key",
    cause: error
  });
}

// src/client/operations/send-batch.ts
async function sendBatch(calls, { bucket, operations, body, idempotencyKey, options, turn }, codecOf, places) {
  const isWrite = idempotencyKey !== "";
  let isUncertain = false;
  const request = {
    method: "POST",
    path: "/v1/batch",
    bucket,
    headers: { "Content-Type": "application/json", "Idempotency-Key": idempotencyKey },
    body,
    hasNewKey: isWrite && !options.idempotencyKey,
    onUncertain: () => void (isUncertain = true)
  };
  const answer = await calls.any(request, isWrite, options, readJson, turn).finally(() => {
    for (const place of places)
      calls.written(place);
  });
  const writeError = (error) => withKey(finalError({ isUncertain, request }, error), idempotencyKey);
  return batchResults(answer, operations, codecOf, writeError);
}

// src/client/values/kept.ts
var UNTYPED = "application/octet-stream";
var METADATA_BYTES_MAX = 4096;
function keeping(kept, options) {
  const { contentType, contentEncoding, metadata } = kept;
  const isList = contentEncoding?.includes(",") === true && hasCompression(contentEncoding);
  if (isList && options.contentEncoding === undefined)
    throw new ValueError(`Cannot write the value as "${contentEncoding}" again: store it with one encoding, such as gzip`);
  const hasEnd = (options.ttl ?? options.expiresAt) !== undefined;
  return {
    ...options,
    contentType: options.contentType ?? (contentType === UNTYPED ? undefined : contentType),
    contentEncoding: options.contentEncoding ?? (canEncode(contentEncoding) ? contentEncoding : undefined),
    metadata: options.metadata ?? metadata,
    ttl: hasEnd ? options.ttl : "keep"
  };
}
function keptOf(siblings) {
  const values = siblings.filter(({ isDeleted }) => !isDeleted);
  const [newest] = values;
  const metadata = new Map;
  let leftBytes = METADATA_BYTES_MAX;
  for (const [name, text] of values.flatMap((value) => Object.entries(value.metadata))) {
    leftBytes -= metadata.has(name) ? 0 : utf8(name + text).length;
    if (leftBytes < 0)
      break;
    if (!metadata.has(name))
      metadata.set(name, text);
  }
  return {
    contentType: newest?.contentType ?? UNTYPED,
    contentEncoding: newest?.contentEncoding,
    metadata: Object.fromEntries(metadata)
  };
}

// src/client/values/recent-map.ts
var RECENT_COUNT_MAX = 1024;

class RecentMap {
  #entries = new Map;
  #freeSize;
  constructor(sizeMax = RECENT_COUNT_MAX) {
    this.#freeSize = sizeMax;
  }
  get(key) {
    return this.#entries.get(key)?.[0];
  }
  set(key, value, size = 1) {
    this.delete(key);
    this.#entries.set(key, [value, size]);
    this.#freeSize -= size;
    while (this.#freeSize < 0)
      this.delete(this.#entries.keys().next().value);
  }
  delete(key) {
    this.#freeSize += this.#entries.get(key)?.[1] ?? 0;
    this.#entries.delete(key);
  }
}

// src/client/operations/context-memory.ts
var CONTEXTS_MAX = RECENT_COUNT_MAX;
var UNREAD = { readCount: 0, isShared: false, wasAbsent: false };
var UNREAD_ABSENT = { ...UNREAD, wasAbsent: true };

class ContextMemory {
  writeCount = 0;
  #contexts = new RecentMap;
  #writes = new RecentMap;
  get(key) {
    return this.#contexts.get(key)?.[0] ?? "";
  }
  chainOf(key) {
    return this.#contexts.get(key)?.[1] ?? UNREAD;
  }
  set(key, context, chain = this.chainOf(key)) {
    if (context === "")
      this.#contexts.delete(key);
    else
      this.#contexts.set(key, [context, chain]);
  }
  read(key, context, raw) {
    const readCount = this.chainOf(key).readCount + 1;
    const wasAbsent = raw?.kind === "absent";
    const emptyContext = raw && !hasVersion(raw) ? context : undefined;
    this.set(key, context, { readCount, isShared: readCount > 1, wasAbsent, emptyContext });
  }
  covering(key) {
    const context = this.get(key);
    return context === this.chainOf(key).emptyContext ? "" : context;
  }
  join(key, hasOwnRead = false) {
    const chain = this.chainOf(key);
    if (chain.readCount === 0)
      return chain;
    if (hasOwnRead)
      chain.isShared = true;
    else
      chain.readCount--;
    return chain;
  }
  isContinuing(context, chain) {
    return context !== "" && !chain.isShared;
  }
  continued(key, context, since, chain) {
    const last = this.#writes.get(key);
    const isContinued = this.isContinuing(context, chain) && last?.[2] === chain && last[0] > since;
    return isContinued ? last[1] : context;
  }
  written(key, context, isKept, chain, since = Infinity) {
    const last = this.#writes.get(key);
    if (last !== undefined && last[0] > since && last[1] !== context)
      context = "";
    this.#writes.set(key, [++this.writeCount, context, chain]);
    chain.readCount = 0;
    this.set(key, isKept ? context : "", chain.isShared ? chain.wasAbsent ? UNREAD_ABSENT : UNREAD : chain);
  }
}

// src/client/platform/platform.ts
var abortListeners = new WeakMap;
function tellAborted({ target }) {
  const signal = target;
  for (const listener of abortListeners.get(signal) ?? [])
    listener(signal.reason);
}
function whenAborted(signal, listener) {
  if (signal === undefined)
    return () => {
      return;
    };
  const listeners = abortListeners.get(signal) ?? new Set;
  if (listeners.size === 0)
    signal.addEventListener("abort", tellAborted);
  abortListeners.set(signal, listeners.add(listener));
  return () => {
    if (listeners.delete(listener) && listeners.size === 0)
      signal.removeEventListener("abort", tellAborted);
  };
}
function unlessAborted(work, signal) {
  if (signal === undefined)
    return work;
  return new Promise((resolve, reject) => {
    if (signal.aborted)
      reject(signal.reason);
    work.then(resolve, reject).then(whenAborted(signal, reject));
  });
}
function sleep(platform, ms, signal) {
  let cancel;
  const rung = new Promise((resolve) => {
    cancel = platform.alarm(ms, resolve);
    globalThis.hutchPaused?.(ms, resolve);
  });
  return unlessAborted(rung, signal).finally(cancel);
}

// src/client/transport/call-queue.ts
var WAITING_CALLS_MAX = 1e6;

class CallQueue {
  movedMs = -Infinity;
  waitingCount = 0;
  runningCount = 0;
  bodies = new Set;
  #first;
  #last;
  #runningBytes = 0;
  #runningMax = 0;
  #bytesMax = 0;
  enter(runningMax, bytes = 0, bytesMax = Infinity) {
    this.#runningMax = runningMax;
    this.#bytesMax = bytesMax;
    return !this.#first && this.#fits(bytes) && this.pass(runningMax, bytes);
  }
  pass(runningMax, bytes) {
    if (this.runningCount >= runningMax)
      return false;
    this.runningCount++;
    this.#runningBytes += bytes;
    return true;
  }
  wait(begin, isFirst, bytes = 0) {
    const waiter = { begin, bytes, next: isFirst ? this.#first : undefined };
    if (!this.#first)
      this.#first = this.#last = waiter;
    else if (isFirst)
      this.#first = waiter;
    else
      this.#last = this.#last.next = waiter;
    this.waitingCount++;
    return () => {
      waiter.begin = undefined;
      this.#beginWaiting(this.#runningMax);
    };
  }
  leave(bytes = 0) {
    this.#runningBytes -= bytes;
    this.#beginWaiting(Math.max(this.#runningMax, this.runningCount--));
  }
  #fits(bytes) {
    return bytes === 0 || this.#runningBytes === 0 || this.#runningBytes + bytes <= this.#bytesMax;
  }
  #beginWaiting(runningMax) {
    while (this.#first) {
      const { begin, bytes, next } = this.#first;
      if (begin && !(this.#fits(bytes) && this.pass(runningMax, bytes)))
        return;
      this.#first = next;
      this.waitingCount--;
      begin?.();
    }
  }
}

// src/client/transport/outages.ts
var UNSEEN_MS_MAX = 60000;
var BY_CLOCK = new WeakMap;
function outagesOf({ nowMs }) {
  if (!BY_CLOCK.has(nowMs))
    BY_CLOCK.set(nowMs, new RecentMap);
  return BY_CLOCK.get(nowMs);
}
function noteOutage(outages, name, nowMs) {
  const [knownMs, seenMs] = outages.get(name) ?? [nowMs, nowMs];
  const sinceMs = nowMs - seenMs > UNSEEN_MS_MAX ? nowMs : knownMs;
  outages.set(name, [sinceMs, nowMs]);
  return sinceMs;
}

// src/base/cluster-tag.ts
var CLUSTER_HEADER = "X-Cluster";
var STARTING_TAG = "starting";
var TAG_DIGITS = 8;
function clusterTagOf(id) {
  return id.slice(0, TAG_DIGITS);
}
function clusterTagIn(response) {
  const tag = response?.headers.get(CLUSTER_HEADER);
  return tag && tag !== STARTING_TAG ? tag : undefined;
}
function differentClusters(urls, tags) {
  const clusters = [...new Set(tags)].filter((tag) => tag !== undefined);
  if (clusters.length < 2)
    return "";
  return clusters.map((tag) => `${urls[tags.indexOf(tag)]} is in cluster ${tag}`).join(", ");
}

// src/base/node-trouble.ts
var TROUBLE_HEADER = "X-Peer-Links";

// src/client/transport/call-clock.ts
var LATE_MS_MAX = 25;
var STEP_MS_MAX = 2 ** 30;

class CallClock {
  spentMs = 0;
  #platform;
  #signal;
  #wasBlocked = false;
  constructor(platform, signal) {
    this.#platform = platform;
    this.#signal = signal;
  }
  wait(begin) {
    const { alarm, nowMs } = this.#platform;
    return new Promise((resolve, reject) => {
      this.#signal?.throwIfAborted();
      let [isOver, stepMs, sinceMs] = [false, 0, 0];
      let stopAlarm;
      const ending = (settle) => (value) => {
        if (isOver)
          return;
        isOver = true;
        stopAlarm?.();
        stopListening();
        if (stepMs > 0)
          this.#count(stepMs, nowMs() - sinceMs);
        settle(value);
      };
      const giveUp = (reason) => {
        ending(reject)(reason);
        wait.cancel?.(reason);
      };
      const step = () => {
        if (stepMs > 0)
          this.#count(stepMs, Math.max(stepMs, nowMs() - sinceMs));
        stepMs = 0;
        try {
          this.#signal?.throwIfAborted();
          const nextMs = wait.check();
          if (isOver || nextMs === Infinity)
            return;
          [stepMs, sinceMs] = [Math.min(Math.max(nextMs, 0.001), STEP_MS_MAX), nowMs()];
          stopAlarm = alarm(stepMs, step);
        } catch (thrown) {
          giveUp(thrown);
        }
      };
      const wait = begin(ending(resolve), ending(reject));
      const stopListening = whenAborted(this.#signal, giveUp);
      step();
    });
  }
  #count(stepMs, elapsedMs) {
    const lateMs = elapsedMs - stepMs;
    this.#wasBlocked = lateMs > LATE_MS_MAX && !this.#wasBlocked;
    this.spentMs += this.#wasBlocked ? Math.max(0, stepMs - lateMs) : Math.min(stepMs, elapsedMs);
  }
  idleTime(movedMs) {
    let [seenMs, fromMs] = [movedMs(), this.spentMs];
    return () => {
      const atMs = movedMs();
      if (atMs !== seenMs || atMs === Infinity)
        fromMs = Math.max(fromMs, this.spentMs - Math.max(0, this.#platform.nowMs() - atMs));
      seenMs = atMs;
      return this.spentMs - fromMs;
    };
  }
}
function inTime(platform, work, timeoutMs) {
  const clock = new CallClock(platform, undefined);
  const check = () => {
    if (clock.spentMs < timeoutMs)
      return timeoutMs - clock.spentMs;
    throw new Error(`nothing came for ${timeoutMs} ms`);
  };
  return clock.wait((resolve, reject) => {
    work.then(resolve, reject);
    return { check };
  });
}

// src/client/transport/probe.ts
var PROBE_MS = 2000;
function probe(platform, url) {
  const controller = new AbortController;
  const ask = async () => {
    const response = await platform.send(url, { signal: controller.signal, redirect: "manual" });
    await response.arrayBuffer();
    return response;
  };
  return inTime(platform, ask(), PROBE_MS).catch(() => void controller.abort());
}
async function probeHealth(platform, pool, node) {
  const { url, health, path } = node;
  const { heardMs } = health;
  const startMs = platform.nowMs();
  const response = await probe(platform, `${url}/readyz`);
  const nowMs = platform.nowMs();
  pool.probed(node, clusterTagIn(response));
  if (response && response.status < 500) {
    health.responded(nowMs);
    path.probed(nowMs - startMs, response.headers.get(TROUBLE_HEADER), nowMs);
  } else if (health.heardMs === heardMs)
    health.failed(nowMs);
}

// src/client/operations/get-or-set.ts
var ROUND_MS_MAX = 1e4;
var TAKEOVERS_MAX = 3;
var HUNG_READ_MS_MAX = 50;
var KEYS_MAX = IS_WORKERD ? RECENT_COUNT_MAX : WAITING_CALLS_MAX;

class GetOrSet {
  #calls;
  #target;
  #options;
  #place;
  #unwritten;
  #token;
  #miss;
  constructor(calls, target, options) {
    const { unwritten } = calls;
    this.#calls = calls;
    this.#target = target;
    this.#options = options;
    this.#token = attempt(RequestError, () => calls.transport.attempts.token);
    this.#place = `${target.bucket}/${target.key}`;
    this.#unwritten = unwritten.get(this.#place) ?? { userCount: 0 };
    unwritten.set(this.#place, this.#unwritten);
    if (unwritten.size > KEYS_MAX)
      unwritten.delete(unwritten.keys().next().value);
  }
  run(compute) {
    return this.#using(async () => {
      const round = this.#openRound();
      const hit = await this.#read(this.#options);
      if (hit)
        return hit.value;
      const isAlone = this.#hasBadKey || this.#isApartFrom(round) && !this.#miss;
      let computed = await (isAlone ? this.#lead(compute) : this.#share(round, compute));
      if (!computed) {
        const stored = await this.#readAgain();
        if (stored)
          return stored.value;
        computed = await this.#lead(compute);
      }
      const { encoded, isOvertaken } = computed;
      const winner = isOvertaken && await this.#readAgain();
      if (winner)
        return winner.value;
      if (encoded === undefined)
        return;
      return this.#target.codec.decode(typeof encoded === "string" ? utf8(encoded) : encoded.slice());
    });
  }
  #isApartFrom({ computed, token }) {
    const { areApart, transport } = this.#calls;
    const hasOtherToken = computed !== undefined && token !== this.#token;
    return areApart || hasOtherToken || !transport.attempts.mayShare(this.#token);
  }
  get #hasBadKey() {
    return attempt(RequestError, () => sentKey(this.#target.key)) === undefined;
  }
  get #isUnwritten() {
    return this.#calls.unwritten.get(this.#place) === this.#unwritten;
  }
  async #using(work) {
    this.#unwritten.userCount++;
    try {
      return await work();
    } finally {
      if (--this.#unwritten.userCount === 0 && this.#isUnwritten)
        this.#calls.unwritten.delete(this.#place);
    }
  }
  #openRound() {
    const [{ round }, nowMs] = [this.#unwritten, this.#calls.platform.nowMs()];
    const isOpen = !IS_WORKERD && round && !round.signal?.aborted && nowMs < round.untilMs;
    return isOpen ? round : this.#unwritten.round = { untilMs: nowMs + ROUND_MS_MAX };
  }
  async #read(options) {
    try {
      this.#miss = await (this.#areAllHung() ? this.#readBriefly(options) : this.#target.read(options));
      const entry = await this.#target.entryOf(this.#miss);
      if (entry.kind === "siblings")
        return entry.siblings.find(({ value }) => value !== undefined);
      return entry.kind === "value" ? entry : undefined;
    } catch (thrown) {
      options.signal?.throwIfAborted();
      this.#report(thrown);
      if (thrown instanceof RequestError)
        this.#miss = undefined;
      return;
    }
  }
  #readAgain() {
    return this.#read({ ...this.#options, maxStalenessMs: 0 });
  }
  #areAllHung() {
    const { pool, platform } = this.#calls.transport.options;
    if (pool.hasFresh([]))
      return false;
    if (IS_WORKERD && pool.size > 1)
      return false;
    const node = pool.pick([], [], platform.nowMs());
    if (node.health.state !== "down" || outagesOf(platform).get(node.url))
      return false;
    if (!node.health.takeTrial(platform.nowMs()))
      return true;
    if (!IS_WORKERD)
      probeHealth(platform, pool, node);
    return !IS_WORKERD;
  }
  async #readBriefly(options) {
    const controller = new AbortController;
    const detail = `Cannot read "${this.#target.key}": no node has responded since an earlier call failed`;
    const cancel = this.#calls.platform.alarm(HUNG_READ_MS_MAX, () => controller.abort(new RequestError("node-unreachable", detail, { retry: "safe" })));
    try {
      options.signal?.throwIfAborted();
      return await this.#target.read({ ...options, signal: controller.signal });
    } finally {
      cancel();
    }
  }
  async #share(round, compute, takeoverCount = 0, hasPresumedAbort = false) {
    if (!round.computed)
      return this.#lead(compute, round);
    const [{ signal }, areApart] = [this.#options, this.#isApartFrom(round)];
    try {
      const computed = await unlessAborted(round.computed, signal);
      return areApart ? undefined : computed;
    } catch (thrown) {
      signal?.throwIfAborted();
      const isUnsignalled = !round.signal?.aborted;
      if (isUnsignalled && (hasPresumedAbort || thrown?.name !== "AbortError")) {
        if (areApart)
          return;
        throw thrown;
      }
      if (takeoverCount === TAKEOVERS_MAX)
        return this.#lead(compute);
      return this.#share(this.#openRound(), compute, takeoverCount + 1, hasPresumedAbort || isUnsignalled);
    }
  }
  #lead(compute, round = { untilMs: -Infinity }) {
    round.signal = this.#options.signal;
    round.token = this.#token;
    round.computed = this.#using(() => this.#compute(compute)).finally(() => round.untilMs = -Infinity);
    return unlessAborted(round.computed, round.signal);
  }
  async #compute(compute) {
    const value = await compute();
    if (value === undefined)
      return {};
    const encoded = await encodedBy(this.#target.codec, value);
    try {
      return { encoded, isOvertaken: !!this.#miss && !await this.#store(encoded, this.#miss) };
    } catch (thrown) {
      if (!isRefused(thrown))
        this.#report(thrown);
      return { encoded, isOvertaken: isRefused(thrown) };
    }
  }
  #store(encoded, miss) {
    const { key, writes } = this.#target;
    const write = { ...this.#options, context: "", signal: undefined };
    return this.#calls.order.run([this.#place], false, async (turn) => {
      const body = await encodeContent(encoded, write.contentEncoding);
      await this.#calls.reached(turn, write);
      if (!this.#isUnwritten)
        return false;
      const send = (more) => writes.send(key, { ...write, ...more }, body, turn);
      const [{ etag }, context] = [factsOf(miss.headers), replacedBy(miss)];
      const condition = miss.kind === "value" ? ifVersion({ key, etag, context }, miss.headers.has("X-Fencing-Token")) : { ifNoneMatch: "*" };
      const conditional = { ...condition, hasFallback: isOfMinority(miss) };
      let written;
      try {
        written = await send(conditional);
      } catch (thrown) {
        const lacksQuorum = thrown instanceof RequestError && thrown.code === "unavailable";
        if (!conditional.hasFallback || !lacksQuorum)
          throw thrown;
        const current = await this.#target.read({ ...write, maxStalenessMs: 0 });
        const isSame = etag !== "" && factsOf(current.headers).etag === etag;
        if (current.kind !== "absent" && !isSame)
          return false;
        await send({ context: replacedBy(current) });
        return true;
      }
      if (written.siblingCount > 1 && context !== "")
        await send({ context, ...ifVersion(written) });
      return true;
    });
  }
  #report(error) {
    const { onError } = this.#options;
    if (onError)
      return onError(withoutAdvice(error));
    const reason = error instanceof RequestError ? error.code : messageOf(error);
    this.#calls.platform.warn?.(`getOrSet in bucket "${this.#target.bucket}" went on without the store: ${reason}`);
  }
}
function replacedBy(raw) {
  return hasVersion(raw) ? factsOf(raw.headers).context : "";
}
function isOfMinority({ headers }) {
  const [, n, ok] = /n=(\d+), ok=(\d+)/.exec(headers.get("X-Replies") ?? "") ?? [];
  return 2 * Number(ok) <= Number(n) && !headers.has("X-Fencing-Token");
}

// src/client/operations/added-key.ts
var DIGITS = "0123456789abcdefghjkmnpqrstvwxyz";
var TICKS_PER_MS = 32 ** 2;
var RANDOM_DIGITS = 14;
var lastTicks = new WeakMap;
function addedKey(platform) {
  const now = Math.floor((platform.wallMs ?? webPlatform.wallMs)()) * TICKS_PER_MS;
  const tick = Math.max(now, (lastTicks.get(platform) ?? 0) + 1);
  lastTicks.set(platform, tick);
  const random = (platform.randomBytes ?? webPlatform.randomBytes)(RANDOM_DIGITS);
  return digitsOf(tick, 12) + Array.from(random, (byte) => DIGITS[byte % 32]).join("");
}
function idempotencyKeyOfAdd(key) {
  return `hutch-add-${key}`;
}
function addedKeyIn(idempotencyKey) {
  return /^hutch-add-([\da-z]{26})$/.exec(idempotencyKey)?.[1];
}
function digitsOf(number, length) {
  return number.toString(32).padStart(length, "0").replace(/./g, (digit) => DIGITS[parseInt(digit, 32)]);
}

// src/base/encoding/batch-groups.ts
var BATCH_TYPE = "application/vnd.hutch.batch";
var BATCH_HEADER = "X-Batch";
var BATCH_VERSION = "1";
var PATIENCE_HEADER = "X-Patience";
var BATCH_ITEMS_MAX = 64;
var BATCH_BYTES_MAX = 256 * 1024;
var SEND_ALONE = 0;
var LINE_FEED = 10;
function decodeGroup(bytes) {
  let at = bytes.indexOf(LINE_FEED) + 1;
  if (at === 0)
    return;
  const heads = JSON.parse(utf8Text(bytes.subarray(0, at)) ?? "");
  const bodies = heads.map((head) => bytes.subarray(at, at += head.bytes >>> 0));
  return at > bytes.length ? undefined : { heads, bodies, rest: bytes.subarray(at) };
}

// src/client/wire/request-batch.ts
var BODY_BYTES_MAX = 32 * 1024;
var HEAD_CHARACTERS_MAX = 4096;
var SHORT_RESULTS_BYTES = BATCH_ITEMS_MAX * 1024;
function batchItem({ method, path, body = EMPTY_BYTES }, headers, after) {
  if (isOutgoing(body) || body.length > BODY_BYTES_MAX)
    return;
  if (typeof body === "string" && !headers["Content-Type"])
    return;
  const bytes = typeof body === "string" ? utf8(body) : body;
  const head = JSON.stringify({ method, path, headers, after, bytes: bytes.length });
  return head.length > HEAD_CHARACTERS_MAX ? undefined : { head, body: bytes };
}
function batchSpace() {
  let [count, bytes] = [0, 0];
  return ({ head, body }) => ++count <= BATCH_ITEMS_MAX && (bytes += body.length + 2 * head.length) <= BATCH_BYTES_MAX;
}
function batchRequest(items) {
  const heads = utf8(`[${items.map(({ head }) => head).join()}]
`);
  const body = joinBytes([heads, ...items.map((item) => item.body)]);
  return { method: "POST", path: "/v1/batch", headers: { "Content-Type": BATCH_TYPE }, body };
}
function readResults(batch, onResult) {
  const { url } = batch;
  let rest = EMPTY_BYTES;
  const onPiece = (piece) => {
    rest = rest.length > 0 ? joinBytes([rest, piece]) : piece;
    for (let group;group = decodeGroup(rest); rest = group.rest)
      for (const [at, { index, status, headers }] of group.heads.entries()) {
        const fields = new ItemHeaders(Object(headers));
        const response = itemResponse({ url, status, headers: fields }, group.bodies[at]);
        onResult(index, status === SEND_ALONE ? undefined : response);
      }
  };
  return readPieces(batch, onPiece, SHORT_RESULTS_BYTES);
}
function itemResponse({ url, status, headers }, body) {
  return {
    url,
    status,
    headers,
    ok: status < 300,
    arrayBuffer: async () => new Uint8Array(body).buffer,
    text: async () => utf8Text(body) ?? ""
  };
}

class ItemHeaders {
  constructor(fields) {
    this.fields = fields;
  }
  get(name) {
    return this.fields[name.toLowerCase()] ?? null;
  }
  has(name) {
    return this.get(name) !== null;
  }
  forEach(visit) {
    for (const [name, value] of Object.entries(this.fields))
      visit(value, name);
  }
}

// src/client/operations/write-chain.ts
var waitingWrites = new WeakMap;
async function sendChain(calls, bucket, key, turn) {
  const [writes, items] = chainFrom(turn, calls.chainLengthMax(bucket));
  if (writes.length < 2 || !calls.transport.attempts.mayShare(writes[0].token))
    return;
  const results = [];
  const read = async (response) => {
    if (!response.ok)
      throw await problemOf(response);
    await readResults(response, (index, result) => results[index] = result);
  };
  const sentMs = calls.platform.nowMs();
  for (const write of writes)
    [write.mayHaveRun, write.sentMs] = [true, sentMs];
  const request = { ...batchRequest(items), isOnce: true };
  const failure = await calls.with({ kind: "write" }).key(bucket, key, request, {}, read, turn).catch((thrown) => thrown);
  if (failure?.retry === "no" && !failure.requestId)
    calls.transport.options.isCoalescing = false;
  for (const [at, write] of writes.entries()) {
    const result = results[at];
    if (result?.ok)
      write.response = result;
    else if (at in results)
      write.mayHaveRun = !!result && isUnknown(await problemOf(result));
    else if (failure)
      write.mayHaveRun = isUnknown(failure);
  }
}
function isUnknown({ retry }) {
  return retry === "safe-with-idempotency-key";
}
function chainFrom(first, lengthMax) {
  const writes = [];
  const items = [];
  const fits = batchSpace();
  for (const turn of first.line()) {
    const [write, last] = [waitingWrites.get(turn), writes.at(-1)];
    if (!write || write.mayHaveRun || writes.length >= lengthMax)
      break;
    const { request, token, contexts, chain, isContinuing } = write;
    const isApart = isContinuing && (contexts !== last?.contexts || chain !== last.chain);
    if (last && (token !== last.token || isApart))
      break;
    const after = last && (isContinuing ? "context" : "success");
    const item = batchItem(request, requestInit(request, {}).headers, after);
    if (!item || !fits(item))
      break;
    writes.push(write);
    items.push(item);
  }
  return [writes, items];
}

// src/client/operations/key-writes.ts
class KeyWrites {
  isStrong = false;
  #bucket;
  #calls;
  #contexts;
  #contentType;
  constructor(bucket, calls, contexts, contentType) {
    this.#bucket = bucket;
    this.#calls = calls;
    this.#contexts = contexts;
    this.#contentType = contentType;
  }
  send(key, options, value, turn, chain = turn && this.#contexts.join(key)) {
    const idempotencyKey = this.#calls.idempotencyKey(options.idempotencyKey);
    const sending = this.#send(key, options, idempotencyKey, value, turn, chain);
    return sending.catch(throwWithKey(idempotencyKey, options.signal));
  }
  writeBack(key, options, value) {
    return this.#send(key, options, this.#calls.idempotencyKey(), value);
  }
  async add(options, value) {
    const { prefix = "", idempotencyKey: given, ifMatch, ifNoneMatch, signal } = options;
    const key = given ? addedKeyIn(given) : addedKey(this.#calls.platform);
    const idempotencyKey = key === undefined ? this.#calls.idempotencyKey(given) : idempotencyKeyOfAdd(key);
    const fail = throwWithKey(idempotencyKey, signal);
    if (key !== undefined && !ifMatch && !ifNoneMatch)
      return this.#send(prefix + key, { ...options, context: "" }, idempotencyKey, value).catch(fail);
    const body = await value;
    if (prefix)
      throw new RequestError("bad-request", "Cannot add below a prefix with an idempotencyKey or a condition: use put");
    const headers = this.#headersOf(options, idempotencyKey, "", true);
    const request = {
      method: "POST",
      path: bucketPath("kv", this.#bucket),
      headers,
      body
    };
    return this.#calls.any(request, true, options, readAdded).catch(fail);
  }
  async #send(key, options, idempotencyKey, value, turn, chain) {
    const [calls, contexts] = [this.#calls, this.#contexts];
    const isPlain = !options.ifMatch && !options.ifNoneMatch;
    const known = isPlain || this.isStrong ? contexts.get(key) : contexts.covering(key);
    const since = contexts.writeCount;
    const remembered = value !== undefined || this.isStrong ? known : "";
    const body = await value;
    const isOwn = options.context === undefined && chain !== undefined;
    let context = options.context ?? remembered;
    const request = this.#requestOf(key, options, idempotencyKey, context, body);
    const mayChain = turn?.isBehind && chain && isPlain && !options.signal && !options.timeoutMs;
    const waiting = mayChain ? this.#offer(turn, request, chain, isOwn && contexts.isContinuing(remembered, chain)) : undefined;
    try {
      if (turn)
        await calls.reached(turn, options);
    } catch (thrown) {
      throw finalError({ isUncertain: !!waiting?.mayHaveRun, request }, thrown);
    }
    if (isOwn)
      context = contexts.continued(key, remembered, since, chain);
    const requestWith = (more) => ({
      ...request,
      headers: { ...request.headers, ...more },
      mayHaveRun: waiting?.mayHaveRun,
      sentMs: waiting?.sentMs
    });
    const read = (response) => readWritten(response, key);
    const send = (more) => calls.key(this.#bucket, key, requestWith(more), options, read, turn);
    const own = { "X-Causal-Context": context };
    if (waiting && !waiting.response) {
      waiting.request = requestWith(own);
      await sendChain(calls, this.#bucket, key, turn);
    }
    let written;
    try {
      written = await (waiting?.response ? read(waiting.response) : send(own));
    } catch (thrown) {
      if (!isOwn || context === "" || !isPlain || !isRefused(thrown))
        throw thrown;
      written = await send(this.#insteadOfContext(thrown, key, body, chain));
    }
    this.isStrong ||= written.fencingToken > 0;
    const isKept = context !== "" || isOwn && known !== remembered;
    if (chain)
      contexts.written(key, written.context, isKept, chain);
    else if (context !== "")
      contexts.set(key, written.context);
    return written;
  }
  #offer(turn, request, chain, isContinuing) {
    return attempt(RequestError, () => {
      requestInit(request, {});
      const { token } = this.#calls.transport.attempts;
      const write = { request, token, contexts: this.#contexts, chain, isContinuing };
      waitingWrites.set(turn, write);
      return write;
    });
  }
  #insteadOfContext(refusal, key, body, chain) {
    const isCache = !this.isStrong && !refusal.data["fencingToken"];
    const isRepeatable = !isOutgoing(body) || body.isRepeatable;
    if ((isCache || chain.wasAbsent) && isRepeatable && refusal.context === "")
      return { "X-Causal-Context": "", "If-None-Match": "*" };
    if (isCache && chain.wasAbsent && isRepeatable)
      return { "X-Causal-Context": "" };
    throw new RequestError(refusal.code, `Cannot write "${key}": it has changed since this handle read it; read it again, or pass context: "" to ` + "write it regardless", { ...refusal, cause: refusal });
  }
  #requestOf(key, options, idempotencyKey, context, body) {
    const path = keyPath(this.#bucket, key);
    const headers = this.#headersOf(options, idempotencyKey, context, body !== undefined);
    const hasNewKey = !options.idempotencyKey;
    return { method: body === undefined ? "DELETE" : "PUT", path, headers, hasNewKey, body };
  }
  #headersOf(options, idempotencyKey, context, hasValue) {
    const { consistency, ifMatch, ifNoneMatch, contentType = this.#contentType } = options;
    if (!hasValue)
      return writeHeaders({ consistency, context, ifMatch, ifNoneMatch, idempotencyKey });
    return writeHeaders({ ...options, context, contentType, idempotencyKey });
  }
}
function commutes(change, { ifMatch, ifNoneMatch }) {
  return !(ifMatch || ifNoneMatch || change?.set || change?.remove || change?.delete) && change?.replace === undefined;
}

// src/base/text/spellings.ts
var SECOND_MS = 1000;
var MINUTE_MS = 60 * SECOND_MS;
var HOUR_MS = 60 * MINUTE_MS;
var DAY_MS = 24 * HOUR_MS;
var TIME_UNITS = [
  { ms: 7 * DAY_MS, names: /^(?:w|weeks?)$/i },
  { ms: DAY_MS, names: /^(?:d|days?)$/i },
  { ms: HOUR_MS, names: /^(?:h|hrs?|hours?)$/i },
  { ms: MINUTE_MS, names: /^(?:m|[Mm][Ii][Nn]s?|[Mm]inutes?|MINUTES?)$/ },
  { ms: SECOND_MS, names: /^(?:s|secs?|seconds?)$/i },
  { ms: 1, names: /^(?:ms|msecs?|milliseconds?)$/i }
];
var TEXT_LENGTH_MAX = 64;
var TIME_PART = /\s*(\d{1,15}(?:\.\d{1,9})?)\s*([A-Za-z]+)\s*/y;
function parseDurationMs(text, bareMs) {
  const trimmed = text.trim();
  if (trimmed === "0")
    return 0;
  if (trimmed.length > TEXT_LENGTH_MAX)
    return;
  if (bareMs !== undefined && /^\d{1,15}(?:\.0{1,9})?$/.test(trimmed))
    return Number(trimmed) * bareMs;
  let totalMs = 0;
  let unitBefore = -1;
  TIME_PART.lastIndex = 0;
  while (TIME_PART.lastIndex < trimmed.length) {
    const part = TIME_PART.exec(trimmed);
    if (part === null)
      return;
    const unit = TIME_UNITS.findIndex(({ names }) => names.test(part[2]));
    if (unit <= unitBefore)
      return;
    totalMs += Number(part[1]) * TIME_UNITS[unit].ms;
    unitBefore = unit;
  }
  return unitBefore < 0 ? undefined : Math.round(totalMs);
}
var SIZE_UNITS = ["", "K", "M", "G", "T"];
function parseSizeBytes(text) {
  const match = /^(\d{1,15}(?:\.\d{1,9})?)\s*(?:([KMGT])I?B?|B|BYTES?)?$/i.exec(text.trim());
  if (match === null)
    return;
  const unit = (match[2] ?? "").toUpperCase();
  return Math.round(Number(match[1]) * 1024 ** SIZE_UNITS.indexOf(unit));
}
function parseSwitch(text) {
  if (/^\s*(?:true|yes|on|1)\s*$/i.test(text))
    return true;
  return /^\s*(?:false|no|off|0)\s*$/i.test(text) ? false : undefined;
}

// src/client/operations/lease.ts
var STRONG = { consistency: "STRONG", context: "" };
var TTL_DEFAULT = "30s";
var TTL_MS_MIN = 5000;
var RENEWALS = 3;
var SAFE_SHARE = 0.9;
var AGAIN_SHARE = 1 / 20;
var LATE_SHARE = 0.6;
var TAKES_MAX = 3;
var SHORT_TTL_MS = 15000;
var CHECK_MS = 500;

class Lease {
  #target;
  #platform;
  #ttlMs;
  #ending = new AbortController;
  #ifOwn;
  #age;
  #renewAtMs;
  #stopAlarm = () => {
    return;
  };
  #renewal;
  #renewing = Promise.resolve();
  #failure;
  #isReleased = false;
  constructor(target, platform, written, ttlMs, age) {
    this.key = written.key;
    this.fencingToken = written.fencingToken;
    this.#target = target;
    this.#platform = platform;
    this.#ttlMs = ttlMs;
    this.#ifOwn = ifVersion(written, true);
    this.#age = age;
    this.#renewAtMs = ttlMs / RENEWALS;
    const get = () => (this.#checkAge(), this.#ending.signal);
    Object.defineProperty(this, "signal", { get, enumerable: true });
  }
  static async take(target, platform, key, { ttl = TTL_DEFAULT, wait = 0, ...options }) {
    const ttlMs = msOf(ttl);
    let untilMs = platform.nowMs() + waitMsOf(wait);
    const write = { ...options, ...STRONG, ttl, ifNoneMatch: "*" };
    let pending;
    for (let takeCount = 0;takeCount < TAKES_MAX; ) {
      const { idempotencyKey, age } = pending ??= pendingOn(platform);
      try {
        const written = await unlessRefused(target.put(key, idempotencyKey, { ...write, idempotencyKey }));
        pending = undefined;
        if (written !== undefined) {
          const lease = new Lease(target, platform, written, ttlMs, age);
          if (age.ms < (++takeCount < TAKES_MAX ? LATE_SHARE : SAFE_SHARE) * ttlMs) {
            lease.#keep();
            return lease;
          }
          await lease.release();
          continue;
        }
        if (platform.nowMs() >= untilMs)
          return;
      } catch (thrown) {
        const isTransient = thrown instanceof RequestError && thrown.retry !== "no";
        if (!isTransient || platform.nowMs() >= untilMs)
          throw thrown;
        takeCount = 0;
      }
      const pauseMs = CHECK_MS * (0.5 + platform.random());
      const leftMs = untilMs - platform.nowMs();
      await sleep(platform, Math.min(leftMs, pauseMs), options.signal);
      untilMs = Math.min(untilMs, platform.nowMs() + leftMs - pauseMs);
    }
    throw new RequestError("lease-lost", `Cannot take the lease "${key}": each response came when it had nearly expired; use a longer ttl`, { retry: "safe" });
  }
  get remainingMs() {
    return Math.max(0, this.#ttlMs - this.#age.ms);
  }
  #keep() {
    this.#stopAlarm();
    if (this.#isReleased || this.signal.aborted)
      return;
    const ageMs = this.#age.ms;
    if (ageMs >= this.#renewAtMs) {
      this.#renewAtMs = Infinity;
      this.#renewing = this.#renew().then(() => this.#keep());
    }
    const dueMs = Math.min(this.#renewAtMs, SAFE_SHARE * this.#ttlMs) - ageMs;
    this.#stopAlarm = this.#platform.alarm(Math.min(Math.ceil(dueMs), CHECK_MS), () => this.#keep());
  }
  #checkAge() {
    if (this.#age.ms >= SAFE_SHARE * this.#ttlMs)
      this.#lose("it was not renewed in time");
  }
  async #renew() {
    const ttlMs = this.#ttlMs;
    this.#renewal ??= pendingOn(this.#platform);
    const { idempotencyKey, age } = this.#renewal;
    const timeoutMs = ttlMs <= SHORT_TTL_MS ? LATE_SHARE * ttlMs : undefined;
    const write = { ...STRONG, ...this.#ifOwn, ttl: ttlMs / 1000, idempotencyKey, timeoutMs };
    try {
      const written = await unlessRefused(this.#target.put(this.key, `${this.fencingToken}`, write));
      if (written !== undefined)
        this.#ifOwn = ifVersion(written, true);
      this.#renewal = this.#failure = undefined;
      if (written === undefined)
        return this.#lose("another client holds it");
      [this.#age, this.#renewAtMs] = [age, ttlMs / RENEWALS];
    } catch (thrown) {
      this.#failure = thrown;
      this.#renewAtMs = this.#age.ms + ttlMs * AGAIN_SHARE;
    }
  }
  #lose(why) {
    const detail = `The lease "${this.key}" is lost: ${why}`;
    if (!this.#isReleased)
      this.#ending.abort(new RequestError("lease-lost", detail, { cause: this.#failure }));
  }
  [Symbol.asyncDispose]() {
    return this.release();
  }
  async release() {
    this.#isReleased = true;
    this.#stopAlarm();
    const ifOwn = this.#ifOwn;
    if (await this.#giveBack())
      return;
    await this.#renewing;
    if (this.#renewal !== undefined)
      await this.#renew();
    if (this.#ifOwn !== ifOwn)
      await this.#giveBack();
  }
  async #giveBack() {
    const deleting = this.#target.delete(this.key, { ...STRONG, ...this.#ifOwn });
    return await unlessRefused(deleting) !== undefined;
  }
}
function unlessRefused(write) {
  return write.catch((thrown) => {
    if (isRefused(thrown) || isRefused(thrown?.cause))
      return;
    throw thrown;
  });
}
function pendingOn(platform) {
  const { nowMs, wallMs = nowMs } = platform;
  return { idempotencyKey: platform.newIdempotencyKey(), age: new Age({ monoMs: nowMs, wallMs }) };
}
function waitMsOf(wait) {
  const ms = typeof wait === "number" ? 1000 * wait : parseDurationMs(wait, 1000);
  if (ms !== undefined && ms >= 0)
    return ms;
  throw new RequestError("bad-request", `Cannot wait "${wait}" for a lease: want a time such as 30s or 5m`);
}
function msOf(ttl) {
  const ms = parseDurationMs(String(ttl), 1000);
  if (ms !== undefined && ms >= TTL_MS_MIN)
    return ms;
  throw new RequestError("bad-ttl", `Cannot take a lease for "${ttl}": want 5s or more, such as 30s or 5m`);
}

// src/client/operations/upload.ts
var UPLOAD_SILENT_MS = 60000;
var PIECE_BYTES = 64 * 1024;
var SMALL_BYTES_MAX = 1024 * 1024;
var STARVED_MS = 1000;
var UNREPEATED = IS_WORKERD ? {} : { redirect: "error", window: null };

class Upload {
  #source;
  #platform;
  #onProgress;
  #sizeBytes;
  #hasBegun = false;
  #askedMs = Infinity;
  #readAhead;
  #isShort = false;
  #failure = undefined;
  constructor(source, platform, onProgress) {
    this.#source = source;
    this.#platform = platform;
    this.#onProgress = onProgress;
    this.#sizeBytes = sizeOf(source);
    this.movedMs = platform.nowMs();
  }
  get kind() {
    return isWhole(this.#source) && (this.#sizeBytes ?? 0) <= SMALL_BYTES_MAX ? "write" : "upload";
  }
  get isStarved() {
    return this.#platform.nowMs() - this.#askedMs >= STARVED_MS;
  }
  mustPass(running) {
    if (isWhole(this.#source) || typeof this.#source === "function")
      return false;
    (this.#readAhead ??= this.#readStart()).catch(() => this.#isShort = true);
    const bodies = [...running];
    return this.#isShort || bodies.length > 0 && bodies.every(({ isStarved }) => isStarved);
  }
  async #readStart() {
    const pieces = (await this.#open())[Symbol.asyncIterator]();
    const start = [];
    for (let bytes = 0;bytes < PIECE_BYTES && !this.#isShort && !this.#hasBegun; ) {
      const { done, value } = await pieces.next();
      this.#isShort = done === true;
      start.push({
        done: this.#isShort,
        value: value instanceof Uint8Array ? new Uint8Array(value) : value
      });
      bytes += value?.length || 1;
    }
    return {
      next: async () => start.shift() ?? pieces.next(),
      return: async () => await pieces.return?.() ?? { done: true, value: undefined }
    };
  }
  get isRepeatable() {
    if (this.#failure !== undefined)
      return false;
    return !this.#hasBegun || isWhole(this.#source) || typeof this.#source === "function";
  }
  reasonFor(thrown, better) {
    if (this.#failure !== undefined)
      return this.#failure;
    if (this.isRepeatable || !(thrown instanceof RequestError) || thrown.retry === "no")
      return thrown;
    const detail = `${thrown.message}; a stream can be sent only once; use ${better}`;
    return new RequestError(thrown.code, detail, { ...thrown, cause: thrown });
  }
  send(url, request) {
    const { nowMs, send, sendWhole } = this.#platform;
    this.movedMs = nowMs();
    if (sendWhole === undefined)
      return send(url, this.#streaming(request));
    this.movedMs = Infinity;
    if (isWhole(this.#source))
      return sendWhole(url, { ...request, body: this.#source }, (bytes) => this.#moved(bytes));
    this.#failure = new ValueError("Cannot send a stream from a browser; use a File or Blob, such as `await new Response(stream).blob()`");
    throw this.#failure;
  }
  #moved(bytes) {
    this.movedMs = this.#platform.nowMs();
    this.#onProgress?.(bytes, this.#sizeBytes);
  }
  #streaming(request) {
    const length = this.#sizeBytes === undefined ? {} : { "Content-Length": `${this.#sizeBytes}` };
    const headers = { ...request.headers, ...length };
    const init = {
      ...request,
      ...UNREPEATED,
      headers,
      body: this.#stream(),
      duplex: "half",
      timeout: false
    };
    return init;
  }
  #stream() {
    let pieces;
    let sentBytes = 0;
    let isWanted = true;
    const pull = async (controller) => {
      try {
        this.#hasBegun = true;
        this.#askedMs = this.#platform.nowMs();
        pieces ??= await this.#readAhead ?? (await this.#open())[Symbol.asyncIterator]();
        if (!isWanted)
          return void await pieces.return?.();
        const { done, value } = await pieces.next();
        this.#askedMs = Infinity;
        if (done !== true && !(value instanceof Uint8Array))
          throw new Error("it gives something else than bytes");
        sentBytes += value?.length ?? 0;
        if (this.#isOtherSize(sentBytes, done === true))
          throw new Error(`it had ${this.#sizeBytes} bytes, and has changed meanwhile`);
        if (done === true)
          return controller.close();
        controller.enqueue(value);
        this.#moved(sentBytes);
      } catch (cause) {
        if (!isWanted)
          return;
        this.#failure = new ValueError(`Cannot read what is to be sent: ${messageOf(cause)}`, [], cause);
        controller.error(this.#failure);
      }
    };
    const cancel = async () => {
      isWanted = false;
      await pieces?.return?.();
    };
    return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
  }
  #isOtherSize(sentBytes, isAll) {
    if (this.#sizeBytes === undefined)
      return false;
    return isAll ? sentBytes < this.#sizeBytes : sentBytes > this.#sizeBytes;
  }
  async #open() {
    const source = this.#source;
    if (source instanceof Uint8Array)
      return piecesOf(source);
    const opened = source instanceof Blob ? source.stream() : source;
    return typeof opened === "function" ? await opened() : opened;
  }
}
function isWhole(source) {
  return source instanceof Blob || source instanceof Uint8Array;
}
function sizeOf(source) {
  const bytes = source instanceof Blob ? source.size : source instanceof Uint8Array ? source.length : 0;
  return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : undefined;
}
async function* piecesOf(bytes) {
  for (let start = 0;start < bytes.length; start += PIECE_BYTES)
    yield bytes.subarray(start, start + PIECE_BYTES);
}

// src/client/wire/listing.ts
function listQuery(options, withValues) {
  const { prefix, start, end, take, limit = take, cursor, delimiter, isReverse = false } = options;
  return {
    prefix,
    start,
    end,
    limit,
    cursor,
    delimiter,
    reverse: isReverse ? 1 : undefined,
    values: withValues ? 1 : undefined
  };
}
var PAGE_KEYS = 1000;
async function* pagesOf(options, read) {
  const { limit, take } = options;
  for (let cursor = options.cursor ?? "", left = take ?? Infinity;left !== 0; ) {
    const page = await read({
      ...options,
      take: undefined,
      cursor,
      limit: left >= (limit ?? PAGE_KEYS) ? limit : left
    });
    yield page;
    if (!page.cursor)
      return;
    if (page.cursor === cursor)
      throw unreadable("a page leads to itself");
    cursor = page.cursor;
    left -= page.keys.length;
  }
}
function listedPage({ keys, prefixes = [], cursor = "", partial }) {
  return {
    keys: keys.map(listedKey),
    prefixes: prefixes.map(groupOf),
    cursor,
    isPartial: partial
  };
}
function groupOf(prefix) {
  const text = typeof prefix === "string" ? prefix : prefix?.prefixB64;
  if (text !== undefined)
    return text;
  throw unreadable("it names a group that is none");
}
function listedKey({ key, keyB64, etag, size, expiresAt, siblings, crdt }) {
  return {
    key: key ?? keyB64 ?? "",
    keyBytes: keyB64 === undefined ? undefined : bytesOfBase64url(keyB64),
    etag,
    sizeBytes: size,
    expiresAt: expiresAt ?? undefined,
    siblingCount: typeof siblings === "number" ? siblings : siblings.length,
    ...crdt && { isCrdt: true }
  };
}
async function readPage(response, isWhole) {
  const page = await readJson(response);
  const keys = listIn(page, "keys");
  const isKnown = ({ siblings }) => typeof siblings === "number" || isList(siblings);
  if (!keys.every(isKnown))
    throw unreadable("it does not say how many siblings a key has");
  if (!isWhole || !page.partial)
    return page;
  throw new RequestError("unavailable", "Cannot list all keys: a part of the bucket cannot be read just now", { status: response.status, retry: "safe" });
}

// src/client/operations/prefix-deletion.ts
var POLL_MS_MIN = 20;
var POLL_MS_MAX = 1000;
var NAMES_MAX = 4;

class PrefixDeletion {
  #calls;
  #path;
  constructor(calls, bucket, id) {
    this.id = id;
    this.#calls = calls;
    this.#path = `${bucketPath("deletions", bucket)}/${encodeURIComponent(id)}`;
  }
  status(options = {}) {
    return this.#ask("GET", options);
  }
  cancel(options = {}) {
    return this.#ask("DELETE", options);
  }
  async done(options = {}) {
    for (let pauseMs = POLL_MS_MIN;; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
      const status = await this.status(options);
      if (status.state === "done")
        return status;
      if (status.state !== "running")
        throw unfinished(status);
      await sleep(this.#calls.platform, pauseMs, options.signal);
    }
  }
  async #ask(method, options) {
    const status = await this.#calls.any({ method, path: this.#path }, false, options, readJson);
    if (status.state !== "running")
      this.#calls.written();
    return status;
  }
}
async function deleteByPrefix(calls, bucket, prefix, options) {
  refuseRange(prefix, { ...options });
  const isDryRun = !!options.dryRun;
  const all = options.all === true ? 1 : undefined;
  const query = { prefix, all, "dry-run": isDryRun ? 1 : undefined };
  const request = { method: "POST", path: bucketPath("deletions", bucket), query };
  if (!isDryRun) {
    for (const place of calls.unwritten.keys())
      if (place.startsWith(`${bucket}/${prefix ?? ""}`))
        calls.written(place);
  }
  const answer = await calls.with({ kind: "job" }).any(request, !isDryRun, options, readJson);
  if (isDryRun)
    return answer;
  return new PrefixDeletion(calls, bucket, answer.id);
}
function refuseRange(prefix, options) {
  const hasOtherPrefix = (options["prefix"] ?? prefix) !== prefix;
  const name = hasOtherPrefix ? "prefix" : RANGE_OPTIONS.find((each) => (options[each] ?? "") !== "");
  if (name === undefined)
    return;
  throw new RequestError("bad-request", `Cannot delete by prefix with the option "${name}": a job deletes the whole prefix; ` + "list the range with keys(), and delete its keys with batch()");
}
function unfinished(status) {
  const { id, state, deleted, failed, problem, waitingFor = [] } = status;
  if (state === "waiting") {
    const more = waitingFor.length > NAMES_MAX ? " and others" : "";
    const names = `${waitingFor.slice(0, NAMES_MAX).join(", ")}${more}`;
    const what = names === "" ? "it is passing again" : `hints on ${names} may bring back more`;
    return new HutchError("unavailable", `Cannot finish the deletion "${id}" yet: ${deleted} keys are deleted, and ${what}; ` + "the job goes on by itself, so do not start a new one");
  }
  const how = state === "failed" ? `${failed} keys failed (${problem})` : "it was cancelled";
  return new HutchError("unavailable", `Cannot finish the deletion "${id}": ${deleted} keys are deleted, ${how}, and more may be left; start a new one`);
}

// src/client/operations/watched-change.ts
async function changedOf(line, codecOf) {
  const { keyB64, deleted, expired } = line;
  const key = line.key ?? keyB64 ?? "";
  const keyBytes = keyB64 === undefined ? undefined : bytesOfBase64url(keyB64);
  const entry = deleted === true ? absentEntry(key, "") : await entryIn(line, key, codecOf(key));
  return { key, keyBytes, entry, ...expired && { expired } };
}

// src/client/operations/bucket-kind.ts
async function isCache(calls, name, options) {
  const request = { method: "GET", path: bucketPath("buckets", name) };
  const { cache } = await calls.any(request, false, options, readJson);
  return Boolean(cache);
}

// src/client/bucket.ts
var UPDATE_ATTEMPTS_MAX = 10;
var UPDATE_PAUSE_MS_MIN = 10;
var UPDATE_PAUSE_MS_MAX = 500;

class Bucket {
  #calls;
  #options;
  #contexts = new ContextMemory;
  #writes;
  constructor(name, calls, options) {
    const { consistency } = options;
    this.name = String(name);
    this.#calls = consistency === undefined ? calls : calls.with({ consistency });
    this.#options = options;
    this.#writes = new KeyWrites(this.name, this.#calls, this.#contexts, options.codec.contentType);
  }
  async get(key, options = {}) {
    options = this.#callOptions(options, "get");
    const reading = this.#read(key, options);
    const raw = "then" in reading ? await reading : reading;
    if (raw.kind === "value")
      return this.#codecOf(key).decode(valueBytesOf(raw));
    const entry = await this.#entry(raw, key, options);
    if (entry.kind === "siblings")
      throw new SiblingsError(key, entry.siblings, entry.context);
    return entry.value;
  }
  async getEntry(key, options = {}) {
    options = this.#callOptions(options, "getEntry");
    return this.#entry(await this.#read(key, options), key, options);
  }
  #codecOf(key) {
    return naming(this.#options.codec, this.name, key);
  }
  #read(key, options, turn) {
    sentKey(key);
    const { maxStalenessMs = this.#options.maxStalenessMs ?? 0 } = options;
    if (!(Number.isFinite(maxStalenessMs) && maxStalenessMs >= 0))
      throw new RequestError("bad-request", `Cannot use maxStalenessMs ${maxStalenessMs}: want a number from 0`);
    const contexts = this.#contexts;
    const { touch = false } = options;
    const isBounded = maxStalenessMs > 0 && this.#calls.allowsStaleness && touch === false;
    const remember = (raw) => {
      const context = raw.headers.get("X-Causal-Context") ?? "";
      this.#writes.isStrong ||= raw.headers.has("X-Fencing-Token");
      const isUsable = !isBounded || context === contexts.get(key) || raw.headers.has("X-Fencing-Token");
      if (turn === undefined)
        contexts.read(key, isUsable ? context : "", raw);
      else
        contexts.set(key, context);
      return isBounded ? copyOf(raw) : raw;
    };
    const raw = touch === false ? this.#calls.read(this.name, key, options, maxStalenessMs, turn) : this.#calls.touch(this.name, key, touch === true ? undefined : touch, options, readRawEntry);
    return "then" in raw ? raw.then(remember) : remember(raw);
  }
  async #entry(raw, key, options, turn) {
    const entry = await entryOf(raw, key, this.#codecOf(key));
    const resolve = options.resolve ?? this.#options.resolve;
    return entry.kind === "siblings" && resolve !== undefined ? this.#resolve(entry, resolve, options, turn) : entry;
  }
  async has(key, options = {}) {
    return await this.siblingCount(key, options) > 0;
  }
  async siblingCount(key, options = {}) {
    const headers = { "If-None-Match": "*" };
    const request = { method: "GET", path: keyPath(this.name, key), headers };
    return this.#calls.key(this.name, key, request, this.#callOptions(options, "has"), readSiblingCount);
  }
  async touch(key, options = {}) {
    options = arguments.length > 2 ? takeOptions(options) : this.#callOptions(options, "touch");
    return this.#calls.touch(this.name, key, options.ttl, options, readPresence);
  }
  async getOrSet(key, compute, options = {}) {
    options = this.#callOptions(options, "getOrSet");
    const own = new Bucket(this.name, this.#calls, this.#options);
    const target = {
      bucket: this.name,
      key,
      codec: this.#codecOf(key),
      writes: own.#writes,
      read: (read) => own.#read(key, read),
      entryOf: (raw) => own.#entry(raw, key, options)
    };
    return new GetOrSet(this.#calls, target, options).run(compute);
  }
  #rangeOptions(options, method) {
    return typeof options === "string" ? { prefix: options } : this.#callOptions(options, method);
  }
  #callOptions(options, method) {
    checkOptions(options, method, this.#calls.platform, !!this.#options.resolve);
    return takeOptions(options);
  }
  async put(key, value, options = {}) {
    options = this.#callOptions(options, "put");
    const [body, write] = this.#contentOf(value, options);
    return this.#inTurn(key, (turn) => this.#writes.send(key, write, body, turn));
  }
  #contentOf(value, options) {
    if (!isOpaqueBytes(this.#options.codec, value))
      return [this.#bodyOf(value, options), options];
    const { contentType = Object(value).type || bytes().contentType, contentEncoding } = options;
    const body = takeBody(value).then((taken) => encodeContent(taken, contentEncoding));
    return [body, { ...options, contentType }];
  }
  async #bodyOf(value, { contentEncoding }) {
    return encodeContent(await encodedBy(this.#options.codec, value), contentEncoding);
  }
  #inTurn(key, write, isCommuting = false) {
    return this.#calls.order.run([`${this.name}/${key}`], isCommuting, write);
  }
  async upload(key, source, options = {}) {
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
  async download(key, options = {}) {
    const begun = await this.#calls.download(this.name, key, this.#callOptions(options, "download"));
    this.#writes.isStrong ||= begun.headers.has("X-Fencing-Token");
    if (begun instanceof Response) {
      const raw = await readRawEntry(begun);
      const entry = await entryOf(raw, key, bytes());
      this.#contexts.read(key, entry.context, raw);
      if (entry.kind === "siblings")
        throw new SiblingsError(key, entry.siblings, entry.context);
      return;
    }
    const { headers, stream, sizeBytes } = begun;
    const facts = factsOf(headers);
    this.#contexts.read(key, facts.context);
    return { key, stream, sizeBytes, ...facts };
  }
  delete(key, options = {}) {
    return this.#inTurn(key, (turn) => this.#writes.send(key, this.#callOptions(options, "delete"), undefined, turn));
  }
  async deletePrefix(prefix, options = {}) {
    return deleteByPrefix(this.#calls, this.name, prefix, this.#callOptions(options, "deletePrefix"));
  }
  async patch(key, change, options = {}) {
    options = this.#callOptions(options, "patch");
    const idempotencyKey = this.#calls.idempotencyKey(options.idempotencyKey);
    const headers = writeHeaders({ ...options, contentType: "application/json", idempotencyKey });
    const body = encodeJson(change);
    const [path, hasNewKey] = [keyPath(this.name, key), !options.idempotencyKey];
    const request = { method: "PATCH", path, headers, body, hasNewKey };
    const send = async (turn) => {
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
    if (entry.kind === "siblings")
      throw new SiblingsError(key, entry.siblings, entry.context);
    return entry.value;
  }
  async add(value, options = {}) {
    options = arguments.length > 2 ? takeOptions(options) : this.#callOptions(options, "add");
    const [content, write] = this.#contentOf(value, options);
    return this.#writes.add(write, content);
  }
  update(key, change, options = {}) {
    return this.#inTurn(key, (turn) => this.#update(key, change, this.#callOptions(options, "update"), turn));
  }
  async #update(key, change, options, turn) {
    const { resolve: _, writeBack: __, ...write } = options;
    const { platform } = this.#calls;
    const chain = this.#contexts.join(key, true);
    for (let attempt = 0;; attempt++) {
      await this.#calls.reached(turn, options);
      const raw = await this.#read(key, { ...options, maxStalenessMs: 0 }, turn);
      const entry = await this.#entry(raw, key, options, turn);
      if (entry.kind === "siblings")
        throw new SiblingsError(key, entry.siblings, entry.context);
      const value = await turn.calling(() => change(entry.value));
      if (value === undefined)
        return { value: entry.value, written: undefined };
      const { context = entry.context } = options;
      const lacksEtag = entry.kind === "value" && entry.etag === "" && entry.context !== "";
      const isExact = this.#writes.isStrong || lacksEtag && await isCache(this.#calls, this.name, options);
      const conditional = entry.kind === "value" ? { ...keeping(entry, write), context, ...ifVersion(entry, isExact) } : { ...write, context, ifNoneMatch: "*" };
      try {
        const body = this.#bodyOf(value, conditional);
        return { value, written: await this.#writes.send(key, conditional, body, turn, chain) };
      } catch (thrown) {
        if (!isRefused(thrown) || attempt + 1 >= UPDATE_ATTEMPTS_MAX)
          throw thrown;
      }
      const pauseMsMax = Math.min(UPDATE_PAUSE_MS_MIN * 2 ** attempt, UPDATE_PAUSE_MS_MAX);
      await sleep(platform, platform.random() * pauseMsMax, options.signal);
    }
  }
  async lease(key, options = {}) {
    const texts = new Bucket(this.name, this.#calls.with({ kind: "lease" }), { codec: text() });
    const target = {
      put: (_, value, write) => (write.ifMatch ? texts.#writes.send(key, write, value) : texts.#inTurn(key, (turn) => texts.#writes.send(key, write, value, turn))).catch(throwWithoutAdvice),
      delete: (_, write) => texts.delete(key, write).catch(throwWithoutAdvice)
    };
    return Lease.take(target, this.#calls.platform, key, this.#callOptions(options, "lease"));
  }
  async list(options = {}) {
    options = this.#rangeOptions(options, "list");
    const page = await this.#page(options, !!options.values, false);
    if (!options.values)
      return listedPage(page);
    const keys = [];
    for await (const listed of this.#entries([page]))
      keys.push(listed);
    return { ...listedPage(page), keys };
  }
  keys(options = {}) {
    return this.#keys(this.#rangeOptions(options, "keys"));
  }
  async* #keys(options) {
    for await (const page of this.#pages(options, false))
      for (const { key } of listedPage(page).keys)
        yield key;
  }
  entries(options = {}) {
    return this.#entries(this.#pages(this.#rangeOptions(options, "entries"), true));
  }
  async* #entries(pages) {
    for await (const page of pages) {
      const { keys } = listedPage(page);
      for (const [index, listed] of keys.entries()) {
        const entry = await entryIn(page.keys[index], listed.key, this.#codecOf(listed.key));
        yield { ...listed, entry };
      }
    }
  }
  watch(options = {}) {
    return this.#watch(this.#rangeOptions(options, "watch"));
  }
  async* #watch(options) {
    const { since = "", onReady, onMarker } = options;
    let marker = since;
    for await (const line of this.#calls.watch(this.name, { ...options, withValues: true })) {
      if (line.id !== undefined) {
        marker = line.id;
        onMarker?.(marker);
      } else if (line.ready === true)
        onReady?.(marker);
      else
        yield { ...await changedOf(line, (key) => this.#codecOf(key)), marker };
    }
  }
  async batch(operations, options = {}) {
    options = this.#callOptions(options, "batch");
    operations = operations.map(takeOptions);
    const calls = this.#calls;
    const writes = operations.filter(({ op }) => op !== "get");
    const places = new Set(writes.map(({ key }) => `${this.name}/${key}`));
    const idempotencyKey = writes.length > 0 ? calls.idempotencyKey(options.idempotencyKey) : "";
    const allCommute = writes.every((write) => write.op === "patch" && commutes(write.patch, write));
    const running = calls.order.run(places, allCommute, async (turn) => {
      const chains = operations.map(({ key }) => this.#contexts.chainOf(key));
      const body = await batchBody(this.name, operations, this.#options.codec);
      await calls.reached(turn, options);
      const since = this.#contexts.writeCount;
      const batch = { bucket: this.name, operations, body, idempotencyKey, options, turn };
      const results = await sendBatch(calls, batch, (key) => this.#codecOf(key), places);
      for (const [index, result] of results.entries())
        if (operations[index].op !== "get" && result.kind !== "failed")
          this.#contexts.written(result.key, result.context, this.#contexts.get(result.key) !== "", chains[index], since);
      return results;
    });
    return running.catch(throwWithKey(idempotencyKey, options.signal));
  }
  async #resolve({ key, siblings, context, etag }, resolve, options, turn) {
    const { codec } = this.#options;
    if (siblings.some(({ sizeBytes }) => sizeBytes !== undefined))
      throw new SiblingsError(key, siblings, context);
    const writeBack = async (write) => {
      try {
        if (options.writeBack !== false)
          return await write();
      } catch (thrown) {
        if (!(thrown instanceof HutchError && /^(?:read-only|quota-exceeded|bad-ttl|wrong-type)$/.test(thrown.code)))
          throw thrown;
      }
      return { context, etag };
    };
    const resolving = () => resolve(siblings, key);
    const input = await (turn === undefined ? resolving() : turn.calling(resolving));
    if (input === undefined) {
      const deleted = await writeBack(() => this.#writes.writeBack(key, { ...options, context }, undefined));
      return absentEntry(key, deleted.context);
    }
    const { expiresAt } = siblings.find(({ isDeleted }) => !isDeleted) ?? {};
    const end = "ttl" in options || "expiresAt" in options ? {} : { expiresAt };
    const write = keeping(keptOf(siblings), { ...options, ...end, context });
    const encoded = await encodedBy(codec, input);
    const written = await writeBack(() => this.#writes.writeBack(key, write, encodeContent(encoded, write.contentEncoding)));
    return {
      kind: "value",
      key,
      value: await codec.decode(typeof encoded === "string" ? utf8(encoded) : encoded),
      context: written.context,
      etag: written.etag,
      expiresAt,
      metadata: write.metadata ?? {},
      contentType: write.contentType ?? codec.contentType,
      contentEncoding: write.contentEncoding
    };
  }
  async #page(options, withValues, isWhole) {
    const query = listQuery(options, withValues);
    const request = { method: "GET", path: bucketPath("kv", this.name), query };
    const read = (response) => readPage(response, isWhole);
    const owners = this.#calls.ownersOfPrefix(this.name, options.prefix);
    return this.#calls.any(request, false, options, read, undefined, owners);
  }
  #pages(options, withValues) {
    return pagesOf(options, (page) => this.#page(page, withValues, true));
  }
}
// src/client/transport/address-check.ts
var ROUND_EVERY_MS = 30000;
var ROUND_URLS_MAX = 16;
var BUCKET_IN_PATH = /^\/v1\/(?:kv|touch|buckets|deletions|watch|import|export|backup|restore)(?:64)?\/([^/?]+)/;
var checkedLists = new RecentMap;

class AddressCheck {
  #platform;
  #urls;
  #listName;
  #verdicts = new RecentMap;
  #firstWaitMs;
  #firstWait;
  #dueMs = -Infinity;
  #split;
  constructor(platform, urls, firstWaitMs = 0) {
    this.#platform = platform;
    this.#urls = [...urls];
    this.#listName = urls.join();
    this.#firstWaitMs = checkedLists.get(this.#listName) ? 0 : firstWaitMs;
  }
  get isInDoubt() {
    return this.#firstWaitMs > 0 || this.#split !== undefined;
  }
  runIfDue(nowMs) {
    if (nowMs < this.#dueMs)
      return;
    this.#dueMs = nowMs + ROUND_EVERY_MS;
    return this.#run();
  }
  async admit(request, token, waitMsMax, signal) {
    const platform = this.#platform;
    const within = (work, ms) => inTime(platform, work, ms).catch(() => {
      return;
    });
    const round = this.runIfDue(platform.nowMs());
    if (this.#firstWaitMs > 0) {
      this.#firstWait ??= within(Promise.resolve(round), this.#firstWaitMs).then(() => this.#firstWaitMs = 0);
      await unlessAborted(within(this.#firstWait, waitMsMax), signal);
    }
    const [split, bucket] = [this.#split, request.bucket ?? BUCKET_IN_PATH.exec(request.path)?.[1]];
    if (split === undefined || bucket === undefined)
      return;
    const verdict = this.#verdictOn(bucket, split, token());
    if (verdict.asking)
      await unlessAborted(within(verdict.asking, waitMsMax), signal);
    if (!verdict.isUnlinked)
      return;
    throw new RequestError("bad-config", `Cannot use bucket "${bucket}": it is not linked, and the addresses are of different clusters: ` + `${split.text}; list the addresses of only one cluster, or join the bucket with \`hutch link\``);
  }
  async #run() {
    const turn = this.#urls.slice(0, ROUND_URLS_MAX);
    if (turn.length < this.#urls.length)
      this.#urls.push(...this.#urls.splice(0, turn.length - 1));
    const known = this.#split?.urls ?? [];
    const urls = [...new Set([...known, ...turn])];
    const tags = urls.map(() => {
      return;
    });
    const probes = urls.map(async (url, at) => {
      tags[at] = clusterTagIn(await probe(this.#platform, `${url}/healthz`));
      const text = differentClusters(urls.map(shownUrl), tags);
      const firsts = urls.filter((_, each) => tags[each] && tags.indexOf(tags[each]) === each);
      if (text !== "")
        this.#noteSplit({ urls: firsts, text });
    });
    await Promise.all(probes);
    if (differentClusters(urls, tags) !== "" || known.some((_, at) => !tags[at]))
      return;
    this.#split = undefined;
    checkedLists.set(this.#listName, true);
  }
  #noteSplit(split) {
    if (this.#split === undefined)
      this.#platform.warn?.(`the urls are of different clusters, which share only the keys of linked buckets: ${split.text}; ` + "list the addresses of only one cluster, unless you fail over between them");
    this.#split = split;
    checkedLists.delete(this.#listName);
  }
  #verdictOn(bucket, { urls }, token) {
    const [known, nowMs] = [this.#verdicts.get(bucket), this.#platform.nowMs()];
    const verdict = known ?? { isUnlinked: false, dueMs: nowMs };
    if (nowMs < verdict.dueMs)
      return verdict;
    const init = requestInit({ method: "GET", path: "" }, { Authorization: token && `Bearer ${token}` });
    verdict.dueMs = nowMs + ROUND_EVERY_MS;
    this.#verdicts.set(bucket, verdict);
    const asking = Promise.all(urls.map((url) => this.#isLinkedAt(url, bucket, init))).then((links) => {
      if (links.filter((isLinked) => isLinked === false).length > 1)
        verdict.isUnlinked = true;
      else if (links.includes(true))
        verdict.isUnlinked = false;
      verdict.asking = undefined;
    });
    if (known === undefined)
      verdict.asking = asking;
    return verdict;
  }
  #isLinkedAt(url, bucket, init) {
    const controller = new AbortController;
    const ask = async () => {
      const address = `${url}/v1/buckets/${bucket}`;
      const response = await this.#platform.send(address, { ...init, signal: controller.signal });
      const { links } = Object(await response.json());
      return response.ok && Array.isArray(links) ? links.length > 0 : undefined;
    };
    return inTime(this.#platform, ask(), PROBE_MS).catch(() => void controller.abort());
  }
}

// src/base/tokens-off.ts
var TOKENS_HEADER = "X-Tokens";
var TOKENS_OFF = "off";

// src/client/transport/retry-budget.ts
var SHARE = 0.2;
var PER_SECOND = 10;
var BALANCE_MAX = 2000;

class RetryBudget {
  #balance = PER_SECOND;
  #paidMs;
  constructor(nowMs) {
    this.#paidMs = nowMs;
  }
  pay() {
    this.#balance = Math.min(this.#balance + SHARE, BALANCE_MAX);
  }
  take(nowMs) {
    const owed = (nowMs - this.#paidMs) / 1000 * PER_SECOND;
    if (this.#balance < PER_SECOND)
      this.#balance = Math.min(this.#balance + owed, PER_SECOND);
    this.#paidMs = nowMs;
    if (this.#balance < 1)
      return false;
    this.#balance--;
    return true;
  }
}

// src/client/transport/node-path.ts
var HANDICAPS = { none: 0, far: 1, distant: 2, lossy: 3, stalling: 4, "cut-off": 5 };
var DISTANT_MS = 20;
var SLOW_CALLS_MIN = 16;
var STALL_MS_MIN = 150;
var WINDOW_CALLS = 100;
var STALLS_MIN = 2.2;
var STALLS_RATIO = 4;
var CLEAN_PROBES_MIN = 50;
var CLEAN_PROBES_MAX = 800;
var PROBE_SOON_MS = 100;
var PROBE_LATER_MS = 3000;

class NodePath {
  distanceMs = 0;
  #trouble;
  #probesMs = [0, 0, 0];
  #probeDueMs = -Infinity;
  #slowCallCount = 0;
  #recentCalls = 0;
  #recentStalls = 0;
  #stalledAtMs = -Infinity;
  #cleanProbesLeft = 0;
  #cleanProbesWanted = CLEAN_PROBES_MIN;
  #callsSinceVerdict = Infinity;
  handicap(nearestMs) {
    return Math.max(HANDICAPS[this.#trouble ?? "none"], this.distanceMs > 2 * nearestMs + DISTANT_MS ? HANDICAPS.distant : 0, this.#cleanProbesLeft > 0 ? HANDICAPS.stalling : 0);
  }
  reported(trouble) {
    if (trouble === "far" || trouble === "lossy" || trouble === "cut-off")
      this.#trouble = trouble;
  }
  called(latencyMs) {
    this.distanceMs = Math.min(this.distanceMs, latencyMs);
    this.#slowCallCount = latencyMs > DISTANT_MS ? this.#slowCallCount + 1 : 0;
    this.#recentCalls += 1 - this.#recentCalls / WINDOW_CALLS;
    this.#recentStalls -= this.#recentStalls / WINDOW_CALLS;
    this.#callsSinceVerdict++;
  }
  stalled(startMs, nowMs, others) {
    if (startMs < this.#stalledAtMs || this.#cleanProbesLeft > 0)
      return;
    this.#stalledAtMs = nowMs;
    if (++this.#recentStalls < STALLS_MIN)
      return;
    const shares = others.filter((path) => path.#recentCalls > 0).map((path) => path.#stallShare);
    const usualShare = shares.sort((a, b) => a - b)[shares.length >> 1] ?? Infinity;
    if (this.#stallShare <= STALLS_RATIO * usualShare)
      return;
    const isRelapse = this.#callsSinceVerdict < 2 * WINDOW_CALLS;
    const wanted = isRelapse ? 2 * this.#cleanProbesWanted : CLEAN_PROBES_MIN;
    this.#cleanProbesLeft = this.#cleanProbesWanted = Math.min(wanted, CLEAN_PROBES_MAX);
    this.#callsSinceVerdict = 0;
  }
  get #stallShare() {
    return this.#recentStalls / Math.max(this.#recentCalls, 1);
  }
  takeProbe(nowMs) {
    const mayBeDistant = this.#slowCallCount >= SLOW_CALLS_MIN || this.distanceMs > DISTANT_MS;
    const isWanted = mayBeDistant || this.#trouble !== undefined || this.#cleanProbesLeft > 0;
    if (!isWanted || nowMs < this.#probeDueMs)
      return false;
    this.#probeDueMs = nowMs + PROBE_LATER_MS;
    return true;
  }
  probed(latencyMs, trouble, nowMs) {
    this.#trouble = undefined;
    this.reported(trouble);
    this.#probesMs = [...this.#probesMs.slice(1), latencyMs];
    this.distanceMs = Math.min(...this.#probesMs);
    const excessMs = latencyMs - this.distanceMs;
    if (this.#cleanProbesLeft > 0 && excessMs >= STALL_MS_MIN) {
      this.#cleanProbesLeft = this.#cleanProbesWanted;
      return;
    }
    if (this.#cleanProbesLeft > 0 && --this.#cleanProbesLeft === 0)
      this.#recentStalls = 0;
    if (this.#cleanProbesLeft > 0 || excessMs > DISTANT_MS)
      this.#probeDueMs = nowMs + PROBE_SOON_MS;
  }
}

// src/client/transport/fetch-room.ts
var CALLS_SHARE = 3 / 4;
var calls = new CallQueue;
var watchCounts = new Map;
async function inRoom({ fetchLimit }, request) {
  if (!fetchLimit || fetchLimit.isPerNode)
    return request();
  if (!calls.enter(CALLS_SHARE * (fetchLimit.count - (watchCounts.get("") ?? 0))))
    await new Promise((resolve) => calls.wait(resolve, false));
  try {
    return await request();
  } finally {
    calls.leave();
  }
}
function countWatch({ platform, pool }, signal) {
  const { fetchLimit } = platform;
  const place = fetchLimit?.isPerNode ? pool.firstUrl : "";
  if (!fetchLimit)
    return;
  const count = watchCounts.get(place) ?? 0;
  if (count > 0 && count + 1 >= fetchLimit.count * (place ? pool.size : 1)) {
    const advice = `the last request of ${fetchLimit.name}; watch a prefix`;
    if (!place.startsWith("https:"))
      throw new RequestError("bad-config", `Cannot watch: ${count} are open, and it would take ${advice}`);
    platform.warn?.(`without a proxy with HTTP/2, calls hang because watches take ${advice}`);
  }
  watchCounts.set(place, count + 1);
  let isCounted = true;
  const leave = () => {
    if (isCounted)
      watchCounts.set(place, watchCounts.get(place) - 1);
    isCounted = false;
    stopListening();
  };
  const stopListening = whenAborted(signal, leave);
  return leave;
}

// src/client/transport/outbox.ts
var ALONE_MS = 1e4;
var PASSING_STATUSES = [408, 429, 500];

class Outbox {
  #options;
  #node;
  #aloneUntilMs = new RecentMap;
  #open = new Map;
  constructor(options, node) {
    this.#options = options;
    this.#node = node;
  }
  send(running, queue, init, sent) {
    const { platform } = this.#options;
    const { request, call, attemptMs } = running;
    const { Authorization: token, ...headers } = init.headers;
    const group = call.tenant ? queue : call.isWrite ? call.signal : undefined;
    if (call.isWrite)
      headers[PATIENCE_HEADER] = `${Math.ceil(attemptMs)}`;
    const route = request.method + request.path.split("/", 4)[3];
    const isAlone = (this.#aloneUntilMs.get(route) ?? 0) > platform.nowMs();
    const item = isAlone ? undefined : batchItem(request, headers);
    return new Promise((resolve, reject) => {
      if (!item)
        return resolve(undefined);
      let batch = this.#open.get(group);
      if (!batch || batch.token !== token || !batch.fits(item)) {
        const next = batch = { token, group, items: [], fits: batchSpace() };
        this.#open.set(group, next);
        next.fits(item);
        platform.atEndOfTurn(() => void inRoom(platform, () => this.#exchange(next)));
      }
      batch.items.push({ head: item.head, body: item.body, running, sent, route, resolve, reject });
    });
  }
  async #exchange(batch) {
    if (this.#open.get(batch.group) === batch)
      this.#open.delete(batch.group);
    const { platform, pool } = this.#options;
    const items = batch.items.filter(({ sent }) => !sent.isCancelled);
    if (items.length < 2)
      return items[0]?.resolve(undefined);
    const [pending, controller] = [new Set(items), new AbortController];
    for (const item of items)
      item.sent.onCancel = () => {
        if (!pending.delete(item))
          return;
        const { tenant, isWrite } = item.running.call;
        if (tenant && isWrite)
          abandon(pending);
        if (pending.size === 0)
          controller.abort();
      };
    try {
      const request = batchRequest(items);
      const init = requestInit(request, { Authorization: batch.token });
      init.signal = controller.signal;
      const response = await platform.send(this.#node.url + request.path, init);
      if (response.status !== 200 || !response.headers.has("X-Node")) {
        const shared = await this.#refused(response);
        if (shared)
          for (const item of items)
            this.#keepAlone(item);
        for (const { resolve } of pending)
          resolve(shared);
        return;
      }
      const { cohort } = items[0].sent;
      watchBody(response, () => pool.received(this.#node, cohort, platform.nowMs()));
      await readResults(response, (index, result) => {
        const item = items[index];
        if (!result)
          this.#keepAlone(item);
        if (pending.delete(item))
          item.resolve(result);
      });
      if (pending.size > 0)
        throw new Error("the response ended too early");
    } catch (thrown) {
      if (endsPrerender(thrown))
        for (const { resolve } of pending)
          resolve(undefined);
      else
        for (const { reject } of pending)
          reject(thrown);
      controller.abort();
    }
  }
  #keepAlone({ route }) {
    this.#aloneUntilMs.set(route, this.#options.platform.nowMs() + ALONE_MS);
  }
  async #refused(response) {
    const { status, headers } = response;
    const body = new Uint8Array(await response.arrayBuffer());
    if (headers.has("X-Node") && status !== 504)
      return;
    if (status >= 502 || PASSING_STATUSES.includes(status))
      return itemResponse(response, body);
    this.#options.isCoalescing = false;
    return;
  }
}
function abandon(pending) {
  const detail = "Cannot finish the write: another one in its batch was given up";
  const retry = "safe-with-idempotency-key";
  const error = new RequestError("write-indeterminate", detail, { status: -1, retry });
  for (const { running, reject } of pending) {
    running.hasLostBatch = true;
    reject(error);
  }
  pending.clear();
}

// src/client/transport/race.ts
class Race {
  all = [];
  #leader;
  #wasLed = false;
  get leader() {
    return this.#leader;
  }
  lead(sent) {
    if (this.#wasLed || sent.isCancelled)
      return;
    this.#wasLed = true;
    this.#leader = sent;
    this.cancel(undefined, sent);
  }
  endLead() {
    const leader = this.#leader;
    this.#leader = undefined;
    if (!leader || leader.isCancelled)
      return [];
    return this.all.splice(0, Infinity, leader).filter((sent) => sent !== leader);
  }
  cancel(reason, winner) {
    for (const sent of this.all) {
      if (sent === winner || sent.isCancelled)
        continue;
      sent.isCancelled = true;
      sent.onCancel?.(reason);
    }
  }
}

// src/client/transport/attempts.ts
var SLOW_FACTOR = 4;
var SLOW_MS_MIN = 250;
var LATENCY_WEIGHT = 1 / 16;
var HEDGES_MAX = 2;
var BODY_SILENT_MS_MAX = 1000;
var LONG_SILENT_MS_MAX = 1000;
var FEW = 4;
var FEW_TENANT_READS = 1;
var MOVE_MS_MIN = 1000;
var NODE_TIMEOUT_MS = 2000;
var NODE_TIMEOUT_MS_MAX = 60000;
var ANSWER_MS_MAX = 100;
var BODY_BYTES_MAX2 = 2 * 1024 * 1024;
var PRESUMED_BYTES_PER_MS = BODY_BYTES_MAX2 / 5000;
var BATCH_INIT = { method: "POST" };
var respondingUrls = new RecentMap;

class Attempts {
  #options;
  #hedges;
  #usualMs = [0, 0];
  #outboxes = new Map;
  #recognition;
  #probed = new Set;
  constructor(options, recognition) {
    this.#options = options;
    this.#recognition = recognition;
    this.#hedges = new RetryBudget(options.platform.nowMs());
  }
  get token() {
    const { token = "" } = this.#options;
    try {
      return (typeof token === "function" ? token() : token) ?? "";
    } catch (cause) {
      const detail = `Cannot get a token: ${messageOf(cause)}`;
      throw new RequestError("unauthenticated", detail, { status: -1, retry: "safe", cause });
    }
  }
  mayShare(token, node) {
    const { isSharingForced, pool } = this.#options;
    return !!(token || isSharingForced || (node ?? pool).areTokensOff);
  }
  run(running, first, read, onProgress) {
    const { clock, call, outgoing, attemptMs: budgetMs } = running;
    const race = new Race;
    const beginMs = clock.spentMs;
    const idleMs = idleTimeOf(running, first, race.all);
    const isLong = call.kind === "long";
    const waitedMs = running.isTotal && !isLong ? () => clock.spentMs - beginMs : idleMs;
    const stallMs = Math.min(BODY_SILENT_MS_MAX, budgetMs / 4);
    this.#hedges.pay();
    return clock.wait((resolve, reject) => {
      const send = (node, isHedge) => {
        const silentMs = clock.idleTime(() => node.health.heardMs);
        const sinceMs = clock.spentMs;
        const startMs = this.#options.platform.nowMs();
        const cohort = node.progress.join(startMs);
        const sent = {
          node,
          isHedge,
          cohort,
          isCancelled: false,
          sinceMs,
          startMs,
          silentMs
        };
        const end = (settle, value) => {
          if (sent.isCancelled)
            return;
          const { lane } = call;
          if (lane)
            lane.token = sent.response?.headers.get("X-Session") ?? lane.token;
          settle(value);
          race.cancel(undefined, sent);
        };
        race.all.push(sent);
        this.#exchange(running, sent, budgetMs - waitedMs(), race, read).then((answer) => end(resolve, answer), (thrown) => {
          if (!isHedge)
            return end(reject, thrown);
          this.#hedgeFailed(sent, thrown);
          if (race.leader === sent)
            resend();
        });
      };
      const resend = () => race.endLead().forEach((sent) => send(sent.node, sent.isHedge));
      const check = () => {
        const ms = waitedMs();
        if (ms >= budgetMs)
          throw timeoutError(running, budgetMs);
        if (race.leader && idleMs() >= stallMs)
          resend();
        const isOpen = clock.spentMs > beginMs && !race.leader;
        const hedge = isOpen ? this.#checkSlowness(running, race.all) : undefined;
        if (hedge)
          send(hedge, true);
        if (outgoing)
          call.turn?.moved(this.#options.platform.nowMs() - ms);
        else if (idleMs() < clock.spentMs - beginMs)
          onProgress(idleMs());
        if (isLong)
          return Math.min(budgetMs - ms, this.#keepHearing(first, ms, budgetMs));
        if (budgetMs === Infinity && !this.#mayRepeat(running))
          return Infinity;
        return Math.min(budgetMs - ms, Math.max(SLOW_MS_MIN, ms / 4));
      };
      send(first, false);
      return { check, cancel: (reason) => race.cancel(reason) };
    });
  }
  #keepHearing(node, silentMs, budgetMs) {
    const { platform } = this.#options;
    const dueMs = Math.min(LONG_SILENT_MS_MAX, budgetMs / 4);
    if (silentMs >= dueMs && !this.#probed.has(node)) {
      this.#probed.add(node);
      probe(platform, `${node.url}/healthz`).then((response) => {
        this.#probed.delete(node);
        if (response?.headers.has("X-Node"))
          node.health.heardMs = platform.nowMs();
      });
    }
    return Math.min(SLOW_MS_MIN, dueMs);
  }
  #mayRepeat({ call }) {
    const { pool, isRetryingProblems } = this.#options;
    return isRetryingProblems && (pool.size > 1 || call.isSmall === true && !call.isWrite);
  }
  #slowMs({ call }) {
    return Math.max(SLOW_MS_MIN, SLOW_FACTOR * this.#usualMs[+call.isWrite]);
  }
  #checkSlowness(running, all) {
    const { pool, platform, retries } = this.#options;
    const { call, clock, failedCount, outgoing } = running;
    const last = all.at(-1);
    const slowMs = this.#slowMs(running);
    const isSlow = clock.spentMs - last.sinceMs >= slowMs && !last.response?.ok;
    if (!isSlow || !this.#mayRepeat(running) || outgoing)
      return;
    const [nowMs, silentMs] = [platform.nowMs(), last.silentMs()];
    const mayHedge = all.length <= Math.min(HEDGES_MAX, retries);
    if (pool.size === 1)
      return mayHedge && (last.node.isBalancer || this.#hedges.take(nowMs)) ? last.node : undefined;
    if (call.isSmall)
      pool.stalled(last.node, last.startMs, nowMs);
    const wasSuspect = last.node.health.state !== "up";
    if (silentMs >= slowMs)
      pool.wasSilent(last.node, nowMs);
    const used = [...running.tried, ...all.map(({ node }) => node)];
    if (!mayHedge || !pool.hasFresh(used))
      return;
    const isHung = wasSuspect && silentMs >= 2 * slowMs;
    if (call.mayMove && failedCount === 0 && isHung && silentMs >= MOVE_MS_MIN)
      throw timeoutError(running, silentMs);
    if (call.isWrite)
      return;
    const isHedged = call.isSmall ? silentMs >= slowMs || this.#hedges.take(nowMs) : isHung;
    return isHedged ? pool.pick(call.owners ?? [], used, nowMs) : undefined;
  }
  #hedgeFailed({ node, isCancelled }, thrown) {
    if (!isCancelled && !(thrown instanceof HutchError))
      node.health.failed(this.#options.platform.nowMs());
  }
  async #exchange(running, sent, budgetMs, race, read) {
    const { platform, pool } = this.#options;
    const { call } = running;
    const { node, startMs } = sent;
    const response = await this.#send(running, sent, budgetMs);
    sent.response = checkedAnswer(response, node.url);
    const nowMs = platform.nowMs();
    if (node.id === "")
      respondingUrls.set(node.url, true);
    pool.answered(node, response.headers.get("X-Node"), nowMs);
    pool.reported(node, response.headers.get(TROUBLE_HEADER), nowMs);
    node.takesBatches = response.headers.get(BATCH_HEADER) === BATCH_VERSION;
    if (response.headers.has("X-Node"))
      node.areTokensOff = response.headers.get(TOKENS_HEADER) === TOKENS_OFF;
    if (node.takesBatches)
      this.#options.addressCheck?.runIfDue(nowMs);
    if (call.isSmall) {
      node.path.called(nowMs - startMs);
      if (nowMs - startMs >= STALL_MS_MIN + 2 * this.#usualMs[+call.isWrite])
        pool.stalled(node, startMs, nowMs);
      const latencyMs = Math.min(nowMs - startMs, this.#slowMs(running));
      this.#usualMs[+call.isWrite] += LATENCY_WEIGHT * (latencyMs - this.#usualMs[+call.isWrite]);
    }
    if (response.status < 500)
      sent.cohort.moved(nowMs);
    const isLong = (response.status === 200 || response.status === 300) && watchBody(response, () => pool.received(node, sent.cohort, platform.nowMs()));
    if (isLong)
      race.lead(sent);
    return read(response);
  }
  async #send(running, sent, budgetMs) {
    const { platform, pool, isCoalescing } = this.#options;
    const { request, call, outgoing, failedCount } = running;
    const { node, isHedge } = sent;
    const init = requestInit(request, this.#headers(running, budgetMs));
    running.mayBeResent = !!platform.mayResend?.(BATCH_INIT);
    call.onSend?.(node);
    const isPlain = call.isSmall && !call.isAlone && !call.lane && !call.kind && !isHedge && failedCount === 0;
    const queue = (call.tenant?.queuesAt(node) ?? node.queues)[call.isWrite ? "write" : "read"];
    const few = call.tenant && !call.isWrite ? FEW_TENANT_READS : FEW;
    const isBusy = isPlain && queue !== undefined && queue.runningCount > few;
    const { Authorization: token } = init.headers;
    if (isBusy && isCoalescing && node.takesBatches && this.mayShare(token, node)) {
      const outbox = this.#outboxes.get(node) ?? new Outbox(this.#options, node);
      this.#outboxes.set(node, outbox);
      const response = await outbox.send(running, queue, init, sent);
      running.hasLostBatch = response?.headers.has("X-Node") === false;
      if (response)
        return response;
    }
    if (call.isWrite && !outgoing && platform.mayResend?.(init)) {
      this.#limitResending(running, node, init);
      running.mayBeResent = platform.mayResend(init);
    }
    const controller = new AbortController;
    sent.onCancel = (reason) => controller.abort(reason);
    if (sent.isCancelled)
      controller.abort();
    if (budgetMs !== Infinity || call.signal !== undefined || this.#mayRepeat(running))
      init.signal = controller.signal;
    const onBegin = (abandon) => controller.signal.onabort = abandon;
    const own = call.isSmall && platform.sendSmall?.(node.url, request.path, init, onBegin);
    const send = () => (outgoing ?? platform).send(addressOf(node.url, request), init);
    return own || (call.isSmall && (!isHedge || pool.size === 1) ? inRoom(platform, send) : send());
  }
  #limitResending({ call, request }, node, init) {
    const { preventResend } = this.#options.platform;
    const isOnce = call.isNeverResent || !this.#recognition.isRepeatable(request);
    if (isOnce && preventResend)
      return preventResend(init);
    if (isOnce || node.health.state !== "up" || node.id === "" && !respondingUrls.get(node.url))
      init.keepalive = false;
  }
  #headers({ call, request, isChosen, isUncertain }, budgetMs) {
    const isFirst = request.hasNewKey && !isUncertain;
    const { token } = this;
    const mustTell = isChosen || call.lane !== undefined;
    const isTold = budgetMs < (mustTell ? Infinity : NODE_TIMEOUT_MS);
    return {
      Authorization: token && `Bearer ${token}`,
      "X-Timeout": isTold ? nodeTimeout(budgetMs) : undefined,
      "X-Attempt": isFirst ? "first" : undefined,
      "X-Session": call.lane?.token
    };
  }
}
function idleTimeOf({ call, clock, outgoing, bodyBytes }, { health }, all) {
  const restBytes = health.state === "down" ? 0 : bodyBytes - BODY_BYTES_MAX2;
  const sendingUntilMs = clock.spentMs + restBytes / PRESUMED_BYTES_PER_MS;
  return clock.idleTime(() => {
    if (call.kind === "long")
      return Math.max(health.heardMs, outgoing?.movedMs ?? -Infinity);
    if (outgoing)
      return outgoing.movedMs;
    if (clock.spentMs < sendingUntilMs)
      return Infinity;
    return all.reduce((ms, { cohort }) => Math.max(ms, cohort.movedMs), -Infinity);
  });
}
function nodeTimeout(budgetMs) {
  const ownMs = Math.max(Math.floor(budgetMs - Math.min(ANSWER_MS_MAX, budgetMs / 10)), 1);
  return `${Math.min(ownMs, NODE_TIMEOUT_MS_MAX)}ms`;
}

// src/base/machine/home.ts
function atHome(path, home) {
  return /^~(?:\/|$)/.test(path) ? `${home}${path.slice(1)}` : path;
}

// src/client/platform/runtime.ts
var IDLE_MS = 4000;
function runtimeOf() {
  const { process: runtime, navigator } = globalThis;
  const isImitation = isEdgeRuntime() || /^(?:Deno|Cloudflare)/.test(navigator?.userAgent ?? "");
  return isImitation || runtime?.getBuiltinModule === undefined ? undefined : runtime;
}

// src/client/platform/node-send.ts
var DECODERS = {
  gzip: "createGunzip",
  deflate: "createInflate",
  brotli: "createBrotliDecompress",
  zstd: "createZstdDecompress"
};
var STATUSES_WITHOUT_BODY = [204, 205, 304];
var ENCODINGS_MAX = 5;
var socketAgent;
function withSockets(runtime, send) {
  return (url, request) => {
    const socket = socketOf(url);
    if (socket === undefined)
      return send(url, request);
    if (runtime.versions.bun === undefined) {
      const http = runtime.getBuiltinModule("node:http");
      socketAgent ??= new http.Agent({ keepAlive: true, timeout: IDLE_MS });
      return nodeSend(runtime, socketAgent)(url, request);
    }
    return send(`http://localhost${socket.target}`, {
      ...request,
      unix: socket.path
    });
  };
}
function nodeSend(runtime, agent) {
  return (url, { method = "GET", headers, body, signal }) => new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const options = {
      method,
      headers: { "User-Agent": "node", ...headers },
      agent
    };
    const socket = socketOf(url);
    const request = socket === undefined ? runtime.getBuiltinModule("node:https").request(url, options) : runtime.getBuiltinModule("node:http").request({ ...options, socketPath: socket.path, path: socket.target });
    const abort = () => {
      reject(signal.reason);
      request.destroy();
    };
    signal?.addEventListener("abort", abort);
    request.on("close", () => signal?.removeEventListener("abort", abort));
    request.on("error", reject);
    request.on("response", (incoming) => {
      incoming.on("end", () => request.writableEnded || request.destroy());
      try {
        resolve(responseOf(runtime, incoming, method));
      } catch (thrown) {
        request.destroy(thrown);
      }
    });
    if (body instanceof ReadableStream)
      pump(body, request).catch((error) => request.destroy(error));
    else
      request.end(body);
  });
}
async function pump(body, request) {
  const reader = body.getReader();
  const closed = new Promise((resolve) => request.on("close", resolve));
  let wake;
  const sent = (piece) => new Promise((resolve) => request.write(piece, wake = resolve));
  const send = async () => {
    await sent("");
    while (!request.destroyed) {
      const { done, value } = await reader.read();
      if (done)
        return void request.end();
      await sent(value);
    }
  };
  await Promise.all([send(), closed.then(() => (wake(), reader.cancel()))]);
}
function responseOf(runtime, incoming, method) {
  const { statusCode: status = 0, rawHeaders } = incoming;
  const headers = new Headers;
  for (let index = 0;index < rawHeaders.length; index += 2)
    headers.append(rawHeaders[index], rawHeaders[index + 1]);
  if (method === "HEAD" || STATUSES_WITHOUT_BODY.includes(status)) {
    incoming.resume();
    return new Response(null, { status, headers });
  }
  const zlib = runtime.getBuiltinModule("node:zlib");
  const encodings = (headers.get("Content-Encoding") ?? "").split(",");
  const names = encodings.map((encoding) => DECODERS[formatOf(encoding.trim()) ?? ""] ?? "");
  let chunks = incoming[Symbol.asyncIterator]();
  if (names.length <= ENCODINGS_MAX && names.every((name) => name in zlib))
    for (const name of names.reverse())
      chunks = decoded(runtime, chunks, name);
  return new Response(streamOf2(chunks, incoming), { status, headers });
}
async function* decoded(runtime, chunks, name) {
  const { done, value } = await chunks.next();
  if (done === true)
    return;
  const isRaw = name === "createInflate" && (value[0] & 15) !== 8;
  const zlib = runtime.getBuiltinModule("node:zlib");
  const decoder = Reflect.get(zlib, isRaw ? `${name}Raw` : name)();
  decoder.write(value);
  runtime.getBuiltinModule("node:stream").pipeline(chunks, decoder, () => {
    return;
  });
  yield* decoder;
}
function streamOf2(chunks, source) {
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done === true)
        controller.close();
      else
        controller.enqueue(new Uint8Array(value));
    },
    cancel: () => void source.destroy()
  });
}

// src/client/platform/trust.ts
var PEM = "-----BEGIN CERTIFICATE-----";
function trustingSend(ca) {
  const runtime = runtimeOf();
  if (ca === undefined) {
    const path = runtime?.env["HUTCH_CA"];
    if (runtime === undefined || !path)
      return;
    const read = () => withDefaults(runtime, readAuthorities(runtime, path));
    const trusting = following(runtime, read);
    return runtime.versions.bun === undefined ? preferringFetch(trusting) : trusting;
  }
  if (runtime === undefined)
    throw badCa("it needs Bun, or Node 20.16 or later");
  const text = typeof ca === "string" ? ca : new TextDecoder().decode(ca);
  if (text.includes(PEM))
    return following(runtime, () => ({ pem: text, fault: "" }));
  if (text.includes(`
`))
    throw badCa("want certificates as PEM, or the path of such a file");
  const { fault } = readAuthorities(runtime, text);
  if (fault !== "")
    throw badCa(fault);
  return following(runtime, () => readAuthorities(runtime, text));
}
function badCa(reason) {
  return new RequestError("bad-config", `Cannot use the option ca: ${reason}`);
}
function readAuthorities(runtime, path) {
  try {
    const file = atHome(path, runtime.env["HOME"] ?? "~");
    const pem = runtime.getBuiltinModule("node:fs").readFileSync(file, "utf8");
    return pem.includes(PEM) ? { pem, fault: "" } : { pem: "", fault: `"${path}" is not PEM` };
  } catch (thrown) {
    return { pem: "", fault: messageOf(thrown) };
  }
}
function withDefaults(runtime, { pem, fault }) {
  const tls = runtime.getBuiltinModule("node:tls");
  const defaults = tls.getCACertificates?.() ?? [
    ...tls.rootCertificates,
    readAuthorities(runtime, runtime.env["NODE_EXTRA_CA_CERTS"] ?? "").pem
  ];
  return { pem: [pem, ...defaults].join(`
`), fault };
}
function following(runtime, read) {
  let ca = read().pem;
  let send = sendWith(runtime, ca);
  return async (url, request) => {
    try {
      return await send(url, request);
    } catch (thrown) {
      if (certificateRemedy(thrown) === "")
        throw thrown;
      const { pem, fault } = read();
      if (fault !== "") {
        const error = new Error(`${messageOf(thrown)}; no authority was read: ${fault}`);
        throw Object.assign(error, { code: codeOf(thrown) });
      }
      if (pem !== ca)
        [ca, send] = [pem, sendWith(runtime, pem)];
      throw thrown;
    }
  };
}
function preferringFetch(trusting) {
  let state = "untried";
  return async (url, request) => {
    const isStream = request.body instanceof ReadableStream;
    if (state === "fails" || isStream && state === "untried")
      return trusting(url, request);
    try {
      const response = await webPlatform.send(url, request);
      if (state === "untried")
        state = "works";
      return response;
    } catch (thrown) {
      if (certificateRemedy(thrown) === "")
        throw thrown;
      state = "fails";
      if (isStream)
        throw thrown;
      return trusting(url, request);
    }
  };
}
function sendWith(runtime, ca) {
  if (runtime.versions.bun !== undefined)
    return (url, request) => webPlatform.send(url, { ...request, tls: { ca } });
  const secureContext = runtime.getBuiltinModule("node:tls").createSecureContext({ ca });
  const { Agent } = runtime.getBuiltinModule("node:https");
  const send = nodeSend(runtime, new Agent({ secureContext, keepAlive: true, timeout: IDLE_MS }));
  return (url, request) => (url.startsWith("https:") ? send : webPlatform.send)(url, request);
}

// src/client/transport/retry.ts
var BUSY = new Set([
  "overloaded",
  "rate-limited",
  "shutting-down",
  "unavailable",
  "absence-unproven",
  "write-indeterminate",
  "read-timeout",
  "body-timeout"
]);
function isPassing(code) {
  return BUSY.has(code) || code === "node-unreachable";
}
function isAwayOrBusy(thrown) {
  return !(thrown instanceof HutchError) || isPassing(thrown.code);
}

// src/client/operations/watching.ts
var WATCH_SILENT_MS = 1e4;
var PAUSE_MS_MIN = 100;
var PAUSE_MS_MAX = 5000;
var CUTS_MAX = 3;
async function* watchLines(open, platform, since, signal) {
  const beginning = new Beginning;
  const progress = new Progress;
  let marker = since;
  let hasHeard = false;
  for (let pauseMs = PAUSE_MS_MIN;; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    try {
      for await (const line of linesIn(await open(marker), platform, signal)) {
        hasHeard = true;
        pauseMs = PAUSE_MS_MIN;
        if (marker === "0")
          yield* beginning.hear(line);
        progress.note(line, marker);
        marker = line.id ?? marker;
        yield line;
      }
    } catch (thrown) {
      signal?.throwIfAborted();
      if (!hasHeard || !isAwayOrBusy(thrown))
        throw thrown;
    }
    progress.connectionEnded();
    beginning.again();
    await sleep(platform, pauseMs, signal);
  }
}

class Progress {
  #hasAdvanced = false;
  #changeCount = 0;
  #changeCountMax = 0;
  #cutCount = 0;
  note({ id, ready }, marker) {
    if (id === undefined && !ready)
      this.#changeCount++;
    else if (id !== marker)
      this.#hasAdvanced = true;
  }
  connectionEnded() {
    const count = this.#changeCount;
    if (this.#hasAdvanced)
      this.#changeCountMax = 0;
    else if (count > this.#changeCountMax)
      [this.#changeCountMax, this.#cutCount] = [count, 1];
    else if (count > 0 && ++this.#cutCount === CUTS_MAX)
      throw new RequestError("unavailable", `Cannot watch: ${CUTS_MAX} connections broke within ${this.#changeCountMax} keys; ` + "raise the limits of the proxy, or watch a prefix");
    [this.#hasAdvanced, this.#changeCount] = [false, 0];
  }
}

class Beginning {
  #told = new Set;
  #earlier = new Set;
  again() {
    for (const name of this.#told)
      this.#earlier.add(name);
    this.#told = new Set;
  }
  *hear({ key, keyB64, id }) {
    if (id === undefined) {
      this.#told.add(JSON.stringify(keyB64 === undefined ? { key } : { keyB64 }));
      return;
    }
    for (const name of this.#earlier)
      if (!this.#told.has(name))
        yield { ...JSON.parse(name), deleted: true };
    this.#told = new Set;
    this.#earlier = new Set;
  }
}
async function* linesIn(body, platform, signal) {
  const reader = body.getReader();
  const decoder = new TextDecoder;
  const cancel = () => void reader.cancel().catch(() => {
    return;
  });
  const stopListening = whenAborted(signal, cancel);
  let rest = "";
  try {
    for (;; ) {
      const stopAlarm = platform.alarm(WATCH_SILENT_MS, cancel);
      const { done, value } = await reader.read().finally(stopAlarm);
      signal?.throwIfAborted();
      if (done)
        return;
      const text = decoder.decode(value, { stream: true });
      if (!text.includes(`
`)) {
        rest += text;
        continue;
      }
      const lines = (rest + text).split(`
`);
      rest = lines.pop();
      for (const line of lines)
        if (line !== "")
          yield lineOf(line);
    }
  } finally {
    stopListening();
    cancel();
  }
}
function lineOf(text) {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new HutchError("internal", "Cannot read the node's change feed: it is not JSON", {
      cause
    });
  }
}

// src/client/transport/write-order.ts
var CALLBACK_MS_MAX = 1000;
var CALLBACK_ALONE_MS_MAX = 1e4;
var BEAT_MS = 20;
var DROPPED_MS = 1000;
var FORGOTTEN_MS = 60000;

class WriteOrder {
  lines = new Map;
  constructor(platform, mayDrop) {
    this.platform = platform;
    this.mayDrop = mayDrop;
  }
  async run(places, commutes, write) {
    if (this.mayDrop)
      this.removeDropped(this.lines.values().next().value, FORGOTTEN_MS);
    const turn = new Turn(this, places, commutes);
    try {
      return await write(turn);
    } finally {
      turn.leave();
    }
  }
  removeDropped(line, silentMs) {
    for (const turn of line?.first.turns ?? [])
      if (this.platform.nowMs() - turn.beatMs > silentMs)
        turn.leave(true);
  }
}

class Turn {
  spentMs = 0;
  beatMs = 0;
  #order;
  #seats = [];
  #behindCount = 0;
  #begin;
  #stopBeat;
  constructor(order, places, commutes) {
    this.#order = order;
    this.#join(places, commutes);
    if (order.mayDrop)
      this.#beat();
  }
  #join(places, commutes) {
    const { lines } = this.#order;
    for (const place of places) {
      const own = { commutes, turns: new Set };
      let line = lines.get(place);
      if (!line) {
        line = { first: own, last: own, joinedCount: 0, leftCount: 0, movedMs: -Infinity };
        lines.set(place, line);
      } else if (!commutes || !line.last.commutes)
        line.last = line.last.next = own;
      line.last.turns.add(this);
      line.joinedCount++;
      if (line.last !== line.first)
        this.#behindCount++;
      this.#seats.push([line, line.last, place]);
    }
  }
  #beat() {
    const { platform } = this.#order;
    this.beatMs = platform.nowMs();
    this.#stopBeat = platform.alarm(DROPPED_MS / 4, () => this.#beat());
  }
  get isBehind() {
    return this.#behindCount > 0;
  }
  *line() {
    for (let group = this.#seats[0]?.[1];group !== undefined; group = group.next)
      yield* group.turns;
  }
  moved(atMs = this.#order.platform.nowMs()) {
    for (const [line] of this.#seats)
      line.movedMs = Math.max(line.movedMs, atMs);
  }
  async reached(timeoutMs, signal) {
    this.spentMs = 0;
    if (this.#behindCount === 0)
      return;
    const order = this.#order;
    const lines = this.#seats.map(([line]) => line);
    const clock = new CallClock(order.platform, signal);
    const movedMs = () => lines.reduce((ms, line) => Math.max(ms, line.movedMs), -Infinity);
    const idleMs = clock.idleTime(movedMs);
    const isFull = lines.some((line) => line.joinedCount - line.leftCount > WAITING_CALLS_MAX);
    const leftMs = () => {
      this.spentMs = idleMs();
      if (this.spentMs < timeoutMs && !isFull)
        return timeoutMs - this.spentMs;
      throw new RequestError("overloaded", `Cannot write "${this.#seats[0]?.[2]}": it was not sent, because earlier writes of the key did not end in time`, { retry: "safe" });
    };
    await clock.wait((resolve) => {
      if (!order.mayDrop)
        this.#begin = resolve;
      let checkedMs = -Infinity;
      const check = () => {
        const wasBlocked = order.platform.nowMs() - checkedMs > DROPPED_MS / 4;
        checkedMs = order.platform.nowMs();
        if (order.mayDrop && !wasBlocked)
          for (const line of lines)
            order.removeDropped(line, DROPPED_MS);
        if (this.#behindCount === 0)
          resolve();
        this.moved(movedMs());
        return Math.min(leftMs(), order.mayDrop ? BEAT_MS / 4 : timeoutMs / 4);
      };
      return { check };
    });
    leftMs();
  }
  async calling(callback) {
    const seats = this.#seats;
    const joinedCount = () => seats.reduce((sum, [line]) => sum + line.joinedCount, 0);
    const joinedBefore = joinedCount();
    const result = Promise.resolve(callback());
    const limitMs = joinedCount() > joinedBefore ? BEAT_MS : CALLBACK_MS_MAX;
    const clock = new CallClock(this.#order.platform, undefined);
    const check = () => {
      this.moved();
      if (clock.spentMs < (joinedCount() > joinedBefore ? limitMs : CALLBACK_ALONE_MS_MAX))
        return BEAT_MS;
      this.#leaveLines();
      return Infinity;
    };
    const value = await clock.wait((resolve, reject) => {
      result.then(resolve, reject);
      return { check };
    });
    const places = seats.map(([, , place]) => place);
    if (this.#seats !== seats)
      this.#join(places, false);
    return value;
  }
  leave(isDropped = false) {
    if (isDropped)
      this.moved();
    else
      this.#stopBeat?.();
    this.#leaveLines();
  }
  #leaveLines() {
    for (const [line, group, place] of this.#seats) {
      group.turns.delete(this);
      if (++line.leftCount === line.joinedCount)
        this.#order.lines.delete(place);
      else if (line.first.turns.size === 0) {
        while (line.first.turns.size === 0)
          line.first = line.first.next;
        for (const turn of line.first.turns)
          if (--turn.#behindCount === 0)
            turn.#begin?.();
      }
    }
    this.#seats = [];
    this.#behindCount = 0;
  }
}

// src/client/operations/download.ts
var SILENT_MS = 1e4;
var UNREAD_MS_MAX = 5000;
var SLOTLESS_BYTES_MAX = 1024 * 1024;
var PAUSE_MS_MIN2 = 100;
var PAUSE_MS_MAX2 = 5000;
var FAILURES_MAX = 8;
async function openDownload(open, transport, options) {
  const [first, last] = options.range ?? [0];
  if (!(isPlace(first) && (last === undefined || isPlace(last) && last >= first)))
    throw new ValueError(`Cannot read bytes ${first} to ${last ?? "the end"}: want whole numbers from 0, the last not before the first`);
  const answer = await open({ Range: `bytes=${first}-${last ?? ""}` });
  if (isValue(answer))
    return new Incoming(open, transport, options, answer);
  const isEmpty = answer.headers.get("Content-Range") === "bytes */0";
  if (!isEmpty || options.range !== undefined)
    return answer;
  await answer.body?.cancel();
  const whole = await open({});
  return isValue(whole) ? new Incoming(open, transport, options, whole) : whole;
}
function isPlace(place) {
  return Number.isSafeInteger(place) && place >= 0;
}
function isValue({ status }) {
  return status === 200 || status === 206;
}
function placeOf({ status, headers }, wanted) {
  if (status !== 206) {
    const length = headers.get("Content-Length") ?? "";
    const sizeBytes = /^\d+$/.test(length) ? Number(length) : Infinity;
    return { start: 0, end: sizeBytes, sizeBytes };
  }
  const [, first, last, size] = /^bytes (\d+)-(\d+)\/(\d+)$/.exec(headers.get("Content-Range") ?? "") ?? [];
  const place = { start: Number(first), end: Number(last) + 1, sizeBytes: Number(size) };
  if (place.start === wanted && place.end > wanted && place.end <= place.sizeBytes)
    return place;
  throw unreadable("it is not the part that was asked for", status);
}

class Incoming {
  #open;
  #transport;
  #options;
  #start;
  #end;
  #place;
  #answer;
  #failures = 0;
  #isOpen = true;
  constructor(open, transport, options, response) {
    const { headers } = response;
    const [first, last = Infinity] = options.range ?? [0];
    const { start, end, sizeBytes } = placeOf(response, first);
    const encoding = headers.get("Content-Encoding") ?? headers.get("X-Stored-Encoding") ?? "";
    const isEncoded = hasCompression(encoding);
    if (isEncoded && options.range !== undefined)
      throw new ValueError(`Cannot read a part of the value: it is stored as "${encoding}"; read all of it`);
    this.headers = headers;
    this.sizeBytes = sizeBytes === Infinity ? undefined : sizeBytes;
    this.#open = open;
    this.#transport = transport;
    this.#options = options;
    this.#end = isEncoded ? Infinity : Math.min(end, last + 1);
    this.#start = this.#place = Math.min(first, this.#end);
    this.#answer = new OpenAnswer(response, this.#place - start);
    this.stream = this.#asStream(end - start > SLOTLESS_BYTES_MAX && headers.has("ETag"));
  }
  #asStream(mayPause) {
    const { signal } = this.#options;
    const { alarm } = this.#transport.options.platform;
    const pauseLater = () => mayPause && (this.#end < Infinity || this.#place === 0) ? alarm(UNREAD_MS_MAX, () => this.#closeAnswer()) : undefined;
    let stopAlarm = pauseLater();
    let stopListening = () => {
      return;
    };
    const end = () => {
      this.#isOpen = false;
      this.#closeAnswer();
      stopAlarm?.();
      stopListening();
    };
    return new ReadableStream({
      start(controller) {
        stopListening = whenAborted(signal, (reason) => {
          end();
          controller.error(reason);
        });
      },
      pull: async (controller) => {
        stopAlarm?.();
        try {
          const piece = await this.#next();
          if (!this.#isOpen)
            return;
          stopAlarm = pauseLater();
          if (piece !== undefined)
            return controller.enqueue(piece);
          end();
          controller.close();
        } catch (thrown) {
          if (!this.#isOpen)
            return;
          end();
          controller.error(thrown);
        }
      },
      cancel: end
    }, { highWaterMark: 0 });
  }
  #closeAnswer() {
    this.#answer?.cancel();
    this.#answer = undefined;
  }
  async #next() {
    const piece = await this.#read();
    if (piece === undefined)
      return;
    if (this.#place === 0)
      expectDecoded(piece, this.headers.get("Content-Encoding"));
    const wanted = piece.subarray(0, this.#end - this.#place);
    this.#place += wanted.length;
    const totalBytes = this.#end === Infinity ? undefined : this.#end - this.#start;
    this.#options.onProgress?.(this.#place - this.#start, totalBytes);
    return wanted;
  }
  async #read() {
    const { timeoutMs = SILENT_MS } = this.#options;
    while (this.#isOpen && this.#place < this.#end) {
      try {
        this.#answer ??= await this.#rest();
        const piece = await this.#answer.read(this.#transport.options.platform, timeoutMs);
        if (piece === undefined && this.#end !== Infinity)
          throw new Error("the response ended too early");
        if (piece?.length === 0)
          continue;
        this.#failures = 0;
        return piece;
      } catch (thrown) {
        if (this.#isOpen)
          await this.#afterFailure(thrown);
      }
    }
    return;
  }
  async #afterFailure(thrown) {
    const { platform, pool } = this.#transport.options;
    if (this.#answer !== undefined)
      pool.brokeOff(this.#answer.node, platform.nowMs());
    this.#closeAnswer();
    const isHopeless = this.#end === Infinity || ++this.#failures > FAILURES_MAX;
    if (!isAwayOrBusy(thrown))
      throw thrown;
    if (isHopeless)
      throw new RequestError("node-unreachable", `Cannot read the value beyond byte ${this.#place}: ${messageOf(thrown)}`, { retry: "safe", cause: thrown });
    const pauseMs = this.#failures === 1 ? 0 : PAUSE_MS_MIN2 * 2 ** (this.#failures - 2);
    if (pauseMs > 0)
      await sleep(platform, Math.min(pauseMs, PAUSE_MS_MAX2), this.#options.signal);
  }
  async #rest() {
    const etag = this.headers.get("ETag") ?? "";
    const range = `bytes=${this.#place}-${this.#end < Infinity ? this.#end - 1 : ""}`;
    const response = await this.#open({ Range: range, "If-Range": etag });
    const answer = new OpenAnswer(response, this.#place - placeOf(response, this.#place).start);
    if (isValue(response) && response.headers.get("ETag") === etag)
      return answer;
    answer.cancel();
    throw new RequestError("precondition-failed", `Cannot read the value beyond byte ${this.#place}: it has been replaced meanwhile; download it again`, { status: response.status, retry: "safe" });
  }
}

class OpenAnswer {
  #reader;
  #surplusBytes;
  constructor({ headers, body }, surplusBytes) {
    this.node = headers.get("X-Node") ?? "";
    this.#reader = body?.getReader();
    this.#surplusBytes = surplusBytes;
  }
  async read(platform, timeoutMs) {
    const reading = Promise.resolve(this.#reader?.read());
    const read = await inTime(platform, reading, timeoutMs || Infinity);
    const dropped = Math.min(this.#surplusBytes, read?.value?.length ?? 0);
    this.#surplusBytes -= dropped;
    return read?.value?.subarray(dropped);
  }
  cancel() {
    this.#reader?.cancel().catch(() => {
      return;
    });
  }
}

// src/client/transport/moving-writes.ts
var MOVED_BYTES_MAX = 64 * 1024;
function mayMove(body = "", consistency, isPlainAndDurable) {
  const isHarmless = consistency === "STRONG" || isPlainAndDurable;
  return isHarmless && !isOutgoing(body) && body.length <= MOVED_BYTES_MAX;
}

// src/client/transport/key-partition.ts
var FIRST_FACTOR = 0x87c37b91114253d5n;
var SECOND_FACTOR = 0x4cf5ad432745937fn;
function groupOf2(bucket, key) {
  return bucket.endsWith(GROUPED_SUFFIX) ? /^[^/]*(?=\/)/.exec(key)?.[0] : undefined;
}
function partitionOfKey(bucket, key, partitionBits) {
  const bytes = utf8(`${bucket}\x00${key}`);
  const blocks = new Uint8Array((bytes.length | 15) + 1);
  blocks.set(bytes);
  const words = new BigUint64Array(blocks.buffer);
  let [first, second] = [0n, 0n];
  for (let at = 0;at < words.length; ) {
    const isWhole = at + 2 < words.length;
    first ^= times(rotated(times(words[at++], FIRST_FACTOR), 31n), SECOND_FACTOR);
    if (isWhole)
      first = rotated(first, 27n) * 5n + second * 5n + 0x52dce729n;
    second ^= times(rotated(times(words[at++], SECOND_FACTOR), 33n), FIRST_FACTOR);
    if (isWhole)
      second = rotated(second, 31n) * 5n + first * 5n + 0x38495ab5n;
  }
  second ^= BigInt(bytes.length);
  first = (first ^ BigInt(bytes.length)) + second;
  return Number(word(mixed(first) + mixed(second + first)) >> BigInt(64 - partitionBits));
}
function word(value) {
  return BigInt.asUintN(64, value);
}
function times(value, factor) {
  return word(value * factor);
}
function rotated(value, bits) {
  return word(value << bits | word(value) >> 64n - bits);
}
function mixed(value) {
  const folded = (each) => each ^ each >> 33n;
  return folded(times(folded(times(folded(word(value)), 0xff51afd7ed558ccdn)), 0xc4ceb9fe1a85ec53n));
}

// src/client/operations/calls.ts
class Calls {
  #options;
  constructor(options, origin) {
    this.#options = options;
    this.order = origin?.order ?? new WriteOrder(this.platform, IS_WORKERD);
    this.unwritten = origin?.unwritten ?? new Map;
  }
  with(others) {
    return new Calls({ ...this.#options, ...others }, this);
  }
  get sessionToken() {
    return this.#options.session?.token ?? "";
  }
  get areApart() {
    return this.#options.areApart === true;
  }
  get transport() {
    return this.#options.transport;
  }
  get platform() {
    return this.transport.options.platform;
  }
  chainLengthMax(bucket) {
    const { isCoalescing, retries, pool } = this.transport.options;
    const mayChain = isCoalescing && retries > 0 && !this.#options.session && pool.takesBatches;
    return mayChain ? this.transport.recognition.writesMax(bucket) : 0;
  }
  idempotencyKey(given = "") {
    return given === "" ? this.platform.newIdempotencyKey() : given;
  }
  download(bucket, key, options) {
    const path = keyPath(bucket, key);
    const query = { dot: options.dot };
    const open = (range) => {
      const headers = { ...range, "Accept-Encoding": "identity" };
      const request = { method: "GET", path, query, headers };
      return typeof key === "string" ? this.key(bucket, key, request, options, readBegun) : this.any(request, false, options, readBegun);
    };
    return openDownload(open, this.transport, options);
  }
  async* watch(bucket, { prefix, since = "", withValues = false, signal }) {
    const path = bucketPath("watch", bucket);
    const headers = { Accept: "application/x-ndjson" };
    const open = (from) => {
      const query = { prefix, since: from, values: withValues ? 1 : undefined };
      return this.any({ method: "GET", path, query, headers }, false, { signal }, readStream);
    };
    const leaveRoom = countWatch(this.transport.options, signal);
    try {
      yield* watchLines(open, this.platform, since, signal);
    } finally {
      leaveRoom?.();
    }
  }
  get allowsStaleness() {
    return this.#options.session === undefined;
  }
  reached(turn, { timeoutMs, signal }) {
    return turn.reached((timeoutMs ?? this.transport.options.timeoutMs) || Infinity, signal);
  }
  async touch(bucket, key, ttl, options, read) {
    const request = touchRequest(bucket, key, ttl);
    const prefer = read === readRawEntry ? "return=representation" : undefined;
    const headers = { ...request.headers, Prefer: prefer };
    return await this.key(bucket, key, { ...request, headers }, options, read);
  }
  read(bucket, key, options, maxStalenessMs, turn) {
    const { recent, transport } = this.#options;
    if (!maxStalenessMs || !recent || !this.allowsStaleness)
      return this.key(bucket, key, { method: "GET", path: keyPath(bucket, key) }, options, readRawEntry, turn);
    const { consistency = this.#options.consistency, timeoutMs, signal } = options;
    signal?.throwIfAborted();
    const { token } = transport.attempts;
    const load = (allowedMs) => {
      const headers = {
        Authorization: token && `Bearer ${token}`,
        "X-Max-Staleness": `${allowedMs}ms`
      };
      const request = { method: "GET", path: keyPath(bucket, key), headers };
      return this.key(bucket, key, request, { consistency, timeoutMs }, readLoaded);
    };
    if (!transport.attempts.mayShare(token))
      return unlessAborted(recent.readAlone(maxStalenessMs, load), signal);
    const level = `${token}
${consistency}`;
    const found = recent.read(`${bucket}/${key}`, level, maxStalenessMs, IS_WORKERD ? NaN : timeoutMs, load);
    if (!("then" in found))
      return found.result;
    return unlessAborted(found, signal).then(({ result }) => result);
  }
  written(place) {
    this.#options.recent?.written(place);
    this.unwritten.delete(place ?? "");
  }
  key(bucket, key, request, options, read, turn) {
    const { ring, session, transport, kind } = this.#options;
    const isWrite = request.method !== "GET" && !request.path.startsWith("/v1/touch");
    const levelled = this.#levelled(request, options);
    const call = {
      isWrite,
      owners: ring?.ownersOf(bucket, key, isWrite) ?? [],
      timeoutMs: options.timeoutMs,
      signal: options.signal,
      kind,
      turn,
      lane: session?.laneOf(bucket, key),
      isSmall: read !== readBegun && !isOutgoing(request.body),
      hasFallback: options.hasFallback,
      mayMove: isWrite && this.#mayMove(bucket, levelled)
    };
    if (!isWrite)
      return transport.run(levelled, call, read);
    const readNoting = (response) => {
      transport.recognition.note(bucket, response.headers);
      return read(response);
    };
    return transport.run(levelled, call, readNoting).finally(() => this.written(`${bucket}/${key}`));
  }
  ownersOfPrefix(bucket, prefix = "") {
    const group = groupOf2(bucket, prefix);
    return group === undefined ? undefined : this.#options.ring?.ownersOf(bucket, group, false);
  }
  #mayMove(bucket, { method, headers = {}, body }) {
    const isPlain = method !== "PATCH" && !headers["If-Match"] && !headers["If-None-Match"];
    const isDurable = this.transport.recognition.writesMax(bucket) > 0;
    return mayMove(body, headers["X-Consistency"], isPlain && isDurable);
  }
  any(request, isWrite, options, read, turn, owners = []) {
    const { transport, kind, awaitsNode } = this.#options;
    const call = {
      isWrite,
      owners,
      awaitsNode,
      timeoutMs: options.timeoutMs,
      signal: options.signal,
      kind,
      turn
    };
    return transport.run(this.#levelled(request, options), call, read);
  }
  #levelled(request, { consistency = this.#options.consistency }) {
    if (consistency === undefined)
      return request;
    return { ...request, headers: { ...request.headers, "X-Consistency": consistency } };
  }
}
async function readLoaded(response) {
  const result = await readRawEntry(response);
  const msOf = (name) => parseFloat(response.headers.get(name) ?? "Infinity") || 0;
  const ageMs = msOf("X-Age");
  const bytes = result.kind === "value" ? result.bytes.length : JSON.stringify(result).length;
  return { result, bytes, ageMs, lifeMs: ageMs === Infinity ? 0 : msOf("X-Expires-In") };
}

// src/client/operations/ensure.ts
var ENSURE_ATTEMPTS_MAX = 6;
var PAUSE_MS_MIN3 = 100;
var KIND = ["strong", "conflicts", "consistency", "cache"];
var MISSING = "X-Bucket";
var EMPTIES = "another size or policy empties the cache";
async function ensureBuckets(calls, buckets, options) {
  calls = calls.with({ awaitsNode: true });
  const differing = [];
  const all = Object.entries(buckets).map(([name, declared]) => new DeclaredBucket(name, declared, calls, options));
  for (const bucket of all)
    if (await bucket.settle(false))
      differing.push(bucket);
  const unsettled = new Set([...differing.filter((each) => each.isResizeRefused), ...differing]);
  for (const bucket of unsettled) {
    unsettled.delete(bucket);
    await bucket.settle(true).catch((error) => {
      if (error instanceof RequestError)
        for (const other of unsettled) {
          const warning = other.isResizeRefused ? `, and ${EMPTIES}` : "";
          error.message += `
Bucket "${other.name}" differs too${warning}: ${other.command()}`;
        }
      throw error;
    });
  }
  return differing.map(({ name }) => name);
}

class DeclaredBucket {
  isResizeRefused = false;
  #declared;
  #calls;
  #options;
  constructor(name, declared, calls, options) {
    this.name = name;
    this.#calls = calls;
    this.#options = takeOptions(options);
    if (!isObject(declared))
      throw this.#refusal("want an object of properties");
    const copy = JSON.parse(JSON.stringify(declared));
    if (/string|number/.test(typeof copy.cache))
      copy.cache = { bytesMax: copy.cache };
    this.#declared = copy;
  }
  async settle(isSetting) {
    const { platform } = this.#calls;
    let refusal;
    for (let attempt = 1;; attempt++) {
      try {
        const actual = await this.#send("GET");
        const isOther = this.#differsFrom(actual);
        const differs = isOther || actual[MISSING] === true;
        if (!differs)
          await this.#chooseKind(actual);
        if (!differs || !isSetting)
          return differs;
        if (this.isResizeRefused)
          throw this.#refusal(`${EMPTIES}; pass "resizeCaches", or run: ${this.command()}`);
        if (refusal !== undefined)
          throw refusal;
        await this.#send("PATCH", isOther ? JSON.stringify(this.#declared) : "{}");
        if (!isOther)
          await this.#chooseKind(actual);
        return true;
      } catch (thrown) {
        if (!(thrown instanceof RequestError) || thrown.status === 0)
          throw thrown;
        const isFinal = thrown.retry === "no";
        if (attempt >= ENSURE_ATTEMPTS_MAX || isFinal && (!isSetting || refusal !== undefined))
          throw this.#withCommand(thrown);
        if (isFinal)
          refusal = thrown;
      }
      await sleep(platform, platform.random() * PAUSE_MS_MIN3 * 2 ** attempt, this.#options.signal);
    }
  }
  async #chooseKind({ kindChosen, strong }) {
    if (kindChosen !== false || strong || !KIND.some((name) => name in this.#declared))
      return;
    await this.#send("PATCH", '{"strong":false}').catch((thrown) => {
      if (!(thrown instanceof RequestError) || thrown.status !== 403)
        throw thrown;
      this.#calls.platform.warn?.(`a Redis write may make bucket "${this.name}" strong; as an admin, run: ${this.command()}`);
    });
  }
  async #send(method, body) {
    const json = body !== undefined && { headers: { "Content-Type": "application/json" }, body };
    const request = { method, path: bucketPath("buckets", this.name), ...json };
    return this.#calls.any(request, false, this.#options, async (response) => ({
      ...await readJson(response),
      [MISSING]: response.headers.get(MISSING) === "missing"
    }));
  }
  #differsFrom(actual) {
    const names = this.#differences(this.#declared, {
      quotaBytes: 0,
      expiryEvents: false,
      ...actual
    });
    const isResized = names.includes("cache") && actual["cache"] && isObject(this.#declared["cache"]);
    this.isResizeRefused = Boolean(isResized) && this.#options.resizeCaches !== true;
    return names.length > 0;
  }
  #differences(declared, actual) {
    return Object.keys(declared).filter((name) => {
      const [wanted, found] = [declared[name], actual[name]];
      if (isObject(wanted) && isObject(found))
        return this.#differences(wanted, found).length > 0;
      return wanted !== undefined && !isSame(name, wanted, found);
    });
  }
  #refusal(why) {
    return new RequestError("bad-property", `Cannot ensure bucket "${this.name}": ${why}`);
  }
  #withCommand(cause) {
    const { code, status, retry, requestId, message } = cause;
    const who = code === "bucket-not-empty" ? "On an empty bucket" : "As an admin";
    const hasRemedy = code === "bucket-not-empty" || status === 403;
    const remedy = hasRemedy ? `. ${who}, run: ${this.command()}` : "";
    const detail = `Cannot ensure bucket "${this.name}": ${message}${remedy}`;
    return new RequestError(code, detail, { status, retry, requestId, cause });
  }
  command() {
    const { cache, links, ...rest } = this.#declared;
    const cacheFlags = isObject(cache) ? {
      cache: cache["bytesMax"],
      cachePolicy: cache["policy"] ?? (cache["bytesMax"] ? undefined : "lru")
    } : { cache: cache === null ? "none" : cache };
    const flags = Object.entries({ ...cacheFlags, ...rest }).map(flagOf);
    return `hutch buckets set ${this.name}${flags.join("")}${links ? " (and hutch link)" : ""}`;
  }
}
function isObject(value) {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
function isSame(name, wanted, found) {
  if (typeof wanted === "string" && typeof found === "boolean")
    return parseSwitch(wanted) === found;
  if (typeof wanted === "string" && typeof found === "number")
    return name === "ttl" ? parseDurationMs(wanted, 1000) === found * 1000 : parseSizeBytes(wanted) === found;
  return JSON.stringify(wanted).toLowerCase() === JSON.stringify(found)?.toLowerCase();
}
function flagOf([name, value]) {
  if (value === undefined)
    return "";
  const flag = name.replace(/[A-Z]/g, "-$&").toLowerCase();
  return ` --${flag} ${String(value).replace(/.*\s.*/, "'$&'")}`;
}

// src/client/transport/retry-policy.ts
var OUTAGE_MS_MAX = 4000;
var FAILOVER_MS_MAX = 8000;
var OVERLOADS_MAX = 60;
var WAITS_MAX = 1000;
var PAUSE_MS_MIN4 = 50;
var PAUSE_MS_MAX3 = 2000;
var COSTLY_WAIT_MS_MAX = 500;
function nextAttempt(failure, call, rules) {
  if (failure.retry === "no" || !call.isRepeatable)
    return;
  if (!rules.isRetryingProblems)
    return failure.hasResponse || isLastAttempt(call, rules) || call.leftMs <= 0 ? undefined : { pauseMs: 0, countsAs: "retry" };
  const countsAs = countOf(failure, call, rules);
  if (countsAs === undefined)
    return;
  const pauseMs = pauseOf(failure, call, countsAs === "wait");
  return pauseMs < call.leftMs ? { pauseMs, countsAs } : undefined;
}
function isLastAttempt(counts, { retries }) {
  return counts.failedCount - counts.overloadCount - counts.waitCount >= retries;
}
function countOf({ kind, hasResponse, isCostly }, call, rules) {
  const mayWait = call.waitCount < WAITS_MAX;
  if (kind === "no-descriptor" && mayWait)
    return "wait";
  if (kind === "away" && rules.isPatient === true) {
    const mayFailOver = (hasResponse || call.hasLiveNode) && !isCostly;
    const outageMsMax = mayFailOver ? FAILOVER_MS_MAX : OUTAGE_MS_MAX;
    if (call.outageMs < outageMsMax && mayWait)
      return "wait";
    if (call.waitCount > 0 && !call.hasFreshNode)
      return;
  }
  if (kind === "overloaded" && rules.isPatient === true && call.overloadCount < OVERLOADS_MAX)
    return "overload";
  if (isLastAttempt(call, rules))
    return;
  const isFree = (kind === "closed" || call.hasLostBatch) && call.failedCount === 0 || kind === "closed" && call.downMs < OUTAGE_MS_MAX || !hasResponse && call.hasFreshNode;
  return isFree ? "retry" : "budgeted-retry";
}
function pauseOf(failure, call, isWait) {
  const { hasFreshNode, random } = call;
  if (hasFreshNode && !failure.hasResponse && failure.kind !== "no-descriptor")
    return 0;
  const doublings = failure.isCostly ? call.waitCount : 0;
  const jitterMs = isWait ? Math.min(PAUSE_MS_MIN4 * 2 ** doublings, COSTLY_WAIT_MS_MAX) * (0.5 + random) : random * Math.min(PAUSE_MS_MIN4 * 2 ** (call.failedCount - call.waitCount), PAUSE_MS_MAX3);
  return hasFreshNode ? jitterMs : Math.max(jitterMs, failure.retryAfterMs);
}

// src/client/transport/recognition.ts
var KNOWN_MS = 1e4;
var ASKED_MAX = 16;
var STRONG_WRITES_MAX = 8;
var QUESTION = { isWrite: false, isSmall: true, kind: "read" };
var QUESTION_KEY = "hutch-question";
var BUCKET_IN_PATH2 = /^\/v1\/(?:kv|kv64|import)\/([^/]+)/;

class Recognition {
  #platform;
  #run;
  #durable = new RecentMap;
  constructor(platform, run) {
    this.#platform = platform;
    this.#run = run;
  }
  note(bucket, headers) {
    const acks = headers.get("X-Acks");
    if (acks === null)
      return;
    if (!/durable=[1-9]/.test(acks))
      return this.#durable.delete(bucket);
    this.#confirm(bucket, headers.has("X-Fencing-Token") ? STRONG_WRITES_MAX : Infinity);
  }
  #confirm(bucket, writesMax) {
    const [known, atMs] = [this.#durable.get(bucket), this.#platform.nowMs()];
    if (!known)
      return this.#durable.set(bucket, { atMs, writesMax });
    known.atMs = atMs;
    known.writesMax = writesMax;
  }
  clear() {
    this.#durable = new RecentMap;
  }
  writesMax(bucket) {
    return this.#durable.get(bucket)?.writesMax ?? 0;
  }
  isKnown(bucket) {
    return this.#platform.nowMs() - (this.#durable.get(bucket)?.atMs ?? -Infinity) < KNOWN_MS;
  }
  isRepeatable(request) {
    const changes = changesOf(request);
    return !changes || !!changes.buckets?.every((bucket) => this.isKnown(String(bucket)));
  }
  async holdsFor({ buckets, authorization }, call) {
    const unknown = [...new Set(buckets)].filter((bucket) => !this.isKnown(String(bucket)));
    if (!buckets || unknown.length > ASKED_MAX)
      return;
    const answers = await Promise.all(unknown.map(async (bucket) => {
      if (typeof bucket !== "string" || bucketNameMistake(bucket) !== "")
        return false;
      const holds = await this.#ask(bucket, authorization, { ...call, ...QUESTION });
      if (holds)
        this.#confirm(bucket, this.writesMax(bucket));
      return holds;
    }));
    call.signal?.throwIfAborted();
    return answers.includes(false) ? false : answers.every(Boolean) || undefined;
  }
  #ask(bucket, authorization, call) {
    const headers = {
      Authorization: authorization,
      "Content-Type": "application/x-ndjson",
      "Idempotency-Key": QUESTION_KEY
    };
    const request = {
      method: "POST",
      path: bucketPath("import", bucket),
      headers,
      body: `
`
    };
    return this.#run(request, call, takesIdempotencyKey).catch(() => {
      return;
    });
  }
}
async function takesIdempotencyKey(response) {
  await readJson(response);
  return !response.headers.get("X-Ignored")?.includes("idempotency-key");
}
function changesOf(request) {
  if (request.changes)
    return request.changes();
  const { method, path, headers = {}, bucket = BUCKET_IN_PATH2.exec(path)?.[1] } = request;
  const isOverwrite = (method === "PUT" || method === "DELETE") && !(headers["If-Match"] || headers["If-None-Match"] || headers["X-Causal-Context"]);
  const isStrong = headers["X-Consistency"] === "STRONG";
  const isKeyed = bucket !== undefined && headers["Idempotency-Key"];
  return isKeyed && !isOverwrite && !isStrong ? { buckets: [bucket] } : undefined;
}
var READ_ADVICE = "; the write may have been applied, so read before you repeat it";
function unrecognisedError(error) {
  return new RequestError("write-indeterminate", `${error.message}; a cache recognises no repeat${READ_ADVICE}`, { requestId: error.requestId, retry: "no", cause: error });
}

// src/client/transport/transport.ts
var TIMEOUT_MS_DEFAULT = 1e4;
var RETRIES_DEFAULT = 3;
var ATTEMPT_MS_MIN = 50;
var CONCURRENCY_DEFAULT = 128;
var CONCURRENCY_TOTAL = 2048;
var SHARES = {
  read: 1,
  write: 1,
  lease: 1,
  upload: 1 / 8,
  job: 1 / 32,
  long: 2
};
var BODY_BYTES_TOTAL = 2 * BODY_BYTES_MAX2;
var RETRY_MS_MAX = 9 * 60000;
var WAIT_STEP_MS_MAX = 2500;
var UPLOAD_STEP_MS = 50;

class Transport {
  #budget;
  #outages;
  #movedMs = -Infinity;
  constructor(options) {
    this.options = options;
    this.recognition = new Recognition(options.platform, this.run.bind(this));
    this.attempts = new Attempts(options, this.recognition);
    this.#outages = outagesOf(options.platform);
    this.#budget = new RetryBudget(options.platform.nowMs());
  }
  async run(request, call, read) {
    const { platform, pool } = this.options;
    const running = runningOf(request, call, this.options);
    const { outgoing, bodyBytes } = running;
    call.signal?.throwIfAborted();
    if (this.options.addressCheck?.isInDoubt)
      await this.#checkAddresses(running);
    this.#budget.pay();
    const lane = call.lane?.queue;
    if (lane?.enter(1) === false)
      await this.#wait(running, lane);
    const kind = call.kind ?? outgoing?.kind ?? (call.isWrite ? "write" : "read");
    try {
      for (let pauseMs = firstPauseMs(running);; ) {
        if (pauseMs > 0)
          await sleep(platform, pauseMs, call.signal);
        pauseMs = 0;
        const node = pool.pick(call.owners ?? [], running.tried, platform.nowMs());
        const queue = queueOf(running, node, kind);
        const isWaiting = !queue.enter(this.#runningMax(kind), bodyBytes, this.#bytesMax);
        if (isWaiting)
          await this.#wait(running, queue, node);
        if (isTooLate(running, platform.nowMs())) {
          queue.leave(bodyBytes);
          throw tooLateError(running);
        }
        try {
          if (isWaiting && node.health.state !== "up" && pool.hasFresh(running.tried))
            continue;
          if (outgoing)
            queue.bodies.add(outgoing);
          running.attemptMs = this.#budgetMs(running);
          if (!running.isUncertain)
            running.sentMs = platform.nowMs();
          const answer = await this.attempts.run(running, node, read, (idleMs) => {
            extendDeadline(running, idleMs);
            this.#moved(running, queue, idleMs);
          });
          this.#moved(running, queue);
          this.#endOutages(running, node);
          return answer;
        } catch (thrown) {
          pauseMs = await this.#afterFailure(running, node, queue, thrown);
        } finally {
          if (outgoing)
            queue.bodies.delete(outgoing);
          queue.leave(bodyBytes);
        }
      }
    } finally {
      lane?.leave();
    }
  }
  async #checkAddresses({ request, call, clock, timeoutMs }) {
    const { platform, addressCheck } = this.options;
    const [startMs, token] = [platform.nowMs(), () => this.attempts.token];
    await addressCheck?.admit(request, token, timeoutMs / 4, call.signal);
    clock.spentMs += Math.min(platform.nowMs() - startMs, timeoutMs / 2);
  }
  #runningMax(kind) {
    const { pool, concurrency } = this.options;
    return SHARES[kind] * (concurrency ?? Math.min(CONCURRENCY_DEFAULT, CONCURRENCY_TOTAL / pool.size));
  }
  get #bytesMax() {
    const { pool, concurrency = 0 } = this.options;
    const bytes = Math.min(BODY_BYTES_MAX2, BODY_BYTES_TOTAL / pool.size);
    return bytes * Math.max(1, concurrency / CONCURRENCY_DEFAULT);
  }
  #moved({ call }, queue, idleMs = 0) {
    const atMs = this.options.platform.nowMs() - idleMs;
    queue.movedMs = Math.max(queue.movedMs, atMs);
    this.#movedMs = Math.max(this.#movedMs, atMs);
    call.turn?.moved(atMs);
  }
  async #wait(running, queue, node) {
    const { platform, pool, concurrency } = this.options;
    const { call, clock, outgoing, isChosen, timeoutMs } = running;
    const hasFixedDeadline = isChosen && !outgoing;
    const mayExceed = hasFixedDeadline && node !== undefined && call.kind !== "job";
    const bytes = node ? running.bodyBytes : 0;
    const movedMs = () => {
      if (outgoing && node?.health.state !== "down")
        return platform.nowMs();
      return hasFixedDeadline || running.pausedFor ? -Infinity : node ? queue.movedMs : this.#movedMs;
    };
    const limitMs = Math.min(running.deadlineMs - clock.spentMs, timeoutMs);
    const idleMs = clock.idleTime(movedMs);
    if (queue.waitingCount >= WAITING_CALLS_MAX)
      throw notSentError(running, node);
    await clock.wait((resolve) => {
      const cancel = queue.wait(resolve, running.failedCount > 0, bytes);
      const check = () => {
        const ms = idleMs();
        if (ms >= limitMs)
          throw notSentError(running, node);
        const isLate = mayExceed && ms >= limitMs / 4;
        running.isHurried = isLate && concurrency === undefined;
        const mustPass = running.isHurried || node && outgoing?.mustPass?.(queue.bodies);
        const runningMax = mustPass ? CONCURRENCY_TOTAL / pool.size : isLate ? concurrency : 0;
        if (queue.pass(runningMax ?? 0, bytes)) {
          cancel();
          resolve();
        }
        call.turn?.moved(movedMs());
        return Math.min(limitMs - ms, limitMs / 4, WAIT_STEP_MS_MAX, outgoing ? UPLOAD_STEP_MS + clock.spentMs / 4 : Infinity);
      };
      return { check, cancel };
    });
    call.turn?.moved(movedMs());
    if (outgoing)
      return;
    running.deadlineMs = clock.spentMs + limitMs - idleMs();
    if (clock.spentMs < running.deadlineMs)
      return;
    queue.leave(bytes);
    throw notSentError(running, node);
  }
  async #afterFailure(running, node, queue, thrown) {
    const { platform, pool } = this.options;
    const { call, clock, tried, outgoing } = running;
    if (call.signal?.aborted || endsPrerender(thrown))
      throw thrown;
    const error = withRefusal(running, asRequestError(thrown, running, node.url));
    if (call.hasFallback && error.code === "unavailable")
      throw finalError(running, error);
    const failure = failureOf(error, call.isWrite);
    const nowMs = platform.nowMs();
    if (failure.kind !== "no-descriptor" && isNodeAtFault(running, error))
      node.health.failed(nowMs);
    if (call.isSmall && error.code === "unavailable")
      pool.stalled(node, nowMs, nowMs);
    if (!tried.includes(node))
      tried.push(node);
    if (error.code === "too-old" && running.request.path.startsWith("/v1/watch")) {
      running.tooOld = error;
      if (pool.nodes.some((other) => other.isGiven && !tried.includes(other)))
        return 0;
    }
    if (failure.kind === "away")
      this.#noteOutage(running, node, error);
    const isBehindJobs = failure.kind === "overloaded" && call.kind === "job" && !running.isChosen;
    if (isBehindJobs)
      running.deadlineMs = clock.spentMs + running.timeoutMs;
    extendDeadline(running, nowMs - node.progress.receivedMs);
    if (isBehindJobs || error.status > 0 && error.status < 500)
      this.#moved(running, queue);
    const state = {
      ...running,
      leftMs: running.deadlineMs - clock.spentMs,
      isRepeatable: outgoing?.isRepeatable !== false && !running.request.isOnce,
      hasFreshNode: pool.hasFresh(tried),
      hasLiveNode: tried.some(({ health }) => health.state === "up"),
      outageMs: outageMsOf(running, nowMs),
      downMs: node.health.downMs(nowMs),
      random: platform.random()
    };
    const next = nextAttempt(failure, state, this.options);
    const isLimited = error.status === 429;
    const isAllowed = (isLimited ? call.tenant?.takeLimitedRetry(error.retryAfterMs) : undefined) ?? (next?.countsAs !== "budgeted-retry" || this.#budget.take(nowMs));
    if (!next || !isAllowed)
      throw running.tooOld ?? finalError(running, error);
    running.failedCount++;
    if (next.countsAs === "overload")
      running.overloadCount++;
    if (next.countsAs === "wait")
      running.waitCount++;
    if (error.retry === "safe-with-idempotency-key" && call.isWrite && !running.isUncertain) {
      running.isUncertain = true;
      await this.#expectRecognised(running, error);
    }
    if (running.isUncertain)
      running.request.onUncertain?.(error);
    return this.#pause(running, next.pauseMs, isLimited || failure.kind === "overloaded");
  }
  async #pause(running, pauseMs, isRefused) {
    const { call, clock, pausedFor } = running;
    if (pauseMs === 0)
      return 0;
    clock.spentMs += pauseMs;
    if (call.tenant)
      running.pausedFor = isRefused ? "refusal" : "failure";
    if (running.pausedFor !== pausedFor)
      return pauseMs;
    await sleep(this.options.platform, pauseMs, call.signal);
    return 0;
  }
  async #expectRecognised(running, error) {
    const { request, call, clock, deadlineMs } = running;
    const changes = changesOf(request);
    const startMs = this.options.platform.nowMs();
    if (!changes || isTooLate(running, startMs))
      return;
    const timeoutMs = Math.min((deadlineMs - clock.spentMs) / 2, TIMEOUT_MS_DEFAULT);
    const holds = await this.recognition.holdsFor(changes, { timeoutMs, signal: call.signal });
    clock.spentMs += this.options.platform.nowMs() - startMs;
    if (!holds)
      throw holds === false ? unrecognisedError(error) : error;
  }
  #noteOutage(running, { url }, { code, requestId }) {
    const name = code === "unavailable" && requestId !== "" ? replicasOf(url) : url;
    const sinceMs = noteOutage(this.#outages, name, this.options.platform.nowMs());
    running.outageSinceMs = Math.max(running.outageSinceMs, sinceMs);
  }
  #endOutages({ waitCount, tried }, node) {
    this.#outages.delete(node.url);
    if (waitCount > 0)
      for (const { url } of tried)
        this.#outages.delete(replicasOf(url));
  }
  #budgetMs(running) {
    if (running.outgoing)
      return running.timeoutMs;
    const leftMs = running.deadlineMs - running.clock.spentMs;
    if (isLastAttempt(running, this.options) || running.isHurried || running.call.isOnce)
      return Math.max(leftMs, 1);
    return Math.max(leftMs / 2, Math.min(leftMs, ATTEMPT_MS_MIN), 1);
  }
}
function runningOf(request, call, options) {
  const timeoutMs = (call.timeoutMs ?? options.timeoutMs) || Infinity;
  const outgoing = isOutgoing(request.body) ? request.body : undefined;
  const isChosen = call.timeoutMs !== undefined || options.isTimeoutTold === true;
  return {
    request,
    call,
    clock: new CallClock(options.platform, call.signal),
    outgoing,
    bodyBytes: call.kind === "long" ? 0 : longBytesOf(request),
    timeoutMs,
    isChosen,
    isTotal: !outgoing && (isChosen || call.kind === "lease"),
    attemptMs: 0,
    failedCount: 0,
    overloadCount: 0,
    waitCount: 0,
    outageSinceMs: -Infinity,
    deadlineMs: outgoing ? Infinity : timeoutMs - (call.turn?.spentMs ?? 0),
    pausedFor: "",
    tried: [],
    failures: [],
    remedy: "",
    refusal: "",
    isHurried: false,
    hasLostBatch: false,
    mayBeResent: false,
    isUncertain: !!request.mayHaveRun,
    sentMs: request.sentMs ?? Infinity
  };
}
function firstPauseMs({ call, clock, timeoutMs }) {
  const pauseMs = call.tenant?.limitedMs ?? 0;
  if (pauseMs > timeoutMs / 2)
    return 0;
  clock.spentMs += pauseMs;
  return pauseMs;
}
function queueOf({ call, pausedFor }, node, kind) {
  if (pausedFor)
    return node.queues[`${kind} after ${pausedFor}`] ??= new CallQueue;
  return (call.tenant?.queuesAt(node) ?? node.queues)[kind] ??= new CallQueue;
}
function longBytesOf({ body = "" }) {
  if (isOutgoing(body) || 3 * body.length <= SHORT_BODY_BYTES)
    return 0;
  const { length } = typeof body === "string" ? utf8(body) : body;
  return length > SHORT_BODY_BYTES ? length : 0;
}
function isTooLate({ isUncertain, outgoing, sentMs }, nowMs) {
  return isUncertain && !outgoing && nowMs - sentMs > RETRY_MS_MAX;
}
function extendDeadline(running, idleMs) {
  const { isTotal, clock, timeoutMs, deadlineMs } = running;
  if (!isTotal && idleMs < timeoutMs)
    running.deadlineMs = Math.max(deadlineMs, clock.spentMs - idleMs + timeoutMs);
}
function outageMsOf({ call, outageSinceMs }, nowMs) {
  if (call.awaitsNode === undefined)
    return nowMs - outageSinceMs;
  return call.awaitsNode ? 0 : Infinity;
}
function replicasOf(url) {
  return `${url} replicas`;
}
function isNodeAtFault({ attemptMs, timeoutMs }, error) {
  if (error.status !== 0)
    return error.code === "shutting-down";
  return error.code === "node-unreachable" || error.retry !== "no" && attemptMs >= timeoutMs / 4;
}

// src/client/transport/ring-view.ts
var REFRESH_MS = 30000;
var REFRESH_AGAIN_MS = 5000;
var PROBES_MAX = 16;

class RingView {
  #transport;
  #pool;
  #platform;
  #protocol;
  #ring;
  #dueMs = -Infinity;
  #turn = 0;
  #cluster = "";
  #addresses = new Map;
  #unprobed = new Map;
  #probes = 0;
  constructor(transport, pool, platform, protocol) {
    this.#transport = transport;
    this.#pool = pool;
    this.#platform = platform;
    this.#protocol = protocol;
  }
  get layoutVersion() {
    return this.#ring?.layoutVersion ?? 0;
  }
  ownersOf(bucket, key, isWrite) {
    if (this.#platform.nowMs() >= this.#dueMs)
      this.refresh().catch(() => {
        return;
      });
    if (!this.#ring)
      return [];
    const { replicasOf, partitionBits } = this.#ring;
    const owners = replicasOf(partitionOfKey(bucket, groupOf2(bucket, key) ?? key, partitionBits));
    for (const id of owners)
      if (this.#unprobed.has(id))
        this.#meet(id);
    if (isWrite || owners.length < 2)
      return owners;
    const start = this.#turn++ % owners.length;
    return [...owners.slice(start), ...owners.slice(0, start)];
  }
  async refresh(isWhole) {
    this.#dueMs = this.#platform.nowMs() + REFRESH_AGAIN_MS;
    const cluster = await this.#read("/v1/cluster");
    const tag = clusterTagOf(cluster.id ?? "");
    if (cluster.layoutVersion !== this.layoutVersion || tag !== this.#cluster || isWhole)
      await this.#readRing();
    this.#cluster = tag;
    this.#unprobed = new Map(this.#addresses);
    for (const id of this.#addresses.keys())
      this.#meet(id);
    this.#dueMs = this.#platform.nowMs() + REFRESH_MS;
  }
  #read(path) {
    return this.#transport.run({ method: "GET", path }, { isWrite: false, awaitsNode: false }, readJson);
  }
  async #readRing() {
    const ring = await this.#read("/v1/cluster/ring?compact=1");
    const { layoutVersion, q, n, nodes, replicas } = ring;
    const up = nodes.filter(({ state }) => state === "up" || state === "syncing");
    this.#addresses = new Map(up.map(({ id, address }) => [id, `${this.#protocol}//${address}`]));
    this.#ring = {
      layoutVersion,
      partitionBits: Math.log2(q),
      replicasOf: (partition) => replicas.slice(partition * n, partition * n + n).map((at) => nodes[at].id)
    };
  }
  async #meet(id) {
    const url = this.#unprobed.get(id);
    if (url === undefined || this.#probes >= PROBES_MAX)
      return;
    this.#unprobed.delete(id);
    if (this.#pool.knows(id))
      return;
    this.#probes++;
    const answer = await probe(this.#platform, `${url}/healthz`);
    this.#probes--;
    const tag = answer?.headers.get(CLUSTER_HEADER);
    if (tag && tag !== this.#cluster)
      return;
    if (tag && answer?.headers.get("X-Node") === id)
      this.#pool.learn(id, url, tag);
    else if (this.#addresses.get(id) === url)
      this.#addresses.delete(id);
  }
}

// src/client/transport/node-health.ts
var BACKOFF_MS_MIN = 1000;
var BACKOFF_MS_MAX = 8000;

class NodeHealth {
  state = "up";
  heardMs = -Infinity;
  #downSinceMs = 0;
  #trialDueMs = Infinity;
  #backoffMs = BACKOFF_MS_MIN;
  responded(nowMs) {
    this.state = "up";
    this.heardMs = nowMs;
    this.#trialDueMs = Infinity;
    this.#backoffMs = BACKOFF_MS_MIN;
  }
  wasSilent(nowMs) {
    if (this.state !== "up")
      return;
    this.state = "suspect";
    this.#trialDueMs = nowMs;
  }
  failed(nowMs) {
    if (this.state === "up")
      this.#trialDueMs = nowMs + this.#backoffMs;
    if (this.state !== "down")
      this.#downSinceMs = nowMs;
    this.state = "down";
  }
  downMs(nowMs) {
    return this.state === "down" ? nowMs - this.#downSinceMs : 0;
  }
  takeTrial(nowMs) {
    if (nowMs < this.#trialDueMs)
      return false;
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MS_MAX);
    this.#trialDueMs = nowMs + this.#backoffMs;
    return true;
  }
}

// src/client/transport/node-progress.ts
var COHORT_MS = 1000;

class Cohort {
  movedMs = -Infinity;
  next;
  moved(nowMs) {
    this.movedMs = nowMs;
    for (let later = this.next;later; later = later.next)
      later.movedMs = nowMs;
  }
}

class NodeProgress {
  receivedMs = -Infinity;
  #newest = new Cohort;
  #sinceMs = -Infinity;
  join(nowMs) {
    if (nowMs - this.#sinceMs >= COHORT_MS) {
      this.#newest = this.#newest.next = new Cohort;
      this.#sinceMs = nowMs;
    }
    return this.#newest;
  }
}

// src/client/transport/node-pool.ts
var NODES_MAX = 1024;
var PROBE_GAP_MS = 50;

class NodePool {
  #nodes;
  #order;
  #probe;
  #next = 0;
  #probedAtMs = -Infinity;
  #probedIndex = 0;
  constructor(urls, order, firstIndex = 0, probe) {
    this.#nodes = urls.map((url) => newNode(url, true));
    this.#order = order;
    this.#next = firstIndex;
    this.#probe = probe;
  }
  get nodes() {
    return this.#nodes;
  }
  get size() {
    return this.#nodes.length;
  }
  get firstUrl() {
    return this.#nodes[0].url;
  }
  get takesBatches() {
    return this.#nodes.every((node) => node.takesBatches !== false);
  }
  get areTokensOff() {
    const said = this.#nodes.map((node) => node.areTokensOff);
    return said.includes(true) && !said.includes(false);
  }
  pick(owners, tried, nowMs) {
    const nodes = this.#nodes;
    if (nodes.length === 1)
      return nodes[0];
    this.#probeNextPath(nowMs);
    const isPreferred = this.#preference(tried);
    const isFit = (node) => !tried.includes(node) && (node.health.state === "up" ? isPreferred(node) : this.#isTried(node, tried, nowMs));
    for (const owner of owners) {
      const node = nodes.find(({ id }) => id === owner);
      if (node && isFit(node))
        return node;
    }
    const start = this.#next;
    const hasTriedAll = tried.length >= nodes.length && nodes.every((node) => tried.includes(node));
    if (this.#order === "spread" && (tried.length === 0 || hasTriedAll))
      this.#next = (start + 1) % nodes.length;
    if (isFit(nodes[start]))
      return nodes[start];
    const left = [...nodes.slice(start), ...nodes.slice(0, start)].filter((node) => hasTriedAll || !tried.includes(node));
    const inState = (state) => left.find(({ health }) => health.state === state);
    return left.find(isFit) ?? inState("up") ?? inState("suspect") ?? left[0];
  }
  #preference(tried) {
    const fresh = this.#nodes.filter((node) => node.health.state === "up" && !tried.includes(node));
    const nearestMs = fresh.reduce((ms, { path }) => Math.min(ms, path.distanceMs), Infinity);
    const lowest = fresh.reduce((low, { path }) => Math.min(low, path.handicap(nearestMs)), Infinity);
    return ({ path }) => path.handicap(nearestMs) === lowest;
  }
  #probeNextPath(nowMs) {
    if (!this.#probe || nowMs < this.#probedAtMs + PROBE_GAP_MS)
      return;
    this.#probedAtMs = nowMs;
    for (let left = this.size;left > 0; left--) {
      this.#probedIndex = (this.#probedIndex + 1) % this.size;
      const node = this.#nodes[this.#probedIndex];
      if (node.health.state === "up" && node.path.takeProbe(nowMs))
        return this.#probe(node);
    }
  }
  reported(node, trouble, nowMs) {
    if (node.isBalancer || this.size === 1)
      return;
    if (this.#probe)
      node.path.reported(trouble);
    else if (trouble === "cut-off")
      node.health.failed(nowMs);
  }
  stalled(node, startMs, nowMs) {
    if (!this.#probe)
      return;
    const others = this.#nodes.filter((other) => other !== node && other.health.state === "up");
    node.path.stalled(startMs, nowMs, others.map(({ path }) => path));
  }
  #isTried(node, tried, nowMs) {
    if (!this.#probe)
      return tried.length === 0 && node.health.takeTrial(nowMs);
    if (node.health.takeTrial(nowMs))
      this.#probe(node);
    return false;
  }
  hasFresh(tried) {
    return this.#nodes.some((node) => node.health.state === "up" && !tried.includes(node));
  }
  answered(node, id, nowMs) {
    node.health.responded(nowMs);
    node.isBalancer ||= id !== null && node.id !== "" && id !== node.id;
    if (id !== null)
      node.id = id;
    if (this.#order === "sticky")
      this.#next = this.#nodes.indexOf(node);
  }
  received(node, cohort, nowMs) {
    node.health.heardMs = node.progress.receivedMs = nowMs;
    cohort.moved(nowMs);
  }
  wasSilent(node, nowMs) {
    if (node.health.state !== "up")
      return;
    node.health.wasSilent(nowMs);
    if (node.health.takeTrial(nowMs))
      this.#probe?.(node);
  }
  brokeOff(id, nowMs) {
    this.#nodes.find((each) => each.id === id)?.health.failed(nowMs);
  }
  knows(id) {
    const node = this.#nodes.find((each) => each.id === id);
    return !!node && (node.isGiven || node.health.state === "up");
  }
  learn(id, url, cluster) {
    const known = this.#nodes.find((node) => node.id === id || node.url === url);
    if (!known) {
      if (this.#nodes.length < NODES_MAX)
        this.#nodes.push({ ...newNode(url, false), id, cluster });
      return;
    }
    known.id = id;
    known.cluster = cluster;
    if (!known.isGiven)
      known.url = url;
  }
  probed(node, cluster) {
    if (cluster && cluster !== node.cluster)
      this.forget((each) => each === node);
  }
  forget(isGone) {
    this.#nodes = this.#nodes.filter((node) => node.isGiven || !isGone(node));
    this.#next %= this.size;
  }
}
function newNode(url, isGiven) {
  return {
    url: url.replace(/\/+$/, ""),
    isGiven,
    id: "",
    isBalancer: false,
    health: new NodeHealth,
    path: new NodePath,
    progress: new NodeProgress,
    queues: {}
  };
}

// src/client/transport/session.ts
var LANE_BITS = 8;
var SESSION_LANES = 2 ** LANE_BITS;
var NEW_SESSION = "new";

class Session {
  #lanes;
  constructor(token, laneCount) {
    this.#lanes = Array.from({ length: laneCount }, () => ({
      token: token || NEW_SESSION,
      queue: new CallQueue
    }));
  }
  get token() {
    return this.#lanes.length === 1 ? this.#lanes[0].token : "";
  }
  laneOf(bucket, key) {
    return this.#lanes[partitionOfKey(bucket, key, LANE_BITS) % this.#lanes.length];
  }
}

// src/client/hutch-client.ts
class HutchClient {
  #calls;
  constructor(options, calls = callsOf(options)) {
    this.#calls = calls;
  }
  bucket(name, options = {}) {
    checkOptions(options, "bucket", this.#calls.platform);
    return new Bucket(name, this.#calls, { codec: json(), ...options });
  }
  async ensure(buckets, options = {}) {
    checkOptions(options, "ensure", this.#calls.platform);
    return ensureBuckets(this.#calls, buckets, options);
  }
  withSession(token = "") {
    return new HutchClient({ urls: [] }, this.#calls.with({ session: new Session(token, 1) }));
  }
  get sessionToken() {
    return this.#calls.sessionToken;
  }
  json(path, options = {}) {
    checkOptions(options, "json", this.#calls.platform);
    return this.#calls.any({ method: "GET", path }, false, options, readJson);
  }
}
function callsOf(options) {
  const urls = checkedUrls(options?.urls);
  const { timeoutMs = TIMEOUT_MS_DEFAULT, retries = RETRIES_DEFAULT, token, concurrency } = options;
  checkNumbers(timeoutMs, retries, concurrency);
  const hasOwnFetch = !!(options.fetch ?? options.platform?.send);
  const platform = {
    ...webPlatform,
    ...sendingOf(options, urls),
    ...hasOwnFetch && { fetchLimit: undefined, preventResend: undefined },
    ...options.platform?.send && { mayResend: undefined },
    ...options.platform?.alarm && { atEndOfTurn: undefined },
    ...options.platform
  };
  checkOptions(options, "client", platform);
  const probe = IS_WORKERD ? undefined : (node) => void probeHealth(platform, pool, node);
  const pool = new NodePool(urls, "spread", Math.floor(platform.random() * urls.length), probe);
  const transport = new Transport({
    platform,
    pool,
    addressCheck: probe && addressCheckOf(platform, urls, options),
    retries,
    isRetryingProblems: true,
    isCoalescing: (options.coalesce ?? !hasOwnFetch) && !!platform.atEndOfTurn && !platform.sendSmall,
    isSharingForced: options.coalesce === true,
    isPatient: options.retries === undefined,
    concurrency: concurrency ?? (IS_WORKERD ? Infinity : undefined),
    timeoutMs,
    isTimeoutTold: options.timeoutMs !== undefined,
    token
  });
  const { routing = urls.length > 1 ? "owner" : "any" } = options;
  const protocol = urls.map((url) => /^https?:/.exec(url)?.[0]).find(Boolean);
  const clock = { monoMs: platform.nowMs, wallMs: platform.wallMs };
  return new Calls({
    transport,
    recent: new RenderAwareReads(clock, REFRESH_SHARE, () => new RecentMap(RECENT_BYTES_MAX)),
    ring: routing === "owner" && protocol ? new RingView(transport, pool, platform, protocol) : undefined,
    session: sessionOf(options.session),
    consistency: options.consistency,
    areApart: options.fetch !== undefined && options.coalesce !== true
  });
}
function addressCheckOf(platform, urls, options) {
  if (urls.length < 2)
    return;
  return new AddressCheck(platform, urls, options.platform?.send ? 0 : SLOW_MS_MIN);
}
function sendingOf(options, urls) {
  const ca = options.ca || undefined;
  if (options.fetch !== undefined) {
    if (ca !== undefined)
      throw badCa("it has no effect on the option fetch; pass one of them");
    return sendingBy(options.fetch);
  }
  const has = (protocol) => urls.some((url) => url.startsWith(protocol));
  const send = has("https:") ? trustingSend(ca) : undefined;
  if (!has("unix:"))
    return send === undefined ? {} : { send, sendWhole: undefined };
  const runtime = runtimeOf();
  if (runtime === undefined)
    throw badUrls(urls, "a socket needs Bun, or Node 20.16 or later");
  return { send: withSockets(runtime, send ?? webPlatform.send), sendWhole: undefined };
}
function sendingBy(send) {
  return { send, sendWhole: webPlatform.sendWhole === undefined ? undefined : send };
}
function sessionOf(session) {
  if (typeof session === "string")
    return new Session(session, 1);
  return session === true ? new Session("", SESSION_LANES) : undefined;
}
function checkedUrls(given) {
  if (!Array.isArray(given) || given.some((url) => typeof url !== "string"))
    throw badUrls(given, 'want strings, as in { urls: ["http://127.0.0.1:7001"] }');
  const urls = given.map(nodeUrl).filter((url) => url !== undefined);
  if (urls.length > 0 && urls.length === given.length)
    return urls;
  throw badUrls(given, "want at least one, all http:// or https://, or unix:PATH");
}
function badUrls(urls, why) {
  return new RequestError("bad-config", `Cannot make a client: urls ${JSON.stringify(urls)}: ${why}`);
}
function checkNumbers(timeoutMs, retries, concurrency = 1) {
  if (!(concurrency >= 1))
    throw new RequestError("bad-config", `Cannot make a client: concurrency ${concurrency}: want at least 1`);
  if (!(timeoutMs >= 0) || !Number.isInteger(retries) || retries < 0)
    throw new RequestError("bad-config", `Cannot make a client: timeoutMs ${timeoutMs}, retries ${retries}: want numbers from 0`);
}
export {
  Bucket,
  CONTEXTS_MAX,
  HutchClient,
  HutchError,
  Lease,
  RequestError,
  SiblingsError,
  ValueError,
  bytes,
  json,
  text
};
