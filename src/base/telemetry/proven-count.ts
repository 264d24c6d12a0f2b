/** What the counts of a hot key prove. `hutch top` and the dashboard show nothing else. */

interface KeyCounts {
  readonly count: number;
  readonly error: number;
  readonly writes: number;
}

/** The samples that were certainly of this key. The rest of its count was inherited from the key that it replaced. */
export function provenCount({ count, error }: KeyCounts): number {
  return count - error;
}

/** Of the proven samples, from 0 to 100. */
export function writePercent(key: KeyCounts): number {
  return Math.min(100, Math.round((100 * key.writes) / Math.max(1, provenCount(key))));
}
