/** Scenarios with touches, in each kind of bucket. The seed draws their nodes and delays. */
import { spyOn } from "bun:test";
import { LINKED_VERSION } from "../../../src/cluster/links/link-messages.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import { SmallDisks } from "../../support/small-disks.ts";
import {
  type Headers,
  MIB,
  NOTICE_MS,
  OutageCluster,
  expectStatus,
} from "../../support/outage-cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";

/** Long enough to be trimmed. */
const PAGE = "session ".repeat(300);
const KINDS = ["plain", "latest", "strong", "cache"];
const ONE = { "X-Consistency": "ONE" };

function check(isSo: boolean, otherwise: string): void {
  if (!isSo) throw new Error(otherwise);
}

class TouchRun extends OutageCluster {
  constructor(seed: number, nodes = 3 + (seed % 2), isLinked = false) {
    super("touch", nodes, { seed, isLinked });
    this.makeBucket("cache", { cache: { bytesMax: "4MiB" } });
    this.cluster.quiesce();
  }

  get anyNode(): number {
    return this.prng.pick(this.cluster.present);
  }

  /** Sends a request after a short random delay. */
  async soon(
    route: string,
    method: string,
    place: string,
    headers: Headers,
    body?: string,
  ): Promise<Answer> {
    const node = this.anyNode;
    await this.cluster.sleep(this.prng.between(0, 8));
    const heard = await this.cluster.send(node, `/v1/${route}/${place}`, { method, headers, body });
    if (typeof heard === "string") throw new Error(`${method} ${place} was ${heard}`);
    return heard;
  }

  touch(node: number, place: string, ttl: string, headers: Headers = {}): Answer {
    const init = { method: "POST", headers: { "X-TTL": ttl, ...headers } };
    return this.cluster.request(node, `/v1/touch/${place}`, init);
  }

  get(place: string, node = this.anyNode): Answer {
    return this.request(node, "GET", place, {});
  }

  /** Stores a value without adding it to the expected ones, which cannot list a cache. */
  store(place: string, ttl: string, headers: Headers = {}): Answer {
    expectStatus(
      this.request(this.anyNode, "PUT", place, { "X-TTL": ttl, ...headers }, PAGE),
      204,
      place,
    );
    return this.get(place);
  }
}

const versionOf = ({ headers, text }: Answer): string =>
  [
    ...["ETag", "X-Causal-Context", "X-Fencing-Token", "Last-Modified", "X-Meta-a"].map((name) =>
      headers.get(name),
    ),
    text,
  ].join();

function changesOnlyTheExpiry(seed: number): void {
  const run = new TouchRun(seed);
  for (const kind of KINDS) {
    const place = run.place(kind);
    expectStatus(run.touch(run.anyNode, place, "9"), 404, `touching the absent ${place}`);
    expectStatus(run.get(place), 404, `${place} after a touch`);
    const before = run.store(place, "3", { "X-Meta-a": "b" });
    const expiry = run.touch(run.anyNode, place, "20").headers.get("X-Expires-At");
    for (const ttl of ["1", "21"])
      check(
        run.touch(run.anyNode, place, ttl).headers.get("X-Expires-At") === expiry,
        `a touch of ${ttl} s moved the expiry of ${place}`,
      );
    run.cluster.world.run(17_000);
    check(
      versionOf(run.get(place)) === versionOf(before),
      `a touch changed ${place}, or did not keep it`,
    );
    run.cluster.world.run(5000);
    expectStatus(run.touch(run.anyNode, place, "20"), 404, `touching the expired ${place}`);
    run.request(0, "PUT", place, {}, "endless");
    check(
      !run.touch(run.anyNode, place, "1").headers.has("X-Expires-At"),
      `${place} got an expiry`,
    );
  }
}

function racesOtherWriters(seed: number): void {
  const run = new TouchRun(seed);
  const outcomes = KINDS.flatMap((kind) =>
    Array.from({ length: 16 }, (_, index) => {
      const place = run.place(kind);
      const { headers } = run.store(place, "30");
      const context = { "X-Causal-Context": headers.get("X-Causal-Context")! };
      const options = [{}, context, { "If-Match": headers.get("ETag")! }][index % 3]!;
      const value = index % 2 === 0 ? undefined : "newer";
      const both = [
        run.soon("touch", "POST", place, { "X-TTL": "1h" }),
        run.soon("kv", value ? "PUT" : "DELETE", place, options, value),
      ];
      const [touched, written] = run.cluster.world.runUntil(Promise.all(both));
      check(
        touched!.status === 204 || touched!.status === 404,
        `touching ${place}: ${touched!.text}`,
      );
      expectStatus(written!, 204, `writing ${place} beside a touch`);
      return [place, value] as const;
    }),
  );
  run.cluster.quiesce();
  for (const [place, value] of outcomes) {
    const { status, text } = run.get(place);
    check(value ? text === value : status === 404, `a touch beat a write of ${place}: ${status}`);
  }
}

