/**
 * `hutch snapshot save --incremental`, and the service of `--every`. The service saves a full backup in the background,
 * so the previous chain gets its points meanwhile.
 */

import { HutchError } from "../../base/errors.ts";
import { EXIT, exitCodeOf } from "../console/exit-codes.ts";
import { type Options, durationIfGiven } from "../console/option-values.ts";
import { note } from "../console/terminal.ts";
import { ChainKeeper, type FullDue, pause, warn } from "./chain-keeper.ts";
import { openPlace } from "../../backup/places/open-place.ts";

const DAY_MS = 86_400_000;
const EVERY_MS_MIN = 1000;
/** A failed point is tried again after this time, or sooner if points are more frequent. */
const RETRY_MS_MAX = 60_000;
/** The pause after a failed full backup doubles up to this, because each attempt may read all data. */
const FULL_RETRY_MS_MAX = 3_600_000;
/** After a signal, the work in progress has this long to finish. An unfinished point does not count. */
const STOP_MS_MAX = 5000;
const SETUP_EXITS: readonly number[] = [EXIT.usage, EXIT.permission, EXIT.refused];

export async function savePoints(target: string, options: Options): Promise<void> {
  const everyMs = periodIfGiven(options, "every");
  const fullEveryMs = durationIfGiven(options, "fullEvery", 0, 365 * DAY_MS);
  if (everyMs === undefined && options["incremental"] !== true)
    throw new HutchError("usage", "Cannot use --full-every alone: add --every or --incremental");
  const ageMsMax = fullEveryMs ?? (everyMs === undefined ? Infinity : DAY_MS);
  const keeper = new ChainKeeper(openPlace(target), options, ageMsMax, everyMs);
  if (everyMs !== undefined) return new PointService(keeper, everyMs).run();
  const due = await keeper.addPoint();
  if (due !== undefined) await keeper.saveFull(due);
}

/** Reads the time between two points, in ms. */
export function periodIfGiven(options: Options, name: string): number | undefined {
  return durationIfGiven(options, name, EVERY_MS_MIN, DAY_MS);
}

class PointService {
  readonly #keeper: ChainKeeper;
  readonly #everyMs: number;
  readonly #retryMs: number;
  readonly #stopping = new AbortController();
  /** The full backup that is running, with the pause after its failure. It never rejects. */
  #full: Promise<void> | undefined;
  #fullFailures = 0;
  #hasSaved = false;
  #mistake: unknown;

  constructor(keeper: ChainKeeper, everyMs: number) {
    this.#keeper = keeper;
    this.#everyMs = everyMs;
    this.#retryMs = Math.min(everyMs, RETRY_MS_MAX);
  }

  async run(): Promise<void> {
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => this.#stop());
    for (let nextMs = 0; await pause(nextMs - performance.now(), this.#stopping.signal);)
      nextMs = performance.now() + ((await this.#round()) ? this.#everyMs : this.#retryMs);
    await this.#full;
    if (this.#mistake !== undefined) throw this.#mistake;
    note("stopped");
  }

  /** Returns whether a point was saved. */
  async #round(): Promise<boolean> {
    try {
      const due = await this.#keeper.addPoint();
      const isSaved = due === undefined || (due.previous !== undefined && due.gap === undefined);
      this.#hasSaved ||= isSaved;
      if (due !== undefined && !this.#stopping.signal.aborted)
        this.#full ??= this.#saveFull(due).finally(() => (this.#full = undefined));
      return isSaved;
    } catch (error) {
      this.#failed(error);
      return false;
    }
  }

  async #saveFull(due: FullDue): Promise<void> {
    try {
      if (await this.#keeper.isLeftToAnother(due)) return;
      await this.#keeper.saveFull(due);
      this.#hasSaved = true;
      this.#fullFailures = 0;
    } catch (error) {
      this.#failed(error);
      const pauseMs = Math.min(FULL_RETRY_MS_MAX, this.#retryMs * 2 ** this.#fullFailures++);
      await pause(pauseMs, this.#stopping.signal);
    }
  }

  /** A service that has never worked ends at a mistake in its setup. It outlasts every other failure. */
  #failed(error: unknown): void {
    if (this.#hasSaved || !SETUP_EXITS.includes(exitCodeOf(error))) return warn(error);
    this.#mistake = error;
    this.#stopping.abort();
  }

  #stop(): void {
    this.#stopping.abort();
    setTimeout(() => {
      note("stopped; the next run takes up the unfinished work");
      process.exit(EXIT.ok);
    }, STOP_MS_MAX).unref();
  }
}
