/**
 * `hutch snapshot save`: all buckets into a place, key by key.
 *
 * Invariant: the manifest is written only after every bucket that holds a key has been read from a quorum, and every
 * file is durable and was found in the place. Complete backups are removed only after that.
 */

import { HutchError, messageOf } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import type { ClusterSummary } from "../../administration/reports.ts";
import { ask } from "../../administration/answers.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import { type Options, numberIfGiven } from "../console/option-values.ts";
import { Progress } from "../console/progress.ts";
import { counted } from "../console/table.ts";
import { note, print } from "../console/terminal.ts";
import { type Entry, newestEntry } from "../../backup/catalogue/catalogue.ts";
import { nextFolder, removeAbandoned, removeOldBackups } from "../../backup/save/rotation.ts";
import { BucketSaver } from "../../backup/save/bucket-saver.ts";
import { BucketWriter } from "../../backup/save/bucket-writer.ts";
import { warnOfHints } from "../../backup/save/hint-warning.ts";
import {
  type Backup,
  type BackupScope,
  type BucketContents,
  type ChainStart,
  MANIFEST,
  encodeManifest,
  largeFolderOf,
} from "../../backup/format/manifest.ts";
import { openPlace } from "../../backup/places/open-place.ts";
import { type Place, shownIn } from "../../backup/places/place.ts";
import { reportBackup } from "../../backup/save/report-backup.ts";
import type { BackupSubject } from "../../backup/format/checkpoint.ts";
import { SaveProgress } from "../../backup/save/save-progress.ts";
import { contentsText } from "./contents-text.ts";
import { expectBuckets, selectedBuckets, selectionIn } from "./save-selection.ts";
import { type SavedFile, isDamage, storedNamesOf } from "../../backup/format/saved-file.ts";
import { SavedKeys, durableNames, largeKeysIn } from "../../backup/format/saved-keys.ts";

export interface FullBackup extends BackupScope {
  readonly cluster: ClusterSummary;
  /** Starts work that accompanies the scan, and is disposed of before the manifest is written. */
  readonly beside?: (place: Place, chain: ChainStart) => AsyncDisposable;
  /** For a chain: takes the marker from after the scan. */
  readonly endMarker?: () => Promise<string>;
}

export async function saveSnapshot(target: string, options: Options): Promise<void> {
  const keepCount = numberIfGiven(options, "keep");
  const only = selectionIn(options);
  const series = openPlace(target);
  await expectNoBackupIn(series);
  // A backup in the place itself would hide the dated ones, and end their recovery points.
  const isDated =
    keepCount !== undefined ||
    (await newestEntry(series, (entry) => only !== undefined || mayBeChain(entry))) !== undefined;
  const cluster = await ask(connect(options, ANSWER_TIMEOUT_MS), "/v1/cluster");
  await expectBuckets(only, options);
  if (!isDated) return saveTo(series, { cluster, only }, options);
  const folder = await saveDated(series, { cluster, only }, options);
  if (keepCount !== undefined)
    await removeOldBackups(series, folder, { clusterId: cluster.id, only }, keepCount);
}

function mayBeChain({ state, chain, checkpoint }: Entry): boolean {
  return state === "unreadable" || (chain ?? checkpoint?.chain) !== undefined;
}

export async function expectNoBackupIn(series: Place): Promise<void> {
  if ((await series.read(MANIFEST)) === undefined) return;
  throw new HutchError(
    "usage",
    `Cannot save to "${series.shown}": it holds a finished snapshot; choose a new location, which ` +
      "with --keep gets a dated folder for each backup",
  );
}

/** Returns the name of the backup's folder. */
export async function saveDated(
  series: Place,
  full: FullBackup,
  options: Options,
): Promise<string> {
  if (options["keep"] !== undefined) await removeAbandoned(series, subjectOf(full));
  const folder = await nextFolder(series, subjectOf(full), new Date());
  const place = series.child(folder);
  try {
    await saveTo(place, full, options);
    return folder;
  } catch (error) {
    // The unfinished folder would keep the space from every later backup.
    if (error instanceof HutchError && error.code === "disk-full") await discard(place);
    throw error;
  }
}

function subjectOf({ cluster, chain, only }: FullBackup): BackupSubject {
  return { clusterId: cluster.id, chain, only };
}

async function saveTo(place: Place, full: FullBackup, options: Options): Promise<void> {
  const { cluster: summary, only } = full;
  const progress = await SaveProgress.open(place, subjectOf(full), Date.now());
  const { chain } = progress.subject;
  await using beside = new AsyncDisposableStack();
  beside.use(chain && full.beside?.(place, chain));
  const buckets = await selectedBuckets(only, options);
  await warnOfHints(connect(options, ANSWER_TIMEOUT_MS), summary, buckets);
  const client = connect(options);
  await progress.discardOutdated(client, durableNames(buckets));
  const contents: BucketContents[] = [];
  for (const { name, cache } of buckets)
    if (cache) note(`bucket ${name}, a cache: its properties, without its keys`);
    else
      contents.push(progress.done.get(name) ?? (await saveBucket(client, place, name, progress)));
  const ended = chain && { ...chain, endMarker: await full.endMarker?.() };
  const times = {
    startedAt: new Date(progress.startedMs).toISOString(),
    // A restore takes a tombstone that is later than the end of its backup for one of a later backup.
    at: new Date(Math.max(Date.now(), progress.writtenByMs)).toISOString(),
  };
  const manifest = { ...times, cluster: summary.name, ...progress.subject, buckets, contents };
  await progress.expectOwn();
  await expectStored({ place, manifest }, progress.isResumed).catch(async (error: unknown) => {
    if (!isDamage(error)) throw error;
    await progress.remove();
    throw new HutchError("io-error", `${error.message}; run the command again`, { cause: error });
  });
  await beside.disposeAsync();
  await place.write(MANIFEST, encodeManifest({ ...manifest, chain: ended }));
  await progress.remove();
  note(`in all: ${contentsText(contents)}`);
  print(`saved ${counted(buckets.length, "bucket")} to ${place.shown}`);
  if (only === undefined) await reportBackup(connect(options, ANSWER_TIMEOUT_MS), "export");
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
      ? await BucketWriter.resume(place, interrupted.contents).catch(undefinedIfDamaged)
      : undefined;
  await using writer = resumed ?? new BucketWriter(place, bucket);
  const saver = new BucketSaver(client, writer, resumed && interrupted);
  const bar = new Progress();
  const before = writer.counts.keys;
  const left = (await estimatedKeys(client, bucket)) - before;
  const advanced = (): Promise<void> => {
    const count = writer.counts.keys - before;
    bar.counted(Math.min(1, count / left), count, `keys of ${bucket}`);
    return progress.advanced(saver);
  };
  const contents = await saver.save({ advanced }).finally(() => bar.stop());
  note(`bucket ${bucket}: ${contentsText([contents])}`);
  progress.writtenByMs = Math.max(progress.writtenByMs, writer.writtenByMs);
  progress.done.set(bucket, contents);
  await progress.advanced();
  return contents;
}

/** For the progress bar, which only a terminal shows. Without an estimate the result is `NaN`, and there is no bar. */
async function estimatedKeys(client: Client, bucket: string): Promise<number> {
  if (process.stderr.isTTY !== true) return NaN;
  const [answer] = await Promise.allSettled([client.json(`/v1/buckets/${bucket}`)]);
  return answer.status === "fulfilled" ? Number(Object(answer.value).size?.keys) : NaN;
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
