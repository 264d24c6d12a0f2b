/** The simulations besides that of `hutch sim`. Each brings about a situation that its plans seldom reach. */
import { messageOf } from "../../src/base/errors.ts";
import { drawPlan } from "../../src/simulator/draw-plan.ts";
import { drawShapedPlan } from "../../src/simulator/draw-shape.ts";
import { drawStrainedPlan } from "../../src/simulator/draw-strain.ts";
import { runPlan } from "../../src/simulator/run.ts";
import { runCrossings } from "../simulator/crossings.scenes.ts";
import { runRecovery } from "../support/recovery/matrix.ts";
import { runOwnClusters } from "../support/recovery/own-clusters.ts";
import { runAbsent, runAbsentScenarios } from "../support/scenarios/absent-run.ts";
import { runBlobs } from "../support/scenarios/blob-run.ts";
import { runBlockCache } from "../support/scenarios/block-cache-run.ts";
import { runCaches } from "../support/scenarios/cache-run.ts";
import { runCacheScenarios } from "../support/scenarios/cache-scenarios.ts";
import { runCatchUp } from "../support/scenarios/catch-up-run.ts";
import { runClient } from "../support/scenarios/client-run.ts";
import { runClientScenes } from "../support/scenarios/client-scenes.ts";
import { runColdPaths, runColdRaces } from "../support/scenarios/cold-run.ts";
import { runConnectionScenes } from "../support/scenarios/connection-scenes.ts";
import { runClientPathScenes } from "../support/scenarios/client-path-scenes.ts";
import { runCutOffScenes } from "../support/scenarios/cut-off-scenes.ts";
import { runCopies } from "../support/scenarios/copies-run.ts";
import { runCrashMaps } from "../support/scenarios/crash-maps-run.ts";
import { crashRun, type CrashRunOptions } from "../harness/drills/crash-run.ts";
import { runDamagedIndex } from "../support/scenarios/damaged-index-run.ts";
import { runDeletions } from "../support/scenarios/deletion-run.ts";
import { runEarlyResponses } from "../support/scenarios/early-response-scenes.ts";
import { runFailoverRules } from "../support/scenarios/failover-rule-scenes.ts";
import { runFaultyNode } from "../support/scenarios/faulty-node-run.ts";
import { runFirstAttempts } from "../support/scenarios/first-attempt-run.ts";
import { runFlood } from "../support/scenarios/flood-run.ts";
import { runFullDisks } from "../support/scenarios/full-disk-run.ts";
import { runFullManifest } from "../support/scenarios/full-manifest-run.ts";
import { runHasty } from "../support/scenarios/hasty-run.ts";
import { runRelayScenes } from "../support/scenarios/relay-scenes.ts";
import { runSecondTroubles } from "../support/scenarios/second-trouble-scenes.ts";
import { runHandoverGaps } from "../support/scenarios/handover-gap-scenes.ts";
import { runIdleFaults } from "../support/scenarios/idle-fault-scenes.ts";
import { runHealthRules } from "../support/scenarios/health-rule-scenes.ts";
import { runHorizon } from "../support/scenarios/horizon-run.ts";
import { runHorizonWaiters } from "../support/scenarios/horizon-waiters-run.ts";
import { runHotKey } from "../support/scenarios/hot-run.ts";
import { runIngestion } from "../support/scenarios/ingest-run.ts";
import { runKindChanges } from "../support/scenarios/kind-change-run.ts";
import { runLargeLink } from "../support/scenarios/large-link-run.ts";
import { runLarge } from "../support/scenarios/large-run.ts";
import { runLinkGroup } from "../support/scenarios/link-group-run.ts";
import { linkedLate, runLinked } from "../support/scenarios/linked-run.ts";
import { runLongOutages } from "../support/scenarios/long-outage-run.ts";
import { runManyBuckets } from "../support/scenarios/many-buckets-run.ts";
import { MergingRun } from "../support/scenarios/merging-run.ts";
import { MerkleCrashRun } from "../support/scenarios/merkle-crash-run.ts";
import { MirrorRun } from "../support/scenarios/mirror-run.ts";
import {
  runFetchFromRestored,
  runOldValues,
  runRestoredMajority,
} from "../support/scenarios/old-values-run.ts";
import { runPages } from "../support/scenarios/pages-run.ts";
import { runPrefixDeletions } from "../support/scenarios/prefix-deletion-run.ts";
import { runPoints } from "../support/scenarios/points-run.ts";
import { runQuickUpdates } from "../support/scenarios/quick-updates-run.ts";
import { runQuotas } from "../support/scenarios/quota-run.ts";
import { runRareSituations } from "../support/scenarios/rare-run.ts";
import { runExpiredExports } from "../support/scenarios/expired-export-run.ts";
import { runRemoval } from "../support/scenarios/removal-run.ts";
import { runStopChecks } from "../support/scenarios/stop-run.ts";
import { runHarmlessRollbacks } from "../support/scenarios/harmless-rollback-run.ts";
import { runRollbacks } from "../support/scenarios/rollback-run.ts";
import { runRestores } from "../support/scenarios/restore-run.ts";
import { runSecondFaults } from "../support/scenarios/second-fault-run.ts";
import { runSeveralClients } from "../support/scenarios/several-clients-run.ts";
import { runSharedTurns } from "../support/scenarios/shared-turns-run.ts";
import { runMoving } from "../support/scenarios/moving-scenarios.ts";
import { runFit } from "../support/scenarios/fit-scenarios.ts";
import { runShipping } from "../support/scenarios/ship-run.ts";
import { runShortLives } from "../support/scenarios/short-lives-run.ts";
import { runChannels } from "../support/scenarios/channels-run.ts";
import { runSickRoutes } from "../support/scenarios/sick-routes.ts";
import { runSickNode, runStalls } from "../support/scenarios/sick-node-run.ts";
import { runSickNodeScenes } from "../support/scenarios/sick-node-scenes.ts";
import { runSlowNode } from "../support/scenarios/slow-node-run.ts";
import { runSpread } from "../support/scenarios/spread-run.ts";
import { runStaleness } from "../support/scenarios/staleness-run.ts";
import { runStrongRetries } from "../support/scenarios/strong-retries-run.ts";
import { runStrong } from "../support/scenarios/strong-run.ts";
import { runStrongScenarios } from "../support/scenarios/strong-scenarios.ts";
import { runSummaries } from "../support/scenarios/summary-run.ts";
import { runTimeouts } from "../support/scenarios/timeouts-run.ts";
import { runWatches } from "../support/scenarios/watch-run.ts";
import { runTold } from "../support/scenarios/told-run.ts";
import { runTouch } from "../support/scenarios/touch-run.ts";
import { runTrimming } from "../support/scenarios/trimming-run.ts";
import { runUneven } from "../support/scenarios/uneven-run.ts";
import { runUnlink } from "../support/scenarios/unlink-run.ts";
import { runWentBackScenarios } from "../support/scenarios/went-back-scenarios.ts";
import { runClockScenario, runWrongClocks } from "../support/scenarios/wrong-clock-run.ts";
import type { OwnRun } from "./bugs.ts";
import { runScans } from "../support/scenarios/scans-run.ts";
import { runCrowds } from "../support/scenarios/crowd-scenes.ts";
import { runDamagedReplica } from "../support/scenarios/damaged-replica-run.ts";
import { runHotValues } from "../support/scenarios/hot-values-run.ts";
import { runOpenBreakers } from "../support/scenarios/open-breakers-run.ts";