function acrossANetworkPartition(seed: number): void {
  const run = new TouchRun(seed, 3);
  const places = ["plain/a", "plain/b", "latest/a", "latest/b"];
  for (const place of places) run.put(0, place, PAGE, { "X-TTL": "10m", "X-Consistency": "ALL" });
  run.patch(0, "plain/set", { add: ["a"] }, ["a"], { "X-TTL": "10m", "X-Consistency": "ALL" });
  run.cut([2]);
  run.cluster.world.run(NOTICE_MS);
  for (const place of ["plain/a", "latest/a", "plain/set"]) run.delete(0, place);
  for (const place of ["plain/b", "latest/b"]) run.put(0, place, "newer");
  for (const place of places) expectStatus(run.touch(2, place, "1h", ONE), 204, place);
  run.touch(2, "plain/set", "1h", ONE);
  run.passLongTime();
  run.expectRecovery();
}

/** The value is older than the horizon, and one replica trims it while the others keep it alive. */
function missedByOneReplica(seed: number): void {
  const run = new TouchRun(seed, 3);
  const places = ["plain/k", "latest/k", "strong/k"];
  for (const place of places) run.put(0, place, PAGE, { "X-TTL": "20" });
  run.put(0, "plain/short", "v", { "X-TTL": "20" });
  run.patch(0, "plain/count", { increment: 1 }, 1, { "X-TTL": "20" });
  run.cluster.world.run(10_000);
  run.cut([2]);
  run.cluster.world.run(NOTICE_MS);
  for (const place of [...places, "plain/short", "plain/count"])
    expectStatus(run.touch(run.prng.below(2), place, "1h"), 204, `touching ${place}`);
  run.churn(0, "plain");
  run.passLongTime();
  run.cluster.heal();
  run.cluster.quiesce();
  const isRepaired = () =>
    places.every((place) => new Set(run.cluster.stateOf(0, ...place.split("/"))).size === 1);
  run.cluster.waitFor("repair spreads the touches", isRepaired, 30_000);
  run.expectValues(2, "ALL");
}

/** A coordinator that has missed a touch holds the value as expired. */
function outlastsWritesAtAStaleReplica(seed: number): void {
  const run = new TouchRun(seed, 3);
  const [kept, cart] = [0, 1].map(() => run.place("plain", ([first]) => first === 2)) as [
    string,
    string,
  ];
  run.put(0, kept, "old", { "X-TTL": "3", "X-Consistency": "ALL" });
  run.patch(0, cart, { add: ["tea"] }, ["tea"], { "X-TTL": "3", "X-Consistency": "ALL" });
  const { replica } = run.cluster.clusterOf(2).local.data;
  const { join } = replica;
  replica.join = (place) => ({ stored: replica.read(place), after: undefined });
  for (const place of [kept, cart]) expectStatus(run.touch(0, place, "1h"), 204, place);
  run.cluster.world.run(4000);
  replica.join = join;
  check(
    run.put(2, kept, "new", { "X-TTL": "keep" }).headers.has("X-Expires-At"),
    "a put lost the expiry",
  );
  run.patch(2, cart, { add: ["honey"] }, ["honey", "tea"]);
  run.expectValues(0, "ALL");
}

/** The other replicas could take a whole touch while the new version is on its way to them. */
function holdsBesideADistantUpdate(seed: number): void {
  const run = new TouchRun(seed, 3);
  const { world, names } = run.cluster;
  for (const to of names.slice(1)) world.network.path(names[0]!, to).faults = { delayMs: 20 };
  for (let afterMs = 0; afterMs < 60; afterMs += 4) {
    const place = run.place("plain", ([first]) => first === 0);
    run.store(place, "30", { "X-Consistency": "ALL" });
    const headers = { "If-Match": "*", "X-TTL": "keep" };
    const update = run.cluster.send(0, `/v1/kv/${place}`, { method: "PUT", headers, body: "new" });
    world.run(afterMs);
    const promised = run.touch(1, place, "1h").headers.get("X-Expires-At");
    world.runUntil(update);
    check(
      run.get(place).headers.get("X-Expires-At") === promised,
      `an update undid the touch of ${place}`,
    );
  }
}

