/**
 * The settings that earlier releases had. Configurations and saved plans are stored data, so these are accepted with
 * any value wherever a setting is, and ignored with a warning.
 */

const CONSISTENCY = "use `hutch buckets set BUCKET --consistency LEVEL`";
const CATCHES_UP = "a node catches up after an absence of any length";

/** What holds instead of each. */
export const RETIRED_SETTINGS = {
  r: CONSISTENCY,
  w: CONSISTENCY,
  rejoin: CATCHES_UP,
  maxAbsenceMs: CATCHES_UP,
  tableVersion: "a node writes SSTables of version 2",
} as const;

export type RetiredKey = keyof typeof RETIRED_SETTINGS;

export const RETIRED_KEYS = Object.keys(RETIRED_SETTINGS) as readonly RetiredKey[];

export function isRetired(key: string): key is RetiredKey {
  return Object.hasOwn(RETIRED_SETTINGS, key);
}
