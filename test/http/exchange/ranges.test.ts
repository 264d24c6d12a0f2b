/** Parts of values, by the text of RFC 9110, sections 13.1.5 and 14. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { rangeOf } from "../../../src/http/exchange/ranges.ts";
import { fixture, problemOf } from "../fixture.ts";

const ETAG = '"v1"';
const DATE = "Sat, 21 Nov 2026 13:44:29 GMT";

const asked = (range, length = 10, ifRange = null) => {
  const taken = rangeOf(range, ifRange, ETAG, length);
  return typeof taken === "string" ? taken : `${taken.start}..${taken.end}`;
};

describe("rangeOf()", () => {
  test.each([
    ["bytes=0-0", "0..1"],
    ["bytes=2-5", "2..6"],
    ["bytes=2-", "2..10"],
    ["bytes=0-", "0..10"],
    ["bytes=9-9999999999999999999999999", "9..10"],
    ["bytes=-3", "7..10"],
    ["bytes=-99999999999999999999999999", "0..10"],
    // Names of units are told apart without case, and a list may have empty members.
    ["BYTES=2-5", "2..6"],
    ["bytes=2-5,", "2..6"],
    ["bytes=,, 2-5 , ", "2..6"],
  ])("%s is one part", (range, part) => {
    expect(asked(range)).toBe(part);
  });

  test.each([["bytes=10-"], ["bytes=10-12"], ["bytes=99999999999999999999999999-"], ["bytes=-0"]])(
    "%s lies outside",
    (range) => {
      expect(asked(range)).toBe("unsatisfiable");
    },
  );

  test.each([
    ["", "nothing"],
    ["bytes", "no set"],
    ["bytes=", "no part"],
    ["bytes=,", "no part"],
    ["bytes=-", "no part"],
    ["bytes=5-2", "an end before its start"],
    ["bytes=a-b", "no numbers"],
    ["bytes=1.5-3", "no whole numbers"],
    ["bytes=0x1-3", "no decimal numbers"],
    ["bytes=--3", "no number"],
    ["bytes=1-2-3", "too many numbers"],
    ["bytes 0-5", "the form of Content-Range"],
    ["lines=0-5", "another unit"],
    ["bytes=0-1,4-5", "several parts"],
    ["bytes=0-1,-1", "several parts"],
  ])("%s gets the whole: %s", (range) => {
    expect(asked(range)).toBe("whole");
  });

  test("of nothing there is no part", () => {
    expect(asked("bytes=0-", 0)).toBe("unsatisfiable");
    expect(asked("bytes=-5", 0)).toBe("whole");
  });

  test("If-Range wants exactly this version, or the whole", () => {
    expect(asked("bytes=2-5", 10, ETAG)).toBe("2..6");
    for (const other of ['"v2"', 'W/"v1"', "v1", "", "*", `${ETAG}, "v2"`, DATE, "yesterday"])
      expect(`${other}: ${asked("bytes=2-5", 10, other)}`).toBe(`${other}: whole`);
    // The part is not looked at where it is not wanted.
    expect(asked("bytes=10-", 10, '"v2"')).toBe("whole");
  });

  test("a part is what a slice of the same numbers is", () => {
    const value = Uint8Array.from({ length: 20 }, (_, index) => index);
    const place = fc.nat(25);
    fc.assert(
      fc.property(fc.nat(20), place, fc.option(place), (length, first, last) => {
        const whole = value.slice(0, length);
        const taken = rangeOf(`bytes=${first}-${last ?? ""}`, null, ETAG, length);
        const wanted = whole.filter((_, index) => index >= first && index <= (last ?? length));
        if (last !== null && last < first) expect(taken).toBe("whole");
        else if (wanted.length === 0) expect(taken).toBe("unsatisfiable");
        else expect(whole.slice(taken.start, taken.end)).toEqual(wanted);
      }),
    );
  });
});

describe("GET with Range", () => {
  const film = async (options = {}) => {
    const f = await fixture(options);
    await f.send("PUT /v1/kv/media/film", "0123456789", {
      "Content-Type": "video/webm",
      "X-Meta-Title": "Zoo",
    });
    return f;
  };

  test("answers with the part, and with all that belongs to the value", async () => {
    const f = await film();
    const whole = await f.send("GET /v1/kv/media/film");
    expect([whole.status, whole.headers.get("accept-ranges")]).toEqual([200, "bytes"]);
    const part = await f.send("GET /v1/kv/media/film", null, { Range: "bytes=2-5" });
    expect([part.status, await part.text()]).toEqual([206, "2345"]);
    expect(part.headers.get("content-range")).toBe("bytes 2-5/10");
    for (const name of ["content-type", "etag", "last-modified", "x-meta-title", "accept-ranges"])
      expect(part.headers.get(name)).toBe(whole.headers.get(name));
    const after = await f.send("GET /v1/kv/media/film");
    expect([after.status, after.headers.get("content-range")]).toEqual([200, null]);
    const key64 = btoa("film");
    const named64 = await f.send(`GET /v1/kv64/media/${key64}`, null, { Range: "bytes=-1" });
    expect([named64.status, await named64.text()]).toEqual([206, "9"]);
  });

  test("outside of the value is 416 with its length", async () => {
    const f = await film();
    const answer = await f.send("GET /v1/kv/media/film", null, { Range: "bytes=10-" });
    expect(answer.headers.get("content-range")).toBe("bytes */10");
    const { length, detail } = await problemOf(answer, 416, "range-not-satisfiable");
    expect([length, detail]).toEqual([10, 'Cannot read "bytes=10-" of the value: it has 10 bytes']);
  });

  test("is a read like any other: no kept answer stands in for it, and it is not kept", async () => {
    const f = await film();
    const ask = async (headers = {}) => {
      const answer = await f.send("GET /v1/kv/media/film", null, headers);
      return `${answer.status} ${await answer.text()}`;
    };
    for (let times = 0; times < 4; times++) {
      expect(await ask({ Range: "bytes=0-1" })).toBe("206 01");
      expect(await ask()).toBe("200 0123456789");
    }
  });

  test("goes on only in the version that was begun", async () => {
    const f = await film();
    const { headers } = await f.send("GET /v1/kv/media/film");
    const rest = { Range: "bytes=8-", "If-Range": headers.get("etag") };
    expect((await f.send("GET /v1/kv/media/film", null, rest)).status).toBe(206);
    await f.send("PUT /v1/kv/media/film", "abcdefghij");
    const byDate = { ...rest, "If-Range": headers.get("last-modified") };
    expect((await f.send("GET /v1/kv/media/film", null, byDate)).status).toBe(200);
    const other = await f.send("GET /v1/kv/media/film", null, rest);
    expect([other.status, await other.text()]).toEqual([200, "abcdefghij"]);
  });

  test("preconditions come first, and only GET has parts", async () => {
    const f = await film();
    const etag = (await f.send("GET /v1/kv/media/film")).headers.get("etag");
    const status = async (line, headers) =>
      (await f.send(line, null, { Range: "bytes=99-", ...headers })).status;
    expect(await status("GET /v1/kv/media/film", { "If-None-Match": etag })).toBe(304);
    expect(await status("GET /v1/kv/media/film", { "If-Match": '"x"' })).toBe(412);
    expect(await status("GET /v1/kv/media/none", {})).toBe(404);
    const head = await f.send("HEAD /v1/kv/media/film", null, { Range: "bytes=2-5" });
    expect([head.status, head.headers.get("content-length")]).toEqual([200, "10"]);
    const written = await f.send("PUT /v1/kv/media/film", "new value", {
      Range: "bytes=2-5",
      Prefer: "return=representation",
    });
    expect([written.status, await written.text()]).toEqual([200, "new value"]);
  });

  test("counts the bytes as they are stored, and one sibling that is named", async () => {
    const f = await fixture();
    const packed = Bun.gzipSync("0123456789");
    await f.send("PUT /v1/kv/media/packed", packed, { "Content-Encoding": "gzip" });
    const part = await f.send("GET /v1/kv/media/packed", null, { Range: "bytes=0-1" });
    expect([part.status, part.headers.get("content-encoding")]).toEqual([206, "gzip"]);
    expect(part.headers.get("content-range")).toBe(`bytes 0-1/${packed.length}`);
    await f.kv.buckets.set("media", "put", { blindPut: "sibling" });
    for (const value of ["one", "two"]) await f.send("PUT /v1/kv/media/two", value);
    const range = { Range: "bytes=0-0" };
    const both = await f.send("GET /v1/kv/media/two", null, range);
    expect([both.status, both.headers.get("accept-ranges")]).toEqual([300, null]);
    const newest = await f.send("GET /v1/kv/media/two?resolve=lww", null, range);
    expect([newest.status, await newest.text()]).toEqual([206, "t"]);
  });
});
