/**
 * The updates that piggyback on outgoing datagrams. Each update is sent about 3 log10(n + 1) times, which reaches every
 * node with near certainty (SWIM 4.1). The least often sent update goes first, and among equals the newest. There is
 * one update per subject, and a newer one replaces an older one.
 */

/** Beyond this limit, the most often sent updates are dropped. The full exchange also finds every change. */
export const BROADCASTS_MAX = 1024;
const TIMES_PER_DECADE = 3;

interface Broadcast {
  readonly subject: string;
  readonly bytes: Uint8Array;
  /** How often it was sent. */
  times: number;
  /** Higher for an update that was pushed or sent later. */
  turn: number;
}

export class BroadcastQueue {
  readonly #pieces = new Map<string, Broadcast>();
  #turn = 0;

  get size(): number {
    return this.#pieces.size;
  }

  /** `bytes` is not copied, and must not change. */
  push(subject: string, bytes: Uint8Array): void {
    this.#pieces.set(subject, { subject, bytes, times: 0, turn: ++this.#turn });
    if (this.size > BROADCASTS_MAX)
      for (const piece of this.#inOrder().slice(BROADCASTS_MAX / 2)) this.forget(piece.subject);
  }

  forget(subject: string): void {
    this.#pieces.delete(subject);
  }

  /** Hands out updates that fit into `bytesMax` together, for one of `nodeCount` nodes. */
  take(bytesMax: number, nodeCount: number, use: (bytes: Uint8Array) => void): void {
    if (this.size === 0) return;
    const taken: Broadcast[] = [];
    let room = bytesMax;
    for (const piece of this.#inOrder()) {
      room -= piece.bytes.length;
      if (room < 0) break;
      taken.push(piece);
      use(piece.bytes);
    }
    // In reverse, so that they keep their relative order.
    for (const piece of taken.toReversed()) {
      piece.times++;
      piece.turn = ++this.#turn;
      if (piece.times >= transmissions(nodeCount)) this.forget(piece.subject);
    }
  }

  #inOrder(): Broadcast[] {
    return [...this.#pieces.values()].sort((a, b) => a.times - b.times || b.turn - a.turn);
  }
}

/** The number of times that one update is sent among `nodeCount` nodes. */
export function transmissions(nodeCount: number): number {
  return TIMES_PER_DECADE * Math.ceil(Math.log10(nodeCount + 1));
}
