/**
 * Decides whether the late pass of a waiting deletion may delete a key that is older than the job.
 *
 * Such a key has appeared since the first pass. It may come from a hint, and has to go. But an import, a restore and a
 * linked cluster also keep old timestamps, and the key itself does not show its way.
 *
 * Invariant (late pass): it deletes no key that was written, imported or restored after the job began.
 *
 * - A write has a later timestamp than the job, as in the first pass.
 * - An import or a restore is marked on half of the members before it reads or writes a key (`import-marks.ts`). The
 *   pass asks for the marks after it has read the key, and needs responses from *witnesses*: members since the job's
 *   start that have forgotten no mark. They are more than half of the largest size that the cluster can have had, so
 *   one of them has the mark. The job's own node need not have been up.
 * - The deletion replaces only what was read. An import that is marked after the question is concurrent with it.
 * - A linked cluster marks nothing here, so the bucket has no link, and has had the same properties throughout.
 *
 * In doubt the job fails, and keeps the key. A pass that finds no old key asks nothing, and an import does not fail it.
 */
import { HutchError } from "../../../base/errors.ts";
import type { DeletionWait, PrefixDeletion } from "../../../administration/prefix-deletion.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { ImportMarks } from "../../local/node/import-marks.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

export interface LatePassParts {
  readonly node: NodeWith<"buckets" | "view">;
  readonly marks: ImportMarks;
  readonly exchange: BucketExchange;
}

export type Doubt = "maybe-imported" | "bucket-changed" | "too-few-witnesses";

export class LatePass {
  readonly #parts: LatePassParts;
  readonly #job: PrefixDeletion;
  readonly #wait: DeletionWait;
  #asking: Promise<unknown> = Promise.resolve();
  #next: Promise<Doubt | undefined> | undefined;

  constructor(parts: LatePassParts, job: PrefixDeletion, wait: DeletionWait) {
    this.#parts = parts;
    this.#job = job;
    this.#wait = wait;
  }

  /**
   * The reason to keep a key that was read before this call, if there is one. Concurrent keys share the next question.
   *
   * @throws HutchError `unavailable` while too few witnesses respond
   */
  doubt(): Promise<Doubt | undefined> {
    if (this.#next !== undefined) return this.#next;
    const next = this.#asking.then(() => {
      this.#next = undefined;
      return this.#ask();
    });
    this.#asking = Promise.allSettled([next]);
    return (this.#next = next);
  }

  async #ask(): Promise<Doubt | undefined> {
    const { node, marks, exchange } = this.#parts;
    const { bucket, startHlc } = this.#job;
    const [heard] = await Promise.all([marks.everywhere(bucket), exchange.learnFromAll()]);
    if (heard.values().some(({ untilHlc }) => untilHlc > startHlc)) return "maybe-imported";
    const isLinked = node.buckets.served(bucket).properties.links.length > 0;
    if (isLinked || (node.buckets.entryOf(bucket)?.hlc ?? 0) > startHlc) return "bucket-changed";
    const { planned, state } = node.view;
    const sizeMax = planned.size + state.removed.size - this.#wait.removedCount;
    const witnesses = this.#wait.members.filter(
      (member) => planned.has(member) && (heard.get(member)?.forgottenHlc ?? 0) <= startHlc,
    );
    if (2 * witnesses.length <= sizeMax) return "too-few-witnesses";
    if (2 * witnesses.filter((member) => heard.has(member)).length > sizeMax) return undefined;
    throw new HutchError(
      "unavailable",
      "Cannot tell whether the key was imported since the deletion began: too few members respond",
    );
  }
}
