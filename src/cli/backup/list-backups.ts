/** The backups of a place as a table, and with `--key` what each of them holds of one key. */

import { rfc3339 } from "../../base/text/dates.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { type Column, countText, counted, tableLines } from "../console/table.ts";
import { visible } from "../console/terminal.ts";
import type { Entry } from "../../backup/catalogue/catalogue.ts";
import type { KeyInBackup, KeyVersion } from "../../backup/catalogue/key-history.ts";

export interface BackupRow {
  /** `.` for a backup that is in the place itself. */
  readonly name: string;
  /** The argument of `restore` that selects this backup. */
  readonly place: string;
  readonly state: Entry["state"];
  readonly created: string | null;
  readonly cluster: string | null;
  readonly clusterId: string | null;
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

const TIME_WIDTH = 24;
const STATE_WIDTH = 10;

/** Times are printed whole, so that each selects its own backup in `--at`. */
const COLUMNS: readonly Column<BackupRow>[] = [
  { title: "backup", cell: ({ name }) => name },
  { title: "taken", cell: ({ created }) => created ?? "" },
  { title: "state", cell: ({ state, only }) => (only === undefined ? state : "partial") },
  { title: "cluster", dropRank: 1, cell: ({ cluster }) => visible(cluster ?? "") },
  { title: "buckets", dropRank: 2, align: "right", cell: ({ buckets }) => buckets ?? "" },
  { title: "keys", align: "right", cell: ({ keys }) => (keys === null ? "" : countText(keys)) },
  {
    title: "data",
    align: "right",
    cell: ({ bytes }) => (bytes === null ? "" : formatBytes(bytes)),
  },
];

export function rowOf({ name, place, state, backup, chain }: Entry): BackupRow {
  const {
    at = null,
    cluster = null,
    clusterId = null,
    buckets,
    contents,
    only,
  } = backup?.manifest ?? {};
  return {
    name,
    place: place.shown,
    state,
    created: at,
    cluster,
    clusterId,
    buckets: buckets?.length ?? null,
    keys: contents?.reduce((sum, { keys }) => sum + keys, 0) ?? null,
    bytes: contents?.reduce((sum, one) => sum + one.file.bytes + one.largeBytes, 0) ?? null,
    ...(only && { only }),
    ...(chain && { points: chain.restorable.map(({ atMs }) => rfc3339(atMs)) }),
    ...(chain?.start.gap !== undefined && { gap: chain.start.gap }),
  };
}

export function backupLines(rows: readonly BackupRow[], width: number): readonly string[] {
  const table = tableLines(COLUMNS, rows, width);
  const remarks = [...rows.flatMap(remarksOn), ...clusterRemarks(rows)];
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

/** Different clusters often have the same name. */
function clusterRemarks(rows: readonly BackupRow[]): readonly string[] {
  const [newest, ...older] = rows.filter(({ clusterId }) => clusterId !== null);
  const others = older.filter(({ clusterId }) => clusterId !== newest!.clusterId);
  return [
    ...new Set(others.map(({ name }) => `${name} is of another cluster than ${newest!.name}`)),
  ];
}

/** The rows of a key are printed as they are found, so their columns have fixed widths. */
function keyColumns(backup: string, taken: string, state: string, written: string): string {
  return [backup.padEnd(TIME_WIDTH), taken.padEnd(TIME_WIDTH), state.padEnd(STATE_WIDTH), written]
    .join("  ")
    .trimEnd();
}

export const KEY_HEADING = keyColumns("backup", "taken", "key", "written");

export function keyLine({ name, created, state, key }: BackupRow): string {
  return keyColumns(name, created ?? "", key?.state ?? state, key?.written ?? "");
}

export function undeleteCommand({ entry, untilMs }: KeyVersion, address: string): string {
  const at = entry.chain === undefined ? "" : ` --at ${rfc3339(untilMs)}`;
  return `hutch snapshot restore ${shellWord(entry.place.shown)}${at} --key ${shellWord(address)} --undelete`;
}

export function keyAdvice(
  rows: readonly BackupRow[],
  newest: KeyVersion,
  address: string,
): readonly string[] {
  return [
    "",
    ...clusterRemarks(rows),
    'To restore a version, name its backup, and pass its time from the column "taken" to --at.',
    "This command restores the newest saved value of a deleted key; --overwrite replaces a live one:",
    `  ${undeleteCommand(newest, address)}`,
  ];
}
