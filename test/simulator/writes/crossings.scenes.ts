/** Situations between two features that the workloads of `hutch sim` have met, and two that its excuses once hid. */
import { deepStrictEqual as same, ok } from "node:assert";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import { runPlan } from "../../../src/simulator/run.ts";
import { listen } from "../../support/listen.ts";
import {
  changeOf,
  clientOf,
  faultOf,
  planOf,
  stepOf,
} from "../../support/models/arbitrary-plan.ts";
import type { Scenes } from "../../planted/scenes.ts";

const SHORT_GC_DELAY = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  hintWindowMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "7s",
  repairIntervalMs: "1s",
};

/** The job's node is cut off, and the other nodes take a write just before the job, or just after it. */
function deleteBesideUnreachable(cutOffMs: number, offsetMs: number): void {
  const clocks = [{ offsetMs: 0 }, { offsetMs }, { offsetMs }];
  const cluster = new SimCluster("crossings/deletion", { nodes: 3, clocks }).form();
  const keys = Array.from({ length: 12 }, (_, at) => `a${at}`);
  const [earlier, later] = keys.filter((key) => cluster.ownersOf("b", key)[0] !== 0);
  const put = (key: string): void =>
    same(cluster.request(1, `/v1/kv/b/${key}`, { method: "PUT", body: "v" }).status, 204);
  const heal = cluster.cutOff([0]);
  cluster.world.run(cutOffMs);
  put(earlier);
  const { headers } = cluster.request(0, "/v1/deletions/b?prefix=a", { method: "POST" });
  put(later);
  heal();
  const isDone = (): boolean => cluster.request(0, headers.get("Location")).text.includes('"done"');
  cluster.waitFor("the job is done", isDone, 60_000);
  const statuses = [earlier, later].map((key) => cluster.request(1, `/v1/kv/b/${key}`).status);
  same(statuses, [404, 200]);
}

/** The node's questions for the bucket table wait until the returned function is called. */
function holdTableQuestions(cluster: SimCluster, node: number): () => void {
  const { peers } = cluster.clusterOf(node).local;
  const send = peers.send.bind(peers);
  const held: Parameters<typeof send>[] = [];
  peers.send = (...call) => (call[1].kind === "table" ? void held.push(call) : send(...call));
  return () => {
    peers.send = send;
    for (const call of held) send(...call);
  };
}

