/** The keys that a connection has watched, and the commands that it has queued between `MULTI` and `EXEC`. */
import { type CommandQueue, mistakeIn } from "./command-queue.ts";
import type { Databases } from "./databases.ts";
import type { GatheredReplies } from "./gathered-replies.ts";
import { gravestOf } from "./node-failure.ts";
import { CommandError, type Failure, OK, type Reply, Status } from "../reply.ts";
import { WORD_BYTES } from "./resp.ts";
import { NO_LIST, type RespReply, shaped } from "./resp-shapes.ts";
import { type Outcome, Transaction, type Watched, partsOf } from "./transaction.ts";
import { TransactionWrites } from "./transaction-writes.ts";
import { Words, isFlushMode } from "../words.ts";

/** Beyond them `EXEC` discards the transaction. */
export const QUEUED_MAX = 10_000;
export const QUEUED_BYTES_MAX = 32 * 1024 * 1024;
export const WATCHED_MAX = 100;
export const QUEUED: Status = new Status("QUEUED");

export type Queued = readonly string[];

export function queuedBytesOf(words: Queued): number {
  return words.reduce((sum, word) => sum + word.length + WORD_BYTES, 0);
}

/** `undefined` if a transaction may have that size. */
export function sizeRefusal(commandCount: number, bytes: number): string | undefined {
  if (commandCount <= QUEUED_MAX && bytes <= QUEUED_BYTES_MAX) return undefined;
  return `ERR Cannot queue more than ${QUEUED_MAX} commands or ${QUEUED_BYTES_MAX} bytes in a transaction`;
}

/** The interface that `EXEC` needs from its connection. */
export interface TransactionHost {
  readonly gathered: GatheredReplies;
  /** The queue of the currently selected database. */
  queue(): CommandQueue;
  /** Returns a function that selects the currently selected database again. */
  saveSelection(): () => void;
  /** @throws CommandError, HutchError unless the client may empty the databases that it can select */
  allToFlush(): readonly CommandQueue[];
  /** Runs a command of the connection itself, such as `SELECT`; `undefined` for other commands. */
  runOwn(words: Queued): Reply | undefined;
  failureOf(thrown: unknown): Failure;
}

export class OpenTransaction {
  #watched: Watched[] = [];
  /** From `MULTI` on. */
  #queued: Queued[] | undefined;
  #bytes = 0;
  #writes = new TransactionWrites(false);
  /** The database of the last queued `SELECT`. */
  #selected: CommandQueue | undefined;
  /** One of the commands can never run, so none will. */
  #isSpoilt = false;
  /** The key of the last `WATCH`, unless that named several. */
  #lastWatched: Watched | undefined;
  /** The key of a transaction that was asked to repeat, until it has. */
  #repeating: Watched | undefined;

  get isOpen(): boolean {
    return this.#queued !== undefined;
  }

  /** The number of commands that `EXEC` would run. */
  get length(): number {
    return this.#queued?.length ?? 0;
  }

  /** The bytes of the queued commands. */
  get heldBytes(): number {
    return this.#isSpoilt ? 0 : this.#bytes;
  }

  /** One of its commands, or its `WATCH`, was refused: `EXEC` must not run the others. */
  spoil(): void {
    this.#isSpoilt = true;
    if (this.isOpen) this.#queued = [];
  }

  begin(): Reply {
    if (this.isOpen) throw new CommandError("ERR MULTI calls can not be nested");
    this.#queued = [];
    this.#writes = new TransactionWrites(this.#watched.length > 0);
    this.#selected = undefined;
    return OK;
  }

