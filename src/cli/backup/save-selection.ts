/** `save --bucket`: the buckets of a partial backup. */

import { HutchError } from "../../base/errors.ts";
import { checkBucket, connect } from "../console/connect.ts";
import { type Options, allValues } from "../console/option-values.ts";
import { note } from "../console/terminal.ts";
import { allBuckets, LIST_TIMEOUT_MS } from "../../backup/save/bucket-list.ts";
import type { BackupScope, NamedBucket } from "../../backup/format/manifest.ts";

type Only = BackupScope["only"];

export function selectionIn(options: Options): Only {
  const names = allValues(options, "bucket").flatMap((typed) => typed.split(","));
  return names.length > 0 ? [...new Set(names.map(checkBucket))].sort() : undefined;
}

/** A misspelt name must not give an empty backup, which `--keep` would count. */
export async function expectBuckets(only: Only, options: Options): Promise<void> {
  const [missing] =
    only === undefined ? [] : missingOf(only, await allBuckets(connect(options, LIST_TIMEOUT_MS)));
  if (missing === undefined) return;
  throw new HutchError(
    "usage",
    `Cannot save bucket "${missing}": the cluster has none of that name; \`hutch buckets\` lists them`,
  );
}

/** The deletion of one bucket does not stop the recovery points of the others. */
export async function selectedBuckets(
  only: Only,
  options: Options,
): Promise<readonly NamedBucket[]> {
  const all = await allBuckets(connect(options, LIST_TIMEOUT_MS));
  if (only === undefined) return all;
  for (const name of missingOf(only, all)) note(`hutch: warning: bucket ${name} no longer exists`);
  return all.filter(({ name }) => only.includes(name));
}

function missingOf(only: readonly string[], all: readonly NamedBucket[]): readonly string[] {
  return only.filter((wanted) => !all.some(({ name }) => name === wanted));
}
