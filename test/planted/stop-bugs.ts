/** Mistakes in the check whether a node can stop. */
import type { PlantedBug } from "./bugs.ts";

const CHECK = "cluster/interface/admin/stop-check.ts";

export const STOP_CHECKS: readonly PlantedBug[] = [
  {
    name: "stop-counts-replacement",
    what: "A replacement counts for a quorum before it has its data.",
    foundBy: "stop checks",
    edits: [{ file: CHECK, find: "layout of view.layouts", replace: "layout of [view.layout]" }],
  },
  {
    name: "stop-trusts-gossip",
    what: "A node that has just stopped counts for a quorum until gossip notices.",
    foundBy: "stop checks",
    edits: [{ file: CHECK, find: "health?.serves !== true", replace: "health?.serves === false" }],
  },
  {
    name: "stop-ignores-partition",
    what: "Two replicas that cannot reach each other count as a quorum.",
    foundBy: "stop checks",
    edits: [{ file: CHECK, find: "serving.length - apart.length", replace: "serving.length" }],
  },
];
