/**
 * Detects when the process is close to its memory limit.
 *
 * Once a second it compares the memory that the process holds besides mapped files (RssAnon and
 * RssShmem of /proc/self/status), which the kernel cannot reclaim, with four fifths of the limit.
 * The limit is the operator's, else that of the control groups, else the machine's memory.
 */
import { totalmem } from "node:os";
import { attempt } from "../base/errors.ts";
import { controlGroupLimit, textOf } from "./control-group.ts";

const CHECK_INTERVAL_MS = 1000;
const SHARE = 0.8;
/** A refused client retries at once, and a garbage collection takes about 20 ms. */
const COLLECT_AGAIN_MS = 200;
const COLLECT_SHARE = 1 / 16;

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

  /** @param limitBytes 0 for the limit of the control group or the machine */
  constructor(limitBytes: number) {
    this.limitBytes = limitBytes || machineMemory();
    this.check();
    setInterval(() => this.check(), CHECK_INTERVAL_MS).unref();
  }

  hasRoomFor(bytes: number): boolean {
    const mostBytes = this.limitBytes * SHARE - bytes;
    const heldBytes = unmappedBytes() ?? 0;
    if (heldBytes <= mostBytes) return true;
    const isLate = performance.now() - this.#collectedMs >= COLLECT_AGAIN_MS;
    // The bodies of refused requests are garbage, too, and may come by the hundred.
    const hasGrown = heldBytes - this.#collectedBytes >= this.limitBytes * COLLECT_SHARE;
    if (!isLate && !hasGrown) return false;
    Bun.gc(true);
    this.#collectedMs = performance.now();
    this.#collectedBytes = unmappedBytes() ?? 0;
    return this.#collectedBytes <= mostBytes;
  }

  check(): void {
    let bytes = unmappedBytes();
    // It may be garbage: a node that refuses work allocates little, and then nothing is collected by itself.
    if (bytes !== undefined && bytes > this.limitBytes * SHARE) {
      Bun.gc(true);
      bytes = unmappedBytes();
    }
    if (bytes === undefined) return;
    this.heldBytes = bytes;
    this.isOver = bytes > this.limitBytes * SHARE;
  }
}

/**
 * Resident bytes that are not pages of files; `undefined` where they cannot be learnt just now (no descriptor is left).
 */
export function unmappedBytes(): number | undefined {
  const status = textOf("/proc/self/status");
  const bytesOf = (name: string): number =>
    Number(new RegExp(`${name}:\\s+(\\d+) kB`).exec(status)?.[1] ?? 0) * 1024;
  if (status !== "") return bytesOf("RssAnon") + bytesOf("RssShmem");
  return attempt(Error, () => process.memoryUsage.rss());
}
