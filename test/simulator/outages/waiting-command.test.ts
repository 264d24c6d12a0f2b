/** The real command and the client, with a simulated cluster whose deletion by prefix waits. */
// Needs real time.
import { expect, test } from "bun:test";
import { HutchClient } from "../../../src/client/index.ts";
import { Site } from "../../backup/fixture.ts";
import { Scene } from "./waiting-scene.ts";

test("the command and the client end after the first pass, and say that the job goes on", async () => {
  const scene = new Scene();
  const { cluster, node, fallback } = scene;
  scene.swap([fallback], []);
  await using site = new Site();
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url, method }) {
      const { pathname, search } = new URL(url);
      const { text, status, headers } = cluster.request(node, pathname + search, { method });
      cluster.world.run(200);
      return new Response(text === "" ? null : text, { status, headers });
    },
  });
  const goesOn = `hints on ${cluster.names[fallback]} may bring back more; the job goes on by itself`;
  const run = await site.storeAt(server.url.origin).run("delete", "b", "--prefix", "u/", "--yes");
  expect(run.stdout).toStartWith("waiting: deleted 1,");
  expect([run.exitCode > 0, run.stderr]).toEqual([true, expect.stringContaining(goesOn)]);
  const client = new HutchClient({ urls: [server.url.origin], routing: "any" });
  const job = await client.bucket("b").deletePrefix("u/");
  await expect(job.done()).rejects.toThrow(goesOn);
  scene.swap([], [fallback]);
  cluster.world.run(5000);
  expect(await job.done()).toMatchObject({ state: "done" });
});
