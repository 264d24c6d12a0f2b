/** The cluster of one row of the recovery matrix, and the steps that its cause and its features share. */
import type { OwnTable } from "../../../src/cluster/local/keyspace/own-table.ts";
import type { LossCause } from "../../../src/cluster/local/node/replica-state.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import type { Flags } from "../../../src/simulator/cluster-config.ts";
import { type Headers, OutageCluster, expectStatus } from "../../support/outage-cluster.ts";

/** The node that loses data. */
export const VICTIM = 0;
/** A replica that has all writes. */
export const WITNESS = 1;
/** A replica that is cut off in the last seconds before the loss. */
export const LAGGARD = 2;

/** For requests that may fail. */
export const HASTY = { "X-Timeout": "200ms" };
export const ONE = { "X-Consistency": "ONE", ...HASTY };
export const ALL = { "X-Consistency": "ALL" };
export const LIMIT_MS = 60_000;

/** The steps of one feature in one row, in the order in which they run. A broken promise throws. */
export interface Steps {
  /** Makes state that the victim's disk keeps. */
  before?(): void;
  /** Makes state that the victim loses. More than `gc-delay` passes afterwards. */
  since?(): void;
  /** Likewise, in the last seconds before the loss. */
  lately?(): void;
  /** Likewise, while the laggard is cut off. */
  withoutLaggard?(): void;
  /** Runs repeatedly from the loss until all nodes serve. */
  meanwhile?(): void;
  /** Runs when all nodes serve again. */
  check(): void;
}

export interface Feature {
  /** The names of the system tables that hold its state. */
  readonly tables: readonly OwnTable["name"][];
  /** The cells that do not apply, each with its reason. */
  readonly except?: Partial<Record<LossCause, string>>;
  steps(stage: Stage): Steps;
}

export interface Row {
  readonly cause: LossCause;
  readonly seed: number;
  /** The victim returns to a network partition in which it reaches only the laggard. */
  readonly isWitnessAway: boolean;
}

export class Stage extends OutageCluster {
  readonly row: Row;
  /** The buckets whose keys a deletion by prefix cannot read, also after a restart. */
  readonly stalledDeletions = new Set<string>();

  constructor(row: Row, nodes: number) {
    // Periodic anti-entropy would hide a repair that the recovery has left out.
    const flags = { repairIntervalMs: "1h", passOverAfterMs: "0" };
    super(`recovery/${row.cause}/${row.isWitnessAway}`, nodes, {
      seed: row.seed,
      isLinked: true,
      flags,
    });
    this.row = row;
  }

  get victim() {
    return this.cluster.clusterOf(VICTIM);
  }

  /** Unused keys whose replicas are the victim, the witness and the laggard. */
  places(bucket: string, count: number): string[] {
    const isShared = (owners: readonly number[]) => owners.every((owner) => owner <= LAGGARD);
    return Array.from({ length: count }, () => this.place(bucket, isShared));
  }

  get(node: number, place: string, headers: Headers = {}): Answer {
    return this.request(node, "GET", place, headers);
  }

  /** Retries a request that is refused for now. */
  patiently(send: () => Answer): Answer {
    const endMs = this.cluster.nowMs + LIMIT_MS;
    for (;;) {
      const answer = send();
      if (answer.status < 503 || this.cluster.nowMs > endMs) return answer;
      this.cluster.world.run(250);
    }
  }

  setBucket(name: string, properties: object, node = WITNESS): void {
    const init = { method: "PATCH", body: JSON.stringify(properties) };
    const answer = this.patiently(() => this.cluster.request(node, `/v1/buckets/${name}`, init));
    expectStatus(answer, 200, `the properties of ${name}`);
  }

  /** Stops the victim cleanly, and starts it again. */
  restartVictim(flags?: Flags, whileStopped?: () => void): void {
    const { cluster } = this;
    cluster.world.runUntil(cluster.stop(VICTIM));
    whileStopped?.();
    cluster.restart(VICTIM, flags);
    cluster.quiesce(LIMIT_MS);
  }

  /** As `expectRecovery`, but the victim may have quarantined the deleted keys that its disk has brought back. */
  expectOutcome(): void {
    const { cluster } = this;
    cluster.quiesce(LIMIT_MS);
    for (const node of [VICTIM, LAGGARD]) this.expectValues(node, "ALL");
    this.expectLinked();
    for (const [node, thrown] of cluster.endings) demand(false, `node ${node} exits: ${thrown}`);
  }

  /** Lets the laggard return, and cuts the witness off if the row says so. */
  reconnect(): void {
    this.cluster.heal();
    if (this.row.isWitnessAway) this.cut([WITNESS]);
  }

  awaitStart(): void {
    const { cluster } = this;
    for (let ms = 0; ms < LIMIT_MS && !cluster.isStarted(VICTIM); ms++) cluster.world.run(1);
  }
}

export function demand(isSo: boolean, what: string): asserts isSo {
  if (!isSo) throw new Error(what);
}
