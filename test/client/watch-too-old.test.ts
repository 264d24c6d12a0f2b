// Needs real time.
import { expect, test } from "bun:test";
import { HutchClient } from "../../src/client/index.ts";
import { FakeWorld, never, problem, refuse, reply } from "./fake-world.ts";

test("a watch that ends and is refused as too old at its id throws, and does not retry", async () => {
  const asked: (string | null)[] = [];
  const node = { "X-Node": "n1" };
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) => {
      const { pathname, searchParams } = new URL(url);
      if (!pathname.startsWith("/v1/watch/")) return new Response(null, { status: 404 });
      asked.push(searchParams.get("since"));
      if (asked.length === 1) return new Response(`{"id":"1770091506789"}\n`, { headers: node });
      const problem = { status: 410, code: "too-old", detail: "restored", retry: "no" };
      const headers = { ...node, "Content-Type": "application/problem+json" };
      return Response.json(problem, { status: 410, headers });
    },
  });
  const client = new HutchClient({ urls: [server.url.origin] });
  const watching = Array.fromAsync(client.bucket("b").watch({ since: "0" }));
  await expect(watching).rejects.toMatchObject({ code: "too-old" });
  expect(asked).toEqual(["0", "1770091506789"]);
});

const NODES = {
  own: () => reply(200, '{"key":"a","deleted":true}\n'),
  other: () => problem(410, "too-old", "no"),
  dead: refuse,
  hung: never,
};

/** Resumes a watch in a new client that begins at the address `first`. Returns its first key, or its error's code. */
async function resume(nodes: readonly (keyof typeof NODES)[], first: number, retries?: number) {
  const world = new FakeWorld(({ url }) => {
    const node = nodes[Number(new URL(url).hostname.slice(1))]!;
    return url.includes("/v1/watch/") ? NODES[node]() : reply(404, null);
  });
  world.randomNext = (first + 0.5) / nodes.length;
  const urls = nodes.map((_, index) => `http://n${index}`);
  const client = new HutchClient({ urls, platform: world.platform, retries });
  const watch = client.bucket("b").watch({ since: "1770091506789" });
  const outcome = await world.run(watch.next()).then(
    ({ value }) => value?.key,
    ({ code }) => code,
  );
  await watch.return();
  return { outcome, asked: world.sent.filter(({ url }) => url.includes("/v1/watch/")) };
}

test.each([undefined, 0])(
  "a watch finds the cluster of its marker; retries: %p",
  async (retries) => {
    const nodes = ["other", "other", "other", "other", "other", "own"] as const;
    for (const first of nodes.keys())
      expect((await resume(nodes, first, retries)).outcome).toBe("a");
  },
);

test("a marker that every address refuses is offered once to each", async () => {
  const { outcome, asked } = await resume(["other", "other", "other"], 1);
  expect(outcome).toBe("too-old");
  expect(asked.map(({ url }) => new URL(url).hostname).sort()).toEqual(["n0", "n1", "n2"]);
});

test.each(["dead", "hung"] as const)("a watch whose cluster is %s gets too-old", async (own) => {
  for (const retries of [undefined, 0])
    expect((await resume(["other", own, own, own, own, own], 0, retries)).outcome).toBe("too-old");
});
