/**
 * UDP on `Bun.udpSocket`.
 *
 * Linux keeps an ICMP error for an earlier datagram ("port unreachable") as an error of the socket
 * and fails the *next* send with it, whatever address that goes to. Retrying the send clears the
 * error, so a dead peer costs the others nothing; without an `error` handler the same message would
 * end the process.
 */
import { messageOf } from "../../base/errors.ts";
import {
  type DatagramCounters,
  type Datagrams,
  DATAGRAM_BYTES_MAX,
  type PeerAddress,
} from "../../ports/transport.ts";
import type { Logger } from "../../ports/logger.ts";
import { formatPeerAddress, PeerAddresses } from "./peer-address.ts";

const REPETITIONS_MAX = 2;

type Receive = (bytes: Uint8Array, from: PeerAddress) => void;

export interface DatagramOptions {
  /** Numeric. */
  readonly hostname: string;
  readonly port: number;
  readonly logger: Logger;
}

export class BunDatagrams implements Datagrams {
  readonly counters: DatagramCounters = { sent: 0, received: 0, failed: 0 };
  private readonly addresses: PeerAddresses;
  private socket: Bun.udp.Socket<"uint8array"> | undefined;
  private receive: Receive = () => undefined;

  private constructor(addresses: PeerAddresses) {
    this.addresses = addresses;
  }

  /** Rejects with an error of the system (`EADDRINUSE`, `EACCES`) when the port cannot be bound. */
  static async bind(
    options: DatagramOptions,
    addresses: PeerAddresses = new PeerAddresses(),
  ): Promise<BunDatagrams> {
    const datagrams = new BunDatagrams(addresses);
    datagrams.socket = await Bun.udpSocket({
      hostname: options.hostname,
      port: options.port,
      binaryType: "uint8array",
      socket: {
        data: (_socket, bytes, port, host) => datagrams.received(bytes, host, port),
        error: (_socket, error) => {
          options.logger.debug("datagram_error", { message: messageOf(error) });
        },
      },
    });
    return datagrams;
  }

  send(to: PeerAddress, bytes: Uint8Array): void {
    const target = this.addresses.parse(to);
    const isSent =
      target !== undefined &&
      bytes.length <= DATAGRAM_BYTES_MAX &&
      this.sendOrRepeat(bytes, target.port, target.host);
    if (isSent) this.counters.sent++;
    else this.counters.failed++;
  }

  onReceive(receive: Receive): void {
    this.receive = receive;
  }

  close(): void {
    this.socket?.close();
    this.socket = undefined;
  }

  /** False when the system did not take it; a full send buffer is one reason, and nothing is kept for later then. */
  private sendOrRepeat(bytes: Uint8Array, port: number, host: string): boolean {
    for (let repetition = 0; repetition <= REPETITIONS_MAX; repetition++) {
      try {
        return this.socket?.send(bytes, port, host) ?? false;
      } catch (thrown) {
        // Errors of the operating system carry its name for them.
        if ((thrown as { readonly code?: string }).code !== "ECONNREFUSED") return false;
      }
    }
    return false;
  }

  private received(bytes: Uint8Array, host: string, port: number): void {
    this.counters.received++;
    this.receive(bytes, formatPeerAddress(host, port));
  }
}
