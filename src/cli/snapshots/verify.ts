/** Verifies uploaded node snapshots without a cluster: every file of every manifest, by length and SHA-256 sum. */
import { HutchError } from "../../base/errors.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { forEachConcurrently } from "../../cluster/peers/pacing/for-each-concurrently.ts";
import type { Place } from "../../backup/places/place.ts";
import { type SavedFile, readSavedFile } from "../../backup/format/saved-file.ts";
import { note, print } from "../console/terminal.ts";
import { SnapshotArchive, type UploadedSnapshot, bytesOf } from "../../backup/snapshots/archive.ts";

const READS_AT_ONCE = 3;
/** Further problems of one snapshot are only counted. */
const PROBLEMS_SHOWN_MAX = 10;

/** Lists one folder and reads no file. */
export async function hasUploadedSnapshots(place: Place): Promise<boolean> {
  return (await new SnapshotArchive(place).names()).length > 0;
}

/**
 * Prints one line for each snapshot in the place. A file that several snapshots share is read once.
 *
 * @throws HutchError `data-corrupt` if a snapshot is damaged, `no-such-snapshot` if none covers all of its nodes
 */
export async function verifyUploadedSnapshots(place: Place): Promise<void> {
  const archive = new SnapshotArchive(place);
  const checked = new Map<string, string | undefined>();
  const damaged: string[] = [];
  let completeCount = 0;
  for (const name of await archive.names()) {
    const snapshot = await archive.find(name).catch(messageOfDamage);
    if (snapshot === undefined) continue;
    const problems =
      typeof snapshot === "string" ? [snapshot] : await problemsOf(archive, snapshot, checked);
    if (typeof snapshot === "string" || problems.length > 0) {
      damaged.push(name);
      for (const problem of problems.slice(0, PROBLEMS_SHOWN_MAX)) note(problem);
      print(`snapshot ${name} is damaged: ${problems.length} bad or missing files`);
      continue;
    }
    const { nodes, missing } = snapshot;
    if (missing.length === 0) completeCount++;
    const lacks = missing.length === 0 ? "" : `, but lacks ${missing.join(", ")}`;
    const names = nodes.map(({ node }) => node).join(", ");
    print(`snapshot ${name} is intact${lacks}: ${formatBytes(bytesOf(nodes))} of ${names}`);
  }
  const tried = `Cannot rely on the node snapshots in "${place.shown}"`;
  if (damaged.length > 0)
    throw new HutchError(
      "data-corrupt",
      `${tried}: ${damaged.join(", ")} ${damaged.length === 1 ? "is" : "are"} damaged; delete the ` +
        "files named above, so that no upload reuses them, and take a new snapshot",
    );
  if (completeCount === 0)
    throw new HutchError("no-such-snapshot", `${tried}: none is complete; take a new snapshot`);
}

/** Reads a file. Returns why it is damaged or missing, or `undefined` if it is intact. */
export async function problemOf(place: Place, file: SavedFile): Promise<string | undefined> {
  try {
    const chunks = readSavedFile(place, file);
    while ((await chunks.next()).done !== true);
    return undefined;
  } catch (thrown) {
    return messageOfDamage(thrown);
  }
}

async function problemsOf(
  archive: SnapshotArchive,
  { nodes }: UploadedSnapshot,
  checked: Map<string, string | undefined>,
): Promise<readonly string[]> {
  const problems: string[] = [];
  const all = nodes.flatMap(({ node, files }) => files.map((file) => ({ node, file })));
  await forEachConcurrently(READS_AT_ONCE, all, async ({ node, file }) => {
    const key = `${node}/${file.name} ${file.sha256}`;
    if (!checked.has(key)) checked.set(key, await problemOf(archive.files.child(node), file));
    const problem = checked.get(key);
    if (problem !== undefined) problems.push(problem);
  });
  return problems;
}

/**
 * Any other failure, such as a place that does not respond, says nothing about the snapshot and is
 * rethrown.
 */
function messageOfDamage(thrown: unknown): string {
  const isDamage =
    thrown instanceof HutchError && ["data-corrupt", "no-such-snapshot"].includes(thrown.code);
  if (isDamage) return thrown.message;
  throw thrown;
}
