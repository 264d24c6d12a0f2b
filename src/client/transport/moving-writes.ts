/** The writes that may be sent to a second node while a silent one still has their first attempt. */

import { type WireRequest, isOutgoing } from "../wire/wire.ts";

/** On a slow link, a longer body delays the probe of its node too, so it does not move early. */
const MOVED_BYTES_MAX = 64 * 1024;

/**
 * Two concurrent attempts are harmless in a strong bucket, and for a plain PUT or DELETE of an ordinary one.
 *
 * @param isPlainAndDurable it is a PUT or DELETE without a condition, in a bucket that has stored a write on disk
 */
export function mayMove(
  body: WireRequest["body"] = "",
  consistency: string | undefined,
  isPlainAndDurable: boolean,
): boolean {
  const isHarmless = consistency === "STRONG" || isPlainAndDurable;
  return isHarmless && !isOutgoing(body) && body.length <= MOVED_BYTES_MAX;
}
