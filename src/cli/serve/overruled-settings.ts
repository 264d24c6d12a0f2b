/**
 * Some settings count only when a node joins or founds a cluster: its place, its weight and the number of partitions.
 * Afterwards the layout decides, and the log says so if a setting differs from it.
 */
import { type Config, SETTINGS } from "../../config.ts";
import type { LoadedConfig } from "../../config/load-config.ts";
import type { Node } from "../../node.ts";
import type { Logger } from "../../ports/logger.ts";

/** @param isShared the node runs under `--cores`, and replaces the default host by itself (`Neighbour.tellHost`) */
export function warnOfOverruledSettings(
  node: Node,
  loaded: LoadedConfig,
  logger: Logger,
  isShared: boolean,
): void {
  warnOfMovedZone(node, loaded.config, logger, isShared);
  warnOfOtherWeight(node, loaded, logger);
  warnOfFixedPartitions(node, loaded, logger);
}

function warnOfMovedZone(node: Node, config: Config, logger: Logger, isShared: boolean): void {
  const { cluster } = node.inside;
  const own = cluster.layouts.current.newest.members.find(({ id }) => id === cluster.local.id);
  if (own === undefined) return;
  const movesHost = isShared && own.zone.host === SETTINGS.host.default;
  const parts = movesHost ? (["dc", "rack"] as const) : (["dc", "rack", "host"] as const);
  const moved = parts.filter((part) => config[part] !== own.zone[part]);
  if (moved.length === 0) return;
  const flagsOf = (zone: typeof own.zone): string =>
    moved.map((part) => `--${part} ${zone[part]}`).join(" ");
  logger.warn("zone_differs_from_layout", {
    configured: flagsOf(config),
    layout: flagsOf(own.zone),
    want:
      `\`hutch layout stage --node ${config.nodeId} ${flagsOf(config)}\` and ` +
      "`hutch layout apply`, or a start with the place of the layout",
  });
}

/** A node without the setting gets no warning, because `hutch layout stage` is the usual way to change a weight. */
function warnOfOtherWeight(node: Node, { config, origins }: LoadedConfig, logger: Logger): void {
  const { cluster } = node.inside;
  const own = cluster.layouts.current.newest.members.find(({ id }) => id === cluster.local.id);
  if (own === undefined || own.weight === config.weight || origins.weight === "default") return;
  logger.warn("weight_differs_from_layout", {
    configured: config.weight,
    layout: own.weight,
    want:
      `\`hutch layout stage --node ${config.nodeId} --weight ${config.weight}\` and ` +
      "`hutch layout apply`, or a start with the weight of the layout",
  });
}

function warnOfFixedPartitions(
  node: Node,
  { config, origins }: LoadedConfig,
  logger: Logger,
): void {
  const actual = node.inside.cluster.layouts.current.newest.q;
  if (actual === config.partitions || /^(default$|preset )/.test(origins.partitions)) return;
  logger.warn("partitions_differ_from_cluster", {
    configured: config.partitions,
    cluster: actual,
    want: `partitions = ${actual}; the setting has an effect only on the node that founds a cluster`,
  });
}
