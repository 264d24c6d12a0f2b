/** Compares the quick updates of collections with those that decode every member. Throws at the first difference. */
import { deepStrictEqual as expectEqual, ok } from "node:assert";
import { equalBytes, utf8, utf8Text } from "../../src/base/bytes.ts";
import { DecodeError } from "../../src/base/encoding/byte-reader.ts";
import { HutchError, attempt } from "../../src/base/errors.ts";
import { Prng } from "../../src/base/prng.ts";
import { absorbs, decodeAbridged, isAbridged } from "../../src/causality/abridged-record.ts";
import { joinActor } from "../../src/causality/actor.ts";
import { type Change, readChange } from "../../src/causality/change.ts";
import { changeParts } from "../../src/causality/change-parts.ts";
import { shownValues } from "../../src/causality/fold.ts";
import { maxHlc } from "../../src/causality/lww.ts";
import { partBytes } from "../../src/causality/pieces.ts";
import { type Record, decodeRecord } from "../../src/causality/record.ts";
import { contextOf, merge } from "../../src/causality/siblings.ts";
import { etagOf } from "../../src/causality/state-hash.ts";
import { encodeState } from "../../src/cluster/local/replica/join-states.ts";
import { ANY_VERSION, wordsOfStep } from "../../src/redis/atomic-step.ts";
import { decodeOutcome, runCall } from "../../src/redis/minted-call.ts";
import { DecodedCollections } from "../../src/redis/values/decoded-collections.ts";
import { inOrder } from "../../src/redis/values/sorted-set.ts";
import { excerptFor } from "../../src/redis/values/excerpt.ts";
import { type StoredEntry, entryOf } from "../../src/redis/values/stored-entry.ts";
import { decodeValue, encodeValue } from "../../src/redis/values/typed-value.ts";
import type { Scenes } from "../planted/scenes.ts";

const STEPS = 150;
const KINDS = ["hash", "zset", "set", "list"] as const;
const ACTORS = [
  joinActor("a".repeat(16), 1),
  joinActor("a".repeat(16), 2),
  joinActor("b".repeat(16), 1),
];

export function runQuickUpdates(seed: number | string): {
  abridged: number;
  absorbed: number;
  excerpts: number;
  derived: number;
} {
  const random = new Prng(seed);
  return {
    ...runSets(random),
    excerpts: Math.min(...KINDS.map((kind) => runCommands(random, kind))),
    derived: runDerivedSets(random),
  };
}

function runSets(random: Prng): { abridged: number; absorbed: number } {
  const counts = { abridged: 0, absorbed: 0 };
  const states: Record[] = ACTORS.map(() => []);
  const stride = Math.floor(2 ** (5 + 40 * random.float()));
  const history: Record[] = [[]];
  const [hasFields, expires] = [random.chance(0.7), random.chance(0.5)];
  for (let step = 1; step <= STEPS; step++) {
    const at = random.below(ACTORS.length);
    const before = merge(states[at]!, random.pick(states));
    const change = drawChange(random, hasFields);
    const setting = {
      actor: ACTORS[at]!,
      holder: ACTORS[at]!,
      counter: step * stride,
      hlc: (step + random.pick([0, 0, 9])) * stride,
      nowMs: step,
      settledHlc: 0,
      context: random.chance(0.4) ? contextOf(random.pick(history)) : undefined,
      newKeyExpiresAtMs: expires ? step + 50 : 0,
      extendedToMs: expires && random.chance(0.1) ? step + 20 : 0,
    };
    const abridged = before.length === 0 ? [] : decodeAbridged(encodeState(before), change);
    if (isAbridged(abridged)) counts.abridged++;
    const [after, quick] = [before, abridged].map((state) =>
      attempt(HutchError, () => changeParts(state, change, setting)),
    );
    expectEqual(quick && factsOf(quick), after && factsOf(after));
    if (after === undefined) continue;
    history.push((states[at] = after));
    const bytes = encodeState(after);
    for (const other of [before, random.pick(states), withoutNewDot(random, after)]) {
      if (!absorbs(bytes, encodeState(other))) continue;
      counts.absorbed++;
      ok(equalBytes(encodeState(merge(other, after)), bytes), "an absorbed state adds nothing");
    }
    expectSameDecoding(encodeState(withoutNewDot(random, after)));
    expectSameDecoding(bytes.with(random.below(bytes.length), random.below(256)));
  }
  return counts;
}

function drawChange(random: Prng, hasFields: boolean): Change {
  const field = random.pick(["a", "a", "b", "é".repeat(70)]);
  const members = Array.from(
    { length: 1 + random.below(12) },
    () => `${random.pick(["m", "m", "é"])}${random.below(50)}`,
  );
  const named = hasFields === random.chance(0.95) ? { [field]: members } : members;
  if (random.chance(0.7)) return readChange({ add: named });
  return readChange(
    random.pick([
      { remove: named },
      { delete: [field] },
      { increment: { b: 1 } },
      { set: { c: 1 } },
    ]),
  );
}

