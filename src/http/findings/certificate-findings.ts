/** The findings about certificates that expire. */
import type { Finding } from "../../administration/findings.ts";
import { type CheckedNode, DAY_MS, about, listed, spanText } from "./rule-parts.ts";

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
        `the first in ${spanText(first.expiresAtMs - nowMs)}.`,
    ),
  ];
}
