/**
 * All that is asked of a nemesis run when it is over, by the checkers of the simulator.
 *
 * Two things are other than in virtual time. No message between nodes is seen: what dots stand for is known from reads alone (`second-mints.ts`). And time passes for
 * the machine too: an answer may be late by what the machine was busy, and a request that lies in the socket of a stopped process is read when that
 * wakes, however long ago its client has given up.
 */
import {
  type Explanation,
  type HeldHints,
  type Waited,
  checkAnswered,
  checkEqualOwners,
  checkNoHints,
  checkOneRing,
} from "../../../src/checkers/calm.ts";
import { checkCausality } from "../../../src/checkers/causality.ts";
import { DotBook, checkClocks, checkDots, nameDots } from "../../../src/checkers/dots.ts";
import type { History, Violation } from "../../../src/checkers/history.ts";
import {
  checkQuorumReads,
  checkSessionWrites,
  checkSessions,
} from "../../../src/checkers/order.ts";
import { checkSoleWriters } from "../../../src/checkers/sole-writer.ts";
import { checkVersions } from "../../../src/checkers/versions.ts";
import { checkProgress } from "../../../src/checkers/progress.ts";
import { type EnduranceEvidence, judgeEndurance } from "./endurance/verdict.ts";
import { circumstancesOf } from "./circumstances.ts";
import { type KeyCalls, type Verdict, checkShare, judgeKeys } from "./key-calls.ts";
import type { Disturbance } from "./machine.ts";
import type { FaultSpan } from "./nemesis.ts";
import { forgetSecondMints } from "./second-mints.ts";

/** What a busy machine of two cores may keep a process from its time, besides what the checkers allow. */
export const SCHEDULING_MS = 1500;
/** The client that reads every key at ALL, after everything has healed. */
const FINAL_READER = "judge";

/** What the cluster has said of itself at rest. */
export interface AtRest {
  /** By key. */
  readonly explained: readonly (readonly [string, Explanation])[];
  /** By node. */
  readonly rings: readonly (readonly [string, string])[];
  readonly hints: readonly HeldHints[];
}

/** All but the history is plain JSON. */
export interface Evidence extends AtRest {
  readonly history: History;
  /** By node. */
  readonly disturbances: Readonly<Record<string, readonly Disturbance[]>>;
  readonly faults?: readonly FaultSpan[];
  readonly waits: readonly Waited[];
  readonly strong: KeyCalls;
  /** The run had only faults under which the cluster has to make progress. */
  readonly isGray: boolean;
  /** What the run could not do, or saw that must not be, such as a node that ended by itself. */
  readonly observed: readonly Violation[];
  readonly endurance?: EnduranceEvidence | undefined;
}

/** Changes the history: it names dots, and moves the ends of operations. */
export function judge(evidence: Evidence): Verdict {
  const { history, waits, explained, rings, hints, endurance } = evidence;
  awaitSleepers(evidence);
  const parts = [
    judgeKeys("REST, strong bucket", evidence.strong, []),
    ...(endurance === undefined ? [] : judgeEndurance(endurance)),
  ];
  const violations = [
    ...evidence.observed,
    ...parts.flatMap((part) => part.violations),
    ...judgeHistory(history),
    ...checkSoleWriters(history, circumstancesOf(evidence)),
    ...(evidence.isGray ? checkProgress(history) : []),
    ...checkAnswered(waits.map((own) => ({ ...own, timeoutMs: own.timeoutMs + SCHEDULING_MS }))),
    ...explained.flatMap(([key, seen]) => checkEqualOwners(key, seen)),
    ...checkOneRing(new Map(rings)),
    ...checkNoHints(hints),
    ...checkShare(history.operations, ""),
  ];
  return { violations, figures: parts.flatMap((part) => part.figures) };
}

/** What clients alone can tell. */
function judgeHistory(history: History): Violation[] {
  const finals = history.operations.filter(({ client }) => client === FINAL_READER);
  const book = new DotBook();
  for (const read of history.operations)
    if (read.kind === "get" && read.outcome === "ok") book.noteOperation(read);
  nameDots(history, book);
  forgetSecondMints(history, book);
  return [
    ...checkVersions(history, finals),
    ...checkDots(history),
    ...checkClocks(history),
    ...checkSessions(history),
    ...checkSessionWrites(history, finals),
    ...checkQuorumReads(history),
    ...checkCausality(history),
  ];
}

/** What a stopped node was asked ends when it has woken, for those that do not know what came of it. */
function awaitSleepers({ history, disturbances }: Evidence): void {
  for (const operation of history.operations)
    for (const { node, code, endMs } of operation.attempts) {
      if (code !== "lost") continue;
      const asleep = disturbances[node]?.find(
        ({ fromMs, toMs }) => fromMs <= endMs && toMs >= endMs,
      );
      operation.endMs = Math.max(operation.endMs, asleep?.toMs ?? endMs);
    }
}
