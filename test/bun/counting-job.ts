/** A pooled job that tells how many full collections its worker has asked for since the first such job. */
import type { JobTable } from "../../src/ports/workers.ts";

const collect = Bun.gc;
let collectionCount = 0;

async function collections(): Promise<number> {
  Bun.gc = (isFull) => {
    if (isFull === true) collectionCount++;
    return collect(isFull);
  };
  return collectionCount;
}

export const countingJobs: JobTable = {
  collections: { lane: "pool", threadsMax: 1, run: collections },
};
