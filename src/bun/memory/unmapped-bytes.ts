/** The memory of this process that the kernel cannot reclaim: RssAnon, RssShmem and VmPTE of /proc/self/status. */
import { attempt } from "../../base/errors.ts";
import { textOf } from "./control-group.ts";

const ANONYMOUS = /RssAnon:\s+(\d+) kB/;
const SHARED = /RssShmem:\s+(\d+) kB/;
const PAGE_TABLES = /VmPTE:\s+(\d+) kB/;

/**
 * Resident bytes that are not pages of files; `undefined` where they cannot be learnt just now (no descriptor is left).
 * A system that does not tell them apart, such as gVisor or macOS, gives the whole resident size.
 */
export function unmappedBytes(status: string = textOf("/proc/self/status")): number | undefined {
  const bytesOf = (line: RegExp): number => Number(line.exec(status)?.[1] ?? 0) * 1024;
  if (ANONYMOUS.test(status)) return bytesOf(ANONYMOUS) + bytesOf(SHARED);
  return attempt(Error, () => process.memoryUsage.rss());
}

/** The kernel's page tables for this process; 0 where the system does not tell, or no descriptor is left. */
export function pageTableBytes(): number {
  return Number(PAGE_TABLES.exec(textOf("/proc/self/status"))?.[1] ?? 0) * 1024;
}
