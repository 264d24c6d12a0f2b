/**
 * Outages that last longer than `gc-delay`, while other keys are deleted. No disk is lost, so no acknowledged write may
 * be lost, no deleted value may return, and no operator has to act. Each scenario throws what is wrong.
 */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { WALL_START_MS } from "../../../src/simulated-world/clock.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import { contentsOf } from "../../../src/simulator/contents.ts";
import { SHOP } from "../../support/linked-clusters.ts";
import {
  GC_DELAY_MS,
  type Headers,
  MIB,
  NOTICE_MS,
  OutageCluster,
  REST_MS_MAX,
  type Variant,
  expectNoOperator,
  expectStatus,
} from "../../support/outage-cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const ONE = { "X-Consistency": "ONE" };
const QUORUM = { "X-Consistency": "QUORUM" };
const ALL = { "X-Consistency": "ALL" };
const WEEK_MS = 7 * 24 * 3_600_000;

const SCENARIOS = [
  newKeysOnFallbacks,
  updatesOnFallbacks,
  deletedBehindHints,
  manifestInHints,
  loneWriterReturns,
  returnBesideDeadNode,
  allOffForAWeek,
  removedCount,
  deletedBucket,
  linkIsCut,
  freedInTime,
];

/** Returns what is wrong, "" for nothing. */
function runLongOutage(seed: number, scenario: (typeof SCENARIOS)[number]): string {
  const prng = new Prng(`long outages/${seed}`);
  const variant = {
    seed,
    isReranked: prng.chance(0.5),
    areHintsRefused: prng.chance(0.4),
    isLinked: prng.chance(0.2),
    flags: { repairIntervalMs: prng.pick(["1s", "4s", "15s"]) },
  };
  try {
    scenario(variant);
    return "";
  } catch (thrown) {
    return `${scenario.name} ${JSON.stringify(variant)}: ${messageOf(thrown)}`;
  }
}

/** Five nodes, of which two will be cut off from all three replicas of some keys. */
class Split extends OutageCluster {
  readonly majority: readonly number[];
  readonly minority: readonly number[];

  constructor(name: string, variant: Variant) {
    // Only hints let the minority acknowledge such a key.
    super(name, 5, { ...variant, areHintsRefused: false });
    this.majority = this.cluster.ownersOf("plain", `seed${variant.seed}`);
    this.minority = this.cluster.present.filter((node) => !this.majority.includes(node));
  }

  /** A key that has no replica in the minority. */
  foreign(bucket: string): string {
    return this.place(bucket, (owners) => owners.every((node) => this.majority.includes(node)));
  }

  begin(): void {
    this.cut(this.minority);
    this.cluster.world.run(NOTICE_MS);
  }

  /** The majority goes on for long, and then the network heals. */
  end(pacedHintsMs = 0): void {
    const near = this.majority[0]!;
    for (const bucket of this.available) this.churn(near, bucket, this.minority);
    this.rerank(near);
    this.passLongTime();
    this.expectRecovery(pacedHintsMs);
  }
}

/** The minority acknowledges new keys and CRDT updates that only its hints hold. Strong keys stay with the majority. */
export function newKeysOnFallbacks(variant: Variant): void {
  const split = new Split("new keys", variant);
  const [near, far] = [split.majority[0]!, split.minority[0]!];
  const [counter, set] = [split.foreign("plain"), split.foreign("plain")];
  split.patch(near, counter, { increment: 2 }, 2, ALL);
  split.patch(near, set, { add: ["before"] }, ["before"], ALL);
  const lease = split.place("strong", (owners) => countIn(owners, split.minority) === 1);
  const first = takeLease(split, far, lease, "first", "1s");
  split.begin();
  for (const bucket of split.available)
    for (const node of split.minority) split.put(node, split.foreign(bucket), "new", QUORUM);
  for (let count = 1; count <= 5; count++)
    split.patch(split.minority[count % 2]!, counter, { increment: 1 }, 2 + count, QUORUM);
  split.patch(far, set, { add: ["during"] }, ["before", "during"], QUORUM);
  if (takeLease(split, near, lease, "second", "1h") <= first)
    throw new Error("the fencing token has not grown");
  split.churn(near, "strong", split.minority);
  split.end();
  const third = split.request(far, "PUT", lease, { "If-None-Match": "*" }, "third");
  expectStatus(third, 412, "a lease that is held");
}

