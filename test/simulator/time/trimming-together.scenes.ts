/** Scenarios in which the replicas of a value trim it at the same time, and in which no wrong clock makes them. */
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { NOTICE_MS, OutageCluster } from "../../support/outage-cluster.ts";
import { FLAGS, KINDS, LIVE, PAGE, TRIMMED_MS, check, copiesOf } from "./trimming.scenes.ts";

const ALL = [0, 1, 2];
const STEP_MS = 7_200_000;
/** A look of each node, and the messages between them. */
const TOGETHER_MS = 2000;

/** Anti-entropy would hide a replica that trims late, so by default no round runs. */
function start(seed: number, repairIntervalMs = "1h", parameters = {}): OutageCluster {
  const flags = { ...FLAGS, gcDelayMs: "1d", repairIntervalMs };
  return new OutageCluster("trimming together", 3, { seed, flags, parameters });
}

function putInEachKind(run: OutageCluster, value: string, ttl: string): void {
  for (const kind of KINDS) run.put(0, run.place(kind), value, { "X-TTL": ttl });
}

function restartInOrder(cluster: SimCluster, nodes: readonly number[], meanwhile = () => {}): void {
  cluster.world.runUntil(Promise.all(nodes.map((node) => cluster.stop(node))));
  meanwhile();
  for (const node of nodes) cluster.restart(node);
  cluster.waitFor("the nodes start", () => nodes.every((node) => cluster.isStarted(node)), 20_000);
}

function metricOf(cluster: SimCluster, node: number, name: string): number {
  const found = new RegExp(`^hutch_${name}_total (.+)$`, "m").exec(
    cluster.request(node, "/metrics").text,
  );
  check(found !== null, `there is no metric ${name}`);
  return Number(found![1]);
}

/** Once the first copy is gone, all of them follow. */
function expectTrimmedTogether(cluster: SimCluster, limitMs: number): void {
  const copies = copiesOf(cluster);
  check(copies > 0, "nothing was there to be trimmed");
  for (let ms = 0; ms < limitMs && copiesOf(cluster) === copies; ms += 1000)
    cluster.world.run(1000);
  cluster.world.run(TOGETHER_MS);
  check(copiesOf(cluster) === 0, `${copiesOf(cluster)} of ${copies} copies were not trimmed`);
}

/** Values expire all the time, and nothing fails. */
function afterOrderlyRestarts(seed: number): void {
  const run = start(seed, "4s");
  const { cluster } = run;
  const writeFor = (seconds: number): void => {
    for (let second = 0; second < seconds; second++) {
      putInEachKind(run, PAGE, "20");
      cluster.world.run(1000);
    }
  };
  const sumOf = (name: string): number =>
    ALL.reduce((sum, node) => sum + metricOf(cluster, node, name), 0);
  writeFor(18);
  restartInOrder(cluster, [run.prng.below(3)]);
  cluster.waitFor("all nodes serve", () => cluster.isSettled(), 20_000);
  writeFor(25);
  check(sumOf("anti_entropy_rounds") >= 6, "anti-entropy has hardly run");
  check(sumOf("trim_records") >= 50, "few values were trimmed");
  const moved = sumOf("anti_entropy_keys_sent") + sumOf("anti_entropy_keys_received");
  check(moved <= 3, `anti-entropy has moved ${moved} records`);
}

/** No process has held the values since their write, and each could prove their lifetime at another time. */
function afterARollingRestart(seed: number): void {
  const run = start(seed);
  putInEachKind(run, PAGE, "40");
  for (const node of ALL) {
    restartInOrder(run.cluster, [node]);
    run.cluster.world.run(6000);
  }
  expectTrimmedTogether(run.cluster, 40_000);
}

/** Each replica underestimates the time for which it has held a value, by up to a sixteenth. */
function withALongLifetime(seed: number): void {
  const run = start(seed);
  const { cluster } = run;
  let differingCount = 0;
  for (let second = 0; second < 295; second++) {
    // The replicas then date their records by different samples.
    if (second === 4) restartInOrder(cluster, [2]);
    const isLong = second >= 10 && second < 30;
    run.put(0, run.place("plain"), isLong ? PAGE : "small", { "X-TTL": "4m" });
    cluster.world.run(1000);
    if (second < 240) continue;
    const counts = ALL.map((node) => copiesOf(cluster, PAGE, [node]));
    if (new Set(counts).size > 1) differingCount++;
  }
  check(copiesOf(cluster) === 0, "a payload stayed");
  check(differingCount <= 2, `the replicas differed for ${differingCount} s`);
}

