/**
 * `RENAME` and `RENAMENX`. The two keys may be on different nodes, so there are up to three steps:
 *
 *   1  copy the source to the target, unless the target has changed since before the source was read
 *   2  delete the source, in one step that replies with what it held
 *   3  where that is not the copy, write the target again; where another client took the source first, undo the copy
 *
 * Invariants: the source is deleted only when the target has a copy, and every write that the source has acknowledged
 * is in the target when `RENAME` replies. Of two clients that rename one key, one gets `no such key`.
 */
import { ANY_VERSION, TAKE, liveVersion } from "./atomic-step.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import { CommandError, OK, type Reply } from "./reply.ts";
import type { StoredEntry } from "./values/stored-entry.ts";
import { takenEntry } from "./values/taken-entry.ts";

/** How often the copy finds that the target has changed. The last copy is written regardless. */
const ATTEMPTS_MAX = 4;
const NO_SUCH_KEY = "ERR no such key";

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
      const version = attempt < ATTEMPTS_MAX ? target.version : ANY_VERSION;
      const copy = await this.#copy(source.entry, version, this.#mayReplace);
      if (copy === "exists") return 0;
      if (copy === "changed") continue;
      this.#bucket = bucket.withoutQuota();
      const taken = await this.#bucket.mint([TAKE, this.#source, source.version], [this.#source]);
      // A copy that was written regardless may have replaced more than what was read.
      if (taken === null) throw await this.#undo(target.entry, version && copy.version);
      if (typeof taken === "string") await this.#rewrite(takenEntry(taken));
      return this.#mayReplace ? OK : 1;
    }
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

  /** This node now has the only copy of the latest writes. Where the target fails, they go back to the source. */
  async #rewrite(entry: StoredEntry): Promise<void> {
    try {
      await this.#copy(entry, ANY_VERSION, true);
    } catch (thrown) {
      const others = [{ key: this.#target, entry }];
      await this.#bucket.step(
        this.#source,
        ["COPY", this.#target, this.#source],
        ANY_VERSION,
        others,
      );
      throw thrown;
    }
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
