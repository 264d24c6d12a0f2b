/**
 * The rules for bucket names, shared by nodes, clients and the dashboard. A valid name is a path segment without
 * escaping.
 */

/** In a bucket whose name ends so, the part of a key before its first slash chooses the replicas. */
export const GROUPED_SUFFIX = ":grouped";

export const BUCKET_NAME = /^[a-z0-9](?:[a-z0-9._-]{0,62}|[a-z0-9._-]{0,54}:grouped)$/;

export function isGroupedName(name: string): boolean {
  return name.endsWith(GROUPED_SUFFIX) && !name.startsWith("~");
}

/** The error message for an invalid name; "" for a valid one. */
export function bucketNameMistake(name: string): string {
  return BUCKET_NAME.test(name)
    ? ""
    : `Cannot use bucket "${name.slice(0, 64)}": want 1 to 63 of a-z, 0-9, ".", "_" and "-", ` +
        "the first a letter or a digit" +
        (name.includes(":") ? `; only the suffix "${GROUPED_SUFFIX}" has a colon` : "");
}
