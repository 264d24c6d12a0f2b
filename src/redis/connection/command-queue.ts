/**
 * Commands of one client that do not wait for each other's replies: those that touch the same key
 * run in the order given, others concurrently. A single-key command runs together with its
 * neighbours there (`key-run.ts`). A command on keys that are unknown in advance waits for all, and
 * all later ones for it.
 */
import { attempt } from "../../base/errors.ts";
import { expectWritable } from "../../quorum/read-only.ts";
import { ANY_VERSION, wordsOfStep } from "../atomic-step.ts";
import type { Attendance } from "../attendance.ts";
import type { BucketCommands } from "../bucket-commands.ts";
import {
  type Parsed,
  isReading,
  keysOf,
  knownCommand,
  parseCommand,
} from "../commands/command-table.ts";
import { KeyRun } from "../key-run.ts";
import { maySplit } from "../cross-slot.ts";
import { keysOfMany, manyKeysCommand, mayWriteMany, writtenOfMany } from "../many-keys.ts";
import { withinOneKey } from "../moves.ts";
import { OpenRuns } from "./open-runs.ts";
import { CommandError, Failure, type Reply } from "../reply.ts";
import { runStep } from "../run-words.ts";
import { maySweep } from "../sweeping-script.ts";
import { Abandoned } from "../limits/meter.ts";
import type { ChannelScope } from "../pubsub/channel-commands.ts";

/** The last work in flight on a key: a run, which the next command may join, or something else. */
interface Lane {
  /** Never fails. */
  readonly ended: Promise<unknown>;
}

/** A command of a transaction, with the keys that it is about. */
export interface Placed {
  /** With the text of its script. */
  readonly words: readonly string[];
  /** Absent if the keys are known only when the command has ended. */
  readonly keys: readonly string[] | undefined;
  /** Set for a command or a script that can be part of an atomic step. */
  readonly key: string | undefined;
  readonly mayWrite: boolean;
  /** The keys that it may write; absent if it may write any. A script writes only one of its keys. */
  readonly written: readonly string[] | undefined;
}

type Outcomes = readonly PromiseSettledResult<Reply>[];

const SCRIPT_COMMAND = /^(?:script|eval(?:sha)?(?:_ro)?)$/i;

export class CommandQueue {
  readonly #bucket: BucketCommands;
  readonly #openRuns: OpenRuns;
  /** The lane of each key with a command in flight, since the last one that waits for all. */
  readonly #lanes = new Map<string, Lane>();
  /** The last command that waits for all, while it is under way. */
  #barrier: Promise<unknown> | undefined;

  /** @param openRuns the runs that this client's commands may join */
  constructor(bucket: BucketCommands, openRuns = new OpenRuns()) {
    this.#bucket = bucket;
    this.#openRuns = openRuns;
  }

  get channels(): ChannelScope {
    return this.#bucket.channels;
  }

