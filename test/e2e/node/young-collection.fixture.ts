/**
 * Loaded into a node before its program. The first SIGUSR2 runs a full collection, which makes old what is left, as
 * minutes under load would. The second runs a young one, and writes the number of requests that are left to the file
 * `REQUESTS_LEFT_FILE`.
 *
 * Each young collection makes old the requests that are in flight. The node's own follow its CPU time, so on a busy
 * machine they alone would leave thousands. That clock therefore stands still between the signals.
 */
import { edenGC, fullGC, heapStats } from "bun:jsc";
import { writeFileSync } from "node:fs";

let isOld = false;
process.on("SIGUSR2", () => {
  if (!isOld) {
    isOld = true;
    const used = process.threadCpuUsage();
    process.threadCpuUsage = () => used;
    return void fullGC();
  }
  edenGC();
  const { Request = 0 } = heapStats().objectTypeCounts;
  writeFileSync(process.env["REQUESTS_LEFT_FILE"]!, `${Request}\n`);
});
