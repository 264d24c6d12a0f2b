/** A deployment removes the folder from which a running node was started. */
// Needs real time.
import { expect, test } from "bun:test";
import { cpSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { hutch, NodeProcess, withDirectory } from "../../harness/node-process.ts";
import { ROOT } from "../../harness/pages.ts";

const EXECUTABLE = process.env["TESTED_PROGRAM"];

function startFromSource(folder: string, dataDir: string): Promise<NodeProcess> {
  for (const name of ["src", "package.json", "tsconfig.json"])
    cpSync(join(ROOT, name), join(folder, name), { recursive: true });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  return NodeProcess.start(dataDir, { checkout: folder });
}

async function startFromExecutable(folder: string, dataDir: string): Promise<NodeProcess> {
  cpSync(EXECUTABLE, join(folder, "hutch"));
  process.env["TESTED_PROGRAM"] = join(folder, "hutch");
  try {
    return await NodeProcess.start(dataDir);
  } finally {
    process.env["TESTED_PROGRAM"] = EXECUTABLE;
  }
}

const STARTS = { source: startFromSource, ...(EXECUTABLE && { executable: startFromExecutable }) };

test.each(Object.entries(STARTS))(
  "a node whose %s is gone flushes, scrubs and serves the dashboard",
  async (_, start) => {
    await withDirectory(async (directory) => {
      const folder = join(directory, "release");
      const node = await start(folder, join(directory, "data"));
      try {
        rmSync(folder, { recursive: true });
        await fetch(node.key("demo", "k"), { method: "PUT", body: "v" });
        for (const job of ["flush", "scrub"])
          expect(await hutch(["maintain", job, "--url", node.url])).toMatchObject({ exitCode: 0 });
        expect((await fetch(`${node.url}/ui`)).status).toBe(200);
        expect(await node.end("SIGTERM")).toBe(0);
      } finally {
        await node.end("SIGKILL");
      }
    });
  },
);
