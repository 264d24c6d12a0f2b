/**
 * A cache of the responses to hot plain GETs, complete except for the request id.
 *
 *   a URL is requested twice with the same freshness -> its response is cached -> reused while `KvApi.isFresh`
 *
 * A plain request has no query and no header that changes the response; all others take the normal
 * path. Nothing here can be stale: the node moves a key's stamp in the turn in which a write
 * becomes visible (`cluster/replica/write-stamps.ts`), and a response is cached only if it was
 * produced without waiting. Measured with 100-byte values and 64 connections: 0.59x of a bare
 * handler without; 0.89x with it on 100 keys, 0.74x on 10,000.
 *
 * Bounded by `ENTRIES_MAX` and `BYTES_MAX`; unused entries are evicted first. A full cache admits
 * one in `ADMISSION_INTERVAL` of the repeated responses.
 */
import { SecondChanceCache } from "../../base/second-chance.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import type { ReadResult } from "../../quorum/operation.ts";
import type { KvApi } from "../api/kv-api.ts";
import type { RequestContext, RequestIds } from "../request/request-context.ts";
import { RequestHead } from "../request/request-head.ts";
import type { Access } from "./access.ts";
import type { HttpCounters, LevelCounters } from "../request/http-counters.ts";

const ENTRIES_MAX = 16_384;
const BYTES_MAX = 16 * 1024 * 1024;
/** Larger values cost more to send than to find. */
const VALUE_BYTES_MAX = 4096;
/** The approximate size of a header block and a map entry. */
const ENTRY_BYTES = 1024;
const CANDIDATES = 16_384;
/**
 * Random reads of more keys than fit often look repeated, and each would evict an entry that is as
 * likely to be read next. A hot key is repeated often enough to be admitted soon anyway.
 */
export const ADMISSION_INTERVAL = 16;

interface HotAnswer {
  readonly freshness: number;
  /** `X-Request-Id` is set anew each time; the runtime copies them into the response. */
  readonly headers: Headers;
  readonly body: Uint8Array<ArrayBuffer>;
  /** The counters for such a response, which counts as one replica with one value. */
  readonly level: LevelCounters;
}

export class HotAnswers {
  readonly #kv: KvApi;
  readonly #access: Access | undefined;
  readonly #counters: HttpCounters;
  readonly #requestIds: RequestIds;
  readonly #answers = new SecondChanceCache<string, HotAnswer>(BYTES_MAX, ENTRIES_MAX);
  /**
   * The freshness of the last response in each slot. Only a repeated one is cached, so a scan
   * leaves nothing.
   */
  readonly #candidates = new Float64Array(CANDIDATES).fill(-1);
  /** The repeated responses that found the cache full since one was last admitted. */
  #waitedCount = 0;

  /** @param access absent if reads are unrestricted */
  constructor(
    kv: KvApi,
    counters: HttpCounters,
    requestIds: RequestIds,
    access: Access | undefined,
  ) {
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
    const answer = request.method === "GET" ? this.#answers.get(url) : undefined;
    if (answer === undefined) return undefined;
    if (!this.#kv.isFresh(answer.freshness)) {
      this.#answers.delete(url);
      return undefined;
    }
    const head = RequestHead.of(request.headers);
    if (!isPlain(head)) return undefined;
    // The shared cache serves only tokens that may read everything. The others take the normal
    // path.
    if (this.#access?.readsFreely(head) === false) return undefined;
    const counters = this.#counters;
    counters.kv.read.ok.record(0); // well below the first bucket's bound
    counters.siblings.record(1);
    answer.level.operations.value++;
    answer.level.primary.value++;
    answer.headers.set("X-Request-Id", this.#requestIds.next());
    return new Response(answer.body, { headers: answer.headers });
  }

  /** Called with every read of one value that holds until it is written; copies what it keeps. */
  offer(
    exchange: RequestContext,
    consistency: Consistency,
    { freshness, siblings }: ReadResult,
    headers: Record<string, string>,
  ): void {
    const { value: body, large } = siblings[0]!;
    if (freshness < 0 || large !== undefined || body.length > VALUE_BYTES_MAX || exchange.hasQuery)
      return;
    if (exchange.request.method !== "GET" || !isPlain(exchange.head)) return;
    const place = freshness % CANDIDATES;
    if (this.#candidates[place] !== freshness) {
      this.#candidates[place] = freshness;
      return;
    }
    const bytes = body.length + ENTRY_BYTES;
    if (!this.#admits(bytes)) return;
    const answer: HotAnswer = {
      freshness,
      headers: new Headers(headers),
      body: new Uint8Array(body),
      level: this.#counters.levelOfReads(consistency),
    };
    this.#answers.set(exchange.url, answer, bytes);
  }

  #admits(bytes: number): boolean {
    if (this.#answers.hasSpaceFor(bytes)) return true;
    this.#waitedCount = (this.#waitedCount + 1) % ADMISSION_INTERVAL;
    return this.#waitedCount === 0;
  }
}

/** Any other GET requests something else, must be refused (as with several hosts), or is conditional. */
function isPlain({ isPlainRead, isChunked, accept, host }: RequestHead): boolean {
  return isPlainRead && !isChunked && (accept === null || accept === "*/*") && !host.includes(",");
}
