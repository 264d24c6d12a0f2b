/** All commands that run on the values of keys, by their names; scripts call them, too. */
import type { Command } from "./command.ts";
import { EXPIRY_COMMANDS } from "./expiry.ts";
import { HASH_COMMANDS } from "./hash-commands.ts";
import { KEY_COMMANDS } from "./key-commands.ts";
import { LIST_COMMANDS } from "./list-commands.ts";
import { refusalOf } from "./refused-commands.ts";
import { CommandError, type Reply, expectShort } from "../reply.ts";
import type { Room } from "../limits/room.ts";
import { SET_COMMANDS } from "./set-commands.ts";
import { SORTED_SET_COMMANDS } from "./sorted-set-commands.ts";
import { SORTED_SET_UNIONS } from "./sorted-set-unions.ts";
import { STRING_COMMANDS } from "./string-commands.ts";
import { Words } from "../words.ts";

const COMMANDS = new Map<string, Command>(
  [
    STRING_COMMANDS,
    KEY_COMMANDS,
    EXPIRY_COMMANDS,
    HASH_COMMANDS,
    LIST_COMMANDS,
    SET_COMMANDS,
    SORTED_SET_COMMANDS,
    SORTED_SET_UNIONS,
  ].flatMap((commands) => commands.map((command) => [command.name, command] as const)),
);

/** A command with its arguments. @throws CommandError where their number is wrong */
export interface Parsed {
  readonly command: Command;
  readonly words: Words;
}

/** @param name in capitals */
export function isWriting(name: string): boolean {
  return COMMANDS.get(name)?.isWrite === true;
}

/** @param name in capitals */
export function isReading(name: string): boolean {
  return COMMANDS.get(name)?.isWrite === false;
}

/** Clients spell names in one of these two ways. */
const SPELLINGS = new Map(
  [...COMMANDS].flatMap(([name, command]) =>
    [name, name.toLowerCase()].map((spelling) => [spelling, command] as const),
  ),
);

/** @param name in any case */
export function commandNamed(name: string): Command | undefined {
  return SPELLINGS.get(name) ?? COMMANDS.get(name.toUpperCase());
}

/** `undefined` for a name that is not in the table. */
export function parseCommand(given: readonly string[]): Parsed | undefined {
  const name = given[0] ?? "";
  const command = commandNamed(name);
  if (command === undefined) return undefined;
  expectWords(name, given.length - 1, command.words, command.pairsFrom);
  return { command, words: new Words(given.slice(1)) };
}

/** @throws CommandError with the reason where the table has no such name */
export function knownCommand(given: readonly string[]): Parsed {
  const parsed = parseCommand(given);
  if (parsed === undefined) throw new CommandError(refusalOf(given[0] ?? ""));
  return parsed;
}

export function expectWords(
  name: string,
  count: number,
  [least, most]: readonly [number, number],
  pairsFrom = count,
): void {
  if (count >= least && count <= most && (count - pairsFrom) % 2 === 0) return;
  throw new CommandError(`ERR wrong number of arguments for '${name.toLowerCase()}' command`);
}

export function keysOf({ command, words }: Parsed): readonly string[] {
  return command.keys === undefined ? [words.text(0)] : command.keys(words);
}

export function run({ command, words }: Parsed, room: Room): Reply {
  if (command.isWrite) room.expectWrites(words.text(0));
  return expectShort(command.run(room, words));
}