/** Returns the fencing token. */
function takeLease(of: OutageCluster, node: number, place: string, holder: string, ttl: string) {
  const { headers } = of.put(node, place, holder, { "If-None-Match": "*", "X-TTL": ttl });
  return BigInt(headers.get("X-Fencing-Token")!);
}

const countIn = (owners: readonly number[], nodes: readonly number[]): number =>
  owners.filter((owner) => nodes.includes(owner)).length;

function contextOf({ headers }: Answer): Headers {
  return { ...QUORUM, "X-Causal-Context": headers.get("X-Causal-Context")! };
}

/** The minority updates and deletes keys with their causal contexts. */
export function updatesOnFallbacks(variant: Variant): void {
  const split = new Split("updates", variant);
  const [near, far] = [split.majority[0]!, split.minority[0]!];
  const written = split.available.flatMap((bucket) =>
    ["update", "delete"].map((action) => {
      const place = split.foreign(bucket);
      return { action, place, context: contextOf(split.put(near, place, "old", ALL)) };
    }),
  );
  split.begin();
  for (const { action, place, context } of written)
    if (action === "update") split.put(far, place, "new", context);
    else split.delete(far, place, context);
  split.end();
}

/** The minority acknowledges more bytes than a quarantine can hold. */
export function manyBytesOnFallbacks(variant: Variant): void {
  // With the usual small memtable, every value would be flushed and compacted by itself.
  const flags = { ...variant.flags, memtableBytes: "64MiB", walSegmentBytes: "16MiB" };
  const split = new Split("many bytes", { ...variant, flags });
  split.begin();
  for (let count = 0; count < 70; count++)
    split.put(split.minority[0]!, split.foreign("plain"), `${count}`.padEnd(MIB, "x"), QUORUM);
  // A target may serve before it learns that the holder is back. The other nodes then share 1 MiB/s to it.
  split.end(70 * 1000 * (split.cluster.present.length - 1));
}

/** The minority holds hints of values that the majority then deletes, or lets expire. */
export function deletedBehindHints(variant: Variant): void {
  const split = new Split("deleted", variant);
  const { cluster } = split;
  const [near, , down] = split.majority as [number, number, number];
  const places = split.available.flatMap((bucket) => [0, 1].map(() => split.foreign(bucket)));
  const [counter, expiring] = [split.foreign("plain"), split.foreign("plain")];
  const hinted = { "X-Consistency": "w=3" };
  cluster.crash(down);
  cluster.world.run(NOTICE_MS);
  // The replica that was down may coordinate the later writes, so they need their contexts.
  const written = new Map(places.map((place) => [place, split.put(near, place, "old", hinted)]));
  written.set(counter, split.patch(near, counter, { increment: 10 }, 10, hinted));
  const replaced = contextOf(split.put(near, expiring, "old", hinted));
  if (!split.minority.some((node) => cluster.clusterOf(node).local.data.hints.targets().length > 0))
    throw new Error("the minority holds no hint");
  split.cut(split.minority);
  cluster.restart(down);
  cluster.world.run(NOTICE_MS);
  for (const [place, answer] of written) split.delete(near, place, contextOf(answer));
  split.put(near, expiring, "expires", { ...replaced, "X-TTL": "1s" });
  split.expect(expiring, undefined);
  split.end();
}

