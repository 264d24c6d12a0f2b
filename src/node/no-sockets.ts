/** The peer ports of a node that has no peer address: no call reaches it, and it reaches no other node. */
import type { PeerPorts } from "../ports/transport.ts";

export const NO_SOCKETS: PeerPorts = {
  staysAlone: true,
  transport: {
    connect: () => Promise.reject(new Error("this node has no peer port")),
    onConnect: () => undefined,
    close: () => Promise.resolve(),
  },
  datagrams: {
    counters: { sent: 0, received: 0, failed: 0 },
    send: () => undefined,
    onReceive: () => undefined,
    close: () => undefined,
  },
};
