/** Restores the backup of a release with the current `hutch snapshot restore`. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { hutch, type NodeProcess, withDirectory, withNode } from "../e2e/node-process.ts";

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
      const run: Run = async (...args) => {
        const { exitCode, stderr } = await hutch([...args, "--url", node.url], { directory });
        if (exitCode !== 0) throw new Error(`hutch ${args.join(" ")}: ${exitCode}\n${stderr}`);
      };
      await run("snapshot", "restore", "backup", "--yes");
      await body(node, run, directory);
    }),
  );
}
