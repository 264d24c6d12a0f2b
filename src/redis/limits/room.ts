/**
 * The keys of one call, as commands see them: those that were read before it began, and one of them
 * to write.
 *
 * A command runs on the coordinator of its key (`minted-call.ts`), in one turn of the loop. Only
 * that key can be written there, so a call that wants to write another one ends with
 * `WritesElsewhere` and moves to that key's coordinator.
 */
import { sizeRemedy } from "../../quorum/whole-value.ts";
import { Prng } from "../../base/prng.ts";
import type { Metadata } from "../../quorum/operation.ts";
import { Meter, TURN_WORK_MAX } from "./meter.ts";
import { CommandError, Refused } from "../reply.ts";
import type { Kind, Value, ValueOf } from "../values/typed-value.ts";

/**
 * The positions are part of the peer protocol and must not change. Only a plain value can be copied
 * without loss.
 */
export const FORMS = ["plain", "crdt", "siblings"] as const;

/** The attributes of a value besides its bytes, its content type and its expiry. */
export interface Traits {
  readonly contentEncoding: string;
  readonly meta: Metadata;
  readonly form: (typeof FORMS)[number];
}

export interface Entry {
  readonly value: Value;
  /** Unix milliseconds; 0 for never. */
  readonly expiresAtMs: number;
  /**
   * This call has written the value without an expiry. It gets the bucket's TTL only when it is stored, so that later
   * commands of the call, such as `EXPIRE key 60 NX`, find none.
   */
  readonly takesDefaultTtl?: boolean | undefined;
  /** Set for a value that was stored before. A command that replaces the value leaves both out. */
  readonly contentType?: string | undefined;
  readonly traits?: Traits | undefined;
  /** The value is in chunks, and reading its text throws `value-too-large`. */
  readonly isLarge?: boolean;
}

/** The environment of commands apart from the keys. They read no clock of their own. */
export interface RoomSetting {
  readonly nowMs: number;
  /** The seed of all random choices. */
  readonly seed: number | string;
  /** The size limit of a value. */
  readonly bytesMax: number;
  /** The TTL of a value that is given no expiry; 0 for none. */
  readonly ttlMs: number;
  /** The version of the key that may be written, before the call (`atomic-step.ts`). */
  readonly version?: () => string;
  /** That key is absent because a delete hides its older siblings. Another delete replaces them. */
  readonly hasHiddenValue?: boolean;
}

/** Nothing was changed by the call. */
export class WritesElsewhere extends Error {
  override readonly name = "WritesElsewhere";
  readonly key: string;

  constructor(key: string) {
    super("the call writes another key than the one that is minted here");
    this.key = key;
  }
}

const WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value";

/** For decoding a member of the written collection before the call, and encoding it afterwards. */
const CODING_WORK = 24;

export class Room {
  /** All commands and scripts of the call pay it. */
  readonly meter: Meter;
  readonly #setting: RoomSetting;
  readonly #entries: Map<string, Entry | undefined>;
  readonly #writable: string | undefined;
  #chance: Prng | undefined;
  #isChanged = false;

  /** @param writable the key that may be written, where one may */
  constructor(
    entries: Map<string, Entry | undefined>,
    writable: string | undefined,
    setting: RoomSetting,
    meter = new Meter(setting.bytesMax),
  ) {
    this.meter = meter;
    this.#setting = setting;
    this.#entries = entries;
    this.#writable = writable;
    const value = writable === undefined ? undefined : this.heldValue(writable);
    if (value?.kind !== "string") meter.reserve(CODING_WORK * sizeOf(value));
  }

  get nowMs(): number {
    return this.#setting.nowMs;
  }

