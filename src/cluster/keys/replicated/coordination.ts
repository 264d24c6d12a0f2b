/** The state that all operations of a coordinator share: the node, and everything that outlasts one operation. */
import { FloorExchange } from "../../local/node/floor-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { Budget } from "../../peers/pacing/budget.ts";
import { KeyPages } from "./key-pages.ts";
import { ReadRepair } from "./read-repair.ts";
import { Sessions } from "../request/sessions.ts";

/** The maximum burst of hedged reads. Over time, they are a fraction of all reads (`coordinate-get.ts`). */
const HEDGES_SAVED_MAX = 10;

export class Coordination {
  readonly node: LocalNode;
  readonly sessions: Sessions;
  readonly repairs: ReadRepair;
  readonly floors: FloorExchange;
  readonly pages: KeyPages;
  /** The budget for hedged reads. */
  readonly hedges = new Budget(HEDGES_SAVED_MAX);

  constructor(node: LocalNode) {
    this.node = node;
    this.sessions = new Sessions(node);
    this.repairs = new ReadRepair(node);
    this.floors = new FloorExchange(node);
    this.pages = new KeyPages(node, this.floors);
  }
}
