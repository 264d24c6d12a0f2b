/**
 * The REST API as plain calls, for programs that show what they get: the command line and the
 * dashboard. Applications take `HutchClient`, which stands on the same `Calls`.
 *
 * Several addresses are tried in turn: a request goes to the next one only when there was no
 * response. That is safe for writes too, as each carries an `Idempotency-Key`: when the first node
 * did the write and its response was lost, the second returns the first one's result (in a cluster)
 * or does the same write (a single node has no peers to ask).
 *
 * The function that sends requests is injected, so the client runs in a browser, in a worker and
 * against an application in memory.
 */

import { assert } from "../base/assert.ts";
import type { ErrorCode } from "../base/errors.ts";
import { HutchError } from "../base/errors.ts";
import type { SiblingJson } from "../base/encoding/sibling-json.ts";
import { takeBody, takeBytes } from "./values/arguments.ts";
import { checkOptions } from "./values/known-options.ts";
import { Calls, type WatchedLines } from "./operations/calls.ts";
import { Incoming } from "./operations/download.ts";
import { listQuery, type PageJson } from "./wire/listing.ts";
import { AddressCheck } from "./transport/address-check.ts";
import { PROBE_MS } from "./transport/probe.ts";
import { NodePool } from "./transport/node-pool.ts";
import {
  factsOf,
  readJson,
  readPresence,
  readRawEntry,
  readStream,
  readWritten,
} from "./wire/readings.ts";
import { isPassing } from "./transport/retry.ts";
import { Transport } from "./transport/transport.ts";
import type {
  DownloadOptions,
  PageOptions,
  UploadOptions,
  WriteOptions as BucketWriteOptions,
  Written as BucketWritten,
} from "./values/types.ts";
import { UPLOAD_SILENT_MS, Upload, type UploadSource } from "./operations/upload.ts";
import type { WatchLine } from "./operations/watching.ts";
import { IS_WORKERD, webPlatform } from "./platform/web-platform.ts";
import { type Send, type WireRequest, bucketPath, keyPath, writeHeaders } from "./wire/wire.ts";

export { keyPath };
export type { Send };

export interface ClientOptions {
  /** Base addresses such as `http://127.0.0.1:7001`, tried in turn. At least one. */
  readonly urls: readonly string[];
  readonly send: Send;
  /** A fresh value for each write: at most 64 characters, never used twice. */
  readonly newIdempotencyKey?: () => string;
  /** `false` for a program that compares the clusters of its addresses by itself. */
  readonly checksAddresses?: boolean;
}

/** A write without a context replaces the current value, unless the bucket says otherwise. */
export type WriteOptions = Omit<
  BucketWriteOptions,
  "timeoutMs" | "signal" | "ifMatch" | "ifNoneMatch"
>;

export type Written = Pick<BucketWritten, "context" | "acks">;

/** One of several concurrent values. */
export type SiblingAnswer = SiblingJson & { readonly dot: string; readonly hlc: string };

export type Reading =
  | { readonly kind: "absent"; readonly context: string }
  | {
      readonly kind: "value";
      readonly value: Uint8Array;
      readonly context: string;
      readonly contentType: string;
      readonly etag: string;
      readonly expiresAt: string;
    }
  | {
      readonly kind: "siblings";
      readonly context: string;
      readonly siblings: readonly SiblingAnswer[];
    };

export interface ListOptions extends Omit<PageOptions, "prefix" | "timeoutMs" | "values"> {
  readonly prefix?: string | Uint8Array | undefined;
  readonly withValues?: boolean | undefined;
}

export interface ListAnswer extends PageJson {
  readonly prefixes?: readonly string[];
  readonly complete: boolean;
}

export interface ImportAnswer {
  readonly imported: number;
  readonly failed: number;
  /** Records that were left out because their expiry has passed. */
  readonly expired?: number;
  readonly errors: readonly {
    readonly line: number;
    readonly code: string;
    readonly detail: string;
  }[];
}

/** It also matches some plain values. */
const PATCH = /\bpatch\b/;

const METHOD_NAMES = { PUT: "put", PATCH: "patch", DELETE: "delete" } as const;

export class Client {
  readonly #calls: Calls;