/** The first replica admits the touch only after the forwarding node has run it and responded. */
function beginsNoTtlAfterItsResponse(seed: number): void {
  const run = new TouchRun(seed, 3);
  const { cluster } = run;
  const place = run.place("plain", ([first]) => first === 0);
  run.store(place, "1500ms", { "X-Consistency": "ALL" });
  const { store } = cluster.node(0).inside;
  const stall = cluster.machines[0]!.clock.sleep(900);
  store.admit = () => stall;
  void stall.then(() => Reflect.deleteProperty(store, "admit"));
  const startMs = cluster.nowMs;
  const promised = run.touch(1, place, "2", { "X-Timeout": "2s" }).headers.get("X-Expires-At");
  check(cluster.nowMs < startMs + 900, "the touch has waited for the stalled replica");
  cluster.world.run(1000);
  const expiry = run.get(place).headers.get("X-Expires-At");
  check(promised !== null && expiry === promised, `${place} expires at ${expiry}, not ${promised}`);
}

function keepsSiblingsAndCounts(seed: number): void {
  const run = new TouchRun(seed);
  run.makeBucket("both", { blindPut: "sibling", ttl: 60 });
  for (const [value, ttl] of [
    ["first", "3"],
    ["second", "4"],
  ])
    run.request(0, "PUT", "both/k", { "X-TTL": ttl! }, value);
  run.patch(0, "plain/count", { increment: 1 }, 2, { "X-TTL": "3" });
  const racing = [
    run.soon("touch", "POST", "plain/count", { "X-TTL": "60" }),
    run.soon("kv", "PATCH", "plain/count", {}, '{"increment":1}'),
    run.soon("touch", "POST", "both/k", {}),
  ];
  run.cluster.world.runUntil(Promise.all(racing));
  run.cluster.world.run(20_000);
  run.expectValues(0, "ALL");
  check(/second.*first/.test(run.get("both/k").text), "a sibling expired after a touch");
}

function writesOnceForAPage(seed: number): void {
  const run = new TouchRun(seed);
  for (const kind of KINDS) {
    const [place, node] = [run.place(kind), run.anyNode];
    run.store(place, "30");
    const { clients } = run.cluster.clusterOf(node);
    const write = clients.keys.write.bind(clients.keys);
    let count = 0;
    clients.keys.write = (...args) => (count++, write(...args));
    const init = { method: "POST", headers: { "X-TTL": "1h", Prefer: "return=representation" } };
    const page = Array.from({ length: 30 }, () =>
      run.cluster.send(node, `/v1/touch/${place}`, init),
    );
    const answers = run.cluster.world.runUntil(Promise.all(page)) as Answer[];
    check(
      answers.every(({ text }) => text === PAGE),
      `a touch did not return ${place}`,
    );
    check(count === 1, `30 touches of ${place} made ${count} writes`);
  }
}

function isRefusedByName(seed: number): void {
  const run = new TouchRun(seed, 3);
  const expectRefusal = (place: string, reason: string): void => {
    const { status, text } = run.touch(0, place, "1");
    check(status === 501 && text.includes(reason), `touching ${place}: ${status} ${text}`);
  };
  run.request(0, "PUT", "large/k", { "X-TTL": "1h" }, "x".repeat(MIB + 1));
  expectRefusal("large/k", "large value");
  expectMissed(run.cluster, "large/k");
}

/** A read with a touch returns the value with its true expiry, and is counted. A touch alone fails. */
function expectMissed(cluster: SimCluster, place: string, level: Headers = {}): void {
  const touch = (more: Headers): Answer =>
    cluster.request(0, `/v1/touch/${place}`, {
      method: "POST",
      headers: { "X-TTL": "9h", ...level, ...more },
    });
  const missed = (): number =>
    Number(/^hutch_touches_missed_total\S* (\d+)/m.exec(cluster.request(0, "/metrics").text)?.[1]);
  const shown = ({ status, text, headers }: Answer): string =>
    [status, headers.get("X-Expires-At"), text].join();
  const [count, read] = [missed(), touch({ Prefer: "return=representation" })];
  expectStatus(read, 200, `reading ${place} with a touch`);
  check(
    shown(read) === shown(cluster.request(0, `/v1/kv/${place}`, { headers: level })),
    `a read of ${place} had a wrong expiry`,
  );
  check(missed() === count + 1, `the missed touch of ${place} was not counted`);
  check(touch({}).status >= 400, `a touch of ${place} did not report its failure`);
}

