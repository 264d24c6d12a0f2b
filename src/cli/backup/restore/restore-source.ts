/** Chooses the backup or recovery point of a restore, by `--at` and `--changed-since`. */

import { rfc3339 } from "../../../base/text/dates.ts";
import { HutchError } from "../../../base/errors.ts";
import { type Options, refusedOption } from "../../console/option-values.ts";
import { note } from "../../console/terminal.ts";
import { timeIfGiven } from "../../console/time-option.ts";
import { findBackup, noBackup } from "../catalogue/backup-series.ts";
import { type Backup, spanOf } from "../format/manifest.ts";
import { NODE_SNAPSHOTS, type Place } from "../places/place.ts";

/** Clocks differ by less than this, and time zones by more. */
const AHEAD_MS_MAX = 5 * 60_000;

export interface RestoreSource {
  readonly backup: Backup;
  readonly changedSinceMs: number | undefined;
  /** The backup has recovery points, and no time was given. */
  readonly isNewestPoint: boolean;
}

/** A backup from after `--changed-since` has the changes that are to be undone, so an earlier one is preferred. */
export async function chooseSource(place: Place, options: Options): Promise<RestoreSource> {
  const atMs = pastTimeIfGiven(options, "at");
  const changedSinceMs = pastTimeIfGiven(options, "changedSince");
  const backup = await findBackup(place, atMs ?? changedSinceMs).catch((error: unknown) => {
    const areAllLater = error instanceof HutchError && error.code === "no-such-snapshot";
    if (!areAllLater || atMs !== undefined) throw error;
    return findBackup(place);
  });
  if (backup === undefined) throw await nothingToRestore(place);
  if (changedSinceMs !== undefined && spanOf(backup.manifest).untilMs > changedSinceMs)
    note(
      `hutch: warning: the backup ended after ${rfc3339(changedSinceMs)}, so changes until ` +
        `${backup.manifest.at} may stay`,
    );
  const isNewestPoint = backup.layers !== undefined && (atMs ?? changedSinceMs) === undefined;
  return { backup, changedSinceMs, isNewestPoint };
}

/** A time in the wrong zone would select the newest point or no key, and the restore would undo nothing. */
function pastTimeIfGiven(options: Options, name: string): number | undefined {
  const ms = timeIfGiven(options, name);
  if (ms === undefined || ms <= Date.now() + AHEAD_MS_MAX) return ms;
  throw refusedOption(options, name, "a time in the past; check its date and its zone");
}

async function nothingToRestore(place: Place): Promise<HutchError> {
  const entries = await Array.fromAsync(place.list());
  if (!entries.some(({ name }) => name === NODE_SNAPSHOTS)) return noBackup("restore", place);
  return new HutchError(
    "usage",
    `Cannot restore "${place.shown}": it has only node snapshots of \`take --to\`; ` +
      "`hutch snapshot fetch` downloads each into the data directory of its node",
  );
}