  constructor({ urls, checksAddresses = true, ...given }: ClientOptions) {
    const platform = { ...webPlatform, ...given };
    const pool = new NodePool(urls, "sticky");
    const how = { retries: urls.length - 1, isRetryingProblems: false, timeoutMs: 0 };
    const isChecked = checksAddresses && urls.length > 1 && !IS_WORKERD;
    const addressCheck = isChecked ? new AddressCheck(platform, urls, PROBE_MS) : undefined;
    const transport = new Transport({
      platform,
      pool,
      addressCheck,
      ...how,
      concurrency: Infinity,
    });
    this.#calls = new Calls({ transport });
  }

  /** The value of a key, its siblings, or that it is absent. */
  async get(bucket: string, key: string, consistency?: string): Promise<Reading> {
    const headers = { "X-Consistency": consistency };
    return this.exchange({ method: "GET", path: keyPath(bucket, key), headers }, readReading);
  }

  /** Writes a value; with `context` it replaces exactly the versions that the context covers. */
  async put(
    bucket: string,
    key: string | Uint8Array,
    value: Uint8Array,
    options: WriteOptions = {},
  ): Promise<Written> {
    const contentType = options.contentType || "application/octet-stream";
    const request = this.#write("PUT", bucket, key, { ...options, contentType });
    return this.exchange({ ...request, body: await takeBody(value) }, readAcks);
  }

