/** docs/python.md, run by real Python on a cluster of three. */
import { expect } from "bun:test";
import { freePort } from "../harness/free-port.ts";
import { withCluster } from "../harness/node-process.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { required } from "../harness/prerequisites.ts";

/** Forwards each request to a node, and closes the connection instead of returning the response. */
function losingProxy(nodeUrl: string) {
  const lost: string[] = [];
  const server = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: {
      open(client) {
        client.data = Bun.connect({
          hostname: "127.0.0.1",
          port: Number(new URL(nodeUrl).port),
          socket: {
            data(node, response) {
              lost.push(response.toString().slice(0, "HTTP/1.1 200".length));
              node.end();
              client.end();
            },
          },
        });
      },
      async data(client, bytes) {
        const copy = Buffer.from(bytes);
        (await client.data).write(copy);
      },
    },
  });
  return {
    lost,
    url: `http://127.0.0.1:${server.port}`,
    [Symbol.dispose]: () => server.stop(true),
  };
}

testUnless(lacking("python3-requests"))(
  "docs/python.md prints what it says, although one node is down and another loses its responses",
  async () => {
    await withCluster(3, async (cluster) => {
      using proxy = losingProxy(cluster.url(0));
      const program = blocksOf(pageText("docs/python.md"))
        .filter(({ language }) => language === "python")
        .flatMap(({ lines }) => lines)
        .join("\n")
        .replace("http://127.0.0.1:7001", `http://127.0.0.1:${freePort()}`)
        .replace("http://127.0.0.1:7002", proxy.url)
        .replace("http://127.0.0.1:7003", cluster.url(1));
      const said = [...program.matchAll(/^print\(.*  # (.+)$/gm)].map(([, line]) => line);
      const child = Bun.spawn([required("python3-requests"), "-c", program], {
        stderr: "pipe",
        env: { ...process.env, no_proxy: "127.0.0.1" },
      });
      const [out, error] = await Promise.all([child.stdout.text(), child.stderr.text()]);
      expect([await child.exited, error]).toEqual([0, ""]);
      expect(said.length).toBeGreaterThan(3);
      expect(out.trim().split("\n")).toEqual(said);
      // The first node did apply the increment, and the counter is 1 all the same.
      expect(proxy.lost[0]).toBe("HTTP/1.1 200");
    });
  },
);

testUnless(lacking("python3-requests"))(
  "docs/python.md marks a write as a first attempt, until an attempt may have been applied",
  async () => {
    const marks: (string | null)[] = [];
    const problem = (status: number, retry: string) =>
      Response.json({ retry }, { status, headers: { "Content-Type": "application/problem+json" } });
    const responses = [
      // The increment of the page's first line, and that of its second.
      ...[problem(503, "safe"), problem(504, "safe-with-idempotency-key"), Response.json(1)],
      Response.json(1),
    ];
    await using node = Bun.serve({
      port: 0,
      hostname: "127.0.0.1",
      fetch: ({ headers }) => (marks.push(headers.get("X-Attempt")), responses.shift()),
    });
    const run = async (first: string) => {
      const program = blocksOf(pageText("docs/python.md"))
        .find(({ language }) => language === "python")
        .lines.join("\n")
        .replace("http://127.0.0.1:7001", first)
        .replaceAll(/http:\/\/127\.0\.0\.1:700[23]\b/g, node.url.origin);
      const env = { ...process.env, no_proxy: "127.0.0.1" };
      const command = [required("python3-requests"), "-c", program];
      expect(await Bun.spawn(command, { env }).exited).toBe(0);
      return marks.splice(0);
    };
    expect(await run(`http://127.0.0.1:${freePort()}`)).toEqual(["first", "first", null, "first"]);

    using proxy = losingProxy(node.url.origin);
    responses.push(...[1, 1, 1, 1].map((count) => Response.json(count)));
    expect(await run(proxy.url)).toEqual(["first", null, "first", null]);
  },
);
