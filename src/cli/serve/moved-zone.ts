/** A member keeps its place in the layout when it starts with another `--dc`, `--rack` or `--host`; the log says so. */
import { type Config, SETTINGS } from "../../config.ts";
import type { Node } from "../../node.ts";
import type { Logger } from "../../ports/logger.ts";

/** @param isShared the node runs under `--cores`, and replaces the default host by itself (`Neighbour.tellHost`) */
export function warnOfMovedZone(
  node: Node,
  config: Config,
  logger: Logger,
  isShared: boolean,
): void {
  const { cluster } = node.inside;
  const own = cluster?.layouts.current.newest.members.find(({ id }) => id === cluster.local.id);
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
