/**
 * The members of a long collection that a call names, or the items of a long list that it reaches. The call runs on
 * these alone, and its result is spliced into the stored JSON, so the other members are validated but neither decoded
 * nor encoded.
 */
import { SecondChanceCache } from "../../base/collections/second-chance.ts";
import { attempt } from "../../base/errors.ts";
import { STEP, stepIn } from "../atomic-step.ts";
import type { Call } from "../call-message.ts";
import type { Entry } from "../limits/room.ts";
import { CommandError } from "../reply.ts";
import { EditedList } from "./edited-list.ts";
import { IndexedText, type Piece } from "./indexed-text.ts";
import { noteWholeCount } from "./member-names.ts";
import { type ScoreTest, endOf } from "./sorted-set.ts";
import { type StoredEntry, entryOf } from "./stored-entry.ts";
import { type ValueOf, jsonStringOf, kindOf, memberTexts } from "./typed-value.ts";

/** A shorter collection is decoded in microseconds. */
const STORED_BYTES_MIN = 1024;
/** A call with more decodes the whole collection, and admission charges it for that. */
const NAMES_MAX = 4096;

export type Commands = Call["commands"];
type Names = ReadonlySet<string>;
type NamesOf = (words: readonly string[]) => readonly string[];
const none: NamesOf = () => [];
const all: NamesOf = (words) => words;
const first: NamesOf = (words) => words.slice(0, 1);
const last: NamesOf = (words) => words.slice(-1);
const fields: NamesOf = (words) => words.filter((_, at) => at % 2 === 0);
const members: NamesOf = (words) => words.filter((_, at) => (words.length - at) % 2 === 1);
const each = (commands: string, namesOf: NamesOf): [string, NamesOf][] =>
  commands.split(" ").map((command) => [command, namesOf]);

const SORTED_POPS = ["ZPOPMIN", "ZPOPMAX"];
const REMOVALS_BY_SCORE = ["ZREMRANGEBYSCORE"];
const COUNTS = ["HLEN", "SCARD", "ZCARD"];

/** The commands that see only the members that they name after the key, or the items at some indexes. */
const NAMES_OF = new Map<string, NamesOf>([
  ...each("HGET HEXISTS HSTRLEN HSETNX HINCRBY HINCRBYFLOAT SISMEMBER ZSCORE", first),
  ...each("HMGET HDEL SADD SREM SMISMEMBER ZREM ZMSCORE", all),
  ...each("HSET HMSET", fields),
  ...each("ZADD", members),
  ...each("ZINCRBY", last),
  ...each("LPUSH LPUSHX RPUSH RPUSHX LPOP RPOP LTRIM LSET LLEN LINDEX LRANGE", none),
  ...each("EXPIRE PEXPIRE", none),
]);
/** With the commands that take a pass over the index. That is little beside a write, which copies the whole text. */
const NAMES_IN_WRITES = new Map<string, NamesOf>([
  ...NAMES_OF,
  ...each([...SORTED_POPS, ...REMOVALS_BY_SCORE, ...COUNTS].join(" "), none),
]);

/** The last text of each key. It is compared before it is used, so one cache serves all buckets. */
const INDEXED_BYTES_MAX = 4 * 1024 * 1024;
const INDEXED = new SecondChanceCache<string, IndexedText>(INDEXED_BYTES_MAX);

export interface Excerpt {
  /** The collection with only the named members. Commands change it in place. */
  readonly entry: Entry;
  /** The whole collection with these changes. */
  spliced(): IndexedText;
}

/** For a call that may write. Returns `undefined` if it needs the whole value. */
export function excerptFor(call: Call, stored: StoredEntry | undefined): Excerpt | undefined {
  if (stored === undefined || stored.bytes.length < STORED_BYTES_MIN) return undefined;
  const kind = kindOf(stored.contentType);
  const names = kind === "string" ? undefined : namesInWrite(call.commands);
  if (kind === "string" || names === undefined) return undefined;
  const kept = INDEXED.get(call.key);
  const isKept = kept?.kind === kind && kept.isOf(stored.bytes);
  const indexed = isKept ? kept : IndexedText.of(kind, stored.bytes);
  if (indexed === undefined) return undefined;
  const commands = call.commands.flatMap(commandsIn);
  const isCounted = kind !== "list" && among(commands, COUNTS).length > 0;
  if (isCounted && indexed.hasRepeats) return undefined;
  const seen = kind === "zset" ? withReached(indexed, names, commands) : names;
  const excerpt = seen && excerptOf(keep(call.key, indexed), stored, seen);
  if (excerpt !== undefined && isCounted) noteWholeCount(excerpt.entry.value, indexed.memberCount);
  return excerpt;
}

function among(commands: Commands, wanted: readonly string[]): Commands {
  return commands.filter(([name = ""]) => wanted.includes(name.toUpperCase()));
}

/** Adds the members of a sorted set that removals by score and pops can reach. */
function withReached(indexed: IndexedText, names: Names, commands: Commands): Names | undefined {
  const [low, high] = removedSpanOf(commands);
  const isInSpan: ScoreTest = (score) => score >= low && score <= high;
  const seen = low > high ? names : withScored(indexed, names, isInSpan);
  const popCount = popCountOf(commands);
  return seen === undefined || popCount === 0 ? seen : withEnds(indexed, seen, popCount);
}

