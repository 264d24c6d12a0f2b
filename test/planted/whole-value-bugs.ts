/** Mistakes between plain values and CRDTs, and in the client's `delete`. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest, bugsFoundBy } from "./one-edit.ts";

const TESTS = "simulator/writes/whole-values.test.ts";
const MODEL = "causality/replace-parts.test.ts";

export const WHOLE_VALUE_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "put-flattens-crdt",
    "A PUT turns a CRDT into a plain value unasked.",
    [TESTS, "is refused through every interface"],
    ["cluster/local/replica/replica", "refusalOverCrdt(before, request, setting) ?? ", ""],
  ),
  bugOfTest(
    "whole-values-add-up",
    "The amounts of two concurrent replacements of 0.13.0 are added up.",
    [MODEL, "merges field by field"],
    ["causality/fold", " || (isInitial(placed) && placed !== initial)", ""],
  ),
  bugsFoundBy("rival-replacements")(
    "replacements-mix",
    "Concurrent replacements merge field by field, into a value that no client wrote.",
    "causality/siblings",
    "return withoutLosers(merged);",
    "return merged;",
  ),
  bugsFoundBy("rival-replacements")(
    "lost-replacement-returns",
    "A replacement that has lost shows again when the parts of the winner are gone.",
    "causality/initial-parts",
    "const winner = winnerOf(state);",
    "const winner = winnerOf(state.filter(({ values }) => values.length > 0));",
  ),
  bugOfTest(
    "replace-sorts-list",
    "A replacement sorts a list, and drops its repeats.",
    [MODEL, "reads back as it was sent"],
    ["causality/replace-parts", "isSet(texts) ? texts : [LIST_MARK, ...texts]", "texts"],
  ),
  bugOfTest(
    "replace-refuses-miss",
    "A replacement with `If-None-Match: *` is refused for the context of its HTTP 404.",
    [TESTS, "takes the context of an HTTP 404"],
    ["cluster/local/replica/change-decision", "isOverridden(context, request) ?", "false ?"],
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
