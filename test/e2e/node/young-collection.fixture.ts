/**
 * Loaded into a node before its program. At its first SIGUSR2 it collects everything, which makes old what is left, as minutes under load would; at the
 * next one young objects, and it writes the number of requests that are left to the file `REQUESTS_LEFT_FILE`.
 */
import { edenGC, fullGC, heapStats } from "bun:jsc";
import { writeFileSync } from "node:fs";

let isOld = false;
process.on("SIGUSR2", () => {
  if (!isOld) {
    isOld = true;
    return void fullGC();
  }
  edenGC();
  const { Request = 0 } = heapStats().objectTypeCounts;
  writeFileSync(process.env["REQUESTS_LEFT_FILE"]!, `${Request}\n`);
});
