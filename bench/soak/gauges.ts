/**
 * What the servers use, as the kernel reports it. Each size is that of the node which uses the most. Files are listed
 * and measured off the event loop, because the load generator runs on it.
 */
import { readFileSync } from "node:fs";
import { readdir, readlink, stat } from "node:fs/promises";
import { join } from "node:path";
import { MIB } from "../depth/limits.ts";
import type { Servers } from "./servers.ts";
import type { Holdings } from "./results.ts";

const pidsOf = ({ processes, directories }: Servers): number[] =>
  directories.map((_, index) => processes.pid(index));

/** Memory that is not backed by a file. */
export function anonymousMib(servers: Servers): number {
  const sizes = pidsOf(servers).map((pid) => {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    return numberIn(status, "RssAnon") + numberIn(status, "RssShmem");
  });
  return Math.round(Math.max(...sizes) / 1024);
}

/** What all servers together have fetched from the disk, which shows whether the page cache was warm. */
export function diskReadMib(servers: Servers): number {
  const counts = pidsOf(servers).map((pid) =>
    numberIn(readFileSync(`/proc/${pid}/io`, "utf8"), "read_bytes"),
  );
  return sum(counts) / MIB;
}

export async function holdingsOf(servers: Servers): Promise<Holdings> {
  let [descriptors, diskBytes] = [0, 0];
  for (const [index, pid] of pidsOf(servers).entries()) {
    const links = await pathsIn(`/proc/${pid}/fd`, false);
    let bytes = 0;
    for (const file of await pathsIn(servers.directories[index]!, true))
      bytes += await sizeOf(file);
    for (const link of links)
      if ((await unlessGone(readlink(link)))?.endsWith(" (deleted)") === true)
        bytes += await sizeOf(link);
    descriptors = Math.max(descriptors, links.length);
    diskBytes = Math.max(diskBytes, bytes);
  }
  return { descriptors, diskMib: Math.round(diskBytes / MIB), backlog: await servers.backlog?.() };
}

const sum = (figures: readonly number[]): number =>
  figures.reduce((total, each) => total + each, 0);

function numberIn(text: string, field: string): number {
  const found = new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(text);
  if (found === null) throw new Error(`Cannot read "${field}" of a server: it may have ended`);
  return Number(found[1]);
}

async function pathsIn(directory: string, recursive: boolean): Promise<string[]> {
  return (await readdir(directory, { recursive })).map((name) => join(directory, name));
}

async function sizeOf(path: string): Promise<number> {
  const stats = await unlessGone(stat(path));
  return stats?.isFile() === true ? stats.size : 0;
}

/** A server may remove a file or close a descriptor at any time. */
async function unlessGone<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading;
  } catch (thrown) {
    if (thrown instanceof Error && "code" in thrown && thrown.code === "ENOENT") return undefined;
    throw thrown;
  }
}
