/** Scenarios in which expired values are trimmed. Without a link, `gc-delay` is too long for any collection. */
import { EXPIRIES } from "../../../src/cluster/local/keyspace/expiry-index.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { contentsOf } from "../../../src/simulator/contents.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import { listen } from "../../support/listen.ts";
import { MIB, NOTICE_MS, OutageCluster } from "../../support/outage-cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

export const PAGE = "expired ".repeat(300);
export const LIVE = "lasting ".repeat(300);
export const KINDS = ["plain", "latest", "strong"];
export const FLAGS = { gcDelayMs: "1h", hintTtlMs: "30m", hintWindowMs: "30m" };
/** The link is cut for longer than this `gc-delay`. */
const LINKED_FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "7s",
  linkTimeoutMs: "1s",
  linkCheckMs: "1s",
};
const SHORT = { "X-TTL": "2" };
/** The TTL, drift-max, and a few looks. */
export const TRIMMED_MS = 7000;

export function check(isSo: boolean, otherwise: string): void {
  if (!isSo) throw new Error(otherwise);
}

/** The entries of any kind that contain the text, on those of the nodes that run. */
export function copiesOf(cluster: SimCluster, text = PAGE, nodes = cluster.present): number {
  let count = 0;
  for (const index of nodes.filter((node) => cluster.isStarted(node))) {
    using snapshot = cluster.node(index).inside.store.snapshot();
    const entries = snapshot.iterator();
    for (entries.seek(new Uint8Array()); entries.isValid; entries.next())
      if (
        Buffer.from(entries.valueBytes.subarray(entries.valueStart, entries.valueEnd)).includes(
          text,
        )
      )
        count++;
  }
  return count;
}

function start(seed: number, nodes = 3): OutageCluster {
  return new OutageCluster("trimming", nodes, { seed, flags: FLAGS });
}

function putPage(run: OutageCluster, node: number, place: string, headers = {}) {
  const answer = run.put(node, place, PAGE, { ...SHORT, ...headers });
  run.expect(place, undefined);
  return answer;
}

/** The replicas and their Merkle trees are equal before any read repairs them. */
function expectConverged(run: OutageCluster): void {
  const { cluster } = run;
  cluster.heal();
  cluster.quiesce();
  const isEqual = (): boolean => {
    const all = cluster.present.map((index) => contentsOf(cluster, index));
    const records = Map.groupBy(
      all.flatMap((node) => [...node.records.values()]),
      ({ place }) => place,
    );
    const trees = all.flatMap((node) => [...node.trees.values()]);
    return (
      trees.every(({ root, read }) => root === read) &&
      [...records.values()].every(
        (copies) => copies.filter(({ bytes }) => bytes === copies[0]!.bytes).length === 3,
      )
    );
  };
  cluster.waitFor(
    "the replicas are equal and trimmed",
    () => copiesOf(cluster) === 0 && isEqual(),
    20_000,
  );
  run.expectValues(0, "ALL");
}

function withAMemberDown(seed: number): void {
  const run = start(seed, 3 + (seed % 2));
  const { cluster, prng } = run;
  const writeSome = (): void => {
    for (let count = 0; count < 12; count++) {
      const place = run.place(prng.pick(KINDS));
      putPage(run, prng.below(2), place);
      if (prng.chance(0.3))
        run.put(prng.below(2), place, LIVE, prng.pick([{}, { "X-TTL": "10m" }]));
    }
  };
  writeSome();
  cluster.powerLoss(2);
  cluster.world.run(NOTICE_MS);
  writeSome();
  check(copiesOf(cluster) > 0 && cluster.hintCount() > 0, "nothing was there to be trimmed");
  cluster.world.run(TRIMMED_MS);
  check(copiesOf(cluster) === 0, "a payload stayed while a member was down");
  cluster.restart(2);
  expectConverged(run);
}

