/** Commands about the server as such, which clients send when they connect. */
import { VERSION } from "../../base/version.ts";
import { matcherOf } from "../glob.ts";
import { CommandError, OK, Pairs, type Reply } from "../reply.ts";
import type { Words } from "../words.ts";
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
  if (words.upper(0) === "GET") return new Pairs([...new Map(words.from(1).map(pairOf))].flat());
  throw new CommandError(
    "ERR Cannot run CONFIG, except CONFIG GET; use the settings of hutch serve, or the properties of the bucket",
  );
}

export const SERVER_COMMANDS: Readonly<
  Record<string, (words: Words, databases: Databases) => Reply>
> = {
  INFO: info,
  COMMAND: (words) => (words.upper(0) === "COUNT" ? 0 : []),
  CONFIG: config,
  READONLY: () => OK,
  READWRITE: () => OK,
};