/** The network splits between the last chunk and the manifest. The majority sees no key that refers to the chunks. */
export function manifestInHints(variant: Variant): void {
  const split = new Split("manifest", variant);
  const { cluster } = split;
  const far = split.minority[0]!;
  const { clients } = cluster.clusterOf(far);
  const write = clients.keys.write.bind(clients.keys);
  let waitingCount = 0;
  clients.keys.write = async (...request) => {
    waitingCount++;
    await cluster.machines[far]!.clock.sleep(1000 + NOTICE_MS);
    return write(...request);
  };
  // The node that frees the chunks of an upload is drawn at random.
  const uploads = [0, 1, 2].map((count) => {
    const [place, body] = [split.foreign("large"), `${count}`.padEnd(1.25 * MIB, "x")];
    const heard = cluster.send(far, `/v1/kv/${place}`, { method: "PUT", body, headers: QUORUM });
    return { place, body, heard };
  });
  cluster.waitFor("the chunks are stored", () => waitingCount === uploads.length, REST_MS_MAX);
  split.begin();
  for (const { place, body, heard } of uploads) {
    const answer = cluster.world.runUntil(heard);
    if (typeof answer === "string") throw new Error(`the upload is ${answer}`);
    expectStatus(answer, 204, `the upload of ${place}`);
    split.expect(place, body);
  }
  clients.keys.write = write;
  split.end();
}

/** One of three nodes acknowledges writes while it is cut off, and is then down for long. */
export function loneWriterReturns(variant: Variant): void {
  const three = new OutageCluster("lone writer", 3, variant);
  const { cluster, prng } = three;
  const [away, near] = [variant.seed % 3, (variant.seed + 1) % 3];
  const [counter, strong] = [three.place("plain"), three.place("strong")];
  const old = three.available.flatMap((bucket) => [0, 1, 2].map(() => three.place(bucket)));
  three.makeBucket("single", { n: 1 });
  for (const place of old) three.put(near, place, "old", ALL);
  three.put(near, strong, "old");
  three.patch(near, counter, { increment: 2 }, 2, ALL);
  three.cut([away]);
  cluster.world.run(NOTICE_MS);
  for (let count = 0; count < 30; count++)
    three.put(away, three.place(prng.pick(three.available)), "only here", ONE);
  const own = three.place("single", ([owner]) => owner === away);
  three.put(away, own, "the only replica", ONE);
  three.patch(away, counter, { increment: 5 }, 7, ONE);
  for (const place of old.filter((_, at) => at % 3 === 0)) three.put(away, place, "new", ONE);
  cluster.crash(away);
  for (const place of old.filter((_, at) => at % 3 === 1)) three.delete(near, place);
  three.delete(near, strong);
  three.churn(near, "single", [away]);
  three.rerank(near);
  three.passLongTime();
  cluster.heal();
  // Operators were told to pass this flag, so it must stay harmless.
  cluster.restart(away);
  three.expectRecovery();
}

/** Writes a key of each kind, and leaves tombstones to collect. The layout then changes if the variant says so. */
function fill(three: OutageCluster): readonly string[] {
  const places = [...three.available, "strong"].flatMap((bucket) =>
    Array.from({ length: 8 }, () => three.place(bucket)),
  );
  for (const place of places) three.put(0, place, "old");
  three.put(0, three.place("large"), "x".repeat(1.25 * MIB));
  three.patch(0, three.place("plain"), { increment: 3 }, 3);
  three.churn(0, "plain");
  three.rerank(0);
  three.cluster.quiesce(REST_MS_MAX);
  return places;
}

/** One of three nodes is dead. A second returns after a long absence, and makes a quorum with the third. */
export function returnBesideDeadNode(variant: Variant): void {
  const three = new OutageCluster("beside dead", 3, variant);
  const { cluster } = three;
  const [dead, away, near] = [0, 1, 2].map((step) => (variant.seed + step) % 3) as [0, 1, 2];
  const places = fill(three);
  cluster.world.run(1.5 * GC_DELAY_MS);
  cluster.crash(away);
  cluster.world.run(NOTICE_MS);
  for (const place of places.filter((_, at) => at % 4 === 0)) three.delete(near, place);
  for (const place of places.filter((_, at) => at % 4 === 1)) three.put(near, place, "new");
  cluster.crash(dead);
  three.passLongTime();
  for (const bucket of three.available) three.put(near, three.place(bucket), "alone", ONE);
  cluster.restart(away);
  const isServing = (): boolean => cluster.isStarted(away) && cluster.isServing(away);
  cluster.waitFor("the node that has returned serves", isServing, REST_MS_MAX);
  cluster.world.run(NOTICE_MS);
  three.expectValues(away, "QUORUM");
  for (const bucket of [...three.available, "strong"]) three.put(away, three.place(bucket), "late");
  expectNoOperator(cluster);
  cluster.restart(dead);
  three.expectRecovery();
}

