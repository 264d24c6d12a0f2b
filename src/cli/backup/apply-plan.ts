/** Takes a plan through its buckets, as a dry run or in earnest: the properties of each, and then its keys. */

import { HutchError } from "../../base/errors.ts";
import { noCounts } from "../../administration/restore.ts";
import { ANSWER_TIMEOUT_MS, connect, urlsFrom } from "../console/connect.ts";
import { sendAs } from "../console/credentials.ts";
import type { Options } from "../console/option-values.ts";
import { counted } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";
import { type Subject, subjectIn } from "../../backup/transfer/bookmark.ts";
import { Coordinators } from "../../backup/transfer/coordinators.ts";
import { addCounts, countsText } from "../../backup/transfer/report.ts";
import { type KeyRange, matches } from "../../backup/transfer/selection.ts";
import { spanOf } from "../../backup/format/manifest.ts";
import {
  BucketRestore,
  type BucketResult,
  isRefusal,
} from "../../backup/restore/restore-bucket.ts";
import {
  OtherKindError,
  previewProperties,
  restoreProperties,
} from "../../backup/restore/restore-properties.ts";
import { stepsToSavedKind } from "./other-kind.ts";
import { Preview } from "./restore-preview.ts";
import { SavedKeys } from "../../backup/format/saved-keys.ts";
import { parseSavedLine } from "../../backup/format/saved-line.ts";
import type { Client } from "../../client/client.ts";
import { utf8Text } from "../../base/bytes.ts";
import type { BucketPlan, Plan } from "./plan.ts";
import { type Result, changedCount } from "./restore-result.ts";

/** Shows what `applyPlan` would do now, and writes nothing. */
export function previewPlan(plan: Plan, options: Options): Promise<Result> {
  return new PlanRun(plan, options, true).run();
}

export function applyPlan(plan: Plan, options: Options): Promise<Result> {
  return new PlanRun(plan, options, false).run();
}

class PlanRun {
  readonly #plan: Plan;
  readonly #options: Options;
  readonly #isDryRun: boolean;
  readonly #listsAllKeys: boolean;
  readonly #client: Client;
  readonly #nodes: Coordinators;

  constructor(plan: Plan, options: Options, isDryRun: boolean) {
    this.#plan = plan;
    this.#options = options;
    this.#isDryRun = isDryRun;
    this.#listsAllKeys = options["list"] === true;
    this.#client = connect(options, ANSWER_TIMEOUT_MS);
    this.#nodes = new Coordinators(urlsFrom(options), sendAs(options));
  }

  async run(): Promise<Result> {
    const { backup, buckets, mode, changedSinceMs } = this.#plan;
    // A mistake may be undone twice, so only a plain restore skips the keys of an interrupted one.
    const isResumed = mode === "merge" && !this.#isDryRun && changedSinceMs === undefined;
    const work = { restore: backup.place.shown, at: backup.manifest.at };
    const subject = isResumed ? await subjectIn(this.#client, work) : undefined;
    const result: Result = { buckets: [], counts: noCounts(), refused: [] };
    const isOptional = ({ saved }: BucketPlan): boolean => mode === "exact" && Boolean(saved.cache);
    for (const bucket of buckets.filter((one) => !isOptional(one))) {
      try {
        const restored = await this.#restoreBucket(bucket, subjectsOf(bucket, subject));
        result.buckets.push({ name: bucket.target, ...restored });
        addCounts(result.counts, restored.counts);
        if (restored.refusal !== undefined) result.refused.push(bucket.saved.name);
      } catch (error) {
        if (!isRefusal(error)) throw error;
        note(visible(error.message));
        this.#advise(error, bucket);
        result.refused.push(bucket.saved.name);
      }
    }
    for (const cache of buckets.filter(isOptional)) await this.#tryCache(cache);
    return result;
  }

  /** A new cache needs every node and free memory. A rollback must succeed without them. */
  async #tryCache(cache: BucketPlan): Promise<void> {
    try {
      await this.#restoreBucket(cache, []);
    } catch (error) {
      if (!(error instanceof HutchError)) throw error;
      note(`hutch: warning: the cache ${cache.target} is not restored: ${visible(error.message)}`);
      this.#advise(error, cache);
    }
  }

