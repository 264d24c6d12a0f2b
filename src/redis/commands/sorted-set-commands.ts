/** Sorted sets: members with scores. */
import { type Command, MANY, popCount, reads, writes } from "./command.ts";
import { counts, picks, removes, scans } from "./collections.ts";
import { CommandError, type Reply, Rows, Score, scoreText } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import {
  ALL,
  type Range,
  type RangeKind,
  type Scored,
  between,
  inOrder,
  rankOf,
} from "../values/sorted-set.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";

/** Returns a new sorted set if there is none. A change takes effect with `put`. */
function scoresOf(room: Room, words: Words, at = 0): Map<string, number> {
  return room.value(words.text(at), "zset")?.items ?? new Map();
}

function put(room: Room, words: Words, items: Map<string, number>): void {
  room.put(words.text(0), { kind: "zset", items });
}

export function shown(items: readonly Scored[], withScores: boolean): Reply {
  return withScores ? new Rows(rowsOf(items)) : items.map(([member]) => member);
}

function rowsOf(items: readonly Scored[]): readonly [member: string, score: Score][] {
  return items.map(([member, score]) => [member, new Score(score)]);
}

const ADD_OPTIONS: readonly string[] = ["NX", "XX", "GT", "LT", "CH", "INCR"];

/** `ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]` */
function add(room: Room, words: Words): Reply {
  let at = 1;
  const options = new Set<string>();
  for (; ADD_OPTIONS.includes(words.upper(at)); at++) options.add(words.upper(at));
  const isNew = options.has("NX");
  if (isNew && options.has("XX"))
    throw new CommandError("ERR XX and NX options at the same time are not compatible");
  if (Number(isNew) + Number(options.has("GT")) + Number(options.has("LT")) > 1)
    throw new CommandError("ERR GT, LT, and/or NX options at the same time are not compatible");
  const pairs = words.pairsFrom(at);
  if (pairs.length === 0) throw new CommandError(SYNTAX_ERROR);
  const isSum = options.has("INCR");
  if (isSum && pairs.length > 1)
    throw new CommandError("ERR INCR option supports a single increment-element pair");
  const given = pairs.map(([, member], i) => [member, words.float(at + 2 * i)] as const);
  const scores = scoresOf(room, words);
  const before = scores.size;
  let changed = 0;
  let sum: Reply = null;
  for (const [member, amount] of given) {
    const old = scores.get(member);
    const score = isSum ? sumOf(old ?? 0, amount) : amount;
    if (!isWanted(options, old, score)) continue;
    if (old !== score) changed++;
    scores.set(member, score);
    sum = new Score(score);
  }
  if (changed > 0) put(room, words, scores);
  if (isSum) return sum;
  return options.has("CH") ? changed : scores.size - before;
}

function isWanted(options: ReadonlySet<string>, old: number | undefined, score: number): boolean {
  if (old === undefined) return !options.has("XX");
  if (options.has("NX")) return false;
  return !(options.has("GT") && score <= old) && !(options.has("LT") && score >= old);
}

function sumOf(a: number, b: number): number {
  if (Number.isNaN(a + b)) throw new CommandError("ERR resulting score is not a number (NaN)");
  return a + b;
}

interface RangeOptions extends Range {
  readonly withScores: boolean;
}

