/** Mistakes of pub/sub between nodes. */
import type { PlantedBug } from "./bugs.ts";

const bug = (name: string, what: string, find: string, replace: string): PlantedBug => ({
  name,
  what,
  edits: [{ file: "cluster/whole-buckets/broadcast/shared-channels.ts", find, replace }],
  foundBy: "channels",
});

export const CHANNEL_BUGS: readonly PlantedBug[] = [
  bug(
    "down-node-misses-silently",
    "A node that was down is not told of its losses.",
    "this.#noteLoss(id, [published]);",
    "",
  ),
  bug(
    "dropped-batch-unreported",
    "A dropped message is only counted.",
    "this.#noteLoss(id, publications);",
    "",
  ),
  bug(
    "loss-reported-once",
    "A report of losses is not repeated.",
    "if (answer === undefined) lost.add(channels);",
    "",
  ),
  bug(
    "disconnections-unbounded",
    "Each report disconnects subscribers at once.",
    "this.#mayDisconnect = false;",
    "",
  ),
  bug(
    "burst-ignores-backlog",
    "A backlog does not slow a publisher down.",
    "outbox.bytes < BACKLOG_BYTES",
    "true",
  ),
  bug(
    "publish-outruns-far-node",
    "PUBLISH ignores the full batch of a far node.",
    "bytes >= BATCH_BYTES_MAX",
    "false",
  ),
];
