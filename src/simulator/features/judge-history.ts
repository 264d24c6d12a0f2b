/** Checks the ordinary keys of a finished run against every invariant that their history and the disks can show. */
import { wallMsOfHlc } from "../../causality/hlc.ts";
import { type Holdings, checkAcknowledged } from "../../checkers/acknowledged.ts";
import { Amnesty } from "../../checkers/amnesty.ts";
import { checkAtMostOnce } from "../../checkers/at-most-once.ts";
import { checkAnswered, checkDamage, type Waited } from "../../checkers/calm.ts";
import { checkCausality } from "../../checkers/causality.ts";
import { type DotBook, checkClocks, checkDots, nameDots } from "../../checkers/dots.ts";
import type { History, Operation, Violation } from "../../checkers/history.ts";
import { checkQuorumReads, checkSessions, checkSessionWrites } from "../../checkers/order.ts";
import { checkProgress } from "../../checkers/progress.ts";
import { checkVersions } from "../../checkers/versions.ts";
import { WALL_START_MS } from "../../simulated-world/clock.ts";
import type { Changes } from "../changes.ts";
import type { SimCluster } from "../cluster.ts";
import { type Fault, type FaultKind, GRAY_KINDS, type Plan } from "../plan.ts";
import { quarantinedDots } from "../run-parts.ts";
import type { Troubles } from "../troubles.ts";
import { type AskedPage, type WholeScan, checkPages, checkScans } from "../../checkers/scans.ts";

export interface Evidence {
  readonly plan: Plan;
  readonly cluster: SimCluster;
  readonly history: History;
  readonly book: DotBook;
  readonly changes: Changes;
  readonly troubles: Troubles;
  readonly waits: readonly Waited[];
  /** Snapshots of the disks, taken whenever a node had restarted. */
  readonly looks: readonly Holdings[];
  /** A read of every key at ALL, after everything has healed. */
  readonly finals: readonly Operation[];
  readonly scans: readonly WholeScan[];
  readonly pages: readonly AskedPage[];
  /** A script has caused faults that the plan does not list. */
  readonly isScripted: boolean;
}

export function judgeHistory(evidence: Evidence): { violations: Violation[]; burnt: number } {
  const { cluster, history, book, changes, troubles, waits, looks, finals } = evidence;
  nameDots(history, book);
  for (const operation of history.operations)
    operation.overlapsExit = cluster.hasEndBetween(operation.startMs, operation.endMs);
  const quarantined = quarantinedDots(cluster);
  const amnesty = new Amnesty(history, {
    gcDelayMs: cluster.config.gcDelayMs,
    clockErrorMs: cluster.config.driftMaxMs,
    timeOfCounter: (counter) => wallMsOfHlc(counter) - WALL_START_MS,
    losses: changes.losses.all,
    quarantined,
  });
  const burnt = amnesty.forgive(history);
  discountRemoved(evidence);
  const violations = [
    ...checkVersions(history, finals, amnesty),
    ...checkAcknowledged(history, {
      looks,
      amnesty,
      losses: changes.losses.all,
      departures: changes.departures,
      hintTtlMs: cluster.config.hintTtlMs,
    }),
    ...checkAtMostOnce(history, book),
    ...checkDots(history, book),
    ...checkClocks(history),
    ...checkSessions(history, amnesty),
    ...checkSessionWrites(history, finals, amnesty),
    ...checkQuorumReads(history, amnesty),
    ...checkScans(history, scansOfMembers(evidence), amnesty),
    ...checkPages(undisturbedPages(evidence)),
    ...checkCausality(history, amnesty),
    ...checkAnswered(waits),
    ...checkDamage(history, (fromMs, untilMs) => troubles.wasTrouble(fromMs, untilMs)),
    ...checkAvailable(evidence),
    ...(isGray(evidence.plan) && !evidence.isScripted ? checkProgress(history) : []),
  ];
  return { violations, burnt };
}

/**
 * A removed node is no replica, whatever it reports before it learns of that. With more than one replica, the others
 * deny it a quorum, so those responses are judged as they are.
 */
function discountRemoved({ cluster, history, changes }: Evidence): void {
  for (const { node, removedMs = Infinity } of changes.losses.all)
    for (const operation of history.operations) {
      const isItsOwn = operation.attempts.at(-1)?.node === cluster.names[node];
      if (isItsOwn && operation.bucket.n === 1 && operation.endMs >= removedMs)
        operation.primary = 0;
    }
}

/** As in `discountRemoved`, a node that was removed by force still takes itself for the only replica. */
function scansOfMembers({ scans, plan, changes }: Evidence): readonly WholeScan[] {
  const hasAskedRemoved = ({ nodes, endMs }: WholeScan): boolean =>
    changes.losses.all.some(
      ({ node, removedMs = Infinity }) => endMs >= removedMs && nodes.includes(node),
    );
  const single = plan.buckets.filter(({ n }) => n === 1).map(({ name }) => name);
  return scans.filter((scan) => !single.includes(scan.bucket) || !hasAskedRemoved(scan));
}

function undisturbedPages({ plan, pages, isScripted }: Evidence): readonly AskedPage[] {
  return plan.faults.length === 0 && plan.changes.length === 0 && !isScripted ? pages : [];
}

/** The longest delays that are drawn. A handwritten plan may have longer ones, which make a node effectively dead. */
const GRAY_DELAYS_MS: Partial<Record<FaultKind, number>> = {
  "slow node": 3,
  "slow disk": 400,
  stutter: 400,
  flood: 10,
};

function isGray({ faults, changes }: Plan): boolean {
  const isMild = ({ kind, delayMs = Infinity }: Fault): boolean =>
    GRAY_KINDS.includes(kind) && delayMs <= (GRAY_DELAYS_MS[kind] ?? Infinity);
  return changes.length === 0 && faults.every(isMild);
}

/**
 * Such a write gets HTTP 504 if one old replica drops its partition before the coordinator learns of that
 * (docs/consistency.md).
 */
const needsAllReplicas = (level: string): boolean => level === "ALL" || level.includes("w=3");

/**
 * Without faults no request is refused. A layout change alone fails no request either, unless disks are lost with it.
 */
function checkAvailable({ plan, history, changes, isScripted }: Evidence): Violation[] {
  if (plan.faults.length > 0 || isScripted || changes.losses.all.length > 0) return [];
  if (changes.outages.count > 0) return [];
  const refused = changes.refused.map((message) => ({
    invariant: "availability",
    message,
    key: "",
  }));
  const failed = history.operations.filter(
    ({ attempts, client, level, kind }) =>
      client !== "judge" &&
      !(plan.changes.length > 0 && kind !== "get" && needsAllReplicas(level)) &&
      attempts.some(({ status }) => status === 0 || status >= 500),
  );
  const told = failed.map(({ id, client, kind, level, attempts, bucket, key }) => ({
    invariant: "availability",
    message:
      `#${id} ${client} ${kind} ${level}: ` +
      `${attempts.map(({ node, status, code }) => `${node} ${status} ${code}`).join()}`,
    key: `${bucket.name}/${key}`,
  }));
  return [...refused, ...told];
}
