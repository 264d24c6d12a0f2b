/**
 * Layout changes in a cluster that is large enough to have an aggregator. One run checks that nodes which start
 * together share one version and one vote, that a change ends although the aggregator fails, that a node which has
 * missed an announcement catches up, and that a leaving node learns of its removal.
 */
import { Prng } from "../../../src/base/prng.ts";
import { aggregatorOf } from "../../../src/cluster/membership/layout/layout-spread.ts";
import type { PeerPorts } from "../../../src/ports/transport.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const CHANGE_MS_MAX = 40_000;
const FOUNDERS = 9;
/** One staging for each node that joins, and one announcement of the layout and of each phase, and three reports. */
const exchangesMax = (nodes: number, joining: number): number => 1.15 * nodes * (joining + 7);

export class SpreadCluster {
  readonly cluster: SimCluster;
  /** How often each event (`happenings.ts`) has happened, at all nodes together. */
  readonly counts = new Map<string, number>();
  onEvent: ((index: number, event: string) => void) | undefined;

  constructor(seed: number, nodes: number, wrapPeers = (ports: PeerPorts): PeerPorts => ports) {
    this.cluster = new SimCluster(seed, { nodes, wrapPeers });
    this.cluster.onHappening = ({ index, event }) => {
      this.counts.set(event, (this.counts.get(event) ?? 0) + 1);
      this.onEvent?.(index, event);
    };
    for (const index of this.cluster.present) this.cluster.start(index);
    this.settle("the cluster forms");
    this.cluster.world.run(500);
  }

  /** Starts `count` nodes at once, and waits until they have joined. */
  join(count: number): void {
    this.counts.clear();
    for (let i = 0; i < count; i++) this.cluster.add();
    this.settle("nodes join");
  }

  /** Waits until all nodes have the same state, with one layout that contains exactly them. */
  settle(what: string): void {
    const { cluster } = this;
    const hasAll = (i: number): boolean =>
      cluster.isStarted(i) && cluster.clusterOf(i).view.planned.size === cluster.present.length;
    const isDone = (): boolean => cluster.present.every(hasAll) && cluster.isOneLayout();
    cluster.waitFor(what, isDone, CHANGE_MS_MAX);
  }

  get aggregator(): number {
    const { view } = this.cluster.clusterOf(this.cluster.present[0]!);
    return this.cluster.names.indexOf(view.nameOf(aggregatorOf(view)!));
  }
}

/** What is wrong, "" for nothing. */
export function runSpread(seed: number, joining = 2): string {
  const prng = new Prng(seed);
  const run = new SpreadCluster(seed, FOUNDERS);
  const wrong = joinTogether(run, joining);
  if (wrong !== "") return wrong;
  loseAggregator(run, prng);
  leaveAfterMissedNews(run, prng);
  return run.cluster.failures.join("; ");
}

function joinTogether(run: SpreadCluster, joining: number): string {
  run.join(joining);
  const { version } = run.cluster.clusterOf(0).view.layout;
  if (version !== 2) return `nodes that start together have made ${version - 1} versions`;
  const votes = run.counts.get("exchange propose");
  if (votes !== 2 * (FOUNDERS - 1)) return `one vote has taken ${votes} requests`;
  const exchanges = run.counts.get("exchange layout")!;
  const isFew = exchanges <= exchangesMax(FOUNDERS + joining, joining);
  return isFew ? "" : `one change has taken ${exchanges} exchanges`;
}

/** The aggregator loses power at one of the reports of a change, and returns before or after it is declared down. */
function loseAggregator(run: SpreadCluster, prng: Prng): void {
  const { cluster, aggregator } = run;
  let reportsLeft = 1 + (prng.u32() % (2 * FOUNDERS));
  run.onEvent = (index, event) => {
    if (index === aggregator && event === "exchange layout" && --reportsLeft === 0)
      cluster.after(0, () => cluster.powerLoss(aggregator));
  };
  cluster.add();
  cluster.waitFor("the aggregator fails", () => !cluster.isUp(aggregator), CHANGE_MS_MAX);
  cluster.world.run(prng.u32() % 4000);
  cluster.restart(aggregator);
  run.settle("a change outlives its aggregator");
}

function leaveAfterMissedNews(run: SpreadCluster, prng: Prng): void {
  const { cluster, aggregator } = run;
  const others = cluster.present.filter((index) => index !== aggregator);
  const [absent, author] = others as [number, number];
  const leaving = prng.chance(0.5) ? aggregator : others.at(-1)!;
  const { layouts } = cluster.clusterOf(author);
  const node = cluster.clusterOf(leaving).view.self;
  cluster.crash(absent);
  cluster.world.runUntil(layouts.stage([{ kind: "leave", node }]));
  cluster.world.run(3000);
  cluster.restart(absent);
  run.settle("a node learns what it has missed");
  cluster.world.runUntil(layouts.apply(layouts.current.nextVersion));
  cluster.waitFor("a node leaves", () => cluster.gone.has(leaving), CHANGE_MS_MAX);
  run.settle("the others end the change");
}

export const NAMED_SCENES: Scenes = {
  "layout spread": (seed) => runSpread(seed),
};
