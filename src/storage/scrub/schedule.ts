/** The times that the scrub of the tables shares with the scrub of the values in blobs. */
import type { StoreOptions } from "../options.ts";

/** The rest of the interval is slack for pauses under load and for postponed work. */
const ROUND_SHARE = 0.75;
/** A kept time that is further ahead was read from a wrong clock. */
export const AHEAD_MS_MAX = 60_000;

/** The time in which the steady scrub reads everything once. */
export function roundMsOf({ scrubIntervalMs }: StoreOptions): number {
  return scrubIntervalMs * ROUND_SHARE;
}
