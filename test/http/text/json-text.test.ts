import { heapStats } from "bun:jsc";
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import type { HutchError } from "../../../src/base/errors.ts";
import {
  type JsonBounds,
  parseJsonSteps,
  parseJsonText,
} from "../../../src/http/text/json-text.ts";

const LONG = 100_000;

/** The value, or the code of what is thrown, and in how many steps. */
function stepped(text: string, bounds?: JsonBounds): { value: unknown; steps: number } {
  const reading = parseJsonSteps(text, bounds);
  for (let steps = 1; ; steps++) {
    try {
      const step = reading.next();
      if (step.done) return { value: step.value, steps };
    } catch (thrown) {
      return { value: (thrown as HutchError).code, steps };
    }
  }
}

/** `text` in another spelling: spaces, and characters by their numbers. */
function respelt(text: string, seed: number): string {
  let state = seed;
  const chance = (of: number): boolean => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return (state >>> 8) % of === 0;
  };
  return text.replace(/"(?:[^"\\]|\\.)*"|[,:[\]{}]/g, (token) => {
    if (!token.startsWith('"')) return chance(3) ? ` \n${token}\t` : token;
    return token.replace(/\\u....|\\.|[^\\"]/gu, (part) =>
      part.length === 1 && chance(9)
        ? `\\u${part.charCodeAt(0).toString(16).padStart(4, "0")}`
        : part,
    );
  });
}

describe("parseJsonSteps()", () => {
  test("says of a long text what JSON.parse says, however it is written", () => {
    const strings = fc.oneof(
      fc.string({ unit: "binary", maxLength: 40 }),
      fc.constantFrom("\0", "\0" + "0", '"\0', "\\", '\\"', "\\u0000", "\ud800"),
      fc
        .tuple(fc.constantFrom("é", "\\", '"', "\n", "😀", "\0", "a"), fc.nat(2000))
        .map(([character, count]) => character.repeat(count)),
    );
    const documents = fc.letrec((tie) => ({
      value: fc.oneof(
        { maxDepth: 4 },
        strings,
        fc.double({ noNaN: true, noDefaultInfinity: true }),
        fc.constantFrom(true, false, null),
        fc.array(tie("value"), { maxLength: 5 }),
        fc.dictionary(fc.string({ maxLength: 8 }), tie("value"), {
          maxKeys: 5,
          noNullPrototype: true,
        }),
      ),
    })).value;
    fc.assert(
      fc.property(documents, fc.integer(), (document, seed) => {
        const plain = JSON.stringify(document);
        fc.pre(!/"__proto__":/.test(plain));
        const text = `[${respelt(plain, seed)},"${"\\u00e9 ".repeat(LONG / 7)}"]`;
        const expected = JSON.stringify(JSON.parse(text));
        // As texts, which are compared faster than what they say.
        expect(JSON.stringify(stepped(text).value) === expected).toBe(true);
        expect(JSON.stringify(parseJsonText(text)) === expected).toBe(true);
      }),
      { numRuns: 40 },
    );
  });

  test("no step of it takes more than its share of a string, whatever that is made of", () => {
    for (const piece of ["a", '\\"', "\\n", "\\\\", "\\u0041", "é"]) {
      const text = `{"v":"${piece.repeat(4_000_000 / piece.length)}"}`;
      const { value, steps } = stepped(text);
      expect(value).toEqual(JSON.parse(text));
      expect(steps).toBeGreaterThan(4_000_000 / 65_536);
    }
  });

  test("counts are refused where they are crossed, before anything behind is read", () => {
    const bounds = { valuesMax: 1000, listLengthMax: 100 };
    const behind = "this is no JSON";
    expect(stepped(`[${"1,".repeat(100)}${behind}`, bounds).value).toBe("value-too-large");
    expect(stepped(`{"a":[${"1,".repeat(99)}1]}`, bounds).value).toEqual({ a: Array(100).fill(1) });
    const names = Array.from({ length: 1001 }, (_, i) => `"${i}":0`).join();
    expect(stepped(`{${names},${behind}`, bounds).value).toBe("value-too-large");
    const nested = `[${"[[[[],[]]]],".repeat(90)}`.repeat(3);
    expect(stepped(nested + behind, bounds).value).toBe("value-too-large");
  });

  test("what is long and no string is refused: digits, names, many short values", () => {
    const long = 5_000_000;
    expect(stepped(`[${"1".repeat(long)}]`).value).toBe("value-too-large");
    expect(stepped(`{"${"n".repeat(long)}":1}`).value).toBe("value-too-large");
    expect(stepped(`[${"1,".repeat(long)}1]`).value).toBe("value-too-large");
    expect(stepped(`[${" ".repeat(long)}]`).value).toEqual([]);
  });

  test("many short values hold up nobody either", () => {
    const { value, steps } = stepped(`[${"1,".repeat(1_000_000)}1]`);
    expect(value).toHaveLength(1_000_001);
    expect(steps).toBeGreaterThan(2_000_000 / 65_536);
  });

  test("a string that is kept does not keep the text that it was in", () => {
    const kept: unknown[] = [];
    const rest = " ".repeat(1_000_000);
    Bun.gc(true);
    const before = heapStats().extraMemorySize;
    for (let i = 0; i < 30; i++) kept.push(parseJsonText(`"GET a key of some length ${i}"${rest}`));
    Bun.gc(true);
    expect(kept).toContain("GET a key of some length 29");
    expect(heapStats().extraMemorySize - before).toBeLessThan(5 * rest.length);
  });

  test("a long text is no less suspicious than a short one", () => {
    const long = `"${"x".repeat(LONG)}"`;
    for (const wrong of [
      `{"a":${long},"a":1}`,
      `{"a":${long},"\\u0061":1}`,
      `[${long},{"__proto__":1}]`,
      `[${long}`,
      `[${long.slice(0, -1)}`,
      `["${"x".repeat(LONG)}\n"]`,
      `["${"x".repeat(LONG)}\\x"]`,
      `["${"x".repeat(65_533)}\\u00zz${"x".repeat(LONG)}"]`,
      `[${long}]]`,
      `${"[".repeat(33)}${long}${"]".repeat(33)}`,
    ])
      expect(stepped(wrong).value).toBe("bad-json");
  });
});
