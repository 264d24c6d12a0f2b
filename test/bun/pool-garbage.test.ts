/** A sender's pool is busy for hours, and only a full collection frees what its jobs have read. */
// Needs real time.
import { expect, test } from "bun:test";
import { BunDisk } from "../../src/bun/disk/disk.ts";
import { BunWorkers } from "../../src/bun/workers/workers.ts";
import { withDirectory } from "../harness/node-process.ts";
import { countingJobs } from "./counting-job.ts";

const JOBS_MAX = 1000;

test("a pool that never rests collects its garbage again and again", async () => {
  await withDirectory(async (directory) => {
    const workers = new BunWorkers({
      disk: new BunDisk(directory),
      jobs: countingJobs,
      jobsModule: import.meta.resolve("./counting-job.ts"),
      jobsExport: "countingJobs",
    });
    let collections = 0;
    for (let jobs = 0; jobs < JOBS_MAX && collections < 2; jobs++) {
      collections = await workers.run<null, number>("collections", null);
      await Bun.sleep(10);
    }
    await workers.close();
    expect(collections).toBe(2);
  });
});
