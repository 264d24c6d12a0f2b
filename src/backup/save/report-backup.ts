/**
 * Tells the cluster that a backup has succeeded, for the metric `hutch_backup_last_success_timestamp_seconds`.
 *
 * The alert rules take the maximum over all nodes, so the report goes to several nodes in different racks and survives
 * the loss of some. The node at the given address forwards each request, so one reachable address is enough.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import type { PointService } from "../../administration/findings.ts";
import type { BackupKind } from "../../administration/backup-kinds.ts";
import type { NodeSummary } from "../../administration/reports.ts";
import { ask } from "../../administration/answers.ts";
import { observer } from "../observer/observer.ts";

/** A larger cluster gets the same number of reports; its other nodes keep their older time, or 0. */
export const REPORTED_NODES_MAX = 8;

/**
 * Call this once, after the backup is complete. It never rejects: the backup is good whether or not a node records it,
 * so a failure becomes a warning.
 */
export async function reportBackup(
  client: Client,
  kind: BackupKind,
  service?: PointService,
): Promise<void> {
  const query = service
    ? `&everyMs=${Math.ceil(service.everyMs)}&fullFailing=${service.isFullFailing}`
    : "";
  try {
    await reportToNodes(client, kind, query);
  } catch (error) {
    observer.warn(
      "the backup is complete, but no node has recorded its time, so the backup " +
        `alerts may fire: ${reasonOf(error)}`,
    );
  }
}

/** Rejects if no node has recorded the backup, and warns if only some have. */
async function reportToNodes(client: Client, kind: BackupKind, query: string): Promise<void> {
  const { nodes } = await ask(client, "/v1/cluster/nodes");
  const names = chooseNodes(nodes);
  const outcomes = await Promise.allSettled(
    names.map((name) =>
      client.post(`/v1/admin/backups/${kind}?node=${encodeURIComponent(name)}${query}`),
    ),
  );
  const failures = outcomes.filter((outcome) => outcome.status === "rejected");
  const recordedCount = names.length - failures.length;
  if (recordedCount === 0) throw failures[0]?.reason ?? new Error("no node is up");
  if (failures[0] === undefined) return;
  observer.warn(
    `only ${recordedCount} of ${names.length} nodes have recorded the time of ` +
      `the backup: ${reasonOf(failures[0].reason)}`,
  );
}

/**
 * The names of the nodes to tell: one from each data centre and rack before a second from any. The choice is stable, so
 * each report replaces the times of the previous one.
 */
export function chooseNodes(
  nodes: readonly Pick<NodeSummary, "id" | "state" | "zone">[],
): string[] {
  const running = nodes
    .filter(({ state }) => state === "up" || state === "syncing")
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const acrossRacks = interleave(running, ({ zone }) => `${zone.dc}/${zone.rack}`);
  const acrossDataCentres = interleave(acrossRacks, ({ zone }) => zone.dc);
  return acrossDataCentres.slice(0, REPORTED_NODES_MAX).map(({ id }) => id);
}

/** Orders `items` round-robin by group: the first of each group, then the second of each, and so on. */
function interleave<Item>(items: readonly Item[], groupOf: (item: Item) => string): Item[] {
  return [...Map.groupBy(items, groupOf).values()]
    .flatMap((group) => group.map((item, rank) => ({ item, rank })))
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ item }) => item);
}

function reasonOf(error: unknown): string {
  if (error instanceof HutchError && error.code === "forbidden")
    return "recording a backup needs a token with the role admin";
  return messageOf(error);
}
