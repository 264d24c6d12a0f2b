/**
 * A planted stall of upkeep, which a node preloads: no flush begins until writes have waited for one for `STALL_MS`.
 * All later flushes run at once, so that a retry succeeds.
 */
import { Admission } from "../../../src/storage/admission.ts";
import { Flusher } from "../../../src/storage/flusher.ts";
import { REQUEST_MS_MAX } from "../../harness/drills/ageing/requests.ts";

const STALL_MS = REQUEST_MS_MAX + 15_000;

const firstWait = Promise.withResolvers<void>();
const stall = firstWait.promise.then(() => Bun.sleep(STALL_MS));

const waitForFlush = Admission.prototype["waitForFlush"];
Admission.prototype["waitForFlush"] = function () {
  firstWait.resolve();
  return waitForFlush.call(this);
};

const flush = Flusher.prototype["flush"];
Flusher.prototype["flush"] = async function (frozen) {
  await stall;
  return flush.call(this, frozen);
};
