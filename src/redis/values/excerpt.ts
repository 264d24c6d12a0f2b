/**
 * The members of a long collection that a call names. The call runs on these alone, and its result is spliced
 * into the stored JSON, so the other members are validated but neither decoded nor encoded.
 */
import { assert } from "../../base/assert.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { SecondChanceCache } from "../../base/collections/second-chance.ts";
import type { Entry } from "../limits/room.ts";
import type { Call } from "../call-message.ts";
import { IndexedText, type Span } from "./indexed-text.ts";
import { type StoredEntry, entryOf } from "./stored-entry.ts";
import { type Value, kindOf, memberTexts } from "./typed-value.ts";

/** A shorter collection is decoded in microseconds. */
const STORED_BYTES_MIN = 1024;
/** Each name costs one search of the text. A call with more decodes the whole collection. */
const NAMES_MAX = 128;

type NamesOf = (words: readonly string[]) => readonly string[];
const all: NamesOf = (words) => words;
const first: NamesOf = (words) => words.slice(0, 1);
const last: NamesOf = (words) => words.slice(-1);
const fields: NamesOf = (words) => words.filter((_, at) => at % 2 === 0);
const members: NamesOf = (words) => words.filter((_, at) => (words.length - at) % 2 === 1);

/** The commands that see only the members that they name after the key. */
const NAMES_OF = new Map<string, NamesOf>([
  ["HGET", first],
  ["HSET", fields],
  ["HMSET", fields],
  ["HSETNX", first],
  ["HINCRBY", first],
  ["HINCRBYFLOAT", first],
  ["HDEL", all],
  ["SADD", all],
  ["SREM", all],
  ["SISMEMBER", first],
  ["ZREM", all],
  ["ZADD", members],
  ["ZINCRBY", last],
  ["ZSCORE", first],
]);

/** They see no item of a list. */
const PUSHES: ReadonlySet<string> = new Set(["RPUSH", "RPUSHX", "LPUSH", "LPUSHX", "LLEN"]);
/** Stands for each stored item of a list. It is no byte text, so no client can push it. */
const STORED_ITEM = "\u0100";

/** The texts that calls have indexed last, by key. Any text is a valid start, so one cache serves all buckets. */
const INDEXED_BYTES_MAX = 4 * 1024 * 1024;
const INDEXED = new SecondChanceCache<string, IndexedText>(INDEXED_BYTES_MAX);

export interface Excerpt {
  /** The collection with only the named members. */
  readonly entry: Entry;
  /** The whole collection, after commands have turned the excerpt into `value`. */
  splice(value: Value): Uint8Array;
}

/** Returns `undefined` if the call needs the whole value. */
export function excerptFor(call: Call, stored: StoredEntry | undefined): Excerpt | undefined {
  if (stored === undefined || stored.bytes.length < STORED_BYTES_MIN) return undefined;
  const kind = kindOf(stored.contentType);
  if (kind === "string") return undefined;
  const names = kind === "list" ? undefined : namesIn(call.commands);
  if (kind === "list" ? !arePushes(call.commands) : names === undefined) return undefined;
  const json = utf8Text(stored.bytes) ?? "";
  const last = INDEXED.get(call.key);
  const next = last?.kind === kind ? last.followedBy(json) : undefined;
  const indexed = next?.indexed ?? IndexedText.of(kind, json);
  if (indexed === undefined) return undefined;
  if (indexed.bytes <= INDEXED_BYTES_MAX) INDEXED.set(call.key, indexed, indexed.bytes);
  return names === undefined ? endsOfList(indexed, stored) : namedMembers(indexed, stored, names);
}

function namedMembers(
  indexed: IndexedText,
  stored: StoredEntry,
  names: ReadonlySet<string>,
): Excerpt | undefined {
  // One more member keeps the excerpt from becoming empty, which would delete the key.
  let other = 0;
  while (other < indexed.memberCount && names.has(indexed.nameAt(other))) other++;
  if (other === indexed.memberCount) return undefined;
  const spans = [indexed.spanAt(other), ...[...names].flatMap((name) => indexed.spansOf(name))];
  spans.sort((a, b) => a.start - b.start);
  const texts = spans.map(({ start, end }) => indexed.json.slice(start, end));
  const entry = entryOf({ ...stored, bytes: utf8(indexed.enclosed(texts)) })!; // it is given one
  return { entry, splice: (value) => spliced(indexed, spans, value) };
}

function endsOfList(
  indexed: IndexedText,
  { contentType, expiresAtMs, traits }: StoredEntry,
): Excerpt {
  const items = new Array<string>(indexed.memberCount).fill(STORED_ITEM);
  const splice = (value: Value): Uint8Array => {
    assert(value.kind === "list", "an excerpt keeps its type");
    const start = value.items.indexOf(STORED_ITEM);
    const textsOf = (some: string[]): string[] => memberTexts({ kind: "list", items: some });
    const [left, right] = [
      value.items.slice(0, start),
      value.items.slice(start + indexed.memberCount),
    ];
    return utf8(indexed.enclosed([...textsOf(left), indexed.json.slice(1, -1), ...textsOf(right)]));
  };
  return { entry: { value: { kind: "list", items }, contentType, expiresAtMs, traits }, splice };
}

/** True if these commands decode no more of a long collection than they name. */
export function areSplices(commands: Call["commands"]): boolean {
  return arePushes(commands) || namesIn(commands) !== undefined;
}

function arePushes(commands: Call["commands"]): boolean {
  return commands.every(([name = ""]) => PUSHES.has(name.toUpperCase()));
}

function namesIn(commands: Call["commands"]): ReadonlySet<string> | undefined {
  const names = new Set<string>();
  for (const words of commands) {
    const namesOf = NAMES_OF.get(words[0]?.toUpperCase() ?? "");
    if (namesOf === undefined) return undefined;
    for (const name of namesOf(words.slice(2)))
      if (names.add(name).size > NAMES_MAX) return undefined;
  }
  return names;
}

function spliced(indexed: IndexedText, spans: readonly Span[], value: Value): Uint8Array {
  assert(value.kind !== "string" && value.kind !== "list", "an excerpt keeps its type");
  const texts = memberTexts(value);
  const written = new Map([...value.items.keys()].map((name, index) => [name, texts[index]!]));
  const pieces: string[] = [];
  let at = 1;
  for (const { name, start, end } of spans) {
    pieces.push(indexed.json.slice(at, Math.max(at, start - 1)), written.get(name) ?? "");
    written.delete(name);
    at = end + 1;
  }
  pieces.push(indexed.json.slice(at, -1), ...written.values());
  return utf8(indexed.enclosed(pieces.filter((piece) => piece !== "")));
}
