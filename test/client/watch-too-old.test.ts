// Needs real time.
import { expect, test } from "bun:test";
import { HutchClient } from "../../src/client/index.ts";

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
