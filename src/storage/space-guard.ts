/**
 * Watches the free space of the data directory's file system.
 *
 *   free < reserve / 2              exhausted: nothing is written
 *   free < reserve                  low: deletes only, and repairs down to five eighths of the reserve
 *   free >= 1.5 x reserve           ok again (hysteresis); on a small disk, five eighths of it
 *
 * The reserve is the space that flush and compaction may still use, so that the store can always shrink again. It
 * replaces a ballast file (docs/internals/decisions/storage.md#disk-reserve), and never exceeds half of the disk.
 */
import { attempt } from "../base/errors.ts";
import { formatBytes } from "../base/text/rounded.ts";
import type { Timer } from "../ports/clock.ts";
import { DiskError } from "../ports/disk.ts";
import type { StoreOptions } from "./options.ts";
import { keepSpareRoom, useSpareRoom } from "./spare-room.ts";
import type { StorePorts } from "./store-ports.ts";

const CHECK_INTERVAL_MS = 1000;
const DISK_SHARE = 0.05;
/** The share of the reserve that repairs leave to the writes that matter more. */
const FLOOR_SHARES = { "expiring-repair": 3 / 4, repair: 5 / 8 } as const;
/** Near the reserve, the free space is checked whenever this share of it has been written. */
const CHECK_EVERY_SHARE = 1 / 32;

/** `chunk` is a put of a part of a large value, and a repair is a put for which garbage collection waits. */
export type WritePurpose = "put" | "delete" | "chunk" | keyof typeof FLOOR_SHARES;

export class SpaceGuard {
  state: "ok" | "low" | "exhausted" = "ok";
  freeBytes = 0;
  totalBytes = 0;
  private readonly ports: StorePorts;
  private readonly options: StoreOptions;
  private hasSpareRoom = false;
  private timer: Timer | undefined;
  private bytesUntilCheck = Infinity;

  constructor(ports: StorePorts, options: StoreOptions) {
    this.ports = ports;
    this.options = options;
  }

  /** A description of why writes are refused; "" if there is enough disk space. */
  get shortage(): string {
    if (this.state === "ok") return "";
    const enough = enoughBytes(reserveBytes(this.options, this.totalBytes), this.totalBytes);
    const deletes = this.state === "exhausted" ? "; deletes are refused too" : "";
    return `the disk has ${formatBytes(this.freeBytes)} free, want ${formatBytes(enough)} (disk-reserve)${deletes}`;
  }

  hasRoomFor(purpose: WritePurpose): boolean {
    if (this.state !== "low") return this.state === "ok";
    if (purpose === "put" || purpose === "chunk") return false;
    if (purpose === "delete") return true;
    return this.freeBytes >= FLOOR_SHARES[purpose] * reserveBytes(this.options, this.totalBytes);
  }

  /** A burst could use up the whole reserve between two periodic checks. */
  noteWritten(bytes: number): void {
    this.bytesUntilCheck -= bytes;
    if (this.bytesUntilCheck <= 0) this.check();
  }

  /** The free space beyond the reserve. */
  get spareBytes(): number {
    return Math.max(0, this.freeBytes - reserveBytes(this.options, this.totalBytes));
  }

  /** Frees a little space on a disk that has none. If that fails, the caller goes on waiting for space. */
  useSpareRoom(): void {
    attempt(DiskError, () => useSpareRoom(this.ports.disk));
    this.hasSpareRoom = false;
  }

  start(): void {
    this.check();
    this.timer = this.ports.clock.after(CHECK_INTERVAL_MS, () => this.start());
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  /** Checks the free space now, for example after a write has hit a full disk. */
  check(): void {
    // If this call fails, the last state is kept, and the writes themselves will reveal a full disk.
    const space = attempt(DiskError, () => this.ports.disk.space());
    if (space === undefined) return;
    const { freeBytes, totalBytes } = space;
    this.freeBytes = freeBytes;
    this.totalBytes = totalBytes;
    const reserve = reserveBytes(this.options, totalBytes);
    // A byte may be in the log, in a flushed table and in the output of a compaction at once.
    this.bytesUntilCheck = Math.max(reserve * CHECK_EVERY_SHARE, (freeBytes - reserve) / 4);
    const next = nextState(this.state, freeBytes, totalBytes, reserve);
    if (next === "ok" && !this.hasSpareRoom) {
      keepSpareRoom(this.ports.disk, reserve);
      this.hasSpareRoom = true;
    }
    if (next === this.state) return;
    this.state = next;
    this.ports.logger.warn("disk_space", { state: next, freeBytes, totalBytes });
  }
}

type FileSizes = Pick<StoreOptions, "memtableBytes" | "tableBytes">;

/** The disk space that a compaction may need before it frees any. */
export const largestCompactionBytes = ({ tableBytes }: Pick<StoreOptions, "tableBytes">): number =>
  tableBytes * 4;

/** The disk space that flush and compaction need, whatever the size of the disk. */
export const workingSpaceBytes = (sizes: FileSizes): number =>
  2 * sizes.memtableBytes + largestCompactionBytes(sizes);

/** The free bytes that puts must not use. */
export function reserveBytes(options: StoreOptions, totalBytes: number): number {
  const wanted =
    options.diskReserveBytes || Math.max(totalBytes * DISK_SHARE, workingSpaceBytes(options));
  return Math.min(wanted, totalBytes / 2);
}

export function nextState(
  state: SpaceGuard["state"],
  freeBytes: number,
  totalBytes: number,
  reserve: number,
): SpaceGuard["state"] {
  if (freeBytes < reserve / 2) return "exhausted";
  if (freeBytes < reserve) return "low";
  return state === "ok" || freeBytes >= enoughBytes(reserve, totalBytes) ? "ok" : "low";
}

/** The free space at which the state returns to ok. */
const enoughBytes = (reserve: number, totalBytes: number): number =>
  Math.min(reserve * 1.5, totalBytes * 0.625);
