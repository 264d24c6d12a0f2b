/** Values that merge by themselves, over HTTP: `PATCH`, and `patch` in batches and imports. */
// Needs real time.
import { beforeAll, describe, expect, test } from "bun:test";
import fc from "fast-check";
import { type Answer, contextOf, contractNode, expectProblem } from "./client.ts";
import { isSlice } from "./target.ts";
const RUN_COUNT = isSlice() ? 5 : 60;
const { call, json } = contractNode();

let keyCount = 0;
/** A path that no test used before. */
const fresh = (bucket = "merged") => `/v1/kv/${bucket}/k${++keyCount}`;

const patch = (path: string, change: object | string, headers: Record<string, string> = {}) =>
  call("PATCH", path, {
    headers,
    body: typeof change === "string" ? change : JSON.stringify(change),
  });
const said = ({ status, text }: Answer): string => `${status} ${text}`;

const member = fc.constantFrom("a", "b", 7);
const oneChange = fc.oneof(
  fc.record({ increment: fc.record({ count: fc.integer({ min: -2, max: 2 }) }) }),
  fc.record({ add: fc.record({ tags: fc.array(member, { minLength: 1, maxLength: 2 }) }) }),
  fc.record({ remove: fc.record({ tags: fc.array(member, { minLength: 1, maxLength: 3 }) }) }),
  fc.record({ set: fc.record({ name: fc.constantFrom("Ann", null, []) }) }),
  fc.record({
    delete: fc.uniqueArray(fc.constantFrom("count", "tags", "name"), { minLength: 1 }),
  }),
);
/** Members of a set have no order. */
const sorted = ({ status, text }: Answer): string => {
  if (text === "") return `${status}`;
  const { tags, ...others } = JSON.parse(text);
  return `${status} ${JSON.stringify([others.count, others.name, tags?.map(String).sort()])}`;
};

