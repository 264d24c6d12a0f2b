/** The calendars of the ageing drill. Each month has the steady load, tenants and expiring values, and ends with a rest. */

export type AgeingEvent =
  | "store 50 KB values"
  | "drop 50 KB values"
  | "drop 1 KB values"
  | "drop 3.5 KB values"
  | "drop 1 KB and 3.5 KB values"
  | "drop beside rotating snapshots"
  | "thin out a large store"
  | "grow to five"
  | "shrink to three"
  | "raise n"
  | "scrub"
  | "flip a bit";

export interface Month {
  readonly events: readonly AgeingEvent[];
  /** `hutch maintain compact` follows the rest. */
  readonly compacts?: boolean;
}

export interface AgeingPlan {
  readonly months: readonly Month[];
  /** The least duration of a month's load. */
  readonly loadMs: number;
  /** Multiplies the numbers of keys. At 1, a node holds up to about 25 MiB, and 80 MiB more in a large store. */
  readonly scale: number;
  /** They stay until the next month. */
  readonly tenantsPerMonth: number;
  /** The setting `gc-delay`. */
  readonly gcDelay: string;
}

/** Tombstones are collected about two months after their deletes. */
export const YEAR: AgeingPlan = {
  months: [
    { events: ["drop 1 KB values"] },
    { events: ["drop 3.5 KB values"] },
    { events: ["drop 50 KB values"] },
    { events: ["drop beside rotating snapshots", "scrub"] },
    { events: ["grow to five"], compacts: true },
    { events: ["raise n"] },
    { events: ["drop 50 KB values", "scrub"] },
    { events: ["shrink to three"] },
    { events: ["flip a bit"] },
    { events: ["drop 1 KB and 3.5 KB values"] },
    { events: ["scrub", "thin out a large store"] },
    { events: [], compacts: true },
  ],
  loadMs: 15_000,
  scale: 2,
  tenantsPerMonth: 25,
  gcDelay: "90s",
};

/**
 * One rest for the dead bytes in SSTables, and one for those in blobs. No tombstone is collected, so the space of a dropped bucket has to return without that.
 */
export const SHORT: AgeingPlan = {
  months: [
    { events: ["drop 1 KB and 3.5 KB values"] },
    {
      // The growth and the drop leave different blobs at three fifths, so none falls below a half.
      events: ["flip a bit", "raise n", "store 50 KB values", "grow to five", "drop 50 KB values"],
      compacts: true,
    },
  ],
  loadMs: 0,
  scale: 1,
  tenantsPerMonth: 4,
  gcDelay: "1d",
};
