/**
 * The plan of `hutch serve --cores`: the nodes of one machine, from its configuration alone.
 *
 *   n1    own address LISTEN+1   peers PEER      data DIR/core1      all serve LISTEN, and are on the same host
 *   n1-2              LISTEN+2         PEER+1         DIR/core2
 *
 * The first has the names and the peer address that a lone node would have, so that it can have
 * been one.
 */
import { HutchError } from "../../base/errors.ts";
import { isEverywhere, numericHost } from "../../base/machine/this-machine.ts";
import type { Config, SettingKey } from "../../config.ts";
import { type Address, formatAddress } from "../../config/setting-kinds.ts";
import type { LoadedConfig } from "../../config/load-config.ts";
import { type NodePlan, PORT_MAX, SERVE_ONE } from "../cluster/cluster-plan.ts";
import { urlOf } from "../console/connect.ts";
import { settingArguments, socketArguments } from "../console/setting-options.ts";
import { coreFolder } from "../serve/core-folders.ts";
import type { Options } from "../console/option-values.ts";

export interface CorePlanRequest {
  /** The command's options. All except those planned here are passed to every node. */
  readonly options: Options;
  readonly loaded: Pick<LoadedConfig, "config" | "origins">;
  readonly dataDir: string;
  /** Numbers of the nodes, in order. */
  readonly cores: readonly number[];
  /** The memory of the whole machine. */
  readonly memoryBytes: number;
}

const PLANNED: readonly SettingKey[] = [
  "cores",
  "nodeId",
  "listen",
  "peer",
  "advertise",
  "advertiseClient",
  "dataDir",
  "seeds",
  "host",
  "replace",
  "memoryLimitBytes",
];

/** @throws HutchError `bad-config` if the ports are unsuitable */
export function planCores(request: CorePlanRequest): readonly NodePlan[] {
  const { options, cores } = request;
  const { config, origins } = request.loaded;
  checkPorts(config, cores.at(-1)!);
  const peers = cores.map((core) => peerOf(config, core));
  const seeds = config.seeds.length === 0 ? peers : config.seeds.map(formatAddress);
  const common = [
    ...["--shared", formatAddress(config.listen)],
    ...["--host", origins.host === "default" ? config.nodeId : config.host],
    ...["--seeds", seeds.join()],
    ...["--memory-limit", `${Math.floor(request.memoryBytes / cores.length)}`],
    ...(typeof options["config"] === "string" ? ["--config", options["config"]] : []),
    ...(config.logFormat === "auto" && process.stderr.isTTY ? ["--log-format", "human"] : []),
    ...settingArguments(options, PLANNED),
  ];
  return cores.map((core, index) => {
    const id = nameOf(config.nodeId, core);
    const listen = behind(config.listen, core);
    const peer = formatAddress(behind(config.peer, core - 1));
    const dataDir = coreFolder(request.dataDir, core);
    const own = {
      "node-id": id,
      listen: formatAddress(listen),
      peer,
      advertise: config.advertise === "" ? "" : peers[index]!,
      "advertise-client": moved(config.advertiseClient, core),
      "data-dir": dataDir,
      replace: config.replace === "" ? "" : nameOf(config.replace, core),
    };
    return {
      id,
      listen: formatAddress(listen),
      peer,
      rack: config.rack,
      dataDir,
      url: urlOf({ listen, tlsCert: config.tlsCert }),
      redis: undefined,
      credentials: undefined,
      wantsToken: config.authTokens !== "",
      args: [
        ...SERVE_ONE,
        ...Object.entries(own).flatMap(([name, value]) => [`--${name}`, value]),
        ...common,
        ...socketArguments(config.socket, core),
      ],
    };
  });
}

/** A machine that takes the place of another one has nodes of the same numbers. */
function nameOf(machine: string, core: number): string {
  return core === 1 ? machine : `${machine}-${core}`;
}

function behind({ host, port }: Address, count: number): Address {
  return { host, port: port + count };
}

/** Returns `host:port` with `count` added to the port; "" stays "". */
function moved(address: string, count: number): string {
  return address.replace(/\d+$/, (port) => `${Number(port) + count}`);
}

/** The address at which peers reach the node. */
function peerOf({ peer, advertise }: Config, core: number): string {
  return advertise === "" ? formatAddress(behind(peer, core - 1)) : moved(advertise, core - 1);
}

/** @param last the highest number */
function checkPorts({ listen, peer }: Config, last: number): void {
  const clients = { first: listen.port, last: listen.port + last };
  const peers = { first: peer.port, last: peer.port + last - 1 };
  const hosts = [numericHost(listen.host), numericHost(peer.host)];
  const isOneHost = hosts[0] === hosts[1] || hosts.some(isEverywhere);
  const isMixed = isOneHost && clients.first <= peers.last && peers.first <= clients.last;
  if (!isMixed && Math.max(clients.last, peers.last) <= PORT_MAX) return;
  throw new HutchError(
    "bad-config",
    `--cores: the nodes need ports ${clients.first} to ${clients.last} for clients and ` +
      `${peers.first} to ${peers.last} for each other; set listen and peer further apart, below ${PORT_MAX}`,
  );
}
