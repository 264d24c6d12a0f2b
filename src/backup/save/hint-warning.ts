/** A backup reads replicas, so it can lack a write whose quorum included a fallback node. */
import { counted } from "../../base/text/counts.ts";
import { fewNames, uncountedIn } from "../../base/text/uncounted.ts";
import type { Client } from "../../client/client.ts";
import type { ClusterSummary } from "../../administration/reports.ts";
import { ask } from "../../administration/answers.ts";
import type { NamedBucket } from "../format/manifest.ts";
import { observer } from "../observer/observer.ts";

/** Call this before the first key is read. Hints are no reason to fail, because an outage is when a backup matters. */
export async function warnOfHints(
  client: Client,
  cluster: ClusterSummary,
  buckets: readonly NamedBucket[],
): Promise<void> {
  const { up, suspect, down } = cluster.nodes;
  const ordinary = buckets.filter(({ cache, strong }) => !cache && !strong);
  const hasFallbackNodes = [cluster, ...ordinary].some(({ n }) => n < up + suspect + down);
  if (!hasFallbackNodes) return;
  const { nodes } = await ask(client, "/v1/cluster/nodes");
  const count = nodes.reduce((sum, { hintsFor }) => sum + hintsFor, 0);
  const uncounted = uncountedIn(nodes);
  if (uncounted.length > 0)
    observer.warn(
      `${fewNames(uncounted)} did not respond and may hold undelivered hints, so the ` +
        "backup may lack writes that fallback nodes acknowledged",
    );
  if (count === 0) return;
  observer.warn(
    `the cluster has ${counted(count, "undelivered hint")}, so the backup may lack ` +
      "writes that fallback nodes acknowledged; save again when `hutch hints` shows none",
  );
}
