/** No script or command works without paying the meter, and one that the meter ends stores nothing. */
import { describe, expect, test } from "bun:test";
import { Prng } from "../../src/base/prng.ts";
import { byteText, byteTextOfJson, bytesOfText, jsonTextOf } from "../../src/redis/byte-text.ts";
import { BASE_LIBRARY } from "../../src/redis/lua/base-library.ts";
import { LIBRARIES, ScriptRun } from "../../src/redis/lua/script-run.ts";
import { LuaError, type LuaFunction, LuaTable, type LuaValue } from "../../src/redis/lua/values.ts";
import { Abandoned, Meter, USUAL_WORK_MAX } from "../../src/redis/limits/meter.ts";
import { Failure, OK, type Reply } from "../../src/redis/reply.ts";
import { HEAVY_COMMANDS, HEAVY_SCRIPTS, HEAVY_SETUP } from "../harness/inputs/heavy-scripts.ts";
import { TestKeys } from "./test-keys.ts";

const messageOf = (reply: Reply) => (reply instanceof Failure ? reply.text : "no failure");
const TOO_MUCH = /^ERR .*nothing of it is stored/;

describe("heavy input", () => {
  const keys = new TestKeys();
  for (const words of HEAVY_SETUP) keys.run(words);
  const before = new Map(keys.entries);
  const changed = () => [...keys.entries].filter(([key, entry]) => before.get(key) !== entry);

  test("is refused, and changes nothing", () => {
    expect(before.size).toBe(HEAVY_SETUP.length);
    for (const { name, words } of [...HEAVY_SCRIPTS, ...HEAVY_COMMANDS]) {
      expect(messageOf(keys.run(words)), name).toMatch(words[0] === "EVAL" ? TOO_MUCH : /^ERR /);
      expect([changed().length, keys.entries.size], name).toEqual([0, before.size]);
    }
  });

  test("leaves room for each command on one large key, and for two sets", () => {
    expect(keys.run(["ZRANGE", "scores", "0", "-1", "WITHSCORES"])).not.toBeInstanceOf(Failure);
    expect(keys.run(["SINTER", "set", "set"])).toHaveLength(20_000);
    expect(keys.run(["BITCOUNT", "text"])).toBe(3_000_000);
  });
});

test("pcall and xpcall do not catch the meter, whose victim's neighbours are stored", () => {
  const keys = new TestKeys();
  const endless = "function() redis.call('SADD', KEYS[1], 'half') while true do end end";
  const replies = keys.runTogether("k", [
    ["SADD", "k", "before"],
    ["EVAL", `pcall(${endless}) return 1`, "1", "k"],
    ["EVAL", `xpcall(${endless}, type) return 1`, "1", "k"],
    ["SADD", "k", "behind"],
  ]);
  expect(replies.map((reply) => TOO_MUCH.test(messageOf(reply)))).toEqual([
    false,
    true,
    true,
    false,
  ]);
  expect(keys.run(["SMEMBERS", "k"])).toEqual(["before", "behind"]);
});

test("a script cannot change what the next one sees", () => {
  const keys = new TestKeys();
  const tables = [
    ...LIBRARIES.keys(),
    "KEYS",
    "ARGV",
    "getmetatable('')",
    "redis.call('TYPE', 'k')",
  ];
  const script = `
    local found = 0
    for _, t in ipairs({${tables.join(", ")}}) do
      if t.secret or getmetatable(t) then found = found + 1 end
      t.secret = 1
      setmetatable(t, {})
    end
    for _, change in ipairs({rawset, setmetatable, table.insert}) do
      if pcall(change, cjson.null, {}) then found = found + 1 end
    end
    if redis.call('GET', 'k') ~= false then found = found + 1 end
    redis.setresp(3)
    return found`;
  for (let run = 0; run < 2; run++) expect(keys.run(["EVAL", script, "1", "k"])).toBe(0);
});

