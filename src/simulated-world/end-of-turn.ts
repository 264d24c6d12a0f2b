/**
 * The end of an event loop turn, in virtual time. Work takes no time there, so without a delay two requests would
 * hardly ever share a turn.
 */
import type { Prng } from "../base/prng.ts";
import type { EndOfTurn } from "../base/concurrency/stages.ts";
import type { Clock } from "../ports/clock.ts";

/** The share of turns that last, and the longest of them. The others end at once, as on an idle node. */
const BUSY_SHARE = 0.125;
const BUSY_MS_MAX = 1;

export function seededEndOfTurn(clock: Clock, prng: Prng): EndOfTurn {
  return (run) => void clock.after(prng.chance(BUSY_SHARE) ? prng.float() * BUSY_MS_MAX : 0, run);
}
