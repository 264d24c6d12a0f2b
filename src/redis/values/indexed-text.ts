/**
 * The JSON of a collection, as `encodeValue` writes it, with the offset of each member. Most writes leave the
 * other members in place, so the index of the next version follows from the few places at which the texts differ.
 */
import { byteTextOfJson, jsonTextOf } from "../byte-text.ts";
import type { Kind } from "./typed-value.ts";

const UNESCAPED = String.raw`[^"\\\x00-\x1f]*`;
const TEXT = String.raw`"${UNESCAPED}(?:\\(?:["\\bfnrt]|u[\da-f]{4})${UNESCAPED})*"`;
const SCORE = String.raw`(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]\d+)?|"-?inf")`;
interface Form {
  /** One member. A name without escapes has only one spelling, so a search finds it. */
  readonly member: RegExp;
  readonly brackets: "{}" | "[]";
}
export type CollectionKind = Exclude<Kind, "string">;
const FORMS: Record<CollectionKind, Form> = {
  hash: { member: new RegExp(`"${UNESCAPED}":${TEXT}`, "y"), brackets: "{}" },
  zset: { member: new RegExp(`"${UNESCAPED}":${SCORE}`, "y"), brackets: "{}" },
  set: { member: new RegExp(`"${UNESCAPED}"`, "y"), brackets: "[]" },
  list: { member: new RegExp(TEXT, "y"), brackets: "[]" },
};
/** A version with more changed members is indexed from its start. */
const CHANGES_MAX = 256;
/** Texts are compared in pieces of these lengths. */
const STRIDES = [4096, 256, 16, 1];

export interface Span {
  readonly name: string;
  readonly start: number;
  readonly end: number;
}

export interface NextVersion {
  readonly indexed: IndexedText;
  /** The texts of the members that have another value, or are new. */
  readonly changed: readonly string[];
}

export class IndexedText {
  readonly kind: CollectionKind;
  readonly json: string;
  /** The offset of each member, and then the length of the text. */
  readonly #starts: Int32Array;

  private constructor(kind: CollectionKind, json: string, starts: Int32Array) {
    this.kind = kind;
    this.json = json;
    this.#starts = starts;
  }

  /** `undefined` for text of another form. */
  static of(kind: CollectionKind, json: string): IndexedText | undefined {
    const form = FORMS[kind];
    const starts = json[0] === form.brackets[0] ? startsFrom(json, 1, form) : undefined;
    return starts && new IndexedText(kind, json, Int32Array.from(starts));
  }

  /** A name that occurs twice counts twice. */
  get memberCount(): number {
    return this.#starts.length - 1;
  }

  /** An upper bound of its memory. */
  get bytes(): number {
    return 2 * this.json.length + this.#starts.byteLength;
  }

  /** The text of these members, in the brackets of the collection. */
  enclosed(members: readonly string[]): string {
    const [opening, closing] = FORMS[this.kind].brackets;
    return `${opening}${members.join(",")}${closing}`;
  }

  nameAt(index: number): string {
    return byteTextOfJson(this.#quotedNameAt(index).slice(1, -1));
  }

  spanAt(index: number): Span {
    const [start, next] = [this.#starts[index]!, this.#starts[index + 1]!];
    return { name: this.nameAt(index), start, end: next - 1 };
  }

  #quotedNameAt(index: number): string {
    const start = this.#starts[index]!;
    return this.json.slice(start, this.json.indexOf('"', start + 1) + 1);
  }

  /** Text that was written by hand may have a name twice. */
  spansOf(name: string): Span[] {
    const [json, starts] = [this.json, this.#starts];
    const quoted = JSON.stringify(jsonTextOf(name));
    const spans: Span[] = [];
    for (let index = 0; index < starts.length - 1; index++) {
      const start = starts[index]!;
      // Names often share a prefix, so their ends are compared first.
      let at = quoted.length - 1;
      while (at > 0 && json.charCodeAt(start + at) === quoted.charCodeAt(at)) at--;
      if (at === 0) spans.push(this.spanAt(index));
    }
    return spans;
  }

  /** `undefined` unless `json` has the same names in the same order, and then perhaps further ones. */
  followedBy(json: string): NextVersion | undefined {
    const [before, old, count] = [this.json, this.#starts, this.memberCount];
    const form = FORMS[this.kind];
    const { member, brackets } = form;
    const starts = old.slice();
    const changed: string[] = [];
    let shift = 0;
    if (json[0] !== brackets[0]) return undefined;
    for (let index = 0; index < count; index++) {
      const differsAt = endOfCommon(before, json, old[index]!, shift);
      for (; index < count - 1 && old[index + 1]! <= differsAt; index++) starts[index]! += shift;
      const start = (starts[index]! += shift);
      const name = this.#quotedNameAt(index);
      member.lastIndex = start;
      if (!json.startsWith(name, start) || !member.test(json)) return undefined;
      const text = json.slice(start, member.lastIndex);
      const isChanged = text !== before.slice(old[index], old[index + 1]! - 1);
      if (isChanged && changed.push(text) > CHANGES_MAX) return undefined;
      shift = member.lastIndex + 1 - old[index + 1]!;
      if (index < count - 1 && json[member.lastIndex] !== ",") return undefined;
    }
    const end = before.length + shift;
    const rest = json.slice(end - 1) === brackets[1] ? [end] : startsAfterComma(json, end, form);
    if (rest === undefined || changed.length + rest.length > CHANGES_MAX) return undefined;
    for (let at = 1; at < rest.length; at++) changed.push(json.slice(rest[at - 1], rest[at]! - 1));
    const all = rest.length === 1 ? starts : new Int32Array(count + rest.length);
    if (all !== starts) all.set(starts);
    all.set(rest, count);
    return { indexed: new IndexedText(this.kind, json, all), changed };
  }
}

function startsAfterComma(json: string, first: number, form: Form): number[] | undefined {
  return json[first - 1] === "," ? startsFrom(json, first, form) : undefined;
}

/** The offsets of the members from `first` on, and then the length of the text. */
function startsFrom(json: string, first: number, { member, brackets }: Form): number[] | undefined {
  const starts: number[] = [];
  for (let at = first; ; at = member.lastIndex + 1) {
    starts.push((member.lastIndex = at));
    if (!member.test(json)) return undefined;
    if (json[member.lastIndex] !== ",") break;
  }
  starts.push(json.length);
  return json.slice(member.lastIndex) === brackets[1] ? starts : undefined;
}

/** The first offset from `start` on at which `before` ends, or differs from `after` at that offset plus `shift`. */
function endOfCommon(before: string, after: string, start: number, shift: number): number {
  let at = start;
  for (const stride of STRIDES)
    while (
      at + stride <= before.length &&
      before.slice(at, at + stride) === after.slice(at + shift, at + shift + stride)
    )
      at += stride;
  return at;
}
