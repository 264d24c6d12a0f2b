/** Many callers of expensive requests have only a little work in flight (docs/internals/decisions/load.md#heavy-calls). */
import { deepStrictEqual as same, match, ok } from "node:assert";
import { EMPTY_BYTES } from "../../../src/base/bytes.ts";
import { Turns } from "../../../src/base/concurrency/turns.ts";
import { READING_EXPORTS_MAX } from "../../../src/cluster/whole-buckets/listing/export-turn.ts";
import { Admission } from "../../../src/http/gate/admission.ts";
import { HEAVY_WAITING_MAX } from "../../../src/http/gate/heavy-calls.ts";
import { ManualClock } from "../../harness/fakes/manual-clock.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";
import { WAITING_SCENES } from "./waiting-scenes.ts";
import type { Scenes } from "../../planted/scenes.ts";

const times = (count: number, make) => Array.from({ length: count }, (_, at) => make(at));

function heavyCalls() {
  const clock = new ManualClock();
  const { heavy } = new Admission(clock);
  const [running, refused] = [[], []];
  const enter = (bucket: string, count: number, costMs: number, patienceMs = Infinity) =>
    times(
      count,
      (at) =>
        heavy.enter({
          lane: heavy.laneOf("list", "", bucket),
          ...{ costMs, deadlineMs: clock.monoMs() + patienceMs, signal: undefined, bytes: 0 },
          begin: (end) => running.push({ bucket, at, end: () => end(costMs) }),
          refuse: () => refused.push(at),
        }) || refused.push(at),
    );
  return { clock, running, refused, enter };
}

/** Counts the calls of a method that are in flight. */
function gauge(object, method: string) {
  const [inner, calls] = [object[method].bind(object), { now: 0, most: 0 }];
  object[method] = (...args) => {
    calls.most = Math.max(calls.most, ++calls.now);
    return inner(...args).finally(() => calls.now--);
  };
  return calls;
}

/** Keys under `ann/` are in nearly all of 256 partitions, so prefix filters spare a listing no seeks. */
function withCostlyListings(): ScriptedCluster {
  const cluster = ScriptedCluster.ordinary(3, { flags: { partitions: "256" } });
  const put = (at: number) => cluster.sim.send(0, `/v1/kv/demo/ann/${at}`, { method: "PUT" });
  for (let round = 0; round < 10; round++)
    cluster.run(Promise.all(times(100, (at) => put(100 * round + at))));
  return cluster;
}

