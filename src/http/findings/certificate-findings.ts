/** The findings about certificates that expire. */
import type { Finding, Note } from "../../administration/findings.ts";
import { formatSpanMs } from "../../base/text/rounded.ts";
import { type CheckedNode, DAY_MS, about, listed, namesOf } from "./rule-parts.ts";

/** This agrees with the alert in `ops/prometheus/rules.yml`. */
const CERTIFICATE_WARNING_MS = 14 * DAY_MS;

export function certificateFindings(nodes: readonly CheckedNode[], nowMs: number): Finding[] {
  const all = nodes
    .flatMap(({ name, certificates }) => certificates.map((each) => ({ name, ...each })))
    .sort((a, b) => a.expiresAtMs - b.expiresAtMs);
  const expired = all.filter(({ expiresAtMs }) => expiresAtMs <= nowMs);
  const expiring = all.filter(
    ({ expiresAtMs }) => expiresAtMs > nowMs && expiresAtMs < nowMs + CERTIFICATE_WARNING_MS,
  );
  const settings = (some: typeof all): string => listed(some.map(({ setting }) => setting));
  const remedyOf = (some: typeof all): string =>
    some.some(({ setting }) => setting === "peer-ca")
      ? "Renew the authority (`hutch init DIR --renew-authority`, if that command made it), then each certificate."
      : "Renew each certificate, replace its file and its key, and send SIGHUP.";
  return [
    ...about(
      expired,
      { code: "certificate-expired", severity: "problem", remedy: remedyOf(expired) },
      (names) => `A certificate has expired on ${names} (${settings(expired)}).`,
    ),
    ...about(
      expiring,
      { code: "certificate-expires", severity: "warning", remedy: remedyOf(expiring) },
      (names, first) =>
        `A certificate expires soon on ${names} (${settings(expiring)}), ` +
        `the first in ${formatSpanMs(first.expiresAtMs - nowMs)}.`,
    ),
  ];
}

/**
 * Connections outlast a reload, so such a node may work until its next one. It may be deliberate, if each node trusts
 * only the others. A node reports an expiry for `peer-ca` only if that holds its issuer, and releases without
 * `settings` may never report one.
 */
export function authorityNotes(nodes: readonly CheckedNode[]): Note[] {
  const has = ({ certificates }: CheckedNode, wanted: string): boolean =>
    certificates.some(({ setting }) => setting === wanted);
  const names = namesOf(
    nodes.filter((node) => node.settings && has(node, "peer-cert") && !has(node, "peer-ca")),
  );
  if (names.length === 0) return [];
  const message =
    `On ${listed(names)}, peer-ca does not hold the authority that issued peer-cert. ` +
    "Existing connections keep working, but new ones may be refused.";
  const remedy =
    "Unless that is intended, put the authorities of all nodes' certificates into `peer-ca` on every node, " +
    "and send SIGHUP to each.";
  return [{ code: "peer-authority-missing", nodes: names, message, remedy }];
}
