/**
 * A walk through the text of a JSON value, which is checked on the way.
 *
 * A value may be as long as a record, and parsing it at once would block the event loop. Long
 * values are therefore processed in steps, and the caller may yield between them. A caller that
 * needs the contents passes a listener.
 */
import { HutchError } from "../base/errors.ts";

export type Steps<Result> = Generator<undefined, Result, undefined>;

/** Receives the contents of a value, in the order of the text. */
export interface JsonListener {
  /** A list or an object begins. */
  open(isObject: boolean): void;
  /** The name of the next value in an object, verbatim. */
  name(literal: string): void;
  /** A string, a number or a word, verbatim. */
  scalar(literal: string): void;
  /** One more value follows. */
  comma(): void;
  close(): void;
}

const STEP_CHARACTERS = 64 * 1024;
/** Values that are longer end a step; of shorter ones there are a thousand at most. */
const SHORT_VALUE_CHARACTERS = 512;

const SPACE = 0x20;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACES = /[\t\n\r ]*/y;
/** The characters that may follow a backslash, apart from a `\u` escape. */
const ESCAPED: ReadonlySet<number> = new Set(Buffer.from('"\\/bfnrt'));
const NUMBER = /u[0-9A-Fa-f]{4}/y;
const SCALAR = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[Ee][+-]?\d+)?/y;

/** Runs `steps` to their result without yielding, for callers that block no other work. */
export function atOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Returns the offset after the value that begins at `start`. @throws HutchError `bad-json` */
export function* endOfValue(json: string, start: number, listener?: JsonListener): Steps<number> {
  /** The closing brackets of the open lists and objects. */
  const ends: string[] = [];
  let at = start;
  for (let stepEnd = start + STEP_CHARACTERS; ;) {
    if (at >= stepEnd) {
      stepEnd = at + STEP_CHARACTERS;
      yield;
    }
    const end = json[at] === "{" ? "}" : json[at] === "[" ? "]" : "";
    if (end === "") {
      const from = at;
      at = endOfScalar(json, at);
      if (at < 0) at = yield* endOfLongString(json, -at);
      listener?.scalar(json.slice(from, at));
    } else {
      ends.push(end);
      listener?.open(end === "}");
      at = behindSpaces(json, at + 1);
      if (json[at] !== end) {
        if (end === "}") at = behindName(json, at, listener);
        continue;
      }
    }
    // A value also ends every list or object of which it is the last member.
    for (; ends.length > 0; at++) {
      at = behindSpaces(json, at);
      if (json[at] !== ends.at(-1)) break;
      ends.pop();
      listener?.close();
    }
    if (ends.length === 0) break;
    at = behindSpaces(json, expect(json, at, ","));
    listener?.comma();
    if (ends.at(-1) === "}") at = behindName(json, at, listener);
  }
  if (at - start > SHORT_VALUE_CHARACTERS) yield;
  return at;
}

/**
 * Decodes a valid JSON string literal; `undefined` if that would take long.
 *
 * The result is a fresh string, because some are kept for long and a slice would retain the whole
 * text.
 */
export function shortString(literal: string): string | undefined {
  return literal.length > STEP_CHARACTERS ? undefined : (JSON.parse(literal) as string);
}

/** Decodes a string literal of any length, in steps. */
export function* longString(literal: string): Steps<string> {
  const pieces: string[] = [];
  for (let from = 1; ; yield) {
    const to = alongString(literal, from);
    pieces.push(JSON.parse(`"${literal.slice(from, to)}"`) as string);
    if (literal[to] === '"') return pieces.join("");
    from = to;
  }
}

/** Returns the offset after the colon and its spaces. */
export function behindName(json: string, start: number, listener?: JsonListener): number {
  const end = alongString(json, expect(json, start, '"')) + 1;
  listener?.name(json.slice(start, end));
  if (end > start + STEP_CHARACTERS) throw badJson("a name is too long");
  return behindSpaces(json, expect(json, behindSpaces(json, end), ":"));
}

/**
 * Returns the offset after a string, a number or a word. A negative result encodes where a long
 * string continues.
 */
function endOfScalar(json: string, start: number): number {
  if (json[start] === '"') {
    const end = alongString(json, start + 1);
    return json[end] === '"' ? end + 1 : -end;
  }
  SCALAR.lastIndex = start;
  return SCALAR.test(json) ? SCALAR.lastIndex : expect(json, start, "a value");
}

function* endOfLongString(json: string, start: number): Steps<number> {
  for (let at = start; ; yield) {
    at = alongString(json, at);
    if (json[at] === '"') return at + 1;
  }
}

/** The closing quote, or a place between two characters that is far enough for one step. */
function alongString(json: string, start: number): number {
  const stop = start + STEP_CHARACTERS;
  let at = start;
  while (at < stop) {
    const character = json.charCodeAt(at);
    if (character === QUOTE) break;
    if (character === BACKSLASH) {
      NUMBER.lastIndex = at + 1;
      if (ESCAPED.has(json.charCodeAt(at + 1))) at += 2;
      else if (NUMBER.test(json)) at = NUMBER.lastIndex;
      else throw badJson("a backslash escapes nothing");
    } else if (character >= SPACE) at++;
    else if (at < json.length) throw badJson("a string has a control character in it");
    else throw badJson("a string has no end");
  }
  return at;
}

export function behindSpaces(json: string, start: number): number {
  if (json.charCodeAt(start) > SPACE) return start;
  SPACES.lastIndex = start;
  SPACES.test(json);
  return SPACES.lastIndex;
}

/** Returns the offset after `character`, which must be at `at`. */
export function expect(json: string, at: number, character: string): number {
  if (json[at] === character) return at + 1;
  const found = at < json.length ? JSON.stringify(json[at]).slice(1, -1) : "the end";
  throw badJson(`${found} stands where ${character} should be`);
}

export function badJson(why: string): HutchError {
  return new HutchError("bad-json", `Cannot read the JSON: ${why}`);
}
