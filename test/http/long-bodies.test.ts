/** Bodies as large as their routes allow, of shapes that take long: others are answered meanwhile, and what nobody needs is refused before it is read. */
import { describe, expect, test } from "bun:test";
import { RECORD_BOUNDS } from "../../src/http/keys/transfer-routes.ts";
import { ROUTES } from "../../src/http/routes.ts";
import { WAYS } from "../sidecar/through.ts";
import { TurnClock } from "../support/fakes/turn-clock.ts";
import { type Fixture, fixture, jsonOf, problemOf } from "./fixture.ts";

const JSON_TYPE = { "Content-Type": "application/json" };
const MIB = 1024 * 1024;

/** A look at it takes a tenth of a millisecond. */
class BusyClock extends TurnClock {
  override monoMs(): number {
    this.nowMs += 0.1;
    return this.nowMs;
  }
}

/** The answer, and how many turns of the event loop others had before it. */
async function turnsDuring(answer: Promise<Response>): Promise<[Response, number]> {
  let turns = 0;
  let isOver = false;
  const counting = (async () => {
    for (; !isOver; turns++) await new Promise((resolve) => void setImmediate(resolve));
  })();
  const response = await answer;
  isOver = true;
  await counting;
  return [response, turns];
}

async function sent(f: Fixture, line: string, body: string): Promise<[Response, number]> {
  return turnsDuring(f.send(line, body, line.includes("import") ? {} : JSON_TYPE));
}

const put = (value: string) => ({ op: "put", bucket: "demo", key: "k", value });

describe("long bodies", () => {
  test("a batch lets others in between the pieces of a string, and between its operations", async () => {
    const f = await fixture({ clock: new BusyClock() });
    await f.kv.buckets.set("demo", "put", { valueBytesMax: 16 * MIB });
    const value = '"\n'.repeat(2 * MIB);
    const [one, turns] = await sent(f, "POST /v1/batch", JSON.stringify({ ops: [put(value)] }));
    expect((await jsonOf(one)).results[0].status).toBe(204);
    expect((await (await f.send("GET /v1/kv/demo/k")).text()) === value).toBe(true);
    expect(turns).toBeGreaterThan(5);
    const ops = Array.from({ length: 1000 }, () => put("v"));
    const [many, turnsOfMany] = await sent(f, "POST /v1/batch", JSON.stringify({ ops }));
    expect((await jsonOf(many)).results).toHaveLength(1000);
    expect(turnsOfMany).toBeGreaterThan(50);
  });

  test("an import lets others in between its lines, good, bad or empty, and inside of one", async () => {
    const f = await fixture({ clock: new BusyClock() });
    await f.kv.buckets.set("demo", "put", { valueBytesMax: 16 * MIB });
    for (const [line, count] of [
      ["", 8 * MIB],
      ["{x}", 2000],
      ['{"key":"k","value":"v"}', 2000],
    ] as const) {
      const body = `${line}\n`.repeat(count);
      const [response, turns] = await sent(f, "POST /v1/import/demo?mode=write", body);
      expect(response.status).toBe(200);
      expect(turns).toBeGreaterThan(5);
    }
    const long = JSON.stringify({ key: "k", value: "\n".repeat(4 * MIB) });
    const [response, turns] = await sent(f, "POST /v1/import/demo?mode=write", long);
    expect(await jsonOf(response)).toMatchObject({ imported: 1 });
    expect(turns).toBeGreaterThan(5);
  });
});

describe.each(WAYS)("long bodies %s", (_way, reached) => {
  test("operation 1,001 of a batch is 413, whatever it and all behind it are; the first mistake refuses it", async () => {
    const f = reached(await fixture());
    const line = "POST /v1/batch";
    const large = async (body: string): Promise<Record<string, unknown>> =>
      problemOf(await f.send(line, body, JSON_TYPE), 413, "value-too-large");
    await large(`{"ops":[${"{},".repeat(1000)}{`);
    for (const entry of [
      "{},",
      "1,",
      '"x",',
      '{"op":"put","bucket":"demo","key":"k","value":""},',
    ]) {
      const problem = await large(`{"ops":[${entry.repeat((16 * MIB) / entry.length - 10)}1]}`);
      expect(problem["detail"]).toContain("at most 1000 entries in a list");
    }
    await large(JSON.stringify({ ops: Array.from({ length: 1001 }, () => put("v")) }));
    const ops = [put("v"), { op: "put" }, { ...put("v"), extra: 1 }];
    const problem = await problemOf(
      await f.send(line, JSON.stringify({ ops }), JSON_TYPE),
      400,
      "bad-request",
    );
    expect(problem["operation"]).toBe(1);
    expect(f.spy.writeCount).toBe(0);
  });

  test("a line of an import with more values than a record can have fails alone", async () => {
    const f = reached(await fixture());
    const meta = Array.from({ length: RECORD_BOUNDS.valuesMax + 1 }, (_, i) => `"${i}":""`).join();
    const lines = [
      `{"key":"a","value":"","meta":{${meta}}}`,
      `{"key":"a","record":{${meta}}}`,
      '{"key":"b","value":""}',
    ];
    const report = await jsonOf(await f.send("POST /v1/import/demo", lines.join("\n")));
    expect(report).toMatchObject({
      imported: 1,
      errors: [
        { line: 1, code: "metadata-too-large" },
        { line: 2, code: "value-too-large" },
      ],
    });
  });

  test("no route that takes JSON reads a million entries of it", async () => {
    const f = reached(await fixture());
    const routes = ROUTES.filter((route) => route.body?.schema !== undefined);
    expect(routes.length).toBeGreaterThan(8);
    for (const { method, path } of routes) {
      const query = path.startsWith("/v1/restore/") ? "?until=1" : "";
      const line = `${method} ${path.replaceAll(/\{\w+\}/g, "n1")}${query}`;
      const list = path === "/v1/batch" ? "ops" : "changes";
      const body = `{"${list}":[${"{},".repeat(MIB / 4)}`;
      // A sidecar passes on a change of one node only with its name.
      const headers = { ...JSON_TYPE, "X-Node": "n1" };
      await problemOf(await f.send(line, body, headers), 413, "value-too-large");
    }
  });

  test("either alphabet of base64 is taken", async () => {
    const f = reached(await fixture());
    for (const valueB64 of ["-_-_", "+/+/", "-_8", "+/8="]) {
      const body = JSON.stringify({ ops: [{ op: "put", bucket: "demo", key: "k", valueB64 }] });
      await jsonOf(await f.send("POST /v1/batch", body, JSON_TYPE));
      const bytes = await (await f.send("GET /v1/kv/demo/k")).bytes();
      expect([...bytes.subarray(0, 2)]).toEqual([0xfb, 0xff]);
    }
  });
});
