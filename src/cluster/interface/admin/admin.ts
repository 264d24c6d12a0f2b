/**
 * The administration of a node, for the REST API and `/metrics`: its view of the cluster (`cluster-report.ts`), layout
 * changes (`layout-operations.ts`), storage and maintenance.
 */
import type { NodeTrouble } from "../../../base/node-trouble.ts";
import { formatOffsetMs } from "../../../base/text/spellings.ts";
import type { SelfFacts } from "../../../administration/findings.ts";
import type { ClockCheck } from "../../local/clocks/clock-check.ts";
import { hex } from "../../../base/bytes.ts";
import { type MetricsForm, metricsText } from "../../../base/telemetry/exposition.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import type { Job, RepairSummary, UpkeepKind } from "../../../administration/reports.ts";
import { bucketNameOf, bucketPrefix, internalPrefixBytes } from "../../../ring/partition.ts";
import type { StoreStats } from "../../../storage/store.ts";
import type { AntiEntropy } from "../../repair/anti-entropy/anti-entropy.ts";
import type { Healer } from "../../repair/healing/healer.ts";
import type { HorizonKeeper } from "../../repair/horizon/horizon-keeper.ts";
import type { AutomaticRemoval } from "../../membership/layout/automatic-removal.ts";
import type { LayoutManager } from "../../membership/layout/layout-manager.ts";
import type { NodeMembership } from "../../membership/node-membership.ts";
import { recallWaitsFor } from "../../keys/strong/recall.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { OwnLoad } from "../../membership/scale/own-load.ts";
import type { Tombstones } from "../../repair/tombstones/tombstones.ts";
import { AdminJobs, type OnProgress } from "./admin-jobs.ts";
import { BackupTimes } from "./backup-times.ts";
import { CutOff } from "./cut-off.ts";
import { ClusterReport } from "./cluster-report.ts";
import { LayoutOperations } from "./layout-operations.ts";
import { NodeSnapshots } from "./node-snapshots.ts";
import { ScaleReport } from "./scale-report.ts";
import { defineStoreMetrics } from "./store-metrics.ts";
import type { Strain } from "./strain.ts";
import { repairNow, repairReport, scrubAndHeal } from "./upkeep.ts";
import { Transfers } from "./transfers.ts";
import type { JoinAdmission } from "../../membership/layout/join-admission.ts";
import type { TransferMeter } from "../../membership/layout/transfer-meter.ts";

/** The parts of `ClusterNode` that it reports on and controls. */
interface ClusterMechanisms {
  readonly local: LocalNode;
  readonly staysAlone: boolean;
  readonly tombstones: Tombstones;
  readonly antiEntropy: AntiEntropy;
  readonly clocks: ClockCheck;
  readonly layouts: LayoutManager;
  readonly membership: NodeMembership;
  readonly healer: Healer;
  readonly horizon: HorizonKeeper;
  readonly load: OwnLoad;
  readonly removal: AutomaticRemoval;
  readonly joins: JoinAdmission;
  readonly strain: Strain;
  readonly transferMeter: TransferMeter;
}

const SUSPECTS_SHOWN_MAX = 1000;

export class Admin {
  readonly report: ClusterReport;
  readonly strain: Strain;
  readonly scale: ScaleReport;
  readonly jobs: AdminJobs;
  readonly layout: LayoutOperations;
  readonly snapshots: NodeSnapshots;
  readonly backups: BackupTimes;
  readonly transfers: Transfers;
  readonly #node: LocalNode;
  readonly #cutOff: CutOff;
  readonly #metrics: Metrics;
  readonly #cluster: ClusterMechanisms;

