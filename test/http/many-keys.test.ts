import { describe, expect, test } from "bun:test";
import { utf8, utf8Text } from "../../src/base/bytes.ts";
import { HutchError } from "../../src/base/errors.ts";
import { PUT } from "../harness/parts/one-node.ts";
import { type Fixture, fixture, jsonOf, problemOf } from "./fixture.ts";
import { passTurns } from "../support/pass-turns.ts";

const JSON_TYPE = { "Content-Type": "application/json" };
const NDJSON = { Accept: "application/x-ndjson" };

async function withKeys(...keys: string[]): Promise<Fixture> {
  const f = await fixture();
  for (const key of keys) await f.send(`PUT /v1/kv/demo/${key}`, `value of ${key}`);
  return f;
}

async function linesOf(response: Response): Promise<any[]> {
  expect(response.headers.get("content-type")).toBe("application/x-ndjson");
  const text = await response.text();
  return text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line));
}

describe("listing", () => {
  test("is in byte order, with what the contract names of each key", async () => {
    const f = await withKeys("b", "a", "%C3%A9", "c");
    const body = await jsonOf(await f.send("GET /v1/kv/demo"));
    expect(body.keys.map(({ key }: any) => key)).toEqual(["a", "b", "c", "é"]);
    expect(body).toMatchObject({ prefixes: [], cursor: "", complete: true, partial: false });
    const etag = (await f.send("GET /v1/kv/demo/a")).headers.get("etag");
    expect(body.keys[0]).toEqual({ key: "a", etag, size: 10, expiresAt: null, siblings: 1 });
  });

  test("pages by cursor without a gap or a repetition, both ways", async () => {
    const f = await withKeys("a", "b", "c", "d", "e");
    for (const [reverse, expected] of [
      ["0", "abcde"],
      ["1", "edcba"],
    ] as const) {
      let seen = "";
      let cursor = "";
      for (let pages = 0; pages < 9; pages++) {
        const page = await jsonOf(
          await f.send(`GET /v1/kv/demo?limit=2&reverse=${reverse}&cursor=${cursor}`),
        );
        seen += page.keys.map(({ key }: any) => key).join("");
        cursor = page.cursor;
        expect(page.complete).toBe(cursor === "");
        if (page.complete) break;
      }
      expect(seen).toBe(expected);
    }
  });

  test("prefix, start and end select; delimiter groups", async () => {
    const f = await withKeys("a/1", "a/2", "b", "c/1", "d+e");
    const keysOf = async (query: string) =>
      (await jsonOf(await f.send(`GET /v1/kv/demo?${query}`))).keys.map(({ key }: any) => key);
    expect(await keysOf("prefix=a%2F")).toEqual(["a/1", "a/2"]);
    expect(await keysOf("start=a/2&end=c/1")).toEqual(["a/2", "b"]);
    expect(await keysOf("prefix=d%2Be")).toEqual(["d+e"]);
    const grouped = await jsonOf(await f.send("GET /v1/kv/demo?delimiter=/"));
    expect(grouped.prefixes).toEqual(["a/", "c/"]);
    expect(grouped.keys.map(({ key }: any) => key)).toEqual(["b", "d+e"]);
  });

  test("values=1 adds the value, siblings as in the envelope", async () => {
    const f = await withKeys("a");
    await f.kv.buckets.set("demo", "put", { blindPut: "sibling" });
    await f.send("PUT /v1/kv64/demo/_wA", new Uint8Array([255]), { "Content-Type": "image/png" });
    await f.send("PUT /v1/kv/demo/a", "two");
    const { keys } = await jsonOf(await f.send("GET /v1/kv/demo?values=1"));
    expect(keys[0].siblings.map(({ value }: any) => value)).toEqual(["two", "value of a"]);
    expect(keys[0].context).toBeString();
    expect(keys[1]).toMatchObject({ keyB64: "_wA", valueB64: "_w", contentType: "image/png" });
    expect(keys[1].context).toBeString();
  });

  test("as lines it goes through all pages and ends with how it ended", async () => {
    const f = await fixture();
    const count = 2500;
    for (let i = 0; i < count; i++)
      await f.send(`PUT /v1/kv/demo/k${String(i).padStart(5, "0")}`, "v");
    const lines = await linesOf(await f.send("GET /v1/kv/demo", null, NDJSON));
    expect(lines).toHaveLength(count + 1);
    expect(lines[0].key).toBe("k00000");
    expect(lines[count - 1].key).toBe("k02499");
    expect(lines[count]).toEqual({ cursor: "", complete: true, partial: false });
    const limited = await linesOf(await f.send("GET /v1/kv/demo?limit=3", null, NDJSON));
    expect(limited).toHaveLength(4);
    expect(limited[3].complete).toBe(false);
  });

  test("a page that cannot be read is an error, in the middle of a stream too", async () => {
    const f = await withKeys("a", "b");
    f.spy.failure = new HutchError("unavailable", "Cannot list: a partition has no owner");
    await problemOf(await f.send("GET /v1/kv/demo"), 503, "unavailable");
    await problemOf(await f.send("GET /v1/kv/demo", null, NDJSON), 503, "unavailable");
    f.spy.failure = undefined;
    for (let i = 0; i < 2000; i++) await f.send(`PUT /v1/kv/demo/long-${i}`, "v");
    const stream = await f.send("GET /v1/kv/demo", null, NDJSON);
    expect(stream.status).toBe(200);
    f.spy.failure = new HutchError("unavailable", "Cannot list");
    await expect(stream.text()).rejects.toThrow();
  });

  test("impossible parameters are refused", async () => {
    const f = await fixture();
    for (const query of [
      "limit=0",
      "limit=10001",
      "limit=1e3",
      "limit=-1",
      "limit=",
      "reverse=2",
      "values=maybe",
      "limit=1&limit=2",
    ]) {
      await problemOf(await f.send(`GET /v1/kv/demo?${query}`), 400, "bad-request");
    }
    await problemOf(await f.send("GET /v1/kv/demo?cursor=!"), 400, "bad-cursor");
    expect((await f.send("GET /v1/kv/demo?limit=10000")).status).toBe(200);
  });
});

