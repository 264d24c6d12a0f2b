/** A killed node leaves prepared zeros at the end of its log; each release reads all of the log before them. */
import { expect } from "bun:test";
import { basename, join } from "node:path";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { filesOf } from "../../src/storage/file-names.ts";
import { readLog } from "../../src/storage/log/log-scan.ts";
import { ClusterProcess, withDirectory } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { RELEASES } from "./releases.ts";
import { testUnless } from "../harness/skips.ts";

const KEYS = 30;

for (const release of RELEASES.map((path) => basename(path)))
  testUnless(lackingHistory(release))(`${release} has every write of a node that was killed`, () =>
    withDirectory(async (directory) => {
      const released = await checkOut(release, join(directory, "released"));
      let program = released;
      const cluster = await ClusterProcess.start(1, directory, { checkoutOf: () => program });
      const url = (at: number): string => cluster.key(0, "b", `k${at}`);
      try {
        await cluster.kill(0, "SIGTERM");
        program = ROOT;
        await cluster.restart(0, ["--table-version", "1"]);
        for (let at = 0; at < KEYS; at++)
          expect((await fetch(url(at), { method: "PUT", body: `v${at}` })).status).toBe(204);
        await cluster.kill(0, "SIGKILL");
        const disk = new BunDisk(cluster.dataDir(0));
        const { bytes, soundEnd } = readLog(disk, filesOf(disk, "wal").at(-1)!.name);
        expect(bytes.length).toBeGreaterThan(soundEnd);
        program = released;
        await cluster.restart(0);
        for (let at = 0; at < KEYS; at++)
          expect(await (await fetch(url(at))).text()).toBe(`v${at}`);
      } finally {
        await cluster.stop();
      }
    }),
  );
