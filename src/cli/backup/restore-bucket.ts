/** Restores the keys of one bucket, with a bookmark from which an interrupted restore continues. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { base64url, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { type RestoreCounts, noCounts } from "../../administration/restore.ts";
import { homeFolder } from "../console/home-folder.ts";
import { Progress } from "../console/progress.ts";
import { countText } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";
import { Bookmark, type Subject } from "../keys/bookmark.ts";
import { type KeySender, type Sent, addCounts } from "./key-sender.ts";
import type { Selection } from "./restore-selection.ts";
import type { SavedKey, SavedKeys } from "./saved-keys.ts";
import { parseSavedLine } from "./saved-line.ts";

const BATCH_KEYS_MAX = 1000;
const BATCH_BYTES_MAX = 1024 * 1024;
/** A node restores 64 keys of a request at a time; a few requests fill its group commits. */
const REQUESTS_AT_ONCE = 3;
/** Further keys that failed are only counted. */
const FAILURES_SHOWN_MAX = 20;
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
  /** The reason why the bucket took no more keys. The counts cover the keys before that. */
  readonly refusal?: string;
}

interface Position {
  /** The number of saved keys that are done. */
  readonly done: number;
  readonly counts: RestoreCounts;
  readonly savedMs: number;
}

/** A request under way, and the number of saved keys that are done when it and all before it have ended. */
interface Sending {
  readonly sent: Promise<Sent>;
  readonly done: number;
}

export class BucketRestore {
  readonly #sender: KeySender;
  readonly #keys: SavedKeys;
  readonly #bookmark: Bookmark | undefined;
  readonly #counts = noCounts();
  #failed = 0;
  readonly #sending: Sending[] = [];
  readonly #progress = new Progress();

  /**
   * @param subject everything that the position depends on; `undefined` for a run that always
   * starts at the first key
   */
  constructor(sender: KeySender, keys: SavedKeys, subject: Subject | string | undefined) {
    this.#sender = sender;
    this.#keys = keys;
    this.#bookmark = subject === undefined ? undefined : bookmarkOf(subject);
  }

  async run(selection: Selection): Promise<BucketResult> {
    try {
      await this.#sendAll(selection, this.#resume());
      while (this.#sending.length > 0) await this.#finishOldest();
    } catch (error) {
      if (!isRefusal(error)) throw error;
      for (const outcome of await Promise.allSettled(this.#sending.map(({ sent }) => sent)))
        if (outcome.status === "fulfilled") this.#count(outcome.value);
      return { counts: this.#counts, failed: this.#failed, refusal: error.message };
    } finally {
      await Promise.allSettled(this.#sending.map(({ sent }) => sent));
      this.#progress.stop();
    }
    this.#bookmark?.remove();
    return { counts: this.#counts, failed: this.#failed };
  }

  #resume(): number {
    // The bookmark was saved here for this very subject.
    const position = this.#bookmark?.load() as Position | undefined;
    if (position === undefined || Date.now() - position.savedMs > BOOKMARK_MS_MAX) return 0;
    note(`going on after ${countText(position.done)} keys`);
    addCounts(this.#counts, position.counts);
    return position.done;
  }

  async #sendAll(selection: Selection, skipCount: number): Promise<void> {
    let batch: Uint8Array[] = [];
    let batchBytes = 0;
    let read = 0;
    const flush = async (done: number): Promise<void> => {
      if (batch.length > 0) await this.#start(this.#sender.lines(batch), done);
      [batch, batchBytes] = [[], 0];
    };
    for await (const key of this.#keys) {
      if (++read <= skipCount || !isSelected(key, selection)) continue;
      if (key.large.length > 0) {
        await flush(read - 1);
        await this.#start(this.#sender.large(key), read);
        continue;
      }
      batch.push(key.line);
      batchBytes += key.line.length;
      if (batch.length >= BATCH_KEYS_MAX || batchBytes >= BATCH_BYTES_MAX) await flush(read);
    }
    await flush(read);
  }

  async #start(sent: Promise<Sent>, done: number): Promise<void> {
    // Its turn reports a failure; until then it is not an unhandled rejection.
    void Promise.allSettled([sent]);
    if (this.#sending.push({ sent, done }) >= REQUESTS_AT_ONCE) await this.#finishOldest();
  }

  async #finishOldest(): Promise<void> {
    const { sent, done } = this.#sending.shift()!; // the callers have looked
    const result = await sent;
    this.#count(result);
    if (result.error !== undefined) throw result.error;
    // The bookmark never passes a key that failed, and a bucket of one request needs none.
    if (this.#failed === 0 && this.#sending.length > 0)
      this.#bookmark?.save({ done, counts: this.#counts, savedMs: Date.now() } satisfies Position);
    const { keys = NaN, tombstones = 0 } = this.#keys.contents ?? {};
    this.#progress.counted(done / (keys + tombstones), done, "keys");
  }

  #count({ counts, failures }: Sent): void {
    addCounts(this.#counts, counts);
    for (const { line, detail } of failures)
      if (++this.#failed <= FAILURES_SHOWN_MAX) note(`key ${keyText(line)}: ${visible(detail)}`);
  }
}

function isSelected({ line }: SavedKey, selection: Selection): boolean {
  return selection.hasAllKeys || selection.has(parseSavedLine(line, 0).key);
}

function keyText(line: Uint8Array): string {
  const { key } = parseSavedLine(line, 0);
  return `"${visible(utf8Text(key) ?? base64url(key))}"`;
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
