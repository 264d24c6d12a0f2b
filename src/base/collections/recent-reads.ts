/**
 * Reads with bounded staleness: a cache of recent results, for a node and for the client alike.
 *
 *   age of the result   0 ------------- 3/4 of the bound ------------- bound -------------->
 *   a read              gets it         gets it, and starts a refresh   loads, or joins a load
 *
 * Invariants (bounded staleness):
 * - A read gets the result of a load at its own level that began at most its bound before it.
 * - A read that begins after `written` gets the result of a load that began after that too. The entry is dropped
 *   together with its load in flight, which then fills an entry that no read finds.
 * - A result is not returned after its `lifeMs`.
 *
 * The first entry of a key is stored under that key, and those of its other levels under the first one's number. So a
 * write drops any number of levels in one step, and the map evicts the entries that no read finds any more.
 *
 * The map of the entries evicts them at its size. `RECENT_BYTES_MAX` holds at most `RECENT_ENTRIES_MAX` of them.
 */

export const RECENT_ENTRIES_MAX: number = 16_384;
export const RECENT_BYTES_MAX: number = 16 * 1024 * 1024;
/** A larger result is shared with the reads that wait for it, and is not kept. */
export const RECENT_RESULT_BYTES_MAX: number = 1024 * 1024;
/**
 * The share of its bound at which a result is refreshed. A client also asks a node for this share, so that a node
 * loads a key every 9/16 of the application's bound: less than twice in a period.
 */
export const REFRESH_SHARE: number = 0.75;
/** The approximate size of an entry with its headers and a short name. */
const ENTRY_BYTES = 1024;
/** The size of a map into which every result fits. */
export const RECENT_BYTES_MIN: number = ENTRY_BYTES + RECENT_RESULT_BYTES_MAX;

export interface EvictingMap<Value> {
  get(key: string): Value | undefined;
  set(key: string, value: Value, bytes: number): void;
  delete(key: string): void;
}

export interface AgeClock {
  monoMs(): number;
  wallMs(): number;
}

/** The time since an instant, by the clock that has advanced more: the monotonic one stops during sleep. */
export class Age {
  readonly #clock: AgeClock;
  #monoMs: number;
  #wallMs: number;

  constructor(clock: AgeClock) {
    this.#clock = clock;
    this.#monoMs = clock.monoMs();
    this.#wallMs = clock.wallMs();
  }

  get ms(): number {
    return Math.max(this.#clock.monoMs() - this.#monoMs, this.#clock.wallMs() - this.#wallMs);
  }

  add(ms: number): void {
    this.#monoMs -= ms;
    this.#wallMs -= ms;
  }
}

export interface Loaded<Result> {
  readonly result: Result;
  readonly bytes: number;
  /** The age of the result in the cache from which it was loaded. */
  readonly ageMs: number;
  /** The result expires this long after its load began; 0 if it must not be reused. */
  readonly lifeMs: number;
}

/** @param allowedMs the staleness that the source may add */
export type Load<Result> = (allowedMs: number) => Promise<Loaded<Result>>;

export interface Recent<Result> {
  readonly result: Result;
  readonly age: Age;
  /** The age at which the result expires. */
  readonly expiresAtAgeMs: number;
  /** Each result is refreshed once. If that fails, the reads after its bound load it, and get the error. */
  isRefreshed: boolean;
}

interface Entry<Result> {
  readonly number: number;
  /** Its key in the map. */
  readonly name: string;
  readonly level: string;
  /** Without its result. */
  readonly bytes: number;
  /** The monotonic time of the last write before the entry was made. */
  readonly notBeforeMs: number;
  recent?: Recent<Result>;
  loading?: Loading<Result> | undefined;
}

interface Loading<Result> {
  /** The greatest age that the result can have. */
  readonly age: Age;
  readonly timeoutMs: number | undefined;
  readonly recent: Promise<Recent<Result>>;
}

export class RecentReads<Result> {
  readonly #clock: AgeClock;
  readonly #sourceShare: number;
  readonly #newMap: () => EvictingMap<Entry<Result>>;
  #entries!: EvictingMap<Entry<Result>>;
  /** The entries that were made since the cache was last cleared. */
  #madeCount = 0;
  #writtenMs = -Infinity;

  /** @param sourceShare the share of a bound that is passed on to a source with a cache of its own */
  constructor(clock: AgeClock, sourceShare: number, newMap: <Value>() => EvictingMap<Value>) {
    this.#newMap = newMap;
    this.#clock = clock;
    this.#sourceShare = sourceShare;
    this.#reset();
  }

