/** `redis.*` */
import { Abandoned } from "../limits/meter.ts";
import { CommandError, Failure, Refused, type Reply, scoreText, timeReply } from "../reply.ts";
import { Members, shaped } from "../connection/resp-shapes.ts";
import { sha1Hex } from "../sha1.ts";
import { type Arguments, type Member, library } from "./arguments.ts";
import { ERROR_WORK } from "./base-library.ts";
import { luaOf } from "./replies.ts";
import { ENTRY_WORK, LuaError, LuaTable, type LuaValue, TABLE_WORK } from "./values.ts";

/** No command has a longer name. */
const NAME_LENGTH_MAX = 64;
const HASH_WORK = 100;

/** The reply of the command; its error is a reply, too. */
function call({ all, run }: Arguments): Reply | Members {
  const words = all.map(wordOf);
  if (words.length === 0)
    throw new LuaError("Please specify at least one argument for this redis lib call");
  const name = words[0]!.slice(0, NAME_LENGTH_MAX).toUpperCase();
  run.meter.pay(16 + 4 * words.length);
  if (name === "TIME") return timeReply(run.host.nowMs);
  try {
    const reply = run.host.call(words.with(0, name));
    const shape = shaped(name, words.length, reply);
    return shape instanceof Members ? shape : reply;
  } catch (thrown) {
    if (!(thrown instanceof CommandError) || thrown instanceof Abandoned) throw thrown;
    run.meter.pay(ERROR_WORK);
    if (thrown instanceof Refused) run.wasRefused = true;
    return new Failure(thrown.message);
  }
}

/** Keeps all digits of a number, unlike a script's own conversion to a string. */
function wordOf(value: LuaValue): string {
  if (typeof value === "string") return value;
  if (typeof value === "number") return scoreText(value);
  throw new LuaError("Lua redis lib command arguments must be strings or integers");
}

/** The first word of an error is its code, unless it is the only word. */
function withCode(given: string): string {
  const text = given.replace(/^-/, "");
  return text.includes(" ") ? text : `ERR ${text}`;
}

function replyTable(name: "err" | "ok"): Member {
  return (args) => {
    args.meter.pay(TABLE_WORK + ENTRY_WORK);
    return [LuaTable.of(name, name === "err" ? withCode(args.text(0)) : args.text(0))];
  };
}

export const REDIS_LIBRARY = library(
  {
    call: (args) => {
      const reply = call(args);
      if (reply instanceof Failure) throw new LuaError(luaOf(reply, args.run));
      return [luaOf(reply, args.run)];
    },
    pcall: (args) => [luaOf(call(args), args.run)],
    error_reply: replyTable("err"),
    status_reply: replyTable("ok"),
    sha1hex: (args) => {
      args.meter.pay(HASH_WORK + args.unreadText(0).length / 8);
      return [sha1Hex(args.text(0))];
    },
    setresp: (args) => {
      const version = args.number(0);
      if (version !== 2 && version !== 3) throw new LuaError("ERR RESP version must be 2 or 3.");
      args.run.protocol = version;
      return [];
    },
    log: () => [],
    replicate_commands: () => [true],
    set_repl: () => [],
  },
  {
    ...{ LOG_DEBUG: 0, LOG_VERBOSE: 1, LOG_NOTICE: 2, LOG_WARNING: 3 },
    ...{ REPL_NONE: 0, REPL_AOF: 1, REPL_SLAVE: 2, REPL_REPLICA: 2, REPL_ALL: 3 },
  },
);
