/**
 * `hutch snapshot restore`: a backup into a cluster (docs/decisions/backups.md#restores).
 *
 *   verify the selected buckets -> unless it is a plain restore, count in a dry run -> ask -> properties, then keys
 *
 * Nothing is written before all selected files have been verified.
 */

import { HutchError } from "../../../base/errors.ts";
import { type RestoreCounts, type RestoreMode, noCounts } from "../../../administration/restore.ts";
import { ask } from "../../console/answers.ts";
import { confirm } from "../../console/confirm.ts";
import { ANSWER_TIMEOUT_MS, checkBucket, connect } from "../../console/connect.ts";
import type { Options } from "../../console/option-values.ts";
import { shellWord } from "../../console/shell-word.ts";
import { counted } from "../../console/table.ts";
import { note, print, visible } from "../../console/terminal.ts";
import { withRetries } from "../../console/with-retries.ts";
import { subjectIn } from "../../transfer/bookmark.ts";
import { Coordinators } from "../../transfer/coordinators.ts";
import { addCounts, adviceOn, countsText, writtenCount } from "../../transfer/report.ts";
import { type KeyRange, Selection, hasAllKeys, matches } from "../../transfer/selection.ts";
import { datedFolders } from "../catalogue/backup-series.ts";
import type { NamedBucket } from "../save/bucket-list.ts";
import { type Backup, type Manifest, spanOf } from "../format/manifest.ts";
import { openPlace } from "../places/open-place.ts";
import type { Place } from "../places/place.ts";
import { BucketRestore, type BucketResult, type BucketRun, isRefusal } from "./restore-bucket.ts";
import { expectSameKind, restoreProperties } from "./restore-properties.ts";
import { Preview } from "./restore-preview.ts";
import { type RestoreSource, chooseSource } from "./restore-source.ts";
import { SavedKeys } from "../format/saved-keys.ts";
import { parseSavedLine } from "../format/saved-line.ts";
import { verifyBuckets } from "../catalogue/verify.ts";

/** The maximum number of buckets that a message lists. */
const NAMES_SHOWN_MAX = 20;
const EARLIER_POINT = "--at TIME selects an earlier recovery point";

interface Result {
  readonly buckets: (BucketResult & { readonly name: string })[];
  readonly counts: RestoreCounts;
  /** The buckets that are of another kind in the cluster, cannot get their properties, or refuse writes. */
  readonly refused: string[];
}

export async function restoreSnapshot(source: string, options: Options): Promise<void> {
  const mode = modeOf(options);
  const selection = new Selection(options);
  checkSelection(selection, options);
  const place = openPlace(source);
  const chosen = await chooseSource(place, options);
  const { backup } = chosen;
  const restore = new Restore(chosen, mode, selection, options);
  let search = await searchAdvice(place, chosen, selection);
  const isDryRun = options["dryRun"] === true || options["list"] === true;
  const question = restoreQuestion({ ...backup.manifest, buckets: restore.buckets }, selection);
  if (mode === "merge" && !isDryRun && !(await confirm(question, options))) return;
  await restore.verify();
  if (mode === "exact" && selection.buckets.length === 0) await noteUnsavedBuckets(backup, options);
  if (mode !== "merge" && chosen.isNewestPoint)
    note(`the newest point may already have a mistake; ${EARLIER_POINT}`);
  const planned = mode !== "merge" && !isDryRun ? await restore.run(true) : undefined;
  // Named keys that would not change leave nothing to confirm, and nothing to do.
  const isDone =
    planned !== undefined && selection.addresses.length > 0 && changedCount(planned.counts) === 0;
  if (planned !== undefined && !isDone) {
    reportNoMatch(unmatched(planned, selection, backup), backup, search);
    // A user who is offered no key declines, and would miss the advice at the end.
    if (writtenCount(planned.counts) === 0 && search !== undefined && mode !== "exact") {
      note(search);
      search = undefined;
    }
    if (!(await confirm(planQuestion(planned, backup.manifest), options))) return;
  }
  const result = isDone ? planned : await restore.run(isDryRun);
  if (options["json"] === true) print(JSON.stringify(result, null, 2));
  else (options["list"] === true ? note : print)(countsText(result.counts, isDryRun, mode));
  const missing = unmatched(result, selection, backup);
  if (planned === undefined || isDone) reportNoMatch(missing, backup, search);
  if (mode !== "exact") {
    for (const advice of adviceOn(result.counts, "--undelete", "--bucket NAME --overwrite"))
      note(advice);
    const mayLackKeys = mode !== "merge" || result.counts.expired > 0 || missing.length > 0;
    if (search !== undefined && mayLackKeys) note(search);
  }
  if (!isDryRun) expectWhole(result, mode);
}

