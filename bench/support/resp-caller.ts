/** A lean client of a Redis server, for commands whose reply is a status or one string. */
import type { Target } from "../../src/load/lane.ts";
import { type Caller, type Done, Wire } from "./caller.ts";

const LINE_END = Buffer.from("\r\n");
const BULK = "$".charCodeAt(0);
const STATUS = "+".charCodeAt(0);
/** A call on a lost connection fails after this time, so that a closed loop does not spin. */
const LOST_MS = 20;

export class RespCaller implements Caller {
  #wire!: Wire;
  readonly #waiting: Done[] = [];
  #isLost = false;

  static async open(this: void, target: Target): Promise<RespCaller> {
    const caller = new RespCaller();
    caller.#wire = await Wire.open(
      target,
      (bytes) => caller.#parse(bytes),
      () => caller.#onLost(),
    );
    return caller;
  }

  read(key: string, done: Done): void {
    this.call(["GET", key], done);
  }

  write(key: string, value: Buffer, done: Done): void {
    this.call(["SET", key, value.toString("latin1")], done);
  }

  /** Each character of a word stands for one byte. */
  call(words: readonly string[], done: Done): void {
    if (this.#isLost) return void setTimeout(done, LOST_MS, "connection lost");
    let text = `*${words.length}\r\n`;
    for (const word of words) text += `$${word.length}\r\n${word}\r\n`;
    this.#waiting.push(done);
    this.#wire.send(Buffer.from(text, "latin1"));
  }

  /** Open calls get no result. */
  close(): void {
    this.#waiting.length = 0;
    this.#wire.close();
  }

  #parse(bytes: Buffer): number {
    const lineEnd = bytes.indexOf(LINE_END);
    if (lineEnd < 0) return 0;
    const start = lineEnd + LINE_END.length;
    const line = bytes.toString("latin1", 1, lineEnd);
    if (bytes[0] !== BULK)
      return this.#reply(bytes[0] === STATUS ? bytes.subarray(1, lineEnd) : line, start);
    if (line === "-1") return this.#reply("not found", start);
    const end = start + Number(line);
    if (bytes.length < end + LINE_END.length) return 0;
    return this.#reply(bytes.subarray(start, end), end + LINE_END.length);
  }

  #reply(result: Buffer | string, length: number): number {
    this.#waiting.shift()?.(result);
    return length;
  }

  #onLost(): void {
    this.#isLost = true;
    for (const done of this.#waiting.splice(0)) done("connection lost");
  }
}
