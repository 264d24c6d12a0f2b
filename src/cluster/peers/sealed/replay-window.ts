/**
 * Replay protection for authenticated greetings and datagrams.
 *
 * A sliding window records which datagrams of each sender have been seen, so that late ones are still accepted.
 *
 *   counters    ... 1,024 below the highest ... highest        below the window: refused; in it: each once; above: the
 *                                                              window moves
 *
 * A sender is one start of one process, identified by the random number that it drew. Only authenticated datagrams get
 * here, so an attacker cannot fill the table. A sender is forgotten when all its datagrams are too old to be accepted.
 */

export const WINDOW = 1024;
/**
 * Twice the number of members that gossip supports. At this limit, a new sender is rejected until another has been
 * silent for long enough.
 */
export const SENDERS_MAX = 2048;

export type Seen = "new" | "replayed" | "too-many-senders";

interface Sender {
  highest: number;
  heardMs: number;
  /** The newest counter with each remainder by `WINDOW`: 8 KiB, 16 MiB for all senders together. */
  readonly seen: Float64Array;
}

export class ReplayWindow {
  readonly #silentMs: number;
  /** Ordered by the time of their last datagram. */
  readonly #senders = new Map<number, Sender>();

  /** @param silentMs the silence after which all datagrams of a sender have expired */
  constructor(silentMs: number) {
    this.#silentMs = silentMs;
  }

  get senderCount(): number {
    return this.#senders.size;
  }

  /** Records the datagram if it is new. */
  note(sender: number, counter: number, nowMs: number): Seen {
    const known = this.#senders.get(sender);
    if (known === undefined) return this.#begin(sender, counter, nowMs);
    if (!isNew(known, counter)) return "replayed";
    known.heardMs = nowMs;
    return "new";
  }

  #begin(id: number, counter: number, nowMs: number): Seen {
    if (this.#senders.size >= SENDERS_MAX) this.#forgetSilent(nowMs);
    if (this.#senders.size >= SENDERS_MAX) return "too-many-senders";
    const seen = new Float64Array(WINDOW).fill(-1);
    seen[counter % WINDOW] = counter;
    this.#senders.set(id, { highest: counter, heardMs: nowMs, seen });
    return "new";
  }

  #forgetSilent(nowMs: number): void {
    for (const [id, { heardMs }] of this.#senders)
      if (nowMs - heardMs > this.#silentMs) this.#senders.delete(id);
  }
}

function isNew(sender: Sender, counter: number): boolean {
  const { seen, highest } = sender;
  if (highest - counter >= WINDOW || seen[counter % WINDOW] === counter) return false;
  seen[counter % WINDOW] = counter;
  sender.highest = Math.max(highest, counter);
  return true;
}

/** The maximum number of links that may be opened while a nonce is kept. A further one is told to retry. */
export const NONCES_MAX = 100_000;

export type Noted = "new" | "seen" | "full";

/** The nonces of accepted hellos, kept for as long as their timestamps are valid. */
export class NonceCache {
  readonly #keptMs: number;
  /** When each may be forgotten, oldest first. */
  readonly #kept = new Map<string, number>();

  constructor(keptMs: number) {
    this.#keptMs = keptMs;
  }

  note(nonce: string, nowMs: number): Noted {
    this.#forget(nowMs);
    if (this.#kept.has(nonce)) return "seen";
    if (this.#kept.size >= NONCES_MAX) return "full";
    this.#kept.set(nonce, nowMs + this.#keptMs);
    return "new";
  }

  #forget(nowMs: number): void {
    for (const [nonce, untilMs] of this.#kept) {
      if (untilMs > nowMs) return;
      this.#kept.delete(nonce);
    }
  }
}
