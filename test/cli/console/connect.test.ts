/** Reaching one node by way of others. */
// Needs real time.
import { expect, test } from "bun:test";
import { CLUSTER_HEADER } from "../../../src/base/cluster-tag.ts";
import { connectTo } from "../../../src/cli/console/connect.ts";

const SUMMARY = { name: "hutch", id: "0123abcd" };

/** A node that answers for itself whatever is asked. */
function startNode(id: string, others: readonly object[] = []): Bun.Server<undefined> {
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch(request) {
      const headers = { "X-Node": id, [CLUSTER_HEADER]: SUMMARY.id };
      if (request.url.endsWith("/nodes")) return Response.json({ nodes: others }, { headers });
      return Response.json(SUMMARY, { headers });
    },
  });
}

test("connectTo() goes to the node's own address where a proxy drops the name", async () => {
  const far = startNode("n2");
  const near = startNode("n1", [{ id: "n2", address: `127.0.0.1:${far.port}` }]);
  try {
    const options = { url: `http://127.0.0.1:${near.port}` };
    expect(await (await connectTo(options, "n2")).nodeName()).toBe("n2");
    expect(await (await connectTo(options, "n1")).nodeName()).toBe("n1");
    await expect(connectTo(options, "n3")).rejects.toThrow('Cannot find node "n3"');
  } finally {
    await Promise.all([near.stop(true), far.stop(true)]);
  }
});

test("an address that says nothing gets one request, and the node that answers first stays the one", async () => {
  let waited = 0;
  const silent = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      if (!url.endsWith("/healthz")) waited++;
      return new Promise<Response>(() => undefined);
    },
  });
  const named: (string | null)[] = [];
  const near = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url, headers }) {
      if (!url.endsWith("/healthz")) named.push(headers.get("X-Node"));
      return Response.json(SUMMARY, { headers: { "X-Node": "n2" } });
    },
  });
  try {
    const url = [silent, near].map(({ port }) => `http://127.0.0.1:${port}`).join();
    await (await connectTo({ url }, undefined, 100)).nodeName();
    expect([waited, named]).toEqual([1, [null, "n2", "n2"]]);
  } finally {
    await Promise.all([near.stop(true), silent.stop(true)]);
  }
});
