/** Mistakes in the comparison of clocks. */
import type { PlantedBug } from "./bugs.ts";

const CHECK = "cluster/local/clocks/clock-check.ts";
const MESSAGES = "cluster/local/clocks/clock-messages.ts";
const COMMON = "cluster/local/clocks/common-timestamp.ts";
const TRUSTED = "cluster/local/replica/trusted-clock.ts";
const REPLICA = "cluster/local/replica/replica.ts";

function bug(
  name: string,
  what: string,
  [file, find, replace]: readonly [string, string, string],
  foundBy: PlantedBug["foundBy"] = "clock scenarios",
): PlantedBug {
  return { name, what, foundBy, edits: [{ file, find, replace }] };
}

export const CLOCKS: readonly PlantedBug[] = [
  {
    ...bug(
      "suspended-leader-decides",
      "A leader wakes with a write whose retry the replicas have applied and forgotten, and applies it again.",
      ["cluster/keys/strong/strong-write.ts", "isOverdue(this.node.clock, write)", "false"],
      "suspends",
    ),
    scenario: "a strong write counts once if its leader sleeps",
  },
  {
    ...bug(
      "suspended-strong-forwarder-repeats",
      "A forwarder repeats a strong write after the replicas have forgotten its first attempt.",
      ["cluster/keys/request/write-route.ts", "isTooLateToMint(node.clock, write)", "false"],
      "suspends",
    ),
    scenario: "a strong write counts once if its forwarder sleeps",
  },
  {
    ...bug(
      "short-suspend-counts-twice",
      "A short suspend is added to the time again with the next one, so values expire early.",
      [TRUSTED, "this.lastMonoMs -= this.sleep", "this.lastMs += this.sleep"],
      "suspends",
    ),
    scenario: "a short suspend counts once",
  },
  {
    ...bug(
      "suspended-forwarder-repeats",
      "A forwarder that wakes after the deadline of a write offers it to a second coordinator.",
      ["cluster/keys/request/write-route.ts", "isTooLateToMint(node.clock, write)", "false"],
      "suspends",
    ),
    scenario: "no repeat after the deadline, siblings",
  },
  {
    ...bug(
      "disputed-clock-serves",
      "A node serves before it has compared its disputed clock with the members that it hears by now.",
      [
        "cluster/membership/syncing.ts",
        "if (this.clocks.isDisputed) await this.clocks.compare();",
        "",
      ],
    ),
    scenario: "a node boots two hours ahead, and its catch-up reaches the deciding node",
  },
  {
    ...bug(
      "disputed-clock-takes-requests",
      "A node takes requests with a disputed clock, although a member that can decide has returned.",
      [CHECK, "back.some(({ id }) => this.#mayDecide(id))", "false"],
    ),
    scenario: "a node serves an hour behind, and the deciding node returns",
  },
  {
    ...bug("disputed-clock-ends-a-read", "A read that is running goes on with a disputed clock.", [
      TRUSTED,
      "    this.expectNoVerdictDue();\n    return this.nowMs();",
      "    return this.nowMs();",
    ]),
    scenario: "a dispute begins while a read runs",
  },
  {
    ...bug("export-outlasts-a-wrong-clock", "An export trims values by a time that was set back.", [
      TRUSTED,
      "if (this.nowMsForRead() >= timeMs) return;",
      "if (timeMs >= 0) return;",
    ]),
    scenario: "a node is outvoted during an export",
  },
  {
    ...bug("point-outlasts-a-wrong-clock", "A point trims values by a time that was set back.", [
      "cluster/whole-buckets/points/recovery-points.ts",
      "this.#node.time.trusted.expectPast(positions.beganMs - this.#skewMs);",
      "",
    ]),
    scenario: "a recovery point has begun with a clock that was ahead",
  },
  bug("delay-taken-for-skew", "A reading of a clock counts as exact, however long it took.", [
    MESSAGES,
    "errorMs: roundTripMs / 2",
    "errorMs: 0",
  ]),
  bug(
    "only-ahead-is-wrong",
    "A clock that is behind counts as right.",
    [CHECK, "Math.abs(baseMs - fromBaseMs) - errorMs", "fromBaseMs - baseMs - errorMs"],
    "wrong clocks",
  ),
  bug(
    "wrong-clock-serves-clients",
    "An outvoted node still admits requests.",
    [
      "cluster/keys/request/request-gate.ts",
      "    this.#node.time.trusted.expectNotOutvoted();\n",
      "",
    ],
    "wrong clocks",
  ),
  bug("wrong-clock-not-routed-around", "An outvoted node announces that it serves.", [
    "cluster/membership/syncing.ts",
    "    if (this.node.time.trusted.isOutvoted) return;\n",
    "",
  ]),
  bug("majority-of-all-from-a-sample", "A sample has to yield a majority of all members.", [
    CHECK,
    "const verdict = this.#judge(sample.votesOf(readings), sample.voterCount);",
    "const verdict = this.#judge(sample.votesOf(readings), this.#node.view.planned.size);",
  ]),
  {
    ...bug("half-outvotes-no-clock", "A wrong clock serves while one of four nodes is down.", [
      "cluster/local/clocks/majority-time.ts",
      "(isHalf ? ",
      "(false ? ",
    ]),
    scenario: "two of four nodes outvote a third while the fourth is down",
  },
  {
    ...bug(
      "tie-keeps-verdict",
      "A node that half of the nodes have outvoted stays out when the rest returns.",
      [CHECK, "wasOutvoted && isTie === true", "false"],
    ),
    scenario: "a node that half of the nodes have outvoted serves again in a tie",
  },
  bug("no-spot-checks", "Clocks are compared only after a step.", [
    CHECK,
    "    else if (isDue) await this.#spotCheck();\n",
    "",
  ]),
  bug(
    "outvoted-clock-believed",
    "The time follows the wall clock although a majority has contradicted it.",
    [TRUSTED, "this.correct(majorityMs, NAP_MS);", "this.correct(this.clock.wallMs(), NAP_MS);"],
    "wrong clocks",
  ),
  bug("hints-dated-by-wrong-clock", "An outvoted node dates its hints by its own wall clock.", [
    "cluster/local/node/local-data.ts",
    "config, time.trusted.asClock(),",
    "config, clock,",
  ]),
  bug("step-back-never-followed", "The time does not go back when a majority's clocks have.", [
    TRUSTED,
    "this.isOutvoted ? NAP_MS : STEP_MS_MAX",
    "Infinity",
  ]),
  bug(
    "clocks-compared-after-start",
    "A node builds its mechanisms before it compares its clock.",
    ["node/cluster-bootstrap.ts", "await this.#clocks.compare();", "{}"],
    "wrong clocks",
  ),
  bug(
    "refused-link-shows-no-clock",
    "A node with a cluster key ignores the time in the refusal of its link.",
    [CHECK, " ?? this.#readRefusal(member)", ""],
    "wrong clocks",
  ),
  bug("half-is-a-majority", "One of two nodes outvotes the other.", [
    "cluster/local/clocks/majority-time.ts",
    "  if (spanAt(best) > driftMaxMs) return undefined;",
    "  if (spanAt(best) > driftMaxMs) return readings[1];",
  ]),
  bug("hybrid-clocks-climb", "drift-max is measured from the last adopted timestamp.", [
    "causality/hlc.ts",
    "Math.max(hlcOfWallMs(wallMs), this.floor)",
    "Math.max(hlcOfWallMs(wallMs), this.last)",
  ]),
  bug("hybrid-clocks-stay-ahead", "A hybrid clock that is ahead runs at full speed.", [
    CHECK,
    "const FLOOR_SPEED = 0.5;",
    "const FLOOR_SPEED = 1;",
  ]),
  bug("all-clocks-set-back", "Hybrid clocks are set back although the whole cluster was ahead.", [
    "cluster/local/clocks/majority-time.ts",
    "hlcs.length - ahead.length >= needed",
    "hlcs.length >= needed",
  ]),
  bug("ceiling-stays-in-the-future", "A hybrid clock that is ahead by itself is left there.", [
    REPLICA,
    "    this.clock.last = this.clock.floor = hlc;\n",
    "",
  ]),
  bug("clock-set-back-under-old-actor", "A node keeps its actor when its hybrid clock goes back.", [
    REPLICA,
    "    this.name.renew();\n",
    "",
  ]),
  bug("future-writes-stranded", "Replicas never take what a wrong clock has stamped.", [
    REPLICA,
    " && !(isFromPeer && this.answers.trusted.isVerified)",
    "",
  ]),
  bug("wrong-clock-not-reported", "The findings omit a node that reports its own clock.", [
    "http/findings/clock-findings.ts",
    "name === reporter || !checked.has(name)",
    "!checked.has(name)",
  ]),
  bug("deletion-starts-at-own-clock", "A deletion by prefix does not read the other clocks.", [
    COMMON,
    "  if (!(await exchange(node, node.tick()))) await node.clock.sleep(DRIFT_WARN_MS + 1);\n",
    "",
  ]),
  bug("deletion-start-not-stored", "A member adopts the start of a deletion only in memory.", [
    CHECK,
    "      await replica.writer.saveClock();\n",
    "",
  ]),
];