  /** Like `put`, for a value that is streamed. */
  async upload(
    bucket: string,
    key: string | Uint8Array,
    source: UploadSource,
    options: WriteOptions & Pick<UploadOptions, "onProgress"> = {},
  ): Promise<Written> {
    const body = new Upload(takeBytes(source) ?? source, this.#calls.platform, options.onProgress);
    const call = { timeoutMs: UPLOAD_SILENT_MS };
    try {
      const request = { ...this.#write("PUT", bucket, key, options), body };
      return await this.#calls.any(request, true, call, readAcks);
    } catch (thrown) {
      throw body.reasonFor(thrown, "a file");
    }
  }

  /** Like `get`, with the value as a stream. */
  async download(
    bucket: string,
    key: string | Uint8Array,
    options: Omit<DownloadOptions, "range" | "timeoutMs"> = {},
  ): Promise<Incoming | Exclude<Reading, { readonly kind: "value" }>> {
    const begun = await this.#calls.download(bucket, key, options);
    if (begun instanceof Incoming) return begun;
    const reading = await readReading(begun);
    assert(reading.kind !== "value", "a value is on its way");
    return reading;
  }

  /** Applies `change` to a CRDT, and returns the new value. */
  async patch(
    bucket: string,
    key: string,
    change: string,
    options: WriteOptions = {},
  ): Promise<Reading> {
    const contentType = "application/json";
    const request = this.#write("PATCH", bucket, key, { ...options, contentType });
    return this.exchange({ ...request, body: change }, readReading);
  }

  /** Extends the life of a key to `ttl`. `expiresAt` is `null` for a key that is absent or never expires. */
  touch(
    bucket: string,
    key: string,
    { ttl, consistency }: Pick<WriteOptions, "ttl" | "consistency"> = {},
  ): Promise<{ readonly isThere: boolean; readonly expiresAt: string | null }> {
    return this.#calls.touch(bucket, key, ttl, { consistency }, async (response) => ({
      isThere: await readPresence(response),
      expiresAt: response.headers.get("X-Expires-At"),
    }));
  }

  /** Deletes a key; an absent key is no error. */
  async delete(
    bucket: string,
    key: string | Uint8Array,
    options: WriteOptions = {},
  ): Promise<Written> {
    return this.exchange(this.#write("DELETE", bucket, key, options), readAcks);
  }

  /** One page of keys in byte order. */
  async list(bucket: string, options: ListOptions = {}): Promise<ListAnswer> {
    const { consistency, withValues = false, signal } = options;
    checkOptions(options, "list", {});
    const request = {
      method: "GET",
      path: bucketPath("kv", bucket),
      query: listQuery(options, withValues),
      headers: { "X-Consistency": consistency },
    } as const;
    // The response comes from our own server, and its OpenAPI document defines the fields.
    return (await this.exchange(request, readJson, signal)) as ListAnswer;
  }

  /** Yields changes while it is iterated, and fails over to another node when one dies. */
  watch(bucket: string, options: WatchedLines = {}): AsyncGenerator<WatchLine, void, undefined> {
    return this.#calls.watch(bucket, options);
  }

  /**
   * Sends lines of NDJSON. `merge` takes only exported lines, `write` only lines with `key` and
   * `value`.
   *
   * Throws if lines failed with a transient error. Sending all of them again is idempotent, unless one is a patch.
   */
  async importLines(
    bucket: string,
    lines: string,
    mode?: "merge" | "write",
  ): Promise<ImportAnswer> {
    const answer = await this.importOnce(bucket, lines, mode);
    const passing = answer.errors.find(({ code }) => isPassing(code));
    if (passing === undefined) return answer;
    throw new HutchError(passing.code as ErrorCode, `line ${passing.line}: ${passing.detail}`, {
      retry: PATCH.test(lines) ? "no" : "safe",
    });
  }

  /** As `importLines`, but transient errors of lines are in the response too. */
  async importOnce(bucket: string, lines: string, mode?: "merge" | "write"): Promise<ImportAnswer> {
    // The request may go on to another address. Plain values need no key for that, which costs a record for each.
    const idempotencyKey = PATCH.test(lines) ? this.#calls.idempotencyKey() : undefined;
    const request = {
      method: "POST",
      path: bucketPath("import", bucket),
      query: { mode },
      headers: { "Content-Type": "application/x-ndjson", "Idempotency-Key": idempotencyKey },
      hasNewKey: idempotencyKey !== undefined,
      body: lines,
    } as const;
    return (await this.exchange(request, readJson)) as ImportAnswer;
  }

  /** All keys after `after` with their whole state, as lines of NDJSON. */
  async export(bucket: string, after?: Uint8Array): Promise<ReadableStream<Uint8Array>> {
    const path = bucketPath("export", bucket);
    return this.exchange({ method: "GET", path, query: { after } }, readStream);
  }

  /** Any other JSON response of the admin API, such as `/v1/cluster`. */
  json(path: string, signal?: AbortSignal): Promise<unknown> {
    return this.exchange({ method: "GET", path }, readJson, signal);
  }

  /** The body of a long response, such as the events of `/v1/admin/live`. */
  stream(path: string, accept: string, signal?: AbortSignal): Promise<ReadableStream<Uint8Array>> {
    return this.exchange({ method: "GET", path, headers: { Accept: accept } }, readStream, signal);
  }

  /** Starts an admin operation, such as `/v1/admin/repair`, and returns its JSON response. */
  post(path: string, body?: unknown): Promise<unknown> {
    return this.ask("POST", path, body);
  }

  /** Returns the JSON response to any request that is safe to retry; `undefined` if it has no body. */
  ask(method: "POST" | "PATCH" | "DELETE", path: string, body?: unknown): Promise<unknown> {
    const json = body !== undefined && {
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(body),
    };
    return this.exchange({ method, path, ...json }, async (response) =>
      response.status === 204 ? undefined : readJson(response),
    );
  }

  /** The name of the node that responds. */
  nodeName(): Promise<string> {
    const readName = async (response: Response): Promise<string> => {
      await readJson(response);
      return response.headers.get("X-Node") ?? "";
    };
    return this.exchange({ method: "GET", path: "/v1/cluster" }, readName);
  }

  /**
   * Sends any request, and returns the response of the first address that responds.
   *
   * @param read extracts the result from any response, and throws the error of a problem document
   */
  exchange<Answer>(
    request: WireRequest,
    read: (response: Response) => Promise<Answer>,
    signal?: AbortSignal,
  ): Promise<Answer> {
    return this.#calls.any(request, request.method !== "GET", { signal }, read);
  }

  #write(
    method: "PUT" | "PATCH" | "DELETE",
    bucket: string,
    key: string | Uint8Array,
    options: WriteOptions,
  ): WireRequest {
    checkOptions(options, METHOD_NAMES[method], {});
    const idempotencyKey = this.#calls.idempotencyKey(options.idempotencyKey);
    const headers = writeHeaders({ ...options, idempotencyKey });
    return {
      method,
      path: keyPath(bucket, key),
      headers,
      hasNewKey: !options.idempotencyKey,
    };
  }
}

async function readReading(response: Response): Promise<Reading> {
  const raw = await readRawEntry(response);
  if (raw.kind === "absent") return { kind: raw.kind, context: raw.context };
  const { context, contentType, etag, expiresAt = "" } = factsOf(raw.headers);
  // The OpenAPI document defines the fields.
  if (raw.kind === "siblings")
    return { kind: raw.kind, context, siblings: raw.siblings as readonly SiblingAnswer[] };
  return { kind: raw.kind, value: raw.bytes, context, contentType, etag, expiresAt };
}

async function readAcks(response: Response): Promise<Written> {
  const { context, acks } = await readWritten(response, "");
  return { context, acks };
}
