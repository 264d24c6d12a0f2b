/** Real nodes that restart on other peer ports. */
// Needs real time.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { freePort } from "../../harness/free-port.ts";
import { NodeProcess, withDirectory } from "../../harness/node-process.ts";

test("nodes that move one after the other find each other, and a third one joins them", () =>
  withDirectory(async (directory) => {
    const started: NodeProcess[] = [];
    const start = (name: string, peer: string, ...seeds: string[]): Promise<NodeProcess> =>
      NodeProcess.start(join(directory, name), {
        args: ["--node-id", name, "--preset", "local", "--peer", peer, "--seeds", seeds.join()],
        onSpawn: (node) => started.push(node),
      });
    const address = (): string => `127.0.0.1:${freePort()}`;
    const untilServing = async ({ url }: NodeProcess, count: number): Promise<void> => {
      for (; ; await Bun.sleep(50)) {
        const { nodes } = (await (await fetch(`${url}/v1/cluster/nodes`)).json()) as {
          nodes: { state: string; partitions: number }[];
        };
        const serving = nodes.filter(({ state, partitions }) => state === "up" && partitions > 0);
        if (serving.length === count) return;
      }
    };
    try {
      const [oldA, oldB, newA, newB] = [address(), address(), address(), address()];
      const a = await start("a", oldA, oldA);
      const b = await start("b", oldB, oldA);
      await untilServing(a, 2);
      await a.end("SIGTERM");
      await start("a", newA, oldB);
      await b.end("SIGTERM");
      const moved = await start("b", newB, newA);
      await start("c", address(), newA, newB);
      await untilServing(moved, 3);
      const init = { method: "PUT", body: "x", headers: { "X-Consistency": "ALL" } };
      expect((await fetch(`${moved.url}/v1/kv/app/key`, init)).status).toBe(204);
    } finally {
      await Promise.all(started.map((node) => node.end("SIGKILL")));
    }
  }));