describe("every library function", () => {
  const SIZE = 4000;
  const TEXT = "1".repeat(16 * SIZE);
  /** What they do with a long string takes the same time as with a short one. */
  const IGNORING_TEXTS = `assert pcall xpcall type tostring getmetatable string.len cmsgpack.unpack_one
    redis.log redis.replicate_commands redis.set_repl`;
  let touches = 0;

  class CountingTable extends LuaTable {
    override get(key: LuaValue): LuaValue {
      touches++;
      return super.get(key);
    }

    override values(): readonly LuaValue[] {
      touches += this.length;
      return super.values();
    }

    override next(...given: Parameters<LuaTable["next"]>): ReturnType<LuaTable["next"]> {
      touches++;
      return super.next(...given);
    }
  }

  const functions = [["", BASE_LIBRARY] as const, ...LIBRARIES].flatMap(([library, members]) =>
    [...members].flatMap(([name, member]) =>
      typeof member === "function"
        ? [[library ? `${library}.${name}` : name, member] as const]
        : [],
    ),
  );
  const SAMPLES = ["text", "table", 1, SIZE, "%d"] as const;
  const calls = SAMPLES.flatMap((a) => [
    [a],
    ...SAMPLES.flatMap((b) => [[a, b], ...SAMPLES.map((c) => [a, b, c])]),
  ]);
  const items = Array.from({ length: SIZE }, () => "item");

  /** `undefined` where the function refuses these arguments. */
  function measured(member: LuaFunction, samples: readonly (typeof SAMPLES)[number][]) {
    const args = samples.map((kind) =>
      kind === "text" ? TEXT : kind === "table" ? new CountingTable(items) : kind,
    );
    const meter = new Meter();
    // The host of a real script pays for the words of a command.
    const call = (words: readonly string[]) => (meter.scan(words.join().length), OK);
    const run = new ScriptRun({ meter, nowMs: 0, chance: new Prng(1), call }, [], []);
    meter.workMax = 50 * SIZE;
    touches = 0;
    try {
      const results = member(args, run).filter((result) => !args.includes(result));
      const bytes = results.reduce(
        (sum: number, r) => sum + (typeof r === "string" ? r.length : 8),
        0,
      );
      return { work: meter.work, least: Math.floor(Math.max(touches / 2, bytes / 32)) };
    } catch (thrown) {
      if (thrown instanceof Abandoned) return { work: meter.work, least: touches / 2 };
      if (thrown instanceof LuaError) return undefined;
      throw thrown;
    }
  }

  test("pays for the items that it visits, the string that it reads, and the bytes that it makes", () => {
    const ignoring = IGNORING_TEXTS.split(/\s+/);
    expect(functions.length).toBeGreaterThan(80);
    for (const [name, member] of functions) {
      let mostForText: number | undefined;
      for (const samples of calls) {
        const { work, least } = measured(member, samples) ?? {};
        if (work === undefined) continue;
        expect(work, `${name}(${samples.join()})`).toBeGreaterThanOrEqual(Math.max(1, least!));
        if (samples[0] === "text") mostForText = Math.max(mostForText ?? 0, work);
      }
      if (mostForText !== undefined && !ignoring.includes(name))
        expect(mostForText, name).toBeGreaterThanOrEqual(SIZE / 2);
    }
  });
});

test("the quick ways of byte texts give what the decoder gives", () => {
  const prng = new Prng(1);
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  const slowly = (text: string) => {
    try {
      return decoder.decode(bytesOfText(text));
    } catch {
      return text.replaceAll(/[\x80-\xff]/g, (byte) =>
        String.fromCharCode(0xdc00 + byte.charCodeAt(0)),
      );
    }
  };
  const pieces = [
    "a",
    "\xc3\xa9",
    "\xe2\x82\xac",
    "\xf0\x9f\x98\x80",
    "\xf4\x8f\xbf\xbf",
    "\xc2\x80",
  ];
  for (let round = 0; round < 2000; round++) {
    const piece = () => (prng.chance(0.1) ? byteText(prng.bytes(1)) : prng.pick(pieces));
    const text = Array.from({ length: prng.below(20) }, piece).join("");
    expect(jsonTextOf(text)).toBe(slowly(text));
    expect(byteTextOfJson(jsonTextOf(text))).toBe(text);
  }
});

test("work beyond the usual needs memory, and the usual work does not", () => {
  const memory = { isOver: false, hasRoomFor: () => !memory.isOver };
  const meter = new Meter(undefined, { workMax: 10 * USUAL_WORK_MAX, memory });
  memory.isOver = true;
  meter.pay(USUAL_WORK_MAX);
  memory.isOver = false;
  meter.pay(USUAL_WORK_MAX);
  memory.isOver = true;
  expect(() => meter.pay(USUAL_WORK_MAX)).toThrow("raise memory-limit");
  expect(() => meter.copy(1e8)).toThrow("in one piece");
});