  /** Replies when the versions are read. Where that fails, so does the next `EXEC`. */
  async watch(queue: CommandQueue, keys: readonly string[]): Promise<Reply> {
    if (this.isOpen) throw new CommandError("ERR WATCH inside MULTI is not allowed");
    if (keys.length === 0)
      throw new CommandError("ERR wrong number of arguments for 'watch' command");
    const find = (key: string): Watched | undefined =>
      this.#watched.find((known) => known.queue === queue && known.key === key);
    const added = [...new Set(keys)].filter((key) => find(key) === undefined);
    if (this.#watched.length + added.length > WATCHED_MAX)
      throw new CommandError(`ERR Cannot watch more than ${WATCHED_MAX} keys`);
    const watched = added.map((key) => ({ queue, key, version: queue.versionOf(key) }));
    this.#watched.push(...watched);
    this.#lastWatched = new Set(keys).size === 1 ? find(keys[0]!) : undefined;
    // This repeat has dropped the other keys, and may end without `EXEC`.
    const isRepeat = this.#repeating?.queue === queue && this.#repeating.key === keys[0];
    if (isRepeat && this.#watched.length === 1) this.#repeating = undefined;
    await Promise.all(watched.map(({ version }) => version));
    return OK;
  }

  unwatch(): Reply {
    this.#watched = [];
    this.#isSpoilt &&= this.isOpen;
    return OK;
  }

  /**
   * Refuses here what `EXEC` would refuse, because some libraries see an error only in place of `QUEUED`.
   *
   * @param isOwn the command is about the connection or the server
   * @throws CommandError, HutchError; `EXEC` then runs nothing
   */
  add(words: Queued, isOwn: boolean, databases: Databases): Reply {
    this.#bytes += queuedBytesOf(words);
    try {
      const refusal =
        sizeRefusal(this.length + 1, this.#bytes) ?? (isOwn ? undefined : mistakeIn([words]));
      if (refusal !== undefined) throw new CommandError(refusal);
      if (this.#isSpoilt) return QUEUED;
      if (!isOwn) this.#expectServed(words, databases);
      else if (words[0]!.toUpperCase() === "SELECT")
        this.#selected = databases.selectedBy(new Words(words.slice(1)));
    } catch (thrown) {
      this.spoil();
      throw thrown;
    }
    this.#queued!.push(words);
    return QUEUED;
  }

  #expectServed(words: Queued, databases: Databases): void {
    const isFlush = isFlushAll(words);
    const parts = isFlush ? [["FLUSHDB"]] : partsOf(words);
    for (const queue of isFlush ? databases.allToFlush() : [this.#selected ?? databases.selected])
      for (const part of parts) {
        const placed = queue.placeOf(part);
        if (placed.written?.length !== 0) queue.expectWritable();
        this.#writes.add(queue, placed);
      }
  }

  reset(): void {
    [this.#queued, this.#watched, this.#bytes, this.#isSpoilt] = [undefined, [], 0, false];
  }

  discard(): Reply {
    if (!this.isOpen) throw new CommandError("ERR DISCARD without MULTI");
    this.reset();
    return OK;
  }

  async exec(host: TransactionHost): Promise<RespReply> {
    const [queued, watched, isSpoilt] = [this.#queued, this.#watched, this.#isSpoilt];
    if (queued === undefined) throw new CommandError("ERR EXEC without MULTI");
    this.reset();
    if (isSpoilt)
      throw new CommandError("EXECABORT Transaction discarded because of previous errors.");
    // `SELECT` takes effect at once, before it is known whether the transaction will run.
    if (watched.length > 0 && queued.some(([name]) => name!.toUpperCase() === "SELECT"))
      throw new CommandError(
        "EXECABORT Transaction discarded: send SELECT before WATCH, not after MULTI",
      );
    const restoreSelection = host.saveSelection();
    const transaction = transactionOf(queued, host, restoreSelection);
    try {
      // Since the commands were queued, a script may have been loaded, or a cache may have ceased to be one.
      transaction.expectAtomic(watched.length > 0);
    } catch (thrown) {
      restoreSelection();
      throw thrown;
    }
    if (watched.length > 0 && this.#asksForRepeat(transaction, watched)) return NO_LIST;
    const outcomes = await transaction.run(watched);
    if (outcomes === undefined) return NO_LIST;
    // Many libraries overlook errors in the list.
    const { unserved } = transaction;
    if (unserved.length > 0) throw gravestOf(unserved);
    return outcomes.map((outcome, at) => {
      const words = queued[at]!;
      try {
        if (outcome.status === "rejected") throw outcome.reason;
        return shaped(words[0]!.toUpperCase(), words.length, outcome.value);
      } catch (thrown) {
        return host.failureOf(thrown);
      }
    });
  }

  /**
   * Several watched keys are refused, but an earlier `WATCH` may be left over from work that ended without `UNWATCH`.
   * A conflict makes the client repeat the transaction without it. A repeat that sends it again gets the refusal.
   * One `WATCH` of several keys is no leftover, and is refused at once, since its repeat may use a new connection.
   */
  #asksForRepeat(transaction: Transaction, watched: readonly Watched[]): boolean {
    const last = this.#lastWatched;
    const isFirstTry = this.#repeating === undefined;
    const asks =
      isFirstTry && watched.length > 1 && last !== undefined && transaction.writesOnly(last);
    this.#repeating = asks ? last : undefined;
    return asks;
  }
}

/** @param restoreSelection undoes each `SELECT` of a transaction that is discarded */
function transactionOf(
  queued: readonly Queued[],
  host: TransactionHost,
  restoreSelection: () => void,
): Transaction {
  const transaction = new Transaction(host.gathered);
  for (const words of queued) {
    const own = ownOutcome(words, host);
    // The commands after a `SELECT` that fails would write to the wrong database.
    const isLost = own?.status === "rejected" && words[0]!.toUpperCase() === "SELECT";
    try {
      if (isLost) throw own.reason;
      if (isFlushAll(words)) transaction.addFlushes(host.allToFlush());
      else if (own === undefined) transaction.add(host.queue(), words);
      else transaction.addOutcome(own);
    } catch (thrown) {
      if (!isLost) restoreSelection();
      throw new CommandError(
        `EXECABORT Transaction discarded because of: ${host.failureOf(thrown).text}`,
      );
    }
  }
  return transaction;
}

export function isFlushAll(words: Queued): boolean {
  return words[0]!.toUpperCase() === "FLUSHALL" && isFlushMode(words.slice(1));
}

/** Outside of `MULTI`. It runs after the client's earlier commands in each database, and before its later ones. */
export async function flushAll(
  queues: readonly CommandQueue[],
  gathered: GatheredReplies,
): Promise<Reply> {
  const transaction = new Transaction(gathered);
  transaction.addFlushes(queues);
  const outcome = (await transaction.run())![0]!; // nothing is watched
  if (outcome.status === "rejected") throw outcome.reason;
  return outcome.value;
}

function ownOutcome(words: Queued, host: TransactionHost): Outcome | undefined {
  try {
    const value = host.runOwn(words);
    return value === undefined ? undefined : { status: "fulfilled", value };
  } catch (reason) {
    return { status: "rejected", reason };
  }
}
