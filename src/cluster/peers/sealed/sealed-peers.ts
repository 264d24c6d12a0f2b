/**
 * Wraps the peer ports with encryption and authentication under the cluster's key. A node receives these ports instead
 * of the plain ones, so neither the node nor the underlying ports know about keys.
 */
import type { PeerPorts } from "../../../ports/transport.ts";
import { SealedDatagrams } from "./sealed-datagrams.ts";
import { SealedTransport, type SealedTransportParts } from "./sealed-transport.ts";

export function sealPeers(
  { transport, datagrams, defineMetrics }: PeerPorts,
  parts: SealedTransportParts,
): PeerPorts {
  const sealedTransport = new SealedTransport(transport, parts);
  const sealedDatagrams = new SealedDatagrams(datagrams, parts);
  return {
    transport: sealedTransport,
    datagrams: sealedDatagrams,
    unknownKeyName: () => sealedDatagrams.unknownKeyName,
    defineMetrics: (metrics) => {
      defineMetrics?.(metrics);
      sealedTransport.defineMetrics(metrics);
      sealedDatagrams.defineMetrics(metrics);
    },
  };
}
