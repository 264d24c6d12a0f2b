/**
 * `hutch import` into three new nodes, beside one busy process for each core: bun bench/import.ts [--keys 100000] [--rounds 5]
 *
 * The goal is that no key fails. After each import, the keys of the bucket are counted.
 */
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { HutchClient } from "../src/client/index.ts";
import { removeDirectory, spawnServer, temporaryDirectory } from "./support/cleanup.ts";
import { startHutchCluster } from "./support/clusters.ts";
import { printTable } from "./support/figures.ts";
import { ROUND_OPTIONS } from "./support/timed-rounds.ts";

const MAIN = join(import.meta.dir, "..", "src", "cli", "main.ts");

const { values: options } = parseArgs({
  options: { keys: { type: "string", default: "100000" }, rounds: ROUND_OPTIONS.rounds },
});
const KEYS = Number(options.keys);
const directory = temporaryDirectory("import");
const file = join(directory, "keys.ndjson");
const lineOf = (index: number): string =>
  JSON.stringify({ key: `key-${index}`, value: "x".repeat(100) });
await Bun.write(file, Array.from({ length: KEYS }, (_, index) => `${lineOf(index)}\n`).join(""));

async function round(): Promise<object> {
  const cluster = await startHutchCluster(3);
  const urls = cluster.targets.map(({ hostname, port }) => `http://${hostname}:${port}`);
  const busy = Array.from({ length: availableParallelism() }, () =>
    spawnServer(["sh", "-c", "while :; do :; done"], join(directory, "busy.log")),
  );
  const startMs = performance.now();
  const command = [process.execPath, MAIN, "import", "bench", file, "--url", urls[0]!];
  const exitCode = await Bun.spawn(command, { stdio: ["ignore", "inherit", "inherit"] }).exited;
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  for (const child of busy) child.kill("SIGKILL");
  const keys = await Array.fromAsync(
    new HutchClient({ urls }).bucket("bench").keys({ limit: 10_000 }),
  );
  await cluster.stop();
  if (exitCode !== 0 || keys.length !== KEYS) process.exitCode = 1;
  return { seconds, "exit code": exitCode, "missing keys": KEYS - keys.length };
}

const rows: object[] = [];
while (rows.length < Number(options.rounds)) rows.push(await round());
printTable(`an import of ${KEYS} keys beside ${availableParallelism()} busy processes`, rows);
removeDirectory(directory);
process.exit();
