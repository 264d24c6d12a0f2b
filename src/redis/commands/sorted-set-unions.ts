/** `ZUNION`, `ZINTER`, `ZDIFF`, and the same stored: sorted sets made of several, plain sets among them. */
import { type Command, MANY, countedKeys, reads, writes } from "./command.ts";
import { CommandError, type Reply } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import { type Scores, inOrder } from "../values/sorted-set.ts";
import { shown } from "./sorted-set-commands.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";

type Kind = "UNION" | "INTER" | "DIFF";
type Aggregate = (a: number, b: number) => number;

const AGGREGATES: Readonly<Record<string, Aggregate>> = {
  // Infinity and its negative are 0 together, as in Redis.
  SUM: (a, b) => (Number.isNaN(a + b) ? 0 : a + b),
  MIN: Math.min,
  MAX: Math.max,
};

interface Options {
  readonly weights: readonly number[];
  readonly aggregate: Aggregate;
  readonly withScores: boolean;
}

/** @param at the index of the first word after the keys, of which there are `count` */
function optionsOf(kind: Kind, words: Words, at: number, count: number): Options {
  let weights = Array.from({ length: count }, () => 1);
  let aggregate = AGGREGATES["SUM"]!;
  let withScores = false;
  for (let i = at; i < words.length; i++) {
    const option = words.upper(i);
    const wanted = option === "AGGREGATE" ? AGGREGATES[words.upper(++i)] : undefined;
    if (option === "WITHSCORES") withScores = true;
    else if (kind === "DIFF") throw new CommandError(SYNTAX_ERROR);
    else if (option === "WEIGHTS") {
      weights = weights.map(() => words.float(++i, "ERR weight value is not a float"));
    } else if (wanted !== undefined) aggregate = wanted;
    else throw new CommandError(SYNTAX_ERROR);
  }
  return { weights, aggregate, withScores };
}

/** The members of a plain set count 1 each. */
function scoresOf(room: Room, key: string): Scores {
  const value = room.entry(key)?.value;
  if (value?.kind === "set") return new Map([...value.items].map((member) => [member, 1]));
  return room.value(key, "zset")?.items ?? new Map();
}

function combined(
  kind: Kind,
  sets: readonly Scores[],
  { weights, aggregate }: Options,
): Map<string, number> {
  const [first, ...others] = sets;
  if (kind === "DIFF") {
    const left = new Map(first);
    for (const set of others) for (const member of set.keys()) left.delete(member);
    return left;
  }
  // A member is looked for until a set lacks it, so the lookups are no more than all members.
  const isCommon = (member: string): boolean => others.every((set) => set.has(member));
  const common = kind === "INTER" ? new Set(first!.keys().filter(isCommon)) : undefined;
  const result = new Map<string, number>();
  for (const [i, set] of sets.entries())
    for (const [member, score] of set) {
      if (common?.has(member) === false) continue;
      const weighted = score * weights[i]! || 0;
      const before = result.get(member);
      result.set(member, before === undefined ? weighted : aggregate(before, weighted));
    }
  return result;
}

function unions(kind: Kind): readonly Command[] {
  const run = (room: Room, words: Words, at: number): [Map<string, number>, Options] => {
    const keys = countedKeys(words, at);
    const options = optionsOf(kind, words, at + 1 + keys.length, keys.length);
    const sets = keys.map((key) => scoresOf(room, key));
    return [combined(kind, sets, options), options];
  };
  const answer = (room: Room, words: Words): Reply => {
    const [scores, { withScores }] = run(room, words, 0);
    return shown(inOrder(scores), withScores);
  };
  const store = (room: Room, words: Words): Reply => {
    const [items, { withScores }] = run(room, words, 1);
    if (withScores) throw new CommandError(SYNTAX_ERROR);
    return room.replace(words.text(0), { kind: "zset", items });
  };
  return [
    { ...reads(`Z${kind}`, 2, MANY, answer), keys: (words) => countedKeys(words, 0) },
    {
      ...writes(`Z${kind}STORE`, 3, MANY, store),
      keys: (words) => [words.text(0), ...countedKeys(words, 1)],
    },
  ];
}

export const SORTED_SET_UNIONS: readonly Command[] = [
  ...unions("UNION"),
  ...unions("INTER"),
  ...unions("DIFF"),
];
