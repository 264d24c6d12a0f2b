/**
 * A network that delays and drops IP packets, so that TCP's own retransmissions and backoff take part.
 *
 * All hosts share one fresh network namespace, which ends with its last process. Host i binds 127.0.0.i, and the others
 * reach it at 127.0.9.i. That range is routed to a TUN device, behind which `router.c` exchanges the two networks:
 *
 *   127.0.0.1 > 127.0.9.2   --- late, or lost --->   127.0.9.1 > 127.0.0.2
 *
 * A socket without a source address belongs to the host `CLIENTS`, unless its process was started through `asHost`.
 */
import { writeFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import { whyNoNamespaces, whyNoPacketRelay } from "../nemesis/abilities.ts";
import { run } from "../nemesis/command.ts";
import { lacking, required } from "../prerequisites.ts";

export const CLIENTS = 200;
const DEVICE = "bad0";
const ROUTE = `route add 127.0.9.0/24 dev ${DEVICE}`;
const FIRST_USER_ID = 61_000;

/** One direction of a link. Without any field, it is perfect. */
export interface PacketFate {
  readonly delayMs?: number;
  /** From 0 to 1, which cuts the link. */
  readonly lossChance?: number;
  /** Larger packets vanish without an ICMP message. The hosts believe in an MTU of 1,500 bytes. */
  readonly packetBytesMax?: number;
}

export const boundAddressOf = (host: number): string => `127.0.0.${host}`;
export const routedAddressOf = (host: number): string => `127.0.9.${host}`;
export const userIdOf = (host: number): number => FIRST_USER_ID + host;

export async function whyNoBadNetwork(): Promise<string | undefined> {
  return (await whyNoNamespaces()) ?? lacking("cc", "unshare", "setpriv") ?? whyNoPacketRelay();
}

/** The command for a Bun program that opens a `BadNetwork`. */
export function inFreshNamespace(program: string, ...args: readonly string[]): string[] {
  return [required("unshare"), "--net", process.execPath, "--no-orphans", program, ...args];
}

export class BadNetwork {
  readonly #router: Bun.Subprocess<"pipe", "pipe", "inherit">;
  readonly #receipts: AsyncIterator<Uint8Array>;

  private constructor(program: string) {
    this.#router = Bun.spawn([program, DEVICE], { stdio: ["pipe", "pipe", "inherit"] });
    this.#receipts = this.#router.stdout[Symbol.asyncIterator]();
  }

  /** @param directory for the compiled router */
  static async open(directory: string): Promise<BadNetwork> {
    if (Object.keys(networkInterfaces()).length > 0)
      throw new Error("Cannot open a bad network: this namespace is in use, want a fresh one");
    const program = join(directory, "router");
    await run([required("cc"), "-O2", "-o", program, join(import.meta.dir, "router.c")]);
    const network = new BadNetwork(program);
    await network.#receipt();
    writeFileSync(`/proc/sys/net/ipv4/conf/${DEVICE}/route_localnet`, "1");
    await ip(
      "link set lo up",
      "address del 127.0.0.1/8 dev lo",
      "address add 127.0.0.1/24 dev lo",
      `address add ${boundAddressOf(CLIENTS)}/32 dev ${DEVICE}`,
      `link set ${DEVICE} txqueuelen 20000 up`,
      `${ROUTE} src ${boundAddressOf(CLIENTS)}`,
    );
    return network;
  }

  /** Replaces the fate of the packets in one direction. Calls must not overlap. */
  async set(from: number, to: number, fate: PacketFate): Promise<void> {
    const { delayMs = 0, lossChance = 0, packetBytesMax = 0 } = fate;
    const order = Uint32Array.of(from, to, delayMs * 1000, lossChance * 1e6, packetBytesMax);
    await this.#router.stdin.write(order);
    await this.#router.stdin.flush();
    await this.#receipt();
  }

  /** Sets both directions of each link between two groups, such as a zone and the rest. */
  async between(
    some: readonly number[],
    others: readonly number[],
    fate: PacketFate,
  ): Promise<void> {
    for (const one of some)
      for (const other of others.filter((host) => host !== one)) {
        await this.set(one, other, fate);
        await this.set(other, one, fate);
      }
  }

  /** Returns the prefix for a command that cannot choose its source address. It runs as the user `userIdOf(host)`. */
  async asHost(host: number): Promise<string[]> {
    const user = userIdOf(host);
    await ip(
      `${ROUTE} src ${boundAddressOf(host)} table ${user}`,
      `rule add uidrange ${user}-${user} lookup ${user}`,
    );
    return [required("setpriv"), `--reuid=${user}`, "--pdeathsig=KILL"];
  }

  async close(): Promise<void> {
    await this.#router.stdin.end();
    if ((await this.#router.exited) !== 0) throw new Error("The router has failed");
  }

  async #receipt(): Promise<void> {
    if ((await this.#receipts.next()).done) throw new Error("The router has ended");
  }
}

function ip(...lines: readonly string[]): Promise<string> {
  return run([required("ip"), "-batch", "-"], `${lines.join("\n")}\n`);
}
