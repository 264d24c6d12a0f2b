import type { SimCluster } from "../../src/simulator/cluster.ts";

/**
 * The running processes collect by `gc-delay` alone, as the first releases did, whose data a node may have. Returns a
 * function that ends that.
 */
export function withoutHorizon(cluster: SimCluster): () => void {
  const started = cluster.present.filter((index) => cluster.isStarted(index));
  const horizons = started.map((index) => cluster.clusterOf(index).local.time.horizon);
  for (const horizon of horizons)
    Object.defineProperty(horizon, "isAwaited", { value: false, configurable: true });
  return () => horizons.forEach((horizon) => Reflect.deleteProperty(horizon, "isAwaited"));
}
