/** Commands that apply to keys of every type. */
import { type Command, MANY, allWords, reads, writes } from "./command.ts";
import { CommandError, OK, type Reply, Status } from "../reply.ts";
import type { Entry, Room } from "../limits/room.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";

/** Implements `EXISTS`, and `TOUCH`, which does no more here. */
function countThere(room: Room, words: Words): number {
  return words.from(0).filter((key) => room.entry(key) !== undefined).length;
}

function removeAll(room: Room, words: Words): number {
  return words.from(0).filter((key) => room.remove(key)).length;
}

const NOT_COPIED = {
  crdt: "it holds a CRDT, which the new key would lose; use GET and SET for its JSON",
  siblings: "it has siblings, which the new key would lose; resolve them first",
};

export function expectCopyable({ traits }: Entry): void {
  const { form = "plain" } = traits ?? {};
  if (form !== "plain")
    throw new CommandError(`WRONGTYPE Cannot copy or rename the key: ${NOT_COPIED[form]}`);
}

/** `COPY source target [REPLACE]` */
function copy(room: Room, words: Words): number {
  if (words.length === 3 && words.upper(2) !== "REPLACE") throw new CommandError(SYNTAX_ERROR);
  const [source, target] = [words.text(0), words.text(1)];
  if (source === target) throw new CommandError("ERR source and destination objects are the same");
  const entry = room.entry(source);
  if (entry === undefined || (words.length === 2 && room.entry(target) !== undefined)) return 0;
  expectCopyable(entry);
  // Commands change collections in place. Only the target is writable, so the source is no `EditedList`.
  room.store(target, { ...entry, value: structuredClone(entry.value) });
  return 1;
}

function setAll(room: Room, words: Words): Reply {
  for (const [key, text] of words.pairsFrom(0)) room.put(key, { kind: "string", text }, 0);
  return OK;
}

export const KEY_COMMANDS: readonly Command[] = [
  { ...reads("EXISTS", 1, MANY, countThere), keys: allWords },
  { ...reads("TOUCH", 1, MANY, countThere), keys: allWords },
  reads("TYPE", 1, 1, (room, words) => new Status(room.entry(words.text(0))?.value.kind ?? "none")),
  { ...writes("DEL", 1, MANY, removeAll), keys: allWords },
  { ...writes("UNLINK", 1, MANY, removeAll), keys: allWords },
  { ...writes("COPY", 2, 3, copy), keys: (words) => [words.text(1), words.text(0)] },
  {
    ...writes("MSET", 2, MANY, setAll),
    pairsFrom: 0,
    keys: (words) => words.pairsFrom(0).map(([key]) => key),
  },
];
