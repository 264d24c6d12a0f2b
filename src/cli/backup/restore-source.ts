/** Chooses the backup or recovery point of a restore, by its time, buckets, keys and cluster. */

import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError } from "../../base/errors.ts";
import { ask } from "../../administration/answers.ts";
import { formatSpanMs } from "../../base/text/rounded.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import { type Options, refusedOption } from "../console/option-values.ts";
import { note, visible } from "../console/terminal.ts";
import { timeIfGiven } from "../console/time-option.ts";
import { withRetries } from "../../backup/transfer/with-retries.ts";
import type { Selection } from "../../backup/transfer/selection.ts";
import { type Catalogue, noBackup, readCatalogue } from "../../backup/catalogue/catalogue.ts";
import { backupAt } from "../../backup/catalogue/chain.ts";
import { findFullBackup } from "../../backup/catalogue/find-backup.ts";
import { type Backup, spanOf } from "../../backup/format/manifest.ts";
import { NODE_SNAPSHOTS, type Place } from "../../backup/places/place.ts";
import { withLastValues } from "./last-values.ts";

/** Clocks differ by less than this, and time zones by more. */
const AHEAD_MS_MAX = 5 * 60_000;

export interface RestoreSource {
  readonly backup: Backup;
  readonly changedSinceMs: number | undefined;
  /** The backup has recovery points, and no time was given. */
  readonly isNewestPoint: boolean;
  /** The backup is of another cluster than the one that gets its keys. */
  readonly isForeign: boolean;
  /** All backups of the place. */
  readonly catalogue: Catalogue;
}

/** A backup from after `--changed-since` has the changes that are to be undone, so an earlier one is preferred. */
export async function chooseSource(
  place: Place,
  { buckets, addresses }: Selection,
  options: Options,
): Promise<RestoreSource> {
  const atMs = pastTimeIfGiven(options, "at");
  const changedSinceMs = pastTimeIfGiven(options, "changedSince");
  const timeMs = atMs ?? changedSinceMs;
  const catalogue = await readCatalogue(place);
  if (!catalogue.some(({ backup }) => backup))
    throw catalogue.find(({ fault }) => fault)?.fault ?? (await nothingToRestore(place));
  const clusterId = await targetClusterId(options);
  const isReplacing = options["exact"] === true || options["overwrite"] === true;
  const findBy = async (byMs = Infinity): Promise<Backup> => {
    const wanted = { atMs: byMs, buckets, clusterId, isReplacing };
    const full = (await findFullBackup(place, catalogue, wanted))!; // one is finished
    return backupAt(full, byMs, full.chain);
  };
  const newest = await findBy(timeMs).catch((error: unknown) => {
    const areAllLater = error instanceof HutchError && error.code === "no-such-snapshot";
    if (!areAllLater || atMs !== undefined) throw error;
    return findBy();
  });
  const isSearch = options["undelete"] === true && addresses.length > 0 && timeMs === undefined;
  const backup = isSearch ? await withLastValues(catalogue, newest, addresses) : newest;
  if (backup !== newest)
    note(`going back to the last saved value, in ${visible(backup.place.shown)}`);
  if (backup.manifest.chain !== undefined || timeMs !== undefined) note(timesText(backup, timeMs));
  if (changedSinceMs !== undefined && spanOf(backup.manifest).untilMs > changedSinceMs)
    note(
      `hutch: warning: the backup ended after ${rfc3339(changedSinceMs)}, so changes until ` +
        `${backup.manifest.at} may stay`,
    );
  return {
    backup,
    changedSinceMs,
    isNewestPoint: backup === newest && backup.layers !== undefined && timeMs === undefined,
    isForeign: clusterId !== "" && (backup.manifest.clusterId ?? clusterId) !== clusterId,
    catalogue,
  };
}

/** Returns "" if the token may not ask. */
async function targetClusterId(options: Options): Promise<string> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  try {
    return (await withRetries(() => ask(client, "/v1/cluster"))).id;
  } catch (error) {
    if (error instanceof HutchError && error.code === "forbidden") return "";
    throw error;
  }
}

function timesText({ manifest, layers }: Backup, givenMs = 0): string {
  const { at, startedAt = at } = manifest;
  const earlierMs = givenMs - Date.parse(at);
  const distance = earlierMs < 0 ? "" : `, ${formatSpanMs(earlierMs)} before the given time`;
  return `the ${layers ? "recovery point" : "full backup"} began at ${startedAt} and ended at ${at}${distance}`;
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
