/**
 * The versions of a bounded set of keys, against which every read is checked. Its size is fixed, unlike that of
 * `bench/availability/ledger.ts`, which keeps creating keys.
 *
 * A key is written again only after a read has returned its last write, so every acknowledged write is read back. A key
 * whose write has failed is never written again, because that write may still take effect.
 */
import type { Prng } from "../../../src/base/prng.ts";

/** A node and the bench take their times at different moments, and an expiry may be rounded to a second. */
const SLACK_MS = 1500;

/** The keys of one bucket. They are numbered from 0, and the writes to a key are its versions 1, 2, 3 and so on. */
export interface KeySet {
  readonly name: string;
  readonly keyCount: number;
  readonly ttlMs?: number;
  /** A read may miss the writes of so long a time. */
  readonly stalenessMs?: number;
  readonly mayEvict?: boolean;
  write(key: number, version: number): Promise<unknown>;
  /** Returns 0 for a key without a write. Throws `WrongAnswer` for a value that no write has had. */
  read(key: number): Promise<number>;
}

export class WrongAnswer extends Error {
  /** The name under which it is counted. */
  readonly problem: string;

  constructor(what: "body" | "absence" | "version" | "expiry" | "watch", set: string, key: number) {
    super(`Key ${key} of ${set} has a wrong ${what}`);
    this.problem = `wrong ${what} in ${set}`;
  }
}

export class KeyLedger {
  readonly set: KeySet;
  /** The reads that returned a written version. */
  hitCount = 0;
  readonly #prng: Prng;
  readonly #nowMs: () => number;
  readonly #sent: Uint32Array;
  readonly #acknowledged: Uint32Array;
  /** The last acknowledged write took effect between these two times. */
  readonly #sentAtMs: Float64Array;
  readonly #acknowledgedAtMs: Float64Array;
  /** 1 from the start of a write until it is read back. */
  readonly #isTaken: Uint8Array;
  /** The keys that wait to be read back, oldest first. */
  readonly #unread: number[] = [];

  constructor(set: KeySet, prng: Prng, nowMs: () => number = () => performance.now()) {
    this.set = set;
    this.#prng = prng;
    this.#nowMs = nowMs;
    this.#sent = new Uint32Array(set.keyCount);
    this.#acknowledged = new Uint32Array(set.keyCount);
    this.#sentAtMs = new Float64Array(set.keyCount);
    this.#acknowledgedAtMs = new Float64Array(set.keyCount);
    this.#isTaken = new Uint8Array(set.keyCount);
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.reduce((sum, count) => sum + count, 0);
  }

  writtenKeys(): number[] {
    return [...this.#acknowledged.keys().filter((key) => this.#acknowledged[key]! > 0)];
  }

  async write(): Promise<void> {
    const key = this.#takeKey();
    const sentAtMs = this.#nowMs();
    await this.set.write(key, ++this.#sent[key]!);
    this.#acknowledged[key]!++;
    this.#sentAtMs[key] = sentAtMs;
    this.#acknowledgedAtMs[key] = this.#nowMs();
    this.#unread.push(key);
  }

  /** Reads back the oldest write that waits for it, or else reads any key. */
  async read(): Promise<void> {
    const key = this.#unread[0];
    if (key === undefined || this.#mayBeStale(key))
      return this.check(this.#prng.below(this.set.keyCount));
    this.#unread.shift();
    // If this fails, the key stays taken, and is read again at the end.
    await this.check(key);
    this.#isTaken[key] = 0;
  }

  /** Throws `WrongAnswer` unless the key has a version that was current during the read. */
  async check(key: number): Promise<void> {
    const { name, ttlMs = Infinity, mayEvict = false } = this.set;
    const acknowledged = this.#acknowledged[key]!;
    const oldest = this.#mayBeStale(key) ? acknowledged - 1 : acknowledged;
    const mayExpireAtMs = this.#sentAtMs[key]! + ttlMs - SLACK_MS;
    const hasExpired = this.#nowMs() > this.#acknowledgedAtMs[key]! + ttlMs + SLACK_MS;
    const version = await this.set.read(key);
    if (version === 0) {
      if (oldest > 0 && !mayEvict && this.#nowMs() < mayExpireAtMs)
        throw new WrongAnswer("absence", name, key);
      return;
    }
    if (version < oldest || version > this.#sent[key]!) throw new WrongAnswer("version", name, key);
    if (version === acknowledged && hasExpired) throw new WrongAnswer("expiry", name, key);
    this.hitCount++;
  }

  #mayBeStale(key: number): boolean {
    const { stalenessMs } = this.set;
    return stalenessMs !== undefined && this.#nowMs() <= this.#acknowledgedAtMs[key]! + stalenessMs;
  }

  #takeKey(): number {
    const after = this.#isTaken.indexOf(0, this.#prng.below(this.set.keyCount));
    const key = after >= 0 ? after : this.#isTaken.indexOf(0);
    if (key < 0)
      throw new RangeError(`Cannot write to ${this.set.name}: every key waits to be read back`);
    this.#isTaken[key] = 1;
    return key;
  }
}
