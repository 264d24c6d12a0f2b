/** Reads with bounded staleness in a simulated cluster. */
import { expect, test } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { freshSeeds } from "../../support/fresh-seeds.ts";
import { sliced } from "../../support/long-run.ts";
import { runStaleness } from "./staleness.scenes.ts";

test.each(freshSeeds(sliced(20, 3)))("the bound holds under faults, seed %d", (seed) => {
  expect(runStaleness(seed)).toBe("");
});

const JSON_TYPE = { "Content-Type": "application/json" };
const BOUND = { "X-Max-Staleness": "1s" };

test.each([
  ["an ordinary bucket", {}],
  ["an lww bucket", { conflicts: "lww" }],
  ["a strong bucket", { strong: true }],
  ["a cache", { cache: { bytesMax: "1MiB" } }],
])("in %s, a node that is no replica serves a hot key from memory", (_, properties) => {
  const cluster = new SimCluster("staleness", { nodes: 4 }).form();
  const body = JSON.stringify(properties);
  expect(
    cluster.request(0, "/v1/buckets/b", { method: "PUT", headers: JSON_TYPE, body }).status,
  ).toBe(200);
  cluster.world.run(2000);
  const owners = cluster.ownersOf("b", "k");
  const outsider = cluster.present.find((index) => !owners.includes(index))!;
  const put = (index: number, value: string) =>
    expect(cluster.request(index, "/v1/kv/b/k", { method: "PUT", body: value }).status).toBe(204);
  const get = (headers: Record<string, string> = BOUND) =>
    cluster.request(outsider, "/v1/kv/b/k", { headers });

  // Absence is cached like a value.
  expect(get().status).toBe(404);
  put(owners[0]!, "one");
  cluster.world.run(100);
  expect([get().status, get().headers.get("X-Age")]).toEqual([
    404,
    expect.stringMatching(/^1\d\dms$/),
  ]);
  expect(get({ "X-Max-Staleness": "50ms" }).text).toBe("one");
  for (let i = 0; i < 4; i++) expect(get().text).toBe("one");

  // A request without a bound, and one at another level, do not get the cached result.
  put(owners[0]!, "two");
  expect([get().text, get({}).text, get({}).headers.get("X-Age")]).toEqual(["one", "two", null]);
  if (!("cache" in properties)) {
    expect(get({ ...BOUND, "X-Consistency": "ALL" }).text).toBe("two");
    expect(get({ ...BOUND, "X-Session": "new" }).text).toBe("two");
  }
  put(outsider, "three");
  expect(get().text).toBe("three");

  const { clients } = cluster.clusterOf(outsider);
  const read = clients.keys.read.bind(clients.keys);
  let reads = 0;
  clients.keys.read = (...args) => (reads++, read(...args));
  for (let i = 0; i < 1000; i++) {
    const { text, headers } = get();
    // The refresh comes before the bound, so that no request waits.
    expect([text, parseInt(headers.get("X-Age")!) < 800]).toEqual(["three", true]);
    cluster.world.run(5);
  }
  expect(reads).toBeGreaterThanOrEqual(5);
  expect(reads).toBeLessThanOrEqual(2 * 5);
});

test("a bound without a unit is refused, also for a cached response", () => {
  const cluster = new SimCluster("staleness", { nodes: 3 }).form();
  cluster.request(0, "/v1/kv/b/k", { method: "PUT", body: "v" });
  for (let i = 0; i < 4; i++) cluster.request(0, "/v1/kv/b/k", { headers: BOUND });
  const { status, text } = cluster.request(0, "/v1/kv/b/k", {
    headers: { "X-Max-Staleness": "500" },
  });
  expect([status, JSON.parse(text).detail]).toEqual([400, expect.stringContaining("500ms or 2s")]);
});
