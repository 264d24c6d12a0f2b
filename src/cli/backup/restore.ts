/**
 * `hutch snapshot restore`: a backup into a cluster (docs/decisions/restore.md).
 *
 *   verify the selected buckets -> with --overwrite or --undelete, count in a dry run -> ask -> properties, then keys
 *
 * Nothing is written before all selected files have been verified.
 */

import { HutchError } from "../../base/errors.ts";
import { type RestoreCounts, type RestoreMode, noCounts } from "../../administration/restore.ts";
import { confirm } from "../console/confirm.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { shellWord } from "../console/shell-word.ts";
import { counted } from "../console/table.ts";
import { note, print, visible } from "../console/terminal.ts";
import { type Subject, subjectIn } from "../keys/bookmark.ts";
import { datedFolders, findBackup, noBackup } from "./backup-series.ts";
import type { NamedBucket } from "./bucket-list.ts";
import { KeySender, addCounts } from "./key-sender.ts";
import { type Backup, type Manifest, spanOf } from "./manifest.ts";
import { openPlace } from "./open-place.ts";
import { NODE_SNAPSHOTS, type Place } from "./place.ts";
import { BucketRestore, type BucketResult, isRefusal } from "./restore-bucket.ts";
import { expectSameKind, restoreProperties } from "./restore-properties.ts";
import { adviceOn, countsText, writtenCount } from "./restore-report.ts";
import { Selection } from "./restore-selection.ts";
import { SavedKeys } from "./saved-keys.ts";
import { parseSavedLine } from "./saved-line.ts";
import { verifyBuckets } from "./verify.ts";

/** The maximum number of buckets that a message lists. */
const NAMES_SHOWN_MAX = 20;

interface Result {
  readonly buckets: (BucketResult & { readonly name: string })[];
  readonly counts: RestoreCounts;
  /** The buckets that are of another kind in the cluster, cannot get their properties, or refuse writes. */
  readonly refused: string[];
}

interface BucketRun {
  readonly target: string;
  readonly isDryRun: boolean;
  /** The saved bucket may have siblings, and the target keeps only the newest value. */
  readonly dropsSiblings: boolean;
}

export async function restoreSnapshot(source: string, options: Options): Promise<void> {
  const mode = modeOf(options);
  const selection = new Selection(options);
  const place = openPlace(source);
  const backup = await findBackup(place);
  if (backup === undefined) throw await nothingToRestore(place);
  const restore = new Restore(backup, mode, selection, options);
  // A backup that was named by its own folder needs no listing.
  let search = backup.place === place ? undefined : await searchAdvice(place, selection);
  const isDryRun = options["dryRun"] === true;
  const question = restoreQuestion({ ...backup.manifest, buckets: restore.buckets }, selection);
  if (mode === "merge" && !isDryRun && !(await confirm(question, options))) return;
  await restore.verify();
  const planned = mode !== "merge" && !isDryRun ? await restore.run(true) : undefined;
  // A single key that would not be written leaves nothing to confirm, and nothing to do.
  const isDone =
    planned !== undefined && selection.address !== undefined && writtenCount(planned.counts) === 0;
  if (planned !== undefined && !isDone) {
    reportNoMatch(planned, selection, backup, search);
    const written = writtenCount(planned.counts);
    // A user who is offered no key declines, and would miss the advice at the end.
    if (written === 0 && search !== undefined) {
      note(search);
      search = undefined;
    }
    const keys = counted(written, "key");
    if (!(await confirm(`Write ${keys} as of ${backup.manifest.at}?`, options))) return;
  }
  const result = isDone ? planned : await restore.run(isDryRun);
  if (options["json"] === true) print(JSON.stringify(result, null, 2));
  else print(countsText(result.counts, isDryRun));
  if (planned === undefined || isDone) reportNoMatch(result, selection, backup, search);
  for (const advice of adviceOn(result.counts)) note(advice);
  const mayLackKeys =
    mode !== "merge" || result.counts.expired > 0 || hasNoMatch(result, selection, backup);
  if (search !== undefined && mayLackKeys) note(search);
  if (!isDryRun) expectWhole(result);
}

async function nothingToRestore(place: Place): Promise<HutchError> {
  const entries = await Array.fromAsync(place.list());
  if (!entries.some(({ name }) => name === NODE_SNAPSHOTS)) return noBackup("restore", place);
  return new HutchError(
    "usage",
    `Cannot restore "${place.shown}": it has only node snapshots of \`take --to\`; ` +
      "`hutch snapshot fetch` downloads each into the data directory of its node",
  );
}

