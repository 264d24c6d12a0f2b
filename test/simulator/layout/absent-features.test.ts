/** Caches, watches, large values, CRDTs and deletion by prefix beside a member that is passed over and then returns. */
import { expect, test } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { Marker } from "../../../src/cluster/whole-buckets/watching/marker.ts";
import { emptyWrite } from "../../../src/quorum/operation.ts";
import { levelConsistency } from "../../../src/quorum/parse-consistency.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { cut, formed, joinWithout } from "./absent.scenes.ts";
import { listen } from "../../support/listen.ts";

const [AWAY, NEAR] = [0, 1];
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);
const CHUNK_BYTES = 64;
const INCREMENT = '{"increment":1}';
/** Heavy nodes take many partitions from the member that is away. */
const HEAVY = { weight: "4" };

/** Sends one request for each key. */
function each(cluster: SimCluster, at: number, request: string, level: string, body?: string) {
  const [method, prefix] = request.split(" ");
  const headers = { "X-Consistency": level };
  return KEYS.map((key) =>
    cluster.request(at, `/v1/kv/${prefix}${key}`, { method, headers, body }),
  );
}

function expectEach(answers: ReturnType<typeof each>, status: number, text?: string): void {
  expect(answers.map((one) => one.status)).toEqual(KEYS.map(() => status));
  if (text !== undefined) expect(answers.map((one) => one.text)).toEqual(KEYS.map(() => text));
}

function comeBack(cluster: SimCluster): void {
  cluster.heal();
  cluster.quiesce();
  const hasEnded = (i: number) => cluster.clusterOf(i).view.state.absences.size === 0;
  cluster.waitFor("the absence ends", () => cluster.present.every(hasEnded), 40_000);
}

/** Uploads the chunks of each key, and cuts the member off before it writes the keys that refer to them. */
function uploadAndCut(cluster: SimCluster, value: string): void {
  const { clients } = cluster.clusterOf(AWAY);
  const write = clients.keys.write.bind(clients.keys);
  const isCut = Promise.withResolvers<void>();
  clients.keys.write = (...parts) => isCut.promise.then(() => write(...parts));
  const written: Promise<unknown>[] = [];
  const { clock } = cluster.machines[AWAY]!;
  const body = async function* () {
    yield utf8(value);
  };
  clock.after(0, () => {
    for (const key of KEYS) {
      const request = emptyWrite("put", levelConsistency("ONE", 3, true), 2000);
      written.push(
        clients.keys.writeLarge("b", utf8(`large-${key}`), request, body(), CHUNK_BYTES),
      );
    }
  });
  cluster.world.run(1000);
  cut(cluster, [AWAY]);
  cluster.world.run(4000);
  clock.after(0, isCut.resolve);
  cluster.world.runUntil(Promise.all(written));
  clients.keys.write = write;
}

test("counters, large values, caches and a deletion by prefix are right after an absence", () => {
  const cluster = formed("absent features", 3, { valueBytesMax: "1GiB" });
  const cache = { method: "PUT", body: '{"cache":{}}' };
  expect(cluster.request(NEAR, "/v1/buckets/c", cache).status).toBe(200);
  expectEach(each(cluster, NEAR, "PUT c/", "ONE", "old"), 204);
  expectEach(each(cluster, NEAR, "PUT b/old-", "ALL", "old"), 204);
  expectEach(each(cluster, NEAR, "PATCH b/count-", "ALL", INCREMENT), 200, "1");
  const large = "0123456789".repeat(15);
  uploadAndCut(cluster, large);
  expectEach(each(cluster, AWAY, "PATCH b/count-", "ONE", INCREMENT), 200, "2");

  joinWithout(cluster, AWAY, [HEAVY]);
  expectEach(each(cluster, 3, "PATCH b/count-", "QUORUM", INCREMENT), 200, "2");
  expectEach(each(cluster, NEAR, "PUT c/", "ONE", "new"), 204);
  const begun = cluster.request(NEAR, "/v1/deletions/b?prefix=old-", { method: "POST" });
  // The sweep would free the chunks after gc-delay, and the collector the tombstones.
  cluster.world.run(12_000);
  const job = cluster.json(NEAR, begun.headers.get("Location")!);
  // The absent member may hold hints.
  const waitingFor = [cluster.names[AWAY]];
  expect(job).toMatchObject({ state: "waiting", waitingFor, deleted: KEYS.length });

  comeBack(cluster);
  expectEach(each(cluster, AWAY, "PATCH b/count-", "ALL", INCREMENT), 200);
  for (const at of [AWAY, 3]) {
    expectEach(each(cluster, at, "GET b/count-", "ALL"), 200, "4");
    expectEach(each(cluster, at, "GET b/large-", "ALL"), 200, large);
    expectEach(each(cluster, at, "GET b/old-", "ALL"), 404);
    const cached = each(cluster, at, "GET c/", "ONE");
    expect(cached.filter(({ status, text }) => status !== 404 && text !== "new")).toEqual([]);
  }
});

const LINES = { headers: { Accept: "application/x-ndjson" } };

function watch(cluster: SimCluster, at: number, query = "") {
  const seen = { keys: new Set<string>(), id: "" };
  const follow = async () => {
    for await (const text of listen(cluster, at, `/v1/watch/b${query}`, LINES))
      for (const line of text.trim().split("\n")) {
        const { key, id } = JSON.parse(line);
        if (key !== undefined) seen.keys.add(key);
        seen.id = id ?? seen.id;
      }
  };
  void follow();
  return seen;
}

test("a watch on an absent member misses no write to the nodes that have joined meanwhile", () => {
  const cluster = formed("absent watch", 3, {}, { gcDelayMs: "1h" });
  const [away, near] = [watch(cluster, AWAY), watch(cluster, NEAR)];
  cluster.world.run(1000);
  cut(cluster, [AWAY]);
  joinWithout(cluster, AWAY, [HEAVY, HEAVY, HEAVY]);
  const joinedMs = cluster.clusterOf(NEAR).local.nowMs();
  expectEach(each(cluster, NEAR, "PUT b/new-", "QUORUM", "x"), 204);
  const isOnNewNodes = (key: string) =>
    cluster.ownersOf("b", `new-${key}`, NEAR).every((i) => i > 2);
  expect(KEYS.some(isOnNewNodes)).toBe(true);
  cluster.world.run(4000);
  // A node repeats up to a minute for a resumed watch, which would hide a marker that is too late.
  expect(Marker.parse(away.id).ms).toBeLessThan(joinedMs);
  const resumed = watch(cluster, NEAR, `?since=${encodeURIComponent(away.id)}`);
  // These come last, because a key that cannot be read at a quorum holds the marker back.
  expectEach(each(cluster, AWAY, "PUT b/own-", "ONE", "x"), 204);
  comeBack(cluster);
  // The member has ended its watches when it was cut off, and refuses new ones for some more seconds.
  while (cluster.request(AWAY, "/v1/watch/b?since=1", LINES).status === 503) cluster.world.run(500);
  const back = watch(cluster, AWAY, `?since=${encodeURIComponent(away.id)}`);
  cluster.world.run(3000);
  const written = KEYS.flatMap((key) => [`own-${key}`, `new-${key}`]);
  const missedBy = ({ keys }) => written.filter((key) => !keys.has(key));
  expect([near, back, resumed].map(missedBy)).toEqual([[], [], []]);
});
