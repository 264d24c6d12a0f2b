/**
 * Commands on their way to the node that mints their key, and what they make there of the key's value.
 *
 *   call      the key to write text | commands | other keys, as they were read before | traits
 *   commands  count varint, each: count varint, texts
 *   others    count varint, each: key text, value u8 (0 for none): content type text, expiry varint, bytes
 *   traits    of each other key with a value: u8 (0 for none), encoding text, metadata, form u8. Left out where none
 *             has any. An older node refuses a call with traits, and so cannot copy a value without them.
 *   outcome   u8 0, count u32, replies (`reply.ts`)   or   u8 1, the key that one of them wants to write instead
 *
 * There may be fewer replies than commands: the others were too much for one turn, and have not run.
 */
import { ByteReader, DecodeError } from "../base/byte-reader.ts";
import { ByteWriter } from "../base/byte-writer.ts";
import { TEXT_BYTES_MAX } from "../base/message-fields.ts";
import {
  bytes,
  choice,
  type Field,
  list,
  message,
  optional,
  struct,
  text,
  varint,
} from "../base/message-table.ts";
import { byteText, bytesOfText } from "./byte-text.ts";
import { type Reply, decodeReply, encodeReply } from "./reply.ts";
import { FORMS, Room, type RoomSetting, type Traits, WritesElsewhere } from "./room.ts";
import { repliesOfTurn } from "./run-words.ts";
import { type StoredEntry, entryOf, storedOf } from "./stored-entry.ts";

export interface Call {
  readonly key: string;
  readonly commands: readonly (readonly string[])[];
  readonly others: readonly OtherKey[];
}

export interface OtherKey {
  readonly key: string;
  readonly entry: StoredEntry | undefined;
}

/** What becomes of the key: it stays as it is, is deleted, or has a new value. */
export type Change = "none" | "deleted" | StoredEntry;

export interface CallOutcome {
  readonly change: Change;
  /** For `decodeOutcome`. */
  readonly result: Uint8Array;
}

export type Outcome = { readonly replies: readonly Reply[] } | { readonly elsewhere: string };

const REPLY = 0;
const ELSEWHERE = 1;

/** A byte text (`byte-text.ts`). */
const word: Field<string> = {
  bytesMin: 1,
  write: (writer, text) => writer.bytes(bytesOfText(text)),
  read: (reader) => byteText(reader.view()),
};
const shortText = text(TEXT_BYTES_MAX);
const entry = struct<Omit<StoredEntry, "traits" | "large">>({
  contentType: shortText,
  expiresAtMs: varint,
  bytes,
});

/** As many as there is room for: the message is as long as a value may be. */
const MANY = Infinity;
const pair: Field<readonly [string, string]> = {
  bytesMin: 2,
  write: (writer, texts) => texts.forEach((one) => shortText.write(writer, one)),
  read: (reader) => [shortText.read(reader), shortText.read(reader)],
};
const traits = optional(
  struct<Traits>({
    contentEncoding: shortText,
    meta: list(pair, MANY),
    form: choice(FORMS, "form"),
  }),
);
const bareCall = struct<Call>({
  key: word,
  commands: list(list(word, MANY), MANY),
  others: list(struct<OtherKey>({ key: word, entry: optional(entry) }), MANY),
});
const hasTraits = ({ entry }: OtherKey): boolean => entry?.traits !== undefined;

export const { encode: encodeCall, decode: decodeCall } = message<Call>({
  bytesMin: bareCall.bytesMin,
  write(writer, call) {
    bareCall.write(writer, call);
    if (!call.others.some(hasTraits)) return;
    for (const other of call.others) if (other.entry) traits.write(writer, other.entry.traits);
  },
  read(reader) {
    const call = bareCall.read(reader);
    if (reader.remaining === 0) return call;
    const others = call.others.map(({ key, entry }) => ({
      key,
      entry: entry && { ...entry, traits: traits.read(reader) },
    }));
    if (!others.some(hasTraits)) throw new DecodeError("Cannot read call: its traits are empty");
    return { ...call, others };
  },
});

/** Runs the call on the value that its key has at this moment. */
export function runCall(
  { key, commands, others }: Call,
  current: StoredEntry | undefined,
  setting: RoomSetting,
): CallOutcome {
  const entries = new Map(others.map((other) => [other.key, entryOf(other.entry)] as const));
  entries.set(key, entryOf(current));
  const room = new Room(entries, key, setting);
  const writer = new ByteWriter(64);
  try {
    writeReplies(writer, commands, room, key);
  } catch (thrown) {
    if (!(thrown instanceof WritesElsewhere)) throw thrown;
    writer.reset();
    writer.u8(ELSEWHERE);
    writer.bytes(bytesOfText(thrown.key));
    return { change: "none", result: writer.finish() };
  }
  return { change: changeOf(room, key), result: writer.finish() };
}

function writeReplies(
  writer: ByteWriter,
  commands: Call["commands"],
  room: Room,
  key: string,
): void {
  writer.u8(REPLY);
  const countAt = writer.length;
  writer.u32(0);
  let count = 0;
  for (const reply of repliesOfTurn(commands, room, key)) {
    encodeReply(writer, reply);
    count++;
  }
  writer.setU32(countAt, count);
}

function changeOf(room: Room, key: string): Change {
  if (!room.isChanged) return "none";
  const entry = room.entry(key);
  return entry === undefined ? "deleted" : storedOf(entry);
}

/** @throws DecodeError */
export function decodeOutcome(result: Uint8Array): Outcome {
  const reader = new ByteReader(result);
  const outcome =
    reader.u8() === REPLY
      ? { replies: readReplies(reader) }
      : { elsewhere: byteText(reader.view()) };
  reader.expectEnd();
  return outcome;
}

function readReplies(reader: ByteReader): Reply[] {
  const count = reader.u32();
  if (count === 0 || count > reader.remaining)
    throw new DecodeError(`Cannot read outcome of ${count} replies`);
  return Array.from({ length: count }, () => decodeReply(reader));
}
