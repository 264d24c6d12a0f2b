/** The part of a node of the model that outlasts a crash: its disk, its speed and its place in the network. */
import type { LayoutState } from "../../../src/ring/layout-state.ts";
import type { LayoutMember } from "../../../src/ring/layout.ts";
import type { ModelNode } from "./model-node.ts";

/** The replication factor of the bucket `CHANGING`, and the layout version that has set it. */
export interface StoredCopies {
  readonly n: number;
  readonly since: number;
}

export interface Machine {
  readonly member: LayoutMember;
  /** The factor on the time of its disk, its handovers and its messages. */
  readonly slowness: number;
  state: LayoutState;
  copies: StoredCopies;
  /** Machines reach each other if they are on the same side. */
  side: number;
  /** `undefined` while it is down. */
  node: ModelNode | undefined;
  /** It has left, or has lost its disk, and never starts again. */
  isGone: boolean;
}

/** One bucket keeps the default replication factor, and the operator changes that of the other. */
export const CHANGING = "changing";
export const BUCKETS = ["usual", CHANGING] as const;
export type BucketName = (typeof BUCKETS)[number];
export const USUAL_N = 3;