describe("PATCH", () => {
  beforeAll(async () => {
    await json("PUT", "/v1/buckets/cached", { cache: {} });
    await json("PUT", "/v1/buckets/strict", { strong: true });
  });

  test("comes to the same in each kind of bucket", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(oneChange, { minLength: 1, maxLength: 6 }), async (changes) => {
        const paths = [fresh(), fresh("cached"), fresh("strict")];
        for (const change of changes) {
          const answers = await Promise.all(paths.map((path) => patch(path, change)));
          const [merged, ...others] = answers.map(sorted);
          expect([change, ...others]).toEqual([change, merged, merged]);
        }
        const read = await Promise.all(paths.map((path) => call("GET", path)));
        expect(new Set(read.map(({ status }) => status)).size).toBe(1);
      }),
      { seed: 1, numRuns: RUN_COUNT },
    );
  });

  describe.each(["merged", "cached", "strict"])(
    "with the context of an HTTP 404 in %s",
    (bucket) => {
      const missOf = async (path: string) => ({
        "X-Causal-Context": contextOf(await call("GET", path)),
      });

      test.each(["new", "deleted"])("replace creates a %s key once", async (state) => {
        const path = fresh(bucket);
        if (state === "deleted") {
          await patch(path, { increment: { tea: 5 } });
          await call("DELETE", path);
        }
        const headers = { ...(await missOf(path)), "If-None-Match": "*" };
        expect(said(await patch(path, { replace: { tea: 1 } }, headers))).toBe('200 {"tea":1}');
        expect((await patch(path, { replace: { tea: 2 } }, headers)).status).toBe(412);
        expect(said(await call("GET", path))).toBe('200 {"tea":1}');
      });

      test("If-Match alone decides what a change removes", async () => {
        const path = fresh(bucket);
        const headers = { ...(await missOf(path)), "If-Match": "*" };
        await patch(path, { add: ["a", "b"] });
        expect(said(await patch(path, { remove: ["a"] }, headers))).toBe('200 ["b"]');
        expect(said(await patch(path, { replace: ["c"] }, headers))).toBe('200 ["c"]');
      });
    },
  );

  test("replace refuses a context that no condition overrides", async () => {
    const path = fresh();
    const miss = await call("GET", path);
    const hit = await patch(path, { increment: 1 });
    for (const answer of [miss, hit]) {
      const headers = { "X-Causal-Context": contextOf(answer) };
      expect((await patch(path, { replace: 7 }, headers)).text).toContain(
        "takes no causal context",
      );
    }
  });

  test.each([
    ["a count", [{ increment: 1 }, { increment: -3 }], "-2"],
    [
      "a set",
      [{ add: ["tea", "milk", 7] }, { add: ["honey"], remove: ["milk"] }],
      '["honey","tea",7]',
    ],
    [
      "fields",
      [{ set: { name: "Ann", beta: true } }, { set: { name: "Bo" } }],
      '{"beta":true,"name":"Bo"}',
    ],
    [
      "a cart",
      [{ increment: { tea: 2, milk: 1 } }, { increment: { tea: 1 }, delete: ["milk"] }],
      '{"tea":3}',
    ],
    [
      "a set in a field",
      [{ add: { tags: ["a", "b"] } }, { remove: { tags: ["a"] } }],
      '{"tags":["b"]}',
    ],
  ])("changes %s, and answers with it", async (_, changes, value) => {
    const path = fresh();
    let last: Answer | undefined;
    for (const change of changes) last = await patch(path, change);
    expect(said(last!)).toBe(`200 ${value}`);
    const read = await call("GET", path);
    expect([said(read), read.headers.get("content-type")]).toEqual([
      `200 ${value}`,
      "application/json",
    ]);
    for (const name of ["ETag", "X-Causal-Context"])
      expect(last!.headers.get(name)).toBe(read.headers.get(name));
  });

  test("takes JSON whatever its type is called, and no other type", async () => {
    const path = fresh();
    for (const type of ["application/json", "application/x-www-form-urlencoded", ""])
      expect((await patch(path, { increment: 1 }, { "Content-Type": type })).status).toBe(200);
    const other = await patch(
      path,
      { increment: 1 },
      { "Content-Type": "application/merge-patch+json" },
    );
    expectProblem(other, 415, "unsupported-media-type");
  });

  test("says nothing where that is preferred, and where nothing is left", async () => {
    const path = fresh();
    const minimal = await patch(path, { add: ["a"] }, { Prefer: "return=minimal" });
    expect([said(minimal), minimal.headers.get("Preference-Applied")]).toEqual([
      "204 ",
      "return=minimal",
    ]);
    expect(said(await patch(path, { remove: ["a"] }))).toBe("204 ");
    const absent = await call("GET", path);
    expectProblem(absent, 404, "key-not-found");
    expect(absent.headers.get("X-Tombstone")).toBe("true");
    expect(contextOf(absent)).not.toBe("");
  });

  test.each([
    ["{", 400, "bad-json"],
    ["7", 400, "bad-request"],
    [{}, 400, "bad-request"],
    [{ increment: 0.5 }, 400, "bad-request"],
    [{ inc: 1 }, 400, "unknown-field"],
    [{ add: ["x"] }, 409, "wrong-type"],
  ])("refuses %j with %d %s", async (change, status, code) => {
    const path = fresh();
    await patch(path, { increment: 1 });
    expectProblem(await patch(path, change), status, code);
    expect(said(await call("GET", path))).toBe("200 1");
  });

  test("refuses more than 1,000 changes at once", async () => {
    const add = Array.from({ length: 1001 }, (_, i) => i);
    expectProblem(await patch(fresh(), { add }), 413, "value-too-large");
  });

  test("refuses metadata, a value that was written whole, and a bucket that keeps the last write", async () => {
    const path = fresh();
    expectProblem(await patch(path, { increment: 1 }, { "X-Meta-By": "Ann" }), 400, "bad-request");
    await call("PUT", path, { body: "1" });
    expectProblem(await patch(path, { increment: 1 }), 409, "wrong-type");
    await call("DELETE", path);
    expect(said(await patch(path, { increment: 1 }))).toBe("200 1");
    await json("PUT", "/v1/buckets/last", { conflicts: "lww" });
    expectProblem(await patch(fresh("last"), { increment: 1 }), 409, "wrong-type");
  });

  test.each(["merged", "cached", "strict"])(
    "a key keeps its time to live, and a longer one extends it: %s",
    async (bucket) => {
      const path = fresh(bucket);
      const expiryOf = ({ headers }: Answer): number => Date.parse(headers.get("X-Expires-At")!);
      const first = expiryOf(await patch(path, { increment: 1 }, { "X-TTL": "1h" }));
      expect(expiryOf(await patch(path, { increment: 1 }))).toBe(first);
      expect(expiryOf(await patch(path, { increment: 1 }, { "X-TTL": "60s" }))).toBe(first);
      expect(expiryOf(await patch(path, { increment: 1 }, { "X-TTL": "2h" }))).toBeGreaterThan(
        first,
      );
    },
  );

  test("a repetition with the same Idempotency-Key counts once", async () => {
    const path = fresh();
    const once = { "Idempotency-Key": "one" };
    for (let i = 0; i < 3; i++)
      expect(said(await patch(path, { increment: 2 }, once))).toBe("200 2");
    expectProblem(await patch(path, { increment: 1 }, once), 422, "idempotency-mismatch");
  });

  test("keys in base64url are changed, too", async () => {
    await patch("/v1/kv64/merged/Li4", { add: ["x"] });
    expect(said(await patch("/v1/kv64/merged/Li4", { add: ["y"] }))).toBe('200 ["x","y"]');
  });
});

