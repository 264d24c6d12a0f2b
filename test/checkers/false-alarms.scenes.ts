/** Valid histories that look like violations. Each lies beside a similar one that the checkers must reject. */
import { deepStrictEqual as same, ok, throws } from "node:assert";
import { Prng } from "../../src/base/prng.ts";
import { actorAt } from "../../src/causality/actor.ts";
import { plainValue, tombstone } from "../../src/causality/payload.ts";
import { recordOf } from "../../src/causality/record.ts";
import { DotBook } from "../../src/checkers/dots.ts";
import type { Seen } from "../../src/checkers/history.ts";
import { SimCrash } from "../../src/simulated-world/crash.ts";
import { STEADY_AFTER_MS } from "../../src/cluster/local/node/steadiness.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { DiskLosses } from "../../src/simulator/disk-losses.ts";
import { drawPlan } from "../../src/simulator/draw-plan.ts";
import { disputeDuring } from "../../src/simulator/features/disputes.ts";
import { judgeHistory } from "../../src/simulator/features/judge-history.ts";
import { LargeValues } from "../../src/simulator/features/large-values.ts";
import { LedgerClient } from "../../src/simulator/features/ledger-client.ts";
import { Stage } from "../../src/simulator/features/stage.ts";
import { SHARED } from "../../src/simulator/features/workload-run.ts";
import { SimOperator } from "../../src/simulator/operator.ts";
import { Troubles } from "../../src/simulator/troubles.ts";
import type { Scenes } from "../planted/scenes.ts";
import { A, B, PLAIN, Story, seen, version } from "../support/story.ts";

const X = [version(`${A}.1`, "x")];
const [NONE, KNOWS_X, KNOWS_BOTH] = [seen({}), seen({ [A]: 1 }), seen({ [A]: 1, [B]: 2 })];

/** The invariants that `hutch sim` reports for the history. */
function verdictOn(
  { history }: Story,
  losses: readonly object[],
  book = new DotBook(),
  more = {},
): string[] {
  const { violations } = judgeHistory({
    plan: { faults: [], changes: [], buckets: [] },
    cluster: new SimCluster("judged", { nodes: 2 }),
    history,
    book,
    changes: { losses: { all: losses }, departures: [] },
    troubles: { wasTrouble: () => true },
    waits: [],
    looks: [],
    finals: [],
    scans: [],
    pages: [],
    isScripted: true,
    ...more,
  });
  return [...new Set(violations.map(({ invariant }) => invariant))];
}

/** A response of that node, from as many replicas as the quorum needs. */
function via(node: string, startMs: number, count = 1) {
  const attempt = { node, startMs, endMs: startMs + 10, status: 200, code: "", detail: "" };
  return { startMs, attempts: [attempt], ok: count, primary: count };
}

/** n1 is removed by force, and runs on for ten seconds. By then, the other disks have `known`. */
function removal(removedMs: number, known: Seen) {
  return { node: 0, atMs: 10_000, untilMs: 10_000, removedMs, known: new Map([["b/k", known]]) };
}

/** n1 is the only replica of a value, and its successor n2 responds with 404 at 150 ms. */
function missingAtSuccessor(): Story {
  const story = new Story({ ...PLAIN, n: 1 });
  story.put("x", `${A}.1`, KNOWS_X, via("n1", 0));
  story.get(X, KNOWS_X, via("n1", 20));
  story.get([], NONE, via("n2", 150));
  return story;
}

/** A client then reads the value from `source`, and writes to n2 with its context. */
function broughtBackFrom(source: string): Story {
  const story = missingAtSuccessor();
  story.get(X, KNOWS_X, via(source, 200));
  story.put("y", `${B}.2`, KNOWS_BOTH, { ...via("n2", 250), given: KNOWS_X });
  return story;
}

/**
 * `kill` ends n1 while it coordinates writes that no other replica has. Their keys are deleted before it is back.
 * While a bucket has one replica, writes have no ids. These lose theirs on the way, and so return.
 */
function returnAfter(kill: (cluster: SimCluster) => void): void {
  const plan = drawPlan(1, { features: ["keys"], nodes: 4, faults: [], changes: [] });
  const changes = [{ kind: "change n", atMs: Infinity, n: 1 }];
  const stage = new Stage({ ...plan, olderNodes: [], changes, knobs: {}, distanceMs: 0 }, {}, true);
  const cluster = stage.cluster.form();
  const { peers } = cluster.clusterOf(3).local;
  const send = peers.send.bind(peers);
  peers.send = (to, request, ...rest) =>
    send(to, request.kind === "coordinate" ? { ...request, routeId: 0 } : request, ...rest);
  const { world } = cluster;
  stage.makeBuckets([SHARED]);
  world.run(STEADY_AFTER_MS + 2000);
  const client = LedgerClient.of(stage, { name: "keys", chance: "1" }, "written once");
  const put = (key: string) => client.put(SHARED.name, key, { node: 3 });
  ok(world.runUntil(put("calm")).isSingle);
  for (const other of ["n2", "n3"]) world.network.block("n1", other);
  cluster.after(10, () => kill(cluster));
  const entries = world.runUntil(Promise.all(Array.from("abcdefghijklmnopqrstuvwxyz", put)));
  for (const entry of entries) world.runUntil(client.delete(entry, { node: 3 }));
  world.network.healAll();
  cluster.crash(0);
  cluster.restart(0);
  world.run(5000);
  client.checkAll();
  client.checkReturned();
  same(client.findings.violations, []);
  const quick = entries.filter(({ sentMs, storedMs }) => storedMs - sentMs < 50);
  ok(quick.some(({ path }) => client.caller.insist("GET", path).status === 300));
}

