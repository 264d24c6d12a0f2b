/**
 * Checks the addresses with which the first seed would found a cluster. Its address must lead all other nodes to it,
 * or each would found its own: `localhost` is a different node on every machine, and a service name may resolve to
 * several. An objection names the setting to correct, and never advises an address that only this machine reaches.
 */
import { messageOf } from "../../base/errors.ts";
import { hostOfAddress, isEverywhere, isLoopback } from "../../base/machine/this-machine.ts";
import type { PeerAddress } from "../../ports/transport.ts";
import type { LayoutMember } from "../../ring/layout.ts";
import type { ConnectionPorts } from "../peers/peer-connection.ts";

const LOCATE_TIMEOUT_MS = 1000;
const OWN_ADDRESS =
  "set advertise on each node to the address at which the other machines reach it";

/**
 * @param seed the first seed, at which this node has reached itself
 * @param seeds the nodes that have responded at all seeds
 * @returns why this node must not found a cluster, or `undefined`
 */
export async function addressObjection(
  ports: ConnectionPorts,
  self: LayoutMember,
  seed: PeerAddress,
  seeds: readonly LayoutMember[],
): Promise<string | undefined> {
  const { peerAddress } = self;
  const holders = new Map([self, ...seeds].map((each) => [each.peerAddress, each]));
  for (const { id, name, peerAddress: address } of [self, ...seeds]) {
    const other = holders.get(address)!; // it was just added
    if (other.id !== id)
      return `${name} and ${other.name} both advertise ${address}; ${OWN_ADDRESS}`;
  }
  if (seed === peerAddress || (await isOnlyMine(ports, seed, peerAddress))) return undefined;
  if (isLocal(peerAddress))
    return `this node advertises ${peerAddress}, which leads each machine to itself; ${OWN_ADDRESS}`;
  return (
    `${seed}: this address reaches this node here, and may reach another one elsewhere; give the first ` +
    `seed as others reach it, such as ${peerAddress} (advertise)`
  );
}

function isLocal(address: PeerAddress): boolean {
  const host = hostOfAddress(address);
  return isLoopback(host) || isEverywhere(host);
}

async function isOnlyMine(
  { transport, logger }: ConnectionPorts,
  seed: PeerAddress,
  peerAddress: PeerAddress,
): Promise<boolean> {
  const locate = async (address: PeerAddress): Promise<readonly PeerAddress[]> =>
    (await transport.locate?.(address, LOCATE_TIMEOUT_MS)) ?? [address];
  try {
    const [numbers, own] = await Promise.all([locate(seed), locate(peerAddress)]);
    // A machine may know its own name as a loopback address, and the others do not.
    const isHere = (number: PeerAddress): boolean =>
      own.includes(number) ||
      (isLoopback(hostOfAddress(number)) && !isLoopback(hostOfAddress(seed)));
    return numbers.every(isHere);
  } catch (thrown) {
    logger.debug("seed_not_located", { reason: messageOf(thrown) });
    return false;
  }
}
