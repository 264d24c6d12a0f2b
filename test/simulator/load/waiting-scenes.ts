/** A request that waits does no harm: it never begins after its caller has given up, and holds nothing unused. */
import { deepStrictEqual as same, ok } from "node:assert";
import { HutchError } from "../../../src/base/errors.ts";
import { FairSemaphore } from "../../../src/base/concurrency/fair-semaphore.ts";
import { batchItem, batchRequest } from "../../../src/client/wire/request-batch.ts";
import { FLOOD_REFUSALS, HELD_MAX, HeldRefusals } from "../../../src/http/gate/held-refusals.ts";
import { ManualClock } from "../../harness/fakes/manual-clock.ts";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";

const times = (count: number, make) => Array.from({ length: count }, (_, at) => make(at));
const JSON_TYPE = { "Content-Type": "application/json" };
const CHANGE = { method: "PATCH", body: '{"add":["a"]}', headers: JSON_TYPE };
const post = (path: string, body) => ({
  path,
  method: "POST",
  body: JSON.stringify(body),
  headers: JSON_TYPE,
});
const coalesced = (key: string, headers = {}) =>
  batchRequest([
    batchItem({ ...CHANGE, path: `/v1/kv/demo/${key}` }, { ...JSON_TYPE, ...headers }),
  ]);

/** Each interface's write of one key. All of them may be heavy. */
const WRITES = {
  patch: (key) => ({ ...CHANGE, path: `/v1/kv/demo/${key}` }),
  coalesced,
  upload: (key) => ({
    method: "PUT",
    path: `/unstorage/demo/${key}`,
    body: "x".repeat(900_000),
    headers: { "Content-Length": "900000" },
  }),
  batch: (key) => post("/v1/batch", { ops: [{ op: "put", bucket: "demo", key, value: "v" }] }),
  redis: (key) => post("/redis/demo", ["SADD", key, "a"]),
  import: (key) => post("/v1/import/demo", [{ key, value: "v" }]),
};

/** A node whose writes are held up until `statusAfterwards`. */
function stalledNode() {
  const cluster = ScriptedCluster.ordinary(3);
  const { writes } = cluster.nodes[0].clients.keys;
  const [write, { promise, resolve }] = [writes.write.bind(writes), Promise.withResolvers<void>()];
  writes.write = (...args) => void promise.then(() => write(...args));
  const send = ({ path, ...init }, more = {}) => cluster.sim.send(0, path, { ...init, ...more });
  const gauge = (name: string) =>
    Number(
      new RegExp(`^hutch_${name} (\\d+)`, "m").exec(cluster.sim.request(0, "/metrics").text)[1],
    );
  const statusAfterwards = (key: string) => {
    resolve();
    cluster.pass(500);
    return cluster.sim.request(0, `/v1/kv/demo/${key}`).status;
  };
  return { cluster, send, gauge, statusAfterwards };
}

const RECORDS = times(200, (at) => ({ key: `k${at}`, value: "v" }));
const LONG_BATCH = post("/v1/batch", {
  ops: RECORDS.map((record) => ({ ...record, op: "put", bucket: "demo" })),
});

/** The statuses of the first and the last key of `RECORDS`, if the client leaves while the first writes are stalled. */
function statusesAfterClose(request, stalledMs: number | "past the timeout") {
  const { cluster, send, statusAfterwards } = stalledNode();
  const controller = new AbortController();
  void send(request, { signal: controller.signal });
  cluster.pass(
    stalledMs === "past the timeout" ? cluster.sim.config.requestTimeoutMs + 1 : stalledMs,
  );
  controller.abort();
  return [statusAfterwards("k0"), statusAfterwards("k199")];
}

const CROWDS = {
  "CPU time": (write) => times(12, (at) => write(`k${at}`)),
  "a slot": () => times(140, (at) => ({ method: "DELETE", path: `/v1/kv/demo/k${at}` })),
};

/** @param isAborted otherwise the write has to give up by itself */
function expectGivenUp(crowd, write, isAborted: boolean) {
  const { cluster, send, statusAfterwards } = stalledNode();
  const controller = new AbortController();
  for (const each of crowd) void send(each);
  cluster.pass(5);
  let answer;
  void send(write, { signal: controller.signal }).then((heard) => (answer = heard));
  cluster.pass(5);
  same(answer, undefined);
  if (isAborted) controller.abort();
  cluster.pass(20);
  ok(answer?.text.includes('"overloaded"'), `${write.path} still waits`);
  same(statusAfterwards("late"), 404);
}