/** After a week without any node, the first is started, stopped and started again before the others. */
export function allOffForAWeek(variant: Variant): void {
  const three = new OutageCluster("week", 3, variant);
  const { cluster, linked, prng } = three;
  const sides = linked?.sides ?? [cluster];
  const first = variant.seed % 3;
  const lease = three.place("strong");
  const places = fill(three);
  const token = takeLease(three, 0, lease, "first", "1h");
  // The first node misses these writes, and their hints expire.
  cluster.crash(first);
  cluster.world.run(NOTICE_MS);
  const near = (first + 1) % 3;
  for (const place of places.filter((_, at) => at % 4 === 0)) three.delete(near, place);
  for (const place of places.filter((_, at) => at % 4 === 1)) three.put(near, place, "new");
  for (const side of sides) for (const node of side.present) side.powerLoss(node);
  cluster.world.run(WEEK_MS);
  // The clocks have drifted apart by a minute, and NTP sets them at boot.
  for (const { clock } of sides.flatMap(({ machines }) => machines))
    clock.step(Math.round(WALL_START_MS + cluster.nowMs - clock.wallMs()));
  cluster.restart(first);
  cluster.waitFor("the first node starts", () => cluster.isStarted(first), REST_MS_MAX);
  cluster.world.run(prng.pick([1000, 2 * GC_DELAY_MS]));
  cluster.world.runUntil(cluster.stop(first));
  for (const side of sides) for (const node of side.present) side.restart(node);
  cluster.quiesce(REST_MS_MAX);
  if (takeLease(three, first, lease, "second", "1h") <= token)
    throw new Error("the fencing token has not grown");
  three.expectRecovery();
}

/** A count of 10 is removed, while a replica that is cut off adds 1 to it. Only the 1 remains. */
export function removedCount(variant: Variant): void {
  const three = new OutageCluster("removed count", 3, variant);
  const { cluster } = three;
  const [away, near] = [variant.seed % 3, (variant.seed + 1) % 3];
  const buckets = three.available.filter((bucket) => bucket !== "latest");
  const cases = buckets.flatMap((bucket) =>
    [false, true].flatMap((isLate) =>
      ["field", "key"].map((removed) => {
        return { isLate, removed, place: three.place(bucket, ([owner]) => owner === away) };
      }),
    ),
  );
  const add = ({ place }: { place: string }): void =>
    three.patch(away, place, { increment: { tea: 1 } }, { milk: 2, tea: 1 }, ONE);
  for (const { place } of cases) three.patch(away, place, { increment: { tea: 10 } }, {}, ALL);
  three.cut([away]);
  cluster.world.run(NOTICE_MS);
  for (const { place, removed } of cases)
    if (removed === "key") three.delete(near, place);
    else three.patch(near, place, { delete: ["tea"] }, {});
  cases.filter(({ isLate }) => !isLate).forEach(add);
  three.rerank(near);
  three.passLongTime();
  // A write forgets the removals that it takes for settled.
  for (const { place } of [...cases, ...cases])
    three.patch(near, place, { increment: { milk: 1 } }, { milk: 2, tea: 1 });
  cases.filter(({ isLate }) => isLate).forEach(add);
  three.expectRecovery();
}

/** A bucket is deleted while a node that is cut off writes to it. The properties go, and that write stays. */
export function deletedBucket(variant: Variant): void {
  const three = new OutageCluster("deleted bucket", 3, variant);
  const { cluster } = three;
  const [away, near] = [variant.seed % 3, (variant.seed + 1) % 3];
  const bucketAt = (node: number, name: string, method = "GET"): Answer =>
    cluster.request(node, `/v1/buckets/${name}`, { method });
  three.makeBucket("gone", { conflicts: "lww" });
  three.makeBucket("single", { n: 1 });
  const old = three.place("gone");
  three.put(near, old, "old", ALL);
  three.cut([away]);
  cluster.world.run(NOTICE_MS);
  three.put(away, three.place("gone"), "only here", ONE);
  three.delete(near, old);
  expectStatus(bucketAt(near, "gone", "DELETE"), 204, "the deletion of the bucket");
  three.churn(near, "single", [away]);
  three.rerank(near);
  three.passLongTime();
  three.expectRecovery();
  for (const node of cluster.present)
    if (bucketAt(node, "gone").text.includes("lww"))
      throw new Error(`${cluster.names[node]} has the properties of the deleted bucket`);
}

