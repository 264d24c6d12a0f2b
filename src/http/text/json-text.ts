/**
 * Parses untrusted JSON from a client.
 *
 * `JSON.parse` takes any depth, keeps the last of two equal names silently, makes an own
 * `__proto__`, and blocks the event loop while it reads a long text. So the value is built here on
 * a walk through the text, in steps, and each part is checked against the limits before it is
 * allocated.
 */
import { utf8Text } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import {
  type JsonListener,
  type Steps,
  atOnce,
  badJson,
  behindSpaces,
  endOfValue,
  longString,
  shortString,
} from "../../records/json-walk.ts";
import { isDouble, numberText } from "../../records/number-text.ts";

export const JSON_DEPTH_MAX = 32;
/** As long as a name of metadata may be, with every character escaped. */
const NAME_CHARACTERS_MAX = 32 * 1024;
/** An assignment to it would set the prototype of the object. */
export const FORBIDDEN_NAME = "__proto__";
/** The limit for a text without its long strings. The parsed value takes many times as much memory. */
const REST_BYTES_MAX = 4 * 1024 * 1024;
const SHORT_STRING_BYTES_MAX = 256;

/** The types of this runtime do not know it. */
const { rawJSON } = JSON as unknown as { rawJSON(literal: string): object };

/** An omitted limit does not apply. Exceeding one throws `value-too-large`. */
export interface JsonBounds {
  /** Lists, objects, and what is in them. */
  readonly valuesMax?: number;
  /** Entries of one list. */
  readonly listLengthMax?: number;
  /** `JSON_DEPTH_MAX` unless given. */
  readonly depthMax?: number;
  /** The limit for the text without its long strings; 4 MiB unless given. */
  readonly restBytesMax?: number;
  /** Numbers come as `JSON.rawJSON` of their `numberText`, for a caller that only writes them out again. */
  readonly keepsDigits?: boolean;
  /** A number with more digits than a double holds is `bad-request`, for a caller that stores the double. */
  readonly refusesRounding?: boolean;
}

/** @throws HutchError `bad-json`, `value-too-large` */
export function parseJsonText(text: string, bounds?: JsonBounds): unknown {
  return atOnce(parseJsonSteps(text, bounds));
}

/** Does the same in steps, for a text that may be long. */
export function* parseJsonSteps(text: string, bounds?: JsonBounds): Steps<unknown> {
  const builder = new Builder(bounds);
  const end = yield* endOfValue(text, behindSpaces(text, 0), builder);
  if (behindSpaces(text, end) < text.length) throw badJson("more stands behind the value");
  return yield* builder.value();
}

/** Decodes the text without a leading byte-order mark. @throws HutchError `bad-json` for invalid UTF-8 */
export function textOfJson(bytes: Uint8Array): string {
  const text = utf8Text(bytes);
  if (text === undefined) throw badJson("the text is not UTF-8");
  return text.replace(/^\ufeff/, "");
}

/** Where the next value goes: an object with its name, or a list with its index. */
interface Place {
  readonly holder: Record<string | number, unknown>;
  name: string | number;
}

/** Builds a value from the events of the walk. */
class Builder implements JsonListener {
  readonly #valuesMax: number;
  readonly #listLengthMax: number;
  readonly #depthMax: number;
  readonly #restBytesMax: number;
  readonly #keepsDigits: boolean;
  readonly #refusesRounding: boolean;
  readonly #root: Place = { holder: {}, name: 0 };
  /** The positions in the open lists and objects, innermost last. */
  readonly #places: Place[] = [this.#root];
  /** They are read at the end: that takes steps. */
  readonly #longStrings: (Place & { readonly literal: string })[] = [];
  #valueCount = 0;
  /** The size of the text so far, without its long strings and its spaces. */
  #restBytes = 0;

  constructor({
    valuesMax = Infinity,
    listLengthMax = Infinity,
    depthMax = JSON_DEPTH_MAX,
    restBytesMax = REST_BYTES_MAX,
    keepsDigits = false,
    refusesRounding = false,
  }: JsonBounds = {}) {
    this.#keepsDigits = keepsDigits;
    this.#refusesRounding = refusesRounding;
    this.#depthMax = depthMax;
    this.#restBytesMax = restBytesMax;
    this.#valuesMax = valuesMax;
    this.#listLengthMax = listLengthMax;
  }

  *value(): Steps<unknown> {
    for (const { holder, name, literal } of this.#longStrings)
      holder[name] = yield* longString(literal);
    return this.#root.holder[0];
  }

  open(isObject: boolean): void {
    if (this.#places.length > this.#depthMax)
      throw badJson(`it is more than ${this.#depthMax} levels deep`);
    this.#count();
    const holder = isObject ? {} : ([] as unknown as Place["holder"]);
    this.#put(holder);
    this.#places.push({ holder, name: isObject ? "" : 0 });
  }

  /** Two spellings of one name are one name. */
  name(literal: string): void {
    if (literal.length > NAME_CHARACTERS_MAX)
      throw tooLarge(`${NAME_CHARACTERS_MAX} characters in a name`);
    this.#take(literal.length);
    const name = shortString(literal)!;
    const place = this.#places.at(-1)!;
    if (name === FORBIDDEN_NAME) throw badJson(`the key "${name}" is not allowed`);
    if (Object.hasOwn(place.holder, name))
      throw badJson(`the key "${name.slice(0, 64)}" is given twice`);
    place.name = name;
  }

  scalar(literal: string): void {
    const isString = literal.startsWith('"');
    if (!isString || literal.length <= SHORT_STRING_BYTES_MAX) this.#take(literal.length);
    const value: unknown = isString ? shortString(literal) : JSON.parse(literal);
    if (this.#refusesRounding && typeof value === "number" && !isDouble(literal))
      throw new HutchError(
        "bad-request",
        `Cannot take the number ${literal.slice(0, 32)}: it would not keep its digits; send it as a string`,
      );
    if (value === undefined) this.#longStrings.push({ ...this.#places.at(-1)!, literal });
    this.#put(
      this.#keepsDigits && typeof value === "number" ? rawJSON(numberText(literal)) : value,
    );
  }

  comma(): void {
    this.#count();
    const place = this.#places.at(-1)!;
    if (typeof place.name === "number" && ++place.name >= this.#listLengthMax)
      throw tooLarge(`${this.#listLengthMax} entries in a list`);
  }

  close(): void {
    this.#places.pop();
  }

  #count(): void {
    if (++this.#valueCount > this.#valuesMax) throw tooLarge(`${this.#valuesMax} values`);
    this.#take(1);
  }

  #take(bytes: number): void {
    this.#restBytes += bytes;
    if (this.#restBytes > this.#restBytesMax)
      throw tooLarge(`${this.#restBytesMax} bytes besides its long strings`);
  }

  #put(value: unknown): void {
    const { holder, name } = this.#places.at(-1)!;
    holder[name] = value;
  }
}

function tooLarge(most: string): HutchError {
  return new HutchError("value-too-large", `Cannot take the JSON: want at most ${most}`);
}
