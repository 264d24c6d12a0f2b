/** Two versions under load in alternating slices, and the rows that result. Each pair has this version first. */
import type { Tally } from "../../src/load/tally.ts";
import { type Cluster, startHutchCluster } from "../support/clusters.ts";
import { asRatio, median, perSecond, rangeText } from "../support/figures.ts";
import type { RunningLoad } from "../support/run-load.ts";
import type { Driver } from "../support/driver.ts";

export type Pair<T> = readonly [ours: T, base: T];
export type Side = 0 | 1;
export const SIDES: Pair<Side> = [0, 1];
export const SIDE_NAMES: Pair<string> = ["this", "base"];

export type SlicedLoad = Pick<RunningLoad, "tally" | "start" | "stop">;
export type LoadOf = (cluster: Cluster, side: Side) => SlicedLoad;

export interface Plan {
  readonly checkouts: Pair<string>;
  readonly roundCount: number;
  readonly sliceSeconds: number;
  readonly warmupSeconds: number;
  readonly keyCount: number;
}

export interface Slice {
  /** Includes the operations that were in flight at the end, as `cpuSeconds` does. */
  readonly tally: Tally;
  /** Successful operations a second. */
  readonly rate: number;
  readonly cpuSeconds: number;
}

export function both<T, U>(pair: Pair<T>, map: (item: T, side: Side) => U): Pair<U> {
  return [map(pair[0], 0), map(pair[1], 1)];
}

export function sumOf<T>(items: readonly T[], figureOf: (item: T) => number): number {
  return items.reduce((sum, item) => sum + figureOf(item), 0);
}

export async function sliceOf(cluster: Cluster, load: SlicedLoad, seconds: number): Promise<Slice> {
  const before = cluster.cpuSeconds();
  await load.start();
  await Bun.sleep(seconds * 1000);
  const { rate } = load.tally.end();
  await load.stop();
  return { tally: load.tally, rate, cpuSeconds: cluster.cpuSeconds() - before };
}

export function showProblems(what: string, side: Side, tally: Tally): void {
  if (tally.failed > 0) console.log(`PROBLEMS ${what}, ${SIDE_NAMES[side]}${tally.problemText()}`);
}

export class Comparison {
  readonly plan: Plan;
  readonly rows: Record<string, string>[] = [];
  readonly #running: Cluster[] = [];
  readonly #driver: Driver;

  constructor(driver: Driver, checkouts: Pair<string>) {
    const { roundCount, seconds: sliceSeconds, warmupSeconds } = driver;
    this.#driver = driver;
    this.plan = {
      checkouts,
      roundCount,
      sliceSeconds,
      warmupSeconds,
      keyCount: driver.count("keys"),
    };
  }

  wants(row: string): boolean {
    return this.#driver.wants(row);
  }

  async start(
    side: Side,
    nodeCount: number,
    flags: readonly string[] = [],
    headers: Record<string, string> = {},
  ): Promise<Cluster> {
    const cluster = await startHutchCluster(nodeCount, flags, this.plan.checkouts[side], headers);
    this.#running.push(cluster);
    return cluster;
  }

  startBoth(
    nodeCount: number,
    flags: readonly string[] = [],
    headers: Record<string, string> = {},
  ): Promise<Pair<Cluster>> {
    return Promise.all(both(SIDES, (side) => this.start(side, nodeCount, flags, headers)));
  }

  async discardClusters(): Promise<void> {
    for (const cluster of this.#running.splice(0)) {
      await Promise.all(cluster.targets.map((_, index) => cluster.kill(index)));
      await cluster.stop();
    }
  }

  async alternate(
    what: string,
    clusters: Pair<Cluster>,
    loadOf: LoadOf,
    roundCount = this.plan.roundCount,
  ): Promise<Pair<Slice[]>> {
    const measure = async (side: Side, seconds: number): Promise<Slice> => {
      const slice = await sliceOf(clusters[side], loadOf(clusters[side], side), seconds);
      showProblems(what, side, slice.tally);
      return slice;
    };
    const slices = await this.#driver.inRounds(SIDES, measure, roundCount);
    return both(SIDES, (side) => slices.get(side)!);
  }

  /** The warm-up alternates too, because the runtime discards compiled code that has rested for some seconds. */
  warmUp(row: string, clusters: Pair<Cluster>, loadOf: LoadOf, share = 1): Promise<Pair<Slice[]>> {
    const { warmupSeconds, sliceSeconds } = this.plan;
    return this.alternate(
      `warm-up of ${row}`,
      clusters,
      loadOf,
      (share * warmupSeconds) / sliceSeconds,
    );
  }

  /** Adds the row of a warm closed loop, if it is selected. */
  async throughput(
    row: string,
    goal: string,
    clusters: Pair<Cluster>,
    loadOf: LoadOf,
    warmupShare = 1,
  ): Promise<void> {
    if (!this.wants(row)) return;
    await this.warmUp(row, clusters, loadOf, warmupShare);
    this.addRates(row, goal, await this.alternate(row, clusters, loadOf));
  }

  addRates(row: string, goal: string, slices: Pair<Slice[]>): void {
    const rates = both(slices, (side) => side.map(({ rate }) => rate));
    this.add(`${row}, a second`, goal, rates, slices);
  }

  /** @param figures one for each round */
  add(row: string, goal: string, figures: Pair<number[]>, slices?: Pair<Slice[]>): void {
    const ratios = figures[0].map((figure, round) => figure / figures[1][round]!);
    const cell = (figureOf: (side: Slice[]) => number): string =>
      slices?.map((side) => (side.length > 0 ? perSecond(figureOf(side)) : "-")).join(" / ") ?? "";
    const cells = {
      row,
      median: figures.map((side) => perSecond(median(side))).join(" / "),
      ratio: ratios.some(Number.isNaN) ? "-" : rangeText(ratios, asRatio),
      goal,
      "servers' CPU, µs": cell(cpuUsOf),
      "generator, % of a core": cell(
        (side) => 100 * median(side.map(({ tally }) => tally.generatorCores)),
      ),
      failed: cell((side) => sumOf(side, ({ tally }) => tally.failed)),
    };
    this.rows.push(cells);
    console.log(Object.values(cells).join(" | "));
  }
}

function cpuUsOf(slices: readonly Slice[]): number {
  const seconds = sumOf(slices, ({ cpuSeconds }) => cpuSeconds);
  return (1e6 * seconds) / sumOf(slices, ({ tally }) => tally.succeeded);
}
