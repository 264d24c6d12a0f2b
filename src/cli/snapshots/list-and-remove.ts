/** `hutch snapshot ls --from PLACE` and `hutch snapshot rm NAME --from PLACE`. Neither needs a cluster. */
import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError } from "../../base/errors.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { refuseBadName } from "../../storage/snapshot-files.ts";
import {
  type Entry,
  datedFolders,
  readCatalogue,
  removeBackup,
} from "../../backup/catalogue/catalogue.ts";
import { pointEntriesIn } from "../../backup/catalogue/chain.ts";
import { type KeyVersion, historyOf } from "../../backup/catalogue/key-history.ts";
import {
  type BackupRow,
  KEY_HEADING,
  backupLines,
  keyAdvice,
  keyLine,
  rowOf,
} from "../backup/list-backups.ts";
import { openPlace } from "../../backup/places/open-place.ts";
import type { Place } from "../../backup/places/place.ts";
import { confirmAsIs } from "../console/confirm.ts";
import { splitAddress } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { printAnswer } from "../console/screen.ts";
import { type Column, counted, tableLines } from "../console/table.ts";
import { print, visible } from "../console/terminal.ts";
import { PENDING_SUFFIX, SnapshotArchive, bytesOf } from "../../backup/snapshots/archive.ts";
import { removeUploaded } from "../../backup/snapshots/removal.ts";

interface Row {
  readonly name: string;
  /** `partial` lacks some nodes, and `unfinished` is an upload that is running or was interrupted. */
  readonly state: "complete" | "partial" | "unfinished" | "damaged";
  readonly created: string | null;
  readonly nodes: readonly string[];
  readonly bytes: number;
}

const COLUMNS: readonly Column<Row>[] = [
  { title: "snapshot", widthMin: 12, cell: ({ name }) => name },
  { title: "taken", cell: ({ created }) => created?.replace("T", " ").slice(0, 19) ?? "" },
  { title: "state", cell: ({ state }) => state },
  { title: "nodes", cell: ({ nodes }) => nodes.join(", ") },
  { title: "data", align: "right", cell: ({ bytes }) => formatBytes(bytes) },
];

export async function listUploaded(options: Options): Promise<void> {
  const place = placeIn(options);
  if (options["key"] !== undefined) return listKey(place, String(options["key"]), options);
  const archive = new SnapshotArchive(place);
  const backups = (await readCatalogue(place)).map(rowOf);
  const snapshots: Row[] = [];
  for (const name of await archive.names()) snapshots.push(...(await rowsOf(archive, name)));
  snapshots.sort((a, b) => (b.created ?? "").localeCompare(a.created ?? ""));
  printAnswer({ snapshots, backups }, options, (_, width) => {
    const tables = [
      ...(backups.length > 0 ? [backupLines(backups, width)] : []),
      ...(snapshots.length > 0 ? [tableLines(COLUMNS, snapshots, width)] : []),
    ];
    if (tables.length === 0) return [`no backups and no node snapshots in ${archive.shown}`];
    return tables.flatMap((lines, at) => (at === 0 ? lines : ["", ...lines]));
  });
}

async function listKey(place: Place, address: string, options: Options): Promise<void> {
  splitAddress(address);
  const catalogue = await readCatalogue(place);
  if (catalogue.length === 0)
    throw new HutchError(
      "no-such-snapshot",
      `Cannot search "${place.shown}": it has no backups of \`hutch snapshot save\``,
    );
  const isText = options["json"] !== true;
  if (isText) print(KEY_HEADING);
  const entryRows = new Map<Entry, BackupRow>(catalogue.map((entry) => [entry, rowOf(entry)]));
  const backups: BackupRow[] = [];
  const withValue = new Set<Entry>();
  let newest: KeyVersion | undefined;
  for await (const version of historyOf(catalogue, address)) {
    const { entry, point, untilMs, key } = version;
    const row = { ...entryRows.get(entry)!, ...(key && { created: rfc3339(untilMs), key }) };
    // A key may change in every point, so the rows before a chain's last value do not list them all.
    const isEarlier = point !== undefined && withValue.has(entry);
    backups.push(isEarlier ? { ...row, points: [rfc3339(untilMs)] } : row);
    if (key?.state === "value") withValue.add(entry);
    if (isText) print(keyLine(row));
    if (key?.state === "value") newest ??= version;
  }
  printAnswer({ backups }, options, () => (newest ? keyAdvice(backups, newest, address) : []));
  if (newest === undefined)
    throw new HutchError(
      "key-not-found",
      `Cannot find a value of key "${visible(address)}" in any intact backup of "${place.shown}"`,
    );
}

export async function removeUploadedSnapshot(name: string, options: Options): Promise<void> {
  refuseBadName(name);
  const place = placeIn(options);
  const archive = new SnapshotArchive(place);
  const { shown } = archive;
  if (!(await archive.names()).includes(name)) return removeDatedBackup(place, name, options);
  if (!(await confirmAsIs(`Remove snapshot "${name}" from ${shown}?`, options))) return;
  const freedBytes = await removeUploaded(archive, [name]);
  print(`removed snapshot ${name} from ${shown}, which freed ${formatBytes(freedBytes)}`);
}

async function removeDatedBackup(place: Place, name: string, options: Options): Promise<void> {
  if (!(await datedFolders(place)).includes(name))
    throw new HutchError(
      "no-such-snapshot",
      `Cannot find snapshot "${name}": "${place.shown}" has none of that name`,
    );
  const { length } = await pointEntriesIn(place.child(name));
  const points = length === 0 ? "" : ` with ${counted(length, "recovery point")}`;
  if (!(await confirmAsIs(`Remove backup "${name}"${points} from ${place.shown}?`, options)))
    return;
  await removeBackup(place.child(name));
  print(`removed backup ${name}${points} from ${place.shown}`);
}

function placeIn(options: Options): Place {
  if (options["node"] === undefined) return openPlace(String(options["from"]));
  throw new HutchError("usage", "Cannot use --node with --from: a place is handled as a whole");
}

/** Returns no row for a folder that an abandoned upload has left empty. */
async function rowsOf(archive: SnapshotArchive, name: string): Promise<readonly Row[]> {
  const unknown = { name, created: null, nodes: [], bytes: 0 };
  try {
    const found = await archive.find(name);
    if (found === undefined) {
      const markers = await archive.entriesOf(name, PENDING_SUFFIX);
      return markers.length === 0 ? [] : [{ ...unknown, state: "unfinished" }];
    }
    const state = found.missing.length === 0 ? "complete" : "partial";
    const nodes = found.nodes.map(({ node }) => node);
    return [{ name, state, created: rfc3339(found.createdMs), nodes, bytes: bytesOf(found.nodes) }];
  } catch (thrown) {
    if (!(thrown instanceof HutchError) || thrown.code !== "data-corrupt") throw thrown;
    return [{ ...unknown, state: "damaged" }];
  }
}
