/** The workloads of each feature. A new feature adds its row here, and then meets every fault and change. */
import type { FeatureName, PlannedFeature } from "../plan.ts";
import { Backups } from "./backups.ts";
import { boundedReads } from "./bounded-reads.ts";
import { BucketChanges } from "./bucket-changes.ts";
import { CacheKeys } from "./cache-keys.ts";
import { Counting } from "./counting.ts";
import { Crdts } from "./crdts.ts";
import { Deletions } from "./deletions.ts";
import { Expiry } from "./expiry.ts";
import { LargeValues } from "./large-values.ts";
import { LateWriters } from "./late-writers.ts";
import { LinkedCluster } from "./linked-cluster.ts";
import { onceKeys } from "./once-keys.ts";
import { OrdinaryKeys } from "./ordinary-keys.ts";
import { SoleWriters } from "./sole-writers.ts";
import type { Stage } from "./stage.ts";
import { strongKeys } from "./strong-keys.ts";
import { watches } from "./watches.ts";
import type { WorkloadRun } from "./workload-run.ts";

type Workloads = (stage: Stage, part: PlannedFeature) => readonly WorkloadRun[];

const WORKLOADS: Readonly<Record<FeatureName, Workloads>> = {
  keys: (stage, part) => [onceKeys(stage, part), new SoleWriters(stage, part)],
  crdts: (stage, part) => [new Crdts(stage, part)],
  strong: (stage, part) => [strongKeys(stage, part)],
  large: (stage, part) => [new LargeValues(stage, part)],
  expiry: (stage, part) => [new Expiry(stage, part)],
  watches: (stage, part) => [watches(stage, part)],
  deletions: (stage, part) => [new Deletions(stage, part)],
  caches: (stage, part) => [new CacheKeys(stage, part), boundedReads(stage, part)],
  backups: (stage, part) => [new Backups(stage, part)],
  links: (stage, part) => [new LinkedCluster(stage, part)],
  late: (stage, part) => [new LateWriters(stage, part)],
};

/** The plan's clients, scans and counters have their steps in the plan itself, as in every release. */
export function workloadsOf(stage: Stage): readonly WorkloadRun[] {
  const { features, clients, scans = [], counters = [], changes } = stage.plan;
  const hasKeys = features === undefined || clients.length + scans.length > 0;
  const changesBuckets = changes.some(({ kind }) => kind === "change n" || kind === "change kind");
  return [
    ...(hasKeys ? [new OrdinaryKeys(stage)] : []),
    ...(counters.length > 0 ? [new Counting(stage)] : []),
    ...(features ?? []).flatMap((part) => WORKLOADS[part.name](stage, part)),
    ...(changesBuckets ? [new BucketChanges(stage)] : []),
  ];
}