  get maySplit(): boolean {
    return maySplit(this.#bucket);
  }

  /** @throws CommandError, HutchError unless the client may write some key of the bucket */
  expectWritable(): void {
    this.#bucket.caller.requireBucket(true);
    expectWritable(this.#bucket.world.store.buckets.properties(this.bucket));
  }

  get hasDefaultTtl(): boolean {
    return this.#bucket.world.store.buckets.properties(this.bucket).ttl > 0;
  }

  get readWindow(): number {
    return this.#bucket.readWindow;
  }

  get bucket(): string {
    return this.#bucket.bucket;
  }

  /** @throws CommandError, HutchError where the client may not use the key as the command would */
  placeOf(sent: readonly string[]): Placed {
    const given = withinOneKey(sent);
    const parsed = parseCommand(given);
    const { scripts } = this.#bucket.world;
    if (parsed === undefined) this.#requireScriptRight(given);
    const mayWrite = parsed?.command.isWrite ?? mayWriteMany(given[0]!.toUpperCase());
    // A command with a mistake in its words is about no key, and fails when it runs.
    const [words, keys] = attempt(CommandError, () => {
      const whole = parsed === undefined ? scripts.withSource(given) : given;
      return [whole, parsed === undefined ? keysOfMany(whole) : keysOf(parsed)] as const;
    }) ?? [given, []];
    const key =
      (parsed !== undefined || words[0] === "EVAL") && keys?.length === 1 ? keys[0] : undefined;
    if (key !== undefined)
      attempt(CommandError, () => this.#bucket.expectAllowed(key, parsed, words));
    const written =
      parsed === undefined ? writtenOfMany(words, keys) : keys?.slice(0, mayWrite ? 1 : 0);
    return { words, keys, key, mayWrite, written };
  }

  /** After the client's earlier commands on the key, and before its later ones. */
  versionOf(key: string): Promise<string> {
    return this.#after([key], async () => (await this.#bucket.versioned(key)).version);
  }

  /** Runs commands on `key` as one atomic step. Settles with `undefined` where the key does not have `version`. */
  async step(
    key: string,
    placed: readonly Placed[],
    version: string,
  ): Promise<Outcomes | undefined> {
    const commands = placed.map(({ words }) => words);
    if (commands.length === 1 && version === ANY_VERSION)
      return Promise.allSettled([this.run(commands[0]!)]);
    const step = { version, commands };
    try {
      const replies = await (placed.some(({ mayWrite }) => mayWrite)
        ? this.#onKey(key, undefined, wordsOfStep(step))
        : this.#after([key], () =>
            this.#bucket.inRoom([key], commands, (room) => runStep(step, room)),
          ));
      return Array.isArray(replies) ? replies.map(outcomeOf) : undefined;
    } catch (thrown) {
      // A step that fails as a whole has stored nothing.
      const reason = thrown instanceof CommandError ? new Abandoned(thrown.message) : thrown;
      return commands.map(() => ({ status: "rejected", reason }));
    }
  }

  /**
   * Runs `work` after the earlier commands on the given keys of each queue, and before later ones. `work` sends its own
   * commands through the queues that `inner` returns, as the steps of one command.
   */
  static reserve<Result>(
    keysOf: ReadonlyMap<CommandQueue, readonly string[] | undefined>,
    work: (inner: (queue: CommandQueue) => CommandQueue) => Promise<Result>,
  ): Promise<Result> {
    const end = Promise.withResolvers<void>();
    const turns = [...keysOf].map(
      ([queue, keys]) =>
        new Promise<void>((begin) => {
          void queue.#after(keys, () => {
            begin();
            return end.promise;
          });
        }),
    );
    let attendance: Attendance | undefined;
    const buckets = new Map<CommandQueue, BucketCommands>();
    for (const queue of keysOf.keys()) {
      attendance ??= queue.#bucket.attendance.forSteps();
      buckets.set(queue, queue.#bucket.forSteps(attendance));
    }
    const inner = (queue: CommandQueue): CommandQueue =>
      new CommandQueue(buckets.get(queue)!, queue.#openRuns); // `work` uses only the reserved queues
    return Promise.all(turns)
      .then(() => work(inner))
      .finally(end.resolve);
  }

  async run(given: readonly string[]): Promise<Reply> {
    return this.answer(given);
  }

  /** Returns synchronously if the reply is known at once. Throws, or rejects, as `BucketCommands.run`. */
  answer(given: readonly string[]): Reply | Promise<Reply> {
    const parsed = parseCommand(given);
    if (parsed !== undefined && parsed.command.keys === undefined)
      return this.#onKey(parsed.words.text(0), parsed, given);
    const simpler = parsed === undefined ? withinOneKey(given) : given;
    if (simpler !== given) return this.answer(simpler);
    const { scripts } = this.#bucket.world;
    if (parsed === undefined) this.#requireScriptRight(given);
    const words = parsed === undefined ? scripts.withSource(given) : given;
    if (maySweep(words)) return this.#after(undefined, () => this.#now(words));
    const keys = parsed === undefined ? keysOfMany(words) : keysOf(parsed);
    const isOnKeys = parsed !== undefined || words[0] === "EVAL";
    if (isOnKeys && keys?.length === 1) return this.#onKey(keys[0]!, parsed, words);
    if (words[0] === "EVAL" && keys !== undefined && keys.length > 1)
      return this.#onKeys(keys, words);
    if (parsed?.command.isWrite === false && keys !== undefined && this.#isIdle) {
      const reply = this.#bucket.forReply.read(parsed);
      if (!(reply instanceof Promise)) return reply;
      return this.#after(keys, () => reply);
    }
    if (words[0]!.toUpperCase() === "PUBLISH") return this.#publish(words);
    return this.#after(keys, () => this.#now(words));
  }

  get #isIdle(): boolean {
    return this.#lanes.size === 0 && this.#barrier === undefined;
  }

  /**
   * Begins after all earlier commands, so that a subscriber can read the data that it is notified
   * of. Later commands wait for its beginning, not for its reply.
   */
  #publish(words: readonly string[]): Promise<Reply> {
    if (this.#isIdle) return this.#now(words);
    const beginning = this.#after(undefined, async () => ({ reply: this.#now(words) }));
    return beginning.then(({ reply }) => reply);
  }

  /** A script needs no key to take the node's time, or to push the scripts of others out of its cache. */
  #requireScriptRight([name = "", first = ""]: readonly string[]): void {
    if (!SCRIPT_COMMAND.test(name)) return;
    this.#bucket.caller.requireBucket(/^script flush$/i.test(`${name} ${first.slice(0, 6)}`));
  }

