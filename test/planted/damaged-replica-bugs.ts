/** Mistakes that show a client the corruption of one replica. */
import type { PlantedBug } from "./bugs.ts";

const bug = (
  name: string,
  what: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  name,
  what,
  foundBy: "damaged replica",
  edits: [{ file, find, replace }],
});

export const DAMAGED_REPLICA_BUGS: readonly PlantedBug[] = [
  bug(
    "one-last-resort",
    "A write fails if the first of the replicas that stand aside refuses it.",
    "cluster/keys/replicated/choose-coordinator.ts",
    "this.#isInsisting && isPassedOn(thrown)",
    "this.#isInsisting",
  ),
  {
    ...bug(
      "corruption-is-last-word",
      "A write gets data-corrupt if no intact replica can coordinate it.",
      "cluster/keys/replicated/choose-coordinator.ts",
      "isHealing(thrown, set.owners.length)",
      "isHealing(thrown, 1)",
    ),
    foundBy: "only a damaged replica",
  },
  bug(
    "merge-needs-own-copy",
    "A touch or an import fails if the local copy is corrupt.",
    "cluster/keys/replicated/import-state.ts",
    "isHealing(thrown, owners.length)",
    "isHealing(thrown, 1)",
  ),
  bug(
    "route-needs-promise",
    "A node that has lost a promise cannot forward a strong write.",
    "cluster/keys/strong/strong-copy.ts",
    "attempt(CorruptionError, () => this.node.data.terms",
    "attempt(RangeError, () => this.node.data.terms",
  ),
];
