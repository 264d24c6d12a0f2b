/** Mistakes of expiry events, and of watches in a layout change. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const FEED = "cluster/whole-buckets/watching/change-feed.ts";
const COLLECTED = "cluster/whole-buckets/watching/collected-history.ts";
const MARKS = "cluster/local/node/import-marks.ts";
const MOVED = "cluster/whole-buckets/watching/moved-records.ts";
const WATCHING_TEST = "cluster/whole-buckets/watching/watching.test.ts";

function bug(
  name: string,
  what: string,
  scenario: string,
  [file, find, replace]: readonly [string, string, string],
): PlantedBug {
  return { name, what, foundBy: "watches", scenario, edits: [{ file, find, replace }] };
}

const importBug: typeof bug = (...parts) => ({
  ...bug(...parts),
  foundBy: "watch of an old import",
});

export const WATCH_BUGS: readonly PlantedBug[] = [
  bug("expiry-waits-for-trimming", "Only a trimmed value has an expiry event.", "leave", [
    "cluster/repair/tombstones/expiry-sweep.ts",
    "changed.length > changedCount",
    "true",
  ]),
  bug(
    "expiry-keeps-its-etag",
    "The feed names an expired key by the state that the reader knows.",
    "power loss",
    [FEED, "hasExpired ? expiredEtag(etag) : etag", "etag"],
  ),
  bug(
    "expiry-as-old-as-its-write",
    "The expiry of a key that was written before gc-delay is not reported.",
    "none",
    [FEED, "!hasExpired && changedMs <", "newestMs(record) <"],
  ),
  bug(
    "expiry-lost-to-slow-clock",
    "A watch drops an expiry that its own clock has not reached.",
    "slow clock",
    ["cluster/whole-buckets/watching/watch.ts", "isReportedExpired && leftMs", "false && leftMs"],
  ),
  bug("delete-hides-expiry", "A newer concurrent delete hides the expiry of its sibling.", "none", [
    "cluster/local/replica/key-state.ts",
    'this.conflictMode === "lww"',
    "true",
  ]),
  bug("large-values-left-out", "A watch drops the values that do not fit into a round.", "none", [
    "cluster/whole-buckets/watching/watch.ts",
    "pending.endRound(again, unreadable)",
    "pending.endRound([], unreadable)",
  ]),
  bug("joins-narrow-poll", "A watch joins without widening the prefix of the polls.", "none", [
    "cluster/whole-buckets/watching/bucket-feed.ts",
    "commonPrefix([this, watcher])",
    "this.prefix",
  ]),
  bug(
    "delivery-hides-change",
    "A state that one watch has received is hidden from one that joins later.",
    "none",
    [
      "cluster/whole-buckets/watching/watcher.ts",
      "this.id = ++nodes.lastWatchId;",
      "this.id = since === undefined ? ++nodes.lastWatchId : nodes.lastWatchId;",
    ],
  ),
  bug("moved-keys-repeated", "A new replica reports all that it receives.", "join", [
    MOVED,
    "sequence <= move.endSequence &&",
    "false &&",
  ]),
  bug(
    "moved-keys-always-left-out",
    "A new replica leaves out its records for a reader that was away, and although no replica stays.",
    "leave",
    [MOVED, "!former.includes(id) && 2 * staying.length > former.length", "true"],
  ),
  bugOfTest(
    "foreign-marker-resumes",
    "A watch resumes from a marker of another cluster, and its reader keeps keys that are gone.",
    [WATCHING_TEST, "a marker of another cluster is too old, and a bare time is not"],
    ["cluster/whole-buckets/watching/watching", 'marker.cluster !== ""', "false"],
  ),
  importBug(
    "old-import-left-out",
    "A watch misses imported keys that were written before gc-delay.",
    "an ordinary bucket",
    [FEED, "if (!this.#mayBeImported) return", "return"],
  ),
  importBug(
    "returned-member-denies-import",
    "A member that was down goes by its own marks of imports.",
    "the only replica was down",
    [MARKS, "answers.some(({ untilHlc }) => isSince(untilHlc))", "false"],
  ),
  importBug(
    "new-member-denies-import",
    "A new member asks no other for the marks of imports.",
    "the only replica has joined since",
    [
      MARKS,
      "const answers = [...(await",
      "if (this.#marks.size === 0) return false;\n    const answers = [...(await",
    ],
  ),
  importBug(
    "minority-denies-import",
    "A member that reaches no other rules an import out.",
    "the only replica was down, and is cut off now",
    [MARKS, "2 * witnesses.length <= this.#node.view.planned.size", "witnesses.length === 0"],
  ),
  importBug(
    "forgotten-import-left-out",
    "Members that have forgotten marks rule an import out.",
    "all members have forgotten the mark",
    [MARKS, "!isSince(forgottenHlc)", "true"],
  ),
  importBug(
    "any-old-key-may-be-imported",
    "A new member reports all old keys that it has received.",
    "without an import, a new member reports no old key",
    [MARKS, "2 * witnesses.length <= this.#node.view.planned.size", "true"],
  ),
  {
    name: "closed-gaps-outlast-layouts",
    what: "A late watch relies on replicas that a later layout change takes away.",
    foundBy: "stalled reader",
    edits: [
      {
        file: "cluster/whole-buckets/watching/watching.ts",
        find: "feed.restartCatchUps();",
        replace: "void feed;",
      },
    ],
  },
  {
    name: "moved-news-left-out",
    what: "A new replica leaves out a record that was written after the reader's position.",
    foundBy: "resume after a new write",
    edits: [{ file: MOVED, find: "changedMs < ms &&", replace: "" }],
  },
  {
    name: "returning-reader-counts-as-live",
    what: "A new replica leaves out its records for a reader that returns long after the change.",
    foundBy: "resume after a hinted write",
    edits: [{ file: MOVED, find: ": this.#clock.nowMs();", replace: ": move.startMs;" }],
  },
  {
    name: "resumes-behind-collection",
    what: "A node accepts a position from before a tombstone that it has collected.",
    foundBy: "watch after a long outage",
    scenario: "an only replica has collected a deleted key",
    edits: [{ file: FEED, find: "this.#expectUncollected(question);", replace: "" }],
  },
  {
    name: "collected-expiry-overlooked",
    what: "An only replica judges a collected value by the time of its write, and not of its expiry.",
    foundBy: "watch after a long outage",
    scenario: "an only replica has collected an expired key",
    edits: [{ file: COLLECTED, find: " && !mayHideExpiry", replace: "" }],
  },
  {
    name: "copy-trusts-one-replica",
    what: "A watch from 0 delivers a state that one replica has alone, without read repair.",
    foundBy: "copy of a write on one replica",
    edits: [
      {
        file: "cluster/whole-buckets/listing/page-builder.ts",
        find: "scan.isUnconfirmed === true",
        replace: "false",
      },
    ],
  },
  {
    name: "catch-up-outlasts-expiry",
    what: "A catch-up goes on although the expired keys of its gap may have been collected.",
    foundBy: "slow catch-up",
    scenario: "an expiry",
    edits: [
      {
        file: "cluster/whole-buckets/watching/catch-up.ts",
        find: "this.#mayLackExpiry(gap)",
        replace: "false",
      },
    ],
  },
];
