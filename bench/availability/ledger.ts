/**
 * The reads and writes of the reference workload, arranged so that every acknowledged write is checked.
 *
 * Every other write creates a key. The rest overwrite a key whose last write a read has just returned. So each write
 * is either read back before it is replaced, or is the last of its key, which `check` reads in the end.
 */
import { createHash } from "node:crypto";
import { Prng } from "../../src/base/prng.ts";

const KEY_BYTES = 64;
const VALUE_BYTES = 1000;
const CHECKS_IN_FLIGHT = 32;
/** The check gives up after this many failed reads, and the remaining keys count as unreadable. */
const CHECK_FAILURES_MAX = 100;
export const SLOW_MS = 1000;

export interface Store {
  /** Returns all concurrent values. */
  read(key: string): Promise<readonly string[]>;
  write(key: string, value: string): Promise<unknown>;
}

export interface Verdict {
  readonly acknowledgedCount: number;
  readonly lostKeys: readonly string[];
  readonly unreadableCount: number;
}

/** A response that the application cannot use. */
export class WrongRead extends Error {
  readonly code: string;

  constructor(code: "stale-read" | "siblings", key: string) {
    super(`The read of "${key}" did not return just its last acknowledged write`);
    this.code = code;
  }
}

interface Entry {
  readonly key: string;
  sent: number;
  acknowledged: number;
  /** An abandoned attempt of a slow or failed write may arrive later, and etcd would let it replace a newer write. */
  mayOverwrite: boolean;
}

export class Ledger {
  readonly #store: Store;
  readonly #prng = new Prng("bench/availability");
  /** The keys with an acknowledged write. */
  readonly #entries: Entry[] = [];
  #readBack: Entry | undefined;
  #writeCount = 0;

  constructor(store: Store) {
    this.#store = store;
  }

  async read(): Promise<void> {
    const entry = this.#prng.pick(this.#entries);
    const { key, acknowledged } = entry;
    const values = await this.#store.read(key);
    if (!hasVersion(values, entry, acknowledged)) throw new WrongRead("stale-read", key);
    if (values.length > 1) throw new WrongRead("siblings", key);
    if (entry.mayOverwrite && entry.sent === acknowledged) this.#readBack = entry;
  }

  async write(): Promise<void> {
    const key = `${++this.#writeCount}`.padStart(KEY_BYTES, "k");
    const old = this.#writeCount % 2 === 0 ? this.#readBack : undefined;
    const entry = old ?? { key, sent: 0, acknowledged: 0, mayOverwrite: false };
    this.#readBack = undefined;
    entry.mayOverwrite = false;
    const startMs = performance.now();
    await this.#store.write(entry.key, valueOf(entry.key, ++entry.sent));
    entry.acknowledged = entry.sent;
    entry.mayOverwrite = performance.now() - startMs < SLOW_MS;
    if (old === undefined) this.#entries.push(entry);
  }

  /** The keys whose last acknowledged write, or a later one, is not among the values that a watch has delivered. */
  missingFrom(delivered: ReadonlyMap<string, readonly string[]>): string[] {
    return this.#entries
      .filter((entry) => !hasVersion(delivered.get(entry.key) ?? [], entry, entry.acknowledged))
      .map(({ key }) => key);
  }

  /** Reads every key. No write may be in flight. */
  async check(): Promise<Verdict> {
    const unread = [...this.#entries];
    const lostKeys: string[] = [];
    let failureCount = 0;
    const readOn = async (): Promise<void> => {
      while (unread.length > 0 && failureCount < CHECK_FAILURES_MAX) {
        const entry = unread.pop()!;
        try {
          const values = await this.#store.read(entry.key);
          if (!hasVersion(values, entry, entry.acknowledged)) lostKeys.push(entry.key);
        } catch {
          failureCount++;
          unread.unshift(entry);
        }
      }
    };
    await Promise.all(Array.from({ length: CHECKS_IN_FLIGHT }, readOn));
    const acknowledgedCount = this.#entries.reduce((sum, entry) => sum + entry.acknowledged, 0);
    return { acknowledgedCount, lostKeys, unreadableCount: unread.length };
  }
}

/** Whether a value equals that version of the key, or a later one that was sent, byte for byte. */
function hasVersion(values: readonly string[], { key, sent }: Entry, oldest: number): boolean {
  for (let version = oldest; version <= sent; version++)
    if (values.includes(valueOf(key, version))) return true;
  return false;
}

function valueOf(key: string, version: number): string {
  const hash = createHash("shake128", { outputLength: (VALUE_BYTES * 3) / 4 });
  return hash.update(`${key} ${version}`).digest("base64");
}
