/** Either a change of kind is refused and nothing changes, or no acknowledged write is hidden. */
import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { KIND_CHANGES_MAX } from "../../../../src/cluster/whole-buckets/bucket-changes/bucket-admin.ts";
import * as localContent from "../../../../src/cluster/whole-buckets/listing/local-content.ts";
import type { HutchError } from "../../../../src/base/errors.ts";
import { emptyWrite } from "../../../../src/quorum/operation.ts";
import { levelConsistency, strictDefault } from "../../../../src/quorum/parse-consistency.ts";
import type { Answer } from "../../../../src/simulator/clients.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { CHANGES, KindChangeRun, runKindChanges } from "./kind-change.scenes.ts";
import { setBucket } from "./many-buckets.scenes.ts";
import { codeOf, get, put } from "../../../support/sim-requests.ts";

const STRONG = { strong: true };
const CACHE = { cache: { bytesMax: 64 * 1024 } };
const formed = (seed: string): SimCluster => new SimCluster(seed, { nodes: 3 }).form();
const setting = (body: object): RequestInit => ({ method: "PUT", body: JSON.stringify(body) });

test("kind change: every change under concurrent writes keeps what was acknowledged", () => {
  const run = new KindChangeRun("every change");
  for (const change of [...CHANGES, ...CHANGES]) run.round(change, "none");
  expect(run.cluster.failures).toEqual([]);
});

test.each([1, 2])("kind change: nodes are cut off or die during the change, seed %d", (seed) => {
  expect(runKindChanges(seed)).toBe("");
});

test("kind change: a cache that is made just after a network partition keeps concurrent writes", () => {
  expect(runKindChanges(84)).toBe("");
});

test("kind change: a cache that is made just after the start keeps writes as soon as it exists", () => {
  const cluster = formed("new cache");
  const making = cluster.send(0, "/v1/buckets/b", setting(CACHE));
  const { buckets } = cluster.clusterOf(1).local;
  cluster.waitFor("the cache exists", () => !buckets.get("b").kind.isDurable, 5000);
  cluster.world.run(20);
  expect(put(cluster, 1, "k", "x").status).toBe(204);
  expect(cluster.world.runUntil(making)).toMatchObject({ status: 200 });
  cluster.world.run(5000);
  expect(get(cluster, 2, "k").text).toBe("x");
});

test("kind change: every interface writes to an open bucket, and none through a fence", () => {
  const run = new KindChangeRun("interfaces");
  const { cluster } = run;
  const { local, clients } = cluster.clusterOf(0);
  const acknowledged = (bucket: string): boolean[] =>
    run.writes(bucket, "k").map((_, at) => {
      const { path, init, isAcknowledged = () => true } = run.writes(bucket, `k${at}`)[at]!;
      const answer = cluster.request(0, path, init);
      return answer.status < 300 && isAcknowledged(answer);
    });
  for (const bucket of ["open", "plain"])
    expect(setBucket(cluster, 0, bucket, { strong: false }).status).toBe(200);
  expect(acknowledged("open")).not.toContain(false);
  expect(setBucket(cluster, 0, "strong", STRONG).status).toBe(200);
  expect(setBucket(cluster, 0, "cache", CACHE).status).toBe(200);
  for (const bucket of ["plain", "strong", "cache"]) {
    local.buckets.fences.raise({ bucket, proposer: local.id, attempt: 1 });
    expect(acknowledged(bucket)).not.toContain(true);
  }
  const state = cluster.world.runUntil(clients.keys.stateOf("open", utf8("k0"), 1000))!;
  const linked = clients.keys.mergeLinked("plain", utf8("k"), state, Infinity);
  expect(cluster.world.runUntil(linked.catch(String))).toContain("its kind is being changed");
});

test("kind change: servers that start together all get their strong bucket", () => {
  const cluster = formed("together");
  const start = async (node: number): Promise<unknown> => {
    const answer = await cluster.send(node, "/v1/buckets/b", setting(STRONG));
    await cluster.send(node, `/v1/kv/b/k${node}`, { method: "PUT", body: "x" });
    return answer;
  };
  for (const answer of cluster.world.runUntil(Promise.all(cluster.present.map(start))))
    expect(answer).toMatchObject({ status: 200 });
  expect(cluster.json(2, "/v1/buckets/b")).toMatchObject(STRONG);
});

