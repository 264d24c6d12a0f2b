/**
 * Reads the clocks of another member.
 *
 *   request    u8 1 | wall clock u64 | timestamp to adopt u64, 0 for none
 *   response   u8 1 | wall clock u64 | hybrid clock u64
 *
 * A reading is a round trip, so its error is at most half of the time that it took. A one-way message cannot tell a
 * wrong clock from a delay.
 */
import { message, struct, u64 } from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Caller } from "../../peers/peer-messages.ts";
import { hear } from "../../peers/topics.ts";

/** A slower round trip yields no reading. */
export const ROUND_TRIP_MS_MAX = 1000;
const FORMAT = 1;

export const CLOCK_QUESTION = message(struct({ wallMs: u64, adoptedHlc: u64 }), FORMAT);
export const CLOCK_ANSWER = message(struct({ wallMs: u64, hlc: u64 }), FORMAT);

export interface ClockReading {
  /** The member's wall clock minus the local monotonic clock. A step of the local wall clock does not change it. */
  readonly baseMs: number;
  readonly errorMs: number;
  /** `undefined` if the member has only shown its wall clock. */
  readonly hlc: number | undefined;
}

/** The wall clock as a message carries it. */
export function sentWallMs(clock: Clock): number {
  return Math.max(0, Math.floor(clock.wallMs()));
}

/** Returns `undefined` if the member does not respond in time. */
export async function readClock(
  { clock, peers }: { readonly clock: Clock; readonly peers: Caller },
  member: NodeId,
  adoptedHlc = 0,
): Promise<ClockReading | undefined> {
  const sentMs = clock.monoMs();
  const body = CLOCK_QUESTION.encode({ wallMs: sentWallMs(clock), adoptedHlc });
  const question = { topic: "clock", body } as const;
  const answer = await hear(peers, member, question, CLOCK_ANSWER, ROUND_TRIP_MS_MAX, "replica");
  if (answer === undefined) return undefined;
  return readingOf(answer.wallMs, sentMs, clock.monoMs(), answer.hlc);
}

/** The member's clock showed `wallMs` at some time between the two monotonic times. */
export function readingOf(
  wallMs: number,
  sentMs: number,
  receivedMs: number,
  hlc?: number,
): ClockReading | undefined {
  const roundTripMs = receivedMs - sentMs;
  // The timeout of a call does not bound this, because a paused process may see the reply before the timer.
  if (roundTripMs > ROUND_TRIP_MS_MAX) return undefined;
  return { baseMs: wallMs - (sentMs + receivedMs) / 2, errorMs: roundTripMs / 2, hlc };
}
