/** Mistakes in the checkers and in their evidence, by which `hutch sim` reports a sound cluster as broken. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest, bugsFoundBy } from "./one-edit.ts";

const historyBug = bugsFoundBy("false alarms");
const recordBug = bugsFoundBy("loss records", "simulator/");
const spaceBug = bugsFoundBy("disk space", "simulator/");
const AMNESTY = "checkers/amnesty";
const DOTS = "checkers/dots";

export const FALSE_ALARM_BUGS: readonly PlantedBug[] = [
  historyBug(
    "forced-removal-unnoted",
    "The cache writes of a node that was removed by force are expected at the others.",
    "simulator/disk-losses",
    "if (!isAway) this.#troubles.forcedOutMs.set(index, askedMs);",
    "",
  ),
  historyBug(
    "waiting-join-must-serve",
    "A node whose join still waits is expected to return large values.",
    "simulator/features/large-values",
    'text.includes("not a member yet")',
    "false",
  ),
  historyBug(
    "quick-write-is-single",
    "A quick write is taken to have one coordinator, although a node has crashed during it.",
    "simulator/features/ledger-client",
    "if (this.caller.cluster.hasEndBetween(startMs, nowMs)) return false;",
    "",
  ),
  historyBug(
    "death-in-disk-call-unnoted",
    "The end of a process is recorded only if it is killed from outside, and not if it dies in a disk call.",
    "simulator/cluster",
    "machine.onDeath = () => this.endsMs.push(this.nowMs);",
    "machine.onDeath = () => this.lives[index] ?? this.endsMs.push(this.nowMs);",
  ),
  historyBug(
    "dispute-within-a-command",
    "A suspicion is missed if it arises and is refuted while a Redis command waits.",
    "simulator/features/disputes",
    "cluster.after(SAMPLE_EVERY_MS, sample);",
    "",
  ),
  historyBug(
    "first-copy-is-the-own-dot",
    "A write that two nodes have coordinated is given the dot of the copy that it has replaced.",
    DOTS,
    "stamped || told",
    "told",
  ),
  bugsFoundBy("loss records")(
    "inspection-meets-faults",
    "A checker's read counts as a call of the node, so that a planned power loss strikes the checker.",
    "simulated-world/disk",
    "if (this.inspections > 0) {",
    "if (false) {",
  ),
  recordBug(
    "failed-change-is-ignored",
    "A run goes on after one of its changes has thrown an error.",
    "run",
    "cluster.world.runUntil(changed);",
    "",
  ),
  recordBug(
    "unknown-node-counts-as-removed",
    "The operator takes a node for removed because a member that has missed its join does not know it.",
    "operator",
    " && !this.isInNewest(index)",
    "",
  ),
  recordBug(
    "waiting-joiner-is-replaced",
    "The operator replaces a node that is in no layout, and its successor exits.",
    "changes",
    " && this.#isAdmitted(i)",
    "",
  ),
  historyBug(
    "removed-disk-counts-until-exit",
    "The disk of a node that was removed by force counts until its process exits.",
    AMNESTY,
    "removedMs <= byMs &&\n        mayHaveHeld",
    "atMs <= byMs &&\n        mayHaveHeld",
  ),
  historyBug(
    "removed-replica-is-a-quorum",
    "The response of an only replica counts as a quorum after its forced removal.",
    "simulator/features/judge-history",
    "  discountRemoved(evidence);\n",
    "",
  ),
  historyBug(
    "returned-context-blames-read",
    "A context that a client brings back from a removed node makes an earlier 404 a violation.",
    AMNESTY,
    "byMs < this.broughtBackMs(place, dot, removedMs, atRemoval)",
    "false",
  ),
  historyBug(
    "earlier-context-blames-read",
    "A context from before a forced removal counts as a surviving copy of its value.",
    AMNESTY,
    "return wasOnlyCopy ?",
    "return false ?",
  ),
  historyBug(
    "forgiven-write-brings-nothing",
    "A write that a later disk loss has taken no longer explains the context that it brought back.",
    AMNESTY,
    " || this.forgiven.has(own)",
    "",
  ),
  historyBug(
    "reads-name-no-dot",
    "A write with two dots is named by its first, if only a read has shown the second.",
    DOTS,
    "value !== undefined && book.meaningOf(dot) === undefined",
    "false",
  ),
  historyBug(
    "trimmed-value-is-another",
    "The tombstone of a trimmed value counts as a second value of its dot.",
    DOTS,
    "isTombstone && piece === undefined && expiresAtMs !== 0",
    "false",
  ),
  bugOfTest(
    "earlier-dot-is-the-own",
    "An unread write is given the dot of an earlier one, whose node's clock was ahead.",
    [
      "checkers/dots.test.ts",
      "an unread write keeps its dot from a clock that is ahead, and a reused dot is still found",
    ],
    [DOTS, "newest(isNew) || ", ""],
  ),
  bugOfTest(
    "quarantine-is-no-excuse",
    "An old write that only a fallback node has acknowledged counts as lost in the quarantine.",
    ["checkers/amnesty.test.ts", "it may hold an old write that no replica has acknowledged"],
    [
      "checkers/versions",
      "this.amnesty?.isQuarantined(this.key, write.dot, read.endMs) === true",
      "false",
    ],
  ),
  recordBug(
    "mapped-table-lost-at-once",
    "The loss of a table ends when its file is removed, although the node still reads the map.",
    "disk-losses",
    ", ...inUse()]",
    "]",
  ),
  recordBug(
    "destroyed-table-survives",
    "A destroyed table counts as a surviving copy while a cache shows it.",
    "disk-losses",
    "this.#destroyed.set(index, entries);",
    "",
  ),
  recordBug(
    "dropped-copy-survives",
    "The copy that a former replica is about to drop counts as a surviving one.",
    "contents",
    "isBeingDropped(cluster, index, key)",
    "false",
  ),
  recordBug(
    "copy-survives-until-retirement",
    "A former replica's copy counts as a surviving one after reads have moved, until its layout is retired.",
    "contents",
    "view.readLayout !== view.layout ||",
    "view.isChanging ||",
  ),
  recordBug(
    "removal-dated-at-exit",
    "A forced removal is recorded with the time at which the node exits.",
    "disk-losses",
    "Math.min(askedMs, loss.atMs)",
    "loss.atMs",
  ),
  recordBug(
    "last-shutdown-breaks-the-run",
    "An injected disk error in the shutdown of a node that has left counts as a failure.",
    "cluster",
    "this.failed(index, life, thrown, true);",
    "this.failures.push(`${this.names[index]}: ${messageOf(thrown)}`);",
  ),
  spaceBug(
    "space-measured-in-compaction",
    "A node's disk space is measured while a compaction has both its inputs and its outputs.",
    "at-rest",
    "isCompacting || pinnedViews > 0",
    "pinnedViews > 0",
  ),
  spaceBug(
    "space-measured-beside-a-scan",
    "A node's disk space is measured while a scan still reads the inputs of a compaction.",
    "at-rest",
    "isCompacting || pinnedViews > 0",
    "isCompacting",
  ),
  spaceBug(
    "space-by-old-estimate",
    "The wait for disk space ends by an estimate from before the last deletes.",
    "at-rest",
    "cluster.world.runUntil(store.estimateDeadBytes())",
    "store.stats().deadBytes",
  ),
];
