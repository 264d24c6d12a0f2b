/** Mistakes in what the cluster advises and accepts after a mistake in its set-up. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const TESTS = "http/findings/set-up.test.ts";

export const ADVICE: readonly PlantedBug[] = [
  bugOfTest(
    "shared-name-selects",
    "A name that two members have removes one of them.",
    [TESTS, "a shared name removes no member"],
    ["cluster/membership/layout/namesakes", "ids.length <= 1", "ids.length <= 2"],
  ),
  bugOfTest(
    "stop-counts-unsynced-vote",
    "The stop check counts the vote of a node with fsync=os.",
    [TESTS, "a node with fsync=os has no vote in the stop check"],
    ["cluster/interface/admin/transfers", "votes: config.isDurable && ", "votes: "],
  ),
  bugOfTest(
    "half-replaces",
    "The advice takes one of two nodes for a majority.",
    [TESTS, "force is advised only without a majority, and a removal only if it is accepted"],
    [
      "cluster/membership/layout/replacement-advice",
      ".length > members.length",
      ".length >= members.length",
    ],
  ),
  bugOfTest(
    "running-node-replaced",
    "The remedy replaces a node that is only misconfigured.",
    [TESTS, "no node is to be replaced while one that is down still runs"],
    ["http/findings/down-causes", "if (isAnyRunning) return", "if (false) return"],
  ),
];
