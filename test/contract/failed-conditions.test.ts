/** A 412 describes the stored value, whichever check has refused the request and on whichever node. */
// Needs real time.
import { expect, test } from "bun:test";
import { SimCluster } from "../../src/simulator/cluster.ts";

const LARGE = { valueBytesMax: "1GiB" };
const BUCKETS = [
  ["ordinary", "advisory", {}],
  ["large", "advisory", LARGE],
  ["strong", "exact", { strong: true }],
  ["strong-large", "exact", { strong: true, ...LARGE }],
  ["cache", "exact", { cache: { bytesMax: "4MiB" } }],
] as const;

const cluster = new SimCluster("failed conditions", { nodes: 3 }).form();
for (const [name, , properties] of BUCKETS)
  cluster.request(0, `/v1/buckets/${name}`, { method: "PUT", body: JSON.stringify(properties) });
cluster.world.run(10_000);

test.each(BUCKETS)("%s: a 412 is %s, and has the expiry", (name, condition, properties) => {
  const path = `/v1/kv/${name}/seat`;
  const isNew = { "If-None-Match": "*" };
  const put = (node: number, body: string, headers = {}) =>
    cluster.request(node, path, { method: "PUT", body, headers });
  const first = put(0, "ann", { ...isNew, "X-TTL": "10m" });
  const expiresAt = first.headers.get("x-expires-at");
  expect(expiresAt).toBeString();
  // An upload is refused before its body is stored.
  const body = "valueBytesMax" in properties ? "b".repeat(2 << 20) : "bob";
  for (const node of [0, 1, 2]) {
    const read = cluster.request(node, path, { headers: { "If-Match": `"other"` } });
    for (const { status, headers, text } of [put(node, body, isNew), read]) {
      expect([status, headers.get("x-condition")]).toEqual([412, condition]);
      expect([headers.get("x-expires-at"), JSON.parse(text).expiresAt]).toEqual([
        expiresAt,
        expiresAt,
      ]);
      expect(headers.get("x-fencing-token")).toBe(first.headers.get("x-fencing-token"));
    }
  }
  put(0, "for ever");
  expect(JSON.parse(put(1, "bob", isNew).text)).not.toHaveProperty("expiresAt");
});
