/**
 * `EVAL`: a script sees its keys and arguments, and calls commands through its host.
 *
 * A script that ends with an error of its own keeps what it has written, as in Redis. A script that hutch ends, at a
 * limit or by refusing what Redis would do, throws `Abandoned` and stores nothing.
 */
import { isWriting } from "../commands/command-table.ts";
import { Abandoned } from "../limits/meter.ts";
import { CommandError, type Reply } from "../reply.ts";
import { ERROR_WORK } from "./base-library.ts";
import { compile } from "./compile.ts";
import { stackOverflow } from "./operators.ts";
import { messageOf, replyOf } from "./replies.ts";
import { ScriptRun } from "./script-run.ts";
import { type Host, LuaError, type LuaValue, type Run } from "./values.ts";
import { replyMemoryBytes } from "../limits/work.ts";

type Compiled = (run: Run) => readonly LuaValue[];

/** Beyond either, the oldest script is compiled again on demand. Closures take much memory. */
const COMPILED_MAX = 256;
const COMPILED_LENGTH_MAX = 256 * 1024;
export const SCRIPT_LENGTH_MAX = 64 * 1024;
/** Units of work for a run, and for each byte of its source. The outcome must not depend on the cache, so all pay. */
const RUN_WORK = 200;
const SOURCE_WORK = 8;
const NO_WRITES = /^#!lua [^\n]*\bno-writes\b/;

const compiled = new Map<string, Compiled>();
let compiledLength = 0;

/** @throws CommandError for an invalid script */
export function compiledScript(source: string): Compiled {
  if (source.length > SCRIPT_LENGTH_MAX)
    throw new CommandError(`ERR Cannot run a script of more than ${SCRIPT_LENGTH_MAX} bytes`);
  const known = compiled.get(source);
  if (known !== undefined) return known;
  try {
    // A first line such as `#!lua flags=...` is no Lua.
    return keep(source, compile(source.replace(/^#!.*/, "")));
  } catch (thrown) {
    if (thrown instanceof RangeError)
      throw new CommandError("ERR Error compiling script: it is nested too deeply");
    if (!(thrown instanceof LuaError || thrown instanceof SyntaxError)) throw thrown;
    throw new CommandError(`ERR Error compiling script: ${thrown.message}`);
  }
}

function keep(source: string, script: Compiled): Compiled {
  compiled.set(source, script);
  compiledLength += source.length;
  for (const oldest of compiled.keys()) {
    if (compiled.size <= COMPILED_MAX && compiledLength <= COMPILED_LENGTH_MAX) break;
    compiled.delete(oldest);
    compiledLength -= oldest.length;
  }
  return script;
}

/** @throws CommandError, Abandoned */
export function runScript(
  source: string,
  keys: readonly string[],
  args: readonly string[],
  host: Host,
): Reply {
  const script = compiledScript(source);
  host.meter.pay(RUN_WORK + SOURCE_WORK * source.length);
  host.meter.watchMemory();
  const run = new ScriptRun(NO_WRITES.test(source) ? readOnly(host) : host, keys, args);
  try {
    const reply = replyOf(script(run)[0], run);
    host.meter.expectMemoryFor(replyMemoryBytes(reply));
    return reply;
  } catch (thrown) {
    if (thrown instanceof RangeError) throw stackOverflow();
    if (!(thrown instanceof LuaError)) throw thrown;
    const message = messageOf(thrown.value);
    host.meter.pay(ERROR_WORK + message.length);
    throw run.wasRefused
      ? new Abandoned(`${message}; nothing of the script is stored`)
      : new CommandError(message);
  }
}

function readOnly(host: Host): Host {
  const { meter, nowMs, chance } = host;
  const call = (words: readonly string[]): Reply => {
    if (!isWriting(words[0]!)) return host.call(words);
    throw new CommandError("ERR Write commands are not allowed from read-only scripts.");
  };
  return { meter, nowMs, chance, call };
}
