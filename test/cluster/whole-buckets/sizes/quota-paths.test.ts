/** Every way to write meets the quota, and every way to remove passes it. */
import { describe, expect, test } from "bun:test";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { expectStatus, freshSize } from "./quota.scenes.ts";

const NODES = 4;
const LARGE = "x".repeat(1100 * 1024);
const KINDS = { plain: {}, strong: { strong: true }, cache: { cache: { bytesMax: "1MiB" } } };

let shared: SimCluster | undefined;

/** A bucket above its quota, with the keys `text`, `set` and `map`. */
function fullBucket(bucket: string, properties: object): SimCluster {
  const cluster = (shared ??= new SimCluster("quota paths", { nodes: NODES }).form());
  expectStatus(cluster, 0, `PUT buckets/${bucket}`, 200, JSON.stringify(properties));
  cluster.world.run(1000);
  expectStatus(cluster, 0, `PUT kv/${bucket}/text`, 200, "text");
  expectStatus(cluster, 0, `PATCH kv/${bucket}/set`, 200, '{"add":[0,1,2,3,4,5]}');
  expectStatus(cluster, 0, `PATCH kv/${bucket}/map`, 200, '{"increment":{"tea":1,"milk":2}}');
  expectStatus(cluster, 0, `PATCH buckets/${bucket}`, 200, '{"quotaBytes":1}');
  expect(freshSize(cluster, bucket).keys).toBe(3);
  return cluster;
}

function post(cluster: SimCluster, path: string, type: string, body: string): unknown {
  const init = { method: "POST", headers: { "Content-Type": `application/${type}` }, body };
  return JSON.parse(cluster.request(1, path, init).text);
}

describe.each(Object.entries(KINDS))("above the quota of a %s bucket", (kind, properties) => {
  test("a PATCH passes only if it only removes, and each operation of a batch is judged alone", () => {
    const cluster = fullBucket(kind, properties);
    const patch = (node: number, key: string, change: object, status: number): void =>
      expectStatus(cluster, node, `PATCH kv/${kind}/${key}`, status, JSON.stringify(change));
    for (let node = 0; node < NODES; node++) {
      patch(node, "set", { remove: [5], add: [9] }, 507);
      patch(node, "set", { remove: [node] }, 200);
    }
    patch(0, "map", { delete: ["tea"], increment: { tea: 1 } }, 507);
    patch(0, "map", { set: { name: "Ann" } }, 507);
    patch(0, "map", { delete: ["milk"] }, 200);
    for (const change of [{ remove: [1] }, { delete: ["a"] }, { add: [] }])
      patch(0, "absent", change, 200);
    const ops = [
      { op: "put", key: "absent", value: "1" },
      { op: "patch", key: "map", patch: { increment: { tea: 1 } } },
      { op: "patch", key: "set", patch: { remove: [4] } },
      { op: "delete", key: "text" },
    ].map((op) => ({ ...op, bucket: kind }));
    expect(post(cluster, "/v1/batch", "json", JSON.stringify({ ops }))).toMatchObject({
      results: [507, 507, 200, 204].map((status) => ({ status })),
    });
    expect(cluster.json<unknown>(2, `/v1/kv/${kind}/set`)).toEqual([5]);
    expect(cluster.json<unknown>(2, `/v1/kv/${kind}/map`)).toEqual({ tea: 1 });
    expect(freshSize(cluster, kind).keys).toBe(2);
  });
});

test.each(["plain", "strong"] as const)(
  "above the quota of a %s bucket, uploads and imports store nothing, a restore passes, and a deletion by prefix ends it",
  (kind) => {
    const bucket = `bulk-${kind}`;
    const cluster = fullBucket(bucket, { ...KINDS[kind], valueBytesMax: "1GiB" });
    expectStatus(cluster, 0, `PUT kv/source/${kind}`, 200, "saved");
    const saved = cluster.request(0, `/v1/backup/source?key=${kind}`).text;
    const nowMs = Math.floor(cluster.machines[0]!.clock.wallMs());
    const restore = `/v1/restore/${bucket}?from=${nowMs}&until=${nowMs}`;
    const refused = { errors: [{ code: "quota-exceeded" }] };
    expectStatus(cluster, 2, `PUT kv/${bucket}/large`, 507, LARGE);
    for (const [query, body] of [
      ["", '{"key":"row","value":"1"}'],
      ["?mode=write", saved],
      ["?mode=merge", saved],
    ] as const)
      expect(post(cluster, `/v1/import/${bucket}${query}`, "x-ndjson", body)).toMatchObject(
        refused,
      );
    expect(freshSize(cluster, bucket).keys).toBe(3);
    for (const mode of ["merge", "undelete", "overwrite"]) {
      const answer = post(cluster, `${restore}&mode=${mode}`, "octet-stream", saved);
      expect(answer).toMatchObject({ errors: [] });
      expect(cluster.request(0, `/v1/kv/${bucket}/${kind}`).text).toBe("saved");
      expectStatus(cluster, 0, `DELETE kv/${bucket}/${kind}`, 204);
    }

    expectStatus(cluster, 3, `POST deletions/${bucket}?all=1`, 200);
    expect(freshSize(cluster, bucket)).toEqual({ keys: 0, bytes: 0 });
    expectStatus(cluster, 2, `PUT kv/${bucket}/text`, 200, "text");
  },
);
