/** What standard headers want of the stored version (RFC 9110, section 13), and of a body that is only a part (section 14.5). */
import { describe, expect, test } from "bun:test";
import { WAKING_MS } from "../../src/cluster/interface/clients/late-writes.ts";
import { ROUTES } from "../../src/http/routes.ts";
import { parseHttpDate } from "../../src/base/text/dates.ts";
import { type Fixture, fixture, problemOf } from "./fixture.ts";

const DAY_MS = 86_400_000;
/** The same key in both forms of its path. */
const PATHS = ["/v1/kv/demo/a", "/v1/kv64/demo/YQ"];

interface Stored {
  readonly f: Fixture;
  readonly etag: string;
  /** `Last-Modified`, a second before, a second after. */
  readonly dates: Readonly<Record<"same" | "before" | "after", string>>;
}

async function stored(): Promise<Stored> {
  const f = await fixture();
  f.clock.advance(345);
  await f.send("PUT /v1/kv/demo/a", "old");
  const { headers } = await f.send("GET /v1/kv/demo/a");
  const modifiedMs = Date.parse(headers.get("last-modified")!);
  const at = (ms: number): string => new Date(modifiedMs + ms).toUTCString();
  f.clock.leap(DAY_MS);
  // Just after such a pause, a write would wait for the clock.
  f.clock.advance(WAKING_MS);
  return {
    f,
    etag: headers.get("etag")!,
    dates: { same: at(0), before: at(-1000), after: at(1000) },
  };
}

