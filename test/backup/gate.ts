/** A TCP relay on loopback that stalls after a number of bytes, so that a test can act in the middle of a command. */
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export class Gate {
  /** The bytes that have passed in both directions. */
  bytes = 0;
  readonly #server = createServer();
  readonly #sockets = new Set<Socket>();
  #limit = Infinity;
  #reached = Promise.withResolvers<void>();

  /** @param url of a server on loopback */
  static async start(url: string): Promise<Gate> {
    const gate = new Gate();
    gate.#server.on("connection", (client) => {
      const server = connect(Number(new URL(url).port), "127.0.0.1");
      gate.#relay(client, server);
      gate.#relay(server, client);
    });
    await new Promise<void>((resolve) => gate.#server.listen(0, "127.0.0.1", resolve));
    return gate;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Resolves when that many more bytes have passed. Nothing is read from then on until `open`. */
  closeAfter(bytes: number): Promise<void> {
    this.#limit = this.bytes + bytes;
    this.#reached = Promise.withResolvers();
    return this.#reached.promise;
  }

  open(): void {
    this.#limit = Infinity;
    for (const socket of this.#sockets) socket.resume();
  }

  /** Drops all connections with the bytes that they hold, and opens the gate for new ones. */
  reset(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.open();
  }

  stop(): void {
    this.reset();
    this.#server.close();
  }

  #relay(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.on("data", (chunk: Buffer) => {
      to.write(chunk);
      this.bytes += chunk.length;
      if (this.bytes < this.#limit) return;
      from.pause();
      this.#reached.resolve();
    });
    from.on("error", () => to.destroy());
    from.on("close", () => {
      this.#sockets.delete(from);
      to.end();
    });
  }
}

/** Waits until the gate has closed, and fails where the command ends before that. */
export async function midway(closed: Promise<void>, command: Promise<unknown>): Promise<void> {
  const ended = await Promise.race([closed, command.then((result) => ({ result }))]);
  if (ended) throw new Error(`the command ended too early: ${JSON.stringify(ended.result)}`);
}
