/**
 * The requests of the key views: listings, one key with all its siblings, writes on the condition
 * that the key is as it was read, `explain`.
 *
 * A HEAD request comes first, so that opening a key does not transfer a large value. Other values
 * are read as an envelope, so their bytes are never a document of their own.
 */
import { EMPTY_BYTES, utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";
import { decodeContent } from "../../client/values/content-encoding.ts";
import type { WriteOptions, Written } from "../../client/values/types.ts";
import type { SiblingJson } from "../../base/encoding/sibling-json.ts";
import { etagIn, ifVersion } from "../../client/wire/etags.ts";
import { bytesOf, listIn, readWritten } from "../../client/wire/readings.ts";
import { keyPath, problemOf, writeHeaders } from "../../client/wire/wire.ts";
import { client, getJson } from "../api.ts";
import type { BucketFacts } from "../buckets/bucket-facts.ts";
import { type Attempt, firstAttempt } from "./attempts.ts";
import { type StoredKey, labelOf } from "./stored-key.ts";

/** The empty level is not sent, so the bucket's own level applies. */
export const LEVELS = [["", "bucket default"], "ONE", "QUORUM", "ALL", "STRONG"] as const;
export type Level = "" | Extract<(typeof LEVELS)[number], string>;

const consistencyOf = (level: Level): { consistency?: string } =>
  level === "" ? {} : { consistency: level };

/** A larger value is not transferred when its key is opened. */
const LOADED_BYTES_MAX = 1024 * 1024;
/** An envelope of siblings is not read beyond this size. */
const ENVELOPE_BYTES_MAX = 8 * 1024 * 1024;
const META_PREFIX = "x-meta-";
const SIBLINGS_TYPE = "application/vnd.hutch.siblings+json";

/** A value that has not been transferred. */
export interface Unloaded {
  readonly sizeBytes: number;
  /** Returns exactly the version that was read, or fails. */
  readonly path: string;
}

export interface Sibling {
  /** Set for a large value, whose `bytes` are then empty. */
  readonly unloaded?: Unloaded;
  /** Empty if the response does not report it. */
  readonly dot: string;
  readonly wallMs: number;
  readonly isDeleted: boolean;
  /** Whether the value is a CRDT, which is changed by partial updates. */
  readonly isMerged: boolean;
  /** As they are stored. */
  readonly bytes: Uint8Array;
  /** Without their content encoding; `undefined` where this browser cannot undo it. */
  readonly content: Uint8Array | undefined;
  readonly contentType: string;
  readonly contentEncoding: string;
  readonly meta: readonly (readonly [name: string, value: string])[];
  readonly expiresAt: string | undefined;
}

export type KeyReading =
  | {
      readonly kind: "found";
      readonly context: string;
      readonly etag: string;
      readonly siblings: readonly Sibling[];
      readonly replies: string;
      readonly node: string;
    }
  | { readonly kind: "absent"; readonly context: string; readonly isDeleted: boolean }
  | { readonly kind: "too-large"; readonly context: string; readonly etag: string };

export type Found = Extract<KeyReading, { kind: "found" }>;

/** The state of a key that a write replaces. */
export type Version =
  | { readonly kind: "absent"; readonly context: string }
  | { readonly kind: "found" | "too-large"; readonly context: string; readonly etag: string };

export function isSameVersion(one: Version, other: Version): boolean {
  if (one.kind === "absent" || other.kind === "absent") return one.kind === other.kind;
  return one.etag === other.etag;
}

export type Condition = Pick<WriteOptions, "context" | "ifMatch" | "ifNoneMatch">;

export type Expiry = Pick<WriteOptions, "ttl" | "expiresAt">;

/** An update of a CRDT. */
export interface Change extends Expiry {
  readonly json: string;
}

/** Whether the update is a whole value. */
export function isReplacement(json: string): boolean {
  return "replace" in Object(attempt(SyntaxError, () => JSON.parse(json)));
}

export interface NewValue extends Omit<WriteOptions, "consistency" | "timeoutMs" | "signal"> {
  /** As they are to be stored. */
  readonly bytes: Uint8Array;
}

export async function bucketsThere(signal: AbortSignal): Promise<readonly BucketFacts[]> {
  return (await getJson<{ buckets: readonly BucketFacts[] }>("/v1/buckets", signal)).buckets;
}

/** Returns the path of one version of the key. */
type PathOf = (version: Readonly<Record<string, string>>) => string;

async function readingOf(answer: Response, pathOf: PathOf): Promise<KeyReading> {
  const header = (name: string): string => answer.headers.get(name) ?? "";
  if (!answer.ok) {
    const problem = await problemOf(answer);
    if (problem.code !== "key-not-found") throw problem;
    // The response for an absent key has a context, so that a write can follow.
    const isDeleted = header("X-Tombstone") === "true";
    return { kind: "absent", context: problem.context, isDeleted };
  }
  const envelope = await boundedText(answer);
  if (envelope === undefined)
    return { kind: "too-large", context: header("X-Causal-Context"), etag: etagIn(answer.headers) };
  const siblings = listIn<SiblingJson>(JSON.parse(envelope), "siblings");
  return found(answer, await Promise.all(siblings.map((json) => siblingOf(json, pathOf))));
}

/** Returns `undefined` above `ENVELOPE_BYTES_MAX`. A long envelope does not state its length. */
async function boundedText({ body }: Response): Promise<string | undefined> {
  const reader = body!.getReader();
  const decoder = new TextDecoder();
  let text = "";
  for (let sizeBytes = 0; sizeBytes <= ENVELOPE_BYTES_MAX;) {
    const { done, value } = await reader.read();
    if (done) return text;
    sizeBytes += value.length;
    text += decoder.decode(value, { stream: true });
  }
  await reader.cancel();
  return undefined;
}

/** Describes a single large value from the response to HEAD; `undefined` for any other response. */
function largeReadingOf(answer: Response, pathOf: PathOf): KeyReading | undefined {
  const header = (name: string): string => answer.headers.get(name) ?? "";
  const sizeBytes = Number(header("Content-Length"));
  if (answer.status !== 200 || sizeBytes <= LOADED_BYTES_MAX) return undefined;
  const meta = [...answer.headers]
    .filter(([name]) => name.startsWith(META_PREFIX))
    .map(([name, value]) => [name.slice(META_PREFIX.length), headerText(value)] as const);
  const sibling = {
    unloaded: { sizeBytes, path: pathOf({ "if-match": etagIn(answer.headers) }) },
    dot: "",
    wallMs: Date.parse(header("Last-Modified")),
    isDeleted: false,
    isMerged: false,
    bytes: EMPTY_BYTES,
    content: undefined,
    contentType: header("Content-Type"),
    contentEncoding: header("X-Stored-Encoding"),
    meta,
    expiresAt: header("X-Expires-At") || undefined,
  };
  return found(answer, [sibling]);
}

/** A browser reports each byte of a header as one character. */
const headerText = (value: string): string =>
  utf8Text(Uint8Array.from(value, (character) => character.charCodeAt(0))) ?? value;

function found({ headers }: Response, siblings: readonly Sibling[]): KeyReading {
  const header = (name: string): string => headers.get(name) ?? "";
  return {
    kind: "found",
    context: header("X-Causal-Context"),
    siblings,
    etag: etagIn(headers),
    replies: header("X-Replies"),
    node: header("X-Node"),
  };
}

async function siblingOf(json: SiblingJson, pathOf: PathOf): Promise<Sibling> {
  const { dot = "", hlc = "", contentType = "", contentEncoding = "", meta = {} } = json;
  const isLarge = json.large === true;
  const bytes = isLarge ? EMPTY_BYTES : bytesOf(json, 200);
  return {
    ...(isLarge && { unloaded: { sizeBytes: json.size ?? 0, path: pathOf({ dot }) } }),
    dot,
    wallMs: Number.parseInt(hlc, 10),
    isDeleted: json.deleted === true,
    isMerged: json.merged === true,
    bytes,
    content: isLarge
      ? undefined
      : await decodeContent(bytes, contentEncoding).catch(() => undefined),
    contentType,
    contentEncoding,
    meta: Object.entries(meta),
    expiresAt: json.expiresAt ?? undefined,
  };
}

/** One key of a bucket, with the requests that the views make for it. */
export class KeyOfBucket {
  readonly bucket: string;
  readonly key: StoredKey;
  /** A key that cannot be written as text in a URL is addressed by its bytes. */
  readonly #name: string | Uint8Array;

  constructor(bucket: string, key: StoredKey) {
    this.bucket = bucket;
    this.key = key;
    this.#name = key.text?.isWellFormed() === true ? key.text : key.bytes;
  }

  get path(): string {
    return keyPath(this.bucket, this.#name);
  }

  async read(level: Level, signal: AbortSignal): Promise<KeyReading> {
    const { path } = this;
    const pathOf: PathOf = (version) =>
      `${path}?${new URLSearchParams({ ...version, ...consistencyOf(level) })}`;
    const headers = level === "" ? {} : { "X-Consistency": level };
    // A failed HEAD has no problem document, so the GET below reports the error.
    const large = await client
      .exchange(
        { method: "HEAD", path, headers },
        async (answer) => largeReadingOf(answer, pathOf),
        signal,
      )
      .catch(() => undefined);
    if (large !== undefined) return large;
    const get = { method: "GET", path, headers: { ...headers, Accept: SIBLINGS_TYPE } } as const;
    return client.exchange(get, (answer) => readingOf(answer, pathOf), signal);
  }

  /**
   * A context alone is not enough: an `lww` bucket ignores it, and it does not notice an expiry.
   *
   * @throws RequestError if a proxy has removed the ETag
   */
  conditionOn(version: Version): Condition {
    const { context } = version;
    if (version.kind === "absent") return { context, ifNoneMatch: "*" };
    return { context, ...ifVersion({ key: labelOf(this.key), etag: version.etag, context }) };
  }

  put({ bytes, ...options }: NewValue, level: Level, sent = firstAttempt()): Promise<Written> {
    const contentType = options.contentType || "application/octet-stream";
    return this.#write("PUT", { ...options, contentType }, level, sent, bytes);
  }

  /**
   * An update merges with other updates, but brings back no key that is gone. A whole value replaces only the
   * version `base`.
   */
  patch(change: Change, base: Version, level: Level, sent = firstAttempt()): Promise<Written> {
    const { json, ...expiry } = change;
    const condition = isReplacement(json)
      ? { ...this.conditionOn(base), context: "" }
      : { ifMatch: "*" };
    const options = { contentType: "application/json", ...expiry, ...condition };
    return this.#write("PATCH", options, level, sent, json);
  }

  delete(condition: Condition, level: Level): Promise<Written> {
    return this.#write("DELETE", condition, level, firstAttempt());
  }

  #write(
    method: "PUT" | "PATCH" | "DELETE",
    options: WriteOptions,
    level: Level,
    { idempotencyKey, isFirst }: Attempt,
    body?: Uint8Array | string,
  ): Promise<Written> {
    const headers = {
      ...writeHeaders({ ...options, ...consistencyOf(level), idempotencyKey }),
      ...(method === "PATCH" && { Prefer: "return=minimal" }),
    };
    const request = {
      method,
      path: this.path,
      headers,
      hasNewKey: isFirst,
      ...(body !== undefined && { body }),
    };
    return client.exchange(request, (answer) => readWritten(answer, ""));
  }
}
