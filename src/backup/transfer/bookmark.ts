/**
 * Records the progress of a long job in a small file, so that it can resume after an interruption.
 *
 * A bookmark is valid only for its subject. If any part of that has changed, the job does not
 * resume. The file is replaced atomically.
 */

import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { HutchError, messageOf } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { observer } from "../observer/observer.ts";
import { withRetries } from "./with-retries.ts";
import { ask } from "../../administration/answers.ts";

/** An older export or backup starts anew: a nightly run must not pass off the keys of last night as its own. */
export const RESUMED_AGE_MS_MAX = 20 * 3_600_000;

/** Everything that the job depends on. It is compared as a string, so the order of the names counts. */
export type Subject = Readonly<Record<string, string | number>>;

export class Bookmark {
  readonly #path: string;
  readonly #subject: Subject;
  /** The reason why no position is saved; "" if it is. */
  #whyNone = "";
  #isSaid = false;

  /** @param subject the subject, or the reason why the job cannot resume, which is reported once */
  constructor(path: string, subject: Subject | string) {
    this.#path = path;
    this.#subject = typeof subject === "string" ? {} : subject;
    if (typeof subject === "string") this.#whyNone = subject;
  }

  get isKept(): boolean {
    return this.#whyNone === "";
  }

  /**
   * Returns the position saved for this subject, or `undefined`.
   *
   * @param names only these parts of the subject have to be the same
   */
  load(names?: string[]): unknown {
    if (!this.isKept) return undefined;
    try {
      const { subject, place } = JSON.parse(readFileSync(this.#path, "utf8"));
      return JSON.stringify(subject, names) === JSON.stringify(this.#subject, names)
        ? place
        : undefined;
    } catch {
      // There is none, or one that cannot be read: the work begins anew.
      return undefined;
    }
  }

  /** The work goes on where nothing can be saved. */
  save(place: unknown): void {
    if (this.isKept) this.#write(`${JSON.stringify({ subject: this.#subject, place })}\n`);
    if (this.isKept || this.#isSaid) return;
    observer.note(`an interrupted run cannot be resumed: ${this.#whyNone}`);
    this.#isSaid = true;
  }

  #write(text: string): void {
    try {
      writeFileSync(`${this.#path}.tmp`, text, { mode: 0o600 });
      renameSync(`${this.#path}.tmp`, this.#path);
    } catch (error) {
      this.#whyNone = messageOf(error);
    }
  }

  remove(): void {
    if (this.isKept) rmSync(this.#path, { force: true });
  }
}

/**
 * Returns the subject for `work` in the responding cluster, or the reason why that cluster cannot
 * be identified.
 */
export async function subjectIn(client: Client, work: Subject): Promise<Subject | string> {
  try {
    const { id } = await withRetries(() => ask(client, "/v1/cluster"));
    return { ...work, cluster: id };
  } catch (error) {
    if (!(error instanceof HutchError) || error.code !== "forbidden") throw error;
    return "the token may not ask which cluster this is";
  }
}
