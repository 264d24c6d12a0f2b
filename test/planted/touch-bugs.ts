/** Mistakes in touches. `firstSeed` selects the scenario of `touch.scenes.ts`. */
import type { PlantedBug } from "./bugs.ts";

const bug = (
  name: string,
  what: string,
  firstSeed: number,
  ...edits: PlantedBug["edits"]
): PlantedBug => ({ name, what, foundBy: "touch", firstSeed, edits });

export const TOUCH: readonly PlantedBug[] = [
  bug(
    "touch-gets-a-new-edition",
    "A touch of a strong key changes its ETag and fencing token.",
    13,
    {
      file: "cluster/keys/strong/leader.ts",
      find: "payload, () => ({ edition, retries })",
      replace: "payload, (counter) => ({ edition: ttlMs ? counter : edition, retries })",
    },
  ),
  bug("touch-is-a-write", "A touch makes a new version, which undoes a concurrent delete.", 2, {
    file: "causality/touch.ts",
    find: "return isChanged ? touched : record;",
    replace:
      "return isChanged ? touched.map((entry) => ({ ...entry, counterMax: entry.counterMax + 1, " +
      "values: entry.values.map((value) => ({ ...value, counter: entry.counterMax + 1 })) })) : record;",
  }),
  bug(
    "trimmed-value-beats-touch",
    "The tombstone of a replica that has missed a touch wins the merge.",
    3,
    {
      file: "causality/siblings.ts",
      find: "xMs !== yMs && ",
      replace: "rankOf(x.payload) + rankOf(y.payload) === 0 && xMs !== yMs && ",
    },
  ),
  bug(
    "write-ignores-missed-touch",
    "A coordinator decides on an expiry without asking the other replicas.",
    7,
    {
      file: "cluster/keys/replicated/read-before-write.ts",
      find: "alwaysReadsFirst(write.request) || this.#mayBeTouched(write)",
      replace: 'alwaysReadsFirst({ ...write.request, expiry: { kind: "default" } })',
    },
  ),
  bug("touches-do-not-wait", "Each of the simultaneous touches of a key writes.", 5, {
    file: "cluster/interface/clients/touches.ts",
    find: "this.#writing.set(name, ended);",
    replace: "",
  }),
  bug("missed-touch-fails-the-read", "A read fails because its touch cannot be written.", 8, {
    file: "http/keys/touch-routes.ts",
    find: "ttlMs, isShown)",
    replace: "ttlMs)",
  }),
  bug("touch-is-not-streamed", "A touch is not sent to linked clusters.", 10, {
    file: "cluster/keys/replicated/replicated-keys.ts",
    find: "await linked?.tell(write, touched);",
    replace: "",
  }),
  bug(
    "touch-beside-an-older-cluster",
    "A touch is taken although a linked cluster would ignore it.",
    11,
    {
      file: "cluster/links/links.ts",
      find: "far.mergesTouches === true",
      replace: "true",
    },
  ),
  bug("touch-at-any-node", "A touch may end before the first replica has it.", 12, {
    file: "cluster/keys/replicated/touch-state.ts",
    find: "first === node.id ||",
    replace: "true ||",
  }),
];
