/**
 * ALIVE records when this node was last alive. A line is appended every ten seconds (more often if `gc-delay` is
 * short) and at a clean stop. The last intact line counts.
 *
 *   line = Unix ms in digits, space, CRC-32 of the digits in eight hex digits, newline
 *
 * After a torn line, the previous one counts, which is ten seconds earlier. A file with `LINES_MAX` lines is replaced.
 * A failed write is skipped. A failed sync stops the node, as everywhere. So does a stuck one, because other work, such
 * as flushes, waits for the disk without a timeout.
 *
 * Before each append, the file must still end with the last line written. Otherwise the data directory was rolled back
 * or removed under this process, and later acknowledged writes could be lost at a restart. So the node stops, and its
 * next start treats the directory as a copy.
 */
import { utf8 } from "../base/bytes.ts";
import { messageOf } from "../base/errors.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { type Disk, DiskError, type DiskFile } from "../ports/disk.ts";
import type { Logger } from "../ports/logger.ts";
import { checksumText } from "./checked-line.ts";
import { markCopied } from "./data-directory.ts";
import { ALIVE_FILE } from "./file-names.ts";
import { replaceFile } from "./file-writer.ts";
import { readWholeFile } from "./log/log-scan.ts";

export const ALIVE_EVERY_MS = 10_000;
/** About 100 KiB, nearly twelve hours. */
const LINES_MAX = 4096;
const INSTANT = /^\d{1,15}$/;
const LINE_BYTES_MAX = 15 + 1 + 8 + 1;

/** Unix ms; `undefined` if it was never recorded, and 0 if it is unreadable. */
export function lastAliveMs(disk: Disk): number | undefined {
  if (disk.sizeOf(ALIVE_FILE) < 0) return undefined;
  return lastInstantIn(readWholeFile(disk, ALIVE_FILE));
}

/** Returns 0 if no line is intact. */
function lastInstantIn(bytes: Uint8Array): number {
  // One character per byte, because a power loss may have left anything after the last intact line.
  const lines = new TextDecoder("latin1").decode(bytes).split("\n");
  for (const line of lines.reverse()) {
    const [digits = "", checksum] = line.split(" ");
    if (checksum === checksumText(digits) && INSTANT.test(digits)) return Number(digits);
  }
  return 0;
}

/** Records that this node is alive, from `start` to `stop`. */
export class AliveMark {
  private readonly disk: Disk;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly everyMs: number;
  private readonly syncStuckMs: number;
  private file: DiskFile | undefined;
  private lineCount = 0;
  /** The time in the last line of `file`. */
  private lastMs = 0;
  private timer: Timer | undefined;
  private syncing: Promise<void> | undefined;
  /** Marks that were due during that sync. */
  private missedCount = 0;
  private isStarted = false;

  constructor(
    disk: Disk,
    clock: Clock,
    logger: Logger,
    everyMs = ALIVE_EVERY_MS,
    syncStuckMs = Infinity,
  ) {
    this.disk = disk;
    this.clock = clock;
    this.logger = logger;
    this.everyMs = everyMs;
    this.syncStuckMs = syncStuckMs;
  }

  start(): void {
    this.isStarted = true;
    this.beat();
  }

  private beat(): void {
    if (!this.check()) return;
    this.mark();
    this.timer = this.clock.after(this.everyMs, () => this.beat());
  }

  /** Returns false, and gives up the disk, if the files are not as this process left them. */
  check(): boolean {
    if (this.file === undefined || this.isAsLeft()) return true;
    try {
      markCopied(this.disk);
    } catch (thrown) {
      this.logger.warn("copy_not_marked", { reason: messageOf(thrown) });
    }
    const reason =
      "the data directory was removed or rolled back to an earlier state while the node was running";
    this.disk.trust.lose(new DiskError("io", ALIVE_FILE, reason));
    return false;
  }

  /** Opens the file by name, because the open one may have been unlinked. An unreadable file counts as unchanged. */
  private isAsLeft(): boolean {
    let found: DiskFile | undefined;
    try {
      found = this.disk.open(ALIVE_FILE, "read");
      const end = new Uint8Array(LINE_BYTES_MAX);
      const count = found.read(end, Math.max(0, found.size() - end.length));
      const lastMs = lastInstantIn(end.subarray(0, count));
      return lastMs === 0 || lastMs === this.lastMs;
    } catch (thrown) {
      if (!(thrown instanceof DiskError)) throw thrown;
      return thrown.kind !== "not-found";
    } finally {
      found?.close();
    }
  }

  private mark(): void {
    if (this.syncing !== undefined) return this.miss();
    try {
      if (this.file === undefined || this.lineCount >= LINES_MAX) this.replace();
      else this.append(this.file);
    } catch (thrown) {
      this.fail(thrown);
    }
  }

  /** Detects a stuck sync as the write-ahead log does (`lookForStuck`), which is sooner if it is waiting too. */
  private miss(): void {
    this.missedCount++;
    if (this.missedCount * this.everyMs <= this.syncStuckMs) return;
    const reason = `Cannot sync "${ALIVE_FILE}": no response from the disk within ${this.syncStuckMs} ms`;
    this.disk.trust.lose(new DiskError("io", ALIVE_FILE, reason));
  }

  /** Atomically replaces the file with one that has a single line. */
  private replace(): void {
    replaceFile(this.disk, ALIVE_FILE, this.newLine());
    this.disk.syncDirectory("");
    this.file?.close();
    this.file = this.disk.open(ALIVE_FILE, "read-write");
    this.lineCount = 1;
  }

  private append(file: DiskFile): void {
    file.append(this.newLine());
    this.lineCount++;
    this.missedCount = 0;
    this.syncing = file
      .sync()
      .catch((thrown: unknown) => this.fail(thrown))
      .finally(() => (this.syncing = undefined));
  }

  private newLine(): Uint8Array {
    this.lastMs = Math.floor(this.clock.wallMs());
    const digits = String(this.lastMs);
    return utf8(`${digits} ${checksumText(digits)}\n`);
  }

  /** The line may be partly written, so the next mark goes into a new file. */
  private fail(thrown: unknown): void {
    this.logger.warn("alive_not_marked", { reason: messageOf(thrown) });
    const { file } = this;
    this.file = undefined;
    try {
      file?.close();
    } catch (again) {
      this.logger.warn("alive_not_closed", { reason: messageOf(again) });
    }
  }

  /** @param isClean everything else is durable, so a final, exact mark is written */
  async stop(isClean: boolean): Promise<void> {
    this.timer?.cancel();
    if (isClean && this.isStarted) {
      await this.syncing;
      this.mark();
      await this.syncing;
    }
    this.file?.close();
    this.file = undefined;
  }
}
