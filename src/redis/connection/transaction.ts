/**
 * `MULTI` and `EXEC`, for the port and for HTTP.
 *
 *   - A transaction that writes several keys is refused, unless it is a batch or may be split (`cross-slot.ts`).
 *   - The commands on one key are one atomic step (`atomic-step.ts`). `DEL`, `EXISTS`, `MGET` and `MSET` count as one
 *     command for each of their keys.
 *   - Steps run one after the other, in the order of their last commands. Neighbours with the same commands run side by
 *     side, so that a hundred `SET`s share their syncs.
 *   - Any other command on several keys runs alone, and divides the transaction into the steps before and after it.
 *   - Commands without a key, such as `PUBLISH`, run after the steps.
 *   - When a step or a divider cannot be stored, or the replies exceed their budget, nothing later runs.
 *   - A transaction with large replies waits for room between its steps (`gathered-replies.ts`).
 *   - The step of a watched key runs first, and only if the key has the version that `WATCH` read.
 */
import { HutchError } from "../../base/errors.ts";
import { ANY_VERSION } from "../atomic-step.ts";
import { CommandQueue, type Placed } from "./command-queue.ts";
import { CommandError, OK, REPLY_BYTES_MAX, type Reply, ReplyRoom, textBytesOf } from "../reply.ts";
import type { GatheredReplies } from "./gathered-replies.ts";
import { isUnserved } from "./node-failure.ts";
import { TransactionWrites } from "./transaction-writes.ts";

export type Outcome = PromiseSettledResult<Reply>;

/** A key that `WATCH` has read. */
export interface Watched {
  readonly queue: CommandQueue;
  readonly key: string;
  readonly version: Promise<string>;
}

/** One command, or the share of one key in it. */
interface Part {
  readonly placed: Placed;
  outcome: Outcome;
}

/** The commands on one key, or one command that runs alone. */
interface Unit {
  readonly queue: CommandQueue;
  readonly key: string | undefined;
  readonly parts: Part[];
  /** The reply budget of the whole transaction. */
  readonly replies: ReplyRoom;
  readonly gathered: GatheredReplies;
}

interface Segment {
  /** By bucket and key, in the order of their last commands. */
  readonly steps: Map<string, Unit>;
  readonly others: Unit[];
}

const NOT_RUN: Outcome = {
  status: "rejected",
  reason: new CommandError(
    "ERR The command has not run: an earlier part of the transaction failed",
  ),
};

const NO_ROOM: Outcome = {
  status: "rejected",
  reason: new CommandError(
    "ERR The command has run, but its reply is dropped: " +
      `a transaction replies with ${REPLY_BYTES_MAX} bytes at most; request less at once`,
  ),
};

const sum = (replies: readonly Reply[]): Reply =>
  replies.reduce((total: number, reply) => total + Number(reply), 0);
/** Commands that are the same as one for each key: the words of each key, and how their replies are joined. */
const SPLIT: Readonly<Record<string, readonly [words: number, join: typeof sum]>> = {
  DEL: [1, sum],
  UNLINK: [1, sum],
  EXISTS: [1, sum],
  TOUCH: [1, sum],
  MGET: [1, (replies) => replies.flat()],
  MSET: [2, () => OK],
};

/** The command itself, or one command for each of its keys. */
export function partsOf(given: readonly string[]): readonly (readonly string[])[] {
  const name = given[0]!.toUpperCase();
  const size = Object.hasOwn(SPLIT, name) ? SPLIT[name]![0] : Infinity;
  if (given.length <= size + 1 || (given.length - 1) % size !== 0) return [given];
  const parts: string[][] = [];
  for (let at = 1; at < given.length; at += size)
    parts.push([name === "MSET" ? "SET" : name, ...given.slice(at, at + size)]);
  return parts;
}

export class Transaction {
  readonly #segments: Segment[] = [{ steps: new Map(), others: [] }];
  /** The outcome of each command, once all has run. */
  readonly #results: (() => Outcome)[] = [];
  readonly #shared: Pick<Unit, "replies" | "gathered">;

  /** @param gathered the caller releases it when the replies are sent */
  constructor(gathered: GatheredReplies) {
    this.#shared = { replies: new ReplyRoom(), gathered };
  }

