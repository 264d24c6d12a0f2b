/** Mistakes that show a client the corruption of one replica. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("damaged replica", "cluster/keys/");

export const DAMAGED_REPLICA_BUGS: readonly PlantedBug[] = [
  {
    ...bug(
      "one-last-resort",
      "A write fails if the first of the replicas that stand aside refuses it.",
      "replicated/choose-coordinator",
      "return isRefusal(error);",
      "return isRefusal(error) && !this.#isInsisting;",
    ),
    scenario: "put, aside",
  },
  {
    ...bug(
      "corruption-is-last-word",
      "A write gets data-corrupt if no intact replica can coordinate it.",
      "request/write-route",
      "isHealing(thrown, this.replicas.owners.length)",
      "isHealing(thrown, 1)",
    ),
    foundBy: "only a damaged replica",
  },
  {
    ...bug(
      "merge-needs-own-copy",
      "A touch or an import fails if the local copy is corrupt.",
      "replicated/import-state",
      "isHealing(thrown, owners.length)",
      "isHealing(thrown, 1)",
    ),
    scenario: "import of an export",
  },
  {
    ...bug(
      "route-needs-promise",
      "A node that has lost a promise cannot forward a strong write.",
      "strong/strong-copy",
      "attempt(CorruptionError, () => this.node.data.terms",
      "attempt(RangeError, () => this.node.data.terms",
    ),
    foundBy: "strong scenarios",
  },
];
