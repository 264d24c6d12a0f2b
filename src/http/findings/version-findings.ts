/** What keeps the features of this release off: a member, or a linked cluster. */
import type { Finding, Note, VersionState } from "../../administration/findings.ts";
import type { LinkSummary } from "../../administration/reports.ts";
import { about, listed } from "./rule-parts.ts";

export function upgradeFindings({ current, target, heldBackBy }: VersionState): Finding[] {
  const remedy = `Start each of them with hutch ${target}, one at a time. Replace or remove a lost one.`;
  return about(
    heldBackBy.map((name) => ({ name })),
    { code: "upgrade-unfinished", severity: "warning", remedy },
    (names) =>
      `The cluster version stays at ${current} until ${names} ${heldBackBy.length === 1 ? "is" : "are"} ` +
      `seen running ${target}, so the new features of that release are off.`,
  );
}

export function olderLinkNotes({ current }: VersionState, links: readonly LinkSummary[]): Note[] {
  const older = links.filter(({ olderVersion }) => olderVersion !== undefined);
  if (older.length === 0) return [];
  const which = listed(older.map(({ bucket, cluster }) => `${bucket} (linked to ${cluster})`));
  const message = `These buckets stay at the cluster version ${older[0]!.olderVersion}: ${which}.`;
  const remedy = `Upgrade all clusters of these buckets to hutch ${current}, also those beyond the linked ones.`;
  return [{ code: "link-older", nodes: [], message, remedy }];
}
