/** The interface that the backup routes need from a node (`cluster/whole-buckets/imports/key-restore.ts`). */
import type { LargeValue } from "../../causality/large-value.ts";
import type { BucketProperties, ExportedKey } from "../../quorum/operation.ts";
import type {
  BackupSpan,
  LargeSource,
  RestoreOutcome,
  RestoreRequest,
} from "../../administration/restore.ts";

export interface BackupApi {
  /** The Unix time from which on every delete still has its tombstone. */
  readonly deletesKnownFromMs: number;
  /** The exported state of one key, and its large values in order; `undefined` for an absent key. */
  save(
    bucket: string,
    key: Uint8Array,
  ): Promise<{ readonly record: unknown; readonly large: readonly LargeValue[] } | undefined>;
  /** Whether concurrent keys of the bucket can be expected to share their messages now. */
  takesPages(bucket: string): boolean;
  /** Whether `restoreProperties` would set them now. */
  takesProperties(bucket: string, savedMs: number): boolean;
  /** Rejects as `restoreProperties` would now, and changes nothing. */
  checkProperties(bucket: string, saved: Partial<BucketProperties>, savedMs: number): Promise<void>;
  /** Sets saved properties, unless an operator or a later backup has set some; returns whether it did. */
  restoreProperties(
    bucket: string,
    saved: Partial<BucketProperties>,
    savedMs: number,
  ): Promise<boolean>;
  /** Reads the key's large values from `source`, unless it is a dry run. */
  restore(
    bucket: string,
    saved: ExportedKey,
    request: RestoreRequest,
    source: LargeSource,
  ): Promise<RestoreOutcome>;
  /** Records that all keys of a backup have been restored. */
  complete(bucket: string, span: BackupSpan): Promise<void>;
}
