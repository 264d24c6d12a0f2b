/**
 * `bun run drill:ageing`: three real nodes go through a compressed year under load, in about ten minutes.
 *
 *   --short              two months with less data, as in CI
 *   --rest-seconds 180   the time within which the disk space has to return at each rest. The collection of
 *                        tombstones writes for up to `gc-delay`, and the 30 s of rest begin after that.
 *   --seed 1             --logs DIR    keeps the logs of the nodes
 *
 * Exits with 1 if a write fails or is slow, an acknowledged write is lost, or a node at rest takes too much disk space.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { removeDirectory, temporaryDirectory } from "../../bench/support/cleanup.ts";
import { AgeingDrill } from "../../test/harness/drills/ageing/ageing-drill.ts";
import { SHORT, YEAR } from "../../test/harness/drills/ageing/plans.ts";

const { values } = parseArgs({
  options: {
    short: { type: "boolean", default: false },
    "rest-seconds": { type: "string", default: "180" },
    seed: { type: "string", default: "1" },
    logs: { type: "string" },
  },
});
const restMs = 1000 * Number(values["rest-seconds"]);
if (!(restMs > 0)) {
  process.stderr.write("drill:ageing: want --rest-seconds with a positive number\n");
  process.exit(64);
}

const note = (line: string): void =>
  console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${line}`);

const directory = temporaryDirectory("ageing");
const plan = values.short ? SHORT : YEAR;
const drill = new AgeingDrill({ plan, directory, seed: values.seed, restMs, note });
try {
  const violations = await drill.run();
  for (const violation of violations) console.log(`VIOLATION  ${violation}`);
  if (violations.length === 0)
    console.log("no write failed or was lost, and the disk space returned at each rest");
  process.exitCode = violations.length === 0 ? 0 : 1;
} finally {
  for (const [name, log] of await drill.stop())
    if (values.logs !== undefined) await Bun.write(join(values.logs, `${name}.log`), log);
  removeDirectory(directory);
}
process.exit();
