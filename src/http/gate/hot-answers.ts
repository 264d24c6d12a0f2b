/**
 * A cache of the responses to hot plain GETs, complete except for the request id.
 *
 *   a URL is requested three times with one freshness -> its response is cached -> reused while `KeyApi.isFresh`
 *
 * A plain request has no query and no header that changes the response; all others take the normal
 * path. Nothing here can be stale: the node moves a key's stamp in the turn in which a write
 * becomes visible (`cluster/local/replica/write-stamps.ts`), and a response is cached only if it was
 * produced without waiting. Measured with 100-byte values and 64 connections: 0.59x of a bare
 * handler without; 0.89x with it on 100 keys, 0.74x on 10,000.
 *
 * The response to a read with bounded staleness is cached in the same way, on any node. It serves
 * only requests with a bound, and only until its result is due for a refresh, which the normal path
 * then starts (`cluster/interface/clients/bounded-reads.ts`).
 *
 * Bounded by `ENTRIES_MAX` and `BYTES_MAX`; unused entries are evicted first. A full cache admits
 * one in `ADMISSION_INTERVAL` of the repeated responses.
 *
 * A change of bucket properties moves all stamps. A response is not cached if it belongs to a session, or if its value
 * is not durable yet, may expire or has siblings. A stopping node reuses none.
 */
import { REFRESH_SHARE } from "../../base/collections/recent-reads.ts";
import { SecondChanceCache } from "../../base/collections/second-chance.ts";
import { parseDurationMs } from "../../base/text/spellings.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import type { BoundedResult, ReadResult } from "../../quorum/operation.ts";
import type { KvApi } from "../api/kv-api.ts";
import type { RequestContext, RequestIds } from "../request/request-context.ts";
import { RequestHead } from "../request/request-head.ts";
import type { Access } from "./access.ts";
import type { HttpCounters, LevelCounters } from "../request/http-counters.ts";
import { cacheShareBytes } from "../../ports/memory-shares.ts";
import type { MemoryPressure } from "../../ports/memory.ts";

const ENTRIES_MAX = 16_384;
const BYTES_MAX = 16 * 1024 * 1024;
/** Larger values cost more to send than to find. */
const VALUE_BYTES_MAX = 4096;
/** The approximate size of a header block and a map entry. */
const ENTRY_BYTES = 1024;
const CANDIDATES = 16_384;
/**
 * A response is cached at this many sightings in a row in its slot. Uniform reads of a million keys repeat one in 60 by
 * chance, but only one in 3,700 twice.
 */
export const SIGHTINGS_MIN = 3;
/**
 * Random reads of more keys than fit often look repeated, and each would evict an entry that is as
 * likely to be read next. A hot key is repeated often enough to be admitted soon anyway.
 */
export const ADMISSION_INTERVAL = 16;
/** The only query of a cached response. */
const BOUND_QUERY = /^\?max-staleness=(\w+)$/;

interface HotAnswer {
  readonly freshness: number;
  /** `X-Request-Id` is set anew each time; the runtime copies them into the response. */
  readonly headers: Headers;
  readonly body: Uint8Array<ArrayBuffer>;
  /** The counters for such a response, which counts as one replica with one value. */
  readonly level: LevelCounters;
  /** Absent for a response that is exact until its key is written. */
  readonly bounded: BoundedResult | undefined;
  /** The staleness bound in the URL. */
  readonly urlBound: string | null;
  /** The current `X-Age` of `headers`; -1 for none. */
  ageMs: number;
}

export class HotAnswers {
  readonly #kv: KvApi;
  readonly #access: Access | undefined;
  readonly #counters: HttpCounters;
  readonly #requestIds: RequestIds;
  readonly #answers: SecondChanceCache<string, HotAnswer>;
  /** For each slot, a hash of the URL and the freshness of its last response, and how often that was seen. */
  readonly #candidates = new Int32Array(2 * CANDIDATES);
  /** The repeated responses that found the cache full since one was last admitted. */
  #waitedCount = 0;
  /** Most requests have the same bound as the one before. It is -1 if the text is invalid. */
  #lastBound = { text: "", ms: -1 };

