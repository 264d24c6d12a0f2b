/** `hutch snapshot` where a node of the cluster says nothing, or stops doing so. */
// Needs real time.
import { expect, test } from "bun:test";
import { hutch } from "../../harness/node-process.ts";

const NODES = ["n1", "n2", "n3"];

/** A cluster behind one address, with the snapshots that its nodes take. */
class FakeCluster implements Disposable {
  readonly taken = new Map<string, string[]>(NODES.map((node) => [node, []]));
  minute = 10;
  /** Does not answer, and counts as there until somebody has noticed. */
  silent = "n3";
  #isNoticed = false;
  /** Is silent from the moment on in which it is to take one. */
  failing = "";
  readonly #server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: (request) => this.#answer(request),
  });

  run(...args: readonly string[]) {
    const environment = { HUTCH_URL: `http://127.0.0.1:${this.#server.port}` };
    return hutch(["snapshot", ...args], { environment });
  }

  async #answer(request: Request): Promise<Response> {
    const node = request.headers.get("X-Node") ?? "n1";
    const headers = { "X-Node": node };
    const { pathname } = new URL(request.url);
    if (request.method === "POST" && node === this.failing) this.silent = node;
    if (node === this.silent) {
      this.#isNoticed = true;
      const detail = `Cannot ask node "${node}": it does not respond`;
      return Response.json({ code: "unavailable", detail }, { status: 503, headers });
    }
    const taken = this.taken.get(node)!;
    if (request.method === "POST")
      taken.push(`${((await request.json()) as { name: string }).name} ${this.minute}`);
    const answers: Record<string, unknown> = {
      "/v1/cluster/nodes": {
        nodes: NODES.map((id) => {
          const isDown = this.#isNoticed && id === this.silent;
          return { id, state: isDown ? "down" : "up", address: "127.0.0.1:1" };
        }),
      },
      "/v1/cluster": { name: "hutch", id: "c1" },
      "/v1/admin/snapshot": { id: "1" },
      "/v1/admin/jobs/1": { state: "done" },
      "/v1/admin/snapshots": {
        snapshots: taken.map((one) => {
          const [name, minute] = one.split(" ");
          return { name, tables: 1, bytes: 1, created: `2026-12-24T03:${minute}:00.5Z` };
        }),
      },
    };
    return Response.json(answers[pathname] ?? {}, { headers });
  }

  [Symbol.dispose](): void {
    void this.#server.stop(true);
  }
}

test("hutch snapshot take names a node that stands still, and how to take it of the others", async () => {
  using cluster = new FakeCluster();
  const refused = await cluster.run("take", "monday");
  expect([refused.exitCode, refused.stdout]).toEqual([69, ""]);
  expect(refused.stderr).toBe(
    "hutch: Cannot take the snapshot: n3 does not respond, so no node takes one; " +
      "--node n1,n2 takes it without n3\n",
  );
  expect([...cluster.taken.values()]).toEqual([[], [], []]);
  const taken = await cluster.run("take", "monday", "--node", "n1,n2");
  expect([taken.exitCode, taken.stdout]).toEqual([
    0,
    expect.stringContaining("snapshot monday is taken of n1, n2 alone: "),
  ]);
});

test("no snapshot is called one of all nodes while a node does not answer", async () => {
  using cluster = new FakeCluster();
  cluster.silent = "";
  expect((await cluster.run("take", "whole")).stdout).toContain("snapshot whole is taken: ");
  expect((await cluster.run("ls")).stdout).toMatch(/whole .* all 3 /);
  cluster.failing = "n2";
  const part = await cluster.run("take", "part");
  expect([part.exitCode, part.stdout, part.stderr]).toEqual([
    69,
    expect.stringContaining("snapshot part is taken of n1, n3 alone: "),
    expect.stringContaining('Cannot ask node "n2"'),
  ]);
  const shown = await cluster.run("ls");
  expect([shown.exitCode, shown.stderr]).toEqual([0, "not there: n2\n"]);
  expect(shown.stdout).toMatch(/whole .* n1, n3 /);
  expect(shown.stdout).toMatch(/part .* n1, n3 /);
});

test("nothing is added to a snapshot that some have, unless the others are named; its times show it", async () => {
  using cluster = new FakeCluster();
  cluster.silent = "";
  await cluster.run("take", "monday", "--node", "n1,n2");
  cluster.minute = 40;
  const again = await cluster.run("take", "monday");
  expect([again.exitCode, again.stdout, again.stderr]).toEqual([
    78,
    "",
    'hutch: Cannot take snapshot "monday": there is one of that name (n1, n2)\n',
  ]);
  expect(cluster.taken.get("n3")).toEqual([]);
  await cluster.run("take", "monday", "--node", "n3");
  expect((await cluster.run("ls")).stdout).toMatch(
    /monday +2026-12-24 03:10:00 to 2026-12-24 03:40:00 +all 3 /,
  );
});
