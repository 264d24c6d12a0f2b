/** The parameters of simulated disks. */
import { Prng } from "../base/prng.ts";
import type { DiskFaults } from "../simulated-world/disk-faults.ts";
import type { ColdDisk } from "../simulated-world/page-cache.ts";
import type { SimDisk } from "../simulated-world/disk.ts";

export const SYNC_DELAY_MS = { min: 0.1, max: 2 };
export const ROOMY_BYTES = 2 ** 40;

const COLD_DISK: ColdDisk = { fetchMs: { min: 0.1, max: 4 }, keptMs: { min: 5, max: 200 } };
const COLD_CHANCE = 1 / 3;

/** In some runs the tables do not fit into memory; the seed decides. */
export function drawColdDisks(seed: string): { readonly cold?: ColdDisk } {
  return new Prng(`cold/${seed}`).chance(COLD_CHANCE) ? { cold: COLD_DISK } : {};
}

/** Shrinks the disk for good, so that it has `freeBytes` left. It gets more only when its node frees space. */
export function leaveFree(disk: SimDisk, freeBytes: number): void {
  disk.faults.quotaBytes = disk.image.usedBytes() + Math.floor(freeBytes);
}

/** The disk is full or out of file descriptors, so a node may fail to start on it. */
export function isStarved({ quotaBytes, openFilesMax }: DiskFaults): boolean {
  return quotaBytes < ROOMY_BYTES || openFilesMax < Infinity;
}
