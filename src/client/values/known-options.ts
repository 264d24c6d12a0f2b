/**
 * The options that each method obeys. JavaScript accepts any option, so one of another method or of another store, such
 * as `nx` or `ex`, would be dropped in silence. It causes an error (`lost-options.ts`) or a warning.
 */

import { type Effect, lostOptionMistake } from "../../base/text/lost-options.ts";
import { classOf, lacksText } from "./any-value.ts";
import { RequestError } from "./errors.ts";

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
  put: [...CHANGE, ...VALUE, "replaceCrdt"],
  add: [...CHANGE, ...VALUE, "prefix"],
  upload: [...CHANGE, ...VALUE, "replaceCrdt", "onProgress"],
  download: [...CALL, "range", "dot", "onProgress"],
  delete: CHANGE,
  // It refuses a range and another prefix, which needs no warning besides.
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

/** The other methods only read one key. */
const EFFECTS: Readonly<Partial<Record<keyof typeof KNOWN_OPTIONS, Effect>>> = {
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
  bucket: "handle",
};

interface Warner {
  readonly warn?: (message: string) => void;
}

/**
 * @param owner the function that has got the options
 * @param hasResolver the handle resolves siblings, so its reads may write a value
 * @throws RequestError `bad-request`
 */
export function checkOptions(
  options: object,
  owner: Method | "client" | "bucket",
  platform: Warner,
  hasResolver: boolean = false,
): void {
  const [known, effect] = [KNOWN_OPTIONS[owner], EFFECTS[owner]];
  const where = owner === "client" ? "the client" : `${owner}()`;
  // `null` is usually a failed lookup, such as that of a user's id, and would select the keys of all users.
  const hasNullPrefix = Object(options).prefix === null && owner !== "deletePrefix";
  if (
    (hasNullPrefix && known.includes("prefix")) ||
    (effect === "select" && Object(options) !== options)
  )
    refuse(`Cannot use the prefix of ${where}: want a string; leave it out if you mean none`);
  if (effect === "store" && /string|number/.test(typeof options))
    refuse(
      `Cannot use a ${typeof options} as the options of ${where}: pass a TTL as { ttl: "5m" }`,
    );
  if (typeof options !== "object") return;
  for (const name in options) {
    if (name === "metadata") checkMetadata(Reflect.get(options, name), platform);
    if (known.includes(name) || Reflect.get(options, name) === undefined) continue;
    if ("kind" in options && ENTRY.includes(name)) continue;
    if (known === READ && VALUE.includes(name) && (hasResolver || "resolve" in options)) continue;
    // The result of a write may be passed on for its context.
    const isOfResult = name === "etag" && "context" in options;
    if (effect && !isOfResult) refuse(lostOptionMistake(name, options, known, effect, where));
    platform.warn?.(`the option "${name}" of ${where} has no effect`);
  }
}

/** @param mistake "" for none */
function refuse(mistake: string): void {
  if (mistake !== "") throw new RequestError("bad-request", mistake);
}

function checkMetadata(metadata: object | undefined, platform: Warner): void {
  if (!metadata) return;
  if (Symbol.iterator in Object(metadata))
    refuse(`Cannot use this ${classOf(metadata)} as metadata: want a plain object`);
  for (const [name, value] of Object.entries(metadata)) {
    if (/[A-Z]/.test(name)) platform.warn?.(`the metadata "${name}" is read back in lower case`);
    if (lacksText(value))
      platform.warn?.(
        `the metadata "${name}" is no string, and will not be read back as it is; use JSON.stringify, or omit it`,
      );
  }
}
