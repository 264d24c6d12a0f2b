/** The state that all operations of a coordinator share: the node, and everything that outlasts one operation. */
import { JointWait } from "../../base/joint-wait.ts";
import type { LocalNode } from "../node/local-node.ts";
import { Budget } from "../pacing/budget.ts";
import { ReadRepair } from "./read-repair.ts";
import { Sessions } from "../request/sessions.ts";

/** The maximum burst of hedged reads. Over time, they are a fraction of all reads (`coordinate-get.ts`). */
const HEDGES_SAVED_MAX = 10;

/** A write that waits for this node's own disk. */
export interface StoredHere {
  storedHere(): void;
  failedHere(thrown: unknown): void;
}

export class Coordination {
  readonly node: LocalNode;
  readonly sessions: Sessions;
  /** The writes that wait for the local disk. One fsync completes many of them. */
  readonly syncing = new JointWait<StoredHere>(
    (write) => write.storedHere(),
    (write, thrown) => write.failedHere(thrown),
  );
  readonly repairs: ReadRepair;
  /** The budget for hedged reads. */
  readonly hedges = new Budget(HEDGES_SAVED_MAX);

  constructor(node: LocalNode) {
    this.node = node;
    this.sessions = new Sessions(node);
    this.repairs = new ReadRepair(node);
  }
}
