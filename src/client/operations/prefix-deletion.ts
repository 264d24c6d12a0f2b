/** A deletion by prefix, which runs as a job on a node: the requests that begin, follow and cancel it. */

import { HutchError } from "../../base/errors.ts";
import type { Calls } from "./calls.ts";
import { sleep } from "../platform/platform.ts";
import { readJson } from "../wire/readings.ts";
import { RequestError } from "../values/errors.ts";
import { RANGE_OPTIONS } from "../values/known-options.ts";
import type { CallOptions } from "../values/types.ts";
import { bucketPath } from "../wire/wire.ts";

const POLL_MS_MIN = 20;
const POLL_MS_MAX = 1000;
/** An error names this many members. */
const NAMES_MAX = 4;

/** A key that is not UTF-8 comes as base64url. */
export interface NamedKey {
  readonly key?: string;
  readonly keyB64?: string;
}

export interface DeletionPreview {
  readonly count: number;
  /** If false, there may be more keys than `count`. */
  readonly exact: boolean;
  readonly sample: readonly NamedKey[];
}

export interface DeletionStatus {
  readonly id: string;
  /** A `waiting` job has deleted the keys that it could list, and passes again by itself. */
  readonly state: "running" | "waiting" | "done" | "failed" | "cancelled";
  /** The members that a waiting job has to hear from, because they may hold hints for its keys. */
  readonly waitingFor?: readonly string[];
  readonly deleted: number;
  /** Keys that were written after the start. */
  readonly kept: number;
  readonly failed: number;
  /** The first keys that could not be deleted. */
  readonly failedKeys: readonly NamedKey[];
  readonly problem: string;
}

export interface DeletePrefixOptions extends Pick<CallOptions, "signal" | "timeoutMs"> {
  /** Has to be true for the empty prefix, which deletes all keys. */
  readonly all?: boolean | undefined;
}

export class PrefixDeletion {
  declare readonly id: string;
  readonly #calls: Calls;
  readonly #path: string;

  constructor(calls: Calls, bucket: string, id: string) {
    this.id = id;
    this.#calls = calls;
    this.#path = `${bucketPath("deletions", bucket)}/${encodeURIComponent(id)}`;
  }

  status(options: CallOptions = {}): Promise<DeletionStatus> {
    return this.#ask("GET", options);
  }

  /** Resolves when the job deletes no more. Deleted keys stay deleted. */
  cancel(options: CallOptions = {}): Promise<DeletionStatus> {
    return this.#ask("DELETE", options);
  }

  /**
   * Waits for the job's first pass. The job goes on if `signal` aborts or a request fails, and this
   * method may then be called again.
   *
   * @throws HutchError `unavailable` if the job has failed, was cancelled, or is `waiting`
   */
  async done(options: CallOptions = {}): Promise<DeletionStatus> {
    for (let pauseMs = POLL_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, POLL_MS_MAX)) {
      const status = await this.status(options);
      if (status.state === "done") return status;
      if (status.state !== "running") throw unfinished(status);
      await sleep(this.#calls.platform, pauseMs, options.signal);
    }
  }

  async #ask(method: "GET" | "DELETE", options: CallOptions): Promise<DeletionStatus> {
    // Both requests may be repeated, and the node responds to both with the job.
    const status = await this.#calls.any({ method, path: this.#path }, false, options, readJson);
    if ((status as DeletionStatus).state !== "running") this.#calls.written();
    return status as DeletionStatus;
  }
}

export async function deleteByPrefix(
  calls: Calls,
  bucket: string,
  prefix: string,
  options: DeletePrefixOptions & { readonly dryRun?: boolean | undefined },
): Promise<PrefixDeletion | DeletionPreview> {
  refuseRange(prefix, { ...options });
  const isDryRun = !!options.dryRun;
  const all = options.all === true ? 1 : undefined;
  const query = { prefix, all, "dry-run": isDryRun ? 1 : undefined };
  const request = { method: "POST", path: bucketPath("deletions", bucket), query } as const;
  if (!isDryRun)
    for (const place of calls.unwritten.keys())
      if (place.startsWith(`${bucket}/${prefix ?? ""}`)) calls.written(place);
  const answer = await calls.with({ kind: "job" }).any(request, !isDryRun, options, readJson);
  // The route responds with these two shapes.
  if (isDryRun) return answer as DeletionPreview;
  return new PrefixDeletion(calls, bucket, (answer as DeletionStatus).id);
}

/** The options of a listing may select fewer keys than the job would delete. */
function refuseRange(prefix: string, options: Readonly<Record<string, unknown>>): void {
  const hasOtherPrefix = (options["prefix"] ?? prefix) !== prefix;
  const name = hasOtherPrefix
    ? "prefix"
    : RANGE_OPTIONS.find((each) => (options[each] ?? "") !== "");
  if (name === undefined) return;
  throw new RequestError(
    "bad-request",
    `Cannot delete by prefix with the option "${name}": a job deletes the whole prefix; ` +
      "list the range with keys(), and delete its keys with batch()",
  );
}

/** The error for a job that may have left keys. */
export function unfinished(status: DeletionStatus): HutchError {
  const { id, state, deleted, failed, problem, waitingFor = [] } = status;
  if (state === "waiting") {
    const more = waitingFor.length > NAMES_MAX ? " and others" : "";
    const names = `${waitingFor.slice(0, NAMES_MAX).join(", ")}${more}`;
    const what = names === "" ? "it is passing again" : `hints on ${names} may bring back more`;
    return new HutchError(
      "unavailable",
      `Cannot finish the deletion "${id}" yet: ${deleted} keys are deleted, and ${what}; ` +
        "the job goes on by itself, so do not start a new one",
    );
  }
  const how = state === "failed" ? `${failed} keys failed (${problem})` : "it was cancelled";
  return new HutchError(
    "unavailable",
    `Cannot finish the deletion "${id}": ${deleted} keys are deleted, ${how}, and more may be left; start a new one`,
  );
}
