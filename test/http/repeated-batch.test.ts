/** The advice of docs/reference/rest.md for a batch whose operations have failed. */
import { expect, test } from "bun:test";
import { formed } from "../support/sim-requests.ts";

test.each([{}, { strong: true }])(
  "a whole batch under one Idempotency-Key counts once in a bucket with %j",
  async (properties) => {
    const page = await Bun.file(new URL("../../docs/reference/rest.md", import.meta.url)).text();
    expect(page).toContain("repeat the whole batch unchanged, under the same `Idempotency-Key`");
    const cluster = formed("repeated batch", { flags: { gcDelayMs: "1h" } });
    const send = (node: number, method: string, path: string, body: object, headers = {}) =>
      cluster.request(node, path, { method, body: Buffer.from(JSON.stringify(body)), headers });
    for (const [bucket, own] of [
      ["near", { consistency: "ONE" }],
      ["far", { consistency: "ALL", ...properties }],
    ])
      expect(
        send(0, "PUT", `/v1/buckets/${bucket}`, "strong" in own ? properties : own).status,
      ).toBe(200);
    cluster.quiesce();
    const ops = Array.from({ length: 20 }, (_, index) => ({
      ...{ op: "patch", bucket: index % 2 === 0 ? "near" : "far", key: `n${index}` },
      patch: { increment: 1 },
    }));
    const statusesAt = (node: number) =>
      JSON.parse(
        send(node, "POST", "/v1/batch", { ops }, { "Idempotency-Key": "once" }).text,
      ).results.map(({ status }) => status);
    const heal = cluster.cutOff([0]);
    expect(new Set(statusesAt(0).map((status) => status < 300))).toEqual(new Set([true, false]));
    heal();
    cluster.quiesce();
    for (const node of [1, 0]) expect(statusesAt(node)).toEqual(ops.map(() => 200));
    cluster.quiesce();
    for (const { bucket, key } of ops) expect(cluster.json(2, `/v1/kv/${bucket}/${key}`)).toBe(1);
  },
);
