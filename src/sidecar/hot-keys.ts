/**
 * Serves plain reads with a staleness bound from memory (`base/collections/recent-reads.ts`).
 *
 * Invariants:
 * - A response serves only requests with the same token, level and accepted representation as the one that got it.
 * - It serves none later than `HOT_MS_MAX` after that request began, so a revoked token gets nothing after that. The
 *   exception is an outage (`outage.ts`): then it serves up to the caller's bound, unless a node has refused its token.
 * - It serves none after its value has expired, or after a request that may have written its key has ended.
 * - A read that arrives in an outage and gets a kept result leaves nothing behind, except the one that loads it anew.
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
import { inTime } from "../client/transport/call-clock.ts";
import type { NodeAnswer } from "./answers.ts";
import { Generations } from "./generations.ts";
import type { Incoming, NamedKey } from "./incoming.ts";
import { HOT_MS_MAX } from "./limits.ts";
import type { SidecarPlatform } from "./nodes.ts";
import type { Outage } from "./outage.ts";
import type { Tenants } from "./tenants.ts";
import { ALL_KEYS, type Written } from "./written-keys.ts";

const PLAIN_PARAMETERS: readonly string[] = ["max-staleness", "consistency", "timeout"];
/** A value, siblings, and an absence. */
const KEPT_STATUSES: readonly number[] = [200, 300, 404];
/** Stands for a header that is absent. No header can contain it. */
const ABSENT = "\0";
/** If a read takes longer, the sidecar looks for an outage. */
const SLOW_MS = 250;

interface HotAnswer {
  readonly status: number;
  readonly headers: Headers;
  /** `undefined` for a response that is too long to share, so that each caller has to ask for its own. */
  readonly body: Uint8Array | null | undefined;
  /** The age at which its value expires. */
  readonly expiresAtAgeMs: number;
  /** The `X-Age` in `headers`; `undefined` if they have none. */
  shownAgeMs: number | undefined;
  /** The `standing` of its token when its request began; `undefined` if it must not be reused. */
  readonly standing: number | undefined;
  /** It has been served in an outage, and the load of that read goes on. */
  isReloading: boolean;
}

/** Reads the key from a node, which may add this much staleness. */
export type HotLoad = (incoming: Incoming, allowedMs: number) => Promise<NodeAnswer>;

export class HotKeys {
  hitCount: number = 0;
  readonly #recent: RecentReads<HotAnswer>;
  readonly #generations = new Generations();
  readonly #platform: SidecarPlatform;
  readonly #tenants: Tenants;
  readonly #outage: Outage;
  readonly #load: HotLoad;
  /** Most requests have the bound of the one before. */
  #lastBound = { text: "", ms: 0 };

  constructor(platform: SidecarPlatform, tenants: Tenants, outage: Outage, load: HotLoad) {
    const { nowMs: monoMs, wallMs } = platform;
    const newMap = <Value>(): SecondChanceCache<string, Value> =>
      new SecondChanceCache(RECENT_BYTES_MAX);
    this.#recent = new RecentReads({ monoMs, wallMs }, REFRESH_SHARE, newMap);
    this.#platform = platform;
    this.#tenants = tenants;
    this.#outage = outage;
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
    const kept = (): Recent<HotAnswer> | undefined => {
      const last = this.#recent.last(this.#nameOf(named), level);
      if (last === undefined || last.result.standing !== this.#tenants.of(incoming).standing)
        return undefined;
      const ageMs = last.age.ms;
      return ageMs <= boundMs && ageMs < last.result.expiresAtAgeMs ? last : undefined;
    };
    const inOutage = this.#outage.lasts() ? kept() : undefined;
    if (inOutage?.result.isReloading) return this.#hit(inOutage);
    const found = this.#recent.read(
      this.#nameOf(named),
      level,
      boundMs,
      incoming.timeoutMs,
      (allowedMs) => this.#loaded(incoming, allowedMs),
    );
    if (!(found instanceof Promise)) return this.#hit(found);
    const loading = found.then(responseOf);
    return kept() === undefined ? loading : this.#loadedOrKept(incoming, loading, kept);
  }

