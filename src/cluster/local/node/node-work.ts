/**
 * The work in progress on this node: the stages of a turn, the requests in flight, their deadlines, and the pace of the
 * rest.
 */
import { defineCounters } from "../../../base/telemetry/counters.ts";
import { JointWait } from "../../../base/concurrency/joint-wait.ts";
import type { Metrics } from "../../../base/telemetry/metrics.ts";
import { type Stage, Stages } from "../../../base/concurrency/stages.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import { TurnWork } from "../../../redis/limits/turn-work.ts";
import type { Store } from "../../../storage/store.ts";
import { BackgroundPace } from "../../peers/pacing/background-pace.ts";
import { Deadlines, readTimeout } from "../../peers/pacing/deadlines.ts";
import { TransferPace } from "../../peers/pacing/transfer-pace.ts";
import type { StoredReply } from "../../peers/peer-messages.ts";
import type { Claims } from "../replica/claims.ts";
import type { Replica } from "../replica/replica.ts";
import { type Decision, decideTogether } from "../replica/shared-batch.ts";
import { awaitsQuorum } from "../view/missing-quorum.ts";
import type { ViewHolder } from "../view/view-holder.ts";
import { OperationEpochs } from "./operation-epochs.ts";
import { RestartWaits } from "./restart-waits.ts";

interface Parts {
  readonly config: { readonly isDurable: boolean; readonly transferBytesPerSecond: number };
  readonly clock: Clock;
  readonly store: Store;
  readonly cluster: { readonly views: ViewHolder; readonly claims: Claims };
  readonly data: { readonly replica: Replica };
}

export class NodeWork {
  readonly stages: Stages;
  /** The writes and merges of this turn. */
  readonly deciding: Stage<Decision>;
  readonly turnWork: TurnWork;
  /** This node's acknowledgement of a write. */
  readonly storedReply: StoredReply;
  /** The writes that wait for the local disk. One sync acknowledges many of them. */
  readonly storing = new JointWait<Waiter<StoredReply>>(
    (waiter) => waiter.resolve(this.storedReply),
    (waiter, thrown) => waiter.reject(thrown),
  );
  /** The client writes in flight, by the view with which they began. */
  readonly writes = new OperationEpochs();
  readonly restart: RestartWaits;
  /** The client load on this node, including requests from other nodes. Background work yields to it. */
  readonly foreground = {
    inFlight: 0,
    operations: 0,
    awaitsQuorum: () => awaitsQuorum(this.#views.view),
    syncs: () => this.#store.times.sync,
  };
  readonly pace: BackgroundPace;
  readonly transfers: TransferPace;
  readonly deadlines: Deadlines;
  /** The retries that went on although a replica had not said whether it knows an earlier attempt. */
  incompleteLookups = 0;
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #views: ViewHolder;
  readonly #claims: Claims;

  /** @param stages if omitted, they run in a microtask */
  constructor(
    { config, clock, store, cluster, data }: Parts,
    stages = new Stages(clock, (run) => void Promise.resolve().then(run)),
  ) {
    this.#clock = clock;
    this.#store = store;
    this.#views = cluster.views;
    this.#claims = cluster.claims;
    this.stages = stages;
    this.restart = new RestartWaits(clock, this.writes);
    const { writer } = data.replica;
    this.deciding = stages.define("decide", (all) => decideTogether(writer, stages, all));
    const commits = stages.define<() => void>("flush", (all) => all.forEach((commit) => commit()));
    store.commitAfter(() =>
      stages.mayWrite ? new Promise((commit) => commits.add(commit)) : undefined,
    );
    this.turnWork = TurnWork.of(clock);
    this.storedReply = { kind: "stored", isDurable: config.isDurable };
    this.pace = new BackgroundPace(clock, this.foreground);
    this.transfers = new TransferPace(clock, this.pace, config.transferBytesPerSecond);
    this.deadlines = new Deadlines(clock);
  }

  /** Whether the write is a Redis command that has to wait for `turnWork.next`. */
  mustYield({ condition }: WriteRequest): boolean {
    return condition.kind === "command" && this.turnWork.isOver;
  }

  /** Bounds a wait for the local disk, which may hang, by the timeout that another node would get. */
  inTime<T>(answer: Promise<T>, timeoutMs: number): Promise<T> {
    const deadlineMonoMs = this.#clock.monoMs() + timeoutMs;
    return this.deadlines.within(answer, deadlineMonoMs, () => readTimeout(timeoutMs));
  }

  defineMetrics(metrics: Metrics): void {
    const { pace } = this;
    defineCounters(metrics, "background", "Background work under the pace", () => pace.counters);
    metrics.count(
      "hutch_retry_lookups_incomplete",
      "Retried writes that went on without a replica that may hold their first attempt",
      () => this.incompleteLookups,
    );
    metrics.count(
      "hutch_retry_claims_evicted",
      "Writes whose claims this node has forgotten early, because it held too many",
      () => this.#claims.evictedCount,
    );
    metrics.gauge(
      "hutch_background_share_ratio",
      "Part of the time that background work may take now",
      () => pace.share,
    );
  }
}
