/** What a strong bucket promises, in simulated clusters: through any node, while nodes die, and on a node alone. */
import { describe, expect, test } from "bun:test";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { freshSeeds } from "../support/fresh-seeds.ts";
import { sliced } from "../support/long-run.ts";
import { STRONG_SCENARIOS, strongScenario } from "./rare-situations.scenes.ts";
import { runStrong, runStrongCommands } from "./strong.scenes.ts";
import { runStrongRetries } from "./strong-retries.scenes.ts";

interface Sent {
  readonly method?: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Three nodes, and a strong bucket `s`. */
function strongCluster(seed: string, nodes = 3, flags = {}) {
  const cluster = new SimCluster(seed, { nodes, flags }).form();
  const made = cluster.request(0, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` });
  expect(made.status).toBe(200);
  const send = (node: number, key: string, sent: Sent = {}) =>
    cluster.request(node, `/v1/kv/s/${key}`, sent);
  const put = (node: number, key: string, body: string, headers = {}) =>
    send(node, key, { method: "PUT", body, headers });
  return { cluster, send, put };
}

const NEW = { "If-None-Match": "*" };
const etagOf = ({ headers }: { headers: Headers }) => headers.get("etag")!;
const tokenOf = ({ headers }: { headers: Headers }) => Number(headers.get("x-fencing-token"));

describe("strong keys", () => {
  test("a name that a hundred want at once has one owner, through any node", () => {
    const { cluster } = strongCluster("names");
    for (const name of ["ann", "bob", "eve"]) {
      const all = Array.from({ length: 100 }, (_, i) =>
        cluster.send(i % 3, `/v1/kv/s/${name}`, { method: "PUT", body: `${i}`, headers: NEW }),
      );
      const heard = cluster.world.runUntil(Promise.all(all));
      const statuses = heard.map((one) => (typeof one === "string" ? one : one.status));
      expect(statuses.filter((status) => status === 204)).toHaveLength(1);
      expect(statuses.filter((status) => status === 412)).toHaveLength(99);
    }
  });

  test("If-Match is exact, and a refusal says what is there", () => {
    const { send, put } = strongCluster("match");
    const first = put(0, "stock", "7");
    const second = put(1, "stock", "6", { "If-Match": etagOf(first) });
    expect(second.status).toBe(204);
    const refused = put(2, "stock", "5", { "If-Match": etagOf(first) });
    expect(refused.status).toBe(412);
    expect(refused.headers.get("x-condition")).toBe("exact");
    expect(etagOf(refused)).toBe(etagOf(second));
    expect(tokenOf(second)).toBeGreaterThan(tokenOf(first));
    const seen = send(0, "stock");
    expect([seen.text, etagOf(seen), tokenOf(seen)]).toEqual([
      "6",
      etagOf(second),
      tokenOf(second),
    ]);
    // Once more with a context, which says the same.
    const context = { "X-Causal-Context": seen.headers.get("x-causal-context")! };
    expect(put(2, "stock", "4", context).status).toBe(204);
    expect(put(2, "stock", "3", context).status).toBe(412);
  });

  test.each(["STRONG", "QUORUM", "ONE"])(
    "the context of a read at %s that found no key lets one writer create it",
    (level) => {
      const { send, put } = strongCluster("absent");
      const missed = send(1, "name", { headers: { "X-Consistency": level } });
      expect([missed.status, missed.headers.get("x-tombstone")]).toEqual([404, null]);
      const context = { "X-Causal-Context": missed.headers.get("x-causal-context") ?? "" };
      const statuses = [0, 1, 2].map((node) => put(node, "name", `${node}`, context).status);
      expect([statuses, send(2, "name").text]).toEqual([[204, 412, 412], "0"]);
      expect(send(2, "name", { method: "DELETE", headers: context }).status).toBe(412);
      expect(put(2, "other", "x", context).status).toBe(400);
      // A tombstone may be collected at any time, so it counts as absent.
      send(0, "name", { method: "DELETE" });
      expect(put(2, "name", "again", context).status).toBe(204);
    },
  );

  test("an expiry is recorded once, and leaves the context of its value valid", () => {
    const { cluster, send, put } = strongCluster("expiry");
    const patch = {
      method: "PATCH",
      body: `{"increment":1}`,
      headers: { "Idempotency-Key": "a", "X-TTL": "1" },
    };
    const context = { "X-Causal-Context": send(0, "k", patch).headers.get("x-causal-context")! };
    cluster.world.run(8000);
    expect(send(1, "k").status).toBe(404);
    cluster.world.run(500);
    const recorded = cluster.stateOf(0, "s", "k");
    expect([send(2, "k").status, cluster.stateOf(0, "s", "k")]).toEqual([404, recorded]);
    expect(send(1, "k", patch).text).toBe("1");
    expect(put(2, "k", "2", context).status).toBe(204);
    expect(put(2, "k", "3", { ...context, "If-Match": "*" }).status).toBe(412);
    send(0, "k", { method: "DELETE" });
    expect(put(2, "k", "3", context).status).toBe(412);
  });

  test("a repetition gets the first answer, also of a number that nobody else gets", () => {
    const { send } = strongCluster("again");
    const next = (node: number, key: string) =>
      send(node, "next", {
        method: "PATCH",
        body: `{"increment":1}`,
        headers: { "Idempotency-Key": key, "Content-Type": "application/json" },
      }).text;
    expect([next(0, "a"), next(1, "b"), next(2, "a"), next(0, "c")]).toEqual(["1", "2", "1", "3"]);
  });

  test("a repetition gets the first answer where the number is a field among others, too", () => {
    const { cluster, send, put } = strongCluster("fields");
    const order = {
      next: 0,
      about: "the numbers of orders that were made in this shop, ".repeat(4),
    };
    put(0, "orders", JSON.stringify(order), { "Content-Type": "application/json" });
    const next = (node: number, key: string): number => {
      const body = `{"increment":{"next":1}}`;
      const sent = { method: "PATCH", body, headers: { "Idempotency-Key": key } };
      return JSON.parse(send(node, "orders", sent).text).next;
    };
    expect([next(0, "a"), next(1, "b"), next(2, "a")]).toEqual([1, 2, 1]);
    const { lead } = JSON.parse(send(0, "orders?explain=1").text);
    const leader = cluster.names.indexOf(lead.node);
    cluster.crash(leader);
    expect(["a", "b", "c"].map((key) => next((leader + 1) % 3, key))).toEqual([1, 2, 3]);
  });

  test("a repetition gets the first answer when the key has been deleted since, too", () => {
    const { send } = strongCluster("again");
    const headers = { "Idempotency-Key": "a", "Content-Type": "application/json" };
    const add = () => send(0, "set", { method: "PATCH", body: `{"add":["x"]}`, headers });
    expect(add().text).toBe(`["x"]`);
    const remove = send(1, "set", { method: "PATCH", body: `{"remove":["x"]}` });
    expect([remove.status, send(2, "set").status]).toEqual([204, 404]);
    const again = add();
    expect([again.text, again.headers.get("content-type")]).toEqual([`["x"]`, "application/json"]);
    expect(send(2, "set").status).toBe(404);
  });

  test("a change that left nothing is answered so again when there is a new value, too", () => {
    const { send, put } = strongCluster("nothing left");
    const headers = { "Idempotency-Key": "a" };
    const remove = () => send(0, "set", { method: "PATCH", body: `{"remove":["x"]}`, headers });
    put(1, "set", `["x"]`, { "Content-Type": "application/json" });
    const first = remove();
    put(2, "set", "new");
    const again = remove();
    expect([first.status, again.status, again.text]).toEqual([204, 204, ""]);
    expect(again.headers.get("etag")).toBe(first.headers.get("etag"));
    expect(send(2, "set").text).toBe("new");
  });

  test("changes are made of the JSON that is there", () => {
    const { send, put } = strongCluster("changes");
    put(0, "cart", `{"tea":1,"tags":["new"]}`, { "Content-Type": "application/json" });
    const change = (body: string) =>
      send(1, "cart", { method: "PATCH", body, headers: { "Content-Type": "application/json" } });
    const all = `{"increment":{"tea":2},"add":{"tags":["new","red"]},"set":{"name":"Ann"}}`;
    expect(JSON.parse(change(all).text)).toEqual({ tea: 3, tags: ["new", "red"], name: "Ann" });
    expect(JSON.parse(change(`{"delete":["tea"],"remove":{"tags":["new"]}}`).text)).toEqual({
      tags: ["red"],
      name: "Ann",
    });
    expect(change(`{"increment":1}`).status).toBe(409);
    expect(JSON.parse(send(2, "cart").text)).toEqual({ tags: ["red"], name: "Ann" });
  });

  test("a lease ends by the leader's clock, and the next holder has a greater token", () => {
    const { cluster, send, put } = strongCluster("lease");
    const lease = { ...NEW, "X-TTL": "10s" };
    const first = put(0, "job", "one", lease);
    expect(put(1, "job", "two", lease).status).toBe(412);
    cluster.world.run(9000);
    expect(send(2, "job").status).toBe(200);
    cluster.world.run(2000);
    expect(send(2, "job").status).toBe(404);
    const second = put(1, "job", "two", lease);
    expect(second.status).toBe(204);
    expect(tokenOf(second)).toBeGreaterThan(tokenOf(first));
    // Whoever slept through it is told.
    expect(put(0, "job", "one", { "If-Match": etagOf(first) }).status).toBe(412);
  });

  test("the keys of a dead leader are written again at once, and by the new leader", () => {
    const { cluster, send, put } = strongCluster("death");
    const before = put(0, "a", "1");
    const { lead } = JSON.parse(send(0, "a?explain=1").text);
    const leader = cluster.names.indexOf(lead.node);
    const other = (leader + 1) % 3;
    cluster.crash(leader);
    const startMs = cluster.nowMs;
    const repeatable = { "If-Match": etagOf(before), "Idempotency-Key": "once" };
    expect(put(other, "a", "2", repeatable).status).toBe(204);
    expect(cluster.nowMs - startMs).toBeLessThan(100);
    expect(JSON.parse(send(other, "a?explain=1").text).lead.node).not.toBe(lead.node);
    cluster.restart(leader);
    cluster.quiesce();
    expect(put(leader, "a", "3", { "If-Match": etagOf(before) }).status).toBe(412);
    expect(send(leader, "a").text).toBe("2");
  });

  test("without a majority nobody decides; a reader who wants less may still read", () => {
    const { cluster, send, put } = strongCluster("minority");
    put(0, "a", "1");
    cluster.crash(1);
    cluster.crash(2);
    const headers = { "X-Timeout": "1s" };
    expect(put(0, "a", "2", headers).status).toBeGreaterThanOrEqual(503);
    expect(send(0, "a", { headers }).status).toBe(503);
    expect(send(0, "a", { headers: { "X-Consistency": "ONE" } }).text).toBe("1");
  });

  test("a leader whose majority is down refuses each kind of write, and stores none", () => {
    const { cluster, send, put } = strongCluster("lone leader");
    put(0, "a", "1");
    const leader = cluster.names.indexOf(JSON.parse(send(0, "a?explain=1").text).lead.node);
    const others = cluster.present.filter((node) => node !== leader);
    for (const node of others) cluster.powerLoss(node);
    cluster.waitFor(
      "both are down",
      () => cluster.clusterOf(leader).view.down.length === 2,
      30_000,
    );
    const answers = [
      put(leader, "a", "2"),
      put(leader, "a", "3", { "If-Match": "*", "Idempotency-Key": "once" }),
      send(leader, "a", { method: "PATCH", body: `{"increment":1}` }),
      send(leader, "a", { method: "DELETE" }),
      cluster.request(leader, "/v1/touch/s/a", { method: "POST", headers: { "X-TTL": "60" } }),
      cluster.request(leader, "/redis/s", { method: "POST", body: `["INCR","a"]` }),
    ];
    expect(answers.map(({ status }) => status)).toEqual([503, 503, 503, 503, 503, 503]);
    cluster.restart(others[0]!);
    cluster.waitFor(
      "a majority serves",
      () => cluster.isStarted(others[0]!) && cluster.isServing(others[0]!),
      30_000,
    );
    expect(send(leader, "a").text).toBe("1");
    expect(put(leader, "a", "4").status).toBe(204);
  });

  test("weaker writes are served, and STRONG is for strong buckets only", () => {
    const { cluster, put } = strongCluster("levels");
    expect(put(0, "a", "1", { "X-Consistency": "QUORUM" }).status).toBe(204);
    expect(put(0, "a", "1", { "X-Consistency": "ALL" }).status).toBe(400);
    expect(put(0, "a", "1", { "X-Consistency": "strong" }).status).toBe(204);
    const headers = { "X-Consistency": "STRONG" };
    const weak = cluster.request(0, "/v1/kv/other/a", { method: "PUT", body: "1", headers });
    expect(weak.status).toBe(400);
    expect(weak.text).toContain("strong");
  });

  test("a bucket becomes strong, or ceases to be, only while it is empty, and keeps its n for its tombstones", () => {
    const { cluster, put, send } = strongCluster("property");
    const set = (bucket: string, body: string) =>
      cluster.request(0, `/v1/buckets/${bucket}`, { method: "PATCH", body });
    expect(set("s", `{"strong":false}`).status).toBe(200);
    expect(set("s", `{"strong":true,"n":2}`).status).toBe(200);
    put(0, "a", "1");
    expect(set("s", `{"strong":false}`).status).toBe(409);
    send(0, "a", { method: "DELETE" });
    expect(set("s", `{"n":3}`).status).toBe(409);
    expect(set("s", `{"ttl":60}`).status).toBe(200);
    cluster.request(0, "/v1/kv/used/a", { method: "PUT", body: "1" });
    expect(set("used", `{"strong":true}`).status).toBe(409);
  });

  test("what was exported comes back as writes, of other buckets too", () => {
    const { cluster, put, send } = strongCluster("export");
    put(0, "a", "1", { "Idempotency-Key": "once", "X-Meta-Team": "red" });
    put(0, "gone", "1");
    send(0, "gone", { method: "DELETE" });
    cluster.request(0, "/v1/kv/weak/b", { method: "PATCH", body: `{"increment":2}` });
    const lines = ["s", "weak"].map((bucket) => cluster.request(0, `/v1/export/${bucket}`).text);
    expect(lines.join("")).not.toContain(`[":"`);
    cluster.request(0, "/v1/buckets/copy", { method: "PUT", body: `{"strong":true}` });
    const sent = { method: "POST", body: lines.join("") };
    for (const node of [0, 1]) {
      const { text } = cluster.request(node, "/v1/import/copy", sent);
      expect(JSON.parse(text)).toMatchObject({ failed: 0 });
    }
    const copy = cluster.request(2, "/v1/kv/copy/a");
    expect([copy.text, copy.headers.get("x-meta-team")]).toEqual(["1", "red"]);
    expect(cluster.request(2, "/v1/kv/copy/b").text).toBe("2");
    expect(cluster.request(2, "/v1/kv/copy/gone").status).toBe(404);
  });

  test("an export takes the place of nothing that is newer, deletions included, and changes nothing twice", () => {
    const { cluster, put, send } = strongCluster("put back");
    for (const key of ["same", "newer", "gone", "lost"]) put(0, key, "saved");
    const body = cluster.request(0, "/v1/export/s").text;
    const putBack = (bucket: string) => {
      const sent = { method: "POST", body };
      const { text } = cluster.request(1, `/v1/import/${bucket}?mode=merge`, sent);
      expect(JSON.parse(text)).toMatchObject({ imported: 4, failed: 0 });
    };
    const etag = etagOf(send(0, "same"));
    put(2, "newer", "newer");
    send(1, "gone", { method: "DELETE" });
    putBack("s");
    expect(etagOf(send(0, "same"))).toBe(etag);
    expect(send(0, "newer").text).toBe("newer");
    expect(send(0, "gone").status).toBe(404);
    cluster.request(0, "/v1/buckets/copy", { method: "PUT", body: `{"strong":true}` });
    cluster.request(0, "/v1/kv/copy/newer", { method: "PUT", body: "of the copy" });
    putBack("copy");
    const lost = cluster.request(0, "/v1/kv/copy/lost");
    expect(lost.text).toBe("saved");
    putBack("copy");
    expect(etagOf(cluster.request(2, "/v1/kv/copy/lost"))).toBe(etagOf(lost));
    expect(cluster.request(2, "/v1/kv/copy/newer").text).toBe("of the copy");
  });

  test("what had no end when it was exported gets none from the bucket that takes it", () => {
    const { cluster, put } = strongCluster("endless");
    put(0, "endless", "1");
    put(0, "ending", "1", { "X-TTL": "1h" });
    const ends = (bucket: string) =>
      ["endless", "ending"].map((key) =>
        cluster.request(2, `/v1/kv/${bucket}/${key}`).headers.get("x-expires-at"),
      );
    const body = cluster.request(0, "/v1/export/s").text;
    // One of them leads the key, the others pass it on.
    for (const node of [0, 1, 2]) {
      const copy = `copy${node}`;
      const set = { method: "PUT", body: `{"strong":true,"ttl":60}` };
      cluster.request(0, `/v1/buckets/${copy}`, set);
      cluster.request(node, `/v1/import/${copy}`, { method: "POST", body });
      expect(ends(copy)).toEqual([null, expect.any(String)]);
      expect(ends(copy)).toEqual(ends("s"));
    }
  });

  test("a session that has seen a key is told when it was deleted, also after that is forgotten", () => {
    const flags = {
      requestTimeoutMaxMs: "2s",
      hintTtlMs: "3s",
      driftMaxMs: "1s",
      gcDelayMs: "12s",
    };
    const { cluster, put, send } = strongCluster("session", 3, flags);
    const session = put(0, "a", "1", { "X-Session": "new" }).headers.get("x-session")!;
    const headers = { "X-Session": session };
    expect(send(1, "a", { headers }).text).toBe("1");
    expect(send(1, "a", { method: "DELETE" }).status).toBe(204);
    expect(send(2, "a", { headers }).status).toBe(404);
    cluster.world.runUntil(cluster.sleep(60_000));
    expect(cluster.request(0, "/v1/export/s").text).toBe("");
    expect(send(2, "a", { headers }).status).toBe(404);
  });

  test("a repetition is known after many others, while the same node leads", () => {
    const { put } = strongCluster("many");
    const firsts = Array.from({ length: 30 }, (_, i) =>
      put(i % 3, "a", `${i}`, { "Idempotency-Key": `${i}` }),
    );
    const again = put(1, "a", "3", { "Idempotency-Key": "3" });
    expect(etagOf(again)).toBe(etagOf(firsts[3]!));
    expect(put(1, "a", "other", { "Idempotency-Key": "3" }).status).toBe(422);
  });

  test("a node alone keeps the same promises, and so does the cluster that it grows into", () => {
    const { cluster, put, send } = strongCluster("grows", 1);
    const first = put(0, "a", "1", NEW);
    expect(first.status).toBe(204);
    const second = put(0, "a", "2", { "If-Match": etagOf(first) });
    expect(put(0, "a", "3", NEW).status).toBe(412);
    cluster.add();
    cluster.add();
    cluster.waitFor(
      "three serve",
      () => cluster.names.every((_, i) => cluster.isStarted(i)),
      60_000,
    );
    cluster.quiesce();
    expect(send(2, "a").text).toBe("2");
    expect(put(1, "a", "3", { "If-Match": etagOf(first) }).status).toBe(412);
    expect(put(2, "a", "3", { "If-Match": etagOf(second) }).status).toBe(204);
  });
});

describe("what random runs seldom meet", () => {
  test.each(STRONG_SCENARIOS)("%s", (name) => {
    expect(strongScenario(name)).toBe("");
  });
});

describe("every strong key has one order", () => {
  test.each([2, ...freshSeeds(1)])(
    "a retried increment counts once, long after: seed %d",
    (seed) => {
      expect(runStrongRetries(seed)).toBe("");
    },
  );

  test.each(freshSeeds(1))("Redis commands are linearizable beside REST: seed %d", (seed) => {
    expect(runStrongCommands(seed)).toBe("");
  });

  test.each(freshSeeds(sliced(6, 2)))("seed %d", (seed) => {
    expect(runStrong(seed)).toBe("");
  });
});
