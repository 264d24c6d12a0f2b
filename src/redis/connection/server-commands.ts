/** Commands about the server as such, which clients send when they connect. */
import { VERSION } from "../../base/version.ts";
import { MANY } from "../commands/command.ts";
import { expectWords } from "../commands/command-table.ts";
import { matcherOf } from "../glob.ts";
import { CommandError, OK, Pairs, type Reply } from "../reply.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";
import type { Databases } from "./databases.ts";

/** The Redis version whose commands hutch implements. Clients use it to decide what they may send. */
export const REDIS_VERSION = "7.0.15";
const SECTIONS: Readonly<Record<string, (databases: Databases) => readonly string[]>> = {
  Server: () => [
    `redis_version:${REDIS_VERSION}`,
    "redis_mode:standalone",
    `hutch_version:${VERSION}`,
  ],
  Memory: ({ memoryBytes }) => [`used_memory:${memoryBytes}`],
  Persistence: () => ["loading:0"],
  Replication: () => ["role:master"],
  Keyspace: (databases) => databases.keyspaceLines(),
};
const ALL_SECTIONS = /^(?:all|default|everything)$/i;

/** @param names the arguments of `INFO` */
export function hasSection(names: readonly string[], title: string): boolean {
  const isIt = (name: string): boolean =>
    ALL_SECTIONS.test(name) || name.toLowerCase() === title.toLowerCase();
  return names.length === 0 || names.some(isIt);
}

function info(words: Words, databases: Databases): Reply {
  return Object.entries(SECTIONS)
    .filter(([title]) => hasSection(words.from(0), title))
    .flatMap(([title, linesOf]) => [`# ${title}`, ...linesOf(databases)])
    .map((line) => `${line}\r\n`)
    .join("");
}

/** A longer pattern is not matched, which bounds the work. */
const PATTERN_LENGTH_MAX = 64;

/** Every parameter but `databases` is empty. */
function config(words: Words, { count }: Databases): Reply {
  const pairOf = (pattern: string): [string, string] =>
    pattern.length <= PATTERN_LENGTH_MAX && matcherOf(pattern.toLowerCase())("databases")
      ? ["databases", String(count)]
      : [pattern, ""];
  if (words.upper(0) !== "GET")
    throw new CommandError(
      "ERR Cannot run CONFIG, except CONFIG GET; use the settings of hutch serve, or the properties of the bucket",
    );
  expectWords("config|get", words.length - 1, [1, MANY]);
  return new Pairs([...new Map(words.from(1).map(pairOf))].flat());
}

const COMMAND_SUBCOMMANDS = "COUNT DOCS GETKEYS GETKEYSANDFLAGS HELP INFO LIST".split(" ");

/** hutch describes no command, so every list is empty. */
function command(words: Words): Reply {
  if (words.length === 0) return [];
  const subcommand = words.upper(0);
  if (!COMMAND_SUBCOMMANDS.includes(subcommand))
    throw new CommandError(`ERR unknown subcommand '${words.text(0).slice(0, 64)}'`);
  if (subcommand === "COUNT") {
    expectWords("command|count", words.length - 1, [0, 0]);
    return 0;
  }
  const isFiltered = words.length === 4 && words.upper(1) === "FILTERBY";
  if (subcommand === "LIST" && words.length > 1 && !isFiltered)
    throw new CommandError(SYNTAX_ERROR);
  return [];
}

export const SERVER_COMMANDS: Readonly<
  Record<string, (words: Words, databases: Databases) => Reply>
> = {
  INFO: info,
  COMMAND: command,
  CONFIG: config,
  READONLY: () => OK,
  READWRITE: () => OK,
};
