/** The cluster of one run with its faults and changes, and all that its workloads share. */
import { VERSIONS } from "../../cluster/peers/peer-protocol.ts";
import type { Prng } from "../../base/prng.ts";
import type { Record } from "../../causality/record.ts";
import { DotBook } from "../../checkers/dots.ts";
import type { NodeParameters } from "../../cluster/local/node/node-parameters.ts";
import { STRONG_GC_DELAY_MS_MIN } from "../../cluster/whole-buckets/bucket-changes/bucket-admin.ts";
import { bucketNameOf } from "../../ring/partition.ts";
import { WALL_START_MS } from "../../simulated-world/clock.ts";
import { Changes } from "../changes.ts";
import { SimCluster, type SimClusterOptions } from "../cluster.ts";
import { drawColdDisks } from "../disks.ts";
import { FarCalls } from "../far-calls.ts";
import { Nemesis } from "../nemesis.ts";
import { type Plan, type PlannedBucket, type PlannedFeature } from "../plan.ts";
import { makeBuckets } from "../run-parts.ts";
import type { Troubles } from "../troubles.ts";
import type { Ledger } from "./ledger.ts";

const CLUSTER_KEY = new Uint8Array(32).fill(1);
/** The offsets and the drift that any two clocks have without a fault. */
const USUAL_SKEW_MS = 200;

export class Stage {
  readonly plan: Plan;
  readonly cluster: SimCluster;
  readonly nemesis: Nemesis;
  readonly troubles: Troubles;
  readonly changes: Changes;
  readonly ledger: Ledger = new Map();
  readonly book = new DotBook();
  readonly far = new FarCalls();
  /** A script causes faults that the plan does not list. */
  readonly isScripted: boolean;
  /** How far the clocks of two serving nodes can be apart. */
  readonly skewMs: number;
  /** The clients begin no further round. */
  isOver = false;
  #buckets: readonly PlannedBucket[] = [];

  constructor(plan: Plan, options: Pick<SimClusterOptions, "words" | "key">, isScripted: boolean) {
    this.plan = plan;
    this.isScripted = isScripted;
    this.cluster = new SimCluster(plan.chance, {
      nodes: plan.nodes,
      racks: plan.racks,
      nodesPerHost: plan.nodesPerHost ?? 1,
      ...(plan.hasKey === true && { key: CLUSTER_KEY }),
      flags: plan.knobs,
      ...drawColdDisks(plan.chance),
      ...options,
      ports: (machine) => ({
        outbound: this.far.outboundOf(machine),
        parameters: this.#parametersOf(machine.name),
      }),
      tap: (record, kind, internalKey) => this.#noteRecord(record, kind, internalKey),
    });
    this.cluster.world.network.distanceMs = plan.distanceMs ?? 0;
    this.far.add(this.cluster);
    this.nemesis = new Nemesis(this.cluster, plan);
    this.troubles = this.nemesis.troubles;
    this.changes = new Changes(this.cluster, this.troubles);
    const steps = plan.faults.filter(({ kind }) => kind === "clock step");
    const offsetsMs = steps.map(({ offsetMs = 0 }) => Math.abs(offsetMs));
    this.skewMs = USUAL_SKEW_MS + 2 * Math.max(0, ...offsetsMs);
  }

  get bucketNames(): readonly string[] {
    return this.#buckets.map(({ name }) => name);
  }

  /** The buckets whose replication factor may change. The checkers of the plan's own buckets need a fixed one. */
  get resizable(): readonly string[] {
    return this.#buckets
      .filter(({ properties }) => properties && !("strong" in properties || "cache" in properties))
      .filter((bucket) => !this.plan.buckets.includes(bucket))
      .map(({ name }) => name);
  }

  makeBuckets(buckets: readonly PlannedBucket[]): void {
    this.#buckets = [...new Set(buckets)];
    makeBuckets(this.cluster, this.#buckets);
  }

  /** Whether the first Redis write makes its bucket strong, which a short `gc-delay` prevents. */
  get hasStrongDatabases(): boolean {
    return this.cluster.config.gcDelayMs >= STRONG_GC_DELAY_MS_MIN;
  }

  /** The Unix time of a correct clock. */
  get wallMs(): number {
    return Math.floor(WALL_START_MS + this.cluster.nowMs);
  }

  /** Was there a fault or a layout change then, or shortly before? */
  wasTrouble(fromMs: number, untilMs: number): boolean {
    return this.isScripted || this.troubles.wasAnything(fromMs, untilMs);
  }

  /**
   * May the attempts of one write in that period miss each other, although each has reached a majority? A silent node
   * alone is no reason (docs/reference/guarantees.md#retries). Nor is a crash, unless the retries call
   * themselves first attempts.
   */
  mayMissClaim(fromMs: number, untilMs: number, areRetriesMarked = false): boolean {
    const { cluster } = this;
    const isWithin = (atMs: number): boolean => atMs >= fromMs && atMs <= untilMs;
    if (cluster.layoutChangesMs.some(isWithin) && this.wasTrouble(fromMs, untilMs)) return true;
    const isRestartSafe = !areRetriesMarked && cluster.config.fsync !== "os";
    if (isRestartSafe) return false;
    return cluster.hasEndBetween(fromMs, untilMs) && this.#wasWidespread(fromMs, untilMs);
  }

  /** May a sloppy quorum have gone on through fallback nodes then, without a majority of the default replicas? */
  mayLackMajority(fromMs: number, untilMs: number): boolean {
    const { names, config } = this.cluster;
    if (names.length <= config.n) return false;
    return config.n < 3 ? this.wasTrouble(fromMs, untilMs) : this.#wasWidespread(fromMs, untilMs);
  }

  #wasWidespread(fromMs: number, untilMs: number): boolean {
    return this.isScripted || this.troubles.wasWidespread(fromMs, untilMs);
  }

  /** One client of a workload, which pauses before each round. */
  async repeat(
    { roundsMax }: PlannedFeature,
    prng: Prng,
    pauseMsMax: number,
    round: (number: number) => Promise<unknown>,
  ): Promise<void> {
    for (let number = 0; number < roundsMax; number++) {
      await this.cluster.sleep(prng.between(1, pauseMsMax));
      if (this.isOver) return;
      await round(number);
    }
  }

  #parametersOf(name: string): Partial<NodeParameters> {
    const { parameters, olderNodes = [] } = this.plan;
    const isOlder = olderNodes.includes(this.cluster.names.indexOf(name));
    return { ...parameters, ...(isOlder && { announcedVersion: VERSIONS.min }) };
  }

  /** Strong keys and chunks use one dot for many keys, and a touch changes a dot's expiry. */
  #noteRecord(record: Record, kind: string, internalKey: Uint8Array | undefined): void {
    const { features, buckets, changes } = this.plan;
    const hasOthers = features !== undefined || changes.some((one) => one.kind === "change kind");
    const bucket = internalKey && bucketNameOf(internalKey);
    if (!hasOthers || buckets.some(({ name }) => name === bucket))
      this.book.noteRecord(record, `message ${kind}`);
  }
}