  /** Call this when a request has ended, whatever its outcome. The keys are not asked for while none is hot. */
  written(keys: () => Written): void {
    const written = this.#recent.isUsed ? keys() : ALL_KEYS;
    if (written === ALL_KEYS) return this.#recent.written();
    for (const each of written) {
      if ("place" in each) {
        this.#recent.written(this.#nameOf(each));
        continue;
      }
      this.#generations.renew(each);
      // No key has this name, but no later load may be older than this write.
      this.#recent.written(each.bucket);
    }
  }

  #nameOf(key: NamedKey): string {
    return `${this.#generations.of(key)} ${key.place}`;
  }

  #hit(recent: Recent<HotAnswer>): Response | undefined {
    if (recent.result.body !== undefined) this.hitCount++;
    return responseOf(recent);
  }

  async #loaded(incoming: Incoming, allowedMs: number): Promise<Loaded<HotAnswer>> {
    const { standing } = this.#tenants.of(incoming);
    const answer = await this.#load(incoming, allowedMs);
    if (answer.status < 500) this.#outage.end();
    return loadedOf(answer, allowedMs, standing);
  }

  /** The load goes on in an outage too, because its response ends that outage, or the kept result. */
  async #loadedOrKept(
    { timeoutMs = Infinity }: Incoming,
    loading: Promise<Response | undefined>,
    kept: () => Recent<HotAnswer> | undefined,
  ): Promise<Response | undefined> {
    const [platform, outage] = [this.#platform, this.#outage];
    const deadlineMs = platform.nowMs() + timeoutMs;
    // The caller gets the error of `loading` below, unless it gets the kept result.
    const isLoaded = loading.then(
      (response) => response === undefined || response.status < 500,
      () => false,
    );
    const within = (done: Promise<unknown>, ms: number): Promise<unknown> =>
      inTime(platform, done, ms).catch(() => false);
    if (!outage.lasts() && !(await within(isLoaded, SLOW_MS))) {
      const looking = outage.look();
      const isSettled = Promise.race([looking, isLoaded.then((is) => (is ? undefined : looking))]);
      await within(isSettled, deadlineMs - platform.nowMs());
    }
    const recent = outage.lasts() ? kept() : undefined;
    if (recent === undefined) return loading;
    recent.result.isReloading = true;
    void isLoaded.then(() => (recent.result.isReloading = false));
    return this.#hit(recent);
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
  if (incoming.url[incoming.pathEnd] === "#") return false;
  const names = incoming.query?.names();
  return !!names?.every(
    (name, at) => PLAIN_PARAMETERS.includes(name) && names.indexOf(name) === at,
  );
}

async function loadedOf(
  { status, headers, body }: NodeAnswer,
  allowedMs: number,
  standing: number,
): Promise<Loaded<HotAnswer>> {
  const msOf = (name: string): number | undefined => parseDurationMs(headers.get(name) ?? "");
  const [ageMs, leftMs = Infinity] = [msOf("X-Age"), msOf("X-Expires-In")];
  const isLong = body instanceof ReadableStream;
  if (isLong) await body.cancel();
  const isKept = isLong || (ageMs !== undefined && KEPT_STATUSES.includes(status));
  const result = {
    status,
    headers,
    body: isLong ? undefined : body,
    expiresAtAgeMs: Math.min(ageMs ?? 0, allowedMs) + leftMs,
    shownAgeMs: ageMs,
    standing: isKept && !isLong ? standing : undefined,
    isReloading: false,
  };
  // A failure says nothing about the key, so it counts as too large to replace the kept result.
  let bytes = status >= 500 || status === 429 ? Infinity : (result.body?.length ?? 0);
  headers.forEach((value, name) => (bytes += name.length + value.length));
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
