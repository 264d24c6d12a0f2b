/** The settings that earlier releases had. They are refused wherever a setting is, with what to write instead. */

const CONSISTENCY = "use `hutch buckets set BUCKET --consistency LEVEL` for another quorum";
const CATCHES_UP = "a node catches up after an absence of any length";

const REMOVED = [
  { key: "r", name: "r", instead: CONSISTENCY },
  { key: "w", name: "w", instead: CONSISTENCY },
  { key: "rejoin", name: "rejoin", instead: CATCHES_UP },
  { key: "maxAbsenceMs", name: "max-absence", instead: CATCHES_UP },
  {
    key: "tableVersion",
    name: "table-version",
    instead: "a node chooses the format of its SSTables",
  },
] as const;

export const REMOVED_NAMES: readonly string[] = REMOVED.map(({ name }) => name);

/** Returns the error for the name or the property name of a removed setting, and `undefined` for any other. */
export function removalOf(spelling: string): string | undefined {
  const removed = REMOVED.find(({ key, name }) => spelling === key || spelling === name);
  return (
    removed && `the setting ${removed.name} no longer exists, so delete it; ${removed.instead}`
  );
}
