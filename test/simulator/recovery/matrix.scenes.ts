/**
 * The recovery matrix: every cause of loss against every feature that keeps state on a node
 * (docs/internals/decisions/failures.md#lost-writes). One cluster runs a whole row, and its features take turns in each of the
 * `Steps`.
 *
 * No cell loses an acknowledged write that another replica holds, repeats a strong version, or repeats cancelled work.
 */
import { messageOf } from "../../../src/base/errors.ts";
import { type LossCause, ReplicaState } from "../../../src/cluster/local/node/replica-state.ts";
import { hasAnythingDead } from "../../../src/simulator/contents.ts";
import { NOTICE_MS } from "../../support/outage-cluster.ts";
import { CAUSES } from "./causes.ts";
import * as keys from "./key-features.ts";
import * as node from "./node-features.ts";
import { type Feature, LAGGARD, LIMIT_MS, type Row, Stage, type Steps, demand } from "./stage.ts";
import { stallDeletions } from "./stalled-deletions.ts";
import type { Scenes } from "../../planted/scenes.ts";

/** In the order of their turns. The checks that have to come soon after the recovery are first. */
export const FEATURES: Record<string, Feature> = {
  hints: keys.hints,
  watches: node.watches,
  "cancelled deletions": node.cancelledDeletions,
  "marks of imports": node.importMarks,
  "running deletions": node.runningDeletions,
  "deleted keys": keys.deletedKeys,
  "plain values": keys.plainValues,
  actors: keys.actors,
  "strong terms": keys.strongTerms,
  idempotency: keys.idempotency,
  uploads: keys.uploads,
  links: keys.links,
  shipments: keys.shipments,
  "backup times": node.backupTimes,
  "past removals": node.pastRemovals,
  horizon: node.horizon,
  "clock ceiling": keys.clockCeiling,
  "fallback actors": keys.fallbackActors,
  "layout votes": node.layoutVotes,
  // Its step `lately` cuts the laggard off, so it is the last.
  "kind votes": node.kindVotes,
};

/** Longer than the voters of a change of kind wait before they ask each other. */
const WITNESS_AWAY_MS = 8000;

export function rowsOf(seed: number): Row[] {
  return Object.entries(CAUSES).flatMap(([cause, { needsWitness }]) =>
    (needsWitness === undefined ? [false, true] : [false]).map((isWitnessAway) => ({
      cause: cause as LossCause,
      seed,
      isWitnessAway,
    })),
  );
}

export function nameOf({ cause, isWitnessAway }: Row): string {
  return isWitnessAway ? `${cause} behind a network partition` : cause;
}

/** Returns what is wrong in each cell of the row that fails. */
export function runRow(row: Row): string[] {
  const run = new RowRun(row);
  const { lost } = ReplicaState.prototype;
  ReplicaState.prototype.lost = function (cause, partitions) {
    run.detected.add(cause);
    lost.call(this, cause, partitions);
  };
  try {
    run.run();
  } catch (thrown) {
    run.failures.push(`all features: ${messageOf(thrown)}`);
  } finally {
    ReplicaState.prototype.lost = lost;
  }
  return run.failures;
}

class RowRun {
  readonly failures: string[] = [];
  /** The causes that nodes have reported since the loss. */
  readonly detected = new Set<LossCause>();
  readonly #stage: Stage;
  /** The features that have not failed yet. */
  readonly #cells = new Map<string, Steps>();

  constructor(row: Row) {
    this.#stage = new Stage(row, CAUSES[row.cause].nodes);
  }

  run(): void {
    const stage = this.#stage;
    const { cluster, row } = stage;
    using _stall = stallDeletions(stage.stalledDeletions);
    const loss = CAUSES[row.cause].loss(stage);
    loss.prepare?.();
    for (const [name, feature] of Object.entries(FEATURES))
      if (feature.except?.[row.cause] === undefined) this.#cells.set(name, feature.steps(stage));
    this.#all("before");
    loss.mark?.();
    this.#all("since");
    cluster.waitFor("tombstones are collected", () => !hasAnythingDead(cluster, 0), LIMIT_MS);
    loss.approach?.();
    this.#all("lately");
    stage.cut([LAGGARD]);
    cluster.world.run(NOTICE_MS / 2);
    this.#all("withoutLaggard");
    cluster.world.run(stage.prng.between(100, 1000));
    this.detected.clear();
    this.#recover(loss.strike);
    demand(this.detected.has(row.cause), `the nodes have detected only [${[...this.detected]}]`);
    this.#all("check");
    stage.expectOutcome();
  }

  #recover(strike: () => void): void {
    const stage = this.#stage;
    const { cluster, row } = stage;
    strike();
    stage.reconnect();
    stage.awaitStart();
    const healMs = cluster.nowMs + (row.isWitnessAway ? WITNESS_AWAY_MS : 0);
    cluster.after(healMs - cluster.nowMs, () => cluster.heal());
    // The ranges of a bucket with one replica stay lost.
    const isHealed = () => ["sound", "lost"].includes(stage.victim.healer.report().state);
    const isOver = () => cluster.isSettled() && isHealed();
    for (let pauseMs = 5; ; pauseMs = Math.min(2 * pauseMs, 1000)) {
      this.#all("meanwhile");
      cluster.world.run(pauseMs);
      if (cluster.nowMs > healMs && pauseMs > 100 && isOver()) return;
      if (cluster.nowMs > healMs + LIMIT_MS) throw cluster.broken("the cluster does not recover");
    }
  }

  #all(step: keyof Steps): void {
    for (const [name, steps] of this.#cells)
      try {
        steps[step]?.();
      } catch (thrown) {
        this.failures.push(`${name}, ${step}: ${messageOf(thrown)}`);
        this.#cells.delete(name);
      }
  }
}

export const NAMED_SCENES: Scenes = {
  recovery: Object.fromEntries(
    rowsOf(0).map((row) => [nameOf(row), (seed: number) => runRow({ ...row, seed }).join("\n")]),
  ),
};
