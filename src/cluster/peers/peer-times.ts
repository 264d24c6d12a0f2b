/** How long requests between nodes take, for `/metrics`: one series for each kind of request. */
import type { Metrics } from "../../base/telemetry/metrics.ts";
import type { PeerTimes } from "./peer-link.ts";

export function definePeerTimes(
  metrics: Metrics,
  name: string,
  help: string,
  times: PeerTimes,
): void {
  const family = metrics.histogram(name, help, "request");
  for (const [kind, histogram] of Object.entries(times)) family.adopt(histogram, kind);
}
