/** Mistakes of strong keys and watches after a node went back in time, and of strong buckets that are created again. */
import type { Edit, PlantedBug } from "./bugs.ts";

const LEADER = "cluster/keys/strong/leader.ts";
const LOST = "cluster/whole-buckets/watching/lost-history.ts";

const bug = (name: string, what: string, edit: Edit): PlantedBug => ({
  name,
  what,
  foundBy: "went back",
  edits: [edit],
});

export const WENT_BACK: readonly PlantedBug[] = [
  bug("lead-outlives-loss", "A leader keeps its term after it has noticed a revert.", {
    file: LEADER,
    find: "isSpent || !this.isIntact(lead)",
    replace: "isSpent",
  }),
  bug(
    "silent-leader-commits",
    "A leader that has fallen silent commits a write with its own vote.",
    {
      file: LEADER,
      find: "isAccepted(key, heard) && this.isIntact(lead)",
      replace: "isAccepted(key, heard)",
    },
  ),
  bug("term-behind-restore", "A restored node begins a term that it may have led before.", {
    file: LEADER,
    find: "if (floor > present) return 0;",
    replace: "if (floor > 0) return 0;",
  }),
  bug(
    "recall-skips-dead",
    "A silent replica votes again without the promises of a replica that is down.",
    {
      file: "cluster/keys/strong/recall.ts",
      find: "if (other !== id) byOwner",
      replace: "if (other !== id && view.isUp(other)) byOwner",
    },
  ),
  bug("watcher-passes-restore", "A restored node lets a watcher resume from before the restore.", {
    file: LOST,
    find: "return ms < this.#recoveredMs;",
    replace: "return ms < 0;",
  }),
  bug("duration-resumes", "A watch since a duration is refused for a loss before its start.", {
    file: "cluster/whole-buckets/watching/watcher.ts",
    find: "? nodes.nowMs : 0",
    replace: "? 1 : 0",
  }),
  bug("duration-passes-restore", "A watch since a duration ignores a loss after its start.", {
    file: LOST,
    find: "const ms = exposedSinceMs(position);",
    replace: "const ms = generation === 0 && sequence > 0 ? Infinity : exposedSinceMs(position);",
  }),
  bug("one-restore-ends-watches", "One restored replica of three makes watchers start over.", {
    file: LOST,
    find: ">= quorumOf(set.length)",
    replace: ">= 1",
  }),
  bug(
    "strong-over-any-tombstone",
    "A bucket becomes strong over the tombstones of another timeline.",
    {
      file: "cluster/keys/strong/continues-timeline.ts",
      find: "actors.has(actor) && values.length > 0",
      replace: "true",
    },
  ),
];
