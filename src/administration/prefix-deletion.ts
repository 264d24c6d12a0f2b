/** The types of a deletion by prefix, which the REST API and the cluster share. */

/** A `waiting` job has finished its first pass, but not its late one. Frozen: indexes are stored; append only. */
export const DELETION_STATES = ["running", "done", "failed", "cancelled", "waiting"] as const;
export type DeletionState = (typeof DELETION_STATES)[number];

/** Running jobs on one node. A further one is refused with `overloaded`. */
export const DELETIONS_RUNNING_MAX = 4;
/** Waiting jobs on one node, including the running ones. A further one fails where it would wait. */
export const DELETIONS_WAITING_MAX = 1000;
/** Ended jobs that one node remembers. A further one replaces the oldest that has ended. */
export const DELETIONS_KEPT_MAX = 64;
/** The rate that the jobs of one node share, for the keys that they cannot delete in pages. */
export const DELETED_KEYS_PER_SECOND = 2000;
/** Attempts for one key or one page of keys, with pauses that double. After the last, the failure is reported. */
export const DELETION_ATTEMPTS_MAX = 10;
/** These take only about eight seconds, because hints may be waiting for the disk space that the job frees. */
export const DELETION_HINT_CHECKS_MAX = 6;
/** A job gives up once so many keys have failed. */
export const DELETION_FAILED_KEYS_MAX = 1000;
/** A dry run stops counting here. */
export const DELETION_COUNTED_KEYS_MAX = 10_000;
/** The keys that a dry run shows, and the failed keys that a job names. */
export const DELETION_SAMPLE_KEYS = 10;

export interface PrefixDeletion {
  /** Random digits, a dot, and the name of the node that runs the job. */
  readonly id: string;
  readonly bucket: string;
  readonly prefix: Uint8Array;
  /** The job deletes no key that has a value with a later hybrid timestamp. */
  readonly startHlc: number;
  readonly state: DeletionState;
  /** Every key below it has been deleted durably, kept, or counted as failed. */
  readonly cursor: Uint8Array;
  /** A crash loses the count of at most one page. */
  readonly deletedCount: number;
  /** Keys that were written after the start. */
  readonly keptCount: number;
  readonly failedCount: number;
  readonly failedSample: readonly Uint8Array[];
  /** The reason for the latest failure that the job has given up on; "" for none. */
  readonly problem: string;
  /** `undefined` for a job that cannot wait. */
  readonly wait: DeletionWait | undefined;
}

export interface DeletionWait {
  /** The ids of the members at the job's start, and the number of those that had been removed by then. */
  readonly members: readonly string[];
  readonly removedCount: number;
  /** The members that may hold hints from before the job's start. */
  readonly awaited: readonly { readonly id: string; readonly name: string }[];
}

export function hasEnded({ state }: PrefixDeletion): boolean {
  return state !== "running" && state !== "waiting";
}

export interface DeletionPreview {
  readonly count: number;
  /** If false, there may be more keys than `count`. */
  readonly isExact: boolean;
  readonly sample: readonly Uint8Array[];
}

/** The jobs of one node. */
export interface PrefixDeletionApi {
  /** Changes nothing, and refuses the buckets that `begin` refuses. */
  preview(bucket: string, prefix: Uint8Array): Promise<DeletionPreview>;
  /** Resolves when the job is durable. */
  begin(bucket: string, prefix: Uint8Array): Promise<PrefixDeletion>;
  /** Oldest first. */
  all(): readonly PrefixDeletion[];
  /** Resolves when the job has ended durably, and has no deletion in flight. A job that has ended stays as it is. */
  cancel(id: string): Promise<PrefixDeletion>;
}