/** Extends the life of a few values, or drops a few, under the same version vector. */
function withoutNewDot(random: Prng, record: Record): Record {
  const isTouch = random.chance(0.5);
  return record.map((entry) => ({
    ...entry,
    values: entry.values.flatMap(({ counter, payload }) => {
      if (random.chance(0.97)) return [{ counter, payload }];
      return isTouch
        ? [{ counter, payload: { ...payload, expiresAtMs: payload.expiresAtMs + 9 } }]
        : [];
    }),
  }));
}

function expectSameDecoding(bytes: Uint8Array): void {
  const [whole, abridged] = [decodeRecord, decodeAbridged].map((decode) =>
    attempt(DecodeError, () => decode(bytes)),
  );
  expectEqual(abridged && viewOf(abridged), whole && viewOf(whole));
}

function viewOf(record: Record): unknown {
  // Only an abridged record defers its value.
  const shown = shownValues(record).map((value) => ({
    ...value,
    payload: { ...value.payload, deferredBytes: 0 },
  }));
  return [shown, etagOf(record), maxHlc(record), partBytes(record)];
}

function factsOf(record: Record): unknown {
  return [encodeState(record), viewOf(record)];
}

const NAMES = [
  ...["", ":", ",", "a", "ab", "a,", "member-1", "member-10", "member-99", "ember-1"],
  ...['"', '\\"', 'a","ab', "\\", "\n", "\0", "\xff", "\xc3\xa9", "\xc3", "\xef\xbb\xbfa"],
];
const TEXTS = ["1", "-2.5", "1e30", "inf", '{"a":"b","ab":1}', "\\", "\xff\n"];

function runCommands(random: Prng, kind: (typeof KINDS)[number]): number {
  const names = Array.from({ length: 100 }, (_, at) => `member-${at}`);
  const filled = <Item>(itemAt: (at: number) => Item) =>
    new Map(names.map((name, at) => [name, itemAt(at)]));
  const scores = filled((at) => (at % 2 === 0 ? 1 : at));
  const items = { hash: filled(() => "1"), zset: scores, set: new Set(names), list: names }[kind];
  const full: StoredEntry = { ...encodeValue({ kind, items }), expiresAtMs: 5000 };
  let [stored, excerpts] = [full, 0];
  for (let step = 0; step < STEPS; step++) {
    const drawn = Array.from({ length: 1 + random.below(4) }, () => drawCommand(random, kind));
    const isStep = random.chance(0.2);
    const commands = isStep ? [wordsOfStep({ version: ANY_VERSION, commands: drawn })] : drawn;
    if (excerptFor({ key: "k", commands, others: [] }, stored) !== undefined) excerpts++;
    // Otherwise the call uses the index that the last one has left.
    if (random.chance(0.3)) {
      const foreign = { ...stored, bytes: writtenByHand(random, stored.bytes) };
      const [quickly, wholly] = bothWays(commands, foreign).map(entryOf);
      expectEqual(quickly, wholly);
    }
    const [quick, whole] = bothWays(commands, stored);
    // A member that is removed and added again may keep its place.
    const isRemoval = drawn.some(([name]) => /DEL|REM|ZPOP/i.test(name));
    if (isRemoval) expectEqual(entryOf(quick), entryOf(whole));
    else expectEqual(quick, whole);
    stored = quick !== undefined && quick.bytes.length > full.bytes.length - 50 ? quick : full;
  }
  return excerpts;
}

/** `EXISTS` makes a call decode the whole collection. Returns `undefined` for a key that was deleted. */
function bothWays(commands: string[][], stored: StoredEntry): (StoredEntry | undefined)[] {
  const setting = { nowMs: 1, seed: 1, bytesMax: 1 << 20, ttlMs: 0 };
  const outcomes = [commands, [...commands, ["EXISTS", "k"]]].map((given) =>
    runCall({ key: "k", commands: given, others: [] }, stored, setting),
  );
  const [quick, whole] = outcomes.map(({ result }) => {
    const outcome = decodeOutcome(result);
    return "replies" in outcome ? outcome.replies.slice(0, commands.length) : outcome;
  });
  expectEqual(quick, whole);
  return outcomes.map(({ change }) => {
    if (change === "none") return stored;
    return change === "deleted" ? undefined : change;
  });
}

