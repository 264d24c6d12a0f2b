/** An import on a busy machine. The runner starts this file when all others have ended (`scripts/test-run/batches.ts`). */
// Needs real time.
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { expectExit, Site } from "../../backup/fixture.ts";
import { ClusterProcess } from "../../harness/node-process.ts";
import { DEFAULT_TIMEOUTS } from "../../harness/timeouts.ts";

const KEY_COUNT = 3000;
const TEST_MS_MAX = 300_000;

/** Keeps a core busy until its disposal. It also ends with its parent, and by itself after the limit of the test. */
function busyProcess(): Bun.Subprocess {
  const loop = `while (performance.now() < ${TEST_MS_MAX});`;
  return Bun.spawn([process.execPath, "--no-orphans", "--eval", loop], {
    env: { BUN_BE_BUN: "1" },
    stdio: ["ignore", "ignore", "inherit"],
  });
}

test(
  "an import into three new nodes beside two busy processes has no failed key",
  async () => {
    await using site = new Site();
    const records = Array.from({ length: KEY_COUNT }, (_, at) => ({
      key: `key-${at}`,
      value: `value ${at}`,
    }));
    const file = site.path("keys.ndjson");
    writeFileSync(file, records.map((record) => `${JSON.stringify(record)}\n`).join(""));
    // `site.cluster` would have fewer partitions than the cluster of a new user.
    const cluster = await ClusterProcess.start(3, site.path(), { args: DEFAULT_TIMEOUTS });
    site.defer(() => cluster.stop());
    {
      await using first = busyProcess();
      await using second = busyProcess();
      const run = await site.storeAt(cluster.url(0)).run("import", "small", file);
      expect(expectExit(run, 0).stderr).toContain(`imported ${KEY_COUNT}, failed 0`);
      expect([first, second].map((busy) => busy.exitCode ?? busy.signalCode)).toEqual([null, null]);
    }
    expect(await site.storeAt(cluster.url(1)).listed("small")).toEqual(
      Object.fromEntries(records.map(({ key, value }) => [key, value])),
    );
  },
  TEST_MS_MAX,
);
