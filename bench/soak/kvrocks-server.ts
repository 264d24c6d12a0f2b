/** Kvrocks as in `bench depth`, with the same keys and values. Like hutch, it syncs a write before it acknowledges it. */
import { copyFileSync, linkSync, mkdirSync, renameSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { messageOf } from "../../src/base/errors.ts";
import type { Target } from "../../src/load/lane.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { HOST } from "../depth/depth-node.ts";
import { Kvrocks, kvrocksCommand } from "../depth/kvrocks.ts";
import { filesIn } from "../depth/server-process.ts";
import { CallLoad } from "../support/call-load.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { Processes } from "../support/clusters.ts";
import { RespCaller } from "../support/resp-caller.ts";
import { keptData } from "./kept-data.ts";
import { warmPageCache } from "./page-cache.ts";
import { referenceLoad } from "./reference-load.ts";
import type { Contestant, Servers } from "./servers.ts";

export async function kvrocksContestant(
  program: string,
  root: string,
  keyCount: number,
): Promise<Contestant> {
  const kept = await keptData(root, `kvrocks-${keyCount}-keys`, async (path) => {
    await using kvrocks = new Kvrocks(program, root);
    await kvrocks.fill(keyCount);
    renameSync(kvrocks.directory, path);
  });
  return { name: "Kvrocks", role: "peer", start: () => start(program, kept, keyCount) };
}

async function start(program: string, kept: string, keyCount: number): Promise<Servers> {
  const parent = temporaryDirectory("kvrocks", dirname(kept));
  const directory = join(parent, "data");
  copyStore(kept, directory);
  await warmPageCache([directory]);
  const target = { hostname: HOST, port: freePort() };
  const command = [
    ...kvrocksCommand(program, directory, target.port),
    "--rocksdb.write_options.sync",
    "yes",
  ];
  const processes = new Processes(parent, [command]);
  await processes.until("Kvrocks", () => backlogOf(target).then(() => undefined, messageOf));
  return {
    processes,
    directories: [directory],
    load(rate) {
      const load = referenceLoad([target], keyCount, rate);
      // Kvrocks serves a connection in order, so each request in flight gets its own, as it does for hutch.
      const targets = Array.from({ length: load.connections }, () => target);
      return new CallLoad(RespCaller.open, { ...load, targets });
    },
    backlog: () => backlogOf(target),
    [Symbol.asyncDispose]: () => processes.stop(),
  };
}

/** RocksDB never changes a table, but it may append to its other files. */
function copyStore(source: string, target: string): void {
  for (const file of filesIn(source)) {
    const copy = join(target, relative(source, file));
    mkdirSync(dirname(copy), { recursive: true });
    (file.endsWith(".sst") ? linkSync : copyFileSync)(file, copy);
  }
}

/** Strings are stored in the column family `metadata`. */
async function backlogOf(target: Target): Promise<number> {
  const caller = await RespCaller.open(target);
  const info = await new Promise<Buffer | string>((done) => caller.call(["INFO", "rocksdb"], done));
  caller.close();
  const count = /^num_files_at_level\[metadata\]:\[(\d+)/m.exec(info.toString())?.[1];
  if (count === undefined)
    throw new Error(`Cannot read the tables of level 0 in "${info.toString()}"`);
  return Number(count);
}
