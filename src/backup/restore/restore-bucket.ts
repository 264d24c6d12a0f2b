/** Restores the keys of one bucket through `transfer/pipeline.ts`. It knows no options, and asks no questions. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type {
  RestoreCounts,
  RestoreRequest,
  RestoreOutcome,
} from "../../administration/restore.ts";
import { base64url, utf8Text } from "../../base/bytes.ts";
import { countText } from "../../base/text/counts.ts";
import { rfc3339 } from "../../base/text/dates.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { homeFolder } from "../../bun/home-folder.ts";
import { observer } from "../observer/observer.ts";
import { keyOfLine } from "../transfer/export-lines.ts";
import { Bookmark, type Subject } from "../transfer/bookmark.ts";
import type { Coordinators } from "../transfer/coordinators.ts";
import type { Line, Page, PageAnswer } from "../transfer/page.ts";
import { Pipeline, type Sink } from "../transfer/pipeline.ts";
import { Report, addCounts } from "../transfer/report.ts";
import { type KeyRange, hasAllKeys, matches } from "../transfer/selection.ts";
import { WITNESSES_MAX, type Witness, Witnesses } from "../transfer/witnesses.ts";
import { isOfCluster } from "../save/bucket-writer.ts";
import { LONG_LINE_BYTES, shortened } from "./long-line.ts";
import { RestoreRoute } from "./restore-route.ts";
import { type TimeCounts, heldKeysIn, keysToRollBack } from "./rollback.ts";
import type { SavedKey, SavedKeys } from "../format/saved-keys.ts";
import { witnessOfLine } from "../format/saved-witnesses.ts";

const PROGRESS_EVERY_KEYS = 256;
/** An older bookmark is ignored: the cluster may have lost the keys again. */
const BOOKMARK_MS_MAX = 24 * 3_600_000;

/** Such an error in one bucket does not stop the restore of the others. */
const REFUSALS: readonly string[] = [
  "bucket-not-empty",
  "bad-property",
  "too-many-buckets",
  "read-only",
  "quota-exceeded",
];

export function isRefusal(error: unknown): error is HutchError {
  return error instanceof HutchError && REFUSALS.includes(error.code);
}

export interface BucketResult {
  readonly counts: RestoreCounts;
  readonly failed: number;
  /** The saved keys with siblings, of which an `lww` bucket keeps only the newest value. */
  readonly withSiblings?: number;
  /** With `changedSinceMs`. */
  readonly byTime?: TimeCounts;
  /** The reason why the bucket took no more keys. The counts cover the keys before that. */
  readonly refusal?: string;
}

interface Position {
  /** The number of saved keys that are done. */
  readonly done: number;
  readonly counts: RestoreCounts;
  readonly savedMs: number;
  /** Absent up to 0.8.0. */
  readonly witnesses?: readonly Witness[];
}

export interface OutcomeSink {
  add(address: string, outcome: RestoreOutcome): void;
  drained(): Promise<unknown>;
}

export interface BucketRun extends RestoreRequest {
  readonly target: string;
  readonly ranges: readonly KeyRange[];
  readonly changedSinceMs?: number | undefined;
  /** The subjects of the bookmarks from which a run resumes. It saves its position under the first. */
  readonly subjects?: readonly (Subject | string)[];
  /** Gets the outcomes of a dry run. */
  readonly preview?: OutcomeSink | undefined;
}

type Source = Pick<SavedKeys, "contents" | "sorted" | typeof Symbol.asyncIterator>;

interface RestoreLine extends Line, Pick<SavedKey, "line" | "large"> {
  /** The number of saved keys before it. */
  readonly index: number;
}

export class BucketRestore implements Sink<RestoreLine> {
  readonly fatal = ["disk-full", "quota-exceeded", "not-implemented", "read-only", "forbidden"];
  readonly shouldRetry = isOfCluster;
  readonly #nodes: Coordinators;
  readonly #keys: Source;
  readonly #run: BucketRun;
  readonly #route: RestoreRoute;
  readonly #bookmarks: readonly Bookmark[];
  readonly #byTime: TimeCounts = { selected: 0, earlier: 0, backdated: 0, suspect: 0 };
  readonly #report = new Report();
  readonly #progress = observer.gauge();
  #witnesses: Witnesses;
  #readCount = 0;

  constructor(nodes: Coordinators, keys: Source, run: BucketRun) {
    this.#nodes = nodes;
    this.#keys = keys;
    this.#run = run;
    this.#route = new RestoreRoute(nodes, run.target, run);
    this.#bookmarks = run.subjects?.map(bookmarkOf) ?? [];
    this.#witnesses = new Witnesses(nodes.given, run.target);
  }

