/**
 * The faults of a simulated disk: the settings that a test or a fault schedule sets.
 *
 * All are off at first. They belong to the machine, not to the process, so a restart does not heal a disk. Only a
 * scheduled crash and scheduled failures end with the process that they were meant for.
 */
import { assert } from "../base/assert.ts";
import type { DiskErrorKind } from "../ports/disk.ts";
import type { ColdDisk } from "./page-cache.ts";

/**
 * Every call of the port, by its name there (`closeFile` is `DiskFile.close`, `release` is `DiskLock.release`).
 * `DiskFile.write` counts as `append`.
 */
export type DiskCallKind =
  | "create"
  | "open"
  | "map"
  | "link"
  | "rename"
  | "unlink"
  | "list"
  | "makeDirectory"
  | "removeDirectory"
  | "sizeOf"
  | "syncDirectory"
  | "space"
  | "lock"
  | "release"
  | "size"
  | "read"
  | "append"
  | "truncate"
  | "sync"
  | "syncNow"
  | "closeFile";

export interface DiskCall {
  readonly kind: DiskCallKind;
  readonly path: string;
}

/**
 * A failing `append` leaves a random prefix, and a failing sync does part of its work. For a directory,
 * `too-many-files` is not a failed sync: it could not be opened.
 */
export type DiskFault = DiskErrorKind | "misdirected";

interface PlannedFault {
  readonly kind: DiskCallKind | "any";
  /** Calls of that kind still to pass. */
  callsLeft: number;
  readonly fault: DiskFault;
}

export class DiskFaults {
  /**
   * Capacity; a write beyond it stores what fits and fails with `no-space`. A disk that is just full takes overwrites.
   * One that holds more than this refuses them too, as a full copy-on-write file system does.
   */
  quotaBytes = 2 ** 40;
  /** Open files and locks; one more fails with `too-many-files`. */
  openFilesMax = Infinity;
  /** A read-only remount: everything that changes something fails with `read-only`. */
  isReadOnly = false;
  /** How long a sync takes, drawn uniformly; "never" = a stuck device, the promise does not settle. */
  syncDelayMs: { readonly min: number; readonly max: number } | "never" = { min: 0, max: 0 };
  /** Set if the files do not fit into memory (`page-cache.ts`). */
  cold: ColdDisk | undefined = undefined;
  private planned: PlannedFault[] = [];

  /** The `nth` call of `kind` from now (1 = the next) fails with `fault`, once. */
  failNth(kind: DiskCallKind | "any", nth: number, fault: DiskFault): void {
    assert(nth >= 1, "the next call is the first");
    this.planned.push({ kind, callsLeft: nth, fault });
  }

  /** Counts one call and returns its fault, if any. */
  meet(kind: DiskCallKind): DiskFault | undefined {
    let met: DiskFault | undefined;
    for (const plan of this.planned) {
      if (plan.kind !== "any" && plan.kind !== kind) continue;
      plan.callsLeft--;
      if (plan.callsLeft === 0) met ??= plan.fault;
    }
    if (met !== undefined) this.planned = this.planned.filter((plan) => plan.callsLeft > 0);
    return met;
  }

  /** Forgets the planned failures and keeps the state of the device. */
  clearPlanned(): void {
    this.planned = [];
  }
}

const CHANGING: ReadonlySet<DiskCallKind> = new Set<DiskCallKind>([
  "create",
  "link",
  "rename",
  "unlink",
  "makeDirectory",
  "removeDirectory",
  "append",
  "truncate",
]);

export const changesSomething = (kind: DiskCallKind): boolean => CHANGING.has(kind);

export const isSync = (kind: DiskCallKind): boolean =>
  kind === "sync" || kind === "syncNow" || kind === "syncDirectory";
