/** Mistakes in the accounts of hints, beside a damaged or a full disk. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const TESTS = "cluster/local/hints/hint-store.test.ts";
const STORE = "cluster/local/hints/hint-store";

export const HINT_ACCOUNT_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "hidden-hints-have-no-age",
    "A sweep gives hidden hints an infinite time, which no status reply can encode.",
    [TESTS, "a sweep that sees none of the remaining hints keeps their age"],
    [STORE, " || oldestMs === Infinity", ""],
  ),
  bugOfTest(
    "surviving-hints-stay",
    "Hints that a lost range has hidden from their sender are not delivered.",
    [TESTS, "a hint that a lost range has hidden is delivered after the healing"],
    [STORE, "this.mayLackSurvivors ||= hidesHints(snapshot);", ""],
  ),
  bugOfTest(
    "sweep-ignores-rollback",
    "A sweep forgets the age of a hint whose removal is rolled back.",
    [TESTS, "a sweep that has missed a hint whose removal is rolled back"],
    [STORE, " || rollbacks !== account.rollbacks", ""],
  ),
  bugOfTest(
    "rollback-forgets-newest-hint",
    "A hint whose removal is rolled back is newer than its account says.",
    [TESTS, "a removal that the disk refuses leaves the time of the newest hint"],
    [
      "cluster/local/hints/hint-accounts",
      "Math.max(account.newestMs, newestMs)",
      "account.newestMs",
    ],
  ),
];
