/**
 * Keeps a node from starting beside one with which it has no peer protocol in common. Gossip checks no version, so the
 * two would see each other up without serving each other, and a copy would not recognize its running original.
 *
 * The first start of a directory with this version asks its seeds and members, and so does every start of a copy.
 * That precedes any write to the directory, so the old version can still have it back. Other starts do not ask, because
 * one forgotten old node must not keep the upgraded ones down. A node without a cluster asks in `formation.ts`.
 */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import { HutchError, messageOf } from "../base/errors.ts";
import { peekLayouts } from "../cluster/membership/layout/layout-store.ts";
import { ANONYMOUS, EMPTY_KNOCK, knock } from "../cluster/peers/peer-knock.ts";
import { type Hello, VERSIONS } from "../cluster/peers/peer-protocol.ts";
import { NO_CLUSTER, refuseOtherVersion } from "../cluster/peers/peer-refusal.ts";
import type { Config } from "../config.ts";
import { DiskError } from "../ports/disk.ts";
import type { PeerAddress, Transport } from "../ports/transport.ts";
import { type Identity, isCopy, logOwnerOf, readIdentity } from "../storage/data-directory.ts";
import { nodeConfigOf } from "./node-config.ts";
import type { NodePorts } from "./node-ports.ts";

const ASK_TIMEOUT_MS = 2000;

/** Returns `undefined` if this start need not ask. Rejects with `data-refused`. */
export function refuseOtherVersions(
  config: Config,
  ports: NodePorts,
  transport: Transport,
): Promise<unknown> | undefined {
  const { disk, clock, logger } = ports;
  const identity = readIdentity(disk);
  if (identity?.isFormed !== true) return undefined;
  if (identity.peerVersionMin >= VERSIONS.min && !isCopy(disk, identity)) return undefined;
  const { seeds, cluster } = nodeConfigOf(config, identity.nodeId);
  // The members of a fork's layout are those of the original cluster.
  const isFork = config.forkCluster !== "" || identity.fork !== undefined;
  const addresses = new Set([...seeds, ...(isFork ? [] : memberAddresses(ports, identity))]);
  const hello = (): Hello => ({
    versions: VERSIONS,
    purpose: "knock",
    clusterId: NO_CLUSTER,
    clusterName: cluster,
    nodeId: ANONYMOUS,
    incarnation: 0,
  });
  const ask = (address: PeerAddress): Promise<unknown> =>
    knock({ transport, clock, hello }, address, EMPTY_KNOCK, ASK_TIMEOUT_MS).catch((thrown) => {
      refuseOtherVersion(thrown, address);
      logger.debug("knock_failed", { address, reason: messageOf(thrown) });
    });
  return Promise.all([...addresses].map(ask));
}

/** None for a single node, whose copy may run beside its original. */
function memberAddresses(ports: NodePorts, identity: Identity): readonly PeerAddress[] {
  try {
    const members = [...(peekLayouts(ports, logOwnerOf(identity))?.members.values() ?? [])];
    return members.length > 1 ? members.map(({ peerAddress }) => peerAddress) : [];
  } catch (thrown) {
    if (![HutchError, DiskError, DecodeError].some((kind) => thrown instanceof kind)) throw thrown;
    // The store reports or mends the damage when it opens.
    ports.logger.debug("layout_unreadable", { reason: messageOf(thrown) });
    return [];
  }
}