  #advise(error: HutchError, bucket: BucketPlan): void {
    if (!(error instanceof OtherKindError)) return;
    for (const step of stepsToSavedKind(error, bucket, this.#plan.backup, this.#options))
      note(visible(step));
  }

  async #restoreBucket(
    bucket: BucketPlan,
    subjects: readonly (Subject | string)[],
  ): Promise<BucketResult> {
    const { saved, target, ranges } = bucket;
    const { backup, mode, changedSinceMs } = this.#plan;
    const isDryRun = this.#isDryRun;
    const span = spanOf(backup.manifest);
    const { conflicts } = await (isDryRun ? previewProperties : restoreProperties)(
      this.#client,
      saved,
      target,
      span.untilMs,
    );
    const keys = this.#plan.keys.get(saved.name);
    if (keys === undefined) {
      note(`bucket ${target}, a cache: its properties, without its keys`);
      return { counts: noCounts(), failed: 0 };
    }
    const preview = isDryRun ? new Preview(this.#listsAllKeys) : undefined;
    const run = { ...span, mode, isDryRun, target, ranges, changedSinceMs, subjects, preview };
    const result = await new BucketRestore(this.#nodes, keys, run).run();
    preview?.end();
    const dropsSiblings =
      conflicts === "lww" && saved.conflicts !== "lww" && result.refusal === undefined;
    const withSiblings = dropsSiblings ? await countWithSiblings(keys, ranges) : 0;
    const whole = withSiblings === 0 ? result : { ...result, withSiblings };
    this.#show(bucket, whole);
    return whole;
  }

  #show(
    { saved, target }: BucketPlan,
    { counts, refusal, withSiblings, byTime }: BucketResult,
  ): void {
    const { mode } = this.#plan;
    const end = refusal === undefined ? "" : `, and was then refused: ${visible(refusal)}`;
    note(`bucket ${target}: ${countsText(counts, this.#isDryRun, mode)}${end}`);
    if (withSiblings !== undefined)
      note(
        `bucket ${target} is lww here, so it keeps only the newest value of ` +
          `${counted(withSiblings, "key")} with siblings; --as NAME restores them all into a new bucket`,
      );
    if (byTime !== undefined && byTime.earlier > 0)
      note(
        `bucket ${target}: --changed-since skips ${counted(byTime.earlier, "changed key")} with an earlier ` +
          "timestamp; imported exports keep their old timestamps",
      );
    if (this.#isDryRun && saved.strong && mode !== "merge" && changedCount(counts) > 0)
      note(
        `hutch: warning: bucket ${target} is strong: a rollback can give a lock two holders, and lets a ` +
          "counter repeat its numbers; stop its clients first",
      );
  }
}

/** The subject of the bucket's bookmark, and then the one that 0.4.0 gave to the same work. */
function subjectsOf(
  { saved, target, ranges }: BucketPlan,
  work: Subject | string | undefined,
): readonly (Subject | string)[] {
  if (typeof work !== "object") return work === undefined ? [] : [work];
  const common = { ...work, bucket: saved.name, target };
  const own = {
    ...common,
    keys: JSON.stringify(ranges.map(({ bucket, typed }) => [bucket, typed])),
  };
  const [range, another] = ranges;
  if (range === undefined || another !== undefined) return [own];
  const address = range.bucket === undefined ? {} : { address: range.typed };
  return [own, { ...common, prefix: utf8Text(range.start) ?? "", ...address }];
}

async function countWithSiblings(keys: SavedKeys, ranges: readonly KeyRange[]): Promise<number> {
  let count = 0;
  for await (const { line } of keys) {
    const { key, liveCount, plainCount } = parseSavedLine(line, Date.now());
    const hasSiblings = liveCount > 1 || (liveCount === 1 && plainCount > 1);
    if (hasSiblings && matches(ranges, key)) count++;
  }
  return count;
}
