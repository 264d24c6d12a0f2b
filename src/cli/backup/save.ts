/**
 * `hutch snapshot save`: all buckets into a place, key by key.
 *
 * Invariant: the manifest is written only after every bucket that holds a key has been read from a quorum, and every
 * file is durable and was found in the place. Old backups are removed only after that.
 */

import { HutchError, messageOf } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import type { ClusterSummary } from "../../administration/reports.ts";
import { ask } from "../console/answers.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import { type Options, numberIfGiven } from "../console/option-values.ts";
import { counted } from "../console/table.ts";
import { note, print } from "../console/terminal.ts";
import { nextFolder, removeOldBackups } from "./backup-series.ts";
import { allBuckets } from "./bucket-list.ts";
import { BucketSaver } from "./bucket-saver.ts";
import { warnOfHints } from "./hint-warning.ts";
import {
  type Backup,
  type BucketContents,
  MANIFEST,
  encodeManifest,
  largeFolderOf,
} from "./manifest.ts";
import { openPlace } from "./open-place.ts";
import { type Place, shownIn } from "./place.ts";
import { reportBackup } from "./report-backup.ts";
import { SaveProgress } from "./save-progress.ts";
import { type SavedFile, isDamage, storedNamesOf } from "./saved-file.ts";
import { SavedKeys, contentsText, largeKeysIn } from "./saved-keys.ts";

export async function saveSnapshot(target: string, options: Options): Promise<void> {
  const series = openPlace(target);
  const keepCount = numberIfGiven(options, "keep");
  if ((await series.read(MANIFEST)) !== undefined)
    throw new HutchError(
      "usage",
      `Cannot save to "${series.shown}": it holds a finished snapshot; choose a new location, which ` +
        "with --keep gets a dated folder for each backup",
    );
  const cluster = await ask(connect(options, ANSWER_TIMEOUT_MS), "/v1/cluster");
  if (keepCount === undefined) return saveTo(series, cluster, options);
  const folder = await nextFolder(series, cluster.id, new Date());
  const place = series.child(folder);
  try {
    await saveTo(place, cluster, options);
  } catch (error) {
    // The unfinished folder would keep the space from every later backup.
    if (error instanceof HutchError && error.code === "disk-full") await discard(place);
    throw error;
  }
  await removeOldBackups(series, folder, cluster.id, keepCount);
}

async function saveTo(place: Place, summary: ClusterSummary, options: Options): Promise<void> {
  const { name: cluster, id: clusterId } = summary;
  const progress = await SaveProgress.open(place, clusterId, Date.now());
  const buckets = await allBuckets(options);
  await warnOfHints(connect(options, ANSWER_TIMEOUT_MS), summary, buckets);
  const client = connect(options);
  const contents: BucketContents[] = [];
  for (const { name, cache } of buckets)
    if (cache) note(`bucket ${name}, a cache: its properties, without its keys`);
    else
      contents.push(progress.done.get(name) ?? (await saveBucket(client, place, name, progress)));
  const times = {
    startedAt: new Date(progress.startedMs).toISOString(),
    // A restore takes a tombstone that is later than the end of its backup for one of a later backup.
    at: new Date(Math.max(Date.now(), progress.writtenByMs)).toISOString(),
  };
  const manifest = { ...times, cluster, clusterId, buckets, contents };
  await progress.expectOwn();
  await expectStored({ place, manifest }, progress.isResumed).catch(async (error: unknown) => {
    if (!isDamage(error)) throw error;
    await progress.remove();
    throw new HutchError("io-error", `${error.message}; run the command again`, { cause: error });
  });
  await place.write(MANIFEST, encodeManifest(manifest));
  await progress.remove();
  note(`in all: ${contentsText(contents)}`);
  print(`saved ${counted(buckets.length, "bucket")} to ${place.shown}`);
  await reportBackup("export", options);
}

async function discard(place: Place): Promise<void> {
  try {
    await place.removeAll();
  } catch (error) {
    note(`the unfinished backup stays: ${messageOf(error)}`);
  }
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
  progress.writtenByMs = Math.max(progress.writtenByMs, saver.writtenByMs);
  progress.done.set(bucket, contents);
  await progress.advanced();
  return contents;
}

function undefinedIfDamaged(error: unknown): undefined {
  if (!isDamage(error)) throw error;
  note(`${error.message}; saving the bucket anew`);
  return undefined;
}

/**
 * Another program may have removed files while the backup ran. The files of a continued backup are read whole: they
 * have lain there for a while, and the earlier run may have written to them for a moment longer.
 */
async function expectStored(backup: Backup, isResumed: boolean): Promise<void> {
  const { place, manifest } = backup;
  if (isResumed) {
    for (const keys of SavedKeys.of(backup).values()) await keys.verify();
    return;
  }
  const expectIn = (sizes: ReadonlyMap<string, number>, file: SavedFile): void => {
    const isThere = (name: string): boolean =>
      file.parts === undefined ? sizes.get(name) === file.bytes : sizes.has(name);
    if (storedNamesOf(file).every(isThere)) return;
    const why = `"${shownIn(place, file.name)}" was removed or changed meanwhile`;
    throw new HutchError("data-corrupt", `Cannot finish the backup: ${why}`);
  };
  const sizes = await sizesIn(place, "");
  for (const { bucket, file, largeIndex } of manifest.contents ?? []) {
    expectIn(sizes, file);
    if (largeIndex === undefined) continue;
    const folder = largeFolderOf(bucket);
    const largeSizes = await sizesIn(place.child(folder), `${folder}/`);
    expectIn(largeSizes, largeIndex);
    for await (const { files } of largeKeysIn(place, largeIndex))
      for (const large of files) expectIn(largeSizes, large);
  }
}

async function sizesIn(place: Place, prefix: string): Promise<ReadonlyMap<string, number>> {
  const sizes = new Map<string, number>();
  for await (const { name, bytes } of place.list()) sizes.set(prefix + name, bytes);
  return sizes;
}
