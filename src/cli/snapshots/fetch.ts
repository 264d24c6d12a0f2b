/**
 * `hutch snapshot fetch NAME --from PLACE --node NODE --data-dir DIR`: makes a data directory from an upload.
 *
 * A node refuses a directory that has CURRENT and no IDENTITY. So an empty CURRENT is written first, and IDENTITY is
 * written last, after every other file is verified and durable. A fetch that was interrupted keeps its good files.
 */
import { EMPTY_BYTES, concatBytes } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { forEachConcurrently } from "../../cluster/peers/pacing/for-each-concurrently.ts";
import { CURRENT_FILE, IDENTITY_FILE, LOCK_FILE, SPARE_FILE } from "../../storage/file-names.ts";
import { DirectoryPlace } from "../../backup/places/directory-place.ts";
import type { Place } from "../../backup/places/place.ts";
import { type SavedFile, readSavedFile, writeSavedFile } from "../../backup/format/saved-file.ts";
import type { Options } from "../console/option-values.ts";
import { Progress } from "../console/progress.ts";
import { note, print } from "../console/terminal.ts";
import { bytesOf, openArchive } from "../../backup/snapshots/archive.ts";
import { fileNameOf } from "../../backup/snapshots/manifest.ts";
import { problemOf } from "./verify.ts";

const TRANSFERS_AT_ONCE = 3;
/** A mount point has the first, and a start that was refused leaves the others. */
const HARMLESS = ["lost+found", LOCK_FILE, SPARE_FILE];
const WRITTEN_LAST = [CURRENT_FILE, IDENTITY_FILE];

export async function fetchSnapshot(name: string, options: Options): Promise<void> {
  const archive = openArchive(String(options["from"]));
  const { nodes, missing } = await archive.get(name);
  const uploaded = nodes.find(({ node }) => node === options["node"]);
  if (uploaded === undefined)
    throw new HutchError(
      "no-such-snapshot",
      `Cannot fetch node "${String(options["node"])}": snapshot "${name}" has only ` +
        nodes.map(({ node }) => node).join(", "),
    );
  if (missing.length > 0) note(`hutch: warning: snapshot ${name} lacks ${missing.join(", ")}`);
  const { node, files } = uploaded;
  const source = archive.files.child(node);
  const target = new DirectoryPlace(String(options["dataDir"]));
  const present = await refuseOccupied(target, files);
  await target.write(CURRENT_FILE, EMPTY_BYTES);

  const totalBytes = bytesOf([uploaded]);
  const progress = new Progress();
  let doneBytes = 0;
  try {
    const data = files.filter((file) => !WRITTEN_LAST.includes(fileNameOf(file)));
    await forEachConcurrently(TRANSFERS_AT_ONCE, data, async (file) => {
      const local = { name: fileNameOf(file), bytes: file.bytes, sha256: file.sha256 };
      const isFetched =
        present.includes(local.name) && (await problemOf(target, local)) === undefined;
      if (!isFetched) await writeSavedFile(target, local.name, readSavedFile(source, file));
      progress.transferred((doneBytes += file.bytes), totalBytes);
    });
  } finally {
    progress.stop();
  }
  for (const last of WRITTEN_LAST) {
    const file = files.find((one) => fileNameOf(one) === last)!; // `decodeManifest` has checked it.
    await target.write(last, concatBytes(...(await Array.fromAsync(readSavedFile(source, file)))));
  }
  print(
    `fetched snapshot ${name} of ${node} into ${target.shown}: ${files.length} files, ${formatBytes(totalBytes)}`,
  );
}

/** Returns the names in the directory, which must be empty or hold an unfinished fetch of the same files. */
async function refuseOccupied(
  target: Place,
  files: readonly SavedFile[],
): Promise<readonly string[]> {
  const present = (await Array.fromAsync(target.list())).map(({ name }) => name);
  const temporary = WRITTEN_LAST.map((name) => `${name}.tmp`);
  const allowed = new Set([...HARMLESS, ...temporary, ...files.map(fileNameOf)]);
  allowed.delete(IDENTITY_FILE);
  const foreign = present.find((name) => !allowed.has(name));
  if (foreign === undefined) return present;
  throw new HutchError(
    "data-dir-unusable",
    `Cannot fetch into "${target.shown}": it contains "${foreign}"; choose an empty or new directory`,
    { data: { place: target.shown } },
  );
}
