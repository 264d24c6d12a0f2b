/** The findings about the clocks of the nodes. */
import { formatOffsetMs } from "../../base/text/spellings.ts";
import type { Finding } from "../../administration/findings.ts";
import { type CheckedNode, about, listed, namesOf } from "./rule-parts.ts";

/** A node that was checked speaks for its own clock, because the readings of other nodes may be older. */
export function clockFindings(nodes: readonly CheckedNode[]): Finding[] {
  const checked = new Set(namesOf(nodes));
  const all = nodes.flatMap(({ name: reporter, skewedClocks = [] }) =>
    skewedClocks.map((clock) => ({ ...clock, reporter })),
  );
  const reported = all.filter(
    ({ name, reporter, isOutvoted }) => isOutvoted && (name === reporter || !checked.has(name)),
  );
  const wrong = [...new Map(reported.map((clock) => [clock.name, clock])).values()];
  const apart = nodes
    .flatMap(({ name, distantClock }) => (distantClock ? [{ name, other: distantClock }] : []))
    .sort((a, b) => Math.abs(b.other.offsetMs) - Math.abs(a.other.offsetMs));
  const wrongNames = new Set(namesOf(wrong));
  const offsets = wrong.map(
    ({ name, offsetMs }) => `${name} is ${formatOffsetMs(offsetMs)} the majority`,
  );
  return [
    ...about(
      wrong,
      {
        code: "clock-wrong",
        severity: "problem",
        remedy: "Correct the clock and check NTP. The node returns by itself.",
      },
      () => `A wrong clock takes a node out of service: ${listed(offsets)}.`,
    ),
    ...about(
      all.filter(({ name, isOutvoted }) => !isOutvoted && !wrongNames.has(name)),
      {
        code: "clocks-differ",
        severity: "problem",
        remedy: "Find the wrong clock, correct it, and check NTP.",
      },
      (_names, { name, offsetMs, reporter }) =>
        `The clock of ${name} is ${formatOffsetMs(offsetMs)} that of ${reporter}, and no majority agrees on the time.`,
    ),
    ...about(
      apart,
      { code: "clocks-apart", severity: "warning", remedy: "Check NTP on these machines." },
      (_names, { name, other }) =>
        `The clock of ${other.name} is ${formatOffsetMs(other.offsetMs)} that of ${name}, ` +
        "so values and leases may expire that much early.",
    ),
    ...about(
      nodes.filter(({ clockStepMs }) => clockStepMs !== undefined),
      {
        code: "clock-stepped",
        severity: "problem",
        remedy: "If the new time is wrong, correct it. Otherwise writes resume within a minute.",
      },
      (names, { name, clockStepMs = 0 }) =>
        `Writes are refused on ${names}, because the clock has jumped forward ` +
        `(${name} is ${formatOffsetMs(clockStepMs)} its earlier time).`,
    ),
  ];
}
