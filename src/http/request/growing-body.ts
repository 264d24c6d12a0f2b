/**
 * The memory for a body of unknown length, at a node and at a sidecar. It is reserved in doubling steps as the bytes
 * arrive, so a short body counts as short, and a long one asks only a few times.
 *
 * Invariant: a step never waits. Bodies that have begun would otherwise wait for the memory that the others hold.
 */

export interface Room {
  /** Changes a reservation to one for `bytes`. @throws HutchError `overloaded`, and then changes nothing */
  grow(fromBytes: number, bytes: number): void;
  release(bytes: number): void;
}

export class GrowingBody {
  readonly #room: Room;
  readonly #bytesMax: number;
  #arrivedBytes = 0;
  #reservedBytes = 0;

  /** @param bytesMax no step reserves ahead of it */
  constructor(room: Room, bytesMax: number) {
    this.#room = room;
    this.#bytesMax = bytesMax;
  }

  get arrivedBytes(): number {
    return this.#arrivedBytes;
  }

  /** Counts a piece. @throws HutchError `overloaded` */
  add(pieceBytes: number): void {
    const bytes = (this.#arrivedBytes += pieceBytes);
    if (bytes <= this.#reservedBytes) return;
    const stepBytes = Math.max(bytes, Math.min(2 ** Math.ceil(Math.log2(bytes)), this.#bytesMax));
    this.#room.grow(this.#reservedBytes, stepBytes);
    this.#reservedBytes = stepBytes;
  }

  /** A second call has no effect. */
  release(): void {
    this.#room.release(this.#reservedBytes);
    this.#reservedBytes = 0;
  }
}
