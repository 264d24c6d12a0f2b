/**
 * Simulates a long-distance link between two local clusters. It delays all traffic, and delivers
 * none during a network partition.
 */
import { type Server, type Socket, connect, createServer } from "node:net";
import { HutchError, messageOf } from "../../base/errors.ts";

const HOST = "127.0.0.1";

export class FarLine {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #delayMs: number;
  #isCut = false;

  /** @param delayMs the one-way delay */
  constructor(targetPort: number, delayMs: number) {
    this.#delayMs = delayMs;
    this.#server = createServer({ allowHalfOpen: true }, (caller) => {
      if (this.#isCut) return void caller.destroy();
      const callee = connect({ host: HOST, port: targetPort, allowHalfOpen: true });
      this.#carry(caller, callee);
      this.#carry(callee, caller);
    });
  }

  /** @throws HutchError `port-in-use` */
  listen(port: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#server.once("error", (cause) =>
      reject(
        new HutchError("port-in-use", `Cannot listen on ${HOST}:${port}: ${messageOf(cause)}`, {
          cause,
        }),
      ),
    );
    this.#server.listen(port, HOST, resolve);
    return promise;
  }

  cut(): void {
    this.#isCut = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  mend(): void {
    this.#isCut = false;
  }

  /** Timers of one length end in the order in which they began. */
  #carry(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.setNoDelay(true);
    from.on("data", (bytes) => setTimeout(() => to.write(bytes), this.#delayMs));
    from.on("end", () => setTimeout(() => to.end(), this.#delayMs));
    from.on("error", () => to.destroy());
    from.on("close", () => {
      this.#sockets.delete(from);
      setTimeout(() => to.destroy(), this.#delayMs);
    });
  }
}
