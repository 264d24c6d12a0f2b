/**
 * The reads of one client, at a pace that leaves the event loop and the memory to others. Unless this node has a copy,
 * the size of a value is known only after its read. So the pace follows the values that came last:
 *
 *   - After `TURN_BYTES` the next read waits for a later turn of the loop.
 *   - The window of concurrent reads grows with each small value, and shrinks at once with a large one.
 */

/** A node's services for commands that read much data. */
export interface ReadGuard {
  /** Before so many bytes are copied to the heap. @throws HutchError `overloaded` */
  expectRoomFor(bytes: number): void;
  /** Bytes that were read and may not be kept. */
  noteGarbage(bytes: number): void;
  monoMs(): number;
  /** Settles in a turn of the loop that no other client was given. */
  nextTurn(): Promise<void>;
}

const LARGE_BYTES_MIN = 64 * 1024;
const TURN_BYTES = 1024 * 1024;
/** The overhead that a read counts in addition to its value. */
const READ_BYTES = 512;
const BYTES_PER_WRITE_MS = 1024 * 1024;
/** A quicker write, as all of small values are, counts for nothing. */
const SLOW_WRITE_BYTES = 256 * 1024;
const WINDOW = { least: 2, first: 4, step: 2, most: 256 };

export class PacedReads {
  readonly #guard: ReadGuard | undefined;
  /** Bounded by the commands that the client has under way. */
  readonly #waiting: (() => void)[] = [];
  #window = WINDOW.first;
  #running = 0;
  /** Since the last pause. */
  #bytes = 0;
  #isPaused = false;

  /** @param guard without one, reads never pause */
  constructor(guard: ReadGuard | undefined) {
    this.#guard = guard;
  }

  /** The number of reads that may run at once. */
  get window(): number {
    return this.#window;
  }

  /** Returns synchronously if the read may begin at once and is itself synchronous. */
  run<Result>(read: () => Result | Promise<Result>): Result | Promise<Result> {
    if (this.#isOpen && this.#waiting.length === 0) return this.#begin(read);
    return new Promise((resolve) => {
      this.#waiting.push(() => resolve((async () => this.#begin(read))()));
    });
  }

  /** A read has begun, and this node's copy of its value has so many bytes. */
  foresee(bytes: number): void {
    if (bytes > LARGE_BYTES_MIN) this.#window = WINDOW.least;
  }

  /** Counts a value that was read; 0 for an absent key. */
  count(bytes: number): void {
    this.#window =
      bytes > LARGE_BYTES_MIN ? WINDOW.least : Math.min(WINDOW.most, this.#window + WINDOW.step);
    this.#guard?.noteGarbage(bytes);
    this.#spend(bytes + READ_BYTES);
  }

  /** A write reads the value that it replaces, and does not report its size. So its time counts instead. */
  write<Result>(write: () => Promise<Result>): Promise<Result> {
    const guard = this.#guard;
    if (guard === undefined) return write();
    const timed = (): Promise<Result> => {
      const startMs = guard.monoMs();
      const writing = write();
      const bytes = (guard.monoMs() - startMs) * BYTES_PER_WRITE_MS;
      if (bytes <= SLOW_WRITE_BYTES) return writing;
      guard.noteGarbage(bytes);
      this.#spend(bytes);
      return writing;
    };
    if (!this.#isPaused) return timed();
    return new Promise((resolve) => this.#waiting.push(() => resolve((async () => timed())())));
  }

  #spend(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < TURN_BYTES || this.#isPaused || this.#guard === undefined) return;
    this.#isPaused = true;
    void this.#guard.nextTurn().then(() => {
      [this.#bytes, this.#isPaused] = [0, false];
      this.#beginWaiting();
    });
  }

  get #isOpen(): boolean {
    return !this.#isPaused && this.#running < this.#window;
  }

  #begin<Result>(read: () => Result | Promise<Result>): Result | Promise<Result> {
    const result = read();
    if (!(result instanceof Promise)) return result;
    this.#running++;
    result.then(this.#end, this.#end);
    return result;
  }

  readonly #end = (): void => {
    this.#running--;
    this.#beginWaiting();
  };

  #beginWaiting(): void {
    while (this.#isOpen && this.#waiting.length > 0) this.#waiting.shift()!();
  }
}
