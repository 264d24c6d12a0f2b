/**
 * Applies a call (`call-message.ts`) to the value of its key, on the key's coordinator.
 *
 *   outcome   u8 0, count u32, replies (`reply.ts`)   or   u8 1, the key that the first wants to write instead
 *             or   u8 2, count u32, replies, basis: for a call that has written, and has asked for it
 *   basis     time varint, seed text, whether the former value is known u8, that value u8 (0 for none)
 *
 * There may be fewer replies than commands: the others were too much for one turn, or write another key,
 * and have not run.
 */
import { ByteReader, DecodeError } from "../base/encoding/byte-reader.ts";
import { ByteWriter } from "../base/encoding/byte-writer.ts";
import { flag, optional, struct, varint } from "../base/encoding/message-table.ts";
import { expectRoomFor } from "../quorum/whole-value.ts";
import { byteText, bytesOfText } from "./byte-text.ts";
import { ASKS_FOR_BASIS, type Call, byteTextField, storedEntryField } from "./call-message.ts";
import { Abandoned, Meter } from "./limits/meter.ts";
import { Failure, type Reply, decodeReply, encodeReply } from "./reply.ts";
import { type Entry, Room, type RoomSetting, WritesElsewhere } from "./limits/room.ts";
import { repliesOfTurn } from "./run-words.ts";
import { type Excerpt, excerptFor, splicedEntry } from "./values/excerpt.ts";
import { type StoredEntry, entryOf, storedOf } from "./values/stored-entry.ts";
import type { TurnWork } from "./limits/turn-work.ts";
import { textLengthOf } from "./values/typed-value.ts";
import { decodedOnDemand, replyMemoryBytes } from "./limits/work.ts";

/** The effect on the key: it stays as it is, is deleted, or has a new value. */
export type Change = "none" | "deleted" | StoredEntry;

export interface CallOutcome {
  readonly change: Change;
  /** For `decodeOutcome`. */
  readonly result: Uint8Array;
}

/** What a call has run on besides its other keys, so that its sender can run it again (`other-keys.ts`). */
export interface Basis {
  readonly nowMs: number;
  readonly seed: string;
  /** False if the key held more than `BASIS_BYTES_MAX`. */
  readonly isKnown: boolean;
  readonly before: StoredEntry | undefined;
}

export type Outcome =
  { readonly replies: readonly Reply[]; readonly basis?: Basis } | { readonly elsewhere: string };

export const BASIS_BYTES_MAX = 64 * 1024;
const BASIS = struct<Basis>({
  nowMs: varint,
  seed: byteTextField,
  isKnown: flag,
  before: optional(storedEntryField),
});

const REPLY = 0;
const ELSEWHERE = 1;
const WRITTEN = 2;

/**
 * Runs the call on the value that its key has at this moment. Commands change collections in place, so where one is
 * abandoned or writes another key, those before it run again on a fresh value. It is the first of the next call then.
 */
export function runCall(
  call: Call,
  current: StoredEntry | undefined,
  setting: RoomSetting,
  turn?: TurnWork,
): CallOutcome {
  const { key, commands, others } = call;
  const meter = new Meter(setting.bytesMax, turn);
  const entries = entriesOf(others, meter);
  const excerpt = excerptFor(call, current);
  entries.set(key, excerpt?.entry ?? entryOf(current));
  const room = new Room(entries, key, setting, meter);
  const replies = new ReplyList();
  try {
    for (const reply of repliesOfTurn(commands, room)) {
      meter.expectMemoryFor(replyMemoryBytes(reply));
      replies.add(reply);
    }
  } catch (thrown) {
    if (!(thrown instanceof Abandoned || thrown instanceof WritesElsewhere)) throw thrown;
    if (replies.count > 0)
      return runCall(
        { ...call, commands: commands.slice(0, replies.count) },
        current,
        setting,
        turn,
      );
    if (thrown instanceof WritesElsewhere) return { change: "none", result: elsewhere(thrown.key) };
    replies.add(new Failure(thrown.message));
    return { change: "none", result: replies.finish() };
  } finally {
    turn?.add(meter.spent);
  }
  const hasBasis = room.isChanged && others.at(-1)?.key === ASKS_FOR_BASIS.key;
  const result = replies.finish(hasBasis ? basisOf(current, setting) : undefined);
  return { change: changeOf(room, key, setting, excerpt), result };
}

export function entriesOf(others: Call["others"], meter: Meter): Map<string, Entry | undefined> {
  return new Map(others.map(({ key, entry }) => [key, decodedOnDemand(entry, meter, entryOf)]));
}

function basisOf(current: StoredEntry | undefined, { nowMs, seed }: RoomSetting): Basis {
  const isKnown = current?.large === undefined && (current?.bytes.length ?? 0) <= BASIS_BYTES_MAX;
  const before = isKnown ? current : undefined;
  return { nowMs: Math.floor(nowMs), seed: String(seed), isKnown, before };
}

/** Encodes each reply at once: the next command may change the collection that it shows. */
class ReplyList {
  count = 0;
  readonly #writer = new ByteWriter(64);

  constructor() {
    this.#writer.u8(REPLY);
    this.#writer.u32(0);
  }

  add(reply: Reply): void {
    encodeReply(this.#writer, reply);
    this.#writer.setU32(1, ++this.count);
  }

  finish(basis?: Basis): Uint8Array {
    if (basis !== undefined) BASIS.write(this.#writer, basis);
    const result = this.#writer.finish();
    if (basis !== undefined) result[0] = WRITTEN;
    return result;
  }
}

function elsewhere(key: string): Uint8Array {
  const writer = new ByteWriter(key.length + 8);
  writer.u8(ELSEWHERE);
  writer.bytes(bytesOfText(key));
  return writer.finish();
}

function changeOf(
  room: Room,
  key: string,
  { bytesMax }: RoomSetting,
  excerpt: Excerpt | undefined,
): Change {
  if (!room.isChanged) return "none";
  const entry = room.finalEntry(key);
  if (entry === undefined) return "deleted";
  const spliced = excerpt && splicedEntry(key, excerpt, entry);
  if (spliced !== undefined) return spliced;
  // A script can put one long string into a list many times, and encoding would copy each.
  const length = entry.value.kind === "string" ? 0 : textLengthOf(entry.value);
  expectRoomFor(length, { valueBytesMax: bytesMax }, ", and a list, hash or set is one value");
  return storedOf(entry);
}

/** @throws DecodeError */
export function decodeOutcome(result: Uint8Array): Outcome {
  const reader = new ByteReader(result);
  const outcome = readOutcome(reader);
  reader.expectEnd();
  return outcome;
}

function readOutcome(reader: ByteReader): Outcome {
  const kind = reader.u8();
  if (kind === REPLY) return { replies: readReplies(reader) };
  if (kind === WRITTEN) return { replies: readReplies(reader), basis: BASIS.read(reader) };
  return { elsewhere: byteText(reader.view()) };
}

function readReplies(reader: ByteReader): Reply[] {
  const count = reader.u32();
  if (count === 0 || count > reader.remaining)
    throw new DecodeError(`Cannot read outcome of ${count} replies`);
  return Array.from({ length: count }, () => decodeReply(reader));
}
