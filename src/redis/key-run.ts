/**
 * Commands on one key that run together: those that came in one turn of the loop, or while earlier
 * ones of their client were under way. One read of the replicas, one write, one sync of each disk
 * carry them all.
 *
 *   INCR n, INCR n, GET n   ->   one call (`minted-call.ts`)   ->   1, 2, "2"
 *
 * One client's scripts with the same several keys run together too. Other clients may lack the right to the key that
 * one of them turns out to write, so they do not join.
 *
 * Invariants:
 *   - each command sees the result of the previous one, as if they had run alone
 *   - no reply is sent before the state that it describes is as durable as one command alone would make it
 *   - a command that cannot run fails alone; where the write itself fails, all that it carries do
 */
import { HutchError } from "../base/errors.ts";
import { LateRefusal } from "./attendance.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import type { Parsed } from "./commands/command-table.ts";
import { Abandoned } from "./limits/meter.ts";
import type { Answer } from "./other-keys.ts";
import { CommandError, Failure, type Reply } from "./reply.ts";
import { WritesElsewhere } from "./limits/room.ts";
import { repliesOfTurn } from "./run-words.ts";

/** A further command begins the next run. */
const STEPS_MAX = 1024;
/** The total size of all words. A longer command runs alone. */
const WORDS_BYTES_MAX = 256 * 1024;
/** Errors that a single command may have caused. Nothing has been written then. */
const FAULTS_OF_ONE: ReadonlySet<string> = new Set([
  "value-too-large",
  "wrong-type",
  "quota-exceeded",
]);

interface Step {
  /** The key's bucket, with its client's permissions. */
  readonly bucket: BucketCommands;
  readonly given: readonly string[];
  /** Left out for a script. */
  readonly parsed: Parsed | undefined;
  readonly answer: PromiseWithResolvers<Reply>;
}

export class KeyRun {
  /** Settles, and never fails, when all have their replies. */
  readonly ended: Promise<void>;
  /** Several only for scripts. */
  readonly keys: readonly string[];
  readonly #key: string;
  readonly #steps: Step[] = [];
  #bytes = 0;
  #hasBegun = false;

  /** @param before the work that has to end first; never fails */
  constructor(key: string, before: Promise<unknown>, keys: readonly string[] = [key]) {
    this.keys = keys;
    this.#key = key;
    this.ended = before.then(() => this.#begin());
  }

  /** `undefined` where the run has begun, or is full. */
  join(
    bucket: BucketCommands,
    given: readonly string[],
    parsed: Parsed | undefined,
  ): Promise<Reply> | undefined {
    if (this.#hasBegun || this.#steps.length >= STEPS_MAX) return undefined;
    const bytes = given.reduce((sum, word) => sum + word.length, 0);
    if (this.#bytes > 0 && this.#bytes + bytes > WORDS_BYTES_MAX) return undefined;
    this.#bytes += bytes;
    const answer = Promise.withResolvers<Reply>();
    this.#steps.push({ bucket, given, parsed, answer });
    return answer.promise;
  }

  #begin(): Promise<void> {
    this.#hasBegun = true;
    return this.#steps.length === 1 ? this.#runAlone(this.#steps[0]!) : this.#runAll();
  }

  async #runAlone({ bucket, parsed, given, answer }: Step): Promise<void> {
    try {
      if (parsed === undefined) answer.resolve(await bucket.mint(given, this.keys));
      else if (parsed.command.isWrite) answer.resolve(await bucket.write(parsed, given));
      else answer.resolve(await bucket.forReply.read(parsed));
    } catch (thrown) {
      answer.reject(thrown);
    }
  }

  async #runAll(): Promise<void> {
    let left = this.#steps.filter((step) => this.#mayRun(step));
    while (left.length > 0) {
      try {
        left = left.slice(await this.#runSome(left));
      } catch (thrown) {
        if (!(thrown instanceof LateRefusal)) throw thrown;
        left = withoutLate(left, thrown);
      }
    }
  }

  #mayRun({ bucket, parsed, given, answer }: Step): boolean {
    try {
      bucket.expectAllowed(this.#key, parsed, given);
      return true;
    } catch (thrown) {
      answer.reject(thrown);
      return false;
    }
  }

  /** Runs some leading `steps`, and returns their number. @throws LateRefusal */
  async #runSome(steps: readonly Step[]): Promise<number> {
    if (steps.length === 1) {
      await this.#runAlone(steps[0]!);
      return 1;
    }
    const writer = steps.find(mayWrite);
    try {
      if (writer === undefined) return await this.#read(steps);
      return await this.#mint(steps, writer);
    } catch (thrown) {
      if (thrown instanceof LateRefusal) throw thrown;
      if (this.keys.length > 1 && mayBeOfWrittenKey(thrown))
        return this.#runSome(steps.slice(0, 1));
      if (mayBeOfOne(thrown)) return this.#runSome(steps.slice(0, steps.length >> 1));
      for (const { answer } of steps) answer.reject(thrown);
      return steps.length;
    }
  }

  async #read(steps: readonly Step[]): Promise<number> {
    const commands = steps.map(({ given }) => given);
    const { bucket } = steps[0]!;
    const isOfOneClient = steps.every((step) => step.bucket === bucket);
    return (isOfOneClient ? bucket.forReply : bucket).inRoom([this.#key], commands, (room) =>
      settleFirst(steps, repliesOfTurn(commands, room)),
    );
  }

  /** Each client is authorised for its own commands, so any client that may write will do. */
  async #mint(steps: readonly Step[], { bucket }: Step): Promise<number> {
    const commands = steps.map(({ given }) => given);
    const senders = new Set(steps.filter(mayWrite).map((step) => step.bucket.attendance));
    return settleFirst(steps, await bucket.mintTogether(this.keys, commands, [...senders]));
  }
}

function mayWrite({ parsed }: Step): boolean {
  return parsed?.command.isWrite !== false;
}

/** Refuses the writes of the clients that have left, and returns the other steps. */
function withoutLate(steps: readonly Step[], refusal: LateRefusal): Step[] {
  const isLate = (step: Step): boolean =>
    mayWrite(step) && refusal.senders.has(step.bucket.attendance);
  for (const { answer } of steps.filter(isLate)) answer.reject(refusal);
  return steps.filter((step) => !isLate(step));
}

/** How many replies there were. */
function settleFirst(steps: readonly Step[], replies: Iterable<Answer>): number {
  let count = 0;
  for (const reply of replies) {
    const { answer } = steps[count++]!;
    if (reply instanceof Failure) answer.reject(new CommandError(reply.text));
    else if (reply instanceof HutchError) answer.reject(reply);
    else answer.resolve(reply);
  }
  return count;
}

/** The first script chooses the key to write, which may be refused. Nothing has been written then. */
function mayBeOfWrittenKey(thrown: unknown): boolean {
  if (thrown instanceof WritesElsewhere || thrown instanceof CommandError) return true;
  return thrown instanceof HutchError && thrown.code === "forbidden";
}

function mayBeOfOne(thrown: unknown): boolean {
  if (thrown instanceof WritesElsewhere || thrown instanceof Abandoned) return true;
  return thrown instanceof HutchError && FAULTS_OF_ONE.has(thrown.code);
}
