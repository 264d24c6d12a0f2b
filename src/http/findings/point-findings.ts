/** Findings about the service for recovery points. Only some nodes get its reports, so the latest one counts. */
import type { Finding } from "../../administration/findings.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { formatDurationMs } from "../../base/text/spellings.ts";
import type { NodeFacts } from "../../administration/node-reports.ts";

const MISSED_POINTS_MAX = 10;
const READ_LOG = "Read the log of `hutch snapshot save --every`, and fix the cause.";

export function pointFindings(
  nodes: readonly Pick<NodeFacts, "pointService">[],
  nowMs: number,
): Finding[] {
  const [latest] = nodes
    .flatMap(({ pointService }) => pointService ?? [])
    .sort((a, b) => b.reportedMs - a.reportedMs);
  if (latest === undefined || latest.everyMs === 0) return [];
  const { everyMs, reportedMs, isFullFailing } = latest;
  const findings: Finding[] = [];
  if (nowMs - reportedMs > MISSED_POINTS_MAX * everyMs)
    findings.push({
      code: "points-stopped",
      severity: "warning",
      nodes: [],
      message:
        `A recovery point is due every ${formatDurationMs(everyMs)}, ` +
        `but the service saved its last at ${rfc3339(reportedMs)}.`,
      remedy: `${READ_LOG} If the service was retired, send \`POST /v1/admin/backups/point?everyMs=0\`.`,
    });
  if (isFullFailing)
    findings.push({
      code: "full-backup-failing",
      severity: "warning",
      nodes: [],
      message: "The full backup of the service for recovery points has failed, or is hours late.",
      remedy: READ_LOG,
    });
  return findings;
}
