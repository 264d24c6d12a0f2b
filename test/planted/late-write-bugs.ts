/** Mistakes by which a node that has stalled runs the write of a client that has left. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const foundIn = (scenario: string) => bugsFoundBy(`late writes: ${scenario}`);
const overHttp = foundIn("a request whose client has left is not run, strong");

export const LATE_WRITE_BUGS: readonly PlantedBug[] = [
  overHttp(
    "late-write-runs",
    "A woken node looks for the client before it has read the close behind the request.",
    "cluster/interface/clients/late-writes",
    "if (!caller.isGone) await this.closesSeen();",
    "",
  ),
  overHttp(
    "late-deletion-runs",
    "Only the writes of keys look for their client after a stall, and a deletion by prefix does not.",
    "http/exchange/after-stall",
    "if (!isAfterStall) return handle(exchange, context);",
    "if (!isAfterStall || data !== undefined) return handle(exchange, context);",
  ),
  foundIn("a command whose client has left is not run, siblings")(
    "late-command-runs",
    "The Redis port publishes the messages of a client that has left during a stall.",
    "redis/connection/stall-watch",
    "this.isWaiting = this.hasOldInput = true;",
    "this.isWaiting = true;",
  ),
  foundIn("a queued command whose client has left is not run, siblings")(
    "late-queued-command-runs",
    "A Redis write that has waited behind another one through a stall runs although its client has left.",
    "redis/attendance",
    "if (senders.some(isLate))",
    "if (senders.length < 0)",
  ),
  foundIn("a command that has stored a step runs to its end")(
    "late-command-ends-halfway",
    "A Redis command of several steps is dropped after a stall although it has stored one.",
    "redis/attendance",
    "sender.#stepCount++;",
    "",
  ),
  foundIn("a large value whose client has left is not written")(
    "late-upload-runs",
    "An upload that outlasts the time after a stall is written although its client has left.",
    "cluster/interface/clients/key-requests",
    "this.#parts.late.expectCallerSince(request.caller, startMs);",
    "void startMs;",
  ),
  foundIn("a client may send and close again a second after a stall")(
    "stall-never-ends",
    "After one stall, a node never again runs the write of a client that sends and closes.",
    "cluster/membership/pause-guard",
    "return this.#lastBeatMs < this.afterStallUntilMs;",
    "return this.stallCount > 0;",
  ),
];
