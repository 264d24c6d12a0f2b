/** A client on the Redis port of a simulated node. Replies come parsed: errors as `Error`, maps and sets as lists. */
import { byteText, bytesOfText } from "../../src/redis/byte-text.ts";
import { RespConnection } from "../../src/redis/resp-connection.ts";
import type { SimCluster } from "../../src/simulator/cluster.ts";

export type Parsed = null | number | string | Error | Parsed[];
type Command = string | readonly string[];

export class SimRedis {
  readonly #cluster: SimCluster;
  readonly #index: number;
  readonly #connection: RespConnection;
  readonly #waiting: ((reply: Parsed) => void)[] = [];
  #text = "";

  constructor(cluster: SimCluster, index: number) {
    this.#cluster = cluster;
    this.#index = index;
    const write = (bytes: Uint8Array, length: number) => this.#take(byteText(bytes, 0, length));
    const outlet = { isFull: false, write, end() {}, pause() {}, resume() {} };
    this.#connection = new RespConnection(cluster.node(index).redis, outlet);
  }

  /** All in one piece, as a pipeline. The words of a text are separated by spaces. */
  send(...commands: readonly Command[]): Promise<Parsed[]> {
    const bytes = bytesOfText(commands.map(encoded).join(""));
    this.#cluster.machines[this.#index]!.clock.after(0.2, () => this.#connection.receive(bytes));
    return Promise.all(commands.map(() => new Promise<Parsed>((take) => this.#waiting.push(take))));
  }

  /** Runs the simulation until all are answered. */
  ask(...commands: readonly Command[]): Parsed[] {
    return this.#cluster.world.runUntil(this.send(...commands));
  }

  /** The reply to `EXEC`. */
  async exec(...commands: readonly Command[]): Promise<Parsed> {
    return (await this.send("MULTI", ...commands, "EXEC")).at(-1)!;
  }

  #take(text: string): void {
    this.#text += text;
    for (let next = parse(this.#text, 0); next; next = parse(this.#text, 0)) {
      this.#text = this.#text.slice(next[1]);
      this.#waiting.shift()!(next[0]);
    }
  }
}

function encoded(command: Command): string {
  const words = typeof command === "string" ? command.split(" ") : command;
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
}

/** The reply at `start`, and its end; `undefined` where it is not complete. */
function parse(text: string, start: number): [Parsed, number] | undefined {
  const lineEnd = text.indexOf("\r\n", start);
  if (lineEnd < 0) return undefined;
  const [type, line] = [text[start]!, text.slice(start + 1, lineEnd)];
  let end = lineEnd + 2;
  if (type === "+") return [line, end];
  if (type === "-") return [new Error(line), end];
  if (type === ":" || type === ",") return [Number(line), end];
  const count = Number(line);
  if (type === "_" || count < 0) return [null, end];
  if (type === "$")
    return end + count + 2 > text.length
      ? undefined
      : [text.slice(end, end + count), end + count + 2];
  const items: Parsed[] = [];
  while (items.length < (type === "%" ? 2 * count : count)) {
    const item = parse(text, end);
    if (item === undefined) return undefined;
    items.push(item[0]);
    end = item[1];
  }
  return [items, end];
}
