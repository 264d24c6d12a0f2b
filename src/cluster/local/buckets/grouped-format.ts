/** Older versions would look for a key of a grouped bucket in another partition, so they must not open its store. */

/** A value of `CONTENT_FORMAT` in `storage/levels/manifest-edit.ts`. */
export const GROUPED_FORMAT = 6;
