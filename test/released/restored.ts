/** Restores the backup of a release with the current `hutch snapshot restore`. */
import { cpSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hutch, type NodeProcess, withDirectory, withNode } from "../harness/node-process.ts";

/** No release writes a file with this suffix. */
const COMPRESSED = ".kept-gz";
const PLAIN_BYTES_MAX = 64 * 1024;
/** The tombstones of the backups are older than the default, and a node sweeps within its first minute. */
const KEEP_TOMBSTONES = ["--gc-delay", "365d"];

/** Runs a `hutch` command against the node, beside the folder `backup`. Throws unless it exits with 0. */
export type Run = (...args: readonly string[]) => Promise<void>;

/** Runs `body` with a new node into which the backup has been restored. `directory` holds a copy of `backup`. */
export function withRestoredBackup(
  release: string,
  body: (node: NodeProcess, run: Run, directory: string) => Promise<void>,
): Promise<void> {
  return withDirectory((directory) =>
    withNode(async (node) => {
      // An import saves its progress beside the file, so the commands work on a copy.
      cpSync(join(release, "backup"), join(directory, "backup"), { recursive: true });
      expandLargeFiles(join(directory, "backup"));
      const run: Run = async (...args) => {
        const { exitCode, stderr } = await hutch([...args, "--url", node.url], { directory });
        if (exitCode !== 0) throw new Error(`hutch ${args.join(" ")}: ${exitCode}\n${stderr}`);
      };
      await run("snapshot", "restore", "backup", "--yes");
      await body(node, run, directory);
    }, KEEP_TOMBSTONES),
  );
}

/** A backup holds its large values as they are, which would be megabytes of filler in the repository. */
export function compressLargeFiles(backup: string): void {
  for (const path of filesIn(backup, "**")) {
    if (statSync(path).size <= PLAIN_BYTES_MAX) continue;
    writeFileSync(path + COMPRESSED, Bun.gzipSync(readFileSync(path)));
    rmSync(path);
  }
}

function expandLargeFiles(backup: string): void {
  for (const path of filesIn(backup, `**/*${COMPRESSED}`)) {
    writeFileSync(path.slice(0, -COMPRESSED.length), Bun.gunzipSync(readFileSync(path)));
    rmSync(path);
  }
}

function filesIn(directory: string, pattern: string): string[] {
  return [...new Bun.Glob(pattern).scanSync({ cwd: directory, absolute: true })];
}
