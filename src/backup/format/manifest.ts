/**
 * The manifest of a backup, `snapshot.json`. It is written last, so a place without it holds no backup.
 *
 *   snapshot.json            the properties of all buckets; counts, lengths and SHA-256 sums; its own sum
 *   BUCKET.ndjson            the keys, as `hutch export` writes them
 *   BUCKET.large/keys.json   one line for each key with large values, with the lengths and sums of their files
 *   BUCKET.large/0 1 2 ...   the large values
 *
 * Format 3 has `chain` (`chain.ts`) or `only`. Releases up to 0.4.0 refuse it, because they would take a part of the
 * data for all of it. Format 4 has a grouped bucket, whose files have `~` for the colon, which shares and Windows
 * refuse. Any other backup has format 2.
 *
 * A manifest without `format` is from a version up to 1f0a7ed. It has only `at`, `cluster` and `buckets`.
 */

import { BUCKET_NAME, isGroupedName } from "../../base/bucket-name.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import type { PointMarker } from "../../administration/recovery-points.ts";
import type { BackupSpan } from "../../administration/restore.ts";
import type { BucketProperties } from "../../quorum/operation.ts";
import { type Place, shownIn } from "../places/place.ts";
import { type SavedFile, isCount, isSavedFile } from "./saved-file.ts";

export const MANIFEST = "snapshot.json";
const PLAIN_FORMAT = 2;
export const CHAIN_FORMAT = 3;
export const FORMAT = 4;

export type NamedBucket = BucketProperties & { readonly name: string };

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

export interface SavedMarker extends PointMarker {
  /** By the clock of the command. */
  readonly takenMs: number;
  /** A marker from after the last key was read. Absent in a point without keys, and before 0.13.0. */
  readonly endMarker?: string | undefined;
}

/** The marker from before the scan of a full backup, at which its recovery points begin. */
export interface ChainStart extends SavedMarker {
  /** Each point of the chain repeats it. */
  readonly id: string;
  /** The reason why the previous chain could not go on until this one. */
  readonly gap?: string | undefined;
}

export interface BackupScope {
  readonly chain?: ChainStart | undefined;
  /** The sorted names of the buckets that a partial backup was asked for. */
  readonly only?: readonly string[] | undefined;
}

export interface Manifest extends BackupScope {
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
  /** At a recovery point, it has the times and buckets of that point, and the `contents` of the full backup. */
  readonly manifest: Manifest;
  /** At a recovery point: the full backup, and then the points whose lines replace its lines. */
  readonly layers?: readonly BackupLayer[];
}

export interface BackupLayer {
  readonly place: Place;
  readonly at: string;
  /** Absent if they are those of the layer before. */
  readonly buckets?: readonly NamedBucket[] | undefined;
  readonly contents: readonly BucketContents[];
}

export function encodeManifest(
  manifest: Required<Omit<Manifest, keyof BackupScope>> & BackupScope,
): Uint8Array {
  const isPlain = manifest.chain === undefined && manifest.only === undefined;
  return withSum({
    format: formatOf(manifest, isPlain ? PLAIN_FORMAT : CHAIN_FORMAT),
    ...manifest,
  });
}

/** The lowest format from `least` on that allows the buckets. */
export function formatOf(
  { buckets = [], contents, only = [] }: Pick<BackupLayer, "buckets" | "contents"> & BackupScope,
  least: number,
): number {
  const names = [
    ...buckets.map(({ name }) => name),
    ...contents.map(({ bucket }) => bucket),
    ...only,
  ];
  return names.some(isGroupedName) ? FORMAT : least;
}

export function withSum(members: object): Uint8Array {
  return utf8(`${JSON.stringify({ ...members, sha256: sumOf(members) }, null, 2)}\n`);
}

/** The sum is of the compact JSON, so a change of white space or line ends does no harm. */
export function sumOf(members: object): string {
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
  const scope: object = members;
  if (!isScope(scope)) throw damaged("its chain or its selection is malformed");
  const { chain, only } = scope;
  return {
    at,
    cluster,
    buckets,
    startedAt,
    clusterId,
    contents,
    ...(chain && { chain }),
    ...(only && { only }),
  };
}

export function isScope(json: object): json is BackupScope {
  const { chain, only = [] }: Record<string, unknown> = Object(json);
  const { id, gap = "" }: Record<string, unknown> = Object(chain);
  const isChain = isMarker(chain) && typeof id === "string" && typeof gap === "string";
  return (
    (chain === undefined || isChain) &&
    Array.isArray(only) &&
    only.every((name) => isNamed({ name }))
  );
}

export function isMarker(json: unknown): json is SavedMarker {
  const { marker, endMarker = marker, lifetimeMs, takenMs }: Record<string, unknown> = Object(json);
  const areTexts = [marker, endMarker].every((text) => typeof text === "string" && text !== "");
  return areTexts && isCount(lifetimeMs) && isCount(takenMs);
}

/** Whether both are whole, or are of the same buckets. */
export function isSameSelection(a: BackupScope, b: BackupScope): boolean {
  return a.only?.join() === b.only?.join();
}

/** The node checks the properties when they are restored. */
export function isNamed(json: unknown): json is NamedBucket {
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

export function isTime(json: unknown): json is string {
  return typeof json === "string" && /^[\w:.+-]+$/.test(json) && Date.parse(json) > 0;
}

function damaged(why: string): HutchError {
  return new HutchError("data-corrupt", why);
}

/** Returns the message of an error that a bad file has caused, and throws any other. */
export function damageOf(thrown: unknown): string {
  if (thrown instanceof HutchError && thrown.code.startsWith("data-")) return thrown.message;
  throw thrown;
}

export function spanOf({ at, startedAt = at }: Manifest): BackupSpan {
  return { fromMs: Date.parse(startedAt), untilMs: Date.parse(at) };
}

const stemOf = (bucket: string): string => bucket.replace(":", "~");
export const keysFileOf = (bucket: string): string => `${stemOf(bucket)}.ndjson`;
export const largeFolderOf = (bucket: string): string => `${stemOf(bucket)}.large`;
/** Older versions read every `.json` of that folder; they refuse this one, and do not restore a part of the bucket. */
export const largeIndexOf = (bucket: string): string => `${largeFolderOf(bucket)}/keys.json`;