  async run(): Promise<BucketResult> {
    const { isDryRun, ranges, changedSinceMs } = this.#run;
    const isTimed = changedSinceMs !== undefined;
    const { counts } = this.#report;
    if (isTimed) await this.#expectHistory(changedSinceMs);
    try {
      await new Pipeline(this.#nodes, this).run(this.#lines());
    } catch (error) {
      if (!isRefusal(error)) throw error;
      return { counts, failed: this.#report.failed, refusal: error.message };
    } finally {
      this.#progress.stop();
    }
    for (const bookmark of this.#bookmarks) bookmark.remove();
    const { failed } = this.#report;
    // Tombstones may have been collected during a long scan.
    if (isTimed) await this.#expectHistory(changedSinceMs);
    else if (!isDryRun && hasAllKeys(ranges) && failed === 0) await this.#route.complete();
    return { counts, failed, ...(isTimed && { byTime: this.#byTime }) };
  }

  async #expectHistory(changedSinceMs: number): Promise<void> {
    const knownMs = await this.#route.deletesKnownFromMs();
    if (changedSinceMs >= knownMs) return;
    throw new HutchError(
      "too-old",
      `Cannot find the keys that have changed since ${rfc3339(changedSinceMs)}: deletes before ` +
        `${rfc3339(knownMs)} are beyond gc-delay; give a later time, or leave --changed-since out`,
    );
  }

  async *#lines(): AsyncGenerator<readonly RestoreLine[]> {
    const { mode, target, ranges, changedSinceMs } = this.#run;
    const rollback = {
      isExact: mode === "exact",
      changedSinceMs,
      savedFromMs: this.#run.fromMs,
      counts: this.#report.counts,
      byTime: this.#byTime,
    };
    const isJoined = rollback.isExact || changedSinceMs !== undefined;
    const held = heldKeysIn(this.#nodes.given, target, ranges);
    const keys = isJoined
      ? keysToRollBack(this.#selected(this.#keys.sorted(), 0), held, rollback)
      : this.#selected(this.#keys, await this.#resume());
    for await (const { line: saved, large } of keys) {
      const isLong = saved.length > LONG_LINE_BYTES;
      const line = isLong ? shortened(saved) : saved;
      const [index, isForAnyNode] = [this.#readCount - 1, large.length === 0];
      const isAlone = isLong || !isForAnyNode;
      // A line is a view, and a few selected ones must not keep all buffers of the file alive.
      const own = isJoined || !hasAllKeys(ranges) ? new Uint8Array(line) : line;
      yield [{ line: own, large, index, bytes: line.length, isAlone, isForAnyNode }];
    }
  }

  async *#selected(source: AsyncIterable<SavedKey>, skipCount: number): AsyncGenerator<SavedKey> {
    const { ranges } = this.#run;
    const { keys = NaN, tombstones = 0 } = this.#keys.contents ?? {};
    for await (const key of source) {
      const done = ++this.#readCount - skipCount;
      if ((hasAllKeys(ranges) || matches(ranges, keyOfLine(key.line))) && done > 0) yield key;
      if (done > 0 && (done % PROGRESS_EVERY_KEYS === 0 || key.large.length > 0))
        this.#progress.counted(Math.min(1, done / (keys + tombstones - skipCount)), done, "keys");
    }
  }

  async #resume(): Promise<number> {
    // The bookmark was saved here for this very subject.
    const position = this.#bookmarks
      .map((bookmark) => bookmark.load() as Position | undefined)
      .find((saved) => saved !== undefined && Date.now() - saved.savedMs <= BOOKMARK_MS_MAX);
    if (position === undefined) return 0;
    const { target } = this.#run;
    const saved = position.witnesses ?? (await this.#witnessesAmong(position.done));
    const witnesses = new Witnesses(this.#nodes.given, target, saved);
    if (await witnesses.areLost()) {
      observer.note(
        `starting over, because bucket ${target} has lost the keys of the interrupted restore`,
      );
      for (const bookmark of this.#bookmarks) bookmark.remove();
      return 0;
    }
    this.#witnesses = witnesses;
    observer.note(`going on after ${countText(position.done)} keys`);
    addCounts(this.#report.counts, position.counts);
    return position.done;
  }

  /** Evenly spaced ones among the first `count` saved keys. */
  async #witnessesAmong(count: number): Promise<readonly Witness[]> {
    const witnesses: Witness[] = [];
    let index = 0;
    for await (const { line } of this.#keys) {
      if (index >= count) break;
      const isDue = index++ >= (witnesses.length * count) / WITNESSES_MAX;
      const witness = isDue && matches(this.#run.ranges, keyOfLine(line)) && witnessOfLine(line);
      if (witness) witnesses.push(witness);
    }
    return witnesses;
  }

  async post(client: Client, lines: readonly RestoreLine[]): Promise<PageAnswer> {
    await this.#run.preview?.drained();
    return this.#route.send(client, lines);
  }

  nameOf(line: RestoreLine): string {
    return `key "${keyText(line)}"`;
  }

  report({ counts, failures, outcomes }: Page<RestoreLine>): void {
    const { target, preview } = this.#run;
    addCounts(this.#report.counts, counts);
    for (const [line, { detail }] of failures) this.#report.fail(this.nameOf(line), detail);
    for (const [line, outcome] of outcomes) preview?.add(`${target}/${keyText(line)}`, outcome);
  }

  /** The bookmark never passes a key that failed. */
  async checkpoint({ index: done }: RestoreLine, page: Page<RestoreLine>): Promise<void> {
    const { counts, failed } = this.#report;
    const [bookmark] = this.#bookmarks;
    if (failed > 0 || bookmark === undefined) return;
    await this.#witnesses.sample(
      () => page.taken,
      ({ line }) => keyOfLine(line),
    );
    const witnesses = this.#witnesses.all;
    bookmark.save({ done, counts, savedMs: Date.now(), witnesses } satisfies Position);
  }
}

function keyText({ line }: SavedKey): string {
  const key = keyOfLine(line);
  return utf8Text(key) ?? `base64:${base64url(key)}`;
}

/** In the user's state directory, since a restore never writes to the backup. */
function bookmarkOf(subject: Subject | string): Bookmark {
  const home = process.env["XDG_STATE_HOME"] || join(homeFolder(), ".local", "state");
  const directory = join(home, "hutch");
  // Where it cannot be made, the bookmark says so when it is first saved.
  attempt(Error, () => mkdirSync(directory, { recursive: true, mode: 0o700 }));
  const name = Bun.SHA256.hash(JSON.stringify(subject), "hex").slice(0, 32);
  return new Bookmark(join(directory, `restore-${name}.json`), subject);
}
