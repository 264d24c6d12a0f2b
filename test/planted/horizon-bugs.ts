/** Mistakes in the horizon, and in the mechanisms that wait for it. */
import type { PlantedBug } from "./bugs.ts";

const ROUND = "cluster/repair/horizon/horizon-round.ts";
const KEEPER = "cluster/repair/horizon/horizon-keeper.ts";
const SERIES = "cluster/repair/horizon/round-series.ts";
const SKIPPED = "cluster/repair/horizon/skipped-members.ts";
const ANSWERS = "cluster/repair/horizon/horizon-answers.ts";
const HORIZON = "cluster/local/node/horizon.ts";
const IMPORT = "cluster/keys/replicated/import-state.ts";

function provisional(
  name: string,
  what: string,
  scenario: string,
  [file, find, replace]: readonly [string, string, string],
): PlantedBug {
  return { name, what, foundBy: "dead members", scenario, edits: [{ file, find, replace }] };
}

export const HORIZON_BUGS: readonly PlantedBug[] = [
  provisional(
    "horizon-waits-for-next-dead",
    "The horizon stands still if each dead member is removed only after the next has died.",
    "removalsOverlap",
    [KEEPER, "this.#skipped.current()", "[]"],
  ),
  provisional(
    "horizon-waits-for-absent",
    "No round runs while a dead member is passed over.",
    "removalsOverlap",
    [ANSWERS, "skipped.includes(member)", "false"],
  ),
  provisional(
    "provisional-round-counts-at-once",
    "A round without a dead member counts before that member is removed.",
    "deadHolderReturns",
    [SKIPPED, "openCountOf(result) === 0", "true"],
  ),
  provisional(
    "return-keeps-provisional-round",
    "A round without a member counts at its removal, although it was back in between.",
    "holderReturnsBeforeRemoval",
    [SKIPPED, "hasReturned || ", ""],
  ),
  provisional(
    "confirmation-skips-for-free",
    "A result counts without the removal of a member that only its confirming survey has skipped.",
    "holderMissesConfirmation",
    [SERIES, "[...earlier.skips, ...skips]", "earlier.skips"],
  ),
  provisional(
    "series-share-progress",
    "A provisional round resets a member's progress in the complete one.",
    "outagesOverlap",
    [ANSWERS, 'skipped.length === 0 ? "complete" : "provisional"', '"complete"'],
  ),
  {
    name: "horizon-passes-hints",
    what: "A hint does not hold back the horizon.",
    foundBy: "horizon",
    edits: [{ file: ANSWERS, find: "node.data.hints.oldest()", replace: "undefined" }],
  },
  {
    name: "session-trusts-age",
    what: "A session gives up a version after gc-delay, although the horizon has not passed it.",
    foundBy: "session after the horizon",
    edits: [
      {
        file: HORIZON,
        find: "this.reachedMs || floorMs",
        replace: "this.reachedMs ? agedMs : floorMs",
      },
    ],
  },
  {
    name: "session-guesses-horizon",
    what: "A node that knows no horizon yet lets a session give up a version after gc-delay.",
    foundBy: "session without a horizon",
    edits: [
      { file: HORIZON, find: "this.reachedMs || floorMs", replace: "this.reachedMs || agedMs" },
    ],
  },
  {
    name: "horizon-without-repair",
    what: "The horizon waits for hints only, and not for writes that have none.",
    foundBy: "horizon",
    edits: [{ file: ANSWERS, find: "new Set(replicaPeers(node))", replace: "new Set()" }],
  },
  {
    name: "horizon-without-down-members",
    what: "A round asks only the members that are up, and these skip their replicas that are down.",
    foundBy: "horizon",
    edits: [
      {
        file: ROUND,
        find: "new Set(node.view.planned.keys())",
        replace: "new Set([...node.view.planned.keys()].filter((id) => node.view.isUp(id)))",
      },
      {
        file: ANSWERS,
        find: "new Set(replicaPeers(node))",
        replace: "new Set(replicaPeers(node).filter((id) => node.view.isUp(id)))",
      },
    ],
  },
  {
    name: "horizon-unconfirmed",
    what: "A hint counts only against writes before its own date, although it may hold an older, deleted value.",
    foundBy: "horizon",
    edits: [{ file: SERIES, find: " && round.hintsMs > earlier.repairedMs", replace: "" }],
  },
  {
    name: "horizon-by-leader-clock",
    what: "The leader's clock alone dates the horizon.",
    foundBy: "horizon",
    edits: [{ file: ROUND, find: "Math.min(this.clocksMs, nowMs)", replace: "this.#node.nowMs()" }],
  },
  {
    name: "write-before-horizon",
    what: "A node does not raise its clock ceiling in a round, so it can write behind the horizon after a restart.",
    foundBy: "horizon",
    edits: [{ file: ANSWERS, find: "hlcOfWallMs(candidateMs)", replace: "0" }],
  },
  {
    name: "rollback-behind-horizon",
    what: "A disk that was rolled back behind the horizon counts as one that was switched off.",
    foundBy: "horizon",
    edits: [
      {
        file: "cluster/repair/horizon/rollback-check.ts",
        find: "horizon.hasPassedDisk(times)",
        replace: "false",
      },
    ],
  },
  {
    name: "waits-for-refused-hint",
    what: "A node stays syncing for a hint that it refuses itself.",
    foundBy: "horizon",
    edits: [
      {
        file: "cluster/repair/handoff/hint-sender.ts",
        find: "? this.lastRefusedCount : 0",
        replace: "? 0 : 0",
      },
    ],
  },
  {
    name: "collected-without-horizon",
    what: "A replica agrees to collect a tombstone after gc-delay alone.",
    foundBy: "horizon waiters",
    edits: [
      {
        file: "cluster/repair/tombstones/collect-answers.ts",
        find: "node.time.horizon.reachedMs",
        replace: "Infinity",
      },
    ],
  },
  {
    name: "floor-passes-horizon",
    what: "A floor that is assumed or learned is capped by gc-delay alone.",
    foundBy: "horizon waiters",
    edits: [
      {
        file: "cluster/repair/tombstones/partition-facts.ts",
        find: "Math.min(oldest, hlcOfWallMs(reachedMs))",
        replace: "oldest",
      },
    ],
  },
  {
    name: "session-outlived-by-age",
    what: "A node without a horizon takes every version that is older than gc-delay as collected.",
    foundBy: "horizon waiters",
    edits: [{ file: HORIZON, find: "|| floorMs", replace: "|| Infinity" }],
  },
  {
    name: "session-trusts-assumed-floor",
    what: "A floor that was assumed after corruption lets a session miss its own write.",
    foundBy: "horizon waiters",
    edits: [
      {
        file: "cluster/repair/tombstones/partition-facts.ts",
        find: "if (!isAssumed) ",
        replace: "",
      },
    ],
  },
  {
    name: "session-ignores-floors",
    what: "A node without a horizon lets a session wait for a version that is collected.",
    foundBy: "horizon waiters",
    edits: [{ file: HORIZON, find: " || floorMs", replace: "" }],
  },
  {
    name: "import-counts-fallbacks",
    what: "Fallback nodes count towards the quorum of an import whose versions the horizon may have passed.",
    foundBy: "horizon waiters",
    edits: [
      { file: IMPORT, find: "horizon.mayHavePassed(record)", replace: "horizon.mayHavePassed([])" },
    ],
  },
  {
    name: "rejected-value-leaves-context",
    what: "The causal context of a quarantined value is merged, and removes the value that it replaced.",
    foundBy: "horizon waiters",
    edits: [
      {
        file: "cluster/repair/tombstones/suspect-keeper.ts",
        find: "valueCount(remaining) > 0",
        replace: "valueCount(remaining) >= 0",
      },
    ],
  },
  {
    name: "memo-forgotten-without-horizon",
    what: "The memo of a removed counter is forgotten after gc-delay alone.",
    foundBy: "long outages",
    scenario: "removedCount",
    edits: [
      {
        file: HORIZON,
        find: "this.isAwaited ? this.times.earlierMs : Infinity",
        replace: "Infinity",
      },
    ],
  },
  {
    name: "linked-memo-forgotten",
    what: "A linked bucket forgets its memos by the horizon of one cluster.",
    foundBy: "long outages",
    scenario: "linkIsCut",
    edits: [
      {
        file: "cluster/local/replica/replica.ts",
        find: "isLinked ? 0 : hlcOfWallMs",
        replace: "hlcOfWallMs",
      },
    ],
  },
  {
    name: "chunks-freed-without-horizon",
    what: "The chunks of an upload are freed after gc-delay alone, while a hint holds its manifest.",
    foundBy: "long outages",
    scenario: "manifestInHints",
    edits: [{ file: "cluster/keys/large/chunk-sweep.ts", find: " && isDelivered", replace: "" }],
  },
];
