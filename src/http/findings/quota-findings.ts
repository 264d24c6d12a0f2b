/** The findings about buckets that are near or above their quotas. */
import type { Finding } from "../../administration/findings.ts";
import { listed } from "./rule-parts.ts";

/** This agrees with the alert in `ops/prometheus/rules.yml`. */
const NEARLY_FULL_SHARE = 0.9;

export interface QuotaUse {
  readonly bucket: string;
  /** The estimated bytes of the bucket, divided by its quota. */
  readonly share: number;
}

export function quotaFindings(uses: readonly QuotaUse[]): Finding[] {
  const fullestFirst = uses.toSorted((a, b) => b.share - a.share);
  const full = fullestFirst.filter(({ share }) => share > 1);
  const nearlyFull = fullestFirst.filter(({ share }) => share >= NEARLY_FULL_SHARE && share <= 1);
  return [
    ...about(full, "bucket-full", "problem", "Writes are refused above the quota"),
    ...about(nearlyFull, "bucket-nearly-full", "warning", "The quota is nearly reached"),
  ];
}

function about(
  uses: readonly QuotaUse[],
  code: Finding["code"],
  severity: Finding["severity"],
  lead: string,
): Finding[] {
  const [fullest] = uses;
  if (fullest === undefined) return [];
  const shares = uses.map(({ bucket, share }) => `${bucket} (${Math.round(100 * share)} %)`);
  const message = `${lead} in ${uses.length === 1 ? "bucket" : "buckets"} ${listed(shares)}.`;
  const remedy = `Delete keys, or raise the quota with \`hutch buckets set ${fullest.bucket} --quota-bytes SIZE\`.`;
  return [{ code, severity, nodes: [], message, remedy }];
}
