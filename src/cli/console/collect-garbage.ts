/**
 * Gives a command that streams much data the node's rule for old garbage. The runtime alone waits for hundreds of MiB.
 */
import { OldGarbage } from "../../bun/memory/old-garbage.ts";

const GROWTH_BYTES_MIN = 16 * 1024 * 1024;
/** A fast stream leaves a few MiB of garbage in this time. */
const CHECK_MS = 10;

/** Lasts until the process ends, and does not keep it alive. */
export function startCollectingGarbage(): void {
  const garbage = new OldGarbage(GROWTH_BYTES_MIN);
  setInterval(() => garbage.collectIfGrown(), CHECK_MS).unref();
}