test("a value has all that belongs to it, whichever way it is read", async () => {
  const f = await fixture();
  const headers = {
    "Content-Type": "application/x-thing",
    "Content-Encoding": "gzip",
    "X-Meta-Owner": "Ann",
    "X-TTL": "1h",
  };
  await f.send("PUT /v1/kv/demo/a", new Uint8Array([255, 0]), headers);
  const envelope = { Accept: "application/vnd.hutch.siblings+json" };
  const { siblings } = await jsonOf(await f.send("GET /v1/kv/demo/a", null, envelope));
  const { dot: _dot, hlc: _hlc, ...value } = siblings[0];
  expect(Object.keys(value)).toEqual([
    "contentType",
    "contentEncoding",
    "meta",
    "expiresAt",
    "valueB64",
  ]);
  const ops = [{ op: "get", bucket: "demo", key: "a" }];
  const { results } = await jsonOf(
    await f.send("POST /v1/batch", JSON.stringify({ ops }), JSON_TYPE),
  );
  expect(results[0]).toMatchObject(value);
  const page = await jsonOf(await f.send("GET /v1/kv/demo?values=1"));
  expect(page.keys[0]).toMatchObject(value);
  const [line] = await linesOf(await f.send("GET /v1/kv/demo?values=1", null, NDJSON));
  expect(line).toEqual(page.keys[0]);
});

