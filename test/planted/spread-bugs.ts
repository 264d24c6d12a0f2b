/** Mistakes in how a cluster spreads its layout state. */
import type { PlantedBug } from "./bugs.ts";

export const SPREAD: readonly PlantedBug[] = [
  {
    name: "every-report-announced",
    what: "The aggregator announces each report, and not only the end of a phase.",
    foundBy: "layout spread",
    edits: [
      {
        file: "cluster/membership/layout/layout-summary.ts",
        find: "return [head.floor, trackers.ackedByAll(),",
        replace: "return [state.hash, head.floor, trackers.ackedByAll(),",
      },
    ],
  },
  {
    name: "leaver-retires-unheard",
    what: "A node that leaves records its removal before another node has its last acknowledgement.",
    foundBy: "interrupted leave",
    edits: [
      {
        file: "cluster/membership/layout/layout-manager.ts",
        find: "retired.removed.has(self) && !(await this.isStateKnown())",
        replace: "false",
      },
    ],
  },
  {
    name: "datagram-with-recorded-hash",
    what: "Gossip compares layout hashes that are only renewed with a node's record.",
    foundBy: "layout spread",
    edits: [
      {
        file: "gossip/membership.ts",
        find: "    this.#states.layout = layout;\n",
        replace: "",
      },
    ],
  },
];
