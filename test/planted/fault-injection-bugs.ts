/** Mistakes in how the simulator begins and ends a fault, for which it then blames a sound cluster. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

export const FAULT_INJECTION_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "power-loss-after-the-end",
    "A power loss that waits for a call of the disk comes after all faults have ended.",
    ["simulator/runs/gray-failures.test.ts", "does not come once the faults have ended"],
    ["simulator/fault-acts", "      disk.crashAtCall(Infinity);\n", ""],
  ),
  bugOfTest(
    "flood-ends-before-its-work",
    "A node that the work of a flood still stalls counts as undisturbed.",
    ["simulator/runs/gray-failures.test.ts", "until the work that it has charged has ended"],
    ["simulator/fault-acts", "clock.after(0, endStall)", "clock.after(0, () => endStall)"],
  ),
  bugOfTest(
    "outage-outlasts-its-time",
    "The node of a long outage is released and brought back in one instant, in random order.",
    ["simulator/outages/long-outages.test.ts", "a long outage ends on time"],
    ["simulator/fault-acts", "forMs - 1,", "forMs,"],
  ),
  bugOfTest(
    "outage-beside-an-absence",
    "A change has to complete beside an outage, although a second member is still catching up.",
    [
      "simulator/layout/absent.test.ts",
      "the next outage begins when the returning member has caught up",
    ],
    ["simulator/changes", "!cluster.present.some(hasAbsences)", "true"],
  ),
];
