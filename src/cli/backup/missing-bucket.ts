/**
 * A restore names a bucket that the chosen backup lacks, usually because the bucket was deleted before it. The refusal
 * has the command for the last backup or recovery point with that bucket. A restore does not go back by itself, because
 * that state may be much older than the user expects.
 */

import { HutchError } from "../../base/errors.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { type Options, allValues, flagOf } from "../console/option-values.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import type { Selection } from "../../backup/transfer/selection.ts";
import type { Entry } from "../../backup/catalogue/catalogue.ts";
import type { Chain } from "../../backup/catalogue/chain.ts";
import { readAhead } from "../../backup/catalogue/read-ahead.ts";
import { type NamedBucket, damageOf, spanOf } from "../../backup/format/manifest.ts";
import { listed } from "./plan.ts";
import type { RestoreSource } from "./restore-source.ts";

/** A full backup or one of its recovery points. */
interface SavedState {
  readonly entry: Entry;
  readonly untilMs: number;
}

/** @throws HutchError `usage` if the backup lacks a selected bucket */
export async function expectSavedBuckets(
  source: RestoreSource,
  selection: Selection,
  options: Options,
): Promise<void> {
  const { place, manifest } = source.backup;
  const missing = selection.buckets.find((name) => !has(manifest.buckets, name));
  if (missing === undefined) return;
  const names = listed(manifest.buckets.map(({ name }) => name)) || "none";
  const parts = [`Cannot find bucket "${missing}" in "${place.shown}": it has ${names}`];
  const last = await lastStateWith(missing, source);
  if (last !== undefined)
    parts.push(
      `"${missing}" was last saved at ${rfc3339(last.untilMs)}`,
      `run \`${commandFor(last, missing, selection, options)}\``,
    );
  else if (source.catalogue.length > 1 || manifest.chain !== undefined)
    parts.push(`no other readable backup of that cluster has "${missing}" either`);
  throw new HutchError("usage", parts.join("; "));
}

function has(buckets: readonly NamedBucket[], bucket: string): boolean {
  return buckets.some(({ name }) => name === bucket);
}

/** Another cluster's bucket of the same name has other data. */
async function lastStateWith(
  bucket: string,
  { catalogue, backup: chosen }: RestoreSource,
): Promise<SavedState | undefined> {
  for (const entry of catalogue) {
    const manifest = entry.backup?.manifest;
    if (manifest === undefined || manifest.clusterId !== chosen.manifest.clusterId) continue;
    const pointMs = entry.chain && (await lastPointMsWith(bucket, entry.chain));
    if (pointMs !== undefined) return { entry, untilMs: pointMs };
    if (has(manifest.buckets, bucket)) return { entry, untilMs: spanOf(manifest).untilMs };
  }
  return undefined;
}

/** Reads each manifest once. A point that lists no buckets has those of its parent. */
async function lastPointMsWith(bucket: string, chain: Chain): Promise<number | undefined> {
  const holders = new Set<string>();
  const points = readAhead(chain.entries, ({ name }) => chain.read(name).catch(damageOf));
  for await (const point of points) {
    if (typeof point === "string") continue;
    const { name, parent, buckets } = point;
    if (buckets === undefined ? holders.has(parent) : has(buckets, bucket)) holders.add(name);
  }
  return chain.restorable.findLast(({ name }) => holders.has(name))?.atMs;
}

/** It restores only this bucket, because the others have later states. Without a mode, the deletion would win. */
function commandFor(
  { entry, untilMs }: SavedState,
  bucket: string,
  { addresses }: Selection,
  options: Options,
): string {
  const words = ["hutch", "snapshot", "restore", entry.place.shown];
  if (entry.chain !== undefined) words.push("--at", rfc3339(untilMs));
  const keys = addresses.filter((address) => address.startsWith(`${bucket}/`));
  words.push(...(keys.length > 0 ? keys.flatMap((key) => ["--key", key]) : ["--bucket", bucket]));
  for (const name of ["prefix", "changedSince", "as", "url"])
    for (const value of allValues(options, name)) words.push(flagOf(name), value);
  words.push(flagOf(["exact", "overwrite"].find((name) => options[name] === true) ?? "undelete"));
  words.push(...["dryRun", "list"].filter((name) => options[name] === true).map(flagOf));
  return words.map(shellWord).join(" ");
}
