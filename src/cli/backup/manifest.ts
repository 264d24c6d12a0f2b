/**
 * The manifest of a backup, `snapshot.json`. It is written last, so a place without it holds no backup.
 *
 *   snapshot.json            the properties of all buckets; counts, lengths and SHA-256 sums; its own sum
 *   BUCKET.ndjson            the keys, as `hutch export` writes them
 *   BUCKET.large/keys.json   one line for each key with large values, with the lengths and sums of their files
 *   BUCKET.large/0 1 2 ...   the large values
 *
 * A manifest without `format` is from a version up to 1f0a7ed. It has only `at`, `cluster` and `buckets`.
 */

import { BUCKET_NAME } from "../../base/bucket-name.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import type { BackupSpan } from "../../administration/restore.ts";
import type { NamedBucket } from "./bucket-list.ts";
import { type Place, shownIn } from "./place.ts";
import { type SavedFile, isCount, isSavedFile } from "./saved-file.ts";

export const MANIFEST = "snapshot.json";
const FORMAT = 2;

/** The keys of one bucket. A cache has none. */
export interface BucketContents {
  readonly bucket: string;
  /** Keys with a live value, including those with large values. */
  readonly keys: number;
  /** Keys that were deleted or had expired. */
  readonly tombstones: number;
  readonly largeValues: number;
  readonly largeBytes: number;
  readonly file: SavedFile;
  /** Absent without large values. */
  readonly largeIndex?: SavedFile;
}

export interface Manifest {
  /** The end of the backup, in RFC 3339. */
  readonly at: string;
  readonly cluster: string;
  readonly buckets: readonly NamedBucket[];
  /** This and the following members are absent in the first format. */
  readonly startedAt?: string;
  readonly clusterId?: string;
  readonly contents?: readonly BucketContents[];
}

export interface Backup {
  readonly place: Place;
  readonly manifest: Manifest;
}

export function encodeManifest(manifest: Required<Manifest>): Uint8Array {
  const members = { format: FORMAT, ...manifest };
  return utf8(`${JSON.stringify({ ...members, sha256: sumOf(members) }, null, 2)}\n`);
}

/** The sum is of the compact JSON, so a change of white space or line ends does no harm. */
function sumOf(members: object): string {
  return Bun.SHA256.hash(JSON.stringify(members), "hex");
}

/** `undefined` where the place has no manifest. */
export async function readBackup(place: Place): Promise<Backup | undefined> {
  const bytes = await place.read(MANIFEST);
  if (bytes === undefined) return undefined;
  try {
    return { place, manifest: parseManifest(utf8Text(bytes) ?? "") };
  } catch (cause) {
    if (!(cause instanceof HutchError)) throw cause;
    const message = `Cannot use "${shownIn(place, MANIFEST)}": ${cause.message}`;
    throw new HutchError(cause.code, message, { cause });
  }
}

/** @throws HutchError `data-corrupt`, and `data-refused` for a later format */
export function parseManifest(text: string): Manifest {
  const json: unknown = attempt(SyntaxError, () => JSON.parse(text.replace(/^\uFEFF/, "")));
  if (json === undefined) throw damaged("it is truncated or is not JSON");
  const { sha256, ...members }: Record<string, unknown> = Object(json);
  const { format, at, cluster, buckets, startedAt, clusterId, contents } = members;
  if (typeof format === "number" && format > FORMAT)
    throw new HutchError("data-refused", `it has format ${format}; use a later version of hutch`);
  if (!Array.isArray(buckets) || !buckets.every(isNamed)) throw damaged("it names no buckets");
  if (!isTime(at) || typeof cluster !== "string") throw damaged("it names no cluster and time");
  if ([format, sha256, contents].every((member) => member === undefined))
    return { at, cluster, buckets };
  if (sha256 !== sumOf(members)) throw damaged("its SHA-256 sum differs from the saved one");
  if (!isTime(startedAt) || typeof clusterId !== "string") throw damaged("it names no start");
  if (!Array.isArray(contents) || !contents.every(isContents)) throw damaged("it names no files");
  const saved = new Set(contents.map(({ bucket }) => bucket));
  if (!buckets.every(({ name, cache }) => Boolean(cache) || saved.has(name)))
    throw damaged("it names no files of a bucket");
  return { at, cluster, buckets, startedAt, clusterId, contents };
}

/** The node checks the properties when they are restored. */
function isNamed(json: unknown): json is NamedBucket {
  const { name }: Record<string, unknown> = Object(json);
  return typeof name === "string" && BUCKET_NAME.test(name);
}

export function isContents(json: unknown): json is BucketContents {
  const { bucket, file, largeIndex, ...counts }: Record<string, unknown> = Object(json);
  return (
    typeof bucket === "string" &&
    ["keys", "tombstones", "largeValues", "largeBytes"].every((name) => isCount(counts[name])) &&
    isSavedFile(file) &&
    (largeIndex === undefined || isSavedFile(largeIndex))
  );
}

function isTime(json: unknown): json is string {
  return typeof json === "string" && /^[\w:.+-]+$/.test(json) && Date.parse(json) > 0;
}

function damaged(why: string): HutchError {
  return new HutchError("data-corrupt", why);
}

export function spanOf({ at, startedAt = at }: Manifest): BackupSpan {
  return { fromMs: Date.parse(startedAt), untilMs: Date.parse(at) };
}

export const keysFileOf = (bucket: string): string => `${bucket}.ndjson`;
export const largeFolderOf = (bucket: string): string => `${bucket}.large`;
/** Older versions read every `.json` of that folder; they refuse this one, and do not restore a part of the bucket. */
export const largeIndexOf = (bucket: string): string => `${largeFolderOf(bucket)}/keys.json`;
