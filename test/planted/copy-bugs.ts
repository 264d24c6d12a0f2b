/** Mistakes in the handling of copied data directories and forks. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const CHECK = "cluster/membership/original-check.ts";

export const COPIES: readonly PlantedBug[] = [
  bugOfTest(
    "copy-asks-no-version",
    "A copy of an upgraded directory starts beside nodes without a common protocol.",
    ["cluster/membership/version-check.test.ts", "a copy asks all"],
    ["node/version-check", " && !isCopy(disk, identity)", ""],
  ),
  {
    name: "question-counts-as-start",
    what: "A copy asks for its original with its own incarnation, which is later than the original's.",
    foundBy: "copies",
    edits: [{ file: CHECK, find: "nodeId, incarnation: 0 });", replace: "nodeId });" }],
  },
  {
    name: "moved-original-overlooked",
    what: "A copy ends only if the original itself answers, although the other members know that it has moved.",
    foundBy: "copies",
    edits: [{ file: CHECK, find: `    return "sees-original";`, replace: `    return "none";` }],
  },
  {
    name: "fork-keeps-cluster-id",
    what: "A fork keeps the id of the cluster that it was copied from.",
    foundBy: "copies",
    edits: [
      {
        file: "storage/fork.ts",
        find: "return { clusterId, fork:",
        replace: "return { clusterId: parent.clusterId, fork:",
      },
    ],
  },
];
