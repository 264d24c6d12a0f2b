/**
 * `RENAME` and `RENAMENX`. The two keys may be on different nodes, so there are up to three steps:
 *
 *   1  copy the source to the target, unless the target has changed since before the source was read
 *   2  delete the source, if it is still what was copied
 *   3  otherwise take it, in one step that replies with what it held, and write the target again. Where another client
 *      took the source first, undo the copy.
 *
 * Other clients can use the copy before step 3. Writing it again would undo their changes, and bring back what they
 * have removed. So the source stays if the target has changed, and the reply is `INDETERMINATE`. A list is usually a
 * queue, whose items would then be delivered twice, so it is renamed only where moves may be split (`cross-slot.ts`).
 *
 * Invariants: the source is deleted only when the target has a copy, and every write that the source has acknowledged
 * is in the target when `RENAME` succeeds. Of two clients that rename one key, one gets `no such key`.
 */
import { HutchError } from "../base/errors.ts";
import { ANY_VERSION, TAKE, liveVersion } from "./atomic-step.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import { expectSplit } from "./cross-slot.ts";
import { CommandError, OK, type Reply } from "./reply.ts";
import type { StoredEntry } from "./values/stored-entry.ts";
import { takenEntry } from "./values/taken-entry.ts";
import { kindOf } from "./values/typed-value.ts";

/** How often the copy finds that the target has changed. The last copy is written regardless. */
const ATTEMPTS_MAX = 4;
const NO_SUCH_KEY = "ERR no such key";
const SOURCE_STAYS = "the source stays, and the target has had an earlier copy of it";

export class Rename {
  #bucket: BucketCommands;
  readonly #source: string;
  readonly #target: string;
  readonly #mayReplace: boolean;

  constructor(bucket: BucketCommands, source: string, target: string, mayReplace: boolean) {
    this.#bucket = bucket;
    this.#source = source;
    this.#target = target;
    this.#mayReplace = mayReplace;
  }

  async run(): Promise<Reply> {
    const bucket = this.#bucket;
    for (const key of [this.#source, this.#target]) bucket.expectAllowed(key, undefined, []);
    for (let attempt = 1; ; attempt++) {
      const target = await bucket.versioned(this.#target);
      const source = await bucket.versioned(this.#source);
      if (source.entry === undefined) throw new CommandError(NO_SUCH_KEY);
      if (this.#source === this.#target) return this.#mayReplace ? OK : 0;
      if (kindOf(source.entry.contentType) === "list")
        expectSplit(bucket, this.#mayReplace ? "RENAME" : "RENAMENX", "on a list");
      const version = attempt < ATTEMPTS_MAX ? target.version : ANY_VERSION;
      const copy = await this.#copy(source.entry, version, this.#mayReplace);
      if (copy === "exists") return 0;
      if (copy === "changed") continue;
      this.#bucket = bucket.withoutQuota();
      const taken = await this.#take(source.version, copy.version);
      // A copy that was written regardless may have replaced more than what was read.
      if (taken === null) throw await this.#undo(target.entry, version && copy.version);
      if (typeof taken === "string") await this.#rewrite(takenEntry(taken), copy.version);
      return this.#mayReplace ? OK : 1;
    }
  }

  /** Deletes the source, unless both keys have changed. Replies as `TAKE`. */
  async #take(sourceVersion: string, copyVersion: string): Promise<Reply> {
    const bucket = this.#bucket;
    const take = [TAKE, this.#source, sourceVersion];
    const { reply } = await bucket.step(this.#source, take, sourceVersion, []);
    if (reply !== undefined) return reply;
    if ((await bucket.versioned(this.#target)).version === copyVersion)
      return bucket.mint(take, [this.#source]);
    if ((await bucket.versioned(this.#source)).entry === undefined) return null;
    throw bothChanged(SOURCE_STAYS);
  }

  async #copy(
    entry: StoredEntry,
    version: string,
    mayReplace: boolean,
  ): Promise<{ readonly version: string } | "exists" | "changed"> {
    const copy = ["COPY", this.#source, this.#target, ...(mayReplace ? ["REPLACE"] : [])];
    const others = [{ key: this.#source, entry }];
    const { reply, context } = await this.#bucket.step(this.#target, copy, version, others);
    if (reply === undefined) return "changed";
    return reply === 0 ? "exists" : { version: liveVersion(context) };
  }

  /** This node now has the only copy of the latest writes. Unless the target takes them, they go back to the source. */
  async #rewrite(entry: StoredEntry, copyVersion: string): Promise<void> {
    try {
      if ((await this.#copy(entry, copyVersion, true)) !== "changed") return;
    } catch (thrown) {
      await this.#giveBack(entry);
      throw thrown;
    }
    if (await this.#giveBack(entry)) throw bothChanged(SOURCE_STAYS);
    // Only the target is left to keep the writes that the source has acknowledged.
    await this.#copy(entry, ANY_VERSION, true);
    throw bothChanged("the source has replaced those changes of the target, and exists anew");
  }

  /** False where another client has created the source again. */
  async #giveBack(entry: StoredEntry): Promise<boolean> {
    const copy = ["COPY", this.#target, this.#source];
    const others = [{ key: this.#target, entry }];
    return (await this.#bucket.step(this.#source, copy, ANY_VERSION, others)).reply === 1;
  }

  /**
   * Restores the value that the copy replaced, unless another client has written the target since.
   * Returns the reply.
   */
  async #undo(before: StoredEntry | undefined, version: string): Promise<CommandError> {
    const isPlain = before?.large === undefined && (before?.traits?.form ?? "plain") === "plain";
    const isUndone = version !== ANY_VERSION && isPlain && (await this.#putBack(before, version));
    return new CommandError(
      isUndone ? NO_SUCH_KEY : `${NO_SUCH_KEY} any more; its last value has replaced the target`,
    );
  }

  /**
   * False where another client has written the target since, and the value that the copy replaced
   * is lost.
   */
  async #putBack(before: StoredEntry | undefined, version: string): Promise<boolean> {
    if (before !== undefined) return (await this.#copy(before, version, true)) !== "changed";
    await this.#bucket.step(this.#target, ["DEL", this.#target], version, []);
    return true;
  }
}

function bothChanged(outcome: string): HutchError {
  return new HutchError(
    "write-indeterminate",
    `Cannot finish the rename: other clients have changed both keys meanwhile; ${outcome}; ` +
      "read both keys, and rename only to a key that no other client writes",
  );
}
