/** An early release cannot read references in the log. It refuses the store before it takes their blob for an orphan. */
import { expect } from "bun:test";
import { join } from "node:path";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { filesOf } from "../../src/storage/file-names.ts";
import type { recover } from "../../src/storage/recovery.ts";
import type { StorePorts } from "../../src/storage/store.ts";
import { withDirectory } from "../harness/node-process.ts";
import { OPTIONS, streamingStore, worldOn } from "../storage/blobs/streaming-store.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { BEFORE_FORMAT_5 } from "./releases.ts";
import { testUnless } from "../harness/skips.ts";

for (const release of BEFORE_FORMAT_5)
  testUnless(lackingHistory(release))(
    `${release} refuses a log with references, even without an SSTable`,
    () =>
      withDirectory(async (directory) => {
        const checkout = await checkOut(release, join(directory, "released"));
        const released = (await import(join(checkout, "src/storage/recovery.ts"))) as {
          recover: typeof recover;
        };
        const before = new SimDisk();
        const opened = await streamingStore(before, 3, { isFlushing: false });
        const disk = before.kill();
        const files = disk.list("");
        expect([filesOf(disk, "table").length, filesOf(disk, "blob").length]).toEqual([0, 1]);
        const ports = worldOn(disk) as unknown as StorePorts; // the refusal comes before any job
        await expect(
          released.recover(ports, OPTIONS, opened.directory.logOwner),
        ).rejects.toMatchObject({
          code: "data-refused",
          message: expect.stringContaining(release === "97ae4f1" ? "field 11" : "field 14"),
        });
        expect(disk.list("")).toEqual(files);
      }),
  );
