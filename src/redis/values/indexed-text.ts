/**
 * The JSON of a collection, as `encodeValue` writes it, with the offset of each member and a short hash of its name.
 * Most writes leave the other members as they are, so the index of the next version follows from this one: for a writer
 * from the members that it has changed, and for a reader from the few places at which the texts differ.
 *
 * The text stays in bytes, so that a write allocates its size once. Offsets count bytes.
 */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { byteText, byteTextOfJson, bytesOfText, equalTexts } from "../byte-text.ts";
import type { Run } from "./edited-list.ts";
import type { Kind } from "./typed-value.ts";

const UNESCAPED = String.raw`[^"\\\x00-\x1f]*`;
const TEXT = String.raw`"${UNESCAPED}(?:\\(?:["\\bfnrt]|u[\da-f]{4})${UNESCAPED})*"`;
const SCORE = String.raw`(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]\d+)?|"-?inf")`;
interface Form {
  readonly member: RegExp;
  readonly brackets: "{}" | "[]";
}
export type CollectionKind = Exclude<Kind, "string">;
const FORMS: Record<CollectionKind, Form> = {
  hash: { member: new RegExp(`${TEXT}:${TEXT}`, "y"), brackets: "{}" },
  zset: { member: new RegExp(`${TEXT}:${SCORE}`, "y"), brackets: "{}" },
  set: { member: new RegExp(TEXT, "y"), brackets: "[]" },
  list: { member: new RegExp(TEXT, "y"), brackets: "[]" },
};
/** A version with more changed members is indexed from its start. */
const CHANGES_MAX = 256;
/** Texts are compared in pieces of these lengths. */
const STRIDES = [4096, 256, 16, 1];
/** A hundred names share their hashes with one in forty of the other members. */
const HASH_BITS = 12;
const [QUOTE, COMMA, MINUS, COLON, BACKSLASH] = [0x22, 0x2c, 0x2d, 0x3a, 0x5c];

/** A part of the next version: the text of one member, or members of this version. */
export type Piece = string | Run;

export interface NextVersion {
  readonly indexed: IndexedText;
  /** The indexes of the members that have another value, or are new. */
  readonly changed: readonly number[];
}

export class IndexedText {
  readonly kind: CollectionKind;
  /** It never changes. */
  readonly json: Uint8Array;
  /** The offset of each member, and then the length of the text. */
  readonly #starts: Int32Array;
  /** Of each name; `undefined` until the first search. */
  #hashes: Uint16Array | undefined = undefined;
  /** Of a sorted set; `undefined` until the first search. */
  #scores: Float64Array | undefined = undefined;
  #hasRepeats: boolean | undefined = undefined;

  private constructor(kind: CollectionKind, json: Uint8Array, starts: Int32Array) {
    this.kind = kind;
    this.json = json;
    this.#starts = starts;
  }

  /** Copies the text. Returns `undefined` for text of another form. */
  static of(kind: CollectionKind, json: Uint8Array): IndexedText | undefined {
    const [form, text] = [FORMS[kind], validByteTextOf(json)];
    const starts = text[0] === form.brackets[0] ? startsFrom(text, 1, form) : undefined;
    return starts && new IndexedText(kind, new Uint8Array(json), new Int32Array(starts));
  }

  /** A name that occurs twice counts twice. */
  get memberCount(): number {
    return this.#starts.length - 1;
  }

  /** An upper bound of its memory. */
  get bytes(): number {
    return this.json.length + (this.kind === "zset" ? 14 : 6) * this.#starts.length;
  }

