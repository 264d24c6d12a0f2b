/**
 * Hybrid logical clock (Kulkarni et al. 2014): timestamps that follow the wall clock and never contradict causality.
 *
 *   hlc = (Unix ms - 2024-01-01) * 2^11 + logical        an exact integer below 2^53 until the year 2163
 *
 * Every tick is greater than all earlier ticks on this node, even after a restart (the caller passes a persisted
 * ceiling) or after the wall clock was set back. When the 2,048 logical steps of one millisecond are used up, the clock
 * advances to the next millisecond. A tick also serves as the counter of a dot, because it is node-wide and strictly
 * increasing.
 */
import { assert } from "../base/assert.ts";

export const HLC_EPOCH_MS = 1_704_067_200_000;
export const HLC_STEPS_PER_MS = 2048;
/** The default of `drift-max`: a remote timestamp further ahead than this is not adopted. */
export const DRIFT_REJECT_MS = 10_000;
/** A remote timestamp further ahead than this causes a warning. */
export const DRIFT_WARN_MS = 500;

/** The smallest timestamp of the millisecond `wallMs`; 0 before 2024. */
export function hlcOfWallMs(wallMs: number): number {
  const sinceEpochMs = Math.floor(wallMs) - HLC_EPOCH_MS;
  return sinceEpochMs <= 0 ? 0 : sinceEpochMs * HLC_STEPS_PER_MS;
}

/** Unix milliseconds of a timestamp. */
export function wallMsOfHlc(hlc: number): number {
  return Math.floor(hlc / HLC_STEPS_PER_MS) + HLC_EPOCH_MS;
}

/** Formats Unix milliseconds and the logical part, as in `1770091506789.0017`. The strings sort in time order. */
export function hlcText(hlc: number): string {
  return `${wallMsOfHlc(hlc)}.${String(hlc % HLC_STEPS_PER_MS).padStart(4, "0")}`;
}

export type Observation = "adopted" | "adopted-with-drift" | "rejected";

export class HybridClock {
  /** The greatest timestamp that was issued or adopted. */
  last: number;
  /**
   * A time that this clock has reached without the wall clock: the ceiling at its start, or a time that the cluster
   * has reached. No remote timestamp raises it, so two nodes cannot push each other's clocks forward step by step.
   */
  floor: number;

  /** `ceiling` is an upper bound of all timestamps that were issued before the last stop. */
  constructor(ceiling: number) {
    assert(Number.isSafeInteger(ceiling) && ceiling >= 0, "a clock ceiling is an HLC");
    this.last = this.floor = ceiling;
  }

  raiseFloor(hlc: number): void {
    this.floor = Math.max(this.floor, hlc);
    this.last = Math.max(this.last, hlc);
  }

  /** Returns a timestamp greater than all earlier ones and greater than `known`. */
  tick(wallMs: number, known = 0): number {
    if (known > this.last) this.last = known;
    const wall = hlcOfWallMs(wallMs);
    this.last = wall > this.last ? wall : this.last + 1;
    assert(this.last <= Number.MAX_SAFE_INTEGER, "the clock stays below 2^53");
    return this.last;
  }

  /** Milliseconds until this clock reaches `remote` by itself; 0 if it does so within the current millisecond. */
  msUntil(remote: number, wallMs: number): number {
    if (remote <= this.last) return 0;
    return Math.max(0, Math.floor((remote - hlcOfWallMs(wallMs)) / HLC_STEPS_PER_MS));
  }

  /** Adopts a remote timestamp, unless it is too far ahead of both the local wall clock and the floor. */
  observe(remote: number, wallMs: number, driftMaxMs = DRIFT_REJECT_MS): Observation {
    const aheadMs = (remote - Math.max(hlcOfWallMs(wallMs), this.floor)) / HLC_STEPS_PER_MS;
    if (aheadMs > driftMaxMs) return "rejected";
    if (remote > this.last) this.last = remote;
    return aheadMs > DRIFT_WARN_MS ? "adopted-with-drift" : "adopted";
  }
}
