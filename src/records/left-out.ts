/** The keys of a dump that an import leaves out on purpose. They are counted, and are no failures. */
import type { Row } from "./row.ts";

/** An expiry that is refused although it is this near has passed, by the clock of the node that refused it. */
const NEAR_MS = 24 * 3_600_000;

export class LeftOut {
  expired = 0;
  otherDatabases = 0;

  /** Counts a row that was refused with `code`. Returns false if that refusal is a failure. */
  takes({ dumped }: Pick<Row, "dumped">, code: string, nowMs: number): boolean {
    if (dumped === undefined) return false;
    if (dumped.isUnselected) this.otherDatabases++;
    else if (code === "bad-ttl" && dumped.expiresAtMs < nowMs + NEAR_MS) this.expired++;
    else return false;
    return true;
  }
}
