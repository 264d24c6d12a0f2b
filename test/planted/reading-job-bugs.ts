/** Mistakes in the handling of errors in the background jobs that only read. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const TESTS = "storage/reading-jobs.test.ts";
const STOPS = "this.tables.failStop.failUnlessPassing(error);";

export const READING_JOB_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "reading-job-ends-node",
    "An error in the sampling of dead bytes stops the node.",
    [TESTS, "the node survives an error in"],
    ["storage/reading-jobs", "this.report(job, thrown);", "this.#failStop.fail(thrown);"],
  ),
  bugOfTest(
    "reading-job-hides-assertion",
    "The simulator does not hear of an assertion that a node has survived.",
    [TESTS, "the simulator breaks on a survived assertion"],
    ["storage/reading-jobs", "onJobFailure?.(thrown);", ""],
  ),
  bugOfTest(
    "scrub-survives-failed-write",
    "A node goes on after the scrub has failed to write to the manifest.",
    [TESTS, "a scrub that cannot write its"],
    ["storage/scrub/scrubber", STOPS, ""],
  ),
  bugOfTest(
    "scrub-survives-failed-quarantine",
    "A node goes on after a quarantine that is half done.",
    [TESTS, "a scrub that cannot write its"],
    ["storage/quarantine", STOPS, ""],
  ),
];