  get chance(): Prng {
    return (this.#chance ??= new Prng(this.#setting.seed));
  }

  get isChanged(): boolean {
    return this.#isChanged;
  }

  get isTurnOver(): boolean {
    return this.meter.work > TURN_WORK_MAX;
  }

  /** Checks the version of the writable key. An earlier command of the same call may have changed it. */
  hasVersion(version: string): boolean {
    return !this.#isChanged && this.#setting.version?.() === version;
  }

  /**
   * Before a command that writes begins: the values of a `Room` that cannot write are shared with
   * other clients.
   */
  expectWrites(key: string): void {
    if (this.#writable !== undefined) return;
    this.entry(key);
    throw new CommandError("ERR Write commands are not allowed from read-only scripts.");
  }

  /** `undefined` also for a key that was not read, and for a value in chunks. */
  heldValue(key: string): Value | undefined {
    const entry = this.#entries.get(key);
    return entry?.isLarge === true ? undefined : entry?.value;
  }

  /** Call this before building a string of that length, because a few words can request a very long one. */
  expectRoomFor(bytes: number): void {
    const { bytesMax } = this.#setting;
    if (bytes > bytesMax)
      throw new CommandError(
        `ERR string exceeds maximum allowed size (${bytesMax} bytes); ${sizeRemedy(bytesMax)}`,
      );
    this.meter.copy(2 * bytes);
  }

  /** How much work it may be to look through what the keys hold. */
  sizeOf(keys: readonly string[]): number {
    return keys.reduce((sum, key) => sum + sizeOf(this.heldValue(key)), 0);
  }

  entry(key: string): Entry | undefined {
    if (!this.#entries.has(key))
      throw new Refused(
        `ERR Cannot use key "${key.slice(0, 64)}": a script has to be given the names of its keys, ` +
          "and may write one of them",
      );
    return this.#entries.get(key);
  }

  /** Throws `WRONGTYPE` if the key holds another type. */
  value<K extends Kind>(key: string, kind: K): ValueOf<K> | undefined {
    const value = this.entry(key)?.value;
    if (value !== undefined && value.kind !== kind) throw new CommandError(WRONG_TYPE);
    // The comparison above says which of the union it is.
    return value as ValueOf<K> | undefined;
  }

  /**
   * @param expiresAtMs of a value that replaces the old one; 0 where it is given none. Left out where the old value is
   * changed in place, which keeps its expiry, content type and metadata.
   */
  put(key: string, value: Value, expiresAtMs?: number): void {
    const before = expiresAtMs === undefined ? this.#entries.get(key) : undefined;
    if (before === undefined) {
      const takesDefaultTtl = !expiresAtMs && this.#setting.ttlMs > 0;
      return this.store(key, { value, expiresAtMs: expiresAtMs ?? 0, takesDefaultTtl });
    }
    const encoding = before.traits?.contentEncoding ?? "";
    if (encoding !== "")
      throw new CommandError(
        `WRONGTYPE Cannot change a part of the value: it is stored with Content-Encoding ${encoding}; use SET`,
      );
    this.store(key, { ...before, value });
  }

  /** @param expiresAtMs 0 for never, whatever the bucket's TTL is */
  expire(key: string, entry: Entry, expiresAtMs: number): void {
    this.store(key, { ...entry, expiresAtMs, takesDefaultTtl: false });
  }

  /** The entry with the expiry that it is stored with, when the call has ended. */
  finalEntry(key: string): Entry | undefined {
    const entry = this.entry(key);
    if (entry?.takesDefaultTtl !== true) return entry;
    return { ...entry, expiresAtMs: this.nowMs + this.#setting.ttlMs, takesDefaultTtl: false };
  }

  /** Stores the entry as it is. */
  store(key: string, entry: Entry): void {
    this.#expectWritable(key);
    const isOver = entry.expiresAtMs !== 0 && entry.expiresAtMs <= this.nowMs;
    this.#entries.set(key, isOver || isEmpty(entry.value) ? undefined : entry);
    this.#isChanged = true;
  }

  /** Replaces the value and its expiry, and returns the new size. An empty collection deletes the key. */
  replace(key: string, value: Value): number {
    if (sizeOf(value) === 0) this.remove(key);
    else this.put(key, value, 0);
    return sizeOf(value);
  }

  remove(key: string): boolean {
    const isThere = this.entry(key) !== undefined;
    const isHidden = key === this.#writable && this.#setting.hasHiddenValue === true;
    if (!isThere && !isHidden) return false;
    this.#expectWritable(key);
    this.#entries.set(key, undefined);
    this.#isChanged = true;
    return isThere;
  }

  #expectWritable(key: string): void {
    if (key !== this.#writable) throw new WritesElsewhere(key);
  }
}

/** A collection without members is a key that is not there. */
function isEmpty(value: Value): boolean {
  return value.kind !== "string" && sizeOf(value) === 0;
}

/** Members, or characters. */
function sizeOf(value: Value | undefined): number {
  if (value === undefined) return 0;
  if (value.kind === "string") return value.text.length;
  return value.kind === "list" ? value.items.length : value.items.size;
}
