/** The limits of the bucket table apply where an entry is made; no merge drops an entry. */
import { expect, test } from "bun:test";
import { hlcOfWallMs } from "../../../../src/causality/hlc.ts";
import {
  CONFIGURED_BUCKETS_MAX,
  DELETED_BUCKETS_MAX,
  LISTED_BUCKETS_MAX,
} from "../../../../src/cluster/local/buckets/bucket-limits.ts";
import {
  clusterWith,
  entriesNamed,
  hasOneTable,
  runManyBuckets,
  setBucket,
} from "./many-buckets.scenes.ts";
import { codeOf } from "../../../support/sim-requests.ts";

const DELETE = { method: "DELETE" };

test("many buckets: properties reach all nodes, and one bucket more costs less than 20 KB", () => {
  expect(runManyBuckets("many")).toBe("");
});

test("many buckets: two nodes take the last place at once, and the next bucket is refused", () => {
  const configured = entriesNamed("b", CONFIGURED_BUCKETS_MAX - 1, { explicit: { ttl: 1 } });
  const cluster = clusterWith("last place", configured, 2);
  const locals = cluster.present.map((index) => cluster.clusterOf(index).local);
  const sets = locals.map(({ buckets }, index) => buckets.set(`last${index}`, "put", { ttl: 2 }));
  cluster.world.runUntil(Promise.all(sets));
  cluster.waitFor("one table", () => hasOneTable(cluster), 10_000);
  expect(locals[0]!.buckets.names()).toHaveLength(CONFIGURED_BUCKETS_MAX + 1);

  const refused = setBucket(cluster, 0, "more", { ttl: 3 });
  expect(codeOf(refused)).toBe("409 too-many-buckets");
  expect(refused.text).toContain("10000 buckets have properties");
  expect(setBucket(cluster, 0, "more", {}).text).toContain(
    `${LISTED_BUCKETS_MAX} buckets are listed`,
  );
  expect(cluster.json(1, "/v1/buckets/more")).toMatchObject({ ttl: 0 });
  // A backup has the defaults of a bucket beyond the list, and its restore must go on.
  const { backups } = cluster.clusterOf(0).clients;
  const restored = backups.restoreProperties("more", { ttl: 0, cache: null, links: [] }, 1000);
  expect(cluster.world.runUntil(restored)).toBe(true);

  expect(setBucket(cluster, 0, "b0", { ttl: 3 }).status).toBe(200);
  expect(setBucket(cluster, 0, "b1", {}).status).toBe(200);
  expect(cluster.request(1, "/v1/buckets/b2", DELETE).status).toBe(204);
  expect(setBucket(cluster, 0, "more", { ttl: 3 }).status).toBe(200);
});

test("many buckets: the advice at each limit reaches the goal, and loses no key", () => {
  const configured = entriesNamed("b", CONFIGURED_BUCKETS_MAX, { explicit: { ttl: 3600 } });
  const cluster = clusterWith("advice", configured, 2);
  const write = (bucket) => cluster.request(0, `/v1/kv/${bucket}/k`, { method: "PUT", body: "v" });
  expect(setBucket(cluster, 0, "plain", {}).text).toContain("write its keys without this request");
  for (const bucket of ["plain", "b0"]) expect(write(bucket).status).toBe(204);

  expect(setBucket(cluster, 0, "more", { ttl: 3 }).text).toContain("delete empty ones");
  expect(codeOf(cluster.request(0, "/v1/buckets/b0", DELETE))).toBe("409 bucket-not-empty");
  expect(cluster.request(0, "/v1/buckets/b1", DELETE).status).toBe(204);
  expect(setBucket(cluster, 0, "more", { ttl: 3 }).status).toBe(200);
  for (const bucket of ["plain", "b0"])
    expect(cluster.request(1, `/v1/kv/${bucket}/k`).text).toBe("v");
});

test("many buckets: a node fetches a whole table that it lacks", () => {
  const cluster = clusterWith("whole", []);
  const { buckets } = cluster.clusterOf(0).local;
  cluster.world.runUntil(buckets.merge(entriesNamed("b", 3000)));
  cluster.waitFor("one table", () => hasOneTable(cluster), 20_000);
  expect(cluster.clusterOf(2).local.buckets.names()).toHaveLength(3000);
});

test("many buckets: a deletion displaces the oldest one, but none that is younger than gc-delay or the horizon", () => {
  const cluster = clusterWith("deletions", entriesNamed("old", 1, { isDeleted: true, hlc: 1 }), 2);
  const locals = cluster.present.map((index) => cluster.clusterOf(index).local);
  const hlc = hlcOfWallMs(locals[0]!.nowMs());
  const young = entriesNamed("young", DELETED_BUCKETS_MAX - 1, { isDeleted: true, hlc });
  cluster.world.runUntil(Promise.all(locals.map(({ buckets }) => buckets.merge(young))));
  // A member that is down may not know the oldest deletion yet.
  expect(codeOf(cluster.request(0, "/v1/buckets/first", DELETE))).toBe("409 too-many-buckets");
  const horizon = { writesMs: locals[0]!.nowMs(), earlierMs: locals[0]!.nowMs() };
  cluster.world.runUntil(locals[0]!.time.horizon.learn(horizon));
  expect(cluster.request(0, "/v1/buckets/first", DELETE).status).toBe(204);
  cluster.waitFor("one table", () => hasOneTable(cluster), 10_000);
  expect(locals.map(({ buckets }) => buckets.entryOf("old0"))).toEqual([undefined, undefined]);
  expect(codeOf(cluster.request(0, "/v1/buckets/second", DELETE))).toBe("409 too-many-buckets");
  expect(setBucket(cluster, 1, "second", { ttl: 1 }).status).toBe(200);
});
