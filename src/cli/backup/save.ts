/**
 * `hutch snapshot save`: all buckets into a place, key by key.
 *
 * Invariant: the manifest is written only after every bucket that holds a key has been read from a quorum, and every
 * file is durable and was found in the place. Old backups are removed only after that.
 */

import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { ask } from "../console/answers.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import { type Options, numberIfGiven } from "../console/option-values.ts";
import { counted } from "../console/table.ts";
import { note, print } from "../console/terminal.ts";
import { datedName, removeOldBackups } from "./backup-series.ts";
import { allBuckets } from "./bucket-list.ts";
import { BucketSaver } from "./bucket-saver.ts";
import { type BucketContents, MANIFEST, encodeManifest, largeFolderOf } from "./manifest.ts";
import { openPlace } from "./open-place.ts";
import { type Place, shownIn } from "./place.ts";
import { reportBackup } from "./report-backup.ts";
import { SaveProgress } from "./save-progress.ts";
import { type SavedFile, storedNamesOf } from "./saved-file.ts";
import { contentsText, largeKeysIn } from "./saved-keys.ts";

export async function saveSnapshot(target: string, options: Options): Promise<void> {
  const series = openPlace(target);
  const keepCount = numberIfGiven(options, "keep");
  if ((await series.read(MANIFEST)) !== undefined)
    throw new HutchError(
      "usage",
      `Cannot save to "${series.shown}": it holds a finished snapshot; want a new place, which ` +
        "with --keep gets a dated folder for each backup",
    );
  const started = new Date();
  const folder = datedName(started);
  const place = keepCount === undefined ? series : series.child(folder);
  const { name: cluster, id: clusterId } = await ask(
    connect(options, ANSWER_TIMEOUT_MS),
    "/v1/cluster",
  );
  const progress = await SaveProgress.open(place, clusterId, started.getTime());
  const buckets = await allBuckets(options);
  const client = connect(options);
  const contents: BucketContents[] = [];
  for (const { name, cache } of buckets)
    if (cache) note(`bucket ${name}, a cache: its properties, without its keys`);
    else
      contents.push(progress.done.get(name) ?? (await saveBucket(client, place, name, progress)));
  await expectStored(place, contents, progress);
  const times = {
    startedAt: new Date(progress.startedMs).toISOString(),
    at: new Date().toISOString(),
  };
  await place.write(MANIFEST, encodeManifest({ ...times, cluster, clusterId, buckets, contents }));
  await progress.remove();
  note(`in all: ${contentsText(contents)}`);
  print(`saved ${counted(buckets.length, "bucket")} to ${place.shown}`);
  await reportBackup("export", options);
  if (keepCount !== undefined) await removeOldBackups(series, folder, clusterId, keepCount);
}

async function saveBucket(
  client: Client,
  place: Place,
  bucket: string,
  progress: SaveProgress,
): Promise<BucketContents> {
  const { interrupted } = progress;
  const resumed =
    interrupted?.contents.bucket === bucket
      ? await BucketSaver.resume(client, place, interrupted).catch(undefinedIfDamaged)
      : undefined;
  await using saver = resumed ?? (await BucketSaver.create(client, place, bucket));
  const contents = await saver.save(progress);
  note(`bucket ${bucket}: ${contentsText([contents])}`);
  progress.done.set(bucket, contents);
  await progress.advanced();
  return contents;
}

function undefinedIfDamaged(error: unknown): undefined {
  if (!(error instanceof HutchError) || !["data-corrupt", "no-such-snapshot"].includes(error.code))
    throw error;
  note(`${error.message}; saving the bucket anew`);
  return undefined;
}

/** Another program may have removed files while the backup ran, or between two of its runs. */
async function expectStored(
  place: Place,
  contents: readonly BucketContents[],
  progress: SaveProgress,
): Promise<void> {
  const expectIn = async (sizes: ReadonlyMap<string, number>, file: SavedFile): Promise<void> => {
    const isThere = (name: string): boolean =>
      file.parts === undefined ? sizes.get(name) === file.bytes : sizes.has(name);
    if (storedNamesOf(file).every(isThere)) return;
    await progress.remove();
    throw new HutchError(
      "io-error",
      `Cannot finish the backup: "${shownIn(place, file.name)}" was removed or changed meanwhile; ` +
        "run the command again",
    );
  };
  const sizes = await sizesIn(place, "");
  for (const { bucket, file, largeIndex } of contents) {
    await expectIn(sizes, file);
    if (largeIndex === undefined) continue;
    const folder = largeFolderOf(bucket);
    const largeSizes = await sizesIn(place.child(folder), `${folder}/`);
    await expectIn(largeSizes, largeIndex);
    for await (const { files } of largeKeysIn(place, largeIndex))
      for (const large of files) await expectIn(largeSizes, large);
  }
}

async function sizesIn(place: Place, prefix: string): Promise<ReadonlyMap<string, number>> {
  const sizes = new Map<string, number>();
  for await (const { name, bytes } of place.list()) sizes.set(prefix + name, bytes);
  return sizes;
}
