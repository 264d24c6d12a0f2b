import { CAPABILITIES } from "../../src/cluster/peers/capabilities.ts";
import type { SimCluster } from "../../src/simulator/cluster.ts";

/**
 * The running processes take `member` for a release. By default it knows no horizon, so `gc-delay` alone decides on
 * collection. Returns the member's upgrade.
 */
export function announceRelease(
  cluster: SimCluster,
  member: number,
  version = CAPABILITIES.horizon.version - 1,
): () => void {
  const { id } = cluster.clusterOf(member).local;
  let isUpgraded = false;
  for (const index of cluster.present.filter((one) => cluster.isStarted(one))) {
    const { versions } = cluster.clusterOf(index).local.cluster;
    const of = versions.of.bind(versions);
    versions.of = (asked) => (asked === id && !isUpgraded ? version : of(asked));
  }
  return () => void (isUpgraded = true);
}
