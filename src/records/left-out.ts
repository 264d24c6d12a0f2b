/** The keys that an import leaves out on purpose. They are counted, and are no failures. */
import { parseInstant } from "../base/text/dates.ts";
import { HutchError, attempt } from "../base/errors.ts";
import { readMembers } from "./members.ts";
import type { Row } from "./row.ts";

/** An expiry that is refused although it is this near has passed, by the clock of the node that refused it. */
const NEAR_MS = 24 * 3_600_000;

export class LeftOut {
  expired = 0;
  otherDatabases = 0;

  /** Counts a row that was refused with `code`. Returns false if that refusal is a failure. */
  takes(row: Row, code: string, nowMs: number): boolean {
    if (row.dumped?.isUnselected === true) this.otherDatabases++;
    else if (code === "bad-ttl" && expiryOf(row) < nowMs + NEAR_MS) this.expired++;
    else return false;
    return true;
  }
}

/** `Infinity` for a row without a valid instant. */
function expiryOf({ dumped, json }: Row): number {
  if (dumped !== undefined) return dumped.expiresAtMs || Infinity;
  const { ttl, expiresAt } = attempt(HutchError, () => readMembers(json)) ?? {};
  const isInstant = ttl === undefined && expiresAt !== undefined;
  return (isInstant ? parseInstant(expiresAt) : undefined) ?? Infinity;
}
