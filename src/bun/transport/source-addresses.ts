/**
 * Connections come from the address by which other nodes know this one, unless it listens on all.
 *
 * That address is bound only where the kernel may choose another. A bound socket reserves its port towards all
 * targets, also for a minute after it has closed, so the nodes of one host would run out of ports.
 */
import { isEverywhere } from "../../base/machine/this-machine.ts";
import type { HostAndPort } from "./peer-address.ts";

/** Routes may change, so the kernel is asked again after this time. */
const KNOWN_MS_MAX = 60_000;
const HOSTS_MAX = 4096;
/**
 * A multipath route may choose by the source port, which each probe draws anew. Two probes would miss the second of
 * two equal paths half of the time.
 */
const PROBES = 32;

/** Returns the source address of one new socket towards `target`; `undefined` if there is no route. */
type Probe = (target: HostAndPort) => Promise<string | undefined>;

export class SourceAddresses {
  readonly #own: string;
  readonly #probe: Probe;
  /** By the host of the target. */
  readonly #choosesOwn = new Map<string, Promise<boolean>>();
  #clearedMs = performance.now();

  /** @param own the numeric address on which this node listens */
  constructor(own: string, probe: Probe = kernelsChoice) {
    this.#own = own;
    this.#probe = probe;
  }

  /** The address to bind for a connection to `target`; `undefined` leaves it to the kernel. */
  async toBind(target: HostAndPort): Promise<string | undefined> {
    const own = this.#own;
    if (isEverywhere(own) || own.includes(":") !== target.host.includes(":")) return undefined;
    const nowMs = performance.now();
    if (nowMs - this.#clearedMs > KNOWN_MS_MAX || this.#choosesOwn.size >= HOSTS_MAX) {
      this.#choosesOwn.clear();
      this.#clearedMs = nowMs;
    }
    const ask = (): Promise<boolean> => this.#alwaysChoosesOwn(target);
    return (await this.#choosesOwn.getOrInsertComputed(target.host, ask)) ? undefined : own;
  }

  async #alwaysChoosesOwn(target: HostAndPort): Promise<boolean> {
    for (let count = 0; count < PROBES; count++)
      if ((await this.#probe(target)) !== this.#own) return false;
    return true;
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
