/** A key whose newest sibling is deleted or has expired is absent for Redis, while REST still has the older values. */
import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import type { Sibling } from "../../src/quorum/operation.ts";
import { visibleOf } from "../../src/redis/values/stored-entry.ts";
import { ScriptedCluster, type ScriptedNode, every } from "../support/scripted-cluster.ts";
import { SimRedis } from "../support/sim-redis.ts";

function scripted(options = {}) {
  const cluster = ScriptedCluster.ordinary(3, options);
  const { sim } = cluster;
  const [first, second, third] = cluster.walk("k");
  const send = ({ index }: ScriptedNode, ...words: string[]) =>
    sim.send(index, "/redis/demo", { method: "POST", body: JSON.stringify(words) });
  const runAt = (node: ScriptedNode, ...words: string[]) => {
    const { result, error } = JSON.parse(cluster.run(send(node, ...words)).text);
    return error ?? result;
  };
  const run = (...words: string[]) => runAt(third, ...words);
  const stored = () => third.values("k", { level: "ALL" });
  /** Leaves a value, and a later dead sibling that has not seen it. */
  const hide = (by = "a delete"): void => {
    first.mintAlone("k", "old");
    cluster.pass(5);
    if (by === "a delete") second.mintAlone("k", "", { kind: "delete" });
    else second.mintAlone("k", "brief", { expiry: { kind: "after", ttlMs: 10 } });
    cluster.pass(20);
    expect(stored()).toEqual(["-", "old"]);
  };
  return { cluster, sim, first, second, third, send, runAt, run, stored, hide };
}

test("a deleted key stays absent when a paused coordinator returns with its copy of the write", () => {
  const { cluster, sim, first, third, send, run, stored } = scripted();
  // It has stored the write, and pauses as it sends it.
  cluster.intercept = ({ from, request }) => {
    if (from !== first || request.kind !== "merge") return undefined;
    sim.machines[first.index]!.pause(20_000);
    return "lost";
  };
  expect(cluster.run(send(third, "SET", "k", "v")).status).toBe(200);
  cluster.intercept = undefined;
  cluster.until("it is down", () => !third.local.view.isUp(first.id));
  expect([run("GET", "k"), run("DEL", "k")]).toEqual(["v", 1]);
  cluster.pass(20_000);
  cluster.serving(first);
  expect(stored()).toEqual(["-"]);
  expect(run("GET", "k")).toBeNull();
  expect(sim.request(third.index, "/v1/kv/demo/k").status).toBe(404);
});

const CAUSES = ["a delete", "an expiry"];

test.each(CAUSES)("reads, scans and conditions agree that the key is absent after %s", (by) => {
  const { run, stored, hide } = scripted();
  hide(by);
  expect([run("GET", "k"), run("MGET", "k"), run("EXISTS", "k")]).toEqual([null, [null], 0]);
  expect([run("TYPE", "k"), run("TTL", "k"), run("RANDOMKEY")]).toEqual(["none", -2, null]);
  expect([run("KEYS", "*"), run("DBSIZE")]).toEqual([[], 0]);
  expect([run("SCAN", "0")[1], run("SCAN", "0", "TYPE", "string")[1]]).toEqual([[], []]);
  expect([run("SET", "k", "x", "XX"), run("EXPIRE", "k", "60")]).toEqual([null, 0]);
  expect([run("COPY", "k", "c"), run("RENAME", "k", "c")]).toEqual([0, "ERR no such key"]);
  expect(stored()).toEqual(["-", "old"]);
});

test.each(CAUSES)("each write replaces the siblings that %s hides", (by) => {
  const { run, stored, hide } = scripted();
  for (const [words, reply, after] of [
    [["DEL", "k"], 0, "-"],
    [["EVAL", "return redis.call('UNLINK', KEYS[1])", "1", "k"], 0, "-"],
    [["FLUSHDB"], "OK", "-"],
    [["SET", "k", "new"], "OK", "new"],
    [["SET", "k", "new", "NX"], "OK", "new"],
    [["APPEND", "k", "new"], 3, "new"],
    [["INCR", "k"], 1, "1"],
  ] as const) {
    run("DEL", "k");
    hide(by);
    expect([words, run(...words), stored()]).toEqual([words, reply, [after]]);
  }
});

test("a value that is newer than the delete is read and listed", () => {
  const { cluster, first, second, run, stored } = scripted();
  second.mintAlone("k", "", { kind: "delete" });
  cluster.pass(5);
  first.mintAlone("k", "new");
  expect([stored(), run("GET", "k"), run("KEYS", "*")]).toEqual([["-", "new"], "new", ["k"]]);
});

test.each(CAUSES)("unstorage neither reads nor lists what %s hides, and deletes it", (by) => {
  const { sim, third, stored, hide } = scripted();
  const ask = (path: string, method = "GET") =>
    sim.request(third.index, `/unstorage/demo/${path}`, { method });
  for (const path of ["k", ":"]) {
    third.put("other", "v");
    hide(by);
    expect([ask("k").status, ask("k", "HEAD").status]).toEqual([404, 404]);
    expect(JSON.parse(ask(":").text)).toEqual(["other"]);
    expect([ask(path, "DELETE").status, stored()]).toEqual([204, ["-"]]);
  }
});