/** The cluster's other buckets stay, so it does not become equal to the backup. */
async function noteUnsavedBuckets({ manifest }: Backup, options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const { buckets } = await withRetries(() => ask(client, "/v1/buckets"));
  const saved = new Set(manifest.buckets.map(({ name }) => name));
  const others = buckets.map(({ name }) => name).filter((name) => !saved.has(name));
  if (others.length > 0)
    note(`buckets that the backup lacks stay as they are: ${visible(listed(others))}`);
}

function planQuestion({ buckets, counts }: Result, { at }: Manifest): string {
  const deletes = counts.removed > 0 ? ` and delete ${counted(counts.removed, "key")}` : "";
  const names = buckets.filter((one) => changedCount(one.counts) > 0).map(({ name }) => name);
  const where = names.length === 0 ? "" : ` in ${listed(names)}`;
  return `Write ${counted(writtenCount(counts), "key")}${deletes}${where} as of ${at}?`;
}

function changedCount(counts: RestoreCounts): number {
  return writtenCount(counts) + counts.removed;
}

/** Returns `undefined` unless the place has several backups, or earlier points of this one. */
async function searchAdvice(
  place: Place,
  { backup, isNewestPoint }: RestoreSource,
  { addresses }: Selection,
): Promise<string | undefined> {
  // A backup that was named by its own folder needs no listing.
  const isAlone = backup.place === place || (await datedFolders(place)).length < 2;
  if (isAlone && !isNewestPoint) return undefined;
  const key = addresses.map((address) => shellWord(address)).join(" --key ") || "BUCKET/KEY";
  const command = `hutch snapshot ls --from ${shellWord(place.shown)} --key ${key}`;
  return `older backups may have values that this one lacks; \`${command}\` finds them`;
}

/** A refused bucket was not read, and a cache has no saved keys. The restore has reported both already. */
function unmatched(
  { refused }: Result,
  selection: Selection,
  { manifest }: Backup,
): readonly KeyRange[] {
  if (hasAllKeys(selection.ranges) || refused.length > 0) return [];
  const read = manifest.buckets.filter(
    ({ name, cache }) => !cache && selection.buckets.includes(name),
  );
  const ranges = new Set(read.flatMap(({ name }) => selection.rangesIn(name)));
  return [...ranges].filter(({ isMatched }) => !isMatched);
}

/** A prefix may have no keys, so only a missing `--key` throws. */
function reportNoMatch(
  missing: readonly KeyRange[],
  backup: Backup,
  search: string | undefined,
): void {
  if (missing.length === 0) return;
  if (missing[0]!.bucket === undefined) return note(`the backup does not have ${textOf(missing)}`);
  const message = `Cannot find ${textOf(missing)} in "${backup.place.shown}"`;
  throw new HutchError("key-not-found", search === undefined ? message : `${message}; ${search}`);
}

export function restoreQuestion({ buckets, at, cluster }: Manifest, selection?: Selection): string {
  const what = selection?.addresses.length
    ? textOf(selection.ranges)
    : counted(buckets.length, "bucket");
  return `Restore ${what} of ${visible(cluster)} as of ${visible(at)}?`;
}

function textOf(ranges: readonly KeyRange[]): string {
  return listed(ranges.map(({ text }) => text));
}

