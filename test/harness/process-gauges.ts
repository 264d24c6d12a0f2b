/**
 * What a server's process uses, as the kernel reports it. Files are listed and measured off the event loop, because the
 * load generator runs on it.
 */
import { readFileSync } from "node:fs";
import { readdir, readlink, stat } from "node:fs/promises";
import { join } from "node:path";

export interface HeldFiles {
  readonly descriptors: number;
  /** Of the data directory, and of deleted files that are still open. */
  readonly diskBytes: number;
}

/** Memory that is not backed by a file. */
export function anonymousMibOf(pid: number): number {
  return Math.round(
    (fieldOf(pid, "status", "RssAnon") + fieldOf(pid, "status", "RssShmem")) / 1024,
  );
}

export async function filesOf(pid: number, directory: string): Promise<HeldFiles> {
  const links = await pathsIn(`/proc/${pid}/fd`, false);
  let diskBytes = 0;
  for (const file of await pathsIn(directory, true)) diskBytes += await sizeOf(file);
  for (const link of links)
    if ((await unlessGone(readlink(link)))?.endsWith(" (deleted)") === true)
      diskBytes += await sizeOf(link);
  return { descriptors: links.length, diskBytes };
}

export function fieldOf(pid: number, file: "status" | "io", field: string): number {
  const text = readFileSync(`/proc/${pid}/${file}`, "utf8");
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