function semaphore() {
  const clock = new ManualClock();
  const [granted, refused, permits] = [[], [], { left: 0 }];
  const queue = new FairSemaphore(clock, {
    weightOf: ({ weight }) => weight,
    hasRoomFor: ({ weight }) => weight <= permits.left,
    grant: ({ name, weight }) => void (granted.push(name), (permits.left -= weight)),
  });
  const wait = (token: string, name: string, weight: number, patience = {}) =>
    queue.wait(token, name, {
      name,
      weight,
      bytes: 1,
      deadlineMs: Infinity,
      refuse: () => refused.push(name),
      ...patience,
    });
  const release = (count: number) => ((permits.left += count), queue.serve());
  return { clock, queue, granted, refused, wait, release };
}

export const WAITING_SCENES = {
  "tokens get equal weight, and so do the lanes of a token"() {
    const { granted, wait, release } = semaphore();
    times(300, () => [wait("a", "dear", 10), wait("a", "cheap", 1), wait("b", "other", 2)]);
    release(400);
    for (const [name, weight, share] of [
      ["dear", 10, 100],
      ["cheap", 1, 100],
      ["other", 2, 200],
    ] as const)
      ok(Math.abs(weight * granted.filter((each) => each === name).length - share) <= 10, name);
  },
  "small claims that keep coming do not starve a large one"() {
    const { granted, wait, release } = semaphore();
    wait("", "large", 20);
    times(45, (at) => [wait("", `small ${at}`, 1), release(1)]);
    ok(granted.includes("large"));
  },
  "neither a late timer nor a shared signal lets a claim through"() {
    const { clock, queue, granted, refused, wait, release } = semaphore();
    const controller = new AbortController();
    wait("", "a", 5, { signal: controller.signal });
    wait("", "a", 1, { signal: controller.signal });
    release(1);
    controller.abort();
    wait("", "b", 2, { deadlineMs: clock.monoMs() + 10 });
    clock.after(5, () => release(1));
    clock.leap(20);
    same([granted, refused, queue.waitingCount, queue.waitingBytes], [[], ["a", "a", "b"], 0, 0]);
  },
  ...Object.fromEntries(
    Object.entries(CROWDS).map(([wanted, crowdOf]) => [
      `a write that waits for ${wanted} ends with its caller's abort or timeout, on every interface`,
      () => {
        for (const write of Object.values(WRITES)) {
          const late = write("late");
          expectGivenUp(crowdOf(write), late, true);
          const headers = { ...late.headers, "X-Timeout": "20ms" };
          if (write !== WRITES.import) expectGivenUp(crowdOf(write), { ...late, headers }, false);
        }
        expectGivenUp(crowdOf(coalesced), coalesced("late", { "X-Patience": "20" }), false);
      },
    ]),
  ),
  "an import begins no further write after its client has left"() {
    same(statusesAfterClose(post("/v1/import/demo", RECORDS), 50), [200, 404]);
  },
  "a batch goes on after its client has left, but only within the request timeout"() {
    same(statusesAfterClose(LONG_BATCH, 50), [200, 200]);
    same(statusesAfterClose(LONG_BATCH, "past the timeout"), [200, 404]);
  },
  "a batch whose client stays has no deadline"() {
    const { cluster, send, statusAfterwards } = stalledNode();
    void send(LONG_BATCH);
    cluster.pass(cluster.sim.config.requestTimeoutMs + 1);
    same(statusAfterwards("k199"), 200);
  },
  "a batch that has waited for admission begins no further write after its client has left"() {
    const cluster = ScriptedCluster.ordinary(3);
    const { keys } = cluster.nodes[0].clients;
    const [write, crowd] = [keys.write.bind(keys), Promise.withResolvers<void>()];
    const controller = new AbortController();
    keys.write = (bucket, ...rest) => {
      if (bucket === "demo") controller.abort();
      return crowd.promise.then(() => write(bucket, ...rest));
    };
    times(140, (at) => cluster.sim.send(0, `/v1/kv/crowd/k${at}`, { method: "DELETE" }));
    cluster.pass(5);
    const { path, ...init } = LONG_BATCH;
    void cluster.sim.send(0, path, { ...init, signal: controller.signal });
    cluster.pass(5);
    ok(!controller.signal.aborted, "the batch has not waited");
    crowd.resolve();
    cluster.pass(500);
    const statusOf = (key: string) => cluster.sim.request(0, `/v1/kv/demo/${key}`).status;
    same([statusOf("k0"), statusOf("k199")], [200, 404]);
  },
  "an import repeats no write after its client has left"() {
    const cluster = ScriptedCluster.ordinary(3);
    const controller = new AbortController();
    let attemptCount = 0;
    cluster.nodes[0].clients.keys.write = async () => {
      if (++attemptCount === 2) controller.abort();
      throw new HutchError("write-indeterminate", "Cannot reach write quorum");
    };
    const { path, ...init } = WRITES.import("k");
    void cluster.sim.send(0, path, { ...init, signal: controller.signal });
    cluster.pass(50);
    same(attemptCount, 2);
  },
  "a restore that waits for a slot ends with its client, and does not count as complete"() {
    const source = ScriptedCluster.ordinary(3);
    source.nodes[0].put("late", "v".repeat(20_000));
    const body = source.sim.request(0, "/v1/export/demo").text;
    const { cluster, send, statusAfterwards } = stalledNode();
    const records = times(100, (at) => ({ key: `k${at}`, value: "v" }));
    times(4, (at) => send(post(`/v1/import/b${at}`, records)));
    cluster.pass(50);
    const events: string[] = [];
    cluster.nodes[0].clients.backups.complete = async () => void events.push("complete");
    const controller = new AbortController();
    const restore = {
      path: "/v1/restore/demo?from=1&until=2&last=1&mode=exact",
      method: "POST",
      body,
    };
    void send(restore, { signal: controller.signal }).then(() => events.push("ended"));
    cluster.pass(50);
    same(events, []);
    controller.abort();
    cluster.pass(20);
    events.push("free");
    same([statusAfterwards("late"), events], [404, ["ended", "free"]]);
    cluster.run(send(restore));
    same([statusAfterwards("late"), events.at(-1)], [200, "complete"]);
  },
  "a clear stops waiting for memory with its caller's abort or timeout"() {
    const { cluster, send, gauge } = stalledNode();
    const controller = new AbortController();
    cluster.nodes[0].clients.listing.memory.tryTake(2 ** 40);
    const clear = { path: "/unstorage/demo/:", method: "DELETE" };
    void send(clear, { signal: controller.signal });
    void send(clear, { headers: { "X-Timeout": "200ms" } });
    cluster.pass(50);
    same(gauge("scans_waiting"), 2);
    controller.abort();
    same(gauge("scans_waiting"), 1);
    cluster.pass(150);
    same(gauge("scans_waiting"), 0);
  },
  "a listing stops waiting for memory with its caller's abort or timeout"() {
    const { cluster, send, gauge } = stalledNode();
    const controller = new AbortController();
    cluster.nodes[0].clients.listing.memory.tryTake(2 ** 40);
    void send({ path: "/v1/kv/a", signal: controller.signal });
    void send({ path: "/v1/kv/b", headers: { "X-Timeout": "200ms" } });
    cluster.pass(50);
    same(gauge("scans_waiting"), 2);
    controller.abort();
    cluster.pass(150);
    same(gauge("scans_waiting"), 0);
  },
  "bodies that are still arriving hold no CPU budget"() {
    for (const write of [WRITES.upload, WRITES.patch, WRITES.batch, WRITES.redis, WRITES.import]) {
      const cluster = ScriptedCluster.ordinary(3);
      const { path, ...init } = write("k");
      const headers = { ...init.headers, "Content-Length": "900000" };
      times(40, () => cluster.sim.send(0, path, { ...init, headers, body: new ReadableStream() }));
      cluster.pass(50);
      const startMs = cluster.sim.nowMs;
      ok(cluster.sim.request(0, path, init).status < 300);
      ok(cluster.sim.nowMs - startMs < 200, `${path} took ${cluster.sim.nowMs - startMs} ms`);
    }
  },
  "refusals are held only during a flood, within their deadline, and in bounded memory"() {
    const clock = new ManualClock();
    const held = new HeldRefusals(clock);
    const refuse = (count: number, { bytes = 0, deadlineMs = Infinity } = {}) =>
      times(count, () => held.hold(bytes, deadlineMs));
    for (const admittedCount of [FLOOD_REFUSALS, 1]) {
      refuse(2 * FLOOD_REFUSALS);
      same(held.count, 0);
      held.admittedCount = admittedCount;
      clock.advance(1000);
    }
    refuse(3, { bytes: HELD_MAX.bytes / 2, deadlineMs: clock.monoMs() + 50 });
    same(held.count, 2);
    clock.advance(50);
    same(held.count, 0);
    refuse(HELD_MAX.refusals + 1);
    clock.advance(470);
    same(held.count, HELD_MAX.refusals);
    clock.advance(1030);
    same(held.count, 0);
    clock.advance(1000);
    refuse(1);
    same(held.count, 0);
  },
};
