/** Restores, imports and deletions by pages: one scene for each rule, and a run with random faults and a join. */
import { deepStrictEqual as same, ok } from "node:assert";
import { EMPTY_BYTES, utf8 } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import { PAGE_QUESTION, PAGE_READ } from "../../../src/cluster/keys/replicated/page-answers.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import {
  type Fault,
  ScriptedCluster,
  type ScriptedNode,
  type Sent,
} from "../../support/scripted-cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const ATTEMPTS_MAX = 100;
const keysOf = (length: number): string[] => Array.from({ length }, (_, i) => `k${i}`);

function lineOf(key: string): string {
  const entry = { actor: "aa".repeat(12), counterMax: 5, values: [{ counter: 5, value: key }] };
  return `${JSON.stringify({ key, record: { v: 1, entries: [entry] } })}\n`;
}

function loading(way: string, keys: readonly string[]): [string, RequestInit] {
  const headers = { "Content-Type": "application/x-ndjson" };
  const path = `/v1/${way}/demo${way === "restore" ? "?from=1&until=1" : ""}`;
  return [path, { method: "POST", headers, body: keys.map(lineOf).join("") }];
}

const load = ({ cluster, index }: ScriptedNode, keys = ["k"], way = "restore") =>
  JSON.parse(cluster.sim.request(index, ...loading(way, keys)).text);

function deleteAll({ cluster, clients }: ScriptedNode, meanwhile?: () => void) {
  cluster.run(clients.deletions.begin("demo", EMPTY_BYTES));
  meanwhile?.();
  const job = () => clients.deletions.all().at(-1)!;
  cluster.until("the job ends", () => job().state !== "running");
  const { state, deletedCount, keptCount } = job();
  return [state, deletedCount, keptCount];
}

const isMerge = ({ request }: Sent): boolean =>
  request.kind === "merge" ||
  (request.kind === "page" && PAGE_QUESTION.decode(request.body).kind === "merge");

const onMerges =
  (fault: Fault, ...targets: ScriptedNode[]) =>
  (sent: Sent) =>
    isMerge(sent) && targets.includes(sent.to) ? fault : undefined;

/** Each gets the three replicas of the key `k`, and a node that is none. */
export const PAGE_SCENES: Record<
  string,
  (cluster: ScriptedCluster, ...nodes: ScriptedNode[]) => void
> = {
  "many keys share few messages"(cluster, a) {
    const keys = keysOf(600);
    same(load(a, keys.slice(0, 300)).counts.restored, 300);
    same(load(a, keys.slice(300), "import").imported, 300);
    const copies = () => keys.map((key) => cluster.nodes.flatMap((node) => node.stored(key)));
    same(
      copies(),
      keys.map((key) => [key, key, key]),
    );
    same(deleteAll(a), ["done", 600, 0]);
    same(
      copies(),
      keys.map(() => ["-", "-", "-"]),
    );
    same(cluster.countSent("read") + cluster.countSent("merge"), 0);
    ok(cluster.countSent("page") < 300 && cluster.countSent("floors") < 20);
  },
  "a stale replica does not decide a read"(cluster, a, b) {
    cluster.intercept = onMerges("lost", b);
    a.delete("k");
    same(load(b).counts.deleted, 1);
  },
  "only a serving replica proves an absence"(cluster, a, b, c, outsider) {
    const body = PAGE_QUESTION.encode({ kind: "read", keys: [cluster.address("k").internalKey] });
    const bytesAt = (node: ScriptedNode) =>
      PAGE_READ.decode(node.ask({ kind: "page", body }, a).body)[0]?.record.length;
    c.beginSyncing();
    same([b, c, outsider].map(bytesAt), [0, undefined, undefined]);
  },
  "the floor of one replica is enough"(cluster, a, b) {
    cluster.run(
      b.local.buckets.floors.merge([["demo", { ownHlc: 9, foreignHlc: 0, baselineHlc: 0 }]]),
    );
    same(load(a).counts.maybeDeleted, 1);
  },
  "a minority does not acknowledge a merge"(cluster, a, b, c) {
    cluster.intercept = onMerges("lost", b, c);
    same(load(a).counts.restored, 0);
  },
  "a stalled replica delays only the first page"(cluster, a, b) {
    cluster.intercept = onMerges("lost", b);
    same(load(a).counts.restored, 1);
    const startMs = cluster.nowMs;
    same(load(a, keysOf(50)).counts.restored, 50);
    ok(cluster.nowMs - startMs < 500);
  },
  "a replica that misses a tombstone gets a hint"(cluster, a, b) {
    a.put("k", "old", { level: "ALL" });
    cluster.intercept = onMerges("refused", b);
    same(deleteAll(a), ["done", 1, 0]);
    same(a.hinted("k"), ["-"]);
  },
  "a write between the read and the tombstone stays alone"(cluster, a, _b, _c, outsider) {
    a.put("k", "old", { level: "ALL" });
    cluster.intercept = onMerges(200, a);
    const write = () => {
      cluster.pass(100);
      a.put("k", "new");
    };
    same(deleteAll(outsider, write), ["done", 0, 1]);
    same(a.values("k", { level: "ALL" }), ["new"]);
  },
  "repeated deletions do not grow a version vector"(_cluster, a) {
    for (let round = 0; round < 3; round++) {
      a.put("k", "v", { level: "ALL" });
      same(deleteAll(a), ["done", 1, 0]);
    }
    same(a.recordOf("k").length, 2);
  },
  "an export joins the records whose digests differ, also after a source has failed"(cluster, a) {
    const keys = keysOf(300).sort();
    const long = (text: string): string => text.padEnd(8000);
    cluster.run(Promise.all(keys.map((key) => a.begin.put(key, long("old"), { level: "ALL" }))));
    const exported = () =>
      cluster
        .run(Array.fromAsync(a.clients.listings.export("demo", EMPTY_BYTES)))
        .map(({ record }) =>
          JSON.stringify(record)
            .match(/old|new/g)!
            .join(),
        );
    let digestCount = 0;
    cluster.tamper = (reply) => {
      if (reply.kind === "scan")
        digestCount += reply.entries.filter(({ record }) => record[0] === 0).length;
      return reply;
    };
    same(
      exported(),
      keys.map(() => "old"),
    );
    ok(digestCount > 100);
    cluster.intercept = onMerges("lost", a);
    const missed = [...keys.slice(-30), ...keysOf(9).map((key) => `z${key}`)].filter(
      (key) => cluster.walk(key)[0] !== a,
    );
    for (const key of missed) cluster.walk(key)[0]!.put(key, long("new"));
    const wanted = [...new Set([...keys, ...missed])].map((key) =>
      missed.includes(key) ? "new" : "old",
    );
    same(exported(), wanted);
    for (const failing of cluster.nodes) {
      cluster.intercept = (sent) =>
        sent.request.kind === "range" && sent.request.reader !== "" && sent.to === failing
          ? "cut"
          : onMerges("lost", a)(sent);
      same(exported(), wanted);
    }
  },
  "only its own reader resumes a scan, and only for five seconds"(cluster, a, b) {
    const keys = keysOf(20)
      .filter((key) => cluster.walk(key).indexOf(a) < 3)
      .sort();
    const held = a.local.view.held(3).reduce((bits, partition) => bits | (1 << partition), 0);
    const putAll = (value: string) => keys.forEach((key) => a.put(key, value, { level: "ALL" }));
    const valueAt = (reader: string, at: number): string => {
      const range = {
        lower: utf8(at === 0 ? "" : `${keys[at - 1]}\0`),
        upper: EMPTY_BYTES,
        isReverse: false,
      };
      const page = {
        bucket: "demo",
        partitions: Uint8Array.of(held, held >> 8),
        keysMax: 1,
        bytesMax: 1000,
      };
      const [{ key, record }] = a.ask(
        {
          kind: "range",
          content: "records",
          reader,
          expiredByMs: 0,
          digested: EMPTY_BYTES,
          ...range,
          ...page,
        },
        b,
      ).entries;
      same(Buffer.from(key).toString(), keys[at]);
      return Buffer.from(record.subarray(-3)).toString();
    };
    putAll("old");
    for (const reader of ["first", "repeating"]) same(valueAt(reader, 0), "old");
    putAll("new");
    same(
      [valueAt("second", 1), valueAt("first", 1), valueAt("repeating", 0)],
      ["new", "old", "new"],
    );
    cluster.pass(5000);
    same(valueAt("first", 2), "new");
  },
};