/** The restarted replica may not trim for a whole TTL, so it converges only by the merge. */
function afterARestart(seed: number): void {
  const run = start(seed);
  putPage(run, 0, "strong/read", { "X-TTL": "45" });
  for (const kind of KINDS) putPage(run, 0, run.place(kind), { "X-TTL": "45" });
  run.cluster.world.run(44_000);
  const restarted = run.prng.below(3);
  run.cluster.powerLoss(restarted);
  run.cluster.restart(restarted);
  run.cluster.world.run(TRIMMED_MS);
  const tokenAt = (node: number): string | null =>
    new Headers(run.request(node % 3, "GET", "strong/read", {}).headers).get("X-Causal-Context");
  check(tokenAt(restarted + 1) === tokenAt(restarted), "two reads of an expired strong key differ");
  expectConverged(run);
}

function besideConcurrentWrites(seed: number): void {
  const run = start(seed);
  const { cluster } = run;
  const one = { "X-Consistency": "ONE" };
  run.patch(0, "plain/set", { set: { a: LIVE } }, {}, { "X-TTL": "8", "X-Consistency": "ALL" });
  run.cut([2]);
  cluster.world.run(NOTICE_MS);
  run.patch(2, "plain/set", { set: { b: 1 } }, { a: LIVE, b: 1 }, { ...one, "X-TTL": "10m" });
  putPage(run, 0, "latest/k");
  run.request(0, "PUT", "plain/k", { "X-TTL": "15" }, PAGE);
  cluster.world.run(1500);
  run.put(2, "latest/k", LIVE, one);
  run.request(2, "PUT", "plain/k", { ...one, "X-TTL": "10m" }, LIVE);
  cluster.world.run(TRIMMED_MS + 2000);
  expectConverged(run);
  check(run.request(1, "GET", "plain/k", {}).text.includes(LIVE), "a live sibling was lost");
}

function bootWithStep(cluster: SimCluster, stepMs: number): void {
  cluster.powerLoss(0);
  cluster.machines[0]!.clock.step(stepMs);
  cluster.restart(0);
  cluster.world.run(20_000);
}

/** No other node can contradict the clock of a single node. */
function withAClockAhead(seed: number): void {
  const cluster = new SimCluster(`trimming/${seed}`, {
    nodes: 1,
    flags: { gcDelayMs: "1d" },
  }).form();
  cluster.request(0, "/v1/kv/plain/k", { method: "PUT", headers: { "X-TTL": "10m" }, body: LIVE });
  bootWithStep(cluster, 7_200_000);
  check(cluster.request(0, "/v1/kv/plain/k").status === 404, "the node ignored its wrong clock");
  bootWithStep(cluster, -7_200_000);
  check(cluster.request(0, "/v1/kv/plain/k").text === LIVE, "a wrong clock destroyed a live value");
}

/** The expiries that a watch of the linked bucket reports from now on. */
function expiriesAt(side: SimCluster): string[] {
  const keys: string[] = [];
  const follow = async (): Promise<void> => {
    const init = { headers: { Accept: "application/x-ndjson" } };
    for await (const text of listen(side, 0, `/v1/watch/${SHOP}`, init))
      for (const line of text.trim().split("\n")) {
        const { key, expired } = JSON.parse(line) as { key: string; expired?: true };
        if (expired) keys.push(key);
      }
  };
  void follow();
  return keys;
}

