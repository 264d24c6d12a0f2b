/**
 * Uploads the snapshots of some nodes under one name.
 *
 *   digests from the nodes -> pending marker -> the objects that the place lacks -> check -> manifest -> marker removed
 *
 * A failure at any step leaves no manifest and changes no other snapshot. The next upload reuses the stored objects.
 */
import { HutchError } from "../../base/errors.ts";
import { forEachConcurrently } from "../../cluster/peers/pacing/for-each-concurrently.ts";
import { observer } from "../observer/observer.ts";
import { removeIfAllowed } from "../places/place.ts";
import type { SavedFile } from "../format/saved-file.ts";
import { MANIFEST_SUFFIX, PENDING_SUFFIX, type SnapshotArchive } from "./archive.ts";
import { type Manifest, encodeManifest, encodeNeeded, objectName } from "./manifest.ts";
import { storeObject, storedObjects } from "./node-objects.ts";
import { waitForRemovals } from "./removal.ts";
import type { SnapshotSource, SourceFile } from "./snapshot-source.ts";

/** Each transfer holds one piece from the node and two parts for the place, about 30 MiB in all. */
const TRANSFERS_AT_ONCE = 3;
const NODES_AT_ONCE = 16;

/** The lengths are those of the files on the node, before compression. */
export interface UploadCounts {
  readonly node: string;
  readonly files: number;
  readonly uploadedBytes: number;
  readonly reusedBytes: number;
}

interface NodeUpload {
  readonly source: SnapshotSource;
  files: readonly SourceFile[];
  /** The files that the place lacks. */
  lacking: readonly SourceFile[];
}

export async function upload(
  archive: SnapshotArchive,
  name: string,
  cluster: Omit<Manifest, "nodes">,
  sources: readonly SnapshotSource[],
): Promise<readonly UploadCounts[]> {
  const uploads = sources.map((source): NodeUpload => ({ source, files: [], lacking: [] }));
  await forEachConcurrently(NODES_AT_ONCE, uploads, async (one) => {
    one.files = await one.source.files();
  });
  const folder = archive.snapshots.child(name);
  const marker = sources[0]!.node + PENDING_SUFFIX;
  const needed = uploads.flatMap(({ source, files }) =>
    files.map((file) => `${source.node}/${objectNameOf(file)}`),
  );
  await folder.write(marker, encodeNeeded(needed));
  await waitForRemovals(archive);
  for (const one of uploads) {
    const stored = await storedObjects(archive.files.child(one.source.node));
    one.lacking = one.files.filter((file) => !stored.has(objectNameOf(file)));
  }
  await transfer(archive, uploads);

  const nodes = [];
  for (const one of uploads) {
    const { node, createdMs } = one.source;
    nodes.push({ node, createdMs, files: await savedFilesOf(archive, one) });
  }
  const manifest = sources[0]!.node + MANIFEST_SUFFIX;
  await folder.write(manifest, encodeManifest({ ...cluster, nodes }));
  // Without the marker, a removal may have taken objects after the check above.
  if ((await folder.read(marker)) === undefined) {
    await folder.remove(manifest);
    throw removedMeanwhile(archive, `snapshot "${name}"`);
  }
  await removeIfAllowed(folder, marker);
  return uploads.map(({ source, files, lacking }) => ({
    node: source.node,
    files: files.length,
    uploadedBytes: sumOf(lacking),
    reusedBytes: sumOf(files) - sumOf(lacking),
  }));
}

async function transfer(archive: SnapshotArchive, uploads: readonly NodeUpload[]): Promise<void> {
  const transfers = uploads.flatMap(({ source, lacking }) =>
    lacking.map((file) => ({ source, file })),
  );
  const totalBytes = sumOf(transfers.map(({ file }) => file));
  const progress = observer.gauge();
  let doneBytes = 0;
  let hasFailed = false;
  try {
    await forEachConcurrently(TRANSFERS_AT_ONCE, transfers, async ({ source, file }) => {
      if (hasFailed) return;
      try {
        const place = archive.files.child(source.node);
        await storeObject(place, objectNameOf(file), source.content(file));
      } catch (error) {
        hasFailed = true;
        throw error;
      }
      progress.transferred((doneBytes += file.bytes), totalBytes);
    });
  } finally {
    progress.stop();
  }
}

/** Lists the place again, so that a manifest never names an object that vanished during the upload. */
async function savedFilesOf(
  archive: SnapshotArchive,
  { source, files }: NodeUpload,
): Promise<readonly SavedFile[]> {
  const stored = await storedObjects(archive.files.child(source.node));
  return files.map((file) => {
    const saved = stored.get(objectNameOf(file));
    if (saved !== undefined) return saved;
    throw removedMeanwhile(archive, `"${file.name}" of ${source.node}`);
  });
}

function removedMeanwhile({ shown }: SnapshotArchive, what: string): HutchError {
  return new HutchError(
    "io-error",
    `Cannot finish the upload to "${shown}": ${what} was removed from there meanwhile; check the ` +
      "place and run the command again",
  );
}

function objectNameOf({ name, digest }: SourceFile): string {
  return objectName(name, digest);
}

function sumOf(files: readonly SourceFile[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}
