/** A contestant begins with its files in the page cache, as far as they fit. */
import { open } from "node:fs/promises";
import { MIB } from "../depth/limits.ts";
import { filesIn } from "../depth/server-process.ts";

/** Reads every file, and syncs it so that its write-back does not fall into the run. No server may be running on it. */
export async function warmPageCache(directories: readonly string[]): Promise<void> {
  const buffer = Buffer.alloc(4 * MIB);
  for (const path of directories.flatMap(filesIn)) {
    await using file = await open(path);
    await file.sync();
    while ((await file.read(buffer, 0, buffer.length)).bytesRead > 0);
  }
}