test("kind change: it is refused while a node is down, and the bucket takes writes at once", () => {
  const cluster = formed("down");
  cluster.crash(2);
  const refused = setBucket(cluster, 0, "b", STRONG);
  expect(codeOf(refused)).toBe("503 unavailable");
  expect(refused.text).toContain("n3");
  expect(put(cluster, 1, "k", "x").status).toBe(204);
  expect(cluster.json(1, "/v1/buckets/b")).toMatchObject({ strong: false });
});

test("kind change: a bucket that cannot be read is not said to hold keys", () => {
  const cluster = formed("two down");
  setBucket(cluster, 0, "strong", STRONG);
  setBucket(cluster, 0, "plain", { ttl: 60 });
  for (const index of [1, 2]) cluster.crash(index);
  cluster.world.run(20_000);
  const answers = [
    setBucket(cluster, 0, "new", CACHE),
    setBucket(cluster, 0, "new", STRONG),
    setBucket(cluster, 0, "strong", { strong: false }),
    cluster.request(0, "/v1/buckets/strong", { method: "DELETE" }),
    cluster.request(0, "/v1/buckets/plain", { method: "DELETE" }),
  ];
  expect(answers.map(codeOf)).toEqual(answers.map(() => "503 unavailable"));
});

test("kind change: few run at once, and the others wait", () => {
  const cluster = formed("many");
  const { fences } = cluster.clusterOf(0).local.buckets;
  const raise = fences.raise.bind(fences);
  let fencedMax = 0;
  fences.raise = (attempt) => {
    fencedMax = Math.max(fencedMax, fences.all.length + 1);
    return raise(attempt);
  };
  const changes = Array.from({ length: 12 }, (_, at) => [
    cluster.send(0, `/v1/buckets/chosen${at}`, setting(STRONG)),
    cluster.send(0, `/redis/first${at}`, { method: "POST", body: '["INCR","n"]' }),
  ]).flat();
  for (const answer of cluster.world.runUntil(Promise.all(changes)))
    expect(answer).toMatchObject({ status: 200 });
  expect(fencedMax).toBe(KIND_CHANGES_MAX);
});

/** Runs `afterScan` when a node has scanned its replicas, before the scan ends. */
function watchScans(afterScan: (node: unknown) => Promise<unknown> | undefined) {
  const { hasReplica } = localContent;
  return spyOn(localContent, "hasReplica").mockImplementation(async (node, ...rest) => {
    const isFound = await hasReplica(node, ...rest);
    await afterScan(node);
    return isFound;
  });
}

test("kind change: each member scans once, for longer than a step or a fence lasts", () => {
  const cluster = formed("long scan");
  const slow = cluster.clusterOf(2).local;
  using scans = watchScans((node) => (node === slow ? cluster.sleep(8000) : undefined));
  expect(setBucket(cluster, 0, "b", STRONG).status).toBe(200);
  expect(scans).toHaveBeenCalledTimes(3);
});

test("kind change: a record that reaches a member after its scan makes the bucket not empty", () => {
  const cluster = formed("late record");
  put(cluster, 0, "k", "x");
  const { local, clients } = cluster.clusterOf(2);
  const record = cluster.world.runUntil(clients.keys.stateOf("b", utf8("k"), 1000))!;
  let name = "";
  const store = () => {
    const place = local.buckets.placeOf(local.buckets.served(name), utf8("k"));
    return local.data.replica.writer.write(place, undefined, record, undefined);
  };
  using _ = watchScans((node) => (node === local ? store() : undefined));
  for (const kind of [STRONG, CACHE]) {
    name = `late-${Object.keys(kind)}`;
    expect(codeOf(setBucket(cluster, 0, name, kind))).toBe("409 bucket-not-empty");
  }
});

test("kind change: a write that exists only as a hint makes the bucket not empty", () => {
  const cluster = formed("hint");
  put(cluster, 0, "k", "x");
  const { local, clients } = cluster.clusterOf(1);
  const record = cluster.world.runUntil(clients.keys.stateOf("b", utf8("k"), 1000))!;
  const { internalKey } = local.buckets.placeOf(local.buckets.served("hinted"), utf8("k"));
  // The target is no member, so the hint stays where it is.
  cluster.world.runUntil(local.data.hints.add("ee".repeat(8), internalKey, record, undefined));
  for (const kind of [STRONG, CACHE])
    expect(codeOf(setBucket(cluster, 0, "hinted", kind))).toBe("409 bucket-not-empty");
});

