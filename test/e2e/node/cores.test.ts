/** `hutch serve --cores`: a lone node gets a neighbour on its machine, one dies and is back, all stop with one signal. */
// Needs real time.
import { expect, test } from "bun:test";
import { type NodeLine, put } from "../../harness/cluster-eyes.ts";
import { NodeProcess, startCommand, withDirectory } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { until } from "../../harness/until.ts";

async function answer(url: string): Promise<string> {
  const response = await fetch(url, { headers: { Connection: "close" } });
  return `${response.status} ${await response.text()} of ${response.headers.get("X-Node")}`;
}

test("a lone node's data are those of the first of two; both answer one address; one that dies is started again", async () => {
  await withDirectory(async (directory) => {
    const [port, peer] = [freePort(), freePort()];
    const common = ["--preset", "local", "--partitions", "16", "--peer", `127.0.0.1:${peer}`];
    const alone = await NodeProcess.start(directory, { port, args: common });
    expect((await put(alone.key("b", "old"), "kept")).status).toBe(204);
    expect(await alone.end("SIGTERM")).toBe(0);

    const own = ["--data-dir", directory, "--listen", `127.0.0.1:${port}`];
    const machine = startCommand(["serve", "--cores", "2", ...own, ...common]);
    try {
      const screen = await machine.until("try: ");
      expect(screen).toContain(`is ready on http://127.0.0.1:${port}, 2 nodes, data in`);
      expect(screen).toContain(`n1-2  http://127.0.0.1:${port + 2}  peers 127.0.0.1:${peer + 1}`);
      const heard = new Set<string>();
      await until(
        "both nodes answer",
        async () => heard.add(await answer(alone.key("b", "old"))).size === 2,
      );
      expect([...heard].sort()).toEqual(["200 kept of n1", "200 kept of n1-2"]);

      // The ring knew the lone node by another host.
      const nodes = async (): Promise<readonly NodeLine[]> =>
        ((await (await fetch(`${alone.url}/v1/cluster/layout`)).json()) as { nodes: NodeLine[] })
          .nodes;
      await until("the nodes share a host", async () =>
        (await nodes()).every(({ zone }) => zone.host === "n1"),
      );

      // Whichever node answers lists the jobs of both, unless one is named.
      const flush = await fetch(`${alone.url}/v1/admin/flush?node=n1-2`, { method: "POST" });
      const { id } = (await flush.json()) as { id: string };
      const jobsAt = async (at: number, headers = {}): Promise<string> =>
        (await fetch(`http://127.0.0.1:${port + at}/v1/admin/jobs`, { headers })).text();
      for (const at of [0, 1, 2]) {
        expect((await jobsAt(at)).split(id)).toHaveLength(2);
        expect(await jobsAt(at, { "X-Node": "n1" })).not.toContain(id);
      }

      const [second] = Bun.spawnSync(["pgrep", "-P", `${machine.pid}`, "-f", "n1-2"])
        .stdout.toString()
        .split("\n");
      process.kill(Number(second), "SIGKILL");
      // Its jobs are gone with it, and the answer says so for as long as it is down.
      expect(await jobsAt(1)).not.toContain(id);
      expect(await machine.untilNoted("node_starts_again")).toContain('"nodeId":"n1-2"');
      const revived = `http://127.0.0.1:${port + 2}/v1/kv/b/old`;
      await until(
        "the node is back",
        async () => (await answer(revived).catch(() => "")) === "200 kept of n1-2",
      );
      expect(await machine.end("SIGTERM")).toBe(0);
    } finally {
      await machine.end("SIGKILL");
    }
  });
});

test("a node that starts in another rack than the layout has logs the command that moves it", async () => {
  await withDirectory(async (directory) => {
    const [port, peer] = [freePort(), freePort()];
    const line = ["serve", "--data-dir", directory, "--listen", `127.0.0.1:${port}`];
    line.push("--preset", "local", "--partitions", "16", "--peer", `127.0.0.1:${peer}`);
    const warningsIn = async (rack: string): Promise<string[]> => {
      const node = startCommand([...line, "--rack", rack]);
      await node.until("is ready");
      await node.end("SIGTERM");
      return (await node.untilNoted("node_stopped")).match(/.*zone_differs.*/g) ?? [];
    };
    expect(await warningsIn("r1")).toEqual([]);
    expect(await warningsIn("r2")).toEqual([
      expect.stringContaining("`hutch layout stage --node n1 --rack r2`"),
    ]);
  });
});
