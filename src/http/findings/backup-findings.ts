/** The findings about missing and old backups. */
import type { Finding } from "../../administration/findings.ts";
import { formatSpanMs } from "../../base/text/rounded.ts";
import { type CheckedNode, HOUR_MS } from "./rule-parts.ts";

/** This agrees with the alert in `ops/prometheus/rules.yml`. */
const BACKUP_STALE_MS = 30 * HOUR_MS;

/** A backup is recorded on only some nodes, so the latest time of any node counts. */
export function backupFindings(
  nodes: readonly CheckedNode[],
  areAllChecked: boolean,
  nowMs: number,
): Finding[] {
  const lastMs = nodes.reduce((latest, node) => Math.max(latest, node.lastBackupMs), 0);
  if (lastMs === 0 ? nodes.every(isThrowAway) : nowMs - lastMs <= BACKUP_STALE_MS) return [];
  const where = areAllChecked ? "" : " on the nodes that were checked";
  const remedy =
    "Run `hutch snapshot save DESTINATION` with an admin token, and schedule it daily. " +
    "If it is scheduled, read the log of that job.";
  const [code, message] =
    lastMs === 0
      ? (["backup-missing", `No backup is recorded${where}.`] as const)
      : ([
          "backup-stale",
          `The last backup recorded${where} is ${formatSpanMs(nowMs - lastMs)} old.`,
        ] as const);
  return [{ code, severity: "warning", nodes: [], message, remedy }];
}

/** A node on loopback may be in real use too, which shows when it keeps running. */
function isThrowAway({ isLoopbackOnly, preset, uptimeMs }: CheckedNode): boolean {
  return isLoopbackOnly && (preset === "local" || uptimeMs < BACKUP_STALE_MS);
}