export function playPageScene(name: string): void {
  const cluster = new ScriptedCluster(4);
  PAGE_SCENES[name]!(cluster, ...cluster.walk("k"));
  same(cluster.sim.failures, []);
}

/** Throws if a key is wrong after its load or its deletion, during each of which a node joins and another one fails. */
export function runPagesWithFaults(seed: number): void {
  const prng = new Prng(`pages/${seed}`);
  const cluster = new SimCluster(`pages/${seed}`, { nodes: 3, flags: { partitions: "16" } }).form();
  const ask = (path: string, init: RequestInit = {}) => {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const heard = cluster.request(0, path, init);
      if (heard.status < 500 && !heard.text.includes('"errors":[{')) return heard;
      cluster.world.run(500);
    }
    throw cluster.broken(`no response to ${path}`);
  };
  const withFaults = (work: () => void): void => {
    cluster.add();
    cluster.waitFor(
      "the layout changes",
      () => cluster.clusterOf(0).view.planned.size === cluster.present.length,
      60_000,
    );
    const victim = 1 + prng.below(2);
    const fault = prng.pick(["crash", "powerLoss", "cut"] as const);
    cluster.after(prng.below(40), () =>
      fault === "cut" ? cluster.cutOff([victim]) : cluster[fault](victim),
    );
    work();
    cluster.world.run(40 + prng.below(3000));
    if (fault === "cut") cluster.heal();
    else cluster.restart(victim);
    cluster.quiesce();
  };
  const expectKeys = (wanted: readonly string[]): void => {
    const { keys } = JSON.parse(ask("/v1/kv/demo?limit=1000").text);
    same(
      keys.map(({ key, siblings }) => `${key} ${siblings}`),
      wanted.toSorted().map((key) => `${key} 1`),
    );
  };
  const body = JSON.stringify({ conflicts: prng.pick(["siblings", "lww"]) });
  ask("/v1/buckets/demo", { method: "PUT", body, headers: { "Content-Type": "application/json" } });
  const keys = keysOf(500);
  withFaults(() => ask(...loading(prng.pick(["restore", "import"]), keys)));
  expectKeys(keys);
  let job = "";
  withFaults(() => {
    job = ask("/v1/deletions/demo?all=1", { method: "POST" }).headers.get("Location")!;
    ask("/v1/kv/demo/later", { method: "PUT", body: "v" });
  });
  cluster.waitFor("the job is done", () => ask(job).text.includes('"done"'), 120_000);
  expectKeys(["later"]);
  same(cluster.failures, []);
}

export function runPages(seed: number): string {
  Object.keys(PAGE_SCENES).forEach(playPageScene);
  runPagesWithFaults(seed);
  return "";
}

export const NAMED_SCENES: Scenes = {
  pages: (seed) => runPages(seed),
};
