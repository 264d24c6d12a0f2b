/**
 * The claims and presumptions that a clean stop saves, so that the next start need not presume all claims
 * (`missed-claims.ts`).
 *
 * Invariant: a start presumes all claims, unless it has every claim that the node has heard. That takes three things:
 * - The node hears no claim after it has saved them (`Claims.close`).
 * - Only the very next generation gets them, and only in the files that the stop has left (`data-directory.ts`).
 * - Only the other nodes can tell a rollback in place, so the presumption lasts until they have responded
 *   (`membership/syncing.ts`).
 *
 * Times are what was left at the stop. No clock is trusted to measure the outage, so they begin to run at the start.
 */
import {
  type Message,
  type ValueOf,
  bytes,
  list,
  message,
  node,
  struct,
  whole,
} from "../../../base/encoding/message-table.ts";

const FORMAT = 1;
/** More than a table has rows, or a cluster has members. */
const ITEMS_MAX = 1 << 20;

const claimants = list(struct({ node, leftMs: whole }), ITEMS_MAX);
const presumptions = struct({ allLeftMs: whole, evicted: claimants });
const saved = struct({
  presumptions,
  rows: list(struct({ entryKey: bytes, claimants }), ITEMS_MAX),
});

export type SavedPresumptions = ValueOf<typeof presumptions>;
export const SAVED_CLAIMS: Message<ValueOf<typeof saved>> = message(saved, FORMAT);
