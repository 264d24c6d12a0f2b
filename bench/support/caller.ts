/** A client of a peer whose protocol multiplexes calls on one connection for each node. */
import type { Target } from "../../src/load/lane.ts";

export interface Endpoint extends Target {
  /** Each request carries it. */
  readonly token?: string;
}

/** Called once: with the bytes of a read's response, or with the name of a problem. */
export type Done = (result: Buffer | string) => void;

export interface Caller {
  read(key: string, done: Done): void;
  write(key: string, value: Buffer, done: Done): void;
  close(): void;
}

/** A TCP connection that sends all the bytes of one turn in one write, as the peers' own clients do. */
export class Wire {
  #socket!: Bun.Socket;
  #unsent: Uint8Array[] = [];
  #unread: Buffer = Buffer.alloc(0);

  /** @param parse handles the first message of the bytes, and returns its length; 0 if it is incomplete */
  static async open(
    target: Target,
    parse: (bytes: Buffer) => number,
    onClose: () => void = () => undefined,
    protocol: "http/1.1" | "h2" = "http/1.1",
  ): Promise<Wire> {
    const wire = new Wire();
    const data = (_: unknown, piece: Buffer): void => {
      let bytes = Buffer.concat([wire.#unread, piece]);
      for (let length; (length = parse(bytes)) > 0;) bytes = bytes.subarray(length);
      wire.#unread = bytes;
    };
    const { hostname, port, tls } = target;
    wire.#socket = await Bun.connect({
      hostname,
      port,
      ...(tls && { tls: { ...tls, rejectUnauthorized: true, ALPNProtocols: counted(protocol) } }),
      socket: { data, drain: () => wire.#flush(), close: onClose, error: rethrow },
    });
    return wire;
  }

  send(...pieces: Uint8Array[]): void {
    if (this.#unsent.length === 0) queueMicrotask(() => this.#flush());
    this.#unsent.push(...pieces);
  }

  close(): void {
    this.#socket.terminate();
  }

  #flush(): void {
    const bytes = Buffer.concat(this.#unsent);
    const written = bytes.length === 0 ? 0 : Math.max(0, this.#socket.write(bytes));
    this.#unsent = written < bytes.length ? [bytes.subarray(written)] : [];
  }
}

/** A short string after its length, as ALPN and HPACK write it. */
export const counted = (text: string): string => String.fromCharCode(text.length) + text;

/** A handler threw, which ends the bench. */
function rethrow(_: unknown, error: Error): void {
  queueMicrotask(() => {
    throw error;
  });
}
