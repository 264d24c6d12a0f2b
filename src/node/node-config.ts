/** Derives the configuration of a node's mechanisms from its settings and its data directory. */
import { hex } from "../base/bytes.ts";
import { hostOfAddress, isEverywhere } from "../base/machine/this-machine.ts";
import type { NodeConfig } from "../cluster/local/node/node-config.ts";
import type { Config } from "../config.ts";
import { formatAddress } from "../config/setting-kinds.ts";
import { DEFAULT_DATABASES } from "../redis/connection/databases.ts";

export function nodeConfigOf(config: Config, nodeId: Uint8Array): NodeConfig {
  const { dc, rack, host, weight } = config;
  return {
    ...config,
    self: {
      id: hex(nodeId),
      name: config.nodeId,
      zone: { dc, rack, host },
      weight,
      peerAddress: peerAddressOf(config),
    },
    clientAddress: clientAddressOf(config),
    seeds: config.seeds.map(formatAddress),
    replaces: config.replace,
    areJoinsApplied: config.joins === "apply",
    trustsDatagrams: config.peerCert === "" || config.clusterKeyFile !== "",
    isDurable: config.fsync !== "os",
    redisDatabases: config.redisPort === 0 ? [] : redisBucketsOf(config),
  };
}

/** Databases 0, 1, 2 and so on. */
export function redisBucketsOf({ redisBuckets }: Config): readonly string[] {
  return redisBuckets === "" ? DEFAULT_DATABASES : redisBuckets.split(",");
}

/** Where clients reach the node. A wildcard address would lead each client to its own machine. */
export function clientAddressOf({ advertiseClient, advertise, listen }: Config): string {
  if (advertiseClient !== "") return advertiseClient;
  if (advertise === "" || !isEverywhere(listen.host)) return formatAddress(listen);
  return `${hostOfAddress(advertise)}:${listen.port}`;
}

/** Where peers reach the node. */
function peerAddressOf(config: Config): string {
  return config.advertise === "" ? formatAddress(config.peer) : config.advertise;
}