/** One span around all ranges, so that a pipeline takes one pass. A bound that the command will refuse adds nothing. */
function removedSpanOf(commands: Commands): [low: number, high: number] {
  let [low, high] = [Infinity, -Infinity];
  for (const [, , least = "", most = ""] of among(commands, REMOVALS_BY_SCORE)) {
    low = Math.min(low, endOf(least) ?? low);
    high = Math.max(high, endOf(most) ?? high);
  }
  return [low, high];
}

/** At most so many members are popped. A count that the command will refuse may give any number. */
function popCountOf(commands: Commands): number {
  let sum = 0;
  for (const [, , count = "1"] of among(commands, SORTED_POPS))
    sum += Math.abs(Math.trunc(Number(count))) || 0;
  return sum;
}

/**
 * Adds the members of a sorted set that pops can reach. Each end gets more members than the call can take or move, so
 * one of them always stays before all that are left out.
 */
function withEnds(indexed: IndexedText, names: Names, popCount: number): Names | undefined {
  const [depth, length] = [popCount + names.size, indexed.memberCount];
  if (depth >= Math.min(length, NAMES_MAX)) return undefined;
  const ordered = indexed.scores.toSorted();
  const [low, high] = [ordered[depth]!, ordered[length - 1 - depth]!];
  return withScored(indexed, names, (score) => score <= low || score >= high);
}

function withScored(indexed: IndexedText, names: Names, isWanted: ScoreTest): Names | undefined {
  const { scores } = indexed;
  const found = new Set<string>();
  for (let index = 0; index < scores.length; index++)
    if (isWanted(scores[index]!) && found.add(indexed.nameAt(index)).size > NAMES_MAX)
      return undefined;
  // Of a name that the text has twice, only the last score counts.
  return indexed.indexesOf(found).length > found.size ? undefined : found.union(names);
}

/** The entry to store after a call. `undefined` if the call has removed the collection, and then made another one. */
export function splicedEntry(key: string, excerpt: Excerpt, after: Entry): StoredEntry | undefined {
  if (itemsOf(after) !== itemsOf(excerpt.entry)) return undefined;
  const { contentType = "", expiresAtMs, traits } = after;
  return { bytes: keep(key, excerpt.spliced()).json, contentType, expiresAtMs, traits };
}

const itemsOf = ({ value }: Entry): unknown => value.kind !== "string" && value.items;

function keep(key: string, indexed: IndexedText): IndexedText {
  if (indexed.bytes <= INDEXED_BYTES_MAX) INDEXED.set(key, indexed, indexed.bytes);
  return indexed;
}

/** The members that these commands can see, or `undefined` if they need the whole collection. */
export function namesIn(commands: Commands, known = NAMES_OF): Names | undefined {
  const names = new Set<string>();
  for (const words of commands.flatMap(commandsIn)) {
    const namesOf = known.get(words[0]?.toUpperCase() ?? "");
    if (namesOf === undefined) return undefined;
    for (const name of namesOf(words.slice(2)))
      if (names.add(name).size > NAMES_MAX) return undefined;
  }
  return names;
}

export function namesInWrite(commands: Commands): Names | undefined {
  return namesIn(commands, NAMES_IN_WRITES);
}

function commandsIn(words: readonly string[]): Commands {
  const step = words[0] === STEP ? attempt(CommandError, () => stepIn(words)) : undefined;
  return step?.commands ?? [words];
}

/** @param indexed the text of `stored`. Returns `undefined` if it has no members but these. */
export function excerptOf(
  indexed: IndexedText,
  stored: StoredEntry,
  names: Names,
): Excerpt | undefined {
  if (indexed.kind === "list") return excerptOfList(indexed, stored);
  const indexes = indexed.indexesOf(names);
  // One more member keeps the excerpt from becoming empty, which would delete the key.
  let other = 0;
  while (indexes[other] === other) other++;
  if (other === indexed.memberCount) return undefined;
  indexes.splice(other, 0, other);
  const entry = entryOf({ ...stored, bytes: indexed.jsonOf(indexes) })!; // it is given one
  const value = entry.value as ValueOf<typeof indexed.kind>; // the index has validated the text
  return { entry, spliced: () => indexed.rearranged(piecesOf(indexed, indexes, value)) };
}

function excerptOfList(
  indexed: IndexedText,
  { contentType, expiresAtMs, traits }: StoredEntry,
): Excerpt {
  const items = new EditedList({ length: indexed.memberCount, at: (at) => indexed.nameAt(at) });
  const encoded = (piece: Piece): Piece =>
    typeof piece === "string" ? jsonStringOf(piece) : piece;
  return {
    entry: { value: { kind: "list", items }, contentType, expiresAtMs, traits },
    spliced: () => indexed.rearranged(items.pieces().map(encoded)),
  };
}

/** The members of `value` take the places of those at `indexes`, and new ones go to the end. */
function piecesOf(
  indexed: IndexedText,
  indexes: readonly number[],
  value: ValueOf<"hash" | "set" | "zset">,
): Piece[] {
  const texts = memberTexts(value);
  const written = new Map([...value.items.keys()].map((name, index) => [name, texts[index]!]));
  const pieces: Piece[] = [];
  let from = 0;
  for (const index of indexes) {
    const name = indexed.nameAt(index);
    pieces.push({ from, to: index });
    if (written.has(name)) pieces.push(written.get(name)!);
    written.delete(name);
    from = index + 1;
  }
  return [...pieces, { from, to: indexed.memberCount }, ...written.values()];
}
