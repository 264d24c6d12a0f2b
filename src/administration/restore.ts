/** The types of a restore, shared by the REST API, the coordinator and the command line. */
import type { RestoreMode, RestoreOutcome } from "../causality/restore-plan.ts";

export type { RestoreMode, RestoreOutcome };

export const RESTORE_MODES = [
  "merge",
  "undelete",
  "overwrite",
  "exact",
] as const satisfies RestoreMode[];

export type RestoreCounts = Record<RestoreOutcome, number>;

export function noCounts(): RestoreCounts {
  return {
    restored: 0,
    siblings: 0,
    overwritten: 0,
    removed: 0,
    unchanged: 0,
    newer: 0,
    deleted: 0,
    maybeDeleted: 0,
    expired: 0,
  };
}

/** The time in which a backup read its keys, in Unix milliseconds. */
export interface BackupSpan {
  readonly fromMs: number;
  readonly untilMs: number;
}

export interface RestoreRequest extends BackupSpan {
  readonly mode: RestoreMode;
  /** The outcome is determined, and nothing is written. */
  readonly isDryRun: boolean;
}

/** Gives the next `sizeBytes` of the large values that follow a saved key. */
export type LargeSource = (sizeBytes: number) => AsyncIterable<Uint8Array>;
