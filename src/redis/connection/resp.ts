/**
 * RESP, the protocol of Redis: commands as they come in pieces from a socket, and replies in
 * version 2 or 3.
 *
 *   *2\r\n$3\r\nGET\r\n$1\r\nk\r\n      a list of strings, each with its length
 *   GET k\r\n                          the same, typed by hand
 */
import type { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { joinBytes } from "../../base/bytes.ts";
import { byteText, writeByteText } from "../byte-text.ts";
import { Failure, OK, Pairs, Rows, Score, Status, flatItems, scoreText } from "../reply.ts";
import { CUT_LIST, Members, NO_LIST, Pushes, type RespReply } from "./resp-shapes.ts";

export type RespVersion = 2 | 3;

/** The limits of one command. */
export interface CommandLimits {
  readonly words: number;
  readonly bytes: number;
}

const LINE_BYTES_MAX = 64 * 1024;
const DIGITS_MAX = 10;
const NAME_LENGTH_MAX = 24;
/** What a word takes of the heap beside its text. */
export const WORD_BYTES = 32;
const PIECE_OBJECT_BYTES = 128;
/** Pieces are joined up to this size, or that of a word, so that a long backlog is copied only once. */
const JOINED_BYTES = 256 * 1024;
const NO_BYTES = new Uint8Array(0);
const [ASTERISK, DOLLAR, RETURN, NEWLINE, ZERO] = [0x2a, 0x24, 0x0d, 0x0a, 0x30];

/** The client does not speak the protocol; nothing that follows can be understood. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}

/** Each word is read once, however small the pieces are in which a command comes. */
export class CommandReader {
  /** May change between two commands. */
  limits: CommandLimits;
  #held: Uint8Array = NO_BYTES;
  #at = 0;
  /** Unparsed pieces, and the number of bytes that makes parsing worthwhile. */
  #pieces: Uint8Array[] = [];
  #piecesBytes = 0;
  #wantedBytes = 1;
  /** The words of the command that is being read. */
  #words: string[] = [];
  #wordsLeft = 0;
  #wordsBytes = 0;
  /** The command is read to its end, but not kept. */
  #isDropping = false;
  #skippedBytesLeft = 0;
  /** The first word of the last command. A pipeline repeats it, and a known string is quicker to look up. */
  #name = "";

  constructor(limits: CommandLimits) {
    this.limits = limits;
  }

  /** Takes ownership of `chunk`. */
  add(chunk: Uint8Array): void {
    this.#pieces.push(chunk);
    this.#piecesBytes += chunk.length;
  }

  /** Bytes that have arrived and are not yet given out as a command. */
  get heldBytes(): number {
    const wordsBytes = this.#wordsLeft > 0 ? this.#wordsBytes + this.#words.length * WORD_BYTES : 0;
    return wordsBytes + this.#held.length - this.#at + this.#piecesBytes;
  }

  /** `heldBytes`, with the objects of the pieces, which may be tiny. */
  get memoryBytes(): number {
    return this.heldBytes + this.#pieces.length * PIECE_OBJECT_BYTES;
  }

  /** Forgets the command that has partly arrived, if there is one. `next` gives no words for it, at its end. */
  drop(): void {
    if (this.#wordsLeft === 0) return;
    [this.#isDropping, this.#words, this.#wordsBytes, this.#wantedBytes] = [true, [], 0, 1];
  }

  /** The next command; `undefined` where its end has not come yet. @throws ProtocolError */
  next(): readonly string[] | undefined {
    if (this.#at === this.#held.length) this.#join();
    for (;;) {
      const words = this.#parse();
      if (words !== undefined || !this.#join()) return words;
    }
  }

  #parse(): readonly string[] | undefined {
    for (;;) {
      if (this.#isDropping) return this.#skip() ? [] : this.#forgetRead();
      if (this.#wordsLeft > 0) {
        const word = this.#word();
        if (word === undefined) return undefined;
        this.#words.push(word);
        if (--this.#wordsLeft === 0) return this.#words;
      } else if (this.#held[this.#at] === ASTERISK) {
        const count = this.#number(ASTERISK, -1, this.limits.words, "multibulk");
        if (count === undefined) return undefined;
        this.#words = [];
        this.#wordsLeft = Math.max(0, count);
        this.#wordsBytes = 0;
      } else {
        const line = this.#line();
        if (line === undefined) return this.#forgetRead();
        const words = typedWords(line);
        if (words.length > 0) return words;
      }
    }
  }

  /** Whether the dropped command has ended. */
  #skip(): boolean {
    for (;;) {
      const skipped = Math.min(this.#skippedBytesLeft, this.#held.length - this.#at);
      this.#at += skipped;
      this.#skippedBytesLeft -= skipped;
      if (this.#skippedBytesLeft > 0) return false;
      if (this.#wordsLeft === 0) break;
      const length = this.#number(DOLLAR, 0, this.limits.bytes, "bulk");
      if (length === undefined) return false;
      this.#skippedBytesLeft = length + 2;
      this.#wordsLeft--;
    }
    this.#isDropping = false;
    return true;
  }

  /** An idle connection must not keep its last command alive. */
  #forgetRead(): undefined {
    if (this.#at === this.#held.length) [this.#held, this.#at, this.#words] = [NO_BYTES, 0, []];
    return undefined;
  }

  /** Returns whether there is more to parse. */
  #join(): boolean {
    const leftBytes = this.#held.length - this.#at;
    if (this.#pieces.length === 0 || leftBytes + this.#piecesBytes < this.#wantedBytes)
      return false;
    const bytesMin = Math.max(this.#wantedBytes - leftBytes, JOINED_BYTES);
    let [count, bytes] = [0, 0];
    while (count < this.#pieces.length && bytes < bytesMin) bytes += this.#pieces[count++]!.length;
    const pieces = this.#pieces.splice(0, count);
    const isAlone = leftBytes === 0 && count === 1;
    this.#held = isAlone ? pieces[0]! : joinBytes([this.#held.subarray(this.#at), ...pieces]);
    [this.#at, this.#piecesBytes, this.#wantedBytes] = [0, this.#piecesBytes - bytes, 1];
    return true;
  }

  #word(): string | undefined {
    const start = this.#at;
    const length = this.#number(DOLLAR, 0, this.limits.bytes, "bulk");
    if (length === undefined) return undefined;
    if (this.#wordsBytes + length > this.limits.bytes)
      throw new ProtocolError("ERR Protocol error: too big a command");
    const end = this.#at + length;
    if (end + 2 > this.#held.length) {
      this.#wantedBytes = end + 2 - start;
      this.#at = start;
      return undefined;
    }
    const isName = this.#words.length === 0 && length <= NAME_LENGTH_MAX;
    const word = isName ? this.#nameUpTo(end) : byteText(this.#held, this.#at, end);
    this.#wordsBytes += length;
    this.#at = end + 2;
    return word;
  }

  #nameUpTo(end: number): string {
    const held = this.#held;
    const name = this.#name;
    const start = this.#at;
    let isSame = name.length === end - start;
    for (let at = 0; isSame && at < name.length; at++)
      isSame = name.charCodeAt(at) === held[start + at];
    return isSame ? name : (this.#name = byteText(held, start, end));
  }

  #number(mark: number, least: number, most: number, name: string): number | undefined {
    if (this.#at >= this.#held.length) return undefined;
    if (this.#held[this.#at] !== mark)
      throw new ProtocolError(`ERR Protocol error: expected '${String.fromCharCode(mark)}'`);
    const plain = this.#plainNumber(least, most);
    if (plain !== undefined) return plain;
    const line = this.#line();
    if (line === undefined) return undefined;
    const value = /^.-?\d{1,10}$/.test(line) ? Number(line.slice(1)) : NaN;
    if (value >= least && value <= most) return value;
    throw new ProtocolError(`ERR Protocol error: invalid ${name} length, want ${least} to ${most}`);
  }

  /** The fast path for nearly every number: digits only, in range, followed by the line end. */
  #plainNumber(least: number, most: number): number | undefined {
    const held = this.#held;
    const start = this.#at + 1;
    let value = 0;
    let at = start;
    for (; at < start + DIGITS_MAX && held[at]! >= ZERO && held[at]! < ZERO + 10; at++)
      value = value * 10 + held[at]! - ZERO;
    const isWhole = at > start && held[at] === RETURN && held[at + 1] === NEWLINE;
    if (!isWhole || value < least || value > most) return undefined;
    this.#at = at + 2;
    return value;
  }

  #line(): string | undefined {
    const end = this.#held.indexOf(NEWLINE, this.#at);
    if (end < 0 && this.#held.length - this.#at <= LINE_BYTES_MAX) return undefined;
    if (end < 0 || end - this.#at > LINE_BYTES_MAX)
      throw new ProtocolError("ERR Protocol error: too big inline request");
    const last = this.#held[end - 1] === RETURN ? end - 1 : end;
    const line = byteText(this.#held, this.#at, last);
    this.#at = end + 1;
    return line;
  }
}

/** A word, or one in quotes, and the space after it. */
const TYPED_WORD = /([^\s"']*)(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)')?(?:\s+|$)/y;
const TYPED_ESCAPE = /\\(x[0-9a-f]{2}|.)/gi;
const CONTROLS: ReadonlyMap<string, string> = new Map([
  ["n", "\n"],
  ["r", "\r"],
  ["t", "\t"],
  ["b", "\b"],
  ["a", "\x07"],
]);

function typedWords(typed: string): string[] {
  const line = typed.trim();
  const words: string[] = [];
  for (TYPED_WORD.lastIndex = 0; TYPED_WORD.lastIndex < line.length;) {
    const match = TYPED_WORD.exec(line);
    if (match === null) throw new ProtocolError("ERR Protocol error: unbalanced quotes in request");
    const [, plain = "", double = "", single = ""] = match;
    words.push(plain + double.replaceAll(TYPED_ESCAPE, escaped) + single.replaceAll("\\'", "'"));
  }
  return words;
}

function escaped(_: string, code: string): string {
  if (code.length > 1) return String.fromCharCode(Number.parseInt(code.slice(1), 16));
  return CONTROLS.get(code) ?? code;
}

export function writeResp(writer: ByteWriter, reply: RespReply, version: RespVersion): void {
  if (typeof reply === "string") return writeText(writer, reply);
  if (reply === OK) return writeLine(writer, "+OK");
  if (reply === CUT_LIST) return writeLine(writer, "*1");
  if (reply === NO_LIST) return writeLine(writer, version === 2 ? "*-1" : "_");
  if (reply === null) return writeLine(writer, version === 2 ? "$-1" : "_");
  if (typeof reply === "number" || typeof reply === "bigint") return writeLine(writer, `:${reply}`);
  if (reply instanceof Status) return writeLine(writer, `+${oneLine(reply.text)}`);
  if (reply instanceof Failure) return writeLine(writer, `-${oneLine(reply.text)}`);
  if (reply instanceof Score) {
    const text = scoreText(reply.value);
    return version === 2 ? writeText(writer, text) : writeLine(writer, `,${text}`);
  }
  if (reply instanceof Pushes) return writePushes(writer, reply, version);
  for (const item of writeListHead(writer, reply, version)) writeResp(writer, item, version);
}

type RespList = Pairs | Rows | Members | readonly RespReply[];

function isList(reply: RespReply): reply is RespList {
  return (
    Array.isArray(reply) ||
    reply instanceof Pairs ||
    reply instanceof Rows ||
    reply instanceof Members
  );
}

/** Writes one reply in pieces, so that a long list is never held a second time as bytes. */
export class ReplyWriter {
  /** The lists that are begun, the innermost last. */
  readonly #open: { readonly items: readonly RespReply[]; at: number }[] = [];

  /**
   * Writes until `writer` has more than `bytesMax`. Called again with the same reply, it goes on where it stopped.
   *
   * @returns whether the reply is complete
   */
  write(writer: ByteWriter, reply: RespReply, version: RespVersion, bytesMax: number): boolean {
    if (this.#open.length === 0) this.#begin(writer, reply, version);
    while (this.#open.length > 0) {
      const list = this.#open.at(-1)!;
      if (list.at === list.items.length) this.#open.pop();
      else if (writer.length > bytesMax) return false;
      else this.#begin(writer, list.items[list.at++]!, version);
    }
    return true;
  }

  #begin(writer: ByteWriter, reply: RespReply, version: RespVersion): void {
    if (isList(reply)) this.#open.push({ items: writeListHead(writer, reply, version), at: 0 });
    else writeResp(writer, reply, version);
  }
}

/** @returns the items that have to follow */
function writeListHead(
  writer: ByteWriter,
  reply: RespList,
  version: RespVersion,
): readonly RespReply[] {
  const items = itemsOf(reply, version);
  if (version === 3 && reply instanceof Pairs) writeLine(writer, `%${items.length / 2}`);
  else writeLine(writer, `${version === 3 && reply instanceof Members ? "~" : "*"}${items.length}`);
  return items;
}

function writePushes(writer: ByteWriter, { frames }: Pushes, version: RespVersion): void {
  for (const frame of frames) {
    writeLine(writer, `${version === 3 ? ">" : "*"}${frame.length}`);
    for (const item of frame) writeResp(writer, item, version);
  }
}

function itemsOf(reply: RespList, version: RespVersion): readonly RespReply[] {
  if (reply instanceof Rows) return version === 3 ? reply.rows : flatItems(reply);
  return reply instanceof Pairs || reply instanceof Members ? reply.items : reply;
}

/** A line break would begin another reply. */
function oneLine(text: string): string {
  return text.replaceAll(/[\r\n]/g, " ");
}

function writeLine(writer: ByteWriter, line: string): void {
  writer.reserve(line.length + 2);
  writer.length = putLine(writer.buffer, writer.length, line);
}

/** @returns the offset after the line */
function putLine(buffer: Uint8Array, at: number, line: string): number {
  const end = at + line.length;
  writeByteText(buffer, at, line);
  buffer[end] = RETURN;
  buffer[end + 1] = NEWLINE;
  return end + 2;
}

/** Of the short texts, of which a list may have very many. */
const TEXT_HEADS = Array.from({ length: 256 }, (_, length) => `$${length}`);

function writeText(writer: ByteWriter, text: string): void {
  const head = TEXT_HEADS[text.length] ?? `$${text.length}`;
  writer.reserve(head.length + text.length + 4);
  const { buffer } = writer;
  writer.length = putLine(buffer, putLine(buffer, writer.length, head), text);
}