test("an expired value hides an older one beyond trimming and gc-delay, and ends a WATCH", () => {
  const flags = {
    redisBuckets: "demo",
    gcDelayMs: "12s",
    hintTtlMs: "3s",
    hintWindowMs: "3s",
    requestTimeoutMaxMs: "2s",
  };
  const { cluster, sim, first, second, third, run, stored } = scripted({ flags });
  const value = "x".repeat(2000);
  first.mintAlone("k", "old");
  cluster.pass(5);
  second.mintAlone("k", value, { expiry: { kind: "after", ttlMs: 1000 } });
  expect([stored(), run("GET", "k")]).toEqual([["old", value], value]);
  const redis = new SimRedis(sim, third.index);
  redis.ask("WATCH k");
  cluster.pass(1100);
  expect(redis.ask("MULTI", "SET k late", "EXEC").at(-1)).toBeNull();
  cluster.pass(60_000);
  expect([third.stored("k"), run("GET", "k")]).toEqual([["-", "old"], null]);
  expect(redis.ask("WATCH k", "MULTI", "SET k new", "EXEC").at(-1)).toEqual(["OK"]);
});

test("an expired sibling between two live ones hides nothing", () => {
  const { cluster, sim, first, second, third, run, stored } = scripted();
  first.mintAlone("k", "old");
  cluster.pass(5);
  second.mintAlone("k", "brief", { expiry: { kind: "after", ttlMs: 10 } });
  cluster.pass(20);
  third.mintAlone("k", "new");
  expect([stored(), run("GET", "k")]).toEqual([["-", "new", "old"], "new"]);
  expect(run("EXPIRE", "k", "60")).toContain("it would drop the siblings");
  expect(JSON.parse(sim.request(0, "/unstorage/demo/:").text)).toEqual(["k"]);
});

test.each([0, 1])(
  "a dead sibling with the expiry %d hides nothing in a linked bucket",
  (expiresAtMs) => {
    const plain = { contentType: "", contentEncoding: "", meta: [], expiresAtMs: 0, dot: "" };
    const siblings: Sibling[] = [
      { ...plain, hlc: 2, expiresAtMs, isDeleted: true, value: utf8("") },
      { ...plain, hlc: 1, isDeleted: false, value: utf8("old") },
    ];
    expect(visibleOf(siblings, { links: [] })).toBeUndefined();
    expect(visibleOf(siblings, { links: ["east"] })?.bytes).toEqual(utf8("old"));
  },
);

test.each(["from its start", "after a step"])(
  "a SET stays visible if its coordinator has missed a delete by a clock that is ahead %s",
  (when) => {
    const { index } = ScriptedCluster.ordinary(3).walk("k")[0]!;
    const offsetMs = when === "from its start" ? 5000 : 0;
    const clocks = [0, 1, 2].map((node) => (node === index ? { offsetMs } : {}));
    const { cluster, sim, first, second, third, run } = scripted({
      clocks,
      flags: { driftMaxMs: "10s" },
    });
    expect(first.index).toBe(index);
    first.clock.step(5000 - offsetMs);
    cluster.pass(1000);
    expect(run("SET", "k", "old")).toBe("OK");
    cluster.pass(1000);
    cluster.intercept = every("merge", "lost", second);
    expect(run("DEL", "k")).toBe(1);
    sim.crash(first.index);
    cluster.pass(100);
    // Its read before the write would find the delete.
    cluster.intercept = ({ from, to, request }) =>
      (from === second && request.kind === "read") || (to === second && request.kind === "merge")
        ? "lost"
        : undefined;
    expect(run("SET", "k", "new")).toBe("OK");
    cluster.intercept = undefined;
    expect([third.stored("k"), run("GET", "k")]).toEqual([["-", "new"], "new"]);
  },
);

test("the refused delete of a replaced coordinator does not hide the commands of the next one", () => {
  const { cluster, first, second, third, send, run, stored } = scripted();
  expect(run("RPUSH", "k", "a")).toBe(1);
  cluster.pass(100);
  // The pop of the last item waits after its read.
  const { replica } = first.local.data;
  const mergeAhead = replica.mergeAhead.bind(replica);
  replica.mergeAhead = (...parts) => mergeAhead(...parts).finally(() => first.clock.sleep(300));
  const popped = send(first, "LPOP", "k");
  cluster.pass(50);
  cluster.intercept = every("merge", "full", first);
  third.local.cluster.aside.set(first.id, { untilMs: Infinity });
  expect(run("RPUSH", "k", "b")).toBe(2);
  expect(cluster.run(popped).status).toBe(504);
  expect([first.stored("k"), second.stored("k")]).toEqual([["-"], [`["a","b"]`]]);
  cluster.intercept = undefined;
  expect([stored().length, run("LRANGE", "k", "0", "-1")]).toEqual([2, ["a", "b"]]);
});
