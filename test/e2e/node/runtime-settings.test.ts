/** `hutch serve` gives Bun the settings that it reads only when a process starts. */
// Needs real time.

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import manifest from "../../../package.json" with { type: "json" };
import { runtimeSettingsOf } from "../../../src/cli/serve/runtime-settings.ts";
import { NodeProcess, withDirectory } from "../../harness/node-process.ts";

const environmentOf = (pid) =>
  Object.fromEntries(
    readFileSync(`/proc/${pid}/environ`, "utf8")
      .split("\0")
      .map((line) => line.split(/=(.*)/s).slice(0, 2)),
  );

test("a node runs with them, as the process that was started, and what the user has set stays", async () => {
  await withDirectory(async (directory) => {
    const own = { MIMALLOC_PURGE_DELAY: "7" };
    const node = await NodeProcess.start(directory, { environment: own });
    const environment = environmentOf(node.child.pid);
    expect(await node.end("SIGTERM")).toBe(0);
    const { build } = JSON.parse((await node.log()).split("\n")[0]);
    expect(environment).toMatchObject({ ...runtimeSettingsOf(Bun.version, build), ...own });
  });
});

test("the pinned and the oldest Bun get the settings, and a version that was not tried gets none", () => {
  for (const version of [manifest.packageManager.slice(4), manifest.engines.bun.slice(2)])
    expect(runtimeSettingsOf(version)).toHaveProperty("BUN_JSC_useWarmUpMarkedBlocks");
  for (const version of ["1.4.6", "1.5.1", "2.0.0"]) expect(runtimeSettingsOf(version)).toEqual({});
});
