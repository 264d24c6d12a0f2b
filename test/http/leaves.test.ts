/** The leaves of the REST face against dumb twins. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { preferredType } from "../../src/http/text/accept.ts";
import { httpDate, parseInstant, rfc3339 } from "../../src/base/text/dates.ts";
import { KeyLanes } from "../../src/http/keys/key-lanes.ts";
import { JSON_DEPTH_MAX, parseJsonText } from "../../src/http/text/json-text.ts";
import { percentDecode } from "../../src/http/text/percent.ts";
import { percentEncode } from "../support/models/percent-encode.ts";

const instants = fc.date({
  min: new Date("1970-01-01T00:00:00Z"),
  max: new Date("9999-12-31T23:59:59.999Z"),
  noInvalidDate: true,
});

describe("dates", () => {
  test("are written in the forms of HTTP and of RFC 3339", () => {
    const unixMs = 1_795_268_669_007;
    expect(httpDate(unixMs)).toBe("Sat, 21 Nov 2026 13:44:29 GMT");
    expect(rfc3339(unixMs)).toBe("2026-11-21T13:44:29.007Z");
    expect(rfc3339(253_402_300_800_000)).toBe("10000-01-01T00:00:00.000Z");
    for (const lateMs of [8.64e15, 2 ** 60])
      expect(rfc3339(lateMs)).toBe("275760-09-13T00:00:00.000Z");
    fc.assert(
      fc.property(instants, (date) => {
        expect(httpDate(date.getTime())).toBe(date.toUTCString());
        expect(rfc3339(date.getTime())).toBe(date.toISOString());
      }),
      { numRuns: 2000 },
    );
  });

  test("are read back, with offsets and without fractions", () => {
    fc.assert(
      fc.property(instants, (date) => {
        expect(parseInstant(date.toISOString())).toBe(date.getTime());
      }),
    );
    expect(parseInstant("2026-11-21T13:00:00+02:30")).toBe(Date.UTC(2026, 10, 21, 10, 30));
    expect(parseInstant("2026-11-21t13:00:00.5z")).toBe(Date.UTC(2026, 10, 21, 13, 0, 0, 500));
    for (const text of ["T00:00:00Z", " 00:00:00Z", " 00:00:00+00", "T01:00:00+0100", " 00:00 UTC"])
      expect(parseInstant(`2000-02-29${text}`)).toBe(Date.UTC(2000, 1, 29));
    for (const text of [
      "",
      "2026-13-01T00:00:00Z",
      "1900-02-29T00:00:00Z",
      "2026-01-01T24:00:00Z",
      "2026-01-01T00:00:00",
      "2026-01-01",
      "2026-01-01 00:00 EST",
      "2026-01-01T00:00:00+24:00",
    ]) {
      expect(parseInstant(text)).toBeUndefined();
    }
  });
});

describe("percent-encoding", () => {
  test("decode(encode(bytes)) is the bytes", () => {
    fc.assert(
      fc.property(fc.uint8Array(), (bytes) => {
        expect(percentDecode(percentEncode(bytes))).toEqual(bytes);
      }),
    );
  });

  test("agrees with decodeURIComponent wherever that can decode", () => {
    const text = fc
      .array(fc.constantFrom("%", "4", "1", "a", "c3", "%A9", "%41", "+", "z", "é"))
      .map((p) => p.join(""));
    fc.assert(
      fc.property(text, (encoded) => {
        let expected: string;
        try {
          expected = decodeURIComponent(encoded);
        } catch {
          return;
        }
        expect(new TextDecoder().decode(percentDecode(encoded))).toBe(expected);
      }),
      { numRuns: 1000 },
    );
    expect(percentDecode("a+b", true)).toEqual(percentDecode("a%20b")!);
    expect(percentDecode("a+b")).toEqual(percentDecode("a%2Bb")!);
  });
});

describe("parseJsonText()", () => {
  test("gives what JSON.parse gives", () => {
    fc.assert(
      fc.property(fc.json({ maxDepth: 6 }), (text) => {
        let expected: unknown;
        let isRefused = false;
        try {
          expected = parseJsonText(text);
        } catch {
          isRefused = true;
        }
        // The generator may draw a name that is not allowed, or the same name twice.
        if (!isRefused) expect(expected).toEqual(JSON.parse(text));
        else expect(text).toMatch(/__proto__|"(.*)".*"\1"/s);
      }),
    );
  });

  test("takes a depth of 32 and not of 33, whatever stands in strings", () => {
    const nested = (depth: number): string => "[".repeat(depth) + "]".repeat(depth);
    expect(() => parseJsonText(nested(JSON_DEPTH_MAX))).not.toThrow();
    expect(() => parseJsonText(nested(JSON_DEPTH_MAX + 1))).toThrow();
    expect(parseJsonText(JSON.stringify("[".repeat(100)))).toBe("[".repeat(100));
    expect(parseJsonText('{"a":"\\\\","b":"__proto__","c":["a","a"],"d":{"a":1}}')).toEqual({
      a: "\\",
      b: "__proto__",
      c: ["a", "a"],
      d: { a: 1 },
    });
  });
});

describe("preferredType()", () => {
  test("follows quality, precision and the server's order", () => {
    const offered = ["text/plain", "application/json"];
    const cases: [string | null, string | undefined][] = [
      [null, "text/plain"],
      ["*/*", "text/plain"],
      ["application/json", "application/json"],
      ["APPLICATION/JSON;charset=utf-8", "application/json"],
      ["text/*;q=0.2, application/*;q=0.3", "application/json"],
      ["text/plain;q=0, */*", "application/json"],
      ["image/png", undefined],
      ["*/*;q=0", undefined],
      ["application/json;q=banana", undefined],
      ["text/html, application/xhtml+xml, */*;q=0.8", "text/plain"],
    ];
    for (const [accept, expected] of cases) expect(preferredType(accept, offered)).toBe(expected);
  });
});

describe("KeyLanes", () => {
  test("never runs more than allowed, and one key's tasks in order", async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.constantFrom("a", "b", "c")),
        fc.integer({ min: 1, max: 4 }),
        async (keys, max) => {
          const lanes = new KeyLanes(max);
          const done: string[] = [];
          const busy = new Set<string>();
          for (const [index, key] of keys.entries()) {
            await lanes.add(key, async () => {
              expect(busy.has(key)).toBe(false);
              busy.add(key);
              expect(busy.size).toBeLessThanOrEqual(max);
              for (let turns = index % 3; turns >= 0; turns--) await Promise.resolve();
              busy.delete(key);
              done.push(`${key}${index}`);
            });
          }
          await lanes.drained();
          expect(done).toHaveLength(keys.length);
          for (const key of ["a", "b", "c"]) {
            const own = done
              .filter((name) => name.startsWith(key))
              .map((name) => Number(name.slice(1)));
            expect(own).toEqual([...own].sort((a, b) => a - b));
          }
        },
      ),
    );
  });
});