/** Two linked clusters are apart for long. Both write and delete, also in buckets that are not linked. */
export function linkIsCut(variant: Variant): void {
  const three = new OutageCluster("link", 3, { ...variant, isLinked: true });
  const linked = three.linked!;
  const far = linked.sides[1]!;
  const atFar = (method: string, place: string, wanted: number, body?: string): void =>
    expectStatus(far.request(0, `/v1/kv/${place}`, { method, body: body ?? null }), wanted, place);
  const places = Array.from({ length: 16 }, () => three.place(SHOP));
  const counter = three.place(SHOP);
  for (const place of places) three.put(0, place, "old");
  three.patch(0, counter, { increment: { tea: 10 } }, {});
  atFar("PATCH", counter, 200, `{"increment":{"milk":1}}`);
  linked.world.run(NOTICE_MS);
  linked.cut();
  atFar("PATCH", counter, 200, `{"delete":["tea"]}`);
  for (const [at, place] of places.entries()) {
    const value = at % 2 === 0 ? "new" : undefined;
    if (at % 4 >= 2) atFar(value === undefined ? "DELETE" : "PUT", place, 204, value);
    else if (value === undefined) three.delete(0, place);
    else three.put(0, place, value);
    three.expect(place, value);
  }
  three.churn(0, "plain");
  three.rerank(0);
  three.passLongTime();
  for (let count = 0; count < 2; count++) atFar("PATCH", counter, 200, `{"increment":{"milk":1}}`);
  three.patch(0, counter, { increment: { tea: 1 } }, { milk: 3, tea: 1 });
  three.cluster.heal();
  for (const side of linked.sides) linked.waitFor(side, ["up"]);
  linked.world.run(GC_DELAY_MS);
  three.expectRecovery();
}

/** Sweeps are a second apart. Without any wait for other members, the keys are gone after 0.4 to 1.1 s. */
const FREED_MS_MAX = 1500;

/** A healthy cluster frees deleted and expired keys right after `gc-delay`, without a round of anti-entropy. */
export function freedInTime({ seed }: Variant): number {
  const five = new OutageCluster("freed", 5, { seed, flags: { repairIntervalMs: "1h" } });
  const { cluster, prng } = five;
  const node = (): number => prng.pick(cluster.present);
  const buckets = [...five.available, "strong"];
  cluster.world.run(prng.between(0, GC_DELAY_MS));
  const deleted = Array.from({ length: 24 }, (_, at) => five.place(buckets[at % 3]!));
  for (const place of deleted) five.put(node(), place, "deleted");
  for (const bucket of buckets) five.put(node(), five.place(bucket), "expires", { "X-TTL": "1s" });
  cluster.world.run(1000);
  for (const place of deleted) five.delete(node(), place);
  const dueMs = cluster.nowMs + GC_DELAY_MS;
  const isDead = (place: string): boolean => place.includes("/k");
  const areFreed = (): boolean =>
    cluster.present.every((one) => ![...contentsOf(cluster, one).records.keys()].some(isDead));
  // Writes are in flight all the time, and must not hold collection back.
  for (let count = 0; cluster.nowMs < dueMs || !areFreed(); count++) {
    if (cluster.nowMs > dueMs + FREED_MS_MAX)
      throw new Error(`dead keys are still stored ${FREED_MS_MAX} ms after gc-delay`);
    five.put(node(), `plain/live${count % 8}`, "live");
    cluster.world.run(50);
  }
  return cluster.nowMs - dueMs;
}

export const NAMED_SCENES: Scenes = {
  "long outages": Object.fromEntries(
    SCENARIOS.map((scenario) => [scenario.name, (seed: number) => runLongOutage(seed, scenario)]),
  ),
  // It costs as much as all others together.
  "many bytes on fallbacks": (seed) => runLongOutage(seed, manyBytesOnFallbacks),
};
