/**
 * The steps for a bucket that is of another kind in the cluster than in the backup, usually because an application has
 * written to it before the restore. They end with the saved kind and properties.
 */

import { shellWord } from "../../base/text/shell-word.ts";
import type { Backup } from "../../backup/format/manifest.ts";
import type { OtherKindError } from "../../backup/restore/restore-properties.ts";
import { connectionFlags } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import type { BucketPlan } from "./plan.ts";

/** The restore takes the whole bucket, whichever keys were selected, because the deletion does so too. */
export function stepsToSavedKind(
  { mustAwaitCollection, isStrongHere }: OtherKindError,
  { saved, target }: BucketPlan,
  { place, manifest }: Backup,
  options: Options,
): readonly string[] {
  const at = manifest.chain === undefined ? "" : ` --at ${manifest.at}`;
  const restore = `hutch snapshot restore ${shellWord(place.shown)}${at} --bucket ${saved.name}`;
  const as = target === saved.name ? "" : ` --as ${target}`;
  const flags = connectionFlags(options);
  const wait =
    "  if it had keys, wait until their tombstones are collected, after gc-delay (a day by default)";
  return [
    `to replace ${target} with the saved bucket, which deletes the keys that it has now, stop its writers, and then:`,
    `  hutch buckets delete ${target} --with-keys${flags}`,
    ...(isStrongHere ? [`  hutch buckets delete ${target}${flags}`] : []),
    ...(mustAwaitCollection ? [wait] : []),
    `  ${restore}${as} --undelete${flags}`,
    "or keep it, and give its clients a new bucket at once:",
    `  ${restore} --as NAME${flags}`,
  ];
}