  /** @param parsed left out for a script */
  #onKey(
    key: string,
    parsed: Parsed | undefined,
    given: readonly string[],
  ): Reply | Promise<Reply> {
    const before = this.#lanes.size === 0 ? undefined : this.#lanes.get(key);
    const isIdle = before === undefined && this.#barrier === undefined;
    if (isIdle && parsed?.command.isWrite === false) {
      const reply = this.#bucket.forReply.read(parsed);
      if (reply instanceof Promise) this.#enter(key, { ended: ended(reply) });
      return reply;
    }
    const { bucket } = this.#bucket;
    const last = isIdle ? this.#openRuns.get(bucket, key) : before;
    if (last instanceof KeyRun && last.keys.length === 1) {
      const reply = last.join(this.#bucket, given, parsed);
      if (reply !== undefined && isIdle) this.#enter(key, last);
      if (reply !== undefined) return reply;
    }
    const after = before?.ended ?? this.#barrier;
    const run = after === undefined ? this.#openRuns.begin(bucket, key) : new KeyRun(key, after);
    const reply = run.join(this.#bucket, given, parsed)!;
    this.#enter(key, run);
    return reply;
  }

  /** A script joins the run of the same keys, unless another command on one of them has come in between. */
  #onKeys(keys: readonly string[], words: readonly string[]): Promise<Reply> {
    const lanes = keys.map((key) => this.#lanes.get(key));
    const [last] = lanes;
    const isNext =
      last instanceof KeyRun &&
      last.keys.length === keys.length &&
      keys.every((key, at) => key === last.keys[at] && lanes[at] === last);
    const joined = isNext ? last.join(this.#bucket, words, undefined) : undefined;
    if (joined !== undefined) return joined;
    const before = Promise.all([this.#barrier, ...lanes.map((lane) => lane?.ended)]);
    const run = new KeyRun(keys[0]!, before, keys);
    for (const key of keys) this.#enter(key, run);
    return run.join(this.#bucket, words, undefined)!;
  }

  /** @param keys absent if the keys are known only when the command has ended */
  #after<Result>(
    keys: readonly string[] | undefined,
    start: () => Promise<Result>,
  ): Promise<Result> {
    if (keys?.length === 0) return start();
    const lanes =
      keys === undefined ? [...this.#lanes.values()] : keys.map((key) => this.#lanes.get(key));
    const before = lanes.flatMap((lane) => lane?.ended ?? []);
    if (this.#barrier !== undefined) before.push(this.#barrier);
    const running = before.length === 0 ? start() : Promise.all(before).then(start);
    const lane = { ended: ended(running) };
    if (keys === undefined) this.#raise(lane.ended);
    else for (const key of keys) this.#enter(key, lane);
    return running;
  }

  async #now(given: readonly string[]): Promise<Reply> {
    const bucket = isReading(given[0]!.toUpperCase()) ? this.#bucket.forReply : this.#bucket;
    return manyKeysCommand(given)?.(bucket) ?? bucket.run(given);
  }

  #enter(key: string, lane: Lane): void {
    this.#lanes.set(key, lane);
    void lane.ended.then(() => {
      if (this.#lanes.get(key) === lane) this.#lanes.delete(key);
    });
  }

  /** A command that waits for `barrier` waits for all that is in a lane now. */
  #raise(barrier: Promise<unknown>): void {
    this.#lanes.clear();
    this.#barrier = barrier;
    void barrier.then(() => {
      if (this.#barrier === barrier) this.#barrier = undefined;
    });
  }
}

function outcomeOf(reply: Reply): PromiseSettledResult<Reply> {
  if (reply instanceof Failure) return { status: "rejected", reason: new CommandError(reply.text) };
  return { status: "fulfilled", value: reply };
}

function ended(running: Promise<unknown>): Promise<unknown> {
  return running.catch(() => undefined);
}

/** Why one of the commands can never run, whatever its keys hold: then a transaction does nothing at all. */
export function mistakeIn(commands: readonly (readonly string[])[]): string | undefined {
  try {
    for (const given of commands)
      if (parseCommand(given) === undefined && !manyKeysCommand(given)) knownCommand(given);
    return undefined;
  } catch (thrown) {
    if (thrown instanceof CommandError) return thrown.message;
    throw thrown;
  }
}