  /** Whether a read has used the cache since it was last cleared. */
  get isUsed(): boolean {
    return this.#madeCount > 0;
  }

  /**
   * Returns no promise for a cached result.
   *
   * @param level names all that a result depends on besides the key
   * @param timeoutMs that `load` obeys; only reads with an equal timeout share a load, and so none with NaN
   */
  read(
    key: string,
    level: string,
    boundMs: number,
    timeoutMs: number | undefined,
    load: Load<Result>,
  ): Recent<Result> | Promise<Recent<Result>> {
    const first = this.#entryAt(` ${key}`, level);
    const entry = first.level === level ? first : this.#entryAt(`${first.number} ${level}`, level);
    const { recent, loading } = entry;
    const loadAnew = (): Promise<Recent<Result>> => this.#load(entry, boundMs, timeoutMs, load);
    const ageMs = recent?.age.ms ?? Infinity;
    if (recent !== undefined && ageMs <= boundMs && ageMs < recent.expiresAtAgeMs) {
      if (ageMs >= REFRESH_SHARE * boundMs && !recent.isRefreshed) {
        recent.isRefreshed = true;
        void loadAnew();
      }
      return recent;
    }
    if (loading === undefined || loading.timeoutMs !== timeoutMs || loading.age.ms > boundMs)
      return loadAnew();
    return loading.recent.then((joined) =>
      joined.age.ms < joined.expiresAtAgeMs ? joined : loadAnew(),
    );
  }

  /** The newest result since the last write, whatever its age and its `lifeMs`. */
  last(key: string, level: string): Recent<Result> | undefined {
    const first = this.#entries.get(` ${key}`);
    const isOther = first !== undefined && first.level !== level;
    return (isOther ? this.#entries.get(`${first.number} ${level}`) : first)?.recent;
  }

  /** For a read that may neither get nor leave a result. Only the source uses its bound. */
  async readAlone(boundMs: number, load: Load<Result>): Promise<Result> {
    return (await load(this.#allowedMs(boundMs, this.#writtenMs))).result;
  }

  /** The source may be another node than the one that took the last write. */
  #allowedMs(boundMs: number, writtenMs: number): number {
    const sinceWriteMs = this.#clock.monoMs() - writtenMs;
    return Math.floor(Math.min(this.#sourceShare * boundMs, sinceWriteMs));
  }

  /** Call this when a write of the key has ended, whatever its outcome. Without a key, all keys are dropped. */
  written(key?: string): void {
    this.#writtenMs = this.#clock.monoMs();
    if (key === undefined) this.#reset();
    else this.#entries.delete(` ${key}`);
  }

  #reset(): void {
    this.#entries = this.#newMap();
    this.#madeCount = 0;
  }

  #entryAt(name: string, level: string): Entry<Result> {
    const known = this.#entries.get(name);
    if (known !== undefined) return known;
    // A character may take two bytes.
    const bytes = Math.max(ENTRY_BYTES, 2 * (name.length + level.length));
    const entry = { number: this.#madeCount++, name, level, bytes, notBeforeMs: this.#writtenMs };
    this.#entries.set(name, entry, Math.min(bytes, RECENT_BYTES_MIN));
    return entry;
  }

  #load(
    entry: Entry<Result>,
    boundMs: number,
    timeoutMs: number | undefined,
    load: Load<Result>,
  ): Promise<Recent<Result>> {
    const { name } = entry;
    const allowedMs = this.#allowedMs(boundMs, entry.notBeforeMs);
    const age = new Age(this.#clock);
    age.add(allowedMs);
    const recent = load(allowedMs).then(({ result, bytes, ageMs, lifeMs }) => {
      const addedMs = Math.min(ageMs, allowedMs);
      age.add(addedMs - allowedMs);
      const loaded = { result, age, expiresAtAgeMs: addedMs + lifeMs, isRefreshed: false };
      const isNewest = age.ms <= (entry.recent?.age.ms ?? Infinity);
      if (
        isNewest &&
        entry.bytes + bytes <= RECENT_BYTES_MIN &&
        this.#entries.get(name) === entry
      ) {
        entry.recent = loaded;
        this.#entries.set(name, entry, entry.bytes + bytes);
      }
      return loaded;
    });
    const loading = (entry.loading = { age, timeoutMs, recent });
    const end = (): void => {
      if (entry.loading === loading) entry.loading = undefined;
    };
    recent.then(end, end);
    return recent;
  }
}
