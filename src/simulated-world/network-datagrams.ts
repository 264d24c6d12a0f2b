/** Datagrams between simulated machines, which are copied, delayed or lost. */
import {
  type DatagramCounters,
  type Datagrams,
  DATAGRAM_BYTES_MAX,
  type PeerAddress,
} from "../ports/transport.ts";
import type { SimTransport } from "./network-link.ts";

/** The limit of datagrams in flight to one socket or in its buffer, which fills while its process is paused. */
const WAITING_MAX = 4096;
/** Overwrites the buffer after delivery, to expose a receiver that keeps it. */
const POISON = 0xdb;

export class SimDatagrams implements Datagrams {
  readonly counters: DatagramCounters = { sent: 0, received: 0, failed: 0 };
  /** The transport whose address and process this socket shares. */
  private readonly endpoint: SimTransport;
  private receiver: ((bytes: Uint8Array, from: PeerAddress) => void) | undefined;
  private isClosed = false;
  private waiting = 0;

  constructor(endpoint: SimTransport) {
    this.endpoint = endpoint;
  }

  send(to: PeerAddress, bytes: Uint8Array): void {
    const { network, owner, machine } = this.endpoint;
    if (!owner.isAlive) return;
    network.scheduler.noteCall(owner, `datagram to ${to} ${bytes.length}`);
    if (this.isClosed || bytes.length > DATAGRAM_BYTES_MAX) {
      this.counters.failed++;
      return;
    }
    this.counters.sent++;
    const target = network.machineAt(to);
    if (target === undefined) return;
    const path = network.path(machine.name, target);
    const { delaysUs, isCorrupt } = path.datagramFate();
    const copy = bytes.slice();
    if (isCorrupt) path.corrupt(copy);
    const nowUs = network.scheduler.nowUs();
    if (delaysUs.length === 0 || path.isFull(nowUs) || path.isTooLong(bytes)) return;
    const transferUs = path.transferUs(nowUs, bytes.length);
    for (const delayUs of delaysUs) this.carry(to, target, copy, transferUs + delayUs);
  }

  onReceive(receive: (bytes: Uint8Array, from: PeerAddress) => void): void {
    this.receiver = receive;
  }

  close(): void {
    this.isClosed = true;
  }

  private carry(to: PeerAddress, target: string, bytes: Uint8Array, delayUs: number): void {
    const { network, machine, address } = this.endpoint;
    if (network.isCut(machine.name, target, "datagrams")) return;
    network.later(delayUs, network.wire, "datagram arrives", () => {
      if (network.isCut(machine.name, target, "datagrams")) return;
      network.portsAt(to)?.datagrams.arrive(bytes.slice(), address);
    });
  }

  /** In the socket's buffer: the process takes it out when it runs. */
  arrive(bytes: Uint8Array, from: PeerAddress): void {
    if (this.waiting >= WAITING_MAX) return;
    this.waiting++;
    const { network, owner } = this.endpoint;
    network.later(0, owner, `datagram from ${from} ${bytes.length}`, () => {
      this.waiting--;
      if (this.isClosed || this.receiver === undefined) return;
      this.counters.received++;
      this.receiver(bytes, from);
      bytes.fill(POISON);
    });
  }
}
