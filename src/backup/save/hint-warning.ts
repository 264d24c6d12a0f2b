/** A backup reads replicas, so it can lack a write whose quorum included a fallback node. */
import { fewNames, uncountedIn } from "../../base/text/uncounted.ts";
import type { Client } from "../../client/client.ts";
import type { ClusterSummary } from "../../administration/reports.ts";
import { ask } from "../../administration/answers.ts";
import { counted } from "../../cli/console/table.ts";
import { note } from "../../cli/console/terminal.ts";
import type { NamedBucket } from "../format/manifest.ts";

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
    note(
      `hutch: warning: ${fewNames(uncounted)} did not respond and may hold undelivered hints, so the ` +
        "backup may lack writes that fallback nodes acknowledged",
    );
  if (count === 0) return;
  note(
    `hutch: warning: the cluster has ${counted(count, "undelivered hint")}, so the backup may lack ` +
      "writes that fallback nodes acknowledged; save again when `hutch hints` shows none",
  );
}