  constructor(cluster: ClusterMechanisms, metrics: Metrics) {
    const { local: node, staysAlone } = cluster;
    this.#node = node;
    this.#cutOff = new CutOff(node);
    this.#metrics = metrics;
    this.#cluster = cluster;
    this.strain = cluster.strain;
    this.report = new ClusterReport(node, this.strain, cluster.membership.gossip);
    this.scale = new ScaleReport(node, staysAlone ? undefined : cluster.load);
    this.jobs = new AdminJobs(node);
    const layouts = staysAlone ? undefined : cluster.layouts;
    this.layout = new LayoutOperations(node, this.report, this.jobs, layouts, cluster.joins);
    this.snapshots = new NodeSnapshots(node, this.jobs);
    this.backups = new BackupTimes(node);
    this.transfers = new Transfers(node, this.report, cluster.transferMeter);
    metrics.gauge(
      "hutch_partitions_incomplete",
      "Partitions of which a replica is down, catching up or being rebuilt",
      () => this.report.cluster().partitions.syncing,
    );
    this.backups.defineMetrics(metrics);
    defineStoreMetrics(metrics, node.store);
  }

  /** From now on `readiness` fails. Requests in flight continue. */
  drain(): void {
    this.report.isDraining = true;
  }

  /** Stops tracking layout changes. The changes themselves continue. */
  close(): void {
    this.layout.close();
  }

  /** Clients should fail over to another node. */
  get isEnding(): boolean {
    const { view } = this.#node;
    return this.report.isDraining || view.isLeaving || !view.isMember;
  }

