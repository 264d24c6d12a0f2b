/** The findings about links to other clusters. */
import type { Finding } from "../../administration/findings.ts";
import { type CheckedNode, about, listed } from "./rule-parts.ts";

export function linkFindings(nodes: readonly CheckedNode[]): Finding[] {
  const all = nodes.flatMap(({ name, failingLinks }) =>
    failingLinks.map((link) => ({ name, ...link })),
  );
  const missing = nodes.flatMap(({ name, missingLinks = [] }) =>
    missingLinks.map((link) => ({ name, ...link })),
  );
  const incomplete = all.filter(({ state }) => state === "incomplete");
  const down = all.filter(({ state }) => state !== "incomplete");
  const links = (some: typeof all): string =>
    listed(some.map(({ bucket, cluster }) => `bucket ${bucket} to ${cluster}`));
  return [
    ...about(
      down,
      {
        code: "link-down",
        severity: "problem",
        remedy:
          "`hutch links` shows the reason for each link. " +
          "If the other cluster is gone for good, run `hutch unlink`.",
      },
      (names, { state, why }) =>
        `Replication of ${links(down)} has stopped on ${names} (${why || state}).`,
    ),
    ...about(
      incomplete,
      {
        code: "link-incomplete",
        severity: "warning",
        remedy:
          "`hutch links` on that node names a refused key, and the log of the other cluster says why.",
      },
      (names) => `Replication of ${links(incomplete)} omits keys of ${names} that are refused.`,
    ),
    ...about(
      missing,
      {
        code: "link-missing",
        severity: "problem",
        remedy:
          "Check `hutch links` in each cluster. Repair a link that is down, " +
          "`hutch link` a missing pair, or `hutch unlink` a cluster that has left.",
      },
      (_, { cluster, third }) =>
        `A link of ${listed(missing.map(({ bucket }) => `bucket ${bucket}`))} is missing, or down since a restart, ` +
        "so tombstones accumulate and EACH_QUORUM can miss a cluster or fail: " +
        `only one of ${cluster} and this cluster reaches ${third}.`,
    ),
  ];
}