describe("batch", () => {
  test("reads beyond what a batch may answer with fail alone, and what is written is written", async () => {
    const f = await fixture({ limits: { batchAnswerBytesMax: 10 } });
    for (const key of ["a", "b"]) await f.send(`PUT /v1/kv/demo/${key}`, "12345");
    const read = (key: string) => ({ op: "get", bucket: "demo", key });
    const written = { op: "put", bucket: "demo", key: "c", value: "x" };
    const ops = [read("a"), read("b"), read("a"), written];
    const { results } = await jsonOf(
      await f.send("POST /v1/batch", JSON.stringify({ ops }), JSON_TYPE),
    );
    const statuses = results.map(({ status }: any) => status) as number[];
    // Which of those that go on side by side is the one too many is nobody's promise.
    expect([...statuses.slice(0, 3)].toSorted()).toEqual([200, 200, 413]);
    expect(statuses[3]).toBe(204);
    const refused = results.find(({ status }: any) => status === 413);
    expect(refused.problem.code).toBe("value-too-large");
  });

  test("answers in the order of the operations, each with its own status", async () => {
    const f = await withKeys("old");
    const etag = (await f.send("GET /v1/kv/demo/old")).headers.get("etag")!;
    const ops = [
      { op: "put", bucket: "demo", key: "a", value: "1", ttl: 60 },
      { op: "get", bucket: "demo", key: "a" },
      { op: "delete", bucket: "demo", key: "a" },
      { op: "get", bucket: "demo", key: "a" },
      { op: "put", bucket: "demo", key: "old", valueB64: "_w", ifMatch: etag },
      { op: "put", bucket: "demo", key: "old", value: "x", ifMatch: '"wrong"' },
      { op: "get", bucket: "demo", key: "old" },
    ];
    const { results } = await jsonOf(
      await f.send("POST /v1/batch", JSON.stringify({ ops }), JSON_TYPE),
    );
    expect(results.map(({ status }: any) => status)).toEqual([204, 200, 204, 404, 204, 412, 200]);
    expect(results[0].context).toBeString();
    expect(results[1]).toMatchObject({ value: "1", etag: expect.any(String) });
    expect(results[5].problem).toMatchObject({
      code: "precondition-failed",
      bucket: "demo",
      key: "old",
    });
    expect(results[6]).toMatchObject({ valueB64: "_w" });
    const garbled = { op: "put", bucket: "demo", key: "old", value: "x", context: "garbage" };
    const body = JSON.stringify({ ops: [...ops, garbled] });
    const writeCount = f.spy.writeCount;
    await problemOf(await f.send("POST /v1/batch", body, JSON_TYPE), 400, "bad-context");
    expect(f.spy.writeCount).toBe(writeCount);
  });

  test("operations on one key keep their order, others run side by side and never too many", async () => {
    const f = await fixture();
    let open = (): void => undefined;
    f.spy.writeGate = new Promise((resolve) => (open = resolve));
    const ops = Array.from({ length: 300 }, (_, i) => ({
      op: "put",
      bucket: "demo",
      key: `k${i % 100}`,
      value: String(i),
    }));
    const answer = f.send("POST /v1/batch", JSON.stringify({ ops }), JSON_TYPE);
    await passTurns();
    expect(f.spy.writesInFlightMax).toBe(64);
    open();
    const { results } = await jsonOf(await answer);
    expect(results.every(({ status }: any) => status === 204)).toBe(true);
    expect(f.spy.writesInFlightMax).toBe(64);
    for (let i = 0; i < 100; i++) {
      expect(await (await f.send(`GET /v1/kv/demo/k${i}`)).text()).toBe(String(200 + i));
    }
  });

  test("a value above the bucket's limit fails alone", async () => {
    const f = await fixture();
    await f.kv.buckets.set("small", "put", { valueBytesMax: 2 });
    const ops = [
      { op: "put", bucket: "small", key: "a", value: "123" },
      { op: "put", bucket: "small", key: "b", value: "12" },
    ];
    const { results } = await jsonOf(
      await f.send("POST /v1/batch", JSON.stringify({ ops }), JSON_TYPE),
    );
    expect(results.map(({ status }: any) => status)).toEqual([413, 204]);
  });

  test("takes a time as people write it, and null for what is not given", async () => {
    const f = await fixture();
    const put = { op: "put", bucket: "demo", key: "a", value: "1" };
    const send = async (op: object) =>
      f.send("POST /v1/batch", JSON.stringify({ ops: [{ ...put, ...op }] }), JSON_TYPE);
    for (const ttl of [3600, "3600", "60 min"]) {
      await jsonOf(await send({ ttl, context: null, keyB64: null }));
      expect(f.spy.lastWrite).toMatchObject({ expiry: { kind: "after", ttlMs: 3_600_000 } });
    }
    await problemOf(await send({ ttl: 0 }), 400, "bad-ttl");
    await problemOf(await send({ value: null }), 400, "bad-request");
  });

  test("a value that is too large is refused with what raises the limit, at every door", async () => {
    const f = await fixture();
    await f.kv.buckets.set("small", "put", { valueBytesMax: 2 });
    const op = { op: "put", bucket: "small", key: "a", value: "123" };
    const refusals = [
      await problemOf(await f.send("PUT /v1/kv/small/a", "123"), 413, "value-too-large"),
      (await jsonOf(await f.send("POST /v1/batch", JSON.stringify({ ops: [op] }), JSON_TYPE)))
        .results[0].problem,
      (await jsonOf(await f.send("POST /v1/import/small", '{"key":"a","value":"123"}'))).errors[0],
    ];
    for (const { detail } of refusals)
      expect(detail).toContain("`hutch buckets set small --value-bytes-max SIZE` raises that");
  });

  test("beyond 16 MiB, the refusal names a PUT instead of a limit that is high enough", async () => {
    const f = await fixture();
    await f.kv.buckets.set("media", "put", { valueBytesMax: 2 ** 30 });
    const response = await f.send("POST /v1/kv/media", "x".repeat(2 ** 24 + 1));
    const { detail } = await problemOf(response, 413, "value-too-large");
    expect(detail).toContain("with a PUT of its own");
  });

  test("a value that is no text is stored as it stands, digit for digit, as by an import", async () => {
    const f = await fixture();
    const values = [
      "5",
      "true",
      "1.10",
      "12345678901234567890",
      '{"a": 1, "constructor":[null]}',
      "[ ]",
    ];
    const text = `\ufeff{"ops": [${values.map((value, at) => `{"value":${value},"op":"put","bucket":"demo","key":"${at}"}`).join(" , ")}]}`;
    const { results } = await jsonOf(await f.send("POST /v1/batch", text, JSON_TYPE));
    expect(results.every(({ status }: any) => status === 204)).toBe(true);
    const lines = values.map((value, at) => `{"key":"${at}","value":${value}}`).join("\n");
    expect(await jsonOf(await f.send("POST /v1/import/other", lines))).toMatchObject({ failed: 0 });
    for (const [at, value] of values.entries())
      for (const bucket of ["demo", "other"]) {
        const read = await f.send(`GET /v1/kv/${bucket}/${at}`);
        expect([await read.text(), read.headers.get("content-type")]).toEqual([
          value,
          "application/json",
        ]);
      }
    const typed =
      '{"ops":[{"op":"put","bucket":"demo","key":"t","contentType":"text/css","value":1}]}';
    await jsonOf(await f.send("POST /v1/batch", typed, JSON_TYPE));
    expect((await f.send("GET /v1/kv/demo/t")).headers.get("content-type")).toBe("text/css");
  });

  test("half a character is refused, never replaced, at every door", async () => {
    const f = await fixture();
    const good = { key: "a", value: "1" };
    for (const half of [{ key: "\ud800" }, { value: "x\udc00" }]) {
      const record = { ...good, ...half };
      const ops = [{ op: "put", bucket: "demo", ...record }];
      const code = "key" in half ? "bad-key" : "bad-request";
      await problemOf(
        await f.send("POST /v1/batch", JSON.stringify({ ops }), JSON_TYPE),
        400,
        code,
      );
      const lines = [record, { ...good, meta: { by: "\ud800" } }].map((line) =>
        JSON.stringify(line),
      );
      const report = await jsonOf(await f.send("POST /v1/import/demo", lines.join("\n")));
      expect(report.errors).toMatchObject([
        { line: 1, code },
        { line: 2, code: "bad-request" },
      ]);
    }
    expect(f.spy.writeCount).toBe(0);
  });

  test("an import starts a further write only when the replicas have taken an earlier one", async () => {
    const f = await fixture({ limits: { concurrentWritesMax: 4 } });
    const write = f.kv.keys.write.bind(f.kv.keys);
    let [inFlight, inFlightMax] = [0, 0];
    f.kv.keys.write = async (...args) => {
      inFlightMax = Math.max(inFlightMax, ++inFlight);
      await new Promise(setImmediate);
      inFlight--;
      return write(...args);
    };
    const lines = Array.from({ length: 100 }, (_, at) => `{"key":"k${at}","value":"x"}`);
    const report = await jsonOf(await f.send("POST /v1/import/demo", lines.join("\n")));
    expect([report.imported, inFlightMax]).toEqual([100, 4]);
  });

  test("an import waits ten seconds for a write, and retries it unless it is a patch", async () => {
    const f = await fixture();
    const write = f.kv.keys.write.bind(f.kv.keys);
    let timeoutCount = 0;
    f.kv.keys.write = (...args) =>
      timeoutCount-- > 0
        ? Promise.reject(new HutchError("write-indeterminate", "too slow"))
        : write(...args);
    const reportAfter = async (timeouts: number, record: object) => {
      timeoutCount = timeouts;
      return jsonOf(await f.send("POST /v1/import/demo", JSON.stringify({ key: "a", ...record })));
    };
    expect(await reportAfter(2, { value: "1" })).toMatchObject({ imported: 1, failed: 0 });
    expect(f.spy.lastWrite?.timeoutMs).toBe(10_000);
    expect(await reportAfter(3, { value: "1" })).toMatchObject({ failed: 1 });
    expect(await reportAfter(1, { patch: { increment: 1 } })).toMatchObject({ failed: 1 });
  });

  test("a key that is too long is refused with what raises the limit, at every door", async () => {
    const f = await fixture({ limits: { redisKeyBytesMax: 256 } });
    const key = "k".repeat(300);
    const ops = [{ op: "put", bucket: "demo", key, value: "" }];
    const batch = await f.send("POST /v1/batch", JSON.stringify({ ops }), JSON_TYPE);
    const lines = await f.send("POST /v1/import/demo", JSON.stringify({ key, value: "" }));
    for (const { detail } of [
      await problemOf(await f.send(`PUT /v1/kv/demo/${key}`, "x"), 414, "key-too-long"),
      await problemOf(batch, 400, "bad-key"),
      (await jsonOf(lines)).errors[0],
    ])
      expect(detail).toContain("key-bytes-max of the nodes raises that");
  });

  test("what is no list of operations is refused for what is wrong with it", async () => {
    const f = await fixture();
    for (const [body, code, why] of [
      ['{"ops":[],}', "bad-json", '} stands where " should be'],
      ['{"ops":[],"more":1}', "unknown-field", 'unknown field "more"'],
      ['{"operations":[]}', "unknown-field", 'unknown field "operations"'],
      ['{"ops":[],"ops":[]}', "bad-json", '"ops" is given twice'],
      ['{"ops":[]}]', "bad-json", "more stands behind"],
      ['{"ops":[1]}', "bad-request", "it is 1: want an object"],
      ['{"ops":{}}', "bad-json", "{ stands where [ should be"],
    ] as const) {
      const problem = await problemOf(await f.send("POST /v1/batch", body, JSON_TYPE), 400, code);
      expect(problem["detail"]).toContain(why);
    }
  });

  test("the options of the request hold for every operation", async () => {
    const f = await fixture();
    const body = JSON.stringify({ ops: [{ op: "put", bucket: "demo", key: "a", value: "1" }] });
    await f.send("POST /v1/batch?timeout=250ms", body, { ...JSON_TYPE, "X-Consistency": "ALL" });
    expect(f.spy.lastWrite).toMatchObject({ timeoutMs: 250, consistency: { level: "ALL" } });
    const banana = { ...JSON_TYPE, "X-Consistency": "banana" };
    await problemOf(await f.send("POST /v1/batch", body, banana), 400, "bad-consistency");
  });
});

