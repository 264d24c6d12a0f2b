/**
 * Detects when the process is close to its memory limit.
 *
 * Once a second it compares the memory that the process holds besides mapped files (RssAnon and
 * RssShmem of /proc/self/status), which the kernel cannot reclaim, with four fifths of the limit.
 * The limit is the operator's, else that of the control groups, else the machine's memory.
 *
 * The page tables of mapped files count against the same mark, but never refuse a request: the maps give way instead
 * (`map-allowance.ts`).
 */
import { totalmem } from "node:os";
import { controlGroupLimit } from "./control-group.ts";
import { GarbageCollector } from "./garbage-collector.ts";
import { MapAllowance } from "./map-allowance.ts";
import { pageTableBytes, unmappedBytes } from "./unmapped-bytes.ts";
import type { MemoryShortage } from "../../ports/memory.ts";

const CHECK_INTERVAL_MS = 1000;
const SHARE = 0.8;
/** A refused client retries at once, and a garbage collection takes about 20 ms. */
const COLLECT_AGAIN_MS = 200;
const COLLECT_SHARE = 1 / 16;
/** The memory is short if it lacks the room that a write of 1 MiB reserves (`http/request/body-room.ts`). */
const WRITE_BYTES = 5 * 1024 * 1024;
/** A shortage is reported after this many checks in a row, so that a burst of requests is none. */
const LASTING_CHECKS = 3;
/** More than a process can take from the kernel, which clears each page: that would be 32 GiB a second. */
const GROWTH_BYTES_PER_MS_MAX = 32 * 1024 * 1024;

/** The memory for all processes: the limit of the control group, or the machine's memory. */
export function machineMemory(): number {
  return Math.min(controlGroupLimit(), totalmem());
}

export class MemoryGuard {
  /** New bodies are refused while it is true. */
  isOver = false;
  /** The memory without mapped files, at the last check. */
  heldBytes = 0;
  readonly limitBytes: number;
  /** When garbage was collected for a body last, and the memory held then. */
  #collectedMs = -Infinity;
  #collectedBytes = 0;
  /** When a request last had the memory measured, and the result. */
  #measuredMs = -Infinity;
  #measuredBytes = 0;
  /** When a request last asked for relief, ahead of the next check. */
  #earlyCheckMs = -Infinity;
  #shortChecks = 0;
  readonly #garbage = GarbageCollector.start().old;
  readonly #releases: (() => void)[] = [];
  readonly #maps: MapAllowance;
  readonly #mapLimiters: ((mappedBytesMax: number) => void)[] = [];

  /** @param limitBytes 0 for the limit of the control group or the machine */
  constructor(limitBytes: number) {
    this.limitBytes = limitBytes || machineMemory();
    this.#maps = new MapAllowance(this.limitBytes, this.limitBytes * SHARE);
    this.check();
    setInterval(() => this.check(), CHECK_INTERVAL_MS).unref();
  }

  get shortage(): MemoryShortage | undefined {
    const { heldBytes, limitBytes } = this;
    return this.#shortChecks >= LASTING_CHECKS ? { heldBytes, limitBytes } : undefined;
  }

  onShortage(release: () => void): void {
    this.#releases.push(release);
  }

  onMapLimit(limit: (mappedBytesMax: number) => void): void {
    this.#mapLimiters.push(limit);
  }

  noteFreed(bytes: number): void {
    this.#garbage.noteFreed(bytes);
  }

  noteCarried(bytes: number): void {
    GarbageCollector.start().noteCarried(bytes);
  }

  /** A measurement costs as much as a whole read, so it is left out until the room could have been used up. */
  hasRoomFor(bytes: number): boolean {
    const mostBytes = this.limitBytes * SHARE - bytes;
    const nowMs = performance.now();
    const grownBytesMax = (nowMs - this.#measuredMs) * GROWTH_BYTES_PER_MS_MAX;
    if (this.#measuredBytes + grownBytesMax <= mostBytes) return true;
    const heldBytes = unmappedBytes();
    if (heldBytes === undefined) return mostBytes >= 0;
    [this.#measuredMs, this.#measuredBytes] = [nowMs, heldBytes];
    if (heldBytes <= mostBytes) return true;
    const isLate = nowMs - this.#collectedMs >= COLLECT_AGAIN_MS;
    // The bodies of refused requests are garbage, too, and may come by the hundred.
    const hasGrown = heldBytes - this.#collectedBytes >= this.limitBytes * COLLECT_SHARE;
    if (!isLate && !hasGrown) return false;
    this.#garbage.collect();
    this.#collectedMs = performance.now();
    this.#collectedBytes = unmappedBytes() ?? 0;
    return this.#collectedBytes <= mostBytes;
  }

  makeRoomFor(bytes: number): boolean {
    if (this.hasRoomFor(bytes)) return true;
    if (performance.now() - this.#earlyCheckMs < CHECK_INTERVAL_MS) return false;
    this.#earlyCheckMs = performance.now();
    this.#heldAfterRelief();
    return this.hasRoomFor(bytes);
  }

  check(): void {
    const bytes = this.#heldAfterRelief();
    if (bytes === undefined) return;
    this.heldBytes = bytes;
    this.#shortChecks = this.#isShort(bytes) ? this.#shortChecks + 1 : 0;
    this.isOver = bytes > this.limitBytes * SHARE;
    if (this.#mapLimiters.length > 0) this.#limitMaps();
  }

  #limitMaps(): void {
    const isLowered = this.#maps.check(this.heldBytes, pageTableBytes());
    const { mappedBytesMax } = this.#maps;
    if (mappedBytesMax === Infinity) return;
    for (const limit of this.#mapLimiters) limit(mappedBytesMax);
    // A map ends only as garbage, and this stack may still refer to some.
    if (isLowered) setImmediate(() => this.#garbage.collect());
  }

  #isShort(heldBytes: number): boolean {
    return heldBytes > this.limitBytes * SHARE - WRITE_BYTES;
  }

  /** In a shortage, garbage is collected, and if that leaves little room, the caches give way. */
  #heldAfterRelief(): number | undefined {
    const bytes = unmappedBytes();
    if (bytes === undefined || !this.#isShort(bytes)) return bytes;
    // A node that refuses work allocates little, and then nothing is collected by itself.
    this.#garbage.collect();
    // With less room than the garbage between two collections takes, requests would be refused now and then.
    if ((unmappedBytes() ?? 0) > this.limitBytes * (SHARE - COLLECT_SHARE)) {
      for (const release of this.#releases) release();
      this.#garbage.collect();
    }
    return unmappedBytes();
  }
}
