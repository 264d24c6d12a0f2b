/** The id and the name of a connection, and the command `CLIENT`, which reads and sets them. */
import { CommandError, OK, type Reply } from "../reply.ts";
import { SYNTAX_ERROR, type Words } from "../words.ts";

/** These subcommands are accepted with such a first argument, and have no effect. */
const WITHOUT_EFFECT: Readonly<Record<string, readonly string[]>> = {
  SETINFO: ["LIB-NAME", "LIB-VER"],
  "NO-EVICT": ["ON", "OFF"],
  "NO-TOUCH": ["ON", "OFF"],
};
export const NAME_BYTES_MAX = 1024;
const WORD_COUNTS: Readonly<Record<string, number>> = {
  ID: 1,
  GETNAME: 1,
  SETNAME: 2,
  SETINFO: 3,
  "NO-EVICT": 2,
  "NO-TOUCH": 2,
};

export class ClientIdentity {
  static #lastId = 0;
  /** No other connection of this process has had it. */
  readonly id = ++ClientIdentity.#lastId;
  /** Empty for none. */
  name = "";
  /** It has sent `HELLO` or `CLIENT SETINFO`. */
  hasHandshake = false;
  /** From its last `MULTI` on, it has sent each command alone, and only after the reply to the one before. */
  awaitsEachReply = false;

  /** @param isAlone no earlier command is unanswered, and no later one has begun to arrive */
  noteCommand(name: string, isAlone: boolean): void {
    this.awaitsEachReply = isAlone && (this.awaitsEachReply || name === "MULTI");
  }

  /**
   * phpredis cannot read a failed `EXEC`: version 5 hangs, version 6 reports a conflict, and in a pipeline both report
   * success. It sends no handshake, and writes commands in capitals, as redigo, node-redis 4.6, redis-py 4 and
   * redis-rb 5 do too. Older versions of ioredis write lower case.
   */
  mayBePhpredis(commandName: string): boolean {
    return !this.hasHandshake && commandName === commandName.toUpperCase();
  }

  run(words: Words): Reply {
    const subcommand = words.upper(0);
    this.hasHandshake ||= subcommand === "SETINFO";
    if (!Object.hasOwn(WORD_COUNTS, subcommand))
      throw new CommandError(
        `ERR unknown subcommand '${words.length === 0 ? "" : words.text(0).slice(0, 64)}': ` +
          "hutch keeps no list of clients; see /metrics",
      );
    if (words.length !== WORD_COUNTS[subcommand])
      throw new CommandError(
        `ERR wrong number of arguments for 'client|${subcommand.toLowerCase()}' command`,
      );
    if (subcommand === "ID") return this.id;
    if (subcommand === "GETNAME") return this.name || null;
    if (subcommand === "SETNAME") this.rename(words.text(1));
    else if (!WITHOUT_EFFECT[subcommand]!.includes(words.upper(1)))
      throw new CommandError(SYNTAX_ERROR);
    return OK;
  }

  /** A name is kept for the life of the connection, so it is cut, and copied out of its command. */
  rename(name: string): void {
    this.name = Buffer.from(name.slice(0, NAME_BYTES_MAX), "latin1").toString("latin1");
  }
}