  /** A slow disk or event loop is left out, because a burst on shared cores would move all clients back and forth. */
  get trouble(): NodeTrouble | undefined {
    if (this.#cutOff.isCutOff) return "cut-off";
    const cause = this.#node.cluster.aside.causeOf(this.#node.id);
    return cause === "slow" ? undefined : cause;
  }

  /** A node that refuses writes is still ready: reads continue, and so do writes through other nodes. */
  readiness() {
    const { failure, refusal } = this.#node.store;
    const phase = phaseOf(this.#node);
    const { isOutvoted, offsetMs } = this.#node.time.trusted;
    const checks = {
      storage: failure === undefined ? "ok" : failure.message,
      cluster: phase === "serving" ? "ok" : phase,
      ...(isOutvoted && { clock: `${formatOffsetMs(offsetMs)} the majority` }),
      lifecycle: this.report.isDraining ? "draining" : "ok",
    };
    const isReady = Object.values(checks).every((check) => check === "ok");
    if (failure === undefined && refusal !== "") checks.storage = `closed to writes: ${refusal}`;
    return { isReady, checks };
  }

  /** The reason why the store refuses writes; "" if it accepts them. */
  get writeRefusal(): string {
    return this.#node.store.refusal;
  }

  clockFacts(): Pick<SelfFacts, "skewedClocks" | "distantClock" | "clockStepMs"> {
    const { isWrong, isOutvoted, offsetMs } = this.#node.time.trusted;
    const isStepped = isWrong && !isOutvoted;
    const skewedClocks = this.#cluster.clocks.skewed();
    const distantClock = this.#cluster.clocks.distant();
    return {
      skewedClocks,
      ...(distantClock && { distantClock }),
      ...(isStepped && { clockStepMs: offsetMs }),
    };
  }

  collectionFacts(): Pick<SelfFacts, "collectionHeldUp" | "quarantinedKeys"> {
    const collectionHeldUp = this.#cluster.horizon.heldUp();
    const quarantinedKeys = this.#cluster.tombstones.suspects.quarantine.held.count;
    return {
      ...(collectionHeldUp !== undefined && { collectionHeldUp }),
      ...(quarantinedKeys > 0 && { quarantinedKeys }),
    };
  }

  fenceFacts(): Pick<SelfFacts, "bucketsInDoubt"> {
    const bucketsInDoubt = this.#node.buckets.fences.all.filter(
      ({ isInDoubt }) => isInDoubt,
    ).length;
    return bucketsInDoubt > 0 ? { bucketsInDoubt } : {};
  }

  strongFacts(): Pick<SelfFacts, "recallWaitsFor"> {
    const names = recallWaitsFor(this.#node);
    return names.length > 0 ? { recallWaitsFor: names } : {};
  }

  removalFacts(): Pick<SelfFacts, "removeDeadAfterMs" | "removal" | "pastRemovals"> {
    const { removeDeadAfterMs } = this.#node.config;
    const pastRemovals = this.#cluster.removal.log.recent();
    const past = pastRemovals.length > 0 ? { pastRemovals } : {};
    if (removeDeadAfterMs === 0) return past;
    const removal = this.#cluster.removal.pending();
    return { removeDeadAfterMs, ...(removal && { removal }), ...past };
  }

  joinFacts(): Pick<SelfFacts, "waitingJoins" | "earlyReplacements"> {
    const waitingJoins = this.#cluster.joins.waiting();
    const earlyReplacements = this.#cluster.joins.early.waiting();
    return {
      ...(waitingJoins.length > 0 && { waitingJoins }),
      ...(earlyReplacements.length > 0 && { earlyReplacements }),
    };
  }

  storage(): StoreStats {
    return this.#node.store.stats();
  }

  /** The state of anti-entropy. */
  repair(): Omit<RepairSummary, "jobs"> {
    return this.#cluster.staysAlone ? {} : repairReport(this.#node, this.#cluster.antiEntropy);
  }

  /** The known corruption on disk. */
  scrub(): Readonly<Record<string, unknown>> {
    const { store } = this.#node;
    const { quarantinedTables } = store.stats();
    return { quarantinedTables, ...store.scrubProgress, ...this.#cluster.healer.report() };
  }

  /** The quarantined suspect records, identified by their internal keys in hex. */
  suspects(): readonly { readonly key: Uint8Array }[] {
    const { quarantine } = this.#cluster.tombstones.suspects;
    return quarantine
      .list(SUSPECTS_SHOWN_MAX)
      .map(({ internalKey, sinceMs, broughtBy, record }) => ({
        id: hex(internalKey),
        bucket: bucketNameOf(internalKey),
        key: internalKey.subarray(internalPrefixBytes(bucketPrefix(bucketNameOf(internalKey)))),
        sinceMs,
        broughtBy: this.#node.view.nameOf(broughtBy),
        values: record.flatMap(({ values }) => values).length,
      }));
  }

  async acceptSuspect(id: string): Promise<void> {
    const isHex = /^([0-9a-f]{2})+$/.test(id);
    if (isHex && (await this.#cluster.tombstones.suspects.accept(Uint8Array.fromHex(id)))) return;
    const { name } = this.#node.config.self;
    throw new HutchError(
      "key-not-found",
      `Cannot accept "${id}": ${name} holds nothing back under it; pass ?node=NAME with the node that does`,
    );
  }

  metrics(form: MetricsForm): string {
    return metricsText(this.#metrics, form);
  }

  /** Starts a job of this kind, or returns the one that is already running. */
  start(kind: UpkeepKind): Job {
    return this.jobs.join(kind, (onProgress) => this.#work(kind, onProgress));
  }

  async #work(kind: UpkeepKind, onProgress: OnProgress): Promise<string> {
    const store = this.#node.store;
    const cluster = this.#cluster;
    switch (kind) {
      case "flush":
        await store.flush();
        return "everything is in tables";
      case "compact":
        return this.#compact(onProgress);
      case "scrub":
        return scrubAndHeal(store, cluster.healer, onProgress);
      case "repair":
        return repairNow(this.#node, cluster.antiEntropy, onProgress);
      case "drain":
        this.drain();
        return "not ready any more; stop the node when its clients have moved on";
    }
  }

  /** Collects tombstones first, so that the compaction need not rewrite them. */
  async #compact(onProgress: OnProgress): Promise<string> {
    const { collected, postponed } = await this.#cluster.tombstones.collector.run();
    const told = `${collected} tombstones are collected, ${postponed} have to wait; `;
    onProgress(HALF, `${told}merging tables`);
    const keptBytes = await this.#node.store.compact();
    const merged = `${told}all tables are merged into one level`;
    if (keptBytes === 0) return merged;
    const kept = `${keptBytes} dead bytes stay in blobs`;
    return `${merged}; ${kept}: remove the node snapshots or free disk space, and compact again`;
  }
}

const HALF = 0.5;

/** The node's membership phase. */
function phaseOf({ view }: LocalNode): string {
  if (!view.isMember) return "joining";
  // A leaving node keeps serving during its handover, while clients look for another node.
  if (view.isLeaving) return "leaving";
  return view.members.get(view.self)?.record.phase ?? "serving";
}
