/**
 * `hutch/dev` on Node, which cannot run a node itself: the program as a child (`hutch dev`). It lives as long as
 * the input that this process holds. Each line of that input advances its clock, and is confirmed by a line of output.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { HutchError } from "../../base/errors.ts";
import { type DevNode, type DevOptions, runningOr, type Started } from "./dev-node.ts";

export type { DevNode, DevOptions } from "./dev-node.ts";

export function start(options: DevOptions = {}): Promise<DevNode> {
  return runningOr(options, (dataDir) => startChild(dataDir, options));
}

async function startChild(
  dataDir: string | undefined,
  { port, redisPort }: DevOptions,
): Promise<Started> {
  const flags = Object.entries({
    "--data-dir": dataDir,
    "--port": port,
    "--redis-port": redisPort,
  });
  const args = flags.flatMap(([flag, value]) => (value === undefined ? [] : [flag, `${value}`]));
  const child = spawn(launcherPath(), ["dev", ...args], {
    stdio: ["pipe", "pipe", "inherit"],
    // Ctrl-C is for this process, which may still need the node for its own end.
    detached: true,
  });
  const ended = once(child, "exit");
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const nextLine = async (): Promise<string | undefined> => (await lines.next()).value;
  // Only a write to a child that has ended fails, which `advanceClock` reports when the output ends.
  child.stdin.on("error", () => undefined);
  const line = await Promise.race([nextLine(), ended.then(() => undefined)]);
  if (line === undefined)
    throw new HutchError("unavailable", "Cannot start a node: the lines above say why");
  const [url = "", redisUrl] = line.split(" ");
  return {
    url,
    redisUrl,
    async advanceClock(ms) {
      child.stdin.write(`${ms}ms\n`);
      if ((await nextLine()) === undefined)
        throw new HutchError("unavailable", "Cannot advance the clock: the node has ended");
    },
    async stop() {
      child.stdin.end();
      await ended;
    },
  };
}

function launcherPath(): string {
  try {
    return join(dirname(createRequire(import.meta.url).resolve("hutch/package.json")), "hutch");
  } catch (cause) {
    throw new HutchError(
      "bad-config",
      "Cannot start a node: on Node it runs from the package hutch, which this program cannot find; " +
        "install the package beside the bundle, or bundle with --target bun and run on Bun",
      { cause },
    );
  }
}
