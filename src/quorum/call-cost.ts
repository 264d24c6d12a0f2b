/**
 * Estimates the CPU time of a call on one of the nodes that serve it, in milliseconds. Admission control needs only the
 * order of magnitude (`bench shapes` shows the true figures), and an estimate is the same in a simulation.
 */
import type { KeyState, WriteResult } from "./operation.ts";

/** One small operation of a batch. */
export const OPERATION_COST_MS = 0.03;
const COPIED_BYTES_PER_MS = 100_000;
/** The members of a collection are decoded one by one. */
const DECODED_BYTES_PER_MS = 20_000;
/** A touch that is due reads its value four times, and writes it once. */
export const TOUCH_COPIES = 5;
const WORK_PER_MS = 50_000;
const SEEK_MS = 0.02;
const KEY_MS = 0.005;
const DEAD_KEY_MS = 0.0005;

export function costOfBytes(bytes: number): number {
  return bytes / COPIED_BYTES_PER_MS;
}

/** @param isDecoded the call works on the members of the value */
export function costOfState({ siblings }: KeyState, isDecoded = false): number {
  let costMs = 0;
  for (let at = 0; at < siblings.length; at++) {
    const sibling = siblings[at]!;
    const bytes = sibling.deferredBytes || sibling.value.length;
    costMs +=
      bytes / (isDecoded || sibling.isMerged === true ? DECODED_BYTES_PER_MS : COPIED_BYTES_PER_MS);
  }
  return costMs;
}

/** @param isDecoded otherwise the command has changed some members within the stored text */
export function costOfCommand({ state, unsentBytes = 0 }: WriteResult, isDecoded: boolean): number {
  const unsentMs = isDecoded ? unsentBytes / DECODED_BYTES_PER_MS : costOfBytes(unsentBytes);
  return costOfState(state, isDecoded) + unsentMs;
}

/** Of the units that the meter of a Redis command counts. */
export function costOfWork(units: number): number {
  return units / WORK_PER_MS;
}

export function costOfTouch(state: KeyState): number {
  return TOUCH_COPIES * costOfState(state);
}

export function costOfPage(
  partitions: number,
  keys: number,
  deadKeys: number,
  valueBytes: number,
): number {
  return partitions * SEEK_MS + keys * KEY_MS + deadKeys * DEAD_KEY_MS + costOfBytes(valueBytes);
}