/** The complaints about large values while the join of n4 waits. Requests to `members` get its refusal too. */
function besideWaitingJoin(members: readonly number[]): string[] {
  const plan = drawPlan(1, { features: ["keys"], nodes: 3, faults: [], changes: [] });
  const knobs = { joins: "stage" };
  const stage = new Stage({ ...plan, olderNodes: [], knobs, distanceMs: 0 }, {}, false);
  const cluster = stage.cluster.form();
  const large = new LargeValues(stage, { name: "large", chance: "1", roundsMax: 30 });
  stage.makeBuckets(large.buckets);
  const joining = cluster.add();
  cluster.world.run(2000);
  same(cluster.request(joining, "/readyz").status, 503);
  const send = cluster.send.bind(cluster);
  let refusedCount = 0;
  cluster.send = (index, path, init) => {
    if (index === joining && init?.method === "GET") refusedCount++;
    return send(members.includes(index) ? joining : index, path, init);
  };
  const clients = large.run();
  cluster.world.run(4000);
  stage.isOver = true;
  cluster.world.runUntil(clients);
  ok(refusedCount > 0);
  return [...new Set(large.findings.violations.map(({ invariant }) => invariant))];
}

export const FALSE_ALARMS: Readonly<Record<string, () => void>> = {
  "a node whose join waits may refuse the read of a large value, and a member may not"() {
    same([besideWaitingJoin([]), besideWaitingJoin([0])], [[], ["whole value"]]);
  },

  "a quick write has a second copy if its coordinator crashes, and its deleted key returns"() {
    returnAfter((cluster) => cluster.crash(0));
  },

  "so has a write whose coordinator dies in a disk call, long before the nemesis notices"() {
    returnAfter((cluster) => cluster.machines[0]!.disk.die("the power went"));
  },

  "a process ends once: at its last disk call, and not again when its machine is switched off"() {
    const cluster = new SimCluster("torn", { nodes: 1 }).form();
    const { disk } = cluster.machines[0]!;
    const diedMs = cluster.nowMs;
    disk.crashAtCall(1);
    throws(() => disk.enter("sync", "wal"), SimCrash);
    cluster.world.run(40);
    cluster.powerLoss(0);
    same(cluster.endsMs, [diedMs]);
  },

  "a forced removal excuses only the removed node, and only from then on"() {
    const cluster = new SimCluster("forced out", { nodes: 4 }).form();
    const troubles = new Troubles(cluster);
    const losses = new DiskLosses(cluster, troubles, new SimOperator(cluster));
    const keepsRunning = Object.assign(new Prng(1), { chance: () => false });
    const beforeMs = cluster.nowMs - 1;
    ok(cluster.world.runUntil(losses.cause("fence", 1, keepsRunning)));
    const excusedAt = (atMs: number) => [0, 1, 2, 3].filter((i) => troubles.wasForcedOut(i, atMs));
    same([excusedAt(beforeMs), excusedAt(cluster.goneMs.get(1))], [[], [1]]);
  },

  "a scan may show such a key only if the process ended during its write"() {
    const exitAt = (atMs: number) => {
      const [story, cluster] = [new Story(), new SimCluster("judged", { nodes: 2 })];
      cluster.endsMs.push(atMs);
      story.put("x", `${A}.1`, KNOWS_X);
      story.delete(`${B}.2`, KNOWS_BOTH, { given: KNOWS_X });
      const scan = { bucket: "b", prefix: "", startMs: 100, endMs: 110, nodes: [0], keys: ["k"] };
      return verdictOn(story, [], undefined, { cluster, scans: [scan] });
    };
    same([exitAt(5), exitAt(15)], [[], ["whole scan"]]);
  },

  "a suspicion that begins and ends within a command is a dispute, and one beside it is none"() {
    const cluster = new SimCluster("disputes", { nodes: 3 }).form();
    const commandOf = (forMs: number) => disputeDuring(cluster, cluster.sleep(forMs));
    cluster.world.run(2000);
    const [before, across] = [commandOf(50), commandOf(4000)];
    cluster.world.run(100);
    cluster.machines[0]!.pause(1000);
    cluster.world.run(3850);
    const after = commandOf(100);
    cluster.world.run(200);
    same([before(), across(), after()], [false, true, false]);
  },

  "a write that has replaced its own first copy has the second dot, although no message shows it"() {
    const readAfter = (dot: string, covered: Seen) => {
      const [story, book] = [new Story(), new DotBook()];
      book.note(`${A}.1`, "x", "merge");
      story.put("x", `${B}.2`, seen({ [A]: 1, [B]: 2 }, 2), { ...via("n2", 0), endMs: 1000 });
      story.put("y", dot, covered, via("n1", 1100));
      story.get([version(dot, "y")], covered, via("n1", 1200));
      return verdictOn(story, [], book);
    };
    same(readAfter(`${A}.3`, seen({ [A]: 3 }, 3)), []);
    same(readAfter(`${B}.3`, seen({ [B]: 3 }, 3)), ["causal history"]);
  },

  "a forced removal gives up a disk when it is issued"() {
    const removedAt = (ms: number) => verdictOn(missingAtSuccessor(), [removal(ms, NONE)]);
    same([removedAt(100), removedAt(200)], [[], ["no step back"]]);
  },

  "the only replica is no quorum after its forced removal"() {
    const missedBy = (node: string, n: number, quorum: number) => {
      const story = new Story({ ...PLAIN, n });
      story.put("y", `${B}.2`, seen({ [B]: 2 }), via("n2", 150, quorum));
      story.get([], NONE, via(node, 200, quorum));
      return verdictOn(story, [removal(100, KNOWS_BOTH)]);
    };
    same(missedBy("n1", 1, 1), []);
    same([missedBy("n2", 1, 1), missedBy("n1", 3, 2)], [["quorum read"], ["quorum read"]]);
  },

  "a context from a removed replica proves nothing about an earlier read"() {
    const losses = [removal(100, KNOWS_BOTH)];
    same(verdictOn(broughtBackFrom("n1"), losses), []);
    same(verdictOn(broughtBackFrom("n2"), losses), ["quorum read", "no step back"]);
  },

  "nor does a context from before the removal, if no other disk had the value then"() {
    const verdictWith = (held: Seen, known: Seen, goOn?: (story: Story) => void) => {
      const story = missingAtSuccessor();
      goOn?.(story);
      story.put("y", `${B}.2`, KNOWS_BOTH, { ...via("n2", 250), given: KNOWS_X });
      const atRemoval = { held: new Map([["b/k", held]]), known: new Map([["b/k", known]]) };
      return verdictOn(story, [{ ...removal(100, KNOWS_BOTH), atRemoval }]);
    };
    const showsAndMisses = (story: Story) => {
      story.get(X, KNOWS_X, via("n2", 180));
      story.get([], NONE, via("n2", 210));
    };
    const broken = ["quorum read", "no step back"];
    same(verdictWith(KNOWS_X, NONE), []);
    same([verdictWith(KNOWS_X, KNOWS_X), verdictWith(NONE, NONE)], [broken, broken]);
    same(verdictWith(KNOWS_X, NONE, showsAndMisses), broken);
  },

  "a write has brought its context back although a later disk loss takes it"() {
    const later = { node: 1, atMs: 20_000, untilMs: 20_000, known: new Map() };
    const losses = [removal(100, KNOWS_BOTH), later];
    same(verdictOn(broughtBackFrom("n1"), losses), []);
    same(verdictOn(broughtBackFrom("n2"), losses), ["no step back"]);
  },

  "only a read shows the second dot of a write that two nodes have coordinated"() {
    const secondDotShows = (value: string) => {
      const [story, book] = [new Story(), new DotBook()];
      book.note(`${A}.1`, "x", "merge");
      story.put("other", "", NONE, { outcome: "info" });
      story.put("x", `${B}.2`, KNOWS_BOTH, { given: NONE });
      story.get([version(`${B}.2`, value)], seen({ [B]: 2 }));
      return verdictOn(story, [], book);
    };
    same([secondDotShows("x"), secondDotShows("other")], [[], ["quorum read"]]);
  },

  "a value may become a tombstone of its dot only with its own timestamp and expiry"() {
    const violationCount = (valueExpiryMs: number, hlc: number, expiresAtMs: number) => {
      const book = new DotBook();
      const actor = actorAt(new Uint8Array(8), 0, 1);
      const value = { ...plainValue(7, Uint8Array.of(65)), expiresAtMs: valueExpiryMs };
      for (const payload of [value, { ...tombstone(hlc), expiresAtMs }])
        book.noteRecord(recordOf({ actor, counter: 7, payload }), "merge");
      return book.violations.length;
    };
    same(violationCount(9, 7, 9), 0);
    same([violationCount(9, 7, 0), violationCount(9, 8, 9)], [1, 1]);
    same([violationCount(0, 7, 9), violationCount(9, 7, 5)], [1, 1]);
  },
};

export const NAMED_SCENES: Scenes = {
  "false alarms": () => {
    for (const scene of Object.values(FALSE_ALARMS)) scene();
    return "";
  },
};
