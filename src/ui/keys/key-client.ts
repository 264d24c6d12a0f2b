/**
 * The requests of the key views: listings, one key with all its siblings, writes with the context
 * that was read, `explain`.
 *
 * A key is read as an envelope, also where it has one value: so its bytes are data from the first
 * to the last, and nothing of them is ever a document of its own.
 */
import type { WriteOptions } from "../../client/client.ts";
import { decodeContent } from "../../client/content-encoding.ts";
import type { SiblingJson } from "../../base/sibling-json.ts";
import { bytesOf, listIn, readWritten } from "../../client/readings.ts";
import { webPlatform } from "../../client/web-platform.ts";
import { keyPath, problemOf, writeHeaders } from "../../client/wire.ts";
import { client, getJson } from "../api.ts";
import type { StoredKey } from "./stored-key.ts";

export const LEVELS = ["ONE", "QUORUM", "ALL"] as const;
export type Level = (typeof LEVELS)[number];

/** A response above this is not read; the value can still be downloaded. */
export const ENVELOPE_BYTES_MAX = 8 * 1024 * 1024;
const SIBLINGS_TYPE = "application/vnd.hutch.siblings+json";

export interface Sibling {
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
  | { readonly kind: "too-large"; readonly sizeBytes: number };

export const contextOf = (reading: KeyReading): string =>
  reading.kind === "too-large" ? "" : reading.context;

export interface NewValue extends Omit<WriteOptions, "consistency"> {
  /** As they are to be stored. */
  readonly bytes: Uint8Array;
}

export interface BucketFacts {
  readonly name: string;
  /** Set for a cache, whose keys cannot be listed; `null` for other buckets. */
  readonly cache?: object | null;
}

export async function bucketsThere(signal: AbortSignal): Promise<readonly BucketFacts[]> {
  return (await getJson<{ buckets: readonly BucketFacts[] }>("/v1/buckets", signal)).buckets;
}

async function readingOf(answer: Response): Promise<KeyReading> {
  const header = (name: string): string => answer.headers.get(name) ?? "";
  if (!answer.ok) {
    const problem = await problemOf(answer);
    if (problem.code !== "key-not-found") throw problem;
    // The response for a deleted key has its context, so that a write can follow.
    const isDeleted = header("X-Tombstone") === "true";
    return { kind: "absent", context: problem.context, isDeleted };
  }
  const sizeBytes = Number(header("Content-Length"));
  if (sizeBytes > ENVELOPE_BYTES_MAX) {
    await answer.body?.cancel();
    return { kind: "too-large", sizeBytes };
  }
  const siblings = listIn<SiblingJson>(await answer.json(), "siblings");
  const large = siblings.find((sibling) => sibling.large === true);
  if (large !== undefined) return { kind: "too-large", sizeBytes: large.size ?? 0 };
  return {
    kind: "found",
    context: header("X-Causal-Context"),
    siblings: await Promise.all(siblings.map(siblingOf)),
    etag: header("ETag"),
    replies: header("X-Replies"),
    node: header("X-Node"),
  };
}

async function siblingOf(json: SiblingJson): Promise<Sibling> {
  const { dot = "", hlc = "", contentType = "", contentEncoding = "", meta = {} } = json;
  const bytes = bytesOf(json, 200);
  return {
    dot,
    wallMs: Number.parseInt(hlc, 10),
    isDeleted: json.deleted === true,
    isMerged: json.merged === true,
    bytes,
    content: await decodeContent(bytes, contentEncoding).catch(() => undefined),
    contentType,
    contentEncoding,
    meta: Object.entries(meta),
    expiresAt: json.expiresAt ?? undefined,
  };
}

/** One key of a bucket, with the requests that the views make for it. The write methods return `X-Acks`. */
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

  read(level: Level, signal: AbortSignal): Promise<KeyReading> {
    const headers = { Accept: SIBLINGS_TYPE, "X-Consistency": level };
    return client.exchange({ method: "GET", path: this.path, headers }, readingOf, signal);
  }

  async put({ bytes, ...options }: NewValue, level: Level): Promise<string> {
    const levelled = { ...options, consistency: level };
    return (await client.put(this.bucket, this.#name, bytes, levelled)).acks;
  }

  /** Applies a CRDT update, given as JSON. */
  async patch(change: string, level: Level): Promise<string> {
    const idempotencyKey = webPlatform.newIdempotencyKey();
    const options = { contentType: "application/json", consistency: level, idempotencyKey };
    const headers = { ...writeHeaders(options), Prefer: "return=minimal" };
    const request = { method: "PATCH", path: this.path, headers, body: change } as const;
    return (await client.exchange(request, (answer) => readWritten(answer, ""))).acks;
  }

  /** Deletes the versions that the context covers. */
  async delete(context: string, level: Level): Promise<string> {
    return (await client.delete(this.bucket, this.#name, { context, consistency: level })).acks;
  }
}
