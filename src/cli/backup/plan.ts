/**
 * The plan of a restore: which saved keys go into which buckets, and by which rule. The preview and the writes follow
 * the same plan. It names ranges of keys, so its size does not grow with a bucket.
 */

import { HutchError } from "../../base/errors.ts";
import type { RestoreMode } from "../../administration/restore.ts";
import { checkBucket, splitAddress } from "../console/connect.ts";
import { type Options, allValues } from "../console/option-values.ts";
import { Selection, KeyRange } from "../../backup/transfer/selection.ts";
import type { Backup, NamedBucket } from "../../backup/format/manifest.ts";
import type { RestoreSource } from "./restore-source.ts";
import { SavedKeys } from "../../backup/format/saved-keys.ts";

/** The maximum number of buckets that a message lists. */
const NAMES_SHOWN_MAX = 20;

/** The options of a restore, which are checked before any backup is read. */
export interface Wish {
  readonly mode: RestoreMode;
  readonly selection: Selection;
  /** The value of `--as`. */
  readonly target: string | undefined;
}

export interface BucketPlan {
  readonly saved: NamedBucket;
  readonly target: string;
  readonly ranges: readonly KeyRange[];
}

export interface Plan extends RestoreSource {
  readonly mode: RestoreMode;
  readonly buckets: readonly BucketPlan[];
  /** By the name of the saved bucket. A cache has none. */
  readonly keys: ReadonlyMap<string, SavedKeys>;
}

export function wishOf(options: Options): Wish {
  const selection = new Selection(
    allValues(options, "bucket").flatMap((names) => names.split(",")),
    allValues(options, "key").map((address) => new KeyRange(address, splitAddress(address))),
    allValues(options, "prefix"),
  );
  checkSelection(selection, options);
  const target = options["as"] === undefined ? undefined : String(options["as"]);
  return { mode: modeOf(options), selection, target };
}

export function planOf(source: RestoreSource, { mode, selection, target }: Wish): Plan {
  const { backup } = source;
  const buckets = selected(backup, selection.buckets);
  return {
    ...source,
    mode,
    buckets: buckets.map((saved) => ({
      saved,
      target: target ?? saved.name,
      ranges: selection.rangesIn(saved.name),
    })),
    keys: SavedKeys.of({ ...backup, manifest: { ...backup.manifest, buckets } }),
  };
}

function checkSelection({ buckets }: Selection, options: Options): void {
  const needy = ["prefix", "as", "overwrite"].find((name) => options[name] !== undefined);
  if (needy !== undefined && buckets.length === 0)
    throw new HutchError("usage", `Cannot use --${needy} for all buckets; pass --bucket NAME too`);
  if (options["as"] === undefined) return;
  if (buckets.length > 1)
    throw new HutchError("usage", "Cannot use --as for several buckets; pass one --bucket");
  checkBucket(String(options["as"]));
}

function modeOf(options: Options): RestoreMode {
  if (options["exact"] === true) return "exact";
  if (options["overwrite"] === true) return "overwrite";
  return options["undelete"] === true ? "undelete" : "merge";
}

function selected({ manifest }: Backup, names: readonly string[]): readonly NamedBucket[] {
  return manifest.buckets.filter(({ name }) => names.length === 0 || names.includes(name));
}

export function listed(names: readonly string[]): string {
  const more = names.length > NAMES_SHOWN_MAX ? ` and ${names.length - NAMES_SHOWN_MAX} more` : "";
  return names.slice(0, NAMES_SHOWN_MAX).join(", ") + more;
}
