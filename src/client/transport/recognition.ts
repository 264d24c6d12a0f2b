/**
 * Finds out whether a bucket recognises the repeat of a write by its idempotency key. A cache does not, so it would
 * count a repeated increment twice, and refuse a conditional write because of its own first attempt.
 *
 * Invariant: after an unknown outcome, a write is sent again only if it has the same result twice, or if its buckets
 * are known not to be caches. A recent write on a disk shows that. Otherwise a node is asked. The runtime is kept from
 * resending any other write by itself (`Platform.preventResend`).
 */
import { bucketNameMistake } from "../../base/bucket-name.ts";
import { RequestError } from "../values/errors.ts";
import { RecentMap } from "../values/recent-map.ts";
import { readJson } from "../wire/readings.ts";
import { type Changes, type WireRequest, bucketPath } from "../wire/wire.ts";
import type { Platform } from "../platform/platform.ts";
import type { TransportCall } from "./running-call.ts";

/** A bucket can be deleted and become a cache, so its kind counts as known only this long. */
const KNOWN_MS = 10_000;
/** The buckets of one batch that the nodes are asked about. A batch with more is not repeated. */
const ASKED_MAX = 16;
/** A strong key that has moved knows the idempotency keys of so many writes (docs/reference/guarantees.md). */
const STRONG_WRITES_MAX = 8;
/** A question waits in the queue of reads, because its write keeps a slot in that of writes. It may be hedged. */
const QUESTION = { isWrite: false, isSmall: true, kind: "read" } as const;
/** An import without records stores no key, so all questions may have the same. */
export const QUESTION_KEY: string = "hutch-question";
const BUCKET_IN_PATH = /^\/v1\/(?:kv|kv64|import)\/([^/]+)/;

type Run = (
  request: WireRequest,
  call: TransportCall,
  read: typeof takesIdempotencyKey,
) => Promise<boolean>;

export class Recognition {
  readonly #platform: Platform;
  readonly #run: Run;
  /** The buckets that are no caches, and when that was last seen. */
  #durable = new RecentMap<{ atMs: number; writesMax: number }>();

  /** @param run sends a request through the transport */
  constructor(platform: Platform, run: Run) {
    this.#platform = platform;
    this.#run = run;
  }

  /** @param headers of the response to a write */
  note(bucket: string, headers: Headers): void {
    const acks = headers.get("X-Acks");
    if (acks === null) return;
    if (!/durable=[1-9]/.test(acks)) return this.#durable.delete(bucket);
    this.#confirm(bucket, headers.has("X-Fencing-Token") ? STRONG_WRITES_MAX : Infinity);
  }

  #confirm(bucket: string, writesMax: number): void {
    const [known, atMs] = [this.#durable.get(bucket), this.#platform.nowMs()];
    if (!known) return this.#durable.set(bucket, { atMs, writesMax });
    known.atMs = atMs;
    known.writesMax = writesMax;
  }

  /** Call this when a bucket may have changed its kind. */
  clear(): void {
    this.#durable = new RecentMap();
  }

  /** The latest writes of a key whose repeats the bucket recognised when it last stored one on a disk; else 0. */
  writesMax(bucket: string): number {
    return this.#durable.get(bucket)?.writesMax ?? 0;
  }

  isKnown(bucket: string): boolean {
    return this.#platform.nowMs() - (this.#durable.get(bucket)?.atMs ?? -Infinity) < KNOWN_MS;
  }

  /** Whether a repeat of the write is known to do no harm. */
  isRepeatable(request: WireRequest): boolean {
    const changes = changesOf(request);
    return !changes || !!changes.buckets?.every((bucket) => this.isKnown(String(bucket)));
  }

  /** Asks about the buckets that are not known. Without an answer, it returns `undefined`. */
  async holdsFor(
    { buckets, authorization }: Changes,
    call: Pick<TransportCall, "timeoutMs" | "signal">,
  ): Promise<boolean | undefined> {
    const unknown = [...new Set(buckets)].filter((bucket) => !this.isKnown(String(bucket)));
    if (!buckets || unknown.length > ASKED_MAX) return undefined;
    const answers = await Promise.all(
      unknown.map(async (bucket) => {
        if (typeof bucket !== "string" || bucketNameMistake(bucket) !== "") return false;
        const holds = await this.#ask(bucket, authorization, { ...call, ...QUESTION });
        if (holds) this.#confirm(bucket, this.writesMax(bucket));
        return holds;
      }),
    );
    call.signal?.throwIfAborted();
    return answers.includes(false) ? false : answers.every(Boolean) || undefined;
  }

  /**
   * Sends an empty import, whose idempotency key only a cache ignores. The bucket's properties would need a token that
   * may read, and their size waits for a node that hangs.
   */
  #ask(
    bucket: string,
    authorization: string | undefined,
    call: TransportCall,
  ): Promise<boolean | undefined> {
    const headers = {
      Authorization: authorization,
      "Content-Type": "application/x-ndjson",
      "Idempotency-Key": QUESTION_KEY,
    };
    const request = {
      method: "POST",
      path: bucketPath("import", bucket),
      headers,
      body: "\n",
    } as const;
    // The caller reports the failure of its write instead.
    return this.#run(request, call, takesIdempotencyKey).catch(() => undefined);
  }
}

/** Reads the response to an import that had an idempotency key. */
export async function takesIdempotencyKey(response: Response): Promise<boolean> {
  await readJson(response);
  return !response.headers.get("X-Ignored")?.includes("idempotency-key");
}

/** Returns `undefined` for a request whose repeat needs no recognition. */
export function changesOf(request: WireRequest): Changes | undefined {
  if (request.changes) return request.changes();
  const { method, path, headers = {}, bucket = BUCKET_IN_PATH.exec(path)?.[1] } = request;
  // In a cache, a context is a condition.
  const isOverwrite =
    (method === "PUT" || method === "DELETE") &&
    !(headers["If-Match"] || headers["If-None-Match"] || headers["X-Causal-Context"]);
  // A cache refuses this level.
  const isStrong = headers["X-Consistency"] === "STRONG";
  const isKeyed = bucket !== undefined && headers["Idempotency-Key"];
  return isKeyed && !isOverwrite && !isStrong ? { buckets: [bucket] } : undefined;
}

/** The advice for a write that no idempotency key makes safe to repeat. */
export const READ_ADVICE: string =
  "; the write may have been applied, so read before you repeat it";

export function unrecognisedError(error: RequestError): RequestError {
  return new RequestError(
    "write-indeterminate",
    `${error.message}; a cache recognises no repeat${READ_ADVICE}`,
    { requestId: error.requestId, retry: "no", cause: error },
  );
}
