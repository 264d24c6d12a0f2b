/** A proxy for `HTTPS_PROXY` that leads every tunnel to one port on loopback. It never resolves the host that is asked for. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

export class Tunnel implements Disposable {
  /** The hosts, with their ports, that clients have asked for. */
  readonly asked = new Set<string>();
  readonly #server = createServer();
  readonly #sockets: Socket[] = [];

  static async to(port: number): Promise<Tunnel> {
    const tunnel = new Tunnel();
    tunnel.#server.on("connection", (client) => tunnel.#accept(client, port));
    await once(tunnel.#server.listen(0, "127.0.0.1"), "listening");
    return tunnel;
  }

  /** Replaces the proxy settings of the machine, in both spellings. */
  get environment(): Record<string, string> {
    const url = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
    return {
      ...{ HTTPS_PROXY: url, HTTP_PROXY: "", ALL_PROXY: "", NO_PROXY: "" },
      ...{ https_proxy: url, http_proxy: "", all_proxy: "", no_proxy: "" },
    };
  }

  #accept(client: Socket, port: number): void {
    const server = connect(port, "127.0.0.1");
    this.#sockets.push(client, server);
    client.on("error", () => server.destroy());
    server.on("error", () => client.destroy());
    let head = "";
    const readHead = (chunk: Buffer): void => {
      head += chunk.toString("latin1");
      if (!head.endsWith("\r\n\r\n")) return;
      this.asked.add(head.split(" ")[1]!);
      client.off("data", readHead).write("HTTP/1.1 200 OK\r\n\r\n");
      client.pipe(server).pipe(client);
    };
    client.on("data", readHead);
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
  }
}
