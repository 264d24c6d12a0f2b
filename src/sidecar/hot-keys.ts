/**
 * Serves plain reads with a staleness bound from memory (`base/collections/recent-reads.ts`).
 *
 * Invariants:
 * - A response serves only requests with the same token, level and accepted representation as the one that got it.
 * - It serves none later than `HOT_MS_MAX` after that request began, so a revoked token gets nothing after that.
 */
import {
  type Loaded,
  RECENT_BYTES_MAX,
  REFRESH_SHARE,
  type Recent,
  RecentReads,
} from "../base/collections/recent-reads.ts";
import { SecondChanceCache } from "../base/collections/second-chance.ts";
import { parseDurationMs } from "../base/text/spellings.ts";
import type { NodeAnswer } from "./answers.ts";
import type { Incoming } from "./incoming.ts";
import { HOT_MS_MAX } from "./limits.ts";
import type { SidecarPlatform } from "./nodes.ts";

const PLAIN_PARAMETERS: readonly string[] = ["max-staleness", "consistency", "timeout"];
/** A value, siblings, and an absence. */
const KEPT_STATUSES: readonly number[] = [200, 300, 404];
/** Stands for a header that is absent. No header can contain it. */
const ABSENT = "\0";

interface HotAnswer {
  readonly status: number;
  readonly headers: Headers;
  /** `undefined` for a response that is too long to share, so that each caller has to ask for its own. */
  readonly body: Uint8Array | null | undefined;
  /** The age at which its value expires. */
  readonly expiresAtAgeMs: number;
  /** The `X-Age` in `headers`; `undefined` if they have none. */
  shownAgeMs: number | undefined;
}

/** Reads the key from a node, which may add this much staleness. */
export type HotLoad = (incoming: Incoming, allowedMs: number) => Promise<NodeAnswer>;

export class HotKeys {
  hitCount: number = 0;
  readonly #recent: RecentReads<HotAnswer>;
  readonly #load: HotLoad;
  /** Most requests have the bound of the one before. */
  #lastBound = { text: "", ms: 0 };

  constructor({ nowMs: monoMs, wallMs }: SidecarPlatform, load: HotLoad) {
    const newMap = <Value>(): SecondChanceCache<string, Value> =>
      new SecondChanceCache(RECENT_BYTES_MAX);
    this.#recent = new RecentReads({ monoMs, wallMs }, REFRESH_SHARE, newMap);
    this.#load = load;
  }

  /** Gives `undefined` for a request that has to go to a node by itself. */
  read(incoming: Incoming): Response | Promise<Response | undefined> | undefined {
    const { named, head, request } = incoming;
    if (incoming.method !== "GET" || named === undefined || named.isTouch) return undefined;
    const boundMs = this.#boundMs(head.maxStaleness ?? incoming.parameter("max-staleness") ?? "");
    if (boundMs === 0 || !isPlain(incoming)) return undefined;
    const consistency = head.consistency ?? incoming.parameter("consistency");
    const level =
      `${head.authorization ?? ABSENT}\n${head.accept ?? ABSENT}\n` +
      `${request.headers.get("accept-encoding") ?? ABSENT}\n` +
      `${consistency === undefined ? ABSENT : encodeURIComponent(consistency)}\n`;
    const found = this.#recent.read(
      named.place,
      level,
      boundMs,
      incoming.timeoutMs,
      async (allowedMs) => loadedOf(await this.#load(incoming, allowedMs)),
    );
    if (found instanceof Promise) return found.then(responseOf);
    if (found.result.body !== undefined) this.hitCount++;
    return responseOf(found);
  }

  /** Call this when a write has ended, whatever its outcome. Without a place, all keys are dropped. */
  written(place?: string): void {
    this.#recent.written(place);
  }

  /** 0 for no bound, and for one that a node will refuse. */
  #boundMs(text: string): number {
    if (text === "") return 0;
    if (text !== this.#lastBound.text) this.#lastBound = { text, ms: parseDurationMs(text) ?? 0 };
    return this.#lastBound.ms;
  }
}

/** Ranges and conditions are among the rare options. */
function isPlain(incoming: Incoming): boolean {
  const { head } = incoming;
  if (head.hasRareOptions || head.session !== undefined) return false;
  if (incoming.timeout !== undefined && incoming.timeoutMs === undefined) return false;
  if (!incoming.hasQuery) return true;
  const names = incoming.query?.names();
  return !!names?.every(
    (name, at) => PLAIN_PARAMETERS.includes(name) && names.indexOf(name) === at,
  );
}

async function loadedOf({ status, headers, body }: NodeAnswer): Promise<Loaded<HotAnswer>> {
  const msOf = (name: string): number | undefined => parseDurationMs(headers.get(name) ?? "");
  const [ageMs, leftMs = Infinity] = [msOf("X-Age"), msOf("X-Expires-In")];
  const isLong = body instanceof ReadableStream;
  if (isLong) await body.cancel();
  const result = {
    status,
    headers,
    body: isLong ? undefined : body,
    expiresAtAgeMs: (ageMs ?? 0) + leftMs,
    shownAgeMs: ageMs,
  };
  let bytes = result.body?.length ?? 0;
  headers.forEach((value) => (bytes += value.length));
  const isKept = isLong || (ageMs !== undefined && KEPT_STATUSES.includes(status));
  return { result, bytes, ageMs: ageMs ?? 0, lifeMs: isKept ? Math.min(leftMs, HOT_MS_MAX) : 0 };
}

/** The runtime copies the headers, which are updated at most once in a millisecond. */
function responseOf({ result, age }: Recent<HotAnswer>): Response | undefined {
  const { status, headers, body, expiresAtAgeMs, shownAgeMs } = result;
  if (body === undefined) return undefined;
  const ageMs = Math.ceil(age.ms);
  if (shownAgeMs !== undefined && shownAgeMs !== ageMs) {
    result.shownAgeMs = ageMs;
    headers.set("X-Age", `${ageMs}ms`);
    if (expiresAtAgeMs !== Infinity)
      headers.set("X-Expires-In", `${Math.max(0, expiresAtAgeMs - ageMs)}ms`);
  }
  return new Response(body as Uint8Array<ArrayBuffer> | null, { status, headers }); // nobody shares memory
}