test("kind change: a bucket that was used gets strong and another n at once, and keeps the next write", () => {
  const cluster = formed("n");
  expect(setBucket(cluster, 0, "b", { ttl: 3600 }).status).toBe(200);
  expect(setBucket(cluster, 0, "b", { strong: true, n: 2 }).status).toBe(200);
  expect(put(cluster, 1, "k", "x").status).toBe(204);
  cluster.quiesce();
  expect(get(cluster, 2, "k").text).toBe("x");

  setBucket(cluster, 0, "moved", { ttl: 3600 });
  expect(setBucket(cluster, 0, "moved", { n: 2 }).status).toBe(200);
  cluster.quiesce();
  expect(setBucket(cluster, 0, "moved", STRONG).text).toContain(`"n":3`);
  expect(codeOf(setBucket(cluster, 0, "moved", { ...STRONG, n: 2 }))).toBe("400 bad-property");
});

test.each([
  ["a cache", { cache: { ...CACHE.cache, policy: "lru" as const } }],
  ["linked", { links: ["http://elsewhere:7001"] }],
])("kind change: a large upload is refused if its bucket is %s when it ends", (_, properties) => {
  const cluster = formed("upload");
  const { clients } = cluster.clusterOf(1);
  setBucket(cluster, 0, "b", { valueBytesMax: 32 * 1024 * 1024 });
  async function* body(): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(200);
    await clients.buckets.set("b", "put", properties);
    yield new Uint8Array(200);
  }
  const request = emptyWrite("put", levelConsistency("ONE", 1, true), 2000);
  const upload = clients.keys.writeLarge("b", utf8("k"), request, body(), 64);
  const outcome = cluster.world.runUntil(upload.catch((thrown: HutchError) => thrown.code));
  expect(outcome).toBe("value-too-large");
});

test("kind change: a voter that dies during the vote leaves the bucket unavailable until it is back", () => {
  const cluster = formed("in doubt");
  const { fences } = cluster.clusterOf(2).local.buckets;
  const vote = fences.vote.bind(fences);
  fences.vote = async (...args) => {
    await vote(...args);
    cluster.after(0, () => cluster.powerLoss(2));
    await cluster.sleep(1000);
  };
  expect(codeOf(setBucket(cluster, 0, "b", STRONG))).toBe("504 write-indeterminate");
  cluster.world.run(10_000);
  for (const answer of [put(cluster, 1, "k", "x"), get(cluster, 1, "k")])
    expect(codeOf(answer)).toBe("503 unavailable");
  expect(cluster.request(1, "/v1/cluster/findings").text).toContain("kind-change-in-doubt");
  cluster.restart(2);
  cluster.quiesce();
  cluster.world.run(3000);
  expect(cluster.request(1, "/v1/cluster/findings").text).not.toContain("kind-change-in-doubt");
  for (const index of cluster.present)
    expect(cluster.json(index, "/v1/buckets/b")).toMatchObject(STRONG);
  expect(put(cluster, 1, "k", "x").status).toBe(204);
});

test("deletion: a write between the check and the deletion keeps the bucket listed", () => {
  const cluster = formed("relisted");
  setBucket(cluster, 0, "b", { ttl: 3600 });
  const { buckets } = cluster.clusterOf(0).local;
  const remove = buckets.delete.bind(buckets);
  buckets.delete = async (...args) => {
    await cluster.send(1, "/v1/kv/b/k", {
      method: "PUT",
      body: "x",
      headers: { "X-Consistency": "ALL" },
    });
    return remove(...args);
  };
  expect(cluster.request(0, "/v1/buckets/b", { method: "DELETE" }).status).toBe(204);
  expect(get(cluster, 2, "k").text).toBe("x");
  expect(cluster.clusterOf(2).local.buckets.names()).toEqual(["b"]);
});

test("a strong bucket with its own n is deleted and made again by the same request", () => {
  const cluster = new SimCluster("made again", { nodes: 5 }).form();
  const make = { method: "PUT", body: `{"strong":true,"n":5}` };
  for (const round of [1, 2]) {
    const made = cluster.request(0, "/v1/buckets/again", make);
    expect([round, made.status, made.text]).toEqual([round, 200, expect.stringContaining(`"n":5`)]);
    expect(cluster.request(1, "/v1/buckets/again", { method: "DELETE" }).status).toBe(204);
    cluster.world.run(20_000);
  }
});