  /** @throws CommandError, HutchError where the command can never run, or the client may not run it */
  add(queue: CommandQueue, given: readonly string[]): void {
    const parts = partsOf(given).map((words) => this.#addPart(queue, words));
    if (parts.length === 1) this.#results.push(() => parts[0]!.outcome);
    else this.#results.push(() => joined(parts, SPLIT[given[0]!.toUpperCase()]![1]));
  }

  /** `FLUSHALL`, as one `FLUSHDB` for each of the databases. */
  addFlushes(queues: readonly CommandQueue[]): void {
    const parts = queues.map((queue) => this.#addPart(queue, ["FLUSHDB"]));
    this.#results.push(() => joined(parts, () => OK));
  }

  /** A command of the connection itself, which has run already. */
  addOutcome(outcome: Outcome): void {
    this.#results.push(() => outcome);
  }

  #addPart(queue: CommandQueue, words: readonly string[]): Part {
    const part: Part = { placed: queue.placeOf(words), outcome: NOT_RUN };
    const { key, keys } = part.placed;
    const { steps, others } = this.#segments.at(-1)!;
    if (key === undefined) {
      others.push({ queue, key, parts: [part], ...this.#shared });
      const isDivider = keys?.length !== 0 && words[0]!.toUpperCase() !== "PUBLISH";
      if (isDivider) this.#segments.push({ steps: new Map(), others: [] });
      return part;
    }
    const name = nameOf(queue, key);
    const step = steps.get(name) ?? { queue, key, parts: [], ...this.#shared };
    step.parts.push(part);
    steps.delete(name);
    steps.set(name, step);
    return part;
  }

  /** Call it before `run`. @throws CrossSlot */
  expectAtomic(isWatching: boolean): void {
    const writes = new TransactionWrites(isWatching);
    for (const { queue, parts } of this.#units)
      for (const { placed } of parts) writes.add(queue, placed);
  }

  /**
   * Later commands of the client on the same keys wait for it. Gives `undefined` where a watched key has changed.
   *
   * @throws CommandError, before anything has run, for a `WATCH` that cannot be honoured
   */
  run(watched: readonly Watched[] = []): Promise<readonly Outcome[] | undefined> {
    const units = this.#units;
    const isReadOnly = units.every(({ parts }) => parts.every(({ placed }) => !placed.mayWrite));
    this.#shared.gathered.mayWrite = !isReadOnly;
    const first = isReadOnly ? undefined : this.#watchedStep(watched);
    const results = (): readonly Outcome[] => this.#results.map((result) => result());
    // One step needs no reservation, so it can share a write with the transactions around it.
    if (units.length === 1 && units[0]!.key !== undefined && watched.length === 0)
      return runUnit(units[0]!, units[0]!.queue, ANY_VERSION).then(results);
    return CommandQueue.reserve(keysByQueue(units, watched), async (inner) => {
      const versions = await Promise.all(watched.map(({ version }) => version));
      const began = first && (await runUnit(first, inner(first.queue), versions[0]!));
      if (began === "changed") return undefined;
      if (began !== "failed")
        await runInStages(
          units.filter((unit) => unit !== first),
          inner,
        );
      if (first !== undefined) return results();
      const now = await Promise.all(watched.map(({ queue, key }) => inner(queue).versionOf(key)));
      return now.every((version, at) => version === versions[at]) ? results() : undefined;
    });
  }

  get #units(): readonly Unit[] {
    return this.#segments.flatMap(({ steps, others }) => [...steps.values(), ...others]);
  }

  /** True if it writes that key, and uses no other. */
  writesOnly({ queue, key }: Watched): boolean {
    const step = this.#segments[0]!.steps.get(nameOf(queue, key));
    if (step?.parts.some(({ placed }) => placed.mayWrite) !== true) return false;
    return this.#segments.length === 1 && this.#segments[0]!.steps.size === 1;
  }

  /** After `run`: why hutch could not serve its steps. Empty if it has served all, or has stored one. */
  get unserved(): readonly unknown[] {
    const parts = this.#units.flatMap((unit) => unit.parts);
    const isStored = ({ placed, outcome }: Part): boolean =>
      placed.mayWrite && (outcome.status === "fulfilled" || outcome === NO_ROOM);
    if (parts.some(isStored)) return [];
    return parts.flatMap(({ outcome }) => (isUnstored(outcome) ? [outcome.reason] : []));
  }

  #watchedStep(watched: readonly Watched[]): Unit | undefined {
    const [only] = watched;
    if (only === undefined) return undefined;
    const step = this.#segments[0]!.steps.get(nameOf(only.queue, only.key));
    if (watched.length === 1 && step?.parts.some(({ placed }) => placed.mayWrite)) return step;
    throw new CommandError(
      "EXECABORT Transaction discarded: hutch checks one key at a time; " +
        "WATCH one key, and write it with a single-key command",
    );
  }
}

const nameOf = ({ bucket }: CommandQueue, key: string): string => `${bucket}/${key}`;

/** `undefined` for a queue in which a command may touch any key. */
function keysByQueue(
  units: readonly Unit[],
  watched: readonly Watched[],
): Map<CommandQueue, string[] | undefined> {
  const keysOf = new Map<CommandQueue, string[] | undefined>();
  const used = units.map(({ queue, parts }) => ({ queue, keys: parts[0]!.placed.keys }));
  for (const { queue, keys } of [
    ...used,
    ...watched.map(({ queue, key }) => ({ queue, keys: [key] })),
  ]) {
    const known = keysOf.has(queue) ? keysOf.get(queue) : [];
    for (const key of keys ?? []) known?.push(key);
    keysOf.set(queue, keys && known);
  }
  return keysOf;
}

async function runInStages(
  units: readonly Unit[],
  inner: (queue: CommandQueue) => CommandQueue,
): Promise<void> {
  const shapes = units.map(shapeOf);
  for (let start = 0, end = 1; start < units.length; start = end++) {
    let bytes = bytesOf(units[start]!);
    const isAlike = (): boolean => shapes[start] !== undefined && shapes[end] === shapes[start];
    const { gathered } = units[start]!;
    const waiting = gathered.whenRoom();
    if (waiting !== undefined) await waiting;
    const stageMax = Math.min(STAGE_MAX, stepsAtOnce(units[start]!, shapes[start], start));
    while (end - start < stageMax && bytes < STAGE_BYTES && isAlike())
      bytes += bytesOf(units[end++]!);
    const stage = units
      .slice(start, end)
      .map((unit) => runUnit(unit, inner(unit.queue), ANY_VERSION));
    if ((await Promise.all(stage)).includes("failed")) return;
  }
}

/** Steps that run concurrently; the next ones follow. */
const STAGE_MAX = 256;
/** A stage is full with so many bytes of commands: they are all written in one turn of the loop. */
const STAGE_BYTES = 4 * 1024 * 1024;

const FIRST_STAGE = 4;
/** The shape of a step that only reads. */
const READING = "";
/** Matches the shape of a step that writes, and may reply with a whole value. */
const RETURNING_WRITES = /GET|POP|EVAL|RANGE|MEMBERS|VALS|KEYS/;

/** Replies are counted after each stage, so the stages of steps that return values start small. */
function stepsAtOnce({ queue }: Unit, shape: string | undefined, doneCount: number): number {
  if (shape === READING) return queue.readWindow;
  return RETURNING_WRITES.test(shape ?? "") ? FIRST_STAGE + 3 * doneCount : Infinity;
}

function bytesOf({ parts }: Unit): number {
  return parts.reduce((sum, { placed }) => sum + textBytesOf(placed.words), 0);
}

/** Equal for steps that may run concurrently. */
function shapeOf({ key, parts }: Unit): string | undefined {
  if (key === undefined) return undefined;
  if (parts.every(({ placed }) => !placed.mayWrite)) return READING;
  return parts.map(({ placed }) => placed.words[0]!.toUpperCase()).join();
}

/** As in Redis, the error of one command, such as `WRONGTYPE`, does not stop the others. */
async function runUnit(
  { key, parts, replies, gathered }: Unit,
  queue: CommandQueue,
  version: string,
): Promise<"done" | "changed" | "failed"> {
  const commands = parts.map(({ placed }) => placed);
  const run = (): Promise<readonly Outcome[] | undefined> =>
    key === undefined
      ? Promise.allSettled([queue.run(commands[0]!.words)])
      : queue.step(key, commands, version);
  const isRepeatable = key !== undefined && commands.every(({ mayWrite }) => !mayWrite);
  const outcomes = await (isRepeatable ? gathered.read(run, readBytesOf) : run());
  if (outcomes === undefined) return "changed";
  if (!isRepeatable) gathered.count(replyBytesOf(outcomes));
  for (const [at, part] of parts.entries()) part.outcome = within(replies, outcomes[at]!);
  const isCut = parts.some(({ outcome }) => outcome === NO_ROOM);
  return isCut || outcomes.some(isUnstored) ? "failed" : "done";
}

/** A read that found no memory counts as too large, so that it is repeated in its turn. */
function readBytesOf(outcomes: readonly Outcome[] = []): number {
  const lacksMemory = (one: Outcome): boolean =>
    one.status === "rejected" &&
    one.reason instanceof HutchError &&
    one.reason.code === "overloaded";
  return outcomes.some(lacksMemory) ? Infinity : replyBytesOf(outcomes);
}

function replyBytesOf(outcomes: readonly Outcome[]): number {
  return textBytesOf(outcomes.map((one) => (one.status === "fulfilled" ? one.value : null)));
}

/** A reply that does not fit is dropped as soon as it is there, and not kept until the transaction ends. */
function within(replies: ReplyRoom, outcome: Outcome): Outcome {
  try {
    if (outcome.status === "fulfilled") replies.take(outcome.value);
    return outcome;
  } catch (thrown) {
    if (thrown instanceof CommandError) return NO_ROOM;
    throw thrown;
  }
}

function isUnstored(outcome: Outcome): outcome is PromiseRejectedResult {
  return outcome.status === "rejected" && isUnserved(outcome.reason);
}

function joined(parts: readonly Part[], join: typeof sum): Outcome {
  const replies: Reply[] = [];
  for (const { outcome } of parts) {
    if (outcome.status === "rejected") return outcome;
    replies.push(outcome.value);
  }
  return { status: "fulfilled", value: join(replies) };
}