/** A store that loses its power at any of its calls. */
async function brokenStore(seed: number, shape: Partial<CrashRunOptions> = {}): Promise<string> {
  try {
    await crashRun({ seed, lives: 12, crash: "power-loss", ...shape });
    return "";
  } catch (thrown) {
    return messageOf(thrown);
  }
}

/** Nodes join and leave, and only the handover gives them their partitions. */
function brokenRing(seed: number, words: number): string {
  const plan = drawPlan(seed, {
    nodes: 3,
    clients: 3,
    durationMs: 8000,
    keysPerBucket: 30,
    faults: [],
    changes: ["join", "leave"],
    knobs: { repairIntervalMs: "1h" },
  });
  const [first] = runPlan(plan, { words }).violations;
  return first === undefined ? "" : `${first.invariant}: ${first.message}`;
}

/** Each returns what is wrong, or "" if nothing is. It may also throw. */
export const OWN_RUNS = {
  "one store": (seed) => brokenStore(seed),
  "deep store": (seed) => brokenStore(seed, { isDeep: true, callsMax: 4000 }),
  "block cache": (seed) => runBlockCache(seed),
  "quick updates": (seed) => {
    runQuickUpdates(seed);
    return "";
  },
  blobs: (seed) => runBlobs(seed),
  trees: (seed) => new MerkleCrashRun(seed).run(),
  "moving ring": brokenRing,
  shapes: (seed, words) =>
    runPlan(drawShapedPlan(seed), { words })
      .violations.map(({ invariant, message }) => `${invariant}: ${message}`)
      .join("; "),
  strains: (seed, words) =>
    runPlan(drawStrainedPlan(seed), { words })
      .violations.map(({ invariant, message }) => `${invariant}: ${message}`)
      .join("; "),
  "hasty operators": (seed) => runHasty(seed),
  "uneven copies": (seed) => runUneven(seed),
  deletions: (seed) => runDeletions(seed),
  summaries: (seed) => runSummaries(seed),
  "crash maps": (seed) => runCrashMaps(seed),
  "damaged index": (seed) => runDamagedIndex(seed),
  mirrors: (seed) => new MirrorRun(seed).run(),
  "hot key": (seed) => runHotKey(seed),
  client: (seed) => runClient(seed),
  "client scenes": () => runClientScenes(),
  "several clients": (seed) => runSeveralClients(seed),
  staleness: (seed) => runStaleness(seed),
  touch: (seed) => runTouch(seed),
  trimming: (seed) => runTrimming(seed),
  "wrong clocks": (seed) => runWrongClocks(seed),
  "clock scenarios": (seed) => runClockScenario(seed),
  merging: (seed) => new MergingRun(seed).run(),
  told: (seed) => runTold(seed),
  watches: (seed) => runWatches(seed),
  caches: (seed) => runCacheScenarios(seed) || runCaches(seed),
  strong: (seed) => runStrong(seed),
  "strong scenarios": () => runStrongScenarios(),
  "strong retries": (seed) => runStrongRetries(seed),
  "went back": () => runWentBackScenarios(),
  flood: (seed) => runFlood(seed),
  timeouts: (seed) => runTimeouts(seed),
  "early responses": () => runEarlyResponses(),
  "first attempts": (seed) => runFirstAttempts(seed),
  "catch-up": (seed) => runCatchUp(seed),
  channels: (seed) => runChannels(seed),
  "sick routes": (seed) => runSickRoutes(seed),
  "sick node": (seed) => runSickNode(seed),
  "sick node scenes": (seed) => runSickNodeScenes(seed),
  "health rules": () => runHealthRules(),
  relays: () => runRelayScenes(),
  "second troubles": () => runSecondTroubles(),
  stalls: (seed) => runStalls(seed),
  "idle faults": () => runIdleFaults(),
  crossings: () => runCrossings(),
  "handover gaps": () => runHandoverGaps(),
  "failover rules": () => runFailoverRules(),
  "slow node": (seed) => runSlowNode(seed),
  "damaged replica": (seed) => (runDamagedReplica(seed), ""),
  "hot values": (seed) => runHotValues(seed),
  "open breakers": (seed) => runOpenBreakers(seed),
  large: (seed) => runLarge(seed),
  linked: (seed) => linkedLate(seed) || runLinked(seed),
  unlink: (seed) => runUnlink(seed),
  "link group": (seed) => runLinkGroup(seed),
  "many buckets": (seed) => runManyBuckets(seed),
  quotas: (seed) => (runQuotas(seed), ""),
  "kind changes": (seed) => runKindChanges(seed),
  "large link": (seed) => runLargeLink(seed),
  "cold disk": (seed) => runColdRaces(seed) || runColdPaths(seed, 4),
  connections: () => runConnectionScenes(),
  // The bounds of these scenes are statistical, so an unlucky seed would be no bug.
  "client paths": () => runClientPathScenes(1),
  "cut off": (seed) => runCutOffScenes(seed),
  copies: (seed) => runCopies(seed),
  "layout spread": (seed) => runSpread(seed),
  "automatic removal": (seed) => runRemoval(seed),
  "stop checks": (seed) => runStopChecks(seed),
  "expired exports": (seed) => runExpiredExports(seed),
  "harmless rollbacks": (seed) => runHarmlessRollbacks(seed),
  rollbacks: (seed) => runRollbacks(seed),
  "recovery points": (seed) => runPoints(seed),
  restores: (seed) => runRestores(seed),
  "prefix deletions": (seed) => runPrefixDeletions(seed),
  crowds: () => runCrowds(),
  scans: (seed) => runScans(seed),
  pages: (seed) => runPages(seed),
  "full manifest": (seed) => runFullManifest(seed),
  "full disks": (seed) => runFullDisks(seed),
  "short lives": (seed) => runShortLives(seed),
  absent: (seed, words) => runAbsent(seed, words),
  "absent scenarios": (seed) => runAbsentScenarios(seed),
  "old values": (seed) => runOldValues(seed),
  "restored replicas": (seed) => runFetchFromRestored(seed) || runRestoredMajority(seed),
  horizon: (seed) => runHorizon(seed),
  "long outages": (seed) => runLongOutages(seed),
  "horizon waiters": (seed) => runHorizonWaiters(seed),
  "rare situations": (seed) => runRareSituations(seed),
  ingestion: (seed) => runIngestion(seed),
  shipping: (seed) => runShipping(seed),
  "moving replicas": (seed) => runMoving(seed),
  "changes that fit": (seed) => runFit(seed),
  "faulty node": (seed) => runFaultyNode(seed),
  "second faults": (seed) => runSecondFaults(seed),
  recovery: (seed) => runRecovery(seed),
  "recovery apart": (seed) => runOwnClusters(seed),
  "shared turns": (seed) => runSharedTurns(seed),
} satisfies Record<OwnRun, (seed: number, words: number) => string | Promise<string>>;
