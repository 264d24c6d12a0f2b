/** Preloaded into a node: the collection after the mark tells the event loop's heap from those of the workers. */
import { writeSync } from "node:fs";
import { MAIN_HEAP_MARK } from "./gc-log.ts";

if (Bun.isMainThread) {
  writeSync(2, `${MAIN_HEAP_MARK}\n`);
  Bun.gc(true);
}
