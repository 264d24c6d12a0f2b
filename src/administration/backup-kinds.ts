/**
 * An `export` has the keys of all buckets (`hutch snapshot save`), a `snapshot` has the files of the nodes, and a
 * `point` is a recovery point.
 */
export const BACKUP_KINDS = ["export", "snapshot", "point"] as const;
export type BackupKind = (typeof BACKUP_KINDS)[number];