export const CROSSING_SCENES = {
  "a deletion takes the earlier write of an unreachable clock that is ahead"() {
    for (const cutOffMs of [100, 8000]) deleteBesideUnreachable(cutOffMs, 300);
  },

  "a deletion keeps the later write of an unreachable clock that is behind"() {
    for (const cutOffMs of [100, 8000]) deleteBesideUnreachable(cutOffMs, -300);
  },

  "a deletion whose state a full disk has refused goes on when there is room, or can be cancelled"() {
    for (const state of ["done", "cancelled"]) {
      const cluster = new SimCluster("crossings/full disk", { nodes: 3 }).form();
      for (const key of ["a1", "a2"])
        same(cluster.request(1, `/v1/kv/b/${key}`, { method: "PUT", body: "v" }).status, 204);
      // The job cannot list its keys, so it saves nothing before the disk is full.
      const heal = cluster.cutOff([0]);
      const { headers } = cluster.request(0, "/v1/deletions/b?prefix=a", { method: "POST" });
      const { faults, image } = cluster.machines[0].disk;
      const { quotaBytes } = faults;
      faults.quotaBytes = image.usedBytes();
      heal();
      cluster.world.run(12_000);
      const ask = (method = "GET") => cluster.request(0, headers.get("Location"), { method });
      ok(ask().text.includes('"running"'));
      same(ask("DELETE").status, 503);
      faults.quotaBytes = quotaBytes;
      if (state === "cancelled") same(ask("DELETE").status, 200);
      cluster.waitFor(`the job is ${state}`, () => ask().text.includes(`"${state}"`), 30_000);
      if (state === "done") same(cluster.json(1, "/v1/kv/b").keys, []);
    }
  },

  "a slow recovery point saves no tombstone for a key that is touched between its pages"() {
    for (const bucket of ["plain", "names"]) {
      const ports = () => ({ parameters: { pointPageKeys: 1 } });
      const cluster = new SimCluster("crossings/point", { nodes: 3, ports }).form();
      const call = (method, path, body?, headers = {}) =>
        cluster.request(0, `/v1/${path}`, { method, body, headers });
      const post = (path, json) =>
        call("POST", path, JSON.stringify(json), { "Content-Type": "application/json" }).text;
      call("PUT", "buckets/names", '{"strong":true}');
      const previous = JSON.parse(post("backup", { previous: "" })).marker;
      for (const key of ["a", "b", "c"])
        same(call("PUT", `kv/${bucket}/${key}`, "v", { "X-TTL": "2s" }).status, 204);
      let page = { marker: JSON.parse(post("backup", { previous })).marker, next: "" };
      const saved = [];
      do {
        const text = post(`backup/${bucket}`, { marker: page.marker, after: page.next });
        const [head, ...lines] = text.trim().split("\n");
        page = JSON.parse(head);
        if (saved.push(...lines) !== 1) continue;
        same(call("POST", `touch/${bucket}/c`, undefined, { "X-TTL": "1h" }).status, 204);
        cluster.world.run(3000);
      } while (page.next !== "");
      same(call("GET", `kv/${bucket}/c`).status, 200);
      const { key, record } = JSON.parse(saved[2]);
      same([key, record.entries[0].values[0].value], ["c", "v"]);
    }
  },

  "a new node serves no bucket before it knows its kind"() {
    const cluster = new SimCluster("crossings/new node", { nodes: 3 }).form();
    const kinds = { strong: { strong: true }, cache: { cache: {} }, ttl: { ttl: 3600 } };
    for (const [bucket, properties] of Object.entries(kinds))
      cluster.request(0, `/v1/buckets/${bucket}`, {
        method: "PUT",
        body: JSON.stringify(properties),
      });
    cluster.world.network.disturb({ delayMs: 20 });
    // Without gossip, nothing tells the node that its table differs.
    for (const name of cluster.names) cluster.world.network.filter(name, "n4", "datagrams");
    const late = cluster.add();
    for (let ms = 0; ms < 30_000 && !cluster.isStarted(late); ms++) cluster.world.run(1);
    const resume = holdTableQuestions(cluster, late);
    for (let ms = 0; ms < 3000 && !cluster.clusterOf(late).view.isMember; ms++)
      cluster.world.run(1);
    const writes = [];
    for (let step = 0; step < 30; step++, cluster.world.run(20)) {
      if (step === 10) resume();
      for (const bucket of Object.keys(kinds))
        writes.push(cluster.send(late, `/v1/kv/${bucket}/k${step}`, { method: "PUT", body: "v" }));
    }
    const statuses = cluster.world.runUntil(Promise.all(writes)).map(({ status }) => status);
    same(new Set(statuses), new Set([503, 204]));
    cluster.heal();
    cluster.quiesce();
    const { keys } = cluster.json(0, "/v1/kv/ttl");
    ok(keys.length > 0 && keys.every(({ expiresAt }) => expiresAt !== null));
  },

  "a resumed watch gets the write of an only replica that was cut off for longer than gc-delay"() {
    const cluster = new SimCluster("crossings/resume", { nodes: 3, flags: SHORT_GC_DELAY }).form();
    cluster.request(0, "/v1/buckets/one", { method: "PUT", body: '{"n":1}' });
    cluster.quiesce();
    const key = ["a", "b", "c", "d", "e"].find((one) => cluster.ownersOf("one", one)[0] === 2);
    const watch = (node: number, query: string): { told: string } => {
      const heard = { told: "" };
      void (async () => {
        for await (const text of listen(cluster, node, `/v1/watch/one${query}`)) heard.told += text;
      })();
      return heard;
    };
    const first = watch(0, "");
    cluster.world.run(3000);
    const heal = cluster.cutOff([2]);
    cluster.world.run(4000);
    same(cluster.request(2, `/v1/kv/one/${key}`, { method: "PUT", body: "v" }).status, 204);
    // The node stores a pair of time and sequence number each minute.
    cluster.world.run(70_000);
    const marker = first.told.match(/\d+;[0-9a-f]{16}=\d+/g).at(-1);
    heal();
    cluster.world.run(2000);
    const second = watch(1, `?since=${encodeURIComponent(marker)}`);
    cluster.waitFor("the watcher gets the write", () => second.told.includes(`"${key}"`), 10_000);
  },

  "replicas that restart before the first horizon report a write that is older than gc-delay"() {
    const cluster = new SimCluster("crossings/watch", { nodes: 3, flags: SHORT_GC_DELAY }).form();
    const heal = cluster.cutOff([2]);
    cluster.world.run(5000);
    const init = { method: "PUT", body: "v", headers: { "X-Consistency": "ONE" } };
    same(cluster.request(2, "/v1/kv/b/late", init).status, 204);
    const writtenMs = cluster.machines[2].clock.wallMs();
    cluster.world.run(12_000);
    for (const index of [0, 1]) {
      same(cluster.clusterOf(index).local.time.horizon.reachedMs, 0);
      cluster.crash(index);
      cluster.restart(index);
      cluster.world.run(4000);
      // The feed leaves out the writes before this time.
      ok(cluster.clusterOf(index).local.time.horizon.reachedMsAt(0) < writtenMs);
    }
    let told = "";
    void (async () => {
      for await (const text of listen(cluster, 0, "/v1/watch/b")) told += text;
    })();
    cluster.world.run(5000);
    heal();
    cluster.waitFor("the watcher gets the write", () => told.includes('"late"'), 30_000);
  },

  "a node that leaves shuts down without a disk error"() {
    const cluster = new SimCluster("crossings/leave", { nodes: 4 }).form();
    ok(cluster.world.runUntil(new SimOperator(cluster).leave(3)));
    cluster.waitFor("the node exits", () => !cluster.isUp(3), 30_000);
    same(cluster.failures, []);
  },

  "a lost disk does not excuse a write that it never had"() {
    const fault = (kind, atMs, more = {}) =>
      faultOf({ kind, when: { atMs }, forMs: 1000, ...more });
    const steps = Array.from({ length: 8 }, (_, at) =>
      stepOf({ key: `k${at}`, level: "ONE", afterMs: at === 0 ? 3000 : 1 }),
    );
    const plan = planOf({
      nodes: 3,
      durationMs: 9000,
      clients: [clientOf("c1", steps)],
      faults: [
        fault("isolate", 0, { forMs: 3500 }),
        fault("slow disk", 2900, { delayMs: 400 }),
        fault("power loss", 3100),
      ],
      changes: [changeOf({ kind: "wipe", pauseMs: 7000 })],
    });
    const { story, faults } = runPlan(plan, { words: 0 });
    same([story, faults["wipe"]], ["", 1]);
  },
};

export function runCrossings(): string {
  for (const scene of Object.values(CROSSING_SCENES)) scene();
  return "";
}

export const NAMED_SCENES: Scenes = {
  crossings: () => runCrossings(),
};
