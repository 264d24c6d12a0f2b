/** Mistakes in the horizon, and in the mechanisms that wait for it. */
import type { PlantedBug } from "./bugs.ts";

const ROUND = "cluster/horizon/horizon-round.ts";
const KEEPER = "cluster/horizon/horizon-keeper.ts";
const ANSWERS = "cluster/horizon/horizon-answers.ts";

export const HORIZON_BUGS: readonly PlantedBug[] = [
  {
    name: "horizon-passes-hints",
    what: "A hint does not hold back the horizon.",
    foundBy: "horizon",
    edits: [{ file: ANSWERS, find: "node.hints.oldest()", replace: "undefined" }],
  },
  {
    name: "horizon-without-repair",
    what: "The horizon waits for hints only, and not for writes that have none.",
    foundBy: "horizon",
    edits: [{ file: ANSWERS, find: "new Set(replicaPeers(node))", replace: "new Set()" }],
  },
  {
    name: "horizon-without-down-members",
    what: "A round asks only the members that are up, and these skip their replicas that are down.",
    foundBy: "horizon",
    edits: [
      {
        file: ROUND,
        find: "new Set(node.view.planned.keys())",
        replace: "new Set([...node.view.planned.keys()].filter((id) => node.view.isUp(id)))",
      },
      {
        file: ANSWERS,
        find: "new Set(replicaPeers(node))",
        replace: "new Set(replicaPeers(node).filter((id) => node.view.isUp(id)))",
      },
    ],
  },
  {
    name: "horizon-unconfirmed",
    what: "A hint counts only against writes before its own date, although it may hold an older, deleted value.",
    foundBy: "horizon",
    edits: [{ file: KEEPER, find: " && round.hintsMs > earlier.repairedMs", replace: "" }],
  },
  {
    name: "horizon-by-leader-clock",
    what: "The leader's clock alone dates the horizon.",
    foundBy: "horizon",
    edits: [{ file: ROUND, find: "Math.min(this.clocksMs, nowMs)", replace: "this.#node.nowMs()" }],
  },
  {
    name: "write-before-horizon",
    what: "A node does not raise its clock ceiling in a round, so it can write behind the horizon after a restart.",
    foundBy: "horizon",
    edits: [{ file: ANSWERS, find: "hlcOfWallMs(candidateMs)", replace: "0" }],
  },
  {
    name: "waits-for-refused-hint",
    what: "A node stays syncing for a hint that it refuses itself.",
    foundBy: "horizon",
    edits: [
      {
        file: "cluster/handoff/hint-sender.ts",
        find: "? this.lastRefusedCount : 0",
        replace: "? 0 : 0",
      },
    ],
  },
];
