/** Tells the user of `hutch bench` that its keys go among other data, and how to remove them. */

import { HutchError } from "../../base/errors.ts";
import { KEY_TEXT } from "../../load/protocol.ts";
import type { ListedBucket } from "../../administration/answers.ts";
import { ANSWER_TIMEOUT_MS, connect, connectionFlags } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { asCalled, note, visible } from "../console/terminal.ts";
import type { BenchPlan } from "./bench-plan.ts";

export class BenchKeys {
  readonly #plan: BenchPlan;
  readonly #options: Options;
  readonly #isWriting: boolean;
  #isCache = false;

  constructor(plan: BenchPlan, options: Options) {
    this.#plan = plan;
    this.#options = options;
    this.#isWriting = options["load"] !== false || plan.shares.read !== 1;
  }

  /** It neither asks nor refuses, because scripts repeat runs in one bucket. */
  async warnOfData(): Promise<void> {
    const state = this.#isWriting ? await this.#stateOfBucket() : "";
    if (state === "") return;
    const { bucket, keyCount, shares } = this.#plan;
    const end = shares.insert ? "upwards" : `to ${keyText(keyCount - 1)}`;
    note(
      `hutch: warning: bucket "${bucket}" ${state}; the benchmark writes the keys ` +
        `from ${KEY_TEXT} ${end}, and overwrites those that exist`,
    );
  }

  /** @param keyMax the highest key that the run has used */
  showRemoval(keyMax: number): void {
    if (!this.#isWriting) return;
    const { bucket, keyCount } = this.#plan;
    const prefix = KEY_TEXT.slice(0, -`${Math.max(keyMax, keyCount - 1)}`.length);
    const [what, keys] = this.#isCache
      ? ["empty the whole cache", "--all"]
      : ["remove them, and any other key with their prefix", `--prefix ${prefix}`];
    note(`the benchmark's keys stay in bucket "${bucket}"; to ${what}:`);
    note(`  ${asCalled(`hutch delete ${bucket} ${keys}`)}${connectionFlags(this.#options)}`);
  }

  /** Returns "" for a bucket without data. */
  async #stateOfBucket(): Promise<string> {
    const { bucket } = this.#plan;
    const client = connect(this.#options, ANSWER_TIMEOUT_MS);
    try {
      // The response comes from our own server, and its OpenAPI document defines the fields.
      this.#isCache = !!((await client.json(`/v1/buckets/${bucket}`)) as ListedBucket).cache;
      if (this.#isCache) return "is a cache, whose other keys may be evicted";
      const { keys, cursor, partial } = await client.list(bucket, { limit: 1 });
      if (keys.length > 0) return "already has keys";
      return cursor || partial ? "may have keys" : "";
    } catch (thrown) {
      // A token may be allowed to write keys that it may not list.
      if (thrown instanceof HutchError) return `may have keys (${visible(thrown.message)})`;
      throw thrown;
    }
  }
}

function keyText(key: number): string {
  return `${key}`.padStart(KEY_TEXT.length, KEY_TEXT);
}