export const CROWD_SCENES = {
  "a dearer lane gets no more calls, and each keeps its order"() {
    const { running, enter } = heavyCalls();
    enter("dear", 100, 8);
    enter("cheap", 1000, 1);
    enter("rival", 1000, 2);
    const ended = { dear: [], cheap: [], rival: [] };
    for (let count = 0; count < 200; count++) {
      ok(running.length <= 10);
      const { bucket, at, end } = running.shift();
      ended[bucket].push(at);
      end();
    }
    for (const order of Object.values(ended)) same(order, times(order.length, Number));
    ok(ended.cheap.length >= ended.rival.length && ended.rival.length >= ended.dear.length);
    ok(ended.dear.length >= 10);
  },
  "an idle node takes more calls, and a full or late queue refuses"() {
    const { clock, running, refused, enter } = heavyCalls();
    enter("slow", HEAVY_WAITING_MAX.calls + 2, 8, 900);
    same([running.length, refused.length], [1, 1]);
    clock.advance(900);
    same([running.length, refused.length], [16, HEAVY_WAITING_MAX.calls + 2 - 16]);
  },
  "cheap requests keep their slots while the turns are long"() {
    const clock = new ManualClock();
    const admission = new Admission(clock);
    const generation = admission.load.begin(40);
    times(5, () => clock.leap(100));
    admission.load.end(20, generation);
    ok(admission.load.limit < 128 && admission.isOpen);
  },
  async "long tasks share one slice of a turn, by bucket"() {
    let [nowMs, turnCount] = [0, 0];
    const sleep = () =>
      new Promise<void>((resolve) => setImmediate(() => resolve(void turnCount++)));
    const turns = Turns.of({ monoMs: () => nowMs, sleep });
    const task = async (bucket: string) => {
      const slice = turns.begin(bucket);
      await slice.next();
      for (let step = 0; step < 20; step++) {
        nowMs += 0.25;
        if (slice.add(100_000)) await slice.next();
      }
      return nowMs;
    };
    const endsMs = await Promise.all([...times(20, () => task("loud")), task("quiet")]);
    ok(nowMs / turnCount <= 1, `${nowMs} ms in ${turnCount} turns`);
    ok(endsMs.at(-1) <= 12, `the quiet task ended after ${endsMs.at(-1)} ms`);
  },
  "a crowd of listings waits, shows in the metric, and gets the advice to group"() {
    const cluster = withCostlyListings();
    const { sim, nodes } = cluster;
    const pages = gauge(nodes[0].clients.listings, "list");
    const crowd = () =>
      Promise.all(times(100, () => sim.send(0, "/v1/kv/demo?prefix=ann/&limit=1")));
    for (let round = 0; round < 13; round++)
      ok(cluster.run(crowd()).every(({ text }) => JSON.parse(text).keys.length === 1));
    ok(pages.most > 0 && pages.most <= 26, `${pages.most} pages at once`);
    match(
      sim.request(0, "/metrics").text,
      /hutch_heavy_call_seconds_total\{bucket="demo",kind="list"\} 6/,
    );
    match(sim.request(1, "/v1/cluster/findings").text, /listings-want-group.*demo:grouped/);
  },
  "a burst waits beyond the default timeout, but not beyond its own"() {
    const cluster = withCostlyListings();
    cluster.intercept = () => 400;
    const statusesOf = (headers) => {
      const init = { method: "POST", body: '["KEYS","ann/none*"]', headers };
      const answers = cluster.run(
        Promise.all(times(150, () => cluster.sim.send(0, "/redis/demo", init))),
      );
      return [...new Set(answers.map(({ status }) => status))].sort();
    };
    same(statusesOf({}), [200]);
    same(statusesOf({ "X-Timeout": "2s" }), [200, 503]);
  },
  "a command on a large value has its cost on a node that forwards it"() {
    const { sim, nodes } = ScriptedCluster.ordinary(3);
    const body = (value: string) => JSON.stringify(["RPUSH", "list", value]);
    for (const [bucket, properties] of Object.entries({
      plain: { strong: false },
      strong: { strong: true },
      cached: { cache: { bytesMax: 1 << 24 } },
    })) {
      same(
        sim.request(0, `/v1/buckets/${bucket}`, {
          method: "PATCH",
          body: JSON.stringify(properties),
        }).status,
        200,
      );
      sim.world.run(2000);
      for (const { index } of nodes) {
        sim.request(index, `/redis/${bucket}`, {
          method: "POST",
          body: body(index === 0 ? "x".repeat(80_000) : "x"),
        });
        match(
          sim.request(index, "/metrics").text,
          new RegExp(`heavy_call_seconds_total.bucket="${bucket}"`),
        );
      }
    }
  },
  "a coordinator turns a large rewrite back before it runs the command"() {
    const cluster = ScriptedCluster.ordinary(4);
    const [coordinator, , , outsider] = cluster.walk("k");
    coordinator.put("k", "x".repeat(5000));
    const { replica } = coordinator.local.data;
    const [mint, minted] = [replica.mint.bind(replica), []];
    replica.mint = (...args) => (minted.push(args[1].contentType), mint(...args));
    const init = { method: "POST", body: JSON.stringify(["APPEND", "k", "x"]) };
    const { text } = cluster.sim.request(outsider.index, "/redis/demo", init);
    same([JSON.parse(text), minted], [{ result: 5001 }, [""]]);
  },
  "imports share their writes"() {
    const cluster = ScriptedCluster.ordinary(3);
    const writes = gauge(cluster.nodes[0].clients.keys, "write");
    const body = times(200, (at) => `{"key":"k${at}","value":"v"}`).join("\n");
    const sent = times(5, (at) =>
      cluster.sim.send(0, `/v1/import/b${at}`, { method: "POST", body }),
    );
    ok(cluster.run(Promise.all(sent)).every(({ text }) => JSON.parse(text).imported === 200));
    same(writes.most, 96);
  },
  "exports take turns, and one that is not read gives way"() {
    const cluster = ScriptedCluster.ordinary(3);
    const [node] = cluster.nodes;
    node.put("a", "v");
    let begun = 0;
    const exports = times(6, () =>
      node.clients.listings.export("demo", EMPTY_BYTES)[Symbol.asyncIterator](),
    );
    for (const keys of exports) void keys.next().then(() => begun++);
    cluster.pass(45);
    same(begun, READING_EXPORTS_MAX);
    cluster.pass(300);
    same(begun, 6);
    ok(cluster.run(Promise.all(exports.map((keys) => keys.next()))).every(({ done }) => done));
  },
  "an export stops waiting when its client leaves, and does not look complete"() {
    const cluster = ScriptedCluster.ordinary(3);
    const [node] = cluster.nodes;
    node.put("a", "v");
    const begin = (signal?) =>
      node.clients.listings
        .export("demo", EMPTY_BYTES, false, signal)
        [Symbol.asyncIterator]()
        .next();
    const reading = times(READING_EXPORTS_MAX, () => begin());
    const client = new AbortController();
    const waiting = begin(client.signal).catch(({ code }) => code);
    client.abort();
    same(cluster.run(waiting), "overloaded");
    ok(cluster.run(Promise.all(reading)).every(({ done }) => !done));
  },
  ...WAITING_SCENES,
};

export async function runCrowds(): Promise<string> {
  for (const scene of Object.values(CROWD_SCENES)) await scene();
  return "";
}

export const NAMED_SCENES: Scenes = {
  crowds: () => runCrowds(),
};
