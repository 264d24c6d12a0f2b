/** The plan of `hutch cluster`: the nodes with their addresses, zones and arguments. */

import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import type { ClusterSecurity } from "./cluster-security.ts";
import {
  CLUSTER_SETTINGS,
  settingArguments,
  settingText,
  socketArguments,
} from "../console/setting-options.ts";
import { type Options, wholeNumber } from "../console/option-values.ts";

/** More nodes are useless on one machine, and exceed the limit on seeds. */
export const LOCAL_NODES_MAX = 64;
export const PORT_MAX = 65_535;
const HOST = "127.0.0.1";

/** One node, whatever the environment says. */
export const SERVE_ONE = ["serve", "--cores", "1"] as const;

export interface NodePlan {
  /** `n1`, `n2`, ... */
  readonly id: string;
  readonly listen: string;
  readonly peer: string;
  readonly rack: string;
  readonly dataDir: string;
  /** The address for clients. */
  readonly url: string;
  /** The address for Redis clients; undefined if the port is disabled or shared by the whole machine. */
  readonly redis: string | undefined;
  /** The token and CA files for clients; undefined without authentication. */
  readonly credentials: ClusterSecurity["credentials"] | undefined;
  /** Whether clients must authenticate. */
  readonly wantsToken: boolean;
  /** The arguments of the program. */
  readonly args: readonly string[];
}

/** `n4` is the fourth. */
export function numberOf({ id }: NodePlan): number {
  return Number(id.slice(1));
}

/**
 * All nodes, each with the same racks, ports and data whenever the options are the same.
 *
 * @param defaults settings for every node where neither an option nor the environment sets them
 * @param security the credentials that every node presents and requires; undefined for an open
 * cluster
 * @throws HutchError `bad-config`
 */
export function planCluster(
  options: Options,
  defaults: Readonly<Record<string, string>>,
  security?: ClusterSecurity,
): readonly NodePlan[] {
  const count = wholeNumber(options, "nodes", LOCAL_NODES_MAX);
  const rackCount = wholeNumber(options, "racks", LOCAL_NODES_MAX);
  const listens = addressesFrom(options, "basePort", count);
  const peers = addressesFrom(options, "peerBasePort", count);
  const shared = listens.find((address) => peers.includes(address));
  if (shared !== undefined)
    throw new HutchError(
      "bad-config",
      `--peer-base-port: ${shared} would be for clients and for nodes; ${count} nodes need ${count} ports of each kind`,
    );
  const { redisPort = "0" } = options;
  const redis = redisPort === "0" ? [] : addressesFrom(options, "redisPort", count);
  const taken = redis.find((address) => listens.includes(address) || peers.includes(address));
  if (taken !== undefined)
    throw new HutchError(
      "bad-config",
      `--redis-port: ${taken} would be for HTTP or for nodes, too; ${count} nodes need ${count} ports from there on`,
    );
  const common = [
    "--development",
    // A single node needs no seeds.
    ...(count === 1 ? [] : ["--seeds", peers.join(",")]),
    ...(typeof options["config"] === "string" ? ["--config", options["config"]] : []),
    ...Object.entries(defaults).flatMap(([name, value]) => [`--${name}`, value]),
    // "0" is passed on: the environment or the file may name a port.
    ...settingArguments(
      options,
      redis.length === 0 ? CLUSTER_SETTINGS : [...CLUSTER_SETTINGS, "redisPort"],
    ),
  ];
  const scheme = security || settingText(options, "tlsCert") !== "" ? "https" : "http";
  const credentials = security?.credentials;
  const wantsToken = security !== undefined || settingText(options, "authTokens") !== "";
  return listens.map((listen, index) => {
    const id = `n${index + 1}`;
    const place = { listen, peer: peers[index]!, rack: `rack${(index % rackCount) + 1}` };
    const dataDir = join(String(options["dataDir"]), id);
    const own = Object.entries(place).flatMap(([name, value]) => [`--${name}`, value]);
    own.push("--data-dir", dataDir, ...(security?.argsFor(id) ?? []));
    if (redis[index] !== undefined) own.push("--redis-port", redis[index].replace(/.*:/, ""));
    const socket = socketArguments(settingText(options, "socket"), index + 1);
    const args = [...SERVE_ONE, "--node-id", id, ...own, ...common, ...socket];
    const url = `${scheme}://${listen}`;
    return { id, ...place, dataDir, url, redis: redis[index], credentials, wantsToken, args };
  });
}

function addressesFrom(options: Options, name: string, count: number): string[] {
  const first = wholeNumber(options, name, PORT_MAX - count + 1);
  return Array.from({ length: count }, (_, index) => `${HOST}:${first + index}`);
}
