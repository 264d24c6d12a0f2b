/** Mistakes in the verdict on a value that is older than a garbage-collected tombstone. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

export const OLD_VALUES: readonly PlantedBug[] = [
  {
    name: "verdict-waits-for-rebuilding",
    what: "A verdict waits for the vote of a restored replica, which serves only after that verdict.",
    foundBy: "old values",
    edits: [
      {
        file: "cluster/repair/tombstones/partition-facts.ts",
        find: "this.node.data.state.owesComparison ? 0 : ",
        replace: "",
      },
    ],
  },
  {
    name: "verdict-waits-for-removed",
    what: "A verdict waits for the vote of a replica that was removed.",
    foundBy: "old values",
    edits: [
      {
        file: "cluster/repair/tombstones/suspects.ts",
        find: "view.state.removed.has(id)).length",
        replace: "view.state.removed.has(id) && false).length",
      },
    ],
  },
  {
    name: "verdict-ends-in-a-tie",
    what: "A value needs a majority, which an even number of replicas may never give.",
    foundBy: "old values",
    edits: [
      {
        file: "cluster/repair/tombstones/provenance-verdict.ts",
        find: "mayLack < quorum",
        replace: "ownerCount - mayLack >= quorum",
      },
    ],
  },
  {
    name: "syncing-waits-for-own-vote",
    what: "A syncing replica waits for a verdict that needs its vote as a serving replica.",
    foundBy: "syncing replica",
    edits: [
      {
        file: "cluster/repair/anti-entropy/exchange-calls.ts",
        find: "this.unsettled === this.unconfirmed",
        replace: "this.unsettled === 0",
      },
    ],
  },
  bugOfTest(
    "syncing-replicas-wait-for-each-other",
    "Replicas that all wait for an old hint have no vote on it.",
    ["cluster/repair/tombstones/suspects.test.ts", "owners that all wait for an old hint"],
    [
      "cluster/repair/tombstones/suspects",
      "isHint && !this.node.view.isServing(this.node.id)",
      "false",
    ],
  ),
  {
    name: "passed-over-counts-as-intact",
    what: "A passed-over member testifies against values in partitions that it has not fetched yet.",
    foundBy: "old values",
    edits: [
      { file: "cluster/repair/tombstones/key-evidence.ts", find: " && !isUnfilled", replace: "" },
    ],
  },
  {
    name: "healing-waits-for-own-vote",
    what: "The verdict on a value that has survived disk damage waits for the damaged replica.",
    foundBy: "old values",
    edits: [
      {
        file: "cluster/repair/tombstones/key-evidence.ts",
        find: "areSalvaged && node === id",
        replace: "false",
      },
    ],
  },
  {
    name: "restore-needs-quarantine",
    what: "A restored node stays syncing when its deleted keys do not fit into the quarantine.",
    foundBy: "full quarantine",
    edits: [
      {
        file: "cluster/repair/tombstones/suspect-keeper.ts",
        find: "mayDiscard && this.discards()",
        replace: "false",
      },
    ],
  },
  {
    name: "minority-outvotes-rebuilding",
    what: "One replica that has missed writes outvotes the rebuilding majority that has them.",
    foundBy: "restored replicas",
    edits: [
      {
        file: "cluster/repair/tombstones/provenance-verdict.ts",
        find: "rebuildingHolders >= quorum || ",
        replace: "",
      },
    ],
  },
  {
    name: "restored-peer-trusted",
    what: "A replica that catches up takes deleted keys from a replica that was restored from a snapshot.",
    foundBy: "restored replicas",
    edits: [
      {
        file: "cluster/repair/anti-entropy/range-compare.ts",
        find: "=== true && ownedSince > 0",
        replace: "=== true",
      },
    ],
  },
];
