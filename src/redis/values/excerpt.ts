/**
 * The members of a long hash or sorted set that a call names. The call runs on these alone, and its result is spliced
 * into the stored JSON, so the other members are validated but neither decoded nor encoded.
 */
import { assert } from "../../base/assert.ts";
import { utf8, utf8Text } from "../../base/bytes.ts";
import { jsonTextOf } from "../byte-text.ts";
import type { Call } from "../call-message.ts";
import type { StoredEntry } from "./stored-entry.ts";
import { type Kind, type Value, kindOf, memberTexts } from "./typed-value.ts";

/** A shorter collection is decoded in microseconds. */
const STORED_BYTES_MIN = 1024;
/** Each name costs one search of the text. A call with more decodes the whole collection. */
const NAMES_MAX = 32;

type NamesOf = (words: readonly string[]) => readonly string[];
const first: NamesOf = (words) => words.slice(0, 1);
const last: NamesOf = (words) => words.slice(-1);
const fields: NamesOf = (words) => words.filter((_, at) => at % 2 === 0);
const members: NamesOf = (words) => words.filter((_, at) => (words.length - at) % 2 === 1);

/** The commands that see only the members that they name after the key, and remove none. */
const NAMES_OF = new Map<string, NamesOf>([
  ["HGET", first],
  ["HSET", fields],
  ["HMSET", fields],
  ["HSETNX", first],
  ["HINCRBY", first],
  ["HINCRBYFLOAT", first],
  ["ZADD", members],
  ["ZINCRBY", last],
  ["ZSCORE", first],
]);

const UNESCAPED = String.raw`[^"\\\x00-\x1f]*`;
const TEXT = String.raw`"${UNESCAPED}(?:\\(?:["\\bfnrt]|u[\da-f]{4})${UNESCAPED})*"`;
const SCORE = String.raw`(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]\d+)?|"-?inf")`;
/** One member as `encodeValue` writes it. A name without escapes has only one spelling, so a search finds it. */
const MEMBER: Partial<Record<Kind, RegExp>> = {
  hash: new RegExp(`"${UNESCAPED}":${TEXT}`, "y"),
  zset: new RegExp(`"${UNESCAPED}":${SCORE}`, "y"),
};

interface Span {
  readonly name: string;
  readonly start: number;
  readonly end: number;
}

export interface Excerpt {
  /** The collection with only the named members. */
  readonly stored: StoredEntry;
  /** The whole collection, after commands have turned the excerpt into `value`. */
  splice(value: Value): Uint8Array;
}

/** Returns `undefined` if the call needs the whole value. */
export function excerptFor(call: Call, stored: StoredEntry | undefined): Excerpt | undefined {
  if (stored === undefined || stored.bytes.length < STORED_BYTES_MIN) return undefined;
  const member = MEMBER[kindOf(stored.contentType)];
  const names = member && namesIn(call);
  if (member === undefined || names === undefined) return undefined;
  const json = utf8Text(stored.bytes) ?? "";
  const starts = memberStarts(json, member);
  if (starts === undefined) return undefined;
  const spans = [...names].flatMap((name) => spanOf(json, starts, name) ?? []);
  spans.sort((a, b) => a.start - b.start);
  const bytes = utf8(`{${spans.map(({ start, end }) => json.slice(start, end)).join(",")}}`);
  return { stored: { ...stored, bytes }, splice: (value) => spliced(json, spans, value) };
}

function namesIn({ commands }: Call): ReadonlySet<string> | undefined {
  const names = new Set<string>();
  for (const words of commands) {
    const namesOf = NAMES_OF.get(words[0]?.toUpperCase() ?? "");
    if (namesOf === undefined) return undefined;
    for (const name of namesOf(words.slice(2)))
      if (names.add(name).size > NAMES_MAX) return undefined;
  }
  return names;
}

/** The offset of each member, and then the length of the text; `undefined` for text of another form. */
function memberStarts(json: string, member: RegExp): number[] | undefined {
  const starts: number[] = [];
  let at = 0;
  for (let separator = "{"; json[at] === separator; separator = ",") {
    starts.push((member.lastIndex = at + 1));
    if (!member.test(json)) return undefined;
    at = member.lastIndex;
  }
  starts.push(json.length);
  return json.slice(at) === "}" ? starts : undefined;
}

/** Searches backwards, because the last of two equal names counts in JSON. */
function spanOf(json: string, starts: readonly number[], name: string): Span | undefined {
  const quoted = JSON.stringify(jsonTextOf(name));
  for (let index = starts.length - 2; index >= 0; index--) {
    const start = starts[index]!;
    // Names often share a prefix, so their ends are compared first.
    let at = quoted.length - 1;
    while (at > 0 && json.charCodeAt(start + at) === quoted.charCodeAt(at)) at--;
    if (at === 0) return { name, start, end: starts[index + 1]! - 1 };
  }
  return undefined;
}

function spliced(json: string, spans: readonly Span[], value: Value): Uint8Array {
  assert(value.kind === "hash" || value.kind === "zset", "an excerpt keeps its type");
  const texts = memberTexts(value);
  const written = new Map([...value.items.keys()].map((name, index) => [name, texts[index]!]));
  let whole = "";
  let at = 0;
  for (const { name, start, end } of spans) {
    whole += json.slice(at, start) + written.get(name)!;
    written.delete(name);
    at = end;
  }
  whole += json.slice(at, -1);
  for (const added of written.values()) whole += `,${added}`;
  return utf8(`${whole}}`);
}