function checkSelection({ buckets, ranges }: Selection, options: Options): void {
  // An unset variable of a script must not widen a deletion to the whole bucket.
  if (options["exact"] === true && options["prefix"] !== undefined && hasAllKeys(ranges))
    throw new HutchError(
      "usage",
      "Cannot use --exact with an empty --prefix; leave --prefix out to select all keys",
    );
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

class Restore {
  /** The buckets that the options select. */
  readonly buckets: readonly NamedBucket[];
  readonly #backup: Backup;
  readonly #mode: RestoreMode;
  readonly #selection: Selection;
  readonly #options: Options;
  readonly #nodes: Coordinators;
  readonly #changedSinceMs: number | undefined;
  readonly #keys: ReadonlyMap<string, SavedKeys>;

  constructor(
    { backup, changedSinceMs }: RestoreSource,
    mode: RestoreMode,
    selection: Selection,
    options: Options,
  ) {
    this.#backup = backup;
    this.#mode = mode;
    this.#selection = selection;
    this.#options = options;
    this.#nodes = Coordinators.of(options);
    this.#changedSinceMs = changedSinceMs;
    this.buckets = selected(backup, selection.buckets);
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
    const isResumed = this.#mode === "merge" && !isDryRun && this.#changedSinceMs === undefined;
    const work = { restore: place.shown, at: manifest.at };
    const subject = isResumed ? await subjectIn(client, work) : undefined;
    const result: Result = { buckets: [], counts: noCounts(), refused: [] };
    for (const bucket of this.buckets) {
      const target = String(this.#options["as"] ?? bucket.name);
      if (bucket.cache && this.#mode === "exact") {
        note(`bucket ${target}, a cache: left as it is`);
        continue;
      }
      try {
        const { conflicts } = isDryRun
          ? await expectSameKind(client, bucket, target)
          : await restoreProperties(client, bucket, target, spanOf(manifest).untilMs);
        const dropsSiblings = conflicts === "lww" && bucket.conflicts !== "lww";
        const ranges = this.#selection.rangesIn(bucket.name);
        const own = {
          bucket: bucket.name,
          target,
          keys: JSON.stringify(ranges.map(({ bucket, typed }) => [bucket, typed])),
        };
        const restored = await this.#restoreKeys(bucket.name, dropsSiblings, {
          ...spanOf(manifest),
          mode: this.#mode,
          isDryRun,
          target,
          ranges,
          changedSinceMs: this.#changedSinceMs,
          subject: typeof subject === "object" ? { ...subject, ...own } : subject,
          preview: isDryRun ? new Preview(this.#options["list"] === true) : undefined,
        });
        result.buckets.push({ name: target, ...restored });
        addCounts(result.counts, restored.counts);
        if (restored.refusal !== undefined) result.refused.push(bucket.name);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        note(visible(error.message));
        result.refused.push(bucket.name);
      }
    }
    return result;
  }

  /** @param dropsSiblings the saved bucket may have siblings, and the target keeps only the newest value */
  async #restoreKeys(
    bucket: string,
    dropsSiblings: boolean,
    run: BucketRun,
  ): Promise<BucketResult> {
    const { target, isDryRun } = run;
    const keys = this.#keys.get(bucket);
    if (keys === undefined) {
      note(`bucket ${target}, a cache: its properties, without its keys`);
      return { counts: noCounts(), failed: 0 };
    }
    const result = await new BucketRestore(this.#nodes, keys, run).run();
    run.preview?.end();
    const summary = `bucket ${target}: ${countsText(result.counts, isDryRun, run.mode)}`;
    if (result.refusal !== undefined) {
      note(`${summary}, and was then refused: ${visible(result.refusal)}`);
      return result;
    }
    note(summary);
    const withSiblings = dropsSiblings ? await countWithSiblings(keys, run.ranges) : 0;
    if (withSiblings === 0) return result;
    note(
      `bucket ${target} is lww here, so it keeps only the newest value of ` +
        `${counted(withSiblings, "key")} with siblings; --as NAME restores them all into a new bucket`,
    );
    return { ...result, withSiblings };
  }
}

async function countWithSiblings(keys: SavedKeys, ranges: readonly KeyRange[]): Promise<number> {
  let count = 0;
  for await (const { line } of keys) {
    const { key, liveCount } = parseSavedLine(line, Date.now());
    if (liveCount > 1 && matches(ranges, key)) count++;
  }
  return count;
}

function selected(
  { place, manifest, layers }: Backup,
  names: readonly string[],
): readonly NamedBucket[] {
  const all = manifest.buckets.map(({ name }) => name);
  const unknown = names.find((name) => !all.includes(name));
  if (unknown !== undefined)
    throw new HutchError(
      "usage",
      `Cannot find bucket "${unknown}" in "${place.shown}": it has ${listed(all) || "none"}` +
        (layers === undefined ? "" : `; if the bucket was deleted, ${EARLIER_POINT}`),
    );
  return manifest.buckets.filter(({ name }) => names.length === 0 || names.includes(name));
}

function listed(names: readonly string[]): string {
  const more = names.length > NAMES_SHOWN_MAX ? ` and ${names.length - NAMES_SHOWN_MAX} more` : "";
  return names.slice(0, NAMES_SHOWN_MAX).join(", ") + more;
}

/** A key that the cluster has replaced or deleted was left on purpose. Every other one that is missing is a failure. */
function expectWhole({ buckets, counts, refused }: Result, mode: RestoreMode): void {
  if (refused.length > 0)
    throw new HutchError(
      "data-refused",
      `Cannot restore ${listed(refused)}: the reasons are above; all other buckets ` +
        `are restored, and --bucket ${refused[0]} --as NAME restores into a new bucket`,
    );
  const failed = buckets.reduce((sum, bucket) => sum + bucket.failed, 0);
  if (failed > 0)
    throw new HutchError(
      "data-refused",
      `Cannot restore ${counted(failed, "key")}: see the reasons above`,
    );
  if (mode === "exact" && counts.newer > 0)
    throw new HutchError(
      "data-refused",
      `Cannot roll back ${counted(counts.newer, "key")} that clients wrote meanwhile; stop them, and restore again`,
    );
  if (counts.maybeDeleted > 0)
    throw new HutchError(
      "data-refused",
      `Cannot tell whether ${counted(counts.maybeDeleted, "absent key")} had been deleted or lost: ` +
        "the bucket has garbage-collected tombstones since the backup; --undelete restores them",
    );
}
