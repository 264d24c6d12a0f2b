/** Mistakes in recovery points and their chains. */
import type { PlantedBug } from "./bugs.ts";

const POINTS = "cluster/whole-buckets/points";
const ANSWERS = `${POINTS}/point-answers.ts`;
const STATES = `${POINTS}/changed-states.ts`;
const HOLD = `${POINTS}/tombstone-hold.ts`;
const KEYS = "backup/format/saved-keys.ts";

function bug(
  name: string,
  what: string,
  scenario: string,
  [file, find, replace]: readonly [string, string, string],
): PlantedBug {
  return { name, what, foundBy: "recovery points", scenario, edits: [{ file, find, replace }] };
}

const withoutVersions = (when: string) =>
  [
    `${POINTS}/recovery-points.ts`,
    "this.#exported(states,",
    `this.#exported(states.filter(({ record }) => {
      const ageMs = positions.sinceMs - wallMsOfHlc(maxHlc(decodeStored(record)));
      return !(${when});
    }),`,
  ] as const;

export const POINT_BUGS: readonly PlantedBug[] = [
  bug(
    "point-hides-touches",
    "A point leaves out a state whose version it has seen.",
    "late changes",
    withoutVersions("ageMs > 1000 && ageMs < this.#lifetimeMs"),
  ),
  bug(
    "point-hides-old-versions",
    "A point has the watches' filter for age.",
    "late changes",
    withoutVersions("ageMs > this.#lifetimeMs"),
  ),
  bug("point-without-quorum", "A point passes over unreachable replicas.", "late changes", [
    STATES,
    "round.hasQuorums(this.#heard, round.view.copiesOf(this.#bucket))",
    "this.#heard.size > 0",
  ]),
  bug("point-over-lost-ranges", "A damaged replica counts for a point.", "lost data", [
    ANSWERS,
    "if (scan.gap !== undefined) throw scan.gap;",
    "",
  ]),
  bug("point-ends-with-first-page", "A point is committed while keys are left.", "lost data", [
    "backup/save/changes-saver.ts",
    'return head.next !== "";',
    "return false;",
  ]),
  bug("point-trusts-one-replica", "A late old version replaces a newer line.", "late changes", [
    STATES,
    "await this.#completeQuorums(states);",
    "",
  ]),
  bug(
    "chain-marker-after-scan",
    "The first point starts from a marker taken after the backup.",
    "late changes",
    [
      "backup/save/point-saver.ts",
      "(parent ?? chain.start).marker",
      '(parent ?? (await this.#begin(""))).marker',
    ],
  ),
  bug(
    "point-marker-after-scan",
    "The marker of a point is taken after its keys were read.",
    "late changes",
    [
      "backup/save/point-saver.ts",
      "      ...markers,\n",
      "      marker: (await this.#begin(markers.marker)).marker,\n",
    ],
  ),
  bug(
    "point-misses-old-tombstone",
    "An imported tombstone is collected before the next point.",
    "late changes",
    [HOLD, "node.time.horizon.hold = this;", ""],
  ),
  bug("point-hold-not-stored", "A restart ends the hold on tombstones.", "late changes", [
    HOLD,
    "stored ?? Infinity",
    "0",
  ]),
  bug(
    "point-trusts-new-nodes",
    "A new node sends only the changes after its first point.",
    "every kind of bucket",
    [
      `${POINTS}/recovery-points.ts`,
      "earlier.get(node) ??",
      "earlier.get(node) ?? reached.get(node) ??",
    ],
  ),
  bug("point-after-collection", "A marker outlives the tombstones.", "rollback", [
    `${POINTS}/recovery-points.ts`,
    "ageMs <= this.#lifetimeMs",
    "true",
  ]),
  bug("point-after-rollback", "A chain goes on after a quorum has lost writes.", "rollback", [
    "cluster/whole-buckets/watching/change-feed.ts",
    "await this.losses.expectHeldElsewhere(bucket, since.ms);",
    "",
  ]),
  bug("point-lines-merged", "A restore merges all lines of a key.", "rollback", [
    "backup/format/sorted-runs.ts",
    "compareBytes(run.key, lastKey) > 0",
    "true",
  ]),
  bug(
    "point-keeps-large-value",
    "A line replaces only one of the same kind of file.",
    "lost data",
    [
      KEYS,
      "if (file === undefined) return [];",
      "if (file === undefined || kind !== run) return [];",
    ],
  ),
  bug(
    "point-revives-dropped-bucket",
    "A bucket that is used again gets its earlier keys.",
    "lost data",
    [KEYS, "names?.has(name) === false", "false"],
  ),
  bug("point-chosen-by-start", "A restore takes a point that had only begun.", "late changes", [
    "backup/catalogue/chain.ts",
    "entry.atMs <= atMs",
    "entry.startedMs <= atMs",
  ]),
  bug(
    "point-covers-too-little",
    "A point that covers others begins at the last marker.",
    "late changes",
    [
      "backup/save/point-saver.ts",
      "(parent ?? chain.start).marker",
      "((await chain.intactPath()).at(-1) ?? chain.start).marker",
    ],
  ),
  {
    name: "point-skips-a-moving-key",
    what: "A point leaves a key to the next one, which asks other replicas.",
    foundBy: "point before a move",
    edits: [{ file: STATES, find: " && !this.#isMoving(key)", replace: "" }],
  },
  {
    name: "point-skips-a-new-write",
    what: "A point leaves a key to replicas that a lower replication factor takes away.",
    foundBy: "point before a lower n",
    edits: [{ file: STATES, find: " && !this.#isNew(record)", replace: "" }],
  },
];
