/**
 * `hutch snapshot restore`: a backup into a cluster (docs/decisions/restore.md).
 *
 *   verify the selected buckets -> with --overwrite or --undelete, count in a dry run -> ask -> properties, then keys
 *
 * Nothing is written before all selected files have been verified.
 */

import { utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { type RestoreCounts, type RestoreMode, noCounts } from "../../quorum/restore.ts";
import { confirm } from "../console/confirm.ts";
import { ANSWER_TIMEOUT_MS, checkBucket, connect } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { counted } from "../console/table.ts";
import { note, print, visible } from "../console/terminal.ts";
import { type Subject, subjectIn } from "../keys/bookmark.ts";
import { findBackup, noBackup } from "./backup-series.ts";
import type { NamedBucket } from "./bucket-list.ts";
import { KeySender, addCounts } from "./key-sender.ts";
import { type Backup, type Manifest, spanOf } from "./manifest.ts";
import { openPlace } from "./open-place.ts";
import { BucketRestore, type BucketResult } from "./restore-bucket.ts";
import { expectSameKind, restoreProperties } from "./restore-properties.ts";
import { adviceOn, countsText, writtenCount } from "./restore-report.ts";
import { SavedKeys } from "./saved-keys.ts";
import { verifyBuckets } from "./verify.ts";

/** The maximum number of buckets that a message lists. */
const NAMES_SHOWN_MAX = 20;

interface Result {
  readonly buckets: (BucketResult & { readonly name: string })[];
  readonly counts: RestoreCounts;
  /** The buckets that are of another kind in the cluster, or cannot get their properties. */
  readonly refused: string[];
}

export async function restoreSnapshot(source: string, options: Options): Promise<void> {
  const mode = modeOf(options);
  const place = openPlace(source);
  const backup = await findBackup(place);
  if (backup === undefined) throw noBackup("restore", place);
  const restore = new Restore(backup, mode, options);
  const isDryRun = options["dryRun"] === true;
  const question = restoreQuestion({ ...backup.manifest, buckets: restore.buckets });
  if (mode === "merge" && !isDryRun && !(await confirm(question, options))) return;
  await restore.verify();
  if (mode !== "merge" && !isDryRun) {
    const { counts } = await restore.run(true);
    const keys = counted(writtenCount(counts), "key");
    if (!(await confirm(`Write ${keys} as of ${backup.manifest.at}?`, options))) return;
  }
  const result = await restore.run(isDryRun);
  if (options["json"] === true) print(JSON.stringify(result, null, 2));
  else print(countsText(result.counts, isDryRun));
  for (const advice of adviceOn(result.counts)) note(advice);
  if (!isDryRun) expectWhole(result);
}

export function restoreQuestion({ buckets, at, cluster }: Manifest): string {
  return `Restore ${counted(buckets.length, "bucket")} of ${visible(cluster)} as of ${visible(at)}?`;
}

function modeOf(options: Options): RestoreMode {
  const needy = ["prefix", "as", "overwrite"].find((name) => options[name] !== undefined);
  const bucketCount = namesIn(options).length;
  if (needy !== undefined && bucketCount === 0)
    throw new HutchError("usage", `Cannot use --${needy} for all buckets; pass --bucket NAME too`);
  if (options["as"] !== undefined && bucketCount > 1)
    throw new HutchError("usage", "Cannot use --as for several buckets; pass one --bucket");
  if (options["as"] !== undefined) checkBucket(String(options["as"]));
  if (options["overwrite"] === true) return "overwrite";
  return options["undelete"] === true ? "undelete" : "merge";
}

function namesIn({ bucket }: Options): readonly string[] {
  return Array.isArray(bucket) ? bucket.flatMap((names) => String(names).split(",")) : [];
}

class Restore {
  /** The buckets that the options select. */
  readonly buckets: readonly NamedBucket[];
  readonly #backup: Backup;
  readonly #mode: RestoreMode;
  readonly #options: Options;
  readonly #keys: ReadonlyMap<string, SavedKeys>;

  constructor(backup: Backup, mode: RestoreMode, options: Options) {
    this.#backup = backup;
    this.#mode = mode;
    this.#options = options;
    this.buckets = selected(backup, namesIn(options));
    this.#keys = SavedKeys.of({
      ...backup,
      manifest: { ...backup.manifest, buckets: this.buckets },
    });
  }

  async verify(): Promise<void> {
    await verifyBuckets(this.#backup, this.#keys);
  }

  async run(isDryRun: boolean): Promise<Result> {
    const client = connect(this.#options, ANSWER_TIMEOUT_MS);
    const { place, manifest } = this.#backup;
    // A mistake may be undone twice, so only a plain restore skips the keys of an interrupted one.
    const isResumed = this.#mode === "merge" && !isDryRun;
    const work = { restore: place.shown, at: manifest.at };
    const subject = isResumed ? await subjectIn(client, work) : undefined;
    const result: Result = { buckets: [], counts: noCounts(), refused: [] };
    for (const bucket of this.buckets) {
      const target = String(this.#options["as"] ?? bucket.name);
      try {
        if (isDryRun) await expectSameKind(client, bucket, target);
        else await restoreProperties(client, bucket, target, spanOf(manifest).untilMs);
      } catch (error) {
        if (!(error instanceof HutchError) || !REFUSALS.includes(error.code)) throw error;
        note(visible(error.message));
        result.refused.push(bucket.name);
        continue;
      }
      const restored = await this.#restoreKeys(bucket.name, target, isDryRun, subject);
      result.buckets.push({ name: target, ...restored });
      addCounts(result.counts, restored.counts);
    }
    return result;
  }

  async #restoreKeys(
    bucket: string,
    target: string,
    isDryRun: boolean,
    subject: Subject | string | undefined,
  ): Promise<BucketResult> {
    const keys = this.#keys.get(bucket);
    if (keys === undefined) {
      note(`bucket ${target}, a cache: its properties, without its keys`);
      return { counts: noCounts(), failed: 0 };
    }
    const prefix = String(this.#options["prefix"] ?? "");
    const request = { ...spanOf(this.#backup.manifest), mode: this.#mode, isDryRun };
    const sender = new KeySender(this.#options, target, request);
    const own = typeof subject === "object" ? { ...subject, bucket, target, prefix } : subject;
    const result = await new BucketRestore(sender, keys, own).run(utf8(prefix));
    if (!isDryRun && prefix === "" && result.failed === 0) await sender.complete();
    note(`bucket ${target}: ${countsText(result.counts, isDryRun)}`);
    return result;
  }
}

/** Such an error in one bucket does not stop the restore of the others. */
const REFUSALS: readonly string[] = ["bucket-not-empty", "bad-property", "too-many-buckets"];

function selected({ place, manifest }: Backup, names: readonly string[]): readonly NamedBucket[] {
  const all = manifest.buckets.map(({ name }) => name);
  const unknown = names.find((name) => !all.includes(name));
  if (unknown !== undefined)
    throw new HutchError(
      "usage",
      `Cannot find bucket "${unknown}" in "${place.shown}": it has ${listed(all) || "none"}`,
    );
  return manifest.buckets.filter(({ name }) => names.length === 0 || names.includes(name));
}

function listed(names: readonly string[]): string {
  const more = names.length > NAMES_SHOWN_MAX ? ` and ${names.length - NAMES_SHOWN_MAX} more` : "";
  return names.slice(0, NAMES_SHOWN_MAX).join(", ") + more;
}

/** A key that the cluster has replaced or deleted was left on purpose. Every other one that is missing is a failure. */
function expectWhole({ buckets, counts, refused }: Result): void {
  if (refused.length > 0)
    throw new HutchError(
      "data-refused",
      `Cannot restore ${listed(refused)}: the saved properties do not fit here; all other buckets ` +
        `are restored, and --bucket ${refused[0]} --as NAME restores into a new bucket`,
    );
  const failed = buckets.reduce((sum, bucket) => sum + bucket.failed, 0);
  if (failed > 0)
    throw new HutchError(
      "data-refused",
      `Cannot restore ${counted(failed, "key")}: see the reasons above`,
    );
  if (counts.maybeDeleted > 0)
    throw new HutchError(
      "data-refused",
      `Cannot tell whether ${counted(counts.maybeDeleted, "absent key")} had been deleted or lost: ` +
        "the bucket has garbage-collected tombstones since the backup; --undelete restores them",
    );
}
