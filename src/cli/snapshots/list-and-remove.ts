/** `hutch snapshot ls --from PLACE` and `hutch snapshot rm NAME --from PLACE`. Neither needs a cluster. */
import { rfc3339 } from "../../base/dates.ts";
import { HutchError } from "../../base/errors.ts";
import { refuseBadName } from "../../storage/snapshot-files.ts";
import { confirm } from "../console/confirm.ts";
import type { Options } from "../console/option-values.ts";
import { printAnswer } from "../console/screen.ts";
import { type Column, sizeText, tableLines } from "../console/table.ts";
import { print } from "../console/terminal.ts";
import { PENDING_SUFFIX, type SnapshotArchive, bytesOf, openArchive } from "./archive.ts";
import { removeUploaded } from "./removal.ts";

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
  { title: "data", align: "right", cell: ({ bytes }) => sizeText(bytes) },
];

export async function listUploaded(options: Options): Promise<void> {
  const archive = archiveIn(options);
  const snapshots: Row[] = [];
  for (const name of await archive.names()) snapshots.push(...(await rowsOf(archive, name)));
  snapshots.sort((a, b) => (b.created ?? "").localeCompare(a.created ?? ""));
  printAnswer({ snapshots }, options, (answer, width) =>
    answer.snapshots.length === 0
      ? [`no node snapshots in ${archive.shown}`]
      : tableLines(COLUMNS, answer.snapshots, width),
  );
}

export async function removeUploadedSnapshot(name: string, options: Options): Promise<void> {
  refuseBadName(name);
  const archive = archiveIn(options);
  const { shown } = archive;
  if (!(await archive.names()).includes(name))
    throw new HutchError(
      "no-such-snapshot",
      `Cannot find snapshot "${name}": "${shown}" has none of that name`,
    );
  if (!(await confirm(`Remove snapshot "${name}" from ${shown}?`, options))) return;
  const freedBytes = await removeUploaded(archive, [name]);
  print(`removed snapshot ${name} from ${shown}, which freed ${sizeText(freedBytes)}`);
}

function archiveIn(options: Options): SnapshotArchive {
  if (options["node"] === undefined) return openArchive(options["from"]);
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