/** More keys wait than one page takes. */
function afterAnOutage(seed: number): void {
  const run = start(seed);
  const { cluster } = run;
  for (let count = 0; count < 50; count++) putInEachKind(run, PAGE, "20");
  restartInOrder(cluster, [2], () => cluster.world.run(20_000 + TRIMMED_MS));
  cluster.world.run(NOTICE_MS + TOGETHER_MS);
  check(copiesOf(cluster) === 0, "the replica that was away has kept a payload");
}

/** The keys beyond the memory for them are counted, and their replica trims them by itself. */
function afterAnOutageWithTooManyKeys(seed: number): void {
  const run = start(seed, "1h", { trimmedWaitingBytes: 1000 });
  const { cluster } = run;
  for (let count = 0; count < 20; count++) putInEachKind(run, PAGE, "20");
  restartInOrder(cluster, [2], () => cluster.world.run(20_000 + TRIMMED_MS));
  cluster.world.run(NOTICE_MS + TOGETHER_MS);
  const [keyCount, leftCount] = [20 * KINDS.length, copiesOf(cluster)];
  check(leftCount > 0 && leftCount < keyCount, `${leftCount} of ${keyCount} keys have not waited`);
  const unsent = metricOf(cluster, 0, "trim_unsent") + metricOf(cluster, 1, "trim_unsent");
  check(unsent >= leftCount, `${unsent} of ${leftCount} records that were not sent are counted`);
  expectTrimmedTogether(cluster, 20_000 + TRIMMED_MS);
}

/** The restarted replica is cut off just before the others trim. */
function afterALostPage(seed: number): void {
  const run = start(seed);
  const { cluster } = run;
  putInEachKind(run, PAGE, "30");
  cluster.world.run(22_000);
  restartInOrder(cluster, [2]);
  const isAdded = Promise.withResolvers<void>();
  for (const node of [0, 1]) {
    const { trimmed } = cluster.clusterOf(node).tombstones.expiries;
    const add = trimmed.add.bind(trimmed);
    trimmed.add = (place) => (run.cut([2]), isAdded.resolve(), add(place));
  }
  cluster.world.runUntil(isAdded.promise);
  cluster.world.run(NOTICE_MS);
  check(copiesOf(cluster) === KINDS.length, "the cut has not kept the page from its replica");
  cluster.heal();
  cluster.world.run(10_000);
  check(copiesOf(cluster) === 0, "the replica that was cut off has kept a payload");
}

/** The clocks are ahead for longer than a node distrusts a step. */
function withClocksAhead(seed: number, wrong: number[], isStopped: boolean): void {
  const run = start(seed);
  const { cluster } = run;
  const step = (byMs: number) => (): void => {
    for (const node of wrong) cluster.machines[node]!.clock.step(byMs);
  };
  putInEachKind(run, LIVE, "10m");
  putInEachKind(run, PAGE, "5");
  cluster.world.run(2000);
  if (isStopped) restartInOrder(cluster, wrong, step(STEP_MS));
  else step(STEP_MS)();
  cluster.world.run(isStopped ? 20_000 : 70_000);
  check(copiesOf(cluster, LIVE) === 3 * KINDS.length, "a wrong clock destroyed a live value");
  check(copiesOf(cluster) < 3 * KINDS.length, "no node has trimmed anything");
  restartInOrder(cluster, wrong, step(-STEP_MS));
  cluster.world.run(10_000);
  const { text } = run.request(0, "GET", "plain/k0", { "X-Consistency": "ALL" });
  check(text === LIVE, `the live value is not read after the correction: ${text.slice(0, 200)}`);
}

const WRONG = { "one clock steps": [0], "most clocks step": [0, 1], "all clocks step": ALL };

export const TOGETHER_SCENARIOS = scenariosOf([
  afterOrderlyRestarts,
  afterARollingRestart,
  withALongLifetime,
  afterAnOutage,
  afterAnOutageWithTooManyKeys,
  afterALostPage,
  ...Object.entries(WRONG).flatMap(([who, wrong]) => [
    [`${who} while running`, (seed: number) => withClocksAhead(seed, wrong, false)] as const,
    [`${who} while stopped`, (seed: number) => withClocksAhead(seed, wrong, true)] as const,
  ]),
]);

export const NAMED_SCENES: Scenes = { "trimming together": TOGETHER_SCENARIOS };
