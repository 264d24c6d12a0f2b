/**
 * L7: slow nodes, slow disks, a cut link and a flood do not stop a cluster. In every stretch of three seconds some
 * share of the operations succeeds. The share is low because the faults may overlap, and because some clients wait for
 * 100 ms only or ask for all replicas. The check finds an outage, not a loss of speed.
 */
import type { History, Violation } from "./history.ts";

const STRETCH_MS = 3000;
const OK_SHARE_MIN = 0.2;
/** A stretch with fewer operations is not judged. */
const OPERATIONS_MIN = 10;

/** Only for a run in which no node dies and every majority stays connected. */
export function checkProgress({ operations }: History): Violation[] {
  const stretches = Map.groupBy(operations, ({ startMs }) => Math.floor(startMs / STRETCH_MS));
  return [...stretches].flatMap(([at, own]) => {
    const ok = own.filter(({ outcome }) => outcome === "ok").length;
    if (own.length < OPERATIONS_MIN || ok >= OK_SHARE_MIN * own.length) return [];
    const message = `only ${ok} of ${own.length} operations succeeded in the stretch from ${at * STRETCH_MS} ms`;
    return [{ invariant: "L7", message, key: "" }];
  });
}
