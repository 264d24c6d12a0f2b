/** Runs commands, scripts and atomic steps on the keys of a `Room`. */
import { ANY_VERSION, STEP, type Step, TAKE, stepIn } from "./atomic-step.ts";
import { knownCommand, parseCommand } from "./commands/command-table.ts";
import { countedKeys } from "./commands/command.ts";
import { expectCopyable } from "./commands/key-commands.ts";
import { runScript } from "./lua/script.ts";
import { Abandoned } from "./limits/meter.ts";
import { refusalInScript, refusalOf } from "./commands/refused-commands.ts";
import { CommandError, Failure, Refused, type Reply } from "./reply.ts";
import type { Room } from "./limits/room.ts";
import { takenText } from "./values/taken-entry.ts";
import { Words } from "./words.ts";
import { runForClient, runPaid } from "./limits/work.ts";

/** Units of work for an exception. */
const FAILURE_WORK = 200;

/**
 * Runs the first of `commands`, as many as one turn of the loop takes. The next one may change the
 * collection that a reply shows, so a caller that keeps the reply copies it before.
 *
 * @throws Abandoned; the `Room` may hold a part of that command's changes
 */
export function* repliesOfTurn(
  commands: readonly (readonly string[])[],
  room: Room,
): Generator<Reply, void> {
  for (const [at, words] of commands.entries()) {
    if (at > 0 && room.isTurnOver) return;
    yield runWords(words, room);
  }
}

/** A mistake of the client's is a reply, and a script's earlier changes stay. @throws Abandoned */
export function runWords(given: readonly string[], room: Room): Reply {
  try {
    if (given[0] === STEP) return runStep(stepIn(given), room);
    if (given[0] === TAKE) return take(new Words(given.slice(1)), room);
    if (given[0] === "EVAL") return evaluateIn(new Words(given.slice(1)), room);
    return runForClient(knownCommand(given), room);
  } catch (thrown) {
    if (!(thrown instanceof CommandError) || thrown instanceof Abandoned) throw thrown;
    room.meter.pay(FAILURE_WORK);
    return new Failure(thrown.message);
  }
}

/** The replies of its commands; null where the key has another version. @throws Abandoned */
export function runStep({ version, commands }: Step, room: Room): Reply {
  if (version !== ANY_VERSION && !room.hasVersion(version)) return null;
  return commands.map((words) => {
    if (words[0] === STEP) throw new CommandError("ERR MULTI calls can not be nested");
    return runWords(words, room);
  });
}

/** Null where there is no key, 1 where it had the version, else what it held. */
function take(words: Words, room: Room): Reply {
  const key = words.text(0);
  const entry = room.finalEntry(key);
  if (entry === undefined) return null;
  expectCopyable(entry);
  const reply = room.hasVersion(words.text(1)) ? 1 : takenText(entry);
  room.remove(key);
  return reply;
}

/** @param words of `EVAL`, without its name */
export function evaluateIn(words: Words, room: Room): Reply {
  const keys = scriptKeysOf(words);
  return runScript(words.text(0), keys, words.from(2 + keys.length), {
    meter: room.meter,
    nowMs: room.nowMs,
    get chance() {
      return room.chance;
    },
    call: (given) => callOfScript(given, room),
  });
}

/** @param given with the name in capitals */
function callOfScript(given: readonly string[], room: Room): Reply {
  const parsed = parseCommand(given);
  if (parsed !== undefined) return runPaid(parsed, room);
  const refusal = refusalInScript(given[0]!);
  throw refusal === undefined ? new CommandError(refusalOf(given[0]!)) : new Refused(refusal);
}

/** `script count key [key ...] argument [argument ...]` */
export function scriptKeysOf(words: Words): readonly string[] {
  const count = words.integer(1);
  if (count < 0) throw new CommandError("ERR Number of keys can't be negative");
  if (count > words.length - 2)
    throw new CommandError("ERR Number of keys can't be greater than number of args");
  return count === 0 ? [] : countedKeys(words, 1);
}
