/** The types of scaling advice: the operator's query, and the recommended number of nodes. */

/** The load signals of a node. */
export type ScaleSignal = "busy" | "requests" | "memory" | "disk";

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

export interface ScaleAdvice {
  /** The number of members in the layout. */
  readonly nodes: number;
  /** The recommended number of nodes. During a hold, it equals the current number. */
  readonly wanted: number;
  /** The load relative to its target, which is 1. */
  readonly load: number;
  /** The highest signal; `limits` if there are fewer nodes than `min`, or more than `max`. */
  readonly because: ScaleSignal | "limits";
  /** The reason why a change of the number has to wait; "" if there is no hold. */
  readonly hold: string;
  /** Estimates of the data that the change would move, and of its duration. */
  readonly moves: { readonly bytes: number; readonly seconds: number };
}

export interface ScaleSummary extends ScaleAdvice {
  /** The members that report their load. */
  readonly of: readonly {
    readonly node: string;
    readonly load: number;
    /** The node's recommended weight relative to the other members, based on its disk and memory. */
    readonly weight: number;
  }[];
}
