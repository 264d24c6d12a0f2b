/** Commands about the server as such, which clients send when they connect. */
import { VERSION } from "../../base/version.ts";
import { CommandError, OK, Pairs, type Reply } from "../reply.ts";
import type { Words } from "../words.ts";

/** The Redis version whose commands hutch implements. Clients use it to decide what they may send. */
export const REDIS_VERSION = "7.0.15";
const INFO = [
  "# Server",
  `redis_version:${REDIS_VERSION}`,
  "redis_mode:standalone",
  `hutch_version:${VERSION}`,
  "# Persistence",
  "loading:0",
  "# Replication",
  "role:master",
  "",
].join("\r\n");

const CLIENT_REPLIES: ReadonlyMap<string, Reply> = new Map<string, Reply>([
  ["ID", 1],
  ["GETNAME", null],
  ["SETNAME", OK],
  ["SETINFO", OK],
  ["NO-EVICT", OK],
  ["NO-TOUCH", OK],
]);

function client(words: Words): Reply {
  const reply = CLIENT_REPLIES.get(words.upper(0));
  if (reply !== undefined) return reply;
  throw new CommandError(
    `ERR unknown subcommand '${words.length === 0 ? "" : words.text(0).slice(0, 64)}': ` +
      "hutch keeps no list of clients; see /metrics",
  );
}

function config(words: Words): Reply {
  if (words.upper(0) === "GET") return new Pairs(words.from(1).flatMap((key) => [key, ""]));
  throw new CommandError(
    "ERR Cannot run CONFIG, except CONFIG GET; use the settings of hutch serve, or the properties of the bucket",
  );
}

export const SERVER_COMMANDS: Readonly<Record<string, (words: Words) => Reply>> = {
  INFO: () => INFO,
  COMMAND: (words) => (words.upper(0) === "COUNT" ? 0 : []),
  CONFIG: config,
  CLIENT: client,
  READONLY: () => OK,
  READWRITE: () => OK,
};
