/** Preloaded into a node: leaves 800 MiB of garbage that only a full collection frees, and then creates `DONE_FILE`. */
import { edenGC } from "bun:jsc";
import { writeFileSync } from "node:fs";

const PIECE_BYTES = 4 * 1024 * 1024;
const PIECE_COUNT = 200;
/** The node checks its memory once a second, and so after 40 pieces at most. */
const PIECE_MS = 25;

async function makeGarbage(doneFile: string): Promise<void> {
  for (let count = 0; count < PIECE_COUNT; count++) {
    Object.assign(globalThis, { piece: new Uint8Array(PIECE_BYTES).fill(1) });
    // The piece survives this collection, which promotes it.
    edenGC();
    await Bun.sleep(PIECE_MS);
  }
  writeFileSync(doneFile, "");
}

if (Bun.isMainThread) void makeGarbage(process.env["DONE_FILE"]!);
