/** Orders that follow `hutch cluster --kill` at once. */
// Needs real time.
import { expect, test } from "bun:test";
import { LocalCluster } from "../../../src/cli/cluster/local-cluster.ts";
import { freePort } from "../../harness/free-port.ts";
import { withDirectory } from "../../harness/node-process.ts";

function withStarting(body: (cluster: LocalCluster, exited: Promise<number>) => Promise<void>) {
  return withDirectory(async (dataDir) => {
    const [listen, peer] = [freePort(), freePort()].map((port) => `127.0.0.1:${port}`);
    const args = ["serve", "--data-dir", dataDir, "--listen", listen, "--peer", peer];
    const cluster = new LocalCluster([{ id: "n1", args, dataDir } as any], false);
    cluster.isShown = true;
    await body(cluster, cluster.run());
  });
}

test("a stop before the killed node has ended gives exit code 0", () =>
  withStarting(async (cluster, exited) => {
    const killed = cluster.kill("n1");
    cluster.stop();
    await killed;
    expect(await exited).toBe(0);
  }));

test("a node that dies during the stop without an order still fails it", () =>
  withStarting(async (cluster, exited) => {
    cluster.named("n1").signal("SIGKILL");
    cluster.stop();
    expect(await exited).toBe(74);
  }));

test("the order ends only when the node is down, so that `--start` can follow", () =>
  withStarting(async (cluster) => {
    await cluster.kill("n1");
    expect(cluster.named("n1").isRunning).toBe(false);
  }));
