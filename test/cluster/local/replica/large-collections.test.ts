/** A collection that nears the limit for a value: the finding before, and the error at the limit. */
import { describe, expect, test } from "bun:test";
import { LargeCollections } from "../../../../src/cluster/local/replica/large-collections.ts";
import type { FindingsReport } from "../../../../src/administration/findings.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { SimRedis } from "../../../support/sim-redis.ts";

const REMEDY = "--value-bytes-max";

describe.each([{ strong: false }, { strong: true }, { cache: { bytesMax: "1MiB" } }])(
  "in a bucket of %j",
  (kind) => {
    function site() {
      const cluster = new SimCluster("large collections", { nodes: 3 }).form();
      const patch = (path: string, body: unknown) =>
        cluster.request(0, path, { method: "PATCH", body: JSON.stringify(body) });
      const set = (properties: object): void => {
        expect(patch("/v1/buckets/app", properties)).toMatchObject({ status: 200 });
        cluster.world.run(5000);
      };
      const found = (): string[] =>
        cluster
          .json<FindingsReport>(1, "/v1/cluster/findings")
          .findings.filter(({ code }) => code === "value-nearly-full")
          .map(({ message }) => message);
      set({ ...kind, valueBytesMax: 10_000 });
      return { cluster, patch, set, found };
    }

    test("a list is reported from 80 % until it shrinks, or the limit is raised", () => {
      const { cluster, set, found } = site();
      const client = new SimRedis(cluster, 0);
      const push = (bytes: number): string => `RPUSH list ${"x".repeat(bytes)}`;
      expect(client.ask(push(7900), `SETNX text ${"x".repeat(9900)}`)).toEqual([1, 1]);
      expect(found()).toEqual([]);
      client.ask(push(100));
      expect(found()).toEqual([
        "A collection in bucket app has reached 80 % of the limit for a value.",
      ]);
      const long = "x".repeat(10_001);
      for (const index of cluster.present)
        for (const command of [
          push(1991),
          push(3000),
          push(200_000),
          `APPEND text ${long}`,
          `SET text ${long}`,
        ])
          expect(String(new SimRedis(cluster, index).ask(command))).toContain(REMEDY);
      client.ask("RPOP list");
      expect(found()).toEqual([]);
      // A refused write is enough to report the list.
      set({ valueBytesMax: 8000 });
      expect(String(client.ask(push(200)))).toContain(REMEDY);
      expect(found()).toEqual([expect.stringContaining("98 %")]);
      set({ valueBytesMax: 20_000 });
      expect(found()).toEqual([]);
    });

    test("a value that PATCH changes is reported until it is deleted", () => {
      const { cluster, patch, found } = site();
      const grow = (name: string) => patch("/v1/kv/app/map", { set: { [name]: "x".repeat(4200) } });
      expect([grow("a").status, found().length]).toEqual([200, 0]);
      expect([grow("b").status, found().length]).toEqual([200, 1]);
      expect([grow("c").text, found().length]).toEqual([expect.stringContaining(REMEDY), 1]);
      cluster.request(0, "/v1/kv/app/map", { method: "DELETE" });
      expect(found()).toEqual([]);
    });
  },
);

test("the memos of a former coordinator's removed counters are reported", () => {
  const cluster = new SimCluster("large memos", { nodes: 3 }).form();
  const patch = (index, path, body) => {
    const init = { method: "PATCH", body: JSON.stringify(body) };
    expect(cluster.request(index, path, init).status).toBeLessThan(300);
    cluster.world.run(1000);
  };
  const [first, second] = cluster.ownersOf("app", "map");
  const found = () =>
    cluster
      .json(second, "/v1/cluster/findings")
      .findings.filter(({ code }) => code === "large-memos");
  patch(0, "/v1/buckets/app", { valueBytesMax: 10_000 });
  const fields = Array.from({ length: 340 }, (_, at) => `field-${at}`);
  patch(0, "/v1/kv/app/map", { increment: Object.fromEntries(fields.map((name) => [name, 1])) });
  expect(found()).toEqual([]);
  cluster.crash(first);
  cluster.world.run(5000);
  patch(second, "/v1/kv/app/map", { delete: fields });
  expect(found()).toMatchObject([{ message: expect.stringContaining("bucket app") }]);
});

test("LargeCollections keeps the latest 64 for an hour", () => {
  const collections = new LargeCollections();
  const bucket = { name: "app", properties: { valueBytesMax: 100 } };
  for (let at = 0; at < 100; at++) collections.note({ bucket, fingerprint: at } as never, 90, at);
  const countAt = (nowMs: number): number =>
    collections.nearlyFull({ properties: () => bucket.properties as never }, nowMs).length;
  expect([100, 3_600_098, 3_600_099].map(countAt)).toEqual([64, 1, 0]);
});