  /** Text that was written by hand may have a name twice. */
  get hasRepeats(): boolean {
    if (this.#hasRepeats !== undefined) return this.#hasRepeats;
    const names = new Set<string>();
    for (let index = 0; index < this.memberCount; index++) names.add(this.nameAt(index));
    return (this.#hasRepeats = names.size < this.memberCount);
  }

  /** Of a sorted set, by index. */
  get scores(): Float64Array {
    return (this.#scores ??= new Float64Array(this.memberCount).map((_, at) => this.#scoreAt(at)));
  }

  isOf(json: Uint8Array): boolean {
    return equalTexts(this.json, json);
  }

  /** The name of a member, or the item of a list, as a byte text. */
  nameAt(index: number): string {
    const quoted = this.#quotedNameAt(index);
    if (!quoted.includes("\\")) return quoted.slice(1, -1);
    return byteTextOfJson(JSON.parse(utf8Text(bytesOfText(quoted))!) as string); // it was validated
  }

  #quotedNameAt(index: number): string {
    const [json, start] = [this.json, this.#starts[index]!];
    let at = start + 1;
    for (let code; (code = json[at++]) !== QUOTE;) if (code === BACKSLASH) at++;
    return byteText(json, start, at);
  }

  /** A score has no colon, and only an infinite one has quotes. */
  #scoreAt(index: number): number {
    const end = this.#starts[index + 1]! - 1;
    const start = this.json.lastIndexOf(COLON, end) + 1;
    if (this.json[start] !== QUOTE) return Number(byteText(this.json, start, end));
    return this.json[start + 1] === MINUS ? -Infinity : Infinity;
  }

  #textOf({ from, to }: Run): Uint8Array {
    return this.json.subarray(this.#starts[from], this.#starts[to]! - 1);
  }

  /** In ascending order, from one pass over the hashes. */
  indexesOf(names: ReadonlySet<string>): number[] {
    const hashes = (this.#hashes ??= this.#allHashes());
    const isWanted = new Uint8Array(1 << HASH_BITS);
    for (const name of names) isWanted[hashOfName(name)] = 1;
    const indexes: number[] = [];
    for (let index = 0; index < hashes.length; index++)
      if (isWanted[hashes[index]!] === 1 && names.has(this.nameAt(index))) indexes.push(index);
    return indexes;
  }

  #allHashes(): Uint16Array {
    const hashes = new Uint16Array(this.memberCount);
    for (let index = 0; index < hashes.length; index++) hashes[index] = this.#hashAt(index);
    return hashes;
  }

  /** Escapes allow several spellings of a name, so a name with one is decoded first. */
  #hashAt(index: number): number {
    const { json } = this;
    let hash = 0;
    for (let at = this.#starts[index]! + 1; ; at++) {
      const code = json[at]!;
      if (code === QUOTE) return shortened(hash);
      if (code === BACKSLASH) return hashOfName(this.nameAt(index));
      hash = mixed(hash, code);
    }
  }

  /** The text of a collection with only these members. */
  jsonOf(indexes: readonly number[]): Uint8Array {
    return this.#enclosed(indexes.map((from) => this.#textOf({ from, to: from + 1 })));
  }

  #enclosed(texts: readonly Uint8Array[]): Uint8Array {
    const length = texts.reduce((sum, text) => sum + text.length + 1, 1);
    const json = new Uint8Array(Math.max(2, length));
    let at = 0;
    for (const text of texts) {
      json[at++] = COMMA;
      json.set(text, at);
      at += text.length;
    }
    json[0] = this.json[0]!;
    json[json.length - 1] = this.json.at(-1)!;
    return json;
  }

