/** Mistakes in the replies on which a read or a delete relies. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

export const QUORUM_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "strict-delete-without-quorum",
    "A delete that promises a quorum goes on although its read has reached none.",
    [
      "cluster/keys/replicated/coordinate-put.test.ts",
      "a delete that promises a quorum of owners is refused",
    ],
    [
      "cluster/keys/replicated/read-before-write",
      " || (!isSloppy && request.consistency.w >= r)",
      "",
    ],
  ),
  bugOfTest(
    "weak-read-takes-syncing-value",
    "A read at ONE shows the deleted value of a restored replica that is still syncing.",
    ["cluster/keys/replicated/coordinate-get.test.ts", "ignores the values of a syncing replica"],
    [
      "cluster/keys/replicated/coordinate-get",
      "else if (this.takesUncounted) this.take",
      "else this.take",
    ],
  ),
];
