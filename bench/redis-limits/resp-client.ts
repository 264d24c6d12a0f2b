/** A RESP2 client that keeps only an outline of each reply, so that gigabytes can pass in either direction. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";

export type Words = readonly string[];

export interface Outline {
  /** The first line, such as `+OK`, `:2` or `*10`. */
  readonly head: string;
  /** The reply if it is an error, or else the first error among its items. */
  readonly error: string | undefined;
}

const CLOSED: Outline = { head: "", error: "the connection was closed" };
const NOTHING: Buffer = Buffer.alloc(0);
/** Longer words are encoded once, and written by themselves. */
const SHORT_WORD_BYTES_MAX = 64 * 1024;

export class RespClient {
  readonly socket: Socket;
  readonly #waiting: ((outline: Outline) => void)[] = [];
  #longWord = { word: "", bytes: NOTHING };
  #unfinishedLine = NOTHING;
  /** Of the reply that is being read. */
  #outline: Outline | undefined;
  #missingItemCount = 1;
  #missingBulkBytes = 0;

  constructor(port: number) {
    this.socket = connect({ host: "127.0.0.1", port, noDelay: true });
    this.socket.on("data", (chunk: Buffer) => this.#read(chunk));
    const fail = (outline: Outline): void => {
      for (const resolve of this.#waiting.splice(0)) resolve(outline);
    };
    this.socket.on("error", ({ message }) => fail({ head: "", error: message }));
    this.socket.on("close", () => fail(CLOSED));
  }

  /** The first line of the reply. @throws where it is an error */
  async ask(words: Words): Promise<string> {
    const { head, error } = (await this.pipeline([words]))[0]!;
    if (error !== undefined) throw new Error(`Cannot run ${words[0]}: ${error}`);
    return head;
  }

  async pipeline(commands: readonly Words[]): Promise<Outline[]> {
    const replies: Promise<Outline>[] = [];
    for (const words of commands) {
      if (this.socket.destroyed) return [...(await Promise.all(replies)), CLOSED];
      const reply = new Promise<Outline>((resolve) => this.#waiting.push(resolve));
      replies.push(reply);
      this.#write(words);
      if (this.socket.writableNeedDrain) await this.#drainedOr(reply);
    }
    return Promise.all(replies);
  }

  /** A broken connection never drains, but it settles the reply. */
  async #drainedOr(reply: Promise<Outline>): Promise<void> {
    const { promise: drained, resolve } = Promise.withResolvers<void>();
    this.socket.once("drain", resolve);
    await Promise.race([drained, reply]);
    this.socket.off("drain", resolve);
  }

  #write(words: Words): void {
    let text = `*${words.length}\r\n`;
    for (const word of words) {
      text += `$${word.length}\r\n`;
      if (word.length <= SHORT_WORD_BYTES_MAX) text += word;
      else {
        if (this.#longWord.word !== word)
          this.#longWord = { word, bytes: Buffer.from(word, "latin1") };
        this.socket.write(text, "latin1");
        this.socket.write(this.#longWord.bytes);
        text = "";
      }
      text += "\r\n";
    }
    this.socket.write(text, "latin1");
  }

  #read(chunk: Buffer): void {
    const bytes =
      this.#unfinishedLine.length === 0 ? chunk : Buffer.concat([this.#unfinishedLine, chunk]);
    let at = 0;
    while (at < bytes.length) {
      if (this.#missingBulkBytes > 0) {
        const skipped = Math.min(this.#missingBulkBytes, bytes.length - at);
        this.#missingBulkBytes -= skipped;
        at += skipped;
      } else {
        const end = bytes.indexOf("\r\n", at);
        if (end < 0) break;
        this.#takeLine(bytes.toString("latin1", at, end));
        at = end + 2;
      }
      if (this.#missingItemCount > 0 || this.#missingBulkBytes > 0) continue;
      this.#waiting.shift()?.(this.#outline!);
      [this.#outline, this.#missingItemCount] = [undefined, 1];
    }
    this.#unfinishedLine = bytes.subarray(at);
  }

  #takeLine(line: string): void {
    const error = this.#outline?.error ?? (line.startsWith("-") ? line.slice(1) : undefined);
    this.#outline = { head: this.#outline?.head ?? line, error };
    this.#missingItemCount--;
    const count = Number(line.slice(1));
    if (line.startsWith("*") && count > 0) this.#missingItemCount += count;
    if (line.startsWith("$") && count >= 0) this.#missingBulkBytes = count + 2;
  }

  async close(): Promise<void> {
    if (!this.socket.destroyed) await once(this.socket.destroy(), "close");
  }
}