  /** The collection of these pieces, which have at least one member. Except in a list, they add no repeat. */
  rearranged(given: readonly Piece[]): IndexedText {
    const pieces = given.filter((piece) => countOf(piece) > 0);
    const texts = pieces.map((piece) =>
      typeof piece === "string" ? utf8(piece) : this.#textOf(piece),
    );
    const count = pieces.reduce((sum, piece) => sum + countOf(piece), 0);
    const next = new IndexedText(this.kind, this.#enclosed(texts), new Int32Array(count + 1));
    next.#hashes = this.#hashes && new Uint16Array(count);
    next.#scores = this.#scores && new Float64Array(count);
    if (this.#hasRepeats === false) next.#hasRepeats = false;
    let [index, start] = [0, 1];
    for (const [at, piece] of pieces.entries()) {
      next.#starts[index] = start;
      next.#starts[index + countOf(piece)] = start += texts[at]!.length + 1;
      if (typeof piece === "string") next.#addToIndex(index);
      else next.#copyIndex(this, piece, index);
      index += countOf(piece);
    }
    return next;
  }

  /** @param index of a member whose start and end are set */
  #addToIndex(index: number): void {
    if (this.#hashes !== undefined) this.#hashes[index] = this.#hashAt(index);
    if (this.#scores !== undefined) this.#scores[index] = this.#scoreAt(index);
  }

  /** @param index of the run's first member here, whose offset is set */
  #copyIndex(source: IndexedText, { from, to }: Run, index: number): void {
    const [old, starts] = [source.#starts, this.#starts];
    const shift = starts[index]! - old[from]!;
    if (shift === 0) starts.set(old.subarray(from, to), index);
    else for (let at = from; at < to; at++) starts[index + at - from] = old[at]! + shift;
    if (source.#hashes !== undefined) this.#hashes?.set(source.#hashes.subarray(from, to), index);
    if (source.#scores !== undefined) this.#scores?.set(source.#scores.subarray(from, to), index);
  }

  /** `undefined` unless `after` has the same names in the same order, and then perhaps further ones. */
  followedBy(after: Uint8Array): NextVersion | undefined {
    const [before, old, count] = [this.json, this.#starts, this.memberCount];
    const [form, text] = [FORMS[this.kind], validByteTextOf(after)];
    const { member, brackets } = form;
    const starts = old.slice();
    const changed: number[] = [];
    let shift = 0;
    if (text[0] !== brackets[0]) return undefined;
    for (let index = 0; index < count; index++) {
      const differsAt = endOfCommon(before, after, old[index]!, shift);
      for (; index < count - 1 && old[index + 1]! <= differsAt; index++) starts[index]! += shift;
      const start = (starts[index]! += shift);
      member.lastIndex = start;
      if (!text.startsWith(this.#quotedNameAt(index), start) || !member.test(text))
        return undefined;
      const was = this.#textOf({ from: index, to: index + 1 });
      const isChanged = !equalTexts(was, after.subarray(start, member.lastIndex));
      if (isChanged && changed.push(index) > CHANGES_MAX) return undefined;
      shift = member.lastIndex + 1 - old[index + 1]!;
      if (index < count - 1 && text[member.lastIndex] !== ",") return undefined;
    }
    const end = before.length + shift;
    const rest = text.slice(end - 1) === brackets[1] ? [end] : startsAfterComma(text, end, form);
    if (rest === undefined || changed.length + rest.length > CHANGES_MAX) return undefined;
    for (let at = 0; at < rest.length - 1; at++) changed.push(count + at);
    const all = rest.length === 1 ? starts : new Int32Array(count + rest.length);
    if (all !== starts) all.set(starts);
    all.set(rest, count);
    return { indexed: new IndexedText(this.kind, new Uint8Array(after), all), changed };
  }
}

/** Empty unless the bytes are UTF-8. */
function validByteTextOf(json: Uint8Array): string {
  const text = utf8Text(json) ?? "";
  return text === "" || text.length === json.length ? text : byteText(json);
}

const countOf = (piece: Piece): number => (typeof piece === "string" ? 1 : piece.to - piece.from);

const mixed = (hash: number, code: number): number => ((hash << 5) - hash + code) | 0;
/** Multiplicative hashing (Knuth). */
const shortened = (hash: number): number => Math.imul(hash, 0x9e3779b1) >>> (32 - HASH_BITS);

function hashOfName(name: string): number {
  let hash = 0;
  for (let at = 0; at < name.length; at++) hash = mixed(hash, name.charCodeAt(at));
  return shortened(hash);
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
function endOfCommon(before: Uint8Array, after: Uint8Array, start: number, shift: number): number {
  let at = start;
  for (const stride of STRIDES)
    while (
      at + stride <= before.length &&
      equalTexts(before.subarray(at, at + stride), after.subarray(at + shift, at + shift + stride))
    )
      at += stride;
  return at;
}
