/** A firewall in front of a peer port, which lets only TCP through until `openUdp`. */
import { createSocket } from "node:dgram";
import { connect, createServer } from "node:net";
import { freePort } from "../../harness/free-port.ts";

const HOST = "127.0.0.1";

export function tcpOnly(peer: string) {
  const [port, target] = [freePort(), Number(peer.split(":")[1])];
  const server = createServer((caller) => {
    const node = connect(target, HOST);
    caller.pipe(node).pipe(caller);
    caller.on("error", () => node.destroy());
    node.on("error", () => caller.destroy());
  }).listen(port, HOST);
  const outside = createSocket("udp4");
  /** One socket for each sender, so that responses find their way back. */
  const inside = new Map<number, typeof outside>();
  const socketFor = (sender: number) =>
    createSocket("udp4").on("message", (response) => outside.send(response, sender, HOST));
  outside.bind(port, HOST);
  return {
    address: `${HOST}:${port}`,
    openUdp() {
      outside.on("message", (datagram, sender) =>
        inside.getOrInsertComputed(sender.port, socketFor).send(datagram, target, HOST),
      );
    },
    close() {
      server.close();
      for (const socket of [outside, ...inside.values()]) socket.close();
    },
  };
}