function readsOnFullDisks(seed: number): void {
  const run = new SmallDisks(seed);
  for (const kind of ["plain", "lww", "strong"])
    run.expect(204, `PUT kv/${kind}/k`, { body: "v", headers: { "X-TTL": "1h" } });
  run.shrink(() => 0.8);
  for (const kind of ["plain", "lww"]) expectMissed(run.cluster, `${kind}/k`);
  run.expect(200, "POST touch/strong/k", {
    headers: { "X-TTL": "9h", Prefer: "return=representation" },
  });
}

function readsWithoutTheWriteLease(seed: number): void {
  const run = new OutageCluster("touch", 4, { seed, flags: { removeDeadAfterMs: "1m" } });
  const place = run.place("plain", (owners) => owners.includes(0));
  run.put(0, place, "v", { "X-TTL": "1h", "X-Consistency": "ALL" });
  run.cut([0]);
  run.cluster.world.run(60_000);
  expectMissed(run.cluster, place, ONE);
}

function crossesALink(seed: number): void {
  const run = new TouchRun(seed, 3, true);
  const [linked, far] = [run.linked!, run.linked!.sides[1]!];
  const touch = (key: string, headers: Headers = {}): void =>
    expectStatus(run.touch(run.anyNode, `${SHOP}/${key}`, "1h", headers), 204, `touching ${key}`);
  const expectThere = (key: string): void => {
    const [here, there] = linked.sides.map((side) =>
      linked.get(side, key).headers.get("X-Expires-At"),
    );
    check(here !== null && here === there, `${key} expires at ${here} here, and at ${there} there`);
  };
  for (const key of ["each", "streamed", "late", "deleted"]) run.store(`${SHOP}/${key}`, "20");
  run.patch(0, `${SHOP}/count`, { increment: 1 }, 1, { "X-TTL": "20" });
  run.cluster.world.run(1000);
  touch("each", { "X-Consistency": "EACH_QUORUM" });
  expectThere("each");
  for (const key of ["streamed", "count"]) {
    touch(key);
    run.cluster.world.run(1000);
    expectThere(key);
  }
  const heal = linked.cut();
  far.request(0, `/v1/kv/${SHOP}/deleted`, { method: "DELETE" });
  for (const key of ["late", "deleted"]) touch(key);
  run.passLongTime();
  heal();
  run.cluster.world.run(20_000);
  expectThere("late");
  for (const side of linked.sides)
    expectStatus(linked.get(side, "deleted"), 404, "the deleted key");
  linked.patch(far, { readOnly: true });
  expectMissed(far, `${SHOP}/late`);
}

function waitsForALinkedCluster(seed: number): void {
  const linked = new LinkedClusters(`touch/${seed}`);
  const [near, far] = linked.sides;
  using older = spyOn(LINKED_VERSION, "decode").mockReturnValue(17);
  const { text } = linked.patch(near, { links: [linked.linkTo(far)] });
  linked.world.run(5000);
  const told = text + near.request(0, "/v1/links").text;
  check(told.includes("before 0.14.0"), `the link is not refused: ${told}`);
  older.mockRestore();
  linked.link().put(near, "k", "v", { "X-TTL": "1h" });
  const touch = { method: "POST", headers: { "X-TTL": "9h" } };
  expectStatus(near.request(0, `/v1/touch/${SHOP}/k`, touch), 204, "a touch after the upgrade");
}

export const TOUCH_SCENARIOS = [
  changesOnlyTheExpiry,
  racesOtherWriters,
  acrossANetworkPartition,
  missedByOneReplica,
  keepsSiblingsAndCounts,
  writesOnceForAPage,
  isRefusedByName,
  outlastsWritesAtAStaleReplica,
  readsOnFullDisks,
  readsWithoutTheWriteLease,
  crossesALink,
  waitsForALinkedCluster,
  holdsBesideADistantUpdate,
  beginsNoTtlAfterItsResponse,
];

export const NAMED_SCENES: Scenes = {
  touch: scenariosOf(TOUCH_SCENARIOS),
};
