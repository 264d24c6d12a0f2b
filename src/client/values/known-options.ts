/**
 * The options that each method obeys. JavaScript accepts any option, so one of another method or of another store, such
 * as `nx` or `ex`, would be dropped in silence.
 */

const CALL = ["signal", "timeoutMs", "consistency"];
const READ = [...CALL, "maxStalenessMs", "resolve", "writeBack", "touch"];
const CHANGE = [...CALL, "context", "ifMatch", "ifNoneMatch", "idempotencyKey"];
const STORED = ["expiresAt", "metadata", "contentType", "contentEncoding"];
const VALUE = [...STORED, "ttl"];
/** These select a part of a prefix. */
export const RANGE_OPTIONS: readonly string[] = [
  "start",
  "end",
  "cursor",
  "limit",
  "take",
  "delimiter",
];
const LIST = [...CALL, ...RANGE_OPTIONS, "prefix", "isReverse"];
/** An entry may be passed as the options of its copy or its deletion. */
const ENTRY = [...STORED, "kind", "key", "value", "etag", "context"];

export type Method =
  | "get"
  | "getEntry"
  | "has"
  | "touch"
  | "getOrSet"
  | "put"
  | "add"
  | "upload"
  | "download"
  | "delete"
  | "deletePrefix"
  | "patch"
  | "update"
  | "lease"
  | "list"
  | "keys"
  | "entries"
  | "watch"
  | "batch"
  | "ensure"
  | "json";

const OF_METHODS: Readonly<Record<Method, readonly string[]>> = {
  get: READ,
  getEntry: READ,
  has: CALL,
  touch: [...CALL, "ttl"],
  getOrSet: [...READ, ...VALUE, "idempotencyKey", "onError"],
  put: [...CHANGE, ...VALUE],
  add: [...CHANGE, ...VALUE, "prefix"],
  upload: [...CHANGE, ...VALUE, "onProgress"],
  download: [...CALL, "range", "dot", "onProgress"],
  delete: CHANGE,
  // It refuses a range and another prefix, which needs no warning besides.
  deletePrefix: [...CALL, "all", "dryRun", ...RANGE_OPTIONS, "prefix"],
  patch: [...CHANGE, "ttl", "expiresAt"],
  update: [...READ, ...VALUE, "context", "idempotencyKey"],
  lease: [...CALL, "ttl", "wait"],
  list: LIST,
  keys: LIST,
  entries: LIST,
  watch: ["signal", "prefix", "since", "onReady", "onMarker"],
  batch: [...CALL, "idempotencyKey"],
  ensure: [...CALL, "resizeCaches"],
  json: CALL,
};

export const CALL_OPTIONS: ReadonlySet<string> = new Set([
  ...Object.values(OF_METHODS).flat(),
  ...ENTRY,
]);

const KNOWN_OPTIONS = {
  ...OF_METHODS,
  client: [
    ...["urls", "token", "ca", "fetch", "timeoutMs", "retries", "concurrency", "coalesce"],
    ...["consistency", "session", "routing", "platform"],
  ],
  bucket: ["codec", "resolve", "consistency", "maxStalenessMs"],
};

const EXPIRY = /^(?:ttl|[ep]x(?:at)?|expiration(?:Ttl)?|expires?(?:In|At))$/i;
const ADVICE: readonly (readonly [names: RegExp, advice: string])[] = [
  [EXPIRY, '; give "ttl" to each write or to ensure(), in seconds or as "5m"'],
  [/^nx$/i, '; use ifNoneMatch: "*"'],
  [/^xx$/i, '; use ifMatch: "*"'],
];

interface Warner {
  readonly warn?: (message: string) => void;
}

/**
 * @param owner the function that has got the options
 * @param hasResolver the handle resolves siblings, so its reads may write a value
 */
export function warnOfUnknownOptions(
  options: object,
  owner: Method | "client" | "bucket",
  platform: Warner,
  hasResolver: boolean = false,
): void {
  if (typeof options !== "object") return;
  const known = KNOWN_OPTIONS[owner];
  for (const name in options) {
    if (name === "metadata") warnOfLostMetadata(Reflect.get(options, name), platform);
    if (name === "prefix" && Reflect.get(options, name) === null) warnOfNullPrefix(owner, platform);
    if (known.includes(name) || Reflect.get(options, name) === undefined) continue;
    if ("kind" in options && ENTRY.includes(name)) continue;
    if (known === READ && VALUE.includes(name) && (hasResolver || "resolve" in options)) continue;
    const where = owner === "client" ? "the client" : `${owner}()`;
    const advice = ADVICE.find(([names]) => names.test(name))?.[1] ?? "";
    platform.warn?.(`the option "${name}" of ${where} has no effect${advice}`);
  }
}

/** It is usually a failed lookup, such as that of a user's id, and then selects the keys of all users. */
function warnOfNullPrefix(owner: Method | "client" | "bucket", platform: Warner): void {
  if (owner === "deletePrefix" || !KNOWN_OPTIONS[owner].includes("prefix")) return;
  const effect = owner === "add" ? "the key gets no prefix" : "it selects all keys of the bucket";
  platform.warn?.(
    `the option "prefix" of ${owner}() is null, so ${effect}; omit it if you mean that`,
  );
}

/** A number, a `Date` or an id object has a text of its own. */
function warnOfLostMetadata(metadata: object | undefined, platform: Warner): void {
  for (const [name, value] of Object.entries(metadata ?? {}))
    if (typeof value !== "string" && (!value?.toString || String(value).includes("[object ")))
      platform.warn?.(
        `the metadata "${name}" is no string, and will not be read back as it is; use JSON.stringify, or omit it`,
      );
}
