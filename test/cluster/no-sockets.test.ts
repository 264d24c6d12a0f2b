/** How a node without peer ports differs from a single node that others may join. */
import { expect, test } from "bun:test";
import { NO_SOCKETS } from "../../src/node/no-sockets.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { startMemoryNode } from "../support/memory-node.ts";

async function start(flags = {}) {
  const { app } = await startMemoryNode(new ManualClock(), flags);
  return async (method: string, path: string, json?: object) => {
    const headers = { "Content-Type": "application/json" };
    const init = { method, headers, body: json && JSON.stringify(json) };
    const response = await app.fetch(new Request(`http://localhost${path}`, init));
    return { status: response.status, text: await response.text() };
  };
}

test("it ignores its seeds, and is ready at once", async () => {
  const ask = await start({ seeds: "127.0.0.1:7102,127.0.0.1:7103" });
  expect(await ask("GET", "/readyz")).toMatchObject({ status: 200 });
  expect(await ask("PUT", "/v1/kv/demo/a", {})).toMatchObject({ status: 204 });
});

test("it sets the n of a bucket at once, and its layout never changes", async () => {
  const ask = await start();
  await ask("PUT", "/v1/kv/demo/a", {});
  for (const n of [5, 2, 3])
    expect((await ask("PATCH", "/v1/buckets/demo", { n })).text).toContain(`"n":${n},`);
  expect((await ask("POST", "/v1/cluster/layout/revert")).text).toContain("a cluster of one");
  expect((await ask("GET", "/v1/cluster")).text).toContain('"layoutVersion":1,');
});

test("on the directory of a member it is that member, with the others down", () => {
  let hasPeers = true;
  const wrapPeers = (ports) => (hasPeers ? ports : NO_SOCKETS);
  const cluster = new SimCluster("no sockets", { nodes: 3, wrapPeers }).form();
  const get = (level: string) =>
    cluster.request(0, "/v1/kv/demo/a", { headers: { "X-Consistency": level } });
  cluster.request(0, "/v1/kv/demo/a", { method: "PUT", body: "one" });
  cluster.world.runUntil(cluster.stop(0));
  hasPeers = false;
  cluster.restart(0);
  cluster.world.run(30_000);
  expect([get("ONE").text, get("QUORUM").status]).toEqual(["one", 503]);

  cluster.world.runUntil(cluster.stop(0));
  hasPeers = true;
  cluster.restart(0);
  cluster.world.run(30_000);
  expect(get("ALL").text).toBe("one");
});
