/**
 * The search for planted bugs works, for one bug of each of nine kinds of run. `bun run planted` searches for all, and
 * `test/tidy.test.ts` checks that each still applies to the source.
 */
import { describe, expect, test } from "bun:test";
import { BUGS, type Edit } from "./bugs.ts";
import { hunt } from "./hunt.ts";
import { bugOf, planted } from "./planted-source.ts";

describe("planted bugs", () => {
  test("have names of their own", () => {
    expect(new Set(BUGS.map(({ name }) => name)).size).toBe(BUGS.length);
    expect(BUGS.length).toBeGreaterThanOrEqual(20);
  });

  test("a text that is not there, or is there twice, is refused", () => {
    const edit: Edit = { file: "a.ts", find: "return x;", replace: "return y;" };
    expect(planted("if (x) return x;", [edit])).toBe("if (x) return y;");
    expect(() => planted("return z;", [edit])).toThrow("occurs 0 times in src/a.ts");
    expect(() => planted("return x; return x;", [edit])).toThrow("occurs 2 times in src/a.ts");
    expect(() => bugOf("no-such-bug")).toThrow('no bug has the name "no-such-bug"');
  });
});

/** Any change of hutch makes other runs of the seeds; most of these bugs are found by the first or the second. */
const HUNT = { firstSeed: 1, seeds: 50, jobs: 1, limitMs: 300_000 };

const QUICK = [
  ["delete-ignores-context", "ack-before-sync", "stands-in-with-old-cache"],
  ["empty-handover", "no-write-back", "parts-collapsed"],
  ["no-first-phase", "id-before-event", "joins-read-under-way"],
] as const;

test("a search finishes its first seed, however short its time is", async () => {
  const { found, runs } = await hunt({ ...HUNT, bug: "", run: "quotas", limitMs: 0 });
  expect([found, runs]).toEqual([undefined, 1]);
});

describe("the simulator bites", () => {
  test.each(QUICK.flat())("%s is found", async (bug) => {
    const { found } = await hunt({ ...HUNT, bug });
    expect(found).toBeDefined();
  });

  test("a bug that does not fit the source is no bug that was not found", async () => {
    await expect(hunt({ ...HUNT, bug: "no-such-bug" })).rejects.toThrow("Cannot plant a bug");
  });
});
