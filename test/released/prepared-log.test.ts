/** A killed node leaves prepared zeros at the end of its log; the previous release reads all of the log before them. */
// Needs real time.
import { expect } from "bun:test";
import { join } from "node:path";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { filesOf } from "../../src/storage/file-names.ts";
import { readLog } from "../../src/storage/log/log-scan.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";
import { ClusterProcess, withDirectory } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { PREVIOUS_RELEASE as RELEASE } from "./releases.ts";
import { testUnless } from "../harness/skips.ts";

const KEYS = 30;
const SPARE_BYTES = 1024;

testUnless(lackingHistory(RELEASE))(`${RELEASE} has every write of a node that was killed`, () =>
  withDirectory(async (directory) => {
    const released = await checkOut(RELEASE, join(directory, "released"));
    let program = released;
    // A node can go back only while another one has not been upgraded.
    const checkoutOf = (index: number) => (index === 0 ? program : released);
    const cluster = await ClusterProcess.start(2, directory, { checkoutOf });
    const url = (at: number): string => cluster.key(0, "b", `k${at}`);
    try {
      await cluster.kill(0, "SIGTERM");
      program = ROOT;
      await cluster.restart(0);
      await untilAllUp(cluster);
      const disk = new BunDisk(cluster.dataDir(0));
      const zeroCount = (): number => {
        const { bytes, soundEnd } = readLog(disk, filesOf(disk, "wal").at(-1)!.name);
        return bytes.length - soundEnd;
      };
      let count = 0;
      // The mark after a commit may use up the last zeros, and prepares no new ones.
      for (; count < KEYS || (count < 2 * KEYS && zeroCount() < SPARE_BYTES); count++)
        expect((await fetch(url(count), { method: "PUT", body: `v${count}` })).status).toBe(204);
      await cluster.kill(0, "SIGKILL");
      expect(zeroCount()).toBeGreaterThan(0);
      await cluster.kill(1, "SIGKILL");
      program = released;
      await cluster.restart(0);
      for (let at = 0; at < count; at++)
        expect(await (await fetch(`${url(at)}?consistency=ONE`)).text()).toBe(`v${at}`);
    } finally {
      await cluster.stop();
    }
  }),
);
