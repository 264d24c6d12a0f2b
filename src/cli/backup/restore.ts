/**
 * `hutch snapshot restore`: a backup into a cluster (docs/internals/decisions/backups.md#restores).
 *
 *   choose the backup -> plan -> verify its files -> preview, unless it is a plain restore -> ask -> apply
 *
 * Nothing is written before all selected files have been verified.
 */

import { HutchError } from "../../base/errors.ts";
import { ask } from "../../administration/answers.ts";
import { confirm } from "../console/confirm.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { counted } from "../console/table.ts";
import { note, print, visible } from "../console/terminal.ts";
import { withRetries } from "../../backup/transfer/with-retries.ts";
import { adviceOn, countsText, writtenCount } from "../../backup/transfer/report.ts";
import { type KeyRange, type Selection, hasAllKeys } from "../../backup/transfer/selection.ts";
import type { Backup, Manifest } from "../../backup/format/manifest.ts";
import { openPlace } from "../../backup/places/open-place.ts";
import type { Place } from "../../backup/places/place.ts";
import { type RestoreSource, chooseSource } from "./restore-source.ts";
import { verifyBuckets } from "./verify.ts";
import { applyPlan, previewPlan } from "./apply-plan.ts";
import { expectSavedBuckets } from "./missing-bucket.ts";
import { type Plan, listed, planOf, wishOf } from "./plan.ts";
import { type Result, changedCount, expectWhole } from "./restore-result.ts";
import { runningDeletion, DELETIONS_TIMEOUT_MS } from "../../backup/restore/running-deletions.ts";

export async function restoreSnapshot(source: string, options: Options): Promise<void> {
  const wish = wishOf(options);
  const { mode, selection } = wish;
  const place = openPlace(source);
  const chosen = await chooseSource(place, selection, options);
  const { backup } = chosen;
  await expectSavedBuckets(chosen, selection, options);
  const plan = planOf(chosen, wish);
  const buckets = plan.buckets.map(({ saved }) => saved);
  let search = searchAdvice(place, chosen, selection);
  const isDryRun = options["dryRun"] === true || options["list"] === true;
  const origin = chosen.isForeign ? `The backup is of another cluster (${originOf(backup)}). ` : "";
  if (origin !== "" && (isDryRun || options["yes"] === true))
    note(`the backup is of another cluster (${originOf(backup)})`);
  const question = origin + restoreQuestion({ ...backup.manifest, buckets }, selection);
  if (mode === "merge" && !isDryRun && !(await confirm(question, options))) return;
  await verifyBuckets(backup, plan.keys);
  await expectNoDeletion(plan, options);
  if (mode === "exact" && selection.buckets.length === 0) await noteUnsavedBuckets(backup, options);
  if (mode !== "merge" && chosen.isNewestPoint)
    note(
      "the newest point may already have a mistake; --at TIME selects an earlier recovery point",
    );
  const planned = mode !== "merge" && !isDryRun ? await previewPlan(plan, options) : undefined;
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
    if (!(await confirm(origin + planQuestion(planned, backup.manifest), options))) return;
  }
  const result = isDone ? planned : await (isDryRun ? previewPlan : applyPlan)(plan, options);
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
  expectWhole(result, mode, isDryRun);
}

async function expectNoDeletion(plan: Plan, options: Options): Promise<void> {
  const obstacle = await runningDeletion(connect(options, DELETIONS_TIMEOUT_MS), plan.buckets);
  if (obstacle !== undefined) throw new HutchError("data-refused", `Cannot restore: ${obstacle}`);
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

function originOf({ manifest: { cluster, clusterId = "" } }: Backup): string {
  return visible(`${cluster}, ID ${clusterId.slice(0, 8)}`);
}

function planQuestion({ buckets, counts }: Result, { at }: Manifest): string {
  const deletes = counts.removed > 0 ? ` and delete ${counted(counts.removed, "key")}` : "";
  const names = buckets.filter((one) => changedCount(one.counts) > 0).map(({ name }) => name);
  const where = names.length === 0 ? "" : ` in ${listed(names)}`;
  return `Write ${counted(writtenCount(counts), "key")}${deletes}${where} as of ${at}?`;
}

/** Returns `undefined` unless the place has several backups, or earlier points of this one. */
function searchAdvice(
  place: Place,
  { catalogue, isNewestPoint }: RestoreSource,
  { addresses }: Selection,
): string | undefined {
  if (catalogue.length === 1 && !isNewestPoint) return undefined;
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
