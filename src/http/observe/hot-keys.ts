/**
 * Finds the hot keys: SpaceSaving (Metwally, Agrawal, El Abbadi 2005, "Efficient Computation of
 * Frequent and Top-k Elements in Data Streams") over about one in thirty-two single-key requests.
 *
 *   a key that has a slot: its count goes up by one
 *   else, with a slot free: count 1
 *   else: it takes the slot of the key with the least count c, as count c + 1 of which c may be wrong
 *
 * So a key with more than 1/PLACES of all samples is always among them, and no count is more than
 * its `error` too high. All counts are halved every `SAMPLES_KEPT` samples and every `HALF_LIFE_MS`,
 * and forgotten after `IDLE_MS` without a sample.
 * The gaps between samples vary, or a client that asks for 32 keys in turn would show one.
 * A request that is not sampled costs a subtraction and a comparison; one that is, a
 * lookup in a map of 64 and, for a key that is not there, over 64 numbers.
 */
import { fromBase64url, utf8Text } from "../../base/bytes.ts";
import { keyInPath } from "../../base/text/key-in-path.ts";
import { pathEndOf, pathStartOf } from "../text/query.ts";
import type { Clock } from "../../ports/clock.ts";
import type { HotKey, HotKeyReport } from "../api/live-api.ts";
import { provenCount } from "../../base/telemetry/proven-count.ts";

const PLACES = 64;
const SAMPLE_EVERY = 32;
const SAMPLES_KEPT = 8192;
const HALF_LIFE_MS = 30_000;
const IDLE_MS = 60_000;
const COUNT_BITS = 31;
const SHOWN = 32;
/** A longer path is truncated, since it is kept only for display. */
const PATH_LENGTH_MAX = 1024;
const PREFIX = "/v1/kv/";

export class HotKeys {
  /** The slot of each path. */
  readonly #places = new Map<string, number>();
  readonly #paths: string[] = [];
  readonly #counts = new Int32Array(PLACES);
  readonly #errors = new Int32Array(PLACES);
  readonly #writes = new Int32Array(PLACES);
  #samples = 0;
  #untilNext = 1;
  #seed = 0x9e3779b9 | 0;
  readonly #clock: Pick<Clock, "monoMs">;
  #halvedMs: number;
  #sampledMs: number;

  constructor(clock: Pick<Clock, "monoMs">) {
    this.#clock = clock;
    this.#halvedMs = this.#sampledMs = clock.monoMs();
  }

  /** Called with every request for a single key, and with some that are not. */
  see(method: string, url: string): void {
    if (--this.#untilNext > 0) return;
    // A Weyl sequence: gaps of 17 to 47, 32 on average, and no randomness needed.
    this.#seed = (this.#seed + 0x61c88647) | 0;
    this.#untilNext = SAMPLE_EVERY - 15 + ((this.#seed >>> 16) % 31);
    const start = pathStartOf(url);
    if (start < 0) return;
    const whole = asTextPath(url.slice(start, pathEndOf(url, start)));
    if (!whole.startsWith(PREFIX)) return;
    const path = whole.slice(PREFIX.length, PATH_LENGTH_MAX);
    // A listing or a key chosen by the server names a bucket only.
    const slash = path.indexOf("/");
    if (slash < 0 || slash === path.length - 1) return;
    this.#fade();
    this.#sampledMs = this.#clock.monoMs();
    this.#count(path, method !== "GET");
  }

  /** The keys with the highest proven counts. */
  report(): HotKeyReport {
    this.#fade();
    const keys = this.#paths.map((path, place) => this.#keyOf(path, place));
    keys.sort((a, b) => provenCount(b) - provenCount(a) || (a.path < b.path ? -1 : 1));
    const shown = keys.filter(({ count }) => count > 0).slice(0, SHOWN);
    return { sampleEvery: SAMPLE_EVERY, samples: this.#samples, keys: shown };
  }

  #keyOf(path: string, place: number): HotKey {
    const slash = path.indexOf("/");
    return {
      bucket: path.slice(0, slash),
      path: path.slice(slash + 1),
      count: this.#counts[place]!,
      error: this.#errors[place]!,
      writes: this.#writes[place]!,
    };
  }

  #count(path: string, isWrite: boolean): void {
    const place = this.#places.get(path) ?? this.#placeFor(path);
    this.#counts[place]!++;
    if (isWrite) this.#writes[place]!++;
    if (++this.#samples >= SAMPLES_KEPT) this.#halve(1);
  }

  /** Returns a free slot, or the one with the least count, which becomes the error bound. */
  #placeFor(path: string): number {
    let place = this.#paths.length;
    if (place === PLACES) {
      place = leastOf(this.#counts);
      this.#places.delete(this.#paths[place]!);
    }
    this.#paths[place] = path;
    this.#places.set(path, place);
    this.#errors[place] = this.#counts[place]!;
    this.#writes[place] = 0;
    return place;
  }

  #fade(): void {
    const nowMs = this.#clock.monoMs();
    const times = Math.floor((nowMs - this.#halvedMs) / HALF_LIFE_MS);
    if (times === 0) return;
    this.#halvedMs += times * HALF_LIFE_MS;
    this.#halve(nowMs - this.#sampledMs >= IDLE_MS ? COUNT_BITS : times);
  }

  #halve(times: number): void {
    this.#samples >>= times;
    for (const column of [this.#counts, this.#errors, this.#writes])
      for (let place = 0; place < PLACES; place++) column[place]! >>= times;
  }
}

/** Clients send some text keys in base64url. Any other path is returned as it is. */
function asTextPath(path: string): string {
  const [, bucket, encoded] = /^\/v1\/kv64\/([^/]+)\/(.+)$/.exec(path) ?? [];
  const bytes = encoded === undefined ? undefined : fromBase64url(encoded);
  const key = bytes && utf8Text(bytes);
  return key === undefined ? path : `${PREFIX}${bucket}/${keyInPath(key)}`;
}

function leastOf(counts: Int32Array): number {
  let least = 0;
  for (let place = 1; place < counts.length; place++)
    if (counts[place]! < counts[least]!) least = place;
  return least;
}