describe("many keys", () => {
  beforeAll(async () => {
    // Only the counter of another node leaves a memo.
    await patch("/v1/kv/elsewhere/cart", { increment: { milk: 1 } });
    const exported = (await call("GET", "/v1/export/elsewhere")).text;
    const body = exported.replace(/"actor":"\w{16}/, `"actor":"${"a".repeat(16)}`);
    expect((await call("POST", "/v1/import/many", { body })).json).toMatchObject({ imported: 1 });
    await patch("/v1/kv/many/cart", { increment: { tea: 2 } });
    await patch("/v1/kv/many/cart", { delete: ["milk"] });
  });

  test("a batch takes changes and answers with their values", async () => {
    const op = { op: "patch", bucket: "many", key: "hits" };
    const ops = [
      { ...op, patch: { increment: 2 } },
      { ...op, patch: { increment: 3 }, ttl: 60 },
      { ...op, patch: { add: ["x"] } },
    ];
    const { results } = (await json("POST", "/v1/batch", { ops })).json;
    expect(results.map(({ status, value }: any) => [status, value])).toEqual([
      [200, "2"],
      [200, "5"],
      [409, undefined],
    ]);
    for (const bad of [{ ...op }, { ...op, patch: { inc: 1 } }, { ...op, op: "get", patch: {} }])
      expect((await json("POST", "/v1/batch", { ops: [bad] })).status).toBe(400);
  });

  test("a listing tells the size of the JSON", async () => {
    const { keys } = (await call("GET", "/v1/kv/many?values=1&prefix=cart")).json;
    expect(keys).toMatchObject([{ key: "cart", size: 9, value: '{"tea":2}' }]);
  });

  test("an export is merged whole elsewhere, twice as once, and lines of changes are carried out", async () => {
    const exported = (await call("GET", "/v1/export/many")).text;
    expect(exported).toContain('"part":{"field":"tea",');
    expect(exported).toContain('"memo":[{"field":"milk",');
    for (let i = 0; i < 2; i++) {
      const report = await call("POST", "/v1/import/copied", { body: exported });
      expect(report.json).toMatchObject({ failed: 0 });
    }
    expect(said(await patch("/v1/kv/copied/cart", { increment: { tea: 1 } }))).toBe(
      '200 {"tea":3}',
    );
    const body =
      '{"key":"cart","patch":{"increment":{"tea":4}}}\n{"key":"new","patch":{"add":["x"]}}\n';
    const report = await call("POST", "/v1/import/copied", { body });
    expect(report.json).toEqual({ imported: 2, failed: 0, errors: [] });
    expect(said(await call("GET", "/v1/kv/copied/cart"))).toBe('200 {"tea":7}');
    expect(said(await call("GET", "/v1/kv/copied/new"))).toBe('200 ["x"]');
  });
});
