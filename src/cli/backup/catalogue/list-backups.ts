/** The backups of a place as a table, and with `--key` what each of them holds of one key. */

import { equalBytes, utf8 } from "../../../base/bytes.ts";
import { rfc3339 } from "../../../base/text/dates.ts";
import { splitAddress } from "../../console/connect.ts";
import { shellWord } from "../../console/shell-word.ts";
import { type Column, countText, counted, sizeText, tableLines } from "../../console/table.ts";
import { visible } from "../../console/terminal.ts";
import { type SeriesEntry, seriesIn } from "./backup-series.ts";
import { Chain } from "./chain.ts";
import { type Backup, spanOf } from "../format/manifest.ts";
import type { Place } from "../places/place.ts";
import { isDamage } from "../format/saved-file.ts";
import { SavedKeys } from "../format/saved-keys.ts";
import { parseSavedLine } from "../format/saved-line.ts";

export interface BackupRow {
  /** `.` for a backup that is in the place itself. */
  readonly name: string;
  /** The argument of `restore` that selects this backup. */
  readonly place: string;
  readonly state: SeriesEntry["state"];
  readonly created: string | null;
  readonly cluster: string | null;
  readonly buckets: number | null;
  /** The counts are `null` for a backup of the first two releases. */
  readonly keys: number | null;
  readonly bytes: number | null;
  /** The buckets of a partial backup. */
  readonly only?: readonly string[];
  /** In a chain: the ends of its recovery points, the oldest first. */
  readonly points?: readonly string[];
  /** The reason why no recovery points lead up to this backup. */
  readonly gap?: string;
  readonly key?: KeyInBackup;
}

interface KeyInBackup {
  readonly state: "value" | "expired" | "deleted" | "absent" | "damaged";
  /** The time of its last write or delete. */
  readonly written: string | null;
}

const timeText = (time: string | null): string => time?.replace("T", " ").slice(0, 19) ?? "";

const FIRST_COLUMNS: readonly Column<BackupRow>[] = [
  { title: "backup", widthMin: 24, cell: ({ name }) => name },
  { title: "taken (UTC)", cell: ({ created }) => timeText(created) },
];

const SIZE_COLUMNS: readonly Column<BackupRow>[] = [
  { title: "state", cell: ({ state, only }) => (only === undefined ? state : "partial") },
  { title: "cluster", cell: ({ cluster }) => visible(cluster ?? "") },
  { title: "buckets", align: "right", cell: ({ buckets }) => buckets ?? "" },
  { title: "keys", align: "right", cell: ({ keys }) => (keys === null ? "" : countText(keys)) },
  { title: "data", align: "right", cell: ({ bytes }) => (bytes === null ? "" : sizeText(bytes)) },
];

const KEY_COLUMNS: readonly Column<BackupRow>[] = [
  { title: "key", cell: ({ key, state }) => key?.state ?? state },
  { title: "written (UTC)", cell: ({ key }) => timeText(key?.written ?? null) },
];

/**
 * The newest backup is first.
 *
 * @param address `BUCKET/KEY`; the file of that bucket is then read in each backup
 */
export async function backupRows(place: Place, address?: string): Promise<readonly BackupRow[]> {
  const wanted = address === undefined ? undefined : splitAddress(address);
  const rows: BackupRow[] = [];
  for await (const entry of seriesIn(place)) {
    const chain = entry.backup && (await Chain.of(entry.backup));
    const row = rowOf(entry, chain);
    if (wanted === undefined || entry.backup === undefined) rows.push(row);
    else
      for await (const found of historyOf(entry.backup, chain, wanted.bucket, utf8(wanted.key)))
        rows.push({ ...row, ...found });
  }
  return rows;
}

/** The changes of the key in a chain from the newest back to its last value, and then its state in the full backup. */
async function* historyOf(
  backup: Backup,
  chain: Chain | undefined,
  bucket: string,
  key: Uint8Array,
): AsyncGenerator<{ readonly created: string; readonly key: KeyInBackup }> {
  const stateIn = (view: Promise<Backup>): Promise<KeyInBackup> =>
    view
      .then((one) => findKey(one, bucket, key))
      .catch((error: unknown) => {
        if (!isDamage(error)) throw error;
        return { state: "damaged", written: null };
      });
  for (const entry of chain?.restorable.toReversed() ?? []) {
    const found = await stateIn(chain!.changesAt(backup, entry));
    if (found.state !== "absent") yield { created: rfc3339(entry.atMs), key: found };
    if (found.state === "value") break;
  }
  yield { created: backup.manifest.at, key: await stateIn(Promise.resolve(backup)) };
}

function rowOf({ name, place, state, backup }: SeriesEntry, chain: Chain | undefined): BackupRow {
  const { at = null, cluster = null, buckets, contents, only } = backup?.manifest ?? {};
  return {
    name,
    place: place.shown,
    state,
    created: at,
    cluster,
    buckets: buckets?.length ?? null,
    keys: contents?.reduce((sum, { keys }) => sum + keys, 0) ?? null,
    bytes: contents?.reduce((sum, one) => sum + one.file.bytes + one.largeBytes, 0) ?? null,
    ...(only && { only }),
    ...(chain && { points: chain.restorable.map(({ atMs }) => rfc3339(atMs)) }),
    ...(chain?.start.gap !== undefined && { gap: chain.start.gap }),
  };
}

async function findKey(backup: Backup, bucket: string, key: Uint8Array): Promise<KeyInBackup> {
  const savedMs = spanOf(backup.manifest).untilMs;
  for await (const { line } of SavedKeys.of(backup).get(bucket) ?? []) {
    const saved = parseSavedLine(line, savedMs);
    if (!equalBytes(saved.key, key)) continue;
    const written = rfc3339(saved.writtenByMs);
    if (!saved.isLive) return { state: "deleted", written };
    return { state: parseSavedLine(line, Date.now()).isLive ? "value" : "expired", written };
  }
  return { state: "absent", written: null };
}

export function backupLines(rows: readonly BackupRow[], width: number): readonly string[] {
  const table = tableLines([...FIRST_COLUMNS, ...SIZE_COLUMNS], rows, width);
  const remarks = rows.flatMap(remarksOn);
  return remarks.length === 0 ? table : [...table, "", ...remarks];
}

function remarksOn({ name, only, points = [], gap }: BackupRow): readonly string[] {
  const remarks: string[] = [];
  if (only !== undefined) remarks.push(`${name} has only ${only.join(", ")}`);
  if (points.length > 0)
    remarks.push(`${name} has ${counted(points.length, "recovery point")}, until ${points.at(-1)}`);
  if (gap !== undefined) remarks.push(`${name} follows a gap: ${visible(gap)}`);
  return remarks;
}

/** The table, and the command that restores the newest saved value. */
export function keyLines(
  rows: readonly BackupRow[],
  address: string,
  width: number,
): readonly string[] {
  const table = tableLines([...FIRST_COLUMNS, ...KEY_COLUMNS], rows, width);
  const newest = rows.find(({ key }) => key?.state === "value");
  if (newest === undefined) return table;
  const at = newest.points === undefined ? "" : ` --at ${newest.created}`;
  return [
    ...table,
    "",
    "This command restores the newest saved value of a deleted key; --overwrite replaces a live one:",
    `  hutch snapshot restore ${shellWord(newest.place)}${at} --key ${shellWord(address)} --undelete`,
  ];
}
