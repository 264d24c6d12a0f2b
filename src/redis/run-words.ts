/** Runs commands, scripts and atomic steps on the keys of a room. */
import { ANY_VERSION, STEP, type Step, TAKE, stepIn } from "./atomic-step.ts";
import { knownCommand, run } from "./command-table.ts";
import { countedKeys } from "./command.ts";
import { expectCopyable } from "./key-commands.ts";
import { runScript } from "./lua/script.ts";
import { CommandError, Failure, REPLY_BYTES_MAX, type Reply, textBytesOf } from "./reply.ts";
import type { Room } from "./room.ts";
import { takenText } from "./taken-entry.ts";
import { Words } from "./words.ts";
import { Abandoned, workOf } from "./work.ts";

/** What the commands of one turn may look through and answer, in members and characters; one always runs. */
const TURN_MEMBERS = 1024 * 1024;
/** What a script counts for besides: it may take a while whatever its key holds. */
const SCRIPT_MEMBERS = TURN_MEMBERS / 32;

/**
 * Runs the first of `commands` on `key`, as many as one turn of the loop takes. The next one may change the collection
 * that a reply shows, so a caller that keeps the reply copies it before.
 *
 * @throws Abandoned; the room may hold a part of that command's changes
 */
export function* repliesOfTurn(
  commands: readonly (readonly string[])[],
  room: Room,
  key: string,
): Generator<Reply, void> {
  let members = 0;
  for (const [at, words] of commands.entries()) {
    members += room.sizeOf([key]) + (words[0] === "EVAL" ? SCRIPT_MEMBERS : 0);
    if (at > 0 && (members > TURN_MEMBERS || room.isTurnOver)) return;
    const reply = runWords(words, room);
    members += textBytesOf(reply);
    yield reply;
  }
}

/** A mistake of the client's is a reply, and what a script had changed before it stays. @throws Abandoned */
export function runWords(given: readonly string[], room: Room): Reply {
  try {
    if (given[0] === STEP) return runStep(stepIn(given), room);
    if (given[0] === TAKE) return take(new Words(given.slice(1)), room);
    if (given[0] === "EVAL") return evaluateIn(new Words(given.slice(1)), room);
    const parsed = knownCommand(given);
    room.work += workOf(parsed, room);
    return run(parsed, room);
  } catch (thrown) {
    if (thrown instanceof CommandError && !(thrown instanceof Abandoned))
      return new Failure(thrown.message);
    throw thrown;
  }
}

/** About 40 ms. The command that passes it still runs, so a step may have one command of any cost. */
const STEP_WORK_MAX = 2_000_000;

/** The replies of its commands; null where the key has another version. @throws Abandoned */
export function runStep({ version, commands }: Step, room: Room): Reply {
  if (version !== ANY_VERSION && !room.hasVersion(version)) return null;
  const workMax = room.work + STEP_WORK_MAX;
  let bytes = 0;
  return commands.map((words) => {
    if (words[0] === STEP) throw new CommandError("ERR MULTI calls can not be nested");
    if (room.work > workMax) throw tooMuch("take too long");
    const reply = runWords(words, room);
    bytes += textBytesOf(reply);
    if (bytes > REPLY_BYTES_MAX) throw tooMuch(`answer with more than ${REPLY_BYTES_MAX} bytes`);
    return reply;
  });
}

function tooMuch(what: string): Abandoned {
  return new Abandoned(
    `ERR Cannot run the transaction: its commands on this key ${what}; the key is unchanged, want fewer at once`,
  );
}

/** Null where there is no key, 1 where it had the version, else what it held. */
function take(words: Words, room: Room): Reply {
  const key = words.text(0);
  const entry = room.entry(key);
  if (entry === undefined) return null;
  expectCopyable(entry);
  const reply = room.hasVersion(words.text(1)) ? 1 : takenText(entry);
  room.remove(key);
  return reply;
}

/** @param words of `EVAL`, without its name */
export function evaluateIn(words: Words, room: Room): Reply {
  const keys = scriptKeysOf(words);
  return runScript(words.text(0), keys, words.from(2 + keys.length), room);
}

/** `script count key [key ...] argument [argument ...]` */
export function scriptKeysOf(words: Words): readonly string[] {
  const count = words.integer(1);
  if (count < 0) throw new CommandError("ERR Number of keys can't be negative");
  if (count > words.length - 2)
    throw new CommandError("ERR Number of keys can't be greater than number of args");
  return count === 0 ? [] : countedKeys(words, 1);
}
