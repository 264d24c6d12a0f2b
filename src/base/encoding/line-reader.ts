/** Reads lines, and runs of bytes between them, from a stream of chunks. */
import { EMPTY_BYTES, joinBytes } from "../bytes.ts";
import { HutchError } from "../errors.ts";

const NEWLINE = 0x0a;

export class LineReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #lineBytesMax: number;
  readonly #tooLong: (() => HutchError) | undefined;
  #rest: Uint8Array = EMPTY_BYTES;

  /** @param tooLong the error for a longer line, if the caller knows the reason of the maximum */
  constructor(chunks: AsyncIterable<Uint8Array>, lineBytesMax: number, tooLong?: () => HutchError) {
    this.#tooLong = tooLong;
    this.#chunks = chunks[Symbol.asyncIterator]();
    this.#lineBytesMax = lineBytesMax;
  }

  /**
   * The next line with its newline; `undefined` at the end. Throws `value-too-large` for a longer line than the
   * maximum, and `bad-request` where the stream ends within a line.
   */
  async line(): Promise<Uint8Array | undefined> {
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    while (this.#rest.length > 0 || (await this.#fill())) {
      const end = this.#rest.indexOf(NEWLINE) + 1;
      const piece = this.#take(end === 0 ? this.#rest.length : end);
      bytes += piece.length;
      if (bytes > this.#lineBytesMax)
        throw (
          this.#tooLong?.() ??
          new HutchError(
            "value-too-large",
            `Cannot read the line: it has more than ${this.#lineBytesMax} bytes`,
          )
        );
      if (end > 0) return pieces.length === 0 ? piece : joinBytes([...pieces, piece]);
      pieces.push(piece);
    }
    if (bytes === 0) return undefined;
    throw new HutchError("bad-request", "Cannot read the line: the data end before its newline");
  }

  /** Exactly the next `count` bytes. Throws `bad-request` where the stream ends before. */
  async *bytes(count: number): AsyncGenerator<Uint8Array, void, undefined> {
    for (let left = count; left > 0;) {
      if (this.#rest.length === 0 && !(await this.#fill()))
        throw new HutchError(
          "bad-request",
          `Cannot read the value: its last ${left} bytes are missing`,
        );
      const piece = this.#take(left);
      left -= piece.length;
      yield piece;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#chunks.return?.();
  }

  #take(count: number): Uint8Array {
    const taken = this.#rest.subarray(0, count);
    this.#rest = this.#rest.subarray(taken.length);
    return taken;
  }

  async #fill(): Promise<boolean> {
    const next = await this.#chunks.next();
    if (next.done !== true) this.#rest = next.value;
    return next.done !== true;
  }
}
