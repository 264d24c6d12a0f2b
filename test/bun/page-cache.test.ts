// Needs real time.
import { expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { testUnless } from "../harness/skips.ts";

const BYTES = 1 << 20;

/** Beside the source: the temporary directory may lie in memory, where nothing is ever cold. */
testUnless(process.platform === "linux" ? undefined : "needs Linux")(
  "a real file is cold after an eviction, and warm after a prefetch",
  async () => {
    const root = mkdtempSync(join(import.meta.dir, ".page-cache-"));
    const file = new BunDisk(root).create("file");
    try {
      file.append(new Uint8Array(BYTES).fill(7));
      file.syncNow();
      expect(file.isCached(0, BYTES)).toBe(true);
      expect(file.isCached(BYTES - 10, 1000)).toBe(true);
      await Bun.$`dd if=${join(root, "file")} iflag=nocache count=0 status=none`;
      // A file system without RWF_NOWAIT calls everything cached.
      const canTell = !file.isCached(0, BYTES / 4);
      file.prefetch(0, BYTES / 2);
      while (!file.isCached(0, BYTES / 2)) await Bun.sleep(1);
      expect(file.isCached(BYTES * 0.75, BYTES / 4)).toBe(!canTell);
    } finally {
      file.close();
      rmSync(root, { recursive: true });
    }
  },
);
