/** Load on servers that speak RESP: each connection sends a call, and its next one when all replies have come. */
import { Wire } from "../support/caller.ts";

/** The commands of one call. `count` rises with each call of a run, and `connection` is the index of its sender. */
export type Call = (count: number, connection?: number) => readonly (readonly string[])[];

const [ERROR, BULK, LIST] = ["-", "$", "*"].map((mark) => mark.charCodeAt(0));
const [CR, ZERO] = [13, 48];

/** The end of the reply at `start`, or -1 if it is incomplete. Throws for an error. */
function endOfReply(bytes: Buffer, start: number): number {
  const lineEnd = bytes.indexOf(CR, start);
  if (lineEnd < 0 || lineEnd + 2 > bytes.length) return -1;
  const mark = bytes[start];
  if (mark === ERROR) throw new Error(bytes.toString("latin1", start + 1, lineEnd));
  let end = lineEnd + 2;
  if ((mark !== BULK && mark !== LIST) || bytes[start + 1] === ERROR) return end;
  let count = 0;
  for (let at = start + 1; at < lineEnd; at++) count = 10 * count + bytes[at]! - ZERO;
  if (mark === BULK) return end + count + 2 <= bytes.length ? end + count + 2 : -1;
  for (; count > 0 && end >= 0; count--) end = endOfReply(bytes, end);
  return end;
}

export class Connection {
  #wire!: Wire;
  #awaitedCount = 0;
  #onAnswered: () => void = () => undefined;

  static async open(port: number): Promise<Connection> {
    const connection = new Connection();
    const target = { hostname: "127.0.0.1", port };
    connection.#wire = await Wire.open(target, (bytes) => connection.#parse(bytes));
    return connection;
  }

  /** Sends calls for as long as `next` has one. */
  run(next: () => ReturnType<Call> | undefined): Promise<void> {
    return new Promise((resolve) => {
      this.#onAnswered = () => {
        const commands = next();
        if (commands === undefined) return resolve();
        let text = "";
        for (const words of commands) {
          text += `*${words.length}\r\n`;
          for (const word of words) text += `$${word.length}\r\n${word}\r\n`;
        }
        this.#awaitedCount = commands.length;
        this.#wire.send(Buffer.from(text, "latin1"));
      };
      this.#onAnswered();
    });
  }

  close(): void {
    this.#wire.close();
  }

  #parse(bytes: Buffer): number {
    let parsed = 0;
    for (let end; (end = endOfReply(bytes, parsed)) > 0; parsed = end)
      if (--this.#awaitedCount === 0) this.#onAnswered();
    return parsed;
  }
}

/** Returns the calls a second. It ends after `seconds`, or after `countMax` calls. */
export async function rateOf(
  connections: readonly Connection[],
  call: Call,
  { seconds = Infinity, countMax = Infinity },
): Promise<number> {
  const startMs = performance.now();
  let count = 0;
  const next = (at: number): ReturnType<Call> | undefined =>
    count < countMax && performance.now() - startMs < 1000 * seconds
      ? call(count++, at)
      : undefined;
  await Promise.all(connections.map((connection, at) => connection.run(() => next(at))));
  return (1000 * count) / (performance.now() - startMs);
}
