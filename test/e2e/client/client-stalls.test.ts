/** The built client while a node, its own event loop or a lease's holder stalls. The scenes mostly wait, so they overlap. */
// Needs real time.
import { afterAll, test } from "bun:test";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { sharedNode, testScenes } from "./client-runner.ts";
import { ClusterProcess } from "../../harness/node-process.ts";
import { DEFAULT_TIMEOUTS } from "../../harness/timeouts.ts";

const clusters: ClusterProcess[] = [];
afterAll(() => Promise.all(clusters.map((cluster) => cluster.stop())));
const node = sharedNode();

async function ownCluster(): Promise<object> {
  const directory = mkdtempSync(join(node.directory, "cluster-"));
  const cluster = await ClusterProcess.start(3, directory, {
    args: ["--partitions", "16", ...DEFAULT_TIMEOUTS],
  });
  clusters.push(cluster);
  await untilAllUp(cluster);
  return { urls: cluster.urls, hungUrl: cluster.url(1), pid: cluster.node(1).child.pid };
}

testScenes("hung-node.mjs", ownCluster, { declare: test.concurrent });
testScenes("blocked-loop.mjs", () => node, { declare: test.concurrent });
testScenes("leases.mjs", () => node, { declare: test.concurrent });
