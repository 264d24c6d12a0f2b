/** The types of scaling advice: the operator's query, and the recommended number of nodes. */
import { z } from "zod";
import { INTEGER, NUMBER, type ReportOf, TEXT } from "./report-parts.ts";

/** The load signals of a node. */
const SIGNALS = ["busy", "requests", "memory", "disk"] as const;
export type ScaleSignal = (typeof SIGNALS)[number];

export interface ScaleLimits {
  readonly min: number;
  readonly max: number;
  /** The target requests per second of a node, whatever its utilization; 0 for as many as it can serve. */
  readonly perNode: number;
  /** The longest estimated rebalancing that the load may cause; two hours if omitted. */
  readonly changeMsMax?: number;
}

export interface ScaleQuestion extends ScaleLimits {
  /** The length of the period that is evaluated. */
  readonly windowMs: number;
}

export const SCALE_SUMMARY = z.object({
  /** The number of members in the layout. */
  nodes: INTEGER,
  /** During a hold, it equals the current number. */
  wanted: INTEGER.describe("The recommended number of nodes."),
  load: NUMBER.describe("The load relative to its target, which is 1."),
  /** The highest signal; `limits` if there are fewer nodes than `min`, or more than `max`. */
  because: z.enum([...SIGNALS, "limits"]),
  hold: TEXT.describe("The reason why a change has to wait; empty if there is none."),
  /** Estimates of the data that the change would move, and of its duration. */
  moves: z.object({ bytes: NUMBER, seconds: NUMBER }),
  /** The members that report their load, each with the relative weight that its disk and memory recommend. */
  of: z.array(z.object({ node: TEXT, load: NUMBER, weight: NUMBER })),
});
export type ScaleSummary = ReportOf<typeof SCALE_SUMMARY>;
export type ScaleAdvice = Omit<ScaleSummary, "of">;
