/** The number of partitions is fixed when a cluster is founded. The log says so if `partitions` asks for another. */
import type { LoadedConfig } from "../../config/load-config.ts";
import type { Node } from "../../node.ts";
import type { Logger } from "../../ports/logger.ts";

export function warnOfFixedPartitions(
  node: Node,
  { config, origins }: LoadedConfig,
  logger: Logger,
): void {
  const actual = node.inside.cluster?.layouts.current.newest.q ?? config.partitions;
  if (actual === config.partitions || /^(default$|preset )/.test(origins.partitions)) return;
  logger.warn("partitions_differ_from_cluster", {
    configured: config.partitions,
    cluster: actual,
    want: `partitions = ${actual}; the setting has an effect only on the node that founds a cluster`,
  });
}