/** A PUT can store any text under the content type of a collection. */
function writtenByHand(random: Prng, bytes: Uint8Array): Uint8Array {
  const end = random.pick([
    ',"a":"inf"}',
    ',"\\u0061":"inf"}',
    ',"\\udcc3\\udca9":"inf"}',
    ',"member-0":"inf"}',
    ',"7":"inf"}',
    ',"x":null}',
    ",}",
    "}}",
    " }",
  ]);
  const text = utf8Text(bytes)!;
  // The same mistakes, for a list or a set.
  const fitting = text.endsWith("]") ? end.replace(/:"inf"|"x":/, "").replaceAll("}", "]") : end;
  return utf8(text.slice(0, -1) + fitting);
}

function drawCommand(random: Prng, kind: (typeof KINDS)[number]): string[] {
  if (random.chance(0.04)) return ["PEXPIRE", "k", random.pick(["0", "7000"])];
  const type = random.chance(0.9) ? kind : random.pick(KINDS);
  const [name, text] = [random.pick(NAMES), random.pick(TEXTS)];
  const many = Array.from({ length: 1 + random.below(random.pick([2, 2, 12, 600])) }, () =>
    random.chance(0.5) ? random.pick(NAMES) : `member-${random.below(120)}`,
  );
  const index = (): string => `${random.pick([0, 1, 2, 50, 99, 100, -1, -2, -3, -100, 5000])}`;
  const bound = (): string => random.pick(["", "("]) + random.pick([index(), text, "-inf"]);
  const options = random.pick([[], ["NX"], ["GT", "CH"]]);
  const [command, ...words] = random.pick(
    {
      hash: [
        [random.pick(["HSET", "hmset"]), ...many.flatMap((field) => [field, text])],
        [random.pick(["HSETNX", "HINCRBY", "HINCRBYFLOAT"]), name, text],
        [random.pick(["HGET", "HEXISTS", "HSTRLEN"]), name],
        [random.pick(["HMGET", "HDEL"]), ...many],
        ["HLEN"],
      ],
      zset: [
        ["ZADD", ...options, ...many.flatMap((member, at) => [at === 0 ? text : `${at}`, member])],
        ["ZINCRBY", text, name],
        ["ZSCORE", name],
        [
          random.pick(["ZPOPMIN", "zpopmax"]),
          ...random.pick([[], ["2"], ["9"], [index()], [text]]),
        ],
        [random.pick(["ZMSCORE", "ZREM"]), ...many],
        random.pick([["ZCARD"], ["zremrangebyscore", bound(), bound()]]),
      ],
      set: [
        [random.pick(["SADD", "SADD", "SREM", "SMISMEMBER"]), ...many],
        random.pick([["SISMEMBER", name], ["SCARD"]]),
      ],
      list: [
        [random.pick(["RPUSH", "rpush", "LPUSH", "RPUSHX", "LPUSHX"]), text, ...many.slice(0, 9)],
        [random.pick(["LPOP", "RPOP"]), ...random.pick([[], ["2"], [index()]])],
        [random.pick(["LTRIM", "LRANGE"]), index(), index()],
        random.pick([["LSET", index(), name], ["LINDEX", index()], ["LLEN"]]),
      ],
    }[type],
  );
  return [command, "k", ...words];
}

/** Each version of a sorted set that a reader derives from the last equals the one that it would decode. */
function runDerivedSets(random: Prng): number {
  const collections = DecodedCollections.of({}, undefined);
  const scores = new Map(Array.from({ length: 500 }, (_, at) => [`member-${at}`, at % 50]));
  let [derived, last] = [0, undefined];
  for (let step = 0; step < STEPS; step++) {
    for (let count = random.below(6); count > 0; count--) {
      const member = random.chance(0.1) ? random.pick(NAMES) : `member-${random.below(520)}`;
      if (random.chance(0.03)) scores.delete(member);
      else scores.set(member, random.pick([-Infinity, 1e30, 0.5, random.below(50), 12_345]));
    }
    const { bytes, contentType } = encodeValue({ kind: "zset", items: scores });
    const isByHand = random.chance(0.1);
    const stored = {
      bytes: isByHand ? writtenByHand(random, bytes) : bytes,
      contentType,
      expiresAtMs: step,
    };
    if (collections.known("b", "k", `${step}`, stored) !== undefined) derived++;
    const { value, expiresAtMs } = collections.entryOf("b", "k", `${step}`, stored);
    const decoded = decodeValue(stored);
    expectEqual([value, expiresAtMs], [decoded, step]);
    if (value.kind !== "zset") continue;
    expectEqual(inOrder(value.items), inOrder(decoded.items));
    // A reader may still hold the version before.
    if (last !== undefined) expectEqual(inOrder(last.value.items), inOrder(last.decoded.items));
    last = { value, decoded };
  }
  return derived;
}

export const NAMED_SCENES: Scenes = {
  "quick updates": (seed) => {
    runQuickUpdates(seed);
    return "";
  },
};
