import { expect, spyOn, test } from "bun:test";
import type { Send } from "../../../src/client/client.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import { runHarmlessRollbacks } from "./harmless-rollback.scenes.ts";
import { rollBack, runRollbacks, sendInto } from "./rollback.scenes.ts";

test.each([freshSeed()])(
  "rollback: every kind of key returns to its backup with a node down (seed %d)",
  async (seed) => expect(await runRollbacks(seed)).toBe(""),
);

const FIRST = freshSeed() >>> 1;

test.each([FIRST, FIRST + 1, FIRST + 2])(
  "rollback: renewed sessions stay, and a running deletion ends (seed %d)",
  async (seed) => expect(await runHarmlessRollbacks(seed)).toBe(""),
);

test("rollback: a linked cluster gets the overwrites, undeletes and deletes", async () => {
  const both = new LinkedClusters("rollback", ["eu", "us"], {}, 1).link();
  const [eu, us] = both.sides as [SimCluster, SimCluster];
  for (const key of ["spoiled", "deleted"]) both.put(eu, key, "good");
  const saved = eu.request(0, `/v1/export/${SHOP}`).text;
  both.world.run(3000);
  for (const key of ["spoiled", "added"]) both.put(us, key, "bad");
  both.delete(us, "deleted", both.get(us, "deleted").headers.get("X-Causal-Context")!);
  both.world.run(3000);
  const counts = await rollBack(
    sendInto(eu, () => 0),
    SHOP,
    saved,
  );
  expect(counts).toMatchObject({ overwritten: 1, restored: 1, removed: 1 });
  // Restored keys cross a link with its next check.
  both.world.run(15_000);
  expect(["spoiled", "deleted"].map((key) => both.get(us, key).text)).toEqual(["good", "good"]);
  expect(both.get(us, "added").status).toBe(404);
});

function oneNode() {
  const cluster = new SimCluster("rollback", { nodes: 1 }).form();
  const ask = (key: string, init: RequestInit = {}) => cluster.request(0, `/v1/kv/b/${key}`, init);
  const put = (key: string, headers = {}) => ask(key, { method: "PUT", body: "v", headers });
  const save = (): string => cluster.request(0, "/v1/export/b").text;
  return { cluster, ask, put, save, send: sendInto(cluster, () => 0) };
}

test("rollback: a value whose expiry has passed stays absent", async () => {
  const { cluster, ask, put, save, send } = oneNode();
  for (const key of ["left", "rewritten"]) put(key, { "X-TTL": "5s" });
  const saved = save();
  put("rewritten");
  cluster.world.run(6000);
  // A recovery point inherits the lines of its full backup, which may have expired in between.
  const fromMs = Math.floor(cluster.machines[0]!.clock.wallMs());
  expect(await rollBack(send, "b", saved, { fromMs, untilMs: fromMs })).toMatchObject({
    expired: 1,
    removed: 1,
    unchanged: 0,
  });
  expect([ask("left").status, ask("rewritten").status]).toEqual([404, 404]);
});

test("rollback: an expiry that was shortened or removed returns, unless it has passed", async () => {
  const { cluster, ask, put, save, send } = oneNode();
  const keys = ["shortened", "removed"];
  const expiries = () => keys.map((key) => ask(key).headers.get("X-Expires-At"));
  for (const key of keys) put(key, { "X-TTL": "1h" });
  put("passed", { "X-TTL": "5s" });
  const [saved, before] = [save(), expiries()];
  put("shortened", { "X-TTL": "1m" });
  for (const key of ["removed", "passed"]) put(key);
  cluster.world.run(6000);
  expect(await rollBack(send, "b", saved)).toMatchObject({ overwritten: 2, unchanged: 1 });
  expect(expiries()).toEqual(before);
});

test("rollback: a concurrent tombstone beside the saved value goes away", async () => {
  const { ask, put, save, send } = oneNode();
  const stale = put("k").headers.get("X-Causal-Context")!;
  put("k");
  const saved = save();
  ask("k", { method: "DELETE", headers: { "X-Causal-Context": stale } });
  expect(ask("k").status).toBe(300);
  await rollBack(send, "b", saved);
  expect(ask("k").status).toBe(200);
});

test("rollback: equal keys are not sent, and only a restore without a time is marked as complete", async () => {
  const { cluster, put, save, send } = oneNode();
  put("k");
  const posts: string[] = [];
  const tapped: Send = (url, request) => {
    if (request.body || url.includes("last=true")) posts.push(url);
    return send(url, request);
  };
  const changedSinceMs = cluster.machines[0]!.clock.wallMs() - 5000;
  expect(await rollBack(tapped, "b", save(), { changedSinceMs })).toMatchObject({ unchanged: 1 });
  expect(posts).toEqual([]);
  await rollBack(tapped, "b", save());
  expect(posts).toEqual([expect.stringContaining("last=true")]);
});

const withoutPauses = () => spyOn(Bun, "sleep").mockResolvedValue(undefined);

test("rollback: an export that breaks off continues after its last key", async () => {
  using _ = withoutPauses();
  const { put, send } = oneNode();
  for (const key of ["a", "b", "c"]) put(key);
  const breaking: Send = async (url, request) => {
    const response = await send(url, request);
    if (!url.includes("/export/")) return response;
    return new Response((await response.text()).replace(/\n.+/s, "\n{"), response);
  };
  expect(await rollBack(breaking, "b", "", { isDryRun: true })).toMatchObject({ removed: 3 });
});

test("rollback: a gap between two lines, and the refusal that follows, are not the end of the export", async () => {
  using _ = withoutPauses();
  const { put, send } = oneNode();
  for (const key of ["a", "b", "c"]) put(key);
  const starts: (string | null)[] = [];
  async function* untilGap(text: string): AsyncGenerator<Uint8Array> {
    yield Buffer.from(text.replace(/\n.*/s, "\n"));
    throw new TypeError("the connection was closed");
  }
  const withGap: Send = async (url, request) => {
    const response = await send(url, request);
    if (!url.includes("whole=true")) return response;
    const attempt = starts.push(new URL(url).searchParams.get("after"));
    if (attempt === 2) return new Response(null, { status: 503 });
    if (attempt > 2) return response;
    const lines = untilGap(await response.text());
    const pull = async (stream: ReadableStreamDefaultController) =>
      stream.enqueue((await lines.next()).value);
    return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }), response);
  };
  expect(await rollBack(withGap, "b", "", { isDryRun: true })).toMatchObject({ removed: 3 });
  expect(starts.slice(1)).toEqual(["a", "a"]);
});

test("rollback: a backup that is out of order is refused", async () => {
  const { put, save, send } = oneNode();
  for (const key of ["a", "b"]) put(key);
  const reversed = save().match(/.*\n/g)!.reverse().join("");
  const failure = await rollBack(send, "b", reversed, { isDryRun: true }).catch(String);
  expect(failure).toContain("not in order");
});
