/** A required condition was not reached, or a node exited unexpectedly. */
export class BrokenRun extends Error {
  override readonly name = "BrokenRun";
  /** A short description, which is equal for runs that fail in the same way. */
  readonly what: string;

  /** The details. */
  readonly how: string;

  /** @param words the end of the logs */
  constructor(what: string, how: string, words: string) {
    super(`${what}${how === "" ? "" : ": "}${how}\n${words}`);
    this.what = what;
    this.how = how;
  }
}
