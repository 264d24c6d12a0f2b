/** The built client beside an application, on Node and on Bun. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { hutch, withCluster } from "../../harness/node-process.ts";
import { sliced } from "../../support/long-run.ts";
import { RUNTIMES, runScene, sharedNode, testScenesInTurn } from "./client-runner.ts";

const node = sharedNode();

testScenesInTurn("sidecar.mjs", () => node);

describe.each(RUNTIMES)("on %s", (runtime) => {
  // On Node, the first calls already lack descriptors, and each one is dear.
  const callCount = runtime === "node" ? sliced(2000, 600) : 2000;
  test("a burst waits for connections in a process with 256 descriptors", () =>
    runScene(runtime, "surviving.mjs", "descriptors", { ...node, callCount }, [
      "sh",
      "-c",
      'ulimit -n 256 && exec "$@"',
      "sh",
    ]));

  test("the upload of a stream keeps no copy of it", () =>
    runScene(runtime, "surviving.mjs", "upload", {}));

  test("no call fails while the only node restarts", () =>
    withCluster(
      1,
      async (cluster) => {
        const { child } = cluster.node(0);
        const restart = child.exited.then(() => cluster.kill(0)).then(() => cluster.restart(0));
        await runScene(runtime, "surviving.mjs", "restart", { urls: cluster.urls, pid: child.pid });
        await restart;
      },
      { hasSeeds: false },
    ));

  test("no read of a cache fails when one of three nodes is killed", () =>
    withCluster(3, async (cluster) => {
      await untilAllUp(cluster);
      await runScene(runtime, "surviving.mjs", "cache", {
        urls: cluster.urls,
        pid: cluster.node(1).child.pid,
      });
    }));
});

test("on Bun, the watch that would take the last request is refused", () =>
  runScene("bun", "surviving.mjs", "watches", node, ["env", "BUN_CONFIG_MAX_HTTP_REQUESTS=8"]));

test("hutch touch extends a key, and tells of an absent one", async () => {
  const run = (line: string) => hutch(line.split(" "), { environment: { HUTCH_URL: node.url } });
  await run("put touched/k v --ttl 60");
  const { isThere, expiresAt } = JSON.parse((await run("touch touched/k --ttl 2h --json")).stdout);
  expect([isThere, Date.parse(expiresAt) - Date.now() > 7_000_000]).toEqual([true, true]);
  const [absent, unread] = [
    await run("touch touched/none --ttl 2h"),
    await run("get touched/none"),
  ];
  expect([absent.exitCode, absent.stderr]).toEqual([unread.exitCode, unread.stderr]);
  expect((await run("touch touched/k")).stderr).toContain("time to live");
});
