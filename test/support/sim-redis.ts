/** A client on the Redis port of a simulated node. Replies come parsed: errors as `Error`, maps and sets as lists. */
import { byteText, bytesOfText } from "../../src/redis/byte-text.ts";
import { RespConnection } from "../../src/redis/connection/resp-connection.ts";
import type { SimCluster } from "../../src/simulator/cluster.ts";
import { type Command, type Parsed, encoded, parse } from "./resp-text.ts";
import type { SocketOutlet } from "../../src/ports/socket.ts";

export type { Parsed };

export class SimRedis {
  readonly #cluster: SimCluster;
  readonly #index: number;
  readonly connection: RespConnection;
  readonly outlet: SocketOutlet & { isFull: boolean };
  /** Messages of pub/sub, and what came while no command waited for a reply. */
  readonly messages: Parsed[] = [];
  isCutOff = false;
  /** The node has closed the connection. */
  isEnded = false;
  readonly #waiting: ((reply: Parsed) => void)[] = [];
  #text = "";
  /** The replies as they came. */
  readonly raw: string[] = [];

  constructor(cluster: SimCluster, index: number) {
    this.#cluster = cluster;
    this.#index = index;
    const write = (bytes: Uint8Array, length: number) => this.#take(byteText(bytes, 0, length));
    const terminate = () => void (this.isCutOff = true);
    const end = () => void (this.isEnded = true);
    this.outlet = { isFull: false, write, end, terminate, pause() {}, resume() {} };
    this.connection = new RespConnection(cluster.node(index).redis, this.outlet);
  }

  /** The beginning of a reply that is not complete. */
  get unfinished(): string {
    return this.#text;
  }

  /** All in one piece, as a pipeline. */
  send(...commands: readonly Command[]): Promise<Parsed[]> {
    const bytes = bytesOfText(commands.map(encoded).join(""));
    this.#cluster.machines[this.#index]!.clock.after(0.2, () => this.connection.receive(bytes));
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
      this.raw.push(this.#text.slice(0, next[1]));
      this.#text = this.#text.slice(next[1]);
      const isMessage = Array.isArray(next[0]) && /^p?message$/.test(String(next[0][0]));
      const take = isMessage ? undefined : this.#waiting.shift();
      if (take === undefined) this.messages.push(next[0]);
      else take(next[0]);
    }
  }
}
