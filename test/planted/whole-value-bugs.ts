/** Mistakes between plain values and CRDTs, and in the client's `delete`. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const TESTS = "simulator/writes/whole-values.test.ts";

export const WHOLE_VALUE_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "put-flattens-crdt",
    "A PUT turns a CRDT into a plain value unasked.",
    [TESTS, "is refused through every interface"],
    ["cluster/local/replica/replica", "refusalOverCrdt(before, request, setting) ?? ", ""],
  ),
  bugOfTest(
    "whole-values-add-up",
    "The amounts of two concurrent replacements are added up.",
    [TESTS, "two whole values are not added up"],
    ["causality/fold", " || (isInitial(placed) && placed !== initial)", ""],
  ),
  bugOfTest(
    "replace-leaves-no-memo",
    "A concurrent increment brings back the amount that a replacement has removed.",
    [TESTS, "a concurrent increment is added to the new amount"],
    ["causality/replace-parts", "memoOfReplaced(before, emptied, hlc, setting)", "[]"],
  ),
  bugOfTest(
    "delete-with-old-context",
    "The client's delete sends the context of an old read, and leaves the newer value.",
    [TESTS, "removes the key"],
    ["client/operations/key-writes", 'value !== undefined || this.isStrong ? known : ""', "known"],
  ),
];
