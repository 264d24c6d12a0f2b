/** What the servers use. Each size is that of the node which uses the most. */
import { anonymousMibOf, fieldOf, filesOf } from "../../test/harness/process-gauges.ts";
import { MIB } from "../depth/limits.ts";
import type { Servers } from "./servers.ts";
import type { Holdings } from "./results.ts";

const pidsOf = ({ processes, directories }: Servers): number[] =>
  directories.map((_, index) => processes.pid(index));

/** Memory that is not backed by a file. */
export function anonymousMib(servers: Servers): number {
  return Math.max(...pidsOf(servers).map(anonymousMibOf));
}

/** What all servers together have fetched from the disk, which shows whether the page cache was warm. */
export function diskReadMib(servers: Servers): number {
  const counts = pidsOf(servers).map((pid) => fieldOf(pid, "io", "read_bytes"));
  return sum(counts) / MIB;
}

export async function holdingsOf(servers: Servers): Promise<Holdings> {
  let [descriptors, diskBytes] = [0, 0];
  for (const [index, pid] of pidsOf(servers).entries()) {
    const held = await filesOf(pid, servers.directories[index]!);
    descriptors = Math.max(descriptors, held.descriptors);
    diskBytes = Math.max(diskBytes, held.diskBytes);
  }
  return { descriptors, diskMib: Math.round(diskBytes / MIB), backlog: await servers.backlog?.() };
}

const sum = (figures: readonly number[]): number =>
  figures.reduce((total, each) => total + each, 0);
