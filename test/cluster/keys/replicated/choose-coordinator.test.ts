/** Conditional writes that race through different nodes of a healthy cluster. */
import { expect, test } from "bun:test";
import type { Answer } from "../../../../src/simulator/clients.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";

const BUCKETS = {
  siblings: {},
  lww: { conflicts: "lww" },
  strict: { strict: true },
  strong: { strong: true },
  cache: { cache: { bytesMax: "1MiB" } },
};

/** The method, the body and the condition of each race. An absent key is one that was deleted. */
const RACES = [
  ["PUT", "1", "If-Match"],
  ["DELETE", null, "If-Match"],
  ["PATCH", `{"increment":1}`, "If-Match"],
  ["PUT", "1", "If-None-Match"],
] as const;

test.each(Object.entries(BUCKETS))(
  "%s: one of the conditional writes that follow the same read succeeds, whichever nodes receive them",
  (name, properties) => {
    const cluster = new SimCluster(`racing conditions/${name}`, { nodes: 4 }).form();
    const made = { method: "PUT", body: JSON.stringify(properties) };
    expect(cluster.request(0, "/v1/buckets/b", made).status).toBeLessThan(300);
    cluster.world.run(3000);
    for (const [method, body, condition] of RACES) {
      // Last-write-wins has no CRDTs.
      if (method === "PATCH" && name === "lww") continue;
      const path = `/v1/kv/b/${method}-${condition}`;
      cluster.request(
        0,
        path,
        method === "PATCH" ? { method, body } : { method: "PUT", body: "0" },
      );
      if (condition === "If-None-Match") cluster.request(0, path, { method: "DELETE" });
      const read = cluster.request(0, path).headers;
      const context = read.get("X-Causal-Context");
      const headers = {
        [condition]: condition === "If-Match" ? read.get("ETag")! : "*",
        ...(context && { "X-Causal-Context": context }),
      };
      const sent = cluster.present.map((node) =>
        cluster.send(node, path, { method, body, headers }),
      );
      const answers = cluster.world.runUntil(Promise.all(sent)) as Answer[];
      const refusals = answers.map(({ status }) => status).filter((status) => status >= 300);
      expect([path, refusals]).toEqual([path, [412, 412, 412]]);
    }
  },
);
