/** Fail-stop: an error in a store's background work becomes a `HutchError` with the right exit code. */
import { HutchError, messageOf } from "../base/errors.ts";
import { DiskError } from "../ports/disk.ts";
import type { Logger } from "../ports/logger.ts";

/** A store whose disk has failed stops for good, and all its parts are notified here. */
export class FailStop {
  /** Set once. */
  failure: HutchError | undefined;
  /** Background work may be interrupted now, and its errors do not fail the store. */
  isClosing = false;
  isClosed = false;
  private readonly logger: Logger;
  private readonly listeners: ((failure: HutchError) => void)[] = [];

  constructor(logger: Logger) {
    this.logger = logger;
  }

  onFailure(listener: (failure: HutchError) => void): void {
    this.listeners.push(listener);
  }

  /** Only the first call counts. */
  fail(error: unknown): void {
    if (this.failure !== undefined || this.isClosed) return;
    const failure = toFailure(error);
    this.failure = failure;
    this.logger.error("store_failed", { code: failure.code, reason: failure.message });
    for (const listener of this.listeners) listener(failure);
  }

  /** Runs background work whose failure stops the store instead of going unnoticed. */
  async supervise(work: Promise<unknown>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!this.isClosing) this.fail(error);
    }
  }

  /** For the error of a write whose caller may survive it (`reading-jobs.ts`). */
  failUnlessPassing(error: unknown): void {
    if (!isPassing(error) && !this.isClosing) this.fail(error);
  }

  refuseStopped(): void {
    const { failure } = this;
    if (failure !== undefined)
      throw new HutchError("unavailable", `Cannot use the store: ${failure.message}`, {
        cause: failure,
      });
    if (this.isClosing)
      throw new HutchError("shutting-down", "Cannot use the store: it is closing");
  }
}

export function toFailure(error: unknown): HutchError {
  if (error instanceof HutchError && error.code !== "data-corrupt") return error;
  return new HutchError(
    "io-error",
    `Cannot keep the store going: ${messageOf(error)}; the node stops`,
    { cause: error },
  );
}

/**
 * Is the error transient? Without disk space or descriptors nothing was done, and a retry may succeed. A failed sync is
 * never transient (`ports/disk.ts`).
 */
export function isPassing(error: unknown): boolean {
  return (
    error instanceof DiskError && (error.kind === "no-space" || error.kind === "too-many-files")
  );
}
