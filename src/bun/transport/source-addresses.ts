/**
 * Connections come from the address by which other nodes know this one, unless it listens on all.
 *
 * That address is bound only where the kernel would choose another. A bound socket reserves its port towards all
 * targets, also for a minute after it has closed, so the nodes of one host would run out of ports.
 */
import { isEverywhere } from "../../base/machine/this-machine.ts";
import type { HostAndPort } from "./peer-address.ts";

/** Routes may change, so the kernel is asked again after this time. */
const KNOWN_MS_MAX = 60_000;
const HOSTS_MAX = 4096;

export class SourceAddresses {
  readonly #own: string;
  /** By the host of the target. */
  readonly #chosen = new Map<string, Promise<string | undefined>>();
  #clearedMs = performance.now();

  /** @param own the numeric address on which this node listens */
  constructor(own: string) {
    this.#own = own;
  }

  /** The address to bind for a connection to `target`; `undefined` leaves it to the kernel. */
  async toBind(target: HostAndPort): Promise<string | undefined> {
    const own = this.#own;
    if (isEverywhere(own) || own.includes(":") !== target.host.includes(":")) return undefined;
    const nowMs = performance.now();
    if (nowMs - this.#clearedMs > KNOWN_MS_MAX || this.#chosen.size >= HOSTS_MAX) {
      this.#chosen.clear();
      this.#clearedMs = nowMs;
    }
    const chosen = await this.#chosen.getOrInsertComputed(target.host, () => kernelsChoice(target));
    return chosen === own ? undefined : own;
  }
}

/** Connecting a UDP socket looks up the route, and sends nothing. */
async function kernelsChoice({ host, port }: HostAndPort): Promise<string | undefined> {
  try {
    const hostname = host.includes(":") ? "::" : "0.0.0.0";
    const socket = await Bun.udpSocket({ hostname, connect: { hostname: host, port } });
    const { address } = socket.address;
    socket.close();
    return address;
  } catch {
    // The only route may be one for the own address. If there is none, the connection reports that.
    return undefined;
  }
}
