/**
 * Persists the fact that this node has lost data. The next process would otherwise report the lost keys as absent.
 *
 *   details    in the store: since when the node has held its partitions, and for which nodes hints may be lost
 *   mark       in the data directory, until the store has the details. A start in between treats the directory as a
 *              copy, and compares all data before it serves
 *
 * A full disk may reject the mark too. It is then saved with the next write to the directory: the new incarnation
 * before the next client write, or the clean shutdown.
 */
import { messageOf } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Logger } from "../../../ports/logger.ts";
import type { NodeDirectory } from "./node-config.ts";

const RETRY_MS = 5000;

export interface Detail {
  /** Settles when all details are on disk. Rejects if the disk refuses them, and the next call then tries again. */
  saved(): Promise<void>;
}

export class Amnesia {
  private readonly directory: NodeDirectory;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly hasCaughtUp: () => boolean;
  private readonly unsaved = new Set<Detail>();
  private timer: Timer | undefined;
  private isClosed = false;

  constructor(directory: NodeDirectory, clock: Clock, logger: Logger, hasCaughtUp: () => boolean) {
    this.hasCaughtUp = hasCaughtUp;
    this.directory = directory;
    this.clock = clock;
    this.logger = logger;
  }

  /** Records that `detail` has changes that may not be on disk. */
  note(detail: Detail): void {
    this.unsaved.add(detail);
    // Otherwise it waits for the retry timer, so that a full disk is not tried constantly.
    if (this.timer === undefined) void this.save(detail);
  }

  /** Like `note`, but tries at once in any case. */
  begin(detail: Detail): void {
    this.unsaved.add(detail);
    void this.save(detail);
  }

  private async save(detail: Detail): Promise<void> {
    try {
      await detail.saved();
      this.unsaved.delete(detail);
      this.settle();
    } catch (thrown) {
      this.unsaved.add(detail);
      this.logger.warn("forgetting_not_saved", { reason: messageOf(thrown) });
      this.markCopy();
      if (!this.isClosed) this.timer ??= this.clock.after(RETRY_MS, () => void this.saveAll());
    }
  }

  /** Makes each start treat the directory as a copy, until `settle`. */
  markCopy(): void {
    try {
      this.directory.forget();
    } catch (thrown) {
      this.logger.warn("copy_not_marked", { reason: messageOf(thrown) });
    }
  }

  private async saveAll(): Promise<void> {
    this.timer = undefined;
    await Promise.all([...this.unsaved].map((detail) => this.save(detail)));
  }

  /** To be called whenever the node has caught up. */
  settle(): void {
    if (this.unsaved.size === 0 && this.hasCaughtUp()) this.directory.settle();
  }

  /** Tries once more. The mark covers the details that the disk still refuses. */
  close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    return this.saveAll();
  }
}