describe("preconditions", () => {
  for (const path of PATHS) {
    test(`${path}: a write after the date of If-Unmodified-Since is 412, and nothing is written`, async () => {
      const { f, dates } = await stored();
      for (const line of [`PUT ${path}`, `DELETE ${path}`, `GET ${path}`]) {
        const headers = { "If-Unmodified-Since": dates.before };
        const body = line.startsWith("PUT") ? "new" : null;
        const refused = await f.send(line, body, headers);
        expect(refused.headers.get("etag")).not.toBeNull();
        await problemOf(refused, 412, "precondition-failed");
      }
      expect(f.spy.writeCount).toBe(1);
      for (const date of [dates.same, dates.after, "yesterday"]) {
        const headers = { "If-Unmodified-Since": date };
        expect((await f.send(`GET ${path}`, null, headers)).status).toBe(200);
      }
      const headers = { "If-Unmodified-Since": dates.same };
      expect((await f.send(`PUT ${path}`, "new", headers)).status).toBe(204);
      // It is newer than that now.
      await problemOf(await f.send(`DELETE ${path}`, null, headers), 412, "precondition-failed");
    });

    test(`${path}: a read is 304 where nothing came after the date of If-Modified-Since`, async () => {
      const { f, dates } = await stored();
      for (const method of ["GET", "HEAD"]) {
        const read = (date: string): Promise<Response> =>
          f.send(`${method} ${path}`, null, { "If-Modified-Since": date });
        for (const date of [dates.same, dates.after]) {
          const answer = await read(date);
          expect([answer.status, await answer.text()]).toEqual([304, ""]);
          expect(answer.headers.get("etag")).not.toBeNull();
          expect(answer.headers.get("last-modified")).toBe(dates.same);
        }
        expect((await read(dates.before)).status).toBe(200);
        expect((await read("Sat, 31 Feb 2026 00:00:00 GMT")).status).toBe(200);
      }
      const write = await f.send(`PUT ${path}`, "new", { "If-Modified-Since": dates.after });
      expect(write.status).toBe(204);
    });

    test(`${path}: a part of a body is refused, and nothing is written`, async () => {
      const { f } = await stored();
      const headers = { "Content-Range": "bytes 7-9/10" };
      const problem = await problemOf(
        await f.send(`PUT ${path}`, "end", headers),
        400,
        "bad-request",
      );
      expect(problem["detail"]).toContain("Content-Range");
      expect(f.spy.writeCount).toBe(1);
    });
  }

  test("no route that changes something passes over what it cannot obey", async () => {
    const f = await fixture();
    const changing = ROUTES.filter(
      ({ method, path }) => method !== "GET" && !path.includes("{key}"),
    );
    expect(changing.length).toBeGreaterThan(15);
    for (const { method, path } of changing)
      for (const headers of [
        { "Content-Range": "bytes 7-9/10" },
        { "If-Match": '"x"' },
        { "If-None-Match": "*" },
      ]) {
        const line = `${method} ${path.replaceAll(/\{\w+\}/g, "demo")}`;
        await problemOf(await f.send(line, null, headers), 400, "bad-request");
      }
    expect(f.spy.writeCount).toBe(0);
  });

  test("an entity tag wins over a date, and both tags are judged, in this order", async () => {
    const { f, etag, dates } = await stored();
    const statusOf = async (method: string, headers: Record<string, string>): Promise<number> => {
      const { status } = await f.send(`${method} /v1/kv/demo/a`, null, headers);
      return status;
    };
    const other = '"other"';
    expect(await statusOf("GET", { "If-Match": etag, "If-Unmodified-Since": dates.before })).toBe(
      200,
    );
    expect(
      await statusOf("GET", { "If-None-Match": other, "If-Modified-Since": dates.after }),
    ).toBe(200);
    expect(
      await statusOf("GET", { "If-None-Match": etag, "If-Modified-Since": dates.before }),
    ).toBe(304);
    expect(await statusOf("GET", { "If-Match": etag, "If-None-Match": etag })).toBe(304);
    expect(await statusOf("GET", { "If-Match": other, "If-None-Match": etag })).toBe(412);
    expect(await statusOf("GET", { "If-Match": "*", "If-None-Match": other })).toBe(200);
    expect(await statusOf("PUT", { "If-Match": "*", "If-None-Match": etag })).toBe(412);
    expect(await statusOf("PUT", { "If-Match": "*", "If-None-Match": "*" })).toBe(412);
    expect(await statusOf("PUT", { "If-Match": other, "If-None-Match": other })).toBe(412);
    expect(f.spy.writeCount).toBe(1);
    expect(await statusOf("PUT", { "If-Match": "*", "If-None-Match": other })).toBe(204);
    expect(f.spy.writeCount).toBe(2);
  });

  test("of a key that is not there a read wants nothing, a write only what tags say", async () => {
    const f = await fixture();
    const old = new Date(0).toUTCString();
    for (const headers of [
      { "If-Match": "*" },
      { "If-Match": '"x"' },
      { "If-None-Match": "*" },
      { "If-Modified-Since": old },
      { "If-Unmodified-Since": old },
    ])
      for (const state of ["absent", "deleted"]) {
        await problemOf(
          await f.send(`GET /v1/kv/demo/${state}`, null, headers),
          404,
          "key-not-found",
        );
        await f.send("PUT /v1/kv/demo/deleted", "x");
        await f.send("DELETE /v1/kv/demo/deleted");
      }
    const put = (key: string, headers: Record<string, string>): Promise<Response> =>
      f.send(`PUT /v1/kv/demo/${key}`, "x", headers);
    await problemOf(await put("b", { "If-Match": "*" }), 412, "precondition-failed");
    expect((await put("b", { "If-Unmodified-Since": old })).status).toBe(204);
    const onlyNew = { "If-Unmodified-Since": old, "If-None-Match": "*" };
    expect((await put("c", onlyNew)).status).toBe(204);
    await problemOf(await put("c", onlyNew), 412, "precondition-failed");
    expect((await f.send("POST /v1/kv/demo", "x", { "If-Unmodified-Since": old })).status).toBe(
      201,
    );
    const both = { "If-Match": "*", "If-None-Match": "*" };
    await problemOf(await f.send("POST /v1/kv/demo", "x", both), 400, "bad-request");
  });

  test("a write that was done is answered again, though the date is over by then", async () => {
    const { f, dates } = await stored();
    const headers = { "If-Unmodified-Since": dates.same, "Idempotency-Key": "one" };
    for (let attempt = 0; attempt < 2; attempt++)
      expect((await f.send("PUT /v1/kv/demo/a", "new", headers)).status).toBe(204);
    expect(f.spy.writeCount).toBe(2);
  });

  test("what has come between the look and the write is not overwritten", async () => {
    const { f, dates } = await stored();
    const { read } = f.kv.keys;
    f.kv.keys.read = (bucket, key, request) => {
      const result = read.call(f.kv.keys, bucket, key, request);
      f.kv.keys.read = read;
      void f.send("PUT /v1/kv/demo/a", "between");
      return result;
    };
    const headers = { "If-Unmodified-Since": dates.same };
    await problemOf(await f.send("PUT /v1/kv/demo/a", "new", headers), 412, "precondition-failed");
    expect(await (await f.send("GET /v1/kv/demo/a")).text()).toBe("between");
  });

  test("a date without effect on siblings: one of them may be new here and old by its date", async () => {
    const { f, dates } = await stored();
    await f.kv.buckets.set("demo", "put", { blindPut: "sibling" });
    await f.send("PUT /v1/kv/demo/a", "two");
    const later = { "If-Modified-Since": new Date(f.clock.wallMs() + DAY_MS).toUTCString() };
    expect((await f.send("GET /v1/kv/demo/a", null, later)).status).toBe(300);
    await problemOf(
      await f.send("PUT /v1/kv/demo/a", "x", { "If-Unmodified-Since": dates.after }),
      412,
      "precondition-failed",
    );
  });
});

test("dates of headers are read in all three forms, and nothing else is", () => {
  const nowMs = Date.UTC(2026, 11, 23);
  const then = Date.UTC(1994, 10, 6, 8, 49, 37);
  for (const text of [
    "Sun, 06 Nov 1994 08:49:37 GMT",
    "Sunday, 06-Nov-94 08:49:37 GMT",
    "Sun Nov  6 08:49:37 1994",
  ])
    expect(parseHttpDate(text, nowMs)).toBe(then);
  expect(parseHttpDate("Sunday, 06-Nov-76 08:49:37 GMT", nowMs)).toBe(
    Date.UTC(2076, 10, 6, 8, 49, 37),
  );
  expect(parseHttpDate("Sunday, 06-Nov-77 08:49:37 GMT", nowMs)).toBe(
    Date.UTC(1977, 10, 6, 8, 49, 37),
  );
  for (const text of [
    "",
    "0",
    "2026-11-21T13:44:29Z",
    "Sun, 6 Nov 1994 08:49:37 GMT",
    "Sun, 06 Nov 1994 08:49:37 +0100",
    "Sun, 06 Non 1994 08:49:37 GMT",
    "Sun, 31 Nov 1994 08:49:37 GMT",
    "Sun, 06 Nov 1994 24:00:00 GMT",
  ])
    expect(parseHttpDate(text, nowMs)).toBeUndefined();
});
