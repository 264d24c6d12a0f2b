/**
 * Topic `held`: asks the replicas of a key about entries that are suspect on some node.
 *
 *   ask       -> the replica's knowledge of each entry, in order
 *   accept    -> only a version byte; an operator has ordered that the record be merged
 *
 *   knowledge   lists        the replica has all of these values
 *               lacks        at least one of them is unknown to it
 *               superseded   all are known, and at least one has been replaced or deleted
 */
import { type Actor, readActor, writeActor } from "../../../causality/actor.ts";
import type { Record } from "../../../causality/record.ts";
import { entryOf } from "../../../causality/siblings.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  answers,
  bytes,
  choice,
  flag,
  list,
  message,
  rest,
  struct,
  variants,
  varint,
} from "../../../base/encoding/message-table.ts";

const VERSION = 1;
/** The maximum in one request. The remaining entries of a larger state wait. */
const ENTRIES_MAX = 4096;
const COUNTERS_MAX = 65_536;

/** Frozen: the indexes are part of the wire format. Append only. */
const KNOWLEDGE = ["lists", "lacks", "superseded"] as const;
export type Knowledge = (typeof KNOWLEDGE)[number];

/** Node id 8, incarnation varint. */
const actor: Field<Actor> = { bytesMin: 9, write: writeActor, read: readActor };

/** Values of one actor. */
const ENTRY = struct({ actor, counters: list(varint, COUNTERS_MAX) });
export type AskedEntry = ValueOf<typeof ENTRY>;

const REQUEST = variants(
  {
    ask: [0, struct({ internalKey: bytes, entries: list(ENTRY, ENTRIES_MAX) })],
    accept: [1, struct({ internalKey: bytes, record: rest })],
  },
  "request",
);
export type HeldRequest = ValueOf<typeof REQUEST>;
export const HELD: Message<HeldRequest> = message(REQUEST, VERSION);
export const ACCEPTED: Message<object> = message(struct({}), VERSION);

const answerFields = (count: number) =>
  struct({
    /** The replica is serving, so an absent value on it is evidence. */
    isServing: flag,
    /** 0 if the node is not a replica, or is rebuilding its data. */
    ownedSince: varint,
    gcFloor: varint,
    /** One for each entry, in order. */
    knowledge: answers(choice(KNOWLEDGE, "knowledge"), count),
  });
export type HeldAnswer = ValueOf<ReturnType<typeof answerFields>>;
/** @param count the number of entries in the request */
export const heldAnswer = (count: number): Message<HeldAnswer> =>
  message(answerFields(count), VERSION);

/** The knowledge of `entry` on a replica that holds `record`. */
export function knowledgeOf(record: Record, { actor: by, counters }: AskedEntry): Knowledge {
  const own = entryOf(record, by);
  const known = own?.counterMax ?? 0;
  if (counters.some((counter) => counter > known)) return "lacks";
  const listed = new Set(own?.values.map(({ counter }) => counter));
  return counters.every((counter) => listed.has(counter)) ? "lists" : "superseded";
}