/** Returns `undefined` unless the place has several backups. */
async function searchAdvice(place: Place, { address }: Selection): Promise<string | undefined> {
  if ((await datedFolders(place)).length < 2) return undefined;
  const key = address === undefined ? "BUCKET/KEY" : shellWord(address);
  const command = `hutch snapshot ls --from ${shellWord(place.shown)} --key ${key}`;
  return `older backups may have values that this one lacks; \`${command}\` finds them`;
}

function hasNoMatch(
  { buckets, counts, refused }: Result,
  selection: Selection,
  { manifest }: Backup,
): boolean {
  if (selection.hasAllKeys || refused.length > 0 || buckets.some(({ failed }) => failed > 0))
    return false;
  if (Object.values(counts).some((count) => count > 0)) return false;
  // A cache has no saved keys, which the restore has said already.
  return !manifest.buckets.some(({ name, cache }) => cache && selection.buckets.includes(name));
}

/** A prefix may have no keys, so only a missing `--key` throws. */
function reportNoMatch(
  result: Result,
  selection: Selection,
  backup: Backup,
  search: string | undefined,
): void {
  if (!hasNoMatch(result, selection, backup)) return;
  if (selection.address === undefined) return note(`the backup does not have ${selection.text}`);
  const message = `Cannot find ${selection.text} in "${backup.place.shown}"`;
  throw new HutchError("key-not-found", search === undefined ? message : `${message}; ${search}`);
}

export function restoreQuestion({ buckets, at, cluster }: Manifest, selection?: Selection): string {
  const what =
    selection?.address === undefined ? counted(buckets.length, "bucket") : selection.text;
  return `Restore ${what} of ${visible(cluster)} as of ${visible(at)}?`;
}

function modeOf(options: Options): RestoreMode {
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
  readonly #keys: ReadonlyMap<string, SavedKeys>;

  constructor(backup: Backup, mode: RestoreMode, selection: Selection, options: Options) {
    this.#backup = backup;
    this.#mode = mode;
    this.#selection = selection;
    this.#options = options;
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
    const isResumed = this.#mode === "merge" && !isDryRun;
    const work = { restore: place.shown, at: manifest.at };
    const subject = isResumed ? await subjectIn(client, work) : undefined;
    const result: Result = { buckets: [], counts: noCounts(), refused: [] };
    for (const bucket of this.buckets) {
      const target = String(this.#options["as"] ?? bucket.name);
      try {
        const { conflicts } = isDryRun
          ? await expectSameKind(client, bucket, target)
          : await restoreProperties(client, bucket, target, spanOf(manifest).untilMs);
        const dropsSiblings = conflicts === "lww" && bucket.conflicts !== "lww";
        const run = { target, isDryRun, dropsSiblings };
        const restored = await this.#restoreKeys(bucket.name, run, subject);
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

  async #restoreKeys(
    bucket: string,
    { target, isDryRun, dropsSiblings }: BucketRun,
    subject: Subject | string | undefined,
  ): Promise<BucketResult> {
    const keys = this.#keys.get(bucket);
    if (keys === undefined) {
      note(`bucket ${target}, a cache: its properties, without its keys`);
      return { counts: noCounts(), failed: 0 };
    }
    const selection = this.#selection;
    const { prefix, address } = selection;
    const request = { ...spanOf(this.#backup.manifest), mode: this.#mode, isDryRun };
    const sender = new KeySender(this.#options, target, request);
    const own =
      typeof subject === "object"
        ? { ...subject, bucket, target, prefix, ...(address && { address }) }
        : subject;
    const result = await new BucketRestore(sender, keys, own).run(selection);
    const summary = `bucket ${target}: ${countsText(result.counts, isDryRun)}`;
    if (result.refusal !== undefined) {
      note(`${summary}, and was then refused: ${visible(result.refusal)}`);
      return result;
    }
    if (!isDryRun && selection.hasAllKeys && result.failed === 0) await sender.complete();
    note(summary);
    const withSiblings = dropsSiblings ? await countWithSiblings(keys, selection) : 0;
    if (withSiblings === 0) return result;
    note(
      `bucket ${target} is lww here, so it keeps only the newest value of ` +
        `${counted(withSiblings, "key")} with siblings; --as NAME restores them all into a new bucket`,
    );
    return { ...result, withSiblings };
  }
}

async function countWithSiblings(keys: SavedKeys, selection: Selection): Promise<number> {
  let count = 0;
  for await (const { line } of keys) {
    const { key, liveCount } = parseSavedLine(line, Date.now());
    if (liveCount > 1 && selection.has(key)) count++;
  }
  return count;
}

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
      `Cannot restore ${listed(refused)}: the reasons are above; all other buckets ` +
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