/** The far cluster restarts before the expiry, so it loses its payloads only by the merge, as one of 0.12.0 does. */
function acrossACutLink(seed: number): void {
  const both = new LinkedClusters(`trimming/${seed}`, ["eu", "us"], LINKED_FLAGS);
  const [near, far] = both.link({ expiryEvents: true }).sides as [SimCluster, SimCluster];
  const ttl = { "X-TTL": "30" };
  for (const key of ["shared", "raced"]) both.put(near, key, PAGE, ttl);
  both.put(near, "touched", LIVE, ttl);
  both.world.run(2000);
  const heal = both.cut();
  both.put(near, "unsent", PAGE, ttl);
  both.put(far, "raced", LIVE);
  far.request(0, `/v1/touch/${SHOP}/touched`, { method: "POST", headers: { "X-TTL": "1h" } });
  both.world.run(25_000);
  for (const node of far.present) far.crash(node);
  for (const node of far.present) far.restart(node);
  far.quiesce();
  const expiries = expiriesAt(far);
  both.world.run(TRIMMED_MS + 3000);
  check(copiesOf(near) + copiesOf(near, LIVE) === 0, "a linked bucket kept an expired payload");
  check(copiesOf(far) > 0, "the far cluster has trimmed by itself");
  heal();
  far.waitFor("the trimmed records cross the link", () => copiesOf(far) === 0, 10_000);
  near.waitFor("the live values cross the link", () => copiesOf(near, LIVE) === 6, 10_000);
  // Collection needs equal records on all replicas of both clusters.
  const isCollected = (side: SimCluster): boolean =>
    side.present.every((node) => contentsOf(side, node).records.size === 2);
  near.waitFor("the trimmed records are collected", () => both.sides.every(isCollected), 60_000);
  for (const side of both.sides)
    for (const key of ["raced", "touched"])
      check(both.get(side, key).text === LIVE, `the live value of "${key}" was lost`);
  check(expiries.toSorted().join() === "shared,unsent", `the expiries were ${expiries.join()}`);
}

/** The link is refused while the clocks differ, and would deliver the tombstone afterwards. */
function withALinkedClockAhead(seed: number): void {
  const both = new LinkedClusters(`trimming/${seed}`, ["eu", "us"], { gcDelayMs: "1d" }, 1).link();
  const [near, far] = both.sides as [SimCluster, SimCluster];
  both.put(far, "k", LIVE, { "X-TTL": "10m", "X-Consistency": "EACH_QUORUM" });
  bootWithStep(near, 7_200_000);
  check(both.get(near, "k").status === 404, "the node ignored its wrong clock");
  bootWithStep(near, -7_200_000);
  for (const side of both.sides) {
    both.waitFor(side, ["up"]);
    check(both.get(side, "k").text === LIVE, "a wrong clock destroyed a live value");
  }
}

function ofStrongAndLargeValues(seed: number): void {
  const run = start(seed);
  const { cluster } = run;
  const tokenOf = (key: string): number =>
    Number(
      new Headers(putPage(run, 0, "strong/k", { "Idempotency-Key": key }).headers).get(
        "X-Fencing-Token",
      ),
    );
  const token = tokenOf("first");
  run.request(0, "PUT", "large/k", SHORT, "x".repeat(MIB + 1));
  check(copiesOf(cluster, ":chunks") > 0, "the large value has no manifest");
  for (let count = 0; count < 3; count++) run.put(0, "plain/k", LIVE, { "X-TTL": "10m" });
  run.delete(0, "plain/k");
  cluster.world.run(TRIMMED_MS);
  check(copiesOf(cluster) + copiesOf(cluster, ":chunks") === 0, "a payload stayed");
  EXPIRIES.read(cluster.node(0).inside.store, () =>
    check(false, "the index has an entry without a value"),
  );
  // The leader also remembers first attempts in memory.
  for (const node of cluster.present) {
    cluster.crash(node);
    cluster.restart(node);
  }
  cluster.quiesce();
  check(tokenOf("first") === token, "a retry was not recognised after its value was trimmed");
  check(tokenOf("second") > token, "the fencing token did not grow");
}

export const TRIMMING_SCENARIOS = [
  ofStrongAndLargeValues,
  withAMemberDown,
  afterARestart,
  besideConcurrentWrites,
  withAClockAhead,
  acrossACutLink,
  withALinkedClockAhead,
];

export const NAMED_SCENES: Scenes = {
  trimming: scenariosOf(TRIMMING_SCENARIOS),
};