describe("export and import", () => {
  test("an export merged twice into the same or another bucket changes nothing the second time", async () => {
    const f = await withKeys("a", "b");
    await f.send("PUT /v1/kv64/demo/_wA", new Uint8Array([255, 0]));
    await f.send("DELETE /v1/kv/demo/b");
    const dump = await (await f.send("GET /v1/export/demo")).text();
    expect(dump.split("\n")).toHaveLength(4);
    const before = f.spy.writeCount;
    expect(await jsonOf(await f.send("POST /v1/import/demo", dump))).toEqual({
      imported: 3,
      failed: 0,
      errors: [],
    });
    expect(f.spy.writeCount).toBe(before);
    for (let i = 0; i < 2; i++)
      expect((await jsonOf(await f.send("POST /v1/import/other?mode=merge", dump))).imported).toBe(
        3,
      );
    expect(f.spy.writeCount).toBe(before + 3);
    expect(await (await f.send("GET /v1/kv/other/a")).text()).toBe("value of a");
    expect((await f.send("GET /v1/kv/other/b")).headers.get("x-tombstone")).toBe("true");
    expect(await (await f.send("GET /v1/kv64/other/_wA")).bytes()).toEqual(
      new Uint8Array([255, 0]),
    );
  });

  test("an export goes on behind the last key that was seen", async () => {
    const f = await withKeys("a", "b", "c");
    const lines = await linesOf(await f.send("GET /v1/export/demo?after=a"));
    expect(lines.map(({ key }) => key)).toEqual(["b", "c"]);
  });

  test("mode=write takes plain values; blank lines, CRLF and a missing last newline are fine", async () => {
    const f = await fixture();
    const body = [
      '{"key":"a","value":"1","contentType":"text/plain","meta":{"Owner":"ann"},"ttl":60}\r',
      "",
      "  \r",
      '{"keyB64":"_w","valueB64":"AAE"}',
      '{"key":"z","value":""}',
    ].join("\n");
    const report = await jsonOf(await f.send("POST /v1/import/demo?mode=write", body));
    expect(report).toEqual({ imported: 3, failed: 0, errors: [] });
    const a = await f.send("GET /v1/kv/demo/a");
    expect(a.headers.get("content-type")).toBe("text/plain");
    expect(a.headers.get("x-meta-owner")).toBe("ann");
    expect(a.headers.get("x-expires-at")).not.toBeNull();
    expect(await (await f.send("GET /v1/kv64/demo/_w")).bytes()).toEqual(new Uint8Array([0, 1]));
  });

  test("takes each record by its own shape; mode=merge takes only exported ones, and mode=write writes those too", async () => {
    const f = await withKeys("a");
    const exported = (await (await f.send("GET /v1/export/demo")).text()).trim();
    const mixed = `{"key":"b","value":{"n":1.10}}\n${exported}\n`;
    const imported = async (query: string) =>
      (await jsonOf(await f.send(`POST /v1/import/other${query}`, mixed))).imported;
    expect([
      await imported(""),
      await imported("?mode=merge"),
      await imported("?mode=write"),
    ]).toEqual([2, 1, 2]);
    expect(await (await f.send("GET /v1/kv/other/a")).text()).toBe("value of a");
    const b = await f.send("GET /v1/kv/other/b");
    expect([b.headers.get("content-type"), await b.text()]).toEqual([
      "application/json",
      '{"n":1.10}',
    ]);
  });

  test("takes tables, by their type or their first line, with all that belongs to a value", async () => {
    const f = await fixture();
    const table =
      'Key,Value,Content Encoding,meta,expiresAt\na,1,gzip,"{""by"":""ann""}",2027-03-04T05:06:07.000Z\n';
    const report = { imported: 1, failed: 0, errors: [] };
    expect(await jsonOf(await f.send("POST /v1/import/demo", table))).toEqual(report);
    const { headers } = await f.send("GET /v1/kv/demo/a");
    expect(
      ["content-encoding", "x-meta-by", "x-expires-at"].map((name) => headers.get(name)),
    ).toEqual(["gzip", "ann", "2027-03-04T05:06:07.000Z"]);
    const older = Buffer.from("key;value\nb;M\xfcller\n", "latin1");
    const type = { "Content-Type": "text/csv; charset=windows-1252" };
    expect(await jsonOf(await f.send("POST /v1/import/demo", older, type))).toEqual(report);
    expect(await (await f.send("GET /v1/kv/demo/b")).text()).toBe("Müller");
  });

  test("a body that is no text changes nothing", async () => {
    const f = await fixture();
    const body = Buffer.from("key,value\na,1\nb,M\xfcller\n", "latin1");
    const problem = await problemOf(await f.send("POST /v1/import/demo", body), 400, "bad-request");
    expect(problem).toMatchObject({ imported: 0, detail: expect.stringContaining("?encoding=") });
    expect(f.spy.writeCount).toBe(0);
  });

  test("bad lines are reported by number and do not stop the good ones", async () => {
    const f = await fixture({ limits: { importLineBytesMax: 200 } });
    const lines = [
      '{"key":"a","value":"1"}',
      "nonsense",
      "",
      '{"key":"","value":"1"}',
      '{"key":"b","value":"1","extra":1}',
      '{"key":"c"}',
      `{"key":"d","value":"${"x".repeat(300)}"}`,
      '{"key":"e","value":"1","ttl":0}',
      `{"key":"${"k".repeat(257 - 100)}","value":"1","meta":{"a b":"1"}}`,
      '{"__proto__":{},"key":"f","value":"1"}',
      '{"key":"z","value":"1"}',
    ];
    const report = await jsonOf(await f.send("POST /v1/import/demo?mode=write", lines.join("\n")));
    expect(report).toMatchObject({ imported: 2, failed: 8 });
    expect(report.errors.map(({ line, code }: any) => `${line} ${code}`)).toEqual([
      "2 bad-json",
      "4 bad-key",
      "5 unknown-field",
      "6 bad-request",
      "7 value-too-large",
      "8 bad-ttl",
      "9 bad-request",
      "10 unknown-field",
    ]);
    expect((await f.send("GET /v1/kv/demo/z")).status).toBe(200);
  });

  test("errors beyond the bound are counted and not listed", async () => {
    const f = await fixture({ limits: { importErrorsMax: 3 } });
    const report = await jsonOf(await f.send("POST /v1/import/demo", "{x}\n".repeat(10)));
    expect(report.failed).toBe(10);
    expect(report.errors).toHaveLength(3);
  });

  test("a write that fails is a failed line; one that nobody expected says nothing of itself", async () => {
    const f = await fixture();
    f.spy.failure = new HutchError("disk-full", "Cannot write: the disk is full");
    const full = await jsonOf(
      await f.send("POST /v1/import/demo?mode=write", '{"key":"a","value":"1"}'),
    );
    expect(full.errors).toMatchObject([{ line: 1, code: "disk-full" }]);
    f.spy.failure = new TypeError("secret");
    const broken = await jsonOf(
      await f.send("POST /v1/import/demo?mode=write", '{"key":"a","value":"1"}'),
    );
    expect(broken.errors[0].code).toBe("internal");
    expect(JSON.stringify(broken)).not.toContain("secret");
  });

  test("138,000 lines stream: writes go side by side, at most 64, and reading waits for them", async () => {
    const f = await fixture();
    const lineCount = 138_000;
    // Storing every line would take seconds, so only those of one key reach the replica.
    const { writes } = f.kv.keys;
    const store = writes.write.bind(writes);
    const done = await f.kv.keys.write("demo", utf8("first"), PUT);
    writes.write = (bucket, key, request, waiter) =>
      utf8Text(key) === "k7" ? store(bucket, key, request, waiter) : waiter.resolve(done);
    const encoder = new TextEncoder();
    let sent = 0;
    const body = new ReadableStream<Uint8Array>({
      pull(controller) {
        let chunk = "";
        for (let i = 0; i < 500 && sent < lineCount; i++, sent++) {
          chunk += `{"key":"k${sent % 30_000}","value":"${sent}"}\n`;
        }
        controller.enqueue(encoder.encode(chunk));
        if (sent === lineCount) controller.close();
      },
    });
    let open = (): void => undefined;
    f.spy.writeGate = new Promise((resolve) => (open = resolve));
    const answer = f.send("POST /v1/import/demo?mode=write", body);
    await passTurns();
    expect(f.spy.writesInFlight).toBe(64);
    // What the stream has made is what its buffers hold, not the whole input.
    expect(sent).toBeLessThan(10_000);
    open();
    const report = await jsonOf(await answer);
    expect(report).toEqual({ imported: lineCount, failed: 0, errors: [] });
    expect(f.spy.writesInFlightMax).toBe(64);
    expect(await (await f.send("GET /v1/kv/demo/k7")).text()).toBe("120007");
  });

  test("an unknown mode is refused before a line is read", async () => {
    const f = await fixture();
    await problemOf(await f.send("POST /v1/import/demo?mode=guess", "x"), 400, "bad-request");
  });
});