  /** @param access absent if reads are unrestricted */
  constructor(
    kv: KvApi,
    counters: HttpCounters,
    requestIds: RequestIds,
    access: Access | undefined,
    memory: MemoryPressure | undefined,
  ) {
    const shareBytes = cacheShareBytes(memory, "hotResponses", BYTES_MAX);
    const bytesMax = Math.max(shareBytes, VALUE_BYTES_MAX + ENTRY_BYTES);
    this.#answers = new SecondChanceCache(bytesMax, ENTRIES_MAX);
    memory?.onShortage?.(() => this.#answers.clear());
    this.#kv = kv;
    this.#counters = counters;
    this.#requestIds = requestIds;
    this.#access = access;
  }

  /**
   * The cached response for this request, if it is a plain GET and the response is still fresh. The
   * URL, host included, is the one that the guard admitted when the response was cached.
   */
  find(request: Request, url: string): Response | undefined {
    if (this.#answers.count === 0) return undefined;
    const answer = request.method === "GET" ? this.#answers.get(url) : undefined;
    if (answer === undefined) return undefined;
    if (!this.#kv.keys.isFresh(answer.freshness)) {
      this.#answers.delete(url);
      return undefined;
    }
    const head = RequestHead.of(request.headers);
    if (!isPlain(head)) return undefined;
    // The shared cache serves only tokens that may read everything. The others take the normal
    // path.
    if (this.#access?.readsFreely(head) === false) return undefined;
    const bound = head.maxStaleness ?? answer.urlBound;
    const ageMs = bound === null ? -1 : (answer.bounded?.age.ms ?? 0);
    if (!this.#suits(answer, bound, ageMs)) return undefined;
    setAge(answer, Math.ceil(ageMs));
    const counters = this.#counters;
    counters.kv.read.ok.record(0); // well below the first bucket's bound
    counters.siblings.record(1);
    if (answer.bounded === undefined) {
      answer.level.operations.value++;
      answer.level.primary.value++;
    }
    answer.headers.set("X-Request-Id", this.#requestIds.next());
    return new Response(answer.body, { headers: answer.headers });
  }

  /** Whether a response of that age may serve a request with this staleness bound. */
  #suits({ bounded }: HotAnswer, bound: string | null, ageMs: number): boolean {
    if (bound === null) return bounded === undefined;
    if (bound !== this.#lastBound.text)
      this.#lastBound = { text: bound, ms: parseDurationMs(bound) ?? -1 };
    const expiresAtAgeMs = bounded?.expiresAtAgeMs ?? Infinity;
    return ageMs < Math.min(REFRESH_SHARE * this.#lastBound.ms, expiresAtAgeMs);
  }

  /** Called with every read whose result has a freshness; copies what it keeps. */
  offer(
    exchange: RequestContext,
    consistency: Consistency,
    result: ReadResult,
    headers: Record<string, string>,
    bounded?: BoundedResult,
  ): void {
    const { freshness } = bounded ?? result;
    const [only] = result.siblings;
    if (result.siblings.length !== 1 || only!.isDeleted || only!.large !== undefined) return;
    const body = only!.value;
    if (freshness < 0 || body.length > VALUE_BYTES_MAX) return;
    if (exchange.request.method !== "GET" || !isPlain(exchange.head)) return;
    const query = exchange.url.slice(exchange.pathEnd);
    const urlBound = bounded === undefined ? null : (BOUND_QUERY.exec(query)?.[1] ?? null);
    if (query !== "" && urlBound === null) return;
    // The result is being refreshed, or the request is one that the cache does not serve.
    if (bounded !== undefined && this.#holds(exchange.url, bounded)) return;
    if (!this.#isRepeated(exchange.url, freshness)) return;
    const bytes = body.length + ENTRY_BYTES;
    if (!this.#admits(bytes)) return;
    const answer: HotAnswer = {
      freshness,
      headers: new Headers(headers),
      body: new Uint8Array(body),
      level: this.#counters.levelOfReads(consistency),
      ...{ bounded, urlBound, ageMs: -1 },
    };
    this.#answers.set(exchange.url, answer, bytes);
  }

  #isRepeated(url: string, freshness: number): boolean {
    let hash = freshness | 0;
    for (let at = 0; at < url.length; at++) hash = Math.imul(hash ^ url.charCodeAt(at), 0x01000193);
    const candidates = this.#candidates;
    const slot = 2 * (freshness % CANDIDATES);
    const before = candidates[slot] === hash ? candidates[slot + 1]! : 0;
    candidates[slot] = hash;
    candidates[slot + 1] = Math.min(before + 1, SIGHTINGS_MIN);
    return before + 1 >= SIGHTINGS_MIN;
  }

  #holds(url: string, { result }: BoundedResult): boolean {
    const answer = this.#answers.get(url);
    return answer?.bounded?.result === result && this.#kv.keys.isFresh(answer.freshness);
  }

  #admits(bytes: number): boolean {
    if (this.#answers.hasSpaceFor(bytes)) return true;
    this.#waitedCount = (this.#waitedCount + 1) % ADMISSION_INTERVAL;
    return this.#waitedCount === 0;
  }
}

/** The headers that let a cache in front of the node keep the staleness bound and the expiry. */
export function ageHeaders(bounded: BoundedResult, ageMs = bounded.age.ms): Record<string, string> {
  const headers: Record<string, string> = { "X-Age": `${Math.ceil(ageMs)}ms` };
  const leftMs = Math.max(0, Math.floor(bounded.expiresAtAgeMs - ageMs));
  if (leftMs !== Infinity) headers["X-Expires-In"] = `${leftMs}ms`;
  return headers;
}

/** Updates the headers at most once in a millisecond. */
function setAge(answer: HotAnswer, ageMs: number): void {
  if (ageMs === answer.ageMs) return;
  const { headers, bounded } = answer;
  answer.ageMs = ageMs;
  if (ageMs < 0) headers.delete("X-Age");
  else if (bounded === undefined) headers.set("X-Age", "0ms");
  else for (const header of Object.entries(ageHeaders(bounded, ageMs))) headers.set(...header);
}

/** Any other GET requests something else, must be refused (as with several hosts), or is conditional. */
function isPlain({ isPlainRead, hasRareOptions, isChunked, accept, host }: RequestHead): boolean {
  if (hasRareOptions) return false;
  return isPlainRead && !isChunked && (accept === null || accept === "*/*") && !host.includes(",");
}
