/** The same operation in each kind of bucket, through REST and the Redis commands, on one node and on three. */
import { describe, expect, test } from "bun:test";
import { SimCluster } from "../../src/simulator/cluster.ts";

const KINDS = {
  ordinary: {},
  lww: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: "4MiB" } },
};
const EXACT = ["strong", "cache"];

for (const nodes of [1, 3])
  describe(`${nodes} nodes`, () => {
    const cluster = new SimCluster(`kinds/${nodes}`, { nodes }).form();
    let turn = 0;
    const send = (method: string, path: string, body?: string, headers = {}) =>
      cluster.request(turn++ % nodes, path, {
        method,
        headers,
        ...(body !== undefined && { body }),
      });
    const redis = (bucket: string, words: string) =>
      JSON.parse(send("POST", `/redis/${bucket}`, JSON.stringify(words.split(" "))).text);
    for (const [name, properties] of Object.entries(KINDS))
      expect(send("PUT", `/v1/buckets/${name}`, JSON.stringify(properties)).status).toBe(200);
    cluster.world.run(10_000);

    test.each(EXACT)(
      "%s: a PATCH keeps the digits, the type and the metadata that it does not name",
      (kind) => {
        const path = `/v1/kv/${kind}/patched`;
        const described = { "Content-Type": "application/ld+json", "X-Meta-Owner": "ann" };
        send(
          "PUT",
          path,
          `{"id":1234567890123456789,"price":1.10,"deep":[1e400],"n":1.0}`,
          described,
        );
        expect(send("PATCH", path, `{"increment":{"n":1}}`).status).toBe(200);
        const { text, headers } = send("GET", path);
        expect(text).toBe(`{"id":1234567890123456789,"price":1.10,"deep":[1e400],"n":2}`);
        expect([headers.get("content-type"), headers.get("x-meta-owner")]).toEqual(
          Object.values(described),
        );
        expect(send("PATCH", path, `{"increment":{"id":1}}`).status).toBe(409);
      },
    );

    test.each(Object.keys(KINDS))("%s: Redis commands write, count and delete", (kind) => {
      const results = ["SET k 5", "SET k 6 NX PX 30000", "INCR k", "GET k", "DEL k", "GET k"].map(
        (words) => redis(kind, words),
      );
      expect(results).toEqual(["OK", null, 6, "6", 1, null].map((result) => ({ result })));
    });

    test.each(Object.keys(KINDS))(
      "%s: EXPIRE keeps type, encoding and metadata, and SET does not",
      (kind) => {
        const path = `/v1/kv/${kind}/page`;
        const described = {
          "Content-Type": "text/html",
          "Content-Encoding": "br",
          "X-Meta-A": "b",
        };
        const shown = () => {
          const { headers } = send("GET", path, undefined, { "Accept-Encoding": "br" });
          return Object.keys(described).map((name) => headers.get(name));
        };
        send("PUT", path, "packed", described);
        expect(redis(kind, "EXPIRE page 60")).toEqual({ result: 1 });
        expect(shown()).toEqual(Object.values(described));
        redis(kind, "SET page plain GET");
        expect(shown().slice(1)).toEqual([null, null]);
      },
    );

    test("strong: concurrent INCRs through all nodes get different numbers", () => {
      const init = { method: "POST", body: `["INCR","ticket"]` };
      const sent = Array.from({ length: 60 }, (_, i) =>
        cluster.send(i % nodes, "/redis/strong", init),
      );
      const numbers = cluster.world
        .runUntil(Promise.all(sent))
        .map(({ text }) => JSON.parse(text).result);
      expect(numbers.toSorted((a, b) => a - b)).toEqual(sent.map((_, i) => i + 1));
    });
  });
