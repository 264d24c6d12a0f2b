/**
 * The reply of a command, before it is written for a client: as RESP on a socket, as JSON over
 * HTTP. Between nodes:
 *
 *   reply    kind u8 | nothing, a text as bytes, a count varint and so many replies
 *
 * Texts are byte texts (`byte-text.ts`).
 */
import { type ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../base/encoding/byte-writer.ts";
import { readCount } from "../base/encoding/message-fields.ts";
import { appendByteText, byteText } from "./byte-text.ts";

export type Reply =
  null | number | bigint | string | Status | Failure | Score | Pairs | Rows | readonly Reply[];

/** A word of the server, such as OK, as opposed to a stored string. */
export class Status {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** An error reply. It begins with a code in capitals, which clients match on. */
export class Failure {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A number with a fraction: text for older clients, a number of its own for newer ones. */
export class Score {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }
}

/** A map: name, value, name, value; older clients get it as a list. */
export class Pairs {
  readonly items: readonly Reply[];

  constructor(items: readonly Reply[]) {
    this.items = items;
  }
}

/**
 * Members with their scores, fields with their values: a list of lists, which older clients get as
 * one flat list.
 */
export class Rows {
  readonly rows: readonly (readonly Reply[])[];

  constructor(rows: readonly (readonly Reply[])[]) {
    this.rows = rows;
  }
}

/** Ends a command; its client gets a `Failure`. */
export class CommandError extends Error {
  override readonly name: string = "CommandError";
}

/** The refusal of a write of several keys (`cross-slot.ts`). */
export class CrossSlot extends CommandError {
  readonly bucket: string;
  /** The names of the refused commands, in capitals. */
  readonly commands: readonly string[];

  constructor(reason: string, bucket: string, commands: readonly string[]) {
    super(`CROSSSLOT Cannot run ${reason}`);
    this.bucket = bucket;
    this.commands = commands;
  }
}

/** hutch does not do what Redis would. A script that ends with this error stores nothing. */
export class Refused extends CommandError {}

/** As older clients get it. */
export function flatItems(reply: Pairs | Rows | readonly Reply[]): readonly Reply[] {
  if (reply instanceof Pairs) return reply.items;
  if (!(reply instanceof Rows)) return reply;
  const items: Reply[] = [];
  for (const row of reply.rows) for (const item of row) items.push(item);
  return items;
}

export const OK = new Status("OK");

/** The reply of `TIME`: seconds, and the remaining microseconds. */
export function timeReply(wallMs: number): Reply {
  return [String(Math.floor(wallMs / 1000)), String(Math.floor(wallMs % 1000) * 1000)];
}

/** As Redis writes it: the shortest text that reads as the same number. */
export function scoreText(value: number): string {
  if (value === Infinity) return "inf";
  return value === -Infinity ? "-inf" : String(value);
}

/** No two parts can take the same digits, so the match is linear in the length. */
const NUMBER = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?$/;
const INFINITY = /^[+-]?inf(?:inity)?$/i;

export function scoreOf(text: string): number | undefined {
  if (NUMBER.test(text)) return Number(text);
  if (!INFINITY.test(text)) return undefined;
  return text.startsWith("-") ? -Infinity : Infinity;
}

/**
 * The limit for replies that are sent together. A short command can request the same long string
 * many times.
 */
export const REPLY_BYTES_MAX = 64 * 1024 * 1024;

/** The remaining byte budget of replies that are sent together. */
export class ReplyRoom {
  #left = REPLY_BYTES_MAX;

  /** @throws CommandError */
  take(reply: Reply): Reply {
    const bytes = textBytesOf(reply);
    if (bytes > this.#left)
      throw new CommandError(
        `ERR Cannot reply with more than ${REPLY_BYTES_MAX} bytes; request less at once`,
      );
    this.#left -= bytes;
    return reply;
  }
}

/** @throws CommandError */
export function expectShort(reply: Reply): Reply {
  return new ReplyRoom().take(reply);
}

export function textBytesOf(reply: Reply): number {
  if (typeof reply === "string") return reply.length;
  const items = reply instanceof Pairs ? reply.items : reply instanceof Rows ? reply.rows : reply;
  let bytes = 0;
  if (Array.isArray(items)) for (const item of items) bytes += textBytesOf(item);
  return bytes;
}

type Read = (reader: ByteReader, depth: number) => Reply;

/**
 * The kinds of reply, and how each is read. Their positions are part of the peer protocol and must
 * not change.
 */
const KINDS = {
  null: () => null,
  integer: (reader) => integerOf(readText(reader)),
  text: readText,
  status: (reader) => new Status(readText(reader)),
  failure: (reader) => new Failure(readText(reader)),
  score: readScore,
  pairs: (reader, depth) => new Pairs(readItems(reader, depth)),
  list: readItems,
  rows: (reader, depth) =>
    new Rows(readItems(reader, depth).map((row) => (Array.isArray(row) ? row : [row]))),
} satisfies Record<string, Read>;
const NAMES = Object.keys(KINDS);
const READS: readonly Read[] = Object.values(KINDS);
/** Deeper than any command nests; scripts are held to it. */
export const REPLY_DEPTH_MAX = 32;

export function encodeReply(writer: ByteWriter, reply: Reply): void {
  if (reply === null) writer.u8(NAMES.indexOf("null"));
  else if (typeof reply === "string") encodeText(writer, "text", reply);
  else if (typeof reply !== "object") encodeText(writer, "integer", String(reply));
  else if (reply instanceof Status) encodeText(writer, "status", reply.text);
  else if (reply instanceof Failure) encodeText(writer, "failure", reply.text);
  else if (reply instanceof Score) encodeText(writer, "score", scoreText(reply.value));
  else if (reply instanceof Pairs) encodeItems(writer, "pairs", reply.items);
  else if (reply instanceof Rows) encodeItems(writer, "rows", reply.rows);
  else encodeItems(writer, "list", reply);
}

function encodeText(writer: ByteWriter, kind: keyof typeof KINDS, text: string): void {
  writer.u8(NAMES.indexOf(kind));
  writer.varint(text.length);
  appendByteText(writer, text);
}

function encodeItems(writer: ByteWriter, kind: keyof typeof KINDS, items: readonly Reply[]): void {
  writer.u8(NAMES.indexOf(kind));
  writer.varint(items.length);
  for (const item of items) encodeReply(writer, item);
}

export function decodeReply(reader: ByteReader, depth = 0): Reply {
  if (depth > REPLY_DEPTH_MAX) throw new DecodeError("Cannot read reply: it is nested too deeply");
  const read = READS[reader.u8()];
  if (read === undefined) throw new DecodeError("Cannot read reply: its kind is none");
  return read(reader, depth);
}

function readText(reader: ByteReader): string {
  return byteText(reader.view());
}

function readScore(reader: ByteReader): Score {
  const value = scoreOf(readText(reader));
  if (value === undefined) throw new DecodeError("Cannot read reply: its score is no number");
  return new Score(value);
}

function readItems(reader: ByteReader, depth: number): Reply[] {
  const count = readCount(reader, Infinity, 1);
  return Array.from({ length: count }, () => decodeReply(reader, depth + 1));
}

function integerOf(text: string): number | bigint {
  if (!/^-?\d{1,20}$/.test(text))
    throw new DecodeError(`Cannot read reply: "${text}" is no integer`);
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : BigInt(text);
}