test("a cache is deleted at once while it is written with long timeouts", () => {
  const cluster = new SimCluster("busy cache", { nodes: 3 }).form();
  cluster.request(0, "/v1/buckets/busy", { method: "PUT", body: `{"cache":{"bytesMax":"4MiB"}}` });
  const startMs = cluster.nowMs;
  const write = { method: "PUT", body: "x", headers: { "X-Timeout": "10s" } };
  for (let at = 0; at < 300; at++)
    cluster.after(at / 20, () => void cluster.send(at % 3, `/v1/kv/busy/k${at}`, write));
  cluster.world.run(5);
  expect(cluster.request(0, "/v1/buckets/busy", { method: "DELETE" }).status).toBe(204);
  expect(cluster.nowMs - startMs).toBeLessThan(1000);
});

test.each(["down", "dead but not suspected"])(
  "a cache is deleted while a member is %s",
  (state) => {
    const cluster = formed("cache without a member");
    expect(setBucket(cluster, 0, "pages", CACHE).status).toBe(200);
    expect(setBucket(cluster, 0, "names", STRONG).status).toBe(200);
    cluster.powerLoss(2);
    if (state === "down") cluster.world.run(30_000);
    expect(cluster.request(0, "/v1/buckets/pages", { method: "DELETE" }).status).toBe(204);
    expect(cluster.request(0, "/v1/buckets/names", { method: "DELETE" }).status).toBe(503);
    expect(cluster.request(1, "/v1/kv/pages/a", { method: "PUT", body: "durable" }).status).toBe(
      204,
    );
    cluster.restart(2);
    cluster.quiesce();
    for (const index of cluster.present) {
      expect(cluster.request(index, "/v1/buckets/pages").text).toContain('"cache":null');
      expect(cluster.request(index, "/v1/kv/pages/a").text).toBe("durable");
    }
  },
);

/** The response to a PUT without a level, whose bucket changes during its upload. */
function putDuringChange(from: object, to: object) {
  const cluster = formed("slow upload");
  expect(setBucket(cluster, 0, "b", from).status).toBe(200);
  const { readable: body, writable } = new TransformStream();
  const sent = cluster.send(0, "/v1/kv/b/k", { method: "PUT", body });
  cluster.world.run(10);
  expect(cluster.request(0, "/v1/buckets/b", setting(to)).status).toBe(200);
  const upload = writable.getWriter();
  void upload.write(utf8("x")).then(() => upload.close());
  return { cluster, answer: cluster.world.runUntil(sent) as Answer };
}

test.each([{}, CACHE])(
  "kind change: a PUT is served if %j becomes strong during its upload",
  (from) => {
    const { cluster, answer } = putDuringChange(from, STRONG);
    expect([answer.status, get(cluster, 1, "k").text]).toEqual([204, "x"]);
  },
);

test.each([
  ["a strong bucket becomes ordinary", STRONG, { strong: false }],
  ["a bucket with a durable level becomes a cache", { consistency: "w=2, dw=2" }, CACHE],
])("kind change: a PUT without a level may be retried if %s during its upload", (_, from, to) => {
  const { cluster, answer } = putDuringChange(from, to);
  expect(JSON.parse(answer.text)).toMatchObject({ status: 503, retry: "safe" });
  expect(get(cluster, 0, "k").status).toBe(404);
  expect(put(cluster, 0, "k", "x").status).toBe(204);
});

test("kind change: a write of Redis, an import or a deletion with the level of the old kind may be retried", () => {
  const cluster = formed("old level");
  const { local, clients } = cluster.clusterOf(0);
  expect(setBucket(cluster, 0, "b", STRONG).status).toBe(200);
  const unnamed = strictDefault(local.buckets.get("b").kind, 3);
  expect(setBucket(cluster, 0, "b", { strong: false }).status).toBe(200);
  const codeAt = (consistency: typeof unnamed): unknown =>
    cluster.world.runUntil(
      clients.keys
        .write("b", utf8("k"), emptyWrite("put", consistency, 1000))
        .catch(({ code }: HutchError) => code),
    );
  expect(codeAt(unnamed)).toBe("unavailable");
  expect(codeAt(levelConsistency("STRONG", 3, true))).toBe("bad-consistency");
});