/** The options of a range, from the word `at` on. */
function rangeOptions(words: Words, at: number, fixed: Partial<Range>): RangeOptions {
  let { kind = "rank", isReversed = false } = fixed;
  let limit = ALL;
  let withScores = false;
  const isOpen = fixed.kind === undefined;
  for (let i = at; i < words.length; i++) {
    const option = words.upper(i);
    if (option === "WITHSCORES") withScores = true;
    else if (option === "LIMIT") limit = { offset: words.integer(++i), count: words.integer(++i) };
    else if (isOpen && !isReversed && option === "REV") isReversed = true;
    else if (isOpen && kind === "rank" && option === "BYSCORE") kind = "score";
    else if (isOpen && kind === "rank" && option === "BYLEX") kind = "lex";
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (limit !== ALL && kind === "rank")
    throw new CommandError(
      "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX",
    );
  if (withScores && kind === "lex")
    throw new CommandError("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
  return { kind, isReversed, limit, withScores };
}

/** `ZRANGE`, and the older commands that it subsumes. */
function range(name: string, fixed: Partial<Range>): Command {
  return reads(name, 3, MANY, (room, words) => {
    const options = rangeOptions(words, 3, fixed);
    const found = between(scoresOf(room, words), options, words.text(1), words.text(2));
    return shown(found, options.withScores);
  });
}

function storeRange(room: Room, words: Words): Reply {
  const options = rangeOptions(words, 4, {});
  if (options.withScores) throw new CommandError(SYNTAX_ERROR);
  const found = between(scoresOf(room, words, 1), options, words.text(2), words.text(3));
  return room.replace(words.text(0), { kind: "zset", items: new Map(found) });
}

function count(name: string, kind: RangeKind): Command {
  return reads(name, 3, 3, (room, words) => {
    return between(scoresOf(room, words), { kind }, words.text(1), words.text(2)).length;
  });
}

function removeRange(name: string, kind: RangeKind): Command {
  return writes(name, 3, 3, (room, words) => {
    const scores = scoresOf(room, words);
    const found = between(scores, { kind }, words.text(1), words.text(2));
    for (const [member] of found) scores.delete(member);
    if (found.length > 0) put(room, words, scores);
    return found.length;
  });
}

function rank(name: string, isReversed: boolean): Command {
  return reads(name, 2, 3, (room, words) => {
    if (words.length === 3 && words.upper(2) !== "WITHSCORE") throw new CommandError(SYNTAX_ERROR);
    const scores = scoresOf(room, words);
    const score = scores.get(words.text(1));
    if (score === undefined) return null;
    const ordered = inOrder(scores);
    const place = rankOf(ordered, [words.text(1), score]);
    const found = isReversed ? ordered.length - 1 - place : place;
    return words.upper(2) === "WITHSCORE" ? [found, new Score(score)] : found;
  });
}

function pop(name: string, isGreatest: boolean): Command {
  return writes(name, 1, 2, (room, words) => {
    const scores = scoresOf(room, words);
    const ordered = isGreatest ? inOrder(scores).toReversed() : inOrder(scores);
    const taken = ordered.slice(0, popCount(words));
    for (const [member] of taken) scores.delete(member);
    if (taken.length > 0) put(room, words, scores);
    return words.length > 1 ? shown(taken, true) : rowsOf(taken).flat();
  });
}

export const SORTED_SET_COMMANDS: readonly Command[] = [
  writes("ZADD", 3, MANY, add),
  writes("ZINCRBY", 3, 3, (room, words) => {
    const scores = scoresOf(room, words);
    const score = sumOf(scores.get(words.text(2)) ?? 0, words.float(1));
    put(room, words, scores.set(words.text(2), score));
    return new Score(score);
  }),
  removes("ZREM", "zset"),
  counts("ZCARD", "zset"),
  reads("ZSCORE", 2, 2, (room, words) => scoreReply(scoresOf(room, words).get(words.text(1)))),
  reads("ZMSCORE", 2, MANY, (room, words) => {
    const scores = scoresOf(room, words);
    return words.from(1).map((member) => scoreReply(scores.get(member)));
  }),
  rank("ZRANK", false),
  rank("ZREVRANK", true),
  range("ZRANGE", {}),
  range("ZREVRANGE", { kind: "rank", isReversed: true }),
  range("ZRANGEBYSCORE", { kind: "score", isReversed: false }),
  range("ZREVRANGEBYSCORE", { kind: "score", isReversed: true }),
  range("ZRANGEBYLEX", { kind: "lex", isReversed: false }),
  range("ZREVRANGEBYLEX", { kind: "lex", isReversed: true }),
  { ...writes("ZRANGESTORE", 4, MANY, storeRange), keys: (words) => words.from(0).slice(0, 2) },
  count("ZCOUNT", "score"),
  count("ZLEXCOUNT", "lex"),
  removeRange("ZREMRANGEBYRANK", "rank"),
  removeRange("ZREMRANGEBYSCORE", "score"),
  removeRange("ZREMRANGEBYLEX", "lex"),
  pop("ZPOPMIN", false),
  pop("ZPOPMAX", true),
  picks("ZRANDMEMBER", "zset", "WITHSCORES"),
  // The scores of a scan are strings in RESP3, too.
  scans("ZSCAN", (room, words) =>
    inOrder(scoresOf(room, words)).map(([member, score]) => [member, scoreText(score)]),
  ),
];

function scoreReply(score: number | undefined): Reply {
  return score === undefined ? null : new Score(score);
}
