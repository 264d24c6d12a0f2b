/**
 * Standard error as a log sink that never blocks or stops the program, even with a closed reader, a
 * full disk or a full pipe. Lines that cannot be written are dropped and counted; as soon as lines
 * get through again, one says how many were lost.
 */

/** Lines that wait for a slow reader, in characters; more are dropped. */
const WAITING_LENGTH_MAX = 1024 * 1024;

type Writable = Pick<NodeJS.WriteStream, "on"> & {
  write(text: string, done: (error?: Error | null) => void): unknown;
};

export class LogOutput {
  readonly #stream: Writable;
  readonly #tellLost: (count: number) => void;
  #waitingLength = 0;
  #lost = 0;

  /** @param tellLost writes the line about `count` lost ones */
  constructor(stream: Writable, tellLost: (count: number) => void) {
    this.#stream = stream;
    this.#tellLost = tellLost;
    // Each failed write calls its own callback as well; without a listener it would end the
    // process.
    stream.on("error", () => undefined);
  }

  write(line: string): void {
    if (this.#waitingLength > WAITING_LENGTH_MAX) {
      this.#lost++;
      return;
    }
    this.#waitingLength += line.length;
    this.#stream.write(line, (error) => {
      this.#waitingLength -= line.length;
      if (error != null) this.#lost++;
      else if (this.#lost > 0) this.#tell();
    });
  }

  #tell(): void {
    const lost = this.#lost;
    this.#lost = 0;
    this.#tellLost(lost);
  }
}
